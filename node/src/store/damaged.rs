//! Tracks data that this node lost and has not recovered: known records that are unreadable,
//! missing log segments, and records known only by their count.
//!
//! The scrubber finds the first, opening the log the second, and [`super::loss_watch`] the third.
//! The other nodes restore all three. Records beyond the limit of this list are found again by a
//! later pass.

use crate::store::loss_watch::{LossDecisions, OwnLoss};
use crate::store::tally::RecordTally;
use ::cluster::Millis;
use host::lock;
use model::{Home, RecordId, Stamp};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use storage::log::LogDamage;
use storage::store::OpenReport;

/// Maximum number of damaged records tracked at once.
const DAMAGED_MAX: usize = 65_536;
/// Maximum number of damaged ranges that wait to be examined. The scrubber finds any others.
const SUSPECTED_MAX: usize = 1_024;
/// Initial and maximum backoff between requests for a damaged record. It doubles with each request.
const RESTS: (Millis, Millis) = (Millis(1_000), Millis(60_000));

/// Tracks the data that this node must recover: unreadable records, missing log segments and lost
/// records.
#[derive(Debug, Default)]
pub(crate) struct DamagedParts {
    records: Mutex<BTreeMap<RecordId, LostRecords>>,
    segments: Mutex<Option<MissingSegments>>,
    loss: Mutex<Option<Arc<OwnLoss>>>,
    decisions: Mutex<Option<LossDecisions>>,
    suspected: Mutex<Vec<LogDamage>>,
    /// The record counts in the node's newest backup, until they are compared with the store.
    backed_up: Mutex<Vec<RecordTally>>,
}

/// Segments of the log that are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MissingSegments {
    /// Number of missing segments.
    pub(crate) missing: usize,
    /// Number of indexed records in the missing segments. May be zero after an index rebuild.
    pub(crate) records: u64,
    /// Whether other nodes have returned all records that they had of these segments.
    is_restored: bool,
}

#[derive(Debug)]
struct LostRecords {
    home: Home,
    /// When to next request the record from other nodes.
    due: Millis,
    /// How long to wait before retrying, after the next request for an intact copy.
    rest: Millis,
}

impl DamagedParts {
    /// Remembers unreadable records for repair, up to `DAMAGED_MAX` in total. Returns how many of
    /// them are new.
    pub(crate) fn note(&self, found: impl IntoIterator<Item = (Home, RecordId)>) -> usize {
        let mut all = self.lock();
        let known = all.len();
        for (home, id) in found {
            if all.len() < DAMAGED_MAX {
                all.entry(id).or_insert(LostRecords {
                    home,
                    due: Millis(0),
                    rest: RESTS.0,
                });
            }
        }
        all.len() - known
    }

    /// Has maintenance examine damaged ranges of the log, without waiting for the scrubber.
    pub(crate) fn suspect(&self, damages: Vec<LogDamage>) {
        let mut suspected = lock(&self.suspected);
        suspected.extend(damages);
        suspected.truncate(SUSPECTED_MAX);
    }

    /// Takes the damaged ranges that wait to be examined.
    pub(super) fn take_suspected(&self) -> Vec<LogDamage> {
        std::mem::take(&mut lock(&self.suspected))
    }

    /// Has maintenance compare the store with the record counts in the node's newest backup. They
    /// reveal a data folder that went back in time, together with its own counts.
    pub(crate) fn expect(&self, backed_up: Vec<RecordTally>) {
        *lock(&self.backed_up) = backed_up;
    }

    /// Takes the record counts that wait to be compared with the store.
    pub(super) fn take_expected(&self) -> Vec<RecordTally> {
        std::mem::take(&mut lock(&self.backed_up))
    }

    /// Notes the missing segments, as found when the log was opened.
    pub(crate) fn note_lost(&self, report: &OpenReport) {
        let missing = report.recovery.missing().count();
        *self.segments() = (missing > 0).then_some(MissingSegments {
            missing,
            records: report.lost,
            is_restored: false,
        });
    }

    /// The segments that are missing, if any are.
    pub(crate) fn lost(&self) -> Option<MissingSegments> {
        *self.segments()
    }

    /// Notes that other nodes have returned all records that they had of missing segments.
    pub(crate) fn restored(&self) {
        self.segments()
            .iter_mut()
            .for_each(|segments| segments.is_restored = true);
    }

    /// Whether the missing segments have been restored, and can be forgotten permanently.
    pub(crate) fn may_close_gaps(&self) -> bool {
        self.lost().is_some_and(|segments| segments.is_restored)
    }

    /// Clears the note that segments of the log are missing.
    pub(crate) fn close_gaps(&self) {
        *self.segments() = None;
    }

    /// The records that the store once counted and no longer has, if there are any.
    pub(crate) fn loss(&self) -> Option<Arc<OwnLoss>> {
        lock(&self.loss).clone()
    }

    /// Sets or clears the summary of records that the store has lost.
    pub(super) fn set_loss(&self, loss: Option<OwnLoss>) {
        *lock(&self.loss) = loss.map(Arc::new);
    }

    /// Returns the cluster's decisions on this node's losses; `None` until the node knows its
    /// cluster.
    pub(super) fn decisions(&self) -> Option<LossDecisions> {
        *lock(&self.decisions)
    }

    /// The stamp up to which an operator has accepted lost records; `None` while others are
    /// missing.
    pub(crate) fn given_up_until(&self) -> Option<Stamp> {
        self.decisions()?.accepted.filter(|_| self.count() == 0)
    }

    /// Stores the cluster's decisions on this node's losses.
    pub(crate) fn set_decisions(&self, decisions: LossDecisions) {
        *lock(&self.decisions) = Some(decisions);
    }

    /// Counts the damaged records that other nodes are still expected to restore:
    /// [`DamagedParts::count`] minus the overdue lost records, which are reported separately.
    pub(crate) fn count_awaited(&self) -> u64 {
        let overdue = self.loss().filter(|own| own.is_overdue);
        (self.count() as u64).saturating_sub(overdue.map_or(0, |own| own.loss.records))
    }

    /// How many records are damaged, as far as it is known: at least one for each missing segment.
    pub(crate) fn count(&self) -> usize {
        let at_least = |lost: MissingSegments| {
            usize::try_from(lost.records)
                .unwrap_or(usize::MAX)
                .max(lost.missing)
        };
        let uncounted = self.loss().map_or(0, |own| own.loss.records);
        let uncounted = usize::try_from(uncounted).unwrap_or(usize::MAX);
        let named = self.lock().len();
        // The records of missing segments may be in both numbers.
        match self.lost() {
            Some(segments) => named.max(uncounted).max(at_least(segments)),
            None => named.saturating_add(uncounted),
        }
    }

    /// Returns up to `limit` records to request now, most overdue first, and schedules their next
    /// retry.
    pub(crate) fn take_due(&self, now: Millis, limit: usize) -> BTreeMap<RecordId, Home> {
        let mut all = self.lock();
        let mut due: Vec<_> = all.iter_mut().filter(|(_, lost)| lost.due <= now).collect();
        due.sort_by_key(|(id, lost)| (lost.due, **id));
        due.truncate(limit);
        let ask = |(id, lost): (&RecordId, &mut LostRecords)| {
            lost.due = now + lost.rest;
            lost.rest = (lost.rest + lost.rest).min(RESTS.1);
            (*id, lost.home)
        };
        due.into_iter().map(ask).collect()
    }

    /// Removes records that can be read again, or that this node no longer has to keep.
    pub(crate) fn forget<'i>(&self, ids: impl IntoIterator<Item = &'i RecordId>) {
        let mut all = self.lock();
        for id in ids {
            all.remove(id);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<RecordId, LostRecords>> {
        lock(&self.records)
    }

    fn segments(&self) -> MutexGuard<'_, Option<MissingSegments>> {
        lock(&self.segments)
    }
}

#[test]
fn records_take_turns_with_growing_waits_and_their_number_is_limited() {
    let ids: Vec<_> = (0..4_u8).map(|byte| RecordId([byte; 32])).collect();
    let damaged = DamagedParts::default();
    let note = || damaged.note(ids.iter().map(|id| (Home::GLOBAL, *id)));
    assert_eq!([note(), note()], [4, 0]);
    let ask = |now, limit| {
        damaged
            .take_due(Millis(now), limit)
            .into_keys()
            .collect::<Vec<_>>()
    };
    assert_eq!(
        [ask(1, 3), ask(2, 3), ask(3, 3)],
        [ids[..3].to_vec(), ids[3..].to_vec(), vec![]]
    );
    assert_eq!(
        (ask(1_001, 9), ask(1_002, 9)),
        (ids[..3].to_vec(), ids[3..].to_vec())
    );
    assert_eq!(
        (ask(3_000, 9), ask(3_001, 9)),
        (vec![], ids[..3].to_vec()),
        "two seconds the second time"
    );
    damaged.forget(&ids[..3]);
    assert_eq!((ask(9_000_000, 9), damaged.count()), (ids[3..].to_vec(), 1));
    damaged.note((0..=DAMAGED_MAX as u64).map(|number| {
        let mut bytes = [7; 32];
        bytes[..8].copy_from_slice(&number.to_le_bytes());
        (Home::GLOBAL, RecordId(bytes))
    }));
    assert_eq!(damaged.count(), DAMAGED_MAX);
}
