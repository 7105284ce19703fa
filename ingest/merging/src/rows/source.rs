//! The rows of one source: which input rows describe one thing, and under which subject.

use crate::plan::{MergeSettings, PlannedFile, RepeatedKeys};
use crate::profile::cells::HeldCell;
use crate::profile::{InputRow, RowContent, RowOmission};
use dates::DateOrder;
use intake::{Mapping, PeriodRule, is_id};
use std::collections::{BTreeMap, BTreeSet};

/// Stands between a repeated key and the number that tells its rows apart.
const NUMBER_MARK: char = '~';

/// The rows of one file of the plan.
#[derive(Clone, Debug)]
pub(crate) struct SourceRows {
    pub(crate) source: String,
    /// The prefix of the source's subjects.
    pub(crate) prefix: String,
    /// Whether the subjects are built from a key that the files share.
    pub(crate) is_keyed: bool,
    /// Whether other files may state the same subjects: the file is keyed, or the plan gives
    /// another file the same prefix.
    pub(crate) shares_subjects: bool,
    /// The predicates of all cells.
    pub(crate) predicates: BTreeSet<String>,
    /// The predicates of the columns from which the subjects are built.
    pub(crate) key_predicates: BTreeSet<String>,
    /// The predicate of each of those columns that has one, in the order of the key.
    pub(crate) key_parts: Vec<Option<String>>,
    /// The name of the key's column in lower case, if that is one id like `order_id`.
    pub(crate) id_column: Option<String>,
    /// The order of day and month that the plan has.
    pub(crate) planned_order: Option<DateOrder>,
    /// The order that the file's keys last showed, or else its other dates.
    pub(crate) date_order: Option<DateOrder>,
    /// Says how the days in the keys are read, if the file does not show that.
    pub(crate) day_note: Option<String>,
    /// The predicates by which the rows of other files refer to these.
    pub(crate) looked_up_by: Vec<String>,
    /// Whether the keys are the numbers of the rows, and so say nothing about a row.
    pub(crate) has_row_numbers: bool,
    /// Whether any cell has a period.
    pub(crate) has_periods: bool,
    /// The key that stands in for a missing one. No other file has it.
    pub(crate) keyless_subject: Option<String>,
    /// Whether each input row describes a thing of its own.
    pub(crate) has_row_for_each_thing: bool,
    pub(crate) inputs: Vec<PlacedRow>,
    pub(crate) things: Vec<SourceThing>,
    /// Maps the index of a thing to those of its exact copies. It is empty if any key has different
    /// things: that file lists events, which are equal only by chance.
    pub(crate) copies: BTreeMap<usize, Vec<usize>>,
}

/// An input row, with the index of the thing that it describes.
#[derive(Clone, Debug)]
pub(crate) struct PlacedRow {
    pub(crate) table: usize,
    pub(crate) number: u64,
    pub(crate) line: u64,
    pub(crate) thing: Result<usize, RowOmission>,
}

/// One thing as a source describes it, in one input row or in several.
#[derive(Clone, Debug)]
pub(crate) struct SourceThing {
    /// The subject that the plan's template gives the thing.
    pub(crate) written_key: String,
    /// `written_key`, in the spelling that all files use for that key.
    pub(crate) key: String,
    /// The spellings that only other files have for the key, in whichever case.
    pub(crate) other_keys: Vec<String>,
    /// The subject that the thing gets if no earlier edition had it: its key, with a number if
    /// another thing has that key too.
    pub(crate) first_subject: String,
    pub(crate) subject: String,
    pub(crate) cells: Vec<HeldCell>,
    /// The subjects under which the thing's cells are stored, unless that is just its own.
    pub(crate) hosts: Vec<String>,
    /// Whether the file no longer has the thing, which stays because a line is refused.
    pub(super) is_stale: bool,
}

impl SourceRows {
    /// Sorts the input rows into things.
    pub(crate) fn of(
        file: &PlannedFile,
        settings: &MergeSettings,
        mut rows: Vec<InputRow>,
    ) -> Self {
        let mapping = &file.mapping;
        for (row, number) in rows
            .iter_mut()
            .zip(1_u64..)
            .filter(|_| file.place.row_numbers)
        {
            (row.content.iter_mut()).for_each(|it| it.key.push_str(&number.to_string()));
        }
        let is_keyed = mapping.subject.prefix() == settings.prefix;
        let indexes = thing_indexes(file, settings, &rows);
        let mut things = Vec::<SourceThing>::new();
        let inputs = rows.into_iter().zip(indexes).map(|(row, index)| PlacedRow {
            table: row.table,
            number: row.number,
            line: row.line,
            thing: row.content.map(|content| {
                match things.get_mut(index) {
                    Some(thing) => thing.cells.extend(content.cells),
                    None => things.push(SourceThing::of(content)),
                }
                index
            }),
        });
        let inputs = inputs.collect();
        for thing in things.iter_mut().filter(|_| file.place.row_numbers) {
            mapping.subject.as_str().clone_into(&mut thing.written_key);
        }
        let mut predicates = BTreeSet::new();
        for cell in things.iter().flat_map(|it| &it.cells) {
            if !predicates.contains(&*cell.predicate) {
                predicates.insert(cell.predicate.to_string());
            }
        }
        Self {
            source: file.source().to_owned(),
            prefix: mapping.subject.prefix().to_owned(),
            is_keyed,
            shares_subjects: is_keyed,
            predicates,
            key_predicates: BTreeSet::new(),
            key_parts: Vec::new(),
            id_column: match Vec::from_iter(mapping.subject.columns())[..] {
                [name] if is_id(name) && name.len() > "id".len() => Some(name.to_lowercase()),
                _ => None,
            },
            planned_order: mapping.date_order,
            date_order: None,
            day_note: None,
            looked_up_by: file.place.link_predicates().map(str::to_owned).collect(),
            has_row_numbers: file.place.row_numbers,
            has_periods: (things.iter().flat_map(|it| &it.cells)).any(|it| it.period != [None; 2]),
            keyless_subject: mapping.keyless_subject(),
            has_row_for_each_thing: mapping.has_row_for_each_thing(),
            inputs,
            copies: copies(&things, mapping.keyless_subject().as_ref()),
            things,
        }
    }

    pub(crate) fn lacks_key(&self, thing: &SourceThing) -> bool {
        self.keyless_subject.as_ref() == Some(&thing.written_key)
    }

    /// Adds things that no input row describes.
    pub(super) fn add_stale(&mut self, rows: Vec<RowContent>) {
        self.things.extend(rows.into_iter().map(|row| SourceThing {
            is_stale: true,
            ..SourceThing::of(row)
        }));
        self.copies = copies(&self.things, self.keyless_subject.as_ref());
    }

    /// Removes the stale things for which `is_gone` holds.
    pub(super) fn remove_stale(&mut self, is_gone: impl Fn(&SourceThing) -> bool) {
        let is_removed = |it: &SourceThing| it.is_stale && is_gone(it);
        // Stale things come last, so only their own indexes change.
        if let Some(first) = self.things.iter().position(is_removed) {
            self.things.retain(|it| !is_removed(it));
            self.copies
                .values_mut()
                .for_each(|all| all.retain(|it| *it < first));
        }
    }

    /// The predicates whose values a row gets when it looks up one of these rows.
    pub(crate) fn passed_predicates(&self) -> impl Iterator<Item = &String> {
        (self.predicates.iter()).filter(|it| !self.looked_up_by.contains(it))
    }

    /// The number of things that have each key.
    pub(crate) fn key_counts(&self) -> BTreeMap<&str, usize> {
        let mut counts = BTreeMap::new();
        for thing in &self.things {
            *counts.entry(thing.key.as_str()).or_default() += 1;
        }
        counts
    }
}

impl SourceThing {
    fn of(RowContent { key, cells }: RowContent) -> Self {
        Self {
            written_key: key.clone(),
            other_keys: Vec::new(),
            first_subject: key.clone(),
            subject: key.clone(),
            key,
            cells,
            hosts: Vec::new(),
            is_stale: false,
        }
    }

    /// Whether the thing has exactly these `cells`. Those of a stale thing are in another order.
    fn repeats(&self, cells: &[HeldCell]) -> bool {
        self.cells == cells
            || (self.is_stale && BTreeSet::from_iter(&self.cells) == BTreeSet::from_iter(cells))
    }

    /// Gives the thing another spelling of its key, before it has a subject of its own.
    pub(super) fn respell(&mut self, key: &str) {
        for text in [&mut self.key, &mut self.first_subject, &mut self.subject] {
            key.clone_into(text);
        }
    }

    /// The periods of the thing's dated cells.
    pub(super) fn periods(&self) -> BTreeSet<[Option<i64>; 2]> {
        let periods = self.cells.iter().map(|cell| cell.period);
        periods.filter(|it| *it != [None; 2]).collect()
    }

    /// The subjects under which the thing's cells are stored.
    pub(crate) fn stored_under(&self) -> &[String] {
        match self.hosts.is_empty() {
            true => std::slice::from_ref(&self.subject),
            false => &self.hosts,
        }
    }
}

/// Numbers the things in the order of their first rows, and returns the thing of each row.
///
/// Where the plan keeps rows apart, a thing has one row for each slot. Equal rows stay apart too,
/// as two orders may be for one amount. They are one thing only if the plan joins duplicates, and
/// no slot has different rows.
fn thing_indexes(file: &PlannedFile, settings: &MergeSettings, rows: &[InputRow]) -> Vec<usize> {
    let mapping = &file.mapping;
    let keyless = mapping.keyless_subject();
    let is_keyless = |row: &RowContent| keyless.as_ref() == Some(&row.key);
    let contents = || rows.iter().map(|row| row.content.as_ref().ok());
    let mut firsts = BTreeMap::new();
    let has_only_duplicates = settings.within_sources
        && (contents().flatten().filter(|it| !is_keyless(it))).all(|row| {
            (slots(mapping, row).into_iter())
                .all(|slot| *firsts.entry(slot).or_insert(&row.cells) == &row.cells)
        });
    let are_apart = file.place.repeated_keys == Some(RepeatedKeys::Apart) && !has_only_duplicates;
    // For each slot, the number of the next thing of its key that has the slot free.
    let mut next_free = BTreeMap::<RowSlot<'_>, usize>::new();
    let mut things = BTreeMap::new();
    let indexes = contents().map(|content| {
        let row = content?;
        let filled = match is_keyless(row) {
            true => vec![RowSlot::whole(row)],
            false if are_apart => slots(mapping, row),
            false => Vec::new(),
        };
        let numbers = filled.iter().filter_map(|it| next_free.get(it).copied());
        let repeat = numbers.max().unwrap_or(0);
        next_free.extend(filled.into_iter().map(|it| (it, repeat + 1)));
        let next = things.len();
        Some(*things.entry((&row.key, repeat)).or_insert(next))
    });
    indexes.map(Option::unwrap_or_default).collect()
}

/// The part of a thing that only one input row may fill.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RowSlot<'r> {
    key: &'r str,
    /// `None` if the row stands for all predicates.
    predicate: Option<&'r str>,
    period: [Option<i64>; 2],
}

impl<'r> RowSlot<'r> {
    fn whole(row: &'r RowContent) -> Self {
        Self {
            key: &row.key,
            predicate: None,
            period: [None; 2],
        }
    }
}

/// The slots that a row fills. The undated cells of a series fill none, since its rows repeat them.
fn slots<'r>(mapping: &Mapping, row: &'r RowContent) -> Vec<RowSlot<'r>> {
    if mapping.has_row_for_each_thing() {
        return vec![RowSlot::whole(row)];
    }
    let is_series = matches!(
        mapping.period,
        Some(PeriodRule::Rows(_) | PeriodRule::Columns)
    );
    let cells = (row.cells.iter()).filter(|it| !is_series || it.period != [None; 2]);
    let mut slots = Vec::from_iter(cells.map(|cell| RowSlot {
        key: &row.key,
        predicate: mapping.predicate.is_some().then_some(&*cell.predicate),
        period: cell.period,
    }));
    slots.dedup();
    slots
}

fn copies(things: &[SourceThing], keyless: Option<&String>) -> BTreeMap<usize, Vec<usize>> {
    let mut originals = BTreeMap::new();
    let mut copies = BTreeMap::<_, Vec<_>>::new();
    for (index, thing) in things
        .iter()
        .enumerate()
        .filter(|(_, it)| Some(&it.key) != keyless)
    {
        match *originals.entry(&thing.key).or_insert((index, &thing.cells)) {
            (original, _) if original == index => {}
            (original, cells) if thing.repeats(cells) => {
                copies.entry(original).or_default().push(index)
            }
            _ => return BTreeMap::new(),
        }
    }
    copies
}

/// Hands out subjects for things whose keys are taken.
#[derive(Debug, Default)]
pub(crate) struct KeyNumbers(BTreeMap<String, u64>);

impl KeyNumbers {
    /// The next subject of the form `KEY~2` for which `is_free` holds.
    pub(crate) fn next(&mut self, key: &str, is_free: impl Fn(&str) -> bool) -> String {
        let number = self.0.entry(key.to_owned()).or_insert(1);
        loop {
            *number += 1;
            let subject = format!("{key}{NUMBER_MARK}{number}");
            if is_free(&subject) {
                return subject;
            }
        }
    }
}

/// The key of a subject that [`KeyNumbers`] may have made; any other subject is its own key.
pub(crate) fn without_number(subject: &str) -> &str {
    let parts = subject.rsplit_once(NUMBER_MARK);
    let parts = parts.filter(|(_, number)| number.parse::<u64>().is_ok());
    parts.map_or(subject, |(key, _)| key)
}
