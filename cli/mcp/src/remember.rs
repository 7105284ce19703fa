//! The tool `remember`: signs claims, and tells how they came out.
//!
//! A value joins a list under the list's timestamp. The other values are not stated again, so they
//! keep their votes, sources and vectors, and two servers can add to one list at the same time.

use super::answers::ranked;
use super::arguments::ToolArguments;
use super::call::{ToolCall, about, with};
use super::hints;
use super::outcome::outcome;
use super::size::{bounded, joined};
use super::statements::{
    ADDED_META_KEY, CONFIDENCE_DEFAULT, POSITION_META_KEY, agree, in_order, position, states,
};
use api_types::answer::{Answer, Claim};
use model::record::{Confidence, Lifecycle, Meta, Object, Predicate, Subject, Validity, Vector};
use model::{Assertion, InputRefusal, Timestamp};
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use terminal::failure::CommandFailure;

/// How far a claim is dated ahead to follow the agent's last, whose clock may have been fast.
/// Lenses count no later time.
const AHEAD_MS_MAX: u64 = 5 * 60 * 1000;
/// An agent signs no value that it did not name, so the lists of two agents compete.
const OWN_LIST_ONLY: &str =
    "`add` extends only your own list. If the values of others are true too, `add` them.";
const QUOTED_LIST: &str = "The value is one text. For a list, send an array without quotes.";

pub(super) fn remember(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let property = given.name("property")?;
    let adds = given.is_set("add")?;
    let mut objects = given.values()?;
    let confidence = given.number("confidence")?;
    let is_quoted_list = matches!(objects.as_slice(), [only] if is_quoted_list(only));
    let question = about(&subject, Some(&property));

    let lock = call.lock(&subject);
    // A key may write without reading, and a cluster may take writes while it cannot answer.
    let earlier = match call.own_claims(with(&question, "aliases", Some("follow".to_owned()))) {
        Ok(page) => Some(page.result.answers),
        Err(failure) if adds => return Err(failure),
        Err(_) => None,
    };
    let is_readable = earlier.is_some();
    let earlier = earlier.unwrap_or_default();
    let before = earlier.iter().flat_map(Answer::candidates);
    let before = in_order(before.filter(|claim| call.is_own(claim)).collect());
    if adds {
        objects = missing(objects, &before);
    }
    let now = call.now().ms();
    let draft = match before.last().filter(|_| adds) {
        Some(last) => StatementDraft::joining(last, &before, now),
        None => StatementDraft::replacing(&earlier, now, adds || objects.len() > 1),
    };
    let confidence = confidence.unwrap_or(draft.confidence);
    let signed = StatementDraft {
        confidence,
        ..draft
    }
    .signed(call, (&subject, &property), objects);
    let (ids, records): (BTreeSet<_>, Vec<_>) = signed
        .map_err(|refusal| refused(&refusal))?
        .into_iter()
        .unzip();
    // Before the write, while the new names are not yet in use.
    let hints =
        (is_readable && before.is_empty()).then(|| hints::for_write(call, &subject, &property));
    call.send(&records)?;
    let after = call.query(question);
    drop(lock);

    let after = after.as_ref().ok();
    let answer = after.and_then(|page| Some((page.result.answers.first()?, &page.meta)));
    let mut lines = match answer {
        Some((answer, meta)) => outcome(call, call.reply(meta), answer, (&before, &ids)),
        None => vec!["Stored. Whether it holds could not be read.".to_owned()],
    };
    let is_opposed = answer.is_some_and(|(answer, _)| !ranked(answer).overruled.is_empty());
    lines.extend((adds && is_opposed).then(|| OWN_LIST_ONLY.to_owned()));
    lines.extend(is_quoted_list.then(|| QUOTED_LIST.to_owned()));
    lines.extend(hints.into_iter().flatten());
    Ok(bounded(joined(&lines)))
}

/// What the claims of one call share.
#[derive(Clone, Copy)]
struct StatementDraft {
    timestamp_ms: u64,
    confidence: f64,
    /// That of the first value, if they are of a list.
    position: Option<u64>,
    /// The time now, if the timestamp is that of an earlier list. It also gives a value that was
    /// retracted and is added again a new id.
    added_ms: Option<u64>,
}

impl StatementDraft {
    /// A statement that is later than all of the agent's earlier ones, also within a millisecond.
    fn replacing(earlier: &[Answer], now: u64, is_list: bool) -> Self {
        let excluded = earlier
            .iter()
            .flat_map(Answer::excluded)
            .map(|it| &it.claim);
        let claims = earlier.iter().flat_map(Answer::candidates).chain(excluded);
        let later = claims.map(|claim| claim.timestamp + 1);
        Self {
            timestamp_ms: later
                .filter(|ms| *ms <= now + AHEAD_MS_MAX)
                .fold(now, u64::max),
            confidence: CONFIDENCE_DEFAULT,
            position: is_list.then_some(0),
            added_ms: None,
        }
    }

    fn joining(last: &Claim, list: &[&Claim], now: u64) -> Self {
        let next = position(last).map_or(0, |last| last.saturating_add(1));
        Self {
            timestamp_ms: last.timestamp,
            confidence: last.confidence.get(),
            position: Some(next.max(list.len() as u64)),
            added_ms: Some(now),
        }
    }

    /// The id and the record of a claim for each value.
    fn signed(
        self,
        call: &ToolCall<'_>,
        (subject, property): (&str, &str),
        objects: Vec<Object>,
    ) -> Result<Vec<(String, Vec<u8>)>, InputRefusal> {
        let key = &call.memory.key;
        let sign = |(offset, object): (u64, Object)| {
            let position = self.position.map(|first| first.saturating_add(offset));
            let meta = [
                (ADDED_META_KEY, self.added_ms),
                (POSITION_META_KEY, position),
            ];
            let meta = meta
                .into_iter()
                .filter_map(|(key, it)| Some((key.to_owned(), it?.to_string())));
            let claim = Assertion {
                authors: sole_author(key.agent_id())?,
                timestamp: Timestamp::from_ms(self.timestamp_ms).unwrap_or(Timestamp::EPOCH),
                subject: Subject::new(subject)?,
                predicate: Predicate::new(property)?,
                object,
                confidence: Confidence::new(self.confidence)?,
                source_class: call.memory.schemes.class_of(subject),
                lifecycle: Lifecycle::Proposed,
                source_hash: None,
                parent_hash: None,
                epoch: None,
                visual_hash: None,
                vector: Vector::default(),
                validity: Validity::new(None, None)?,
                meta: match position {
                    Some(_) => Meta::new(meta.collect())?,
                    None => Meta::default(),
                },
            };
            signed_line(claim.into(), key).map(|(id, line)| (id.to_string(), line))
        };
        (0..).zip(objects).map(sign).collect()
    }
}

/// Whether a value is a list as JSON in a text, as some clients send one.
fn is_quoted_list(object: &Object) -> bool {
    let is_list = |text: &str| serde_json::from_str::<Vec<serde_json::Value>>(text).is_ok();
    matches!(object, Object::Text(text) if is_list(text.as_str()))
}

/// The values that a list lacks, each once.
fn missing(objects: Vec<Object>, list: &[&Claim]) -> Vec<Object> {
    let mut missing = Vec::<Object>::new();
    for object in objects {
        let is_listed = list.iter().any(|it| states(&it.object, (&object).into()));
        if !is_listed && !missing.iter().any(|it| agree(it.into(), (&object).into())) {
            missing.push(object);
        }
    }
    missing
}
