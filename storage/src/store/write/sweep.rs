//! Carries out the store's rules of erasure: replaces each record that they cover by a tombstone.
//!
//! Every node sweeps by itself. A short tombstone keeps its record's leaf, so the owners' sets stay
//! equal however far each has come. Only the end of a sweep is recorded, and only in the index: an
//! interrupted sweep starts again, and passes quickly over what it has erased.

use crate::index::IndexBatch;
use crate::store::entries::summary::{
    RetiredHint, SegmentGarbage, all_superseded, superseded_position,
};
use crate::store::error::ReadError;
use crate::store::read::lookup::IdLookup;
use crate::store::read::reader::StoreReader;
use crate::store::shared::notes::{short_tombstone, swept_key};
use crate::store::shared::state::SharedStore;
use crate::stored::StoredRecord;
use model::erasure::ErasureRule;
use model::record::Embedding;
use model::{ErasedRecord, Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// How many records one step looks at. Writes wait for a step, which takes some tens of
/// milliseconds.
const RECORDS_A_STEP: usize = 512;

/// A sweep under way.
#[derive(Debug)]
pub(super) struct Sweep {
    rules: BTreeSet<ErasureRule>,
    /// The generation of the index that is being swept.
    index: u64,
    /// The partitions that are left, the next one last.
    homes: Vec<Home>,
    stage: SweepStage,
}

/// The place at which a sweep continues. A hint that is delivered, or a record whose partition is
/// handed over, becomes a retired frame, so those come last.
#[derive(Debug)]
enum SweepStage {
    Hints(Option<(Home, RecordId)>),
    Records(Option<(Stamp, RecordId)>),
    /// The frames that the store no longer needs, from this key of the index on.
    Retired(Vec<u8>),
    Done,
}

impl Sweep {
    /// Continues the sweep that was `begun`, or begins one. Returns `None` if no rule is unswept.
    pub(super) fn due(begun: Option<Self>, shared: &SharedStore) -> Option<Self> {
        let index = shared.generation();
        let begun = begun.filter(|it| it.index == index);
        let sweep = begun.unwrap_or_else(|| Self::of(shared.notes.unswept(), index));
        Some(sweep).filter(|it| !it.rules.is_empty())
    }

    /// Whether the next step must wait. The records of a partition that is being dropped are
    /// neither held nor retired yet.
    pub(super) fn is_held_up(&self, shared: &SharedStore) -> bool {
        matches!(self.stage, SweepStage::Retired(_)) && shared.sums().going().is_some()
    }

    /// Records the end of the sweep if its last step is done, and returns it otherwise.
    pub(super) fn unless_done(self, shared: &SharedStore) -> Result<Option<Self>, ReadError> {
        match self.stage {
            SweepStage::Done => shared.end_sweep(&self.rules).map(|()| None),
            SweepStage::Hints(_) | SweepStage::Records(_) | SweepStage::Retired(_) => {
                Ok(Some(self))
            }
        }
    }

    fn of(rules: BTreeSet<ErasureRule>, index: u64) -> Self {
        let homes: Option<BTreeSet<Home>> = rules.iter().map(|it| it.home()).collect();
        let mut homes = homes.unwrap_or_else(|| (0..).map_while(Home::from_number).collect());
        homes.insert(Home::GLOBAL);
        Self {
            rules,
            index,
            homes: Vec::from_iter(homes),
            stage: SweepStage::Hints(None),
        }
    }

    fn has_import(&self) -> bool {
        (self.rules.iter()).any(|it| matches!(it, ErasureRule::Import { .. }))
    }

    /// Looks at the next records, and returns the tombstones of those that are to be erased.
    pub(super) fn step(&mut self, reader: &StoreReader) -> Result<Vec<ErasedRecord>, ReadError> {
        let shared = &reader.shared;
        let mut records = Vec::new();
        self.stage = match &self.stage {
            SweepStage::Hints(after) => {
                let (places, has_more) =
                    reader.hint_places(*after, RECORDS_A_STEP, &BTreeSet::new())?;
                for (_, id) in places.iter().filter(|(home, _)| self.homes.contains(home)) {
                    records.extend(reader.hint(id)?);
                }
                match has_more {
                    true => SweepStage::Hints(places.last().copied()),
                    false => SweepStage::Records(None),
                }
            }
            SweepStage::Records(after) => {
                let home = self.homes.last().copied().unwrap_or(Home::GLOBAL);
                let page = reader.elements(home, *after, Stamp::MAX, RECORDS_A_STEP)?;
                for element in page.iter().filter(|it| !it.erased) {
                    if let IdLookup::Found(record) = shared.lookup_stored(&element.id)? {
                        records.push(record);
                    }
                }
                let last = page.get(RECORDS_A_STEP - 1).map(|it| (it.stamp, it.id));
                self.homes.pop_if(|_| last.is_none());
                match self.homes.is_empty() {
                    true => SweepStage::Retired(Vec::new()),
                    false => SweepStage::Records(last),
                }
            }
            SweepStage::Retired(from) => {
                (shared.sweep_retired(from)?).map_or(SweepStage::Done, SweepStage::Retired)
            }
            SweepStage::Done => SweepStage::Done,
        };
        let mut found = BTreeMap::<RecordId, ErasedRecord>::new();
        let mut tombstones = Vec::new();
        for record in &records {
            let mut tombstone = shared.notes.tombstone_for(record);
            // The retraction of a gold standard or an alias names no subject either.
            if tombstone.is_none() && (self.has_import() || record.home() == Home::GLOBAL) {
                tombstone = shared.tombstone_by_target(record, &found)?;
            }
            found.extend(tombstone.map(|it| (it.id, it)));
            tombstones.extend(tombstone);
        }
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::SweepMissesARecord) {
            tombstones.pop();
        }
        Ok(tombstones)
    }
}

impl SharedStore {
    /// The tombstone of a vote, a retraction or an embedding whose target a rule has erased. These
    /// repeat the subject of a claim, or reveal its text, and name no import.
    fn tombstone_by_target(
        &self,
        record: &StoredRecord,
        found: &BTreeMap<RecordId, ErasedRecord>,
    ) -> Result<Option<ErasedRecord>, ReadError> {
        let voted = record.vote().map(|it| RecordId::from(&it.body.target));
        let retracted = || Some(RecordId::from(&record.retraction()?.body.target));
        let embedded = || Some(record.view::<Embedding>()?.target);
        let Some(target) = voted.or_else(retracted).or_else(embedded) else {
            return Ok(None);
        };
        let cause = match self.lookup(&target)? {
            IdLookup::Erased(tombstone) => Some(tombstone).filter(ErasedRecord::is_short),
            IdLookup::Found(_) | IdLookup::Absent | IdLookup::Damaged(_) => None,
        };
        let cause = cause.or_else(|| found.get(&target).copied());
        Ok(cause.map(|cause| short_tombstone(record, &cause)))
    }

    fn is_erased_by_rule(&self, record: &StoredRecord) -> Result<bool, ReadError> {
        let by_target = || self.tombstone_by_target(record, &BTreeMap::new());
        Ok(self.notes.covers(record) || by_target()?.is_some())
    }

    /// Makes the segments due for compaction in which a rule covers a delivered hint or a record of
    /// a dropped partition. Returns the key at which to continue, if there is more to look at.
    fn sweep_retired(&self, from: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        let mut entries = Vec::new();
        self.with_index(|index| {
            Ok(index.scan(&all_superseded(), from, &mut |key, value| {
                entries.push((key.to_vec(), RetiredHint::decode(value)));
                match entries.len() > RECORDS_A_STEP {
                    true => ControlFlow::Break(()),
                    false => ControlFlow::Continue(()),
                }
            })?)
        })?;
        let next = entries.drain(entries.len().min(RECORDS_A_STEP)..).next();
        let mut segments = BTreeSet::new();
        for (key, retired) in entries {
            if let Some((position, retired)) = superseded_position(&key).zip(retired)
                && !segments.contains(&position.segment)
                && let Some(record) = self.read_retired(position, retired)?
                && self.is_erased_by_rule(&record)?
            {
                segments.insert(position.segment);
            }
        }
        self.with_index(|index| {
            let mut batch = IndexBatch::default();
            for key in segments.into_iter().map(SegmentGarbage::key) {
                let known = index.get(&key)?;
                let mut garbage =
                    (known.as_deref().and_then(SegmentGarbage::decode)).unwrap_or_default();
                garbage.erased += 1;
                batch.put(key, garbage.encode());
            }
            Ok(index.apply(batch)?)
        })?;
        Ok(next.map(|(key, _)| key))
    }

    fn end_sweep(&self, rules: &BTreeSet<ErasureRule>) -> Result<(), ReadError> {
        let mut batch = IndexBatch::default();
        (rules.iter()).for_each(|rule| batch.put(swept_key(*rule), Vec::new()));
        self.with_index(|index| Ok(index.apply(batch)?))?;
        rules.iter().for_each(|rule| self.notes.note_swept(*rule));
        Ok(())
    }
}
