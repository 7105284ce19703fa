//! Detects the encoding of a text, and decodes it to UTF-8.

use crate::encoding::{EncodingGuess, LegacyEncoding};
use encoding_rs::{Decoder, Encoding, UTF_16BE, UTF_16LE, WINDOWS_1252};
use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// Size of each chunk read from the source.
const PART_BYTES: usize = 64 * 1024;
/// An encoding is guessed from this many bytes, from the first one that is not ASCII.
const GUESSED_BYTES: usize = 256 * 1024;

/// Reads text with or without a byte order mark, in Unicode or a legacy encoding, as UTF-8.
///
/// Text without a byte order mark is assumed to be UTF-8 until an invalid byte appears. If
/// everything before its word was ASCII, the reader switches to the encoding that the user or the
/// markup names, or else to a guessed one. Otherwise it fails rather than produce wrong characters.
#[derive(Debug)]
pub struct TextReader<R> {
    source: R,
    encoding: TextEncoding,
    /// The encoding of text that turns out not to be UTF-8, if it is known.
    legacy: Option<LegacyEncoding>,
    /// Whether a guess always takes Windows-1252.
    pub(crate) is_western: bool,
    /// Gets the encoding when it is guessed.
    pub(crate) guessed: Rc<Cell<Option<EncodingGuess>>>,
    /// Is set when an invalid character of UTF-16 is replaced.
    pub(crate) has_replaced: Rc<Cell<bool>>,
    /// Bytes read but not yet decoded, such as an incomplete character.
    raw: Vec<u8>,
    /// Decoded bytes not yet returned to the caller.
    decoded: io::Cursor<Vec<u8>>,
    is_over: bool,
}

#[derive(Debug)]
enum TextEncoding {
    /// Too few bytes were read to check for a byte order mark.
    Unknown,
    /// Only ASCII has been seen so far.
    Ascii,
    Utf8,
    Other(Box<Decoder>),
}

impl<R: Read> TextReader<R> {
    /// A reader of `source`. Nothing is read yet. `legacy` is its encoding, unless that is Unicode.
    pub fn new(source: R, legacy: Option<LegacyEncoding>) -> Self {
        Self {
            source,
            encoding: TextEncoding::Unknown,
            legacy,
            is_western: false,
            guessed: Rc::default(),
            has_replaced: Rc::default(),
            raw: Vec::new(),
            decoded: io::Cursor::default(),
            is_over: false,
        }
    }

    /// Reads and decodes the next chunk.
    fn fill(&mut self) -> io::Result<()> {
        let kept = self.raw.len();
        self.raw.resize(kept + PART_BYTES, 0);
        let count = self
            .source
            .read(self.raw.get_mut(kept..).unwrap_or_default())?;
        self.raw.truncate(kept + count);
        self.is_over = count == 0;
        if matches!(self.encoding, TextEncoding::Unknown) {
            if self.raw.len() < 4 && !self.is_over {
                return Ok(()); // a byte order mark may still be incomplete
            }
            self.encoding = self.begin();
        }
        let raw = std::mem::take(&mut self.raw);
        let text = match &mut self.encoding {
            TextEncoding::Other(decoder) => {
                decode(decoder, &raw, self.is_over, &self.has_replaced)?
            }
            TextEncoding::Unknown | TextEncoding::Ascii | TextEncoding::Utf8 => self.plain(raw)?,
        };
        self.decoded = io::Cursor::new(text);
        Ok(())
    }

    /// Detects the encoding from the first bytes, and strips any byte order mark.
    fn begin(&mut self) -> TextEncoding {
        let other = |encoding: &'static Encoding| {
            TextEncoding::Other(Box::new(encoding.new_decoder_with_bom_removal()))
        };
        if self.raw.starts_with(b"\xef\xbb\xbf") {
            self.raw.drain(..3);
            TextEncoding::Utf8
        } else if self.raw.starts_with(b"\xff\xfe") {
            other(UTF_16LE)
        } else if self.raw.starts_with(b"\xfe\xff") {
            other(UTF_16BE)
        } else if let [b' '..=b'~', 0, b' '..=b'~', 0, ..] = *self.raw {
            other(UTF_16LE)
        } else if let [0, b' '..=b'~', 0, b' '..=b'~', ..] = *self.raw {
            other(UTF_16BE)
        } else {
            self.legacy = self.legacy.or_else(|| declared(&self.raw));
            TextEncoding::Ascii
        }
    }

    /// Validates a chunk as UTF-8. Falls back to the legacy encoding if only ASCII precedes an
    /// invalid byte.
    fn plain(&mut self, mut raw: Vec<u8>) -> io::Result<Vec<u8>> {
        let Err(error) = std::str::from_utf8(&raw) else {
            self.note(&raw);
            return Ok(raw);
        };
        let valid = error.valid_up_to();
        let is_cut = error.error_len().is_none() && !self.is_over;
        if is_cut {
            self.raw = raw.split_off(valid);
            self.note(&raw);
            return Ok(raw);
        }
        let before = raw.get(..valid).unwrap_or_default();
        // The first characters of a legacy encoding may be valid UTF-8 by chance.
        let mut after_ascii = before.iter().skip_while(|byte| byte.is_ascii());
        let may_be_legacy = after_ascii.all(|byte| !byte.is_ascii()) || self.legacy.is_some();
        if matches!(self.encoding, TextEncoding::Ascii) && may_be_legacy {
            let legacy = self
                .legacy
                .map_or_else(|| self.guess(&mut raw, valid), Ok)?;
            let mut decoder = legacy.0.new_decoder_without_bom_handling();
            let text = decode(&mut decoder, &raw, self.is_over, &self.has_replaced)?;
            self.encoding = TextEncoding::Other(Box::new(decoder));
            return Ok(text);
        }
        Err(damaged_utf_8(
            &raw,
            matches!(self.encoding, TextEncoding::Ascii),
        ))
    }

    /// Guesses the encoding of `raw`, which is ASCII up to `start`, and reads on for that.
    fn guess(&mut self, raw: &mut Vec<u8>, start: usize) -> io::Result<LegacyEncoding> {
        let lacking = (start + GUESSED_BYTES).saturating_sub(raw.len());
        self.source.by_ref().take(lacking as u64).read_to_end(raw)?;
        if is_mostly_utf_8(raw) {
            return Err(damaged_utf_8(raw, true));
        }
        let guess = EncodingGuess::of(raw, self.is_western);
        self.guessed.set(Some(guess));
        Ok(guess.taken)
    }

    fn note(&mut self, text: &[u8]) {
        if !text.is_ascii() {
            self.encoding = TextEncoding::Utf8;
        }
    }
}

/// Whether a text has far more valid characters beyond ASCII than faults. In a legacy encoding, few
/// are valid by chance.
fn is_mostly_utf_8(raw: &[u8]) -> bool {
    let chunks = raw.utf8_chunks();
    let valid = chunks.clone().flat_map(|it| it.valid().chars());
    let faults = chunks.filter(|it| !it.invalid().is_empty());
    valid.filter(|it| !it.is_ascii()).count() > 2 * faults.count()
}

/// The error for the first invalid byte of `raw`, with the text before it in its line.
fn damaged_utf_8(raw: &[u8], may_be_legacy: bool) -> io::Error {
    let shown = end_of_line(raw.utf8_chunks().next().map_or("", |it| it.valid()));
    let advice = match may_be_legacy && !is_mostly_utf_8(raw) {
        true => ", or name its encoding with --encoding",
        false => "",
    };
    let what =
        format!("it is UTF-8 in part, but has an invalid byte after {shown:?}: correct it{advice}");
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// The end of the last line of a text, for a message.
fn end_of_line(text: &str) -> &str {
    const SHOWN_BYTES_MAX: usize = 60;
    let line = text.rsplit('\n').next().unwrap_or_default();
    let start = line.floor_char_boundary(line.len().saturating_sub(SHOWN_BYTES_MAX));
    line.split_at(start).1
}

/// Decodes a line of Windows-1252 bytes to a string.
pub fn from_windows_1252(line: &[u8]) -> String {
    WINDOWS_1252
        .decode_without_bom_handling(line)
        .0
        .into_owned()
}

/// The legacy encoding that XML or HTML names at its beginning.
fn declared(head: &[u8]) -> Option<LegacyEncoding> {
    const DECLARATION_BYTES_MAX: usize = 1024;
    let head = String::from_utf8_lossy(head.get(..DECLARATION_BYTES_MAX).unwrap_or(head));
    let markup = head.trim_start().strip_prefix('<')?;
    let (_, rest) = markup
        .split_once("encoding=")
        .or(markup.split_once("charset="))?;
    let label = rest
        .trim_start_matches(['"', '\''])
        .split(['"', '\'', '>', ' '])
        .next()?;
    label.parse().ok()
}

/// Decodes a chunk. An invalid character is an error, except in UTF-16: programs that cut texts at
/// a length write half characters into files that are otherwise in order.
fn decode(
    decoder: &mut Decoder,
    raw: &[u8],
    is_over: bool,
    has_replaced: &Cell<bool>,
) -> io::Result<Vec<u8>> {
    let length = decoder
        .max_utf8_buffer_length(raw.len())
        .unwrap_or(raw.len() * 3);
    let mut text = String::with_capacity(length);
    // The result can be ignored: the buffer is large enough.
    let (_result, _read, has_errors) = decoder.decode_to_string(raw, &mut text, is_over);
    let encoding = decoder.encoding();
    if has_errors && [UTF_16LE, UTF_16BE].contains(&encoding) {
        has_replaced.set(true);
    } else if has_errors {
        let valid = text.split(char::REPLACEMENT_CHARACTER).next();
        let place = match raw.is_empty() {
            true => "at its end".to_owned(),
            false => format!("after {:?}", end_of_line(valid.unwrap_or_default())),
        };
        let what = format!(
            "it is read as {}, but has a cut or invalid character {place}: correct it, or name \
             another encoding with --encoding",
            encoding.name()
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, what));
    }
    Ok(text.into_bytes())
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.decoded.read(buffer)?;
            if count > 0 || buffer.is_empty() || self.is_over {
                return Ok(count);
            }
            self.fill()?;
        }
    }
}

#[test]
fn a_legacy_text_whose_first_characters_are_valid_utf_8_is_decoded() {
    let text = "id,name\n1,鲁迅北京市\n2,上海市\n3,广州市\n";
    let (bytes, ..) = encoding_rs::GBK.encode(text);
    let read = io::read_to_string(TextReader::new(&*bytes, None));
    assert_eq!(read.unwrap(), text);
}

#[test]
fn one_damaged_character_does_not_make_a_text_legacy() {
    let text = [b"Gen\xc3?ve\n", "Köln\nZürich\nMálaga\n".as_bytes()].concat();
    let error = io::read_to_string(TextReader::new(&*text, None)).unwrap_err();
    assert!(
        error.to_string().ends_with("after \"Gen\": correct it"),
        "{error}"
    );
}

#[test]
fn a_damaged_character_of_a_legacy_encoding_is_an_error() {
    for label in ["shift_jis", "gbk"] {
        let legacy: LegacyEncoding = label.parse().unwrap();
        let (whole, ..) = legacy.0.encode("id,name\n1,北京");
        let cut = whole.split_last().unwrap().1;
        for (text, place) in [
            (cut.to_vec(), "at its end"),
            ([cut, b"\n"].concat(), "after \"1,北\""),
        ] {
            let error = io::read_to_string(TextReader::new(&*text, Some(legacy))).unwrap_err();
            assert!(error.to_string().contains(place), "{error}");
        }
    }
}

#[test]
fn a_damaged_character_of_utf_16_is_reported() {
    let units = "\u{feff}id,name\n1,a".encode_utf16().chain([0xd800, 10]);
    let file = io::Cursor::new(Vec::from_iter(units.flat_map(u16::to_le_bytes)));
    let table = crate::read(file, &crate::TableLayout::default()).unwrap();
    assert!(table.left_out.concat().contains("U+FFFD"));
}
