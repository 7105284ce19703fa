//! The tool `remember`: signs claims, and tells how they came out.
//!
//! A value joins a list under the list's timestamp. The other values are not stated again, so they
//! keep their votes, sources and vectors, and two servers can add to one list at the same time.

use super::answers::{AgentReply, fate, is_tie, ranked, values};
use super::arguments::ToolArguments;
use super::call::{ToolCall, about, with};
use super::hints;
use super::size::{MENTION_BYTES_MAX, bounded, joined};
use super::statements::{
    ADDED_META_KEY, ClaimList, POSITION_META_KEY, agree, in_order, position, states,
};
use crate::failure::CommandFailure;
use crate::query::survey::counting;
use crate::signing::{refused, signed_line, sole_author};
use api::answer::{Answer, Claim};
use model::record::{Confidence, Lifecycle, Meta, Object, Predicate, Subject, Validity, Vector};
use model::{Assertion, InputRefusal, Timestamp};
use std::collections::BTreeSet;

const CONFIDENCE_DEFAULT: f64 = 0.5;
/// How far a claim is dated ahead to follow the agent's last, whose clock may have been fast.
/// Lenses count no later time.
const AHEAD_MS_MAX: u64 = 5 * 60 * 1000;

pub(super) fn remember(
    call: &ToolCall<'_>,
    given: &ToolArguments,
) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let property = given.name("property")?;
    let adds = given.is_set("add")?;
    let mut objects = given.values()?;
    let confidence = given.number("confidence")?;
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
    let mut lines = match after.and_then(|page| Some((page.result.answers.first()?, &page.meta))) {
        Some((answer, meta)) => outcome(call, call.reply(meta), answer, (&before, &ids)),
        None => vec!["Stored. Whether it holds could not be read.".to_owned()],
    };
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

/// How the claims with the `new` ids came out, and what became of the agent's claims from `before`.
fn outcome(
    call: &ToolCall<'_>,
    reply: AgentReply<'_>,
    answer: &Answer,
    (before, new): (&[&Claim], &BTreeSet<String>),
) -> Vec<String> {
    let mention = |list: &[&Claim]| values(list, MENTION_BYTES_MAX);
    let own = in_order(
        counting(answer)
            .into_iter()
            .filter(|it| call.is_own(it))
            .collect(),
    );
    let ranked = ranked(answer);
    let (lost, rivals): (Vec<_>, Vec<_>) =
        (ranked.overruled.into_iter()).partition(|list| list.iter().all(|it| call.is_own(it)));
    let lost = lost.concat();
    let excluded = answer
        .excluded()
        .iter()
        .find(|it| new.contains(&it.claim.id));
    let is_listed = new.is_empty() || own.iter().any(|claim| new.contains(&claim.id));

    let done = if new.is_empty() {
        "You had that already"
    } else {
        "Stored"
    };
    let verdict = match excluded.filter(|_| !is_listed) {
        Some(excluded) => format!("but it does not count: {}", fate(excluded)),
        None if !is_listed => "but it is not among the claims that count.".to_owned(),
        None if lost.is_empty() => "and it holds.".to_owned(),
        None if lost.len() == own.len() => "but it does not hold.".to_owned(),
        None => format!("but {} does not hold.", mention(&lost)),
    };
    let mut lines = vec![format!("{done}, {verdict}")];
    if !is_listed || !lost.is_empty() {
        lines.extend(
            (!ranked.held.is_empty()).then(|| format!("holds: {}", reply.mention(&ranked.held))),
        );
        lines.extend(
            answer
                .decided()
                .filter(|_| is_listed)
                .map(|it| reply.why(it)),
        );
    } else {
        let is_own_value = |claim: &Claim| is_among(claim, &own);
        let others = ranked.held.into_iter().map(|list| {
            list.into_iter()
                .filter(|claim| !is_own_value(claim))
                .collect::<ClaimList<'_>>()
        });
        let others: Vec<_> = others.filter(|list| !list.is_empty()).collect();
        lines.extend(
            (!others.is_empty()).then(|| format!("holds as well: {}", reply.mention(&others))),
        );
        lines
            .extend((!rivals.is_empty()).then(|| format!("overruled: {}", reply.mention(&rivals))));
        lines.extend(
            answer
                .decided()
                .filter(|it| is_tie(it))
                .map(|it| reply.why(it)),
        );
    }
    if own.len() > 1 && own.iter().any(|claim| !new.contains(&claim.id)) {
        lines.push(format!("Your list is now {}.", mention(&own)));
    }
    let replaced: Vec<_> = before
        .iter()
        .copied()
        .filter(|it| !is_among(it, &own))
        .collect();
    if is_listed && !replaced.is_empty() {
        let replaced = mention(&replaced);
        lines.push(format!(
            "It replaces your {replaced}. If that is true too, `add` it again."
        ));
    }
    lines
}

/// Whether a list has the value of a claim.
fn is_among(claim: &Claim, list: &[&Claim]) -> bool {
    let value = claim.object.compared();
    list.iter().any(|other| {
        let is_in_row = claim.value_row.is_some() && claim.value_row == other.value_row;
        is_in_row || claim.id == other.id || value.is_some_and(|it| states(&other.object, it))
    })
}
