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
use model::clock::ClockError;
use model::{Home, Record, RecordId, Stamp, StoreRole};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A record from elsewhere.
#[derive(Debug, Clone)]
pub struct IncomingRecord {
    /// The record, which passed the acceptance rule here.
    pub record: Record,
    /// Its archive, if this node has made that already. Else the store makes it.
    pub archive: Option<RecordArchive>,
    /// The stamp that a node gave it.
    pub stamp: Stamp,
    /// As what to take it.
    pub role: StoreRole,
    /// From whom it is. Of no account in a hint, which keeps the stamp it was given.
    pub source: RecordSource,
}

/// What became of one incoming record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MergeOutcome {
    /// It is new in its role, and durable.
    Created {
        /// The stamp it has: the given one, a smaller one if the call named it twice, or a new one
        /// if the given one was closed.
        stamp: Stamp,
    },
    /// It was known in its role, and is durable.
    Exists {
        /// The stamp it has now: the smaller of both, if that was not closed.
        stamp: Stamp,
    },
    /// It was erased; it does not come back.
    Erased,
    /// Its stamp lies more than `clock_offset_max` ahead of the wall clock; it was not taken, nor
    /// the stamp.
    Ahead,
    /// It is longer than a segment of the log can hold, and was not stored.
    TooLarge,
}

impl StoreWriter {
    /// Takes over records under the stamps they have. `wall_ms` is milliseconds since the Unix
    /// epoch.
    ///
    /// The answers stand in the order of `entries`. Of two stamps of one id the smaller is kept, of
    /// two lists of signatures the bytewise smaller; at or below the closed time the
    /// [`RecordSource`] decides. Every stamp that is not too far ahead raises the clock, so that
    /// this node's later stamps lie above it. When this returns, everything it names is durable
    /// and, if owned, visible. Cost: one sync, unless everything is known; for what is known a read
    /// of the log each.
    ///
    /// # Errors
    ///
    /// [`AppendError`]; then nothing is acknowledged, though the records may become durable.
    /// Sending them again is safe.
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
        Ok(verdicts
            .into_iter()
            .map(|verdict| answer(&plan, verdict))
            .collect())
    }

    /// Gives hints up: every owner has them. One that is not known, or not any more, is passed
    /// over. Returns how many were given up. Their bodies leave the log as other garbage does.
    /// Cost: one sync, unless none is known.
    ///
    /// # Errors
    ///
    /// As [`StoreWriter::merge`].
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

    /// Announces a merge to the time of queries, and gives those a stamp that need a new one: above
    /// every closed time and every moment. Returns a ceiling to go to the log with it, if one is
    /// due: at least as high as every stamp in the plan, so that no moment lies above what a
    /// restart knows.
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
