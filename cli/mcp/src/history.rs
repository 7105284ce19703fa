//! The tool `history`: every statement, the latest first, with what became of it.

use super::arguments::ToolArguments;
use super::ask::NONE_BY_THEN;
use super::call::{ToolCall, about, with};
use super::changes::changes;
use super::hints;
use super::lists::{ClaimList, in_order, said_at};
use super::notes::{warnings, with_notes};
use super::size::fitted;
use api_types::answer::{Answer, Excluded};
use model::lens::ADDED_META_KEY;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use terminal::failure::CommandFailure;

/// Maximum number of pages of periods to read.
const PAGES_MAX: usize = 50;
const TOO_MANY_PERIODS: &str =
    "There are too many periods: claims on later ones may be wrongly shown as replaced.";

pub(super) fn history(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    if let Some(since) = given.text("since") {
        return changes(call, given, &since);
    }
    let Some((subject, property)) = given.text("subject").zip(given.text("property")) else {
        let what = "subject or property is missing: give both, or since";
        return Err(CommandFailure::Usage(what.to_owned()));
    };
    let mut terms = [about(&subject, Some(&property)), given.parameters()].concat();
    terms.push(("lens", "none".to_owned()));
    let mut found = call.query(with(&terms, "valid_at", Some("any".to_owned())))?;
    // The timeline tells which claims count in some period.
    terms.push(("valid_at", "each".to_owned()));
    let mut cursor = None;
    for _ in 0..PAGES_MAX {
        let page = call.query(with(&terms, "cursor", cursor))?;
        found.result.answers.extend(page.result.answers);
        cursor = page.meta.cursor;
        if cursor.is_none() {
            break;
        }
    }
    let statements = with_fates(&found.result.answers);
    let reply = call.reply(&found.meta);
    let text = match statements.is_empty() {
        true if given.text("as_of").is_some() => NONE_BY_THEN.to_owned(),
        true => "There were never any claims on that.".to_owned(),
        false => fitted(|bytes_max| {
            let lines = statements.iter();
            lines
                .map(|(list, fate)| format!("{}: {fate}", reply.statement(list, bytes_max)))
                .collect()
        }),
    };
    let hints = statements
        .is_empty()
        .then(|| hints::for_miss(call, &subject, Some(&property)));
    let notes = hints.into_iter().flatten().chain(warnings(&found.meta));
    Ok(with_notes(
        text,
        notes.chain(cursor.map(|_| TOO_MANY_PERIODS.to_owned())),
    ))
}

/// Groups claims that were made together and have the same outcome, latest first.
fn with_fates(answers: &[Answer]) -> Vec<(ClaimList<'_>, String)> {
    let excluded = answers.iter().flat_map(Answer::excluded);
    let mut fates = BTreeMap::from_iter(excluded.map(|it| (&it.claim.id, (&it.claim, fate(it)))));
    let counting = answers.iter().flat_map(Answer::candidates);
    fates.extend(counting.map(|claim| (&claim.id, (claim, "counts".to_owned()))));
    let mut lists = BTreeMap::<_, ClaimList<'_>>::new();
    for (claim, fate) in fates.into_values() {
        let from = claim.period.as_ref().map(|it| it.valid_from);
        let when = Reverse((
            said_at(claim),
            claim.meta.contains_key(ADDED_META_KEY),
            from,
        ));
        let key = (when, &claim.authors, &claim.source_hash, fate);
        lists.entry(key).or_default().push(claim);
    }
    Vec::from_iter(
        lists
            .into_iter()
            .map(|((.., fate), list)| (in_order(list), fate)),
    )
}

/// Describes why a claim is excluded from answers, such as "retracted".
pub(super) fn fate(excluded: &Excluded) -> String {
    let what = match &*excluded.reason {
        "outdated" | "superseded" => "replaced",
        "repeated" => "was already in the list",
        "retracted" => "retracted",
        "dropped" => "dropped by a later edition",
        "quarantined" => "quarantined by a curator",
        "source_withdrawn" => "its source was withdrawn",
        "superseded_epoch" => "its epoch was superseded",
        _ => &excluded.explanation,
    };
    match excluded.retraction_reason.as_deref() {
        None | Some("") => what.to_owned(),
        Some(reason) => format!("{what}: {reason}"),
    }
}
