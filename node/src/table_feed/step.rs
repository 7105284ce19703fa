//! Compares a table's rows at two times, and queues the differences for a subscriber.
//!
//! A **step** advances the subscriber's copy to a later time, one slice of subjects at a time. It
//! compares either listed subjects or, in a **pass**, all subjects. A pass also verifies the copy.

use super::copy::{RowComparison, RowsChecksum, TableCopy, checksum};
use super::source::TableSource;
use crate::read::views::horizon::ReadHorizon;
use crate::read::views::table::{RowsBySubject, SliceSubjects, TableSlice};
use api::database::ReadError;
use api_types::answer::TableChanges;
use model::Stamp;
use model::record::Subject;
use std::time::Duration;

/// How many listed subjects are compared at a time.
pub(super) const SLICE_SUBJECTS: usize = 64;
/// How long a step waits for the nodes that it reads to confirm that its time is stable. It then
/// goes on, and the copy becomes provisional.
const CONFIRMATION_DEADLINE: Duration = Duration::from_secs(5);

/// The remaining work to advance a subscriber's copy to a later time.
#[derive(Debug)]
pub(super) struct CopyStep {
    to: ReadHorizon,
    subjects: SliceSubjects,
    /// The checksum of the rows read so far, if the step reads the whole table.
    table: Option<RowsChecksum>,
    /// The monotonic time at which the next slice was first read without confirmation.
    unconfirmed_since: Option<Duration>,
}

/// The state of a step after an attempt to compare one slice.
pub(super) enum StepProgress {
    /// The nodes that were read have not confirmed that the time is stable. Retry later.
    TooEarly,
    Partway,
    Done,
    /// The step has read the whole table, and the copy equals it.
    Verified,
    /// The table's past has changed, so the subscriber must start again.
    Diverged,
}

/// The rows of one slice of subjects at two times.
pub(super) struct SlicePair {
    subjects: SliceSubjects,
    earlier: RowsBySubject,
    later: TableSlice,
    /// The last subject that was read at both times, if more may follow.
    end: Option<Subject>,
    /// Whether the nodes that were read know both times to be stable.
    is_final: bool,
}

impl CopyStep {
    pub(super) fn new(to: ReadHorizon, subjects: SliceSubjects) -> Self {
        Self {
            to,
            table: matches!(subjects, SliceSubjects::After(None)).then(RowsChecksum::default),
            subjects,
            unconfirmed_since: None,
        }
    }

    /// Returns a pass over the subjects that an unfinished step has not reached.
    pub(super) fn resume(copy: &TableCopy) -> Option<Self> {
        let (last, time) = copy.partway.clone()?;
        let is_final = !copy.is_provisional();
        let to = ReadHorizon { time, is_final };
        Some(Self::new(to, SliceSubjects::After(Some(last))))
    }

    /// Returns how many full slices of listed subjects remain; `None` in a pass.
    pub(super) fn listed_slices(&self) -> Option<u32> {
        match &self.subjects {
            SliceSubjects::Listed(all) => u32::try_from(all.len() / SLICE_SUBJECTS).ok(),
            SliceSubjects::After(_) => None,
        }
    }

    /// Advances the next slice of `copy`, and adds its changes to `unsent`.
    pub(super) async fn advance(
        &mut self,
        source: &TableSource,
        copy: &mut TableCopy,
        unsent: &mut TableChanges,
    ) -> Result<StepProgress, ReadError> {
        let slice = match &self.subjects {
            SliceSubjects::After(after) => SliceSubjects::After(after.clone()),
            SliceSubjects::Listed(all) => {
                SliceSubjects::Listed(all.iter().take(SLICE_SUBJECTS).cloned().collect())
            }
        };
        let rulings = source.rulings(self.to.time);
        let pair = SlicePair::read(source, slice, copy.settled, self.to.time).await?;
        if self.to.is_final && !pair.is_final {
            let now = source.monotonic();
            if now < *self.unconfirmed_since.get_or_insert(now) + CONFIRMATION_DEADLINE {
                return Ok(StepProgress::TooEarly);
            }
            self.to.is_final = false;
        }
        self.unconfirmed_since = None;
        if !self.to.is_final {
            copy.make_provisional();
        }
        if matches!(self.subjects, SliceSubjects::After(None)) {
            copy.expires_ms = None; // a full pass recomputes it
            copy.rulings = rulings;
        }
        if let Some(table) = &mut self.table {
            *table += checksum(&pair.later.rows, &|subject| pair.covers(subject));
        }
        let last = match &mut self.subjects {
            SliceSubjects::After(after) => {
                after.clone_from(&pair.end);
                pair.end.clone()
            }
            SliceSubjects::Listed(all) => {
                let compared = all.partition_point(|subject| pair.covers(subject));
                let last = all.drain(..compared).next_back();
                last.filter(|_| !all.is_empty())
            }
        };
        pair.send(copy, unsent, true);
        copy.settle(self.to.time, last);
        if copy.partway.is_some() {
            return Ok(StepProgress::Partway);
        }
        Ok(
            match self.table.map(|it| copy.verify(it, self.to.is_final)) {
                None => StepProgress::Done,
                Some(true) => StepProgress::Verified,
                Some(false) => StepProgress::Diverged,
            },
        )
    }
}

impl SlicePair {
    pub(super) async fn read(
        source: &TableSource,
        subjects: SliceSubjects,
        from: Stamp,
        to: Stamp,
    ) -> Result<Self, ReadError> {
        let is_final = |slice: &TableSlice, time| {
            source.gatherer.node.is_alone() || slice.reading.page.stable_at >= Some(time)
        };
        let later = source.slice(&subjects, to).await?;
        let mut pair = Self {
            subjects,
            earlier: RowsBySubject::new(),
            end: later.end.clone(),
            is_final: is_final(&later, to),
            later,
        };
        if from > Stamp::ZERO {
            // This read may go to different owners.
            let earlier = source.slice(&pair.subjects, from).await?;
            pair.is_final &= is_final(&earlier, from);
            pair.end = pair.end.into_iter().chain(earlier.end).min();
            pair.earlier = earlier.rows;
        }
        Ok(pair)
    }

    /// Adds the changes to `unsent`, ahead of the time of the rest of `copy`.
    pub(super) fn send_early(self, copy: &mut TableCopy, unsent: &mut TableChanges) {
        self.send(copy, unsent, false);
    }

    fn send(mut self, copy: &mut TableCopy, unsent: &mut TableChanges, settles: bool) {
        unsent.changes.extend(copy.update(RowComparison {
            earlier: std::mem::take(&mut self.earlier),
            later: std::mem::take(&mut self.later.rows),
            covers: &|subject| self.covers(subject),
            as_of: self.later.reading.page.as_of,
            settles,
        }));
        let expiries = copy.expires_ms.into_iter().chain(self.later.expires_ms);
        copy.expires_ms = expiries.min();
        copy.absent.note_slice(&self.later.reading.absent);
        if let SliceSubjects::After(after) = &self.subjects {
            copy.absent.note_pass(after.is_none(), self.end.is_none());
        }
        unsent.note(self.later.reading.into_meta(None));
    }

    /// Whether a subject was read at both times.
    pub(super) fn covers(&self, subject: &Subject) -> bool {
        let is_asked = match &self.subjects {
            SliceSubjects::Listed(all) => all.binary_search(subject).is_ok(),
            SliceSubjects::After(after) => Some(subject) > after.as_ref(),
        };
        is_asked && self.end.as_ref().is_none_or(|end| subject <= end)
    }
}
