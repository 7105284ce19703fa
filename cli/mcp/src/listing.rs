//! The tools `subjects` and `words`: the names in use.

use super::arguments::ToolArguments;
use super::call::{ToolCall, has_value, with};
use super::notes::{INCOMPLETE, INDEX_BEHIND, more, with_notes};
use super::size::{BYTES_MAX, bounded, joined};
use api_types::answer::Terms;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;

const SUBJECTS_DEFAULT: usize = 50;
/// The number of questions or predicates to fetch per request.
const PAGE: usize = 500;
/// Maximum number of pages to read in one tool call.
const PAGES_MAX: usize = 20;
/// Maximum number of predicates to list.
const WORDS_MAX: usize = 200;
/// The subject prefix under which agents publish their names. These subjects are opaque ids, so
/// they are listed only if a prefix is given.
const AGENT_SCHEME: &str = "agent://";

/// Lists the subjects on which a claim counts. It reads the store, because the text index also
/// contains forgotten subjects.
pub(super) fn subjects(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let limit = given.limit(SUBJECTS_DEFAULT)?;
    let terms = given.parameters();
    let has_prefix = given.text("prefix").is_some();
    let read = |cursor: &Option<String>, limit: usize| {
        let terms = with(&terms, "cursor", cursor.clone());
        call.questions(with(&terms, "limit", Some(limit.to_string())))
    };
    let mut subjects = Vec::<String>::new();
    let mut bytes = 0;
    let mut cursor = given.text("cursor");
    let mut may_be_incomplete = false;
    for _ in 0..PAGES_MAX {
        let page = read(&cursor, PAGE)?;
        may_be_incomplete |= page.meta.may_be_incomplete;
        let mut beyond = None;
        for (place, answer) in page.result.answers.iter().enumerate() {
            let (subject, _) = answer.question();
            let is_hidden = !has_prefix && subject.starts_with(AGENT_SCHEME);
            if is_hidden || !has_value(answer) || subjects.last().is_some_and(|it| it == subject) {
                continue;
            }
            bytes += subject.len() + 1;
            if subjects.len() == limit || bytes > BYTES_MAX {
                beyond = Some(place);
                break;
            }
            subjects.push(subject.to_owned());
        }
        // Cursors exist only at page ends, so request a page that ends at the last listed subject.
        cursor = match beyond {
            None => page.meta.cursor,
            Some(0) => cursor,
            Some(place) => read(&cursor, place)?.meta.cursor,
        };
        if beyond.is_some() || cursor.is_none() {
            break;
        }
    }
    let notes = more(cursor.as_deref()).into_iter();
    let notes = notes.chain(may_be_incomplete.then(|| INCOMPLETE.to_owned()));
    Ok(with_notes(listed(&subjects), notes))
}

/// Lists the predicates in use, those with the most claims first.
pub(super) fn words(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let mut terms = with(&given.parameters(), "limit", Some(PAGE.to_string()));
    let mut words = BTreeMap::<String, u64>::new();
    let mut is_behind = false;
    let mut may_be_incomplete = false;
    for _ in 0..PAGES_MAX {
        let page: Terms = understood(call.client.get_in_turn("/v1/terms", &terms)?.taken()?)?;
        is_behind |= page.index_behind;
        may_be_incomplete |= page.may_be_incomplete;
        for word in page.terms {
            *words.entry(word.name).or_default() += word.claims;
        }
        if page.cursor.is_none() {
            break;
        }
        terms = with(&terms, "after", page.cursor);
    }
    let standing = standing_properties(call, given);
    if let Some(standing) = &standing {
        words.retain(|name, _| standing.contains(name));
    }
    let mut words = Vec::from_iter(words);
    words.sort_by_key(|(_, claims)| Reverse(*claims));
    let lines = words.iter().take(WORDS_MAX);
    let lines: Vec<_> = lines
        .map(|(name, claims)| format!("{name} ({claims})"))
        .collect();
    let notes = [
        (
            words.len() > WORDS_MAX,
            "There are more properties: give a subject prefix.",
        ),
        (
            standing.is_none() && !words.is_empty(),
            "Forgotten properties may be among these: give a narrower subject prefix.",
        ),
        (is_behind, INDEX_BEHIND),
        (may_be_incomplete, INCOMPLETE),
    ];
    let notes = notes.into_iter().filter(|(applies, _)| *applies);
    Ok(with_notes(
        listed(&lines),
        notes.map(|(_, note)| note.to_owned()),
    ))
}

/// Returns the predicates on which a claim counts, to filter out forgotten ones that the text index
/// still has. `None` unless all questions fit in one page.
fn standing_properties(call: &ToolCall<'_>, given: &ToolArguments) -> Option<BTreeSet<String>> {
    let terms = with(&given.parameters(), "limit", Some(PAGE.to_string()));
    let page = call.questions(terms).ok()?;
    let answers = page.result.answers.iter();
    let standing = answers.filter(|answer| has_value(answer));
    let properties = standing.map(|answer| answer.question().1.to_owned());
    page.meta.cursor.is_none().then(|| properties.collect())
}

fn listed(lines: &[String]) -> String {
    match lines {
        [] => "There are none.".to_owned(),
        lines => bounded(joined(lines)),
    }
}
