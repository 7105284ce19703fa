//! Caches each signer's parsed global records of one kind, until the store reports a change to
//! them.

use crate::derived::{Derived, DerivedValue};
use crate::error::ContextError;
use model::{AgentId, Stamp};
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostingsEnd, StoreReader};
use storage::stored::StoredRecord;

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

/// A cache of parsed records by signer.
#[derive(Debug)]
pub(crate) struct SignerCache<List>(Derived<AgentId, Arc<KeptList<List>>>);

#[derive(Debug)]
struct KeptList<List> {
    list: Arc<List>,
    /// The earliest `as_of` that this list can serve. Earlier times need records that did not fit.
    whole_from: Stamp,
    bytes: usize,
}

impl<List> DerivedValue for Arc<KeptList<List>> {
    fn bytes(&self) -> usize {
        self.bytes
    }
}

impl<List> Default for SignerCache<List> {
    fn default() -> Self {
        Self(Derived::new(KEPT_BYTES_MAX))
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
        let read = |reader: &StoreReader| KeptList::read(reader, signer, Stamp::MAX).map(Arc::new);
        let latest = self.0.get_or_read(reader, signer, read)?;
        match latest.whole_from <= as_of {
            true => Ok(Arc::clone(&latest.list)),
            false => Ok(KeptList::read(reader, signer, as_of)?.list),
        }
    }
}

impl<List: ParsedList> KeptList<List> {
    fn read(reader: &StoreReader, signer: AgentId, as_of: Stamp) -> Result<Self, ContextError> {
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
        })
    }
}
