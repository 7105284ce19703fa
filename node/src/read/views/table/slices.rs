//! Parts of a table as of a given time, to be compared with those of another time.

use super::budget::row_bytes;
use super::stretch::TableStretch;
use super::walk::TableWalk;
use crate::read::view::ReadView;
use api::database::{ReadError, TableGap, TablePlan, TableReading};
use api_types::answer::ResolvedRow;
use model::Stamp;
use model::record::Subject;
use std::collections::BTreeMap;

/// Maximum size of one subject's rows as JSON. A change carries all of them, before and after.
const SUBJECT_ROWS_BYTES_MAX: usize = 16 << 20;
/// A slice of listed subjects ends with the subject that takes its JSON over this size.
const LISTED_BYTES_FULL: usize = 1 << 20;

/// The rows of each subject that has any.
pub(crate) type RowsBySubject = BTreeMap<Subject, Vec<ResolvedRow>>;

/// Selects the subjects whose table rows are read in one batch.
#[derive(Debug)]
pub(crate) enum SliceSubjects {
    /// The next batch of subjects after this one; `None` starts at the beginning.
    After(Option<Subject>),
    /// These subjects, in ascending order, as many as fit in one slice.
    Listed(Vec<Subject>),
}

/// The table rows of one batch of subjects, as of a given time.
#[derive(Debug)]
pub(crate) struct TableSlice {
    pub(crate) rows: RowsBySubject,
    /// The last subject that was read, if more may follow.
    pub(crate) end: Option<Subject>,
    /// The earliest time at which a row may change without any new record.
    pub(crate) expires_ms: Option<u64>,
    pub(crate) reading: TableReading,
}

/// Reads the rows of `subjects` as of `as_of`, which is capped at the present.
pub(crate) async fn table_slice(
    view: &ReadView,
    plan: &TablePlan,
    subjects: &SliceSubjects,
    as_of: Stamp,
) -> Result<TableSlice, ReadError> {
    let mut dated = plan.clone();
    dated.terms.as_of = Some(as_of);
    let mut walk = TableWalk::begin(view, dated).await?;
    let mut stretches = Vec::<TableStretch>::new();
    match subjects {
        SliceSubjects::Listed(subjects) => {
            let mut bytes = 0;
            for subject in subjects {
                let stretch = walk.only(subject, 0).await?;
                let stretch = completed(&mut walk, stretch).await?;
                bytes += stretch.rows.iter().map(row_bytes).sum::<usize>();
                stretches.push(stretch);
                if bytes > LISTED_BYTES_FULL && stretches.len() < subjects.len() {
                    walk.after = Some(subject.clone());
                    break;
                }
            }
        }
        SliceSubjects::After(after) => {
            walk.after.clone_from(after);
            while walk.after == *after
                && let Some(stretch) = walk.next().await?
            {
                stretches.push(completed(&mut walk, stretch).await?);
            }
        }
    }
    let expiries = stretches.iter().filter_map(|it| it.expires_ms);
    let expires_ms = expiries.chain(plan.next_day_ms(walk.as_of())).min();
    let mut rows = RowsBySubject::new();
    for mut stretch in stretches {
        walk.note(&stretch);
        walk.task.keep_shown_columns(&mut stretch.rows);
        for row in stretch.rows {
            let subject = Subject::new(&row.subject).or(Err(ReadError::Fault))?;
            rows.entry(subject).or_default().push(row);
        }
    }
    Ok(TableSlice {
        rows,
        end: walk.after.clone().filter(|_| !walk.is_over()),
        expires_ms,
        reading: walk.end(),
    })
}

/// Appends the remaining rows of the subject in which `stretch` ends. A subject with too many rows
/// becomes a gap, so that it does not hold up the changes of the others.
async fn completed(
    walk: &mut TableWalk,
    mut stretch: TableStretch,
) -> Result<TableStretch, ReadError> {
    while let Some((next_row, end)) = stretch.next_row.zip(stretch.end.as_ref()) {
        let subject = Subject::new(end).or(Err(ReadError::Fault))?;
        let rest = walk.only(&subject, next_row).await?;
        stretch.rows.extend(rest.rows);
        stretch.next_row = rest.next_row;
        if too_large_subjects(&stretch.rows).contains(end) {
            break;
        }
    }
    for subject in too_large_subjects(&stretch.rows) {
        stretch.rows.retain(|row| row.subject != subject);
        stretch.gaps.push((subject, TableGap::TooLarge));
    }
    Ok(stretch)
}

fn too_large_subjects(rows: &[ResolvedRow]) -> Vec<String> {
    rows.chunk_by(|one, next| one.subject == next.subject)
        .filter(|rows| rows.iter().map(row_bytes).sum::<usize>() > SUBJECT_ROWS_BYTES_MAX)
        .filter_map(|rows| Some(rows.first()?.subject.clone()))
        .collect()
}
