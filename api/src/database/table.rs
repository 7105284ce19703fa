//! Types of the resolved table.

use super::{AnswerPage, FeedStart, QueryPlan};
use api_types::access::ClientNetwork;
use api_types::answer::{ChangeCounts, CountedGap, ListedStatement, ResolvedRow, TableMeta};
use model::record::Predicate;
use model::table::{ColumnCondition, ColumnOrder, TableColumn};
use model::{AgentId, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use tabular::CellDetails;

/// Which rows and cells are wanted.
#[derive(Clone, Debug)]
pub struct TablePlan {
    /// The subjects, how their questions are resolved, and the most rows or groups.
    pub terms: QueryPlan,
    /// What is made of their claims.
    pub product: TableProduct,
    /// The columns that are shown; empty for all.
    pub columns: Vec<TableColumn>,
    /// A row must meet all of these.
    pub conditions: Vec<ColumnCondition>,
    /// Rows that these leave equal stand by subject and period.
    pub order: Vec<ColumnOrder>,
    /// Whether all rows stand by subject. The order then only says which cells they have.
    pub skips_sorting: bool,
    /// The column by whose values rows are counted.
    pub counted_by: Option<TableColumn>,
    /// What a cell tells beside its value.
    pub details: CellDetails,
    /// Only rows after this place: [`TablePage::next`].
    pub after: Option<Vec<u8>>,
    /// The parameters that it was read from, for the owners.
    pub query: String,
}

/// What owners make of the claims that they scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableProduct {
    /// The values that hold.
    Rows,
    /// What authors say last in each cell.
    Statements {
        /// Only this one.
        author: Option<AgentId>,
        /// Whether each claim that counts is a cell, with its value in place of a digest.
        has_values: bool,
    },
    /// How many answers differ from those of an earlier time.
    ChangeCounts {
        /// That time.
        from: Stamp,
        /// Whether only the questions are compared that got a claim since.
        only_claimed: bool,
    },
}

/// The table whose changes a subscriber wants.
#[derive(Debug)]
pub struct TableFeedPlan {
    /// Without a time or an order.
    pub table: TablePlan,
    /// The same for all requests for that table.
    pub identity: String,
    /// What the subscriber has of it.
    pub from: FeedStart,
    /// Whether to go on once its copy is current.
    pub follow: bool,
    /// Who asks, where that is known.
    pub client: Option<ClientNetwork>,
}

/// The [`TableProduct`] of consecutive subjects.
#[derive(Debug)]
pub struct TablePage {
    /// In the order of the plan.
    pub rows: Vec<ResolvedRow>,
    /// By subject.
    pub statements: Vec<ListedStatement>,
    /// Of all these subjects.
    pub changes: ChangeCounts,
    /// The place at which they end, if more may follow. Only a node can read it.
    pub next: Option<Vec<u8>>,
    /// How they were read.
    pub reading: TableReading,
}

/// How some rows were read, and what they lack.
#[derive(Debug)]
pub struct TableReading {
    /// Without answers: for the time, and how fresh and whole the records were.
    pub page: AnswerPage,
    /// How often something was left out.
    pub gaps: BTreeMap<TableGap, u64>,
    /// The predicates of the plan for which no value was met.
    pub absent: BTreeSet<String>,
}

/// Why a table lacks something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TableGap {
    /// It is unknown whether a row meets a condition.
    Incomparable,
    /// The lens of a question picks no winner.
    Undecided,
    /// A claim on a question is damaged.
    Damaged,
    /// Only the newest claims on a question count.
    Abridged,
    /// A question has too many aliases to follow.
    TooManyNames,
}

impl TablePlan {
    /// The predicates that it names, for any purpose.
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
    /// As a client is told.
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
        };
        CountedGap {
            reason: reason.to_owned(),
            count,
            explanation: explanation.to_owned(),
        }
    }
}
