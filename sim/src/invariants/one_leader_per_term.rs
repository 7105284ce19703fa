//! There is one leader per term, where a term is that of openraft: a pair of term number and node.
//!
//! openraft lets a node with a higher id win after another one within the same term number, so it
//! does not promise one leader per number. It promises the following, which is checked on all disks
//! during the whole run:
//!
//! - All disks hold the same entry for a given leader and index, so no other node wrote in the
//!   leader's name.
//! - The committed entry at an index is the same on all disks, and never changes.
//! - Leader ids never decrease along a log, nor do the committed index and the vote on a disk.
//! - At rest all nodes name one leader, within [`REST_MAX`].
//!
//! Source: Ongaro and Ousterhout, 2014, figure 3 (election safety, log matching, state machine
//! safety), with the leader id of openraft 0.9.

use super::control_log::GrownControlLogs;
use super::{Invariant, InvariantVerdict};
use crate::client::HttpRequest;
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::measure::{CLUSTER, leader_in};
use crate::run::{RunFailure, SimRun};
use node_raft::{KeptControlLog, Leadership};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Interval between checks of the disks. Entries stay in the log for longer than this.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// How long nodes may take at rest to agree on the leader.
const REST_MAX: Duration = Duration::from_secs(30);

/// Checks Raft's safety properties on the control logs of all nodes.
#[derive(Debug, Default)]
pub struct OneLeaderPerTerm {
    next: Duration,
    grown: GrownControlLogs,
    /// The entry of each leader at each index, and the node on whose disk it was seen first.
    written: BTreeMap<(Leadership, u64), (usize, Vec<u8>)>,
    /// For each committed index, the node on whose disk it was seen first, and the entry's leader.
    committed: BTreeMap<u64, (usize, Leadership)>,
    /// The last vote and the last committed index on each disk.
    last: BTreeMap<usize, (Option<Leadership>, Option<u64>)>,
}

impl Invariant for OneLeaderPerTerm {
    fn name(&self) -> &'static str {
        "one_leader_per_term"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if cluster.elapsed() < self.next {
            return Ok(());
        }
        self.next = cluster.elapsed() + LOOK_EVERY;
        self.look(cluster)
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        if let Err(found) = self.look(&run.cluster) {
            return Ok(Err(found));
        }
        if self.committed.is_empty() {
            return Ok(Err("no disk has a committed entry".to_owned()));
        }
        let begun = run.cluster.elapsed();
        loop {
            let named = leaders_named(run)?;
            if let [Some(_)] = named.iter().collect::<Vec<_>>().as_slice() {
                return Ok(Ok(()));
            }
            if run.cluster.elapsed() - begun >= REST_MAX {
                return Ok(Err(format!(
                    "after {REST_MAX:?} at rest, nodes do not agree on a leader: {named:?}"
                )));
            }
            run.pass(LOOK_EVERY)?;
        }
    }
}

/// The leaders that the remaining nodes report; `None` stands for a node that reports none.
pub(crate) fn leaders_named(run: &mut SimRun) -> Result<BTreeSet<Option<String>>, RunFailure> {
    let answers = run.ask_operators(&run.staying(), &HttpRequest::get(CLUSTER))?;
    Ok(answers.iter().map(leader_in).collect())
}

impl OneLeaderPerTerm {
    fn look(&mut self, cluster: &SimCluster) -> InvariantVerdict {
        let grown = self.grown.look(cluster)?;
        self.last.retain(|node, _| self.grown.knows(*node)); // a lost disk has no earlier state
        grown
            .into_iter()
            .try_for_each(|(node, view)| self.take(node, &view.kept))
    }

    fn take(&mut self, node: usize, kept: &KeptControlLog) -> InvariantVerdict {
        let now = (kept.vote, kept.committed);
        let (vote, committed) = self.last.insert(node, now).unwrap_or_default();
        if vote > now.0 || committed > now.1 {
            return Err(format!(
                "the disk of node {node} went back from {:?} to {now:?}",
                (vote, committed)
            ));
        }
        let mut before: Option<Leadership> = None;
        for (index, entry) in &kept.entries {
            if before.is_some_and(|before| before > entry.under) {
                return Err(format!(
                    "on the disk of node {node} {before:?} comes before {index} of {:?}",
                    entry.under
                ));
            }
            before = Some(entry.under);
            match self.written.entry((entry.under, *index)) {
                Entry::Vacant(free) => drop(free.insert((node, entry.bytes.clone()))),
                Entry::Occupied(known) if known.get().1 == entry.bytes => {}
                Entry::Occupied(known) => {
                    let other = known.get().0;
                    return Err(format!(
                        "{:?} wrote two entries at {index}: see the disks of nodes {other} and \
                         {node}",
                        entry.under
                    ));
                }
            }
            if kept.committed.is_some_and(|committed| *index <= committed) {
                let (other, known) = *self.committed.entry(*index).or_insert((node, entry.under));
                if known != entry.under {
                    return Err(format!(
                        "for committed index {index}, node {other} has an entry by {known:?}, but \
                         node {node} has one by {:?}",
                        entry.under
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::NodeId;
    use node_raft::KeptEntry;

    /// A log of term 1. Each entry is given by its leader and its content, and those up to
    /// `committed` are committed.
    fn log(entries: &[(u64, u8)], committed: u64) -> KeptControlLog {
        let entry = |(node, says): &(u64, u8)| KeptEntry {
            under: Leadership {
                term: 1,
                node: NodeId(*node),
            },
            bytes: vec![*says],
            command: None,
            voters: Vec::new(),
        };
        let entries = (1..).zip(entries.iter().map(entry)).collect();
        KeptControlLog {
            entries,
            committed: Some(committed),
            ..KeptControlLog::default()
        }
    }

    fn looked_at(logs: &[KeptControlLog]) -> InvariantVerdict {
        let mut invariant = OneLeaderPerTerm::default();
        logs.iter()
            .enumerate()
            .try_for_each(|(node, log)| invariant.take(node, log))
    }

    #[test]
    fn two_leaders_in_turn_within_one_term_number_are_allowed() {
        assert_eq!(
            looked_at(&[log(&[(1, 7), (1, 8)], 1), log(&[(1, 7), (2, 9)], 2)]),
            Ok(())
        );
    }

    #[test]
    fn violations_are_found() {
        let found = |logs: &[KeptControlLog]| looked_at(logs).unwrap_err();
        assert!(found(&[log(&[(1, 7)], 0), log(&[(1, 8)], 0)]).contains("wrote two entries at 1"));
        assert!(found(&[log(&[(1, 7)], 1), log(&[(2, 7)], 1)]).contains("for committed"));
        assert!(found(&[log(&[(2, 7), (1, 8)], 0)]).contains("comes before 2"));
        let mut invariant = OneLeaderPerTerm::default();
        invariant.take(0, &log(&[(1, 7)], 1)).unwrap();
        assert!(
            invariant
                .take(0, &log(&[(1, 7)], 0))
                .unwrap_err()
                .contains("went back")
        );
    }
}
