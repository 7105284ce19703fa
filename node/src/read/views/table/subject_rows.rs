//! The rows of one subject. Each row is built on demand, from answers that borrow their claims.

use super::cells::PeriodAnswer;
use api_types::answer::{ResolvedCell, ResolvedRow, ShownPeriod};
use model::record::{Subject, Validity};
use model::table::TableColumn;
use model::timeline::RowLayout;

/// The time span of a row without a period.
const ALL_TIME_MS: (i64, i64) = (i64::MIN, i64::MAX);

/// The answers to one question, under a name of its predicate.
pub(super) struct AnsweredColumn<'a> {
    pub(super) name: &'a str,
    pub(super) periods: Vec<PeriodAnswer<'a>>,
}

/// The rows of one subject, numbered in the order of their periods.
pub(super) struct SubjectRows<'a> {
    subject: &'a Subject,
    columns: Vec<AnsweredColumn<'a>>,
    /// The periods of the rows; `None` if no value has a period.
    layout: Option<RowLayout>,
    /// The period shown for an unbounded row: in a table of one moment, the shortest period of a
    /// value.
    default_period: Validity,
    /// The rows of each column that is only sorted by. They add cells, but no rows.
    pub(super) sorting: Vec<Self>,
    /// Whether the subject has values in other columns, and so needs a row even without cells.
    pub(super) has_other_values: bool,
}

impl<'a> SubjectRows<'a> {
    pub(super) fn new(
        subject: &'a Subject,
        columns: Vec<AnsweredColumn<'a>>,
        is_by_period: bool,
    ) -> Self {
        let answers = || columns.iter().flat_map(|column| &column.periods);
        let mut default_period = Validity::default();
        let layout = answers().any(PeriodAnswer::is_dated).then(|| {
            if is_by_period {
                return RowLayout::by_period(columns.iter().map(|column| {
                    Vec::from_iter(column.periods.iter().map(PeriodAnswer::for_layout))
                }));
            }
            let periods = answers().flat_map(|it| &it.held).map(|it| it.validity);
            default_period = periods.min_by_key(|it| length_ms(*it)).unwrap_or_default();
            RowLayout::at_one_moment(answers().map(PeriodAnswer::for_layout))
        });
        Self {
            subject,
            columns,
            layout: layout.filter(|it| !it.periods().is_empty()),
            default_period,
            sorting: Vec::new(),
            has_other_values: false,
        }
    }

    pub(super) fn is_dated(&self) -> bool {
        self.layout.is_some()
    }

    pub(super) fn count(&self) -> usize {
        let mut answers = self.columns.iter().flat_map(|column| &column.periods);
        match &self.layout {
            Some(layout) => layout.periods().len(),
            None => usize::from(self.has_other_values || answers.any(|it| !it.held.is_empty())),
        }
    }

    /// Builds a row with all its cells.
    pub(super) fn row(&self, number: usize) -> ResolvedRow {
        let mut row = self.partial_row(number, 0..self.columns.len());
        for column in &self.sorting {
            if let Some(own) = column.row_to_sort_by(self.span_ms(self.period(number))) {
                row.cells.extend(column.row(own).cells);
            }
        }
        row
    }

    /// Returns the indices of the columns that a partial row needs to show `wanted`.
    pub(super) fn columns_for(&self, wanted: &[&TableColumn]) -> Vec<usize> {
        let is_needed = |column: &AnsweredColumn<'_>| {
            wanted.iter().any(|wanted| match wanted {
                TableColumn::Subject => false,
                // Any dated value may give the period its label.
                TableColumn::Period => column.periods.iter().any(PeriodAnswer::is_dated),
                TableColumn::Predicate(name) => name.as_str() == column.name,
            })
        };
        let columns = self.columns.iter().enumerate();
        Vec::from_iter(columns.filter_map(|(at, it)| is_needed(it).then_some(at)))
    }

    /// Builds a row with the cells of the columns that have these indices.
    pub(super) fn partial_row(
        &self,
        number: usize,
        columns: impl Iterator<Item = usize>,
    ) -> ResolvedRow {
        let period = self.period(number);
        let shown = self.shown(period);
        let mut label = None;
        let mut row = ResolvedRow {
            subject: self.subject.to_string(),
            ..ResolvedRow::default()
        };
        row.cells.extend(columns.filter_map(|at| {
            let column = self.columns.get(at)?;
            let cell = match &self.layout {
                Some(layout) => column.dated_cell(&layout.cell(at, period), shown, &mut label),
                None => column.undated_cell(),
            };
            Some((column.name.to_owned(), cell?))
        }));
        row.period = ShownPeriod::of(shown, label);
        row
    }

    /// Picks the row of a sort column to use for a period: the one with the same period, else the
    /// latest that overlaps it, else the one without a period.
    fn row_to_sort_by(&self, (from, to): (i64, i64)) -> Option<usize> {
        let Some(layout) = &self.layout else {
            return Some(0);
        };
        let periods = layout.periods();
        let span = |it: &Validity| self.span_ms(*it);
        let exactly = |wanted: (i64, i64)| periods.binary_search_by_key(&wanted, span).ok();
        let begun = periods.get(..periods.partition_point(|it| span(it).0 < to))?;
        let overlaps = |it: &Validity| span(it) != ALL_TIME_MS && span(it).1 > from;
        exactly((from, to))
            .or_else(|| begun.iter().rposition(overlaps))
            .or_else(|| exactly(ALL_TIME_MS))
    }

    fn period(&self, number: usize) -> Validity {
        let period = self.layout.as_ref().and_then(|it| it.periods().get(number));
        period.copied().unwrap_or_default()
    }

    fn shown(&self, period: Validity) -> Validity {
        match period.is_bounded() {
            true => period,
            false => self.default_period,
        }
    }

    fn span_ms(&self, period: Validity) -> (i64, i64) {
        bounds_ms(self.shown(period))
    }
}

impl<'a> AnsweredColumn<'a> {
    fn undated_cell(&self) -> Option<ResolvedCell> {
        let answer = self.periods.first()?;
        answer.cell(answer.held.iter().collect())
    }

    /// Builds a cell from the values at `places`. Sets `label`, if it is unset and a claim names
    /// the row's period.
    fn dated_cell(
        &self,
        places: &[(usize, usize)],
        row: Validity,
        label: &mut Option<&'a str>,
    ) -> Option<ResolvedCell> {
        let periods = &self.periods;
        let held = places
            .iter()
            .filter_map(|(period, place)| periods.get(*period)?.held.get(*place));
        let answer = periods.get(places.first()?.0)?;
        let mut labels = held
            .clone()
            .map(|it| (it.validity, it.label))
            .chain([(answer.validity, answer.label)]);
        *label = label.or_else(|| labels.find_map(|(validity, it)| it.filter(|_| validity == row)));
        // The marks and sources are those of the period in which the row begins.
        let begun = periods.partition_point(|it| it.validity.from() <= row.from());
        let at_start = periods.get(begun.saturating_sub(1)).filter(|it| {
            answer.validity.is_bounded() && it.validity.from() > answer.validity.from()
        });
        let mut cell = at_start.unwrap_or(answer).cell(held.collect())?;
        cell.undated = row.is_bounded() && !answer.is_dated();
        Some(cell)
    }
}

fn bounds_ms(period: Validity) -> (i64, i64) {
    let from = period.from().map_or(i64::MIN, |it| it.ms());
    (from, period.to().map_or(i64::MAX, |it| it.ms()))
}

fn length_ms(period: Validity) -> u64 {
    let (from, to) = bounds_ms(period);
    to.abs_diff(from)
}
