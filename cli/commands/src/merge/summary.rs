//! Says what a merge guessed, what matched, what is disputed, and what to do next.

use super::output::WrittenTable;
use importer::SourceImport;
use importer::report::ImportSummary;
use merging::{FileRowCounts, MatchOutcome, MatchedRows, PlanFile, SeparateColumn};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use terminal::console::{CommandConsole, TextTone};
use terminal::text::{counted, grouped, harmless, shell_word};

/// Maximum number of guesses about the input files, and of disputed columns, that a merge's summary
/// shows.
const GUESSES_SHOWN_MAX: usize = 14;
const CONTESTED_SHOWN_MAX: usize = 3;
/// Maximum number of ended joins that a summary names.
const PARTED_SHOWN_MAX: usize = 3;

/// The results of a finished merge.
pub(super) struct MergeSummary<'a> {
    pub(super) plan: &'a PlanFile,
    /// The `--url` value of the database that holds the claims.
    pub(super) database: &'a str,
    /// Whether `database` is a data folder.
    pub(super) is_folder: bool,
    /// The import of each file, in the order of the plan.
    pub(super) imports: Vec<SourceImport>,
    /// What became of each file's rows.
    pub(super) rows: Vec<FileRowCounts>,
    pub(super) matched: MatchedRows,
    pub(super) table: WrittenTable,
    /// The number of corrections that came from their file into the database.
    pub(super) applied: u64,
}

impl MergeSummary<'_> {
    pub(super) fn print(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        if console.is_json {
            return console.json(&self.json());
        }
        section(
            "Imported",
            self.by_file(|it, _| changes(&it.summary)),
            console,
        )?;
        section(
            "Dropped",
            self.by_file(dropped).into_iter().chain(self.hidden()),
            console,
        )?;
        section(
            "Changed",
            self.by_file(changed).into_iter().chain(self.escaped()),
            console,
        )?;
        let applied = (self.applied > 0).then(|| {
            let path = self.plan.corrections();
            format!(
                "{} from {}",
                counted(self.applied, "correction"),
                path.display()
            )
        });
        section("Signed", applied, console)?;
        section(
            "Matched",
            [self.matches()]
                .into_iter()
                .chain(self.unpaired())
                .chain(self.matched.key_notes.iter().map(|it| harmless(it)))
                .chain(self.copied())
                .chain(self.by_file(keyless)),
            console,
        )?;
        section("Parted", self.parted(), console)?;
        section("Disputed", self.disputes(), console)?;
        let WrittenTable {
            path,
            rows,
            columns,
            ..
        } = &self.table;
        let size = format!(
            "{path}: {} and {}",
            counted(*rows, "row"),
            counted(*columns, "column")
        );
        let crosswalk = format!(
            "{}: where each input row went",
            self.plan.crosswalk().display()
        );
        section("Wrote", [size, crosswalk], console)?;
        section("Next", self.next_steps(), console)
    }

    /// A line for each file of which `describe` has something to say.
    fn by_file(&self, describe: fn(&SourceImport, &FileRowCounts) -> String) -> Vec<String> {
        let files = self
            .plan
            .plan
            .files
            .iter()
            .zip(&self.imports)
            .zip(&self.rows);
        let lines = files.map(|((file, import), rows)| (file.source(), describe(import, rows)));
        let lines = lines.filter(|(_, line)| !line.is_empty());
        Vec::from_iter(lines.map(|(source, line)| format!("{source}: {line}")))
    }

    fn escaped(&self) -> Option<String> {
        (self.table.escaped_cells > 0).then(|| {
            format!(
                "{}: ' before {} that would run as a formula; .parquet and .jsonl need none",
                self.table.path,
                counted(self.table.escaped_cells, "cell")
            )
        })
    }

    fn hidden(&self) -> Option<String> {
        let columns = &self.table.hidden_look_ups;
        (!columns.is_empty()).then(|| {
            let cells = counted(columns.values().sum(), "looked-up value");
            format!(
                "{cells}, where the row has another; most in {}",
                largest(columns)
            )
        })
    }

    fn parted(&self) -> Vec<String> {
        let pairs = &self.matched.parted;
        let lines = pairs.iter().take(PARTED_SHOWN_MAX).map(|pair| {
            let [to, from] = pair.each_ref().map(|it| shell_word(it));
            format!("stemedb alias add {from} {to}")
        });
        let head = (!pairs.is_empty()).then(|| {
            let joins = counted(pairs.len() as u64, "join");
            format!("{joins} of the last run ended; a command like this restores one:")
        });
        head.into_iter().chain(lines).collect()
    }

    fn copied(&self) -> Option<String> {
        let rows = self.matched.copied_rows();
        (rows > 0).then(|| {
            format!(
                "{} copied into several rows, where a decision changes only one copy",
                counted(rows, "row")
            )
        })
    }

    fn unpaired(&self) -> Option<String> {
        (self.matched.unpaired_keys > 0).then(|| {
            format!(
                "several files have several rows for {}, so those rows stay apart",
                counted(self.matched.unpaired_keys, "key")
            )
        })
    }

    fn json(&self) -> Value {
        let files = self
            .plan
            .plan
            .files
            .iter()
            .zip(&self.imports)
            .zip(&self.rows);
        let files = files.map(|((file, import), rows)| {
            json!({
                "path": file.place.path,
                "claims": import.summary.json(),
                "pruned": import.summary.dropped,
                "rows": rows,
                "cells": import.cells,
                "rewritten_cells": import.cells.rewritten,
                "converted_cells": import.converted,
            })
        });
        let outcome = &self.matched.outcome;
        json!({
            "plan": self.plan.path.display().to_string(),
            "url": self.database,
            "guesses": self.plan.guesses,
            "separate_columns": self.plan.separate_columns,
            "files": Vec::from_iter(files),
            "copied_rows": self.matched.copied_rows(),
            "parted_pairs": self.matched.parted,
            "widened_cells": self.matched.widened,
            "joined_rows": outcome.joined,
            "keyed_rows": outcome.keyed,
            "doubtful_pairs": outcome.doubtful,
            "found_keys": self.matched.keys,
            "unpaired_keys": self.matched.unpaired_keys,
            "key_notes": self.matched.key_notes,
            "signed_corrections": self.applied,
            "crosswalk": self.plan.crosswalk().display().to_string(),
            "table": self.table,
        })
    }

    fn matches(&self) -> String {
        let MatchOutcome {
            joined,
            keyed,
            doubtful,
            ..
        } = &self.matched.outcome;
        let plan = &self.plan.plan;
        let files = plan.files.iter().zip(joined);
        let own = files.filter(|(it, _)| it.mapping.subject.prefix() != plan.settings.prefix);
        let mut parts = Vec::from_iter(
            own.map(|(it, rows)| format!("{} of {}", counted(*rows, "row"), it.source())),
        );
        let is_keyed = parts.len() < plan.files.len();
        parts.extend(is_keyed.then(|| format!("{} by their key", counted(*keyed, "row"))));
        let rest = match doubtful {
            0 if !is_keyed && joined.len() > 1 && joined.iter().all(|it| *it == 0) => {
                let general = "for a key that the files share, use --on and a new plan";
                format!("; {}", self.plan.key_advice.as_deref().unwrap_or(general))
            }
            0 => String::new(),
            pairs => format!("; {}", counted(*pairs, "doubtful pair")),
        };
        let keys = match self.matched.keys.as_slice() {
            keys @ [_, ..] if !is_keyed => format!("; shared keys: {}", keys.join(", ")),
            _ => String::new(),
        };
        parts.join(", ") + &keys + &rest
    }

    fn disputes(&self) -> Vec<String> {
        let (contested, widened) = (&self.table.contested, &self.matched.widened);
        let mut lines = Vec::new();
        if !contested.is_empty() {
            lines.push(format!(
                "{}, with {}; most in {}",
                counted(contested.values().sum(), "cell"),
                counted(self.table.ties, "tie"),
                largest(contested)
            ));
        }
        // A later edition may show that the plan has merged two different columns.
        let rivals = contested
            .iter()
            .filter(|(_, cells)| 2 * **cells > self.table.rows.max(2));
        lines.extend(rivals.map(|(column, _)| {
            format!(
                "{column} differs in most rows: to see the values of each file, give its column a \
                 predicate of its own in the plan"
            )
        }));
        if !widened.is_empty() {
            lines.push(format!(
                "{} with a list, of which another file has one item; most in {}",
                counted(widened.values().sum(), "cell"),
                largest(widened)
            ));
        }
        lines.extend(lines.is_empty().then(|| "nothing".to_owned()));
        lines
    }

    fn next_steps(&self) -> Vec<String> {
        let settings = &self.plan.plan.settings;
        let prefix = shell_word(&settings.prefix);
        let within = if settings.within_sources {
            " --within-sources"
        } else {
            ""
        };
        let pairs = format!("stemedb review --prefix {prefix} --pairs{within}");
        let values = format!("stemedb review --prefix {prefix}");
        let again = format!(
            "stemedb merge {}",
            shell_word(&self.plan.path.to_string_lossy())
        );
        // Make the path absolute, or it would name a different database after `cd`.
        let database = match self.database.strip_prefix("./") {
            Some(folder) => format!("$PWD/{}", shell_word(folder)),
            None => shell_word(self.database),
        };
        let dashboard = self.is_folder.then(|| {
            let folder = shell_word(self.database.trim_start_matches("./"));
            format!("stemedb node open {folder} --dashboard {prefix}")
        });
        let steps = [
            dashboard.map(|command| (command, "shows the joins")),
            Some((format!("export STEMEDB_URL={database}"), "has all claims")),
            (self.matched.outcome.doubtful > 0).then_some((pairs, "asks about the doubtful pairs")),
            (!self.table.contested.is_empty())
                .then_some((values, "finds the most reliable sources")),
            Some((again, "applies answers and new data")),
        ];
        let steps = steps.iter().flatten();
        let width = steps
            .clone()
            .map(|(it, _)| it.chars().count())
            .max()
            .unwrap_or(0);
        steps
            .map(|(command, why)| format!("{command:width$}  # {why}"))
            .collect()
    }
}

pub(super) fn print_guesses(plan: &PlanFile, console: &mut CommandConsole<'_>) -> io::Result<()> {
    section("Apart", separate_columns(plan), console)?;
    let mut lines = Vec::from_iter(plan.guesses.iter().take(GUESSES_SHOWN_MAX).cloned());
    let path = plan.path.display();
    lines.extend(match plan.guesses.len() - lines.len() {
        _ if lines.is_empty() => None,
        0 => Some(format!("edit {path} to change these choices")),
        more => Some(format!(
            "edit {path} to change these choices and {more} more"
        )),
    });
    section("Guessed", lines, console)?;
    console.out.flush()
}

/// Names the columns that resemble others, each with the lines of the plan that would merge it.
fn separate_columns(plan: &PlanFile) -> Vec<String> {
    let mut lines = Vec::new();
    for column in &plan.separate_columns {
        let SeparateColumn {
            predicate,
            resembles,
            reason,
            file,
            ..
        } = column;
        lines.push(format!(
            "{predicate} and {resembles}: {reason}. To merge them, set for {file}:"
        ));
        lines.extend(column.lines.iter().map(|line| format!("  {line}")));
    }
    lines
}

/// Names the columns that have the largest counts.
fn largest(counts: &BTreeMap<String, u64>) -> String {
    let mut columns = Vec::from_iter(counts);
    columns.sort_by_key(|(_, cells)| Reverse(**cells));
    let most = columns.iter().take(CONTESTED_SHOWN_MAX);
    Vec::from_iter(most.map(|(name, cells)| format!("{name} ({})", grouped(**cells)))).join(", ")
}

fn section(
    mut title: &str,
    lines: impl IntoIterator<Item = String>,
    console: &mut CommandConsole<'_>,
) -> io::Result<()> {
    lines.into_iter().try_for_each(|line| {
        let title = console.paint(
            TextTone::Strong,
            &format!("{:10}", std::mem::take(&mut title)),
        );
        console.line(format_args!("{title}{}", harmless(&line)))
    })
}

/// Lists the rows and cells of a file that are not in the table. Empty cells do not count.
fn dropped(import: &SourceImport, rows: &FileRowCounts) -> String {
    let cells = &import.cells;
    listed([
        (rows.filtered, "row", "by `where`"),
        (rows.without_value, "row", "without a value"),
        (rows.refused, "row", "refused"),
        (rows.not_stored, "row", "erased or not stored"),
        (cells.missing.values().sum(), "cell", "marked as missing"),
        (cells.skipped, "cell", "in skipped columns"),
        (cells.notes, "cell", "kept only as notes of the claims"),
        (
            cells.filtered + cells.unused + cells.refused,
            "cell",
            "in dropped rows",
        ),
        (import.summary.erased, "value", "erased"),
        (
            import.summary.refused.saturating_sub(rows.refused),
            "value",
            "refused",
        ),
    ])
}

/// Lists the rows and cells of a file that the table has in another form.
fn changed(import: &SourceImport, rows: &FileRowCounts) -> String {
    listed([
        (rows.repeated, "row", "combined with an earlier one"),
        (rows.set_apart, "row", "set apart for a repeated cell"),
        (import.cells.rewritten, "cell", "in a standard format"),
        (import.converted, "cell", "in another unit"),
    ])
}

fn keyless(_: &SourceImport, rows: &FileRowCounts) -> String {
    listed([(rows.without_key, "row", "without a key")])
}

/// Lists the counts that are not zero, each with its noun and the words that follow.
fn listed(counts: impl IntoIterator<Item = (u64, &'static str, &'static str)>) -> String {
    let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
    let parts = counts.map(|(count, noun, how)| format!("{} {how}", counted(count, noun)));
    Vec::from_iter(parts).join(", ")
}

fn changes(import: &ImportSummary) -> String {
    let counts = [
        (import.created, "new"),
        (import.existing, "unchanged"),
        (import.replaced, "replaced"),
        (import.dropped, "dropped"),
        (import.overruled, "overruled by a curator"),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    let mut parts = Vec::from_iter(counts.zip(0..).map(|((count, what), place)| match place {
        0 => format!("{} {what}", counted(count, "value")),
        _ => format!("{} {what}", grouped(count)),
    }));
    parts.extend(
        (import.refused > 0).then(|| format!("{} refused", counted(import.refused, "line"))),
    );
    parts.join(", ")
}

#[test]
fn a_changed_cell_is_called_replaced_and_a_missing_one_dropped() {
    let import = ImportSummary {
        created: 1,
        existing: 11,
        replaced: 1,
        dropped: 2,
        ..ImportSummary::default()
    };
    let expected = "1 value new, 11 unchanged, 1 replaced, 2 dropped";
    assert_eq!(changes(&import), expected);
}
