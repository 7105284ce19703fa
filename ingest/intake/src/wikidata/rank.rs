//! Decides which of a Wikidata entity's statements on one property are current.
//!
//! A statement yields to a preferred one. Without a preferred one, a statement that has ended
//! yields to one that has not, and a dated quantity to a later one. A statement that yields is
//! valid for its own period only, or is deprecated if it has no period that a claim can express.

use jiff::civil::Date;
use jiff::{Span, ToSpan as _};
use serde_json::Value;

const POINT_IN_TIME: &str = "P585";
const START_TIME: &str = "P580";
const END_TIME: &str = "P582";
/// The earliest `valid_to` that is given to a claim.
const FIRST_DAY: Date = Date::constant(1970, 1, 2);

/// Gives claims the validity and the lifecycle that follow from the ranks of their statements.
pub(super) fn apply(statements: &mut [(&Value, Option<Value>)]) {
    let all: Vec<_> = statements
        .iter()
        .map(|(statement, _)| RankedStatement::of(statement))
        .collect();
    let standing = all
        .iter()
        .filter(|statement| statement.rank != "deprecated");
    let has_preferred = standing
        .clone()
        .any(|statement| statement.rank == "preferred");
    let has_lasting = standing.clone().any(|statement| !statement.has_ended);
    let measured = standing
        .clone()
        .filter(|statement| statement.is_measurement);
    let latest = measured.filter_map(|statement| statement.end).max();
    let yields = |statement: &RankedStatement<'_>| match has_preferred {
        true => statement.rank != "preferred",
        false if statement.is_measurement => statement.end < latest,
        false => statement.has_ended && has_lasting,
    };
    let has_history = standing.clone().any(yields);
    // A period that lasts as long as that of the preferred measurement might still hold now.
    let current = standing.filter(|statement| has_preferred && !yields(statement));
    let current_until = current.filter(|statement| statement.is_measurement);
    let current_until = current_until.filter_map(|statement| statement.end).max();
    for (statement, (_, claim)) in all.iter().zip(statements) {
        let Some(fields) = claim.as_mut().and_then(Value::as_object_mut) else {
            continue;
        };
        let mut set = |name: &str, value: String| fields.insert(name.to_owned(), value.into());
        let is_past = |end: &Date| {
            *end >= FIRST_DAY
                && statement.start.is_none_or(|start| start < *end)
                && current_until.is_none_or(|until| *end < until)
        };
        let end = statement.end.filter(is_past).filter(|_| yields(statement));
        if statement.rank == "deprecated" || (yields(statement) && end.is_none()) {
            set("lifecycle", "deprecated".to_owned());
        } else if has_history {
            let start = statement
                .start
                .filter(|start| *start >= Date::constant(1970, 1, 1));
            start.map(|start| set("valid_from", start.to_string()));
            end.map(|end| set("valid_to", end.to_string()));
        }
        if has_preferred || (has_history && statement.rank == "normal") {
            let meta = fields
                .entry("meta")
                .or_insert_with(|| serde_json::json!({}));
            if let Some(meta) = meta.as_object_mut() {
                meta.insert("rank".to_owned(), statement.rank.into());
            }
        }
    }
}

#[derive(Debug)]
struct RankedStatement<'a> {
    rank: &'a str,
    /// The statement's first day. `end` is the day after its last.
    start: Option<Date>,
    end: Option<Date>,
    has_ended: bool,
    /// Whether the statement is a quantity at a point in time.
    is_measurement: bool,
}

impl<'a> RankedStatement<'a> {
    fn of(statement: &'a Value) -> Self {
        let time = |property| period(statement.get("qualifiers")?.get(property)?.get(0)?);
        let point = time(POINT_IN_TIME);
        let end = time(END_TIME);
        let kind = statement.pointer("/mainsnak/datavalue/type");
        Self {
            rank: statement
                .get("rank")
                .and_then(Value::as_str)
                .unwrap_or("normal"),
            start: time(START_TIME).or(point).map(|(start, _)| start),
            end: end.or(point).map(|(_, end)| end),
            has_ended: end.is_some(),
            is_measurement: point.is_some() && kind.is_some_and(|kind| kind == "quantity"),
        }
    }
}

/// Returns the first day and the exclusive end of the year, month or day that a time value denotes.
fn period(snak: &Value) -> Option<(Date, Date)> {
    let value = snak.pointer("/datavalue/value")?;
    let time = value.get("time")?.as_str()?;
    let (day, _) = time.trim_start_matches(['+', '-']).split_once('T')?;
    let mut parts = day.split('-');
    let year: i64 = parts.next()?.parse().ok()?;
    let year = if time.starts_with('-') { -year } else { year };
    let year = i16::try_from(year.clamp(-9000, 9000)).ok()?;
    let mut part = || Some(parts.next()?.parse::<i8>().ok()?.max(1));
    let (start, length): (_, Span) = match value.get("precision")?.as_u64()? {
        0..=9 => (Date::new(year, 1, 1), 1.year()),
        10 => (Date::new(year, part()?, 1), 1.month()),
        _ => (Date::new(year, part()?, part()?), 1.day()),
    };
    let start = start.ok()?;
    Some((start, start.checked_add(length).ok()?))
}
