//! Formats the results of `remember` and `forget`: the winning, overruled and removed values.

use super::answers::{AgentReply, is_tie, ranked};
use super::call::ToolCall;
use super::history::fate;
use super::lists::{ClaimList, in_order};
use super::size::MENTION_BYTES_MAX;
use super::values::values;
use answers::survey::counting;
use api_types::acts::AffectedClaim;
use api_types::answer::{Answer, Claim, QueryAnswer, ShownPeriod};
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::ActReceipt;

/// Maximum number of predicates named in a response.
const NAMED_MAX: usize = 20;

/// Describes whether the new claims won, and which of the agent's earlier claims they replaced.
pub(super) fn outcome(
    call: &ToolCall<'_>,
    reply: AgentReply<'_>,
    answer: &Answer,
    receipt: &ActReceipt,
) -> Vec<String> {
    let new: BTreeSet<_> = receipt.stated.iter().map(|claim| &claim.id).collect();
    let mention = |list: &[&Claim]| values(list, MENTION_BYTES_MAX);
    let own_authors = call.own_authors(answer);
    let own = in_order(
        counting(answer)
            .into_iter()
            .filter(|it| it.authors == own_authors)
            .collect(),
    );
    let ranked = ranked(answer);
    let (lost, rivals): (Vec<_>, Vec<_>) = (ranked.overruled.into_iter())
        .partition(|list| list.iter().all(|it| it.authors == own_authors));
    let lost = lost.concat();
    let excluded = answer
        .excluded()
        .iter()
        .find(|it| new.contains(&it.claim.id));
    let is_listed = new.is_empty() || own.iter().any(|claim| new.contains(&claim.id));

    let (new_lost, old_lost): (Vec<&Claim>, Vec<&Claim>) =
        lost.iter().copied().partition(|it| new.contains(&it.id));

    let done = if new.is_empty() {
        "Already stored"
    } else {
        "Stored"
    };
    let verdict = match excluded.filter(|_| !is_listed) {
        Some(excluded) => format!("but it does not count: {}", fate(excluded)),
        None if !is_listed => "but it is not among the claims that count.".to_owned(),
        None if lost.is_empty() => "and it holds.".to_owned(),
        None if lost.len() == own.len() => "but it does not hold.".to_owned(),
        None if new.is_empty() || old_lost.is_empty() => {
            format!("but {} does not hold.", mention(&lost))
        }
        None if new_lost.is_empty() => format!(
            "and it holds. Your earlier {} does not.",
            mention(&old_lost)
        ),
        None => format!(
            "but {} does not hold. Nor does your earlier {}.",
            mention(&new_lost),
            mention(&old_lost)
        ),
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
        let is_own_value = |claim: &Claim| {
            claim.authors == own_authors
                || own
                    .iter()
                    .any(|it| it.value_row.is_some() && it.value_row == claim.value_row)
        };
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
    let is_gone = |old: &&AffectedClaim| {
        !receipt
            .stated
            .iter()
            .any(|it| it.object == old.object && it.unit == old.unit)
    };
    let ended = receipt.effect.ended.claims.iter().filter(is_gone);
    let period = receipt.period.as_ref();
    let (wider, replaced): (Vec<_>, Vec<_>) =
        ended.partition(|old| period.is_some_and(|it| reaches_beyond(old, it)));
    if is_listed && !replaced.is_empty() {
        lines.push(replacement(&replaced, period.is_none()));
    }
    if is_listed && !wider.is_empty() {
        let wider = values(&wider, MENTION_BYTES_MAX);
        lines.push(format!("Outside that period, your {wider} stays."));
    }
    lines
}

/// Names the replaced values, and says how to keep them.
fn replacement(replaced: &[&AffectedClaim], is_undated: bool) -> String {
    let mut periods = replaced.iter().filter_map(|it| it.period.as_ref());
    let hint = match is_undated && periods.any(|it| it.valid_to.is_none()) {
        true => {
            "If that was true until now, `forget` the new value and remember it with the period \
             `since today`."
        }
        false => "If that is true too, `add` it again.",
    };
    let replaced = values(replaced, MENTION_BYTES_MAX);
    format!("It replaces your {replaced}. {hint}")
}

/// Whether a claim is also valid outside `period`.
fn reaches_beyond(claim: &AffectedClaim, period: &ShownPeriod) -> bool {
    let end = |it: &ShownPeriod| it.valid_to.unwrap_or(i64::MAX);
    let own = claim.period.as_ref();
    own.is_none_or(|own| own.valid_from < period.valid_from || end(own) > end(period))
}

/// Lists the retracted values by predicate. Values that were already replaced are omitted, unless
/// there are no others.
pub(super) fn forgotten(done: &ActReceipt) -> Vec<String> {
    let ended = &done.effect.ended;
    let counted = |claim: &&AffectedClaim| ended.claims.iter().any(|it| it.id == claim.id);
    let mut properties = BTreeMap::<_, Vec<_>>::new();
    for claim in &done.retracted {
        properties.entry(&claim.predicate).or_default().push(claim);
    }
    let unnamed = properties.len().saturating_sub(NAMED_MAX);
    let mut lines = Vec::new();
    for (property, mut claims) in properties.into_iter().take(NAMED_MAX) {
        // Replaced claims are retracted first, so they are at the front.
        claims.drain(..claims.iter().position(counted).unwrap_or(0));
        lines.push(format!(
            "Forgot {property}: {}.",
            values(&claims, MENTION_BYTES_MAX)
        ));
    }
    lines.extend((unnamed > 0).then(|| format!("Forgot {unnamed} more properties.")));
    lines.extend(
        done.effect
            .leaves_values()
            .then(|| done.effect.explanation.clone()),
    );
    lines
}

/// Lists the values that still win on a page's questions, and the agent's overruled values.
pub(super) fn remaining(call: &ToolCall<'_>, page: &QueryAnswer) -> Vec<String> {
    let reply = call.reply(&page.meta);
    let answers = page.result.answers.iter();
    let line = |answer: &Answer| {
        let ranked = ranked(answer);
        let lost = ranked.overruled.iter().flatten().copied();
        let own_authors = call.own_authors(answer);
        let lost: Vec<_> = lost.filter(|claim| claim.authors == own_authors).collect();
        let yours = match lost.is_empty() {
            true => String::new(),
            false => format!(", against your {}", values(&lost, MENTION_BYTES_MAX)),
        };
        let property = answer.question().1;
        format!(
            "Still holds for {property}: {}{yours}.",
            reply.mention(&ranked.held)
        )
    };
    let known = answers.filter(|answer| !counting(answer).is_empty());
    let mut lines: Vec<_> = known.map(line).take(NAMED_MAX + 1).collect();
    if lines.len() > NAMED_MAX {
        lines.truncate(NAMED_MAX);
        lines.push("More values remain: see `ask`.".to_owned());
    }
    lines
}
