//! The result of a list of rulings: the curators, tiers, admissions and settings in force.
//!
//! Rulings are applied one at a time, each in logarithmic time. Cloning takes constant time.

use super::compat::GrantReader;
use super::{AuthorityRuling, ChosenSettings, PrefixAppointment, RuledSetting, TimedRuling};
use model::lens::{AuthorStanding, LensFeature, LensSettings};
use model::{AgentId, CuratorSet, SharedMap, Stamp, SubjectPrefix};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

/// The result of all rulings up to some time.
#[derive(Clone, Debug, Default)]
pub(super) struct RulingEffects {
    /// The standing without its lens settings, which `chosen` has.
    standing: AuthorStanding,
    chosen: ChosenSettings,
    /// The last change of each setting in `chosen`.
    last_changes: Vec<RuledSetting>,
    tenures: SharedMap<AgentId, CuratorTenure>,
    legacy: GrantReader,
    /// The time of the last ruling that may have changed an answer.
    changed_at: Option<Stamp>,
}

/// Where an agent is a curator, and where its work counts although it has retired. In both, `None`
/// stands for all subjects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CuratorTenure {
    /// The prefixes for which the agent is in office.
    pub serving: BTreeSet<Option<SubjectPrefix>>,
    /// The prefixes from which the agent has retired, each with the time up to which its work
    /// counts.
    pub retired: BTreeMap<Option<SubjectPrefix>, Stamp>,
    /// The time of the last ruling that changed this.
    pub changed_at: Option<Stamp>,
}

impl RulingEffects {
    pub(super) fn apply(&mut self, ruled: &TimedRuling) {
        let TimedRuling { at, ruling } = ruled;
        if self.may_change_answers(ruling) {
            self.changed_at = Some(*at);
        }
        for change in self.legacy.read(ruled) {
            self.choose(change, *at);
        }
        if ruling.is_reserved() {
            return;
        }
        let standing = &mut self.standing;
        standing.admission.decisions += u32::from(ruling.is_on_admission());
        match *ruling {
            AuthorityRuling::Appoint(agent) => self.change(agent, *at, |it| it.begin(None)),
            AuthorityRuling::Dismiss(agent) => self.change(agent, *at, |it| it.end(&None)),
            AuthorityRuling::Retire(agent, after) => self.change(agent, *at, |it| it.retire(after)),
            AuthorityRuling::WithdrawWork(agent) => {
                self.change(agent, *at, |it| it.retired.clear());
            }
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
            AuthorityRuling::Set(_)
            | AuthorityRuling::Activated(_)
            | AuthorityRuling::Enrol(..)
            | AuthorityRuling::Release(_) => {}
        }
    }

    /// The curators, tiers, admissions and lens settings.
    pub(super) fn standing(&self) -> AuthorStanding {
        let mut standing = self.standing.clone();
        standing.lenses = self.chosen.lenses;
        // Releases with lens version 4 do not know these settings, and all nodes must give the same
        // answers.
        if !standing.has(LensFeature::RuledSettings) {
            standing.lenses = LensSettings::INHERITED;
            standing.prefix_curators.clear();
        }
        standing
    }

    pub(super) fn chosen(&self) -> ChosenSettings {
        self.chosen
    }

    pub(super) fn changed_at(&self) -> Option<Stamp> {
        self.changed_at
    }

    pub(super) fn tenures(&self) -> &SharedMap<AgentId, CuratorTenure> {
        &self.tenures
    }

    pub(super) fn tenure(&self, agent: &AgentId) -> Option<&CuratorTenure> {
        self.tenures.get(agent)
    }

    /// Whether an agent is in office for exactly this prefix.
    pub(super) fn serves(&self, PrefixAppointment { agent, prefix }: &PrefixAppointment) -> bool {
        (self.tenure(agent)).is_some_and(|it| it.serving.contains(&Some(prefix.clone())))
    }

    /// Whether this is the last change of its setting. It compares changes and not their results,
    /// so that releases with different lens versions decide alike.
    pub(super) fn was_chosen_last(&self, change: &RuledSetting) -> bool {
        self.last_changes.contains(change)
    }

    fn may_change_answers(&self, ruling: &AuthorityRuling) -> bool {
        if matches!(
            ruling,
            AuthorityRuling::Admit(_) | AuthorityRuling::Expel(_)
        ) {
            return self.standing.admission.is_closed;
        }
        !ruling.is_bookkeeping()
    }

    fn choose(&mut self, change: RuledSetting, at: Stamp) {
        match change {
            RuledSetting::AppointFor(PrefixAppointment { agent, prefix }) => {
                return self.change(agent, at, |it| it.begin(Some(prefix)));
            }
            RuledSetting::DismissFrom(PrefixAppointment { agent, prefix }) => {
                return self.change(agent, at, |it| it.end(&Some(prefix)));
            }
            RuledSetting::LensVersion(number) => self.chosen.set_lens_version(number),
            RuledSetting::DefaultLens(lens) => self.chosen.lenses.default_lens = lens,
            RuledSetting::AckPolicy(policy) => self.chosen.ack_policy = policy,
        }
        (self.last_changes).retain(|earlier| discriminant(earlier) != discriminant(&change));
        self.last_changes.push(change);
    }

    /// Changes an agent's tenure, and its terms in the standing with it.
    fn change(&mut self, agent: AgentId, at: Stamp, change: impl FnOnce(&mut CuratorTenure)) {
        let mut tenure = self.tenures.remove(&agent).unwrap_or_default();
        change(&mut tenure);
        tenure.changed_at = Some(at);
        let serving = tenure.serving.iter().cloned();
        let mut terms = tenure.retired.clone();
        terms.extend(serving.map(|reach| (reach, CuratorSet::IN_OFFICE)));
        if !terms.is_empty() {
            self.tenures.insert(agent, tenure);
        }
        self.standing.curators.set_term(agent, terms.remove(&None));
        let of_prefixes = terms.into_iter().filter_map(|(it, end)| Some((it?, end)));
        let of_prefixes = BTreeMap::from_iter(of_prefixes);
        match of_prefixes.is_empty() {
            true => self.standing.prefix_curators.remove(&agent),
            false => self.standing.prefix_curators.insert(agent, of_prefixes),
        };
    }
}

impl CuratorTenure {
    fn begin(&mut self, reach: Option<SubjectPrefix>) {
        self.serving.insert(reach);
    }

    fn end(&mut self, reach: &Option<SubjectPrefix>) {
        self.serving.remove(reach);
    }

    /// Ends all terms after this time, or earlier if they have ended before.
    fn retire(&mut self, after: Stamp) {
        (self.retired.values_mut()).for_each(|end| *end = after.min(*end));
        let serving = std::mem::take(&mut self.serving).into_iter();
        self.retired.extend(serving.map(|reach| (reach, after)));
    }
}
