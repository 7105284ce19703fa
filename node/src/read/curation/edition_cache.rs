//! Caches each source's imports and editions, and reads only the new records when they grow.

use crate::read::error::ContextError;
use host::lock;
use lru::LruCache;
use model::editions::{EditionLineage, KnownEdition, KnownPart};
use model::record::{Edition, Import, OpaqueKind as _, TableEdition};
use model::{AgentId, RecordId, Stamp};
use std::collections::BTreeMap;
use std::collections::hash_map::DefaultHasher;
use std::hash::BuildHasherDefault;
use std::sync::{Arc, Mutex};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{ReadWatch, StoreReader};
use storage::stored::StoredRecord;

pub(crate) const ALL_EDITIONS: ReferenceAnchor = ReferenceAnchor::list(Edition::LIST.unwrap());
pub(crate) const ALL_IMPORTS: ReferenceAnchor = ReferenceAnchor::list(Import::LIST.unwrap());
pub(crate) const ALL_TABLE_EDITIONS: ReferenceAnchor =
    ReferenceAnchor::list(TableEdition::LIST.unwrap());

/// Maximum total size of the cached records, without the indexes over them, of which a source has
/// up to two. The most recent source's records are always kept.
const KEPT_BYTES_MAX: usize = 128 << 20;
/// The memory that a source takes besides its records.
const SOURCE_BYTES: usize = 1 << 10;

/// An LRU cache of editions by source. Its hasher is deterministic, for the simulation.
#[derive(Debug)]
pub(crate) struct EditionCache(Mutex<CachedSources>);

#[derive(Debug)]
struct CachedSources {
    sources: LruCache<AgentId, Arc<CachedSource>, BuildHasherDefault<DefaultHasher>>,
    bytes: usize,
}

/// All imports and editions that the keys of one source have signed.
#[derive(Debug)]
pub(super) struct CachedSource {
    keys: Vec<AgentId>,
    records: EditionRecords,
    /// The editions of all `records`.
    pub all: Arc<AuthorEditions>,
    /// When the last of the records was accepted.
    pub last_stamp: Stamp,
    watch: Arc<ReadWatch>,
    /// The latest result of [`Self::only`]. Many reads in a row are as of the same earlier time.
    last_subset: Mutex<Option<EditionSubset>>,
}

/// The editions of some of a source's records.
#[derive(Clone, Debug)]
struct EditionSubset {
    /// Whether each record is among them, in the order of ids.
    is_counted: Arc<[bool]>,
    editions: Arc<AuthorEditions>,
}

/// One source's editions, ready to be applied to its claims.
#[derive(Debug)]
pub(crate) struct AuthorEditions {
    /// The editions from before format version 4, in order of acceptance.
    pub confirming: Vec<Arc<KnownEdition>>,
    pub lineage: EditionLineage,
}

#[derive(Clone, Debug, Default)]
struct EditionRecords {
    by_id: BTreeMap<RecordId, EditionRecord>,
    /// The log position at which to resume reading each list.
    next: BTreeMap<ReferenceAnchor, LogPosition>,
    bytes: usize,
}

#[derive(Clone, Debug)]
struct EditionRecord {
    signers: Arc<[AgentId]>,
    received_at: Stamp,
    body: EditionBody,
}

#[derive(Clone, Debug)]
enum EditionBody {
    Confirming(Arc<KnownEdition>),
    Import { sequence: u64 },
    Part(Arc<TableEdition>),
}

impl Default for EditionCache {
    fn default() -> Self {
        Self(Mutex::new(CachedSources {
            sources: LruCache::unbounded_with_hasher(BuildHasherDefault::default()),
            bytes: 0,
        }))
    }
}

impl EditionCache {
    /// Returns the records that `keys` have signed for `source`, whenever they were accepted.
    pub(super) fn get(
        &self,
        reader: &StoreReader,
        source: AgentId,
        keys: Vec<AgentId>,
    ) -> Result<Arc<CachedSource>, ContextError> {
        let cached = lock(&self.0).sources.get(&source).cloned();
        let cached = cached.filter(|it| it.keys == keys);
        if let Some(current) = cached.as_ref().filter(|it| it.watch.is_current()) {
            return Ok(Arc::clone(current));
        }
        let (reader, watch) = reader.watched();
        let mut records = (cached.as_ref().map(|it| it.records.clone())).unwrap_or_default();
        records.read_new(&reader, &keys)?;
        // Check this last: the old watch covers earlier changes, and the new watch later ones.
        if cached.is_some_and(|it| !it.watch.has_only_grown()) {
            records = EditionRecords::default();
            records.read_new(&reader, &keys)?;
        }
        let stamps = records.by_id.values().map(|it| it.received_at);
        let read = Arc::new(CachedSource {
            keys,
            all: Arc::new(records.editions(|_, _| true)),
            last_stamp: stamps.max().unwrap_or(Stamp::ZERO),
            records,
            watch,
            last_subset: Mutex::default(),
        });
        lock(&self.0).keep(source, Arc::clone(&read));
        Ok(read)
    }
}

impl CachedSources {
    fn keep(&mut self, source: AgentId, read: Arc<CachedSource>) {
        let bytes = |it: Arc<CachedSource>| SOURCE_BYTES + it.records.bytes;
        self.bytes += bytes(Arc::clone(&read));
        self.bytes -= self.sources.put(source, read).map_or(0, bytes);
        while self.bytes > KEPT_BYTES_MAX && self.sources.len() > 1 {
            self.bytes -= self.sources.pop_lru().map_or(0, |(_, it)| bytes(it));
        }
    }
}

impl CachedSource {
    /// The editions of the records that `counts` accepts, given their signers and their stamp.
    pub(super) fn only(&self, counts: impl Fn(&[AgentId], Stamp) -> bool) -> Arc<AuthorEditions> {
        let records = self.records.by_id.values();
        let is_counted: Arc<[bool]> =
            (records.map(|it| counts(&it.signers, it.received_at))).collect();
        if !is_counted.contains(&false) {
            return Arc::clone(&self.all);
        }
        let last = lock(&self.last_subset).clone();
        if let Some(same) = last.filter(|it| it.is_counted == is_counted) {
            return same.editions;
        }
        let editions = Arc::new(self.records.editions(counts));
        *lock(&self.last_subset) = Some(EditionSubset {
            is_counted,
            editions: Arc::clone(&editions),
        });
        editions
    }
}

impl EditionRecords {
    fn read_new(&mut self, reader: &StoreReader, keys: &[AgentId]) -> Result<(), ContextError> {
        let lists = [ALL_EDITIONS, ALL_IMPORTS, ALL_TABLE_EDITIONS];
        for anchor in keys.iter().flat_map(|key| lists.map(|it| it.by_agent(key))) {
            let from = self
                .next
                .get(&anchor)
                .copied()
                .unwrap_or(LogPosition::START);
            let mut take = |record: StoredRecord| self.take(&record);
            let visited = reader.visit_referring(
                anchor,
                ReferenceKind::Opaque,
                from,
                Stamp::MAX,
                &mut take,
            )?;
            if let Some(position) = visited.damaged.first() {
                return Err(ContextError::Damaged(position.to_string()));
            }
            self.next.insert(anchor, visited.next);
        }
        Ok(())
    }

    fn take(&mut self, record: &StoredRecord) {
        let part = || Some(EditionBody::Part(Arc::new(record.view()?)));
        let import = || {
            let sequence = record.view::<Import>()?.sequence;
            Some(EditionBody::Import { sequence })
        };
        let confirming = || {
            Some(EditionBody::Confirming(Arc::new(KnownEdition {
                id: record.id(),
                received_at: record.stamp(),
                edition: record.view()?,
            })))
        };
        let Some(body) = part().or_else(import).or_else(confirming) else {
            return;
        };
        let parsed = EditionRecord {
            signers: record.agents().into(),
            received_at: record.stamp(),
            body,
        };
        if self.by_id.insert(record.id(), parsed).is_none() {
            self.bytes += record.opaque_bytes().map_or(0, <[u8]>::len);
        }
    }

    fn editions(&self, counts: impl Fn(&[AgentId], Stamp) -> bool) -> AuthorEditions {
        let mut confirming = Vec::new();
        let mut imports = Vec::new();
        let mut parts = Vec::new();
        for (&id, record) in &self.by_id {
            match &record.body {
                _ if !counts(&record.signers, record.received_at) => {}
                EditionBody::Confirming(known) => confirming.push(Arc::clone(known)),
                EditionBody::Import { sequence } => imports.push((id, *sequence)),
                EditionBody::Part(part) => parts.push(KnownPart {
                    id,
                    received_at: record.received_at,
                    part: Arc::clone(part),
                }),
            }
        }
        confirming.sort_by_key(|it| (it.received_at, it.id));
        AuthorEditions {
            confirming,
            lineage: EditionLineage::new(imports.into_iter(), parts),
        }
    }
}
