//! Searches: each owner has a text index of its claims, and the coordinator merges their hits.

use crate::read::QueryCoordinator;
use crate::read::owners::ATTEMPTS_MAX;
use crate::rpc::CallError;
use ::cluster::NodeId;
use ::cluster::placement::homes;
use ::cluster::replication::read::cover;
use api::database::{CountPlan, ReadError, SearchPage, SearchPlan};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use model::Home;
use model::search::FoundClaim;
use proto::limits::FOUND_MAX;
use proto::{FindReply, FindRequest, HomeSet};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most questions that one search finds, on all its pages.
const FOUND_IN_ALL_MAX: u32 = 1_024;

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
        let request = FindRequest {
            search: plan.search,
            homes: HomeSet::all(),
            limit: wanted,
            counted: None,
        };
        let replies = self.find_everywhere(request).await?;
        let mut found: Vec<_> = replies.into_iter().flat_map(|reply| reply.found).collect();
        found.sort_by(|one, other| best_first(one).cmp(&best_first(other)));
        found.truncate(usize::try_from(wanted).unwrap_or(usize::MAX));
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

/// The order of hits, which does not depend on the node that found them.
fn best_first(found: &FoundClaim) -> impl Ord + use<'_> {
    // Scores are finite and not below zero: their bits have the same order.
    let fit = (found.is_whole, found.score.max(0.0).to_bits());
    (Reverse(fit), Reverse(found.accepted), &found.question)
}
