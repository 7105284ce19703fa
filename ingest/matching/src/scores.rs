//! The scored pairs of all sources, under one layout of the columns.

use crate::MatchTerms;
use crate::comparison::RowComparer;
use crate::fit::{ScoredPair, SourceFit};
use crate::layout::ColumnLayout;
use crate::source_pairs::SourcePair;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct RowScores<'c> {
    pub(crate) comparer: &'c RowComparer,
    pub(crate) layout: ColumnLayout,
    /// The fit of each two sources, by the sources in ascending order.
    pub(crate) fits: BTreeMap<[u32; 2], SourceFit>,
}

impl<'c> RowScores<'c> {
    pub(crate) fn of(
        comparer: &'c RowComparer,
        layout: ColumnLayout,
        candidates: &[SourcePair],
        terms: &MatchTerms,
    ) -> Self {
        let fit = |it: &SourcePair| {
            (
                ascending(it.sources),
                SourceFit::of(comparer, &layout, it, terms),
            )
        };
        Self {
            comparer,
            fits: candidates.iter().map(fit).collect(),
            layout,
        }
    }

    pub(crate) fn pairs(&self) -> impl Iterator<Item = &ScoredPair> {
        self.fits.values().flat_map(|fit| &fit.pairs)
    }

    /// The names of the columns that are keys of two sources with matching rows.
    pub(crate) fn shared_keys(&self) -> Vec<String> {
        let has_match = |fit: &&SourceFit| fit.pairs.iter().any(|it| it.chance > 0.5);
        let keys = self
            .fits
            .values()
            .filter(has_match)
            .flat_map(|fit| &fit.keys);
        let names = BTreeSet::from_iter(keys.map(|it| self.comparer.table.column_name(*it)));
        names.into_iter().map(str::to_owned).collect()
    }

    /// Whether one of two sources has several rows for one row of the other.
    pub(crate) fn is_look_up(&self, sources: [u32; 2]) -> bool {
        (self.fits.get(&ascending(sources))).is_some_and(|it| it.repeating_source.is_some())
    }

    /// The fit of two rows' sources; `None` if these have no candidates.
    pub(crate) fn fit_of(&self, rows: [u32; 2]) -> Option<&SourceFit> {
        let sources = rows.map(|row| self.comparer.table.source_of(row));
        self.fits.get(&ascending(sources))
    }

    /// The log-likelihood ratio of two rows that joining `pair` would link; `None` if they have
    /// nothing to compare.
    pub(crate) fn evidence(&self, rows: [u32; 2], pair: [u32; 2]) -> Option<f32> {
        (self.fit_of(rows)?).evidence(self.comparer, &self.layout, rows, pair)
    }
}

fn ascending([one, other]: [u32; 2]) -> [u32; 2] {
    [one.min(other), one.max(other)]
}
