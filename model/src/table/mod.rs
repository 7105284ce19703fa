//! Filters and sort orders for the rows of the resolved table. They see only the winning values.

mod condition;
mod date_operand;
mod fingerprint;
mod order;
mod row_period;
mod syntax;
#[cfg(test)]
mod tests;

pub use condition::ColumnCondition;
pub use date_operand::DateOperand;
pub use fingerprint::ValueFingerprint;
pub use order::ColumnOrder;
pub use syntax::{parse_columns, parse_conditions, parse_order, quoted_column};

use crate::comparison::Quantity;
use crate::record::{Predicate, Validity};

/// A column of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableColumn {
    /// The subject of a row.
    Subject,
    /// The period of a row.
    Period,
    /// The values that hold for a predicate.
    Predicate(Predicate),
}

/// The contents of one table cell. The default is an empty cell.
#[derive(Debug, Default)]
pub struct CellView<'a> {
    /// The values that hold, in the order of their list.
    pub values: Vec<Quantity<'a>>,
    /// In the column `period`, the bounds of the period whose label is the value.
    pub period: Option<Validity>,
    /// Whether different spellings are different values.
    pub is_exact: bool,
    /// Whether the cell's value is disputed and awaits a curator's decision.
    pub is_contested: bool,
    /// Whether an opposing value has as much support as the cell's winning value.
    pub is_tie: bool,
}

impl TableColumn {
    /// The predicate, if the column is one.
    pub fn predicate(&self) -> Option<&Predicate> {
        match self {
            Self::Predicate(predicate) => Some(predicate),
            Self::Subject | Self::Period => None,
        }
    }

    fn predicate_name(&self) -> &str {
        self.predicate().map_or("", Predicate::as_str)
    }
}
