//! Counts the cells of a table by stratum, and keeps a random sample of each.

use super::cells::{DistinctCells, RowCell, TableCell};
use crate::read::views::table::TableWalk;
use api::database::ReadError;
use model::review::{QuestionLottery, Stratum};
use std::collections::BTreeSet;

/// Number of cells sampled from each stratum (contested or uncontested).
const SAMPLE_CELLS: usize = 4_096;
/// Maximum number of decided cells that a review reads.
const DECIDED_CELLS_MAX: usize = 2_000;
/// Maximum number of predicates remembered as having tied cells.
const TIED_PREDICATES_MAX: usize = 4_096;

/// Counts and random samples of a table's contested, uncontested and decided cells.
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
            // Use a fixed seed, so that the estimate does not depend on the request's.
            decided: QuestionLottery::new(0, DECIDED_CELLS_MAX),
            tied_predicates: BTreeSet::new(),
        };
        let mut cells = DistinctCells::default();
        while let Some(stretch) = walk.next().await? {
            walk.note(&stretch);
            cells.of(&stretch.rows).for_each(|cell| census.count(cell));
        }
        Ok(census)
    }

    /// Returns the sample of a stratum's cells that no curator has decided.
    pub(super) fn open(&self, stratum: Stratum) -> &QuestionLottery<TableCell> {
        match stratum {
            Stratum::Contested => &self.contested,
            Stratum::Uncontested => &self.uncontested,
        }
    }

    fn count(&mut self, cell: RowCell<'_>) {
        if cell.resolved.tie && self.tied_predicates.len() < TIED_PREDICATES_MAX {
            self.tied_predicates.insert(cell.predicate.to_owned());
        }
        let lottery = match (cell.resolved.decided_at, cell.resolved.contested) {
            (Some(_), _) => &mut self.decided,
            (None, true) => &mut self.contested,
            (None, false) => &mut self.uncontested,
        };
        lottery.offer(&cell.name(), || cell.into());
    }
}
