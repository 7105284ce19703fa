//! A new ruling on curators or tiers never takes effect at a time already reported as stable.
//!
//! Periodically a node is queried, and then asked for all its rulings. The rulings up to the
//! answer's `stable_at` are saved. At the end all nodes must have the same rulings, and up to each
//! saved time these must be exactly the saved ones.
//!
//! This holds because a node's `stable_at` is bounded by the time of the last control-plane entry
//! that it applied.

use super::{Invariant, InvariantVerdict};
use crate::client::{HttpAnswer, HttpRequest};
use crate::cluster::{OpenQuestion, ProcessState, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::Stamp;
use serde_json::Value;
use std::time::Duration;

/// Minimum interval between queries.
const EVERY: Duration = Duration::from_millis(100);
/// Timeout of a request.
const DEADLINE: Duration = Duration::from_secs(2);
/// Timeout for all nodes to agree on the rulings, once the cluster is at rest.
const REST_MAX: Duration = Duration::from_secs(30);
const RULINGS: &str = "/v1/admin/authorities";

/// The rulings that node `by` reported up to `stable_at`. This list must never change.
#[derive(Debug)]
struct StablePromise {
    by: usize,
    stable_at: Stamp,
    rulings: Vec<Value>,
}

/// A pending request to a node: first a query, then, once `stable_at` is known, a request for the
/// rulings.
#[derive(Debug)]
struct StableQuestion {
    node: usize,
    stable_at: Option<Stamp>,
    asking: OpenQuestion,
}

/// Checks that no ruling appears at or before a time already reported as stable.
#[derive(Debug, Default)]
pub struct NoNodeRulesOnThePast {
    next: Duration,
    asked: usize,
    under_way: Option<StableQuestion>,
    promises: Vec<StablePromise>,
}

impl Invariant for NoNodeRulesOnThePast {
    fn name(&self) -> &'static str {
        "no_node_rules_on_the_past"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        let Some(StableQuestion {
            node,
            stable_at,
            asking,
        }) = self.under_way.take()
        else {
            self.ask(cluster);
            return Ok(());
        };
        match (asking.answer(), stable_at) {
            (None, _) => {
                self.under_way = Some(StableQuestion {
                    node,
                    stable_at,
                    asking,
                })
            }
            (Some(Err(_)), _) => {}
            (Some(Ok(answer)), Some(stable_at)) if answer.status == 200 => {
                self.promises.push(StablePromise {
                    by: node,
                    stable_at,
                    rulings: rulings_until(&answer, stable_at),
                });
            }
            (Some(Ok(answer)), _) => {
                self.under_way = stable_in(&answer).map(|stable_at| {
                    let asking = cluster.put_admin(node, HttpRequest::get(RULINGS), DEADLINE);
                    StableQuestion {
                        node,
                        stable_at: Some(stable_at),
                        asking,
                    }
                });
            }
        }
        Ok(())
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let begun = run.cluster.elapsed();
        let last = loop {
            let answers = run.ask_operators(&run.staying(), &HttpRequest::get(RULINGS))?;
            let mut answers: Vec<_> = answers.into_iter().flatten().collect();
            let same = |one: &HttpAnswer| {
                answers
                    .iter()
                    .all(|other| other.status == 200 && other.body == one.body)
            };
            if answers.len() == run.staying().len() && answers.first().is_some_and(same) {
                break answers.remove(0);
            }
            if run.cluster.elapsed() - begun >= REST_MAX {
                return Ok(Err(format!(
                    "after {REST_MAX:?} of rest not all nodes know the same rulings"
                )));
            }
            run.pass(EVERY)?;
        };
        if !self
            .promises
            .iter()
            .any(|promise| !promise.rulings.is_empty())
        {
            return Ok(Err("no node reported any ruling as stable".to_owned()));
        }
        let broken =
            |promise: &&StablePromise| rulings_until(&last, promise.stable_at) != promise.rulings;
        Ok(self.promises.iter().find(broken).map_or(
            Ok(()),
            |StablePromise {
                 by,
                 stable_at,
                 rulings,
             }| {
                let now = rulings_until(&last, *stable_at);
                Err(format!(
                    "node {by} reported {stable_at} as stable with rulings {rulings:?}, but in the \
                     end they are {now:?}"
                ))
            },
        ))
    }
}

impl NoNodeRulesOnThePast {
    fn ask(&mut self, cluster: &SimCluster) {
        let up: Vec<_> = (0..cluster.nodes())
            .filter(|node| cluster.process(*node) == ProcessState::Up)
            .collect();
        if cluster.elapsed() < self.next || up.is_empty() {
            return;
        }
        self.next = cluster.elapsed() + EVERY;
        self.asked += 1;
        let node = up.get(self.asked % up.len()).copied().unwrap_or_default();
        // Query a new subject each time to vary the partition. Even an empty answer has a
        // `stable_at`.
        let question = format!("/v1/query?subject=ruled://{}&lens=none", self.asked);
        let asking = cluster.put(node, HttpRequest::get(question), DEADLINE);
        self.under_way = Some(StableQuestion {
            node,
            stable_at: None,
            asking,
        });
    }
}

/// The `stable_at` of an answer to a query.
fn stable_in(answer: &HttpAnswer) -> Option<Stamp> {
    answer
        .json()
        .pointer("/meta/stable_at")?
        .as_str()?
        .parse()
        .ok()
}

/// The rulings in a response that took effect at or before `as_of`.
fn rulings_until(answer: &HttpAnswer, as_of: Stamp) -> Vec<Value> {
    let since = |ruled: &Value| ruled.get("since")?.as_str()?.parse::<Stamp>().ok();
    let history = answer
        .json()
        .get("history")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    history
        .into_iter()
        .filter(|ruled| since(ruled).is_some_and(|since| since <= as_of))
        .collect()
}
