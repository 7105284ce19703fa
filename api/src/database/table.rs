//! Types of the resolved table.

use super::{AnswerPage, FeedStart, QueryPlan};
use crate::places::SlotClient;
use api_types::answer::{ChangeCounts, CountedGap, ListedStatement, ResolvedRow, TableMeta};
use dates::UserZone;
use model::record::Predicate;
use model::table::{ColumnCondition, ColumnOrder, TableColumn};
use model::{AgentId, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use tabular::CellDetails;

/// A request for rows of the resolved table.
#[derive(Clone, Debug)]
pub struct TablePlan {
    /// The subjects, how their questions are resolved, and the maximum number of rows or groups.
    pub terms: QueryPlan,
    /// The output to compute from the claims.
    pub product: TableProduct,
    /// The columns that are shown; empty for all.
    pub columns: Vec<TableColumn>,
    /// The conditions that every row must meet.
    pub conditions: Vec<ColumnCondition>,
    /// The time zone in which days are read.
    pub zone: UserZone,
    /// A `valid_at` such as `today` that follows the time as of which the table is read.
    pub moving_valid_at: Option<String>,
    /// The sort order. Ties are broken by subject and period.
    pub order: Vec<ColumnOrder>,
    /// Whether to leave rows in subject order. `order` then only affects which cells they include.
    pub skips_sorting: bool,
    /// The column by whose values rows are counted.
    pub counted_by: Option<TableColumn>,
    /// The details that each cell includes besides its value.
    pub details: CellDetails,
    /// Only rows after this position, taken from [`TablePage::next`].
    pub after: Option<Vec<u8>>,
    /// The query string that this plan was parsed from, to forward to the owners.
    pub query: String,
}

/// The output that owners compute from the claims that they scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableProduct {
    /// Rows of resolved values.
    Rows,
    /// Each author's latest statement in each cell.
    Statements {
        /// Only these authors' statements.
        authors: Option<Vec<AgentId>>,
        /// Whether each claim that counts is a cell, with its value in place of a digest.
        has_values: bool,
        /// The BLAKE3 hash of the name of the table for whose next edition the cells are described.
        table: Option<[u8; 32]>,
    },
    /// How many answers differ from those of an earlier time.
    ChangeCounts {
        /// The earlier time to compare with.
        from: Stamp,
        /// Whether to compare only the questions that got a claim since `from`.
        only_claimed: bool,
    },
}

/// A request to subscribe to the changes of a table.
#[derive(Debug)]
pub struct TableFeedPlan {
    /// The table to follow, without `as_of` or a sort order.
    pub table: TablePlan,
    /// Identifies the table: equal for all requests with the same table parameters.
    pub identity: String,
    /// The point up to which the subscriber already has the table.
    pub from: FeedStart,
    /// Whether to keep streaming once the subscriber has caught up.
    pub follow: bool,
    /// The subscriber, for sharing slots fairly; `None` for the node itself.
    pub client: Option<SlotClient>,
}

/// A page of the [`TableProduct`], covering consecutive subjects.
#[derive(Debug)]
pub struct TablePage {
    /// The rows, in the plan's sort order.
    pub rows: Vec<ResolvedRow>,
    /// The statements, sorted by subject.
    pub statements: Vec<ListedStatement>,
    /// The counts of changed answers across the page's subjects.
    pub changes: ChangeCounts,
    /// The opaque position at which this page ends, if more may follow.
    pub next: Option<Vec<u8>>,
    /// The time, freshness and gaps of the read.
    pub reading: TableReading,
}

/// The metadata of a table read: its time, freshness and gaps.
#[derive(Debug)]
pub struct TableReading {
    /// A page without answers, carrying the read's time, freshness and completeness.
    pub page: AnswerPage,
    /// The number of omissions for each reason.
    pub gaps: BTreeMap<TableGap, u64>,
    /// The predicates of the plan for which no value was found.
    pub absent: BTreeSet<String>,
}

/// Why a table is incomplete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TableGap {
    /// A row's value cannot be compared with a condition, because its type or unit differs.
    Incomparable,
    /// The lens of a question picks no winner.
    Undecided,
    /// A claim on a question is damaged.
    Damaged,
    /// Only the newest claims on a question count.
    Abridged,
    /// A question has too many aliases to follow.
    TooManyNames,
    /// A subject has too many rows for one change.
    TooLarge,
    /// A merge is changing rows of the table, or was interrupted while it did.
    UnfinishedMerge,
}

impl TablePlan {
    /// The predicates that the plan shows, filters, sorts or groups by.
    pub fn predicates(&self) -> impl Iterator<Item = &Predicate> {
        let tested = self.conditions.iter().map(|it| &it.column);
        let sorted = self.order.iter().map(|it| &it.column);
        let all = self
            .columns
            .iter()
            .chain(tested)
            .chain(sorted)
            .chain(&self.counted_by);
        all.filter_map(TableColumn::predicate)
    }
}

impl TableReading {
    /// Converts the metadata into the `meta` object of a response.
    pub fn into_meta(self, cursor: Option<String>) -> TableMeta {
        TableMeta {
            as_of: self.page.as_of.to_string(),
            cursor,
            freshness_ms: self.page.freshness_ms,
            stable_at: self.page.stable_at.map(|stamp| stamp.to_string()),
            may_be_incomplete: self.page.may_be_incomplete,
            stale: self.page.is_stale,
            gaps: self
                .gaps
                .into_iter()
                .map(|(gap, count)| gap.counted(count))
                .collect(),
            absent: self.absent.into_iter().collect(),
            read_all: false,
        }
    }
}

impl TableGap {
    fn counted(self, count: u64) -> CountedGap {
        let (reason, explanation) = match self {
            Self::Incomparable => (
                "incomparable",
                "Rows left out, since a value has another type or unit than its condition",
            ),
            Self::Undecided => (
                "undecided",
                "Questions left out, since their lens picks no winner",
            ),
            Self::Damaged => ("damaged", "Questions left out because of damaged claims"),
            Self::Abridged => (
                "abridged",
                "Questions answered from their newest claims alone",
            ),
            Self::TooManyNames => (
                "too_many_names",
                "Questions with too many aliases to follow",
            ),
            Self::TooLarge => (
                "too_large",
                "Subjects left out, since each has over 16 MiB of rows",
            ),
            Self::UnfinishedMerge => (
                CountedGap::UNFINISHED_MERGE,
                "Merges that are running or were interrupted, so rows may be old or not joined",
            ),
        };
        CountedGap {
            reason: reason.to_owned(),
            count,
            explanation: explanation.to_owned(),
        }
    }
}
