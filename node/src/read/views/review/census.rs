//! Counts the cells of a table by stratum, and keeps a random sample of each.

use super::cells::{DistinctCells, RowCell, TableCell};
use crate::read::views::table::TableWalk;
use api::database::ReadError;
use model::lens::{LensFeature, LensVersion};
use model::review::{CellJudgement, QuestionLottery, Stratum};
use std::collections::{BTreeMap, BTreeSet};

/// Number of cells sampled from each stratum (contested or uncontested).
const SAMPLE_CELLS: usize = 4_096;
/// Maximum number of cells with a review's judgement that a review reads, and of cells with a gold
/// standard.
const JUDGED_CELLS_MAX: usize = 2_000;
/// Maximum number of predicates remembered as having tied cells.
const TIED_PREDICATES_MAX: usize = 4_096;

/// Counts and random samples of a table's contested, uncontested and decided cells.
pub(super) struct CellCensus {
    contested: QuestionLottery<TableCell>,
    uncontested: QuestionLottery<TableCell>,
    /// The cells that reviews judged last, by the time of the judgement and then by name. Old
    /// judgements and corrections cannot crowd out the review in progress.
    reviewed: BTreeMap<(u64, [String; 4]), TableCell>,
    /// Number of cells that reviews judged before those in `reviewed`.
    reviewed_earlier: u64,
    /// The cells with a gold standard, or all decided cells if the table does not tell them apart.
    gold: QuestionLottery<TableCell>,
    names_judgements: bool,
    pub(super) decided: u64,
    pub(super) lapsed: u64,
    pub(super) tied_predicates: BTreeSet<String>,
}

impl CellCensus {
    pub(super) async fn take(
        walk: &mut TableWalk,
        seed: u64,
        version: LensVersion,
    ) -> Result<Self, ReadError> {
        let mut census = Self::new(seed, version);
        let mut cells = DistinctCells::default();
        while let Some(stretch) = walk.next().await? {
            walk.note(&stretch);
            cells.of(&stretch.rows).for_each(|cell| census.count(cell));
        }
        Ok(census)
    }

    fn new(seed: u64, version: LensVersion) -> Self {
        Self {
            contested: QuestionLottery::new(seed, SAMPLE_CELLS),
            uncontested: QuestionLottery::new(seed, SAMPLE_CELLS),
            reviewed: BTreeMap::new(),
            reviewed_earlier: 0,
            // Use a fixed seed, so that the estimate does not depend on the request's.
            gold: QuestionLottery::new(0, JUDGED_CELLS_MAX),
            names_judgements: version.has(LensFeature::DecisionBases),
            decided: 0,
            lapsed: 0,
            tied_predicates: BTreeSet::new(),
        }
    }

    /// Returns the sample of a stratum's cells that no curator has decided.
    pub(super) fn open(&self, stratum: Stratum) -> &QuestionLottery<TableCell> {
        match stratum {
            Stratum::Contested => &self.contested,
            Stratum::Uncontested => &self.uncontested,
        }
    }

    /// Returns the cells whose judgements a review reads.
    pub(super) fn judged(&self) -> Vec<&TableCell> {
        self.reviewed.values().chain(self.gold.drawn()).collect()
    }

    /// Returns how many cells [`CellCensus::judged`] leaves out because there are too many.
    pub(super) fn judged_left_out(&self) -> u64 {
        self.reviewed_earlier + self.gold.offered() - self.gold.drawn().count() as u64
    }

    fn count(&mut self, cell: RowCell<'_>) {
        if cell.resolved.tie && self.tied_predicates.len() < TIED_PREDICATES_MAX {
            self.tied_predicates.insert(cell.predicate.to_owned());
        }
        let judgement = (cell.resolved.judgement.as_deref()).and_then(CellJudgement::from_word);
        self.decided += u64::from(cell.resolved.decided_at.is_some());
        self.lapsed += u64::from(judgement == Some(CellJudgement::Lapsed));
        let lottery = match (cell.resolved.decided_at, judgement) {
            (Some(at), Some(CellJudgement::Review)) => return self.keep_reviewed(cell, at),
            (Some(_), None) if self.names_judgements => return,
            (Some(_), _) => &mut self.gold,
            (None, _) if cell.resolved.contested => &mut self.contested,
            (None, _) => &mut self.uncontested,
        };
        lottery.offer(&cell.name(), || cell.into());
    }

    fn keep_reviewed(&mut self, cell: RowCell<'_>, decided_at: u64) {
        let place = (decided_at, cell.name().map(str::to_owned));
        self.reviewed.insert(place, cell.into());
        if self.reviewed.len() > JUDGED_CELLS_MAX {
            self.reviewed.pop_first();
            self.reviewed_earlier += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api_types::answer::ResolvedRow;
    use serde_json::json;

    #[test]
    fn neither_corrections_nor_old_judgements_crowd_out_the_newest_judgements() {
        let row = |number: u64| {
            let judgement = number.is_multiple_of(3).then_some("review");
            let cell = json!({"value": 1, "decided_at": number, "judgement": judgement});
            let row = json!({"subject": format!("a://{number}"), "cells": {"is": cell}});
            serde_json::from_value::<ResolvedRow>(row).unwrap()
        };
        let rows = Vec::from_iter((0..9_000).map(row));
        let mut census = CellCensus::new(0, LensVersion::V7);
        let mut cells = DistinctCells::default();
        cells.of(&rows).for_each(|cell| census.count(cell));
        let judged = Vec::from_iter(census.judged().into_iter().map(|it| it.subject.clone()));
        let newest = (3_000..9_000).step_by(3).map(|it| format!("a://{it}"));
        assert_eq!(judged, Vec::from_iter(newest));
        assert_eq!((census.decided, census.judged_left_out()), (9_000, 1_000));
    }
}
