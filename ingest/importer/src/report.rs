//! Counts the outcomes of an import's lines, and keeps every refusal until it is printed.

use common::failure::CommandFailure;
use common::text::{counted, grouped, harmless};
use intake::RowRefusal;
use model::record::{CellKey, ClaimCell};
use model::{RecordId, RefusalCode, Stamp};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// How many replaced claims a dry run shows.
pub const SHOWN_MAX: usize = 1000;

/// Maximum number of erased subjects that an import names.
const ERASED_SHOWN_MAX: usize = 10;
/// Maximum number of erased subjects that an import remembers, which is all rows of a merge.
const ERASED_KEPT_MAX: usize = 1_000_000;
/// Maximum number of refused lines that are remembered, so that each is counted once.
const REFUSED_KEPT_MAX: usize = 100_000;
/// Maximum characters shown of a refused value.
const FOUND_CHARS_MAX: usize = 60;

/// An input line that could not be imported, with the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RefusedLine {
    /// The 1-based line number.
    pub line: u64,
    /// The error code that says why the line was refused, such as `storage_exceeded`.
    pub code: String,
    /// The field that caused the refusal.
    pub field: String,
    /// A description of the acceptable values.
    pub expected: String,
    /// The field's actual value, truncated if long; `None` if it is absent or unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<String>,
}

/// Words a refusal. For some codes, `expected` is a sentence of its own.
pub fn refusal_text(code: &str, field: &str, expected: &str) -> String {
    match code {
        "erased" | "forbidden" => format!("{expected} ({code})"),
        _ => format!("{field}: expected {expected} ({code})"),
    }
}

impl RefusedLine {
    /// Converts the refusal of a table row.
    pub fn of_row(line: u64, refusal: RowRefusal) -> Self {
        let code = match refusal.found {
            Some(_) => RefusalCode::UnknownValue,
            None => RefusalCode::MissingField,
        };
        Self {
            line,
            code: code.as_str().to_owned(),
            field: refusal.field,
            expected: refusal.expected.to_owned(),
            found: refusal.found,
        }
    }

    /// Formats the refusal as a line of text.
    pub fn text(&self) -> String {
        let Self {
            line,
            code,
            field,
            expected,
            found,
        } = self;
        let found = found.as_ref();
        let found = found.map_or_else(String::new, |found| format!(", not {}", harmless(found)));
        format!(
            "line {line}: {}",
            refusal_text(code, field, &format!("{expected}{found}"))
        )
    }

    /// Formats the refusal for JSON output.
    pub fn json(&self) -> Value {
        json!(self)
    }

    /// Fills `found` with the refused field's value in `line`.
    pub fn found_in(mut self, line: &[u8]) -> Self {
        let fields: Option<Value> = serde_json::from_slice(line).ok();
        let value = fields.as_ref().and_then(|fields| {
            let mut names = self.field.split('.');
            names.try_fold(fields, |value, name| value.get(name))
        });
        self.found = value.map(|value| {
            let text = value.to_string();
            match text.char_indices().nth(FOUND_CHARS_MAX) {
                Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
                None => text,
            }
        });
        self
    }
}

/// An earlier claim that this import replaces, or in a dry run would replace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedClaim {
    /// The replaced claim's id.
    pub id: RecordId,
    /// The subject of the replaced claim.
    pub subject: String,
    /// The predicate of the replaced claim.
    pub predicate: String,
    /// The value of the replaced claim.
    pub value: String,
    /// The new values from the file, comma-separated.
    pub by: String,
}

impl ReplacedClaim {
    /// Formats the replacement as a line of text.
    pub fn text(&self) -> String {
        let Self {
            subject,
            predicate,
            value,
            by,
            ..
        } = self;
        harmless(&format!(
            "{subject} {predicate}: {value} would be replaced by {by}"
        ))
    }

    /// Formats the replacement for JSON output.
    pub fn json(&self) -> Value {
        let Self {
            id,
            subject,
            predicate,
            value,
            by,
        } = self;
        json!({
            "replaced": id.to_string(),
            "subject": subject,
            "predicate": predicate,
            "value": value,
            "by": by,
        })
    }
}

/// Counts of the records that an import created, found already stored, refused or replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ImportSummary {
    /// Records that were new to the node.
    pub created: u64,
    /// Records that the node already had.
    pub existing: u64,
    /// Existing claims to which an edition gave a new date.
    pub confirmed: u64,
    /// Refusals by the importer or by the node. A table's row may have one for each of its claims.
    pub refused: u64,
    /// The refusals of lines that had one already.
    pub refused_again: u64,
    /// Earlier claims of the same sources that no longer count.
    pub replaced: u64,
    /// Earlier claims that the file no longer has, whether or not they were pruned.
    pub dropped: u64,
    /// Claims of the file that do not count because a curator retracted them.
    pub overruled: u64,
    /// Lines whose value is an empty text: nothing is stored for them.
    pub without_value: u64,
    /// Records that were left out because an operator has erased their subject or value.
    pub erased: u64,
}

impl ImportSummary {
    /// Turns the summary into the command's exit status.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if any line was refused.
    pub fn verdict(&self) -> Result<(), CommandFailure> {
        match self.refused - self.refused_again {
            0 => Ok(()),
            1 => Err(CommandFailure::Refused("1 line was refused".to_owned())),
            refused => Err(CommandFailure::Refused(format!(
                "{} lines were refused",
                grouped(refused)
            ))),
        }
    }

    /// Formats the counts for JSON output.
    pub fn json(self) -> Value {
        let mut counts = json!({
            "created": self.created,
            "existing": self.existing,
            "refused": self.refused,
            "replaced": self.replaced,
            "overruled": self.overruled,
            "without_value": self.without_value,
        });
        if let Some(counts) = counts.as_object_mut().filter(|_| self.confirmed > 0) {
            counts.insert("confirmed".to_owned(), self.confirmed.into());
        }
        if let Some(counts) = counts.as_object_mut().filter(|_| self.erased > 0) {
            counts.insert("erased".to_owned(), self.erased.into());
        }
        counts
    }
}

/// The stamps that a node gave to the lines of an ordered import.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AcceptanceOrder {
    pub(super) earliest: Option<Stamp>,
    pub(super) latest: Option<Stamp>,
    /// The number of records with an earlier stamp than a line before them.
    pub(super) misplaced: u64,
}

impl AcceptanceOrder {
    /// Notes the stamp of the next line.
    pub(super) fn note(&mut self, stamp: Stamp) {
        self.misplaced += u64::from(Some(stamp) < self.latest);
        self.earliest = Some(self.earliest.map_or(stamp, |earliest| earliest.min(stamp)));
        self.latest = self.latest.max(Some(stamp));
    }
}

/// Counts an import's outcomes, and queues its refusals for printing.
#[derive(Debug, Default)]
pub struct ImportReport {
    /// The running totals of the import's outcomes, such as created and refused records.
    pub summary: ImportSummary,
    /// Whether a line was refused because the access key is at its storage limit.
    pub is_out_of_storage: bool,
    pub(super) order: AcceptanceOrder,
    /// The number of values that were converted to another unit.
    pub(super) converted: u64,
    /// The erased subjects whose records were left out.
    pub(super) erased_subjects: BTreeSet<String>,
    /// The earliest time at which the cluster has accepted one of the new records.
    pub(super) first_stamp: Option<Stamp>,
    /// Whether the record of a source was left out, because an operator has erased it.
    pub(super) lacks_source: bool,
    /// The first cells whose erased values were left out, and a word for erased retractions.
    erased_cells: BTreeSet<String>,
    /// The keys of all those cells.
    pub(super) left_out_cells: BTreeSet<CellKey>,
    /// The numbers of the last refused lines.
    refused_lines: BTreeSet<u64>,
    unprinted: Vec<RefusedLine>,
    replaced: Vec<ReplacedClaim>,
}

impl ImportReport {
    /// Counts a record that was left out because `subject` was erased.
    pub(super) fn leave_out(&mut self, subject: String) {
        self.summary.erased += 1;
        if self.erased_subjects.len() < ERASED_KEPT_MAX {
            self.erased_subjects.insert(subject);
        }
    }

    /// Counts a claim that was left out because its value was erased in `cell`.
    pub(super) fn leave_out_value(&mut self, cell: ClaimCell<'_>) {
        self.summary.erased += 1;
        self.left_out_cells.insert(cell.key());
        if self.erased_cells.len() <= ERASED_SHOWN_MAX {
            self.erased_cells
                .insert(format!("{} {}", cell.subject, cell.predicate));
        }
    }

    /// Counts an erased retraction. That of an alias or a gold standard names no subject.
    pub(super) fn leave_out_retraction(&mut self) {
        self.summary.erased += 1;
        self.erased_cells.insert("retractions".to_owned());
    }

    /// Moves what `other` has left out into this report.
    pub(super) fn take_left_out(&mut self, other: &mut Self) {
        self.summary.erased += std::mem::take(&mut other.summary.erased);
        self.erased_subjects.append(&mut other.erased_subjects);
        self.erased_cells.append(&mut other.erased_cells);
        self.left_out_cells.append(&mut other.left_out_cells);
    }

    /// Says which erased subjects and values the input still has; `None` if it has none.
    pub(super) fn erased_note(&self) -> Option<String> {
        let mut all = self.erased_subjects.iter().chain(&self.erased_cells);
        let shown = all.by_ref().take(ERASED_SHOWN_MAX);
        let mut subjects = Vec::from_iter(shown.map(|subject| harmless(subject)));
        subjects.extend(all.next().map(|_| "…".to_owned()));
        (self.summary.erased > 0).then(|| {
            format!(
                "left out {} about what an operator has erased: {}. Remove it from the input, or \
                 store it again with --allow-erased",
                counted(self.summary.erased, "record"),
                subjects.join(", ")
            )
        })
    }

    /// Counts a refused line.
    pub fn refuse(&mut self, refused: RefusedLine) {
        self.summary.refused += 1;
        self.summary.refused_again += u64::from(!self.refused_lines.insert(refused.line));
        if self.refused_lines.len() > REFUSED_KEPT_MAX {
            self.refused_lines.pop_first();
        }
        self.is_out_of_storage |= refused.code == "storage_exceeded";
        self.unprinted.push(refused);
    }

    /// Keeps a replaced claim for display, unless `SHOWN_MAX` are kept already.
    pub fn show_replaced(&mut self, replaced: ReplacedClaim) {
        if self.replaced.len() < SHOWN_MAX {
            self.replaced.push(replaced);
        }
    }

    /// The first [`SHOWN_MAX`] claims that were replaced.
    pub fn replaced(&self) -> &[ReplacedClaim] {
        &self.replaced
    }

    /// Takes the refusals queued since the last call, sorted by line.
    pub fn take_refused(&mut self) -> Vec<RefusedLine> {
        let mut refused = std::mem::take(&mut self.unprinted);
        refused.sort_by_key(|refused| refused.line);
        refused
    }
}
