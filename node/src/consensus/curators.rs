//! Appoints, retires and dismisses curators, for all subjects or for prefixes, and lists them.

use crate::consensus::ConsensusMember;
use ::cluster::control::{
    AuthorityRuling, ControlState, LIFELONG_SINCE, PastRulings, PrefixAppointment, RuledSetting,
};
use api::database::{ChangeError, ReadError};
use api_types::admin::{DatedRuling, OperatorRuling};
use model::lens::LensFeature;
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
    /// Makes an agent the curator of these prefixes, and of nothing else. From format version 4 on,
    /// it retires from the subjects that it loses, so its work on them stays.
    pub(super) async fn appoint_for(
        &self,
        agent: AgentId,
        prefixes: &[SubjectPrefix],
        asked: Stamp,
    ) -> Result<DatedRuling, ChangeError> {
        self.until_current().await?;
        if !self
            .node
            .standing(Stamp::MAX)
            .has(LensFeature::RuledSettings)
        {
            return Err(ChangeError::Refused(NOT_UPGRADED.to_owned()));
        }
        let state = self.node.control_state();
        let before = state.tenures().get(&agent).cloned().unwrap_or_default();
        let is_kept = |reach: &Option<SubjectPrefix>| {
            let covers = |old: &SubjectPrefix| prefixes.iter().any(|it| it.covers(old.as_str()));
            reach.as_ref().is_some_and(covers)
        };
        if state.active_version() >= Some(LIFELONG_SINCE) && !before.serving.iter().all(is_kept) {
            self.decide_ruling(AuthorityRuling::Retire(agent, asked), asked)
                .await?;
        }
        for prefix in prefixes.iter().cloned() {
            let begun = RuledSetting::AppointFor(PrefixAppointment { agent, prefix });
            self.decide_setting(begun, asked).await?;
        }
        let of_all_subjects = AuthorityRuling::Dismiss(agent);
        self.decide_ruling(of_all_subjects, asked).await?;
        self.end_appointments(agent, prefixes, asked).await?;
        let tenures = self.node.control_state().tenures();
        let tenure = tenures.get(&agent).cloned().unwrap_or_default();
        let prefixes = tenure.serving.into_iter().flatten().collect();
        let ruling = OperatorRuling::AppointFor(agent, prefixes);
        Ok(DatedRuling::new(tenure.changed_at, ruling))
    }

    /// Ends all of an agent's appointments, and withdraws its work even if it has retired.
    pub(super) async fn dismiss(
        &self,
        agent: AgentId,
        asked: Stamp,
    ) -> Result<DatedRuling, ChangeError> {
        let was_curator = self.node.control_state().tenures().contains_key(&agent);
        let dismissal = AuthorityRuling::Dismiss(agent);
        self.decide_ruling(dismissal.clone(), asked).await?;
        self.end_appointments(agent, &[], asked).await?;
        let tenures = self.node.control_state().tenures();
        if tenures.get(&agent).is_some_and(|it| !it.retired.is_empty()) {
            self.decide_ruling(AuthorityRuling::WithdrawWork(agent), asked)
                .await?;
        }
        let state = self.node.control_state();
        let last = match was_curator {
            true => state.rulings(Stamp::MAX).last(),
            false => (state.last_ruling_on(&dismissal)).filter(|it| it.ruling == dismissal),
        };
        let since = last.map(|ruled| ruled.at);
        Ok(DatedRuling::new(since, OperatorRuling::Dismiss(agent)))
    }

    /// Ends all of an agent's appointments, and keeps the work that nodes accepted up to `after`.
    pub(super) async fn retire(
        &self,
        agent: AgentId,
        after: Stamp,
        asked: Stamp,
    ) -> Result<DatedRuling, ChangeError> {
        let retirement = AuthorityRuling::Retire(agent, after);
        self.decide_ruling(retirement.clone(), asked).await?;
        let state = self.node.control_state();
        let tenures = state.tenures();
        let end = (tenures.get(&agent)).and_then(|it| it.retired.values().max().copied());
        let since = end.and(state.last_ruling_on(&retirement));
        let since = since.map(|ruled| ruled.at);
        Ok(DatedRuling::new(since, OperatorRuling::Retire(agent, end)))
    }

    /// Ends an agent's appointments for all prefixes but those that are `kept`.
    pub(super) async fn end_appointments(
        &self,
        agent: AgentId,
        kept: &[SubjectPrefix],
        asked: Stamp,
    ) -> Result<(), ChangeError> {
        self.until_current().await?;
        let tenures = self.node.control_state().tenures();
        let tenure = tenures.get(&agent).cloned().unwrap_or_default();
        for prefix in Vec::from_iter(tenure.serving.into_iter().flatten()) {
            if !kept.contains(&prefix) {
                let ended = RuledSetting::DismissFrom(PrefixAppointment { agent, prefix });
                self.decide_setting(ended, asked).await?;
            }
        }
        Ok(())
    }

    /// Waits until this node knows all rulings that the leader does.
    pub(super) async fn until_current(&self) -> Result<(), ChangeError> {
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

/// One step in the history of a curator. `None` stands for all subjects.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TenureChange {
    Begins(Option<SubjectPrefix>),
    Ends(Option<SubjectPrefix>),
    Retires(Stamp),
    WorkIsWithdrawn,
}

/// Replays rulings. Returns the curators in office, and each change of a curator's scope with its
/// time.
pub(super) fn curator_rulings(
    rulings: PastRulings<'_>,
) -> (BTreeMap<AgentId, DatedRuling>, Vec<(Stamp, DatedRuling)>) {
    let mut reaches = BTreeMap::<AgentId, BTreeSet<Option<SubjectPrefix>>>::new();
    let mut curators = BTreeMap::new();
    let mut history = Vec::new();
    for (at, agent, change) in tenure_changes(rulings) {
        let reach = reaches.entry(agent).or_default();
        let had_all = reach.contains(&None);
        let mut end = OperatorRuling::Dismiss(agent);
        match change {
            TenureChange::Begins(prefix) => drop(reach.insert(prefix)),
            TenureChange::Ends(prefix) if !reach.contains(&prefix) => continue,
            TenureChange::Ends(prefix) => drop(reach.remove(&prefix)),
            TenureChange::Retires(after) => {
                reach.clear();
                end = OperatorRuling::Retire(agent, Some(after));
            }
            TenureChange::WorkIsWithdrawn => {}
        }
        let ruling = match reach.iter().cloned().collect::<Option<Vec<_>>>() {
            None if had_all => continue,
            None => OperatorRuling::Appoint(agent),
            Some(prefixes) if prefixes.is_empty() => end,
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

/// Lists the retired curators whose work counts: one item for each agent and time of retirement.
pub(super) fn retired_curators(state: &ControlState) -> Vec<DatedRuling> {
    let mut retired = Vec::new();
    for (agent, tenure) in state.tenures().iter() {
        let mut by_end = BTreeMap::<Stamp, Vec<Option<String>>>::new();
        // All of her work counts where she is in office again.
        let is_back = |reach| tenure.serving.contains(&None) || tenure.serving.contains(reach);
        for (reach, end) in tenure.retired.iter().filter(|(reach, _)| !is_back(*reach)) {
            let prefix = reach.as_ref().map(ToString::to_string);
            by_end.entry(*end).or_default().push(prefix);
        }
        retired.extend(by_end.into_iter().map(|(end, reaches)| DatedRuling {
            prefixes: (reaches.into_iter().collect::<Option<_>>()).unwrap_or_default(),
            ..DatedRuling::new(Some(end), OperatorRuling::Retire(*agent, Some(end)))
        }));
    }
    retired
}

/// Extracts the changes of curators from rulings, in order.
fn tenure_changes(rulings: PastRulings<'_>) -> BTreeSet<(Stamp, AgentId, TenureChange)> {
    let mut changes = BTreeSet::new();
    for ruled in rulings.iter() {
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "other rulings concern a curator only as settings, which are read below"
        )]
        let (agent, change) = match ruled.ruling {
            AuthorityRuling::Appoint(agent) => (agent, TenureChange::Begins(None)),
            AuthorityRuling::Dismiss(agent) => (agent, TenureChange::Ends(None)),
            AuthorityRuling::Retire(agent, after) => (agent, TenureChange::Retires(after)),
            AuthorityRuling::WithdrawWork(agent) => (agent, TenureChange::WorkIsWithdrawn),
            _ => continue,
        };
        changes.insert((ruled.at, agent, change));
    }
    for (at, setting) in RuledSetting::history(rulings.iter()) {
        changes.insert(match setting {
            RuledSetting::AppointFor(it) => (at, it.agent, TenureChange::Begins(Some(it.prefix))),
            RuledSetting::DismissFrom(it) => (at, it.agent, TenureChange::Ends(Some(it.prefix))),
            RuledSetting::LensVersion(_)
            | RuledSetting::DefaultLens(_)
            | RuledSetting::AckPolicy(_) => continue,
        });
    }
    changes
}
