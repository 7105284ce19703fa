//! The two times of a row: when it was published, and the period that it is about.

use crate::mapping::{Mapping, RowRefusal};
use crate::table::{Row, Table};
use crate::value::AmbiguousCell;
use dates::{Period, PeriodStyle, ReadDay, day, day_start_ms, period, split_time};

/// The `meta` key that holds the name of a claim's period.
pub const PERIOD_META_KEY: &str = "period";

/// A named period with its validity bounds.
#[derive(Clone, Debug)]
pub(crate) struct ClaimPeriod {
    /// The period's name, as written in the table.
    pub(crate) text: String,
    pub(crate) valid_from_ms: i64,
    pub(crate) valid_to_ms: i64,
}

impl ClaimPeriod {
    /// The `v` field that the claim needs, if any: without it, a `valid_from` of 0 means the
    /// year 0.
    pub(crate) fn body_version(&self) -> Option<serde_json::Value> {
        (self.valid_from_ms == 0).then(|| 2.into())
    }

    /// Reads the period that a column or a template gives.
    pub(crate) fn read(field: &str, text: &str, style: PeriodStyle) -> Result<Self, RowRefusal> {
        let read = period(text, style).and_then(|period| {
            (period.start.year() >= 0).then(|| Self {
                text: text.strip_suffix(".0").unwrap_or(text).to_owned(),
                valid_from_ms: day_start_ms(period.start),
                valid_to_ms: day_start_ms(period.end),
            })
        });
        read.ok_or_else(|| match day(text, style.order) {
            Some(ReadDay::Either(one, other)) => {
                RowRefusal::ambiguous(field, AmbiguousCell::day(text, [one, other]))
            }
            Some(ReadDay::Day(_)) | None => RowRefusal {
                field: field.to_owned(),
                expected: match text.parse::<i32>() {
                    Ok(..0) => "a year from 0 on (--where leaves out earlier rows)",
                    Ok(_) | Err(_) => {
                        "a period as in 2019, 2019-Q1, 2019-03 or 2015-2020 (--period none imports \
                         without periods)"
                    }
                },
                found: Some(format!("{text:?}")),
            },
        })
    }
}

/// The ranges of a table, each up to the start of its last part.
#[derive(Debug)]
pub struct TableRanges {
    /// The periods that the table itself shows to be ranges.
    pub certain: Vec<Period>,
    /// All periods, if each can be read as a range, as `2010/11` can. `2010-11` is a month.
    pub possible: Vec<Period>,
    /// Whether the table itself shows that its ranges end there.
    pub shares_ends: bool,
}

impl Mapping {
    /// Detects a table's period format from its column names and its first rows.
    pub(crate) fn period_style(&self, table: &Table) -> PeriodStyle {
        let texts = self.period_texts(table);
        let mut texts: Vec<_> = texts.iter().map(String::as_str).collect();
        let style = PeriodStyle::of(&texts, self.date_order);
        // A mistake in the only line of 2019/20 must not make 2018/19 a year longer.
        let refused = table.first.iter().filter_map(|row| row.shifted.as_deref());
        let refused = Vec::from_iter(
            refused
                .flatten()
                .filter_map(|row| self.row_period()?.fill(row)),
        );
        texts.extend(refused.iter().map(String::as_str));
        let all = PeriodStyle::of(&texts, self.date_order);
        PeriodStyle {
            shares_ends: style.shares_ends || all.shares_ends || self.shares_ends,
            has_split_years: style.has_split_years || self.shares_ends,
            ..style
        }
    }

    /// The ranges among a table's first periods.
    pub fn ranges(&self, table: &Table) -> TableRanges {
        let style = self.period_style(table);
        let texts = self.period_texts(table);
        let read = |has_split_years| {
            texts.iter().map(move |text| {
                let [short, long] = [true, false].map(|shares_ends| {
                    period(
                        text,
                        PeriodStyle {
                            has_split_years,
                            shares_ends,
                            ..style
                        },
                    )
                });
                short.filter(|_| short != long)
            })
        };
        TableRanges {
            certain: read(style.has_split_years).flatten().collect(),
            possible: (read(true).collect::<Option<_>>())
                .filter(|_| texts.iter().all(|it| it.contains('/')))
                .unwrap_or_default(),
            shares_ends: style.shares_ends,
        }
    }

    fn period_texts(&self, table: &Table) -> Vec<String> {
        let columns = table.columns.iter();
        let named = columns.filter_map(|column| self.heading(column).period);
        let rows = table
            .sample()
            .filter_map(|row| self.row_period()?.fill(row));
        named.chain(rows).collect()
    }

    /// The first column whose name has a day of which only the end is read as its period, since the
    /// order of day and month is unclear.
    pub(crate) fn column_with_cut_day(&self, table: &Table) -> Option<String> {
        let is_cut = |column: &str| {
            let Some(period) = self.heading(column).period else {
                return false;
            };
            let mut words = column.split([' ', '_', '(', ')']);
            words.any(|it| it != period && it.ends_with(&period) && day(it, None).is_some())
        };
        let cut = table.columns.iter().find(|it| is_cut(it));
        cut.map(ToString::to_string)
    }

    /// Returns a row's publication date in ISO format; `None` if it has none. A time without a zone
    /// is in UTC.
    pub(crate) fn published(&self, row: &Row) -> Result<Option<String>, RowRefusal> {
        let date = self.date.as_ref();
        let Some((field, text)) = date.and_then(|date| Some((date.as_str(), date.fill(row)?)))
        else {
            return Ok(None);
        };
        let (of_day, time) = split_time(&text).unzip();
        let is_year = text.len() == 4 && text.bytes().all(|byte| byte.is_ascii_digit());
        match day(of_day.unwrap_or(&text), self.date_order) {
            Some(ReadDay::Day(day)) => Ok(Some(match time {
                Some(time) => format!("{day}T{time}Z"),
                None => day.to_string(),
            })),
            Some(ReadDay::Either(one, other)) => Err(RowRefusal::ambiguous(
                field,
                AmbiguousCell::day(&text, [one, other]),
            )),
            None if text.contains(['T', ':']) => Ok(Some(text)),
            None if is_year => Ok(Some(format!("{text}-01-01"))),
            None => Err(RowRefusal {
                field: field.to_owned(),
                expected: "a day as in 2026-12-22 or 22.12.2026",
                found: Some(format!("{text:?}")),
            }),
        }
    }
}
