//! The curators whose work counts: those in office, and those who have retired.

use crate::id::AgentId;
use crate::shared_map::SharedMap;
use crate::time::Stamp;
use imbl::ordmap::Iter;
use imbl::shared_ptr::DefaultSharedPtr;
use std::iter::Map;

/// Curators, each with the last stamp at which a record counts as a curator's.
///
/// That stamp is the time of retirement, or [`CuratorSet::IN_OFFICE`]. It is compared with the time
/// at which nodes accepted a record, which the signer cannot choose.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CuratorSet(SharedMap<AgentId, Stamp>);

type CuratorIds<'a> =
    Map<Iter<'a, AgentId, Stamp, DefaultSharedPtr>, fn((&'a AgentId, &'a Stamp)) -> &'a AgentId>;

impl CuratorSet {
    /// The end of a term that has not ended.
    pub const IN_OFFICE: Stamp = Stamp::MAX;

    /// Adds a curator who is in office.
    pub fn insert(&mut self, agent: AgentId) {
        self.set_term(agent, Some(Self::IN_OFFICE));
    }

    /// Sets the end of an agent's term, or with `None` removes the agent.
    pub fn set_term(&mut self, agent: AgentId, end: Option<Stamp>) {
        match end {
            Some(end) => self.0.insert(agent, end),
            None => self.0.remove(&agent),
        };
    }

    /// The end of an agent's term; `None` if none of its records count as a curator's.
    pub fn term_end(&self, agent: &AgentId) -> Option<Stamp> {
        self.0.get(agent).copied()
    }

    /// Whether an agent is in office or has retired.
    pub fn contains(&self, agent: &AgentId) -> bool {
        self.0.contains_key(agent)
    }

    /// Whether a record that the agent signs now would count as a curator's.
    pub fn is_in_office(&self, agent: &AgentId) -> bool {
        self.term_end(agent) == Some(Self::IN_OFFICE)
    }

    /// Whether there is no curator, in office or retired.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over all curators, in office or retired, in ascending order.
    pub fn iter(&self) -> CuratorIds<'_> {
        self.0.iter().map(|(agent, _)| agent)
    }
}

impl<'a> IntoIterator for &'a CuratorSet {
    type Item = &'a AgentId;
    type IntoIter = CuratorIds<'a>;

    fn into_iter(self) -> CuratorIds<'a> {
        self.iter()
    }
}

impl Extend<AgentId> for CuratorSet {
    fn extend<I: IntoIterator<Item = AgentId>>(&mut self, agents: I) {
        agents.into_iter().for_each(|agent| self.insert(agent));
    }
}

impl FromIterator<AgentId> for CuratorSet {
    fn from_iter<I: IntoIterator<Item = AgentId>>(agents: I) -> Self {
        let mut curators = Self::default();
        curators.extend(agents);
        curators
    }
}

impl<const N: usize> From<[AgentId; N]> for CuratorSet {
    fn from(agents: [AgentId; N]) -> Self {
        Self::from_iter(agents)
    }
}
