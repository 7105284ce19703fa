//! Makes and lists operators' rulings on curators, tiers and agents.
//!
//! The rules are those of [`cluster::control`]. A ruling is requested under a stamp of this node's
//! clock, like a record. Like a record, it moves the time of queries forward, so that a query made
//! after it takes it into account.

use crate::consensus::ConsensusMember;
use crate::consensus::curators::{curator_rulings, retired_curators};
use ::cluster::control::{
    self, CommandOutcome, CommandRefusal, ControlCommand, ENTRIES_SINCE, LIFELONG_SINCE,
    RuledSetting,
};
use ::cluster::membership::disk_watch::DiskCondition;
use ::cluster::timing::DECISION_KNOWN_DEADLINE;
use api::database::{ChangeError, ReadError};
use api_types::admin::{CurrentAuthorities, DatedRuling, OperatorRuling};
use model::Stamp;
use node_raft::RaftMetrics;
use std::collections::BTreeMap;
use std::time::Duration;

/// Polling interval while waiting for a ruling to take effect.
const COUNTS_EVERY: Duration = Duration::from_millis(1);

impl ConsensusMember {
    /// Lists the current curators, tiers and admitted or blocked agents, with the history of
    /// rulings.
    pub(crate) fn authorities(&self) -> CurrentAuthorities {
        let state = self.node.control_state();
        let (curators, mut history) = curator_rulings(state.rulings(Stamp::MAX));
        let mut tiers = BTreeMap::new();
        let mut agents = BTreeMap::new();
        let rulings = state.rulings(Stamp::MAX).iter();
        for ruled in rulings.filter(|ruled| !ruled.ruling.is_reserved()) {
            let at = ruled.at;
            let Some(ruling) = operator_ruling(&ruled.ruling) else {
                continue;
            };
            let ruled = DatedRuling::new(Some(at), ruling.clone());
            match ruling {
                OperatorRuling::Appoint(_)
                | OperatorRuling::AppointFor(..)
                | OperatorRuling::Retire(..)
                | OperatorRuling::Dismiss(_) => continue,
                OperatorRuling::Grant(agent, _) => drop(tiers.insert(agent, ruled.clone())),
                OperatorRuling::Revoke(agent) => drop(tiers.remove(&agent)),
                OperatorRuling::Admit(agent) => drop(agents.insert((agent, false), ruled.clone())),
                OperatorRuling::Expel(agent) => drop(agents.remove(&(agent, false))),
                OperatorRuling::Block(agent, _) => {
                    drop(agents.insert((agent, true), ruled.clone()))
                }
                OperatorRuling::Unblock(agent) => drop(agents.remove(&(agent, true))),
                OperatorRuling::OpenTiers(_) | OperatorRuling::OpenAgents(_) => {}
            }
            history.push((at, ruled));
        }
        history.sort_by_key(|(at, _)| *at);
        let standing = state.standing(Stamp::MAX);
        CurrentAuthorities {
            tiers_open: standing.tiers_open,
            agents_open: !standing.admission.is_closed,
            agents: agents.into_values().collect(),
            curators: curators.into_values().collect(),
            retired: retired_curators(&state),
            tiers: tiers.into_values().collect(),
            history: history.into_iter().map(|(_, ruled)| ruled).collect(),
        }
    }

    /// Commits an operator's ruling, and returns once it applies to this node's queries.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the ruling is refused or not committed. Without a leader, it may still be
    /// committed later; retrying is harmless.
    pub(crate) async fn rule(&self, ruling: OperatorRuling) -> Result<DatedRuling, ChangeError> {
        let asked = self.stamp_request().await?;
        if let OperatorRuling::Block(_, Some(since)) = ruling
            && since > asked
        {
            let why = "a block cannot start in the future: leave out the time to block from now on";
            return Err(ChangeError::Refused(why.to_owned()));
        }
        if matches!(ruling, OperatorRuling::Retire(_, Some(since)) if since > asked) {
            let why = "a curator cannot retire in the future: leave out the time to retire her now";
            return Err(ChangeError::Refused(why.to_owned()));
        }
        let decided = asked_for(&ruling, asked);
        if decided.is_reserved() {
            let why = "this is not an agent's id: the id is reserved for storing a lens setting \
                or a curator's prefix";
            return Err(ChangeError::Refused(why.to_owned()));
        }
        if let OperatorRuling::AppointFor(agent, prefixes) = &ruling {
            return Box::pin(self.appoint_for(*agent, prefixes, asked)).await;
        }
        if let OperatorRuling::Dismiss(agent) = ruling {
            return Box::pin(self.dismiss(agent, asked)).await;
        }
        if let control::AuthorityRuling::Retire(agent, after) = decided {
            return Box::pin(self.retire(agent, after, asked)).await;
        }
        if decided.since() == ENTRIES_SINCE {
            self.activate_entries().await?;
        }
        self.decide_ruling(decided.clone(), asked).await?;
        if let OperatorRuling::Appoint(agent) = ruling {
            Box::pin(self.end_appointments(agent, &[], asked)).await?;
        }
        let state = self.node.control_state();
        let last = state.last_ruling_on(&decided);
        let since = last.filter(|it| it.ruling == decided).map(|it| it.at);
        Ok(DatedRuling::new(since, ruling))
    }

    /// Issues the stamp under which a ruling is requested.
    pub(crate) async fn stamp_request(&self) -> Result<Stamp, ChangeError> {
        let not_ready = |what: String| ChangeError::Read(ReadError::NotReady { what });
        self.node.must_coordinate().map_err(not_ready)?;
        let asked = self
            .node
            .store
            .stamps(1)
            .await
            .map_err(|error| not_ready(error.to_string()))?;
        Ok(asked.first().copied().unwrap_or(Stamp::ZERO))
    }

    /// Commits a setting, and waits until it applies to this node's queries.
    pub(super) async fn decide_setting(
        &self,
        change: RuledSetting,
        asked: Stamp,
    ) -> Result<(), ChangeError> {
        for ruling in self.rulings_for(change, asked)? {
            self.decide_ruling(ruling, asked).await?;
        }
        Ok(())
    }

    /// Encodes a setting change as rulings in the active format version.
    pub(super) fn rulings_for(
        &self,
        change: RuledSetting,
        asked: Stamp,
    ) -> Result<Vec<control::AuthorityRuling>, ChangeError> {
        let active = self.node.control_state().active_version();
        let active = active.ok_or_else(|| ChangeError::Read(self.node.no_cluster()))?;
        change.rulings(active, asked).ok_or_else(|| {
            ChangeError::Refused(format!("format version {active} cannot hold this setting"))
        })
    }

    /// Commits a ruling, and waits until it applies to this node's queries.
    pub(crate) async fn decide_ruling(
        &self,
        ruling: control::AuthorityRuling,
        asked: Stamp,
    ) -> Result<(), ChangeError> {
        if ruling.since() >= LIFELONG_SINCE {
            self.must_have_version(ruling.since()).await?;
        }
        let decided = self.decide(ControlCommand::Rule { ruling, asked }).await?;
        decided.map_err(|refusal| ChangeError::Refused(refusal.to_string()))
    }

    /// Fails unless a format version is active. A command of that version must not be proposed
    /// before, even to be refused: nodes of earlier releases could not read their log.
    async fn must_have_version(&self, version: control::FormatVersion) -> Result<(), ChangeError> {
        let is_active = || self.node.control_state().active_version() >= Some(version);
        if !is_active() {
            self.until_current().await?;
        }
        match is_active() {
            true => Ok(()),
            false => Err(ChangeError::Refused(
                CommandRefusal::Early(version).to_string(),
            )),
        }
    }

    /// Commits a command that adds rulings, and waits until they apply to this node's queries. The
    /// inner error is the control plane's refusal.
    pub(crate) async fn decide(
        &self,
        command: ControlCommand,
    ) -> Result<Result<(), CommandRefusal>, ChangeError> {
        let outcome = self.carry_out_in_time(&command).await;
        if let CommandOutcome::Refused(refusal) = outcome.map_err(ChangeError::Read)? {
            return Ok(Err(refusal));
        }
        let counts = async {
            while !self.node.control_state().has_done(&command) || !self.node.reach_rulings().await
            {
                tokio::time::sleep(COUNTS_EVERY).await;
            }
        };
        tokio::time::timeout(DECISION_KNOWN_DEADLINE, counts)
            .await
            .ok(); // the ruling is committed even on timeout
        Ok(Ok(()))
    }

    /// Returns the command that makes rulings final up to this node's closed time, if this node
    /// leads. These time marks thus advance and stop with the frontier.
    ///
    /// A leader with a sick disk repeats its last mark: only a write that stalls makes it give way.
    ///
    /// Returns `None` while a log entry is unapplied: without a quorum, marks would only fill the
    /// log.
    pub(super) fn due_mark(&self, raft: &RaftMetrics) -> Option<ControlCommand> {
        let closed = self.node.store.reader().closed();
        let is_new = self.node.control_state().marked() < Some(closed);
        let is_sick = self.node.store.state.disk_condition() != DiskCondition::Well;
        let is_due = self.node.table().is_some() && (is_new || (is_sick && raft.voters.len() > 1));
        (is_due && raft.is_leader && raft.last_index == raft.applied_index)
            .then_some(ControlCommand::Mark(closed))
    }
}

/// Converts an operator's ruling, requested at `asked`, to the control plane's type. Appointing a
/// prefix curator maps to dismissing the agent as curator of all subjects.
fn asked_for(ruling: &OperatorRuling, asked: Stamp) -> control::AuthorityRuling {
    match *ruling {
        OperatorRuling::Appoint(agent) => control::AuthorityRuling::Appoint(agent),
        OperatorRuling::AppointFor(agent, _) | OperatorRuling::Dismiss(agent) => {
            control::AuthorityRuling::Dismiss(agent)
        }
        OperatorRuling::Retire(agent, after) => {
            control::AuthorityRuling::Retire(agent, after.unwrap_or(asked))
        }
        OperatorRuling::Grant(agent, tier) => control::AuthorityRuling::Grant(agent, tier),
        OperatorRuling::Revoke(agent) => control::AuthorityRuling::Revoke(agent),
        OperatorRuling::OpenTiers(are_open) => control::AuthorityRuling::OpenTiers(are_open),
        OperatorRuling::Admit(agent) => control::AuthorityRuling::Admit(agent),
        OperatorRuling::Expel(agent) => control::AuthorityRuling::Expel(agent),
        OperatorRuling::Block(agent, since) => {
            control::AuthorityRuling::Block(agent, since.unwrap_or(asked))
        }
        OperatorRuling::Unblock(agent) => control::AuthorityRuling::Unblock(agent),
        OperatorRuling::OpenAgents(are_open) => control::AuthorityRuling::OpenAgents(are_open),
    }
}

/// The inverse of [`asked_for`]. Returns `None` for a ruling that operators do not request as such.
fn operator_ruling(ruling: &control::AuthorityRuling) -> Option<OperatorRuling> {
    Some(match *ruling {
        control::AuthorityRuling::Appoint(agent) => OperatorRuling::Appoint(agent),
        control::AuthorityRuling::Dismiss(agent) => OperatorRuling::Dismiss(agent),
        control::AuthorityRuling::Grant(agent, tier) => OperatorRuling::Grant(agent, tier),
        control::AuthorityRuling::Revoke(agent) => OperatorRuling::Revoke(agent),
        control::AuthorityRuling::OpenTiers(are_open) => OperatorRuling::OpenTiers(are_open),
        control::AuthorityRuling::Admit(agent) => OperatorRuling::Admit(agent),
        control::AuthorityRuling::Expel(agent) => OperatorRuling::Expel(agent),
        control::AuthorityRuling::Block(agent, since) => OperatorRuling::Block(agent, Some(since)),
        control::AuthorityRuling::Unblock(agent) => OperatorRuling::Unblock(agent),
        control::AuthorityRuling::OpenAgents(are_open) => OperatorRuling::OpenAgents(are_open),
        control::AuthorityRuling::Retire(agent, after) => {
            OperatorRuling::Retire(agent, Some(after))
        }
        control::AuthorityRuling::Set(_)
        | control::AuthorityRuling::Activated(_)
        | control::AuthorityRuling::WithdrawWork(_)
        | control::AuthorityRuling::Enrol(..)
        | control::AuthorityRuling::Release(_) => return None,
    })
}
