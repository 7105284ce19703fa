//! Caches each source's imports and editions, and reads only the new records when they grow.

use crate::derived::{Derived, DerivedValue};
use crate::error::ContextError;
use host::lock;
use model::editions::{EditionLineage, KnownEdition, KnownPart};
use model::erasure::{KeyStart, SourceNotes};
use model::record::{Edition, Import, OpaqueKind as _, TableEdition};
use model::{AgentId, RecordId, Stamp};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// The index list of the editions from before format version 4.
pub const ALL_EDITIONS: ReferenceAnchor = ReferenceAnchor::list(Edition::LIST.unwrap());
pub(crate) const ALL_IMPORTS: ReferenceAnchor = ReferenceAnchor::list(Import::LIST.unwrap());
/// The index list of the editions of tables.
pub const ALL_TABLE_EDITIONS: ReferenceAnchor = ReferenceAnchor::list(TableEdition::LIST.unwrap());

/// Maximum total size of the cached records, without the indexes over them, of which a source has
/// up to two. The most recent source's records are always kept.
const KEPT_BYTES_MAX: usize = 128 << 20;

/// A cache of editions, by the keys of their source.
#[derive(Debug)]
pub(crate) struct EditionCache(Derived<Vec<AgentId>, Arc<CachedSource>>);

/// All imports and editions that the keys of one source have signed.
#[derive(Debug)]
pub(super) struct CachedSource {
    records: EditionRecords,
    /// The editions of all `records`.
    pub all: Arc<AuthorEditions>,
    /// When the last of the records was accepted, including those that a note stands for.
    pub last_stamp: Stamp,
    /// The latest result of [`Self::only`]. Many reads in a row are as of the same earlier time.
    last_subset: Mutex<Option<EditionSubset>>,
}

/// The editions of some of a source's records.
#[derive(Clone, Debug)]
struct EditionSubset {
    /// The standing of each record, in the order of ids.
    standings: Arc<[RecordStanding]>,
    /// The time of the latest note that counts.
    noted_at: Stamp,
    editions: Arc<AuthorEditions>,
}

/// How a read treats an import or an edition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordStanding {
    Counts,
    /// Its key is blocked, or has left the source.
    Barred,
    /// It was accepted after the time of the read.
    Later,
}

/// One source's editions, ready to be applied to its claims.
#[derive(Debug)]
pub struct AuthorEditions {
    /// The editions from before format version 4, in order of acceptance.
    pub confirming: Vec<Arc<KnownEdition>>,
    /// All editions, with the order in which they follow each other.
    pub lineage: EditionLineage,
}

#[derive(Clone, Debug, Default)]
struct EditionRecords {
    by_id: BTreeMap<RecordId, EditionRecord>,
    /// The log position at which to resume reading each list.
    next: BTreeMap<ReferenceAnchor, LogPosition>,
    bytes: usize,
    notes: SourceNotes,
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
        Self(Derived::new(KEPT_BYTES_MAX))
    }
}

impl EditionCache {
    /// Returns the records that the `keys` of one source have signed, whenever they were accepted.
    pub(super) fn get(
        &self,
        reader: &StoreReader,
        keys: &[AgentId],
    ) -> Result<Arc<CachedSource>, ContextError> {
        let update = |reader: &StoreReader, earlier: Option<&Arc<CachedSource>>| {
            let mut records = earlier.map(|it| it.records.clone()).unwrap_or_default();
            records.read_new(reader, keys)?;
            let stamps = records.by_id.values().map(|it| it.received_at);
            Ok(Arc::new(CachedSource {
                all: Arc::new(records.editions(Stamp::MAX, |_, _| RecordStanding::Counts)),
                last_stamp: stamps.fold(records.notes.changed_at(Stamp::MAX), Stamp::max),
                records,
                last_subset: Mutex::default(),
            }))
        };
        self.0.get_or_update(reader, keys.to_vec(), update)
    }
}

impl DerivedValue for Arc<CachedSource> {
    fn bytes(&self) -> usize {
        self.records.bytes
    }
}

impl CachedSource {
    /// The editions of the records as `judge` ranks them, given their signers and their stamp,
    /// with the notes that count `as_of` a time.
    pub(super) fn only(
        &self,
        as_of: Stamp,
        judge: impl Fn(&[AgentId], Stamp) -> RecordStanding,
    ) -> Arc<AuthorEditions> {
        let records = self.records.by_id.values();
        let standings: Arc<[_]> = (records.map(|it| judge(&it.signers, it.received_at))).collect();
        let noted_at = self.records.notes.changed_at(as_of);
        if as_of >= self.last_stamp && standings.iter().all(|it| *it == RecordStanding::Counts) {
            return Arc::clone(&self.all);
        }
        let last = lock(&self.last_subset).clone();
        if let Some(same) = last.filter(|it| it.standings == standings && it.noted_at == noted_at) {
            return same.editions;
        }
        let editions = Arc::new(self.records.editions(as_of, judge));
        *lock(&self.last_subset) = Some(EditionSubset {
            standings,
            noted_at,
            editions: Arc::clone(&editions),
        });
        editions
    }
}

impl EditionRecords {
    fn read_new(&mut self, reader: &StoreReader, keys: &[AgentId]) -> Result<(), ContextError> {
        let lists = [ALL_EDITIONS, ALL_IMPORTS, ALL_TABLE_EDITIONS];
        self.notes = reader.erasure_notes(|notes| notes.of_source(keys));
        let own = keys.iter().flat_map(|key| lists.map(|it| it.by_agent(key)));
        // Any node may have signed a stand-in.
        for anchor in own.chain(self.notes.has_stand_ins().then_some(ALL_TABLE_EDITIONS)) {
            let from = self
                .next
                .get(&anchor)
                .copied()
                .unwrap_or(LogPosition::START);
            let mut take = |record: StoredRecord| match anchor == ALL_TABLE_EDITIONS {
                true => self.take_stand_in(&record, keys),
                false => self.take(&record),
            };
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
        self.insert(record, parsed);
    }

    /// Takes a record as a part by one of `keys`, if it stands in for one that was erased.
    fn take_stand_in(&mut self, record: &StoredRecord, keys: &[AgentId]) {
        let Some(start) = self.notes.stood_in_for(record.id()) else {
            return;
        };
        let signer = keys.iter().find(|key| KeyStart::of(**key) == start);
        if let Some((signer, part)) = signer.zip(record.view::<TableEdition>()) {
            // Its timestamp says when the erased part was accepted.
            let accepted = Stamp::new(part.timestamp.ms(), 0).unwrap_or(Stamp::MAX);
            let parsed = EditionRecord {
                signers: [*signer].into(),
                received_at: record.stamp().min(accepted),
                body: EditionBody::Part(Arc::new(part)),
            };
            self.insert(record, parsed);
        }
    }

    fn insert(&mut self, record: &StoredRecord, parsed: EditionRecord) {
        if self.by_id.insert(record.id(), parsed).is_none() {
            self.bytes += record.opaque_bytes().map_or(0, <[u8]>::len);
        }
    }

    fn editions(
        &self,
        as_of: Stamp,
        judge: impl Fn(&[AgentId], Stamp) -> RecordStanding,
    ) -> AuthorEditions {
        let mut confirming = Vec::new();
        let mut imports = Vec::new();
        let mut parts = Vec::new();
        for (&id, record) in &self.by_id {
            let standing = judge(&record.signers, record.received_at);
            let counts = standing == RecordStanding::Counts;
            match &record.body {
                EditionBody::Confirming(known) if counts => confirming.push(Arc::clone(known)),
                EditionBody::Import { sequence } if counts => imports.push((id, *sequence)),
                EditionBody::Part(part) if standing != RecordStanding::Later => {
                    parts.push(KnownPart {
                        id,
                        received_at: record.received_at,
                        part: Arc::clone(part),
                        counts,
                    });
                }
                EditionBody::Confirming(_) | EditionBody::Import { .. } | EditionBody::Part(_) => {}
            }
        }
        confirming.sort_by_key(|it| (it.received_at, it.id));
        AuthorEditions {
            confirming,
            lineage: EditionLineage::new(imports.into_iter(), parts, self.notes.as_of(as_of)),
        }
    }
}
