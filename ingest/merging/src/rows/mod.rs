//! Matches the rows of a merge's files. No I/O.
//!
//! Matching ignores the aliases that earlier runs made. So a row that now describes something else
//! loses its alias, while a person's alias or refusal always holds.

mod copies;
mod crosswalk;
pub(crate) mod identity;
mod joins;
mod key_notes;
pub(crate) mod key_reading;
mod looked_up;
pub(crate) mod other_names;
mod rare_cells;
mod references;
pub(crate) mod shared_key;
pub(crate) mod source;
mod stale;
#[cfg(test)]
mod tests;
mod widened;

pub use crosswalk::FileRowCounts;
pub use looked_up::{LookedUpRows, ResolvedRow, TakenRow};

use crate::SCORE_DOUBTFUL;
use crate::aliases::{AliasKind, NamePair, names};
use crate::plan::MergeSettings;
use crate::profile::cells::add_parsed;
use identity::{EarlierRows, SubjectChooser};
use joins::{FormerIds, RowGroups};
use matching::{
    CandidateCache, JoinedNames, KnownNames, MatchTerms, ProposedAlias, RowTable, StatedCell,
    SuspectSubject,
};
use references::{DecidedIds, FileLink, PlannedLookUps};
use serde::{Deserialize, Serialize};
use source::{SourceRows, SourceThing};
use std::collections::{BTreeMap, BTreeSet};
use widened::MixedCells;

/// The subjects and ids that rows have kept from earlier editions. With these, a new database gives
/// the rows the same subjects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeptSubjects {
    /// Maps the subject that a row would get from its key to the subject that it has.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub subjects: BTreeMap<String, String>,
    /// Maps the first subject of a merged row to the row's id, where they differ.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ids: BTreeMap<String, String>,
}

/// What is known about the rows before they are matched.
#[derive(Debug, Default)]
pub struct KnownRows {
    /// The aliases that people have made.
    pub joined: BTreeSet<NamePair>,
    /// The refused aliases.
    pub refused: BTreeSet<NamePair>,
    /// The subjects and ids that the last run kept.
    pub kept: KeptSubjects,
    /// The values that curators have decided, by subject and predicate. Look-ups follow them.
    pub decided: BTreeMap<String, BTreeMap<String, String>>,
    /// The aliases that the merge has made, with the ids of their records.
    pub(crate) own: BTreeMap<NamePair, Vec<String>>,
    pub(crate) earlier: EarlierRows,
    /// For each source with a refused line, its own part of `earlier`. None of that is pruned.
    pub(crate) unpruned: BTreeMap<String, EarlierRows>,
    /// Whether the last run has stored these very rows. `kept` then stands in for `earlier`.
    pub(crate) are_stored: bool,
}

/// The figures of a match that the history of a merge keeps.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MatchOutcome {
    /// A digest of the corrections that were in force.
    pub basis: String,
    /// For each file, the number of its rows that are joined to another row without a shared key.
    pub joined: Vec<u64>,
    /// Number of rows that were joined by a shared key.
    pub keyed: u64,
    /// Number of pairs that a person should judge.
    pub doubtful: u64,
}

/// The rows of all files, with their subjects and joins.
#[derive(Debug)]
pub struct MatchedRows {
    /// The counts of joined rows and doubtful pairs.
    pub outcome: MatchOutcome,
    /// The columns that turned out to be keys of several files.
    pub keys: Vec<String>,
    /// The number of shared keys that repeat in several files, so that their rows stay apart.
    pub unpaired_keys: u64,
    /// Why keys that look alike have joined no rows, and which rows they join only now.
    pub key_notes: Vec<String>,
    /// The subjects under which the files seem to describe different things.
    pub suspects: Vec<SuspectSubject>,
    /// The subjects and ids that differ from those that a first run would choose.
    pub kept: KeptSubjects,
    /// For each predicate, the number of cells in which a file's single value is part of a list.
    pub widened: BTreeMap<String, u64>,
    /// The pairs of rows that the last run joined, and that are now apart.
    pub parted: Vec<[String; 2]>,
    pub(crate) files: Vec<SourceRows>,
    /// The number of claims that each file is stored as.
    pub(crate) claim_counts: Vec<u64>,
    /// Maps each subject that is stored once and looked up to the subjects that refer to it.
    pub(crate) references: BTreeMap<String, Vec<String>>,
    /// The look-ups that the plan names, if they are by reference.
    links: Vec<FileLink>,
    /// The pairs of groups that people have told apart, in both orders.
    refused: BTreeSet<[String; 2]>,
    /// The groups of predicates that people have joined.
    columns: JoinedNames,
    /// The aliases that the merge needs.
    pub(crate) aliases: BTreeSet<NamePair>,
    /// The groups of subjects that these aliases and those of people join.
    groups: JoinedNames,
    /// The pairs that were joined one to one.
    joins: Vec<ProposedAlias>,
    look_ups: Vec<ProposedAlias>,
    /// The pairs that a person should judge, the likeliest first.
    doubtful: Vec<ProposedAlias>,
    /// Those pairs as the aliases that would join their merged rows.
    pub(crate) doubtful_ids: Vec<[String; 2]>,
}

/// Gives each row its subject, and joins the rows that have the same shared key. Returns the number
/// of shared keys that repeat in several files, and the spellings that keys have kept.
pub(crate) fn name_rows(
    files: &mut [SourceRows],
    settings: &MergeSettings,
    known: &KnownRows,
) -> (u64, BTreeMap<String, String>) {
    let prefixes = Vec::from_iter(files.iter().map(|it| it.prefix.clone()));
    for file in files.iter_mut() {
        let count = prefixes.iter().filter(|it| **it == file.prefix).count();
        file.shares_subjects |= count > 1;
    }
    let spellings = match settings.keys_by_value {
        true => shared_key::unify_spellings(files, settings, known),
        false => BTreeMap::new(),
    };
    copies::set_aside(files);
    let mut chooser = SubjectChooser::new(&known.earlier, &known.kept.subjects);
    let unpaired = shared_key::look_up(files, &mut chooser);
    for file in files.iter_mut().filter(|it| !it.shares_subjects) {
        chooser.choose(file);
        copies::hide(file);
    }
    (unpaired, spellings)
}

/// Moves the present rows into `table`, each cell under the preferred name of its predicate.
pub(crate) fn fill(table: &mut RowTable, files: &mut [SourceRows], predicates: &JoinedNames) {
    for SourceRows { source, things, .. } in files {
        for thing in things.iter_mut().filter(|it| !it.is_stale) {
            for cell in std::mem::take(&mut thing.cells) {
                for subject in thing.stored_under() {
                    let column = predicates.root(&cell.predicate);
                    let stated = cell.stated(source, subject);
                    add_parsed(table, StatedCell { column, ..stated });
                }
            }
        }
    }
}

impl MatchedRows {
    pub(crate) fn of(
        mut files: Vec<SourceRows>,
        settings: &MergeSettings,
        known: &mut KnownRows,
        candidates: &mut CandidateCache,
    ) -> Self {
        stale::add(&mut files, settings, known);
        let (unpaired_keys, spellings) = name_rows(&mut files, settings, known);
        let parted_by_case = shared_key::parted_by_case(&files, &known.earlier);
        // Only the subjects are needed from here on, and matching needs the memory.
        known.earlier.0.values_mut().for_each(|it| *it = Vec::new());
        let terms = known.terms(settings);
        let mut table = RowTable::default();
        let planned = PlannedLookUps::of(&files, settings, known, &terms);
        let mut key_notes = key_notes::on_shared_keys(&files, settings);
        key_notes.extend(planned.notes.iter().cloned());
        key_notes.extend(key_notes::on_spellings(&planned.doubly_spelt));
        key_notes.extend(key_notes::on_new_joins(&files, &known.earlier));
        let decided_ids = DecidedIds::of(&files, known, &terms);
        let mixed = MixedCells::of(&files);
        let sizes = files
            .iter()
            .map(|file| Vec::from_iter(file.things.iter().map(|it| it.cells.len())));
        let sizes = Vec::from_iter(sizes);
        // Between keyed files, matching only finds the namesakes that the last run has warned of.
        let is_settled = known.are_stored && files.iter().all(|it| it.is_keyed);
        if settings.accept_above <= 1.0 && !is_settled {
            fill(&mut table, &mut files, &terms.columns.same);
        }
        let mut matches = table.find_matches(&terms, candidates);
        matches.rows.retain(|it| !planned.overrules(it));
        matches.look_ups.retain(|it| !planned.overrules(it));

        let is_accepted = |it: &ProposedAlias| it.score >= settings.accept_above;
        let (mut joins, mut doubtful): (Vec<_>, Vec<_>) =
            matches.rows.into_iter().partition(is_accepted);
        let (mut look_ups, open): (Vec<_>, Vec<_>) =
            matches.look_ups.into_iter().partition(is_accepted);
        if settings.look_ups_by_reference {
            decided_ids.apply(&mut look_ups);
        }
        stale::keep_joins(&mut files, known, &mut joins);
        // The plan asks for these look-ups, so no minimum score applies to them.
        look_ups.extend(planned.pairs);
        copies::follow_originals(&files, known, &mut joins, &mut look_ups);
        let groups = RowGroups::of(&files, &terms.rows.same, &mut joins);
        doubtful.extend(open);
        doubtful.sort_by(|one, other| other.score.total_cmp(&one.score));
        doubtful.retain(|it| !(groups.is_keyed(&it.from) && groups.is_keyed(&it.to)));
        let mut hosts = groups.hosts(&mut look_ups, settings.look_ups_by_reference);
        let mut links = planned.links;
        let references = match settings.look_ups_by_reference {
            true => {
                groups.leave_to_owners(&mut hosts);
                groups.take_references(&mut hosts, &terms.columns.same, &links)
            }
            false => BTreeMap::new(),
        };
        links.retain(|_| settings.look_ups_by_reference);
        let looked_up_keys = references.keys().filter(|it| groups.is_keyed(it));
        let keyed = groups.shared_subjects() + looked_up_keys.count() as u64;
        let is_stored = |it: &str| {
            hosts
                .get(it)
                .is_none_or(|all| all.iter().any(|host| host == it))
        };
        let existed = |it: &str| known.earlier.0.contains_key(it);
        let former = known.former_ids(&existed);
        let (aliases, ids) = groups.aliases(&former, is_stored);
        for thing in files.iter_mut().flat_map(|it| &mut it.things) {
            if thing.stored_under().iter().any(|it| hosts.contains_key(it)) {
                let further = |it| {
                    hosts
                        .get(it)
                        .map_or(std::slice::from_ref(it), Vec::as_slice)
                };
                thing.hosts = thing
                    .stored_under()
                    .iter()
                    .flat_map(further)
                    .cloned()
                    .collect();
            }
        }
        let claim_counts = files.iter().zip(sizes).map(|(file, sizes)| {
            let things = file.things.iter().zip(sizes);
            things
                .map(|(it, size)| (it.stored_under().len() * size) as u64)
                .sum()
        });
        let claim_counts = claim_counts.collect();
        let things = files.iter().flat_map(|it| &it.things);
        let renamed = things.filter(|it| it.subject != it.first_subject);
        let subjects = renamed.map(|it| (it.first_subject.clone(), it.subject.clone()));
        let mut this = Self {
            outcome: MatchOutcome {
                keyed,
                doubtful: doubtful.len() as u64,
                ..MatchOutcome::default()
            },
            keys: matches.keys,
            unpaired_keys: unpaired_keys + planned.ambiguous.len() as u64,
            key_notes,
            widened: BTreeMap::new(),
            parted: Vec::new(),
            references,
            links,
            refused: BTreeSet::new(),
            columns: names(&known.joined, AliasKind::Predicate).collect(),
            suspects: matches.suspects,
            kept: KeptSubjects {
                subjects: subjects.chain(spellings).collect(),
                ids,
            },
            groups: names(known.joined.iter().chain(&aliases), AliasKind::Subject).collect(),
            files,
            claim_counts,
            aliases,
            joins,
            look_ups,
            doubtful,
            doubtful_ids: Vec::new(),
        };
        let refused = names(&known.refused, AliasKind::Subject).flat_map(|[a, b]| [[a, b], [b, a]]);
        let refused = refused.map(|pair| pair.map(|it| this.groups.root(it).to_owned()));
        this.refused = refused.collect();
        this.outcome.joined = this.joined_counts();
        this.widened = mixed.widened(&this.groups);
        this.parted = [this.parted_pairs(known), parted_by_case].concat();
        this.name_doubtful_pairs();
        this
    }

    /// Forgets the pairs that name a row which the database lacks, since it may be erased. `ids`
    /// are the subjects under which the database shows its rows.
    pub fn forget_absent_rows(&mut self, ids: &BTreeSet<String>) {
        let roots = BTreeSet::from_iter(ids.iter().map(|it| self.groups.root(it)));
        let is_present = |subject: &String| roots.contains(self.groups.root(subject));
        self.doubtful_ids.retain(|it| it.iter().all(is_present));
        self.parted.retain(|it| it.iter().all(is_present));
        (self.doubtful).retain(|it| is_present(&it.from) && is_present(&it.to));
        self.outcome.doubtful = self.doubtful.len() as u64;
    }

    /// Forgets why rows were matched. The reasons quote the files, and name other rows.
    pub fn withhold_reasons(&mut self) {
        for pair in self.joins.iter_mut().chain(&mut self.look_ups) {
            "no reason is given while a file has erased data".clone_into(&mut pair.reason);
        }
    }

    /// The number of rows that are stored again in each of several rows that look them up.
    pub fn copied_rows(&self) -> u64 {
        let things = self.files.iter().flat_map(|it| &it.things);
        things.filter(|it| it.hosts.len() > 1).count() as u64
    }

    /// The subjects of the rows that show a thing's cells.
    fn shown_in<'t>(&'t self, thing: &'t SourceThing) -> impl Iterator<Item = &'t String> {
        thing.stored_under().iter().flat_map(|subject| {
            let hosts = self.references.get(subject);
            hosts.map_or(std::slice::from_ref(subject), Vec::as_slice)
        })
    }

    /// The number of things in each merged row, by the root of its group.
    fn row_sizes(&self) -> BTreeMap<&str, usize> {
        let mut sizes = BTreeMap::new();
        for thing in self.files.iter().flat_map(|it| &it.things) {
            for subject in self.shown_in(thing) {
                *sizes.entry(self.groups.root(subject)).or_default() += 1;
            }
        }
        sizes
    }

    /// Finds the rows that the merge's own aliases had joined, and that nobody has told apart.
    fn parted_pairs(&self, known: &KnownRows) -> Vec<[String; 2]> {
        let ended = known.own.keys().filter(|it| {
            let is_refused = known.refused.contains(it) || known.refused.contains(&it.reversed());
            let is_looked_up = [&it.from, &it.to]
                .iter()
                .any(|it| self.references.contains_key(*it));
            !is_refused && !is_looked_up && !self.groups.joins([&it.from, &it.to])
        });
        let mut ended = Vec::from_iter(ended.map(|it| [it.to.clone(), it.from.clone()]));
        let things = self
            .files
            .iter()
            .filter(|_| !ended.is_empty())
            .flat_map(|it| &it.things);
        let present = BTreeSet::from_iter(things.flat_map(SourceThing::stored_under));
        ended.retain(|pair| pair.iter().all(|it| present.contains(it)));
        ended
    }

    /// Names each doubtful pair by the ids of its two merged rows. The row of the earlier file is
    /// preferred, so that it keeps its id if the pair is confirmed.
    fn name_doubtful_pairs(&mut self) {
        let ids = BTreeMap::from_iter(self.aliases.iter().map(|it| (&it.from, &it.to)));
        let mut first_files = BTreeMap::new();
        for (place, file) in self
            .files
            .iter()
            .enumerate()
            .filter(|_| !self.doubtful.is_empty())
        {
            for subject in file.things.iter().flat_map(|it| it.stored_under()) {
                first_files
                    .entry(self.groups.root(subject))
                    .or_insert(place);
            }
        }
        let named = self.doubtful.iter().map(|pair| {
            let mut names = [&pair.to, &pair.from].map(|it| *ids.get(it).unwrap_or(&it));
            names.sort_by_key(|it| {
                first_files
                    .get(self.groups.root(it))
                    .copied()
                    .unwrap_or(usize::MAX)
            });
            let [to, from] = names.map(String::clone);
            [from, to]
        });
        self.doubtful_ids = named.collect();
    }

    /// For each file, the number of its things that share a merged row with another thing.
    fn joined_counts(&self) -> Vec<u64> {
        let sizes = self.row_sizes();
        let is_shared = |subject: &String| sizes.get(self.groups.root(subject)) > Some(&1);
        let count = |file: &SourceRows| {
            let things = file.things.iter().filter(|_| !file.is_keyed);
            things.filter(|it| self.shown_in(it).any(is_shared)).count() as u64
        };
        self.files.iter().map(count).collect()
    }
}

impl KnownRows {
    fn terms(&self, settings: &MergeSettings) -> MatchTerms {
        let known = |kind| {
            KnownNames::new(
                names(&self.joined, kind).collect(),
                names(&self.refused, kind),
            )
        };
        let former = self.joined.iter().chain(self.own.keys());
        MatchTerms {
            score_min: settings.accept_above.min(SCORE_DOUBTFUL),
            within_sources: settings.within_sources,
            looks_up: settings.look_ups,
            prior_odds: None,
            excuses_differences: settings.is_before_0_4(),
            rows: known(AliasKind::Subject),
            columns: known(AliasKind::Predicate),
            former_rows: names(former, AliasKind::Subject).collect(),
        }
    }

    fn former_ids<'a>(&'a self, existed: &'a dyn Fn(&str) -> bool) -> FormerIds<'a> {
        let kept = self
            .kept
            .ids
            .iter()
            .filter(|(subject, _)| !existed(subject));
        let kept = kept.map(|(subject, id)| (subject.as_str(), id.as_str()));
        let own = self.own.keys().map(|it| (it.from.as_str(), it.to.as_str()));
        FormerIds {
            of_joined: kept.chain(own).collect(),
            existed,
        }
    }
}
