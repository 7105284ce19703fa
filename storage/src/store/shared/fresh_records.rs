//! Knows the stretch at the end of the log whose records nothing has replaced, restamped or erased.
//!
//! The readers that follow the log must look up whether each record is still current. That lookup
//! costs as much as writing the record's index entries, and this stretch spares it.

use crate::log::LogPosition;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

/// The latest stretch of the log in which no frame changes a record that was stored before.
#[derive(Debug)]
pub(crate) struct FreshRecords(Mutex<Range<LogPosition>>);

impl Default for FreshRecords {
    fn default() -> Self {
        Self(Mutex::new(LogPosition::START..LogPosition::START))
    }
}

impl FreshRecords {
    /// Notes frames that were `appended`, before they are indexed. Frames that are never noted
    /// count as if they changed earlier records.
    pub(crate) fn note(&self, appended: Range<LogPosition>, changes_earlier: bool) {
        let mut fresh = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if changes_earlier {
            fresh.start = appended.end;
        } else if fresh.end != appended.start {
            fresh.start = appended.start;
        }
        fresh.end = appended.end;
    }

    /// Whether the record at `position` is certainly current in an index that reaches `indexed`.
    pub(crate) fn is_current(&self, position: LogPosition, indexed: LogPosition) -> bool {
        let fresh = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        fresh.contains(&position) && indexed <= fresh.end
    }
}

#[test]
fn a_record_is_current_until_a_frame_that_changes_records_or_is_not_noted() {
    let at = LogPosition::from_bits;
    let fresh = FreshRecords::default();
    fresh.note(at(10)..at(20), false);
    fresh.note(at(20)..at(30), false);
    assert!(fresh.is_current(at(10), at(30)));
    assert!(!fresh.is_current(at(9), at(30)));
    assert!(!fresh.is_current(at(10), at(35)));
    fresh.note(at(35)..at(40), false);
    assert!(!fresh.is_current(at(10), at(40)) && fresh.is_current(at(35), at(40)));
    fresh.note(at(40)..at(50), true);
    assert!(!fresh.is_current(at(35), at(40)) && !fresh.is_current(at(40), at(50)));
}
