//! Merges records that other nodes stamped, and stores hints for other nodes.
//!
//! Every node follows the same rule: two stores that get the same records end with the same sets,
//! in any order and with any repeats. A merge never accepts a stamp that lies too far ahead, and
//! never brings back an erased record.

use super::append::StoreWriter;
use super::merge_terms::{MergeTerms, RecordSource};
use super::plan::{MergePlan, RecordVerdict};
use crate::log::Frame;
use crate::store::error::AppendError;
use crate::stored::RecordArchive;
use model::canonical::signatures_digest;
use model::clock::ClockError;
use model::{ErasedRecord, Home, Record, RecordId, Stamp, StoreRole};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An already stamped record to merge into the store.
#[derive(Debug, Clone)]
pub struct IncomingRecord {
    /// The record, which passed the acceptance rule here.
    pub record: Record,
    /// The record's archive, if the caller already has it. Otherwise the store encodes it.
    pub archive: Option<RecordArchive>,
    /// The stamp that a node assigned to the record.
    pub stamp: Stamp,
    /// Whether to store the record as an owner or as a hint.
    pub role: StoreRole,
    /// The kind of sender. Ignored for a hint, which always keeps its stamp.
    pub source: RecordSource,
}

/// The result of storing one record that another node stamped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MergeOutcome {
    /// The record was new in its role (owned or hint), and is now durable.
    Created {
        /// The stored stamp: the incoming one, a smaller one from a duplicate in the same call, or
        /// a new one if the incoming stamp was at or below the closed time.
        stamp: Stamp,
    },
    /// The record was already stored in its role (owned or hint), and is durable.
    Exists {
        /// The stored stamp: the smaller of the old and the incoming one, unless the closed time
        /// prevents the change.
        stamp: Stamp,
    },
    /// The record was erased earlier, and cannot be stored again.
    Erased,
    /// The record's stamp is more than `clock_offset_max` ahead of the wall clock. It was not
    /// stored, and the clock was not advanced.
    Ahead,
    /// The record does not fit in a log segment, and was not stored.
    TooLarge,
}

impl StoreWriter {
    /// Stores records that already have stamps. `wall_ms` is milliseconds since the Unix epoch.
    ///
    /// Returns one outcome per entry, in order. For a duplicate id, the smaller stamp and the
    /// bytewise smaller signatures are kept; at or below the closed time, the [`RecordSource`]
    /// decides. Every stamp that is not too far ahead advances the clock.
    ///
    /// On return, all accepted records are durable, and owned ones are visible. Costs one sync
    /// unless nothing changes, plus one log read per duplicate.
    ///
    /// # Errors
    ///
    /// Returns an [`AppendError`] if the log, the index or the clock is unavailable. Nothing is
    /// then acknowledged, though the records may become durable. Retrying is safe.
    pub fn merge(
        &mut self,
        entries: Vec<IncomingRecord>,
        wall_ms: u64,
    ) -> Result<Vec<MergeOutcome>, AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        shared.close_what_was(wall_ms);
        let mut plan = MergePlan::new(self.frame_bytes_max());
        let mut verdicts = Vec::with_capacity(entries.len());
        let mut tombstones = Vec::new();
        for IncomingRecord {
            record,
            archive,
            stamp,
            role,
            source,
        } in &entries
        {
            let is_ahead = shared.clock().observe(*stamp, wall_ms).is_err();
            #[cfg(feature = "planted")]
            let is_ahead = is_ahead && {
                let adopted = planted::is(planted::PlantedBug::StampOfTheFutureAdopted);
                adopted.then(|| shared.clock().raise(*stamp));
                !adopted
            };
            let terms = MergeTerms::of(*stamp, *role, *source, shared.closed());
            verdicts.push(if is_ahead {
                None
            } else if let Some(rule) = shared.rule_for(record, *stamp) {
                // Another owner has the record in its set, so this one needs the tombstone.
                if *role == StoreRole::Owned && matches!(source, RecordSource::Owner { .. }) {
                    tombstones.push(tombstone_of(record, *stamp, &rule));
                }
                Some(RecordVerdict::Erased)
            } else {
                Some(plan.admit(&shared, (record, archive.as_ref()), *role, terms)?)
            });
        }
        if !plan.is_empty() {
            let ceiling = self.begin_merge(&mut plan, wall_ms)?;
            let frames: Vec<_> = ceiling
                .map(|ceiling| Frame::Ceiling { ceiling })
                .into_iter()
                .chain(plan.frames())
                .collect();
            self.write(&mut writer, &frames, &plan.unknown)?;
            ceiling
                .into_iter()
                .for_each(|ceiling| shared.clock().reserved(ceiling));
            shared.publish_stamp(shared.clock().last());
        }
        self.take_short(&mut writer, &tombstones)?;
        Ok(verdicts
            .into_iter()
            .map(|verdict| answer(&plan, verdict))
            .collect())
    }

    /// Removes hints that every owner has confirmed, and returns how many were removed. Unknown
    /// hints are skipped. Compaction later removes the bodies. Costs one sync, unless all are
    /// unknown.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::merge`].
    pub fn discharge(&mut self, hints: Vec<(Home, RecordId)>) -> Result<u64, AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        let mut frames = Vec::new();
        let now = shared.stamp();
        for (home, id) in BTreeSet::from_iter(hints) {
            if shared
                .hint_entry(home, &id)
                .map_err(AppendError::Index)?
                .is_some()
            {
                frames.push(Frame::HintDone { home, now, id });
            }
        }
        if !frames.is_empty() {
            self.write(&mut writer, &frames, &BTreeSet::new())?;
        }
        Ok(frames.len() as u64)
    }

    /// Registers a merge with the read timestamp tracker, and restamps records where needed, above
    /// the closed time and all read timestamps. Returns a ceiling to log with the merge, if one is
    /// due. It covers every stamp in the plan, so that read timestamps stay valid after a restart.
    fn begin_merge(
        &self,
        plan: &mut MergePlan,
        wall_ms: u64,
    ) -> Result<Option<Stamp>, AppendError> {
        let shared = self.shared();
        let mut clock = shared.clock();
        let mut ceiling = clock.due_ceiling(wall_ms);
        let mut moment = shared.moment();
        let floor = moment.begin(clock.last(), wall_ms);
        clock.raise(floor);
        let mut ahead = clock.clone();
        ceiling
            .into_iter()
            .for_each(|ceiling| ahead.reserved(ceiling));
        let stamped = plan.stamp(|| {
            let tick = ahead.now(ahead.undoubted(wall_ms))?;
            ceiling = tick.ceiling.or(ceiling);
            Ok::<_, ClockError>(tick.stamp)
        });
        clock.raise(ahead.last());
        if let Err(error) = stamped {
            moment.publish();
            return Err(error.into());
        }
        let past = plan
            .frames()
            .filter_map(|frame| frame.record_stamp())
            .filter(|stamp| stamp.ms() <= wall_ms);
        moment.stamped(
            past.max().unwrap_or_default(),
            ceiling.unwrap_or_else(|| clock.ceiling()),
        );
        Ok(ceiling)
    }
}

fn tombstone_of(record: &Record, stamp: Stamp, rule: &ErasedRecord) -> ErasedRecord {
    let tombstone = ErasedRecord {
        id: record.id(),
        home: record.home(),
        stamp,
        signatures: signatures_digest(record.envelope().signatures()),
        ..*rule
    };
    tombstone.shortened()
}

fn answer(plan: &MergePlan, verdict: Option<RecordVerdict>) -> MergeOutcome {
    match verdict {
        Some(RecordVerdict::Created(place)) => MergeOutcome::Created {
            stamp: plan.stamp_at(place),
        },
        Some(RecordVerdict::Exists(place)) => MergeOutcome::Exists {
            stamp: plan.stamp_at(place),
        },
        Some(RecordVerdict::Erased) => MergeOutcome::Erased,
        Some(RecordVerdict::TooLarge) => MergeOutcome::TooLarge,
        None => MergeOutcome::Ahead,
    }
}
