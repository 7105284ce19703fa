//! Admission: the cluster's operators decide which agents count at all.
//!
//! A record counts if each of its signers does. If one signer does not count, the others must sign
//! the record again without it.

use super::ExclusionReason;
use crate::id::AgentId;
use crate::time::Stamp;
use std::collections::{BTreeMap, BTreeSet};

/// Which agents' records count. By default all do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentAdmission {
    /// Of each blocked agent, until when its word counts: not what a node accepted later.
    pub blocked: BTreeMap<AgentId, Stamp>,
    /// Whether only the admitted agents count.
    pub is_closed: bool,
    /// The admitted agents.
    pub admitted: BTreeSet<AgentId>,
    /// How many decisions led to this: it tells any two states of one cluster apart.
    pub decisions: u32,
}

impl AgentAdmission {
    /// Whether every record counts.
    pub fn is_open(&self) -> bool {
        !self.is_closed && self.blocked.is_empty()
    }

    /// Why a record does not count that these signed and a node accepted at `received_at`, if that
    /// is so.
    pub fn bar<Signer>(&self, signers: &[Signer], received_at: Stamp) -> Option<ExclusionReason>
    where
        for<'a> AgentId: From<&'a Signer>,
    {
        if self.is_open() {
            return None;
        }
        let agents = || signers.iter().map(AgentId::from);
        let is_blocked = |agent: AgentId| {
            let until = self.blocked.get(&agent);
            until.is_some_and(|until| received_at > *until)
        };
        if agents().any(is_blocked) {
            Some(ExclusionReason::Blocked)
        } else {
            let is_stranger = |agent: AgentId| self.is_closed && !self.admitted.contains(&agent);
            agents()
                .any(is_stranger)
                .then_some(ExclusionReason::NotAdmitted)
        }
    }
}
