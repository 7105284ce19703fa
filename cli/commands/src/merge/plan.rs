//! The choices of a merge, as a TOML file that a person edits. No I/O.
//!
//! Its text is only added to, so comments and edits stay.

use crate::alias::propose::SCORE_SURE;
use importer::{HeaderLine, TableOptions};
use intake::Mapping;
use serde::{Deserialize, Serialize};
use signing::key_folder::as_read;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::Range;
use toml::{Spanned, Table, Value};

/// What a merge does. Paths are relative to its file.
#[derive(Debug)]
pub(super) struct MergePlan {
    pub(super) settings: MergeSettings,
    pub(super) files: Vec<PlannedFile>,
}

/// The head of a plan.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MergeSettings {
    pub(super) out: String,
    pub(super) prefix: String,
    pub(super) accept_above: f64,
    #[serde(default)]
    pub(super) within_sources: bool,
    #[serde(default)]
    pub(super) first_columns: Vec<String>,
    /// Taken out when the plan is read.
    #[serde(default, rename = "file")]
    blocks: Vec<Table>,
}

/// One source.
#[derive(Clone, Debug)]
pub(super) struct PlannedFile {
    pub(super) place: TablePlace,
    pub(super) mapping: Mapping,
}

/// Where a table is.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct TablePlace {
    pub(super) path: String,
    pub(super) sheet: Option<String>,
    /// The line with the names of the columns; 0 if there is none.
    pub(super) header: Option<u64>,
    pub(super) separator: Option<char>,
}

impl MergePlan {
    /// The error says what is wrong, and where.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut settings: MergeSettings = toml::from_str(text).map_err(|it| it.to_string())?;
        if !(0.0..=1.0).contains(&settings.accept_above) {
            return Err("expected a number from 0 to 1 as `accept_above`".to_owned());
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
            // Each would prune the claims of the other.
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
}

/// The beginning of a new plan.
pub(super) fn head(out: &str, prefix: &str, columns: &[String]) -> String {
    let [out, prefix] = [out, prefix].map(Value::from);
    let columns = Value::from(columns.to_vec());
    format!(
        "# The plan of `stemedb merge`. Edit it, and merge again.\n\
         out = {out}\n\
         # What all subjects begin with.\n\
         prefix = {prefix}\n\
         # Rows are joined from this score on.\n\
         accept_above = {SCORE_SURE}\n\
         # Whether duplicates within a file are joined, too.\n\
         within_sources = false\n\
         first_columns = {columns}\n\n\
         # Columns with the same `predicate` are merged. A column may have a `unit`, a `type`\n\
         # (text or number), the `separator` of a list, or `skip = true`.\n"
    )
}

/// Where the `path` of each file stands in the text of a plan.
pub(super) fn path_spans(text: &str) -> Vec<Range<usize>> {
    #[derive(Deserialize)]
    struct SpannedPlan {
        file: Vec<SpannedFile>,
    }
    #[derive(Deserialize)]
    struct SpannedFile {
        path: Spanned<String>,
    }
    let files = toml::from_str(text)
        .into_iter()
        .flat_map(|it: SpannedPlan| it.file);
    files.map(|it| it.path.span()).collect()
}

impl PlannedFile {
    pub(super) fn source(&self) -> &str {
        self.mapping.source.as_str()
    }

    /// Its text in a plan, with a line for each column.
    pub(super) fn block(&self) -> String {
        let [place, mut mapping] = [fields(&self.place), fields(&self.mapping)];
        mapping.retain(|key, _| !["columns", "types"].contains(&key));
        let mut text = format!("\n[[file]]\n{place}{mapping}[file.columns]\n");
        for (column, rule) in &self.mapping.columns {
            let rule = Value::from(fields(rule));
            // As a value, a name with a line break would be a literal of several lines.
            let line = Table::from_iter([(column.clone(), true.into())]).to_string();
            writeln!(text, "{}{rule}", line.trim_end_matches("true\n")).ok();
        }
        text
    }

    fn parse(mut block: Table) -> Result<Self, toml::de::Error> {
        let place = block.clone().try_into()?;
        let of_place = fields(&place);
        block.retain(|key, _| !of_place.contains_key(key));
        let mut mapping: Mapping = block.try_into()?;
        // Without it, only the first rows would be looked at.
        mapping.types.get_or_insert_default();
        Ok(Self { place, mapping })
    }
}

impl TablePlace {
    pub(super) fn options(&self, planned: Option<Mapping>) -> TableOptions {
        TableOptions {
            sheet: self.sheet.clone(),
            header: self
                .header
                .map(|line| HeaderLine((line > 0).then_some(line))),
            separator: self.separator.and_then(|it| it.try_into().ok()),
            planned,
            ..TableOptions::default()
        }
    }
}

fn fields(value: &impl Serialize) -> Table {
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
        MergePlan::parse(&(head("t.csv", "t://", &[]) + blocks))
    }

    #[test]
    fn a_file_is_written_as_it_is_read() {
        assert_eq!(parsed(BLOCK).unwrap().files[0].block(), BLOCK);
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
