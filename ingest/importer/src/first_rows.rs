//! Maps the first rows of a table, for a preview.

use super::report::RefusedLine;
use common::text::harmless;
use intake::{MappedClaim, Mapping, Row, RowMapper};

/// Maximum claims shown in a preview.
const SHOWN: usize = 8;
/// Maximum rows previewed, counting only those that pass the filters.
const ROWS_MAX: usize = 100;
/// Maximum rows scanned to find rows that pass the filters.
const ROWS_SEARCHED_MAX: usize = 100_000;

/// The claims and refusals from the first rows that pass the filters.
#[derive(Debug, Default)]
pub struct FirstRows {
    /// The number of rows that have passed the filters.
    pub chosen: usize,
    /// The first few claims.
    pub claims: Vec<MappedClaim>,
    /// The rows that would be refused.
    pub refused: Vec<RefusedLine>,
}

impl FirstRows {
    /// Maps rows until `ROWS_MAX` of them have passed the filters.
    pub fn read(rows: impl Iterator<Item = Row>, mapper: &mut RowMapper) -> Self {
        let mut first = Self::default();
        for row in rows.take(ROWS_SEARCHED_MAX) {
            first.chosen += usize::from(mapper.keeps(&row));
            match mapper.claims(&row) {
                Ok(claims) => first.claims.extend(claims),
                Err(refusal) => first.refused.push(RefusedLine::of_row(row.place, refusal)),
            }
            first.claims.truncate(SHOWN);
            if first.chosen == ROWS_MAX {
                break;
            }
        }
        first
    }

    /// Explains why rows passed the filters but yielded neither claims nor refusals; otherwise
    /// `None`.
    pub fn why_silent(&self, mapping: &Mapping) -> Option<String> {
        let why = match &mapping.value {
            Some(column) => format!(
                "the column {} is empty in the first rows; --predicate and --value name other \
                 columns",
                harmless(column)
            ),
            None => "the first rows have no value beside subject, source and date; --subject, \
                     --source and --date name other columns"
                .to_owned(),
        };
        (self.chosen > 0 && self.claims.is_empty() && self.refused.is_empty()).then_some(why)
    }
}
