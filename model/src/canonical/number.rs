//! Prints numbers as ECMAScript does, and parses JSON numbers. Integers are never silently rounded.

use crate::record::FiniteNumber;
use crate::refusal::{InputRefusal, RefusalCode};

/// 2^53: every integer up to this magnitude is exact in an f64.
const EXACT_INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

/// Appends the shortest text that reads back as `number`, as ECMAScript prints it; -0 prints as
/// `0`.
///
/// JSON can only represent finite numbers. Cost: about 30 ns.
///
/// # Panics
///
/// If the number is not finite.
pub fn write_number(number: f64, out: &mut Vec<u8>) {
    assert!(number.is_finite(), "JSON has no NaN and no infinity");
    out.extend_from_slice(ryu_js::Buffer::new().format_finite(number).as_bytes());
}

/// Parses a JSON number literal into a finite f64, the only number type in records.
///
/// The nearest double, -0 as 0. An integer literal (no `.`, `e` or `E`) beyond ±2^53 must be
/// exactly what canonical bytes would print: `1152921504606847000` is 2^60, `1152921504606846976`
/// is refused, so that no author signs digits that are not kept.
///
/// # Errors
///
/// [`RefusalCode::MalformedJson`] if `text` is not a JSON number. [`RefusalCode::OutOfRange`] if it
/// is too large for a double, or an integer that would lose digits. The error's field is `number`;
/// callers replace it with the real path.
pub fn number_literal(text: &str) -> Result<FiniteNumber, InputRefusal> {
    let refuse = |code, expected: &'static str| InputRefusal::new(code, "number", expected);
    if !is_json_number(text) {
        return Err(refuse(RefusalCode::MalformedJson, "a JSON number"));
    }
    let parsed: f64 = text
        .parse()
        .or(Err(refuse(RefusalCode::MalformedJson, "a JSON number")))?;
    let number = FiniteNumber::new(parsed).ok_or_else(|| {
        refuse(
            RefusalCode::OutOfRange,
            "a number that a 64-bit float can hold",
        )
    })?;
    let is_integer = !text.bytes().any(|byte| matches!(byte, b'.' | b'e' | b'E'));
    if is_integer && (parsed.abs() >= EXACT_INTEGER_MAX && !is_printed_as(parsed, text)) {
        return Err(refuse(
            RefusalCode::OutOfRange,
            "an integer between -2^53 and 2^53, or one that a 64-bit float prints digit for digit",
        ));
    }
    Ok(number)
}

fn is_printed_as(number: f64, text: &str) -> bool {
    ryu_js::Buffer::new().format_finite(number) == text
}

/// Whether `text` matches JSON's number grammar:
/// `-? (0 | [1-9][0-9]*) (. [0-9]+)? ([eE] [+-]? [0-9]+)?`
fn is_json_number(text: &str) -> bool {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (
            mantissa,
            Some(exponent.strip_prefix(['+', '-']).unwrap_or(exponent)),
        ),
        None => (unsigned, None),
    };
    let (whole, fraction) = match mantissa.split_once('.') {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (mantissa, None),
    };
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && fraction.is_none_or(digits)
        && exponent.is_none_or(digits)
}

#[test]
fn numbers_are_kept_only_if_nothing_is_lost() {
    for (text, printed) in [
        ("0", "0"),
        ("-0", "0"),
        ("-0.0", "0"),
        ("9007199254740991", "9007199254740991"),
        ("9007199254740992", "9007199254740992"),
        ("-9007199254740992", "-9007199254740992"),
        ("9007199254740994", "9007199254740994"),
        ("1152921504606847000", "1152921504606847000"),
        ("100000000000000000000", "100000000000000000000"),
        ("1e21", "1e+21"),
        ("1E20", "100000000000000000000"),
        ("5e-324", "5e-324"),
        ("1e-400", "0"),
        ("0.1", "0.1"),
        ("9007199254740993.0", "9007199254740992"),
    ] {
        let mut out = Vec::new();
        write_number(number_literal(text).unwrap().get(), &mut out);
        assert_eq!(String::from_utf8(out).unwrap(), printed, "{text}");
    }
}

#[test]
fn numbers_that_lose_digits_or_are_no_json_are_refused() {
    let code = |text: &str| number_literal(text).unwrap_err().code;
    for text in [
        "9007199254740993",
        "-9007199254740993",
        "1152921504606846976",
        "1000000000000000000000",
        "1e400",
        "-1e400",
        &"9".repeat(400),
    ] {
        assert_eq!(code(text), RefusalCode::OutOfRange, "{text}");
    }
    for text in [
        "", "-", "+1", "01", "-01", "1.", ".5", "1e", "1e+", "NaN", "Infinity", "inf", "0x1",
        "1_0", " 1", "1.e1",
    ] {
        assert_eq!(code(text), RefusalCode::MalformedJson, "{text}");
    }
}
