//! Admission: the cluster's operators decide which agents count at all.
//!
//! A record counts if each of its signers does. If one signer does not count, the others must sign
//! the record again without it.

use super::ExclusionReason;
use crate::id::AgentId;
use crate::shared_map::{SharedMap, SharedSet};
use crate::time::Stamp;

/// Which agents' records count. By default all do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentAdmission {
    /// For each blocked agent, the stamp after which its records no longer count.
    pub blocked: SharedMap<AgentId, Stamp>,
    /// Whether only the admitted agents count.
    pub is_closed: bool,
    /// The agents that operators have allowed to count when admission is closed.
    pub admitted: SharedSet<AgentId>,
    /// Number of admission decisions so far. It serves as a version of this state within a cluster.
    pub decisions: u32,
}

impl AgentAdmission {
    /// Whether every agent's records count: admission is not closed and nobody is blocked.
    pub fn is_open(&self) -> bool {
        !self.is_closed && self.blocked.is_empty()
    }

    /// Why a record by `signers`, accepted at `received_at`, is excluded; `None` if it counts.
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
