//! The resolved table: a row for each subject and period, and a cell for each predicate.

use super::{Decimal, ShownPeriod};
use model::comparison::Quantity;
use model::lens::ClaimValue;
use model::table::{CellView, TableColumn};
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Not;
use utoipa::ToSchema;

/// One page of the table.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TableAnswer {
    /// The rows.
    pub result: TableResult,
    /// How they were read, and what they lack.
    pub meta: TableMeta,
}

/// The rows of a page.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TableResult {
    /// In the order that was asked for, then by subject and period.
    pub rows: Vec<ResolvedRow>,
}

/// What holds of a subject in one period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResolvedRow {
    /// The subject, under its preferred name if aliases are followed.
    pub subject: String,
    /// Omitted if the row holds wherever no other row of the subject does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// By predicate. One for which no value holds is omitted.
    pub cells: BTreeMap<String, ResolvedCell>,
}

/// What holds for a predicate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResolvedCell {
    /// A text, a number or a Boolean; an array of them if several hold.
    #[schema(value_type = Value)]
    pub value: CellValue,
    /// The unit of all its values.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// The unit of each value, if they differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub units: Vec<String>,
    /// True if its texts are references to subjects.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reference: bool,
    /// True if different spellings count as different values.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub exact: bool,
    /// True if its row has a period and it has none: other rows may repeat it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub undated: bool,
    /// True if an opposing value has as much support.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub tie: bool,
    /// With `marks=true`: true if `/v1/contested` would list the question for this period.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub contested: bool,
    /// With `marks=true`, if a curator's decision or gold standard holds: when that was accepted,
    /// in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decided_at: Option<u64>,
    /// With `sources=true`, the first twenty that support it: by title, or else by agent id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// How many more support it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sources_left_out: Option<usize>,
}

/// A value as plain JSON.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum CellValue {
    /// A text, or a reference.
    Text(String),
    /// A number.
    Number(Decimal),
    /// True or false.
    Boolean(bool),
    /// Several of these.
    List(Vec<Self>),
}

/// How rows were read.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TableMeta {
    /// The rows reflect the records accepted up to this time, on all pages.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// Where the next page begins; null on the last one. A page may be short or empty before that.
    pub cursor: Option<String>,
    /// As in the answer to a query.
    pub freshness_ms: Option<u64>,
    /// As in the answer to a query.
    pub stable_at: Option<String>,
    /// True if a node has lost records that the rows may depend on.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub may_be_incomplete: bool,
    /// True if the node's zone is cut off from the others.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub stale: bool,
    /// What is left out. Add the counts of all pages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<CountedGap>,
    /// The predicates of the request for which this page met no value. One that every page lists
    /// may be misspelt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
    /// True if all rows were read for this page, as for a sorted one: `absent` is then final,
    /// although a cursor may follow.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub read_all: bool,
}

/// Some rows or questions that a table lacks for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CountedGap {
    /// `incomparable`, `undecided`, `damaged`, `abridged` or `too_many_names`.
    pub reason: String,
    /// How many there are.
    pub count: u64,
    /// What is counted, for people.
    pub explanation: String,
}

/// How many rows there are.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RowCountAnswer {
    /// The counts.
    pub result: RowCounts,
    /// How the rows were read, and what they lack.
    pub meta: TableMeta,
}

/// The number of rows, in all and by the values of a column.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RowCounts {
    /// How many rows meet the conditions.
    pub rows: u64,
    /// With `group`, the most frequent value first. A row counts for each value of its list.
    pub groups: Vec<RowGroup>,
    /// How many more values there are than `limit`.
    pub groups_left_out: usize,
}

/// The rows that share a value.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RowGroup {
    /// As the first of them spells it; null for the rows without any.
    #[schema(value_type = Value)]
    pub value: Option<CellValue>,
    /// The unit of a number.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// How many they are.
    pub rows: u64,
}

impl ResolvedRow {
    /// What it has in a column.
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
        CellView {
            values: Vec::from_iter(value.map(|value| Quantity { value, unit: "" })),
            ..CellView::default()
        }
    }
}

impl ResolvedCell {
    /// Each of its values, with its unit.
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
            is_exact: self.exact,
            is_contested: self.contested,
            is_tie: self.tie,
        }
    }
}

impl TableMeta {
    /// Makes it speak of the next page too. By default it speaks of none.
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

    /// What the rows lack, a sentence each.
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

    /// What people are told of a predicate for which a whole table has no value.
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

/// By hand: the derived one makes an error for each variant that it tries, in every cell.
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
