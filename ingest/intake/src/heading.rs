//! Splits a column name into a predicate, a unit and a period, as in `Area 2019 (km²)`.

use crate::marks::is_flag;
use dates::{PeriodStyle, period};
use std::ops::RangeInclusive;

/// The years recognised within a longer column name. Other numbers there are likely ports,
/// standards or distances.
const YEARS_AMONG_WORDS: RangeInclusive<i16> = 1800..=2100;
/// Maximum length of a column name that is searched for a period.
const NAME_BYTES_MAX: usize = 256;
/// Prefixes that programs add to a year, as in `X2019`, since their names cannot begin with a
/// digit.
const YEAR_PREFIXES: [&str; 6] = ["x", "f", "y", "yr", "year", "jahr"];
/// Words after which a year is a reference point and not the value's period, as in `since 2010`.
const REFERENCE_WORDS: [&str; 11] = [
    "since", "from", "to", "until", "before", "after", "by", "vs", "than", "base", "constant",
];
/// Words before which a year is a reference point and not the value's period, as in `2015 prices`.
const REFERENCE_NOUNS: [&str; 4] = ["prices", "dollars", "ppp", "usd"];
/// Words that, in parentheses, give the status of the values rather than a unit.
const STATUS_WORDS: [&str; 12] = [
    "historical",
    "estimate",
    "estimates",
    "estimated",
    "projection",
    "projections",
    "projected",
    "forecast",
    "provisional",
    "preliminary",
    "revised",
    "actual",
];

/// A column name split into predicate, unit and period, as in `Area 2019 (km²)`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ColumnHeading {
    /// The predicate derived from the name; empty if the name is only a period.
    pub(crate) predicate: String,
    pub(crate) unit: Option<String>,
    /// The period in the name, as written.
    pub(crate) period: Option<String>,
    /// A flag that applies to all values in the column, like the `p` of `2023 (p)`.
    pub(crate) flag: Option<String>,
    /// The column name with its time period, such as `2019`, removed.
    pub(crate) rest: String,
}

impl ColumnHeading {
    /// Parses a name as a predicate with an optional unit: `Max dose (mg)` is `max_dose` in mg. In
    /// `Population (historical)`, the parentheses hold a flag.
    pub(crate) fn plain(name: &str) -> Self {
        let is_year = |text: &str| text.len() == 4 && text.bytes().all(|one| one.is_ascii_digit());
        let parts = in_parentheses(name);
        let parts = parts.filter(|(name, unit)| !name.is_empty() && !is_year(unit));
        let inside = parts.map(|(_, inside)| inside);
        Self {
            predicate: snake_case(parts.map_or(name, |(name, _)| name)),
            unit: inside.filter(|text| !is_status(text)).map(str::to_owned),
            flag: inside.filter(|text| is_status(text)).map(str::to_owned),
            rest: name.to_owned(),
            ..Self::default()
        }
    }

    /// Reads a name that may have a period in it.
    pub(crate) fn with_period(name: &str) -> Self {
        let Some((period, rest)) = split_period(name) else {
            return Self::plain(name);
        };
        let inside = in_parentheses(&rest).filter(|(before, _)| before.is_empty());
        let inside = inside.map(|(_, inside)| inside);
        let word = inside.unwrap_or(&rest);
        let is_mark = is_flag(word) || word == "*" || word.starts_with("est.");
        let heading = if is_mark || inside.is_some_and(is_status) {
            Self {
                flag: Some(word.to_owned()),
                ..Self::default()
            }
        } else if inside.is_some() || YEAR_PREFIXES.contains(&&*rest.to_lowercase()) {
            Self {
                unit: inside.map(str::to_owned),
                ..Self::default()
            }
        } else {
            Self::plain(&rest)
        };
        Self {
            period: Some(period.to_owned()),
            ..heading
        }
    }

    /// Whether the heading has a period but no predicate.
    pub(crate) fn is_bare_period(&self) -> bool {
        self.period.is_some() && self.predicate.is_empty()
    }
}

/// Converts a column name to a snake-case predicate.
pub(crate) fn snake_case(name: &str) -> String {
    let words = name.split(|letter: char| !letter.is_alphanumeric() && letter != '.');
    let words: Vec<_> = words
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect();
    words.join("_")
}

fn is_status(text: &str) -> bool {
    let is_known = |word: &str| {
        STATUS_WORDS
            .iter()
            .any(|one| word.eq_ignore_ascii_case(one))
    };
    text.split(' ').all(is_known)
}

/// Splits `before (inside)` into its two parts; `None` unless the name ends in parentheses.
fn in_parentheses(name: &str) -> Option<(&str, &str)> {
    let (before, inside) = name.strip_suffix([')', '）'])?.rsplit_once(['(', '（'])?;
    Some((before.trim(), inside.trim()))
}

/// The period in a name, and the rest of the name.
fn split_period(name: &str) -> Option<(&str, String)> {
    let digits = name.bytes().filter(u8::is_ascii_digit).count();
    if digits < 4 || name.len() > NAME_BYTES_MAX {
        return None;
    }
    // The World Bank writes `2019 [YR2019]`.
    let name = name.split_once(" [YR").map_or(name, |(name, _)| name);
    if period(name, PeriodStyle::default()).is_some() {
        return Some((name, String::new()));
    }
    let parts = in_parentheses(name);
    if let Some((before, inside)) = parts.filter(|(_, inside)| is_likely_period(inside)) {
        return Some((inside, before.to_owned()));
    }
    let words = parts.map_or(name, |(before, _)| before);
    let (period, rest) = at_an_end(words)?;
    let rest = rest.trim_matches([' ', '_', '-', '–', ',', ':', '/']);
    let rest = match parts {
        Some((_, inside)) => format!("{rest} ({inside})"),
        None => rest.trim_start_matches('.').to_owned(),
    };
    let rest = match rest.strip_suffix('.') {
        Some(word) if word != "est" => word,
        Some(_) | None => &rest,
    };
    Some((period, rest.trim().to_owned()))
}

/// Splits off the longest period at the end of `words`, or else at the start. Returns the period
/// and the rest.
fn at_an_end(words: &str) -> Option<(&str, &str)> {
    let is_border = |(before, after): &(&str, &str)| {
        let kind = |letter: char| (letter.is_alphabetic(), letter.is_numeric());
        before.chars().next_back().map(kind) != after.chars().next().map(kind)
    };
    let cuts = (0..=words.len()).filter_map(|at| words.split_at_checked(at));
    let cuts = cuts.filter(is_border);
    let is_word = |word: Option<&str>, among: &[&str]| {
        word.is_some_and(|word| among.contains(&word.trim_end_matches('.')))
    };
    if let Some((rest, period)) = cuts.clone().find(|(_, after)| is_likely_period(after)) {
        let lower = snake_case(rest);
        let is_reference = is_word(lower.rsplit('_').next(), &REFERENCE_WORDS);
        return (!is_reference).then_some((period.trim(), rest));
    }
    let (period, rest) = cuts.rev().find(|(before, _)| is_likely_period(before))?;
    let lower = snake_case(rest);
    let is_apart = rest.starts_with([' ', '_', ':', ',', '-']) || period.ends_with(' ');
    let is_name = is_apart && lower.chars().filter(|one| one.is_alphabetic()).count() > 2;
    let is_reference = is_word(lower.split('_').next(), &REFERENCE_NOUNS);
    let is_marked = is_flag(rest) && rest.chars().all(char::is_lowercase) || rest == "*";
    (is_name && !is_reference || is_marked).then_some((period.trim(), rest))
}

fn is_likely_period(text: &str) -> bool {
    let period = period(text, PeriodStyle::default());
    period.is_some_and(|period| YEARS_AMONG_WORDS.contains(&period.start.year()))
}

#[test]
fn a_name_is_split_into_property_unit_period_and_flag() {
    let read = |name| {
        let heading = ColumnHeading::with_period(name);
        let parts = [heading.unit, heading.period, heading.flag].map(Option::unwrap_or_default);
        format!("{}|{}", heading.predicate, parts.join("|"))
    };
    for (name, expected) in [
        ("2019", "||2019|"),
        ("2019 [YR2019]", "||2019|"),
        ("X2019", "||2019|"),
        ("2019 (kg)", "|kg|2019|"),
        ("2023 (p)", "||2023|p"),
        ("2023e", "||2023|e"),
        ("2023 est.", "||2023|est."),
        ("2030 (projected)", "||2030|projected"),
        ("Population (historical)", "population|||historical"),
        (
            "Births (Historical estimates)",
            "births|||Historical estimates",
        ),
        ("Herd (estimated head)", "herd|estimated head||"),
        ("Population 2019", "population||2019|"),
        ("2019 Population", "population||2019|"),
        ("pop.2019", "pop||2019|"),
        ("Age (2020)", "age||2020|"),
        ("Sales Q1 2019 (US$)", "sales|US$|Q1 2019|"),
        ("Area (km²), 2015-2020", "area|km²|2015-2020|"),
        ("Under 5 2019", "under_5||2019|"),
        ("GDP (constant 2015 US$)", "gdp|constant 2015 US$||"),
        ("Change since 2010", "change_since_2010|||"),
        ("2015 prices", "2015_prices|||"),
        ("Port 8080", "port_8080|||"),
        ("Item 12019", "item_12019|||"),
        ("2000 m", "2000_m|||"),
    ] {
        assert_eq!(read(name), expected, "{name}");
    }
}
