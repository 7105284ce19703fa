//! The rows of one subject in a resolved table: what holds for each predicate, period by period.

use answers::labels::{ClaimPeriod, shortest_period, unit, validity};
use api_types::answer::{Answer, Claim, ClaimObject, Decided, ShownPeriod};
use model::RecordId;
use model::lens::POSITION_META_KEY;
use model::timeline::{HeldInPeriod, TableRow, rows_at_one_moment, table_rows};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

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

/// The rows of a subject whose answers are for one moment. Each is named by its shortest period.
pub(super) fn at_one_moment(subject: &str, answers: &[Answer]) -> Vec<ResolvedRow> {
    let answers: Vec<_> = answers.iter().filter_map(Answer::decided).collect();
    let row = |row: TableRow| {
        let mut shown = Vec::new();
        let mut all = Vec::new();
        for (question, answer) in answers.iter().enumerate() {
            let places = row.cells.get(&question).into_iter().flatten();
            let claims = Vec::from_iter(places.filter_map(|(_, place)| answer.held().nth(*place)));
            all.extend(cells(answer, &claims));
            shown.extend(claims);
        }
        shown.retain(|it| !row.validity.is_bounded() || validity(it) == row.validity);
        ResolvedRow {
            subject: subject.to_owned(),
            period: shortest_period(shown),
            cells: all,
        }
    };
    let held = Vec::from_iter(answers.iter().map(|it| held_in(it)));
    rows_at_one_moment(&held).into_iter().map(row).collect()
}

/// The rows of a subject, from the answers on all periods of its questions.
pub(super) fn by_period(subject: &str, answers: &[Answer]) -> Vec<ResolvedRow> {
    let answers: Vec<_> = answers.iter().filter_map(Answer::decided).collect();
    let questions: Vec<_> = answers
        .chunk_by(|one, next| one.predicate == next.predicate)
        .collect();
    let timelines = questions
        .iter()
        .map(|periods| periods.iter().map(|it| held_in(it)).collect());
    let row = |row: TableRow| {
        let mut name = None;
        let mut all = Vec::new();
        for (question, places) in row.cells {
            let answer = |period: usize| questions.get(question)?.get(period).copied();
            let claims = Vec::from_iter(
                places
                    .iter()
                    .filter_map(|(period, place)| answer(*period)?.held().nth(*place)),
            );
            let own = claims.iter().find(|claim| validity(claim) == row.validity);
            name = name.or_else(|| Some(ClaimPeriod::of(own?).name));
            if let Some(answer) = places.first().and_then(|(period, _)| answer(*period)) {
                let own = answer
                    .period
                    .as_ref()
                    .filter(|it| it.validity() == Some(row.validity));
                name = name.or_else(|| Some(own?.label.clone()));
                all.extend(cells(answer, &claims));
            }
        }
        let period = ShownPeriod::of(row.validity, name.as_deref());
        ResolvedRow {
            subject: subject.to_owned(),
            period: period.map(|it| it.label).unwrap_or_default(),
            cells: all,
        }
    };
    table_rows(&Vec::from_iter(timelines))
        .into_iter()
        .map(row)
        .collect()
}

fn held_in(answer: &Decided) -> HeldInPeriod {
    let claim = |it: &Claim| Some((RecordId::from_hex(&it.id)?, validity(it)));
    HeldInPeriod {
        validity: answer
            .period
            .as_ref()
            .and_then(ShownPeriod::validity)
            .or_else(|| answer.winner.as_ref().map(validity))
            .unwrap_or_default(),
        claims: answer.held().filter_map(claim).collect(),
    }
}

/// A cell for each unit among these claims. The items of a set are sorted, so that a table does
/// not change with the ids of claims.
fn cells(answer: &Decided, claims: &[&Claim]) -> Vec<ResolvedCell> {
    let has_order = claims
        .iter()
        .any(|it| it.meta.contains_key(POSITION_META_KEY));
    let mut by_unit = BTreeMap::<_, Vec<_>>::new();
    for claim in claims {
        by_unit.entry(unit(claim)).or_default().push(&claim.object);
    }
    let cell = |(unit, mut objects): (&str, Vec<&ClaimObject>)| {
        if !(answer.list.ordered || has_order) {
            objects.sort_by(|one, other| match (one.number(), other.number()) {
                (Some(one), Some(other)) => one.total_cmp(&other),
                (Some(_), None) => std::cmp::Ordering::Less,
                (None, Some(_)) => std::cmp::Ordering::Greater,
                (None, None) => one.to_string().cmp(&other.to_string()),
            });
        }
        ResolvedCell {
            predicate: answer.predicate.clone(),
            unit: unit.to_owned(),
            value: match objects.as_slice() {
                [only] => value(only),
                several => RowCell::List(several.iter().map(|it| value(it)).collect()),
            },
            is_tie: answer.support.tie == Some(true),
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
