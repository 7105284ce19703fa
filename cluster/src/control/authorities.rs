//! Rulings on authority: which agents are curators, which tiers were granted, whether tiers are
//! open, and since when.
//!
//! The list of **rulings** only grows. Each ruling counts from its own time, strictly after the
//! ruling before it and after every **time mark** that was applied before it. So the standing as of
//! a time at or before a mark never changes again, and a node that has applied the mark may promise
//! that.
//!
//! A ruling carries the time of the operator's request, a mark a time of the leader. This module
//! decides from when a ruling counts, by the order of the log. So the result is the same on every
//! node, whatever the clocks said.

use super::state::CommandRefusal;
use super::{
    ChosenSettings, ENTRIES_SINCE, FormatVersion, PrefixAppointment, RuledSetting, TYPED_SINCE,
    forms, legacy, ruled_settings,
};
use crate::wire::{self, WireError};
use model::lens::{AuthorStanding, LensSettings, LensVersion};
use model::record::SourceClass;
use model::{AgentId, Stamp};
use serde::{Deserialize, Serialize};

/// Once there are this many rulings, no further right is granted. Rights can still be revoked, so
/// the list can grow to twice this size. A ruling with a prefix counts as several.
pub const RULINGS_MAX: usize = 8_192;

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
}

/// All rulings, and the last time mark.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AuthorityLog {
    /// All rulings, strictly ascending by time.
    rulings: Vec<TimedRuling>,
    #[serde(with = "forms::stamp")]
    marked: Stamp,
}

impl AuthorityLog {
    /// Starts a log with the given rulings, as after a restore. Fails if they are out of order.
    pub(super) fn inherited(rulings: &[TimedRuling]) -> Result<Self, CommandRefusal> {
        let inherited = Self {
            rulings: rulings.to_vec(),
            marked: Stamp::ZERO,
        };
        if inherited.is_sound() {
            Ok(inherited)
        } else {
            Err(CommandRefusal::Time)
        }
    }

    /// Adds a ruling that was requested at `asked`, unless it is in force already.
    pub(super) fn rule(
        &mut self,
        ruling: AuthorityRuling,
        asked: Stamp,
    ) -> Result<(), CommandRefusal> {
        if self.is_in_force(&ruling) {
            return Ok(());
        }
        let weights = self.rulings.iter().map(|ruled| ruled.ruling.weight());
        if ruling.gives() && weights.sum::<usize>() >= RULINGS_MAX {
            return Err(CommandRefusal::Rulings);
        }
        let last = self
            .rulings
            .last()
            .map_or(self.marked, |ruled| self.marked.max(ruled.at));
        let at = asked.max(last.next().ok_or(CommandRefusal::Time)?);
        #[cfg(feature = "planted")]
        let at = if planted::is(planted::PlantedBug::RulingOnThePast) {
            asked
        } else {
            at
        };
        self.rulings.push(TimedRuling { at, ruling });
        Ok(())
    }

    fn is_in_force(&self, ruling: &AuthorityRuling) -> bool {
        if let AuthorityRuling::Set(change) = ruling {
            return ruled_settings::is_repeated(change, &self.rulings);
        }
        let mut earlier = self.rulings.iter().rev().map(|ruled| &ruled.ruling);
        let before = earlier.find(|before| before.is_on_the_matter_of(ruling));
        before.map_or(ruling.holds_unruled(), |before| before.implies(ruling))
    }

    /// Sets a time mark: no later ruling counts at or before `time`.
    pub(super) fn mark(&mut self, time: Stamp) {
        self.marked = self.marked.max(time);
    }

    /// The last time mark; `None` before the first one.
    pub(super) fn marked(&self) -> Option<Stamp> {
        Some(self.marked).filter(|marked| *marked > Stamp::ZERO)
    }

    /// The rulings that count as of a time, in their order.
    pub(super) fn until(&self, as_of: Stamp) -> &[TimedRuling] {
        let count = self.rulings.partition_point(|ruled| ruled.at <= as_of);
        self.rulings.get(..count).unwrap_or_default()
    }

    /// Whether the times of the rulings are strictly ascending.
    pub(super) fn is_sound(&self) -> bool {
        self.rulings.is_sorted_by(|one, next| one.at < next.at)
    }
}

/// Computes the curators, tiers, admissions and lens settings that result from `rulings`.
pub(super) fn standing(rulings: &[TimedRuling]) -> AuthorStanding {
    let mut standing = AuthorStanding {
        lenses: LensSettings::INHERITED,
        ..AuthorStanding::default()
    };
    let chosen = ChosenSettings::after(rulings);
    // Releases with lens version 4 do not know these settings, and all nodes must give the same
    // answers.
    if chosen.lenses.version > LensVersion::V4 {
        standing.lenses = chosen.lenses;
        for PrefixAppointment { agent, prefix } in chosen.appointments {
            let prefixes = standing.prefix_curators.entry(agent).or_default();
            prefixes.insert(prefix);
        }
    }
    let rulings = rulings.iter().map(|ruled| &ruled.ruling);
    for ruling in rulings.filter(|ruling| !ruling.is_reserved()) {
        match *ruling {
            AuthorityRuling::Appoint(agent) => drop(standing.curators.insert(agent)),
            AuthorityRuling::Dismiss(agent) => drop(standing.curators.remove(&agent)),
            AuthorityRuling::Grant(agent, tier) => drop(standing.tiers.insert(agent, tier)),
            AuthorityRuling::Revoke(agent) => drop(standing.tiers.remove(&agent)),
            AuthorityRuling::OpenTiers(are_open) => standing.tiers_open = are_open,
            AuthorityRuling::Admit(agent) => drop(standing.admission.admitted.insert(agent)),
            AuthorityRuling::Expel(agent) => drop(standing.admission.admitted.remove(&agent)),
            AuthorityRuling::Block(agent, until) => {
                standing.admission.blocked.insert(agent, until);
            }
            AuthorityRuling::Unblock(agent) => drop(standing.admission.blocked.remove(&agent)),
            AuthorityRuling::OpenAgents(are_open) => standing.admission.is_closed = !are_open,
            AuthorityRuling::Set(_) => {}
        }
        standing.admission.decisions += u32::from(ruling.is_on_admission());
    }
    standing
}

impl AuthorityRuling {
    /// The oldest format version that supports this ruling.
    pub fn since(&self) -> FormatVersion {
        if matches!(self, Self::Set(_)) {
            TYPED_SINCE
        } else if self.is_on_admission() {
            ENTRIES_SINCE
        } else {
            FormatVersion(1)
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
            | Self::Unblock(id) => legacy::is_reserved(id),
            Self::OpenTiers(_) | Self::OpenAgents(_) | Self::Set(_) => false,
        }
    }

    /// How much this ruling counts towards [`RULINGS_MAX`]. Larger rulings weigh more, so that the
    /// control state fits in one message.
    fn weight(&self) -> usize {
        if let Self::Set(RuledSetting::AppointFor(one) | RuledSetting::DismissFrom(one)) = self {
            1 + one.prefix.as_str().len().div_ceil(size_of::<AgentId>())
        } else {
            1
        }
    }

    /// Whether both rulings decide the same thing, so that the later one overrides the earlier.
    fn is_on_the_matter_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Appoint(a) | Self::Dismiss(a), Self::Appoint(b) | Self::Dismiss(b))
            | (Self::Grant(a, _) | Self::Revoke(a), Self::Grant(b, _) | Self::Revoke(b)) => a == b,
            (Self::Admit(one) | Self::Expel(one), Self::Admit(two) | Self::Expel(two))
            | (
                Self::Block(one, _) | Self::Unblock(one),
                Self::Block(two, _) | Self::Unblock(two),
            ) => one == two,
            (Self::OpenTiers(_), Self::OpenTiers(_))
            | (Self::OpenAgents(_), Self::OpenAgents(_)) => true,
            (
                Self::Appoint(_)
                | Self::Dismiss(_)
                | Self::Grant(..)
                | Self::Revoke(_)
                | Self::OpenTiers(_)
                | Self::Admit(_)
                | Self::Expel(_)
                | Self::Block(..)
                | Self::Unblock(_)
                | Self::OpenAgents(_)
                | Self::Set(_),
                _,
            ) => false,
        }
    }

    /// Whether the ruling is about admitting or blocking agents. Format version 2 added these
    /// rulings.
    fn is_on_admission(&self) -> bool {
        match self {
            Self::Admit(_)
            | Self::Expel(_)
            | Self::Block(..)
            | Self::Unblock(_)
            | Self::OpenAgents(_) => true,
            Self::Appoint(_)
            | Self::Dismiss(_)
            | Self::Grant(..)
            | Self::Revoke(_)
            | Self::OpenTiers(_)
            | Self::Set(_) => false,
        }
    }

    /// Whether this ruling makes `later` redundant. Both must decide the same thing. An agent that
    /// is blocked twice stays blocked from the earlier time.
    fn implies(&self, later: &Self) -> bool {
        match (self, later) {
            (Self::Block(_, since), Self::Block(_, again)) => since <= again,
            _ => self == later,
        }
    }

    /// Whether the ruling only restates the default.
    fn holds_unruled(&self) -> bool {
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

    /// Whether the ruling is subject to `RULINGS_MAX`: it grants a right, or can grow the list
    /// without undoing an earlier ruling.
    fn gives(&self) -> bool {
        matches!(
            self,
            Self::Appoint(_)
                | Self::Grant(..)
                | Self::OpenTiers(true)
                | Self::Admit(_)
                | Self::Block(..)
                | Self::OpenAgents(true)
                | Self::Set(
                    RuledSetting::DefaultLens(_)
                        | RuledSetting::AckPolicy(_)
                        | RuledSetting::AppointFor(_)
                )
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at(time: u64) -> Stamp {
        Stamp::from_bits(time)
    }

    #[derive(Clone, Debug)]
    enum AuthorityCommand {
        Rule(AuthorityRuling, u64),
        Mark(u64),
    }

    fn ruling() -> impl Strategy<Value = AuthorityRuling> {
        let agent = || (0_u8..3).prop_map(|agent| AgentId([agent; 32]));
        prop_oneof![
            agent().prop_map(AuthorityRuling::Appoint),
            agent().prop_map(AuthorityRuling::Dismiss),
            (agent(), prop::sample::select(SourceClass::ALL))
                .prop_map(|(agent, tier)| AuthorityRuling::Grant(agent, tier)),
            agent().prop_map(AuthorityRuling::Revoke),
            any::<bool>().prop_map(AuthorityRuling::OpenTiers),
            agent().prop_map(AuthorityRuling::Admit),
            agent().prop_map(AuthorityRuling::Expel),
            (agent(), 0_u64..60)
                .prop_map(|(agent, until)| AuthorityRuling::Block(agent, at(until))),
            agent().prop_map(AuthorityRuling::Unblock),
            any::<bool>().prop_map(AuthorityRuling::OpenAgents),
        ]
    }

    fn command() -> impl Strategy<Value = AuthorityCommand> {
        prop_oneof![
            3 => (ruling(), 0_u64..60)
                .prop_map(|(ruling, asked)| AuthorityCommand::Rule(ruling, asked)),
            1 => (0_u64..60).prop_map(AuthorityCommand::Mark),
        ]
    }

    proptest! {
        #[test]
        fn the_standing_as_of_a_marked_time_never_changes(
            commands in prop::collection::vec(command(), 1..80),
        ) {
            let mut authorities = AuthorityLog::default();
            let mut promised = Vec::new();
            for command in commands {
                match command {
                    AuthorityCommand::Rule(ruling, asked) => {
                        authorities.rule(ruling, at(asked)).unwrap()
                    }
                    AuthorityCommand::Mark(time) => authorities.mark(at(time)),
                }
                let marked = authorities.marked().map_or(0, Stamp::to_bits);
                promised.extend(
                    (0..=marked).map(|time| (at(time), standing(authorities.until(at(time))))),
                );
                prop_assert!(authorities.is_sound());
            }
            for (time, before) in promised {
                prop_assert_eq!(
                    standing(authorities.until(time)),
                    before,
                    "as of {:?}",
                    time
                );
            }
        }

        #[test]
        fn the_last_ruling_on_a_matter_counts(
            rulings in prop::collection::vec((ruling(), 0_u64..60), 1..40),
        ) {
            let mut authorities = AuthorityLog::default();
            for (ruling, asked) in rulings {
                let before = standing(authorities.until(Stamp::MAX));
                authorities.rule(ruling.clone(), at(asked)).unwrap();
                let now = standing(authorities.until(Stamp::MAX));
                let holds = match ruling {
                    AuthorityRuling::Appoint(agent) => now.curators.contains(&agent),
                    AuthorityRuling::Dismiss(agent) => !now.curators.contains(&agent),
                    AuthorityRuling::Grant(agent, tier) => now.tiers.get(&agent) == Some(&tier),
                    AuthorityRuling::Revoke(agent) => !now.tiers.contains_key(&agent),
                    AuthorityRuling::OpenTiers(are_open) => now.tiers_open == are_open,
                    AuthorityRuling::Admit(agent) => now.admission.admitted.contains(&agent),
                    AuthorityRuling::Expel(agent) => !now.admission.admitted.contains(&agent),
                    AuthorityRuling::Block(agent, until) => now
                        .admission
                        .blocked
                        .get(&agent)
                        .is_some_and(|since| *since <= until),
                    AuthorityRuling::Unblock(agent) => !now.admission.blocked.contains_key(&agent),
                    AuthorityRuling::OpenAgents(are_open) => now.admission.is_closed != are_open,
                    AuthorityRuling::Set(_) => false,
                };
                prop_assert!(holds, "{:?}", ruling);
                if before == now {
                    let count = authorities.rulings.len();
                    authorities.rule(ruling, at(60)).unwrap();
                    prop_assert_eq!(
                        authorities.rulings.len(),
                        count,
                        "repeated, it adds nothing"
                    );
                }
            }
        }
    }

    #[test]
    fn a_ruling_counts_from_its_request_but_only_after_rulings_and_marks_before_it() {
        let mut authorities = AuthorityLog::default();
        let times = |authorities: &AuthorityLog| {
            authorities
                .rulings
                .iter()
                .map(|ruled| ruled.at.to_bits())
                .collect::<Vec<_>>()
        };
        let appoint = |agent| AuthorityRuling::Appoint(AgentId([agent; 32]));
        authorities.rule(appoint(1), at(10)).unwrap();
        authorities.rule(appoint(2), at(5)).unwrap();
        authorities.mark(at(20));
        authorities.mark(at(15));
        authorities.rule(appoint(3), at(12)).unwrap();
        authorities.rule(appoint(4), at(30)).unwrap();
        assert_eq!(times(&authorities), [10, 11, 21, 30]);
        authorities.mark(Stamp::MAX);
        assert_eq!(
            authorities.rule(appoint(5), at(40)),
            Err(CommandRefusal::Time)
        );
    }

    #[test]
    fn rights_can_be_revoked_even_if_the_limit_of_rulings_is_reached() {
        let mut authorities = AuthorityLog::default();
        let agent = |number: usize| {
            let mut agent = AgentId([7; 32]);
            agent.0[..8].copy_from_slice(&number.to_le_bytes());
            agent
        };
        for number in 0..RULINGS_MAX {
            authorities
                .rule(
                    AuthorityRuling::Grant(agent(number), SourceClass::Clinical),
                    at(u64::MAX >> 4),
                )
                .unwrap();
        }
        let one_more = agent(RULINGS_MAX);
        for given in [
            AuthorityRuling::Appoint(one_more),
            AuthorityRuling::Grant(one_more, SourceClass::Expert),
        ] {
            assert_eq!(authorities.rule(given, at(1)), Err(CommandRefusal::Rulings));
        }
        authorities
            .rule(AuthorityRuling::OpenTiers(false), at(1))
            .unwrap();
        for number in 0..RULINGS_MAX {
            authorities
                .rule(AuthorityRuling::Revoke(agent(number)), at(1))
                .unwrap();
        }
        assert_eq!(
            authorities.rule(AuthorityRuling::OpenTiers(true), at(1)),
            Err(CommandRefusal::Rulings)
        );
        assert!(standing(authorities.until(Stamp::MAX)).tiers.is_empty());
        let bytes = wire::encode(1, &authorities).len();
        assert!(
            bytes < 768 << 10,
            "{bytes} bytes: a state must fit in a message between nodes"
        );
    }
}
