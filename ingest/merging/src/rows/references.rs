//! Looks up rows by the columns that the plan names under `looked_up_by`.
//!
//! Those columns alone decide between the two files, since their rows describe different kinds of
//! things, and any other likeness is chance.

use super::KnownRows;
use super::key_reading::{DayReading, day_readings, with_plain_day};
use super::shared_key::KeyCase;
use super::source::{SourceRows, SourceThing};
use crate::aliases::{AliasKind, names};
use crate::plan::MergeSettings;
use dates::DateOrder;
use intake::is_id;
use matching::{MatchTerms, ProposedAlias, StatedValue};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The look-ups that the plan asks for.
#[derive(Default)]
pub(super) struct PlannedLookUps {
    pub(super) links: Vec<FileLink>,
    /// The rows that the links pair, by the files' cells and the decisions on them.
    pub(super) pairs: Vec<ProposedAlias>,
    /// The ids that name several rows of a file, and so none of them.
    pub(super) ambiguous: BTreeSet<String>,
    /// The ids that name a row only by their value, beside another spelling of that value.
    pub(super) doubly_spelt: BTreeSet<String>,
    /// Why further ids name no row.
    pub(super) notes: Vec<String>,
    /// The part that each row has in the look-ups, by its subject, if it has any.
    roles: BTreeMap<String, FileRole>,
}

/// How the rows of one file name those of another. Files are given by their indexes in the plan.
#[derive(Debug)]
pub(super) struct FileLink {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) predicates: Vec<String>,
    /// Whether any row has several ids, as one may that has periods.
    pub(super) changes: bool,
    /// The order of day and month in the referring ids.
    order: Option<DateOrder>,
    /// The values that the referring file spells in several ways, which makes them different keys.
    doubly_spelt: BTreeSet<String>,
    rows: Arc<RowsById>,
}

/// The values that curators have decided, under the preferred names of their rows and columns.
struct DecidedValues<'k> {
    terms: &'k MatchTerms,
    values: BTreeMap<[&'k str; 2], &'k str>,
}

/// The decisions on ids by which the plan looks nothing up, since few rows once repeated them.
pub(super) struct DecidedIds<'k> {
    decided: DecidedValues<'k>,
    /// For each predicate that is a file's key, the subjects by their ids.
    rows: BTreeMap<String, BTreeMap<String, String>>,
}

/// What a file has to do with the look-ups.
#[derive(Clone, Default)]
struct FileRole {
    /// The number of the first file that is looked up by the same predicates, if this one is.
    kind: Option<usize>,
    /// Whether its rows refer to those of another file.
    refers: bool,
    /// Whether that is by a key that the user has named, so that rows are joined by nothing else.
    is_by_key: bool,
}

/// The rows of a file that is looked up, by their ids. An id that several rows have names none.
#[derive(Debug)]
struct RowsById {
    is_keyed: bool,
    case: KeyCase,
    as_written: BTreeMap<Vec<String>, Option<String>>,
    by_value: BTreeMap<String, Option<String>>,
}

/// The ids that one file has in the columns of a look-up, each with the subject of its row.
struct FileIds<'f> {
    file: &'f SourceRows,
    /// The file's index in the plan.
    place: usize,
    ids: Vec<(Vec<String>, &'f str)>,
    order: Option<DateOrder>,
}

impl PlannedLookUps {
    pub(super) fn of(
        files: &[SourceRows],
        settings: &MergeSettings,
        known: &KnownRows,
        terms: &MatchTerms,
    ) -> Self {
        let refused = BTreeSet::from_iter(names(&known.refused, AliasKind::Subject));
        let decided = DecidedValues::of(known, terms);
        let mut this = Self::default();
        let mut roles = vec![FileRole::default(); files.len()];
        let targets = files.iter().enumerate();
        for (to, target) in targets.filter(|(_, it)| !it.looked_up_by.is_empty()) {
            let predicates = &target.looked_up_by;
            let mut sides = vec![FileIds::of_looked_up(target, to)];
            let kind = files.iter().position(|it| it.looked_up_by == *predicates);
            for (place, (file, role)) in files.iter().zip(&mut roles).enumerate() {
                if file.looked_up_by == *predicates {
                    role.kind = kind;
                    role.is_by_key |= target.is_keyed;
                } else if refers(file, target, settings) {
                    role.refers = true;
                    role.is_by_key |= target.is_keyed;
                    sides.push(FileIds {
                        file,
                        place,
                        ids: ids(file.things.iter(), predicates, Some(&decided)).collect(),
                        order: None,
                    });
                } else if target.is_keyed && file.is_keyed {
                    // Its rows are those of the target, also where that lacks their key.
                    role.kind = role.kind.or(kind);
                }
            }
            this.notes.extend(spell_out_days(&mut sides));
            let rows = Arc::new(RowsById::of(sides.remove(0), settings));
            for side in sides {
                let link = FileLink {
                    from: side.place,
                    to,
                    predicates: predicates.clone(),
                    changes: (side.file.things.iter()).any(|it| has_several_ids(it, predicates)),
                    order: side.order,
                    doubly_spelt: side.doubly_spelt(&rows, predicates, &decided),
                    rows: Arc::clone(&rows),
                };
                this.look_up(&side.ids, &link);
                this.links.push(link);
            }
        }
        this.pairs.retain(|ProposedAlias { from, to, .. }| {
            !refused.contains(&[from.as_str(), to]) && !refused.contains(&[to.as_str(), from])
        });
        let taking_part = files
            .iter()
            .zip(roles)
            .filter(|(_, it)| it.refers || it.kind.is_some());
        for (file, role) in taking_part {
            let subjects = file.things.iter().flat_map(|it| it.stored_under());
            this.roles
                .extend(subjects.map(|it| (it.clone(), role.clone())));
        }
        this
    }

    /// Pairs the rows of one file, given by their `ids`, with the rows that they refer to.
    fn look_up(&mut self, ids: &[(Vec<String>, &str)], link: &FileLink) {
        for (id, to) in ids {
            match link.entry(id) {
                Some(Some(from)) => self.pairs.push(ProposedAlias {
                    from: from.clone(),
                    to: (*to).to_owned(),
                    score: 1.0,
                    reason: format!("same: {}", link.predicates.join(", ")),
                }),
                Some(None) => self.ambiguous.extend([id.join("/")]),
                None if link.rows.by_value.contains_key(&link.rows.value_of(id)) => {
                    self.doubly_spelt.insert(id.join("/"));
                }
                None => {}
            }
        }
    }

    /// Whether the plan shows that the rows of a pair are different kinds of things, or joins their
    /// files by a key.
    pub(super) fn overrules(&self, pair: &ProposedAlias) -> bool {
        let roles = self.roles.get(&pair.from).zip(self.roles.get(&pair.to));
        roles.is_some_and(|(one, other)| one.is_by_key && other.is_by_key || one.kind != other.kind)
    }
}

impl FileLink {
    /// The subject of the one row that an id names, given as the referring file writes it.
    pub(super) fn row_of(&self, id: &[String]) -> Option<&str> {
        let plain = |part: &String| with_plain_day(part, self.order).unwrap_or(part.clone());
        self.entry(&Vec::from_iter(id.iter().map(plain)))?
            .as_deref()
    }

    /// The entry for an id whose days are spelled out.
    fn entry(&self, id: &[String]) -> Option<&Option<String>> {
        self.rows.as_written.get(id).or_else(|| {
            let value = self.rows.value_of(id);
            let row = self.rows.by_value.get(&value);
            row.filter(|_| !self.doubly_spelt.contains(&value))
        })
    }
}

impl<'k> DecidedValues<'k> {
    fn of(known: &'k KnownRows, terms: &'k MatchTerms) -> Self {
        let mut values = BTreeMap::new();
        for (subject, cells) in &known.decided {
            let row = terms.rows.same.root(subject);
            for (predicate, value) in cells {
                values.insert([row, terms.columns.same.root(predicate)], value.as_str());
            }
        }
        Self { terms, values }
    }

    fn get(&self, subject: &str, predicate: &str) -> Option<String> {
        let MatchTerms { rows, columns, .. } = self.terms;
        let cell = [rows.same.root(subject), columns.same.root(predicate)];
        self.values.get(&cell).map(|it| (*it).to_owned())
    }
}

impl<'f> FileIds<'f> {
    fn of_looked_up(file: &'f SourceRows, place: usize) -> Self {
        let copies = BTreeSet::from_iter(file.copies.values().flatten());
        let things = file.things.iter().enumerate();
        let things = things.filter(|(at, it)| !copies.contains(at) && !file.lacks_key(it));
        let things = things.map(|(_, it)| it);
        let ids_of = |is_stale| {
            let things = things.clone().filter(move |it| it.is_stale == is_stale);
            Vec::from_iter(ids(things, &file.looked_up_by, None))
        };
        let [present, mut stale] = [false, true].map(ids_of);
        // The id of a stale row may have passed to another row.
        let taken =
            BTreeSet::from_iter(present.iter().filter(|_| !stale.is_empty()).map(|it| &it.0));
        stale.retain(|(id, _)| !taken.contains(id));
        Self {
            file,
            place,
            ids: present.into_iter().chain(stale).collect(),
            order: None,
        }
    }

    /// The values of a shared key that the file itself spells in several ways.
    fn doubly_spelt(
        &self,
        rows: &RowsById,
        predicates: &[String],
        decided: &DecidedValues<'_>,
    ) -> BTreeSet<String> {
        let is_decided = |row| predicates.iter().any(|it| decided.get(row, it).is_some());
        let mut spellings = BTreeMap::<_, BTreeSet<_>>::new();
        let ids = self.ids.iter().filter(|_| rows.is_keyed);
        for (id, _) in ids.filter(|(_, row)| !is_decided(row)) {
            spellings.entry(rows.value_of(id)).or_default().insert(id);
        }
        spellings.retain(|_, all| all.len() > 1);
        spellings.into_keys().collect()
    }

    fn parts(&self) -> impl Iterator<Item = &str> {
        self.ids.iter().flat_map(|(id, _)| id).map(String::as_str)
    }
}

impl RowsById {
    fn of(FileIds { file, ids, .. }: FileIds<'_>, settings: &MergeSettings) -> Self {
        let written = Vec::from_iter(ids.iter().map(|(id, _)| id.join("/")));
        let mut this = Self {
            is_keyed: file.is_keyed,
            case: KeyCase::of(written.iter().map(String::as_str), settings),
            as_written: BTreeMap::new(),
            by_value: BTreeMap::new(),
        };
        for (id, subject) in ids {
            let by_value = this.by_value.entry(this.value_of(&id));
            by_value
                .and_modify(|it| *it = None)
                .or_insert(Some(subject.to_owned()));
            this.as_written
                .entry(id)
                .and_modify(|it| *it = None)
                .or_insert(Some(subject.to_owned()));
        }
        this
    }

    fn value_of(&self, id: &[String]) -> String {
        Vec::from_iter(id.iter().map(|it| self.case.value_of(it))).join("\0")
    }
}

/// Writes the days in the ids with their years first, where their files decide what they mean.
/// Returns the notes on the other files.
fn spell_out_days(sides: &mut [FileIds<'_>]) -> Vec<String> {
    let readings = day_readings(sides.iter().map(|it| (it.file, it.parts())));
    let mut notes = Vec::new();
    for (side, DayReading { order, note }) in sides.iter_mut().zip(readings) {
        notes.extend(note);
        side.order = order;
        for part in side.ids.iter_mut().flat_map(|(id, _)| id) {
            if let Some(plain) = with_plain_day(part, order) {
                *part = plain;
            }
        }
    }
    notes
}

impl<'k> DecidedIds<'k> {
    /// Indexes the files whose key is one id, if anything is decided.
    pub(super) fn of(files: &[SourceRows], known: &'k KnownRows, terms: &'k MatchTerms) -> Self {
        let mut rows = BTreeMap::<_, BTreeMap<_, _>>::new();
        for file in files.iter().filter(|_| !known.decided.is_empty()) {
            if let [Some(predicate)] = file.key_parts.as_slice()
                && is_id(predicate)
            {
                let ids = ids(file.things.iter(), std::slice::from_ref(predicate), None);
                let own = ids.map(|(id, subject)| (id.concat(), subject.to_owned()));
                rows.entry(predicate.clone()).or_default().extend(own);
            }
        }
        let decided = DecidedValues::of(known, terms);
        Self { decided, rows }
    }

    /// Points the look-ups that matching has found at the rows that decided ids name.
    pub(super) fn apply(&self, pairs: &mut Vec<ProposedAlias>) {
        for (predicate, rows) in &self.rows {
            let subjects = BTreeSet::from_iter(rows.values());
            pairs.retain_mut(|ProposedAlias { from, to, .. }| {
                let id = self.decided.get(to, predicate);
                let Some(id) = id.filter(|_| subjects.contains(from)) else {
                    return true;
                };
                rows.get(&id).inspect(|it| from.clone_from(it)).is_some()
            });
        }
    }
}

/// Whether a file has the ids by which `target` is looked up, and they do not name its own rows.
fn refers(file: &SourceRows, target: &SourceRows, settings: &MergeSettings) -> bool {
    let predicates = &target.looked_up_by;
    let may_be_keyed = settings.look_ups_by_reference && !target.shares_subjects;
    let is_key = file.key_predicates == BTreeSet::from_iter(predicates.iter().cloned());
    let are_own = is_key && file.key_counts().values().all(|it| *it == 1);
    let has_id = ids(file.things.iter(), predicates, None).next().is_some();
    has_id && (may_be_keyed || !file.shares_subjects) && !are_own
}

fn has_several_ids(thing: &SourceThing, predicates: &[String]) -> bool {
    predicates.iter().any(|predicate| {
        let mut cells = thing.cells.iter().filter(|it| *it.predicate == **predicate);
        (cells.next()).is_some_and(|first| cells.any(|it| it.value != first.value))
    })
}

/// The values of `predicates` in each thing that has them all, with the thing's subject. A
/// curator's decision goes before the file.
fn ids<'f>(
    things: impl Iterator<Item = &'f SourceThing>,
    predicates: &[String],
    decided: Option<&DecidedValues<'_>>,
) -> impl Iterator<Item = (Vec<String>, &'f str)> {
    things.filter_map(move |SourceThing { cells, subject, .. }| {
        let value = |predicate: &String| {
            if let Some(decided) = decided.and_then(|it| it.get(subject, predicate)) {
                return Some(decided);
            }
            let cell = cells.iter().find(|it| *it.predicate == **predicate)?;
            Some(match cell.value.stated() {
                StatedValue::Text(text) => text.to_owned(),
                StatedValue::Number(number) => number.to_string(),
            })
        };
        Some((
            predicates.iter().map(value).collect::<Option<_>>()?,
            subject.as_str(),
        ))
    })
}
