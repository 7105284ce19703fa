//! Units at the end of a column's name, as in `elevation_ft`. The predicate keeps them.

use crate::guess::{COLUMNS_EXAMINED_MAX, has_numbers};
use crate::heading::snake_case;
use crate::mapping::Mapping;
use crate::marks::may_be_missing;
use crate::table::Table;
use crate::template::{Template, cell, plain};
use crate::value::{CellStyle, any_number};

/// Name suffixes that are always a unit, whichever word they follow.
const SUFFIXES: [&str; 14] = [
    "ft", "km", "cm", "km2", "m2", "m3", "kg", "mg", "lb", "lbs", "kWh", "MWh", "GWh", "mph",
];
/// Suffixes that are units only after a word for their quantity. Elsewhere `m` may mean male, and
/// `mm` month or million.
const QUANTITIES: [(&[&str], &[&str]); 3] = [
    (
        &["m", "mm", "mi"],
        &[
            "elevation",
            "altitude",
            "height",
            "length",
            "width",
            "depth",
            "distance",
            "diameter",
        ],
    ),
    (&["g"], &["mass", "weight"]),
    (&["ha"], &["area"]),
];
/// Words which show that a suffix is only part of the unit, as in `people_per_km2`.
const PARTIAL: [&str; 13] = [
    "per",
    "price",
    "cost",
    "rate",
    "density",
    "sq",
    "square",
    "cu",
    "cubic",
    "thousand",
    "thousands",
    "million",
    "millions",
];
/// Words for things that are counted. After them `ft` means full time or free throws.
const COUNTED: [&str; 16] = [
    "goal", "score", "result", "pt", "home", "away", "count", "num", "employee", "employed",
    "staff", "worker", "job", "student", "teacher", "faculty",
];

/// A column whose name ends in a unit.
#[derive(Debug)]
pub struct NamedUnit {
    /// The column name that ends in a unit, such as `elevation_ft`.
    pub column: String,
    /// The predicate under which the column's numbers are claimed.
    pub predicate: String,
    /// The unit, as a template for the column's rule.
    pub unit: Template,
    /// Whether most values in the column's first rows are numbers.
    pub has_numbers: bool,
    /// Whether any of those values is a number.
    pub has_any_number: bool,
    /// Whether most of those values have digits, as `600 g` has.
    pub has_digits: bool,
}

impl Mapping {
    /// Finds the columns whose names end in a unit and that have no unit yet.
    pub fn named_units(&self, table: &Table) -> Vec<NamedUnit> {
        if self.unit.is_some() || self.predicate.is_some() || table.has_claims() {
            return Vec::new();
        }
        let free = self.free_columns(&table.columns).into_iter();
        let named = free
            .take(COLUMNS_EXAMINED_MAX)
            .filter_map(|(column, heading)| {
                let unit = suffix(&heading.predicate).filter(|_| heading.unit.is_none())?;
                let rule = self.rule(column, &table.columns);
                let is_open = rule.unit.is_none() && !rule.has_factor();
                Some(NamedUnit {
                    unit: Template::parse(unit).filter(|_| is_open)?,
                    // A scale of 1 asks for the cells' own units.
                    has_numbers: has_numbers(table, column) && rule.scale.is_none(),
                    has_any_number: has_any_number(table, column),
                    has_digits: has_digits(table, column),
                    column: column.to_owned(),
                    predicate: rule.predicate.unwrap_or(heading.predicate),
                })
            });
        named.collect()
    }
}

fn has_any_number(table: &Table, column: &str) -> bool {
    let mut cells = table.sample().filter_map(|row| cell(row, column));
    cells.any(|it| any_number(&plain(it), CellStyle::default()).is_some())
}

fn has_digits(table: &Table, column: &str) -> bool {
    let texts = table
        .sample()
        .filter_map(|row| cell(row, column).map(plain));
    let (with, without): (Vec<_>, Vec<_>) = texts
        .filter(|text| !may_be_missing(text))
        .partition(|text| text.contains(|letter: char| letter.is_ascii_digit()));
    with.len() > without.len()
}

fn suffix(name: &str) -> Option<&'static str> {
    let name = snake_case(name);
    let (before, last) = name.rsplit_once(['_', '.'])?;
    let words = || before.split(['_', '.']);
    let is_unit = |word: &str| {
        let others = QUANTITIES.iter().flat_map(|(units, _)| *units);
        (SUFFIXES.iter().chain(others)).any(|unit| unit.eq_ignore_ascii_case(word))
    };
    let is_number = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    let is_partial = words().any(|word| PARTIAL.contains(&word) || is_unit(word))
        || words().next_back().is_some_and(is_number);
    let fitting = QUANTITIES.iter();
    let fitting = fitting.filter(|(_, names)| words().any(|word| names.contains(&word)));
    let mut units = SUFFIXES.iter().chain(fitting.flat_map(|(units, _)| *units));
    let unit = units.find(|unit| unit.eq_ignore_ascii_case(last));
    let counted = words().next_back().map(|it| it.trim_end_matches('s'));
    let is_count = last == "ft" && counted.is_some_and(|it| COUNTED.contains(&it));
    unit.copied().filter(|_| !is_partial && !is_count)
}

#[test]
fn only_a_suffix_with_one_meaning_is_a_unit() {
    let units = ["elevation_ft", "Height m", "use_kwh", "body_mass_g"].map(suffix);
    assert_eq!(units, ["ft", "m", "kWh", "g"].map(Some));
    for name in [
        "ft",
        "pop_m",
        "goals_ft",
        "employees_ft",
        "price_kg",
        "people_per_km2",
        "dose_mg_kg",
        "area_sq_km",
    ] {
        assert_eq!(suffix(name), None, "{name}");
    }
}
