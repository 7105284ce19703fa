//! Parts of a table as of a given time, to be compared with those of another time.

use super::stretch::TableStretch;
use super::walk::TableWalk;
use crate::read::gather::ClaimGatherer;
use api::database::{ReadError, TablePlan, TableReading};
use api_types::answer::ResolvedRow;
use model::Stamp;
use model::record::Subject;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rows of each subject that has any.
pub(crate) type RowsBySubject = BTreeMap<Subject, Vec<ResolvedRow>>;

/// Selects the subjects whose table rows are read in one batch.
#[derive(Debug)]
pub(crate) enum SliceSubjects {
    /// The next batch of subjects after this one; `None` starts at the beginning.
    After(Option<Subject>),
    /// Exactly these subjects.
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
    gatherer: &Arc<ClaimGatherer>,
    plan: &TablePlan,
    subjects: &SliceSubjects,
    as_of: Stamp,
) -> Result<TableSlice, ReadError> {
    let mut dated = plan.clone();
    dated.terms.as_of = Some(as_of);
    let mut walk = TableWalk::begin(gatherer, dated).await?;
    let mut stretches = Vec::<TableStretch>::new();
    match subjects {
        SliceSubjects::Listed(subjects) => {
            for subject in subjects {
                stretches.push(walk.only(subject).await?);
            }
        }
        SliceSubjects::After(after) => {
            walk.after.clone_from(after);
            while walk.after == *after
                && let Some(stretch) = walk.next().await?
            {
                stretches.push(stretch);
            }
        }
    }
    let expires_ms = stretches.iter().filter_map(|it| it.expires_ms).min();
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
