//! Finds the booleans, dates and phone numbers that files write in different ways. No I/O.

use super::drafting::DraftedFile;
use crate::profile::cells::HeldValue;
use crate::profile::column_values::ColumnValues;
use crate::rows::source::SourceRows;
use intake::ColumnType;
use matching::StatedValue;
use std::collections::BTreeMap;

/// Words in the names of columns of phone numbers, besides those that contain `phone`.
const PHONE_WORDS: [&str; 5] = ["tel", "telefon", "mobile", "cell", "fax"];

/// The type that gives the columns of one predicate one format; `None` if they need none.
pub(super) fn common_format(predicate: &str, columns: &[&ColumnValues]) -> Option<ColumnType> {
    let any = |has: fn(&ColumnValues) -> bool| columns.iter().any(|it| has(it));
    if any(|it| it.has_booleans)
        && any(|it| it.has_words || it.has_digits())
        && !any(|it| !it.may_be_booleans())
    {
        return Some(ColumnType::Boolean);
    }
    if any(ColumnValues::may_be_compact_days) && any(|it| it.has_spelled_days || it.has_days()) {
        return Some(ColumnType::Date);
    }
    let is_named =
        predicate.contains("phone") || predicate.split('_').any(|it| PHONE_WORDS.contains(&it));
    let mut spellings = BTreeMap::new();
    let mut numbers = columns.iter().flat_map(|it| it.phone_numbers(is_named));
    let differ = columns.len() > 1
        && numbers.any(|(number, text)| *spellings.entry(number).or_insert(text) != text);
    differ.then_some(ColumnType::Phone)
}

/// Rewrites the cells of each column that has a common format with a column of another file, so
/// that the two can be matched by their values.
pub(super) fn standardise(files: &[DraftedFile], rows: &mut [SourceRows]) {
    for (file, rows) in files.iter().zip(rows) {
        let others = files.iter().filter(|it| it.number != file.number);
        let has_booleans = others
            .clone()
            .flat_map(|it| it.values.values())
            .any(|it| it.has_booleans);
        let formats = file.values.iter().filter_map(|(predicate, values)| {
            let namesakes = others.clone().filter_map(|it| it.values.get(predicate));
            let columns = Vec::from_iter(namesakes.chain([values]));
            // Words like `yes` are booleans under any name, whereas digits may be counts.
            let are_booleans = has_booleans && values.has_words && values.may_be_booleans();
            let format = common_format(predicate, &columns);
            Some((
                predicate.as_str(),
                format.or(are_booleans.then_some(ColumnType::Boolean))?,
            ))
        });
        let formats = BTreeMap::from_iter(formats);
        for cell in rows.things.iter_mut().flat_map(|it| &mut it.cells) {
            let standard = formats.get(&*cell.predicate).and_then(|format| {
                let written = match cell.value.stated() {
                    StatedValue::Text(text) => text.to_owned(),
                    StatedValue::Number(number) => number.to_string(),
                };
                HeldValue::of(&format.standard_form(&written.into())?)
            });
            if let Some(standard) = standard {
                cell.value = standard;
            }
        }
    }
}
