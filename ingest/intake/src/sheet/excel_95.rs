//! Rewrites the number formats of Excel 5 and 95, so that `calamine` tells dates from numbers.
//!
//! These formats have a one-byte length. `calamine` reads two bytes, loses the first character, and
//! then mistakes the rest of `General` or `[Red]0.00` for a date format.

use bytes::Bytes;

/// The constant prefix of the first record of a BIFF5 workbook.
const WORKBOOK_START: &[u8] = b"\x09\x08\x08\x00\x00\x05\x05\x00";
/// The alignment, in bytes, of streams in a compound file (the container of xls).
const SECTOR_BYTES_MIN: usize = 64;
const FORMAT_RECORD: u16 = 0x041e;
const END_RECORD: u16 = 0x000a;

/// Rewrites the number formats of an Excel 5 or 95 file, so that `calamine` detects dates although
/// it drops each format's first character.
pub(super) fn with_padded_formats(file: Bytes) -> Bytes {
    let mut sectors = file.chunks(SECTOR_BYTES_MIN);
    let Some(first) = sectors.position(|sector| sector.starts_with(WORKBOOK_START)) else {
        return file;
    };
    let mut file = Vec::from(file);
    let mut rest = file.get_mut(first * SECTOR_BYTES_MIN..).unwrap_or_default();
    while let Some((&mut [a, b, c, d], after)) = rest.split_first_chunk_mut()
        && let kind = u16::from_le_bytes([a, b])
        && kind != END_RECORD
        && let Some((body, after)) = after.split_at_mut_checked(u16::from_le_bytes([c, d]).into())
    {
        if let (FORMAT_RECORD, [_, _, length, format @ ..]) = (kind, body)
            && usize::from(*length) == format.len()
        {
            pad(format);
        }
        rest = after;
    }
    file.into()
}

/// Moves a character that is irrelevant to date detection to the front of `format`, if there is
/// one.
fn pad(format: &mut [u8]) {
    const GENERAL: &[u8] = b"general";
    let is_general = |word: &[u8]| word.eq_ignore_ascii_case(GENERAL);
    if let Some(at) = format.windows(GENERAL.len()).position(is_general) {
        let word = format.get_mut(at..at + GENERAL.len());
        word.unwrap_or_default().fill(b'0');
    }
    let is_spare = |pair: &[u8]| match pair {
        [b'\\' | b'_' | b'*', _] => false,
        [before, one] => b"0#?.,: ".contains(one) || before == one && one.is_ascii_alphabetic(),
        _ => false,
    };
    if let Some(at) = format.windows(2).position(is_spare) {
        format.get_mut(..at + 2).unwrap_or_default().rotate_right(1);
    }
}
