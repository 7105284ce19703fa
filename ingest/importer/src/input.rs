//! The lines of an import: from a file or standard input, plain or gzip, told apart by content.
//!
//! A line is never held beyond its limit; a longer one is skipped and reported.

use super::claim::{self, ImportLine};
use super::feed_copy::FEED_HOLD;
use common::failure::CommandFailure;
use flate2::bufread::MultiGzDecoder;
use host::stop::StopRequest;
use host::text_input::without_mark;
use intake::{RenamedPredicate, RowRefusal, Table, TableError, TableLayout, WrittenCell};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;

/// Maximum line length. It matches the node's limit, so every line that `export` writes fits.
pub const LINE_BYTES_MAX: usize = 2400 * 1024;
/// Size of each chunk read from standard input.
const PART_BYTES: usize = 64 * 1024;
/// How much of a stream tells its kind, unless a line ends sooner.
const HEAD_BYTES_MIN: usize = 64;
/// Maximum chunks read ahead of the import.
const PARTS_MAX: usize = 4;
/// How often a reader that waits for input checks whether to stop.
const LOOK: Duration = Duration::from_millis(100);

/// An open file or stream from which an import reads its lines.
pub struct ImportInput {
    lines: Box<dyn BufRead>,
    /// A seekable handle if the input is a Parquet file, whose metadata is at the end.
    parquet: Option<File>,
    consumed: Arc<AtomicU64>,
    bytes_total: Option<u64>,
    number: u64,
    /// Claims converted from a table. If set, they are read instead of `lines`.
    claims: Option<MadeClaims>,
    renamed: Vec<RenamedPredicate>,
    /// Whether the input is UTF-8; `None` until the first non-ASCII line.
    is_utf_8: Option<bool>,
    note: Option<String>,
    /// While this is set, a read of a stream gives up after [`FEED_HOLD`].
    gives_up: Arc<AtomicBool>,
}

/// Claims of a table, each with the line or the row that it comes from.
pub type MadeClaims = Box<dyn Iterator<Item = io::Result<(u64, InputLine)>>>;

/// The bytes read from an input so far, and its total size if known.
pub type InputProgress = (Arc<AtomicU64>, Option<u64>);

/// The result of reading one line of an import's input.
#[derive(Debug, PartialEq, Eq)]
pub enum InputLine {
    /// The line's bytes, without the line ending.
    Bytes(Vec<u8>),
    /// The claim of a table's cell as such a line, and how the table has written its value.
    Cell(Vec<u8>, WrittenCell),
    /// The line is longer than [`LINE_BYTES_MAX`].
    TooLong,
    /// A table row that could not be converted to claims.
    Refused(RowRefusal),
}

impl ImportInput {
    /// Opens standard input. A blocked read ends when `stop` is requested.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if standard input cannot be read.
    pub fn standard(stop: &Arc<StopRequest>) -> Result<Self, CommandFailure> {
        let input = Self::of_stream(io::stdin(), stop);
        input.map_err(|error| CommandFailure::of("cannot read the input", &error))
    }

    /// Opens a plain or gzipped file as the input of an import.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the file cannot be read.
    pub fn open(path: &Path) -> Result<Self, CommandFailure> {
        let unreadable = |error: io::Error| {
            CommandFailure::of(format!("cannot read {}", path.display()), &error)
        };
        let file = File::open(path).map_err(unreadable)?;
        let metadata = file.metadata().map_err(unreadable)?;
        if metadata.is_dir() {
            return Err(CommandFailure::Usage(format!(
                "{} is a folder; name a file, or - for the input",
                path.display()
            )));
        }
        if !metadata.is_file() {
            return Self::of_stream(file, &Arc::default()).map_err(unreadable);
        }
        let mut head = [0; 4];
        let is_parquet = file.read_exact_at(&mut head, 0).is_ok() && intake::is_parquet(&head);
        let parquet = is_parquet.then(|| file.try_clone()).transpose();
        let bytes_total = Some(metadata.len());
        let file = WatchedFile {
            file,
            opened: metadata,
        };
        Ok(Self {
            parquet: parquet.map_err(unreadable)?,
            ..Self::new(file, bytes_total).map_err(unreadable)?
        })
    }

    fn of_stream(source: impl Read + Send + 'static, stop: &Arc<StopRequest>) -> io::Result<Self> {
        let mut input = SlowInput::new(source, stop)?;
        let gives_up = Arc::clone(&input.gives_up);
        // The kind of input is told from the first read, and a pipe may bring single bytes.
        let mut head = Vec::new();
        let mut part = vec![0; PART_BYTES];
        while head.len() < HEAD_BYTES_MIN && !head.contains(&b'\n') {
            match input.read(&mut part)? {
                0 => break,
                count => head.extend(part.iter().take(count)),
            }
        }
        Ok(Self {
            gives_up,
            ..Self::new(io::Cursor::new(head).chain(input), None)?
        })
    }

    fn new(source: impl Read + 'static, bytes_total: Option<u64>) -> io::Result<Self> {
        let consumed = Arc::new(AtomicU64::new(0));
        let mut raw = BufReader::with_capacity(
            256 * 1024,
            CountedInput {
                source,
                consumed: Arc::clone(&consumed),
            },
        );
        let is_gzip = raw.fill_buf()?.starts_with(&[0x1f, 0x8b]);
        let lines: Box<dyn BufRead> = if is_gzip {
            Box::new(BufReader::new(MultiGzDecoder::new(raw)))
        } else {
            Box::new(raw)
        };
        let lines = with_line_feeds(lines)?;
        Ok(Self {
            lines,
            parquet: None,
            consumed,
            bytes_total,
            number: 0,
            claims: None,
            renamed: Vec::new(),
            is_utf_8: None,
            note: None,
            gives_up: Arc::default(),
        })
    }

    /// Detects whether the input is a table or a file of claims, from the first line that is not a
    /// malformed JSON object. If the user gave a mapping (`is_mapped`), ambiguous input is a table.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read.
    pub fn is_table(&mut self, is_mapped: bool) -> io::Result<bool> {
        let mut head = Vec::new();
        let mut begin = self.lines.by_ref().take(LINE_BYTES_MAX as u64);
        let mut last = 0;
        let mut is_table = None;
        while begin.read_until(b'\n', &mut head)? > 0 {
            let line = String::from_utf8_lossy(content(&head, last)).into_owned();
            let line = line.as_bytes();
            last = head.len();
            let is_object =
                line.starts_with(b"{") && serde_json::from_slice::<IgnoredAny>(line).is_ok();
            if !line.is_empty() && (is_object || is_table.is_none()) {
                is_table = Some(!is_claim(line, is_mapped));
            }
            if is_object || is_table == Some(true) || names_predicate(line) {
                break;
            }
        }
        let rest = std::mem::replace(&mut self.lines, Box::new(io::empty()));
        self.lines = Box::new(io::Cursor::new(head).chain(rest));
        Ok(is_table == Some(true))
    }

    /// Whether the input is empty.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read.
    pub fn is_empty(&mut self) -> io::Result<bool> {
        Ok(self.lines.fill_buf()?.is_empty())
    }

    /// Whether the input begins with `bytes`.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read.
    pub fn begins_with(&mut self, bytes: &[u8]) -> io::Result<bool> {
        Ok(self.lines.fill_buf()?.starts_with(bytes))
    }

    /// Converts the input into a reader of its decompressed bytes.
    pub fn into_bytes(self) -> Box<dyn BufRead> {
        self.lines
    }

    /// Opens the input as a table, and returns it with a progress counter.
    ///
    /// # Errors
    ///
    /// [`TableError`] if the input is not a readable table.
    pub fn into_table(self, layout: &TableLayout) -> Result<(Table, InputProgress), TableError> {
        let table = match self.parquet {
            Some(source) => {
                self.consumed.store(0, Ordering::Relaxed);
                let consumed = Arc::clone(&self.consumed);
                intake::read_parquet(CountedInput { source, consumed })
            }
            None => intake::read(self.lines, layout),
        };
        let table = table?.with_partition_note(layout);
        Ok((table, (self.consumed, self.bytes_total)))
    }

    /// Wraps claims converted from a table as an input.
    pub fn of_claims(claims: MadeClaims, (consumed, bytes_total): InputProgress) -> Self {
        Self {
            lines: Box::new(io::empty()),
            parquet: None,
            consumed,
            bytes_total,
            number: 0,
            claims: Some(claims),
            renamed: Vec::new(),
            is_utf_8: None,
            note: None,
            gives_up: Arc::default(),
        }
    }

    /// Attaches the list of predicates that earlier releases named differently.
    #[must_use]
    pub fn with_renamed(self, renamed: Vec<RenamedPredicate>) -> Self {
        Self { renamed, ..self }
    }

    /// The input's predicates that earlier releases named differently.
    pub fn renamed(&self) -> &[RenamedPredicate] {
        &self.renamed
    }

    /// Number of bytes read so far, before decompression.
    pub fn consumed(&self) -> u64 {
        self.consumed.load(Ordering::Relaxed)
    }

    /// Size of the input in bytes; `None` for a stream.
    pub fn bytes_total(&self) -> Option<u64> {
        self.bytes_total
    }

    /// Waits for the next line, and returns `true` if a stream brings none for a while.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read.
    pub fn pauses(&mut self) -> io::Result<bool> {
        loop {
            self.gives_up.store(true, Ordering::Relaxed);
            let next = self.lines.fill_buf().map(|bytes| bytes.first().copied());
            self.gives_up.store(false, Ordering::Relaxed);
            match next {
                Ok(Some(b'\n')) => self.lines.consume(1),
                Ok(_) => return Ok(false),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
                Err(error) => return Err(error),
            }
            self.number += 1;
        }
    }

    /// Returns the next non-blank line with its 1-based number; `None` at the end.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read or its gzip stream is corrupt.
    pub fn next_line(&mut self) -> io::Result<Option<(u64, InputLine)>> {
        if let Some(claims) = &mut self.claims {
            return claims.next().transpose();
        }
        loop {
            let mut bytes = Vec::new();
            let limit = LINE_BYTES_MAX as u64 + 1;
            if self
                .lines
                .by_ref()
                .take(limit)
                .read_until(b'\n', &mut bytes)?
                == 0
            {
                return Ok(None);
            }
            self.number += 1;
            if self.number == 1 {
                bytes = without_mark(&bytes)?.to_vec();
            }
            let is_whole = bytes.last() == Some(&b'\n');
            if !is_whole && bytes.len() > LINE_BYTES_MAX {
                self.lines.skip_until(b'\n')?;
                return Ok(Some((self.number, InputLine::TooLong)));
            }
            let trimmed = bytes.trim_ascii_end().len();
            bytes.truncate(trimmed);
            if !bytes.is_empty() {
                return Ok(Some((self.number, self.decoded(bytes))));
            }
        }
    }

    /// Takes what the user should know about the lines that were read so far.
    pub fn take_note(&mut self) -> Option<String> {
        self.note.take()
    }

    /// Converts a line to UTF-8. Invalid UTF-8 is decoded as Windows-1252, or refused if earlier
    /// non-ASCII text was UTF-8.
    fn decoded(&mut self, line: Vec<u8>) -> InputLine {
        if line.is_ascii() {
            return InputLine::Bytes(line);
        }
        if std::str::from_utf8(&line).is_ok() {
            self.is_utf_8 = Some(true);
            return InputLine::Bytes(line);
        }
        let begins_as_utf_8 = line
            .utf8_chunks()
            .take(1)
            .any(|part| !part.valid().is_ascii());
        if begins_as_utf_8 || self.is_utf_8 == Some(true) {
            return InputLine::Refused(RowRefusal {
                field: "body".to_owned(),
                expected: "UTF-8, like the text before it",
                found: Some("bytes of another encoding".to_owned()),
            });
        }
        if self.is_utf_8.replace(false).is_none() {
            let number = self.number;
            self.note = Some(format!(
                "line {number} is not UTF-8: such lines are read as Windows-1252"
            ));
        }
        InputLine::Bytes(intake::from_windows_1252(&line).into_bytes())
    }
}

impl std::fmt::Debug for ImportInput {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Input(line {})", self.number)
    }
}

/// Returns `text[from..]` without a byte order mark or surrounding whitespace.
fn content(text: &[u8], from: usize) -> &[u8] {
    let text = text.get(from..).unwrap_or_default();
    text.strip_prefix(b"\xef\xbb\xbf")
        .unwrap_or(text)
        .trim_ascii()
}

/// Whether a line is meant as a claim, or was written by `feed` or `export`.
fn is_claim(line: &[u8], is_mapped: bool) -> bool {
    let Ok(Value::Object(fields)) = serde_json::from_slice(line) else {
        // A malformed claim still counts as a claim, so that its error is reported. A JSON document
        // differs in that it continues past its first line.
        let is_meant = line.ends_with(b"}") && line.len() < LINE_BYTES_MAX || names_predicate(line);
        // TriG and RTF begin with a brace, too.
        let inside = line.strip_prefix(b"{").map(<[u8]>::trim_ascii_start);
        let marks = ["<", "[", "(", "_:", "\\rtf"];
        let is_other = |inside: &[u8]| marks.iter().any(|mark| inside.starts_with(mark.as_bytes()));
        return !is_mapped && is_meant && inside.is_some_and(|inside| !is_other(inside));
    };
    let has = |name| fields.contains_key(name);
    let is_typed = fields.get("object").is_some_and(Value::is_object);
    let named = ["subject", "predicate", "object"]
        .into_iter()
        .filter(|name| has(*name));
    let is_meant = named.count() >= 2 && (is_typed || !is_mapped && !has("value"));
    is_meant
        || claim::parse(line).is_ok_and(|line| !is_mapped || !matches!(line, ImportLine::Envelope))
}

fn names_predicate(line: &[u8]) -> bool {
    let field = b"\"predicate\"";
    let mut parts = line.windows(field.len()).take(PART_BYTES);
    parts.any(|part| part == field)
}

/// Converts classic Mac line endings (a lone carriage return) to line feeds. Input with zero bytes,
/// such as a workbook or UTF-16, is left unchanged.
fn with_line_feeds(mut lines: Box<dyn BufRead>) -> io::Result<Box<dyn BufRead>> {
    let head = lines.fill_buf()?;
    let has = |byte| head.contains(&byte);
    if !has(b'\r') || has(b'\n') || has(0) {
        return Ok(lines);
    }
    Ok(Box::new(BufReader::new(LineFeedReader(lines))))
}

struct LineFeedReader(Box<dyn BufRead>);

impl Read for LineFeedReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        for byte in buffer.iter_mut().take(count) {
            if *byte == b'\r' {
                *byte = b'\n';
            }
        }
        Ok(count)
    }
}

/// A file reader that fails at the end if the file was rewritten meanwhile. Appending is allowed.
struct WatchedFile {
    file: File,
    opened: Metadata,
}

impl Read for WatchedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        if count == 0 && !buffer.is_empty() && self.opened.len() > 0 {
            let now = self.file.metadata()?;
            let is_rewritten = match now.len().cmp(&self.opened.len()) {
                std::cmp::Ordering::Less => true,
                std::cmp::Ordering::Equal => now.modified()? != self.opened.modified()?,
                std::cmp::Ordering::Greater => false,
            };
            if is_rewritten {
                return Err(io::Error::other(TableError::Changed));
            }
        }
        Ok(count)
    }
}

struct CountedInput<R> {
    source: R,
    consumed: Arc<AtomicU64>,
}

impl<R: Read> Read for CountedInput<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        self.consumed.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

impl<R: Seek> Seek for CountedInput<R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.source.seek(to)
    }
}

/// Reads a source that may block for a long time on a separate thread, so that the wait can be
/// cancelled.
struct SlowInput {
    parts: Receiver<io::Result<Vec<u8>>>,
    part: io::Cursor<Vec<u8>>,
    stop: Arc<StopRequest>,
    gives_up: Arc<AtomicBool>,
}

impl SlowInput {
    fn new(mut source: impl Read + Send + 'static, stop: &Arc<StopRequest>) -> io::Result<Self> {
        let (sender, parts) = sync_channel(PARTS_MAX);
        let read_all = move || {
            loop {
                let mut part = vec![0; PART_BYTES];
                let read = source
                    .read(&mut part)
                    .inspect(|count| part.truncate(*count));
                let is_last = !matches!(read, Ok(1..));
                if sender.send(read.map(|_| part)).is_err() || is_last {
                    return;
                }
            }
        };
        std::thread::Builder::new()
            .name("input".to_owned())
            .spawn(read_all)?;
        Ok(Self {
            parts,
            part: io::Cursor::default(),
            stop: Arc::clone(stop),
            gives_up: Arc::default(),
        })
    }
}

impl Read for SlowInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut waited = Duration::ZERO;
        loop {
            let count = self.part.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            match self.parts.recv_timeout(LOOK) {
                Ok(part) => {
                    self.part = io::Cursor::new(part?);
                    continue;
                }
                Err(RecvTimeoutError::Disconnected) => return Ok(0),
                Err(RecvTimeoutError::Timeout) => waited += LOOK,
            }
            let is_stopped = self.stop.is_asked();
            if (is_stopped || waited >= FEED_HOLD) && self.gives_up.load(Ordering::Relaxed) {
                return Err(io::ErrorKind::WouldBlock.into());
            } else if is_stopped {
                return Err(io::Error::other("stopped"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Cursor, Write as _};

    fn lines(bytes: Vec<u8>) -> Vec<(u64, InputLine)> {
        let mut input = ImportInput::new(Cursor::new(bytes), None).unwrap();
        std::iter::from_fn(|| input.next_line().unwrap()).collect()
    }

    fn line(number: u64, text: &str) -> (u64, InputLine) {
        (number, InputLine::Bytes(text.into()))
    }

    #[test]
    fn gzip_is_detected_by_content() {
        let text = b"a\r\n\n  \nb";
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(text).unwrap();
        let expected = [line(1, "a"), line(4, "b")];
        assert_eq!(lines(text.to_vec()), expected);
        let mut gzip = gzip.finish().unwrap();
        assert_eq!(lines(gzip.clone()), expected);
        let rest = Cursor::new(gzip.split_off(1));
        let slow = ImportInput::of_stream(Cursor::new(gzip).chain(rest), &Arc::default());
        assert_eq!(slow.unwrap().next_line().unwrap(), Some(line(1, "a")));
        assert_eq!(lines(Vec::new()), []);
        assert_eq!(lines(b"a\rb\r".to_vec()), [line(1, "a"), line(2, "b")]);
    }

    #[test]
    fn a_file_that_is_cut_while_it_is_read_does_not_just_end() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "a\nb\n").unwrap();
        let mut input = ImportInput::open(file.path()).unwrap();
        std::fs::write(&file, "").unwrap();
        let error = (0..3).find_map(|_| input.next_line().err()).unwrap();
        assert!(
            error
                .to_string()
                .contains("changed while it was being read")
        );
    }

    #[test]
    fn a_broken_first_line_does_not_say_what_a_file_is() {
        let is_table = |text: &str| {
            let input = ImportInput::new(Cursor::new(text.to_owned()), None);
            input.unwrap().is_table(false).unwrap()
        };
        let claim = r#"{"subject":"a","predicate":"b","object":{"type":"Text","value":"c"}}"#;
        assert!(is_table("{\"size\":NaN}\n\n{\"size\":2}\n"));
        assert!(!is_table(&format!("{{\"size\":NaN}}\n{claim}\n")));
        assert!(!is_table("{\"predicate\":NaN}\n"));
        assert!(is_table("{ <a:s> <a:p> 1 . }\n"));
    }

    #[test]
    fn lines_are_windows_1252_until_one_is_utf_8() {
        let read = lines(b"caf\xe9\n\x80\ncaf\xc3\xa9\ncaf\xe9\n".to_vec());
        assert_eq!(read[..3], [line(1, "café"), line(2, "€"), line(3, "café")]);
        assert!(matches!(read[3], (4, InputLine::Refused(_))), "{read:?}");
    }

    #[test]
    fn a_line_beyond_the_limit_is_skipped_and_numbered() {
        let mut bytes = vec![b'x'; LINE_BYTES_MAX];
        bytes.extend_from_slice(b"\nb\n");
        bytes.extend(vec![b'y'; LINE_BYTES_MAX + 1]);
        bytes.extend_from_slice(b"\nd");
        let read = lines(bytes);
        assert_eq!(read.len(), 4);
        assert_eq!(
            &read[1..],
            [line(2, "b"), (3, InputLine::TooLong), line(4, "d")]
        );
    }
}
