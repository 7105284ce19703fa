//! Gives each row the subject that it had in the earlier edition of its file.
//!
//! A subject is made from the row's key when the row first appears. Later the key may change, or
//! pass to another row, and rows that repeat a key may change their order. Aliases, refusals and
//! decisions name subjects, so a row is recognised by its cells then.

use super::rare_cells::{RareCells, equal_cells, is_row_number};
use super::source::{KeyNumbers, SourceRows, SourceThing, without_number};
use crate::profile::cells::{HeldCell, HeldValue, add_parsed};
use matching::{CandidateCache, MatchTerms, RowTable};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Minimum score at which a row is taken for one of the earlier edition that had another key.
const SAME_ROW_SCORE: f64 = 0.9;
/// The odds that a row with a new key was in the earlier edition, before it is compared.
const NEW_KEY_ODDS: f32 = 0.25;
/// Maximum unchanged rows that are matched along with the others, to show which values are common.
const CONTEXT_ROWS_MAX: usize = 2_000;
/// Maximum texts of a row that are looked up in the earlier edition.
const TEXTS_COMPARED_MAX: usize = 16;
/// A file counts as numbered anew once this many of its rows have the numbers of other rows.
const MOVED_ROWS_MIN: usize = 2;
/// The names of the two editions, as sources and as the first bytes of subjects.
const EARLIER: &str = "0";
const PRESENT: &str = "1";

/// The cells that the database has under the merge's prefix, by subject.
#[derive(Debug, Default)]
pub(crate) struct EarlierRows(pub(crate) BTreeMap<String, Vec<HeldCell>>);

/// Chooses subjects for rows, and gives none of them twice.
pub(super) struct SubjectChooser<'a> {
    earlier: &'a EarlierRows,
    /// The subjects that the last run chose in place of the first ones.
    kept: &'a BTreeMap<String, String>,
    taken: BTreeSet<String>,
    numbers: KeyNumbers,
}

impl EarlierRows {
    pub(crate) fn subjects(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    fn starting_with<'e>(
        &'e self,
        start: &'e str,
    ) -> impl Iterator<Item = (&'e String, &'e Vec<HeldCell>)> {
        let from = self.0.range(start.to_owned()..);
        from.take_while(move |(subject, _)| subject.starts_with(start))
    }

    /// The rows whose subject is `key`, with or without a number.
    fn of_key(&self, key: &str) -> Vec<(&String, &Vec<HeldCell>)> {
        let numbered = self.0.range(format!("{key}~0")..format!("{key}~:"));
        let numbered = numbered.filter(|(subject, _)| without_number(subject) == key);
        Vec::from_iter(self.0.get_key_value(key).into_iter().chain(numbered))
    }
}

impl<'a> SubjectChooser<'a> {
    pub(super) fn new(earlier: &'a EarlierRows, kept: &'a BTreeMap<String, String>) -> Self {
        Self {
            earlier,
            kept,
            taken: BTreeSet::new(),
            numbers: KeyNumbers::default(),
        }
    }

    /// The subjects of the last run, from the database and from the corrections.
    pub(super) fn former_subjects(&self) -> impl Iterator<Item = &str> {
        let kept = self.kept.values().map(String::as_str);
        self.earlier.subjects().chain(kept)
    }

    /// Whether the earlier rows of a key differed in any of these predicates.
    pub(super) fn differed_in(&self, key: &str, predicates: &BTreeSet<&str>) -> bool {
        let rows = self.earlier.of_key(key).into_iter().map(|(_, cells)| {
            BTreeSet::from_iter(
                cells
                    .iter()
                    .filter(|it| predicates.contains(&*it.predicate)),
            )
        });
        BTreeSet::from_iter(rows).len() > 1
    }

    pub(super) fn reserve<'s>(&mut self, subjects: impl Iterator<Item = &'s String>) {
        self.taken.extend(subjects.cloned());
    }

    /// Chooses the subjects of a file that shares no key with others.
    pub(super) fn choose(&mut self, file: &mut SourceRows) {
        let keys = BTreeSet::from_iter(file.things.iter().map(|it| it.key.clone()));
        let mut numbers = KeyNumbers::default();
        let mut repeated = BTreeSet::new();
        let mut seen = BTreeSet::new();
        for thing in file
            .things
            .iter_mut()
            .filter(|it| !seen.insert(it.key.clone()))
        {
            thing.first_subject = numbers.next(&thing.key, |it| !keys.contains(it));
            repeated.insert(thing.key.clone());
        }
        let key = &file.key_predicates;
        let is_alone = |it: &SourceThing| {
            !repeated.contains(&it.key) && self.earlier.of_key(&it.key).len() < 2
        };
        let (mut open, mut repeating): (Vec<_>, Vec<_>) =
            file.things.iter_mut().partition(|it| is_alone(it));
        let mut settled = self.settle(&mut open, |before, cells| {
            let own = cells.iter().filter(|it| !is_row_number(it, key));
            equal_cells(cells, before, key) == own.count()
        });
        let unmoved = settled.len();
        if file.has_row_numbers {
            settled.extend(self.pair_equal(&mut open, &file.prefix));
        }
        let has_shifted = settled.len() > unmoved;
        let is_renumbered =
            self.recognise_moved(&mut open, &mut settled, &file.prefix, key) || has_shifted;
        if !is_renumbered {
            let is_similar = |before: &_, cells: &_| has_most_texts(before, cells, key);
            settled.extend(self.settle(&mut open, is_similar));
        }
        self.recognise_within_keys(&mut repeating, key);
        self.recognise_moved(&mut repeating, &mut settled, &file.prefix, key);
        open.extend(repeating);
        self.match_editions(&mut open, &settled, &file.prefix, key);
        if is_renumbered {
            return self.give_new_subjects(open);
        }
        self.pair_by_figures(&mut open);
        self.give_wishes(open);
    }

    /// Gives things the subjects of their keys if `is_same` holds for the earlier and the present
    /// cells. Removes these things from `open`, and returns them.
    fn settle<'t>(
        &mut self,
        open: &mut Vec<&'t mut SourceThing>,
        is_same: impl Fn(&[HeldCell], &[HeldCell]) -> bool,
    ) -> Vec<&'t SourceThing> {
        let settled = open.extract_if(.., |thing| {
            let wish = self.wish(thing).to_owned();
            let before = self.earlier.0.get(&wish);
            before.is_some_and(|it| is_same(it, &thing.cells)) && self.give(thing, &wish)
        });
        settled.map(|it| &*it).collect()
    }

    /// Pairs things with the free earlier rows that had the same cells, under whichever number.
    /// Removes these things from `open`, and returns them.
    fn pair_equal<'t>(
        &mut self,
        open: &mut Vec<&'t mut SourceThing>,
        prefix: &str,
    ) -> Vec<&'t SourceThing> {
        let earlier = self.earlier;
        let mut subjects = BTreeMap::<_, Vec<_>>::new();
        for (subject, cells) in earlier
            .starting_with(prefix)
            .filter(|(it, _)| !self.taken.contains(*it))
        {
            subjects
                .entry(BTreeSet::from_iter(cells))
                .or_default()
                .push(subject.as_str());
        }
        // Equal rows keep their order. The first is popped first.
        subjects
            .values_mut()
            .for_each(|all| all.sort_by_key(|it| Reverse((it.len(), *it))));
        let pairs = open.iter().enumerate().filter_map(|(index, thing)| {
            Some((
                index,
                subjects
                    .get_mut(&BTreeSet::from_iter(&thing.cells))?
                    .pop()?,
            ))
        });
        let pairs = Vec::from_iter(pairs);
        self.give_all(open, pairs.into_iter())
    }

    /// Recognises things by their rare cells, and moves them from `open` to `settled`. Returns
    /// whether the file has numbered its rows anew, so that its keys say nothing.
    fn recognise_moved<'t>(
        &mut self,
        open: &mut Vec<&'t mut SourceThing>,
        settled: &mut Vec<&'t SourceThing>,
        prefix: &str,
        key: &BTreeSet<String>,
    ) -> bool {
        let earlier = self.earlier;
        if open.is_empty() {
            return false;
        }
        let rare = RareCells::of(earlier.starting_with(prefix), key);
        let mut found = Vec::new();
        let mut moved = 0;
        for (index, thing) in open.iter().enumerate() {
            let wish = self.wish(thing);
            let before = earlier.0.get(wish);
            let own = before.map_or(0, |it| equal_cells(&thing.cells, it, key));
            let likeness = rare.likeliest(&thing.cells);
            let likeness = likeness.filter(|it| it.subject == wish || it.equal_cells > own);
            if let Some(likeness) = likeness.filter(|it| !self.taken.contains(it.subject)) {
                let has_number = thing.cells.iter().any(|it| is_row_number(it, key));
                moved += usize::from(has_number && before.is_some() && likeness.subject != wish);
                found.push((Reverse(likeness), index));
            }
        }
        found.sort_unstable();
        let pairs = found.into_iter().map(|(it, index)| (index, it.0.subject));
        settled.extend(self.give_all(open, pairs));
        moved >= MOVED_ROWS_MIN
    }

    /// Chooses the subjects of things whose keys cannot change, but repeat.
    pub(super) fn choose_within_keys(
        &mut self,
        things: &mut [&mut SourceThing],
        key: &BTreeSet<String>,
    ) {
        let mut open = Vec::from_iter(things.iter_mut().map(|it| &mut **it));
        self.recognise_within_keys(&mut open, key);
        self.pair_by_figures(&mut open);
        self.give_wishes(open);
    }

    /// The subject that a thing gets unless its cells show that it had another.
    fn wish<'t>(&self, thing: &'t SourceThing) -> &'t str
    where
        'a: 't,
    {
        let kept = self.kept.get(&thing.first_subject);
        kept.unwrap_or(&thing.first_subject)
    }

    /// Gives a thing a subject, unless that is taken.
    fn give(&mut self, thing: &mut SourceThing, subject: &str) -> bool {
        let is_free = self.taken.insert(subject.to_owned());
        if is_free {
            subject.clone_into(&mut thing.subject);
        }
        is_free
    }

    /// Pairs things with the earlier rows of their key that had the same cells, in their order.
    /// Removes these things from `open`.
    fn pair_unchanged(&mut self, open: &mut Vec<&mut SourceThing>) {
        let earlier = self.earlier;
        // An earlier row also has the cells that it looked up.
        let predicates = open.iter().flat_map(|it| &it.cells).map(|it| &it.predicate);
        let predicates = BTreeSet::from_iter(predicates);
        let mut subjects = BTreeMap::<_, VecDeque<_>>::new();
        for key in BTreeSet::from_iter(open.iter().map(|it| &it.key)) {
            let mut rows = earlier.of_key(key);
            rows.sort_by_key(|(subject, _)| subject.len());
            for (subject, cells) in rows {
                let own = cells.iter().filter(|it| predicates.contains(&it.predicate));
                let row = (key, BTreeSet::from_iter(own));
                subjects.entry(row).or_default().push_back(subject.as_str());
            }
        }
        let pairs = open.iter().enumerate().filter_map(|(index, thing)| {
            let row = (&thing.key, BTreeSet::from_iter(&thing.cells));
            Some((index, subjects.get_mut(&row)?.pop_front()?))
        });
        let pairs = Vec::from_iter(pairs);
        self.give_all(open, pairs.into_iter());
    }

    /// Recognises things among the earlier rows of their key, by the cells that only one of those
    /// rows has. Removes these things from `open`.
    fn recognise_within_keys(&mut self, open: &mut Vec<&mut SourceThing>, key: &BTreeSet<String>) {
        self.pair_unchanged(open);
        let earlier = self.earlier;
        let mut owners = BTreeMap::new();
        let mut votes = Vec::new();
        for (index, thing) in open.iter().enumerate() {
            let owners = owners.entry(thing.key.clone()).or_insert_with(|| {
                let rows = earlier.of_key(&thing.key);
                let mut owners = BTreeMap::<_, BTreeSet<_>>::new();
                for (subject, cells) in rows.iter().filter(|_| rows.len() > 1) {
                    for cell in *cells {
                        owners.entry(cell).or_default().insert(*subject);
                    }
                }
                owners.retain(|_, subjects| subjects.len() == 1);
                owners
            });
            let mut counts = BTreeMap::<_, usize>::new();
            for subject in thing.cells.iter().filter_map(|it| owners.get(it)).flatten() {
                *counts.entry(*subject).or_default() += 1;
            }
            for (subject, count) in counts {
                let before = earlier.0.get(subject).map_or(&[][..], Vec::as_slice);
                let cells = thing
                    .cells
                    .iter()
                    .filter(|it| !key.contains(&*it.predicate));
                let equal = cells.clone().filter(|it| before.contains(it)).count();
                let rank = Reverse([equal, count]);
                votes.extend((2 * equal >= cells.count()).then_some((rank, index, subject)));
            }
        }
        votes.sort_unstable();
        let pairs = votes.into_iter().map(|(_, index, it)| (index, it.as_str()));
        self.give_all(open, pairs);
    }

    /// Matches things with the earlier rows that no thing has taken. Removes the matched things
    /// from `open`.
    fn match_editions(
        &mut self,
        open: &mut Vec<&mut SourceThing>,
        settled: &[&SourceThing],
        prefix: &str,
        key: &BTreeSet<String>,
    ) {
        let left = self.earlier.starting_with(prefix);
        let left = Vec::from_iter(left.filter(|(subject, _)| !self.taken.contains(*subject)));
        if open.is_empty() || left.is_empty() {
            return;
        }
        let mut table = RowTable::default();
        let mut add = |edition: &str, name: &str, cells: &[HeldCell]| {
            let subject = format!("{edition}/{name}");
            for cell in cells.iter().filter(|it| !is_row_number(it, key)) {
                add_parsed(&mut table, cell.stated(edition, &subject));
            }
        };
        for (index, thing) in open.iter().enumerate() {
            add(PRESENT, &index.to_string(), &thing.cells);
        }
        for (index, (_, cells)) in left.iter().enumerate() {
            add(EARLIER, &index.to_string(), cells);
        }
        let context = settled.iter().step_by(settled.len() / CONTEXT_ROWS_MAX + 1);
        for (index, thing) in context.enumerate() {
            let before = self.earlier.0.get(&thing.subject);
            add(PRESENT, &format!("+{index}+"), &thing.cells);
            add(
                EARLIER,
                &format!("+{index}+"),
                before.unwrap_or(&thing.cells),
            );
        }
        let terms = MatchTerms {
            score_min: SAME_ROW_SCORE,
            prior_odds: Some(NEW_KEY_ODDS),
            ..MatchTerms::default()
        };
        let matches = table.find_matches(&terms, &mut CandidateCache::default());
        let pairs = matches.rows.iter().filter_map(|pair| {
            let mut names = [&pair.from, &pair.to];
            names.sort_unstable();
            let [before, now] = names.map(|it| it.split_once('/')?.1.parse::<usize>().ok());
            Some((now?, left.get(before?)?.0.as_str()))
        });
        self.give_all(open, pairs);
    }

    /// Pairs things with the earlier rows of their key, if there are as many of each and none was
    /// recognised. All their cells may have changed, but the smaller figure is likely to remain the
    /// smaller. Removes these things from `open`.
    fn pair_by_figures(&mut self, open: &mut Vec<&mut SourceThing>) {
        let earlier = self.earlier;
        let figures = |cells: &[HeldCell]| {
            let is_figure = |it: &&HeldCell| matches!(it.value, HeldValue::Number(_));
            BTreeSet::from_iter(cells.iter().filter(is_figure).cloned())
        };
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for (index, thing) in open.iter().enumerate() {
            by_key
                .entry(&thing.key)
                .or_default()
                .push((index, &thing.cells));
        }
        let mut pairs = Vec::new();
        for (key, mut things) in by_key {
            let mut rows = earlier.of_key(key);
            if rows.len() == things.len() && rows.iter().all(|it| !self.taken.contains(it.0)) {
                things.sort_by_cached_key(|(_, cells)| figures(cells));
                rows.sort_by_cached_key(|(_, cells)| figures(cells));
                let subjects = rows.into_iter().map(|(subject, _)| subject.as_str());
                pairs.extend(things.into_iter().map(|(index, _)| index).zip(subjects));
            }
        }
        self.give_all(open, pairs.into_iter());
    }

    /// Gives subjects to things by their indexes, each thing the first free one. Removes the things
    /// that got one from `open`, and returns them.
    fn give_all<'s, 't>(
        &mut self,
        open: &mut Vec<&'t mut SourceThing>,
        pairs: impl Iterator<Item = (usize, &'s str)>,
    ) -> Vec<&'t SourceThing> {
        let mut served = BTreeSet::new();
        for (index, subject) in pairs {
            if let Some(thing) = open.get_mut(index).filter(|_| !served.contains(&index))
                && self.give(thing, subject)
            {
                served.insert(index);
            }
        }
        let mut indexes = 0..;
        let served = open.extract_if(.., |_| {
            indexes.next().is_some_and(|it| served.contains(&it))
        });
        served.map(|it| &*it).collect()
    }

    /// Gives each thing the subject of its key, or a new number if that is taken.
    ///
    /// If some rows of a key were recognised by their cells, the others are new. They do not
    /// inherit the subjects of that key's deleted rows.
    fn give_wishes(&mut self, open: Vec<&mut SourceThing>) {
        let mut has_recognised = BTreeMap::new();
        for thing in &open {
            has_recognised.entry(thing.key.clone()).or_insert_with(|| {
                let rows = self.earlier.of_key(&thing.key);
                rows.iter()
                    .any(|(subject, _)| self.taken.contains(*subject))
            });
        }
        let mut unserved = Vec::new();
        for thing in open {
            let wish = self.wish(thing).to_owned();
            let is_inherited = self.earlier.0.contains_key(&wish);
            let is_barred = is_inherited && has_recognised.get(&thing.key) == Some(&true);
            if is_barred || !self.give(thing, &wish) {
                unserved.push(thing);
            }
        }
        self.give_new_subjects(unserved);
    }

    /// Gives each thing a subject that no earlier row had.
    fn give_new_subjects(&mut self, things: Vec<&mut SourceThing>) {
        for thing in things {
            let is_free = |it: &str| !self.taken.contains(it) && !self.earlier.0.contains_key(it);
            let subject = match is_free(&thing.key) {
                true => thing.key.clone(),
                false => self.numbers.next(&thing.key, is_free),
            };
            self.give(thing, &subject);
        }
    }
}

/// Whether at least half of a row's texts outside its key are among the earlier cells.
fn has_most_texts(earlier: &[HeldCell], cells: &[HeldCell], key: &BTreeSet<String>) -> bool {
    let texts = cells
        .iter()
        .filter(|it| matches!(it.value, HeldValue::Text(_)) && !key.contains(&*it.predicate));
    let texts = Vec::from_iter(texts.take(TEXTS_COMPARED_MAX));
    2 * texts.iter().filter(|it| earlier.contains(it)).count() >= texts.len()
}
