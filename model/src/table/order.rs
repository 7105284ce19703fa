//! Sort keys: bytes whose order is that of the rows, so that a cursor can hold one.

use super::TableColumn;
use crate::comparison::Quantity;
use crate::lens::ClaimValue;

/// Texts are sorted by only this many leading bytes.
const TEXT_BYTES_MAX: usize = 256;

/// A sort order on one column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnOrder {
    /// The column to sort by.
    pub column: TableColumn,
    pub(super) is_descending: bool,
    /// The first unit seen. Later numbers are converted to it.
    pub(super) unit: Option<String>,
}

/// The kinds of cells. They sort in this order whether the column is ascending or descending.
#[derive(Clone, Copy)]
enum CellRank {
    Number,
    OtherUnit,
    Text,
    Missing,
}

impl ColumnOrder {
    /// Appends a cell's sort key, based on its first value. Keys from two runs are comparable only
    /// if the cells came in the same order, because the first unit seen is used.
    pub fn push_key(&mut self, first: Option<Quantity<'_>>, key: &mut Vec<u8>) {
        let (rank, bytes) = first.map_or((CellRank::Missing, Vec::new()), |it| self.encode(it));
        key.push(rank as u8);
        key.extend(
            bytes
                .iter()
                .map(|byte| if self.is_descending { !byte } else { *byte }),
        );
    }

    fn encode(&mut self, quantity: Quantity<'_>) -> (CellRank, Vec<u8>) {
        let ClaimValue::Number(stated) = quantity.value else {
            return (
                CellRank::Text,
                text_key(&quantity.value.typed().to_lowercase()),
            );
        };
        let converted = match quantity.unit {
            "" => Some(stated),
            unit => quantity.in_unit(
                self.column.predicate_name(),
                self.unit.get_or_insert_with(|| unit.to_owned()),
            ),
        };
        match converted {
            Some(number) => (CellRank::Number, number_key(number)),
            None => (
                CellRank::OtherUnit,
                [text_key(quantity.unit), number_key(stated)].concat(),
            ),
        }
    }
}

fn text_key(text: &str) -> Vec<u8> {
    text.bytes()
        .filter(|byte| *byte != 0)
        .take(TEXT_BYTES_MAX)
        .chain([0])
        .collect()
}

fn number_key(number: f64) -> Vec<u8> {
    let bits = number.to_bits();
    let ascending = if number.is_sign_negative() {
        !bits
    } else {
        bits | 1 << 63
    };
    ascending.to_be_bytes().into()
}
