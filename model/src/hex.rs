//! Fixed-length lower-case hexadecimal, the only encoding of bytes that records use.

use std::fmt;

/// Writes `bytes` as lower-case hex, two characters a byte.
///
/// # Errors
///
/// Fails if the formatter does.
pub fn write(bytes: &[u8], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let mut pairs = [[0; 2]; 32];
    for part in bytes.chunks(pairs.len()) {
        for (pair, byte) in pairs.iter_mut().zip(part) {
            *pair = digits(*byte);
        }
        let written = pairs.get(..part.len()).unwrap_or_default().as_flattened();
        f.write_str(str::from_utf8(written).unwrap_or_default())?;
    }
    Ok(())
}

/// Appends `bytes` to `out` as lower-case hex, two characters a byte. About 1 ns a byte.
pub fn push(bytes: &[u8], out: &mut Vec<u8>) {
    let begin = out.len();
    out.resize(begin + 2 * bytes.len(), 0);
    let (pairs, _) = out.get_mut(begin..).unwrap_or_default().as_chunks_mut();
    for (pair, byte) in pairs.iter_mut().zip(bytes) {
        *pair = digits(*byte);
    }
}

/// The two digits of a byte.
fn digits(byte: u8) -> [u8; 2] {
    [ascii(byte >> 4), ascii(byte & 15)]
}

/// The digit of a number below 16.
fn ascii(nibble: u8) -> u8 {
    if nibble < 10 {
        b'0' + nibble
    } else {
        b'a' - 10 + nibble
    }
}

/// Parses exactly `2 * N` lower-case hex digits.
///
/// Returns `None` for any other length, for upper case and for anything else that is not `0-9a-f`.
pub fn parse<const N: usize>(text: &str) -> Option<[u8; N]> {
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    if pairs.len() != N || !rest.is_empty() {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, pair) in bytes.iter_mut().zip(pairs) {
        *byte = value(*pair);
    }
    has_only_digits(text).then_some(bytes)
}

/// Parses any even number of lower-case hex digits.
pub fn parse_all(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else {
        return None;
    };
    has_only_digits(text).then(|| pairs.iter().copied().map(value).collect())
}

/// Whether `text` is all lower-case hex. Branch-free, like [`value`], because the digits of a hash
/// defeat branch prediction.
fn has_only_digits(text: &str) -> bool {
    let is_digit = |ascii: u8| ascii.is_ascii_digit() | (ascii.wrapping_sub(b'a') < 6);
    text.bytes().fold(true, |all, ascii| all & is_digit(ascii))
}

/// Decodes two hex digits. A letter has bit 6 set, and its low nibble is its value minus nine.
fn value(pair: [u8; 2]) -> u8 {
    let [high, low] = pair.map(|ascii| (ascii & 15) + 9 * (ascii >> 6));
    high << 4 | low
}

#[test]
fn hex_is_lower_case_and_of_fixed_length() {
    assert_eq!(parse::<2>("0aff"), Some([0x0a, 0xff]));
    for wrong in ["0AFF", "0af", "0aff0", "0ag0", "", "é0af"] {
        assert_eq!(parse::<2>(wrong), None, "{wrong}");
    }
    for ascii in 0..0x80 {
        let digit = char::from(ascii)
            .to_digit(16)
            .filter(|_| !ascii.is_ascii_uppercase());
        let parsed = parse::<1>(&format!("0{}", char::from(ascii)));
        assert_eq!(parsed.map(|[byte]| u32::from(byte)), digit);
    }
    let mut out = Vec::new();
    push(&[0x0a, 0xff], &mut out);
    assert_eq!(out, b"0aff");
    struct HexShown<const N: usize>([u8; N]);
    impl<const N: usize> fmt::Display for HexShown<N> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write(&self.0, f)
        }
    }
    assert_eq!(HexShown([0x0a, 0xff]).to_string(), "0aff");
    assert_eq!(HexShown([0x9a; 70]).to_string(), "9a".repeat(70));
}
