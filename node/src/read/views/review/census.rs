//! Counts the cells of a table by stratum, and keeps a random sample of each.

use crate::read::views::table::TableWalk;
use api::database::ReadError;
use api_types::answer::{ResolvedRow, ShownPeriod};
use model::review::{QuestionLottery, Stratum};
use std::collections::BTreeSet;

/// The size of the sample of each stratum, and the most decided cells that are read.
const SAMPLE_CELLS: usize = 4_096;
const DECIDED_CELLS_MAX: usize = 2_000;
/// The most predicates with ties that are noted.
const TIED_PREDICATES_MAX: usize = 4_096;

/// A question in one period.
#[derive(Clone, Debug)]
pub(super) struct TableCell {
    pub(super) subject: String,
    pub(super) predicate: String,
    pub(super) period: Option<ShownPeriod>,
}

/// What one pass over a table has found.
pub(super) struct CellCensus {
    contested: QuestionLottery<TableCell>,
    uncontested: QuestionLottery<TableCell>,
    pub(super) decided: QuestionLottery<TableCell>,
    pub(super) tied_predicates: BTreeSet<String>,
}

impl CellCensus {
    pub(super) async fn take(walk: &mut TableWalk<'_>, seed: u64) -> Result<Self, ReadError> {
        let mut census = Self {
            contested: QuestionLottery::new(seed, SAMPLE_CELLS),
            uncontested: QuestionLottery::new(seed, SAMPLE_CELLS),
            // Its own order, so that the estimate does not depend on the seed.
            decided: QuestionLottery::new(0, DECIDED_CELLS_MAX),
            tied_predicates: BTreeSet::new(),
        };
        while let Some(stretch) = walk.next().await? {
            walk.note(&stretch);
            let subjects = stretch
                .rows
                .chunk_by(|one, next| one.subject == next.subject);
            subjects.for_each(|rows| census.count(rows));
        }
        Ok(census)
    }

    /// The cells of a stratum that no curator has decided.
    pub(super) fn open(&self, stratum: Stratum) -> &QuestionLottery<TableCell> {
        match stratum {
            Stratum::Contested => &self.contested,
            Stratum::Uncontested => &self.uncontested,
        }
    }

    /// Counts the rows of one subject. A cell without a period counts once, however many repeat it.
    fn count(&mut self, rows: &[ResolvedRow]) {
        let mut undated = BTreeSet::new();
        for row in rows {
            for (predicate, cell) in &row.cells {
                let period = row.period.as_ref().filter(|_| !cell.undated);
                if period.is_none() && rows.len() > 1 && !undated.insert(predicate) {
                    continue;
                }
                if cell.tie && self.tied_predicates.len() < TIED_PREDICATES_MAX {
                    self.tied_predicates.insert(predicate.clone());
                }
                let lottery = match (cell.decided, cell.contested) {
                    (true, _) => &mut self.decided,
                    (false, true) => &mut self.contested,
                    (false, false) => &mut self.uncontested,
                };
                let moment = period.map_or("", |it| &it.valid_at);
                lottery.offer(&[&row.subject, predicate, moment], || TableCell {
                    subject: row.subject.clone(),
                    predicate: predicate.clone(),
                    period: period.cloned(),
                });
            }
        }
    }
}
