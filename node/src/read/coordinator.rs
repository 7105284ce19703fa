//! Coordinates a query: asks nodes for claims, and makes one result from their answers.
//!
//! It carries out the decisions of [`cluster::replication::read`]. Claims come from owners. Lenses
//! are decided in `read::answer`, either on this node or on the owner that relays its answer.

use crate::read::QueryCoordinator;
use crate::read::aliased_list::AliasedList;
use crate::read::aliases::{FollowedAliases, composed_name};
use crate::read::answer::{ResolvedHere, is_answered, resolve, selector};
use crate::read::answer_cache::QuestionSize;
use crate::read::by_name::{NamedThing, ThingRequest};
use crate::read::lens_context::ClaimContext;
use crate::read::own_store::OwnAnswer;
use crate::read::owners::GatheredAnswers;
use crate::read::scan::ScannedQuestion;
use crate::read::staleness::older;
use ::cluster::timing::hedge_allowance;
use api::database::{AbridgedQuestion, AnswerPage, Consistency, QueryPlan, ReadError, ValidAt};
use api_types::access::SubjectScope;
use model::lens::Rule;
use model::record::Subject;
use model::search::SubjectPart;
use model::{Home, Question, Stamp};
use proto::{HomeSet, ScanRequest, ValidMoments, VoteForm};
use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use tokio::time::timeout;

/// The most scans that one page takes, each going on where the one before ended.
const ROUNDS_MAX: usize = 64;

/// The most bytes of claims on a page of several questions; the one that exceeds them ends it.
const PAGE_BYTES_MAX: u64 = 4 << 20;

/// A relayed answer is late after so many times its owner's usual latency. If even the nearest
/// owner is slow, the cause is load, and to fetch the claims as well would multiply it.
const HEDGE_LATENCIES: u32 = 4;
/// How many times `read.hedge_ms` that may be at most.
const HEDGE_STRETCH_MAX: u32 = 10;

/// Which claims on a question are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WantedClaims {
    /// Of a large question those that an answer needs.
    ThatCount,
    /// The same of one question, with more room for it than where others are read as well.
    ThatCountAlone,
    /// All: an error if they are too many.
    All,
}

/// Whether somebody wants to see all that an agent ever said on a question: to take it back, for
/// one.
fn lists_all_of_an_agent(plan: &QueryPlan) -> bool {
    let selection = &plan.selection;
    let filter = &plan.filter;
    let is_one_question = selection.subject.is_some() && selection.predicate.is_some();
    plan.rule() == Some(Rule::None) && filter.agent.is_some() && is_one_question
}

/// Whether the default lens of a question turned out to count votes, which were not read.
pub(super) fn lacks_votes(plan: &QueryPlan, page: &AnswerPage) -> bool {
    let mut rules = page
        .answers
        .iter()
        .map(|answer| answer.resolution.lens.rule);
    votes(plan) == VoteForm::None && rules.any(|rule| rule == Rule::VoteAwareConsensus)
}

impl QueryCoordinator {
    /// Answers one page of a query.
    pub(crate) async fn query(self: &Arc<Self>, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        if !plan.selection.follow_aliases {
            return self.with_votes(plan).await;
        }
        Box::pin(self.with_aliases(plan)).await
    }

    async fn with_aliases(self: &Arc<Self>, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        self.replica.must_answer()?;
        // Before aliases are looked up: the stable time must not cover one that comes in between.
        let stable_at = self.replica.global_stable_at();
        let Some(plain) = self.without_aliases(plan).await? else {
            return self.with_votes(plan).await;
        };
        let page = self.with_votes(&plain).await?;
        Ok(AnswerPage {
            names: Vec::from_iter(plan.selection.subject.clone()),
            stable_at: page.stable_at.min(stable_at),
            ..page
        })
    }

    /// The same plan without aliases, if it is about one question that has no other name. Its
    /// answer may then be cached or relayed.
    async fn without_aliases(&self, plan: &QueryPlan) -> Result<Option<QueryPlan>, ReadError> {
        let selection = &plan.selection;
        let (Some(subject), Some(predicate), None, None) = (
            &selection.subject,
            &selection.predicate,
            &selection.part_of,
            plan.as_of,
        ) else {
            return Ok(None);
        };
        let now = self.node.store.reader().now(self.node.clock.wall_ms());
        let aliases = (self.aliases_within(&selection.within, Stamp::MAX)).await?;
        let is_plain = aliases.changed_at() <= now
            && composed_name(subject).is_none()
            && !aliases.concern(Some(&SubjectPart::One(subject.clone())), Some(predicate));
        Ok(is_plain.then(|| {
            let mut plain = plan.clone();
            plain.selection.follow_aliases = false;
            plain.selection.within = SubjectScope::Every;
            plain
        }))
    }

    /// One page, read again with votes if the default lens of a question counts them.
    async fn with_votes(self: &Arc<Self>, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        match self.one_page(plan).await? {
            page if lacks_votes(plan, &page) => {}
            page => return Ok(page),
        }
        let plan = Box::new(QueryPlan {
            reads_votes: true,
            ..plan.clone()
        });
        Box::pin(self.one_page(&plan)).await
    }

    async fn one_page(self: &Arc<Self>, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        self.replica.must_answer()?;
        let now = self.node.store.reader().now(self.node.clock.wall_ms());
        if lists_all_of_an_agent(plan) {
            match Box::pin(self.from_claims(plan.clone(), now, WantedClaims::All)).await {
                Err(ReadError::TooManyClaims { .. } | ReadError::TooLarge { .. }) => {}
                listed => return listed,
            }
        }
        let page = match self.from_own_store(plan, now, QuestionSize::Any).await? {
            OwnAnswer::Page(page) => *page,
            OwnAnswer::None | OwnAnswer::TooLarge => Box::pin(self.from_others(plan, now)).await?,
        };
        let is_one_question =
            plan.selection.subject.is_some() && plan.selection.predicate.is_some();
        if page.abridged.is_empty() || !is_one_question {
            return Ok(page);
        }
        let _turn = self.large_questions.acquire().await;
        let wanted = WantedClaims::ThatCountAlone;
        Box::pin(self.from_claims(plan.clone(), now, wanted)).await
    }

    /// Answers one page with the help of others, if there are any.
    async fn from_others(
        self: &Arc<Self>,
        plan: &QueryPlan,
        now: Stamp,
    ) -> Result<AnswerPage, ReadError> {
        if plan.selection.near.is_some() && plan.selection.subject.is_none() {
            return Box::pin(self.nearest(plan.clone(), now)).await;
        }
        let ask = self.whom_to_ask_for_an_answer(plan);
        let from_claims = || Box::pin(self.from_claims(plan.clone(), now, WantedClaims::ThatCount));
        let Some(ask) = ask else {
            return from_claims().await;
        };
        // The claims on the question need not be transferred, unless the other node fails or is
        // slow to answer.
        let hedge = self.node.settings.read_hedge;
        let usual = self.node.peers.latency(ask.0).unwrap_or_default();
        let hedge = (usual * HEDGE_LATENCIES).clamp(hedge, hedge * HEDGE_STRETCH_MAX);
        let hedge = hedge.max(hedge_allowance(self.node.peers.round_trip(ask.0).distance()).into());
        let mut answer = pin!(self.answer_of_another(ask));
        match timeout(hedge, &mut answer).await {
            Ok(Some(page)) => Ok(page),
            Ok(None) => from_claims().await,
            Err(_elapsed) => tokio::select! {
                biased;
                Some(page) = answer => Ok(page),
                page = from_claims() => page,
            },
        }
    }

    /// The same from what is said on the questions, wherever it is.
    pub(super) async fn from_claims(
        self: &Arc<Self>,
        plan: QueryPlan,
        now: Stamp,
        wanted: WantedClaims,
    ) -> Result<AnswerPage, ReadError> {
        // Elsewhere a record may bear a stamp that is ahead of this node's clock: every
        // acknowledged write must be visible.
        let latest = if self.node.is_alone() {
            now
        } else {
            self.node.ahead_of(now)
        };
        let as_of = plan.as_of.map_or(latest, |as_of| as_of.min(latest));
        let mut now = self.not_before_own_writes(now);
        let mut global_age_ms = self.replica.global_age_ms();
        if plan.consistency == Consistency::All && !self.node.is_alone() {
            // `query_fresh` has fetched the global records, whose stamps may be ahead, too.
            now = now.max(self.node.store.last_stamp().min(latest));
            global_age_ms = Some(0);
        }
        // The nearest claims of today may push out what was near at that time.
        let is_fixed = plan.selection.near.is_none() || plan.selection.subject.is_some();
        let stable_at = self.replica.global_stable_at().filter(|_| is_fixed);
        let selection = &plan.selection;
        let aliases = match selection.follow_aliases {
            true => self.aliases_within(&selection.within, as_of).await?,
            false => FollowedAliases::none(&selection.within),
        };
        let (names, gathered) = self
            .gather_page(&plan, &aliases, (now, as_of), wanted)
            .await?;
        let found = gathered.united.found;
        let mut page = AnswerPage {
            copies_consulted: gathered.copies,
            freshness_ms: older(gathered.freshness_ms, global_age_ms),
            stable_at: stable_at.min(gathered.stable_at),
            next: gathered.united.looked_to,
            names,
            too_many_names: (found.iter())
                .flat_map(|found| aliases.unfollowed(&found.question))
                .collect(),
            ..self.page(as_of)
        };
        if plan.as_of.is_none() {
            // As of the latest thing seen, and not before this node's own time.
            let seen = found.iter().flat_map(|found| &found.claims);
            let seen = seen.map(|held| held.record.stamp());
            page.as_of = seen.fold(now.max(aliases.changed_at()), Stamp::max);
        }
        let standing = self.node.standing(page.as_of);
        page.lenses = standing.lenses;
        let caches = Arc::clone(&self.caches);
        let resolved = self.node.store.read(move |reader| {
            let mut claim_context =
                ClaimContext::new((reader, &caches), standing, page.as_of).following(&aliases);
            found
                .iter()
                .try_for_each(|found| add(&mut page, &plan, found, &mut claim_context))?;
            Ok(page)
        });
        resolved.await.or(Err(ReadError::Fault))?
    }

    /// The questions of one page, and the names of its subject if other names were looked for.
    async fn gather_page(
        self: &Arc<Self>,
        plan: &QueryPlan,
        aliases: &FollowedAliases,
        times: (Stamp, Stamp),
        wanted: WantedClaims,
    ) -> Result<(Vec<Subject>, GatheredAnswers), ReadError> {
        let selection = &plan.selection;
        let predicate = selection.predicate.as_ref();
        let subject = (selection.subject.as_ref()).filter(|_| selection.part_of.is_none());
        let mut names = subject.map_or_else(Vec::new, |subject| aliases.subjects(subject));
        let joined = subject.filter(|subject| {
            names.len() > 1
                || aliases.concern(Some(&SubjectPart::One((*subject).clone())), predicate)
        });
        let mut list = AliasedList::of(selection, aliases);
        // The nearest of each owner are wanted, and not the first.
        let is_ranked = selection.near.is_some() && selection.subject.is_none();
        let scan = |after, limit| ScanRequest {
            abridge: wanted != WantedClaims::All,
            is_large: wanted == WantedClaims::ThatCountAlone,
            ..request(plan, times, after, limit)
        };
        let mut all = GatheredAnswers::nothing();
        let mut after = plan.after.clone();
        let mut found = Vec::new();
        for _ in 0..ROUNDS_MAX {
            let left = plan.limit.get() - if is_ranked { 0 } else { found.len() };
            let scan = scan(after.take(), left);
            let gathered = match (list.as_mut().filter(|_| !is_ranked), joined) {
                (Some(list), _) => Box::pin(self.gather_list(list, plan, scan)).await?,
                (None, Some(shown)) => {
                    let thing = NamedThing {
                        shown: shown.clone(),
                        unread: names.clone(),
                        read: Vec::new(),
                    };
                    Box::pin(self.gather_by(thing, ThingRequest::of(plan, aliases, &scan))).await?
                }
                (None, None) => {
                    self.gather(plan.consistency, &selection.subject, scan)
                        .await?
                }
            };
            let united = all.count_in(gathered);
            found.extend((united.found.into_iter()).filter(|found| is_answered(plan, found)));
            after = united.looked_to;
            let is_full = !is_ranked
                && ((names.len() <= 1 && end_page(&mut found, &mut after))
                    || found.len() >= plan.limit.get());
            if after.is_none() || is_full || list.as_ref().is_some_and(AliasedList::is_spent) {
                break;
            }
        }
        if let Some(list) = list.as_mut().filter(|_| is_ranked) {
            let scan = scan(None, 1);
            let wanted = ThingRequest::of(plan, aliases, &scan);
            let gathered = Box::pin(self.gather_again(list, found, wanted)).await?;
            found = all.count_in(gathered).found;
        }
        if names.len() == 1 && !selection.follow_aliases {
            names.clear();
        }
        all.united.found = found;
        all.united.looked_to = after;
        Ok((names, all))
    }

    /// Whether this node may answer for a home without asking anybody.
    pub(super) fn reads_by_itself(&self, home: Home) -> bool {
        let reads = || {
            self.node
                .table()
                .is_some_and(|table| table.readers(home).any(|node| node == self.node.id))
        };
        self.node.is_alone() || (reads() && self.replica.is_eligible(self.node.id, home))
    }

    /// A page without answers.
    pub(super) fn page(&self, as_of: Stamp) -> AnswerPage {
        AnswerPage {
            answers: Vec::new(),
            next: None,
            as_of,
            lenses: self.node.standing(as_of).lenses,
            placement_epoch: self.node.epoch().0,
            copies_consulted: 0,
            freshness_ms: None,
            stable_at: None,
            damaged: Vec::new(),
            may_be_incomplete: false,
            is_stale: false,
            abridged: Vec::new(),
            names: Vec::new(),
            too_many_names: BTreeSet::new(),
            relayed: None,
        }
    }
}

/// Ends a page with the question by which it exceeds [`PAGE_BYTES_MAX`], if one does: the next page
/// begins behind it.
fn end_page(found: &mut Vec<ScannedQuestion>, after: &mut Option<Question>) -> bool {
    let mut bytes = 0;
    let full = found.iter().position(|question| {
        bytes += question.bytes();
        bytes > PAGE_BYTES_MAX
    });
    let Some(full) = full else { return false };
    if full + 1 < found.len() {
        found.truncate(full + 1);
        *after = found.last().map(|last| last.question.clone());
    }
    true
}

/// The scan that a page of a query begins with.
pub(crate) fn request(
    plan: &QueryPlan,
    (now, as_of): (Stamp, Stamp),
    after: Option<Question>,
    limit: usize,
) -> ScanRequest {
    ScanRequest {
        selector: selector(&plan.selection, &plan.filter),
        after,
        limit: u32::try_from(limit)
            .unwrap_or(u32::MAX)
            .clamp(1, proto::limits::SCAN_QUESTIONS_MAX),
        homes: HomeSet::all(),
        as_of,
        hints: false,
        votes: votes(plan),
        abridge: true,
        is_large: false,
        // A voter has one voice on a question, whosever claims it votes on.
        agent: plan.filter.agent.filter(|_| votes(plan) == VoteForm::None),
        valid: valid_moments(plan, now, as_of),
    }
}

/// When claims must hold for an answer whose time lies between these.
fn valid_moments(plan: &QueryPlan, now: Stamp, as_of: Stamp) -> ValidMoments {
    match plan.valid_at {
        ValidAt::Any => ValidMoments::Any,
        ValidAt::Moment(moment) => ValidMoments::Between(moment, moment),
        ValidAt::AsOf => ValidMoments::Between(now.min(as_of).into(), as_of.into()),
    }
}

/// In which form the votes are needed for an answer: of several owners each knows but a part.
fn votes(plan: &QueryPlan) -> VoteForm {
    let counts_votes = plan.reads_votes || plan.rule() == Some(Rule::VoteAwareConsensus);
    match (counts_votes, plan.consistency) {
        (false, _) => VoteForm::None,
        (true, Consistency::One) => VoteForm::Counted,
        (true, Consistency::All) => VoteForm::Whole,
    }
}

/// Adds what comes of one question.
fn add(
    page: &mut AnswerPage,
    plan: &QueryPlan,
    found: &ScannedQuestion,
    claim_context: &mut ClaimContext<'_>,
) -> Result<(), ReadError> {
    match resolve(plan, (page.as_of, page.as_of), found, claim_context)? {
        ResolvedHere::Answer(answer) => {
            page.answers.push(answer);
            let question = found.question.clone();
            let claims_left_out = found.left_out;
            page.abridged
                .extend((claims_left_out > 0).then_some(AbridgedQuestion {
                    question,
                    claims_left_out,
                }));
        }
        ResolvedHere::Damaged(damaged) => page.damaged.push(damaged),
        ResolvedHere::Nothing => {}
    }
    Ok(())
}
