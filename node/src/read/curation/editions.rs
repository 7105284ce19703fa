//! Finds the editions of authors, in this node's copy of the global home.
//!
//! An author's editions are kept until the store reports a change under them.

use crate::read::curation::curated::withdrawals;
use crate::read::error::ContextError;
use host::lock;
use lru::LruCache;
use model::editions::{EDITIONS_MAX, KnownEdition};
use model::lens::{AuthorStanding, LensVersion};
use model::record::{Edition, OpaqueKind as _};
use model::{AgentId, RecordId, Stamp};
use std::collections::BTreeMap;
use std::collections::hash_map::DefaultHasher;
use std::hash::BuildHasherDefault;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostingsEnd, ReadWatch, StoreReader};

pub(crate) const ALL_EDITIONS: ReferenceAnchor = ReferenceAnchor::list(Edition::LIST.unwrap());
/// The most authors whose editions are kept.
const AUTHORS_MAX: NonZeroUsize = NonZeroUsize::new(4_096).unwrap();
/// The most bytes of the kept records; those of the last author are kept in any case.
const KEPT_BYTES_MAX: usize = 64 << 20;

/// What is kept from one query to the next. The hasher is the same in every run, as the simulation
/// wants it.
#[derive(Debug)]
pub(crate) struct EditionCache(
    Mutex<LruCache<AgentId, Arc<AuthorEditions>, BuildHasherDefault<DefaultHasher>>>,
);

/// The last editions of one author as of some time.
#[derive(Debug)]
pub(crate) struct AuthorEditions {
    /// In the order of their acceptance.
    all: Vec<KnownEdition>,
    bytes: usize,
    watch: Arc<ReadWatch>,
}

/// Where editions are looked up, and as of when.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EditionView<'a> {
    pub(crate) reader: &'a StoreReader,
    pub(crate) cache: &'a EditionCache,
    pub(crate) standing: &'a AuthorStanding,
    pub(crate) as_of: Stamp,
}

/// The look-ups for one page of answers, all as of one time. Each edition is judged once.
#[derive(Debug, Default)]
pub(crate) struct EditionLookup {
    are_there_any: Option<bool>,
    authors: BTreeMap<AgentId, Arc<AuthorEditions>>,
    judged: BTreeMap<RecordId, bool>,
}

impl EditionLookup {
    /// Whether anybody has an edition. Watches of the reader see every new one.
    pub(crate) fn are_there_any(&mut self, view: EditionView<'_>) -> Result<bool, ContextError> {
        if let Some(known) = self.are_there_any {
            return Ok(known);
        }
        let found = view.standing.lenses.version >= LensVersion::V6
            && (view.reader).is_referred_to(ALL_EDITIONS, ReferenceKind::Opaque)?;
        Ok(*self.are_there_any.insert(found))
    }

    /// Those of an author.
    pub(crate) fn of(
        &mut self,
        view: EditionView<'_>,
        author: AgentId,
    ) -> Result<Arc<AuthorEditions>, ContextError> {
        if let Some(known) = self.authors.get(&author) {
            return Ok(Arc::clone(known));
        }
        let mut editions = view.cache.latest(view.reader, author)?;
        if editions.all.len() >= EDITIONS_MAX && editions.until(view.as_of).len() < EDITIONS_MAX {
            editions = Arc::new(AuthorEditions::read(view.reader, author, view.as_of)?);
        }
        self.authors.insert(author, Arc::clone(&editions));
        Ok(editions)
    }

    /// Whether its authors' word counts, and nobody has taken it back.
    pub(crate) fn counts(
        &mut self,
        view: EditionView<'_>,
        known: &KnownEdition,
    ) -> Result<bool, ContextError> {
        if let Some(counts) = self.judged.get(&known.id) {
            return Ok(*counts);
        }
        let authors = known.edition.authors.as_slice();
        let withdrawn = withdrawals(view.reader, (known.id, authors), view.standing, view.as_of)?;
        if let Some(position) = withdrawn.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        let barred = view.standing.admission.bar(authors, known.received_at);
        let counts = barred.is_none() && withdrawn.records.is_empty();
        self.judged.insert(known.id, counts);
        Ok(counts)
    }
}

impl Default for EditionCache {
    fn default() -> Self {
        let kept = LruCache::with_hasher(AUTHORS_MAX, BuildHasherDefault::new());
        Self(Mutex::new(kept))
    }
}

impl EditionCache {
    fn latest(
        &self,
        reader: &StoreReader,
        author: AgentId,
    ) -> Result<Arc<AuthorEditions>, ContextError> {
        let kept = lock(&self.0).get(&author).cloned();
        if let Some(kept) = kept.filter(|kept| kept.watch.is_current()) {
            return Ok(kept);
        }
        let editions = Arc::new(AuthorEditions::read(reader, author, Stamp::MAX)?);
        let mut kept = lock(&self.0);
        kept.put(author, Arc::clone(&editions));
        if editions.bytes > 0 {
            let mut bytes: usize = kept.iter().map(|(_, it)| it.bytes).sum();
            while bytes > KEPT_BYTES_MAX && kept.len() > 1 {
                bytes -= kept.pop_lru().map_or(0, |(_, it)| it.bytes);
            }
        }
        Ok(editions)
    }
}

impl AuthorEditions {
    /// Those that were accepted by a time.
    pub(crate) fn until(&self, as_of: Stamp) -> &[KnownEdition] {
        let accepted = self.all.partition_point(|it| it.received_at <= as_of);
        self.all.split_at(accepted).0
    }

    fn read(reader: &StoreReader, author: AgentId, as_of: Stamp) -> Result<Self, ContextError> {
        let (reader, watch) = reader.watched();
        let (anchor, relation) = (ALL_EDITIONS.by_agent(&author), ReferenceKind::Opaque);
        let found =
            reader.some_referring(anchor, relation, PostingsEnd::Newest, as_of, EDITIONS_MAX)?;
        if let Some(position) = found.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        let mut all = Vec::from_iter(found.records.iter().filter_map(|record| {
            Some(KnownEdition {
                id: record.id(),
                received_at: record.stamp(),
                edition: record.view()?,
            })
        }));
        all.sort_by_key(|it| (it.received_at, it.id));
        let bytes = found.records.iter().filter_map(|it| it.opaque_bytes());
        Ok(Self {
            bytes: bytes.map(<[u8]>::len).sum(),
            all,
            watch,
        })
    }
}
