//! Finds a record's `s` entry by its id, and scans these entries.

use crate::index::entry::{IdBucket, IdEntry, RecordEntry, SetPlace};
use crate::index::{Index, IndexError};
use crate::store::error::{ReadError, unreadable};
use model::RecordId;
use std::ops::ControlFlow;

/// Reads the value of a key, from an index or from changes on top of one.
pub(crate) type ValueSource<'a> = &'a dyn Fn(&[u8]) -> Result<Option<Vec<u8>>, IndexError>;

/// The result of searching the index for an id.
#[derive(Debug)]
pub(crate) enum IdSearch {
    Found(RecordEntry),
    /// The id is unknown, but others that begin like it are known.
    OnlyOthers,
    /// The index has no `i` entry for the start of this id.
    NoBucket,
}

impl IdSearch {
    /// Searches for `id`, with one lookup if it is unknown and mostly two if it is known.
    pub(crate) fn of(id: &RecordId, values: ValueSource<'_>) -> Result<Self, IndexError> {
        let mut searched = IdBucket::default();
        // A write may restamp the record between the two lookups. So a miss counts only if the
        // bucket is the same afterwards, and each further round needs another such write.
        loop {
            let bucket = bucket_of(id, values)?;
            if bucket.places().is_empty() {
                return Ok(Self::NoBucket);
            }
            if bucket == searched {
                return Ok(Self::OnlyOthers);
            }
            for place in bucket.places() {
                if let Some(found) = record_at(*place, id, values)? {
                    return Ok(Self::Found(found));
                }
            }
            searched = bucket;
        }
    }

    pub(crate) fn found(self) -> Option<RecordEntry> {
        match self {
            Self::Found(record) => Some(record),
            Self::OnlyOthers | Self::NoBucket => None,
        }
    }
}

/// Looks up the location of record `id` in the log.
pub(crate) fn id_entry_in(index: &dyn Index, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
    let found = IdSearch::of(id, &|key| index.get(key))?.found();
    Ok(found.map(|record| record.entry))
}

/// Reads the `i` entry that would list `id`; an empty bucket if there is none.
pub(crate) fn bucket_of(id: &RecordId, values: ValueSource<'_>) -> Result<IdBucket, IndexError> {
    let value = values(&IdBucket::key(id))?.unwrap_or_default();
    IdBucket::decode(&value).ok_or_else(|| unreadable("i", id))
}

/// Reads the `s` entry of `id` at `place`.
pub(crate) fn record_at(
    place: SetPlace,
    id: &RecordId,
    values: ValueSource<'_>,
) -> Result<Option<RecordEntry>, IndexError> {
    let key = place.key(&id.0);
    let decode =
        |value: Vec<u8>| RecordEntry::decode(&key, &value).ok_or_else(|| unreadable("s", id));
    values(&key)?.map(decode).transpose()
}

/// Visits the `s` entries under `prefix` from the key `from` on, until `visit` breaks.
pub(crate) fn scan_records(
    index: &dyn Index,
    prefix: &[u8],
    from: &[u8],
    visit: &mut dyn FnMut(RecordEntry) -> ControlFlow<()>,
) -> Result<(), ReadError> {
    let mut broken = None;
    index.scan(prefix, from, &mut |key, value| {
        let Some(record) = RecordEntry::decode(key, value) else {
            broken = Some(unreadable("s", &key.escape_ascii()));
            return ControlFlow::Break(());
        };
        visit(record)
    })?;
    broken.map_or(Ok(()), |broken| Err(broken.into()))
}
