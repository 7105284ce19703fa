//! The authorities that operators appoint: curators, and the tiers granted to agents.

use model::record::SourceClass;
use model::{AgentId, Stamp, SubjectPrefix};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An operator's decision on curators, tiers or the admission of agents. Rulings are idempotent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperatorRuling {
    /// Makes an agent a curator of all subjects, who may retract and judge the claims of others.
    Appoint(AgentId),
    /// Makes an agent a curator of only the subjects under these prefixes (at least one).
    AppointFor(AgentId, Vec<SubjectPrefix>),
    /// Removes an agent's curator role for all subjects. Its work as a curator stops counting, even
    /// if it has retired.
    Dismiss(AgentId),
    /// Removes an agent's curator role for all subjects, and keeps the work that nodes accepted up
    /// to this time. `None` means now.
    Retire(AgentId, Option<Stamp>),
    /// Sets the strongest tier that an agent's claims may have.
    Grant(AgentId, SourceClass),
    /// Revokes an agent's tier grant.
    Revoke(AgentId),
    /// Sets whether claims of agents without a grant keep their declared tier (`true`) or get the
    /// weakest tier.
    OpenTiers(bool),
    /// Admits an agent, so that its records count even if the cluster requires admission.
    Admit(AgentId),
    /// Revokes an agent's admission.
    Expel(AgentId),
    /// Blocks an agent: its records accepted after this time do not count. `None` means now.
    Block(AgentId, Option<Stamp>),
    /// Lifts the block on an agent.
    Unblock(AgentId),
    /// Sets whether the records of all agents count (`true`), or only those of admitted agents.
    OpenAgents(bool),
}

/// The current curators, granted tiers and admitted agents, with their history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Authorities)]
pub struct CurrentAuthorities {
    /// Whether claims of agents without a grant have the tier that they declare; otherwise they are
    /// anecdotal.
    pub tiers_open: bool,
    /// The curators in office, ascending by agent.
    pub curators: Vec<DatedRuling>,
    /// The retired curators whose work counts, ascending by agent. Here `since` is the time up to
    /// which it counts. An agent that retired from several prefixes at different times has an item
    /// for each time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<DatedRuling>,
    /// The granted tiers, ascending by agent.
    pub tiers: Vec<DatedRuling>,
    /// Whether all agents' records count; otherwise only those of admitted agents do.
    #[serde(default = "is_open_by_default")]
    #[schema(required = true)]
    pub agents_open: bool,
    /// The admitted and the blocked agents, ascending by agent.
    #[serde(default)]
    #[schema(required = true)]
    pub agents: Vec<DatedRuling>,
    /// All rulings ever made, in order.
    pub history: Vec<DatedRuling>,
}

/// The default for a missing `agents_open`: releases without that field count the records of all
/// agents.
pub(super) fn is_open_by_default() -> bool {
    true
}

/// A ruling, and when it took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Ruled)]
pub struct DatedRuling {
    /// The first `as_of` to which the ruling applies, `<ms>.<counter>`; null for a default that no
    /// ruling has changed.
    #[schema(examples("1785000000000.0"))]
    pub since: Option<String>,
    /// `appoint`, `retire`, `dismiss`, `grant`, `revoke`, `open_tiers`, `close_tiers`, `admit`,
    /// `expel`, `block`, `unblock`, `open_agents` or `close_agents`.
    #[schema(
        pattern = "^(appoint|retire|dismiss|grant|revoke|open_tiers|close_tiers|\
                        admit|expel|block|unblock|open_agents|close_agents)$"
    )]
    pub ruling: String,
    /// The agent concerned; omitted if the ruling concerns all agents.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, pattern = "^[0-9a-f]{64}$")]
    pub agent_id: Option<String>,
    /// The prefixes of a curator; omitted for a curator of all subjects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prefixes: Vec<String>,
    /// The tier that was granted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("clinical"))]
    pub tier: Option<String>,
    /// For a blocked agent: records accepted after this time do not count, `<ms>.<counter>`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub blocked_after: Option<String>,
    /// For a retired curator: records accepted after this time do not count as a curator's,
    /// `<ms>.<counter>`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retired_after: Option<String>,
}

impl DatedRuling {
    /// Describes a ruling that took effect at `since`; `None` means that it has always applied.
    pub fn new(since: Option<Stamp>, ruling: OperatorRuling) -> Self {
        let mut prefixes = Vec::new();
        let (word, agent, tier) = match ruling {
            OperatorRuling::AppointFor(agent, ref reach) => {
                prefixes.extend(reach.iter().map(ToString::to_string));
                ("appoint", Some(agent), None)
            }
            OperatorRuling::Appoint(agent) => ("appoint", Some(agent), None),
            OperatorRuling::Dismiss(agent) => ("dismiss", Some(agent), None),
            OperatorRuling::Retire(agent, _) => ("retire", Some(agent), None),
            OperatorRuling::Grant(agent, tier) => ("grant", Some(agent), Some(tier.as_str())),
            OperatorRuling::Revoke(agent) => ("revoke", Some(agent), None),
            OperatorRuling::OpenTiers(true) => ("open_tiers", None, None),
            OperatorRuling::OpenTiers(false) => ("close_tiers", None, None),
            OperatorRuling::Admit(agent) => ("admit", Some(agent), None),
            OperatorRuling::Expel(agent) => ("expel", Some(agent), None),
            OperatorRuling::Block(agent, _) => ("block", Some(agent), None),
            OperatorRuling::Unblock(agent) => ("unblock", Some(agent), None),
            OperatorRuling::OpenAgents(true) => ("open_agents", None, None),
            OperatorRuling::OpenAgents(false) => ("close_agents", None, None),
        };
        let start = |after: Option<Stamp>| after.or(since).map(|after| after.to_string());
        let mut blocked_after = None;
        let mut retired_after = None;
        if let OperatorRuling::Block(_, after) = ruling {
            blocked_after = start(after);
        } else if let OperatorRuling::Retire(_, after) = ruling {
            retired_after = start(after);
        }
        Self {
            since: since.map(|since| since.to_string()),
            ruling: word.to_owned(),
            agent_id: agent.map(|agent| agent.to_string()),
            prefixes,
            tier: tier.map(str::to_owned),
            blocked_after,
            retired_after,
        }
    }
}
