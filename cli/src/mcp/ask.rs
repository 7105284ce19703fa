//! The tools `ask` and `history`.

use super::answers::{fate, warnings, with_notes};
use super::arguments::ToolArguments;
use super::call::{ToolCall, about, with};
use super::hints;
use super::size::{fitted, page};
use super::statements::{ADDED_META_KEY, ClaimList, in_order, said_at};
use crate::failure::CommandFailure;
use crate::query::labels::other_periods;
use api::answer::Answer;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The most properties in one answer.
const QUESTIONS_MAX: usize = 50;
/// The most pages that are read while all their claims were retracted.
const PAGES_MAX: usize = 20;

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
    let reply = call.reply(&found.meta);
    let text = match shown.as_slice() {
        [] => "There are no claims on that.".to_owned(),
        [answer] => fitted(|value_bytes_max| reply.full(answer, value_bytes_max)),
        answers => page(answers.iter().map(|answer| reply.brief(answer)).collect()),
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
    let statements = statements(&found.result.answers);
    if statements.is_empty() {
        let hints = hints::for_miss(call, &subject, Some(&property));
        let text = "There were never any claims on that.".to_owned();
        return Ok(with_notes(
            text,
            hints.into_iter().chain(warnings(&found.meta)),
        ));
    }
    let reply = call.reply(&found.meta);
    let text = fitted(|value_bytes_max| {
        let line = |(list, fate): &(ClaimList<'_>, String)| {
            format!("{}: {fate}", reply.statement(list, value_bytes_max))
        };
        statements.iter().map(line).collect()
    });
    Ok(with_notes(text, warnings(&found.meta)))
}

/// Whether something holds, now or at another time.
fn is_known(answer: &Answer) -> bool {
    answer.decided().is_some_and(|it| it.winner.is_some()) || !other_periods(answer).is_empty()
}

/// The claims that were made together and came to the same end, the latest first.
fn statements(answers: &[Answer]) -> Vec<(ClaimList<'_>, String)> {
    let counting = answers.iter().flat_map(Answer::candidates);
    let counting = counting.map(|claim| (claim, "counts".to_owned()));
    let excluded = answers.iter().flat_map(Answer::excluded);
    let mut lists = BTreeMap::<_, ClaimList<'_>>::new();
    for (claim, fate) in counting.chain(excluded.map(|it| (&it.claim, fate(it)))) {
        let when = Reverse((said_at(claim), claim.meta.contains_key(ADDED_META_KEY)));
        let key = (when, &claim.authors, &claim.source_hash, fate);
        lists.entry(key).or_default().push(claim);
    }
    let lists = lists.into_iter();
    lists
        .map(|((.., fate), list)| (in_order(list), fate))
        .collect()
}
