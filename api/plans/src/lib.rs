//! The plans and the results of reads: the types that the HTTP interface and the resolution of
//! claims share. They know neither HTTP nor a store.

mod aliases;
mod conflicts;
mod digest;
mod imports;
mod merges;
mod read;
mod selection;

pub use aliases::{AliasPlan, AliasedNames, CountingAlias};
pub use conflicts::{ConflictFilter, OpenConflicts, has_verdict, is_settled, needs_no_verdict};
pub use digest::{DigestedResult, ResultDigest};
pub use imports::{ImportPlace, ImportsPlan, NextImportPlan};
pub use merges::{LastMergeStart, MergeQuestion, StoredMerge};
pub use read::{
    AbridgedQuestion, AnswerDetail, AnswerPage, ClaimFilter, ClaimView, ClaimWindow, Consistency,
    DamagedQuestion, DefinedPredicate, ExportPage, ExportPosition, ListedRule, PrintedAnswer,
    PrintedForm, QueryPlan, ReadError, RecordError, RelayedAnswer, ResolvedQuestion, RulePlan,
    StoredEnvelope, UnlistedPast, ValidAt, VoteTarget,
};
pub use selection::{QuestionSelection, WholeList};
