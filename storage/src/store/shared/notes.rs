//! Keeps the store's [notes of erasures](model::erasure) in memory.
//!
//! A rule takes effect as soon as it is stored: until a [sweep](crate::store::write::sweep) has put
//! tombstones in their place, reads leave out the records that it covers.

use crate::store::entries::summary::meta_key;
use crate::stored::StoredRecord;
use model::erasure::{CoveredRecord, ErasureNote, ErasureNotes, ErasureRule};
use model::{ErasedRecord, Stamp};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

/// The notes of a store, which only ever grow.
#[derive(Debug, Default)]
pub(crate) struct StoreNotes {
    known: RwLock<ErasureNotes>,
    /// The rules whose records may still be stored.
    unswept: Mutex<BTreeSet<ErasureRule>>,
    /// Whether there are any such rules. Every read of a record checks this.
    has_unswept: AtomicBool,
    /// Counts the notes that can change answers.
    changes: AtomicU64,
}

/// The key of the `m` entry which says that a rule's records are gone from the index.
pub(crate) fn swept_key(rule: ErasureRule) -> Vec<u8> {
    meta_key(&[b"swept".as_slice(), &ErasureNote::Rule(rule).id().0].concat())
}

impl StoreNotes {
    pub(crate) fn known(&self) -> RwLockReadGuard<'_, ErasureNotes> {
        self.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn changes(&self) -> u64 {
        self.changes.load(Ordering::Acquire)
    }

    pub(crate) fn has_unswept(&self) -> bool {
        self.has_unswept.load(Ordering::Acquire)
    }

    pub(crate) fn unswept(&self) -> BTreeSet<ErasureRule> {
        self.lock_unswept().clone()
    }

    /// Adds the note that a tombstone holds. Returns it if it is new, and can change answers.
    pub(super) fn add(&self, tombstone: &ErasedRecord) -> Option<ErasureNote> {
        let known = self.known.write();
        let added = known.unwrap_or_else(PoisonError::into_inner).add(tombstone);
        let note = added.filter(|it| !matches!(it, ErasureNote::Hash(_)))?;
        self.change_unswept(|rules| rules.extend(rule_in(note)));
        self.changes.fetch_add(1, Ordering::AcqRel);
        Some(note)
    }

    /// Notes that no record that `rule` covers is stored any more.
    pub(crate) fn note_swept(&self, rule: ErasureRule) {
        self.change_unswept(|rules| _ = rules.remove(&rule));
    }

    /// Makes all rules due again, since a new index does not know what their sweeps have left.
    pub(crate) fn forget_sweeps(&self) {
        let known = self.known();
        let rules = Vec::from_iter(known.all().iter().filter_map(|note| rule_in(*note)));
        self.change_unswept(|unswept| unswept.extend(rules));
    }

    /// The tombstone that a rule leaves of `record`, if one covers it.
    pub(crate) fn tombstone_for(&self, record: &StoredRecord) -> Option<ErasedRecord> {
        Some(short_tombstone(record, &self.rule_for(record)?))
    }

    /// Whether a rule covers `record`.
    pub(crate) fn covers(&self, record: &StoredRecord) -> bool {
        self.rule_for(record).is_some()
    }

    /// Like [`Self::tombstone_for`], for a record that was read from this store.
    pub(crate) fn unswept_tombstone(&self, record: &StoredRecord) -> Option<ErasedRecord> {
        self.has_unswept().then(|| self.tombstone_for(record))?
    }

    /// Whether reads must leave out a record of this store.
    pub(crate) fn hides(&self, record: &StoredRecord) -> bool {
        self.has_unswept() && self.covers(record)
    }

    fn rule_for(&self, record: &StoredRecord) -> Option<ErasedRecord> {
        let envelope;
        let parts = match record.assertion() {
            Some(signed) => CoveredRecord::Claim(&signed.body),
            None => {
                envelope = record.to_envelope()?;
                CoveredRecord::Body(envelope.body())
            }
        };
        self.known().rule_for(parts, record.stamp()).copied()
    }

    fn change_unswept(&self, change: impl FnOnce(&mut BTreeSet<ErasureRule>)) {
        let mut rules = self.lock_unswept();
        change(&mut rules);
        self.has_unswept.store(!rules.is_empty(), Ordering::Release);
    }

    fn lock_unswept(&self) -> MutexGuard<'_, BTreeSet<ErasureRule>> {
        self.unswept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The short tombstone of `record`, with the eraser and the time of `cause`.
pub(crate) fn short_tombstone(record: &StoredRecord, cause: &ErasedRecord) -> ErasedRecord {
    let tombstone = ErasedRecord {
        id: record.id(),
        home: record.home(),
        stamp: record.stamp(),
        signatures: record.signatures_digest(),
        ..*cause
    };
    tombstone.shortened()
}

/// The rule in a note, unless it is from another cluster and so covers no stamp.
fn rule_in(note: ErasureNote) -> Option<ErasureRule> {
    let ErasureNote::Rule(rule) = note else {
        return None;
    };
    Some(rule).filter(|it| it.until() != Some(Stamp::ZERO))
}
