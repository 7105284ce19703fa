//! A read of all owners misses nothing.
//!
//! A successful read with `consistency=all` includes every record that was acknowledged before the
//! read began. This holds even if every owner of the partition was down during the write, so that
//! the record exists only as a hint on other nodes.
//!
//! Such a read merges the records of every owner and every node that may hold a hint.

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

/// Checks that reads with `consistency=all` include every earlier acknowledged write.
#[derive(Debug)]
pub struct AReadOfAllMissesNothing {
    reading: PeriodicReader,
    /// The acknowledged records of each subject, and when they were acknowledged.
    acknowledged: BTreeMap<String, Vec<(Duration, RecordId)>>,
}

impl Default for AReadOfAllMissesNothing {
    fn default() -> Self {
        Self {
            reading: PeriodicReader::new("all", EVERY),
            acknowledged: BTreeMap::new(),
        }
    }
}

impl Invariant for AReadOfAllMissesNothing {
    fn name(&self) -> &'static str {
        "a_read_of_all_misses_nothing"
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
        let read = self.reading.go_on(cluster, self.acknowledged.keys());
        read.map_or(Ok(()), |read| self.is_whole(&read))
    }

    fn check(&mut self, _: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(Ok(()))
    }
}

impl AReadOfAllMissesNothing {
    fn is_whole(
        &self,
        AnsweredRead {
            node,
            subject,
            began,
            claims,
            ..
        }: &AnsweredRead,
    ) -> InvariantVerdict {
        let mut due = self
            .acknowledged
            .get(subject)
            .into_iter()
            .flatten()
            .filter(|(at, _)| at < began);
        due.find(|(_, id)| !claims.contains(id))
            .map_or(Ok(()), |(at, id)| {
                Err(format!(
                    "node {node}, asked at {began:?} for all of {subject}, answered with {} \
                     claims and without {id}, acknowledged at {at:?}",
                    claims.len()
                ))
            })
    }
}
