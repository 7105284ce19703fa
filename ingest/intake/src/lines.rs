//! The lines of a text of any length, one at a time.

use crate::table::TableError;
use std::io::{self, BufRead as _, BufReader, Read};

/// Maximum size in bytes of a line of streamed text, or of a table row.
pub(crate) const LINE_BYTES_MAX: u64 = 16 << 20;

/// Iterates over lines with their 1-based numbers, stopping after an error.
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

/// A reader that returns at most one line per call, so that it knows which line its consumer has
/// reached. A line ends with LF, CRLF or CR.
pub(crate) struct CountedLines<R> {
    text: BufReader<R>,
    line: u64,
    is_after_cr: bool,
    first_line: Option<u64>,
}

impl<R: Read> CountedLines<R> {
    pub(crate) fn new(text: R) -> Self {
        Self {
            text: BufReader::new(text),
            line: 1,
            is_after_cr: false,
            first_line: None,
        }
    }

    /// Returns the number of the first non-empty line read since the previous call.
    pub(crate) fn take_first_line(&mut self) -> u64 {
        self.first_line.take().unwrap_or(self.line)
    }
}

impl<R: Read> Read for CountedLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_break = |byte: &u8| matches!(byte, b'\n' | b'\r');
        let mut lines = self.text.fill_buf()?.split_inclusive(is_break);
        let bytes = lines.next().unwrap_or_default().read(buffer)?;
        self.text.consume(bytes);
        let piece = buffer.get(..bytes).unwrap_or_default();
        if piece.first().is_some_and(|byte| !is_break(byte)) {
            self.first_line.get_or_insert(self.line);
        }
        let completes_crlf = self.is_after_cr && piece == b"\n";
        self.line += u64::from(piece.last().is_some_and(is_break) && !completes_crlf);
        self.is_after_cr = piece.ends_with(b"\r");
        Ok(bytes)
    }
}
