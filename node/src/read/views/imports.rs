//! Lists the history of imports, and tells an importer where a source's tables stand.

use crate::read::view::ReadView;
use ::cluster::control::LIFELONG_SINCE;
use api::database::{ImportPlace, ImportsPlan, NextImportPlan, ReadError};
use api_types::access::SubjectScope;
use api_types::answer::{
    ImportList, ImportShare, LatestImport, ListedImport, MigratedShare, NextImport, TableHead,
};
use model::editions::EditionId;
use model::erasure::{ErasureNote, ErasureNotes, ErasureRule, KeyStart};
use model::identities::KeyState;
use model::lens::LensFeature;
use model::record::{KeptCells, Subject};
use model::{AgentId, RecordId, Stamp};
use resolve::curation::GlobalView;
use resolve::curation::editions::EditionLookup;
use resolve::curation::imports::{EndingKind, ImportRegister, KnownShare};
use resolve::curation::tables::{SourceTable, erased_files_of, tables_of};
use resolve::error::ContextError;
use std::collections::BTreeSet;
use std::ops::Bound;

/// A page ends with the import that brings it to this many shares.
const SHARES_A_PAGE: usize = 5_000;

/// Lists one page of imports, the latest first.
pub(crate) async fn list_imports(
    view: &ReadView,
    plan: ImportsPlan,
) -> Result<ImportList, ReadError> {
    let standing = view.standing(Stamp::MAX).await?;
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        let page = |register: &ImportRegister| {
            let within = &plan.within;
            VisibleImports {
                register,
                view,
                within,
            }
            .page(&plan)
        };
        Ok(caches.imports.read(reader, page)?)
    });
    read.await
}

/// Finds a name for a new import, and the latest import and the tables of its source.
pub(crate) async fn next_import(
    view: &ReadView,
    plan: NextImportPlan,
) -> Result<NextImport, ReadError> {
    let standing = view.standing(Stamp::MAX).await?;
    let takes_editions = standing.has(LensFeature::TableEditions)
        && view.control.active_version() >= Some(LIFELONG_SINCE);
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        let within = &plan.within;
        let mut next = caches.imports.read(reader, |register| {
            let imports = VisibleImports {
                register,
                view,
                within,
            };
            let latest = plan.agent.map(|agent| imports.latest_of(agent));
            Ok(NextImport {
                takes_editions,
                name: register.next_name(&plan.stem, |id, it| imports.is_visible(id, it, false)),
                latest: latest.transpose()?.flatten(),
                // A key with prefixes must not learn of erasures outside them.
                may_have_erased_values: within.prefixes().is_some()
                    || reader.erasure_notes(ErasureNotes::has_hashes),
                ..NextImport::default()
            })
        })?;
        if let Some(agent) = plan.agent {
            let identity = standing.identities.identity(agent);
            let mut tables = tables_of(view, identity)?;
            tables.retain(|it| within.contains_table(&it.head.prefixes));
            next.has_more_tables = tables.len() > NextImport::TABLES_MAX;
            tables.truncate(NextImport::TABLES_MAX);
            next.tables = caches.imports.read(reader, |register| {
                Ok(tables.iter().map(|it| table_head(it, register)).collect())
            })?;
            next.erased = erased_files_of(view, identity, |it| within.contains_table(it))?;
        }
        Ok(next)
    });
    read.await
}

fn table_head(table: &SourceTable, register: &ImportRegister) -> TableHead {
    let edition = &table.head;
    let share = register.shares.get(&edition.import);
    let predicates = (edition.lists.predicates.iter()).take(TableHead::PREDICATES_MAX);
    TableHead {
        table: edition.table.as_str().to_owned(),
        edition: edition.id().to_string(),
        import: edition.import.to_string(),
        prefixes: edition.prefixes.iter().map(Subject::to_string).collect(),
        widest_prefix: table.widest.clone(),
        file: share.map_or("", |it| it.import.file.as_str()).to_owned(),
        predicates: predicates.map(ToString::to_string).collect(),
        contents: edition.contents.to_string(),
        only_adds: edition.keeping == KeptCells::Added,
    }
}

/// The register, as one request may see it.
struct VisibleImports<'a> {
    register: &'a ImportRegister,
    view: GlobalView<'a>,
    within: &'a SubjectScope,
}

impl VisibleImports<'_> {
    fn page(&self, plan: &ImportsPlan) -> Result<ImportList, ContextError> {
        let mut page = ImportList::default();
        let named = plan.id.map(|id| self.register.shares.get(&id));
        let only = named.map(|share| share.map(KnownShare::place));
        let range = match (&only, &plan.after) {
            (Some(None), _) | (Some(_), Some(_)) => return Ok(page),
            (Some(Some(place)), None) => (Bound::Included(place), Bound::Included(place)),
            (None, after) => {
                let end = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
                (Bound::Unbounded, end)
            }
        };
        let mut last: Option<&ImportPlace> = None;
        let mut shown = 0;
        for (place, ids) in self.register.imports.range::<ImportPlace, _>(range).rev() {
            if plan.name.as_ref().is_some_and(|name| *name != place.name) {
                continue;
            }
            let shares = (ids.iter()).filter_map(|id| Some((*id, self.register.shares.get(id)?)));
            let mut shares = Vec::from_iter(shares.filter(|(id, it)| self.selects(plan, *id, it)));
            // Imports of different files get one name and time if they begin at once.
            shares.retain(|(_, it)| named.flatten().is_none_or(|named| named.has_file_of(it)));
            shares.sort_by_key(|(_, it)| it.import.file.as_str());
            if shares.is_empty() {
                continue;
            }
            if page.imports.len() >= plan.limit || shown >= SHARES_A_PAGE {
                page.cursor = last.map(ImportPlace::to_string);
                break;
            }
            shown += shares.len();
            last = Some(place);
            for shares in shares.chunk_by(|(_, one), (_, next)| one.has_file_of(next)) {
                page.imports.push(self.listed(place, shares)?);
            }
        }
        Ok(page)
    }

    fn listed(
        &self,
        place: &ImportPlace,
        shares: &[(RecordId, &KnownShare)],
    ) -> Result<ListedImport, ContextError> {
        let sources = shares.iter().map(|(id, share)| self.shown(*id, share));
        let sources = sources.collect::<Result<Vec<_>, _>>()?;
        let file = shares.first().map(|(_, it)| it.import.file.to_string());
        Ok(ListedImport {
            name: place.name.clone(),
            timestamp: place.timestamp.ms(),
            file: file.unwrap_or_default(),
            signed: (sources.iter()).fold(0, |sum: u64, it| sum.saturating_add(it.signed)),
            is_finished: sources.iter().all(|it| it.is_finished),
            is_undone: sources.iter().all(|it| it.undone_by.is_some()),
            sources,
        })
    }

    fn latest_of(&self, agent: AgentId) -> Result<Option<LatestImport>, ContextError> {
        let keys = self.view.standing.identities.keys(agent);
        let latest = keys.filter_map(|key| self.register.latest.get(&key));
        let latest = latest.filter_map(|(_, id)| Some((*id, self.register.shares.get(id)?)));
        // A revoked or blocked key must not use up the source's sequence numbers.
        let admission = &self.view.standing.admission;
        let latest = latest
            .filter(|(_, it)| {
                admission
                    .bar::<AgentId>(&[it.agent], it.received_at)
                    .is_none()
            })
            .max_by_key(|(id, it)| (it.import.sequence, *id));
        let Some((id, share)) = latest else {
            return Ok(None);
        };
        let shown = self.shown(id, share)?;
        let mut latest = LatestImport {
            sequence: share.import.sequence,
            timestamp: share.import.timestamp.ms(),
            is_finished: shown.is_finished,
            is_undone: shown.undone_by.is_some(),
            ..LatestImport::default()
        };
        if self.is_visible(id, share, true) {
            latest.id = shown.id;
            latest.name = share.import.name.as_str().to_owned();
            latest.input = share.import.input.map(|it| it.to_string());
        }
        Ok(Some(latest))
    }

    fn selects(&self, plan: &ImportsPlan, id: RecordId, share: &KnownShare) -> bool {
        let identities = &self.view.standing.identities;
        let is_source = |agent| identities.identity(agent) == identities.identity(share.agent);
        plan.agent.is_none_or(is_source)
            && (!plan.only_migrated || self.is_migrated(id, share))
            && self.is_visible(id, share, plan.agent.is_some() || plan.id == Some(id))
    }

    fn is_migrated(&self, id: RecordId, share: &KnownShare) -> bool {
        let first = self.register.endings(id, share.agent).first();
        first.is_some_and(|it| matches!(it.kind, EndingKind::List { .. }))
    }

    /// An unfinished import has no prefixes, so it is judged by the other tables of its key. If
    /// there are none, only a request that names the source sees it.
    fn is_visible(&self, id: RecordId, share: &KnownShare, is_named: bool) -> bool {
        if let Some(ending) = self.register.endings(id, share.agent).first() {
            return self.within.contains_table(&ending.prefixes);
        }
        match self.register.tables.get(&share.agent) {
            Some(tables) => tables.iter().all(|it| self.within.contains_table(it)),
            None => is_named || *self.within == SubjectScope::Every,
        }
    }

    fn shown(&self, id: RecordId, share: &KnownShare) -> Result<ImportShare, ContextError> {
        let endings = self.register.endings(id, share.agent);
        let everywhere = BTreeSet::new();
        let prefixes = endings.first().map_or(&everywhere, |it| &it.prefixes);
        let identities = &self.view.standing.identities;
        let source = identities.identity(share.agent);
        let undone_by = EditionLookup::table_undone_by(self.view, source, id, prefixes)?;
        let keys =
            (identities.keys(source)).filter(|it| identities.state(*it) != KeyState::Revoked);
        let mut shown = ImportShare {
            id: id.to_string(),
            agent: share.agent.to_string(),
            keys: keys.map(|key| key.to_string()).collect(),
            prefixes: prefixes.iter().map(Subject::to_string).collect(),
            is_finished: endings
                .first()
                .is_some_and(|it| it.parts == endings.len() as u64),
            undone_by: undone_by.map(|it| it.to_string()),
            ..ImportShare::default()
        };
        for ending in endings {
            match &ending.kind {
                EndingKind::Edition {
                    table,
                    follows,
                    signed,
                } => {
                    shown.edition_record = Some(ending.id);
                    shown.table = Some(table.clone());
                    shown.follows = follows.map(|it| it.to_string());
                    shown.signed = *signed;
                }
                EndingKind::List {
                    records,
                    has_editions,
                } => {
                    let migrated = shown.migrated.get_or_insert_with(MigratedShare::default);
                    migrated.lists.push(ending.id.to_string());
                    migrated.has_editions |= has_editions;
                    shown.signed += records;
                }
            }
        }
        if shown.migrated.is_none() {
            let edition = EditionId::of(id, share.import.sequence);
            let signer = KeyStart::of(share.agent);
            let rule = ErasureNote::Rule(ErasureRule::Import { signer, edition });
            shown.is_erased = (self.view.reader).erasure_notes(|notes| notes.all().contains(&rule));
            shown.edition = Some(edition.to_string());
        }
        Ok(shown)
    }
}
