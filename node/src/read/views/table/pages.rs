//! One page of a table.
//!
//! A row's **place** is its cursor: its sort key, its subject, a zero byte, and its four-byte index
//! among that subject's rows. Rows are ordered by place.

use super::budget::row_bytes;
use super::mismatch::explain_no_rows;
use super::statements::mind_aliases;
use super::stretch::TableStretch;
use super::walk::TableWalk;
use crate::read::view::ReadView;
use api::database::{ReadError, TablePage, TablePlan, TableProduct};
use api_types::answer::{ChangeCounts, ListedStatement, ResolvedRow};
use model::comparison::Quantity;
use model::lens::ClaimValue;
use model::record::Subject;
use model::table::{ColumnOrder, TableColumn};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A page in subject order stops reading after this much time, or after `PAGE_BYTES_FULL` bytes.
const PAGE_TIME_MAX: Duration = Duration::from_secs(1);
const PAGE_BYTES_FULL: usize = 1 << 20;
/// Number of subject ranges after which a page of statements or change counts ends.
const PAGE_STRETCHES_MAX: usize = 4;
/// Maximum number of rows on a sorted page. Each such page costs a full scan of the table.
const SORTED_ROWS_MAX: usize = 50_000;
/// Maximum size of a sorted page.
const SORTED_BYTES_MAX: usize = 16 << 20;
/// A row index that sorts after all rows of a subject.
const LAST_ROW: u32 = u32::MAX;

/// A page's rows, and the cursor to resume from if more may follow.
type PlacedRows = (Vec<ResolvedRow>, Option<Vec<u8>>);

/// Reads one page of a table, starting after the plan's cursor.
pub(crate) async fn table_page(view: &ReadView, plan: TablePlan) -> Result<TablePage, ReadError> {
    let mut walk = TableWalk::begin(view, plan).await?;
    let TablePlan {
        order,
        skips_sorting,
        terms,
        ..
    } = &walk.task.plan;
    let is_by_subject = order.is_empty() || *skips_sorting;
    if is_by_subject {
        Arc::make_mut(&mut walk.task).subject_rows_max = terms.limit.get();
    }
    let task = Arc::clone(&walk.task);
    if task.plan.product != TableProduct::Rows {
        return without_rows(view, walk).await;
    }
    let (mut rows, next) = match is_by_subject {
        true => by_subject(view, &mut walk, &task.plan).await?,
        false => {
            let _turn = view.gatherer.whole_table_turns.acquire().await;
            sorted(&mut walk, &task.plan).await?
        }
    };
    if rows.is_empty() {
        explain_no_rows(view, &walk).await?;
    }
    task.keep_shown_columns(&mut rows);
    Ok(TablePage {
        rows,
        statements: Vec::new(),
        changes: ChangeCounts::default(),
        next,
        reading: walk.end(),
    })
}

/// Reads a table page that holds authors' statements or counts of changed answers instead of rows.
async fn without_rows(view: &ReadView, mut walk: TableWalk) -> Result<TablePage, ReadError> {
    let deadline = view.monotonic() + PAGE_TIME_MAX;
    let after = walk.task.plan.after.as_deref().and_then(read_place);
    walk.after = after.map(|(subject, _)| subject);
    let (mut statements, mut changes) = (Vec::new(), ChangeCounts::default());
    let resumed = walk.after.clone();
    for stretches in 1.. {
        let Some(stretch) = walk.next().await? else {
            break;
        };
        walk.note(&stretch);
        statements.extend(stretch.statements);
        (stretch.changes.into_iter()).for_each(|(_, counts)| changes += counts);
        let is_spent = stretches >= PAGE_STRETCHES_MAX || view.monotonic() >= deadline;
        // A key may read many ranges with nothing in them, and those do not move the cursor.
        if is_spent && walk.after != resumed {
            break;
        }
    }
    let within = &walk.task.plan.terms.selection.within;
    let has_digest = |it: &ListedStatement| it.cells.iter().any(|it| it.digest.is_some());
    // An edition of a table states its kept cells anew, also against claims under other names.
    let product = &walk.task.plan.product;
    let is_of_table = matches!(product, TableProduct::Statements { table: Some(_), .. });
    if !is_of_table && statements.iter().any(has_digest) {
        let as_of = walk.task.as_of;
        Box::pin(mind_aliases(view, within, as_of, &mut statements)).await?;
    }
    let last = walk.after.as_ref().map_or("", Subject::as_str);
    Ok(TablePage {
        rows: Vec::new(),
        statements,
        changes,
        next: (!walk.is_over()).then(|| place(Vec::new(), last, LAST_ROW)),
        reading: walk.end(),
    })
}

async fn by_subject(
    view: &ReadView,
    walk: &mut TableWalk,
    plan: &TablePlan,
) -> Result<PlacedRows, ReadError> {
    let deadline = view.monotonic() + PAGE_TIME_MAX;
    let limit = plan.terms.limit.get();
    let mut rows = Vec::new();
    if let Some((subject, number)) = plan.after.as_deref().and_then(read_place) {
        walk.next_row = (number != LAST_ROW).then(|| number + 1);
        walk.after = Some(subject);
    }
    let mut bytes = 0;
    while rows.len() < limit
        && let Some(mut stretch) = walk.next().await?
    {
        let room = limit - rows.len();
        let last = stretch
            .rows
            .get(room - 1)
            .filter(|_| stretch.rows.len() > room);
        let behind_last = last.map(|row| place(Vec::new(), &row.subject, LAST_ROW));
        if let Some(last) = last {
            stretch.end_with(last.subject.clone());
        }
        walk.note(&stretch);
        bytes += stretch.rows.iter().map(row_bytes).sum::<usize>();
        let has_more = stretch.end.is_some();
        if let Some(end) = fill(&mut rows, numbered(stretch), limit).or(behind_last) {
            return Ok((rows, Some(end)));
        }
        if has_more && (bytes >= PAGE_BYTES_FULL || view.monotonic() >= deadline) {
            break;
        }
    }
    let last = walk.after.as_ref().filter(|_| !walk.is_over());
    let number = walk.next_row.map_or(LAST_ROW, |next| next - 1);
    Ok((
        rows,
        last.map(|subject| place(Vec::new(), subject.as_str(), number)),
    ))
}

/// Appends rows up to the limit. Returns the cursor of the last one if more remain.
fn fill(
    rows: &mut Vec<ResolvedRow>,
    mut more: impl Iterator<Item = (ResolvedRow, u32)>,
    limit: usize,
) -> Option<Vec<u8>> {
    let mut last = 0;
    for (row, number) in more.by_ref().take(limit - rows.len()) {
        rows.push(row);
        last = number;
    }
    more.next()
        .and(rows.last())
        .map(|row| place(Vec::new(), &row.subject, last))
}

/// Scans the whole table, and keeps the first rows after the cursor in sort order.
async fn sorted(walk: &mut TableWalk, plan: &TablePlan) -> Result<PlacedRows, ReadError> {
    let limit = plan.terms.limit.get().min(SORTED_ROWS_MAX);
    let mut order = plan.order.clone();
    let mut first = BTreeMap::new();
    let mut bytes = 0;
    // The first row that did not fit. Smaller rows that sort after it must be left out too.
    let mut left_out = None::<Vec<u8>>;
    while let Some(mut stretch) = walk.next().await? {
        // The first page already reported the gaps of the whole table.
        stretch.gaps.retain(|_| plan.after.is_none());
        walk.note(&stretch);
        for (row, number) in numbered(stretch) {
            let place = place(sort_key(&mut order, &row), &row.subject, number);
            if Some(&place) > plan.after.as_ref() && left_out.as_ref().is_none_or(|it| place < *it)
            {
                bytes += row_bytes(&row);
                first.insert(place, row);
            }
            while (first.len() > limit || (bytes > SORTED_BYTES_MAX && first.len() > 1))
                && let Some((place, row)) = first.pop_last()
            {
                bytes -= row_bytes(&row);
                left_out = Some(place);
            }
        }
    }
    let end = left_out.and(first.keys().next_back()).cloned();
    Ok((first.into_values().collect(), end))
}

fn sort_key(order: &mut [ColumnOrder], row: &ResolvedRow) -> Vec<u8> {
    let mut key = Vec::new();
    for order in order {
        let first = match (&order.column, &row.period) {
            (TableColumn::Period, Some(period)) => Some(Quantity {
                value: ClaimValue::Number(period.valid_from.unwrap_or(i64::MIN) as f64),
                unit: "",
            }),
            (column, _) => row.view(column).values.first().copied(),
        };
        order.push_key(first, &mut key);
    }
    key
}

/// Pairs each row with its index among its subject's rows.
fn numbered(stretch: TableStretch) -> impl Iterator<Item = (ResolvedRow, u32)> {
    let TableStretch {
        rows,
        mut first_row,
        ..
    } = stretch;
    let subjects = rows.chunk_by(|one, next| one.subject == next.subject);
    let numbers = subjects.flat_map(|rows| (std::mem::take(&mut first_row)..).take(rows.len()));
    let numbers = Vec::from_iter(numbers);
    rows.into_iter().zip(numbers)
}

fn place(mut key: Vec<u8>, subject: &str, number: u32) -> Vec<u8> {
    key.extend(subject.bytes().chain([0]).chain(number.to_be_bytes()));
    key
}

/// Parses a cursor that [`place`] built with an empty sort key.
fn read_place(place: &[u8]) -> Option<(Subject, u32)> {
    let (subject, number) = place.split_last_chunk()?;
    let subject = str::from_utf8(subject.strip_suffix(&[0])?).ok()?;
    Some((Subject::new(subject).ok()?, u32::from_be_bytes(*number)))
}
