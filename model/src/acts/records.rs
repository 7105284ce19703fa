//! Builds an act's records, given the few parameters that depend on earlier claims.
//!
//! A node builds its drafts here, and a client builds them again to compare.

use super::{Act, ActKind, ActValue, DraftedRetraction, NamedPeriod};
use crate::canonical::{canonical_bytes, id_of};
use crate::comparison::UNIT_META_KEY;
use crate::lens::{
    ADDED_META_KEY, ANY_ORDER, DECISION_META_KEY, ORDER_META_KEY, POSITION_META_KEY,
};
use crate::record::{
    Authors, Brief, ClaimMarks, Confidence, Lifecycle, Meta, Object, Retraction, SourceClass,
    Vector,
};
use crate::timeline::PERIOD_META_KEY;
use crate::{Assertion, InputRefusal, RecordId, RefusalCode, Timestamp};

/// The confidence of a claim whose agent does not specify one.
pub const CONFIDENCE_DEFAULT: f64 = 0.5;

/// The parameters of an act's claims that the node chooses.
pub(super) struct StatementTerms<'a> {
    pub timestamp: Timestamp,
    pub period: &'a NamedPeriod,
    /// The list position of the first value, if the values form a list.
    pub first_position: u64,
    /// The claim from which the new claims inherit fields; see [`super::ActDraft::follows`].
    pub follows: Option<&'a Assertion>,
    pub marks: ClaimMarks,
    /// True if the claims start an unordered list.
    pub is_set: bool,
    /// The unit that the question's numbers share, for a decision or an addition that gives none.
    pub shared_unit: Option<&'a str>,
}

impl Act {
    /// Builds the claim for `value`, which is at index `offset` among the new claims.
    pub(super) fn claim(
        &self,
        value: &ActValue,
        offset: u64,
        terms: &StatementTerms<'_>,
    ) -> Result<Assertion, InputRefusal> {
        let joined = terms.follows.filter(|_| self.kind == ActKind::Add);
        let decision = self.decision(terms.follows);
        let (confidence, source_class, lifecycle) = match (joined, decision) {
            (Some(last), _) => (last.confidence.get(), last.source_class, last.lifecycle),
            (None, Some(_)) => (1.0, SourceClass::Expert, Lifecycle::Approved),
            (None, None) => (
                CONFIDENCE_DEFAULT,
                SourceClass::Community,
                Lifecycle::Proposed,
            ),
        };
        let is_list = self.is_list || self.values.len() > 1 || self.kind == ActKind::Add;
        let position = terms.first_position.saturating_add(offset);
        let of_list = |key| joined.and_then(|last| last.meta.get(key));
        let is_addition = terms.marks.is_addition();
        let shares_unit = decision.is_some() || (is_addition && joined.is_none());
        let implied_unit = of_list(UNIT_META_KEY)
            .or(terms.shared_unit.filter(|_| shares_unit))
            .filter(|_| matches!(value.object, Object::Number(_)));
        let order = of_list(ORDER_META_KEY).or(terms.is_set.then_some(ANY_ORDER));
        let meta = [
            // This time also gives a new id to a value that is removed and added again.
            (
                ADDED_META_KEY,
                (joined.is_some() && !is_addition).then(|| self.now.ms().to_string()),
            ),
            (DECISION_META_KEY, decision.map(str::to_owned)),
            (ORDER_META_KEY, order.map(str::to_owned)),
            (PERIOD_META_KEY, terms.period.name.clone()),
            (POSITION_META_KEY, is_list.then(|| position.to_string())),
            (
                UNIT_META_KEY,
                value.unit.as_deref().or(implied_unit).map(str::to_owned),
            ),
        ];
        let meta = meta
            .into_iter()
            .filter_map(|(key, text)| Some((key, text?)));
        let meta = meta.chain(terms.marks.entries());
        let meta = Vec::from_iter(meta.map(|(key, text)| (key.to_owned(), text)));
        let missing = || InputRefusal::new(RefusalCode::MissingField, "predicate", "a string");
        Ok(Assertion {
            authors: Authors::new(vec![self.agent])?,
            timestamp: terms.timestamp,
            subject: self.subject.clone(),
            predicate: self.predicate.clone().ok_or_else(missing)?,
            object: value.object.clone(),
            confidence: self.confidence.unwrap_or(Confidence::new(confidence)?),
            source_class: self.source_class.unwrap_or(source_class),
            lifecycle: self.lifecycle.unwrap_or(lifecycle),
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: terms.period.validity,
            meta: if meta.is_empty() {
                Meta::default()
            } else {
                Meta::new(meta)?
            },
        })
    }

    /// The reason of the new claims, if they are a decision.
    pub(super) fn decision<'a>(&'a self, follows: Option<&'a Assertion>) -> Option<&'a str> {
        let earlier = follows.and_then(|claim| claim.meta.get(DECISION_META_KEY));
        let reason = self.reason.as_ref().map(Brief::as_str).or(earlier);
        reason.filter(|_| self.kind == ActKind::Decide || earlier.is_some())
    }

    /// Drafts the retraction of `target`, scoped to its own subject, which may be an alias.
    pub(super) fn retraction(&self, target: Assertion) -> Result<DraftedRetraction, InputRefusal> {
        let retraction = Retraction {
            authors: Authors::new(vec![self.agent])?,
            timestamp: self.timestamp.unwrap_or(self.now),
            target: claim_id(&target),
            scope: Some(target.subject.clone()).into(),
            reason: self.reason.clone().unwrap_or(Brief::new("")?),
        };
        Ok(DraftedRetraction { retraction, target })
    }
}

pub(super) fn claim_id(claim: &Assertion) -> RecordId {
    id_of(&canonical_bytes(&claim.clone().into()))
}
