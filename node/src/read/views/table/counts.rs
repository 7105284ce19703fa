//! Counts a table's rows, in total and grouped by a column.

use super::mismatch::explain_no_rows;
use super::walk::TableWalk;
use crate::read::view::ReadView;
use api::database::{ReadError, TablePlan, TableReading};
use api_types::answer::{RowCounts, RowGroup};
use model::comparison::{Quantity, comparison_key};
use model::lens::ClaimValue;
use model::record::{Predicate, Subject};
use model::table::CellView;
use model::{InputRefusal, RefusalCode};
use resolve::curation::aliases::FollowedAliases;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Approximate memory limit for the groups of one count. Each takes `GROUP_BYTES` plus its value.
const GROUPS_BYTES_MAX: usize = 64 << 20;
const GROUP_BYTES: usize = 192;

/// Counts the rows of a table, optionally by group. Scans the whole table.
pub(crate) async fn count_rows(
    view: &ReadView,
    plan: TablePlan,
) -> Result<(RowCounts, TableReading), ReadError> {
    let _turn = view.gatherer.whole_table_turns.acquire().await;
    let mut walk = TableWalk::begin(view, plan).await?;
    Arc::make_mut(&mut walk.task).only_counts = true;
    let task = Arc::clone(&walk.task);
    let column = task.plan.counted_by.as_ref();
    let mut counter = GroupCounter {
        predicate: column
            .and_then(|it| it.predicate())
            .map_or("", Predicate::as_str),
        aliases: &task.aliases,
        unit: None,
        groups: BTreeMap::new(),
        bytes: 0,
    };
    let (mut rows, mut dated) = (0, 0);
    while let Some(stretch) = walk.next().await? {
        walk.note(&stretch);
        rows += stretch.rows.len() as u64;
        dated += stretch.rows.iter().filter(|it| it.period.is_some()).count() as u64;
        if let Some(column) = column {
            stretch
                .rows
                .iter()
                .for_each(|row| counter.count(&row.view(column)));
        }
        if counter.bytes > GROUPS_BYTES_MAX {
            let refusal = InputRefusal::new(
                RefusalCode::TooLarge,
                "group",
                "a column with fewer different values",
            );
            return Err(ReadError::TooBroad(refusal));
        }
    }
    if rows == 0 {
        explain_no_rows(view, &walk).await?;
    }
    let mut groups = Vec::from_iter(counter.groups.into_values());
    groups.sort_by_key(|group| Reverse(group.rows));
    let limit = task.plan.terms.limit.get();
    let groups_left_out = groups.len().saturating_sub(limit);
    groups.truncate(limit);
    Ok((
        RowCounts {
            rows,
            dated: Some(dated).filter(|rows| *rows > 0),
            groups,
            groups_left_out,
        },
        walk.end(),
    ))
}

/// Counts rows by value. Values that differ only in spelling, unit or alias share a group.
struct GroupCounter<'a> {
    predicate: &'a str,
    aliases: &'a FollowedAliases,
    /// The first unit seen, to which other numbers are converted.
    unit: Option<String>,
    groups: BTreeMap<String, RowGroup>,
    bytes: usize,
}

impl GroupCounter<'_> {
    fn count(&mut self, cell: &CellView<'_>) {
        let keyed = cell
            .values
            .iter()
            .map(|value| (self.key(*value, cell.is_exact), Some(value)));
        let mut distinct: BTreeMap<_, _> = keyed.collect();
        distinct.extend(distinct.is_empty().then_some((String::new(), None)));
        for (key, quantity) in distinct {
            let group = self.groups.entry(key).or_insert_with_key(|key| {
                self.bytes += GROUP_BYTES + 2 * key.len();
                RowGroup {
                    value: quantity.map(|it| it.value.into()),
                    unit: quantity.map_or("", |it| it.unit).to_owned(),
                    rows: 0,
                }
            });
            group.rows += 1;
        }
    }

    fn key(&mut self, quantity: Quantity<'_>, is_exact: bool) -> String {
        match quantity.value {
            ClaimValue::Text(text) if is_exact => format!("t:{text}"),
            ClaimValue::Reference(name) => {
                let seen = Subject::new(name).ok().filter(|it| self.aliases.sees(it));
                let least =
                    seen.and_then(|subject| self.aliases.subjects(&subject).into_iter().min());
                comparison_key(ClaimValue::Reference(
                    least.as_ref().map_or(name, Subject::as_str),
                ))
            }
            ClaimValue::Number(stated) if !quantity.unit.is_empty() => {
                let common = self.unit.get_or_insert_with(|| quantity.unit.to_owned());
                match quantity
                    .in_unit(self.predicate, common)
                    .filter(|_| !is_exact)
                {
                    Some(number) => format!("n:{number} {common}"),
                    None => format!("n:{stated} {}", quantity.unit),
                }
            }
            ClaimValue::Text(_) | ClaimValue::Number(_) | ClaimValue::Boolean(_) => {
                comparison_key(quantity.value)
            }
        }
    }
}
