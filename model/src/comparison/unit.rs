//! The units of numbers, as lenses compare them.
//!
//! Nothing here converts a number: [`crate::units`] does.

/// The meta key under which a claim names the unit of its number.
pub const UNIT_META_KEY: &str = "unit";

/// Units which say only that a number is a count.
const COUNTS: [&str; 7] = [
    "1",
    "count",
    "inhabitants",
    "number",
    "people",
    "person",
    "persons",
];

/// The unit of a number: the one that its claim states, else that of its predicate. Empty if
/// neither names one.
pub fn unit_in_force<'a>(stated: &'a str, defined: &'a str) -> &'a str {
    match stated.trim() {
        "" if !defined.is_empty() => defined.trim(),
        stated => stated,
    }
}

/// Normalises a unit for comparison: count units such as `people` become the empty unit.
pub fn unit_key(unit: &str) -> &str {
    let is_count = COUNTS.iter().any(|count| count.eq_ignore_ascii_case(unit));
    if is_count { "" } else { unit }
}

/// Infers the unit of a true value that has none, such as a gold standard: the predicate's unit,
/// else the unit shared by all claimed numbers. `claimed` and the result are unit keys.
pub fn unit_of_truth<'a>(defined: &'a str, mut claimed: impl Iterator<Item = &'a str>) -> &'a str {
    match defined.trim() {
        "" => (claimed.next())
            .filter(|first| claimed.all(|other| other == *first))
            .unwrap_or_default(),
        defined => unit_key(defined),
    }
}
