//! What `stemedb merge` needs of an import: a look at a file's claims before any is signed, and a
//! file that replaces all that its source said.

use crate::input::ImportInput;
use crate::places::ImportFiles;
use crate::table::{TableOptions, unfit};
use crate::units::is_unit;
use intake::{
    ClaimedColumn, ColumnType, MappedClaim, Mapping, RowMapper, RowNaming, Table, TableError,
};
use std::path::Path;
use std::sync::Arc;
use terminal::failure::CommandFailure;

/// The merge that an import is a part of. Such an import prints only what needs attention.
#[derive(Clone, Debug)]
pub struct MergeScope {
    /// `--prune` reaches all subjects with this prefix, whichever the file has.
    pub prefix: String,
    /// The sources that have left the merge. All their claims there are pruned.
    pub former_sources: Vec<String>,
}

/// A table with its mapping. It takes neither a node nor keys.
#[derive(Debug)]
pub struct TableDraft {
    /// The given one, or else a guess.
    pub mapping: Mapping,
    /// The predicates that it names.
    pub columns: Vec<ClaimedColumn>,
    /// The columns that it keeps only in the `meta` of claims.
    pub note_columns: Vec<String>,
    /// Whether the file names its columns.
    pub has_header: bool,
}

impl TableDraft {
    /// Reads a file, or the first of a folder or an archive, and passes on its claims for as long
    /// as `take` returns true. Rows that cannot be read are left for the import to name.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if there is no table, or the mapping does not fit it.
    pub fn read(
        path: &Path,
        options: &TableOptions,
        naming: RowNaming<'_>,
        take: impl FnMut(MappedClaim) -> bool,
    ) -> Result<Self, CommandFailure> {
        let found = ImportFiles::of(path, &Arc::default())?;
        let table = first_table(&found, options)?.ok_or_else(|| {
            CommandFailure::Refused(format!(
                "{} is no file with a table: `stemedb import` reads streams, claims and graphs",
                path.display()
            ))
        })?;
        let unfit = |fault| {
            let mut failure = unfit(fault, &table, path);
            if let (CommandFailure::Refused(why), Some(_)) = (&mut failure, &options.planned) {
                why.push_str("\nIf it is gone or has another name, change its line in the plan.");
            }
            failure
        };
        let mut mapping = match options.planned.clone() {
            Some(mapping) => mapping,
            None => Mapping::guess_for_merge(&table, naming).map_err(unfit)?,
        };
        mapping.respell(&table.columns);
        let columns = mapping.claimed_columns(&table).map_err(unfit)?;
        let followed = mapping.clone().without_empty_separators();
        let mut mapper = RowMapper::new(&followed, &table, is_unit).map_err(unfit)?;
        for proposal in mapper
            .text_proposals()
            .iter()
            .filter(|it| it.reason.is_evident())
        {
            mapper.decide(&proposal.predicate, ColumnType::Text);
        }
        let note_columns = mapping.note_columns(&table);
        let has_header = table.has_header;
        let rows = table.rows().map_while(Result::ok);
        rows.flat_map(|row| mapper.claims(&row).unwrap_or_default())
            .all(take);
        Ok(Self {
            mapping,
            columns,
            note_columns,
            has_header,
        })
    }
}

fn first_table(
    found: &ImportFiles,
    options: &TableOptions,
) -> Result<Option<Table>, CommandFailure> {
    let Some(file) = found.files.first().filter(|_| found.stream.is_none()) else {
        return Ok(None);
    };
    let name = file.name.display();
    let refused = |error: TableError| CommandFailure::Refused(format!("{name}: {error}"));
    let mut input = ImportInput::open(&file.path)?;
    let is_table = input.is_table(true);
    if !is_table.map_err(|error| CommandFailure::of(format!("cannot read {name}"), &error))? {
        return Ok(None);
    }
    let layout = options.layout(&file.name, options.planned.as_ref());
    let (table, _) = input.into_table(&layout).map_err(refused)?;
    let (table, _) = table.read_ahead(u64::MAX).map_err(refused)?;
    Ok(Some(table).filter(|it| !it.has_claims()))
}
