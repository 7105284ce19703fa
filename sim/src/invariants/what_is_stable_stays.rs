//! The result of a query never changes once it is stable.
//!
//! Periodically a node is queried on a subject, each time with another lens, and then again as of
//! the `stable_at` in its answer. The second answer is saved, and so are the records up to that
//! time on the disks of the partition's owners.
//!
//! At the end every node must return the same bytes of `result`, and every owner's disk must hold
//! the same records up to that time: none was added, restamped or signed again.

use super::reading::subject_of;
use super::standing::PlacedNodes;
use super::{Invariant, InvariantVerdict};
use crate::client::{HttpAnswer, HttpRequest};
use crate::cluster::{OpenQuestion, ProcessState, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::lens::Lens;
use model::record::Subject;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::time::Duration;
use storage::store::HomeElement;

/// Minimum interval between queries. The interval grows with the length of the run.
const EVERY: Duration = Duration::from_millis(100);
/// The interval between queries is the elapsed time divided by this, but at least [`EVERY`].
const PAUSE_PART: u32 = 64;
/// Maximum answers saved, spread over the run.
const ANSWERS_MAX: usize = 96;
/// How often the disks are checked.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// Maximum disk checks per run.
const LOOKS_MAX: usize = 6;
/// Timeout of a query.
const DEADLINE: Duration = Duration::from_secs(2);
/// Maximum attempts to repeat a saved query at the end of the run.
const TRIES_MAX: usize = 20;
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// A query in flight.
#[derive(Debug)]
struct OpenRead {
    node: usize,
    subject: String,
    consistency: &'static str,
    lens: &'static str,
    /// The `as_of` of the query; `None` for the first one, since the stable time is not known yet.
    as_of: Option<Stamp>,
    asking: OpenQuestion,
}

/// An answer that must not change.
#[derive(Debug)]
struct StableAnswer {
    by: usize,
    at: Duration,
    path: String,
    stable_at: Stamp,
    result: String,
}

/// The records that a partition's owners held up to a time that was reported as stable.
#[derive(Debug)]
struct StableHolding {
    at: Duration,
    home: Home,
    stable_at: Stamp,
    elements: BTreeSet<HomeElement>,
}

/// Checks that answers and records up to a stable time never change.
#[derive(Debug, Default)]
pub struct WhatIsStableStays {
    subjects: BTreeSet<String>,
    asked: usize,
    next: Duration,
    next_look: Duration,
    under_way: Option<OpenRead>,
    kept: Vec<StableAnswer>,
    held: Vec<StableHolding>,
    /// Minimum number of saved answers. With fewer, the run has proved nothing and fails.
    kept_min: usize,
}

impl WhatIsStableStays {
    /// Also requires at least `kept_min` stable answers. For scenarios in which nothing blocks the
    /// stable time.
    pub fn of_at_least(kept_min: usize) -> Self {
        Self {
            kept_min,
            ..Self::default()
        }
    }
}

impl Invariant for WhatIsStableStays {
    fn name(&self) -> &'static str {
        "what_is_stable_stays"
    }

    fn watch(&mut self, cluster: &SimCluster, news: &[WrittenRecord]) -> InvariantVerdict {
        self.subjects
            .extend(news.iter().filter_map(|write| subject_of(&write.record)));
        match self.under_way.take() {
            None => {
                self.ask(cluster);
                Ok(())
            }
            Some(question) => match question.asking.answer() {
                None => {
                    self.under_way = Some(question);
                    Ok(())
                }
                Some(answer) => {
                    answer.map_or(Ok(()), |answer| self.take(cluster, &question, &answer))
                }
            },
        }
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        if self.kept.len() < self.kept_min {
            return Ok(Err(format!(
                "{} answers were stable, expected at least {}",
                self.kept.len(),
                self.kept_min
            )));
        }
        for kept in &self.kept {
            for node in run.staying() {
                if let Err(what) = asked_again(run, node, kept)? {
                    return Ok(Err(what));
                }
            }
        }
        Ok(self.check_disks(run))
    }
}

impl WhatIsStableStays {
    fn ask(&mut self, cluster: &SimCluster) {
        let nodes: Vec<_> = (0..cluster.nodes())
            .filter(|node| cluster.process(*node) == ProcessState::Up)
            .filter(|node| !cluster.is_restored(*node))
            .collect();
        if cluster.elapsed() < self.next || nodes.is_empty() || self.subjects.is_empty() {
            return;
        }
        self.next = cluster.elapsed() + EVERY.max(cluster.elapsed() / PAUSE_PART);
        self.asked += 1;
        let Some(node) = nodes.get(self.asked % nodes.len()).copied() else {
            return;
        };
        let Some(subject) = self
            .subjects
            .iter()
            .nth(self.asked * 7 % self.subjects.len())
            .cloned()
        else {
            return;
        };
        let consistency = if self.asked.is_multiple_of(3) {
            "all"
        } else {
            "one"
        };
        let lens = Lens::all()
            .cycle()
            .nth(self.asked)
            .map_or("none", Lens::as_str);
        self.put(cluster, (node, subject, consistency, lens), None);
    }

    fn put(
        &mut self,
        cluster: &SimCluster,
        (node, subject, consistency, lens): (usize, String, &'static str, &'static str),
        as_of: Option<Stamp>,
    ) {
        let asking = cluster.put(
            node,
            HttpRequest::get(path(&subject, (consistency, lens), as_of)),
            DEADLINE,
        );
        self.under_way = Some(OpenRead {
            node,
            subject,
            consistency,
            lens,
            as_of,
            asking,
        });
    }

    /// Handles a query response. If it reports a stable time, repeats the query as of that time,
    /// and saves that second response to check later that it has not changed.
    fn take(
        &mut self,
        cluster: &SimCluster,
        question: &OpenRead,
        answer: &HttpAnswer,
    ) -> InvariantVerdict {
        let OpenRead {
            node,
            subject,
            consistency,
            lens,
            as_of,
            ..
        } = question;
        let Some(stable_at) = stable_at(answer) else {
            return Ok(());
        };
        let Some(as_of) = as_of else {
            self.put(
                cluster,
                (*node, subject.clone(), consistency, lens),
                Some(stable_at),
            );
            return Ok(());
        };
        if stable_at < *as_of {
            return Ok(());
        }
        let path = path(subject, ("one", lens), Some(*as_of));
        self.keep(StableAnswer {
            by: *node,
            at: cluster.elapsed(),
            path,
            stable_at: *as_of,
            result: result(answer),
        });
        self.look(cluster, subject, *as_of)
    }

    /// Keeps an answer; when there are too many, every other one is dropped.
    fn keep(&mut self, kept: StableAnswer) {
        if self.kept.len() >= ANSWERS_MAX {
            let mut at = 0;
            self.kept.retain(|_| {
                at += 1;
                at % 2 == 0
            });
        }
        self.kept.push(kept);
    }

    /// Occasionally checks that the owners of a subject's partition hold the same records up to the
    /// stable time. An owner that an attacker controlled, or whose disk was corrupted, is skipped
    /// until the end.
    fn look(&mut self, cluster: &SimCluster, subject: &str, stable_at: Stamp) -> InvariantVerdict {
        let Ok(subject) = Subject::new(subject) else {
            return Ok(());
        };
        if cluster.elapsed() < self.next_look || self.held.len() >= LOOKS_MAX {
            return Ok(());
        }
        self.next_look = cluster.elapsed() + LOOK_EVERY;
        let home = Home::of(&subject);
        let is_sound = |node: usize| !cluster.was_stolen(node) && !cluster.disk(node).is_rotten();
        let sound: Vec<_> = (0..cluster.nodes())
            .filter(|node| is_sound(*node) && !cluster.is_restored(*node))
            .collect();
        if sound.is_empty() {
            return Ok(());
        }
        let mut held = held_by_readers(cluster, &sound, home, stable_at)?;
        let Some((one, elements)) = held.pop() else {
            return Ok(());
        };
        let odd = held
            .iter()
            .find_map(|(other, held)| Some((other, held.symmetric_difference(&elements).next()?)));
        if let Some((other, element)) = odd {
            return Err(format!(
                "nodes {one} and {other} differ in partition {home} at or below {stable_at}, which \
                 is stable: {element:?}"
            ));
        }
        self.held.push(StableHolding {
            at: cluster.elapsed(),
            home,
            stable_at,
            elements,
        });
        Ok(())
    }

    fn check_disks(&self, run: &SimRun) -> InvariantVerdict {
        for StableHolding {
            at,
            home,
            stable_at,
            elements,
        } in &self.held
        {
            for (node, now) in held_by_readers(&run.cluster, &run.staying(), *home, *stable_at)? {
                if let Some(element) = now.symmetric_difference(elements).next() {
                    return Err(format!(
                        "at {at:?} partition {home} was stable up to {stable_at}, but it has since \
                         changed on node {node}: {element:?}"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// The records stamped up to `until` on the disk of each of a partition's readers among `nodes`.
/// Readers come from the newest placement table, and exclude joining owners.
fn held_by_readers(
    cluster: &SimCluster,
    nodes: &[usize],
    home: Home,
    until: Stamp,
) -> Result<Vec<(usize, BTreeSet<HomeElement>)>, String> {
    let placed = PlacedNodes::of(cluster, nodes)?;
    let readers = placed
        .table
        .readers(home)
        .filter_map(|reader| placed.nodes.get(&reader).copied());
    let held = readers.map(|node| {
        let elements = cluster.on_disk(node).and_then(|disk| disk.elements(home));
        let elements = elements.map_err(|error| format!("node {node}: {error}"))?;
        Ok((
            node,
            elements
                .into_iter()
                .filter(|element| element.stamp <= until)
                // An erasure keeps a record's id, stamp and leaf.
                .map(|element| HomeElement {
                    erased: false,
                    ..element
                })
                .collect(),
        ))
    });
    held.collect()
}

fn asked_again(
    run: &mut SimRun,
    node: usize,
    kept: &StableAnswer,
) -> Result<InvariantVerdict, RunFailure> {
    let StableAnswer {
        by,
        at,
        path,
        stable_at,
        result: before,
    } = kept;
    let mut last = String::new();
    for _ in 0..TRIES_MAX {
        match run.ask(node, HttpRequest::get(path.clone()))? {
            Ok(answer) if answer.status == 200 => {
                let now = result(&answer);
                if now == *before {
                    return Ok(Ok(()));
                }
                last = format!(
                    "node {by} answered {path} at {at:?}, stable at {stable_at}, with {before}, \
                     and node {node} in the end with {now}"
                );
                // A node that was cut off calls its answer final only once it has caught up.
                if self::stable_at(&answer) >= Some(*stable_at) {
                    return Ok(Err(last));
                }
            }
            Ok(answer) => last = answer.text(),
            Err(lost) => last = lost.to_string(),
        }
        run.pass(TRY_AGAIN_AFTER)?;
    }
    Ok(Err(format!("node {node} does not answer {path}: {last}")))
}

fn path(subject: &str, (consistency, lens): (&str, &str), as_of: Option<Stamp>) -> String {
    let as_of = as_of
        .map(|as_of| format!("&as_of={as_of}"))
        .unwrap_or_default();
    format!("/v1/query?subject={subject}&lens={lens}&consistency={consistency}{as_of}")
}

fn stable_at(answer: &HttpAnswer) -> Option<Stamp> {
    let answer = Some(answer).filter(|answer| answer.status == 200)?.json();
    answer.pointer("/meta/stable_at")?.as_str()?.parse().ok()
}

/// Returns the text of a query response up to its `meta` field, which leaves only `result`.
fn result(answer: &HttpAnswer) -> String {
    let text = answer.text();
    text.split_once(",\"meta\":{\"lens\"")
        .map_or(text.clone(), |(result, _)| result.to_owned())
}

#[test]
fn the_result_of_an_answer_is_the_part_before_its_meta() {
    let body =
        br#"{"result":{"answers":[{"meta":{"a":"b"}}]},"meta":{"lens":"none","stable_at":"5.1"}}"#
            .to_vec();
    let answer = HttpAnswer {
        status: 200,
        is_stale: false,
        body,
    };
    assert_eq!(
        result(&answer),
        r#"{"result":{"answers":[{"meta":{"a":"b"}}]}"#
    );
    assert_eq!(stable_at(&answer), Stamp::new(5, 1));
    assert_eq!(
        stable_at(&HttpAnswer {
            status: 503,
            ..answer
        }),
        None
    );
}
