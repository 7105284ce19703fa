//! The elements of a partition's set, and scans over their `s` entries.

use super::id::scan_records;
use crate::index::Index;
use crate::index::entry::set::elements_of;
use crate::index::entry::{IdEntry, SetPlace};
use crate::store::error::ReadError;
use crate::stored::StoredRecord;
use model::set::SetLeaf;
use model::{Home, RecordId, Stamp};
use std::ops::ControlFlow;

/// One element of a partition's record set, as anti-entropy compares it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HomeElement {
    /// The id of the record that this set element represents.
    pub id: RecordId,
    /// The time at which a node accepted the record.
    pub stamp: Stamp,
    /// A hash of the record's id, stamp and signatures.
    pub leaf: SetLeaf,
    /// Whether the record was erased, so that its body is neither sent nor accepted.
    pub erased: bool,
}

/// The placeholder digest for a record whose signatures cannot be read.
pub(crate) const UNREADABLE: [u8; 32] = [0; 32];

/// The BLAKE3 of a record's signatures, or `UNREADABLE` for `None`.
pub(crate) fn digest_of(record: Option<&StoredRecord>) -> [u8; 32] {
    record.map_or(UNREADABLE, StoredRecord::signatures_digest)
}

/// The start key for scanning a partition's elements from `stamp` on.
pub(crate) fn from_stamp(home: Home, stamp: Stamp) -> Vec<u8> {
    SetPlace { home, stamp }.key(&[0; RecordId::LENGTH])
}

/// The start key for scanning a partition's elements after `after`, or from the beginning for
/// `None`.
pub(crate) fn behind(home: Home, after: Option<(Stamp, RecordId)>) -> Vec<u8> {
    let Some((stamp, id)) = after else {
        return Vec::new();
    };
    let mut key = SetPlace { home, stamp }.key(&id.0);
    key.push(0);
    key
}

/// Reads up to `limit` elements of a partition, from the key `from` to the stamp `until`. Includes
/// dropped elements still in the index.
pub(crate) fn page(
    index: &dyn Index,
    home: Home,
    from: &[u8],
    until: Stamp,
    limit: usize,
) -> Result<Vec<HomeElement>, ReadError> {
    let mut found = Vec::new();
    scan(index, home, from, until, &mut |element| {
        found.push(element);
        if found.len() == limit {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    Ok(found)
}

/// Visits the elements of `home` from the key `from` on, with stamps at or before `until`.
pub(crate) fn scan(
    index: &dyn Index,
    home: Home,
    from: &[u8],
    until: Stamp,
    visit: &mut dyn FnMut(HomeElement) -> ControlFlow<()>,
) -> Result<(), ReadError> {
    scan_records(index, &elements_of(home), from, &mut |record| {
        let IdEntry { stamp, erased, .. } = record.entry;
        match record.leaf {
            _ if stamp > until => ControlFlow::Break(()),
            Some(leaf) => visit(HomeElement {
                id: record.id,
                stamp,
                leaf,
                erased,
            }),
            None => ControlFlow::Continue(()),
        }
    })
}
