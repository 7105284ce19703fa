//! Reads the `i` entry of an id, which says where its record is.

use crate::index::Index;
use crate::index::entry::IdEntry;
use crate::store::error::{ReadError, unreadable};
use model::RecordId;

/// Looks up the index entry that locates record `id` in the log.
pub(crate) fn id_entry_in(index: &dyn Index, id: &RecordId) -> Result<Option<IdEntry>, ReadError> {
    let value = index.get(&IdEntry::key(id))?;
    value
        .map(|value| IdEntry::decode(&value).ok_or_else(|| unreadable("i", id).into()))
        .transpose()
}
