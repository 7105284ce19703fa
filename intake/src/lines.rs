//! The lines of a text of any length, one at a time.

use crate::table::TableError;
use std::io::{BufRead as _, BufReader, Read};

/// The longest line of a text that is not read as a whole, or row of a table, in bytes.
pub(crate) const LINE_BYTES_MAX: u64 = 16 << 20;

/// Each line with its number, from 1. It ends after an error.
pub(crate) fn numbered(text: impl Read) -> impl Iterator<Item = Result<(u64, String), TableError>> {
    let mut text = Some(BufReader::new(text));
    (1..).map_while(move |place| {
        let mut line = String::new();
        let read = text.as_mut()?.take(LINE_BYTES_MAX).read_line(&mut line);
        let error = match read {
            Ok(0) => return None,
            Ok(bytes) if (bytes as u64) < LINE_BYTES_MAX => return Some(Ok((place, line))),
            Ok(_) => TableError::LongLine(place),
            Err(error) => error.into(),
        };
        text = None;
        Some(Err(error))
    })
}
