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

/// Searches for the words of the subject, and keeps the answers in which it holds as a value.
pub(super) fn references(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let mut terms = with(&given.parameters(), "predicate", given.text("property"));
    terms.extend([("q", subject.clone()), ("limit", HITS_MAX.to_string())]);
    if given.text("valid_at").is_none() {
        terms.push(("valid_at", "each".to_owned()));
    }
    let mut lines = Vec::new();
    let mut warnings = BTreeSet::<&str>::new();
    let mut cursor = given.text("cursor");
    for _ in 0..PAGES_MAX {
        let found = call.get("/v1/search", with(&terms, "cursor", cursor))?;
        let SearchAnswer { result, meta } = understood(found)?;
        let names = AuthorNames {
            local: &call.names,
            published: &meta.agents,
            sources: &meta.sources,
        };
        for hit in &result.hits {
            let held = ranked(&hit.answer).held.concat();
            if held.iter().any(|claim| claim.object.value() == subject) {
                lines.push(AgentReply(names, call.client.zone()).brief(&hit.answer));
            }
        }
        warnings.extend(meta.index_behind.then_some(INDEX_BEHIND));
        warnings.extend(meta.may_be_incomplete.then_some(INCOMPLETE));
        // Hits with all the words come first, and only those can have the subject as their value.
        cursor = meta
            .cursor
            .filter(|_| result.hits.last().is_none_or(|hit| hit.all_words));
        if cursor.is_none() || lines.len() >= HITS_MAX {
            break;
        }
    }
    let text = match lines.is_empty() {
        true if cursor.is_some() || !warnings.is_empty() => "Nothing so far.".to_owned(),
        true => "Nothing refers to that name.".to_owned(),
        false => page(lines),
    };
    let notes = warnings.into_iter().map(str::to_owned);
    Ok(with_notes(text, notes.chain(more(cursor.as_deref()))))
}
