//! Lists the cells that curators have decided, newest first. Each page scans the whole table.

use super::cells::{CellObserver, DistinctCells, TableCell, observe_cells};
use crate::read::view::ReadView;
use crate::read::views::table::TableWalk;
use api::database::{DecidedCell, DecisionPage, QueryPlan, ReadError, TablePlan};
use resolve::curation::gold;
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A decision's sort key and cursor: its time, newest first, then the cell's key.
type DecisionPlace = (Reverse<u64>, [String; 4]);

/// Lists one page of the cells that curators have decided.
pub(crate) async fn list_decisions(
    view: &ReadView,
    mut plan: TablePlan,
) -> Result<DecisionPage, ReadError> {
    let after = plan.after.take();
    let after: Option<DecisionPlace> = after.and_then(|it| serde_json::from_slice(&it).ok());
    let _turn = view.gatherer.whole_table_turns.acquire().await;
    let mut walk = TableWalk::begin(view, plan.clone()).await?;
    let mut newest = BTreeMap::<DecisionPlace, TableCell>::new();
    let (mut total, mut has_more) = (0, false);
    let mut cells = DistinctCells::default();
    while let Some(stretch) = walk.next().await? {
        walk.note(&stretch);
        for cell in cells.of(&stretch.rows) {
            let Some(decided_at) = cell.resolved.decided_at else {
                continue;
            };
            total += 1;
            let place = (Reverse(decided_at), cell.name().map(str::to_owned));
            if Some(&place) > after.as_ref() {
                newest.insert(place, cell.into());
                has_more |= newest.len() > plan.terms.limit.get() && newest.pop_last().is_some();
            }
        }
    }
    let terms = QueryPlan {
        as_of: Some(walk.as_of()),
        ..plan.terms
    };
    let last = newest.keys().next_back().filter(|_| has_more);
    let next = last.map(serde_json::to_vec).transpose();
    let cells = Vec::from_iter(newest.values());
    Ok(DecisionPage {
        cells: observe_cells(view, &terms, &cells, Vec::new()).await?,
        total,
        next: next.or(Err(ReadError::Fault))?,
        reading: walk.end(),
    })
}

impl CellObserver for Vec<DecidedCell> {
    fn take(
        &mut self,
        cell: &TableCell,
        question: &LoadedQuestion<'_>,
        sources: &ClaimContext<'_>,
    ) {
        let answer = question.answer(sources);
        let context = &question.context;
        let mut decisions = Vec::from_iter(answer.candidates().cloned());
        decisions.retain(|claim| context.decisions.contains(&claim.id));
        let gold = context.gold.iter().filter_map(gold::as_claim);
        self.push(DecidedCell {
            period: cell.period.clone(),
            statements: decisions.into_iter().chain(gold).collect(),
            answer,
        });
    }
}
