//! Guesses the meaning of a table's columns.

use crate::heading::{ColumnHeading, snake_case};
use crate::mapping::{Mapping, PeriodRule};
use crate::marks::may_be_missing;
use crate::table::{Row, Table};
use crate::template::{Template, cell, plain};
use crate::value::{CellStyle, any_number};
use dates::{DateOrder, PeriodStyle, day, period};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

const SUBJECTS: [&str; 9] = [
    "subject", "entity", "item", "name", "title", "id", "key", "label", "@id",
];
const PREDICATES: [&str; 11] = [
    "predicate",
    "property",
    "attribute",
    "field",
    "relation",
    "variable",
    "indicator name",
    "series name",
    "indicator",
    "series",
    "measure",
];
pub(crate) const VALUES: [&str; 4] = ["value", "object", "observation", "obs value"];
const SOURCES: [&str; 5] = ["source", "reference", "citation", "origin", "publisher"];
const DATES: [&str; 5] = ["date", "published", "as of", "updated", "timestamp"];
/// Column names that always give the period that a row is about.
const PERIODS: [&str; 5] = [
    "time period",
    "period",
    "reference period",
    "ref date",
    "reference year",
];
/// Column names that give a row's period only in a time series. Elsewhere they are predicates, like
/// the year of a film.
const YEARS: [&str; 11] = [
    "year", "years", "year(s)", "yr", "jahr", "année", "año", "quarter", "month", "time", "date",
];
/// Column names that, together with a title column, identify a bibliography.
const CITATIONS: [&str; 5] = ["author", "authors", "journal", "booktitle", "doi"];
const UNITS: [&str; 5] = ["unit", "units", "unit of measure", "unit measure", "uom"];
/// Words in the names of geographic columns, the usual subjects of statistics.
const PLACES: [&str; 12] = [
    "country",
    "countries",
    "region",
    "state",
    "province",
    "county",
    "district",
    "territory",
    "economy",
    "geo",
    "location",
    "entity",
];
/// Words in the names of columns whose numbers are identifiers.
const IDENTIFIERS: [&str; 8] = ["id", "no", "nr", "number", "code", "zip", "isbn", "sku"];
/// Plausible years in column names. Other four-digit names are likely wavelengths or sizes.
const COLUMN_YEARS: RangeInclusive<i16> = 1500..=2200;

/// Maximum columns examined cell by cell when guessing.
pub(crate) const COLUMNS_EXAMINED_MAX: usize = 500;

/// The name generated for a first column with an empty header.
pub(crate) const UNNAMED: &str = "column 1";

impl Mapping {
    /// Guesses a table's mapping. `file` is the file name without its extension.
    ///
    /// The user may correct the guess before [`Mapping::guess_period`], [`Mapping::guess_measure`]
    /// and [`Mapping::name_columns`] complete it.
    pub fn guess(table: &Table, file: &str) -> Self {
        let column = |names| find(table, names).and_then(Template::of_column);
        let long = column(&PREDICATES).zip(find(table, &VALUES));
        let (predicate, value) = long.unzip();
        let subject = subject(table, file);
        let mut mapping = Self {
            date: column(&DATES).filter(|date| !names_periods(table, date, &subject)),
            subject,
            partial_subject: false,
            strict_key: false,
            shares_ends: false,
            predicate,
            value: value.map(str::to_owned),
            source: column(&SOURCES).unwrap_or_else(|| constant(file)),
            period: None,
            unit: None,
            confidence: None,
            decimal_comma: None,
            date_order: None,
            only: Vec::new(),
            conditions: Vec::new(),
            missing: Vec::new(),
            keep: Vec::new(),
            types: Some(BTreeMap::new()),
            columns: BTreeMap::new(),
            predicates: BTreeMap::new(),
        };
        if counts_rows(table) && !mapping.uses(UNNAMED) {
            mapping.columns.entry(UNNAMED.to_owned()).or_default().skip = true;
        }
        mapping
    }

    /// Guesses whether periods are in the column names or the rows, unless `period` is already set.
    pub fn guess_period(&mut self, table: &Table) {
        if self.period.is_some() || table.has_claims() {
            return;
        }
        let of_rows = || self.period_of_rows(table).map(PeriodRule::Rows);
        let of_columns = self
            .has_period_columns(table)
            .then_some(PeriodRule::Columns);
        self.period = of_columns.or_else(of_rows);
    }

    /// Guesses the predicate for columns named only by a period, and which columns hold units.
    pub fn guess_measure(&mut self, table: &Table, file: &str) {
        if table.has_claims() {
            return;
        }
        let free = self.free_columns(&table.columns);
        let has_bare_periods = free.iter().any(|(_, heading)| heading.is_bare_period());
        if has_bare_periods && self.predicate.is_none() {
            let named = self.spare(table, &PREDICATES).and_then(Template::of_column);
            self.predicate = Some(named.unwrap_or_else(|| constant(&snake_case(file))));
        }
        if !has_bare_periods && self.predicate.is_some() && self.value.is_none() {
            self.value = self.spare(table, &VALUES).map(str::to_owned);
        }
        // With several numeric columns, a `unit` column could just as well mean a business unit.
        let numeric = free
            .iter()
            .take(COLUMNS_EXAMINED_MAX)
            .filter(|(name, _)| has_numbers(table, name));
        let has_one_measure = match numeric.collect::<Vec<_>>().as_slice() {
            [(name, _)] => self.period.is_some() || is_one_of(name, &["amount", "quantity"]),
            _ => false,
        };
        if self.predicate.is_some() || find(table, &VALUES).is_some() || has_one_measure {
            let named = self.spare(table, &UNITS).and_then(Template::of_column);
            // Beside a column `Value`, other numbers are codes or years.
            let value = self
                .spare(table, &VALUES)
                .filter(|_| self.predicate.is_none());
            match value.filter(|_| self.unit.is_none() && named.is_some()) {
                Some(value) => self.columns.entry(value.to_owned()).or_default().unit = named,
                None => self.unit = self.unit.take().or(named),
            }
        }
        // Pair a column like `dose_unit` with its value column, `dose`.
        for column in table
            .columns
            .iter()
            .filter(|name| name.to_lowercase().contains("unit"))
        {
            let name = snake_case(column);
            let of = name.strip_suffix("unit").or(name.strip_suffix("units"));
            let of = of.map(|of| of.trim_end_matches(['_', '.']));
            let measured = free
                .iter()
                .find(|(_, heading)| Some(&*heading.predicate) == of);
            if let Some((measured, _)) = measured.filter(|(name, _)| has_numbers(table, name))
                && self.is_spare(column)
                && self.rule(measured, &table.columns).unit.is_none()
            {
                let rule = self.columns.entry((*measured).to_owned()).or_default();
                rule.unit = Template::of_column(column);
            }
        }
    }

    /// Whether the mapping does not mention this column yet.
    pub(crate) fn is_spare(&self, column: &str) -> bool {
        let has_rule =
            self.columns.contains_key(column) || self.only.iter().any(|one| one == column);
        !self.uses(column) && self.value.as_deref() != Some(column) && !has_rule
    }

    fn spare<'t>(&self, table: &'t Table, names: &[&str]) -> Option<&'t str> {
        find(table, names).filter(|column| self.is_spare(column))
    }

    fn has_period_columns(&self, table: &Table) -> bool {
        let columns = table.columns.iter().filter(|column| !self.uses(column));
        let dated = columns.map(|column| (&**column, ColumnHeading::with_period(column)));
        let dated: Vec<_> = dated
            .filter(|(_, heading)| heading.period.is_some())
            .collect();
        let is_likely = |heading: &ColumnHeading| {
            let text = heading.period.as_deref().unwrap_or_default();
            let period = period(text, PeriodStyle::default());
            period.is_some_and(|period| COLUMN_YEARS.contains(&period.start.year()))
        };
        let properties: BTreeSet<_> = dated.iter().map(|(_, one)| &one.predicate).collect();
        let is_series = properties.len() < dated.len();
        let is_measured = |(name, heading): &(&str, ColumnHeading)| {
            heading.is_bare_period() || has_numbers(table, name)
        };
        let is_chosen = match &self.value {
            Some(value) => dated.iter().any(|(name, _)| name == value),
            // One `Share of 2019` does not outweigh a year in each row.
            None => {
                is_series || dated.iter().any(is_measured) && self.period_of_rows(table).is_none()
            }
        };
        is_chosen && dated.iter().all(|(_, heading)| is_likely(heading))
    }

    fn period_of_rows(&self, table: &Table) -> Option<Template> {
        let is_period = |template: &Template| {
            let texts: Vec<_> = table
                .sample()
                .filter_map(|row| template.fill(row))
                .collect();
            let mut texts: Vec<_> = texts.iter().map(String::as_str).collect();
            // Historical series may start thousands of years before `COLUMN_YEARS`; ignore those
            // rows.
            if PeriodStyle::of(&texts, None).has_early_years {
                let is_early = |year: i32| year < i32::from(*COLUMN_YEARS.start());
                texts.retain(|text| !text.parse().is_ok_and(is_early));
            }
            // The order of day and month is settled later, or else the row is refused.
            let read = texts.iter().filter_map(|text| {
                [None, Some(DateOrder::Dmy)].into_iter().find_map(|order| {
                    period(
                        text,
                        PeriodStyle {
                            order,
                            ..PeriodStyle::default()
                        },
                    )
                })
            });
            let read = read.filter(|period| COLUMN_YEARS.contains(&period.start.year()));
            // Allow a few non-periods, as in a row of totals or a footer.
            read.count() * 5 > texts.len() * 4
        };
        let column = |names: &[&str]| self.spare(table, names);
        let within_year = column(&["year"]).into_iter().flat_map(|year| {
            let parts = [
                ("month", ""),
                ("quarter", "Q"),
                ("quarter", ""),
                ("period", ""),
            ];
            parts.into_iter().filter_map(move |(name, letter)| {
                Template::parse(&format!("{{{year}}}-{letter}{{{}}}", column(&[name])?))
            })
        });
        let named = |names: &'static [&str]| {
            let columns = names.iter().filter_map(|name| column(&[name]));
            columns.filter_map(Template::of_column)
        };
        // Days suggest a log, not a series: each value holds from that day until the next entry.
        let is_series = |template: &Template| {
            let mut texts = table.sample().filter_map(|row| template.fill(row));
            texts.all(|text| day(&text, None).is_none()) && self.is_series(table, template)
        };
        let mut of_series = within_year.chain(named(&YEARS));
        let fits = |template: &Template| {
            is_period(template)
                && (is_mostly_filled(table, template) || self.is_needed(table, template))
        };
        let stated = named(&PERIODS).find(is_period);
        stated.or_else(|| of_series.find(fits).filter(is_series))
    }

    /// Whether the last column of `period` is needed to distinguish rows, like the month in a
    /// monthly series with yearly totals.
    fn is_needed(&self, table: &Table, period: &Template) -> bool {
        let coarse = period.columns().take(period.columns().count() - 1);
        let coarse: Vec<_> = coarse.collect();
        let keys = table.sample().filter_map(|row| {
            let cells = coarse.iter().map(|name| cell(row, name).map(plain));
            let question = (self.question(row), cells.collect::<Vec<_>>());
            Some((question, period.fill(row)?))
        });
        let keys: BTreeSet<_> = keys.collect();
        let without: BTreeSet<_> = keys.iter().map(|(question, _)| question).collect();
        without.len() * 4 <= keys.len() * 3
    }

    /// The subject, predicate and source of a row.
    fn question(&self, row: &Row) -> [Option<String>; 3] {
        let predicate = self.predicate.as_ref().and_then(|one| one.fill(row));
        [self.subject.fill(row), predicate, self.source.fill(row)]
    }

    /// Whether rows are observations over time: they are about places, or of one period, or their
    /// subjects repeat with other periods.
    fn is_series(&self, table: &Table, period: &Template) -> bool {
        let rows: Vec<_> = table.sample().collect();
        let question = |row: &&Row| self.question(row);
        let questions: BTreeSet<_> = rows.iter().map(question).collect();
        let periods: BTreeSet<_> = rows.iter().map(|row| period.fill(row)).collect();
        let both: BTreeSet<_> = rows
            .iter()
            .map(|row| (question(row), period.fill(row)))
            .collect();
        let is_of_works = self
            .subject
            .columns()
            .any(|name| is_one_of(name, &["title"]));
        let has_values = || {
            let mut free = self.free_columns(&table.columns).into_iter();
            free.any(|(name, _)| period.columns().all(|used| used != name))
        };
        let is_series = questions.len() * 4 <= both.len() * 3
            || self.subject.columns().any(|name| has_word(name, &PLACES))
            || periods.len() == 1 && rows.len() > 1 && !is_of_works;
        let is_bibliography = find(table, &["title"])
            .and(find(table, &CITATIONS))
            .is_some();
        is_series && !is_bibliography && has_values()
    }
}

/// Whether at least 80 % of the rows have all the cells that `template` needs.
fn is_mostly_filled(table: &Table, template: &Template) -> bool {
    let rows = table.scan().map(|row| template.fill(&row).is_some());
    let count = |(filled, all), is_filled| (filled + u64::from(is_filled), all + 1);
    let (filled, all) = rows.fold((0, 0), count);
    filled * 5 >= all * 4
}

/// Whether a date column holds periods rather than publication dates: months, quarters, or years in
/// a table of places.
fn names_periods(table: &Table, date: &Template, subject: &Template) -> bool {
    let is_of_places = subject.columns().any(|name| has_word(name, &PLACES));
    let is_period = |text: String| {
        let is_year = text.bytes().all(|byte| byte.is_ascii_digit());
        let is_period = period(&text, PeriodStyle::default()).is_some();
        is_period && day(&text, None).is_none() && (is_of_places || !is_year)
    };
    let mut texts = table.sample().filter_map(|row| date.fill(row)).peekable();
    texts.peek().is_some() && texts.all(is_period)
}

/// Finds a column by name, trying `names` in order.
fn find<'t>(table: &'t Table, names: &[&str]) -> Option<&'t str> {
    let columns = || table.columns.iter().map(|column| &**column);
    let mut names = names.iter();
    names.find_map(|name| columns().find(|column| is_one_of(column, &[name])))
}

pub(crate) fn is_one_of(column: &str, names: &[&str]) -> bool {
    names.contains(&&*column.trim().to_lowercase().replace('_', " "))
}

pub(crate) fn has_word(column: &str, words: &[&str]) -> bool {
    let name = snake_case(column);
    name.split(['_', '.']).any(|word| words.contains(&word))
}

/// Whether most values in the first rows of a column are numbers.
pub(crate) fn has_numbers(table: &Table, column: &str) -> bool {
    let texts = table
        .sample()
        .filter_map(|row| cell(row, column).map(plain));
    let (numbers, others): (Vec<_>, Vec<_>) = texts
        .filter(|text| !may_be_missing(text))
        .partition(|text| any_number(text, CellStyle::default()).is_some());
    numbers.len() > others.len()
}

pub(crate) fn constant(text: &str) -> Template {
    let text = text.replace(['{', '}'], "");
    Template::parse(&text).unwrap_or_else(|| unreachable!("it has no braces: {text}"))
}

/// Guesses the subject template: from a column, or else a constant from the file name.
fn subject(table: &Table, file: &str) -> Template {
    let scheme = scheme(file);
    let Some(column) = find(table, &SUBJECTS).or_else(|| likely_subject(table)) else {
        return constant(&format!("{scheme}://{file}"));
    };
    subject_in(table, file, column)
}

/// Builds a subject template from a column, adding a scheme unless the cells have one.
pub(crate) fn subject_in(table: &Table, file: &str, column: &str) -> Template {
    let scheme = scheme(file);
    let has_scheme = |row: &Row| {
        let cell = cell(row, column).and_then(Value::as_str);
        cell.is_some_and(|text| text.contains("://"))
    };
    let text = match table.first.iter().any(has_scheme) {
        true => format!("{{{column}}}"),
        false => format!("{scheme}://{{{column}}}"),
    };
    Template::parse(&text).unwrap_or_else(|| unreachable!("braces are closed: {text}"))
}

/// Picks the subject column: the first text column that distinguishes the rows, else a place
/// column, else any text column. Never picks values, periods, units or a JSON-LD keyword.
fn likely_subject(table: &Table) -> Option<&str> {
    let is_long = find(table, &VALUES).is_some();
    let predicate = find(table, &PREDICATES);
    let is_dated = |column: &str| ColumnHeading::with_period(column).period.is_some();
    let predicate = predicate.filter(|_| is_long || table.columns.iter().any(|one| is_dated(one)));
    let time = find(table, &PERIODS).or_else(|| find(table, &YEARS));
    let keys = [predicate, time, find(table, &SOURCES)];
    let is_candidate = |column: &&str| {
        let is_keyword = ["@context", "@type", "$schema"]
            .iter()
            .any(|key| column.contains(key));
        let is_other = is_one_of(column, &VALUES) || is_one_of(column, &UNITS);
        !is_keyword
            && !is_other
            && !keys.contains(&Some(column))
            && !is_dated(column)
            && Template::of_column(column).is_some()
    };
    let columns = table.columns.iter().skip(usize::from(counts_rows(table)));
    let candidates: Vec<_> = columns
        .map(|column| &**column)
        .filter(is_candidate)
        .take(COLUMNS_EXAMINED_MAX)
        .collect();
    let is_name = |column: &&str| {
        let is_text = |row| cell(row, column).is_some_and(Value::is_string);
        let has_texts = || table.sample().any(is_text) && !has_numbers(table, column);
        let is_first = candidates.first() == Some(column);
        is_first && has_word(column, &IDENTIFIERS) || !is_one_of(column, &DATES) && has_texts()
    };
    let names: Vec<_> = candidates.iter().copied().filter(is_name).collect();
    let rows = table.sample().count();
    let different = |column: &str, keys: &[Option<&str>]| {
        let key = |row| {
            let others = keys.iter().map(|key| cell(row, (*key)?).map(plain));
            Some((plain(cell(row, column)?), others.collect::<Vec<_>>()))
        };
        table
            .sample()
            .filter_map(key)
            .collect::<BTreeSet<_>>()
            .len()
    };
    let first = |is_wanted: &dyn Fn(&str) -> bool| names.iter().copied().find(|one| is_wanted(one));
    let is_distinct = |column: &str| different(column, &keys) == rows;
    let whole_numbers = || {
        let column = *candidates.first()?;
        let is_whole = |row| cell(row, column).is_some_and(|one| !plain(one).contains(['.', ',']));
        let is_first = table
            .columns
            .first()
            .is_some_and(|first| &**first == column);
        let has_others = table.columns.len() > 1;
        (is_first && has_others && table.sample().all(is_whole)).then_some(column)
    };
    let is_place = |column: &str| has_word(column, &PLACES);
    first(&|column| is_distinct(column) && (different(column, &[]) > 1 || is_place(column)))
        .filter(|_| rows > 1)
        .or_else(|| first(&is_place).filter(|_| time.is_some()))
        .or_else(|| names.first().copied())
        .or_else(whole_numbers)
}

/// Whether the first column has no name and only numbers the rows, as data frames write it.
fn counts_rows(table: &Table) -> bool {
    let numbers = || table.first.iter().map(|row| cell(row, UNNAMED).map(plain));
    table.has_header
        && [0, 1].into_iter().any(|first: u32| {
            numbers()
                .zip(first..)
                .all(|(cell, number)| cell == Some(number.to_string()))
        })
}

/// Derives the default URI scheme for subjects from the file name.
fn scheme(file: &str) -> String {
    let letters = file.chars().map(|letter| match letter {
        letter if letter.is_ascii_alphanumeric() => letter.to_ascii_lowercase(),
        _ => '-',
    });
    let scheme: String = letters.collect();
    match scheme.trim_matches('-') {
        "" => "table".to_owned(),
        scheme => scheme.to_owned(),
    }
}
