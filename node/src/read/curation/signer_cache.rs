//! Caches each signer's parsed global records of one kind, until the store reports a change to
//! them.

use crate::read::error::ContextError;
use host::lock;
use lru::LruCache;
use model::{AgentId, Stamp};
use std::collections::hash_map::DefaultHasher;
use std::hash::BuildHasherDefault;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostingsEnd, ReadWatch, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of signers in the cache.
const SIGNERS_MAX: NonZeroUsize = NonZeroUsize::new(4_096).unwrap();
/// Maximum total size of the cached records. The most recent signer's are always kept.
const KEPT_BYTES_MAX: usize = 64 << 20;

/// The parsed form of one signer's records of one kind.
pub(crate) trait ParsedList {
    /// The index anchor that lists all records of this kind.
    const LIST: ReferenceAnchor;
    /// Maximum number of records read per signer; the newest are used.
    const RECORDS_MAX: usize;

    /// Parses a signer's records, which may be in any order.
    fn parse(records: &[StoredRecord]) -> Self;
}

/// An LRU cache of parsed records by signer. Its hasher is deterministic, for the simulation.
#[derive(Debug)]
pub(crate) struct SignerCache<List>(
    Mutex<LruCache<AgentId, KeptList<List>, BuildHasherDefault<DefaultHasher>>>,
);

#[derive(Debug)]
struct KeptList<List> {
    list: Arc<List>,
    /// The earliest `as_of` that this list can serve. Earlier times need records that did not fit.
    whole_from: Stamp,
    bytes: usize,
    watch: Arc<ReadWatch>,
}

impl<List> Default for SignerCache<List> {
    fn default() -> Self {
        let kept = LruCache::with_hasher(SIGNERS_MAX, BuildHasherDefault::new());
        Self(Mutex::new(kept))
    }
}

impl<List: ParsedList> SignerCache<List> {
    /// Returns a signer's records as of `as_of`. The list may also include later records.
    pub(crate) fn get(
        &self,
        reader: &StoreReader,
        signer: AgentId,
        as_of: Stamp,
    ) -> Result<Arc<List>, ContextError> {
        let usable = |kept: &KeptList<List>| (kept.whole_from <= as_of).then(|| kept.list.clone());
        let current = (lock(&self.0).get(&signer))
            .filter(|kept| kept.watch.is_current())
            .map(usable);
        let list = match current {
            Some(list) => list,
            None => {
                let latest = KeptList::read(reader, signer, Stamp::MAX)?;
                let list = usable(&latest);
                self.keep(signer, latest);
                list
            }
        };
        list.map_or_else(|| Ok(KeptList::read(reader, signer, as_of)?.list), Ok)
    }

    fn keep(&self, signer: AgentId, list: KeptList<List>) {
        let is_empty = list.bytes == 0;
        let mut kept = lock(&self.0);
        kept.put(signer, list);
        if !is_empty {
            let mut bytes: usize = kept.iter().map(|(_, it)| it.bytes).sum();
            while bytes > KEPT_BYTES_MAX && kept.len() > 1 {
                bytes -= kept.pop_lru().map_or(0, |(_, it)| it.bytes);
            }
        }
    }
}

impl<List: ParsedList> KeptList<List> {
    fn read(reader: &StoreReader, signer: AgentId, as_of: Stamp) -> Result<Self, ContextError> {
        let (reader, watch) = reader.watched();
        let (anchor, relation) = (List::LIST.by_agent(&signer), ReferenceKind::Opaque);
        let found = reader.some_referring(
            anchor,
            relation,
            PostingsEnd::Newest,
            as_of,
            List::RECORDS_MAX,
        )?;
        if let Some(position) = found.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        let is_full = found.records.len() >= List::RECORDS_MAX;
        let last = found.records.iter().map(StoredRecord::stamp).max();
        let bytes = found.records.iter().filter_map(|it| it.opaque_bytes());
        Ok(Self {
            list: Arc::new(List::parse(&found.records)),
            whole_from: last.filter(|_| is_full).unwrap_or(Stamp::ZERO),
            bytes: bytes.map(<[u8]>::len).sum(),
            watch,
        })
    }
}
