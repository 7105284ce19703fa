//! The tool `ask` with `incoming`: the answers whose value is a given subject.

use super::answers::{AgentReply, ranked};
use super::arguments::ToolArguments;
use super::authors::AuthorNames;
use super::call::{ToolCall, with};
use super::notes::{INCOMPLETE, INDEX_BEHIND, more, with_notes};
use super::size::page;
use api_types::answer::SearchAnswer;
use std::collections::BTreeSet;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;

/// The number of hits in one request. No further page is read once so many answers are listed.
const HITS_MAX: usize = 50;
/// Maximum number of pages to read in one tool call.
const PAGES_MAX: usize = 10;
/// In a cursor, separates the index of a name from the node's cursor in the search for that name.
const CURSOR_MARK: char = '~';
const BAD_CURSOR: &str = "the cursor does not belong to this request: ask again without it";
const ONE_NAME: &str = "Only this very name was looked for, since its aliases cannot be listed.";

/// Searches for each name of the subject in turn, and keeps the answers in which it holds as a
/// value.
pub(super) fn references(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let mut terms = with(&given.parameters(), "predicate", given.text("property"));
    terms.push(("limit", HITS_MAX.to_string()));
    if given.text("valid_at").is_none() {
        terms.push(("valid_at", "each".to_owned()));
    }
    let mut lines = Vec::new();
    let mut warnings = BTreeSet::<&str>::new();
    let spellings = all_names(call, given, &subject)?.unwrap_or_else(|| {
        warnings.insert(ONE_NAME);
        vec![subject]
    });
    let (mut index, mut cursor) = position(given.text("cursor"))
        .filter(|(index, _)| *index < spellings.len())
        .ok_or_else(|| CommandFailure::Usage(BAD_CURSOR.to_owned()))?;
    for _ in 0..PAGES_MAX {
        let search = with(&terms, "q", spellings.get(index).cloned());
        let found = call.get("/v1/search", with(&search, "cursor", cursor))?;
        let SearchAnswer { result, meta } = understood(found)?;
        let names = AuthorNames {
            local: &call.names,
            published: &meta.agents,
            sources: &meta.sources,
        };
        for hit in &result.hits {
            let held = ranked(&hit.answer).held.concat();
            // A list with several of the names is shown once, for the first of them.
            let first = spellings.iter().position(|name| {
                held.iter()
                    .any(|claim| claim.object.value() == name.as_str())
            });
            if first == Some(index) {
                lines.push(AgentReply(names, call.client.zone()).brief(&hit.answer));
            }
        }
        warnings.extend(meta.index_behind.then_some(INDEX_BEHIND));
        warnings.extend(meta.may_be_incomplete.then_some(INCOMPLETE));
        // Hits with all the words come first, and only those can have the subject as their value.
        cursor = meta
            .cursor
            .filter(|_| result.hits.last().is_none_or(|hit| hit.all_words));
        index += usize::from(cursor.is_none());
        if index == spellings.len() || lines.len() >= HITS_MAX {
            break;
        }
    }
    let cursor = (index < spellings.len())
        .then(|| format!("{index}{CURSOR_MARK}{}", cursor.unwrap_or_default()));
    let text = match lines.is_empty() {
        true if cursor.is_some() || !warnings.is_empty() => "Nothing so far.".to_owned(),
        true => "Nothing refers to that name.".to_owned(),
        false => page(lines),
    };
    let notes = warnings.into_iter().map(str::to_owned);
    Ok(with_notes(text, notes.chain(more(cursor.as_deref()))))
}

/// Returns the subject and its aliases; `None` if they are too many, or the key may not read it.
fn all_names(
    call: &ToolCall<'_>,
    given: &ToolArguments,
    subject: &str,
) -> Result<Option<Vec<String>>, CommandFailure> {
    let mut terms = given.parameters();
    terms.retain(|(name, _)| *name == "as_of");
    let asked = [("subject", subject), ("aliases", "follow"), ("limit", "1")];
    terms.extend(asked.map(|(name, value)| (name, value.to_owned())));
    let meta = match call.questions(terms) {
        Ok(found) => found.meta,
        Err(CommandFailure::Refused(_)) => return Ok(None),
        Err(failure) => return Err(failure),
    };
    let are_followed = meta.too_many_names.iter().all(|name| name != subject);
    let mut names = vec![subject.to_owned()];
    names.extend(meta.names.into_iter().filter(|name| name != subject));
    Ok(are_followed.then_some(names))
}

/// Splits the tool's cursor into the index of a name and the node's cursor.
fn position(cursor: Option<String>) -> Option<(usize, Option<String>)> {
    let Some(cursor) = cursor else {
        return Some((0, None));
    };
    let (index, rest) = cursor.split_once(CURSOR_MARK)?;
    Some((
        index.parse().ok()?,
        (!rest.is_empty()).then(|| rest.to_owned()),
    ))
}
