//! Appoints and dismisses curators, for all subjects or for prefixes, and lists them.

use crate::consensus::ConsensusMember;
use ::cluster::control::{
    AuthorityRuling, ChosenSettings, PrefixAppointment, RuledSetting, TimedRuling,
};
use api::database::{ChangeError, ReadError};
use api_types::admin::{DatedRuling, OperatorRuling};
use model::lens::LensVersion;
use model::{AgentId, Stamp, SubjectPrefix};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Maximum attempts to fetch the leader's control state.
const LEADER_ATTEMPTS_MAX: u32 = 20;
const LEADER_EVERY: Duration = Duration::from_millis(100);
/// The error for appointing a prefix curator under lens version 4.
const NOT_UPGRADED: &str = "a curator cannot be limited to prefixes until every member runs a \
                            release with lens version 5: upgrade or remove the others first";

impl ConsensusMember {
    /// Makes an agent the curator of these prefixes, and of nothing else.
    pub(super) async fn appoint_for(
        &self,
        agent: AgentId,
        prefixes: &[SubjectPrefix],
        asked: Stamp,
    ) -> Result<DatedRuling, ChangeError> {
        self.until_current().await?;
        if self.node.standing(Stamp::MAX).lenses.version == LensVersion::V4 {
            return Err(ChangeError::Refused(NOT_UPGRADED.to_owned()));
        }
        for prefix in prefixes.iter().cloned() {
            let begun = RuledSetting::AppointFor(PrefixAppointment { agent, prefix });
            self.decide_setting(begun, asked).await?;
        }
        let of_all_subjects = AuthorityRuling::Dismiss(agent);
        self.decide_ruling(of_all_subjects, asked).await?;
        self.end_appointments(agent, prefixes, asked).await?;
        let (mut curators, _) = curator_rulings(self.node.control_state().rulings(Stamp::MAX));
        let ruling = OperatorRuling::AppointFor(agent, prefixes.to_vec());
        Ok((curators.remove(&agent)).unwrap_or_else(|| DatedRuling::new(None, ruling)))
    }

    /// Ends an agent's appointments for all prefixes but those that are `kept`.
    pub(super) async fn end_appointments(
        &self,
        agent: AgentId,
        kept: &[SubjectPrefix],
        asked: Stamp,
    ) -> Result<(), ChangeError> {
        self.until_current().await?;
        let chosen = ChosenSettings::after(self.node.control_state().rulings(Stamp::MAX));
        for appointment in chosen.appointments {
            if appointment.agent == agent && !kept.contains(&appointment.prefix) {
                self.decide_setting(RuledSetting::DismissFrom(appointment), asked)
                    .await?;
            }
        }
        Ok(())
    }

    /// Waits until this node knows all appointments that the leader does.
    async fn until_current(&self) -> Result<(), ChangeError> {
        for _ in 0..LEADER_ATTEMPTS_MAX {
            if self.learn_from_leader().await.is_some() {
                return Ok(());
            }
            tokio::time::sleep(LEADER_EVERY).await;
        }
        let what = "the control plane: no leader answers".to_owned();
        Err(ChangeError::Read(ReadError::NotReady { what }))
    }
}

/// Replays rulings. Returns the current curators, and each change of a curator's scope with its
/// time.
pub(super) fn curator_rulings(
    rulings: &[TimedRuling],
) -> (BTreeMap<AgentId, DatedRuling>, Vec<(Stamp, DatedRuling)>) {
    let of_all = rulings.iter().filter_map(|ruled| {
        let (AuthorityRuling::Appoint(agent) | AuthorityRuling::Dismiss(agent)) = ruled.ruling
        else {
            return None;
        };
        let begins = ruled.ruling == AuthorityRuling::Appoint(agent);
        Some((ruled.at, agent, None, begins))
    });
    let of_prefixes = RuledSetting::history(rulings).filter_map(|(at, change)| match change {
        RuledSetting::AppointFor(one) => Some((at, one.agent, Some(one.prefix), true)),
        RuledSetting::DismissFrom(one) => Some((at, one.agent, Some(one.prefix), false)),
        RuledSetting::LensVersion(_)
        | RuledSetting::DefaultLens(_)
        | RuledSetting::AckPolicy(_) => None,
    });
    let changes: BTreeSet<_> = of_all.chain(of_prefixes).collect();
    // `None` stands for all subjects.
    let mut reaches = BTreeMap::<AgentId, BTreeSet<Option<SubjectPrefix>>>::new();
    let mut curators = BTreeMap::new();
    let mut history = Vec::new();
    for (at, agent, prefix, begins) in changes {
        let reach = reaches.entry(agent).or_default();
        let had_all = reach.contains(&None);
        match begins {
            true => reach.insert(prefix),
            false => reach.remove(&prefix),
        };
        let ruling = match reach.iter().cloned().collect::<Option<Vec<_>>>() {
            None if had_all => continue,
            None => OperatorRuling::Appoint(agent),
            Some(prefixes) if prefixes.is_empty() => OperatorRuling::Dismiss(agent),
            Some(prefixes) => OperatorRuling::AppointFor(agent, prefixes),
        };
        let ruled = DatedRuling::new(Some(at), ruling);
        match reach.is_empty() {
            true => curators.remove(&agent),
            false => curators.insert(agent, ruled.clone()),
        };
        history.push((at, ruled));
    }
    (curators, history)
}
