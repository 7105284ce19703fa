//! The imports and editions of one source, indexed by the cells that they concern.
//!
//! Invariant: a lineage depends only on the set of records from which it is built.

use super::EditionId;
use super::recent::EditionReach;
use crate::erasure::{ClaimShape, SourceNotes};
use crate::record::{CellKey, ClaimCell, KeptCells, Predicate, PrunedCells, TableEdition};
use crate::{RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// A stored part of an edition.
#[derive(Clone, Debug)]
pub struct KnownPart {
    /// The id of the part's record.
    pub id: RecordId,
    /// When a node accepted the part.
    pub received_at: Stamp,
    /// The signed content of the part.
    pub part: Arc<TableEdition>,
    /// False if its key is blocked, or has left the source. Such an edition is never in force. It
    /// only tells the editions that follow it what their files had.
    pub counts: bool,
}

/// All imports and complete editions of one source. The default has none.
#[derive(Debug, Default)]
pub struct EditionLineage {
    /// The record that began each import, whether or not the import was finished.
    imports: BTreeMap<EditionId, RecordId>,
    /// The complete editions, ascending by id. Other fields refer to them by index.
    editions: Vec<CompleteEdition>,
    /// The editions that follow each one that is not stored.
    orphans: BTreeMap<EditionId, Vec<usize>>,
    /// The cells that editions list, sorted.
    mentions: Vec<CellMention>,
    /// The editions that keep or prune cells without listing them, by prefix.
    scopes: BTreeMap<String, Vec<ScopeGroup>>,
    /// The lengths of those prefixes.
    prefix_lengths: BTreeSet<usize>,
    /// The imports without a complete edition, ascending.
    unfinished: Vec<EditionId>,
    /// The cells in which editions have replaced claims, as far as that is known, sorted.
    replaced: Vec<(CellKey, EditionId)>,
    /// The indices of the editions whose claims are erased, and that do not say what they replaced.
    erased_unlisted: Vec<usize>,
    /// What the cluster remembers of the source's erased records.
    pub notes: SourceNotes,
    /// The editions' period names by their hashes, if a claim may be known only by its shape.
    period_names: BTreeMap<[u8; 4], String>,
    /// Whether one of `editions` does not count.
    has_barred: bool,
    pub(super) reach: EditionReach,
}

/// An edition whose parts have all arrived.
#[derive(Debug)]
pub(super) struct CompleteEdition {
    pub id: EditionId,
    /// The edition, with the lists of all its parts.
    pub edition: Arc<TableEdition>,
    /// Whether all parts [count](KnownPart::counts).
    pub counts: bool,
    /// When the last part was accepted.
    pub completed_at: Stamp,
    /// The latest `adopts_until` of this edition and of those that it follows.
    pub adopts_until: Option<Timestamp>,
    /// Whether this edition, or one that it follows, is of format version 5. The claims that it
    /// keeps then rank as if it had signed them. Earlier editions give the answers that they gave.
    pub restates: bool,
    /// The positions of this edition and of all that follow it, in a depth-first order.
    pub family: Range<usize>,
}

/// An edition's entry for one cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CellMention {
    key: CellKey,
    /// The index of the edition.
    pub at: usize,
    pub list: CellList,
}

/// The list in which an edition names a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CellList {
    Kept,
    Lacking,
    Ended,
}

/// How editions treat the cells in their scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ScopeEffect {
    Keeps,
    /// The editions prune the cells that their own table stated last. Before format version 5 they
    /// could not say so.
    PrunesOwn,
    Prunes,
    /// The editions prune all predicates and periods.
    PrunesPrefix,
}

/// Editions of one table that have the same prefix, predicates and effect.
#[derive(Debug)]
struct ScopeGroup {
    effect: ScopeEffect,
    predicates: BTreeSet<Predicate>,
    /// The indices of the editions that have each period, ascending.
    by_period: BTreeMap<String, Vec<usize>>,
}

impl EditionLineage {
    /// Indexes a source's records, which may be in any order. `imports` has the id and the sequence
    /// of each `Import` record. Cost: O(n log n) in the size of the records.
    pub fn new(
        imports: impl Iterator<Item = (RecordId, u64)>,
        mut parts: Vec<KnownPart>,
        notes: SourceNotes,
    ) -> Self {
        parts.sort_by_cached_key(|it| (it.part.id(), it.part.part, !it.counts, it.id));
        let editions = parts.chunk_by(|one, next| one.part.id() == next.part.id());
        let mut editions = counting_or_followed(editions.filter_map(CompleteEdition::of));
        name_stand_ins(&mut editions);
        let finished = editions
            .iter()
            .map(|it| (it.edition.import, it.id.sequence));
        let mut imports = Vec::from_iter(imports.chain(finished));
        imports.sort_unstable();
        let by_id = |(import, sequence)| (EditionId::of(import, sequence), import);
        let mut lineage = Self {
            imports: imports.into_iter().map(by_id).collect(),
            has_barred: editions.iter().any(|it| !it.counts),
            editions,
            notes,
            ..Self::default()
        };
        lineage.link();
        lineage.index_mentions();
        lineage.index_replaced();
        lineage.index_scopes();
        lineage.index_period_names();
        lineage.reach = EditionReach::of(&lineage.editions);
        let begun = lineage.imports.keys().copied();
        lineage.unfinished = begun.filter(|it| lineage.find(*it).is_none()).collect();
        lineage
    }

    /// The complete editions that count, ascending by id, each with the lists of all its parts.
    pub fn editions(&self) -> impl DoubleEndedIterator<Item = &TableEdition> {
        let counting = self.editions.iter().filter(|it| it.counts);
        counting.map(|it| &*it.edition)
    }

    /// The edition `id`, if it is complete and counts.
    pub fn edition(&self, id: EditionId) -> Option<&TableEdition> {
        self.find(id).filter(|it| it.counts).map(|it| &*it.edition)
    }

    /// Whether an edition follows one that does not count.
    pub fn has_barred(&self) -> bool {
        self.has_barred
    }

    /// The edition `id`, if it does not count and an edition that does follows it.
    pub fn barred(&self, id: EditionId) -> Option<&TableEdition> {
        self.find(id).filter(|it| !it.counts).map(|it| &*it.edition)
    }

    /// The editions that are known to have replaced the claims in a cell, ascending. One whose
    /// claims are erased, and that lists no cells, is taken to have replaced all of its scope.
    pub(super) fn replacing(&self, cell: ClaimCell<'_>) -> Vec<EditionId> {
        let mut found = Vec::from_iter(self.listing_replaced(cell));
        let erased = (self.erased_unlisted.iter()).filter_map(|at| self.editions.get(*at));
        let has_cell = |it: &TableEdition| {
            it.covers(cell.subject)
                && it.lists.predicates.contains(cell.predicate)
                && it.lists.periods.contains(cell.period)
                && !it.lists.lacking.contains(&cell.key())
                && !it.lists.kept.contains(&cell.key())
        };
        found.extend(erased.filter(|it| has_cell(&it.edition)).map(|it| it.id));
        found
    }

    /// Yields the editions that say, or of which a note says, that they have replaced the claims in
    /// a cell, ascending.
    pub(super) fn listing_replaced(
        &self,
        cell: ClaimCell<'_>,
    ) -> impl Iterator<Item = EditionId> + use<'_> {
        let key = (!self.replaced.is_empty()).then(|| cell.key());
        let first = self.replaced.partition_point(|(it, _)| Some(*it) < key);
        let listed = self.replaced.iter().skip(first);
        listed.map_while(move |(it, id)| (Some(*it) == key).then_some(*id))
    }

    /// Whether [`Self::listing_replaced`] yields an edition for any cell.
    pub(super) fn has_replaced(&self) -> bool {
        !self.replaced.is_empty()
    }

    /// Whether the source has no complete edition.
    pub fn has_no_editions(&self) -> bool {
        self.editions.is_empty()
    }

    /// The record that began the edition `id`, if it is known.
    pub fn import(&self, id: EditionId) -> Option<RecordId> {
        self.imports.get(&id).copied()
    }

    /// The name of the period of an erased claim, if any edition has it.
    pub(super) fn period_of(&self, shape: &ClaimShape) -> Option<&str> {
        self.period_names.get(&shape.period).map(String::as_str)
    }

    /// The ids of the unfinished imports after `id`, the latest first.
    pub(super) fn unfinished_after(&self, id: EditionId) -> impl Iterator<Item = EditionId> {
        let ids = self.unfinished.iter().rev().copied();
        ids.take_while(move |it| *it > id)
    }

    pub(super) fn complete(&self) -> &[CompleteEdition] {
        &self.editions
    }

    pub(super) fn find(&self, id: EditionId) -> Option<&CompleteEdition> {
        self.editions.get(self.index_of(id)?)
    }

    /// Whether `later` is the edition `id`, or follows it directly or through others.
    pub(super) fn descends(&self, later: &CompleteEdition, id: EditionId) -> bool {
        let orphans = self.orphans.get(&id).into_iter().flatten();
        let mut roots = orphans
            .filter_map(|at| self.editions.get(*at))
            .chain(self.find(id));
        roots.any(|it| it.family.contains(&later.family.start))
    }

    /// The entries of editions for a cell, the earliest edition first. Some of the editions may
    /// not cover the cell's subject.
    pub(super) fn mentions(&self, cell: ClaimCell<'_>) -> &[CellMention] {
        if self.mentions.is_empty() {
            return &[];
        }
        let key = cell.key();
        let first = self.mentions.partition_point(|it| it.key < key);
        let (_, rest) = self.mentions.split_at(first);
        rest.split_at(rest.partition_point(|it| it.key == key)).0
    }

    /// Yields the groups of editions in whose scope a cell lies, each as ascending indices.
    pub(super) fn scopes<'s>(
        &'s self,
        cell: ClaimCell<'s>,
    ) -> impl Iterator<Item = (ScopeEffect, &'s [usize])> {
        let prefixes = (self.prefix_lengths.iter()).filter_map(move |it| cell.subject.get(..*it));
        let prefixes = prefixes.filter(move |it| TableEdition::prefix_covers(it, cell.subject));
        let groups = prefixes.filter_map(|it| self.scopes.get(it)).flatten();
        groups.filter_map(move |group| {
            let period = match group.effect {
                ScopeEffect::PrunesPrefix => "",
                _ if group.predicates.contains(cell.predicate) => cell.period,
                ScopeEffect::Keeps | ScopeEffect::PrunesOwn | ScopeEffect::Prunes => return None,
            };
            Some((group.effect, group.by_period.get(period)?.as_slice()))
        })
    }

    fn index_of(&self, id: EditionId) -> Option<usize> {
        self.editions.binary_search_by_key(&id, |it| it.id).ok()
    }

    /// The index of the edition that `edition` follows. If that is missing, the table's latest
    /// earlier edition takes its place, so that the cells which neither changed are still kept.
    fn parent_of(&self, edition: &TableEdition) -> Option<usize> {
        let followed = edition.follows?;
        match self.editions.binary_search_by_key(&followed, |it| it.id) {
            Ok(at) => Some(at),
            Err(end) => {
                let mut earlier = self.editions.get(..end)?.iter();
                earlier.rposition(|it| it.edition.table == edition.table)
            }
        }
    }

    /// Numbers the tree of editions, so that `descends` needs no walk. An edition always comes
    /// after the one that it follows.
    fn link(&mut self) {
        for (at, complete) in self.editions.iter().enumerate() {
            let missing = (complete.edition.follows).filter(|it| self.index_of(*it).is_none());
            if let Some(missing) = missing {
                self.orphans.entry(missing).or_default().push(at);
            }
        }
        let parents = Vec::from_iter(self.editions.iter().map(|it| self.parent_of(&it.edition)));
        let mut sizes = vec![1; parents.len()];
        for (at, parent) in parents.iter().enumerate().rev() {
            let size = sizes.get(at).copied().unwrap_or(1);
            if let Some(total) = parent.and_then(|it| sizes.get_mut(it)) {
                *total += size;
            }
        }
        // The next free position in each edition's family, and among the first editions.
        let mut free: Vec<usize> = Vec::with_capacity(parents.len());
        let mut free_of_roots = 0;
        for (at, (parent, size)) in parents.into_iter().zip(sizes).enumerate() {
            let adopted = parent.and_then(|it| self.editions.get(it)?.adopts_until);
            let restates =
                parent.is_some_and(|it| self.editions.get(it).is_some_and(|it| it.restates));
            let next = parent.and_then(|it| free.get_mut(it));
            let next = next.unwrap_or(&mut free_of_roots);
            let start = *next;
            *next += size;
            free.push(start + 1);
            if let Some(edition) = self.editions.get_mut(at) {
                edition.family = start..start + size;
                edition.adopts_until = edition.adopts_until.max(adopted);
                edition.restates |= restates;
            }
        }
    }

    fn index_mentions(&mut self) {
        for (at, complete) in self.editions.iter().enumerate() {
            let lists = &complete.edition.lists;
            for (keys, list) in [
                (&lists.kept, CellList::Kept),
                (&lists.lacking, CellList::Lacking),
                (&lists.ended, CellList::Ended),
            ] {
                let mentions = keys.iter().map(|&key| CellMention { key, at, list });
                self.mentions.extend(mentions);
            }
        }
        self.mentions.sort_unstable();
    }

    fn index_period_names(&mut self) {
        let editions = self
            .editions
            .iter()
            .take_while(|_| self.has_barred || !self.notes.claims.is_empty());
        let names = BTreeSet::from_iter(editions.flat_map(|it| &it.edition.lists.periods));
        let hashed = names
            .into_iter()
            .map(|it| (ClaimShape::period_hash(it), it.clone()));
        self.period_names = hashed.collect();
    }

    fn index_replaced(&mut self) {
        self.replaced.extend(&self.notes.replaced);
        for (at, CompleteEdition { id, edition, .. }) in self.editions.iter().enumerate() {
            let listed = edition.lists.replaced.iter().flatten();
            self.replaced.extend(listed.map(|key| (*key, *id)));
            if self.notes.erased.contains(id) && edition.may_replace_unlisted() {
                self.erased_unlisted.push(at);
            }
        }
        self.replaced.sort_unstable();
    }

    fn index_scopes(&mut self) {
        let mut groups = BTreeMap::<_, BTreeMap<&str, Vec<usize>>>::new();
        let no_predicates = BTreeSet::new();
        for (at, CompleteEdition { edition, .. }) in self.editions.iter().enumerate() {
            let keeps = (edition.keeping == KeptCells::Scope).then_some(ScopeEffect::Keeps);
            let prunes = match edition.pruning {
                PrunedCells::Listed => None,
                PrunedCells::Scope if edition.lists.replaced.is_some() => {
                    Some(ScopeEffect::PrunesOwn)
                }
                PrunedCells::Scope => Some(ScopeEffect::Prunes),
                PrunedCells::Prefixes => Some(ScopeEffect::PrunesPrefix),
            };
            let everywhere = edition.prefixes.is_empty().then_some("");
            let prefixes = edition.prefixes.iter().map(|it| it.as_str());
            for prefix in prefixes.chain(everywhere) {
                for effect in keeps.into_iter().chain(prunes) {
                    let is_whole = effect == ScopeEffect::PrunesPrefix;
                    let predicates = match is_whole {
                        true => &no_predicates,
                        false => &edition.lists.predicates,
                    };
                    let key = (prefix, effect, edition.table.as_str(), predicates);
                    let by_period = groups.entry(key).or_default();
                    let periods = edition.lists.periods.iter().map(String::as_str);
                    for period in periods.filter(|_| !is_whole).chain(is_whole.then_some("")) {
                        by_period.entry(period).or_default().push(at);
                    }
                }
            }
        }
        for ((prefix, effect, _, predicates), by_period) in groups {
            let by_period = by_period.into_iter();
            let group = ScopeGroup {
                effect,
                predicates: predicates.clone(),
                by_period: by_period
                    .map(|(name, all)| (name.to_owned(), all))
                    .collect(),
            };
            self.prefix_lengths.insert(prefix.len());
            self.scopes
                .entry(prefix.to_owned())
                .or_default()
                .push(group);
        }
    }
}

/// Gives each stand-in the name of its table, if another edition still has that name.
fn name_stand_ins(editions: &mut [CompleteEdition]) {
    let (stand_ins, named): (Vec<_>, Vec<_>) = (editions.iter_mut())
        .partition(|it| TableEdition::is_stand_in_table(it.edition.table.as_str()));
    if stand_ins.is_empty() {
        return;
    }
    let names = named.iter().map(|it| &it.edition.table);
    let names = names.map(|it| (TableEdition::stand_in_table(it.as_str()), it));
    let names = BTreeMap::from_iter(names);
    for stand_in in stand_ins {
        if let Some(&name) = names.get(stand_in.edition.table.as_str()) {
            Arc::make_mut(&mut stand_in.edition).table = name.clone();
        }
    }
}

/// Selects the editions that count, and those that they follow. `editions` must ascend.
fn counting_or_followed(
    editions: impl DoubleEndedIterator<Item = CompleteEdition>,
) -> Vec<CompleteEdition> {
    let mut followed = BTreeSet::new();
    let mut selected = Vec::new();
    for complete in editions.rev() {
        if complete.counts || followed.contains(&complete.id) {
            followed.extend(complete.edition.follows);
            selected.push(complete);
        }
    }
    selected.reverse();
    selected
}

impl CellMention {
    /// Whether the entry is that of a cell which `edition` lacks and prunes.
    pub(super) fn prunes(self, edition: &CompleteEdition) -> bool {
        let TableEdition { pruning, lists, .. } = &*edition.edition;
        self.list == CellList::Lacking
            && (*pruning != PrunedCells::Listed || lists.ended.contains(&self.key))
    }
}

impl CompleteEdition {
    /// Joins the parts of one edition, which are sorted by number; `None` if one is missing. Of two
    /// records with the same number, only the first counts.
    fn of(parts: &[KnownPart]) -> Option<Self> {
        let first = parts.first()?;
        let numbered = parts.chunk_by(|one, next| one.part.part == next.part.part);
        let mut numbered = numbered.flat_map(<[KnownPart]>::first).skip(1);
        let mut edition = Arc::clone(&first.part);
        let mut completed_at = first.received_at;
        let mut counts = first.counts;
        for number in 2..=first.part.parts {
            let next = numbered.next().filter(|it| it.part.part == number)?;
            Arc::make_mut(&mut edition).lists.join(&next.part.lists);
            completed_at = completed_at.max(next.received_at);
            counts &= next.counts;
        }
        (edition.part == 1).then(|| Self {
            id: edition.id(),
            adopts_until: edition.adopts_until,
            restates: edition.lists.replaced.is_some(),
            edition,
            counts,
            completed_at,
            family: 0..0,
        })
    }
}
