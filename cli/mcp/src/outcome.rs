//! What `remember` tells of a write: whether it holds, against whom, and what it replaced.

use super::answers::{AgentReply, is_tie, ranked, values};
use super::call::ToolCall;
use super::size::MENTION_BYTES_MAX;
use super::statements::{ClaimList, fate, in_order, states};
use answers::survey::counting;
use api_types::answer::{Answer, Claim};
use std::collections::BTreeSet;

/// How the claims with the `new` ids came out, and what became of the agent's claims from `before`.
pub(super) fn outcome(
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
