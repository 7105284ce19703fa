//! No ruling on curators or tiers ever counts as of a time that was already reported as stable.
//!
//! Now and then a node gets a query, and then a request for all rulings that it knows. The rulings
//! at or before the `stable_at` of the query's answer are kept: no others may count up to then. At
//! the end every node has the same rulings, and up to each of these times exactly the kept ones.
//!
//! Source: the design, 3.3 (a node's `stable_at` is also bounded by the time of the last
//! control-plane entry it applied).

use super::{Invariant, InvariantVerdict};
use crate::client::{HttpAnswer, HttpRequest};
use crate::cluster::{OpenQuestion, ProcessState, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::Stamp;
use serde_json::Value;
use std::time::Duration;

/// The least time between two queries.
const EVERY: Duration = Duration::from_millis(100);
/// How long an answer may take.
const DEADLINE: Duration = Duration::from_secs(2);
/// How long it may take at rest until all nodes have the same rulings.
const REST_MAX: Duration = Duration::from_secs(30);
const RULINGS: &str = "/v1/admin/authorities";

/// The promise of a node: all rulings that count as of a time.
#[derive(Debug)]
struct StablePromise {
    by: usize,
    stable_at: Stamp,
    rulings: Vec<Value>,
}

/// An open request to a node, and the `stable_at` that the node reported, once it has.
#[derive(Debug)]
struct StableQuestion {
    node: usize,
    stable_at: Option<Stamp>,
    asking: OpenQuestion,
}

/// See the module.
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
            return Ok(Err(
                "no node said of any ruling that it was stable".to_owned()
            ));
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
                    "node {by} said that {stable_at} was stable, with {rulings:?}, and in the end \
                     it is {now:?}"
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
        // A query on an unknown subject, each time in another home: its answer has a `stable_at`
        // all the same.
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

/// The rulings of an answer that count as of a time.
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
