//! Numbers with a unit, as people type them in settings and flags.

/// Duration units, each with its length in milliseconds.
pub const MILLI_UNITS: &[(&str, u64)] = &[
    ("", 1),
    ("ms", 1),
    ("s", 1000),
    ("m", 60_000),
    ("min", 60_000),
    ("h", 3_600_000),
];

/// Parses an integer followed by one of `units`, such as `30s`, and scales it by the unit. Returns
/// `None` on malformed input or overflow.
pub fn read_scaled(text: &str, units: &[(&str, u64)]) -> Option<u64> {
    let end = text
        .find(|character: char| !character.is_ascii_digit() && character != '_')
        .unwrap_or(text.len());
    let (digits, unit) = text.split_at_checked(end)?;
    let unit = unit.trim().to_ascii_lowercase();
    let (_, scale) = units.iter().find(|(name, _)| *name == unit)?;
    digits
        .replace('_', "")
        .parse::<u64>()
        .ok()?
        .checked_mul(*scale)
}
