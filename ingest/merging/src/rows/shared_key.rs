//! Joins the rows of files that share a key: compares keys by value, and looks up a row for each of
//! the rows that repeat its key in another file.

use super::identity::{EarlierRows, SubjectChooser};
use super::source::{KeyNumbers, SourceRows, SourceThing, without_number};
use super::{KnownRows, key_reading};
use crate::plan::MergeSettings;
use intake::{parsed_text, standard_time};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// Keys that repeat in more than one of this many rows identify no rows, but refer to something.
const ROWS_PER_REPEAT: usize = 5;

/// The most spellings of one key that are checked against erasures, each with a request.
const OTHER_KEYS_MAX: usize = 32;

/// Whether keys that differ only in case are one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum KeyCase {
    Ignored,
    Matters,
    /// Case is ignored, and so are the spellings of days, but not those of times.
    OfOlderPlans,
}

/// Whether so many keys repeat that this is no slip.
pub(crate) fn are_many_repeats<Key: Ord>(keys: impl IntoIterator<Item = Key>) -> bool {
    let mut seen = BTreeSet::new();
    let repeats = keys.into_iter().map(|key| usize::from(!seen.insert(key)));
    let repeats: usize = repeats.sum();
    repeats * ROWS_PER_REPEAT > seen.len() + repeats
}

/// Gives the keys that have one value one spelling: that of the earlier edition, or else of the
/// first file. Spellings that one file uses side by side are different keys.
///
/// Returns the earlier spellings that differ from those of the files, by the latter.
pub(super) fn unify_spellings(
    files: &mut [SourceRows],
    settings: &MergeSettings,
    known: &KnownRows,
) -> BTreeMap<String, String> {
    let prefix = &settings.prefix;
    let is_composite = files
        .iter()
        .any(|it| it.shares_subjects && it.key_predicates.len() > 1);
    if settings.keys_by_time_and_case {
        key_reading::spell_out(files);
    }
    let keyed = files.iter().filter(|it| it.shares_subjects);
    let cases =
        keyed.map(|file| KeyCase::of(file.things.iter().map(|it| it.key.as_str()), settings));
    let case = cases.max().unwrap_or(KeyCase::Ignored);
    let value_by = |case: KeyCase, key: &str| {
        let key = key.strip_prefix(prefix).unwrap_or(key);
        match is_composite {
            // Three numbers of three columns are no date.
            true => Vec::from_iter(key.split('/').map(|it| case.value_of(it))).join("/"),
            false => case.value_of(key),
        }
    };
    let value_of = |key: &str| value_by(case, key);
    note_other_keys(files, |key| match case {
        KeyCase::Matters => value_by(KeyCase::Ignored, key),
        KeyCase::Ignored | KeyCase::OfOlderPlans => value_of(key),
    });
    let is_own = |subject: &str| {
        let mut own = files.iter().filter(|it| !it.shares_subjects);
        own.any(|it| subject.starts_with(&it.prefix))
    };
    let from_corrections = known.kept.subjects.values().map(String::as_str);
    let subjects = known.earlier.subjects().chain(from_corrections);
    let mut former = BTreeSet::from_iter(subjects.map(without_number).filter(|it| !is_own(it)));
    let mut earlier = BTreeMap::<String, &str>::new();
    for key in &former {
        earlier.entry(value_of(key)).or_insert(key);
    }
    // A key keeps its subject if its file shows only now what it means.
    let things = files.iter().flat_map(|it| &it.things);
    for thing in things.filter(|it| it.key != it.written_key) {
        if let Some(before) = former.take(thing.written_key.as_str()) {
            earlier.entry(value_of(&thing.key)).or_insert(before);
        }
    }
    let mut spellings = BTreeMap::<String, String>::new();
    let mut ambiguous = BTreeSet::new();
    for file in files.iter().filter(|it| it.shares_subjects) {
        let mut own = BTreeMap::new();
        for key in file.things.iter().map(|it| &it.key) {
            let value = value_of(key);
            if *own.entry(value.clone()).or_insert(key) != key {
                ambiguous.insert(value.clone());
            }
            spellings.entry(value).or_insert_with(|| key.clone());
        }
    }
    spellings.retain(|value, _| !ambiguous.contains(value));
    let mut kept = BTreeMap::new();
    for (value, spelling) in &mut spellings {
        if let Some(before) = earlier.remove(value)
            && before != spelling.as_str()
            && !known.earlier.0.contains_key(spelling.as_str())
        {
            let written = std::mem::replace(spelling, before.to_owned());
            kept.insert(written, before.to_owned());
        }
    }
    let keyed = files.iter_mut().filter(|it| it.shares_subjects);
    for thing in keyed.flat_map(|it| &mut it.things) {
        if let Some(key) = spellings.get(&value_of(&thing.key)) {
            thing.respell(key);
        }
    }
    kept
}

/// Gives each thing the keys of other files that have the value of its own. Any of them may have
/// been its subject in an earlier run.
fn note_other_keys(files: &mut [SourceRows], value_of: impl Fn(&str) -> String) {
    let keyed = files.iter().filter(|it| it.shares_subjects);
    let mut alike = BTreeMap::<String, Vec<&String>>::new();
    for key in BTreeSet::from_iter(keyed.flat_map(|it| &it.things).map(|it| &it.key)) {
        alike.entry(value_of(key)).or_default().push(key);
    }
    let groups = alike.into_values().filter(|it| it.len() > 1);
    let groups = Vec::from_iter(groups.map(|it| BTreeSet::from_iter(it.into_iter().cloned())));
    let by_key = (groups.iter()).flat_map(|group| group.iter().map(move |key| (key, group)));
    let by_key = BTreeMap::from_iter(by_key);
    for file in files.iter_mut().filter(|it| it.shares_subjects) {
        let own = file.things.iter().filter(|it| by_key.contains_key(&it.key));
        let own = BTreeSet::from_iter(own.map(|it| it.key.clone()));
        for thing in &mut file.things {
            let alike = by_key.get(&thing.key).copied().into_iter().flatten();
            let others = alike.filter(|it| !own.contains(*it)).take(OTHER_KEYS_MAX);
            thing.other_keys = others.cloned().collect();
        }
    }
}

/// Finds the rows that the last run joined by a key in another case, and that now have a subject
/// of their own since a file shows that case matters. Each pair has the earlier subject first.
pub(super) fn parted_by_case(files: &[SourceRows], earlier: &EarlierRows) -> Vec<[String; 2]> {
    let by_lower_case = LazyCell::new(|| {
        let rows = earlier.0.iter();
        BTreeMap::from_iter(rows.map(|row| (row.0.to_lowercase(), row)))
    });
    let mut pairs = BTreeSet::new();
    for file in files.iter().filter(|it| it.shares_subjects) {
        let things = file.things.iter();
        for thing in things.filter(|it| !earlier.0.contains_key(&it.subject)) {
            let cells = thing.cells.iter();
            let mut key = cells.filter(|it| file.key_predicates.contains(&*it.predicate));
            if let Some((subject, stored)) = by_lower_case.get(&thing.subject.to_lowercase())
                && key.all(|it| stored.contains(it))
            {
                pairs.insert([(*subject).clone(), thing.subject.clone()]);
            }
        }
    }
    Vec::from_iter(pairs)
}

/// Gives each row that repeats a key a subject of its own, and stores the other files' rows of that
/// key under each of these subjects. Returns the number of keys that repeat in several files, whose
/// rows cannot be paired.
pub(super) fn look_up(files: &mut [SourceRows], chooser: &mut SubjectChooser<'_>) -> u64 {
    let repeating = repeating_files(files, chooser);
    let keyed = files.iter().filter(|it| it.shares_subjects);
    let keys = keyed.flat_map(|it| &it.things).map(|it| it.key.clone());
    let keys = BTreeSet::from_iter(keys);
    chooser.reserve(keys.iter().filter(|it| !repeating.contains_key(*it)));
    let mut numbers = KeyNumbers::default();
    let mut hosts = BTreeMap::<_, Vec<_>>::new();
    let repeats =
        |index: usize, key: &str| repeating.get(key).is_some_and(|it| it.contains(&index));
    for (index, file) in files
        .iter_mut()
        .enumerate()
        .filter(|(_, it)| it.shares_subjects)
    {
        let things = file.things.iter_mut();
        let mut things = Vec::from_iter(things.filter(|it| repeats(index, &it.key)));
        let mut seen = BTreeSet::from_iter(hosts.keys().cloned());
        for thing in things.iter_mut().filter(|it| !seen.insert(it.key.clone())) {
            thing.first_subject = numbers.next(&thing.key, |it| !keys.contains(it));
        }
        chooser.choose_within_keys(&mut things, &file.key_predicates);
        for thing in things {
            let of_key = hosts.entry(thing.key.clone()).or_default();
            of_key.push(RepeatedRow {
                subject: thing.subject.clone(),
                periods: thing.periods(),
            });
        }
    }
    for (index, file) in files
        .iter_mut()
        .enumerate()
        .filter(|(_, it)| it.shares_subjects)
    {
        for thing in file.things.iter_mut().filter(|it| !repeats(index, &it.key)) {
            let rows = hosts.get(&thing.key);
            thing.hosts = rows.map(|it| hosts_among(it, thing)).unwrap_or_default();
        }
    }
    repeating.values().filter(|it| it.len() > 1).count() as u64
}

/// One of the things of a file that have the same key.
struct RepeatedRow {
    subject: String,
    periods: BTreeSet<[Option<i64>; 2]>,
}

/// The subjects that get a thing's cells. In a series, the first row of a key has all its periods.
/// A further one must not gain periods, or the table would repeat values that no file repeats.
fn hosts_among(rows: &[RepeatedRow], thing: &SourceThing) -> Vec<String> {
    let periods = thing.periods();
    let further = (rows.iter().skip(1))
        .filter(|row| row.periods.is_empty() || periods.is_subset(&row.periods));
    let hosts = rows.first().into_iter().chain(further);
    hosts.map(|row| row.subject.clone()).collect()
}

/// For each key that repeats, the indexes of the files that repeat it. If a key repeated only in
/// the earlier edition, its last row still has a subject of its own to keep.
fn repeating_files(
    files: &[SourceRows],
    chooser: &SubjectChooser<'_>,
) -> BTreeMap<String, Vec<usize>> {
    let keyed = files
        .iter()
        .enumerate()
        .filter(|(_, it)| it.shares_subjects);
    let mut counts = Vec::from_iter(keyed.map(|(index, file)| (index, file.key_counts())));
    let mut repeating = BTreeMap::<_, Vec<_>>::new();
    for (index, of_file) in &counts {
        for (key, _) in of_file.iter().filter(|(_, count)| **count > 1) {
            repeating.entry((*key).to_owned()).or_default().push(*index);
        }
    }
    counts.sort_by_cached_key(|(_, of_file)| of_file.values().all(|it| *it == 1));
    let is_key = |text: &str| counts.iter().any(|(_, of_file)| of_file.contains_key(text));
    let mut predicates = BTreeMap::new();
    for key in chooser
        .former_subjects()
        .filter(|it| !is_key(it))
        .filter_map(|subject| Some(without_number(subject)).filter(|key| *key != subject))
    {
        if repeating.contains_key(key) {
            continue;
        }
        // The file that repeated the key is the one in whose columns the earlier rows differed.
        let with_key = counts.iter().filter(|(_, it)| it.contains_key(key));
        let index = with_key.map(|(index, _)| *index).min_by_key(|index| {
            let own = predicates.entry(*index).or_insert_with(|| {
                let things = files.get(*index).into_iter().flat_map(|it| &it.things);
                things
                    .flat_map(|it| &it.cells)
                    .map(|it| &*it.predicate)
                    .collect()
            });
            !chooser.differed_in(key, own)
        });
        if let Some(index) = index {
            repeating.insert(key.to_owned(), vec![index]);
        }
    }
    repeating
}

impl KeyCase {
    /// Case matters if it alone tells two keys of one file apart. Keys that many rows repeat show
    /// nothing, since people type one key in several ways.
    pub(super) fn of<'k>(
        keys: impl Iterator<Item = &'k str> + Clone,
        settings: &MergeSettings,
    ) -> Self {
        if !settings.keys_by_time_and_case {
            return Self::OfOlderPlans;
        }
        let written = BTreeSet::from_iter(keys.clone());
        let folded = BTreeSet::from_iter(written.iter().map(|it| it.to_lowercase()));
        match folded.len() < written.len() && !are_many_repeats(keys) {
            true => Self::Matters,
            false => Self::Ignored,
        }
    }

    /// The value of a key: the same for `007`, `7` and `7.0`, for two spellings of a day or a time,
    /// or a phone number, and for texts that differ in spaces. `7.000` may be 7,000.
    pub(super) fn value_of(self, key: &str) -> String {
        let standard_time = |text: &str| match self {
            Self::OfOlderPlans => Some(parsed_text(text)?.as_str()?.to_owned()),
            Self::Ignored | Self::Matters => standard_form(text),
        };
        let part_value = |part: &str| {
            let with_point = with_decimal_point(part).filter(|_| self != Self::OfOlderPlans);
            let part = with_point.as_deref().unwrap_or(part);
            let (whole, fraction) = part.split_once('.').unwrap_or((part, ""));
            let is_whole_number = !whole.is_empty()
                && whole.bytes().all(|it| it.is_ascii_digit())
                && fraction.bytes().all(|it| it == b'0')
                && (fraction != "000" || self == Self::OfOlderPlans);
            let words = || Vec::from_iter(part.split_whitespace()).join(" ");
            match is_whole_number {
                true => format!("0{}", whole.trim_start_matches('0')),
                false => standard_time(&part.replace("%2F", "/")).unwrap_or_else(|| match self {
                    Self::Ignored | Self::OfOlderPlans => words().to_lowercase(),
                    Self::Matters => words(),
                }),
            }
        };
        standard_time(key)
            .unwrap_or_else(|| Vec::from_iter(key.split('/').map(part_value)).join("/"))
    }
}

/// `1.5` for `1,5`. In `1,500`, the comma may group the digits.
fn with_decimal_point(text: &str) -> Option<String> {
    let (whole, fraction) = text.split_once(',')?;
    let number = format!("{whole}.{fraction}");
    (fraction.len() != 3 && number.parse::<f64>().is_ok()).then_some(number)
}

/// One spelling of a time or an international phone number. A day has that of the number 20261222.
fn standard_form(text: &str) -> Option<String> {
    let digits = |text: &str| String::from_iter(text.chars().filter(char::is_ascii_digit));
    let is_grouped = |it: &str| {
        it.chars()
            .all(|it| it.is_ascii_digit() || " -".contains(it))
    };
    if let Some(phone) = text.strip_prefix('+').filter(|it| is_grouped(it)) {
        return Some(format!("+{}", digits(phone)));
    }
    let time = standard_time(text)?;
    Some(match is_grouped(&time) && !time.starts_with('-') {
        true => format!("0{}", digits(&time)),
        false => time,
    })
}

#[test]
fn keys_are_equal_by_their_values() {
    for (one, other, are_equal) in [
        ("007", "7.0", true),
        ("North/Saw  Blade", "north/saw blade", true),
        ("22 Dec 2026", "2026-12-22", true),
        ("2026-03-01T06:00:00", "2026-03-01 06:00", true),
        ("2026-03-01T10:00:00Z", "2026-03-01T12:00:00+02:00", true),
        (
            "Sun, 1 Mar 2026 05:00:00 -0500",
            "2026-03-01 10:00:00 UTC",
            true,
        ),
        ("2026-03-02", "2026-03-02 00:00:00.000", true),
        ("22.12.2026 18:30", "12/22/2026 6:30 PM", true),
        ("2026-03-01T10:00:00Z", "2026-03-01T10:00:00+02:00", false),
        ("2026-03-01T10:00", "2026-03-01", false),
        ("1 Mar 2026 10:00 CET", "2026-03-01T10:00:00Z", false),
        ("1 Mar 2026 05:00 EST", "2026-03-01T10:00:00Z", true),
        ("20261222", "2026-12-22", true),
        ("+44 20 7946-0001", "+442079460001", true),
        ("1,5", "1.5", true),
        ("1,10", "1.1", false),
        ("1.10", "1.1", false),
        ("7.000", "7", false),
        ("70", "7", false),
        ("0", "", false),
        ("a/b", "ab", false),
    ] {
        let values = [one, other].map(|it| KeyCase::Ignored.value_of(it));
        assert_eq!(values[0] == values[1], are_equal, "{values:?}");
    }
}
