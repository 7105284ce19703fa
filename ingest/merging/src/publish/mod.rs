//! Brings the database in line with the matched rows, and writes only what differs.

mod compat;
mod fingerprint;
mod history;
mod tie_rule;

pub use compat::JOURNAL_FOLDER;
pub(crate) use compat::was_run_unasked;
pub use history::MergeHistory;

use crate::aliases::{AliasWriter, NamePair, NameRelation, NameVerdicts, known, must_fit};
use crate::plan::file::PlanFile;
use crate::profile::cells::{HeldCell, HeldValue, SharedNames};
use crate::rows::identity::EarlierRows;
use crate::rows::other_names::FormerSubjects;
use crate::rows::source::SourceRows;
use crate::rows::{KnownRows, MatchedRows};
use api_types::answer::StatementList;
use common::failure::CommandFailure;
use common::failure::refuse_damaged;
use common::progress::SharedProgress;
use importer::report::ImportSummary;
use importer::units::UnitConverter;
use importer::{
    ErasedScope, IdentityChoice, ImportCommand, ImportContext, ImportOutput, MergeScope,
    PruneScope, RowSubjects, SourceImport,
};
use matching::CELLS_MAX;
use model::record::Subject;
use model::{AgentId, RecordId, Timestamp};
use signing::identities::identity_of;
use signing::key_folder::{KeyFolder, as_read};
use signing::no_curator;
use std::collections::BTreeSet;
use std::path::Path;
use stemedb_client::NodeClient;

/// The database into which a merge is published, and the keys that it signs with.
#[derive(Debug)]
pub struct MergeTarget<'a> {
    /// The node, and the curator who signs the aliases.
    pub writer: AliasWriter<'a>,
    /// The folder of signing keys.
    pub keys: &'a Path,
    /// The folder for the journals of this database.
    pub journal_folder: &'a Path,
    /// How to treat a source whose name another key already uses.
    pub identity: &'a IdentityChoice,
    /// The erased data that may be stored again.
    pub allow_erased: Option<ErasedScope>,
    /// Takes progress and notes.
    pub progress: SharedProgress,
    /// The time at which the command began.
    pub now: Timestamp,
}

impl MergeTarget<'_> {
    fn context(&self) -> ImportContext<'_> {
        ImportContext {
            client: self.writer.client,
            keys: self.keys,
            progress: &self.progress,
            now: self.now,
        }
    }
}

/// What a merge has stored.
#[derive(Debug)]
pub struct PublishedRows {
    /// The import of each file, in the order of the plan.
    pub imports: Vec<SourceImport>,
    /// Whether nothing was imported, since the database had it all.
    pub is_unchanged: bool,
    /// The erased subjects that the database had again before this run.
    allowed: BTreeSet<String>,
}

impl PublishedRows {
    /// Whether a subject was left out because an operator has erased it.
    pub fn is_erased(&self, subject: &str) -> bool {
        self.imports.iter().any(|it| it.erased.contains(subject))
    }

    /// Whether a subject is erased, and no earlier run was allowed to store it again.
    pub fn stays_erased(&self, subject: &str) -> bool {
        self.is_erased(subject) && !self.allowed.contains(subject)
    }

    /// Whether the database has taken every line.
    fn is_complete(&self) -> bool {
        self.imports
            .iter()
            .all(|it| it.summary.refused + it.summary.erased == 0)
    }

    /// The number of lines that were refused.
    pub fn refused(&self) -> u64 {
        self.imports.iter().map(|it| it.summary.refused).sum()
    }
}

impl MergeHistory<'_> {
    /// Reads the aliases and refusals in force.
    pub fn known_rows(&self) -> Result<KnownRows, CommandFailure> {
        let client = self.target.writer.client;
        let NameVerdicts { aliases, refusals } = NameVerdicts::read(client)?;
        let mut known = KnownRows {
            refused: refusals.into_iter().map(|it| it.pair).collect(),
            ..KnownRows::default()
        };
        for alias in aliases {
            if self.has_made(&alias) {
                known.own.entry(alias.pair).or_default().push(alias.id);
            } else {
                known.joined.insert(alias.pair);
            }
        }
        Ok(known)
    }

    /// Reads the rows that the last run stored, unless it had the same inputs, and left the `table`
    /// that the database now has. Give no table if people have joined or parted rows since.
    pub fn recall_rows(
        &self,
        plan: &PlanFile,
        known: &mut KnownRows,
        table: Option<&blake3::Hash>,
    ) -> Result<(), CommandFailure> {
        known.are_stored =
            table.is_some_and(|it| self.has_left(it)) && self.target.allow_erased.is_none();
        if known.are_stored {
            return Ok(());
        }
        let client = self.target.writer.client;
        known.earlier = earlier_rows(client, &self.prefix, None)?;
        for source in plan.refusing_sources() {
            let keys = KeyFolder::new(self.target.keys, true).all_by_agent();
            for (agent, _) in (keys.iter()).filter(|(_, it)| as_read(&it.name) == as_read(source)) {
                let rows = earlier_rows(client, &self.prefix, Some(identity_of(client, *agent)?))?;
                (known.unpruned.entry(source.to_owned()).or_default().0).extend(rows.0);
            }
        }
        Ok(())
    }

    /// Stores the rows, and then the aliases that join them. Readers are told that the merge is
    /// unfinished until [`Self::end_changes`]. `has_corrections` says that the caller will sign
    /// more.
    pub fn publish(
        &mut self,
        plan: &PlanFile,
        known: &KnownRows,
        matched: &MatchedRows,
        has_corrections: bool,
        output: &mut dyn ImportOutput,
    ) -> Result<PublishedRows, CommandFailure> {
        must_fit(known.joined.iter().chain(&matched.aliases))?;
        let has_same_aliases = matched.aliases.len() == known.own.len()
            && matched.aliases.iter().all(|it| known.own.contains_key(it));
        if has_corrections || !has_same_aliases || !self.has_same_inputs() {
            self.begin_changes()?;
        }
        let is_unchanged = known.are_stored && has_same_aliases;
        let imports = match is_unchanged {
            true => unchanged_imports(plan, matched, self.target.writer.client)?,
            false => self.import_all(plan, known, matched, output)?,
        };
        if self.is_stored() {
            tie_rule::sign(plan, &self.prefix, self.target)?;
        }
        let erased = imports.iter().flat_map(|it| &it.erased);
        let allowed = erased.filter(|it| known.earlier.0.contains_key(*it));
        let published = PublishedRows {
            allowed: allowed.cloned().collect(),
            imports,
            is_unchanged,
        };
        let may_be_named = |it: &String| !published.is_erased(it) && Subject::new(&**it).is_ok();
        let wanted = matched.aliases.iter();
        // An erasure takes a subject's aliases with it, so one that is stored has been allowed.
        let wanted = wanted.filter(|it| {
            known.own.contains_key(it) || (may_be_named(&it.from) && may_be_named(&it.to))
        });
        self.update_aliases(known, wanted.collect())
            .inspect_err(|_| {
                self.target.progress.warn(
                "the files are imported, but their rows are not matched again: the table in the \
                 database may be wrong until the merge is repeated",
            );
            })?;
        Ok(published)
    }

    /// Imports each file as the complete data of its source, and prunes the sources that were
    /// removed from the plan.
    fn import_all(
        &mut self,
        plan: &PlanFile,
        known: &KnownRows,
        matched: &MatchedRows,
        output: &mut dyn ImportOutput,
    ) -> Result<Vec<SourceImport>, CommandFailure> {
        let target = self.target;
        let files = plan
            .plan
            .files
            .iter()
            .zip(&plan.sources)
            .zip(&matched.files);
        let mut imports = Vec::new();
        for (((planned, tables), rows), place) in files.zip(0..) {
            let former = FormerSubjects::of(rows, &known.earlier);
            let command = ImportCommand {
                file: plan.resolve(&planned.place.path),
                timestamp: self.claim_time(place),
                prune: Some(PruneScope::All),
                allow_erased: target.allow_erased,
                identity: target.identity.clone(),
                table_name: Some(self.table_name()),
                merge: Some(MergeScope {
                    prefix: plan.plan.settings.prefix.clone(),
                    former_sources: self.former_sources(),
                    subjects: other_subjects(rows),
                    other_names: former.to_check(),
                    has_run_before: self.has_run_before(),
                    as_written: plan.predicates_in_one_unit(),
                }),
                table: planned
                    .place
                    .options(Some(planned.mapping.clone()), &plan.plan.settings),
                ..ImportCommand::default()
            };
            let mut import = tables.import(&command, target.context(), output)?;
            import.erased.extend(former.renamed_from(&import.erased));
            // An import with refused lines prunes nothing, so the next one must try again.
            if import.summary.refused == 0 {
                self.note_pruned();
            }
            imports.push(import);
        }
        Ok(imports)
    }

    fn update_aliases(
        &mut self,
        known: &KnownRows,
        wanted: BTreeSet<&NamePair>,
    ) -> Result<(), CommandFailure> {
        let writer = &self.target.writer;
        let new = wanted.iter().copied();
        let new = Vec::from_iter(new.filter(|it| !known.own.contains_key(it)));
        let ended = known.own.iter().filter(|(pair, _)| !wanted.contains(pair));
        self.note_aliases(&new)?;
        end_aliases(writer, &ended.flat_map(|(_, ids)| ids).collect())?;
        writer.state(NameRelation::Same, &new)?;
        self.note_all_aliases(&wanted);
        Ok(())
    }
}

/// The counts that the imports would have, if the database has all their claims.
fn unchanged_imports(
    plan: &PlanFile,
    matched: &MatchedRows,
    client: &NodeClient,
) -> Result<Vec<SourceImport>, CommandFailure> {
    let mut converter = UnitConverter::new(client).keeping(plan.predicates_in_one_unit());
    let mut imports = Vec::new();
    for (tally, claims) in plan.tallies().zip(&matched.claim_counts) {
        let mut converted = 0;
        for ([predicate, unit], count) in &tally.numbers {
            converted += count * u64::from(converter.converts(predicate, unit.trim())?);
        }
        imports.push(SourceImport {
            summary: ImportSummary {
                existing: *claims,
                ..ImportSummary::default()
            },
            cells: tally.cells.clone(),
            converted,
            erased: BTreeSet::new(),
        });
    }
    Ok(imports)
}

/// The subjects of the rows that are not stored under the one that the plan's template gives them,
/// for each table of a source.
fn other_subjects(rows: &SourceRows) -> Vec<RowSubjects> {
    let mut tables = Vec::new();
    for row in &rows.inputs {
        let thing = row.thing.as_ref().ok().and_then(|it| rows.things.get(*it));
        tables.resize_with(tables.len().max(row.table + 1), RowSubjects::new);
        if let Some((thing, table)) = thing.zip(tables.get_mut(row.table))
            && thing.stored_under() != std::slice::from_ref(&thing.written_key)
        {
            table.insert(row.number, thing.stored_under().to_vec());
        }
    }
    tables
}

/// Reads the cells that sources state under a prefix, or only those of one `source`.
fn earlier_rows(
    client: &NodeClient,
    prefix: &Subject,
    source: Option<AgentId>,
) -> Result<EarlierRows, CommandFailure> {
    let mut rows = EarlierRows::default();
    let mut names = SharedNames::default();
    let mut count = 0;
    let mut parameters = vec![
        ("values", "true".to_owned()),
        ("prefix", prefix.to_string()),
    ];
    parameters.extend(source.map(|it| ("agent", it.to_string())));
    for page in client.statements(&parameters) {
        let StatementList { result, meta } = page?;
        refuse_damaged(&meta.gaps)?;
        for statement in result.statements {
            let stated = statement.cells.iter().filter(|cell| !cell.decision);
            let cells = Vec::from_iter(stated.filter_map(|cell| {
                Some(HeldCell {
                    predicate: names.of(&cell.predicate),
                    period: [cell.valid_from, cell.valid_to],
                    value: HeldValue::of(&serde_json::to_value(cell.value.as_ref()?).ok()?)?,
                    unit: names.of(&cell.unit),
                })
            }));
            count += cells.len();
            if !cells.is_empty() {
                rows.0.entry(statement.subject).or_default().extend(cells);
            }
        }
        if count > CELLS_MAX {
            return Err(CommandFailure::Refused(format!(
                "the database has more than {CELLS_MAX} values under {prefix}, which is more than \
                 can be matched: merge under another --prefix"
            )));
        }
    }
    Ok(rows)
}

/// Retracts aliases, and fails if that had no effect, since their rows would stay joined.
fn end_aliases(writer: &AliasWriter<'_>, ids: &BTreeSet<&String>) -> Result<(), CommandFailure> {
    if ids.is_empty() {
        return Ok(());
    }
    let targets = ids.iter().filter_map(|id| RecordId::from_hex(id));
    writer.retract(&Vec::from_iter(targets))?;
    let left = known(writer.client, NameRelation::Same)?;
    match left.iter().any(|it| ids.contains(&it.id)) {
        true => Err(no_curator("no alias is retracted", &writer.key)),
        false => Ok(()),
    }
}
