//! Operations on a number's shortest decimal representation, which has the digits that were
//! written.

/// Multiplies by `10^power` in decimal, avoiding binary error: 1.005 thousand is exactly 1005.
pub(super) fn shifted(number: f64, power: i32) -> Option<f64> {
    if power == 0 {
        return Some(number);
    }
    let (digits, exponent) = scientific(number)?;
    format!("{digits}e{}", exponent + power).parse().ok()
}

/// The power of ten of the first digit: 1 for 15.4.
pub(super) fn first_place(number: f64) -> Option<i32> {
    scientific(number).map(|(_, exponent)| exponent)
}

/// The power of ten of the last digit: -1 for 15.4. An integer's zeros count, so it is 0 for 1900.
pub(super) fn last_place(number: f64) -> Option<i32> {
    let (digits, exponent) = scientific(number)?;
    let decimals = digits.split_once('.').map_or(0, |(_, rest)| rest.len());
    Some((exponent - i32::try_from(decimals).ok()?).min(0))
}

/// Rounds to a multiple of `10^place`; 0 if all of the number's digits are below that place.
pub(super) fn rounded(number: f64, place: i32) -> Option<f64> {
    match usize::try_from(first_place(number)? - place) {
        Ok(decimals) => format!("{number:.decimals$e}").parse().ok(),
        Err(_) => Some(0.0),
    }
}

/// The digits of a finite number, and their exponent.
fn scientific(number: f64) -> Option<(String, i32)> {
    let mut text = format!("{number:e}");
    let (digits, exponent) = text.split_once('e')?;
    let exponent = exponent.parse().ok()?;
    text.truncate(digits.len());
    Some((text, exponent))
}
