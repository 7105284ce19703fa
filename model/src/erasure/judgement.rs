//! The hash by which a cluster remembers that a curator's judgement was erased: a decision, a gold
//! standard, an alias of subjects, its refusal, or a rule.
//!
//! Curators keep these in files, and a command would sign an erased one again. It first asks by a
//! dry run, in which the record has the timestamp [`TRIAL_TIME`]. The note refuses no other record,
//! since a curator may judge in the same way again, and a copy of the cluster must take that.
//!
//! A file has a decision for what is left of its period, so the hash has no period.

use crate::canonical::{canonical_bytes, id_of};
use crate::comparison::UNIT_META_KEY;
use crate::lens::{ClaimValue, DECISION_META_KEY};
use crate::record::{Authors, DistinctSubjects, OpaqueKind as _, PredicateRule, Subject};
use crate::{AgentId, Assertion, RecordBody, RecordId, Timestamp};

/// The timestamp of a record that only asks whether its judgement was erased.
pub const TRIAL_TIME: Timestamp = Timestamp::EPOCH;

/// A judgement, whoever has signed it.
#[derive(Clone, Copy, Debug)]
pub struct NotedJudgement {
    note: RecordId,
    timestamp: Timestamp,
}

impl NotedJudgement {
    /// The judgement in `body`; `None` for any other record.
    pub fn of(body: &RecordBody) -> Option<Self> {
        if let Some(claim) = body.assertion() {
            return Self::of_decision(claim, &claim.subject);
        }
        if let RecordBody::GoldStandard(gold) = body {
            let value = ClaimValue::from(&gold.object).typed();
            let [subject, predicate] = [gold.subject.as_str(), gold.predicate.as_str()];
            return Some(Self::new(
                &[subject, &value, "", predicate, ""],
                gold.timestamp,
            ));
        }
        if let RecordBody::Alias(alias) = body {
            let pair = [alias.pair.from(), alias.pair.to()];
            return Some(Self::of_pair("same", pair, alias.timestamp));
        }
        if let Some(refusal) = body.view::<DistinctSubjects>() {
            let pair = [&refusal.from, &refusal.to];
            return Some(Self::of_pair("different", pair, refusal.timestamp));
        }
        Self::of_rule(body.view()?)
    }

    /// The decision in `claim`, as if it were made on `subject`; `None` for any other claim.
    pub fn of_decision(claim: &Assertion, subject: &Subject) -> Option<Self> {
        let reason = claim.meta.get(DECISION_META_KEY)?;
        let value = ClaimValue::from(&claim.object).typed();
        let unit = claim.meta.get(UNIT_META_KEY).unwrap_or_default();
        let texts = [
            subject.as_str(),
            &value,
            unit,
            claim.predicate.as_str(),
            reason,
        ];
        Some(Self::new(&texts, claim.timestamp))
    }

    /// Whether the record only asks about its judgement.
    pub fn is_trial(&self) -> bool {
        self.timestamp == TRIAL_TIME
    }

    /// The hash, which does not depend on the timestamp.
    pub fn note(&self) -> RecordId {
        self.note
    }

    fn of_pair(relation: &str, pair: [&Subject; 2], timestamp: Timestamp) -> Self {
        let [one, other] = pair.map(Subject::as_str);
        Self::new(&[relation, one.min(other), one.max(other)], timestamp)
    }

    fn of_rule(rule: PredicateRule) -> Option<Self> {
        let timestamp = rule.timestamp;
        let unsigned = PredicateRule {
            authors: Authors::new(vec![AgentId([0; 32])]).ok()?,
            timestamp: TRIAL_TIME,
            ..rule
        };
        let body = RecordBody::Opaque(Box::new(unsigned.into_opaque()));
        let id = id_of(&canonical_bytes(&body));
        Some(Self::new(&[&id.to_string()], timestamp))
    }

    fn new(texts: &[&str], timestamp: Timestamp) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key("stemedb erased judgement");
        for text in texts {
            let length = text.len() as u64;
            hasher.update(&length.to_le_bytes()).update(text.as_bytes());
        }
        let note = RecordId(*hasher.finalize().as_bytes());
        Self { note, timestamp }
    }
}
