//! Takes a value from the source that was chosen for several predicates together.
//!
//! A lens sees one question. [`crate::timeline::choose_joint_sources`] has looked at all of them,
//! and left its choice in the context.

use super::evidence::WeighedEvidence;
use super::order::OrderedClaim;
use super::{KnownRule, LensContext};
use crate::id::{AgentId, RecordId};
use crate::record::Validity;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A rule by which a predicate comes from the same source as others.
#[derive(Clone, Debug, PartialEq)]
pub struct JointRule {
    /// The rule of the first predicate in the group.
    pub known: Arc<KnownRule>,
    /// The chosen source for each claimed period. Empty if there is nothing to choose.
    pub choices: Vec<JointChoice>,
}

/// The one source chosen to supply several related predicates of a subject in one period.
#[derive(Clone, Debug, PartialEq)]
pub struct JointChoice {
    /// The validity period for which the source was chosen.
    pub validity: Validity,
    /// The author chosen as the source.
    pub author: AgentId,
    /// The sources that tie with the chosen one, whether or not they state the same values.
    pub equals: BTreeSet<AgentId>,
    /// The claims that lose to a decision, a strict rule or a stronger tier, whoever is chosen.
    pub outranked: BTreeSet<RecordId>,
}

/// The chosen source's claims on one question.
pub(super) struct JointClaims {
    /// The candidate ranks of the source's claims.
    pub ranks: BTreeSet<usize>,
    /// The indices of the competing value groups whose sources rank equally with the chosen source.
    pub tied_groups: BTreeSet<usize>,
}

impl JointClaims {
    /// Finds the claims of the source that a rule chose for several predicates together. `None` if
    /// they would not change `alone`, the answer for this predicate by itself.
    pub(super) fn overruling(
        alone: &WeighedEvidence,
        candidates: &[OrderedClaim<'_, '_>],
        context: &LensContext,
    ) -> Option<Self> {
        let choices = &context.joint.as_ref()?.choices;
        let winner = candidates
            .iter()
            .find(|it| it.at == alone.decision.winner.claim)?;
        let validity = winner.claim.validity;
        let choice = choices.iter().find(|it| it.validity == validity)?;
        let stated_by = |is_meant: &dyn Fn(AgentId) -> bool| {
            Vec::from_iter(candidates.iter().enumerate().filter(|(_, it)| {
                let mut authors = it.claim.authors.iter().map(AgentId::from);
                it.claim.validity == validity
                    && !choice.outranked.contains(&it.claim.id)
                    && authors.any(is_meant)
            }))
        };
        let own = stated_by(&|author| author == choice.author);
        let own_groups = BTreeSet::from_iter(own.iter().map(|(_, it)| it.group));
        let equal = stated_by(&|author| choice.equals.contains(&author));
        let equal_groups = BTreeSet::from_iter(equal.iter().map(|(_, it)| it.group));
        let tied_groups = &equal_groups - &own_groups;
        // A text may be shown in another spelling, but a number must be exactly the source's.
        let value = |it: &OrderedClaim<'_, '_>| {
            (it.group, it.claim.value.is_number().then_some(it.variant))
        };
        let standing = BTreeSet::from_iter(alone.decision.standing().map(|it| it.claim));
        let holding = candidates.iter().filter(|it| standing.contains(&it.at));
        let holds_already = alone.tied == tied_groups.len()
            && BTreeSet::from_iter(holding.map(value))
                == own.iter().map(|(_, it)| value(it)).collect();
        (!own.is_empty() && !holds_already).then(|| Self {
            ranks: own.into_iter().map(|(rank, _)| rank).collect(),
            tied_groups,
        })
    }
}
