//! The tool `forget`: retracts the agent's claims of a value, a property or a whole subject.
//!
//! Retracting a statement restores the one that it had replaced. So with the last value of a list,
//! the earlier statements are retracted too.

use super::answers::{ranked, values};
use super::arguments::ToolArguments;
use super::call::{RequestTerms, ToolCall, about, with};
use super::hints;
use super::size::{MENTION_BYTES_MAX, bounded, joined};
use super::statements::{ClaimList, in_order, states};
use answers::survey::counting;
use api_types::answer::{Answer, Claim, QueryAnswer};
use model::RecordId;
use model::lens::{ClaimValue, LensVersion};
use model::record::{Brief, Object};
use signing::signed_retraction;
use std::collections::{BTreeMap, BTreeSet};
use terminal::failure::CommandFailure;

/// The most pages that one call reads. Behind the claims of a large question there are older ones,
/// so each page is read until nothing is left on it.
const READS_MAX: usize = 1_000;
/// The most properties that an answer names.
const NAMED_MAX: usize = 20;

pub(super) fn forget(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let subject = given.name("subject")?;
    let property = given.text("property");
    if property.is_none() && given.has("property") {
        let what = "property is empty: leave it out to forget the whole subject";
        return Err(CommandFailure::Usage(what.to_owned()));
    }
    let question = about(&subject, property.as_deref());
    let mut job = ForgetJob {
        wanted: given.values()?,
        reason: given.text("reason").unwrap_or_default(),
        ..ForgetJob::default()
    };
    let lock = call.lock(&subject);
    let is_done = job.run(call, &question)?;
    drop(lock);

    let mut lines: Vec<_> = job
        .forgotten
        .iter()
        .take(NAMED_MAX)
        .map(|(property, values)| format!("Forgot {property}: {values}."))
        .collect();
    let unnamed = job.forgotten.len().saturating_sub(NAMED_MAX);
    lines.extend((unnamed > 0).then(|| format!("Forgot {unnamed} more properties.")));
    lines.extend((!is_done).then(|| "Some of your claims are left: call again.".to_owned()));
    let left = call.query(question).map(|page| remaining(call, &page));
    if !lines.is_empty() {
        lines.extend(left.unwrap_or_default());
        return Ok(bounded(joined(&lines)));
    }
    let mut left = left?;
    if left.is_empty() {
        left = hints::for_miss(call, &subject, property.as_deref());
    }
    let refusal = "you have no such claim, and can forget only your own.";
    left.insert(0, refusal.to_owned());
    Err(CommandFailure::Refused(left.join(" ")))
}

/// The state of one call.
#[derive(Default)]
struct ForgetJob {
    /// The values to retract; all if there are none.
    wanted: Vec<Object>,
    reason: String,
    /// The ids of the claims retracted so far. The node that is asked next may not know yet.
    retracted: BTreeSet<String>,
    /// The values retracted of each property, as the answer mentions them.
    forgotten: BTreeMap<String, String>,
    /// The timestamp of each statement that lost its last value, by property and validity.
    emptied: BTreeMap<(String, Option<i64>, Option<i64>), u64>,
}

impl ForgetJob {
    /// Retracts page by page. Returns whether it came to the end.
    fn run(
        &mut self,
        call: &ToolCall<'_>,
        question: &RequestTerms,
    ) -> Result<bool, CommandFailure> {
        let mut terms = with(question, "valid_at", Some("any".to_owned()));
        terms.push(("aliases", "follow".to_owned()));
        for _ in 0..READS_MAX {
            let page = call.own_claims(terms.clone())?;
            // Earlier releases do not tell the name under which a claim was made, and a retraction
            // must have it.
            let plain = with(&terms, "aliases", None);
            if page.meta.lens_version < LensVersion::V5.number() && plain != terms {
                terms = plain;
                continue;
            }
            let mut records = Vec::new();
            for answer in &page.result.answers {
                records.extend(self.retractions(call, answer)?);
            }
            call.send(&records)?;
            match page.meta.cursor {
                _ if !records.is_empty() => {}
                None => return Ok(true),
                cursor => terms = with(&terms, "cursor", cursor),
            }
        }
        Ok(false)
    }

    /// The signed retractions for one question, of the oldest claims first: if sending breaks off,
    /// no replaced claim counts again.
    fn retractions(
        &mut self,
        call: &ToolCall<'_>,
        answer: &Answer,
    ) -> Result<Vec<Vec<u8>>, CommandFailure> {
        let (subject, property) = answer.question();
        let excluded = answer.excluded().iter();
        let excluded = excluded.filter(|it| !matches!(&*it.reason, "retracted" | "quarantined"));
        let claims = answer
            .candidates()
            .iter()
            .chain(excluded.map(|it| &it.claim));
        let claims = claims.filter(|it| call.is_own(it) && !self.retracted.contains(&it.id));
        let claims = in_order(claims.collect());
        let targets = match self.wanted.is_empty() {
            true => claims,
            false => self.of_values(answer, &claims),
        };
        let Some(last) = targets.last() else {
            return Ok(Vec::new());
        };
        let counts = |claim: &Claim| answer.candidates().iter().any(|it| it.id == claim.id);
        let named = targets
            .iter()
            .filter(|it| it.timestamp == last.timestamp || counts(it));
        let named = values(&named.copied().collect::<Vec<_>>(), MENTION_BYTES_MAX);
        self.forgotten.entry(property.to_owned()).or_insert(named);
        let mut records = Vec::new();
        for claim in targets {
            self.retracted.insert(claim.id.clone());
            let Some(id) = RecordId::from_hex(&claim.id) else {
                continue;
            };
            let target = (id, claim.stated_subject.as_deref().unwrap_or(subject));
            let reason = Brief::new(self.reason.clone());
            records.push(signed_retraction(&call.memory.key, call.now(), target, reason)?.1);
        }
        Ok(records)
    }

    /// The claims of the wanted values, and the replaced ones that would count again without them.
    fn of_values<'a>(&mut self, answer: &Answer, claims: &[&'a Claim]) -> ClaimList<'a> {
        // Values are matched once: with the very spelling gone, another one would match.
        let is_first = !self.forgotten.contains_key(answer.question().1);
        let wanted = self.wanted.iter().filter(|_| is_first);
        let matching = wanted.flat_map(|it| matching(answer, claims, it));
        let matching: BTreeSet<_> = matching.map(|claim| &claim.id).collect();
        let period = |it: &Claim| (answer.question().1.to_owned(), it.valid_from, it.valid_to);
        let excluded = answer.excluded().iter();
        let outdated = excluded.filter(|it| it.reason == "outdated");
        let outdated: BTreeSet<_> = outdated.map(|it| &it.claim.id).collect();
        // Of each period: the time of the latest statement, and whether all of it goes.
        let mut latest = BTreeMap::new();
        for claim in claims {
            let (time, goes) = latest
                .entry(period(claim))
                .or_insert((claim.timestamp, true));
            *goes = matching.contains(&claim.id) && (*goes || *time < claim.timestamp);
            *time = claim.timestamp;
        }
        // In a large question, a replaced statement shows only once it counts again.
        let is_restored = |claim: &Claim| {
            (self.emptied.get(&period(claim))).is_some_and(|time| claim.timestamp < *time)
        };
        let is_replaced = |claim: &Claim| {
            outdated.contains(&claim.id) && latest.get(&period(claim)).is_some_and(|it| it.1)
        };
        let goes = |it: &&Claim| matching.contains(&it.id) || is_replaced(it) || is_restored(it);
        let targets: ClaimList<'a> = claims.iter().copied().filter(goes).collect();
        // Where a predicate has many values, older claims count on, and none is restored.
        let keeps_some = |key: &_| {
            claims
                .iter()
                .any(|it| period(it) == *key && !targets.iter().any(|to| to.id == it.id))
        };
        let emptied = latest
            .into_iter()
            .filter(|(key, (_, goes))| *goes && !keeps_some(key));
        let emptied: Vec<_> = emptied.map(|(key, (time, _))| (key, time)).collect();
        self.emptied.extend(emptied);
        targets
    }
}

/// The claims of a value: in this very spelling if one of those counts, else in any, and as a text
/// or a number.
fn matching<'a>(answer: &Answer, claims: &[&'a Claim], wanted: &Object) -> ClaimList<'a> {
    let value = ClaimValue::from(wanted);
    let is_equal = |claim: &Claim| claim.object.compared() == Some(value);
    let is_exact = answer.candidates().iter().any(is_equal);
    let text = match wanted {
        Object::Text(text) => text.to_string(),
        Object::Reference(subject) => subject.to_string(),
        Object::Number(number) => number.get().to_string(),
        Object::Boolean(boolean) => boolean.to_string(),
    };
    let is_alike = |it: &Claim| states(&it.object, value) || it.object.to_string() == text;
    let matches = |it: &&Claim| if is_exact { is_equal(it) } else { is_alike(it) };
    claims.iter().copied().filter(matches).collect()
}

/// What holds on the questions of a page, and the agent's own values that do not.
fn remaining(call: &ToolCall<'_>, page: &QueryAnswer) -> Vec<String> {
    let reply = call.reply(&page.meta);
    let answers = page.result.answers.iter();
    let line = |answer: &Answer| {
        let ranked = ranked(answer);
        let lost = ranked.overruled.iter().flatten().copied();
        let lost: Vec<_> = lost.filter(|claim| call.is_own(claim)).collect();
        let yours = match lost.is_empty() {
            true => String::new(),
            false => format!(", against your {}", values(&lost, MENTION_BYTES_MAX)),
        };
        let property = answer.question().1;
        format!(
            "Still holds of {property}: {}{yours}.",
            reply.mention(&ranked.held)
        )
    };
    let known = answers.filter(|answer| !counting(answer).is_empty());
    let mut lines: Vec<_> = known.map(line).take(NAMED_MAX + 1).collect();
    if lines.len() > NAMED_MAX {
        lines.truncate(NAMED_MAX);
        lines.push("There is more: see `ask`.".to_owned());
    }
    lines
}
