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
use matching::{ProposedAlias, StatedValue};
use std::collections::{BTreeMap, BTreeSet};

/// The look-ups that the plan asks for.
#[derive(Default)]
pub(super) struct PlannedLookUps {
    pub(super) pairs: Vec<ProposedAlias>,
    /// The ids that name several rows of a file, and so none of them.
    pub(super) ambiguous: BTreeSet<String>,
    /// The ids that name a row only by their value, beside another spelling of that value.
    pub(super) doubly_spelt: BTreeSet<String>,
    /// Why further ids name no row.
    pub(super) notes: Vec<String>,
    /// The part that each row has in the look-ups, by its subject, if it has any.
    roles: BTreeMap<String, FileRole>,
    /// Whether the user has named the key, so that rows are joined by nothing else.
    is_by_key: bool,
}

/// What a file has to do with the look-ups.
#[derive(Clone, Default)]
struct FileRole {
    /// The number of the first file that is looked up by the same predicates, if this one is.
    kind: Option<usize>,
    /// Whether its rows refer to those of another file.
    refers: bool,
}

/// The rows of a file that is looked up, by their ids. An id that several rows have names none.
struct RowsById<'f> {
    is_keyed: bool,
    case: KeyCase,
    as_written: BTreeMap<Vec<String>, Option<&'f str>>,
    by_value: BTreeMap<String, Option<&'f str>>,
}

/// The ids that one file has in the columns of a look-up, each with the subject of its row.
struct FileIds<'f> {
    file: &'f SourceRows,
    ids: Vec<(Vec<String>, &'f str)>,
}

impl PlannedLookUps {
    pub(super) fn of(files: &[SourceRows], settings: &MergeSettings, known: &KnownRows) -> Self {
        let refused = BTreeSet::from_iter(names(&known.refused, AliasKind::Subject));
        let mut this = Self::default();
        let mut roles = vec![FileRole::default(); files.len()];
        for target in files.iter().filter(|it| !it.looked_up_by.is_empty()) {
            let predicates = &target.looked_up_by;
            let mut sides = vec![FileIds::of_looked_up(target)];
            let kind = files.iter().position(|it| it.looked_up_by == *predicates);
            this.is_by_key |= target.is_keyed;
            for (file, role) in files.iter().zip(&mut roles) {
                if file.looked_up_by == *predicates {
                    role.kind = kind;
                } else if refers(file, predicates) {
                    role.refers = true;
                    let ids = ids(file.things.iter(), predicates, known).collect();
                    sides.push(FileIds { file, ids });
                }
            }
            this.notes.extend(spell_out_days(&mut sides));
            let rows = RowsById::of(sides.remove(0), settings);
            for side in sides {
                this.look_up(&side.ids, &rows, predicates, known);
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
    fn look_up(
        &mut self,
        ids: &[(Vec<String>, &str)],
        rows: &RowsById<'_>,
        predicates: &[String],
        known: &KnownRows,
    ) {
        let is_decided = |subject: &str| {
            let decided = known.decided.get(subject);
            decided.is_some_and(|all| predicates.iter().any(|it| all.contains_key(it)))
        };
        let mut spellings = BTreeMap::<_, BTreeSet<_>>::new();
        for (id, _) in ids
            .iter()
            .filter(|(_, it)| rows.is_keyed && !is_decided(it))
        {
            spellings.entry(rows.value_of(id)).or_default().insert(id);
        }
        for (id, to) in ids {
            let value = rows.value_of(id);
            // Spellings of a shared key that one file uses side by side are different keys.
            let is_one_key = spellings.get(&value).is_none_or(|it| it.len() == 1);
            let by_value = || rows.by_value.get(&value).filter(|_| is_one_key);
            match rows.as_written.get(id).or_else(by_value) {
                Some(Some(from)) => self.pairs.push(ProposedAlias {
                    from: (*from).to_owned(),
                    to: (*to).to_owned(),
                    score: 1.0,
                    reason: format!("same: {}", predicates.join(", ")),
                }),
                Some(None) => self.ambiguous.extend([id.join("/")]),
                None if rows.by_value.contains_key(&value) => {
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
        roles.is_some_and(|(one, other)| self.is_by_key || one.kind != other.kind)
    }
}

impl<'f> FileIds<'f> {
    fn of_looked_up(file: &'f SourceRows) -> Self {
        let copies = BTreeSet::from_iter(file.copies.values().flatten());
        let things = file.things.iter().enumerate();
        let things = things.filter(|(at, it)| !copies.contains(at) && !file.lacks_key(it));
        let things = things.map(|(_, it)| it);
        let ids = ids(things, &file.looked_up_by, &KnownRows::default()).collect();
        Self { file, ids }
    }

    fn parts(&self) -> impl Iterator<Item = &str> {
        self.ids.iter().flat_map(|(id, _)| id).map(String::as_str)
    }
}

impl<'f> RowsById<'f> {
    fn of(FileIds { file, ids }: FileIds<'f>, settings: &MergeSettings) -> Self {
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
                .or_insert(Some(subject));
            this.as_written
                .entry(id)
                .and_modify(|it| *it = None)
                .or_insert(Some(subject));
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
        for part in side.ids.iter_mut().flat_map(|(id, _)| id) {
            if let Some(plain) = with_plain_day(part, order) {
                *part = plain;
            }
        }
    }
    notes
}

/// Whether a file has ids under `predicates`, and they do not name its own rows.
fn refers(file: &SourceRows, predicates: &[String]) -> bool {
    let is_key = file.key_predicates == BTreeSet::from_iter(predicates.iter().cloned());
    let are_own = is_key && file.key_counts().values().all(|it| *it == 1);
    let has_id = ids(file.things.iter(), predicates, &KnownRows::default())
        .next()
        .is_some();
    has_id && !file.shares_subjects && !are_own
}

/// The values of `predicates` in each thing that has them all, with the thing's subject. A
/// curator's decision goes before the file.
fn ids<'f>(
    things: impl Iterator<Item = &'f SourceThing>,
    predicates: &[String],
    known: &KnownRows,
) -> impl Iterator<Item = (Vec<String>, &'f str)> {
    things.filter_map(move |SourceThing { cells, subject, .. }| {
        let decided = known.decided.get(subject);
        let value = |predicate: &String| {
            if let Some(decided) = decided.and_then(|it| it.get(predicate)) {
                return Some(decided.clone());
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
