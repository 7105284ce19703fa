//! Derives the history of a merge from this node's copy of the global partition.

use crate::read::view::ReadView;
use api::database::{MergeQuestion, ReadError, StoredMerge, TablePlan};
use api_types::access::SubjectScope;
use model::editions::ContentDigest;
use model::lens::AuthorStanding;
use model::record::{
    Brief, MergeAliases, MergeRun, OpaqueTopic, Subject, TableEdition, merge_table,
};
use model::{AgentId, RecordId, Stamp};
use resolve::curation::GlobalView;
use resolve::curation::aliases::set::AliasSet;
use resolve::curation::curated::{said_by, upheld, whole};
use resolve::curation::editions::ALL_TABLE_EDITIONS;
use resolve::curation::tables::tables_of;
use resolve::error::ContextError;
use std::collections::{BTreeMap, BTreeSet};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// Returns the state of the merge under a prefix. Reads all table editions, and all records of that
/// merge.
pub(crate) async fn stored_merge(
    view: &ReadView,
    question: MergeQuestion,
) -> Result<StoredMerge, ReadError> {
    let standing = view.standing(Stamp::MAX).await?;
    let aliases = view.aliases_within(&SubjectScope::Every, Stamp::MAX);
    let aliases = aliases.await?.set;
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        let heads = latest_editions(view, &merge_table(&question.prefix))?;
        let editions = digest(&heads);
        // The edition that prunes a former source has no predicates.
        let with_rows = heads.iter().filter(|it| !it.1.lists.predicates.is_empty());
        let keys = |source: &AgentId| standing.identities.keys(*source).collect();
        let records = MergeRecords::read(reader, &standing, &question.prefix)?;
        let starts = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        Ok(StoredMerge {
            last_start: starts
                .latest_merge_starts(|it| *it == question.prefix)?
                .pop(),
            sources: with_rows.map(|(source, _)| keys(source)).collect(),
            editions,
            last_run: records.last_run(editions)?,
            aliases: records.aliases(&aliases, &question)?,
        })
    });
    read.await
}

/// Counts the merges that were changing rows of a table at `as_of`.
pub(crate) async fn unfinished_merges(
    view: &ReadView,
    plan: &TablePlan,
    as_of: Stamp,
) -> Result<u64, ReadError> {
    let standing = view.rulings(as_of);
    if standing.all_curators().next().is_none() {
        return Ok(0);
    }
    let selection = plan.terms.selection.clone();
    // A merge's prefix ends in a slash. Any other could reach beyond the subjects of its curator.
    let is_read = move |merged: &Subject| {
        merged.as_str().ends_with('/') && selection.meets_table(&[merged.clone()].into())
    };
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of,
        };
        let starts = view.latest_merge_starts(is_read)?;
        Ok(starts.iter().filter(|it| it.is_unfinished).count() as u64)
    });
    read.await
}

/// The latest standing edition of a table, for each source that has one.
fn latest_editions(
    view: GlobalView<'_>,
    table: &Brief,
) -> Result<BTreeMap<AgentId, TableEdition>, ContextError> {
    let mut sources = BTreeSet::new();
    let mut take = |record: StoredRecord| {
        if (record.view::<TableEdition>()).is_some_and(|edition| edition.table == *table) {
            let signers = record.agents().into_iter();
            sources.extend(signers.map(|key| view.standing.identities.identity(key)));
        }
    };
    let (relation, from) = (ReferenceKind::Opaque, LogPosition::START);
    let visited =
        (view.reader).visit_referring(ALL_TABLE_EDITIONS, relation, from, Stamp::MAX, &mut take)?;
    if let Some(position) = visited.damaged.first() {
        return Err(ContextError::Damaged(position.to_string()));
    }
    let mut latest = BTreeMap::new();
    for source in sources {
        let tables = tables_of(view, source)?;
        let mut heads = tables.into_iter().map(|it| it.head);
        let head = heads.find(|it| it.table == *table && reaches(it, table.as_str()));
        latest.extend(head.map(|it| (source, it)));
    }
    Ok(latest)
}

/// Whether an edition covers any subject under `prefix`. Anybody may name a table after a merge.
fn reaches(edition: &TableEdition, prefix: &str) -> bool {
    edition.covers(prefix) || (edition.prefixes.iter()).any(|it| it.as_str().starts_with(prefix))
}

fn digest(editions: &BTreeMap<AgentId, TableEdition>) -> ContentDigest {
    let of_import = |edition: &TableEdition| edition.import.0.first_chunk().copied();
    let imports = editions.values().filter_map(of_import).map(ContentDigest);
    ContentDigest::of_set(&mut Vec::from_iter(imports))
}

/// The records that present and former curators have signed about the prefix of a merge.
struct MergeRecords<'a> {
    reader: &'a StoreReader,
    standing: &'a AuthorStanding,
    prefix: &'a Subject,
    records: Vec<StoredRecord>,
}

impl<'a> MergeRecords<'a> {
    fn read(
        reader: &'a StoreReader,
        standing: &'a AuthorStanding,
        prefix: &'a Subject,
    ) -> Result<Self, ReadError> {
        let topic = ReferenceAnchor::topic(&OpaqueTopic {
            subject: Some(prefix.clone()),
            predicate: None,
        });
        let records = whole(said_by(
            (reader, standing),
            (topic, ReferenceKind::Opaque),
            standing.all_curators(),
            (Stamp::ZERO, Stamp::MAX),
            usize::MAX,
        ))?;
        Ok(Self {
            reader,
            standing,
            prefix,
            records,
        })
    }

    /// The newest run that left these editions.
    fn last_run(&self, editions: ContentDigest) -> Result<Option<MergeRun>, ReadError> {
        let runs = self.in_force(|record| {
            let run = record.view::<MergeRun>();
            run.is_some_and(|run| run.editions == editions)
                && self.is_curated(record, &[self.prefix.as_str()])
        })?;
        let runs = (runs.iter()).filter_map(|it| Some((it.view::<MergeRun>()?, it.id())));
        let newest = runs.max_by_key(|(run, id)| (run.timestamp, *id));
        Ok(newest.map(|(run, _)| run))
    }

    /// One page of the aliases `in_force` that the merge made.
    fn aliases(
        &self,
        in_force: &AliasSet,
        question: &MergeQuestion,
    ) -> Result<Vec<RecordId>, ReadError> {
        let mut made = BTreeSet::new();
        for record in self.in_force(|record| record.view::<MergeAliases>().is_some())? {
            // As for the alias itself, a curator of its two subjects suffices.
            let has_prefix = self.is_curated(&record, &[self.prefix.as_str()]);
            let counts = |id: &RecordId| match in_force.subjects_of(id) {
                Some(names) => {
                    let is_below = |name: &&str| name.starts_with(self.prefix.as_str());
                    names.iter().all(is_below) && (has_prefix || self.is_curated(&record, &names))
                }
                None => false,
            };
            let list = record.view::<MergeAliases>().into_iter();
            let ids = list.flat_map(|list| list.aliases);
            made.extend(ids.filter(|id| Some(*id) > question.after && counts(id)));
        }
        Ok(made.into_iter().take(question.limit).collect())
    }

    /// The wanted records that are not retracted.
    fn in_force(
        &self,
        is_wanted: impl Fn(&StoredRecord) -> bool,
    ) -> Result<Vec<StoredRecord>, ReadError> {
        let wanted = self.records.iter().filter(|it| is_wanted(it)).cloned();
        let standing = self.standing.on(&[self.prefix.as_str()]);
        upheld(self.reader, wanted.collect(), &standing, Stamp::MAX)
    }

    /// Whether a curator of these subjects signed the record while in office.
    fn is_curated(&self, record: &StoredRecord, subjects: &[&str]) -> bool {
        let standing = self.standing.on(subjects);
        standing.has_curator::<AgentId>(&record.agents(), record.stamp())
    }
}
