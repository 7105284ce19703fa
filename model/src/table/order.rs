//! Sort keys: bytes whose order is that of the rows, so that a cursor can hold one.

use super::TableColumn;
use crate::comparison::Quantity;
use crate::lens::ClaimValue;

/// Texts that share so many bytes sort as equal.
const TEXT_BYTES_MAX: usize = 256;

/// The order by one column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnOrder {
    /// The column that it looks at.
    pub column: TableColumn,
    pub(super) is_descending: bool,
    /// The first unit that was met. Other numbers are converted to it.
    pub(super) unit: Option<String>,
}

/// The kinds of cells, which stand in this order in either direction.
#[derive(Clone, Copy)]
enum CellRank {
    Number,
    OtherUnit,
    Text,
    Missing,
}

impl ColumnOrder {
    /// Appends the key of a cell, by its first value. Keys compare only if the cells were given in
    /// the same order.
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
