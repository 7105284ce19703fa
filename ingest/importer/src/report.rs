//! Counts the outcomes of an import's lines, and keeps every refusal until it is printed.

use intake::RowRefusal;
use model::{RecordId, RefusalCode};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use terminal::text::harmless;

/// How many replaced claims a dry run shows.
pub const SHOWN_MAX: usize = 1000;

/// How much of a wrong value is shown.
const FOUND_CHARS_MAX: usize = 60;

/// A line that was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RefusedLine {
    /// Its number, from 1.
    pub line: u64,
    /// Which rule.
    pub code: String,
    /// Which field.
    pub field: String,
    /// What would be accepted.
    pub expected: String,
    /// What is there in its place, if anything is; a long text is cut.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<String>,
}

impl RefusedLine {
    /// A row of a table.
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

    /// For a person.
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
        match code.as_str() {
            "erased" => format!("line {line}: {expected} ({code})"),
            _ => format!("line {line}: {field}: expected {expected}{found} ({code})"),
        }
    }

    /// For a program.
    pub fn json(&self) -> Value {
        json!(self)
    }

    /// With what the line has in that field.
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

/// A claim that counted until this import, or would be replaced by it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedClaim {
    /// Its id.
    pub id: RecordId,
    /// What it is about.
    pub subject: String,
    /// Which question it answers there.
    pub predicate: String,
    /// Its value.
    pub value: String,
    /// What the file says there.
    pub by: String,
}

impl ReplacedClaim {
    /// For a person.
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

    /// For a program.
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

/// How many lines ended how.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ImportSummary {
    /// New to the node.
    pub created: u64,
    /// Known to the node before.
    pub existing: u64,
    /// Those of the existing ones to which an edition gave a new date.
    pub confirmed: u64,
    /// Refused, here or by the node.
    pub refused: u64,
    /// Earlier claims of the same sources that no longer count.
    pub replaced: u64,
    /// Those that the file no longer has, whether or not they were pruned.
    pub dropped: u64,
    /// Claims of the file that do not count, since a curator took them back.
    pub overruled: u64,
    /// Lines whose value is an empty text: nothing is stored for them.
    pub without_value: u64,
}

impl ImportSummary {
    /// Lines that have an outcome.
    pub fn lines(self) -> u64 {
        self.created + self.existing + self.refused
    }

    /// For a program.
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
        counts
    }
}

/// Counts outcomes; refusals wait in it to be printed.
#[derive(Debug, Default)]
pub struct ImportReport {
    /// The counts so far.
    pub summary: ImportSummary,
    /// Whether a line was refused because the access key is at its storage limit.
    pub is_out_of_storage: bool,
    unprinted: Vec<RefusedLine>,
    counted: BTreeSet<RecordId>,
    replaced: Vec<ReplacedClaim>,
}

impl ImportReport {
    /// Counts a refused line.
    pub fn refuse(&mut self, refused: RefusedLine) {
        self.summary.refused += 1;
        self.is_out_of_storage |= refused.code == "storage_exceeded";
        self.unprinted.push(refused);
    }

    /// Forgets which claims were counted: those of other questions follow.
    pub fn begin_questions(&mut self) {
        self.counted.clear();
    }

    /// Notes a claim that no longer counts, once; some are kept to be shown.
    pub fn replace(&mut self, replaced: ReplacedClaim) {
        if self.counted.insert(replaced.id) {
            self.summary.replaced += 1;
            if self.replaced.len() < SHOWN_MAX {
                self.replaced.push(replaced);
            }
        }
    }

    /// Notes that a line whose claim existed was signed anew, since that claim no longer counted.
    pub fn recount_as_created(&mut self) {
        if let Some(others) = self.summary.existing.checked_sub(1) {
            self.summary.existing = others;
            self.summary.created += 1;
        }
    }

    /// Counts a claim of the file that a curator took back, once.
    pub fn overrule(&mut self, claim: RecordId) {
        self.summary.overruled += u64::from(self.counted.insert(claim));
    }

    /// The first [`SHOWN_MAX`] claims that were replaced.
    pub fn replaced(&self) -> &[ReplacedClaim] {
        &self.replaced
    }

    /// The refusals since the last time.
    pub fn take_refused(&mut self) -> Vec<RefusedLine> {
        let mut refused = std::mem::take(&mut self.unprinted);
        refused.sort_by_key(|refused| refused.line);
        refused
    }
}
