//! Answers one question from this node's own store: from the cache, or in the read pool.
//!
//! Small questions that arrive together are read in one batch. A large question is read separately
//! afterwards, so that it does not delay them.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::owners::older;
use crate::read::gather::tenure::HomeTenure;
use crate::read::resources::ReadResult;
use crate::read::view::ReadView;
use api::database::{AnswerPage, QueryPlan, ReadError};
use model::{Home, Stamp};
use node_transport::batching::OpenBatch;
use proto::HomeSet;
use resolve::answer_cache;
use resolve::answer_cache::joined::JoinedNames;
use resolve::answer_cache::{CacheableAnswer, QuestionSize, UncachedQuestion};
use resolve::plan::request;
use std::sync::Arc;
use storage::store::StoreReader;

/// The result of trying to answer a question from the local store.
pub(super) enum OwnAnswer {
    /// The answer. If the question has too many claims, the page only marks it as abridged.
    Page(Box<AnswerPage>),
    /// The read was limited to [`QuestionSize::Small`], and the question is larger.
    TooLarge,
    /// The local shortcut does not apply; use the general read path.
    None,
}

impl ReadView {
    /// Answers a cacheable single-question query locally, if this node may answer for the
    /// partitions of all names of its subject.
    pub(super) async fn answer_here(
        &self,
        plan: &QueryPlan,
        size: QuestionSize,
    ) -> Result<OwnAnswer, ReadError> {
        let home = plan.selection.subject.as_ref().map(Home::of);
        let Some(home) = home.filter(|home| self.reads_by_itself(*home)) else {
            return Ok(OwnAnswer::None);
        };
        let Some(mut key) = answer_cache::key(plan) else {
            return Ok(OwnAnswer::None);
        };
        let ClaimGatherer { node, replica, .. } = &*self.gatherer;
        let now = self.now();
        let mut homes = HomeSet::from_iter([home]);
        let mut joined = None;
        let mut aliases_as_of = Stamp::MAX;
        if plan.selection.follow_aliases {
            aliases_as_of = self.latest();
            let aliases = self.aliases_within(&plan.selection.within, aliases_as_of);
            let names = JoinedNames::of(&plan.selection, Box::pin(aliases).await?);
            let Some(names) = names.filter(|it| it.aliases.changed_at() <= now) else {
                return Ok(OwnAnswer::None);
            };
            let their_homes = Vec::from_iter(names.subjects.iter().map(Home::of));
            // The subject's own partition may have moved away while the aliases were read.
            if !their_homes.iter().all(|it| self.reads_by_itself(*it)) {
                return Ok(OwnAnswer::None);
            }
            homes = HomeSet::from_iter(their_homes);
            names.extend_key(&mut key);
            joined = Some(names);
        }
        let tenure = HomeTenure::begin(node, homes);
        if self.gatherer.catch_up(node.id, homes).await.is_err() {
            return Ok(OwnAnswer::None);
        }
        let freshness_ms = match node.is_alone() {
            true => Some(0),
            false => older(replica.cutoff_age_ms(&homes), self.global_age_ms),
        };
        let stable_at = replica.stable_at(&homes).min(self.global_stable_at);
        let standing = self.rulings(now);
        let mut page = Box::new(AnswerPage {
            copies_consulted: 1,
            freshness_ms,
            stable_at,
            ..self.empty_page(now)
        });
        let cached = self
            .gatherer
            .queries
            .answers
            .get((&key, joined.as_ref()), &standing, now);
        let lookups = match cached {
            Some(_) => &node.store.metrics().readers.cache_hits,
            None => &node.store.metrics().readers.cache_misses,
        };
        let answer = match cached {
            Some(cached) => CacheableAnswer::Whole(cached),
            None => {
                let question = Arc::new(UncachedQuestion {
                    key,
                    plan: plan.clone(),
                    joined: joined.clone(),
                    now,
                    standing,
                });
                self.gatherer.read_in_pool(question, size).await?
            }
        };
        if tenure.confirm().is_err() {
            return Ok(OwnAnswer::None);
        }
        match answer {
            CacheableAnswer::Whole(answer) => {
                let seen = answer.claims.iter().map(|claim| claim.received_at);
                page.as_of = self.time_covering(seen);
                // A claim arrived after the aliases were read, and so may an alias have.
                if page.as_of > aliases_as_of {
                    return Ok(OwnAnswer::None);
                }
                page.names = joined.map(|it| it.subjects).unwrap_or_default();
                page.answers.push(answer);
                lookups.inc();
            }
            CacheableAnswer::Abridged(abridged) => page.abridged.push(abridged),
            CacheableAnswer::TooLarge => return Ok(OwnAnswer::TooLarge),
            CacheableAnswer::Nothing => return Ok(OwnAnswer::None),
        }
        Ok(OwnAnswer::Page(page))
    }
}

impl ClaimGatherer {
    async fn read_in_pool(
        self: &Arc<Self>,
        question: Arc<UncachedQuestion>,
        size: QuestionSize,
    ) -> ReadResult {
        let serve = |batch| Arc::clone(self).read_batch(batch);
        let read = self
            .queries
            .small_questions
            .call(Arc::clone(&question), serve);
        match read.await.or(Err(ReadError::Fault))? {
            Ok(CacheableAnswer::TooLarge) if size == QuestionSize::Any => {
                let this = Arc::clone(self);
                let read = move |reader: &_| this.read_one(&question, reader, size);
                self.node.store.read(read).await.or(Err(ReadError::Fault))?
            }
            read => read,
        }
    }

    async fn read_batch(self: Arc<Self>, batch: OpenBatch<Arc<UncachedQuestion>, ReadResult>) {
        let (questions, replies): (Vec<_>, Vec<_>) = batch.close().await.into_iter().unzip();
        let this = Arc::clone(&self);
        let read = self.node.store.read(move |reader| {
            let read = |question: Arc<_>| this.read_one(&question, reader, QuestionSize::Small);
            questions.into_iter().map(read).collect::<Vec<_>>()
        });
        for (answer, reply) in read.await.into_iter().flatten().zip(replies) {
            reply.send(answer).ok(); // the client may have left
        }
    }

    fn read_one(
        &self,
        question: &UncachedQuestion,
        reader: &StoreReader,
        size: QuestionSize,
    ) -> ReadResult {
        let UncachedQuestion { plan, now, .. } = question;
        let request = request(plan, (*now, self.node.ahead_of(*now)), None, 1);
        (self.queries.answers).make(question, &request, reader, &self.caches, size)
    }
}
