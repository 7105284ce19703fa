//! Reads and normalises text that users saved or typed.
//!
//! Programs on Windows put a byte order mark before UTF-8, or save UTF-16; macOS decomposes the
//! letters of file names. This module never changes signed records.

use icu_normalizer::ComposingNormalizerBorrowed;
use std::io;
use std::path::Path;

const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";
const UTF_16_MARKS: [&[u8]; 2] = [b"\xff\xfe", b"\xfe\xff"];

/// Strips the byte order mark, if any, from the start of UTF-8 text.
///
/// # Errors
///
/// [`io::ErrorKind::InvalidData`] if the text starts with a UTF-16 byte order mark.
pub fn without_mark(text: &[u8]) -> io::Result<&[u8]> {
    if UTF_16_MARKS.iter().any(|mark| text.starts_with(mark)) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the text is UTF-16: save it as UTF-8",
        ));
    }
    Ok(text.strip_prefix(UTF_8_MARK).unwrap_or(text))
}

/// Reads a text file, stripping any byte order mark.
///
/// # Errors
///
/// Fails if the file cannot be read, or with [`io::ErrorKind::InvalidData`] if it is not UTF-8.
pub fn read(path: &Path) -> io::Result<String> {
    let bytes = std::fs::read(path)?;
    let text = std::str::from_utf8(without_mark(&bytes)?);
    text.map(str::to_owned)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Converts `text` to Unicode normalisation form C (NFC), which is stable across Unicode versions.
pub fn composed(text: &str) -> String {
    if text.is_ascii() {
        return text.to_owned();
    }
    ComposingNormalizerBorrowed::new_nfc()
        .normalize(text)
        .into_owned()
}

#[test]
fn text_reads_the_same_whichever_program_saved_it() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("text");
    let read_back = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        read(&path).map_err(|error| error.to_string())
    };
    assert_eq!(read_back(b"a\xef\xbb\xbf").as_deref(), Ok("a\u{feff}"));
    assert_eq!(read_back(b"\xef\xbb\xbfa").as_deref(), Ok("a"));
    assert!(
        read_back(b"\xff\xfea\0")
            .unwrap_err()
            .contains("save it as UTF-8")
    );
    assert!(read_back(b"\xffa").is_err());
    assert_eq!(composed("Sa\u{303}o Tome\u{301}"), "S\u{e3}o Tom\u{e9}");
}
