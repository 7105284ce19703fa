//! Checks a file's table against what the comparison has found.

use super::PruneScope;
use super::comparison::{ComparedFile, ListingEnd};
use super::dropped::DroppedSummary;
use crate::shares::ImportShares;
use api_types::answer::TableHead;
use std::collections::BTreeSet;

/// Maximum number of tables that a message names.
const TABLES_SHOWN_MAX: usize = 5;

impl ComparedFile {
    /// A file that answers none of the questions of the guessed table begins a table of its own.
    /// One that answers more of other tables prunes nothing.
    pub(super) fn start_table_if_unrelated(&mut self, shares: &ImportShares) {
        let sources = Vec::from_iter(self.sources.keys().copied());
        let name = shares.stored_name(shares.new_table(), &sources);
        let is_unrelated = self.options.table.is_none()
            && self.repeated_cells <= 2 * self.foreign_cells
            && self.end != ListingEnd::Refused
            && self.heads(shares).all(|it| it.table != name)
            && !self.may_replace_all_rows(shares);
        if !is_unrelated {
            return;
        }
        if self.repeated_cells == self.foreign_cells {
            self.table = name.to_owned();
            self.sources.values_mut().for_each(|it| it.follows = None);
        }
        for source in self.sources.values_mut() {
            source.spares_other_tables |= !std::mem::take(&mut source.dropped).is_empty();
        }
        if self.options.prune.is_some() {
            self.summary = DroppedSummary {
                of_other_tables: self.summary.of_other_tables + self.dropped_cells,
                untouched: std::mem::take(&mut self.summary.untouched),
                ..DroppedSummary::default()
            };
        }
    }

    /// A warning if the file's table is guessed, and the guess may be wrong.
    pub(super) fn doubt_about_name(&self, shares: &ImportShares) -> Option<String> {
        (self.doubt_about_new_table(shares)).or_else(|| self.doubt_about_pruned_table(shares))
    }

    /// Warns if a file prunes most of a table that came from another file.
    fn doubt_about_pruned_table(&self, shares: &ImportShares) -> Option<String> {
        let head = self.heads(shares).find(|it| it.table == self.table)?;
        let pruned = self.sources.values().map(|it| it.dropped.len() as u64);
        let is_guessed = self.options.table.is_none() && head.file != shares.file();
        let is_most = pruned.sum::<u64>() > self.repeated_cells - self.foreign_cells;
        (is_guessed && is_most && !self.options.is_merged).then(|| {
            format!(
                "the file prunes most of the table {}, which came from {}. If it is a table of its \
                 own, undo this import, and repeat it with --edition-of and a new name",
                head.table, head.file
            )
        })
    }

    /// Warns if the file begins a table, although it may be meant for a stored one.
    fn doubt_about_new_table(&self, shares: &ImportShares) -> Option<String> {
        let stored = BTreeSet::from_iter(self.heads(shares).map(|it| it.table.as_str()));
        let is_doubtful = self.repeated_cells > 0 || self.summary.of_other_tables > 0;
        let name = self.table.as_str();
        if !is_doubtful || self.options.is_merged || stored.is_empty() || stored.contains(name) {
            return None;
        }
        let shown = Vec::from_iter(stored.into_iter().take(TABLES_SHOWN_MAX)).join(", ");
        Some(format!(
            "the file begins the new table {name}, and --edition-of can name a stored one; the \
             source's tables include {shown}"
        ))
    }

    /// Whether a pruning file may be the guessed table's next edition, with all rows new. It must
    /// have the name of the last one.
    fn may_replace_all_rows(&self, shares: &ImportShares) -> bool {
        let has_file = |head: &TableHead| head.table == self.table && shares.has_file_of(head);
        match self.options.prune {
            None => false,
            Some(PruneScope::Cells) if self.takes_editions => self.heads(shares).any(has_file),
            Some(PruneScope::Cells | PruneScope::All) => true,
        }
    }

    /// The latest edition of each table of the file's sources.
    fn heads<'s>(&self, shares: &'s ImportShares) -> impl Iterator<Item = &'s TableHead> {
        let sharing = self.sources.keys().filter_map(|it| shares.get(*it));
        sharing.flat_map(|it| &it.tables)
    }
}
