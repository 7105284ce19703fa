//! Finds authors' editions in this node's copy of the global partition.

use crate::read::curation::curated::withdrawals;
use crate::read::curation::signer_cache::{ParsedList, SignerCache};
use crate::read::error::ContextError;
use model::editions::{EDITIONS_MAX, KnownEdition};
use model::lens::{AuthorStanding, LensVersion};
use model::record::{Edition, OpaqueKind as _};
use model::{AgentId, RecordId, Stamp};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

pub(crate) const ALL_EDITIONS: ReferenceAnchor = ReferenceAnchor::list(Edition::LIST.unwrap());

pub(crate) type EditionCache = SignerCache<AuthorEditions>;

/// One author's most recent editions, in order of acceptance.
#[derive(Debug)]
pub(crate) struct AuthorEditions(Vec<KnownEdition>);

/// The store, cache and point in time used to look up editions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EditionView<'a> {
    pub(crate) reader: &'a StoreReader,
    pub(crate) cache: &'a EditionCache,
    pub(crate) standing: &'a AuthorStanding,
    pub(crate) as_of: Stamp,
}

/// Memoises edition look-ups for one page of answers, all as of the same time.
#[derive(Debug, Default)]
pub(crate) struct EditionLookup {
    are_there_any: Option<bool>,
    authors: BTreeMap<AgentId, Arc<AuthorEditions>>,
    judged: BTreeMap<RecordId, bool>,
}

impl EditionLookup {
    /// Whether any author has an edition. A new edition invalidates the reader's watches.
    pub(crate) fn are_there_any(&mut self, view: EditionView<'_>) -> Result<bool, ContextError> {
        if let Some(known) = self.are_there_any {
            return Ok(known);
        }
        let found = view.standing.lenses.version >= LensVersion::V6
            && (view.reader).is_referred_to(ALL_EDITIONS, ReferenceKind::Opaque)?;
        Ok(*self.are_there_any.insert(found))
    }

    /// Returns the records by which `author` confirms earlier claims (editions), and memoises them.
    pub(crate) fn of(
        &mut self,
        view: EditionView<'_>,
        author: AgentId,
    ) -> Result<Arc<AuthorEditions>, ContextError> {
        if let Some(known) = self.authors.get(&author) {
            return Ok(Arc::clone(known));
        }
        let editions = view.cache.get(view.reader, author, view.as_of)?;
        self.authors.insert(author, Arc::clone(&editions));
        Ok(editions)
    }

    /// Whether an edition is in force: its authors are not barred, and it is not retracted.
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

impl AuthorEditions {
    /// Returns the editions accepted at or before `as_of`.
    pub(crate) fn until(&self, as_of: Stamp) -> &[KnownEdition] {
        let accepted = self.0.partition_point(|it| it.received_at <= as_of);
        self.0.split_at(accepted).0
    }
}

impl ParsedList for AuthorEditions {
    const LIST: ReferenceAnchor = ALL_EDITIONS;
    const RECORDS_MAX: usize = EDITIONS_MAX;

    fn parse(records: &[StoredRecord]) -> Self {
        let mut all = Vec::from_iter(records.iter().filter_map(|record| {
            Some(KnownEdition {
                id: record.id(),
                received_at: record.stamp(),
                edition: record.view()?,
            })
        }));
        all.sort_by_key(|it| (it.received_at, it.id));
        Self(all)
    }
}
