//! Tells why keys that look alike have joined no rows, or join them only now. No I/O.

use super::copies::original_key;
use super::identity::EarlierRows;
use super::shared_key::KeyCase;
use super::source::SourceRows;
use crate::plan::MergeSettings;
use common::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// The notes on the keys that files share, once these are spelled out.
pub(super) fn on_shared_keys(files: &[SourceRows], settings: &MergeSettings) -> Vec<String> {
    let keyed = || files.iter().filter(|it| it.shares_subjects);
    let is_joined = keyed().count() > 1 || keyed().any(|it| !it.looked_up_by.is_empty());
    if !settings.keys_by_time_and_case || !is_joined {
        return Vec::new();
    }
    let mut notes = Vec::from_iter(keyed().filter_map(|it| it.day_note.clone()));
    notes.extend(keyed().find_map(|it| on_twins(it, settings)));
    notes
}

/// The note on the ids that look up no row, since their file also spells them in another way.
pub(super) fn on_spellings(ids: &BTreeSet<String>) -> Option<String> {
    Some(format!(
        "no row is looked up for {} like {:?}, since the same file has another spelling of it",
        counted(ids.len() as u64, "key"),
        ids.first()?
    ))
}

/// The note on the rows that had two spellings of a key as their subjects, and now have one.
pub(super) fn on_new_joins(files: &[SourceRows], earlier: &EarlierRows) -> Option<String> {
    let things = files.iter().flat_map(|it| &it.things);
    let respelled = things.filter(|it| it.written_key != original_key(&it.key));
    let pairs = respelled.map(|it| [&it.written_key, &it.key]);
    let pairs =
        BTreeSet::from_iter(pairs.filter(|it| it.iter().all(|it| earlier.0.contains_key(*it))));
    let [written, joined] = pairs.first()?;
    Some(format!(
        "the keys now join {} that the last run kept apart, like {written} to {joined}",
        counted(pairs.len() as u64, "row")
    ))
}

/// The note on two keys of one file that have one value. Those that differ in case go first, since
/// they affect all keys.
fn on_twins(file: &SourceRows, settings: &MergeSettings) -> Option<String> {
    let keys = file.things.iter().map(|it| it.key.as_str());
    let twins = |value_of: &dyn Fn(&str) -> String| {
        let mut first = BTreeMap::new();
        keys.clone().find_map(|key| {
            let key = key.strip_prefix(file.prefix.as_str()).unwrap_or(key);
            let other = *first.entry(value_of(key)).or_insert(key);
            (other != key).then(|| format!("{} has {other:?} and {key:?}", file.source))
        })
    };
    Some(match KeyCase::of(keys.clone(), settings) {
        KeyCase::Matters => format!(
            "case matters in all keys, since {}",
            twins(&str::to_lowercase)?
        ),
        case @ (KeyCase::Ignored | KeyCase::OfOlderPlans) => format!(
            "{}, so each joins only its own spelling",
            twins(&|it| case.value_of(it))?
        ),
    })
}
