//! The tool `history` with `since`: the answers that have changed, a line each.

use super::arguments::ToolArguments;
use super::authors::quoted;
use super::call::{ToolCall, with};
use super::notes::{INCOMPLETE, more, with_notes};
use super::size::{MENTION_BYTES_MAX, cut, page};
use super::values::{name, period};
use api_types::answer::{AnswerChanges, ChangedAnswer, HeldAnswer};
use api_types::time;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;
use terminal::time_flags;

/// No further page is read once this many changes are listed.
const CHANGES_FULL: usize = 40;
/// Maximum number of pages to read in one tool call. Each takes up to a second.
const PAGES_MAX: usize = 10;

pub(super) fn changes(
    call: &ToolCall<'_>,
    given: &ToolArguments,
    since: &str,
) -> Result<String, CommandFailure> {
    // The node would take a written day for its end, and so leave out that day's changes.
    let Ok(from) = match time::period(since).is_some() {
        true => Ok(format!("since {since}")),
        false => time_flags::for_stamp_parameter(since),
    };
    let subject = given
        .has("subject")
        .then(|| given.name("subject"))
        .transpose()?;
    let mut terms = vec![
        ("from", from),
        ("aliases", "follow".to_owned()),
        ("limit", CHANGES_FULL.to_string()),
    ];
    let as_of = given
        .parameters()
        .into_iter()
        .find(|(name, _)| *name == "as_of");
    terms.extend(as_of.map(|(_, time)| ("to", time)));
    terms.extend(subject.clone().map(|it| ("prefix", it)));
    terms.extend(given.text("property").map(|it| ("predicate", it)));
    let is_wanted = |change: &&ChangedAnswer| match subject.as_deref() {
        Some(subject) => change
            .subject
            .strip_prefix(subject)
            .is_none_or(str::is_empty),
        None => !(change.subject.starts_with("agent://") && change.predicate == "name"),
    };
    let mut lines = Vec::new();
    let mut cursor = given.text("cursor");
    let mut may_be_incomplete = false;
    for _ in 0..PAGES_MAX {
        let reply = call
            .client
            .get_in_turn("/v1/changes", &with(&terms, "cursor", cursor))?;
        let AnswerChanges { result, meta } = understood(reply.taken()?)?;
        lines.extend(
            result
                .changes
                .iter()
                .chain(&result.periods)
                .filter(is_wanted)
                .map(line),
        );
        may_be_incomplete |= meta.may_be_incomplete;
        cursor = meta.cursor;
        if cursor.is_none() || lines.len() >= CHANGES_FULL {
            break;
        }
    }
    let text = match lines.is_empty() {
        true if cursor.is_some() => "Nothing so far.".to_owned(),
        true => "No answer has changed since then.".to_owned(),
        false => page(lines),
    };
    let notes = [
        more(cursor.as_deref()),
        may_be_incomplete.then(|| INCOMPLETE.to_owned()),
    ];
    Ok(with_notes(text, notes.into_iter().flatten()))
}

fn line(change: &ChangedAnswer) -> String {
    format!(
        "{} {}{}: {} → {}",
        name(&change.subject),
        name(&change.predicate),
        period(change.period.as_ref()),
        held(&change.before),
        held(&change.after)
    )
}

fn held(answer: &HeldAnswer) -> String {
    let values = answer.values.iter().enumerate().map(|(place, object)| {
        let value = cut(object.value().to_string(), MENTION_BYTES_MAX);
        match answer.units.get(place).or(answer.unit.as_ref()) {
            Some(unit) if !unit.is_empty() => format!("{value} {}", quoted(unit)),
            Some(_) | None => value,
        }
    });
    let rest = answer
        .values_left_out
        .map(|count| format!("… {count} more"));
    match Vec::from_iter(values.chain(rest)).as_slice() {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        list => format!("[{}]", list.join(", ")),
    }
}
