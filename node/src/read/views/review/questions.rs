//! Draws the next questions of a review, each with its choices.

use super::cells::{CellObserver, TableCell, observe_cells};
use super::census::CellCensus;
use super::judgements::{JudgedCell, sample_name};
use crate::read::view::ReadView;
use crate::read::views::table::TableWalk;
use api::database::{ReadError, TablePlan};
use api_types::acts::RequestedValue;
use api_types::answer::{CellValue, ResolvedCell, ResolvedRow, ReviewQuestion};
use model::comparison::unit_in_force;
use model::lens::{Cardinality, StoredClaim};
use model::record::{Subject, Validity};
use model::review::{ReviewTally, Stratum, spread_over_predicates};
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use std::collections::BTreeMap;

/// A review stops picking random cells for a curator after skipping this many that cannot be
/// judged.
const LEFT_OUT_MAX: usize = 1_000;
/// Maximum number of values across all choices of a review question.
const VALUES_MAX: usize = 200;
/// Approximate size limit for the values of a review question.
const VALUES_BYTES_MAX: usize = 16 << 10;
/// Maximum number of other cells shown as context for a review question.
const ABOUT_CELLS_MAX: usize = 5;
/// Maximum length of a text cell shown as context.
const ABOUT_BYTES_MAX: usize = 200;
/// Predicates containing one of these words are the best at identifying a subject.
const NAMING_WORDS: [&str; 3] = ["name", "title", "label"];

/// Draws the next cells to judge, given the judgements that the estimate already uses.
pub(super) fn draw<'c>(
    census: &'c CellCensus,
    tally: ReviewTally,
    judged: &[JudgedCell],
) -> impl Iterator<Item = &'c TableCell> + use<'c> {
    let queue = |stratum| {
        let mut counts = BTreeMap::new();
        for judged in judged.iter().filter(|it| it.answer.stratum == stratum) {
            *counts.entry(judged.cell.predicate.as_str()).or_default() += 1;
        }
        spread_over_predicates(census.open(stratum), |it| &it.predicate, &counts).into_iter()
    };
    let (mut contested, mut others) = (queue(Stratum::Contested), queue(Stratum::Uncontested));
    tally.next_strata().map_while(move |stratum| match stratum {
        Stratum::Contested => contested.next(),
        Stratum::Uncontested => others.next(),
    })
}

/// The review questions built from randomly drawn cells.
pub(super) struct DrawnQuestions {
    pub(super) questions: Vec<ReviewQuestion>,
    /// Number of drawn cells that were skipped because they cannot be judged.
    pub(super) left_out: usize,
    /// The preferred name of the predicate of each question.
    predicates: Vec<String>,
    sample: String,
}

impl DrawnQuestions {
    /// Builds up to `count` questions from `cells`, in the order in which they were drawn.
    pub(super) async fn of(
        view: &ReadView,
        table: &TablePlan,
        mut cells: &[&TableCell],
        count: usize,
    ) -> Result<Self, ReadError> {
        let mut drawn = Self {
            questions: Vec::new(),
            left_out: 0,
            predicates: Vec::new(),
            sample: sample_name(table),
        };
        while drawn.questions.len() < count && drawn.left_out < LEFT_OUT_MAX && !cells.is_empty() {
            let known = drawn.questions.len();
            let next;
            (next, cells) = cells.split_at(cells.len().min(count - known));
            drawn = observe_cells(view, &table.terms, next, drawn).await?;
            drawn.left_out += known + next.len() - drawn.questions.len();
        }
        let whole_rows = TablePlan {
            columns: Vec::new(),
            ..table.clone()
        };
        let mut whole_rows = TableWalk::begin(view, whole_rows).await?;
        for (question, predicate) in drawn.questions.iter_mut().zip(&drawn.predicates) {
            let subject = Subject::new(&question.subject).or(Err(ReadError::Fault))?;
            let mut stretch = whole_rows.only(&subject, 0).await?;
            while let Some(next_row) = stretch.next_row
                && question.period.is_some()
                && stretch.rows.iter().all(|row| row.period != question.period)
            {
                stretch = whole_rows.only(&subject, next_row).await?;
            }
            question.about = about(question, predicate, &stretch.rows);
        }
        Ok(drawn)
    }
}

impl CellObserver for DrawnQuestions {
    fn take(&mut self, cell: &TableCell, question: &LoadedQuestion<'_>, _: &ClaimContext<'_>) {
        let period = cell.validity();
        // A decision for a year would also overrule its quarters.
        if (question.claims.iter()).any(|it| is_shorter_part(it.validity, period)) {
            return;
        }
        let reviewed = cell.reviewed(question);
        let choices = reviewed.choices();
        let stated = || choices.iter().flatten();
        let bytes: usize = stated().map(|it| it.value.typed().len()).sum();
        if choices.is_empty() || stated().count() > VALUES_MAX || bytes > VALUES_BYTES_MAX {
            return;
        }
        let context = &question.context;
        let value = |claim: &&StoredClaim<'_>| {
            let unit = unit_in_force(claim.unit, &context.unit);
            RequestedValue {
                object: claim.value.into(),
                unit: (claim.value.is_number() && !unit.is_empty()).then(|| unit.to_owned()),
            }
        };
        self.predicates.push(context.predicate.clone());
        self.questions.push(ReviewQuestion {
            subject: cell.subject.clone(),
            predicate: cell.predicate.clone(),
            period: cell.period.clone(),
            sample: self.sample.clone(),
            basis: Some(question.sources().basis(period).to_string()),
            list: context.cardinality == Cardinality::Many || choices.iter().any(|it| it.len() > 1),
            about: BTreeMap::new(),
            choices: (choices.iter().map(|it| it.iter().map(value).collect())).collect(),
        });
    }
}

fn is_shorter_part(part: Validity, whole: Validity) -> bool {
    let ends_within = |end| part.to().is_some_and(|own| own <= end);
    part != whole && part.from() >= whole.from() && whole.to().is_none_or(ends_within)
}

/// Picks other cells of a question's row to show as context: names first, then other text.
fn about(
    question: &ReviewQuestion,
    predicate: &str,
    rows: &[ResolvedRow],
) -> BTreeMap<String, ResolvedCell> {
    let row = rows.iter().find(|row| row.period == question.period);
    let cells = row.or(rows.last()).into_iter().flat_map(|row| &row.cells);
    let is_name = |name: &str| {
        NAMING_WORDS
            .iter()
            .any(|it| name.to_lowercase().contains(it))
    };
    let mut cells = Vec::from_iter(cells.filter(|(name, cell)| {
        let is_short = match &cell.value {
            CellValue::Text(text) => text.len() <= ABOUT_BYTES_MAX,
            CellValue::Number(_) | CellValue::Boolean(_) => true,
            CellValue::List(_) => false,
        };
        // Even a contested name helps to identify the subject.
        *name != predicate && is_short && (!cell.contested || is_name(name))
    }));
    cells.sort_by_key(|(name, cell)| (!is_name(name), !matches!(cell.value, CellValue::Text(_))));
    let first = cells.into_iter().take(ABOUT_CELLS_MAX);
    first
        .map(|(name, cell)| (name.clone(), cell.clone()))
        .collect()
}
