//! Enrols the agents whose first records a key sends, so that no other key can send for them.
//!
//! [`cluster::control::Enrolments`] says how each format version stores an enrolment.

use crate::access::ClientAccess;
use crate::consensus::entries::EntryChange;
use ::cluster::control::{
    AuthorityRuling, ControlCommand, ControlState, ENROLMENT_ENTRIES, EnrolmentCandidate,
    KeyFamily, LIFELONG_SINCE, NEW_ENTRIES_BYTES_MAX,
};
use api::database::{ChangeError, ReadError};
use api_types::access::KeyId;
use api_types::admin::OperatorRuling;
use model::{AgentId, Stamp};
use std::collections::BTreeSet;

/// The room that enrolments leave for new access keys before format version 4: about 50 keys.
const KEPT_FOR_KEYS_BYTES: usize = 16 << 10;
/// The most agents that one command enrols. Each takes up to 41 bytes.
const CANDIDATES_MAX: usize = 1_024;

impl ClientAccess {
    /// Enrols agents in a key family and admits them, in order. Returns an outcome for each agent:
    /// `false` if the family already has `max` other agents, or the agent belongs to another family
    /// that is still valid; an error if there is no room, or the control plane does not commit.
    pub(crate) async fn enrol(
        &self,
        family: KeyId,
        agents: &[AgentId],
        max: u32,
    ) -> Vec<Result<bool, ChangeError>> {
        let family = KeyFamily(family.0);
        let mut outcomes = Vec::with_capacity(agents.len());
        let mut rest = agents;
        while !rest.is_empty() {
            let count = match has_rulings(&self.node.control_state()) {
                true => CANDIDATES_MAX.min(rest.len()),
                false => 1,
            };
            let some;
            (some, rest) = rest.split_at(count);
            let enrolled = self.enrol_some(family, some, max).await;
            let enrolments = self.node.control_state().enrolments();
            outcomes.extend(some.iter().map(|agent| {
                match enrolments.family_of(agent) == Some(family) {
                    true => Ok(true),
                    false => enrolled.clone().map(|()| false),
                }
            }));
        }
        outcomes
    }

    /// Enrols those of `agents` that are free and fit, and waits until this node knows it.
    async fn enrol_some(
        &self,
        family: KeyFamily,
        agents: &[AgentId],
        max: u32,
    ) -> Result<(), ChangeError> {
        // A ruling is checked against `max` when it is applied. An entry is not, so take turns.
        let _turn = match has_rulings(&self.node.control_state()) {
            true => None,
            false => Some(self.enrolling.lock().await),
        };
        let state = self.node.control_state();
        let enrolments = state.enrolments();
        let ring = self.key_ring();
        let now = self.node.clock.wall_ms();
        let is_taken = |it: KeyFamily| it == family || ring.has(KeyId(it.0), now);
        let candidates = agents.iter().map(|agent| EnrolmentCandidate {
            agent: *agent,
            before: enrolments.family_of(agent),
        });
        let candidates = Vec::from_iter(candidates.filter(|it| !it.before.is_some_and(is_taken)));
        if candidates.is_empty() || enrolments.count(family) >= max {
            return Ok(());
        }
        if !has_rulings(&state) {
            for candidate in &candidates {
                self.enrol_as_entry(family, *candidate, max).await?;
            }
            // An entry is refused if version 4 was activated meanwhile.
            if !has_rulings(&self.node.control_state()) {
                return Ok(());
            }
        }
        let command = ControlCommand::Enrol {
            candidates,
            family,
            max,
            asked: self.consensus.stamp_request().await?,
        };
        let decided = self.consensus.decide(command.clone()).await?;
        decided.map_err(|refusal| ChangeError::Refused(refusal.to_string()))?;
        if self.node.control_state().has_done(&command) {
            return Ok(());
        }
        let what = "the control plane: this node has not learned of the enrolment yet".to_owned();
        Err(ChangeError::Read(ReadError::NotReady { what }))
    }

    /// Ends the enrolments in `state` whose family is not among `families`.
    pub(super) async fn forget_enrolments(
        &self,
        state: &ControlState,
        families: &BTreeSet<Option<KeyId>>,
    ) -> Result<(), ChangeError> {
        let enrolments = state.enrolments();
        let is_gone = |family: &KeyFamily| !families.contains(&Some(KeyId(family.0)));
        for family in Vec::from_iter(enrolments.families().filter(is_gone)) {
            if has_rulings(state) {
                let release = AuthorityRuling::Release(family);
                self.consensus.decide_ruling(release, Stamp::ZERO).await?;
                continue;
            }
            for agent in Vec::from_iter(enrolments.agents_of(family)) {
                let before = Some(family.0.to_vec());
                self.consensus.set_entry(entry(agent), before, None).await?;
            }
        }
        Ok(())
    }

    /// Enrols an agent before format version 4, unless its family is not the expected one.
    async fn enrol_as_entry(
        &self,
        family: KeyFamily,
        EnrolmentCandidate { agent, before }: EnrolmentCandidate,
        max: u32,
    ) -> Result<(), ChangeError> {
        let used = self.node.control_state().entries_bytes();
        if before.is_none() && used + KEPT_FOR_KEYS_BYTES > NEW_ENTRIES_BYTES_MAX {
            return Err(ChangeError::Refused(format!(
                "the rest of the control plane's room is kept for access keys; an operator must \
                 run `stemedb node activate {LIFELONG_SINCE}`"
            )));
        }
        let standing = self.node.standing(Stamp::MAX);
        if !standing.admission.admitted.contains(&agent) {
            self.consensus.rule(OperatorRuling::Admit(agent)).await?;
        }
        let ours = Some(family.0.to_vec());
        let before = before.map(|before| before.0.to_vec());
        let changed = self.consensus.set_entry(entry(agent), before, ours.clone());
        if changed.await? == EntryChange::Overtaken {
            return Ok(());
        }
        // Another node may have enrolled an agent meanwhile.
        if self.node.control_state().enrolments().count(family) > max {
            self.consensus.set_entry(entry(agent), ours, None).await?;
        }
        Ok(())
    }
}

/// Whether enrolments are rulings in this state, and not entries.
fn has_rulings(state: &ControlState) -> bool {
    state.active_version() >= Some(LIFELONG_SINCE)
}

fn entry(agent: AgentId) -> String {
    format!("{ENROLMENT_ENTRIES}{agent}")
}
