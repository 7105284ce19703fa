//! Searches: each owner has a text index of its claims, and the coordinator merges their hits.

use crate::read::QueryCoordinator;
use crate::read::aliases::SubjectRows;
use crate::read::owners::ATTEMPTS_MAX;
use crate::rpc::CallError;
use ::cluster::NodeId;
use ::cluster::placement::homes;
use ::cluster::replication::read::cover;
use api::database::{CountPlan, ReadError, SearchPage, SearchPlan};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use model::Home;
use model::search::{ClaimSearch, FoundClaim, SubjectPart};
use proto::limits::FOUND_MAX;
use proto::{FindReply, FindRequest, HomeSet};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most questions that one search finds, on all its pages.
const FOUND_IN_ALL_MAX: u32 = 1_024;
/// The most subjects and prefixes in one request to an owner: so many fit into a message, however
/// long they are.
const REQUEST_SUBJECTS_MAX: usize = 1_024;

impl QueryCoordinator {
    /// Finds questions by what is claimed on them.
    pub(crate) async fn search(
        self: &Arc<Self>,
        plan: SearchPlan,
    ) -> Result<SearchPage, ReadError> {
        let as_of = plan.search.until.unwrap_or(model::Stamp::MAX);
        let limit = plan.limit.get();
        // One more tells whether another page follows.
        let first = u32::try_from(limit.saturating_add(1)).unwrap_or(u32::MAX);
        let wanted = match plan.after {
            None => first.min(FOUND_IN_ALL_MAX),
            Some(_) => FOUND_IN_ALL_MAX,
        };
        let mut rows = match &plan.aliases {
            Some(within) => {
                let aliases = self.aliases_within(within, as_of).await?;
                Some(aliases.rows(plan.search.subjects.clone()))
            }
            None => None,
        };
        let searches = match &mut rows {
            Some(rows) => under_all_names(&plan.search, rows),
            None => vec![plan.search.clone()],
        };
        let mut found = self.find_best(&searches, wanted).await?;
        if let Some(rows) = &mut rows {
            let is_cut = wanted < FOUND_IN_ALL_MAX && found.len() == wanted as usize;
            found = once_each(found, &plan.search, rows);
            if is_cut && found.len() <= limit {
                let all = self.find_best(&searches, FOUND_IN_ALL_MAX).await?;
                found = once_each(all, &plan.search, rows);
            }
        }
        if let Some(after) = plan.after {
            let place = found.iter().position(|found| found.question == after);
            found.drain(..place.map_or(0, |place| place + 1));
        }
        let has_more = found.len() > limit;
        found.truncate(limit);
        let default_lens = Some(self.node.standing(as_of).lenses.default_lens);
        Ok(SearchPage {
            found,
            has_more,
            default_lens,
        })
    }

    /// The best questions that any of the searches finds, the best first.
    async fn find_best(
        self: &Arc<Self>,
        searches: &[ClaimSearch],
        limit: u32,
    ) -> Result<Vec<FoundClaim>, ReadError> {
        let mut found = Vec::new();
        for search in searches {
            let request = FindRequest {
                search: search.clone(),
                homes: HomeSet::all(),
                limit,
                counted: None,
            };
            let replies = self.find_everywhere(request).await?;
            found.extend(replies.into_iter().flat_map(|reply| reply.found));
            found.sort_by(|one, other| best_first(one).cmp(&best_first(other)));
            found.truncate(limit as usize);
        }
        Ok(found)
    }

    /// Counts claims by name.
    pub(crate) async fn count_claims(
        self: &Arc<Self>,
        plan: CountPlan,
    ) -> Result<Vec<(String, u64)>, ReadError> {
        let limit = plan.limit.get();
        let request = FindRequest {
            search: plan.search,
            homes: HomeSet::all(),
            limit: u32::try_from(limit).unwrap_or(u32::MAX).min(FOUND_MAX),
            counted: Some((plan.field, plan.after)),
        };
        let mut all: BTreeMap<String, u64> = BTreeMap::new();
        // Each owner names its first ones: so the first of all are whole.
        for reply in self.find_everywhere(request).await? {
            for (name, claims) in reply.counts {
                *all.entry(name).or_default() += claims;
            }
        }
        Ok(all.into_iter().take(limit).collect())
    }

    /// Asks few owners that hold all homes between them, each about homes of its own.
    async fn find_everywhere(
        self: &Arc<Self>,
        request: FindRequest,
    ) -> Result<Vec<FindReply>, ReadError> {
        self.replica.must_answer()?;
        if self.node.is_alone() {
            return Ok(vec![self.find_here(request).await?]);
        }
        let mut replies = Vec::new();
        let mut why = None;
        let mut left: BTreeSet<Home> = homes().collect();
        let mut failed: BTreeSet<NodeId> = BTreeSet::new();
        for _ in 0..ATTEMPTS_MAX {
            let table = self.node.table().ok_or_else(|| self.node.no_cluster())?;
            let down = self.node.down();
            let eligibility = |node: NodeId, home| {
                let can_be_asked = !failed.contains(&node) && !down.contains(&node);
                can_be_asked.then(|| self.replica.is_eligible(node, home))
            };
            let covered = cover(&table, left.iter().copied(), eligibility, |node| {
                self.node.latency_us(node)
            });
            if let Some(home) = covered.left.first() {
                return Err(self.nobody(*home, why));
            }
            let asks = covered.asks.into_iter().map(|(node, homes)| {
                let request = FindRequest {
                    homes: homes.iter().copied().collect(),
                    ..request.clone()
                };
                async move { (node, homes, self.find_at(node, request).await) }
            });
            let mut asks: FuturesUnordered<_> = asks.collect();
            while let Some((node, homes, reply)) = asks.next().await {
                match reply {
                    Ok(reply) => {
                        left.retain(|home| !homes.contains(home));
                        replies.push(reply);
                    }
                    Err(error) => {
                        failed.insert(node);
                        why = Some(error);
                    }
                }
            }
            if left.is_empty() {
                return Ok(replies);
            }
        }
        Err(why.unwrap_or(ReadError::Overloaded))
    }

    async fn find_at(
        self: &Arc<Self>,
        node: NodeId,
        request: FindRequest,
    ) -> Result<FindReply, ReadError> {
        if node == self.node.id {
            return self.find_here(request).await;
        }
        let deadline = self.node.settings.read_deadline;
        let reply = self.node.peers.find(node, request, deadline).await;
        reply.map_err(|why: CallError| ReadError::Unavailable {
            who: format!("the text index of node {node} ({why})"),
            retry_after_s: 1,
        })
    }

    /// Finds claims in this node's own text index.
    pub(crate) async fn find_here(&self, request: FindRequest) -> Result<FindReply, ReadError> {
        let finder = self.node.store.text.finder()?;
        let found = self.node.store.read(move |_| {
            let FindRequest {
                search,
                homes,
                limit,
                counted,
            } = request;
            let is_asked = |home| homes.contains(home);
            let limit = usize::try_from(limit).unwrap_or(usize::MAX);
            Ok(match counted {
                Some((field, after)) => FindReply {
                    counts: finder.count(&search, &is_asked, (field, &after, limit))?,
                    ..FindReply::default()
                },
                None => FindReply {
                    found: finder.find(&search, &is_asked, limit)?,
                    ..FindReply::default()
                },
            })
        });
        let found: Result<_, search::SearchError> = found.await.or(Err(ReadError::Fault))?;
        found.map_err(|error| {
            let error = &error as &dyn std::error::Error;
            tracing::error!(error, "a search failed");
            ReadError::Fault
        })
    }
}

/// The searches that together find the claims under all names of the subjects and the predicate
/// that are searched.
fn under_all_names(search: &ClaimSearch, rows: &mut SubjectRows) -> Vec<ClaimSearch> {
    let mut outside = BTreeSet::new();
    for part in &search.subjects {
        for subject in rows.aliases.aliased_subjects(Some(part), None, usize::MAX) {
            let names = rows.of(&subject);
            outside.extend(names.iter().filter(|name| !rows.lists(name)).cloned());
        }
    }
    let mut parts = search.subjects.clone();
    parts.extend(outside.into_iter().map(SubjectPart::One));
    let mut chunks: Vec<_> = parts.chunks(REQUEST_SUBJECTS_MAX).collect();
    if chunks.is_empty() {
        chunks.push(&[]);
    }
    let predicates = match &search.predicate {
        Some(only) => rows.aliases.predicates(only).iter().map(Some).collect(),
        None => vec![None],
    };
    let mut searches = Vec::new();
    for subjects in chunks {
        searches.extend(predicates.iter().map(|predicate| ClaimSearch {
            subjects: subjects.to_vec(),
            predicate: predicate.cloned(),
            ..search.clone()
        }));
    }
    searches
}

/// The best hit on each question, under the name that a list shows.
fn once_each(
    best_first: Vec<FoundClaim>,
    search: &ClaimSearch,
    rows: &mut SubjectRows,
) -> Vec<FoundClaim> {
    let mut known = BTreeSet::new();
    let renamed = |found: FoundClaim| {
        let question = rows.shown(&found.question, search.predicate.as_ref())?;
        (known.insert(question.clone())).then_some(FoundClaim { question, ..found })
    };
    best_first.into_iter().filter_map(renamed).collect()
}

/// The order of hits, which does not depend on the node that found them.
fn best_first(found: &FoundClaim) -> impl Ord + use<'_> {
    // Scores are finite and not below zero: their bits have the same order.
    let fit = (found.is_whole, found.score.max(0.0).to_bits());
    (Reverse(fit), Reverse(found.accepted), &found.question)
}
