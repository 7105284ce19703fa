//! Builds table rows subject by subject, and keeps those that meet the conditions.

use super::cells::{CellResolver, PeriodAnswer};
use super::comparison::count_changes;
use super::statements::{SubjectStatements, statement_bytes};
use super::stretch::{TableStretch, TableTask, row_bytes};
use crate::read::error::{ContextError, to_client_error};
use crate::read::resolve::lens_context::ClaimContext;
use crate::read::resolve::question::LoadedQuestion;
use crate::read::scan::{ReadCaches, ScannedQuestion};
use api::database::{ReadError, TableGap, TableProduct, ValidAt};
use api_types::answer::{ChangeCounts, ResolvedRow, ShownPeriod};
use model::record::{Subject, Validity};
use model::table::{ColumnCondition, TableColumn};
use model::timeline::{TableRow, rows_at_one_moment, table_rows};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::store::{self, StoreReader};

/// The time span of a row without a period.
const ALL_TIME_MS: (i64, i64) = (i64::MIN, i64::MAX);

/// Why a range of rows could not be resolved.
#[derive(Debug)]
pub(super) enum StretchError {
    /// A question's lens needs votes, which were not read. Retry with votes.
    LacksVotes,
    Read(ReadError),
}

/// Builds a `TableStretch`, one subject at a time.
pub(super) struct RowMaker<'a> {
    task: &'a TableTask,
    context: ClaimContext<'a>,
    /// The context as of the earlier time, when counting changes.
    earlier: Option<ClaimContext<'a>>,
    pub(super) stretch: TableStretch,
    /// Approximate size of the output so far.
    pub(super) bytes: usize,
}

/// The answers to one question, under a name of its predicate.
struct AnsweredColumn<'a> {
    name: &'a str,
    periods: Vec<PeriodAnswer<'a>>,
}

impl<'a> RowMaker<'a> {
    pub(super) fn new(
        task: &'a TableTask,
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
    ) -> Self {
        let context = ClaimContext::new((reader, caches), Arc::clone(&task.standing), task.as_of);
        let earlier = task.earlier.as_ref().map(|(from, standing)| {
            ClaimContext::new((reader, caches), Arc::clone(standing), *from)
                .following(&task.aliases)
        });
        Self {
            task,
            earlier,
            context: context.following(&task.aliases),
            stretch: TableStretch::default(),
            bytes: 0,
        }
    }

    /// Adds the rows of a subject, from all of its questions that the task reads.
    pub(super) fn add(
        &mut self,
        subject: &Subject,
        found: &[ScannedQuestion],
    ) -> Result<(), StretchError> {
        let mut gaps = Vec::new();
        match self.task.plan.product {
            TableProduct::Rows => self.add_rows(subject, found, &mut gaps)?,
            TableProduct::Statements { author, has_values } => {
                let statements = SubjectStatements::new(author, has_values);
                self.add_statements(statements, found, &mut gaps)?;
            }
            TableProduct::ChangeCounts { from, only_claimed } => {
                let is_new = |it: &&ScannedQuestion| {
                    !only_claimed || it.all_records().any(|record| record.stamp() > from)
                };
                let counts = self.changes(found.iter().filter(is_new), &mut gaps)?;
                if counts != ChangeCounts::default() {
                    self.bytes += subject.as_str().len() + 2 * size_of::<ChangeCounts>();
                    self.stretch.changes.push((subject.to_string(), counts));
                }
            }
        }
        if self.task.aliases.has_too_many_names(subject) {
            gaps.retain(|gap| *gap != TableGap::TooManyNames);
            gaps.extend(found.iter().map(|_| TableGap::TooManyNames));
        }
        self.bytes += gaps.len() * (subject.as_str().len() + size_of::<String>());
        self.stretch
            .gaps
            .extend(gaps.into_iter().map(|gap| (subject.to_string(), gap)));
        Ok(())
    }

    fn add_rows(
        &mut self,
        subject: &Subject,
        found: &[ScannedQuestion],
        gaps: &mut Vec<TableGap>,
    ) -> Result<(), StretchError> {
        for row in self.rows(subject, found, gaps)? {
            match meets(&row, self.task.plan.conditions.iter()) {
                Some(true) => {
                    self.bytes += row_bytes(&row);
                    self.stretch.rows.push(row);
                }
                Some(false) => {}
                None => gaps.push(TableGap::Incomparable),
            }
        }
        Ok(())
    }

    fn add_statements<'f>(
        &mut self,
        mut statements: SubjectStatements<'f>,
        found: &'f [ScannedQuestion],
        gaps: &mut Vec<TableGap>,
    ) -> Result<(), StretchError>
    where
        'a: 'f,
    {
        for found in found {
            if let Some(question) = self.task.load(found, &mut self.context, gaps)? {
                statements.add(&question, found.left_out > 0);
            }
        }
        let listed = statements.listed();
        self.bytes += listed.iter().map(statement_bytes).sum::<usize>();
        self.stretch.statements.extend(listed);
        Ok(())
    }

    fn changes<'f>(
        &mut self,
        found: impl Iterator<Item = &'f ScannedQuestion>,
        gaps: &mut Vec<TableGap>,
    ) -> Result<ChangeCounts, StretchError> {
        let mut counts = ChangeCounts::default();
        for found in found {
            let later = self.task.load(found, &mut self.context, gaps)?;
            if let (Some(later), Some(earlier)) = (later, &mut self.earlier) {
                let earlier = self.task.load(found, earlier, &mut Vec::new())?;
                counts += count_changes(earlier.as_ref(), &later);
            }
        }
        Ok(counts)
    }

    /// Whether the `tested` columns prove that no row of the subject meets the conditions. Always
    /// false if they have periods, since other columns may split those into different rows.
    pub(super) fn rules_out(
        &mut self,
        subject: &Subject,
        tested: &[ScannedQuestion],
    ) -> Result<bool, StretchError> {
        let mut gaps = Vec::new();
        let mut rows = self.rows(subject, tested, &mut gaps)?;
        let row = rows.pop().unwrap_or_else(|| empty_row(subject));
        let conditions = self
            .task
            .plan
            .conditions
            .iter()
            .filter(|it| it.column != TableColumn::Period);
        Ok(gaps.is_empty()
            && rows.is_empty()
            && row.period.is_none()
            && meets(&row, conditions) == Some(false))
    }

    fn rows(
        &mut self,
        subject: &Subject,
        found: &[ScannedQuestion],
        gaps: &mut Vec<TableGap>,
    ) -> Result<Vec<ResolvedRow>, StretchError> {
        let TableTask {
            plan,
            aliases,
            names,
            ..
        } = self.task;
        let mut questions = Vec::with_capacity(found.len());
        for found in found {
            let loaded = self.task.load(found, &mut self.context, gaps)?;
            questions.extend(loaded.map(|question| (&found.question.predicate, question)));
        }
        self.note_expiry(questions.iter().map(|(_, question)| question));
        let mut columns = Vec::with_capacity(questions.len());
        let mut sorting = Vec::new();
        let mut has_other_values = false;
        for (predicate, question) in &questions {
            let asked = names.get(aliases.preferred(predicate));
            for name in asked
                .into_iter()
                .flatten()
                .chain(asked.is_none().then_some(*predicate))
            {
                let Some(periods) = (CellResolver {
                    plan,
                    question,
                    sources: &self.context,
                })
                .periods() else {
                    gaps.push(TableGap::Undecided);
                    continue;
                };
                let only_sorts = self.task.only_sorting.contains(name);
                let name = name.as_str();
                let has_value = periods.iter().any(|it| !it.held.is_empty());
                if asked.is_some() && has_value && !self.stretch.present.contains(name) {
                    self.stretch.present.insert(name.to_owned());
                }
                let column = AnsweredColumn { name, periods };
                if self.task.shows_all || (asked.is_some() && !only_sorts) {
                    columns.push(column);
                    continue;
                }
                // Other predicates only prove that the subject exists; their periods split no rows.
                has_other_values |= has_value && self.task.reads_all;
                sorting.extend(only_sorts.then_some(column));
            }
        }
        let is_by_period = plan.terms.valid_at.needs_timeline();
        let mut rows = laid_out(subject, &columns, is_by_period);
        rows.retain(|row| !row.cells.is_empty());
        if rows.is_empty() && has_other_values {
            rows.push(empty_row(subject));
        }
        for column in sorting {
            let own_rows = laid_out(subject, &[column], is_by_period);
            for row in &mut rows {
                if let Some(own) = row_to_sort_by(&own_rows, span_ms(row)) {
                    row.cells.extend(own.cells.clone());
                }
            }
        }
        Ok(rows)
    }

    fn note_expiry<'q>(&mut self, questions: impl Iterator<Item = &'q LoadedQuestion<'q>>) {
        let now_ms = self.task.as_of.ms();
        let follows_clock = matches!(
            self.task.plan.terms.valid_at,
            ValidAt::AsOf | ValidAt::Latest
        );
        let claims = questions
            .filter(|_| follows_clock)
            .flat_map(|it| &it.claims);
        let ends = claims.flat_map(|it| [it.validity.from(), it.validity.to()]);
        let coming = ends
            .filter_map(|end| u64::try_from(end?.ms()).ok())
            .filter(|ms| *ms > now_ms);
        let fading = (!self.context.lasts()).then_some(now_ms);
        self.stretch.expires_ms = coming.chain(fading).chain(self.stretch.expires_ms).min();
    }
}

impl TableTask {
    /// Loads a question at the context's `as_of`, adding any problems to `gaps`. Returns `None` if
    /// it has no claims or is damaged.
    fn load<'q>(
        &'q self,
        found: &'q ScannedQuestion,
        context: &mut ClaimContext<'_>,
        gaps: &mut Vec<TableGap>,
    ) -> Result<Option<LoadedQuestion<'q>>, StretchError> {
        gaps.extend((found.left_out > 0).then_some(TableGap::Abridged));
        let is_unfollowed = self.aliases.is_unfollowed(&found.question.predicate);
        gaps.extend(is_unfollowed.then_some(TableGap::TooManyNames));
        let plan = &self.plan.terms;
        match LoadedQuestion::load(plan, plan.terms(context.as_of), found, context) {
            Ok(Some(question)) if question.lacks_votes() => Err(StretchError::LacksVotes),
            Ok(loaded) => Ok(loaded),
            Err(ContextError::Damaged(_)) => {
                gaps.push(TableGap::Damaged);
                Ok(None)
            }
            Err(ContextError::Read(error)) => Err(error.into()),
        }
    }
}

fn empty_row(subject: &Subject) -> ResolvedRow {
    ResolvedRow {
        subject: subject.to_string(),
        ..ResolvedRow::default()
    }
}

/// Whether a row meets all conditions, in three-valued logic: `None` means unknown.
fn meets<'c>(
    row: &ResolvedRow,
    conditions: impl Iterator<Item = &'c ColumnCondition>,
) -> Option<bool> {
    let mut known = Some(true);
    for condition in conditions {
        match condition.is_met(&row.view(&condition.column)) {
            Some(true) => {}
            Some(false) => return Some(false),
            None => known = None,
        }
    }
    known
}

fn laid_out(
    subject: &Subject,
    columns: &[AnsweredColumn<'_>],
    is_by_period: bool,
) -> Vec<ResolvedRow> {
    let answers = || columns.iter().flat_map(|column| &column.periods);
    if !answers().any(PeriodAnswer::is_dated) {
        let cell = |column: &AnsweredColumn<'_>| {
            let answer = column.periods.first()?;
            Some((
                column.name.to_owned(),
                answer.cell(answer.held.iter().collect())?,
            ))
        };
        let mut cells = BTreeMap::new();
        cells.extend(columns.iter().filter_map(cell));
        return vec![ResolvedRow {
            subject: subject.to_string(),
            period: None,
            cells,
        }];
    }
    let timeline = |column: &AnsweredColumn<'_>| {
        column
            .periods
            .iter()
            .map(PeriodAnswer::for_layout)
            .collect()
    };
    let layout = match is_by_period {
        true => table_rows(&Vec::from_iter(columns.iter().map(timeline))),
        false => rows_at_one_moment(&Vec::from_iter(answers().map(PeriodAnswer::for_layout))),
    };
    let row = |mut row: TableRow| {
        if !is_by_period && !row.validity.is_bounded() {
            let periods = answers()
                .flat_map(|answer| &answer.held)
                .map(|it| it.validity);
            row.validity = periods.min_by_key(|it| length_ms(*it)).unwrap_or_default();
        }
        dated_row(subject, columns, &row)
    };
    layout.into_iter().map(row).collect()
}

fn dated_row(subject: &Subject, columns: &[AnsweredColumn<'_>], row: &TableRow) -> ResolvedRow {
    let mut label = None;
    let cells = row.cells.iter().filter_map(|(number, places)| {
        let AnsweredColumn { name, periods } = columns.get(*number)?;
        let held = places
            .iter()
            .filter_map(|(period, place)| periods.get(*period)?.held.get(*place));
        let answer = periods.get(places.first()?.0)?;
        let mut labels = held
            .clone()
            .map(|it| (it.validity, it.label))
            .chain([(answer.validity, answer.label)]);
        label = label.or_else(|| {
            labels.find_map(|(validity, label)| label.filter(|_| validity == row.validity))
        });
        // The marks and sources are those of the period in which the row begins.
        let begun = periods.partition_point(|it| it.validity.from() <= row.validity.from());
        let at_start = periods.get(begun.saturating_sub(1)).filter(|it| {
            answer.validity.is_bounded() && it.validity.from() > answer.validity.from()
        });
        let mut cell = at_start.unwrap_or(answer).cell(held.collect())?;
        cell.undated = row.validity.is_bounded() && !answer.is_dated();
        Some(((*name).to_owned(), cell))
    });
    ResolvedRow {
        subject: subject.to_string(),
        cells: cells.collect(),
        period: ShownPeriod::of(row.validity, label),
    }
}

/// Picks the row of a sort column to use for a period: the one with the same period, else the
/// latest that overlaps it, else the one without a period.
fn row_to_sort_by(rows: &[ResolvedRow], (from, to): (i64, i64)) -> Option<&ResolvedRow> {
    let exactly = |span: (i64, i64)| rows.binary_search_by_key(&span, span_ms).ok();
    let begun = rows.get(..rows.partition_point(|it| span_ms(it).0 < to))?;
    let overlaps = |it: &ResolvedRow| it.period.is_some() && span_ms(it).1 > from;
    let place = exactly((from, to))
        .or_else(|| begun.iter().rposition(overlaps))
        .or_else(|| exactly(ALL_TIME_MS))?;
    rows.get(place)
}

/// Returns the start and end of a row's period. A subject's rows are sorted by this.
fn span_ms(row: &ResolvedRow) -> (i64, i64) {
    row.period.as_ref().map_or(ALL_TIME_MS, |period| {
        let from = period.valid_from.unwrap_or(i64::MIN);
        (from, period.valid_to.unwrap_or(i64::MAX))
    })
}

fn length_ms(period: Validity) -> u64 {
    let to = period.to().map_or(i64::MAX, |it| it.ms());
    to.abs_diff(period.from().map_or(i64::MIN, |it| it.ms()))
}

impl From<ReadError> for StretchError {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<store::ReadError> for StretchError {
    fn from(error: store::ReadError) -> Self {
        Self::Read(to_client_error(&error))
    }
}
