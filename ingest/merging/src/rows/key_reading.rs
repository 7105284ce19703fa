//! Reads the keys whose text alone has several meanings, like `01/02/2026` and `1.000`, as their
//! files mean them. No I/O.

use super::source::{SourceRows, SourceThing};
use crate::profile::cells::HeldValue;
use dates::{DateOrder, ReadDay};
use std::collections::{BTreeMap, BTreeSet};

/// How the days in the keys of one file are read.
pub(super) struct DayReading {
    pub(super) order: Option<DateOrder>,
    /// Tells the user if the order is a guess, or its lack keeps rows apart.
    pub(super) note: Option<String>,
}

/// The evidence that one file has for the order of day and month in its keys.
struct ShownDays<'f> {
    file: &'f SourceRows,
    orders: Vec<DateOrder>,
    /// The first key that has two readings.
    open_key: Option<&'f str>,
    has_days: bool,
}

/// Gives each such shared key a spelling that has one meaning.
pub(super) fn spell_out(files: &mut [SourceRows]) {
    let keyed = files.iter().filter(|it| it.shares_subjects);
    let readings = day_readings(keyed.map(|it| (it, key_parts(it))));
    let keyed = files.iter_mut().filter(|it| it.shares_subjects);
    for (file, DayReading { order, note }) in keyed.zip(readings) {
        file.day_note = note;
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

/// Decides the order of day and month for each of the files that are joined by the given keys. It
/// is that of the plan, or else the one that the keys show or last showed, or else that of the
/// file's other dates. A file that shows none follows the others, if they agree.
pub(super) fn day_readings<'f, Keys: Iterator<Item = &'f str>>(
    files: impl Iterator<Item = (&'f SourceRows, Keys)>,
) -> Vec<DayReading> {
    let shown = Vec::from_iter(files.map(|(file, keys)| ShownDays::of(file, keys)));
    let mut models = shown
        .iter()
        .filter(|it| it.has_days && !it.orders.is_empty());
    let model = models
        .next()
        .filter(|first| models.all(|it| it.orders == first.orders));
    let model = model.and_then(|it| Some((&it.file.source, it.order()?)));
    let are_all_open = shown.iter().all(ShownDays::is_open);
    let reading = |own: &ShownDays<'_>| {
        let model = model.filter(|_| own.orders.is_empty());
        let note = own.open_key.filter(|_| own.is_open() && !are_all_open);
        let note = note.map(|key| {
            let reading = match model {
                Some((source, _)) => format!("are read like those of {source}"),
                None => "are mere text".to_owned(),
            };
            format!(
                "{}: keys like {:?} {reading} until the plan's `date_order` is \"dmy\" or \"mdy\"",
                own.file.source,
                key.replace("%2F", "/")
            )
        });
        let order = own.order().or(model.map(|(_, order)| order));
        DayReading { order, note }
    };
    shown.iter().map(reading).collect()
}

impl<'f> ShownDays<'f> {
    fn of(file: &'f SourceRows, keys: impl Iterator<Item = &'f str>) -> Self {
        let mut orders = Vec::new();
        let mut open_key = None;
        for key in keys {
            match order_of(key) {
                Some(order) if !orders.contains(&order) => orders.push(order),
                Some(_) => {}
                None if open_key.is_some() => {}
                None => open_key = with_plain_day(key, Some(DateOrder::Dmy)).map(|_| key),
            }
        }
        let has_days = open_key.is_some() || !orders.is_empty();
        if file.planned_order.is_some() || orders.is_empty() {
            orders = Vec::from_iter(file.planned_order.or(file.date_order));
        }
        Self {
            file,
            orders,
            open_key,
            has_days,
        }
    }

    /// The order, unless the file shows none or both.
    fn order(&self) -> Option<DateOrder> {
        self.orders
            .first()
            .copied()
            .filter(|_| self.orders.len() == 1)
    }

    /// Whether the file has keys whose meaning it does not show.
    fn is_open(&self) -> bool {
        self.open_key.is_some() && self.order().is_none()
    }
}

/// The order of day and month, if all of the `keys` that show one agree.
pub(crate) fn shown_order<'k>(keys: impl Iterator<Item = &'k str>) -> Option<DateOrder> {
    let mut shown = keys.filter_map(order_of);
    shown.next().filter(|first| shown.all(|it| it == *first))
}

/// The texts of the cells from which a file's keys are made.
fn key_parts(file: &SourceRows) -> impl Iterator<Item = &str> {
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
