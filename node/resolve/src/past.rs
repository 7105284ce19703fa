//! Decides how much of a question's past an answer lists, and whether more of it must be read.
//!
//! Invariant: an answer lists the same claims whether all were read, or only the
//! [recent ones](crate::scan::recent).

use crate::curation::decisions::{is_decision, need_all_claims};
use crate::plan::{ANSWER_STATEMENTS, TABLE_STATEMENTS};
use crate::scan::ScannedQuestion;
use model::identities::Identities;
use model::lens::{AuthorStanding, ExcludedClaim, ExclusionReason, LensFeature};
use model::record::{ArchivedAssertion, Validity};
use model::{AgentId, Question, Timestamp};
use plans::UnlistedPast;
use std::collections::{BTreeMap, BTreeSet};
use storage::store::StatementDepth;
use storage::stored::StoredRecord;

/// Maximum number of outdated, dropped and not valid claims that an answer lists. One statement may
/// have any number of claims.
const PAST_CLAIMS_MAX: usize = 200;

/// The timestamps of each key's statements, under each subject and predicate.
type StatementTimes<'r> = BTreeMap<[&'r str; 2], BTreeMap<AgentId, BTreeSet<Timestamp>>>;

/// Chooses the `excluded` claims that an answer leaves out. `records` has the record of each claim.
/// `is_filtered_out` is true for a claim that a filter skips, although it may pass older ones.
pub(super) fn unlisted(
    records: &[&StoredRecord],
    excluded: &[ExcludedClaim],
    is_filtered_out: impl Fn(usize) -> bool,
    identities: &Identities,
) -> UnlistedPast {
    let mut past = UnlistedPast::default();
    if records.len() < ANSWER_STATEMENTS as usize {
        return past;
    }
    let unlisted_until = newest_unlisted(records, identities);
    let reasons = BTreeMap::from_iter(excluded.iter().map(|it| (it.claim, it.reason)));
    let mut listed = Vec::new();
    for (at, record) in records.iter().enumerate() {
        let Some(claim) = record.assertion().map(|it| &it.body) else {
            continue;
        };
        let timestamp = Timestamp::from(&claim.timestamp);
        let is_old =
            |key| Some(&timestamp) <= unlisted_until.get(&(name(claim), identities.identity(key)));
        let mut signers = claim.authors.as_slice().iter().map(AgentId::from);
        // A claim that still counts for another signer may be all that was read of a long past.
        past.may_exist |= (signers.len() > 1 || is_filtered_out(at)) && signers.clone().any(is_old);
        let Some(reason) = reasons.get(&at) else {
            continue;
        };
        if signers.all(is_old) {
            past.claims.insert(at);
        } else if matches!(
            reason,
            ExclusionReason::Outdated(_)
                | ExclusionReason::Repeated
                | ExclusionReason::Dropped
                | ExclusionReason::NotValid
        ) {
            let validity: Validity = (&claim.validity).into();
            listed.push((timestamp, validity.from(), record.id(), at));
        }
    }
    listed.sort_unstable();
    let older = listed.iter().rev().skip(PAST_CLAIMS_MAX);
    past.claims.extend(older.map(|(.., at)| *at));
    past.may_exist |= !past.claims.is_empty();
    past
}

/// Whether an answer may depend on replaced claims, although each owner found the recent ones
/// sufficient. `standing` must be narrowed to the question's subject.
pub fn needs_the_past(found: &ScannedQuestion, standing: &AuthorStanding) -> bool {
    let mut all = std::iter::once(found).chain(&found.companions);
    standing.has(LensFeature::RecentClaims)
        && (joint_choice_needs_the_past(found) || all.any(|it| joins_need_the_past(it, standing)))
}

/// Whether the recent claims under several names may not suffice together. Each owner has checked
/// only one name, but a decision or a superseding claim also affects the claims under the others.
fn joins_need_the_past(found: &ScannedQuestion, standing: &AuthorStanding) -> bool {
    let records = found.claims.iter().map(|held| &held.record);
    let claims = (records.clone()).filter_map(|it| Some((it.id(), &it.assertion()?.body)));
    let mut names = claims.clone().map(|(_, claim)| name(claim));
    // Even if one other subject has all the claims, its owner has judged them by its own curators.
    let Question { subject, predicate } = &found.question;
    let asked = [subject.as_str(), predicate.as_str()];
    if found.claims.len() < TABLE_STATEMENTS as usize || names.all(|it| it == asked) {
        return false;
    }
    let times = statement_times(records.clone());
    let keys = times.values().flatten();
    let long = keys.filter(|(_, times)| times.len() >= TABLE_STATEMENTS as usize);
    let long = BTreeSet::from_iter(long.map(|(key, _)| *key));
    if long.is_empty() {
        return false;
    }
    let names = BTreeMap::from_iter(claims.clone().map(|(id, claim)| (id.0, name(claim))));
    let supersedes_elsewhere = claims.clone().any(|(_, claim)| {
        let parent = claim.parent_hash.as_ref().and_then(|it| names.get(&it.0));
        parent.is_some_and(|it| *it != name(claim))
    });
    // A curator's unread claim may supersede anybody's.
    let is_long_curator = |key: &AgentId| long.contains(key) && standing.curators.contains(key);
    let mut plain = records.clone().filter(|it| !is_decision(it, standing));
    // An author's unread claim may supersede its own claim under another name.
    let has_several_names = |key: &AgentId| {
        let keys = standing.identities.keys(*key);
        let is_used = |name: &&BTreeMap<_, _>| keys.clone().any(|key| name.contains_key(&key));
        times.values().filter(is_used).count() > 1
    };
    supersedes_elsewhere
        || long.iter().any(has_several_names)
        || plain.any(|it| it.agents().iter().any(is_long_curator))
        || need_all_claims(records, standing)
}

/// Whether unread claims may change the source that a rule chooses for several predicates. That
/// choice is made for each stated period, and there a claim of another period replaces nothing.
fn joint_choice_needs_the_past(found: &ScannedQuestion) -> bool {
    let mut claims = found.all_records().filter_map(StoredRecord::assertion);
    let is_long = |times: &BTreeSet<_>| times.len() >= TABLE_STATEMENTS as usize;
    !found.companions.is_empty()
        && claims.any(|it| Validity::is_bounded((&it.body.validity).into()))
        && (statement_times(found.all_records()).values()).any(|keys| keys.values().any(is_long))
}

/// Finds the timestamp of each identity's newest statement that is not listed. A scan reads each
/// key at least that far, so it has all of a listed statement even if several keys signed it.
fn newest_unlisted<'r>(
    records: &[&'r StoredRecord],
    identities: &Identities,
) -> BTreeMap<([&'r str; 2], AgentId), Timestamp> {
    let depth = StatementDepth {
        statements: ANSWER_STATEMENTS as usize,
        spare_claims: 0,
    };
    let mut found = BTreeMap::new();
    for (name, keys) in statement_times(records.iter().copied()) {
        for (place, (key, times)) in keys.into_iter().enumerate() {
            if let Some(time) = times.into_iter().nth_back(depth.of_author(place) - 1) {
                let newest = found
                    .entry((name, identities.identity(key)))
                    .or_insert(time);
                *newest = time.max(*newest);
            }
        }
    }
    found
}

fn statement_times<'r>(records: impl Iterator<Item = &'r StoredRecord>) -> StatementTimes<'r> {
    let mut times = StatementTimes::new();
    for claim in records.filter_map(|it| Some(&it.assertion()?.body)) {
        let keys = times.entry(name(claim)).or_default();
        for key in claim.authors.as_slice() {
            let own = keys.entry(key.into()).or_default();
            own.insert(Timestamp::from(&claim.timestamp));
        }
    }
    times
}

fn name(claim: &ArchivedAssertion) -> [&str; 2] {
    [claim.subject.as_str(), claim.predicate.as_str()]
}
