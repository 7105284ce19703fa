//! Reads the keys whose text alone has several meanings, like `01/02/2026` and `1.000`, as their
//! files mean them. No I/O.

use super::source::{SourceRows, SourceThing};
use crate::profile::cells::HeldValue;
use dates::{DateOrder, ReadDay};
use std::collections::{BTreeMap, BTreeSet};

/// Gives each such shared key a spelling that has one meaning.
pub(super) fn spell_out(files: &mut [SourceRows]) {
    for file in files.iter_mut().filter(|it| it.shares_subjects) {
        let order = date_order(file, key_parts(file));
        let spelled =
            |it: &SourceThing| spelled_out(it, file, order).map(|new| (it.key.clone(), new));
        let mut spellings = BTreeMap::from_iter(file.things.iter().filter_map(spelled));
        if spellings.is_empty() {
            continue;
        }
        // Two spellings that one file uses side by side stay two keys.
        let mut uses = BTreeMap::<String, usize>::new();
        for key in BTreeSet::from_iter(file.things.iter().map(|it| &it.key)) {
            *uses
                .entry(spellings.get(key).unwrap_or(key).clone())
                .or_default() += 1;
        }
        spellings.retain(|_, spelling| uses.get(spelling) == Some(&1));
        for thing in &mut file.things {
            if let Some(spelling) = spellings.get(&thing.key) {
                thing.respell(spelling);
            }
        }
    }
}

/// The order of day and month in a file's `keys`: that of its plan, or else the one that they show,
/// or else that of its other dates. `None` if they show both.
pub(super) fn date_order<'f>(
    file: &SourceRows,
    keys: impl Iterator<Item = &'f str>,
) -> Option<DateOrder> {
    file.planned_order.or_else(|| {
        let mut shown = keys.filter_map(order_of);
        match shown.next() {
            Some(first) => shown.all(|it| it == first).then_some(first),
            None => file.date_order,
        }
    })
}

/// The texts of the cells from which a file's keys are made.
pub(super) fn key_parts(file: &SourceRows) -> impl Iterator<Item = &str> {
    file.things.iter().flat_map(|it| parts_of(it, file))
}

/// Writes the day of a text like `01/02/2026 10:00` with its year first. `None` unless that day has
/// two readings.
pub(super) fn with_plain_day(text: &str, order: Option<DateOrder>) -> Option<String> {
    let (day, clock) = split_day(text)?;
    let ReadDay::Either(day_first, month_first) = dates::day(&day, None)? else {
        return None;
    };
    Some(match order? {
        DateOrder::Dmy => format!("{day_first}{clock}"),
        DateOrder::Mdy => format!("{month_first}{clock}"),
    })
}

/// The order that a text shows, if it begins with a day that has only that reading.
fn order_of(text: &str) -> Option<DateOrder> {
    let (day, _) = split_day(text)?;
    match [DateOrder::Dmy, DateOrder::Mdy].map(|order| dates::day(&day, Some(order))) {
        [Some(_), None] => Some(DateOrder::Dmy),
        [None, Some(_)] => Some(DateOrder::Mdy),
        _ => None,
    }
}

/// Splits a text that may begin with a day in digits into that day and the rest.
fn split_day(text: &str) -> Option<(String, &str)> {
    let is_like_one =
        text.starts_with(|it: char| it.is_ascii_digit()) && text.contains(['/', '-', '%']);
    let end = is_like_one.then(|| text.find([' ', ',', 'T']).unwrap_or(text.len()))?;
    let (day, rest) = text.split_at(end);
    Some((day.replace("%2F", "/"), rest))
}

/// The texts of the cells from which a thing's key is made.
fn parts_of<'t>(
    thing: &'t SourceThing,
    file: &SourceRows,
) -> impl Iterator<Item = &'t str> + use<'t> {
    let key = thing
        .key
        .strip_prefix(file.prefix.as_str())
        .unwrap_or_default();
    key.splitn(file.key_parts.len(), '/')
}

/// The key of a thing with one meaning in each part; `None` if it has that already.
fn spelled_out(thing: &SourceThing, file: &SourceRows, order: Option<DateOrder>) -> Option<String> {
    let parts = || parts_of(thing, file).zip(&file.key_parts);
    let plain = |(part, predicate): (&str, &Option<String>)| {
        with_plain_day(part, order).or_else(|| plain_number(part, thing, predicate.as_deref()?))
    };
    parts().find_map(plain)?;
    let parts = parts().map(|it| plain(it).unwrap_or_else(|| it.0.to_owned()));
    Some(format!(
        "{}{}",
        file.prefix,
        Vec::from_iter(parts).join("/")
    ))
}

/// The number in the cell of a key's part, if countries differ in what its marks mean.
fn plain_number(part: &str, thing: &SourceThing, predicate: &str) -> Option<String> {
    let has_group = part
        .split_once([',', '.'])
        .is_some_and(|(_, rest)| rest.len() == 3 || rest.contains([',', '.']));
    let is_bare = part
        .chars()
        .all(|it| it.is_ascii_digit() || ",.-".contains(it));
    if !is_bare || !has_group {
        return None;
    }
    match thing
        .cells
        .iter()
        .find(|it| *it.predicate == *predicate)?
        .value
    {
        HeldValue::Number(bits) => Some(f64::from_bits(bits).to_string()),
        HeldValue::Text(_) => None,
    }
}
