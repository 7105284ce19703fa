//! The request for a ruling on an agent's authority.

use super::RequestBody;
use crate::access::SubjectScope;
use crate::admin::OperatorRuling;
use crate::json::path::JsonPath;
use crate::schema::Hex64;
use crate::time::as_of;
use model::RefusalCode::{BadHex, Empty, MissingField, TooLarge, UnknownField, UnknownValue};
use model::acceptance::check_key;
use model::record::SourceClass;
use model::{AgentId, InputRefusal, SubjectPrefix};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum number of prefixes per curator.
const PREFIXES_MAX: usize = 16;

/// A ruling on an agent's authority.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = RulingShape)]
pub struct RulingRequest {
    /// `appoint` makes the agent a curator; `retire` ends that and keeps its work up to `since`,
    /// and `dismiss` ends it and withdraws its work; `grant` allows its claims tiers up to `tier`,
    /// and `revoke` undoes that; `admit` makes its records count in a cluster that requires
    /// admission, and `expel` undoes that; `block` excludes everything that it sends after `since`,
    /// and `unblock` undoes that.
    #[schema(value_type = String)]
    #[schema(pattern = "^(appoint|retire|dismiss|grant|revoke|admit|expel|block|unblock)$")]
    pub ruling: RulingKind,
    /// The public key of the agent to which the ruling applies.
    #[schema(value_type = Hex64)]
    pub agent_id: String,
    /// The curator's subjects, written like the prefixes of a key; only for `appoint`. They replace
    /// its previous prefixes. If omitted: all subjects.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_items = 1, max_items = 16)]
    pub prefixes: Option<Vec<String>>,
    /// The tier to grant to the agent; only for `grant`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    #[schema(pattern = "^(regulatory|clinical|observational|expert|community|anecdotal)$")]
    pub tier: Option<String>,
    /// The time after which the agent's records do not count, or not as a curator's:
    /// `<ms>.<counter>` or RFC 3339, now by default. Only for `block` and `retire`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub since: Option<String>,
}

/// The kinds of ruling on an agent that an operator can request in [`RulingRequest::ruling`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the field describes them")]
pub enum RulingKind {
    Appoint,
    Retire,
    Dismiss,
    Grant,
    Revoke,
    Admit,
    Expel,
    Block,
    Unblock,
}

impl RulingRequest {
    /// A ruling without any of the optional fields.
    pub fn new(ruling: RulingKind, agent: AgentId) -> Self {
        Self {
            ruling,
            agent_id: agent.to_string(),
            prefixes: None,
            tier: None,
            since: None,
        }
    }
}

impl RequestBody for RulingRequest {
    type Checked = OperatorRuling;

    const EXPECTED: &[(&str, &str)] = &[
        (
            "ruling",
            "`appoint`, `retire`, `dismiss`, `grant`, `revoke`, `admit`, `expel`, `block` or \
             `unblock`",
        ),
        (
            "agent_id",
            "the public key of an agent: 64 lower-case hex digits",
        ),
        (
            "prefixes",
            "1 to 16 prefixes of subjects, like `hr://team-a`, or `*` for all",
        ),
        (
            "tier",
            "`regulatory`, `clinical`, `observational`, `expert`, `community` or `anecdotal`",
        ),
        ("since", "a stamp `<ms>.<counter>`, or an RFC 3339 time"),
    ];

    fn check(self) -> Result<OperatorRuling, InputRefusal> {
        let agent = AgentId::from_hex(&self.agent_id);
        let agent = agent.ok_or_else(|| Self::refuse(BadHex, "agent_id"))?;
        check_key(&agent).map_err(|refusal| JsonPath::Field("agent_id").relocate(refusal))?;
        let mut scope = self.prefixes.as_deref().map(scope).transpose()?;
        let mut tier = value("tier", self.tier, SourceClass::from_word)?;
        let mut since = value("since", self.since, as_of)?;
        let ruling = match self.ruling {
            RulingKind::Appoint => match scope.take().unwrap_or_default().prefixes() {
                Some(prefixes) => OperatorRuling::AppointFor(agent, prefixes.to_vec()),
                None => OperatorRuling::Appoint(agent),
            },
            RulingKind::Retire => OperatorRuling::Retire(agent, since.take()),
            RulingKind::Dismiss => OperatorRuling::Dismiss(agent),
            RulingKind::Grant => {
                let tier = tier
                    .take()
                    .ok_or_else(|| Self::refuse(MissingField, "tier"))?;
                OperatorRuling::Grant(agent, tier)
            }
            RulingKind::Revoke => OperatorRuling::Revoke(agent),
            RulingKind::Admit => OperatorRuling::Admit(agent),
            RulingKind::Expel => OperatorRuling::Expel(agent),
            RulingKind::Block => OperatorRuling::Block(agent, since.take()),
            RulingKind::Unblock => OperatorRuling::Unblock(agent),
        };
        let unused = (tier.map(|_| "tier"))
            .or(since.map(|_| "since"))
            .or(scope.map(|_| "prefixes"));
        match unused {
            Some(field) => Err(InputRefusal::new(
                UnknownField,
                field,
                "only fields that apply to this kind of ruling",
            )),
            None => Ok(ruling),
        }
    }
}

/// Parses the text of an optional field.
fn value<T>(
    field: &str,
    text: Option<String>,
    parse: fn(&str) -> Option<T>,
) -> Result<Option<T>, InputRefusal> {
    let unknown = || RulingRequest::refuse(UnknownValue, field);
    text.map(|text| parse(&text).ok_or_else(unknown))
        .transpose()
}

fn scope(texts: &[String]) -> Result<SubjectScope, InputRefusal> {
    let prefixes = texts.iter().map(|text| SubjectPrefix::parse(text));
    let code = match prefixes.collect::<Option<Vec<_>>>() {
        None => UnknownValue,
        Some(prefixes) if prefixes.is_empty() => Empty,
        Some(prefixes) if prefixes.len() > PREFIXES_MAX => TooLarge,
        Some(prefixes) => return Ok(SubjectScope::of(&prefixes)),
    };
    Err(RulingRequest::refuse(code, "prefixes"))
}
