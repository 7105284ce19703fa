//! Requests about stored records: to erase them, or to learn from them.

use super::RequestBody;
use crate::admin::{ErasureOrder, ErasureTarget, LearningMode, LearningOrder, SubjectErasureOrder};
use crate::json::path::JsonPath;
use crate::schema::Hex64;
use model::erasure::ErasureNote;
use model::record::Subject;
use model::{InputRefusal, RecordId, RefusalCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum number of further subjects in one erasure: the other names of the largest joined row.
const ALSO_MAX: usize = 255;

/// Names the record to erase.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Naming)]
pub struct ErasureRequest {
    /// The id of the record to erase.
    #[schema(value_type = Hex64)]
    pub id: String,
    /// Whether every node rewrites its backups at once, so that none holds the record. Otherwise
    /// they hold it until they expire.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backups: bool,
}

impl RequestBody for ErasureRequest {
    type Checked = ErasureOrder;

    const EXPECTED: &[(&str, &str)] = &[("id", "64 lower-case hex digits")];

    fn check(self) -> Result<ErasureOrder, InputRefusal> {
        let id = RecordId::from_hex(&self.id);
        Ok(ErasureOrder {
            id: id.ok_or_else(|| Self::refuse(RefusalCode::BadHex, "id"))?,
            backups: self.backups,
        })
    }
}

/// Says what to erase, with exactly one of `subject`, `prefix`, `import`, `notes` and `progress`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SubjectErasureRequest {
    /// The subject to erase. Subjects below it are not affected.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, nullable = false, examples("hr://team-a/ada"))]
    pub subject: Option<String>,
    /// Further subjects to erase with it, such as those that a preview lists as `joined`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 255)]
    pub also: Vec<String>,
    /// Erases this subject and all below it: `hr://a` covers `hr://a/ada`, and not `hr://ab`. A
    /// prefix that ends in `/`, `:` or `#` covers every subject that begins with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, nullable = false)]
    pub prefix: Option<String>,
    /// The id of an `import` record. The claims of all sources of its import are erased.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Hex64>, nullable = false)]
    pub import: Option<String>,
    /// The notes of an `export_erasures` line, which say what another cluster has erased.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Erases nothing, and reports how far the earlier erasures have come.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub progress: bool,
    /// Only reports what would be erased.
    #[serde(default)]
    pub dry_run: bool,
    /// Whether every node rewrites its backups without the records.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backups: bool,
}

impl RequestBody for SubjectErasureRequest {
    type Checked = SubjectErasureOrder;

    const EXPECTED: &[(&str, &str)] = &[
        (
            "subject",
            "a subject, or else one of `prefix`, `import`, `notes` and `progress`",
        ),
        ("also", "at most 255 subjects, with `subject`"),
        ("prefix", "the prefix of the subjects"),
        ("import", "64 lower-case hex digits"),
        ("notes", "the notes of an export"),
    ];

    fn check(self) -> Result<SubjectErasureOrder, InputRefusal> {
        if self.also.len() > ALSO_MAX {
            return Err(Self::refuse(RefusalCode::TooLarge, "also"));
        }
        let mut targets = Vec::new();
        if let Some(first) = self.subject {
            let also = self.also.into_iter().map(|text| subject("also", text));
            let subjects = [subject("subject", first)].into_iter().chain(also);
            targets.push(ErasureTarget::Subjects(Result::from_iter(subjects)?));
        } else if !self.also.is_empty() {
            return Err(Self::refuse(RefusalCode::UnknownField, "also"));
        }
        if let Some(prefix) = self.prefix {
            targets.push(ErasureTarget::Prefix(subject("prefix", prefix)?));
        }
        if let Some(id) = self.import {
            let id = RecordId::from_hex(&id);
            let id = id.ok_or_else(|| Self::refuse(RefusalCode::BadHex, "import"))?;
            targets.push(ErasureTarget::Import(id));
        }
        if !self.notes.is_empty() {
            let notes = Option::from_iter(self.notes.iter().map(|it| ErasureNote::parse(it)));
            let notes = notes.ok_or_else(|| Self::refuse(RefusalCode::UnknownValue, "notes"))?;
            targets.push(ErasureTarget::Notes(notes));
        }
        targets.extend(self.progress.then_some(ErasureTarget::Progress));
        let Some(target) = targets.pop().filter(|_| targets.is_empty()) else {
            return Err(Self::refuse(RefusalCode::MissingField, "subject"));
        };
        Ok(SubjectErasureOrder {
            target,
            dry_run: self.dry_run,
            backups: self.backups,
        })
    }
}

/// A request to learn the reliability of authors.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LearningRequest {
    /// Learns from, and for, the subjects with this prefix. If omitted: all subjects.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_length = 1, examples("geo://"))]
    pub prefix: Option<String>,
    /// Reports the result without storing it.
    #[serde(default)]
    pub dry_run: bool,
    /// Repeats the run that is in force for the prefix, as of its time, and compares the results.
    /// Stores nothing.
    #[serde(default)]
    pub check: bool,
}

impl RequestBody for LearningRequest {
    type Checked = LearningOrder;

    fn check(self) -> Result<LearningOrder, InputRefusal> {
        let prefix = (self.prefix.map(|text| subject("prefix", text))).transpose()?;
        // A check stores nothing either, so `dry_run` adds nothing to it.
        let mode = match (self.check, self.dry_run) {
            (true, _) => LearningMode::Check,
            (false, true) => LearningMode::DryRun,
            (false, false) => LearningMode::Store,
        };
        Ok(LearningOrder { prefix, mode })
    }
}

fn subject(field: &str, text: String) -> Result<Subject, InputRefusal> {
    Subject::new(text).map_err(|refusal| JsonPath::Field(field).relocate(refusal))
}
