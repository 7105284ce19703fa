//! Remembers the lookups in the global partition that nearly every answer repeats, such as its
//! sources. Without that, they take a quarter of the time of a query that misses the answer cache.

use crate::derived::{Derived, DerivedValue};
use crate::error::ContextError;
use host::lock;
use model::{Home, RecordId, Stamp};
use std::collections::BTreeSet;
use std::sync::Mutex;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{IdLookup, PostingsEnd, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// The memory for the results of one kind of lookup.
const RESULT_BYTES_MAX: usize = 4 << 20;

/// The results of recent lookups.
#[derive(Debug)]
pub(crate) struct GlobalMemo {
    records: Derived<RecordId, Option<StoredRecord>>,
    lists: Derived<ReferenceAnchor, bool>,
    /// The lists that have had a record. Their further records do not concern every reader.
    used_lists: Mutex<BTreeSet<ReferenceAnchor>>,
    titles: Derived<ReferenceAnchor, bool>,
}

impl Default for GlobalMemo {
    fn default() -> Self {
        Self {
            records: Derived::new(RESULT_BYTES_MAX),
            lists: Derived::new(RESULT_BYTES_MAX),
            used_lists: Mutex::default(),
            titles: Derived::new(RESULT_BYTES_MAX),
        }
    }
}

impl GlobalMemo {
    /// Reads a record of the global partition. `None` if it is absent, erased or not global.
    pub(crate) fn record(
        &self,
        reader: &StoreReader,
        id: RecordId,
    ) -> Result<Option<StoredRecord>, ContextError> {
        let read = |reader: &StoreReader| match reader.get(&id)? {
            IdLookup::Found(record) => Ok(Some(record).filter(|it| it.home() == Home::GLOBAL)),
            IdLookup::Damaged(position) => Err(ContextError::Damaged(position.to_string())),
            IdLookup::Erased(_) | IdLookup::Absent => Ok(None),
        };
        self.records.get_or_read(reader, id, read)
    }

    /// Whether the store may have a record in `list`, which must be that of a global kind of
    /// record. If not, the lookups of that kind can be skipped.
    pub(crate) fn may_have(
        &self,
        reader: &StoreReader,
        list: ReferenceAnchor,
    ) -> Result<bool, ReadError> {
        if reader.has_none(ReferenceKind::Opaque)? {
            return Ok(false);
        }
        if lock(&self.used_lists).contains(&list) {
            return Ok(true);
        }
        let read = |reader: &StoreReader| reader.is_referred_to(list, ReferenceKind::Opaque);
        let is_used = self.lists.get_or_read(reader, list, read)?;
        lock(&self.used_lists).extend(is_used.then_some(list));
        Ok(is_used)
    }

    /// Whether several source records have this title, in force or not.
    pub(crate) fn is_title_repeated(
        &self,
        reader: &StoreReader,
        title: &str,
    ) -> Result<bool, ReadError> {
        let anchor = ReferenceAnchor::title(title);
        self.titles.get_or_read(reader, anchor, |reader| {
            let end = PostingsEnd::Newest;
            let found = reader.some_referring(anchor, ReferenceKind::Title, end, Stamp::MAX, 2)?;
            Ok(found.records.len() + found.damaged.len() > 1)
        })
    }
}

impl DerivedValue for bool {
    fn bytes(&self) -> usize {
        0
    }
}

impl DerivedValue for Option<StoredRecord> {
    fn bytes(&self) -> usize {
        self.as_ref().map_or(0, |record| record.archive().len())
    }
}
