//! The tool `contested`: the results of `stemedb contested`, one line per question.

use super::arguments::ToolArguments;
use super::call::{ToolCall, about};
use super::lists::{ClaimList, by_author, is_addition};
use super::notes::{INCOMPLETE, more, with_notes};
use super::size::{MENTION_BYTES_MAX, page};
use super::values::{period, values};
use answers::contested::{ContestedCommand, ContestedListing, LEFT_OUT, parse_cursor};
use answers::{AliasTerms, ComparisonTerms};
use api_types::answer::{Conflict, Contested};
use std::collections::BTreeMap;
use terminal::failure::CommandFailure;
use terminal::text::grouped;

/// Maximum number of questions in one response.
const QUESTIONS_MAX: usize = 10;
/// Maximum number of values shown per question, and of authors per value.
const SHOWN_MAX: usize = 4;

pub(super) fn contested(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let found = findings(call, given)?;
    let lines = found.answers.iter().map(|answer| line(call, answer));
    let text = match found.answers.is_empty() {
        true if found.cursor.is_some() => "Nothing so far.".to_owned(),
        true => format!("Nothing is contested. {LEFT_OUT}"),
        false => page(lines.collect::<Result<_, _>>()?),
    };
    let notes = [
        (found.cursor.is_some()).then(|| format!("{} are contested in all.", grouped(found.count))),
        more(found.cursor.as_deref()),
        found.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
    ];
    let notes = notes.into_iter().flatten().chain(found.warnings);
    Ok(with_notes(text, notes))
}

fn findings(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<ContestedListing, CommandFailure> {
    let cursor = given.text("cursor").map(|it| parse_cursor(&it)).transpose();
    let valid_at = given
        .parameters()
        .into_iter()
        .find(|(name, _)| *name == "valid_at");
    let command = ContestedCommand {
        prefix: given.text("prefix"),
        whole_segments: given.scope.is_whole,
        predicate: None,
        kind: None,
        comparison: ComparisonTerms::default(),
        mine: false,
        valid_at: valid_at.map(|(_, time)| time),
        aliases: AliasTerms::default(),
        limit: Some(QUESTIONS_MAX),
        csv: false,
        out: None,
        raw: false,
        cursor: cursor.map_err(|expected| CommandFailure::Usage(format!("cursor: {expected}")))?,
    };
    command.list(&call.client, &call.memory.keys)
}

/// Formats a question's competing statements and their authors as one line.
fn line(call: &ToolCall<'_>, answer: &Contested) -> Result<String, CommandFailure> {
    let Contested {
        subject,
        predicate,
        conflict,
        decision,
        ..
    } = answer;
    let (additions, statements): (Vec<_>, Vec<_>) = sides(conflict)
        .into_iter()
        .partition(|(_, claims)| !claims.is_empty() && claims.iter().copied().all(is_addition));
    // A conflict has no author names, so get them from a query.
    let mut terms = about(subject, Some(predicate));
    terms.extend([("lens", "none".to_owned()), ("valid_at", "any".to_owned())]);
    let meta = call.query(terms)?.meta;
    let names = call.reply(&meta).0;
    let side = |(values, claims): &(String, ClaimList<'_>)| {
        let mut who: Vec<_> = claims
            .iter()
            .take(SHOWN_MAX)
            .map(|it| names.of(it))
            .collect();
        who.extend(
            (claims.len() > SHOWN_MAX).then(|| format!("{} more", claims.len() - SHOWN_MAX)),
        );
        format!("{values} ({})", who.join(", "))
    };
    let listed = |sides: &[(String, ClaimList<'_>)], separator: &str| {
        let mut shown = Vec::from_iter(sides.iter().take(SHOWN_MAX).map(side));
        shown.extend((sides.len() > SHOWN_MAX).then(|| "others".to_owned()));
        shown.join(separator)
    };
    let parts = [
        (!statements.is_empty()).then(|| listed(&statements, " against ")),
        (!additions.is_empty()).then(|| format!("added: {}", listed(&additions, ", "))),
    ];
    let shown = Vec::from_iter(parts.into_iter().flatten()).join("; ");
    let since = match decision.as_ref().map(|it| it.sources_changed) {
        Some(true) => "; the sources have changed since a curator decided",
        Some(false) => "; a curator's decision is challenged",
        None => "",
    };
    Ok(format!("{subject} {predicate}: {shown}{since}"))
}

/// Returns the competing statements by descending weight, each with one claim per author.
fn sides(conflict: &Conflict) -> Vec<(String, ClaimList<'_>)> {
    let claims = conflict.values.iter().flat_map(|value| &value.claims);
    let claims: BTreeMap<_, _> = claims.map(|claim| (&claim.id, claim)).collect();
    let lists = conflict.statements.iter().map(|statement| {
        let authors = by_author(
            statement
                .claims
                .iter()
                .filter_map(|id| claims.get(id).copied()),
        );
        // An author who stated a list and then added to it is still a side of the dispute.
        let firsts = Vec::from_iter(
            authors
                .iter()
                .filter_map(|list| list.iter().copied().min_by_key(|it| is_addition(it))),
        );
        let during = period(firsts.first().and_then(|it| it.period.as_ref()));
        let shown = values(&Vec::from_iter(&statement.values), MENTION_BYTES_MAX);
        let more = (statement.values_left_out).map(|count| format!(" and {count} further values"));
        (shown + &more.unwrap_or_default() + &during, firsts)
    });
    let single = conflict.values.iter().filter_map(|value| {
        Some((
            values(&[value.claims.first()?], MENTION_BYTES_MAX),
            Vec::from_iter(&value.claims),
        ))
    });
    match conflict.statements.is_empty() {
        true => single.collect(),
        false => lists.collect(),
    }
}
