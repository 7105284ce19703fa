//! Detects records lost with a part of the log, and tracks their recovery.
//!
//! At each start, and after each rebuild of the index, the store's record counts are compared with
//! its last [tally](super::tally), and once with the tallies in its newest backup. If records are
//! missing, that tally is saved in the file `losses` until other nodes have sent them back, or an
//! operator has accepted the loss. Anti-entropy does the fetching.

use crate::data_folder::restore_gaps;
use crate::founding_file::{self, KeptError};
use crate::store::state::NodeState;
use crate::store::tally::{RecordTally, TALLY_BYTES, TallyFile};
use ::cluster::Millis;
use ::cluster::findings::Code;
use model::{Home, Stamp};
use proto::{HomeSet, RecordLoss};
use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use storage::disk::{Disk, is_full};
use storage::store::StoreReader;

/// The file in the data folder that tracks lost records. It lists earlier record counts that exceed
/// the store's current ones.
pub(crate) const FILE: &str = "losses";
/// Maximum number of record-count snapshots kept to track losses. Further ones are merged into the
/// newest.
const TALLIES_MAX: usize = 16;
/// Missing records are overdue once none has come back for this long. After a start, the first
/// comparison with other owners takes some seconds.
const OVERDUE_AFTER: Millis = Millis(10_000);
/// The pause between recounts of lost records, which block appends: a minimum, and a multiple of
/// the last recount's duration.
const PAUSE: (Millis, u64) = (Millis(200), 50);

/// The cluster's decisions that affect this node's lost records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LossDecisions {
    /// The partitions that the node must still keep.
    pub(crate) kept: HomeSet,
    /// An operator has accepted the losses up to this stamp.
    pub(crate) accepted: Option<Stamp>,
}

/// A summary of the records that this node has lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OwnLoss {
    pub(crate) loss: RecordLoss,
    /// Whether no lost record has been recovered for `OVERDUE_AFTER`.
    pub(crate) is_overdue: bool,
    /// The earlier record counts that the store falls short of.
    pub(crate) tallies: Vec<RecordTally>,
}

/// Detects lost records by comparing the store with its saved counts. Runs as part of maintenance.
#[derive(Debug)]
pub(crate) struct LossWatch {
    tally: Arc<TallyFile>,
    reader: StoreReader,
    state: Arc<NodeState>,
    disk: Arc<dyn Disk>,
    data_dir: PathBuf,
    ledger: LossLedger,
    /// The tallies as last written to the `losses` file.
    saved: Vec<RecordTally>,
    count_at: Millis,
    /// False once the data folder is known to have no file of an incomplete restore.
    may_have_restore_gaps: bool,
}

/// Tracks lost records: the earlier record counts that exceed the store's current ones, and how
/// many records are missing.
#[derive(Debug, Default)]
struct LossLedger {
    /// Earlier record counts that exceed the store's current ones, for the affected partitions
    /// only.
    tallies: Vec<RecordTally>,
    /// How many records were missing at the last count, and since when.
    missing: (u64, Millis),
}

impl LossWatch {
    /// Starts watching. `counted_before` holds the counts of an index that was ahead of the log,
    /// which reveal losses even if the tally is missing or was rolled back by a power failure.
    pub(crate) fn start(
        (tally, reader, state): (Arc<TallyFile>, StoreReader, Arc<NodeState>),
        (disk, data_dir): (Arc<dyn Disk>, PathBuf),
        counted_before: Vec<(Home, u64)>,
    ) -> Self {
        let kept = founding_file::read(disk.as_ref(), &data_dir, FILE).unwrap_or_else(|error| {
            let error = &error as &dyn Error;
            tracing::error!(
                error,
                "cannot read the file of earlier record losses; ignoring it"
            );
            None
        });
        let kept = kept.unwrap_or_default();
        let saved = kept.chunks(TALLY_BYTES).filter_map(RecordTally::decode);
        let saved: Vec<_> = saved.collect();
        let mut ledger = LossLedger {
            tallies: saved.clone(),
            ..LossLedger::default()
        };
        ledger.add(RecordTally {
            until: Stamp::end_of_ms(state.clock.wall_ms()).max(reader.held_until()),
            counts: counted_before.into_iter().collect(),
        });
        let mut watch = Self {
            tally,
            reader,
            state,
            disk,
            data_dir,
            ledger,
            saved,
            count_at: Millis(0),
            may_have_restore_gaps: true,
        };
        watch.look();
        watch
    }

    /// Compares a new index with the tally, and recounts the missing records. Cheap if there are
    /// none.
    pub(crate) fn look(&mut self) {
        for tally in self.state.damaged.take_expected() {
            self.ledger.add(tally);
        }
        let index = self.reader.index_number();
        let last = self.tally.to_compare_with(index);
        let began = Millis::from(self.state.clock.monotonic());
        let is_settled = self.ledger.tallies.is_empty() && self.saved.is_empty();
        if (last.is_none() && is_settled) || began < self.count_at || self.reader.homes().is_err() {
            return;
        }
        let until = last.as_ref().map(|last| last.until);
        last.into_iter().for_each(|last| self.ledger.add(last));
        if let Some(decisions) = self.state.damaged.decisions() {
            self.ledger.apply(decisions);
        }
        let reader = &self.reader;
        let held = |home, until| Some(reader.root(home, until).ok()?.count);
        let Ok(loss) = self.ledger.count(held, began) else {
            return;
        };
        // A later loss must have a greater stamp, so that it is not accepted with this one.
        let after_loss = loss.as_ref().and_then(|own| own.loss.until.next());
        self.state.damaged.set_loss(loss);
        self.state.metrics.set_damaged(self.state.damaged.count());
        match (self.save(), until.max(after_loss)) {
            (Ok(()), Some(until)) => self.tally.resume(index, until),
            (Ok(()), None) => {}
            // The tally is unchanged, so the next start detects the same loss.
            (Err(error), _) => {
                tracing::debug!(
                    error = &error as &dyn Error,
                    "cannot save the counts of lost records"
                )
            }
        }
        if !self.ledger.tallies.is_empty() || !self.saved.is_empty() {
            let now = Millis::from(self.state.clock.monotonic());
            self.count_at = now + Millis((now - began).0.saturating_mul(PAUSE.1)).max(PAUSE.0);
        }
    }

    /// Stops the node if its data folder is gone. With `syncs`, also makes the tally durable.
    pub(crate) fn check_folder(&mut self, syncs: bool) {
        if self.may_have_restore_gaps {
            self.report_restore_gaps();
        }
        let checked = self.tally.must_be_in_place();
        match checked.and_then(|()| if syncs { self.tally.sync() } else { Ok(()) }) {
            Err(error) if !is_full(&error) && self.state.fatal().is_none() => {
                self.state.stop_for_good(format!("data_dir: {error}"));
            }
            Ok(()) | Err(_) => {}
        }
    }

    /// Reports an incomplete restore for as long as its file exists.
    fn report_restore_gaps(&mut self) {
        let gaps = restore_gaps(self.disk.as_ref(), &self.data_dir);
        self.may_have_restore_gaps = gaps.is_some();
        let what = gaps.map(|gaps| format!("it was restored from incomplete backups: {gaps}"));
        self.state.notice(Code::RestoreIncomplete, what);
    }

    /// Writes the `losses` file if a loss has begun or ended. Partial recovery is not saved, since
    /// the next start recounts anyway.
    fn save(&mut self) -> Result<(), KeptError> {
        let tallies = &self.ledger.tallies;
        let is_saved = |tally: &RecordTally| self.saved.iter().any(|old| old.until == tally.until);
        if tallies.len() == self.saved.len() && tallies.iter().all(is_saved) {
            return Ok(());
        }
        let bytes: Vec<_> = tallies.iter().flat_map(RecordTally::encode).collect();
        founding_file::replace(self.disk.as_ref(), &self.data_dir, FILE, &bytes, true)?;
        match self.ledger.missing {
            (0, _) => tracing::info!("the lost records are back, or their loss was accepted"),
            (records, _) => tracing::error!(
                records,
                "records were lost with part of the log; other nodes may have them"
            ),
        }
        self.saved.clone_from(tallies);
        Ok(())
    }
}

/// The store cannot be counted now: its index is being rebuilt.
#[derive(Debug, PartialEq, Eq)]
struct Uncountable;

impl LossLedger {
    /// Adds earlier record counts, against which the store is checked for lost records.
    fn add(&mut self, tally: RecordTally) {
        if tally.counts.is_empty() {
            return;
        }
        let same = self.tallies.iter().position(|old| old.until == tally.until);
        let full = (self.tallies.len() >= TALLIES_MAX).then_some(TALLIES_MAX - 1);
        let Some(old) = same.or(full).and_then(|at| self.tallies.get_mut(at)) else {
            return self.tallies.push(tally);
        };
        old.until = old.until.max(tally.until);
        for (home, count) in tally.counts {
            let most = old.counts.entry(home).or_default();
            *most = count.max(*most);
        }
    }

    /// Forgets accepted losses, and partitions that have moved to other nodes.
    fn apply(&mut self, LossDecisions { kept, accepted }: LossDecisions) {
        self.tallies.retain(|tally| Some(tally.until) > accepted);
        for tally in &mut self.tallies {
            tally.counts.retain(|home, _| kept.contains(*home));
        }
    }

    /// Counts the missing records, and forgets partitions that are complete again. `held` returns
    /// the number of a partition's records in the store, up to a stamp.
    fn count(
        &mut self,
        held: impl Fn(Home, Stamp) -> Option<u64>,
        now: Millis,
    ) -> Result<Option<OwnLoss>, Uncountable> {
        let mut missing = BTreeMap::<Home, u64>::new();
        for tally in &mut self.tallies {
            let mut short = BTreeMap::new();
            for (home, had) in &tally.counts {
                let lacks = had.saturating_sub(held(*home, tally.until).ok_or(Uncountable)?);
                if lacks > 0 {
                    short.insert(*home, *had);
                    // Two tallies may count the same record.
                    let most = missing.entry(*home).or_default();
                    *most = lacks.max(*most);
                }
            }
            tally.counts = short;
        }
        self.tallies.retain(|tally| !tally.counts.is_empty());
        let records = missing.values().sum();
        if records != self.missing.0 {
            self.missing = (records, now);
        }
        let until = self.tallies.iter().map(|tally| tally.until).max();
        Ok(until.map(|until| OwnLoss {
            loss: RecordLoss {
                until,
                records,
                homes: missing.into_keys().collect(),
            },
            is_overdue: now - self.missing.1 >= OVERDUE_AFTER,
            tallies: self.tallies.clone(),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn home(number: u16) -> Home {
        Home::from_number(number).unwrap()
    }

    fn ledger(tallies: &[(u64, [u64; 2])]) -> LossLedger {
        let mut ledger = LossLedger::default();
        for (until, counts) in tallies {
            ledger.add(RecordTally {
                until: Stamp::from_bits(*until),
                counts: [home(0), home(1)].into_iter().zip(*counts).collect(),
            });
        }
        ledger
    }

    /// Given the stamps held in two partitions, returns the number of missing records, the number
    /// of affected partitions, and whether the loss is overdue.
    fn missing(ledger: &mut LossLedger, held: [&[u64]; 2], now: u64) -> Option<(u64, usize, bool)> {
        let held = |home: Home, until: Stamp| {
            let stamps = held[usize::from(home.number())].iter();
            Some(stamps.filter(|stamp| **stamp <= until.to_bits()).count() as u64)
        };
        let own = ledger.count(held, Millis(now)).unwrap()?;
        Some((own.loss.records, own.loss.homes.len(), own.is_overdue))
    }

    #[test]
    fn only_old_records_make_up_for_a_loss_and_it_is_overdue_once_none_comes_back() {
        let ledger = &mut ledger(&[(10, [3, 1])]);
        assert_eq!(missing(ledger, [&[1], &[]], 0), Some((3, 2, false)));
        assert_eq!(missing(ledger, [&[1], &[4]], 9_000), Some((2, 1, false)));
        let new = [[1, 11, 12].as_slice(), &[4]];
        assert_eq!(missing(ledger, new, 18_999), Some((2, 1, false)));
        assert_eq!(missing(ledger, new, 19_000), Some((2, 1, true)));
        assert_eq!(missing(ledger, [&[1, 2, 3], &[4]], 20_000), None);
        assert!(ledger.tallies.is_empty());
    }

    #[test]
    fn a_store_that_cannot_be_counted_has_not_got_its_records_back() {
        let ledger = &mut ledger(&[(10, [3, 1])]);
        assert_eq!(ledger.count(|_, _| None, Millis(0)), Err(Uncountable));
        assert_eq!(missing(ledger, [&[], &[]], 0), Some((4, 2, false)));
    }

    #[test]
    fn accepting_a_loss_does_not_accept_a_later_one() {
        let ledger = &mut ledger(&[(10, [1, 0]), (11, [0, 2])]);
        assert_eq!(missing(ledger, [&[], &[]], 0), Some((3, 2, false)));
        let (kept, accepted) = (HomeSet::all(), Some(Stamp::from_bits(10)));
        ledger.apply(LossDecisions { kept, accepted });
        assert_eq!(missing(ledger, [&[], &[]], 0), Some((2, 1, false)));
        let kept = [home(0)].into_iter().collect();
        ledger.apply(LossDecisions { kept, accepted });
        assert_eq!(missing(ledger, [&[], &[]], 0), None, "the partition moved");
    }

    #[test]
    fn the_number_of_tallies_is_limited_and_no_loss_is_dropped_for_that() {
        let mut tallies: Vec<_> = (1..40).map(|until| (until, [1, 0])).collect();
        tallies.push((40, [0, 1]));
        let ledger = &mut ledger(&tallies);
        assert_eq!(ledger.tallies.len(), TALLIES_MAX);
        assert_eq!(missing(ledger, [&[], &[]], 0), Some((2, 2, false)));
    }
}
