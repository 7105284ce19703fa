//! The tools `ask` and `history`.

use super::arguments::ToolArguments;
use super::call::{ToolCall, about, with};
use super::hints;
use super::notes::{warnings, with_notes};
use answers::labels::other_periods;
use answers::survey::counting;
use api_types::answer::Answer;
use terminal::failure::CommandFailure;

/// The most properties in one answer.
const QUESTIONS_MAX: usize = 50;
/// The most pages that are read while all their claims were retracted.
const PAGES_MAX: usize = 20;
const NONE_BY_THEN: &str = "There were no claims on that by then.";

/// What holds: of one question with who supports it and what it overruled, of several in a line
/// each.
pub(super) fn ask(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let property = given.text("property");
    let mut terms = [about(&subject, property.as_deref()), given.parameters()].concat();
    terms.push(("limit", QUESTIONS_MAX.to_string()));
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
    let is_now = ["as_of", "valid_at"]
        .iter()
        .all(|it| given.text(it).is_none());
    let text = match shown.as_slice() {
        [] if given.text("as_of").is_some() => NONE_BY_THEN.to_owned(),
        [answer] if is_now && let Some(text) = last_held(call, answer)? => text,
        answers => call.reply(&found.meta).held(answers),
    };
    let is_a_miss = !shown.into_iter().any(is_known) && given.text("cursor").is_none();
    let hints = is_a_miss.then(|| hints::for_miss(call, &subject, property.as_deref()));
    Ok(with_notes(
        text,
        hints.into_iter().flatten().chain(warnings(&found.meta)),
    ))
}

/// Every statement, the latest first, with what became of it.
pub(super) fn history(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let property = given.name("property")?;
    let mut terms = [about(&subject, Some(&property)), given.parameters()].concat();
    terms.extend([("lens", "none".to_owned()), ("valid_at", "any".to_owned())]);
    let found = call.query(terms)?;
    let nothing = match given.text("as_of") {
        Some(_) => NONE_BY_THEN,
        None => "There were never any claims on that.",
    };
    let (text, hints) = match call.reply(&found.meta).history(&found.result.answers) {
        Some(text) => (text, Vec::new()),
        None => (
            nothing.to_owned(),
            hints::for_miss(call, &subject, Some(&property)),
        ),
    };
    Ok(with_notes(
        text,
        hints.into_iter().chain(warnings(&found.meta)),
    ))
}

/// What held in the latest period that is over, if nothing holds now.
fn last_held(call: &ToolCall<'_>, answer: &Answer) -> Result<Option<String>, CommandFailure> {
    let past = other_periods(answer).into_iter();
    let past = past.filter(|period| period.to <= call.now().ms().cast_signed());
    let latest = past.max_by_key(|period| period.to);
    let Some(period) = latest.filter(|_| counting(answer).is_empty()) else {
        return Ok(None);
    };
    let then = call.query_in(answer, &period)?;
    let answers: Vec<_> = then.result.answers.iter().collect();
    let held = call.reply(&then.meta).held(&answers);
    Ok(Some(format!(
        "Nothing holds now. In the latest period:\n{held}"
    )))
}

/// Whether something holds, now or at another time.
fn is_known(answer: &Answer) -> bool {
    answer.decided().is_some_and(|it| it.winner.is_some()) || !other_periods(answer).is_empty()
}
