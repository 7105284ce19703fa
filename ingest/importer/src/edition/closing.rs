//! Signs the editions that complete an import: for each source, which cells its file has.

use super::comparison::{ComparedFile, ComparedSource, ListingEnd};
use super::{PruneScope, narrow_prefix};
use crate::access_rights::AccessRights;
use crate::changed_answers::has_aliases;
use crate::shares::{ImportShares, SourceShare};
use api_types::access::SubjectScope;
use common::failure::CommandFailure;
use model::record::{
    Brief, CellKey, Edition, EditionDating, EditionLists, KeptCells, OpaqueKind as _, PrunedCells,
    Subject, TableEdition,
};
use model::search::SubjectPart;
use model::{AgentId, RecordId, SubjectPrefix};
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use stemedb_client::NodeClient;

/// How the sending of the claims went.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClosingTerms {
    /// The cells to prune; `None` also if lines were refused.
    pub prune: Option<PruneScope>,
    /// Whether the node accepted all changed claims, or left them out as erased.
    pub were_all_taken: bool,
    /// Whether it left any out.
    pub has_left_out: bool,
}

/// Which of its cells an edition describes by its scope, and which by lists.
#[derive(Clone, Copy)]
struct EditionShape {
    keeps_scope: bool,
    pruning: PrunedCells,
    lists_replaced: bool,
}

/// The subjects that an edition may speak about.
struct EditionReach {
    prefixes: BTreeSet<Subject>,
    /// Whether the comparison has seen exactly the subjects under `prefixes`.
    is_compared: bool,
}

impl ComparedFile {
    /// Signs the edition of each source whose table the import changes, and passes the records to
    /// `send`.
    pub(crate) fn close(
        mut self,
        client: &NodeClient,
        shares: &mut ImportShares,
        terms: ClosingTerms,
        mut send: impl FnMut(Vec<u8>) -> Result<(), CommandFailure>,
    ) -> Result<(), CommandFailure> {
        let mut sources = std::mem::take(&mut self.sources);
        sources.retain(|identity, source| self.changes_table(*identity, source, shares, terms));
        if sources.is_empty() {
            return Ok(());
        }
        let Some(reach) = EditionReach::of(client, &self.prefix)? else {
            return Ok(()); // the node has refused every claim
        };
        let is_whole = self.end == ListingEnd::Whole && reach.is_compared;
        for (identity, source) in sources {
            let keeps_scope =
                is_whole && self.is_current && self.is_new_edition() && !source.extent.is_cut;
            let pruning = match terms
                .prune
                .filter(|_| is_whole && !source.spares_other_tables)
            {
                Some(PruneScope::Cells) => PrunedCells::Scope,
                Some(PruneScope::All) => PrunedCells::Prefixes,
                None => PrunedCells::Listed,
            };
            // The first edition of a new source replaces nothing, and need not say so.
            let knows_replaced = self.end != ListingEnd::Refused && terms.were_all_taken;
            let lists_replaced = self.options.lists_replaced
                && source.extent.is_compared
                && (knows_replaced || self.options.add);
            let keeping = match keeps_scope {
                true => KeptCells::Scope,
                false if self.options.add && lists_replaced => KeptCells::Added,
                false => KeptCells::Listed,
            };
            let (share, beginning) = shares.begin(identity)?;
            beginning.into_iter().try_for_each(&mut send)?;
            let Some(import) = share.import else {
                continue;
            };
            let signed = || {
                let edition = TableEdition {
                    authors: sole_author(share.key.agent_id())?,
                    timestamp: share.began,
                    import,
                    sequence: share.sequence,
                    table: Brief::new(self.table.as_str())?,
                    follows: source.follows,
                    prefixes: reach.prefixes.clone(),
                    dating: source.extent.dating(),
                    source_hash: source.named_source(terms),
                    adopts_until: source.loose_until,
                    keeping,
                    pruning,
                    contents: source.extent.contents(),
                    signed: share.signed,
                    earliest: share.earliest,
                    part: 1,
                    parts: 1,
                    lists: source.into_lists(
                        EditionShape {
                            keeps_scope,
                            pruning,
                            lists_replaced,
                        },
                        terms,
                    ),
                };
                let parts = edition.into_parts().into_iter();
                let lines = parts.map(|it| signed_line(it.into_opaque().into(), &share.key));
                lines.collect::<Result<Vec<_>, _>>()
            };
            for (_, line) in signed().map_err(|refusal| refused(&refusal))? {
                send(line)?;
            }
        }
        Ok(())
    }

    /// Whether the editions may change the answers on questions that get no new claim.
    pub(crate) fn reaches_other_answers(&self, client: &NodeClient, terms: ClosingTerms) -> bool {
        let reaches = |it: &ComparedSource| it.affects_stored_cells(terms) || it.may_restore();
        // A kept cell may also win back the question that it shares with an alias of its subject.
        let keeps = self.sources.values().any(|it| !it.unchanged.is_empty());
        self.sources.values().any(reaches) || (keeps && has_aliases(client))
    }

    /// Notes the `cells` in which the node has left out a claim, since its value was erased.
    pub(crate) fn note_left_out(&mut self, cells: &BTreeSet<CellKey>) {
        for source in self.sources.values_mut() {
            let replaced = source.replaced.iter().copied();
            source.left_out = replaced.filter(|it| cells.contains(it)).collect();
        }
    }

    /// Places each source's share after the edition with which its claims were compared.
    pub(crate) fn place(&self, shares: &mut ImportShares) -> Result<(), CommandFailure> {
        let mut followed = (self.sources.iter()).filter_map(|(id, it)| Some((*id, it.follows?)));
        followed.try_for_each(|(identity, edition)| shares.follow(identity, edition))
    }

    /// Whether an edition would say more than the table's latest one. A file with other contents or
    /// another name does, even if the node has all its claims: they must outlast the undo of an
    /// earlier import.
    fn changes_table(
        &self,
        identity: AgentId,
        source: &ComparedSource,
        shares: &ImportShares,
        terms: ClosingTerms,
    ) -> bool {
        shares.get(identity).is_some_and(|share| {
            share.import.is_some()
                || !self.is_repeated(source, share, shares)
                || source.affects_stored_cells(terms)
        })
    }

    /// Whether the file repeats the latest edition of each of its sources, and replaces nothing.
    pub(crate) fn repeats_editions(&self, shares: &ImportShares) -> bool {
        let mut sources = self.sources.iter();
        self.takes_editions
            && self.replaced == 0
            && sources.all(|(identity, source)| {
                (shares.get(*identity)).is_some_and(|it| self.is_repeated(source, it, shares))
            })
    }

    fn is_repeated(
        &self,
        source: &ComparedSource,
        share: &SourceShare,
        shares: &ImportShares,
    ) -> bool {
        let head = share.head(&self.table);
        let is_followed =
            head.map(|it| &it.edition) == source.follows.map(|it| it.to_string()).as_ref();
        match head {
            Some(head) => {
                // A merge ignores paths, and a key that cannot read cannot say what it keeps.
                let is_same_file = shares.has_file_of(head)
                    || self.options.is_merged
                    || self.end == ListingEnd::Refused;
                // The file must also prevail if a withdrawn edition is restored.
                is_followed
                    && is_same_file
                    && source.extent.repeats(head, &self.options)
                    && !share.is_latest_withdrawn
            }
            None => source.extent.origin.is_none(),
        }
    }
}

impl ComparedSource {
    /// The source record that the kept claims cite from now on. Its withdrawal takes the edition
    /// out of force, so an edition that keeps no claim names it too, if it prunes.
    fn named_source(&self, terms: ClosingTerms) -> Option<RecordId> {
        let keeps = !self.unchanged.is_empty() || !self.returning.is_empty();
        let prunes = terms.prune.is_some() && !self.dropped.is_empty();
        let only_prunes = !keeps && (prunes || !self.emptied.is_empty());
        let is_named = match self.extent.dating() {
            EditionDating::Dated(_) => self.changes_source || only_prunes,
            EditionDating::Undated => only_prunes && !self.extent.has_other_sources,
            EditionDating::PerClaim => false,
        };
        self.extent.origin.filter(|_| is_named)?.source
    }

    /// Whether the edition dates or ends claims in cells where it signs none.
    fn affects_stored_cells(&self, terms: ClosingTerms) -> bool {
        let prunes = terms.prune.is_some() && !self.dropped.is_empty();
        self.confirms || prunes || !self.emptied.is_empty()
    }

    /// Whether a kept cell may win its question back: from another table, or from a claim for
    /// another period.
    fn may_restore(&self) -> bool {
        let has_periods = self.extent.periods.iter().any(|it| !it.is_empty());
        let may_overlap = has_periods || self.loose_until.is_some();
        !self.returning.is_empty() || (may_overlap && !self.unchanged.is_empty())
    }

    fn into_lists(self, shape: EditionShape, terms: ClosingTerms) -> EditionLists {
        let mut lists = EditionLists {
            predicates: self.extent.predicates,
            periods: self.extent.periods,
            kept: self.returning.into_iter().collect(),
            lacking: BTreeSet::new(),
            ended: self.emptied.into_iter().collect(),
            replaced: (shape.lists_replaced).then(|| self.replaced.into_iter().collect()),
        };
        if !shape.keeps_scope {
            lists.kept.extend(self.unchanged);
        } else if shape.lists_replaced || (terms.were_all_taken && !terms.has_left_out) {
            lists.lacking.extend(self.lacking);
        } else {
            // Where the node refused the new claim, the old one must not get the new date.
            lists
                .lacking
                .extend(self.lacking.into_iter().chain(self.changed));
        }
        if !shape.lists_replaced {
            // Nothing else says that the file no longer has the earlier values.
            lists.ended.extend(self.left_out);
        }
        if terms.prune.is_some() && shape.pruning == PrunedCells::Listed {
            lists.ended.extend(self.dropped);
        }
        lists
    }
}

impl EditionReach {
    /// The subjects under `prefix` that the access key may write and, if there are any such, also
    /// read. `None` if it may write none.
    fn of(client: &NodeClient, prefix: &str) -> Result<Option<Self>, CommandFailure> {
        // A merge's prefix need not end with a separator, but that of an edition does.
        let is_separated = prefix.is_empty() || prefix.ends_with(Edition::SEPARATORS);
        let mut separated = None;
        narrow_prefix(&mut separated, prefix);
        let separated = separated.and_then(|it| Subject::new(it).ok());
        let AccessRights { read, write, .. } = AccessRights::fetch(client, None)?;
        let visible = prefixes_in(&intersection(&read, &write), separated.as_ref());
        let is_visible = visible.is_some();
        let prefixes = visible.or_else(|| prefixes_in(&write, separated.as_ref()));
        Ok(prefixes.map(|prefixes| Self {
            is_compared: is_visible && is_separated && prefixes.len() <= TableEdition::PREFIXES_MAX,
            prefixes: prefixes
                .into_iter()
                .take(TableEdition::PREFIXES_MAX)
                .collect(),
        }))
    }
}

/// The prefixes of the subjects under `prefix` that lie in `scope`; `None` if there are none.
fn prefixes_in(scope: &SubjectScope, prefix: Option<&Subject>) -> Option<BTreeSet<Subject>> {
    let Some(parts) = scope.parts(prefix) else {
        return Some(prefix.into_iter().cloned().collect());
    };
    let mut prefixes = BTreeSet::<Subject>::new();
    for SubjectPart::One(part) | SubjectPart::Beginning(part) in parts {
        let covers = |it: &Subject| TableEdition::prefix_covers(it.as_str(), part.as_str());
        if !prefixes.iter().any(covers) {
            prefixes.insert(part);
        }
    }
    Some(prefixes).filter(|it| !it.is_empty())
}

fn intersection(one: &SubjectScope, other: &SubjectScope) -> SubjectScope {
    let (Some(ones), Some(others)) = (one.prefixes(), other.prefixes()) else {
        return if one.prefixes().is_some() { one } else { other }.clone();
    };
    let lies_in = |inner: &SubjectPrefix, outer: &[SubjectPrefix]| {
        outer.iter().any(|it| it.covers(inner.as_str()))
    };
    let first = ones.iter().filter(|it| lies_in(it, others));
    SubjectScope::of(first.chain(others.iter().filter(|it| lies_in(it, ones))))
}

#[test]
fn an_edition_covers_the_subjects_that_its_key_may_both_read_and_write() {
    let scope = |prefixes: &[&str]| {
        let parse = |text: &&str| SubjectPrefix::parse(text).unwrap();
        SubjectScope::of(&Vec::from_iter(prefixes.iter().map(parse)))
    };
    let covered = |read: &[&str], write: &[&str]| {
        let both = intersection(&scope(read), &scope(write));
        let prefixes = prefixes_in(&both, Subject::new("t://").ok().as_ref())?;
        Some(Vec::from_iter(prefixes.iter().map(Subject::as_str)).join(" "))
    };
    assert_eq!(covered(&["*"], &["*"]).unwrap(), "t://");
    assert_eq!(covered(&["*"], &["t://a", "u://"]).unwrap(), "t://a");
    assert_eq!(
        covered(&["t://a/", "t://b"], &["t://a/x/", "t://b"]).unwrap(),
        "t://a/x/ t://b"
    );
    assert_eq!(covered(&["u://"], &["*"]), None);
}
