//! The agents that access keys have enrolled, each with the key family that may send its records.
//!
//! From format version 4 on, an enrolment is a ruling. Earlier formats keep it as a named entry, so
//! it competes with access keys for room. Activating version 4 converts those entries.

use super::entries::Entries;
use super::{AuthorityRuling, forms};
use model::{AgentId, SharedMap, SharedSet};
use serde::{Deserialize, Serialize};

/// The name prefix of the entries that hold enrolments before format version 4.
pub const ENROLMENT_ENTRIES: &str = "agent/";

/// The id that an access key shares with the keys that replace it by rotation or login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyFamily(pub [u8; 8]);

/// An agent that a key family asks to enrol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnrolmentCandidate {
    /// The agent to enrol.
    #[serde(with = "forms::agent")]
    pub agent: AgentId,
    /// The family that the agent is expected to be in; its keys have all ended.
    pub before: Option<KeyFamily>,
}

/// The enrolled agents. Cloning takes constant time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Enrolments {
    /// The [`KeyFamily`] of each agent.
    by_agent: SharedMap<AgentId, [u8; 8]>,
    by_family: SharedSet<(KeyFamily, AgentId)>,
    /// The number of agents of each family that has any.
    counts: SharedMap<KeyFamily, u32>,
}

impl Enrolments {
    /// The family that has enrolled an agent.
    pub fn family_of(&self, agent: &AgentId) -> Option<KeyFamily> {
        self.by_agent.get(agent).copied().map(KeyFamily)
    }

    /// The number of agents that a family has enrolled.
    pub fn count(&self, family: KeyFamily) -> u32 {
        self.counts.get(&family).copied().unwrap_or(0)
    }

    /// The families that have enrolled at least one agent.
    pub fn families(&self) -> impl Iterator<Item = KeyFamily> {
        self.counts.keys().copied()
    }

    /// The agents that a family has enrolled.
    pub fn agents_of(&self, family: KeyFamily) -> impl Iterator<Item = AgentId> {
        let rest = self.by_family.range((family, AgentId([0; 32]))..);
        rest.map_while(move |(other, agent)| (*other == family).then_some(*agent))
    }

    /// Maps each agent to the id of its family.
    pub fn by_agent(&self) -> &SharedMap<AgentId, [u8; 8]> {
        &self.by_agent
    }

    /// Reads the enrolments of formats 2 and 3.
    pub(super) fn of_entries(entries: &Entries) -> Self {
        let read = |(name, value): (&str, &[u8])| {
            let agent = AgentId::from_hex(name.strip_prefix(ENROLMENT_ENTRIES)?)?;
            Some((agent, KeyFamily(value.try_into().ok()?)))
        };
        let mut enrolments = Self::default();
        for (agent, family) in entries.beginning(ENROLMENT_ENTRIES).filter_map(read) {
            enrolments.add(agent, family);
        }
        enrolments
    }

    pub(super) fn apply(&mut self, ruling: &AuthorityRuling) {
        if let AuthorityRuling::Enrol(agent, family) = *ruling {
            self.remove(agent);
            self.add(agent, family);
        } else if let AuthorityRuling::Release(family) = *ruling {
            for agent in Vec::from_iter(self.agents_of(family)) {
                self.remove(agent);
            }
        }
    }

    fn add(&mut self, agent: AgentId, family: KeyFamily) {
        self.by_agent.insert(agent, family.0);
        self.by_family.insert((family, agent));
        self.counts.insert(family, self.count(family) + 1);
    }

    fn remove(&mut self, agent: AgentId) {
        let Some(family) = self.by_agent.remove(&agent).map(KeyFamily) else {
            return;
        };
        self.by_family.remove(&(family, agent));
        match self.count(family) {
            0 | 1 => self.counts.remove(&family),
            count => self.counts.insert(family, count - 1),
        };
    }
}
