//! Builds table rows subject by subject, and keeps those that meet the conditions.

use super::budget::{TIMELINES_MEMORY_MAX, row_bytes, row_memory, too_large};
use super::cells::{CellResolver, UnresolvedCell};
use super::comparison::count_changes;
use super::statements::{SubjectStatements, statement_bytes};
use super::stretch::{TableStretch, TableTask};
use super::subject_rows::{AnsweredColumn, SubjectRows};
use api::database::{ReadError, TableGap, TableProduct, ValidAt};
use api_types::answer::{ChangeCounts, ResolvedRow};
use model::Question;
use model::lens::LensFeature;
use model::record::Subject;
use model::table::{ColumnCondition, TableColumn};
use resolve::error::{ContextError, to_client_error};
use resolve::lens_context::ClaimContext;
use resolve::plan::UnreadPart;
use resolve::question::LoadedQuestion;
use resolve::scan::{ReadCaches, ScannedQuestion};
use std::sync::Arc;
use storage::store::{self, StoreReader};

/// Why a range of rows could not be resolved.
#[derive(Debug)]
pub(super) enum StretchError {
    /// A question needs records that were not read. Retry with them.
    Lacks(UnreadPart),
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
    /// Approximate memory of the rows so far.
    pub(super) memory: usize,
    memory_full: usize,
}

impl<'a> RowMaker<'a> {
    pub(super) fn new(
        task: &'a TableTask,
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
        memory_full: usize,
    ) -> Self {
        let context = ClaimContext::new(reader, caches, Arc::clone(&task.standing), task.as_of);
        let earlier = task.earlier.as_ref().map(|(from, standing)| {
            ClaimContext::new(reader, caches, Arc::clone(standing), *from).following(&task.aliases)
        });
        Self {
            task,
            earlier,
            context: context.following(&task.aliases),
            stretch: TableStretch::default(),
            bytes: 0,
            memory: 0,
            memory_full,
        }
    }

    /// Whether the stretch has ended with the last subject that was added.
    pub(super) fn is_full(&self) -> bool {
        self.memory > self.memory_full || self.stretch.next_row.is_some()
    }

    /// Adds the rows of a subject, from all of its questions that the task reads. The caller must
    /// stop once the stretch [is full](Self::is_full).
    pub(super) fn add(
        &mut self,
        subject: &Subject,
        found: &[ScannedQuestion],
    ) -> Result<(), StretchError> {
        let mut gaps = Vec::new();
        let task = self.task;
        match task.plan.product {
            TableProduct::Rows => self.add_rows(subject, found, &mut gaps)?,
            TableProduct::Statements {
                ref authors,
                has_values,
                table,
            } => {
                let statements = SubjectStatements::new(authors.as_deref(), has_values, table);
                self.add_statements(statements, found, &mut gaps)?;
            }
            TableProduct::ChangeCounts { from, only_claimed } => {
                let is_new = |it: &&ScannedQuestion| !only_claimed || it.has_claim_after(from);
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
        // The first stretch of a subject reports all of its gaps.
        gaps.retain(|_| self.stretch.first_row == 0);
        if self.is_full() {
            self.stretch.end = Some(subject.to_string());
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
        let task = self.task;
        let questions = self.load_all(found, gaps)?;
        let rows = self.lay_out(subject, &questions, gaps)?;
        let conditions = &task.plan.conditions;
        let tested = conditions.iter().map(|it| &it.column);
        let tested = rows.columns_for(&Vec::from_iter(tested.chain(&task.plan.counted_by)));
        let tested_row = |number| rows.partial_row(number, tested.iter().copied());
        let mut matching = (0..rows.count()).filter(|number| {
            conditions.is_empty() || {
                let is_met = meets(&tested_row(*number), conditions.iter());
                gaps.extend(is_met.is_none().then_some(TableGap::Incomparable));
                is_met == Some(true)
            }
        });
        let first = self.stretch.first_row;
        for (number, index) in matching.by_ref().skip(first as usize).zip(first..) {
            if self.is_full() || (index - first) as usize == task.subject_rows_max {
                self.stretch.next_row = Some(index);
                break;
            }
            let row = match task.only_counts {
                true => tested_row(number),
                false => rows.row(number),
            };
            let bytes = row_bytes(&row);
            self.bytes += bytes;
            self.memory += row_memory(&row, bytes);
            self.stretch.rows.push(row);
        }
        // Test the remaining rows too, to count their gaps.
        if first == 0 {
            matching.for_each(drop);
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
                let added = statements.add(&question, found.left_out > 0, &mut self.context);
                added.map_err(ReadError::from)?;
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
        let questions = self.load_all(tested, &mut gaps)?;
        let rows = self.lay_out(subject, &questions, &mut gaps)?;
        let conditions = self
            .task
            .plan
            .conditions
            .iter()
            .filter(|it| it.column != TableColumn::Period);
        Ok(gaps.is_empty() && !rows.is_dated() && meets(&rows.row(0), conditions) == Some(false))
    }

    fn load_all<'q>(
        &mut self,
        found: &'q [ScannedQuestion],
        gaps: &mut Vec<TableGap>,
    ) -> Result<Vec<LoadedQuestion<'q>>, StretchError>
    where
        'a: 'q,
    {
        let mut questions = Vec::with_capacity(found.len());
        for found in found {
            questions.extend(self.task.load(found, &mut self.context, gaps)?);
        }
        self.note_expiry(questions.iter());
        for condition in self
            .task
            .plan
            .conditions
            .iter()
            .filter(|it| it.follows_clock())
        {
            let claims = questions.iter().flat_map(|it| &it.claims);
            let changes = claims.filter_map(|it| condition.next_change_ms(it.value, it.validity));
            self.stretch.expires_ms = changes.chain(self.stretch.expires_ms).min();
        }
        Ok(questions)
    }

    /// Resolves a subject's questions, and finds the periods of its rows.
    fn lay_out<'q>(
        &mut self,
        subject: &'q Subject,
        questions: &'q [LoadedQuestion<'q>],
        gaps: &mut Vec<TableGap>,
    ) -> Result<SubjectRows<'q>, StretchError>
    where
        'a: 'q,
    {
        let TableTask {
            plan,
            aliases,
            names,
            ..
        } = self.task;
        let is_by_period = plan.terms.valid_at.needs_timeline();
        let mut memory_left = TIMELINES_MEMORY_MAX;
        let mut columns = Vec::with_capacity(questions.len());
        let mut sorting = Vec::new();
        let mut has_other_values = false;
        for question in questions {
            let predicate = &question.question().predicate;
            let asked = names.get(aliases.preferred(predicate));
            for name in asked
                .into_iter()
                .flatten()
                .chain(asked.is_none().then_some(predicate))
            {
                let resolver = CellResolver {
                    plan,
                    question,
                    sources: &self.context,
                };
                let periods = match resolver.periods(&mut memory_left) {
                    Ok(periods) => periods,
                    Err(UnresolvedCell::Undecided) => {
                        gaps.push(TableGap::Undecided);
                        continue;
                    }
                    Err(UnresolvedCell::TooLarge) => {
                        return Err(too_large(subject, "too many values in its periods").into());
                    }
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
                if only_sorts {
                    sorting.push(SubjectRows::new(subject, vec![column], is_by_period));
                }
            }
        }
        let mut rows = SubjectRows::new(subject, columns, is_by_period);
        rows.sorting = sorting;
        rows.has_other_values = has_other_values;
        Ok(rows)
    }

    fn note_expiry<'q>(&mut self, questions: impl Iterator<Item = &'q LoadedQuestion<'q>>) {
        let now_ms = self.task.as_of.ms();
        let follows_clock = matches!(
            self.task.plan.terms.valid_at,
            ValidAt::AsOf | ValidAt::Latest
        );
        let coming = questions
            .filter(|_| follows_clock)
            .flat_map(LoadedQuestion::bounds)
            .filter_map(|end| u64::try_from(end.ms()).ok())
            .filter(|ms| *ms > now_ms);
        let fading = (!self.context.lasts()).then_some(now_ms);
        self.stretch.expires_ms = coming.chain(fading).chain(self.stretch.expires_ms).min();
    }
}

impl TableTask {
    /// Loads a question at the context's `as_of`, adding any problems to `gaps`. Returns `None` if
    /// it has no claims, is damaged, or is not part of the table.
    fn load<'q>(
        &'q self,
        found: &'q ScannedQuestion,
        context: &mut ClaimContext<'_>,
        gaps: &mut Vec<TableGap>,
    ) -> Result<Option<LoadedQuestion<'q>>, StretchError> {
        if self.hides(&found.question) {
            return Ok(None);
        }
        gaps.extend((found.left_out > 0).then_some(TableGap::Abridged));
        let is_unfollowed = self.aliases.is_unfollowed(&found.question.predicate);
        gaps.extend(is_unfollowed.then_some(TableGap::TooManyNames));
        let plan = &self.plan.terms;
        match LoadedQuestion::load(plan, plan.terms(context.as_of), found, context) {
            Ok(Some(question)) if question.lacks_votes() => {
                Err(StretchError::Lacks(UnreadPart::Votes))
            }
            Ok(Some(question)) if question.may_lack_its_past() => {
                Err(StretchError::Lacks(UnreadPart::Past))
            }
            Ok(loaded) => Ok(loaded),
            Err(ContextError::Damaged(_)) => {
                gaps.push(TableGap::Damaged);
                Ok(None)
            }
            Err(ContextError::Read(error)) => Err(error.into()),
        }
    }

    /// Whether a question is an agent's published name, in a table that no prefix or subject
    /// selects. Before lens version 7 such names are rows like any other.
    pub(super) fn hides(&self, question: &Question) -> bool {
        let selection = &self.plan.terms.selection;
        question.is_agent_name()
            && (selection.prefix.is_none() && selection.subject.is_none())
            && !matches!(self.plan.product, TableProduct::Statements { .. })
            && self.standing.has(LensFeature::SourceNames)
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
