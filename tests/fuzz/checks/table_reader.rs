//! Invariants of importing a file with any content.
//!
//! The reader never panics, and the column mapping that it guesses can be saved and loaded again.

use intake::{Mapping, RowMapper};
use std::io::Cursor;

/// Maximum number of rows to check, since a small workbook can have a million empty ones.
const ROWS_MAX: usize = 1000;

/// Panics if importing `bytes` violates an invariant.
pub(crate) fn check(bytes: &[u8]) {
    let Ok(table) = intake::read(Cursor::new(bytes.to_vec()), &intake::TableLayout::default())
    else {
        return;
    };
    let mut mapping = Mapping::guess(&table, "file");
    mapping.guess_period(&table);
    mapping.guess_measure(&table, "file");
    mapping.name_columns(&table);
    mapping.read_conventions(&table);
    assert_eq!(
        Mapping::from_toml(&mapping.to_toml()).as_ref(),
        Ok(&mapping),
        "a mapping that was kept is another one"
    );
    let Ok(mut mapper) = RowMapper::new(&mapping, &table, |unit| unit == "kg") else {
        return;
    };
    for row in table.rows().take(ROWS_MAX).map_while(Result::ok) {
        mapper.claims(&row).ok(); // rejecting a row is allowed
    }
}
