//! The hash by which a cluster remembers that a curator's decision or gold standard was erased.
//!
//! Curators keep both in files, and a command would sign an erased one again. It first asks by a
//! dry run, in which the record has the timestamp [`TRIAL_TIME`]. The note refuses no other record,
//! since a curator may judge in the same way again, and a copy of the cluster must take that.
//!
//! A file has a decision for what is left of its period, so the hash has no period.

use crate::comparison::UNIT_META_KEY;
use crate::lens::{ClaimValue, DECISION_META_KEY};
use crate::{RecordBody, RecordId, Timestamp};

/// The timestamp of a record that only asks whether its judgement was erased.
pub const TRIAL_TIME: Timestamp = Timestamp::EPOCH;

/// A decision or a gold standard, whoever has signed it.
#[derive(Clone, Debug)]
pub struct NotedJudgement<'a> {
    subject: &'a str,
    value: String,
    unit: &'a str,
    predicate: &'a str,
    /// The reason for a decision; empty for a gold standard.
    reason: &'a str,
    timestamp: Timestamp,
}

impl<'a> NotedJudgement<'a> {
    /// The judgement in `body`; `None` for any other record.
    pub fn of(body: &'a RecordBody) -> Option<Self> {
        if let RecordBody::GoldStandard(gold) = body {
            return Some(Self {
                subject: gold.subject.as_str(),
                predicate: gold.predicate.as_str(),
                value: ClaimValue::from(&gold.object).typed(),
                unit: "",
                reason: "",
                timestamp: gold.timestamp,
            });
        }
        let claim = body.assertion()?;
        Some(Self {
            reason: claim.meta.get(DECISION_META_KEY)?,
            subject: claim.subject.as_str(),
            predicate: claim.predicate.as_str(),
            value: ClaimValue::from(&claim.object).typed(),
            unit: claim.meta.get(UNIT_META_KEY).unwrap_or_default(),
            timestamp: claim.timestamp,
        })
    }

    /// Whether the record only asks about its judgement.
    pub fn is_trial(&self) -> bool {
        self.timestamp == TRIAL_TIME
    }

    /// The hash, which does not depend on the timestamp.
    pub fn note(&self) -> RecordId {
        let mut hasher = blake3::Hasher::new_derive_key("stemedb erased judgement");
        for text in [
            self.subject,
            &self.value,
            self.unit,
            self.predicate,
            self.reason,
        ] {
            let length = text.len() as u64;
            hasher.update(&length.to_le_bytes()).update(text.as_bytes());
        }
        RecordId(*hasher.finalize().as_bytes())
    }
}
