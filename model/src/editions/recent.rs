//! Decides whether a source's newest claims on a question suffice to apply its editions.
//!
//! An edition can keep an old claim in force, whatever its timestamp. The checks here rule that out
//! without the old claims. They may wrongly say that those are needed, but never that they are not.

use super::lineage::CompleteEdition;
use super::{ClaimRole, EditionId, SourceClaim, SourceEditions};
use crate::Timestamp;
use crate::record::{ClaimCell, Predicate, PrunedCells, TableEdition};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The editions of a source, grouped by the questions that they can affect.
#[derive(Debug, Default)]
pub(super) struct EditionReach {
    by_prefix: BTreeMap<String, Vec<ReachGroup>>,
    prefix_lengths: BTreeSet<usize>,
}

/// Editions with one prefix and the same predicates.
#[derive(Debug)]
struct ReachGroup {
    predicates: BTreeSet<Predicate>,
    /// Whether one of the editions prunes the other predicates.
    prunes_prefix: bool,
    has_named_periods: bool,
    /// An entry for each edition, the latest first.
    tails: Vec<EditionTail>,
}

/// A summary of an edition and of all later ones in its group.
#[derive(Debug)]
struct EditionTail {
    first: EditionId,
    /// The earliest timestamp of a claim that those editions signed.
    earliest: Option<Timestamp>,
    /// The smallest range that has the families of all those editions.
    families: Range<usize>,
}

impl SourceEditions<'_> {
    /// Whether no complete edition can affect the source's claims on the question of `claim`.
    pub fn leave_alone(&self, claim: &SourceClaim<'_>) -> bool {
        let cell = claim.cell;
        let mut groups = self.lineage.reach.covering(cell);
        !groups.any(|it| it.prunes_prefix || it.predicates.contains(cell.predicate))
            && self.lineage.mentions(cell).is_empty()
    }

    /// Finds the edition whose claims the source holds on a question, if no older claim can change
    /// that. `own` must have all of the source's claims there from the timestamp `read_from` on,
    /// and is sorted. Also returns the indices of the held claims among those of the question.
    pub fn certainly_held(
        &mut self,
        own: &mut [SourceClaim<'_>],
        read_from: Timestamp,
    ) -> Option<(EditionId, Vec<usize>)> {
        // The claims of a barred edition are another author's, and may not have been read.
        if self.lineage.has_barred() || own.iter().any(|it| !it.cell.period.is_empty()) {
            return None;
        }
        let cell = self.decide(own).pop()?;
        let first = cell.held().next()?;
        let mark = first.mark.filter(|it| it.role == ClaimRole::Replaces)?;
        // Unread claims for named periods could move the held claims past a later loose one.
        let is_plain = cell.held().all(|it| it.mark == Some(mark))
            && (cell.others()).all(|it| it.is_marked() || it.signed < first.signed);
        let lineage = self.lineage;
        let signer = lineage.find(mark.edition)?;
        let groups = lineage.reach.covering(first.cell);
        let mut groups = groups.filter(|it| it.predicates.contains(first.cell.predicate));
        // An unfinished import may have signed claims of any date.
        let is_certain = is_plain
            && groups.all(|it| it.continues(signer, read_from))
            && (lineage.unfinished_after(signer.id)).all(|it| self.undo_of(it).is_some());
        is_certain.then(|| (signer.id, cell.held().map(|it| it.at).collect()))
    }

    /// Whether the edition `later` is `earlier`, or follows it directly or through others.
    pub fn follows(&self, later: EditionId, earlier: EditionId) -> bool {
        (self.lineage.find(later)).is_some_and(|it| self.lineage.descends(it, earlier))
    }
}

impl EditionReach {
    /// Groups the `editions`, which are linked and in ascending order.
    pub(super) fn of(editions: &[CompleteEdition]) -> Self {
        let mut groups = BTreeMap::new();
        for complete in editions.iter().rev() {
            let edition = &complete.edition;
            let predicates = &edition.lists.predicates;
            let everywhere = edition.prefixes.is_empty().then_some("");
            let prefixes = edition.prefixes.iter().map(|it| it.as_str());
            for prefix in prefixes.chain(everywhere) {
                let group = groups.entry((prefix, predicates));
                let group = group.or_insert_with(|| ReachGroup {
                    predicates: predicates.clone(),
                    prunes_prefix: false,
                    has_named_periods: false,
                    tails: Vec::new(),
                });
                group.add_earlier(complete);
            }
        }
        let mut reach = Self::default();
        for ((prefix, _), group) in groups {
            reach.prefix_lengths.insert(prefix.len());
            let of_prefix = reach.by_prefix.entry(prefix.to_owned()).or_default();
            of_prefix.push(group);
        }
        reach
    }

    /// Yields the groups whose prefix covers the subject of a cell.
    fn covering<'s>(&'s self, cell: ClaimCell<'s>) -> impl Iterator<Item = &'s ReachGroup> {
        let prefixes = (self.prefix_lengths.iter()).filter_map(move |it| cell.subject.get(..*it));
        let prefixes = prefixes.filter(move |it| TableEdition::prefix_covers(it, cell.subject));
        prefixes.filter_map(|it| self.by_prefix.get(it)).flatten()
    }
}

impl ReachGroup {
    fn add_earlier(&mut self, complete: &CompleteEdition) {
        let edition = &complete.edition;
        self.prunes_prefix |= edition.pruning == PrunedCells::Prefixes;
        self.has_named_periods |= edition.lists.periods.iter().any(|it| !it.is_empty());
        let mut tail = EditionTail {
            first: complete.id,
            earliest: edition.earliest,
            families: complete.family.clone(),
        };
        if let Some(later) = self.tails.last() {
            tail.earliest = tail.earliest.into_iter().chain(later.earliest).min();
            tail.families.start = tail.families.start.min(later.families.start);
            tail.families.end = tail.families.end.max(later.families.end);
        }
        self.tails.push(tail);
    }

    /// Whether the editions from `signer` on all follow it, and signed no claim before `read_from`.
    fn continues(&self, signer: &CompleteEdition, read_from: Timestamp) -> bool {
        let count = self.tails.partition_point(|it| it.first >= signer.id);
        let tail = self.tails.split_at(count).0.last();
        !self.has_named_periods
            && tail.is_none_or(|tail| {
                tail.earliest.is_none_or(|it| it >= read_from)
                    && signer.family.start <= tail.families.start
                    && tail.families.end <= signer.family.end
            })
    }
}
