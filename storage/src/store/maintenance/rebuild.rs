//! Brings the index up to the end of the log, after a crash or from scratch.
//!
//! The work is done in steps, so that reads by id can continue, and never writes to the log. A long
//! rebuild reads the log twice. The first pass indexes every id, which enables reads by id; the
//! second adds all other entries.

use crate::index::{Index, folder};
use crate::log::{Frame, LogPosition, ScanItem};
use crate::store::entries::summary::{IndexSummary, about};
use crate::store::error::{ReadError, StoreError};
use crate::store::indexing::change::IndexChanges;
use crate::store::shared::index_state_file::IndexCondition;
use crate::store::shared::state::{IndexWriter, SharedStore};
use crate::store::shared::watch_list::ChangedPrefix;
use std::ops::ControlFlow;

/// How many frames one step reads: some 20 ms of work.
pub(crate) const STEP_FRAMES: u64 = 512;
/// A log of up to this many bytes is indexed in one pass, since two would barely speed up reads by
/// id.
const ONE_PASS_BYTES_MAX: u64 = if cfg!(test) { 4 << 10 } else { 8 << 20 };

/// Which entries a pass over the log writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RebuildPass {
    /// Writes only the index entries for lookups by id.
    Ids,
    /// Writes all index entries except those for lookups by id.
    Postings,
    /// Writes all kinds of index entry in a single pass over the log.
    All,
}

/// The result of one rebuild step.
struct RebuildStep {
    frames: u64,
    summary: IndexSummary,
    rewrote: bool,
    discharged: bool,
    concerned: Vec<ChangedPrefix>,
}

impl SharedStore {
    /// Begins a new, empty index, under a new number; the old one is set aside. Without space for
    /// the new index, the store is left with none.
    pub(crate) fn start_over(&self, writer: &mut IndexWriter) -> Result<(), StoreError> {
        let place = &self.place;
        let failed = |doing| move |source| StoreError::Folder { doing, source };
        (writer.check, writer.is_doubted) = (None, false);
        self.publish_check(writer);
        writer.summary = IndexSummary::EMPTY;
        self.discard_index();
        self.sums().clear();
        self.notes.forget_sweeps();
        if place.engine.has_folder() {
            let unused = folder::set_aside_all(&place.db_dir)
                .map_err(failed("set the index folder aside"))?;
            // An abandoned engine may still write to its folder's path, even if that is removed.
            writer.number = writer.number.max(unused - 1);
            self.must_have_space_to_rebuild(writer)?;
            let number = writer.number + 1;
            let note = self.note(number, IndexCondition::Open);
            note.write(&*place.disk, &place.wal_dir)
                .map_err(failed("record which folder holds the index"))?;
            writer.number = number;
        }
        let path = folder::folder(&place.db_dir, writer.number);
        let unusable = |source| StoreError::NewIndex {
            folder: path.display().to_string(),
            source,
        };
        let index = place
            .engine
            .open(&path, &place.settings.index)
            .map_err(unusable)?;
        let mut batch = crate::index::IndexBatch::default();
        let (key, value) = about(place.engine, self.log.store_id(), &place.set_key);
        batch.put(key, value);
        batch.put(IndexSummary::key(), IndexSummary::EMPTY.encode());
        index.apply(batch).map_err(unusable)?;
        writer.is_rebuilding = true;
        self.put(index);
        self.publish(&writer.summary);
        Ok(())
    }

    /// Indexes the next frames of the log. Returns how many it read, or 0 if the index is up to
    /// date.
    pub(super) fn catch_up(&self, writer: &mut IndexWriter) -> Result<u64, StoreError> {
        let end = self.log.end();
        if writer.summary.postings >= end {
            writer.end_rebuild();
            self.publish(&writer.summary);
            return Ok(0);
        }
        if writer.is_rebuilding {
            self.must_have_space_to_rebuild(writer)?;
        }
        let pass = self.next_pass(&writer.summary, end);
        let before = writer.summary;
        let ran = self.with_index(|index| self.run(index, pass, before, end))?;
        writer.summary = ran.summary;
        writer.rewrites += u64::from(ran.rewrote);
        writer.discharges += u64::from(ran.discharged);
        self.publish(&ran.summary);
        self.watches.touch(ran.concerned);
        if ran.summary.postings >= end {
            writer.end_rebuild();
            tracing::info!(
                records = ran.summary.counts.records(),
                %end,
                "the index has caught up with the log"
            );
        }
        Ok(ran.frames)
    }

    /// Runs one step of [`SharedStore::catch_up`] before shutdown. Returns `false` if the index is
    /// up to date or unavailable.
    pub(crate) fn step_to_the_end(&self) -> Result<bool, StoreError> {
        match self.catch_up(&mut self.writer()) {
            Ok(frames) => Ok(frames > 0),
            Err(StoreError::Read(
                ReadError::Index(_) | ReadError::Rebuilding(_) | ReadError::Closed,
            )) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Indexes the frames that a failed append left in the log. If that fails too, maintenance
    /// retries.
    pub(crate) fn catch_up_behind(&self, writer: &mut IndexWriter) {
        loop {
            match self.catch_up(writer) {
                Ok(0) => return,
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "cannot index the latest log writes; maintenance will retry"
                    );
                    self.publish(&writer.summary);
                    return;
                }
            }
        }
    }

    fn next_pass(&self, summary: &IndexSummary, end: LogPosition) -> RebuildPass {
        let fresh = summary.postings == LogPosition::START;
        match (summary.ids >= end, summary.ids > summary.postings) {
            (true, true) => RebuildPass::Postings,
            (false, true) => RebuildPass::Ids,
            (_, false) if fresh && self.log.bytes_before(end) > ONE_PASS_BYTES_MAX => {
                RebuildPass::Ids
            }
            (_, false) => RebuildPass::All,
        }
    }

    /// Reads up to [`STEP_FRAMES`] frames, and applies their changes and the new log position in
    /// one batch.
    fn run(
        &self,
        index: &dyn Index,
        pass: RebuildPass,
        mut summary: IndexSummary,
        end: LogPosition,
    ) -> Result<RebuildStep, ReadError> {
        let mut changes = IndexChanges::new(index, &self.log, summary.counts, self.place.set_key);
        let take = |changes: &mut IndexChanges<'_>, position, frame: &Frame<'_>| match pass {
            RebuildPass::Ids => changes.note(position, frame),
            RebuildPass::Postings => changes.post(position, frame),
            RebuildPass::All => changes.take(position, frame),
        };
        let from = if pass == RebuildPass::Postings {
            summary.postings
        } else {
            summary.ids
        };
        let mut frames = 0;
        let mut failed = None;
        let mut next = self.log.scan(from, &mut |item| {
            match item {
                #[cfg(feature = "planted")]
                ScanItem::Frame(_, Frame::Hint(_))
                    if planted::is(planted::PlantedBug::HintDroppedAtRestart) =>
                {
                    frames += 1
                }
                ScanItem::Frame(position, frame) => {
                    frames += 1;
                    frame.erasure().iter().for_each(|it| self.take_note(it));
                    failed = take(&mut changes, position, &frame).err();
                }
                ScanItem::Damage(damage) => {
                    tracing::error!(%damage, "the log is damaged; the damaged part is not indexed")
                }
            }
            if failed.is_some() || frames == STEP_FRAMES {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        if let Some(error) = failed {
            return Err(error);
        }
        if frames < STEP_FRAMES {
            next = next.max(end);
        }
        if pass != RebuildPass::Postings {
            summary.ids = next;
        }
        if pass != RebuildPass::Ids {
            summary.postings = next;
        }
        summary.counts = changes.counts;
        let rewrote = changes.rewrote;
        let discharged = changes.discharged;
        let restamped = changes.restamped;
        let (mut batch, set) = changes.into_batch(self.sums())?;
        batch.put(IndexSummary::key(), summary.encode());
        self.arrivals.note(&batch);
        let concerned = self.watches.concerned(&batch, from);
        self.counting_restamps(restamped, || index.apply(batch))?;
        self.sums().publish(set);
        Ok(RebuildStep {
            frames: frames.max(1),
            summary,
            rewrote,
            discharged,
            concerned,
        })
    }
}
