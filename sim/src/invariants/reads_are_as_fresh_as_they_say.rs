//! Reads are as fresh as they say.
//!
//! An answer with `freshness_ms` has every record that was acknowledged longer than that before the
//! read began. So a node that was down or stalled does not answer with its old records.
//!
//! An answer without `freshness_ms` promises nothing. It comes only from an owner that could not
//! reach any other. There must be none in scenarios that leave another owner in reach of every
//! owner.
//!
//! This holds because an owner serves reads only after comparing its records with another owner's
//! up to a cutoff, unless it can reach none. `freshness_ms` is the age of that cutoff.

use super::reading::{AnsweredRead, PeriodicReader, subject_of};
use super::{Invariant, InvariantVerdict};
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Minimum interval between reads.
const EVERY: Duration = Duration::from_millis(10);

/// Checks that no answer is staler than its `freshness_ms`.
#[derive(Debug)]
pub struct ReadsAreAsFreshAsTheySay {
    reading: PeriodicReader,
    /// The acknowledged records of each subject, and when they were acknowledged.
    acknowledged: BTreeMap<String, Vec<(Duration, RecordId)>>,
    /// Whether the scenario may cut an owner off from all other owners.
    may_be_alone: bool,
    /// Maximum staleness of an answer, even if its `freshness_ms` is greater; `None` for no limit.
    behind_max: Option<Duration>,
    /// When each stall began, and how long it lasted.
    stalls: BTreeMap<Duration, Duration>,
}

impl ReadsAreAsFreshAsTheySay {
    /// Also accepts answers without `freshness_ms`. For scenarios that may cut an owner off from
    /// all other owners.
    pub fn or_promise_nothing() -> Self {
        Self {
            may_be_alone: true,
            ..Self::default()
        }
    }

    /// Limits the staleness of answers to `behind_max`, for scenarios whose only faults are stalls.
    /// A stall that begins within that time extends it, because it may block the only owner that
    /// has the record.
    #[must_use]
    pub fn behind_at_most(self, behind_max: Duration) -> Self {
        Self {
            behind_max: Some(behind_max),
            ..self
        }
    }
}

impl Default for ReadsAreAsFreshAsTheySay {
    fn default() -> Self {
        Self {
            reading: PeriodicReader::new("one", EVERY),
            acknowledged: BTreeMap::new(),
            may_be_alone: false,
            behind_max: None,
            stalls: BTreeMap::new(),
        }
    }
}

impl Invariant for ReadsAreAsFreshAsTheySay {
    fn name(&self) -> &'static str {
        "reads_are_as_fresh_as_they_say"
    }

    fn watch(&mut self, cluster: &SimCluster, news: &[WrittenRecord]) -> InvariantVerdict {
        for (subject, write) in news
            .iter()
            .filter_map(|write| Some((subject_of(&write.record)?, write)))
        {
            self.acknowledged
                .entry(subject)
                .or_default()
                .push((cluster.elapsed(), write.record.id()));
        }
        let stalls = cluster.stalls();
        self.stalls
            .extend(stalls.map(|time| (time.start, time.end.saturating_sub(time.start))));
        let read = self.reading.go_on(cluster, self.acknowledged.keys());
        read.map_or(Ok(()), |read| self.is_fresh(&read))
    }

    fn check(&mut self, _: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(Ok(()))
    }
}

impl ReadsAreAsFreshAsTheySay {
    /// Whether `behind_max` requires a read at time `read` to include a record acknowledged at
    /// `acknowledged`, regardless of `freshness_ms`.
    fn is_overdue(&self, acknowledged: Duration, read: Duration) -> bool {
        self.behind_max.is_some_and(|behind_max| {
            let mut due = acknowledged + behind_max;
            for (began, lasted) in self.stalls.range(acknowledged..) {
                if *began < due {
                    due += *lasted;
                }
            }
            due < read
        })
    }

    fn is_fresh(&self, read: &AnsweredRead) -> InvariantVerdict {
        let AnsweredRead {
            node,
            subject,
            began,
            claims,
            freshness,
        } = read;
        let Some(freshness) = freshness else {
            if self.may_be_alone {
                return Ok(());
            }
            return Err(format!(
                "node {node}, asked at {began:?} for {subject}, does not say how fresh its answer \
                 is"
            ));
        };
        let due = self
            .acknowledged
            .get(subject)
            .into_iter()
            .flatten()
            .filter(|(at, _)| *at + *freshness < *began || self.is_overdue(*at, *began));
        match due.clone().find(|(_, id)| !claims.contains(id)) {
            None => Ok(()),
            Some((at, id)) => Err(format!(
                "node {node}, asked at {began:?} for {subject}, answered with {} claims, at most \
                 {freshness:?} old, and without {id}, acknowledged at {at:?}",
                claims.len()
            )),
        }
    }
}

#[test]
fn only_a_stall_after_the_acknowledgement_excuses_a_lag() {
    let s = Duration::from_secs;
    let mut invariant = ReadsAreAsFreshAsTheySay::default().behind_at_most(s(3));
    invariant.stalls.insert(s(10), s(5));
    assert!(!invariant.is_overdue(s(9), s(17)));
    assert!(invariant.is_overdue(s(9), s(18)));
    assert!(invariant.is_overdue(s(6), s(11)), "due before the stall");
    assert!(invariant.is_overdue(s(11), s(15)), "missed in the stall");
}
