//! The resolved table: a row for each subject and period, and a cell for each predicate.

use super::{Decimal, ShownPeriod, Word};
use model::comparison::Quantity;
use model::lens::ClaimValue;
use model::table::{CellView, TableColumn};
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Not;
use utoipa::ToSchema;

/// One page of the resolved table, which has a row for each subject and period.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TableAnswer {
    /// The rows of the resolved table on this page.
    pub result: TableResult,
    /// Metadata of the page, including any gaps.
    pub meta: TableMeta,
}

/// The rows on one page of the resolved table.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TableResult {
    /// The rows in the requested order, then by subject and period.
    pub rows: Vec<ResolvedRow>,
}

/// The resolved values of a subject in one period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResolvedRow {
    /// The subject, under its preferred name if aliases are followed.
    pub subject: String,
    /// The row's period; omitted if the row applies whenever no other row of the subject does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The cells by predicate. Predicates without a winning value are omitted.
    pub cells: BTreeMap<String, ResolvedCell>,
}

/// The resolved value of one predicate in a row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResolvedCell {
    /// A text, a number or a Boolean; an array of them if several hold.
    #[schema(value_type = Value)]
    pub value: CellValue,
    /// The unit, if all the cell's values have the same one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// The unit of each value, if they differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub units: Vec<String>,
    /// True if the cell's texts are references to subjects.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reference: bool,
    /// True if different spellings count as different values.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub exact: bool,
    /// True if the row has a period but this value has none, so other rows may repeat it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub undated: bool,
    /// True if an opposing value has as much support.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub tie: bool,
    /// With `marks=true`: true if `/v1/contested` would list the question for this period.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub contested: bool,
    /// With `marks=true`, when the winning decision or gold standard was accepted, if there is one,
    /// in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decided_at: Option<u64>,
    /// True if the value is a curator's decision, and the sources have changed since.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub sources_changed: bool,
    /// With `marks=true`: `review` or `gold_standard` if such a judgement is in force, and `lapsed`
    /// if the cell is open again because the sources have changed since a review.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("review"))]
    pub judgement: Option<Word>,
    /// With `sources=true`, the first twenty sources that support the value, by title or else by
    /// agent id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// How many supporting sources were omitted from `sources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sources_left_out: Option<usize>,
}

/// The value of a cell of the resolved table, as plain JSON.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum CellValue {
    /// A text, or a reference.
    Text(String),
    /// A number.
    Number(Decimal),
    /// True or false.
    Boolean(bool),
    /// A list of values.
    List(Vec<Self>),
}

/// Metadata for a page of rows: its time, cursor, freshness and gaps.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TableMeta {
    /// The rows reflect the records accepted up to this time, on all pages.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// Where the next page begins; null on the last one. A page may be short or empty before that.
    pub cursor: Option<String>,
    /// How stale the rows may be, as in a query's `meta.freshness_ms`.
    pub freshness_ms: Option<u64>,
    /// The stable time, as in a query's `meta.stable_at`.
    pub stable_at: Option<String>,
    /// True if a node has lost records that the rows may depend on.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub may_be_incomplete: bool,
    /// True if the node lags behind the others, or if it or its zone is cut off from them.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub stale: bool,
    /// The rows or questions missing from this page, counted by reason. Sum the counts of all
    /// pages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<CountedGap>,
    /// The requested predicates that have no value on this page. A predicate that every page lists
    /// may be misspelt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
    /// True if all rows were read for this page, as for a sorted one: `absent` is then final,
    /// although a cursor may follow.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub read_all: bool,
}

/// A count of the rows or questions that a table omits for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CountedGap {
    /// The reason for the omission: `incomparable`, `undecided`, `damaged`, `abridged`,
    /// `too_many_names`, `too_large` or `unfinished_merge`.
    pub reason: String,
    /// The number of rows or questions affected, or of unfinished merges.
    pub count: u64,
    /// A human-readable description of what is counted.
    pub explanation: String,
}

/// The response to a request to count rows.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RowCountAnswer {
    /// The number of matching rows, in total and per group.
    pub result: RowCounts,
    /// Metadata of the table scan, including any gaps.
    pub meta: TableMeta,
}

/// The number of rows, in total and grouped by the values of a column.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RowCounts {
    /// How many rows meet the conditions.
    pub rows: u64,
    /// How many of these rows have a period, which may be over; absent if none has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub dated: Option<u64>,
    /// With `group`, the row count for each value, most frequent first. A row with a list counts
    /// once for each of its values.
    pub groups: Vec<RowGroup>,
    /// How many groups were omitted because of `limit`.
    pub groups_left_out: usize,
}

/// The table rows that have the same value in the grouping column.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RowGroup {
    /// The value as the group's first row spells it; null for the rows without a value.
    #[schema(value_type = Value)]
    pub value: Option<CellValue>,
    /// The unit of the group's value, if that is a number.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// The number of rows in the group.
    pub rows: u64,
}

impl ResolvedRow {
    /// Returns the row's values in a column.
    pub fn view(&self, column: &TableColumn) -> CellView<'_> {
        let value = match column {
            TableColumn::Subject => Some(ClaimValue::Reference(&self.subject)),
            TableColumn::Period => self.period.as_ref().map(|it| ClaimValue::Text(&it.label)),
            TableColumn::Predicate(name) => {
                return self
                    .cells
                    .get(name.as_str())
                    .map(ResolvedCell::view)
                    .unwrap_or_default();
            }
        };
        let period = self
            .period
            .as_ref()
            .filter(|_| *column == TableColumn::Period);
        CellView {
            values: Vec::from_iter(value.map(|value| Quantity { value, unit: "" })),
            period: period.and_then(ShownPeriod::validity),
            ..CellView::default()
        }
    }
}

impl ResolvedCell {
    /// Iterates over the cell's values with their units.
    pub fn quantities(&self) -> impl Iterator<Item = Quantity<'_>> {
        let items = match &self.value {
            CellValue::List(items) => items,
            only @ (CellValue::Text(_) | CellValue::Number(_) | CellValue::Boolean(_)) => {
                std::slice::from_ref(only)
            }
        };
        items.iter().enumerate().filter_map(|(place, item)| {
            let value = match item {
                CellValue::Text(name) if self.reference => ClaimValue::Reference(name),
                CellValue::Text(text) => ClaimValue::Text(text),
                CellValue::Number(number) => ClaimValue::Number(number.get()),
                CellValue::Boolean(truth) => ClaimValue::Boolean(*truth),
                CellValue::List(_) => return None,
            };
            Some(Quantity {
                value,
                unit: self.units.get(place).unwrap_or(&self.unit),
            })
        })
    }

    fn view(&self) -> CellView<'_> {
        CellView {
            values: self.quantities().collect(),
            period: None,
            is_exact: self.exact,
            is_contested: self.contested,
            is_tie: self.tie,
        }
    }
}

impl CountedGap {
    /// The reason given while a merge changes rows of the table.
    pub const UNFINISHED_MERGE: &str = "unfinished_merge";
}

impl TableMeta {
    /// Merges in the metadata of the next page. Start from `Default`, which covers no page.
    pub fn append(&mut self, mut next: Self) {
        if !self.as_of.is_empty() {
            next.freshness_ms = next
                .freshness_ms
                .zip(self.freshness_ms)
                .map(|(one, other)| one.max(other));
            next.may_be_incomplete |= self.may_be_incomplete;
            next.stale |= self.stale;
            next.absent.retain(|name| self.absent.contains(name));
        }
        for gap in self.gaps.drain(..) {
            match next.gaps.iter_mut().find(|it| it.reason == gap.reason) {
                Some(same) => same.count += gap.count,
                None => next.gaps.push(gap),
            }
        }
        *self = next;
    }

    /// Whether the rows were read in the middle of a merge.
    pub fn has_unfinished_merge(&self) -> bool {
        (self.gaps.iter()).any(|gap| gap.reason == CountedGap::UNFINISHED_MERGE)
    }

    /// Returns a warning sentence for each way in which the rows are incomplete or stale.
    pub fn warnings(&self) -> Vec<String> {
        let gaps = self
            .gaps
            .iter()
            .map(|gap| format!("{}: {}.", gap.explanation, gap.count));
        let is_final = self.read_all || self.cursor.is_none();
        let absent = self.absent.iter().filter(|_| is_final);
        let mut warnings: Vec<_> = gaps
            .chain(absent.map(|name| Self::warning_of_absence(name)))
            .collect();
        if self.stale || self.freshness_ms.is_none() {
            warnings.push("This may be stale.".to_owned());
        }
        warnings
    }

    /// The warning for a predicate that has no value anywhere in the table.
    pub fn warning_of_absence(predicate: &str) -> String {
        format!("No value holds for {predicate}.")
    }
}

impl From<ClaimValue<'_>> for CellValue {
    fn from(value: ClaimValue<'_>) -> Self {
        match value {
            ClaimValue::Text(text) | ClaimValue::Reference(text) => Self::Text(text.to_owned()),
            ClaimValue::Number(number) => Self::Number(Decimal(number)),
            ClaimValue::Boolean(truth) => Self::Boolean(truth),
        }
    }
}

/// Implemented by hand for speed: the derived code builds an error for each variant that it tries.
impl<'de> Deserialize<'de> for CellValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(CellVisitor)
    }
}

struct CellVisitor;

impl<'de> Visitor<'de> for CellVisitor {
    type Value = CellValue;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a text, a number, a Boolean or an array")
    }

    fn visit_bool<E: de::Error>(self, truth: bool) -> Result<CellValue, E> {
        Ok(CellValue::Boolean(truth))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<CellValue, E> {
        self.visit_f64(number as f64)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<CellValue, E> {
        self.visit_f64(number as f64)
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<CellValue, E> {
        Ok(CellValue::Number(Decimal(number)))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<CellValue, E> {
        Ok(CellValue::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<CellValue, A::Error> {
        Vec::deserialize(de::value::SeqAccessDeserializer::new(items)).map(CellValue::List)
    }
}
