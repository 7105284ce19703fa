//! The responses of `GET /v1/imports` and `GET /v1/imports/next`.

use model::RecordId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The facts that an importer needs to begin a source's next import.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextImport {
    /// Whether the cluster stores and applies table editions: format version 4 and lens version 7
    /// are in force.
    pub takes_editions: bool,
    /// The stem with a number that no stored import with this stem has reached, like `towns-3`.
    pub name: String,
    /// The source's import with the highest sequence; null if it has none.
    pub latest: Option<LatestImport>,
    /// The latest standing edition of each of the source's tables, the latest first.
    pub tables: Vec<TableHead>,
    /// The files that may have the values of an erased import.
    #[serde(default, skip_serializing_if = "ErasedFiles::is_empty")]
    pub erased: ErasedFiles,
    /// False if the cluster has erased no imported value, so that no cell needs a check.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_have_erased_values: bool,
    /// Whether the source has more tables than `tables` may list.
    pub has_more_tables: bool,
}

impl NextImport {
    /// Maximum length of `tables`.
    pub const TABLES_MAX: usize = 1_000;
}

/// The files of a source that may have the values of an erased import.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErasedFiles {
    /// The tables that have had no edition since one of their imports was erased. After a restore
    /// to an earlier time, the name is `erased-` and a hash of the table's name.
    pub tables: Vec<String>,
    /// The `contents` of the erased editions, or after such a restore their first 16 digits.
    pub contents: Vec<String>,
}

impl ErasedFiles {
    /// Whether the table `name` is among `tables`, under that name or its hash.
    pub fn has_table(&self, name: &str) -> bool {
        let hash = model::record::TableEdition::table_hash;
        self.tables.iter().any(|it| hash(it) == hash(name))
    }

    fn is_empty(&self) -> bool {
        self.tables.is_empty() && self.contents.is_empty()
    }
}

/// A source's latest import. If the key may not see it, `id` and `name` are empty and `input` is
/// null.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LatestImport {
    /// The id of the `import` record.
    pub id: String,
    /// The import's place among those of its source. The next import needs a greater one.
    pub sequence: u64,
    /// The name of the import.
    pub name: String,
    /// When the import began, in milliseconds since the Unix epoch.
    pub timestamp: u64,
    /// The digest by which an interrupted import recognises itself.
    pub input: Option<String>,
    /// Whether all parts of the import's edition are stored.
    pub is_finished: bool,
    /// Whether the import is retracted.
    pub is_undone: bool,
}

/// The latest standing edition of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TableHead {
    /// The name of the table.
    pub table: String,
    /// The id of the edition, like `1798761600000.3fa9c2d1`.
    pub edition: String,
    /// The id of the edition's `import` record.
    pub import: String,
    /// The prefixes of the table's subjects; empty for all subjects.
    pub prefixes: Vec<String>,
    /// The widest prefix that an edition of the table has had above `prefixes`; empty for all
    /// subjects.
    pub widest_prefix: String,
    /// The imported file, as the user named it; empty if the `import` record is not stored.
    pub file: String,
    /// The first 100 of the table's predicates, in byte order.
    pub predicates: Vec<String>,
    /// The digest of the edition's claims.
    pub contents: String,
    /// True if the edition added its claims to earlier ones, and replaced none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_adds: bool,
}

impl TableHead {
    /// Maximum length of `predicates`.
    pub const PREDICATES_MAX: usize = 100;

    /// The hash by which `GET /v1/statements` names a table.
    pub fn name_hash(table: &str) -> blake3::Hash {
        blake3::hash(table.as_bytes())
    }
}

/// One page of the history of imports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImportList {
    /// The imports, the latest first.
    pub imports: Vec<ListedImport>,
    /// The value of `cursor` for the next page; null on the last page.
    pub cursor: Option<String>,
}

/// An import of one file, which may have had several sources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedImport {
    /// The name of the import, like `towns-3`. Concurrent imports may have the same name.
    pub name: String,
    /// When the import began, in milliseconds since the Unix epoch.
    pub timestamp: u64,
    /// The imported file, as the user named it.
    pub file: String,
    /// The sum of `signed` over the sources.
    pub signed: u64,
    /// Whether the import is finished for all its sources.
    pub is_finished: bool,
    /// Whether the import is undone for all its sources.
    pub is_undone: bool,
    /// The share of each source; with the parameter `agent`, only that source's.
    pub sources: Vec<ImportShare>,
}

/// One source's share of an import.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImportShare {
    /// The id of the `import` record. Retracting that record undoes the share.
    pub id: String,
    /// The key that signed the share.
    pub agent: String,
    /// The keys of the source that are not revoked. Each of them may undo the share.
    pub keys: Vec<String>,
    /// The id of the edition; null if the share is migrated.
    pub edition: Option<String>,
    /// The id of a `table_edition` record of the share. Only the node uses it.
    #[serde(skip)]
    pub edition_record: Option<RecordId>,
    /// The name of the table; null if the share is unfinished or migrated.
    pub table: Option<String>,
    /// The id of the edition that this one follows; null for a table's first edition.
    pub follows: Option<String>,
    /// The prefixes of the share's subjects; empty for all subjects, or if it is unfinished.
    pub prefixes: Vec<String>,
    /// Number of claims that the share signed, or of its records if it is migrated; 0 if it is
    /// unfinished.
    pub signed: u64,
    /// Whether the records that complete the share are all stored.
    pub is_finished: bool,
    /// The id of the retraction that undoes the share; null if it stands.
    pub undone_by: Option<String>,
    /// Whether an operator has erased the share's claims.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_erased: bool,
    /// Null, unless the share was imported before format version 4.
    pub migrated: Option<MigratedShare>,
}

/// The details of a share that was imported before format version 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MigratedShare {
    /// The ids of the `imported_records` records that list the share's records.
    pub lists: Vec<String>,
    /// Whether the share has `edition` records, which say which earlier claims it relies on.
    pub has_editions: bool,
}
