//! Requests and reports for erasing a record, a subject, a prefix or an import.

use model::RecordId;
use model::erasure::ErasureNote;
use model::record::Subject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The most claims that a reply lists as staying, or as counting again.
pub const RELATED_CLAIMS_MAX: usize = 100;

/// The names of the nodes whose files may still hold traces of erased records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileCopies {
    /// Nodes that have not purged their files yet, or do not respond.
    pub nodes: Vec<String>,
    /// Nodes that run an earlier release, which cannot purge erased records from its files.
    pub earlier_release: Vec<String>,
}

/// The progress of a record's erasure.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Erased)]
pub struct RecordErasure {
    /// The id of the record being erased.
    pub id: String,
    /// `erased`, `already_erased`, or `under_way` while some nodes may still have the record.
    #[schema(examples("erased"))]
    pub status: String,
    /// The nodes that may still have the record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_at: Vec<String>,
    /// The claims that this request also erased: earlier imports of the source had put the same
    /// value into the cell with them, or the source had ended the value with them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_erased: Vec<String>,
    /// Up to 100 other claims on the question that have the erased value, and are not erased. For a
    /// gold standard, these are gold standards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub same_value: Vec<String>,
    /// Up to 100 claims by which other imports of the source have put other values into the cell.
    /// They are not erased, although one may be the erased value in another format.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub same_cell: Vec<String>,
    /// Up to 100 earlier claims of the source that may count again, since no note can end them,
    /// such as the earlier rows of a series.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub may_count_again: Vec<String>,
    /// True if another record on the question is damaged, so that only this claim is erased. Copies
    /// of its value may stay, and a claim that it had replaced may count again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub others_unread: bool,
    /// For a key link that was in force: its key, whose records now count as if the link had never
    /// been signed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub changed_key: Option<String>,
    /// How many records of learned models this request also erased, because they contained
    /// something that no other claim states. If there were any, run learning again.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub learned_records: Option<usize>,
    /// Once no node has the record: the nodes whose log, indexes or audit log may still contain
    /// traces of it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_files_of: Vec<String>,
    /// The nodes on an earlier release, whose index and audit log keep words from the record.
    /// Repeat the request once they are upgraded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_purged_at: Vec<String>,
    /// The nodes whose backups are to be rewritten and may still hold the record. Repeat the
    /// request to see their progress.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_backups_of: Vec<String>,
    /// When the last backup that may hold the record expires, in milliseconds since the Unix epoch.
    /// Absent if none holds it, or if `backups` asked to rewrite them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub in_backups_until_ms: Option<u64>,
}

/// The other claims that the erasure of a record bears on; see [`RecordErasure`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RelatedClaims {
    /// The ids of those that are erased too.
    pub also_erased: Vec<String>,
    /// The ids of those that stay.
    pub same_value: Vec<String>,
    /// The ids of the source's other imported values in the cell, which stay.
    pub same_cell: Vec<String>,
    /// The ids of the replaced claims that may count again, whatever their value.
    pub may_count_again: Vec<String>,
    /// Whether they are unknown, because a record on the question is damaged.
    pub are_unread: bool,
    /// The key whose records count differently, since the erased record was a link in force.
    pub changed_key: Option<String>,
}

/// The records that one request erases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ErasureTarget {
    /// The records about these subjects, at least one. Subjects below them are not affected.
    Subjects(Vec<Subject>),
    /// The records about all subjects under this prefix.
    Prefix(Subject),
    /// The claims of the import that has this record.
    Import(RecordId),
    /// What another cluster remembers of its erasures.
    Notes(Vec<ErasureNote>),
    /// None: the request asks how far the earlier ones have come.
    Progress,
}

/// A request to erase many records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectErasureOrder {
    /// The records to erase.
    pub target: ErasureTarget,
    /// Only reports what would be erased.
    pub dry_run: bool,
    /// Whether backups are rewritten without the records.
    pub backups: bool,
}

/// The progress of a subject's erasure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SubjectErasureStatus {
    /// The erasure was only previewed; nothing was erased.
    #[default]
    Preview,
    /// Records remain. Repeat the request for a subject, or ask for the progress.
    UnderWay,
    /// No node has any records about the subject left.
    Erased,
    /// An erasure status that only a later release knows. No node sends this value.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The records found about a subject when the request began, and where data may remain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SubjectErasure {
    /// The progress of the erasure.
    pub status: SubjectErasureStatus,
    /// How many records are about the subject, under the prefix or of the import. For `notes`, how
    /// many of them are new.
    pub records: u64,
    /// Whether the node stopped counting, so that the erasure could begin. A preview counts all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_more_records: bool,
    /// Whether the import does not say which cells it changed. The earlier claims in all of its
    /// cells then end, until the table is imported again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_unchanged_cells: bool,
    /// Whether the import's table has later editions, which lose the cells that they kept from it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_later_editions: bool,
    /// For an import: up to 100 claims that it had replaced, and that count again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub may_count_again: Vec<String>,
    /// For a prefix, an import and `progress`: how many records the answering node has ever erased.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub erased_on_node: Option<u64>,
    /// The number of records by kind.
    pub kinds: BTreeMap<String, u64>,
    /// The number of claims and gold standards by predicate, for the first 1,000 predicates.
    pub predicates: BTreeMap<String, u64>,
    /// The ids of the first 1,000 records.
    pub ids: Vec<String>,
    /// How many records of learned models are also erased, because they contain something that no
    /// other claim states. Includes editions and rules with the subject as their prefix.
    pub learned_records: usize,
    /// The subjects that are not erased, although aliases in force join them to an erased one.
    /// Their values stay in the table. The aliases are erased, so later requests do not list them.
    #[serde(default)]
    pub joined: Vec<String>,
    /// Why the node cannot tell which subjects are joined; absent if it can.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub joined_unknown: Option<String>,
    /// Up to 1,000 other subjects that are not erased, and not in `joined`, although an alias ties
    /// them to an erased one: it was retracted, its curator was withdrawn, or no curator signed it.
    /// They may mean the same person. The aliases are erased, so later requests do not list them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_aliased: Vec<String>,
    /// How many subjects `also_aliased` leaves out; absent if it is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub also_aliased_unlisted: Option<u64>,
    /// The records of imports and merges whose file name, table name or prefix may name the
    /// subject. They are not erased, since they also concern other subjects: erase them by id.
    #[serde(default, skip_serializing_if = "HistoryMentions::is_empty")]
    pub named_in_history: HistoryMentions,
    /// The ids of damaged records that may be about the subject. Erase them by id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreadable: Vec<String>,
    /// The nodes that may still have records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_at: Vec<String>,
    /// The nodes whose log, indexes or audit log may still contain traces of the records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_files_of: Vec<String>,
    /// The nodes on an earlier release, whose index and audit log keep names from the erased
    /// records until the nodes are upgraded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_purged_at: Vec<String>,
    /// The nodes whose backups are to be rewritten and may still hold records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_backups_of: Vec<String>,
    /// When the last backup that may hold the records expires, in milliseconds since the Unix
    /// epoch. Absent if there are no backups, or if `backups` asked to rewrite them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub in_backups_until_ms: Option<u64>,
    /// The records that this request erased, for the audit.
    #[serde(skip)]
    pub ordered: Vec<RecordId>,
}

impl SubjectErasure {
    /// Maximum length of `unreadable`.
    const UNREADABLE_MAX: usize = 1_000;

    /// Adds the ids of damaged records.
    pub fn note_unreadable(&mut self, ids: &[RecordId]) {
        self.unreadable.extend(ids.iter().map(ToString::to_string));
        self.unreadable.truncate(Self::UNREADABLE_MAX);
    }
}

/// The records of imports and merges that may name an erased subject.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryMentions {
    /// Up to 1,000 of the records, sorted by kind and id.
    pub records: Vec<HistoryMention>,
    /// How many more such records there are.
    pub unlisted: u64,
}

/// A record of an import or a merge that may name an erased subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryMention {
    /// The id of the record.
    pub id: String,
    /// The kind of the record, such as `import` or `table_edition`.
    pub kind: String,
    /// The file name, table name or prefix that resembles the subject.
    pub text: String,
}

impl HistoryMentions {
    /// Whether no record was found.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }
}

/// A request to erase one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErasureOrder {
    /// The id of the record to erase.
    pub id: RecordId,
    /// Whether backups are rewritten without the record.
    pub backups: bool,
}
