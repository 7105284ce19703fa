//! Enrols the agents whose first records a key sends, so that no other key can send for them.
//!
//! [`cluster::control::Enrolments`] says how each format version stores an enrolment.

use crate::access::ClientAccess;
use crate::consensus::entries::EntryChange;
use ::cluster::control::{
    AuthorityRuling, CommandRefusal, ControlCommand, ControlState, ENROLMENT_ENTRIES, KeyFamily,
    LIFELONG_SINCE, NEW_ENTRIES_BYTES_MAX,
};
use api::database::ChangeError;
use api_types::access::KeyId;
use api_types::admin::OperatorRuling;
use model::{AgentId, Stamp};
use std::collections::BTreeSet;

/// The room that enrolments leave for new access keys before format version 4: about 50 keys.
const KEPT_FOR_KEYS_BYTES: usize = 16 << 10;

impl ClientAccess {
    /// Enrols an agent in a key family and admits the agent. Returns `false` if the family already
    /// has `max` other agents, or the agent belongs to another family that is still valid.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if there is no room, or the control plane does not commit the change.
    pub(crate) async fn enrol(
        &self,
        family: KeyId,
        agent: AgentId,
        max: u32,
    ) -> Result<bool, ChangeError> {
        let family = KeyFamily(family.0);
        // A ruling is checked against `max` when it is applied. An entry is not, so take turns.
        let _turn = match has_rulings(&self.node.control_state()) {
            true => None,
            false => Some(self.enrolling.lock().await),
        };
        let state = self.node.control_state();
        let enrolments = state.enrolments();
        let before = enrolments.family_of(&agent);
        if before == Some(family) {
            return Ok(true);
        }
        let is_valid = |it: KeyFamily| self.key_ring().has(KeyId(it.0), self.node.clock.wall_ms());
        if before.is_some_and(is_valid) || enrolments.count(family) >= max {
            return Ok(false);
        }
        if !has_rulings(&state) {
            let is_ours = self.enrol_as_entry(family, agent, before, max).await?;
            // The entry is refused if version 4 was activated meanwhile.
            if is_ours || !has_rulings(&self.node.control_state()) {
                return Ok(is_ours);
            }
        }
        let command = ControlCommand::Enrol {
            agent,
            family,
            before,
            max,
            asked: self.consensus.stamp_request().await?,
        };
        match self.consensus.decide(command).await? {
            Ok(()) => Ok(true),
            Err(CommandRefusal::Overtaken) => Ok(false),
            Err(refusal) => Err(ChangeError::Refused(refusal.to_string())),
        }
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

    /// Enrols an agent before format version 4. Its family is expected to be `before`.
    async fn enrol_as_entry(
        &self,
        family: KeyFamily,
        agent: AgentId,
        before: Option<KeyFamily>,
        max: u32,
    ) -> Result<bool, ChangeError> {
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
        let enrolments = || self.node.control_state().enrolments();
        let ours = Some(family.0.to_vec());
        let before = before.map(|before| before.0.to_vec());
        let changed = self.consensus.set_entry(entry(agent), before, ours.clone());
        if changed.await? == EntryChange::Overtaken {
            return Ok(enrolments().family_of(&agent) == Some(family));
        }
        // Another node may have enrolled an agent meanwhile.
        if enrolments().count(family) > max {
            self.consensus.set_entry(entry(agent), ours, None).await?;
            return Ok(false);
        }
        Ok(true)
    }
}

/// Whether enrolments are rulings in this state, and not entries.
fn has_rulings(state: &ControlState) -> bool {
    state.active_version() >= Some(LIFELONG_SINCE)
}

fn entry(agent: AgentId) -> String {
    format!("{ENROLMENT_ENTRIES}{agent}")
}
