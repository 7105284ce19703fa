//! Requests that change the cluster's members, its settings, or a node's repair.

use super::RequestBody;
use crate::admin::{
    AckScope, MembershipChange, NodeName, REPAIR_RATES, REPLICATION_FACTORS, RepairSteering,
    ZONE_LAGS_S,
};
use model::RefusalCode::{BadHex, MissingField, OutOfRange, UnknownField, UnknownValue};
use model::lens::Lens;
use model::{InputRefusal, hex};
use serde::{Deserialize, Serialize};
use std::num::NonZeroU8;
use utoipa::ToSchema;

const NODE: &str = "the name of a node: 16 lower-case hex digits";

/// A request to change the cluster's members, rebalancing or active version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ChangeShape)]
pub struct ChangeRequest {
    /// `join` makes a waiting node a member; `drain` moves a node's partitions away and then
    /// removes it, and `keep` cancels that; `remove` removes a dead node at once; `replace` removes
    /// a dead node and adds `by` in its place; `pause` and `resume` control rebalancing; `activate`
    /// permanently makes `version` the active version of formats and protocol.
    #[schema(value_type = String)]
    #[schema(pattern = "^(join|drain|keep|remove|replace|pause|resume|activate)$")]
    pub change: ChangeKind,
    /// The node to change; not for `pause`, `resume` and `activate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, pattern = "^[0-9a-f]{16}$")]
    pub node: Option<String>,
    /// The replacement node; only for `replace`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, pattern = "^[0-9a-f]{16}$")]
    pub by: Option<String>,
    /// The format version that the cluster is to use; only for `activate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 1)]
    pub version: Option<u16>,
    /// Whether to only show the effect, without applying the change; false by default.
    #[serde(default)]
    pub plan: bool,
}

/// The kinds of cluster change that an operator can request in [`ChangeRequest::change`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the field describes them")]
pub enum ChangeKind {
    Join,
    Drain,
    Keep,
    Remove,
    Replace,
    Pause,
    Resume,
    Activate,
}

impl ChangeRequest {
    /// Creates a request for `change`. Pass `node` if the change concerns one.
    pub fn new(change: ChangeKind, node: Option<String>) -> Self {
        Self {
            change,
            node,
            by: None,
            version: None,
            plan: false,
        }
    }
}

impl RequestBody for ChangeRequest {
    /// The change, and whether it is only a plan.
    type Checked = (MembershipChange, bool);

    const EXPECTED: &[(&str, &str)] = &[
        (
            "change",
            "`join`, `drain`, `keep`, `remove`, `replace`, `pause`, `resume` or `activate`",
        ),
        ("node", NODE),
        ("by", NODE),
        ("version", "a version, 1 to 65535"),
    ];

    fn check(mut self) -> Result<Self::Checked, InputRefusal> {
        if self.version == Some(0) {
            return Err(Self::refuse(OutOfRange, "version"));
        }
        let take = |field, text: &mut Option<String>| {
            let text = text
                .take()
                .ok_or_else(|| Self::refuse(MissingField, field))?;
            let bytes = hex::parse(&text).ok_or_else(|| Self::refuse(BadHex, field))?;
            Ok::<_, InputRefusal>(NodeName(u64::from_be_bytes(bytes)))
        };
        let change = match self.change {
            ChangeKind::Join => MembershipChange::Join(take("node", &mut self.node)?),
            ChangeKind::Drain => MembershipChange::Drain(take("node", &mut self.node)?),
            ChangeKind::Keep => MembershipChange::Keep(take("node", &mut self.node)?),
            ChangeKind::Remove => MembershipChange::Remove(take("node", &mut self.node)?),
            ChangeKind::Replace => MembershipChange::Replace {
                old: take("node", &mut self.node)?,
                new: take("by", &mut self.by)?,
            },
            ChangeKind::Pause => MembershipChange::Pause,
            ChangeKind::Resume => MembershipChange::Resume,
            ChangeKind::Activate => match self.version.take() {
                None => return Err(Self::refuse(MissingField, "version")),
                Some(version) => MembershipChange::Activate(version),
            },
        };
        let unused = (self.node.map(|_| "node"))
            .or(self.by.map(|_| "by"))
            .or(self.version.map(|_| "version"));
        match unused {
            Some(field) => Err(InputRefusal::new(
                UnknownField,
                field,
                "only fields that apply to this kind of change",
            )),
            None => Ok((change, self.plan)),
        }
    }
}

/// The cluster settings to change; at least one is required.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsChange {
    /// How many nodes should store each record; fewer do if the cluster is smaller.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u8>, nullable = false, minimum = 2, maximum = 7)]
    pub replication_factor: Option<NonZeroU8>,
    /// Whether claims of agents without a granted tier have the tier that they declare; otherwise
    /// they are anecdotal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub tiers_open: Option<bool>,
    /// Whether everybody's records count, or only those of admitted agents.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub agents_open: Option<bool>,
    /// The lens used when neither the query nor the predicate's definition names one; it must pick
    /// a winner.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("evidence"))]
    pub default_lens: Option<String>,
    /// Where the copies of a write must be before it is acknowledged, if there are several zones.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ack: Option<AckScope>,
    /// How many nodes must have synced a write before it is acknowledged, capped at the number of
    /// nodes that store it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 2, maximum = 7)]
    pub ack_copies: Option<u8>,
    /// How many seconds a locally acknowledged write may be in one zone alone before that zone
    /// refuses writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 5, maximum = 3600)]
    pub zone_lag_max_s: Option<u16>,
}

impl RequestBody for SettingsChange {
    /// The settings, and the lens that `default_lens` names.
    type Checked = (Self, Option<Lens>);

    const EXPECTED: &[(&str, &str)] = &[
        (
            "body",
            "`replication_factor`, `tiers_open`, `agents_open`, `default_lens`, `ack`, \
             `ack_copies` or `zone_lag_max_s`",
        ),
        ("replication_factor", "a whole number from 2 to 7"),
        ("ack", "`zones`, `local` or `nodes`"),
        ("ack_copies", "a whole number from 2 to 7"),
        ("zone_lag_max_s", "a whole number from 5 to 3600"),
        (
            "default_lens",
            "a lens that picks a winner, such as `evidence` or `authority`",
        ),
    ];

    fn check(self) -> Result<Self::Checked, InputRefusal> {
        if self == Self::default() {
            return Err(Self::refuse(MissingField, "body"));
        }
        if (self.replication_factor).is_some_and(|copies| !REPLICATION_FACTORS.contains(&copies)) {
            return Err(Self::refuse(OutOfRange, "replication_factor"));
        }
        let is_factor =
            |copies| NonZeroU8::new(copies).is_some_and(|it| REPLICATION_FACTORS.contains(&it));
        if !self.ack_copies.is_none_or(is_factor) {
            return Err(Self::refuse(OutOfRange, "ack_copies"));
        }
        if (self.zone_lag_max_s).is_some_and(|seconds| !ZONE_LAGS_S.contains(&seconds)) {
            return Err(Self::refuse(OutOfRange, "zone_lag_max_s"));
        }
        let lens = self.default_lens.as_deref().map(|word| {
            let lens = Lens::from_word(word).filter(|lens| lens.rule.picks_winner());
            lens.ok_or_else(|| Self::refuse(UnknownValue, "default_lens"))
        });
        Ok((self, lens.transpose()?))
    }
}

impl RequestBody for RepairSteering {
    type Checked = Self;

    const EXPECTED: &[(&str, &str)] = &[
        ("body", "`paused`, `bytes_per_second` or `now`"),
        (
            "bytes_per_second",
            "a whole number from 65536 to 68719476736",
        ),
    ];

    fn check(self) -> Result<Self, InputRefusal> {
        match self.bytes_per_second {
            None if self == Self::default() => Err(Self::refuse(MissingField, "body")),
            Some(rate) if !REPAIR_RATES.contains(&rate) => {
                Err(Self::refuse(OutOfRange, "bytes_per_second"))
            }
            _ => Ok(self),
        }
    }
}
