//! The result of drafting an act: unsigned records and their effect.

use super::{ActValue, NamedPeriod};
use crate::basis::DecisionBasis;
use crate::canonical::canonical_bytes;
use crate::record::Retraction;
use crate::{Assertion, Envelope, RecordId, Stamp};
use std::collections::BTreeSet;

/// The unsigned records of an act. Send the claims first and then the retractions, both in order,
/// so that an interruption never restores a replaced claim.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActDraft {
    /// The unsigned claims that the act adds.
    pub claims: Vec<DraftedClaim>,
    /// The currently winning values, which the agent restates before the values that it adds. Empty
    /// unless the act asks to adopt them.
    pub adopted: Vec<ActValue>,
    /// The unsigned retractions by which the act withdraws earlier claims.
    pub retractions: Vec<DraftedRetraction>,
    /// The targets of those retractions that only repeat an item of the agent's list.
    pub repeated_targets: BTreeSet<RecordId>,
    /// The agent's signed claim from which the new claims inherit fields: the last item of the list
    /// that they extend, or the decision that they correct.
    pub follows: Option<Envelope>,
    /// For `end`, the signed claims whose values end.
    pub originals: Vec<Envelope>,
    /// For a decision, what the sources state. The client adds it to each claim's `meta`, because
    /// released clients refuse a drafted claim with a key that they do not know.
    pub basis: Option<DecisionBasis>,
    /// The validity period that the act applies to.
    pub period: NamedPeriod,
    /// Whether the cluster and the client both accept [marks](crate::record::ClaimMarks).
    pub is_marked: bool,
    /// The changes that storing these records will cause.
    pub effect: ActEffect,
    /// Size of the retractions and their targets, which counts against the budget of one round.
    pub used_bytes: usize,
    /// True if the act's records did not fit in this draft: store these, then draft again. New
    /// claims come in the last round.
    pub is_cut: bool,
}

/// An unsigned claim drafted for one value of an act.
#[derive(Clone, Debug, PartialEq)]
pub struct DraftedClaim {
    /// Index of the claim's value, counting the adopted values first and then the act's own. For
    /// `end`, the index of its original.
    pub value: usize,
    /// The body of the new claim, for the agent to sign.
    pub claim: Assertion,
    /// Whether the claim adds an item that the agent's list already has.
    pub is_repeated: bool,
}

/// An unsigned retraction drafted for an act, with the claim that it withdraws.
#[derive(Clone, Debug, PartialEq)]
pub struct DraftedRetraction {
    /// The body of the new retraction, for the agent to sign.
    pub retraction: Retraction,
    /// The retracted claim, so that a client can see what it is retracting.
    pub target: Assertion,
}

/// The effect of an act on its agent's earlier claims, within the act's period.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActEffect {
    /// The agent's earlier claims that stop counting because of the act.
    pub ended: OwnClaims,
    /// The agent's earlier claims that still count after the act.
    pub kept: OwnClaims,
    /// Replaced claims that count again. This happens if their period differs from that of the
    /// claim that had replaced them.
    pub restored: OwnClaims,
    /// Earlier claims of a stated value that still count right after the act's period.
    pub outlasting: OwnClaims,
    /// The number of decisions that the act would retract, if the agent were a curator in office.
    pub staying_decisions: usize,
    /// Whether the new claims are a decision.
    pub decides: bool,
    /// Whether one of the new claims will not count.
    pub is_void: bool,
    /// Whether a decision is the first claim on its question.
    pub is_new_question: bool,
    /// Whether the question could not be read, so that the effect is unknown.
    pub is_unread: bool,
    /// Whether the question has too many claims, so that only the agent's newest were read.
    pub is_abridged: bool,
}

/// A count of an agent's claims, with a bounded list of them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OwnClaims {
    /// Total number of claims, including those not listed.
    pub count: usize,
    /// The first [`OwnClaims::LISTED_MAX`] claims, in list order.
    pub listed: Vec<OwnClaim>,
}

/// A stored claim signed by the agent that requests the act.
#[derive(Clone, Debug, PartialEq)]
pub struct OwnClaim {
    /// The id of the claim.
    pub id: RecordId,
    /// When a node accepted the claim.
    pub received_at: Stamp,
    /// The body of the claim. If its value has an end, its validity ends there too.
    pub claim: Assertion,
}

impl ActDraft {
    /// Adds a retraction, and counts its bytes.
    pub(super) fn retract(&mut self, drafted: DraftedRetraction) {
        self.used_bytes += drafted.size_bytes();
        self.retractions.push(drafted);
    }

    /// Merges in the retractions drafted for another question on the same subject.
    pub fn append(&mut self, other: Self) {
        self.retractions.extend(other.retractions);
        self.repeated_targets.extend(other.repeated_targets);
        self.effect.ended.append(other.effect.ended);
        self.effect.kept.append(other.effect.kept);
        self.effect.restored.append(other.effect.restored);
        self.effect.is_abridged |= other.effect.is_abridged;
        self.used_bytes += other.used_bytes;
        self.is_cut |= other.is_cut;
    }
}

impl DraftedRetraction {
    /// The size of the retraction and its target.
    pub(super) fn size_bytes(&self) -> usize {
        canonical_bytes(&self.target.clone().into()).len()
            + canonical_bytes(&self.retraction.clone().into()).len()
    }
}

impl OwnClaims {
    /// Maximum number of claims listed.
    pub const LISTED_MAX: usize = 100;

    fn append(&mut self, other: Self) {
        self.count += other.count;
        self.listed.extend(other.listed);
        self.listed.truncate(Self::LISTED_MAX);
    }
}
