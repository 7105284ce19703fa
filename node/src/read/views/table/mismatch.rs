//! Refuses a condition such as `due < soon`, whose word suits no value of its column.

use super::walk::TableWalk;
use crate::read::view::ReadView;
use api::database::{ReadError, TableGap, TablePlan};
use model::lens::ClaimValue;
use model::table::ColumnCondition;
use model::{InputRefusal, RefusalCode};

/// A column whose first so many values are dates or numbers is taken to have no others.
const SAMPLED_VALUES_MAX: usize = 10_000;

/// Checks the conditions of a read that found no row, if some values were incomparable. Later pages
/// are never refused.
pub(super) async fn explain_no_rows(view: &ReadView, walk: &TableWalk) -> Result<(), ReadError> {
    let plan = &walk.task.plan;
    if plan.after.is_none() && walk.reading.gaps.contains_key(&TableGap::Incomparable) {
        Box::pin(refuse_mismatch(view, plan)).await?;
    }
    Ok(())
}

/// Fails if a condition orders a column of dates or numbers by a word of another kind.
pub(crate) async fn refuse_mismatch(view: &ReadView, plan: &TablePlan) -> Result<(), ReadError> {
    let mut plan = plan.clone();
    plan.read_dates(plan.terms.as_of.unwrap_or_else(|| view.now()));
    for condition in &plan.conditions {
        if let Some((word, column)) = condition.ordering_word().zip(condition.column.predicate())
            && let Some(kind) = Box::pin(needed_kind(view, &plan, condition)).await?
        {
            let word = word.replace(char::is_control, "");
            let expected = format!("{kind}: “{word:.200}” cannot be compared with “{column}”");
            let refusal = InputRefusal::new(RefusalCode::UnknownValue, "where", expected);
            return Err(ReadError::TooBroad(refusal));
        }
    }
    Ok(())
}

/// Describes the operand that a column needs; `None` if it is empty, or a value suits the word.
async fn needed_kind(
    view: &ReadView,
    plan: &TablePlan,
    condition: &ColumnCondition,
) -> Result<Option<&'static str>, ReadError> {
    let column = TablePlan {
        columns: vec![condition.column.clone()],
        conditions: Vec::new(),
        order: Vec::new(),
        counted_by: None,
        ..plan.clone()
    };
    let mut walk = TableWalk::begin(view, column).await?;
    // Owners would parse the original query, which has the conditions.
    walk.asks_owners = false;
    let mut kind = None;
    let mut sampled = 0;
    while sampled < SAMPLED_VALUES_MAX
        && let Some(stretch) = walk.next().await?
    {
        for quantity in stretch
            .rows
            .iter()
            .flat_map(|row| row.view(&condition.column).values)
        {
            if !condition.is_mismatched(quantity) {
                return Ok(None);
            }
            sampled += 1;
            kind = Some(match matches!(quantity.value, ClaimValue::Number(_)) {
                true => "a number",
                false => "a date such as 2026-12-31, March 2026, `today` or `now`",
            });
        }
    }
    Ok(kind)
}
