//! What comes of an act: unsigned records, and their effect.

use super::{ActValue, NamedPeriod};
use crate::canonical::canonical_bytes;
use crate::record::Retraction;
use crate::{Assertion, Envelope, RecordId, Stamp};

/// The records of an act. Claims are sent first, then retractions, each in their order: if sending
/// breaks off, no replaced claim counts again.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActDraft {
    /// The new claims.
    pub claims: Vec<DraftedClaim>,
    /// The values that hold and are stated before those of the act, if it adopts them.
    pub adopted: Vec<ActValue>,
    /// The retractions.
    pub retractions: Vec<DraftedRetraction>,
    /// The agent's signed claim from which the new ones inherit: the end of the list that they
    /// join, or the decision that they correct.
    pub follows: Option<Envelope>,
    /// The period of the act.
    pub period: NamedPeriod,
    /// What these records will change.
    pub effect: ActEffect,
    /// How much of the room for retractions it takes.
    pub used_bytes: usize,
    /// Whether more is to be done once these records are stored. New claims come in the last round.
    pub is_cut: bool,
}

/// A new claim.
#[derive(Clone, Debug, PartialEq)]
pub struct DraftedClaim {
    /// Which value it states, of the adopted ones and then the act's.
    pub value: usize,
    /// The claim.
    pub claim: Assertion,
}

/// A new retraction.
#[derive(Clone, Debug, PartialEq)]
pub struct DraftedRetraction {
    /// The retraction.
    pub retraction: Retraction,
    /// The claim whose id it names, so that a client sees what it retracts.
    pub target: Assertion,
}

/// What an act does to its agent's earlier claims, within its period.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActEffect {
    /// Those that stop counting.
    pub ended: OwnClaims,
    /// Those that go on counting.
    pub kept: OwnClaims,
    /// Those that count again. Their period differs from that of the claim that had replaced them.
    pub restored: OwnClaims,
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

/// Some claims of the agent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OwnClaims {
    /// How many there are.
    pub count: usize,
    /// The first [`OwnClaims::LISTED_MAX`], in list order.
    pub listed: Vec<OwnClaim>,
}

/// A stored claim of the agent.
#[derive(Clone, Debug, PartialEq)]
pub struct OwnClaim {
    /// The id of the claim.
    pub id: RecordId,
    /// When a node accepted it.
    pub received_at: Stamp,
    /// What it says.
    pub claim: Assertion,
}

impl ActDraft {
    /// Adds a retraction, and counts its bytes.
    pub(super) fn retract(&mut self, drafted: DraftedRetraction) {
        self.used_bytes += canonical_bytes(&drafted.target.clone().into()).len();
        self.used_bytes += canonical_bytes(&drafted.retraction.clone().into()).len();
        self.retractions.push(drafted);
    }

    /// Adds the retractions on a further question of the subject.
    pub fn append(&mut self, other: Self) {
        self.retractions.extend(other.retractions);
        self.effect.ended.append(other.effect.ended);
        self.effect.kept.append(other.effect.kept);
        self.effect.restored.append(other.effect.restored);
        self.effect.is_abridged |= other.effect.is_abridged;
        self.used_bytes += other.used_bytes;
        self.is_cut |= other.is_cut;
    }
}

impl OwnClaims {
    /// The most claims that are listed.
    pub const LISTED_MAX: usize = 100;

    fn append(&mut self, other: Self) {
        self.count += other.count;
        self.listed.extend(other.listed);
        self.listed.truncate(Self::LISTED_MAX);
    }
}
