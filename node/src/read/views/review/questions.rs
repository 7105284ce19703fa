//! Draws the next questions of a review, each with its choices.

use super::cells::{CellObserver, TableCell, observe_cells};
use super::census::CellCensus;
use crate::read::gather::ClaimGatherer;
use crate::read::resolve::lens_context::ClaimContext;
use crate::read::resolve::question::LoadedQuestion;
use crate::read::views::table::TableWalk;
use api::database::{QueryPlan, ReadError};
use api_types::acts::RequestedValue;
use api_types::answer::{CellValue, ResolvedCell, ResolvedRow, ReviewQuestion};
use model::comparison::unit_in_force;
use model::record::Subject;
use model::review::{JudgedAnswer, ReviewTally, ReviewedQuestion, Stratum, spread_over_predicates};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most values in all choices of a question, and about their most bytes.
const VALUES_MAX: usize = 200;
const VALUES_BYTES_MAX: usize = 16 << 10;
/// The most other cells that a question shows, and the longest text among them.
const ABOUT_CELLS_MAX: usize = 5;
const ABOUT_BYTES_MAX: usize = 200;
/// A predicate with one of these in its name tells best what a subject is.
const NAMING_WORDS: [&str; 3] = ["name", "title", "label"];

/// The next cells to judge, given the judged ones that count, with their predicates.
pub(super) fn draw<'c>(
    census: &'c CellCensus,
    tally: ReviewTally,
    judged: &[(String, JudgedAnswer)],
) -> impl Iterator<Item = &'c TableCell> + use<'c> {
    let queue = |stratum| {
        let mut counts = BTreeMap::new();
        for (predicate, _) in judged.iter().filter(|(_, it)| it.stratum == stratum) {
            *counts.entry(predicate.as_str()).or_default() += 1;
        }
        spread_over_predicates(census.open(stratum), |it| &it.predicate, &counts).into_iter()
    };
    let (mut contested, mut others) = (queue(Stratum::Contested), queue(Stratum::Uncontested));
    tally.next_strata().map_while(move |stratum| match stratum {
        Stratum::Contested => contested.next(),
        Stratum::Uncontested => others.next(),
    })
}

/// The questions of those cells that can be judged.
pub(super) async fn questions(
    gatherer: &Arc<ClaimGatherer>,
    terms: &QueryPlan,
    cells: &[&TableCell],
    whole_rows: &mut TableWalk<'_>,
) -> Result<Vec<ReviewQuestion>, ReadError> {
    let mut questions = observe_cells(gatherer, terms, cells, Vec::<ReviewQuestion>::new()).await?;
    for question in &mut questions {
        let subject = Subject::new(&question.subject).or(Err(ReadError::Fault))?;
        question.about = about(question, &whole_rows.only(&subject).await?.rows);
    }
    Ok(questions)
}

impl CellObserver for Vec<ReviewQuestion> {
    fn take(&mut self, cell: &TableCell, question: &LoadedQuestion<'_>, _: &ClaimContext<'_>) {
        // A decision for all time would also overrule the periods.
        if cell.period.is_none() && question.is_dated() {
            return;
        }
        let LoadedQuestion {
            claims, context, ..
        } = question;
        let choices = ReviewedQuestion::new(claims, context, question.how()).choices();
        let stated = || choices.iter().flatten().filter_map(|at| claims.get(*at));
        let bytes: usize = stated().map(|it| it.value.typed().len()).sum();
        if choices.is_empty() || stated().count() > VALUES_MAX || bytes > VALUES_BYTES_MAX {
            return;
        }
        let value = |at: &usize| {
            let claim = claims.get(*at)?;
            let unit = unit_in_force(claim.unit, &context.unit);
            Some(RequestedValue {
                object: claim.value.into(),
                unit: (claim.value.is_number() && !unit.is_empty()).then(|| unit.to_owned()),
            })
        };
        let values = |choice: &Vec<usize>| choice.iter().filter_map(value).collect();
        self.push(ReviewQuestion {
            subject: cell.subject.clone(),
            predicate: cell.predicate.clone(),
            period: cell.period.clone(),
            about: BTreeMap::new(),
            choices: choices.iter().map(values).collect(),
        });
    }
}

/// Some other cells of a question's row: names first, then other texts.
fn about(question: &ReviewQuestion, rows: &[ResolvedRow]) -> BTreeMap<String, ResolvedCell> {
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
        // Any wording of its name tells what a subject is.
        **name != question.predicate && is_short && (!cell.contested || is_name(name))
    }));
    cells.sort_by_key(|(name, cell)| (!is_name(name), !matches!(cell.value, CellValue::Text(_))));
    let first = cells.into_iter().take(ABOUT_CELLS_MAX);
    first
        .map(|(name, cell)| (name.clone(), cell.clone()))
        .collect()
}
