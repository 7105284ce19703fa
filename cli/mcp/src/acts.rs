//! The tools `remember` and `forget`. The node drafts their records.

use super::answers::ranked;
use super::arguments::ToolArguments;
use super::call::{ToolCall, about};
use super::hints;
use super::numerals::match_stored_types;
use super::outcome::{forgotten, outcome, remaining};
use super::size::{bounded, joined};
use api_types::acts::ActRequest;
use api_types::answer::QueryAnswer;
use model::acts::ActKind;
use model::record::{ClaimMarks, Object, SourceClass};
use stemedb_client::ActReceipt;
use terminal::failure::CommandFailure;

/// Hint for an `add` with opposing values before format version 4, where two agents' lists compete
/// instead of merging.
const OWN_LIST_ONLY: &str =
    "`add` extends only your own list. If the values of others are true too, `add` them.";
const RETYPED: &str = "A value was stored in the type, number or text, that it already has here.";
const QUOTED_LIST: &str = "The value is a single string. For a list, send an array without quotes.";

pub(super) fn remember(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let property = given.name("property")?;
    let adds = given.is_set("add")?;
    let kind = if adds { ActKind::Add } else { ActKind::Say };
    let mut act = request(call, given, kind)?;
    let tier = call.memory.schemes.class_of(&act.subject);
    act.source_class = (tier != SourceClass::Community).then(|| tier.as_str().to_owned());

    let lock = call.lock(&act.subject);
    let is_retyped = match_stored_types(call, &mut act, kind);
    act.now = call.now().ms();
    let mut hints = Vec::new();
    let mut competes = false;
    let mut unembedded = None;
    let done = call
        .client
        .act_with(&act, &call.memory.key.secret, |drafts, effect| {
            let mut marks = drafts
                .iter()
                .map(|it| ClaimMarks::of(it.claim.meta.pairs()));
            competes = adds && marks.any(|it| !it.is_addition());
            if let Some(embedder) = &call.memory.embedder {
                unembedded = embedder.complete(call, drafts).err().or(unembedded.take());
            }
            // Compute hints before the write, while the new names are not yet in use.
            if !effect.unread && effect.kept.count == 0 && effect.ended.count == 0 {
                hints = hints::for_write(call, &act.subject, &property);
            }
        })?;
    let after = afterwards(call, &act, &done).ok();
    drop(lock);

    let answer = after
        .as_ref()
        .and_then(|page| Some((page.result.answers.first()?, &page.meta)));
    let mut lines = match answer {
        Some((answer, meta)) => outcome(call, call.reply(meta), answer, &done),
        None => vec!["Stored, but could not check whether the value wins.".to_owned()],
    };
    let is_opposed = answer.is_some_and(|(answer, _)| !ranked(answer).overruled.is_empty());
    lines.extend((competes && is_opposed).then(|| OWN_LIST_ONLY.to_owned()));
    lines.extend(is_quoted_list(&given.values()?).then(|| QUOTED_LIST.to_owned()));
    lines.extend(is_retyped.then(|| RETYPED.to_owned()));
    let is_partial = done.effect.unread || done.effect.abridged;
    let outlasting = done.effect.outlasting_note();
    lines.extend(outlasting.map(|note| format!("{note} To end it, call forget with ended.")));
    lines.extend(is_partial.then_some(done.effect.explanation));
    lines
        .extend(unembedded.map(|why| format!("A later search will try to add its vector: {why}.")));
    lines.extend(hints);
    Ok(bounded(joined(&lines)))
}

pub(super) fn forget(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let is_empty = |name: &&str| given.has(name) && given.text(name).is_none();
    if let Some(name) = ["ended", "period"].into_iter().find(is_empty) {
        let what = format!("{name} is empty: leave it out to forget the value for all times");
        return Err(CommandFailure::Usage(what));
    }
    let ended = given.text("ended");
    let kind = ended.as_ref().map_or(ActKind::Forget, |_| ActKind::End);
    let mut act = request(call, given, kind)?;
    if ended.is_some() && act.period.is_some() {
        return Err(CommandFailure::Usage(
            "give either ended or period".to_owned(),
        ));
    }
    act.period = ended.or(act.period);
    if act.predicate.is_none() && given.has("property") {
        let what = "property is empty: leave it out to forget the whole subject";
        return Err(CommandFailure::Usage(what.to_owned()));
    }
    let lock = call.lock(&act.subject);
    match_stored_types(call, &mut act, kind);
    let done = call.client.act(&act, &call.memory.key.secret)?;
    drop(lock);

    let left = afterwards(call, &act, &done).map(|page| remaining(call, &page));
    if !done.retracted.is_empty() || !done.stated.is_empty() {
        let said = match kind == ActKind::End {
            true => vec!["Ended. It still holds for earlier times.".to_owned()],
            false => forgotten(&done),
        };
        return Ok(bounded(joined(&[said, left.unwrap_or_default()].concat())));
    }
    if done.effect.leaves_values() {
        return Err(CommandFailure::Refused(done.effect.explanation));
    }
    let mut left = left?;
    if left.is_empty() {
        left = hints::for_miss(call, &act.subject, act.predicate.as_deref());
    }
    let why = match act.act == ActKind::End.as_str() {
        true => "you have no such claim that holds then, and can end only your own.",
        false => "you have no such claim, and can forget only your own.",
    };
    left.insert(0, why.to_owned());
    Err(CommandFailure::Refused(left.join(" ")))
}

fn request(
    call: &ToolCall<'_>,
    given: &ToolArguments,
    kind: ActKind,
) -> Result<ActRequest, CommandFailure> {
    let values = given.values()?;
    let unit = given.text("unit");
    if unit.is_some() && !values.iter().any(|it| matches!(it, Object::Number(_))) {
        return Err(CommandFailure::Usage(
            "unit: the value must be a number, without quotes".to_owned(),
        ));
    }
    let act = ActRequest {
        predicate: given.text("property"),
        period: given.text("period"),
        reason: given.text("reason"),
        confidence: given.number("confidence")?,
        ..ActRequest::new(
            kind,
            call.memory.key.agent_id(),
            call.now(),
            &given.name("subject")?,
        )
    };
    Ok(act.with_values(&values, unit.as_deref()))
}

/// Queries the answers after an act, for the act's period.
fn afterwards(
    call: &ToolCall<'_>,
    act: &ActRequest,
    done: &ActReceipt,
) -> Result<QueryAnswer, CommandFailure> {
    let mut terms = about(&act.subject, act.predicate.as_deref());
    let named = done.period.as_ref().filter(|_| act.period.is_some());
    terms.push((
        "valid_at",
        named.map_or("latest", |it| &it.valid_at).to_owned(),
    ));
    call.query(terms)
}

/// Whether the only value is a string that contains a JSON array, as some clients send lists.
fn is_quoted_list(values: &[Object]) -> bool {
    let is_list = |text: &str| serde_json::from_str::<Vec<serde_json::Value>>(text).is_ok();
    matches!(values, [Object::Text(text)] if is_list(text.as_str()))
}
