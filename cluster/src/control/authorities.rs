//! Rulings on authority: which agents are curators, which tiers were granted, which agents count,
//! and since when. [`super::authority_log`] keeps them.

use super::{
    ENTRIES_SINCE, FormatVersion, KeyFamily, LIFELONG_SINCE, RuledSetting, TYPED_SINCE, compat,
    forms,
};
use crate::wire::{self, WireError};
use model::record::SourceClass;
use model::{AgentId, Stamp};
use serde::{Deserialize, Serialize};

/// Once there are this many rulings, no further right is granted, since every node keeps all of
/// them in memory. Rights can still be revoked, and agents blocked. A ruling with a prefix counts
/// as several.
pub const RULINGS_MAX: usize = 1_000_000;
/// The limit before format version 4, when the control state had to fit in one message. It also
/// applies to blocks. Revocations can double the length of the list.
pub const EARLY_RULINGS_MAX: usize = 8_192;
/// The weight at which a batch of rulings is full. It then takes about 200 KiB.
const BATCH_WEIGHT_FULL: usize = 4_096;

/// The first byte of encoded rulings.
const VERSION: u8 = 1;

/// An operator's decision about an agent or a setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthorityRuling {
    /// Makes an agent a curator: it may retract what others claim, and judge their claims.
    Appoint(#[serde(with = "forms::agent")] AgentId),
    /// Dismisses a curator.
    Dismiss(#[serde(with = "forms::agent")] AgentId),
    /// Lets an agent's claims have this tier, and no stronger one.
    Grant(
        #[serde(with = "forms::agent")] AgentId,
        #[serde(with = "forms::tier")] SourceClass,
    ),
    /// Revokes a grant: the agent's claims get the tier of agents without one.
    Revoke(#[serde(with = "forms::agent")] AgentId),
    /// Whether claims of agents without a grant have the tier that they state, or only the weakest
    /// one.
    OpenTiers(bool),
    // Version 2 added the variants below.
    /// Admits an agent, so that its records count even if the cluster is closed to other agents.
    Admit(#[serde(with = "forms::agent")] AgentId),
    /// Revokes an agent's admission.
    Expel(#[serde(with = "forms::agent")] AgentId),
    /// Blocks an agent: its records do not count if nodes accept them after this time.
    Block(
        #[serde(with = "forms::agent")] AgentId,
        #[serde(with = "forms::stamp")] Stamp,
    ),
    /// Lifts the block on an agent.
    Unblock(#[serde(with = "forms::agent")] AgentId),
    /// Whether everybody's records count, or only those of admitted agents.
    OpenAgents(bool),
    // Version 3 added the variant below.
    /// Changes a lens setting, the write policy or the curators of a prefix.
    Set(RuledSetting),
    // Version 4 added the variants below.
    /// Notes that a format version is active, so that a restored cluster has it too.
    Activated(FormatVersion),
    /// Ends all of a curator's appointments. Her records go on counting as a curator's if nodes
    /// accepted them by this time.
    Retire(
        #[serde(with = "forms::agent")] AgentId,
        #[serde(with = "forms::stamp")] Stamp,
    ),
    /// Makes the work of a retired curator stop counting.
    WithdrawWork(#[serde(with = "forms::agent")] AgentId),
    /// Lets the access keys of this family, and of no other, send an agent's records.
    Enrol(#[serde(with = "forms::agent")] AgentId, KeyFamily),
    /// Ends all enrolments of a key family. Its agents stay admitted.
    Release(KeyFamily),
}

/// The thing that a ruling decides. A later ruling on the same matter overrides it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RulingMatter {
    Curator(AgentId),
    Tier(AgentId),
    Admission(AgentId),
    Block(AgentId),
    OpenTiers,
    OpenAgents,
    Format,
}

/// A ruling, and the time from which it counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimedRuling {
    /// The first time as of which the ruling counts.
    #[serde(with = "forms::stamp")]
    pub at: Stamp,
    /// The operator's decision about an agent or a setting.
    pub ruling: AuthorityRuling,
}

impl TimedRuling {
    /// Encodes rulings for a backup: a version byte, then postcard.
    pub fn encode_all(rulings: &[Self]) -> Vec<u8> {
        wire::encode(VERSION, &rulings)
    }

    /// Decodes a list of rulings from the bytes that [`TimedRuling::encode_all`] wrote.
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed or have an unknown version.
    pub fn decode_all(bytes: &[u8]) -> Result<Vec<Self>, WireError> {
        wire::decode(VERSION, bytes)
    }

    /// Takes as many of the next rulings as fit in a message; none only if there are no more.
    pub fn next_batch<'a>(rulings: &mut impl Iterator<Item = &'a Self>) -> Vec<Self> {
        let mut batch = Vec::new();
        let mut weight = 0;
        while weight < BATCH_WEIGHT_FULL
            && let Some(ruled) = rulings.next()
        {
            weight += ruled.ruling.weight();
            batch.push(ruled.clone());
        }
        batch
    }
}

/// The limit on the total weight of the rulings under a format version.
pub(super) fn rulings_max(active: FormatVersion) -> usize {
    match active < LIFELONG_SINCE {
        true => EARLY_RULINGS_MAX,
        false => RULINGS_MAX,
    }
}

impl AuthorityRuling {
    /// The oldest format version that supports this ruling.
    pub fn since(&self) -> FormatVersion {
        match self {
            Self::Appoint(_)
            | Self::Dismiss(_)
            | Self::Grant(..)
            | Self::Revoke(_)
            | Self::OpenTiers(_) => FormatVersion(1),
            Self::Admit(_)
            | Self::Expel(_)
            | Self::Block(..)
            | Self::Unblock(_)
            | Self::OpenAgents(_) => ENTRIES_SINCE,
            Self::Set(_) => TYPED_SINCE,
            Self::Retire(..) | Self::WithdrawWork(_) | Self::Enrol(..) | Self::Release(_) => {
                LIFELONG_SINCE
            }
            Self::Activated(version) => LIFELONG_SINCE.max(*version),
        }
    }

    /// Whether the ruling names a reserved id, under which formats 1 and 2 store a setting.
    /// Operators can neither list nor create it as a ruling on an agent.
    pub fn is_reserved(&self) -> bool {
        match self {
            Self::Appoint(id)
            | Self::Dismiss(id)
            | Self::Grant(id, _)
            | Self::Revoke(id)
            | Self::Admit(id)
            | Self::Expel(id)
            | Self::Block(id, _)
            | Self::Unblock(id)
            | Self::Retire(id, _)
            | Self::WithdrawWork(id)
            | Self::Enrol(id, _) => compat::is_reserved(id),
            Self::OpenTiers(_)
            | Self::OpenAgents(_)
            | Self::Set(_)
            | Self::Activated(_)
            | Self::Release(_) => false,
        }
    }

    /// Whether the ruling only notes a format version or an enrolment, which no answer depends on.
    pub fn is_bookkeeping(&self) -> bool {
        matches!(
            self,
            Self::Activated(_) | Self::Enrol(..) | Self::Release(_)
        )
    }

    /// How much this ruling counts towards [`RULINGS_MAX`]. Larger rulings weigh more: a unit
    /// stands for at most 53 bytes.
    pub(super) fn weight(&self) -> usize {
        if let Self::Set(RuledSetting::AppointFor(one) | RuledSetting::DismissFrom(one)) = self {
            1 + one.prefix.as_str().len().div_ceil(size_of::<AgentId>())
        } else {
            1
        }
    }

    /// The thing that the ruling decides; `None` unless the last ruling on it tells whether another
    /// one is redundant.
    pub(super) fn matter(&self) -> Option<RulingMatter> {
        Some(match *self {
            Self::Appoint(agent) | Self::Dismiss(agent) | Self::Retire(agent, _) => {
                RulingMatter::Curator(agent)
            }
            Self::Grant(agent, _) | Self::Revoke(agent) => RulingMatter::Tier(agent),
            Self::Admit(agent) | Self::Expel(agent) => RulingMatter::Admission(agent),
            Self::Block(agent, _) | Self::Unblock(agent) => RulingMatter::Block(agent),
            Self::OpenTiers(_) => RulingMatter::OpenTiers,
            Self::OpenAgents(_) => RulingMatter::OpenAgents,
            Self::Activated(_) => RulingMatter::Format,
            Self::Set(_) | Self::WithdrawWork(_) | Self::Enrol(..) | Self::Release(_) => {
                return None;
            }
        })
    }

    /// Whether the ruling is about admitting or blocking agents.
    pub(super) fn is_on_admission(&self) -> bool {
        matches!(
            self.matter(),
            Some(RulingMatter::Admission(_) | RulingMatter::Block(_) | RulingMatter::OpenAgents)
        )
    }

    /// Whether this ruling makes `later` redundant. Both must decide the same thing. An agent that
    /// is blocked twice stays blocked from the earlier time.
    pub(super) fn implies(&self, later: &Self) -> bool {
        match (self, later) {
            (Self::Block(_, since), Self::Block(_, again)) => since <= again,
            _ => self == later,
        }
    }

    /// Whether the ruling only restates the default.
    pub(super) fn holds_unruled(&self) -> bool {
        matches!(
            self,
            Self::Dismiss(_)
                | Self::Revoke(_)
                | Self::OpenTiers(true)
                | Self::Expel(_)
                | Self::Unblock(_)
                | Self::OpenAgents(true)
        )
    }

    /// Whether a full list refuses the ruling: it grants a right, or can grow the list without
    /// undoing an earlier ruling. Before format version 4, that includes blocks.
    pub(super) fn is_limited(&self, active: FormatVersion) -> bool {
        let gives = matches!(
            self,
            Self::Appoint(_)
                | Self::Grant(..)
                | Self::OpenTiers(true)
                | Self::Admit(_)
                | Self::OpenAgents(true)
                | Self::Enrol(..)
                | Self::Set(
                    RuledSetting::DefaultLens(_)
                        | RuledSetting::AckPolicy(_)
                        | RuledSetting::AppointFor(_)
                )
        );
        gives || (active < LIFELONG_SINCE && matches!(self, Self::Block(..)))
    }
}
