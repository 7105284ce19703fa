//! The plan of a merge: a TOML file of its choices, which the user can edit. No I/O.
//!
//! The text is edited in place, so the user's comments and edits are preserved.

mod agreement;
mod columns;
mod drafting;
pub(crate) mod file;
mod foreign_keys;
mod formats;
#[cfg(test)]
mod guess_tests;
mod look_ups;
pub(crate) mod rivals;

use crate::SCORE_STACKING;
use dates::DateOrder;
use importer::{HeaderLine, TableOptions};
use intake::{ColumnRule, LegacyEncoding, Mapping};
use model::editions::ContentDigest;
use serde::{Deserialize, Serialize};
use signing::key_folder::as_read;
use std::collections::BTreeSet;
use toml::{Table, Value};
use toml_edit::{DocumentMut, Item};

/// A parsed merge plan. Its paths are relative to the plan file.
#[derive(Debug)]
pub struct MergePlan {
    /// The settings that apply to all files.
    pub settings: MergeSettings,
    /// The files, the most trusted first.
    pub files: Vec<PlannedFile>,
}

/// The top-level settings of a merge plan.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MergeSettings {
    pub(crate) out: String,
    /// The prefix of all subjects.
    pub prefix: String,
    pub(crate) accept_above: f64,
    /// Whether duplicates within a file are joined.
    #[serde(default)]
    pub within_sources: bool,
    /// Whether a shared key matches in any spelling of its value. Older plans compare its text.
    #[serde(default)]
    pub(crate) keys_by_value: bool,
    /// Whether a time is one key in any zone, and case matters if a file shows that. Older plans
    /// compare times as texts, and ignore case.
    #[serde(default)]
    pub(crate) keys_by_time_and_case: bool,
    /// Whether one row may be matched with many rows of another file. Older plans match one to one.
    #[serde(default)]
    pub(crate) look_ups: bool,
    /// Whether a row that others look up is stored once. Older plans copy it into those rows.
    #[serde(default)]
    pub(crate) look_ups_by_reference: bool,
    /// Whether numbers stay as they are if all files give them one unit. Older plans multiply those
    /// with a unit like `1000 kg`.
    #[serde(default)]
    pub(crate) scales_as_written: bool,
    /// Whether booleans, dates and phone numbers get one format in all files. Older plans keep them
    /// as they are written.
    #[serde(default)]
    pub(crate) formats_by_value: bool,
    /// The predicates with which the table begins.
    #[serde(default)]
    pub first_columns: Vec<String>,
    /// The raw `[[file]]` tables. Parsing moves them into `MergePlan::files`.
    #[serde(default, rename = "file")]
    blocks: Vec<Table>,
}

/// One input file of a plan, with its mapping to claims.
#[derive(Clone, Debug)]
pub struct PlannedFile {
    /// Where the file is, and how its table is laid out.
    pub place: TablePlace,
    /// How its rows become claims.
    pub mapping: Mapping,
}

/// What becomes of the rows of a file that have the same key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum RepeatedKeys {
    /// The rows get subjects of their own, unless they are about different predicates or periods.
    Apart,
    /// The rows become one, whose cells list their values.
    Lists,
}

/// The location and layout of an input table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TablePlace {
    /// A path relative to the plan, or a URL.
    pub path: String,
    pub(crate) sheet: Option<String>,
    /// The line with the names of the columns; 0 if there is none.
    pub(crate) header: Option<u64>,
    pub(crate) separator: Option<char>,
    /// `None` in older plans, which make lists.
    pub(crate) repeated_keys: Option<RepeatedKeys>,
    /// The predicates by which the rows of other files refer to those of this one, separated by
    /// commas.
    pub(crate) looked_up_by: Option<String>,
    /// The order of day and month in the keys of the last edition that showed one.
    pub(crate) key_date_order: Option<DateOrder>,
    /// The encoding of the file, unless that is Unicode.
    pub(crate) encoding: Option<LegacyEncoding>,
    /// Whether each row's number is added to its subject, since no column identifies the rows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) row_numbers: bool,
}

/// A guess about how to read an input file: its description for the user, and the edits that record
/// it in the merge plan.
pub(crate) struct PlanAddition {
    pub(crate) guess: String,
    pub(crate) entries: Vec<PlanEntry>,
}

/// An edit to one value in a `[[file]]` table of the plan.
pub(crate) struct PlanEntry {
    /// Zero-based index of the `[[file]]` table.
    pub(crate) file: usize,
    /// The path of TOML keys from the `[[file]]` table to the value.
    pub(crate) keys: Vec<String>,
    /// The new value, or `None` to remove the key.
    pub(crate) value: Option<toml_edit::Value>,
}

impl MergePlan {
    /// Parses and validates a plan. The error describes the problem and its location.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let mut settings: MergeSettings = toml::from_str(text).map_err(|it| it.to_string())?;
        if !(0.0..=SCORE_STACKING).contains(&settings.accept_above) {
            return Err(
                "expected a number from 0 to 1 as `accept_above`, or 2 to stack the files".into(),
            );
        }
        let prefix = &settings.prefix;
        if !prefix.ends_with('/') {
            return Err("expected a `prefix` that ends in a slash, like airport://".to_owned());
        }
        let mut files = Vec::new();
        let mut sources = BTreeSet::new();
        for (block, number) in settings.blocks.drain(..).zip(1..) {
            let in_block = |why: &str| format!("[[file]] number {number}: {}", why.trim_end());
            let file = PlannedFile::parse(block).map_err(|it| in_block(&it.to_string()))?;
            if !file.mapping.subject.prefix().starts_with(prefix) {
                return Err(in_block(&format!(
                    "expected a `subject` that begins with {prefix}"
                )));
            }
            // Two files with the same source would prune each other's claims.
            if file.mapping.source.columns().next().is_some()
                || !sources.insert(as_read(file.source()))
            {
                return Err(in_block("expected a `source` of its own, without braces"));
            }
            if file.place.separator.is_some_and(|it| !it.is_ascii()) {
                return Err(in_block("expected an ASCII character as `separator`"));
            }
            files.push(file);
        }
        Ok(Self { settings, files })
    }

    /// A digest of the choices that decide the claims and the aliases. It leaves out paths and
    /// comments, so that it is the same on every machine.
    pub(crate) fn digest(&self) -> blake3::Hash {
        let MergeSettings {
            prefix,
            accept_above,
            within_sources,
            keys_by_value,
            keys_by_time_and_case,
            look_ups,
            look_ups_by_reference,
            scales_as_written,
            formats_by_value,
            ..
        } = &self.settings;
        let mut hasher = blake3::Hasher::new();
        let switches = [
            within_sources,
            keys_by_value,
            keys_by_time_and_case,
            look_ups,
            look_ups_by_reference,
            scales_as_written,
            formats_by_value,
        ];
        hasher.update(format!("{prefix:?} {accept_above} {switches:?}").as_bytes());
        for PlannedFile { place, mapping } in &self.files {
            let layout = TablePlace {
                path: String::new(),
                ..place.clone()
            };
            hasher.update(format!("{layout:?} {mapping:?}").as_bytes());
        }
        hasher.finalize()
    }
}

/// Shortens a hash to the length of the digests in a merge's records.
pub fn short_digest(hash: &blake3::Hash) -> ContentDigest {
    ContentDigest(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

/// Renders the top-level settings of a new plan, with explanatory comments.
pub(crate) fn head(out: &str, prefix: &str, accept_above: f64, columns: &[String]) -> String {
    let [out, prefix] = [out, prefix].map(Value::from);
    let columns = Value::from(columns.to_vec());
    format!(
        "# The plan of `stemedb merge`. Edit it, and merge again.\n\
         out = {out}\n\
         # The prefix of all subjects.\n\
         prefix = {prefix}\n\
         # The minimum score at which rows are joined. With {SCORE_STACKING}, the files are \
         stacked.\n\
         accept_above = {accept_above}\n\
         # Whether duplicates within a file are joined, too.\n\
         within_sources = false\n\
         # Whether a shared key matches in any spelling, like 007 and 7.\n\
         keys_by_value = true\n\
         # Whether a time matches in any zone, and case matters if a file shows that it does.\n\
         keys_by_time_and_case = true\n\
         # Whether a row may match many rows of another file, as a customer does its orders.\n\
         look_ups = true\n\
         # Whether such a row is stored once, and not in each row that looks it up.\n\
         look_ups_by_reference = true\n\
         # Whether numbers in a unit like 1000 kg stay as they are, unless files differ in it.\n\
         scales_as_written = true\n\
         # Whether booleans, dates and phone numbers get one format in all files.\n\
         formats_by_value = true\n\
         first_columns = {columns}\n\n\
         # Columns with the same `predicate` are merged. A column may have a `unit`, a `type`\n\
         # (text, number or mixed), the `separator` of a list (\"\" for none), or `skip = true`.\n"
    )
}

/// Applies `entries` to a plan, and returns its text. `None` if an entry's path does not lead to a
/// table.
pub(crate) fn with_entries(mut plan: DocumentMut, entries: Vec<PlanEntry>) -> Option<String> {
    for PlanEntry { file, keys, value } in entries {
        let (key, tables) = keys.split_last()?;
        let mut table = plan.get_mut("file")?.get_mut(file)?;
        for name in tables {
            table = table.get_mut(name)?;
        }
        let Some(mut value) = value else {
            table.as_table_like_mut()?.remove(key);
            continue;
        };
        let item = table.get_mut(key)?;
        if let Some(former) = item.as_value() {
            value.decor_mut().clone_from(former.decor());
        }
        *item = Item::Value(value);
        // Reformat a one-line inline table, whose former last value still has the space before the
        // brace. A multi-line table may have comments, so leave it alone.
        let inline = table.as_inline_table_mut();
        if let Some(inline) = inline.filter(|it| !it.to_string().contains('\n')) {
            inline.fmt();
        }
    }
    Some(plan.to_string())
}

impl PlannedFile {
    /// The name of the file's source.
    pub fn source(&self) -> &str {
        self.mapping.source.as_str()
    }

    /// Renders this file's `[[file]]` block, with one line per column.
    pub(crate) fn block(&self) -> String {
        let [place, mut mapping] = [fields(&self.place), fields(&self.mapping)];
        mapping.retain(|key, _| !["columns", "predicates", "types"].contains(&key));
        let Mapping {
            columns,
            predicates,
            ..
        } = &self.mapping;
        let [columns, predicates] = [columns, predicates].map(|rules| {
            toml_edit::Table::from_iter(rules.iter().map(|(it, rule)| (it, inline_rule(rule))))
        });
        let heading = if predicates.is_empty() {
            ""
        } else {
            "[file.predicates]\n"
        };
        format!("\n[[file]]\n{place}{mapping}[file.columns]\n{columns}{heading}{predicates}")
    }

    /// The columns of the key that joins this file's rows to other files' rows; none unless its
    /// subjects consist of the prefix and these columns.
    pub(crate) fn shared_key(&self, prefix: &str) -> Vec<&str> {
        let subject = &self.mapping.subject;
        let cells = Vec::from_iter(subject.columns().map(|it| format!("{{{it}}}")));
        let is_shared = subject.as_str() == format!("{prefix}{}", cells.join("/"));
        subject.columns().filter(|_| is_shared).collect()
    }

    fn parse(mut block: Table) -> Result<Self, toml::de::Error> {
        let place = block.clone().try_into()?;
        let of_place = fields(&place);
        block.retain(|key, _| !of_place.contains_key(key) && key != "row_numbers");
        let mut mapping: Mapping = block.try_into()?;
        // Without a `types` table, the importer would look only at the first rows.
        mapping.types.get_or_insert_default();
        Ok(Self { place, mapping })
    }
}

impl MergeSettings {
    /// Whether an earlier release has written the plan. It keeps its encodings and its joins.
    pub(crate) fn is_before_0_4(&self) -> bool {
        !self.keys_by_time_and_case
    }
}

impl TablePlace {
    /// The predicates by which the rows of other files refer to those of this one.
    pub fn link_predicates(&self) -> impl Iterator<Item = &str> {
        self.looked_up_by
            .iter()
            .flat_map(|it| it.split(','))
            .map(str::trim)
    }

    pub(crate) fn options(
        &self,
        planned: Option<Mapping>,
        settings: &MergeSettings,
    ) -> TableOptions {
        TableOptions {
            sheet: self.sheet.clone(),
            header: self
                .header
                .map(|line| HeaderLine((line > 0).then_some(line))),
            separator: self.separator.and_then(|it| it.try_into().ok()),
            encoding: self.encoding,
            is_western: settings.is_before_0_4(),
            planned,
            ..TableOptions::default()
        }
    }
}

/// Renders a column rule as an inline TOML table.
pub(crate) fn inline_rule(rule: &ColumnRule) -> toml_edit::Value {
    let text = Value::from(fields(rule)).to_string();
    text.parse()
        .unwrap_or_else(|error| unreachable!("it was written as TOML: {error}"))
}

/// Serialises `value` into a TOML table.
pub(crate) fn fields(value: &impl Serialize) -> Table {
    Table::try_from(value).unwrap_or_else(|error| unreachable!("it is plain values: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = r#"
[[file]]
path = "a.csv"
source = "a"
subject = "t://a/{id}"
[file.columns]
"Two\nlines" = { predicate = "x", unit = "m" }
id = {}
"#;

    fn parsed(blocks: &str) -> Result<MergePlan, String> {
        MergePlan::parse(&(head("t.csv", "t://", 0.8, &[]) + blocks))
    }

    #[test]
    fn no_line_of_the_head_is_indented() {
        assert!(!head("t.csv", "t://", 0.8, &[]).contains("\n "));
    }

    #[test]
    fn a_file_is_written_as_it_is_read() {
        assert_eq!(parsed(BLOCK).unwrap().files[0].block(), BLOCK);
    }

    #[test]
    fn entries_leave_comments_and_the_layout_of_a_person() {
        let text = "[[file]]
path = 'a.csv' # mine
[file.columns]
# why
zip = { unit = '' } # so
[file.columns.tel]
skip = false
[[file]]
path = 'b.csv'
";
        let entries = [
            (0, "path"),
            (0, "columns.zip.type"),
            (0, "columns.tel.type"),
            (0, "columns.a b.type"),
            (1, "columns.zip.type"),
        ];
        let entries = entries.map(|(file, keys)| PlanEntry {
            file,
            keys: keys.split('.').map(str::to_owned).collect(),
            value: Some("new".into()),
        });
        expect_test::expect![[r#"
            [[file]]
            path = "new" # mine
            [file.columns]
            # why
            zip = { unit = '', type = "new" } # so
            "a b" = { type = "new" }
            [file.columns.tel]
            skip = false
            type = "new"
            [[file]]
            path = 'b.csv'
            columns = { zip = { type = "new" } }
        "#]]
        .assert_eq(&with_entries(text.parse().unwrap(), entries.into()).unwrap());
    }

    #[test]
    fn a_mistake_is_named_with_its_file() {
        for (blocks, expected) in [
            (BLOCK.repeat(2), "number 2: expected a `source` of its own"),
            (
                BLOCK.replace("t://", "u://"),
                "number 1: expected a `subject`",
            ),
            (
                BLOCK.replace("unit", "units"),
                "number 1: unknown field `units`",
            ),
        ] {
            let why = parsed(&blocks).unwrap_err();
            assert!(why.contains(expected), "{why}");
        }
    }
}
