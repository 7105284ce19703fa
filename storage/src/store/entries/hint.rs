//! Builds, reads and counts the `h` entries, which say where hints are.

use crate::index::entry::IndexTable;
use crate::index::entry::hint::{HintEntry, hint};
use crate::index::{Index, IndexError};
use crate::log::{self, LogPosition};
use crate::store::error::{ReadError, unreadable};
use model::{Home, RecordId};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// The entry of a hint whose frame is at `position`.
pub(crate) fn hint_entry(
    position: LogPosition,
    length: u32,
    record: &log::RecordFrame<'_>,
) -> HintEntry {
    HintEntry {
        position,
        length,
        stamp: record.stamp,
    }
}

/// Looks up the index entry of record `id`, kept as a hint for the owners of partition `home`.
pub(crate) fn hint_in(
    index: &dyn Index,
    home: Home,
    id: &RecordId,
) -> Result<Option<HintEntry>, ReadError> {
    let value = index.get(&HintEntry::key(home, id))?;
    value
        .map(|value| HintEntry::decode(&value).ok_or_else(|| unreadable("h", id).into()))
        .transpose()
}

/// Counts the hints of each partition that has any, by scanning all hint keys.
pub(crate) fn hints_by_home(index: &dyn Index) -> Result<BTreeMap<Home, u64>, IndexError> {
    let mut counts = BTreeMap::new();
    let mut broken = None;
    index.scan(
        &IndexTable::Hint.prefix(),
        &[],
        &mut |key, _| match hint(key) {
            Some((home, _)) => {
                *counts.entry(home).or_default() += 1;
                ControlFlow::Continue(())
            }
            None => {
                broken = Some(unreadable("h", &key.escape_ascii()));
                ControlFlow::Break(())
            }
        },
    )?;
    broken.map_or(Ok(counts), Err)
}
