//! The rows of one subject in a resolved table: what holds for each predicate, period by period.

use answers::labels::{ClaimPeriod, unit};
use answers::survey::{
    ClaimTimeline, PERIODS_MAX, QuestionSurvey, are_alike, is_active, too_many_periods,
};
use answers::{ClaimPlace, placed};
use api_types::answer::{Answer, Claim, ClaimObject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use terminal::failure::CommandFailure;
use terminal::row_writer::RowCell;

/// A subject in one period.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ResolvedRow {
    pub(super) subject: String,
    pub(super) period: String,
    pub(super) cells: Vec<ResolvedCell>,
}

/// The values of one unit that hold for a predicate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ResolvedCell {
    pub(super) predicate: String,
    pub(super) unit: String,
    pub(super) value: RowCell,
    pub(super) is_tie: bool,
}

/// The row of a subject whose answers are for one moment. Its period is the shortest among those of
/// the winners.
pub(super) fn at_one_moment(subject: &str, answers: &[Answer]) -> ResolvedRow {
    let winners = answers
        .iter()
        .filter_map(|it| it.decided()?.winner.as_ref());
    let period = winners
        .map(ClaimPeriod::of)
        .min_by_key(|it| it.to - it.from);
    let cells = answers.iter().flat_map(|answer| decided(answer, None));
    ResolvedRow {
        subject: subject.to_owned(),
        period: period.map(|period| period.name).unwrap_or_default(),
        cells: cells.collect(),
    }
}

/// A row for each period of a subject's claims, from answers that disregard validity. A value
/// stands in each row whose whole period it holds for.
pub(super) fn by_period(
    subject: &str,
    answers: &[Answer],
    survey: &mut QuestionSurvey<'_>,
) -> Result<Vec<ResolvedRow>, CommandFailure> {
    let timelines = answers.iter().map(ClaimTimeline::of);
    let timelines = timelines.collect::<Result<Vec<_>, _>>()?;
    let mut rows = BTreeMap::new();
    let undated: Vec<_> = timelines.iter().map(undated_moment).collect();
    let periods = timelines.iter().flat_map(ClaimTimeline::periods);
    for period in periods.filter(|period| period.is_bounded()) {
        rows.entry(period.ends())
            .or_insert((period.clone(), Vec::new()));
    }
    if rows.is_empty() || undated.iter().any(Option::is_some) {
        rows.insert(
            ClaimPeriod::ALWAYS.ends(),
            (ClaimPeriod::ALWAYS, Vec::new()),
        );
    }
    if rows.len() > PERIODS_MAX {
        return Err(too_many_periods(subject));
    }
    for ((answer, timeline), undated) in answers.iter().zip(&timelines).zip(undated) {
        let is_dated = timeline.is_dated();
        for (period, cells) in rows.values_mut() {
            if !is_dated {
                cells.extend(decided(answer, None));
            } else if let Some(moment) = period.is_bounded().then(|| period.moment()).or(undated) {
                cells.extend(in_period((answer, timeline), (period, moment), survey)?);
            }
        }
    }
    let row = |(period, cells): (ClaimPeriod, _)| ResolvedRow {
        subject: subject.to_owned(),
        period: period.name,
        cells,
    };
    Ok(rows.into_values().map(row).collect())
}

/// A moment at which only the claims without a period are valid, on a question that has both kinds.
fn undated_moment(timeline: &ClaimTimeline<'_>) -> Option<u64> {
    let has_both = timeline.is_dated() && timeline.periods().any(|it| !it.is_bounded());
    let first = has_both.then(|| timeline.stretches().into_iter().next())??;
    (!first.0.is_bounded()).then_some(first.1)
}

fn in_period(
    (answer, timeline): (&Answer, &ClaimTimeline<'_>),
    (period, moment): (&ClaimPeriod, u64),
    survey: &mut QuestionSurvey<'_>,
) -> Result<Vec<ResolvedCell>, CommandFailure> {
    let valid = timeline.at(moment);
    let covering = valid.iter().find(|it| ClaimPeriod::of(it).covers(period));
    let Some(covering) = covering else {
        return Ok(Vec::new());
    };
    // No lens has a choice here, which saves a request for most cells of most tables.
    if answer.decision().is_none() && are_alike(&valid) && valid.iter().all(|it| is_active(it)) {
        return Ok(cells(answer, &[covering], false));
    }
    let asked = survey.at(answer, moment)?;
    Ok(asked.map_or_else(Vec::new, |(answer, _)| decided(&answer, Some(period))))
}

/// What holds by an answer. Where periods overlap, like a year and its first quarter, a row takes
/// the claims of its own period, else those that cover it.
fn decided(answer: &Answer, period: Option<&ClaimPeriod>) -> Vec<ResolvedCell> {
    let Some(decided) = answer.decided() else {
        return Vec::new();
    };
    let covers = |claim: &Claim| period.is_none_or(|row| ClaimPeriod::of(claim).covers(row));
    let is_own =
        |claim: &&Claim| period.is_some_and(|it| ClaimPeriod::of(claim).ends() == it.ends());
    let covering: Vec<_> = placed(decided).filter(|(claim, _)| covers(claim)).collect();
    let holding = covering
        .iter()
        .filter(|(_, place)| matches!(place, ClaimPlace::Winner | ClaimPlace::Beside));
    let mut held: Vec<_> = holding.map(|(claim, _)| *claim).collect();
    if held.iter().any(is_own) {
        held.retain(|claim| is_own(claim) || !ClaimPeriod::of(claim).is_bounded());
    } else if held.is_empty() {
        held.extend(covering.first().map(|(claim, _)| *claim));
    }
    cells(answer, &held, decided.support.tie == Some(true))
}

/// A cell for each unit among these claims. The items of a list are sorted, so that a table does
/// not change with the ids of claims.
fn cells(answer: &Answer, claims: &[&Claim], is_tie: bool) -> Vec<ResolvedCell> {
    let mut by_unit = BTreeMap::<_, Vec<_>>::new();
    for claim in claims {
        by_unit.entry(unit(claim)).or_default().push(&claim.object);
    }
    let cell = |(unit, mut objects): (&str, Vec<&ClaimObject>)| {
        objects.sort_by(|one, other| match (one.number(), other.number()) {
            (Some(one), Some(other)) => one.total_cmp(&other),
            (Some(_), None) => std::cmp::Ordering::Less,
            (None, Some(_)) => std::cmp::Ordering::Greater,
            (None, None) => one.to_string().cmp(&other.to_string()),
        });
        ResolvedCell {
            predicate: answer.question().1.to_owned(),
            unit: unit.to_owned(),
            value: match objects.as_slice() {
                [only] => value(only),
                several => RowCell::List(several.iter().map(|it| value(it)).collect()),
            },
            is_tie,
        }
    };
    by_unit.into_iter().map(cell).collect()
}

fn value(object: &ClaimObject) -> RowCell {
    match object {
        ClaimObject::Number(number) => RowCell::Number(Some(number.get())),
        ClaimObject::Boolean(boolean) => RowCell::Boolean(*boolean),
        ClaimObject::Text(_) | ClaimObject::Reference(_) | ClaimObject::Unknown { .. } => {
            RowCell::Text(object.to_string())
        }
    }
}
