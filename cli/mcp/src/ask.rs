//! The tool `ask`.

use super::arguments::ToolArguments;
use super::call::{ToolCall, with};
use super::hints;
use super::notes::{warnings, with_notes};
use super::references::references;
use api_types::answer::Answer;
use terminal::failure::CommandFailure;

/// Maximum number of predicates in one response.
const QUESTIONS_MAX: usize = 50;
/// Maximum number of pages to read while skipping questions whose claims were all retracted.
const PAGES_MAX: usize = 20;
const NO_SUBJECT: &str = "subject is missing: name an entity like project://apollo, or a tail";
const NOT_BOTH: &str = "tail cannot be combined with subject or incoming";
const PERIODS: &str = "valid_at asks for another period, and \"each\" lists them all.";
pub(super) const NONE_BY_THEN: &str = "There were no claims on that at that time.";

/// Runs the tool `ask`. A single question is answered in full, and several with one line each.
pub(super) fn ask(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let (selector, name) = match (given.text("tail"), given.text("subject")) {
        (Some(tail), None) if !given.is_set("incoming")? => ("tail", tail),
        (Some(_), _) => return Err(CommandFailure::Usage(NOT_BOTH.to_owned())),
        (None, _) if given.has("subject") => ("subject", given.name("subject")?),
        (None, _) => return Err(CommandFailure::Usage(NO_SUBJECT.to_owned())),
    };
    if given.is_set("incoming")? {
        return references(call, given);
    }
    let property = given.text("property");
    let mut selection = vec![(selector, name.clone())];
    selection.extend(property.clone().map(|it| ("predicate", it)));
    let mut terms = [selection, given.parameters()].concat();
    terms.push(("limit", QUESTIONS_MAX.to_string()));
    let valid_at = given.text("valid_at");
    terms.extend(
        valid_at
            .is_none()
            .then(|| ("valid_at", "latest".to_owned())),
    );
    let mut found = call.query(terms.clone())?;
    for _ in 1..PAGES_MAX {
        if found.meta.cursor.is_none() || found.result.answers.iter().any(is_known) {
            break;
        }
        found = call.query(with(&terms, "cursor", found.meta.cursor))?;
    }
    let answers = found.result.answers.iter();
    let shown: Vec<_> = answers
        .filter(|it| property.is_some() || is_known(it))
        .collect();
    let held = call.reply(&found.meta).held(&shown);
    let text = match shown.as_slice() {
        [] if given.text("as_of").is_some() => NONE_BY_THEN.to_owned(),
        [only] if valid_at.is_none() && only.period().is_some() => {
            let begins_ms = only
                .period()
                .and_then(|it| u64::try_from(it.valid_from?).ok());
            match begins_ms > Some(call.now().ms()) {
                true => format!("No value is valid yet. In the first period:\n{held}"),
                false => format!("No value is valid now. In the latest period:\n{held}"),
            }
        }
        _ => held,
    };
    let is_a_miss = !shown.iter().copied().any(is_known) && given.text("cursor").is_none();
    let hints = (is_a_miss && selector == "subject")
        .then(|| hints::for_miss(call, &name, property.as_deref()));
    let has_periods = valid_at.as_deref() != Some("each") && shown.into_iter().any(is_dated);
    let notes = hints
        .into_iter()
        .flatten()
        .chain(has_periods.then(|| PERIODS.to_owned()));
    Ok(with_notes(text, notes.chain(warnings(&found.meta))))
}

/// Whether the question has an answer, at the requested time or in another period.
fn is_known(answer: &Answer) -> bool {
    answer.decided().is_some_and(|it| it.winner.is_some()) || is_dated(answer)
}

fn is_dated(answer: &Answer) -> bool {
    answer.period().is_some() || answer.excluded().iter().any(|it| it.reason == "not_valid")
}
