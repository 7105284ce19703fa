//! The list of all rulings, with what follows from it at any time.
//!
//! The list only grows. Each ruling counts from its own time, strictly after the ruling before it
//! and after every **time mark** that was applied before it. So the standing as of a time at or
//! before a mark never changes again, and a node that has applied the mark may promise that.
//!
//! A ruling carries the time of the operator's request, a mark a time of the leader. This module
//! decides from when a ruling counts, by the order of the log. So the result is the same on every
//! node, whatever the clocks said.
//!
//! Only the rulings and the mark are stored. The rest is derived as rulings are added, and shares
//! its memory with clones. So a clone takes constant time, and a ruling logarithmic time.

use super::authorities::{AuthorityRuling, RulingMatter, TimedRuling, rulings_max};
use super::effects::RulingEffects;
use super::state::CommandRefusal;
use super::{Enrolments, FormatVersion, LIFELONG_SINCE, RuledSetting, forms};
use model::{SharedMap, Stamp};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;

/// The number of rulings between two checkpoints, and thus the most that a query of the past
/// replays. Shorter distances cost memory, since each checkpoint keeps the nodes that changed.
const CHECKPOINT_EVERY: usize = if cfg!(test) { 8 } else { 2_048 };

/// All rulings, and the last time mark.
#[derive(Clone, Debug, Default)]
pub(super) struct AuthorityLog {
    /// All rulings by their number, strictly ascending by time.
    rulings: SharedMap<usize, TimedRuling>,
    marked: Stamp,
    /// The sum of the rulings' weights.
    weight: usize,
    /// The number of the last ruling on each matter.
    last_on: SharedMap<RulingMatter, usize>,
    effects: RulingEffects,
    /// The effects before every [`CHECKPOINT_EVERY`]th ruling, by that ruling's number.
    checkpoints: SharedMap<usize, RulingEffects>,
    enrolments: Enrolments,
}

/// The rulings up to some time, ascending by time.
#[derive(Clone, Copy, Debug, Default)]
pub struct PastRulings<'a> {
    all: Option<&'a SharedMap<usize, TimedRuling>>,
    count: usize,
}

impl<'a> PastRulings<'a> {
    /// The number of rulings.
    pub fn len(self) -> usize {
        self.count
    }

    /// Whether there is no ruling.
    pub fn is_empty(self) -> bool {
        self.count == 0
    }

    /// The ruling with this number, counted from 0.
    pub fn get(self, number: usize) -> Option<&'a TimedRuling> {
        self.all.filter(|_| number < self.count)?.get(&number)
    }

    /// The latest ruling.
    pub fn last(self) -> Option<&'a TimedRuling> {
        self.get(self.count.checked_sub(1)?)
    }

    /// Iterates over the rulings.
    pub fn iter(self) -> impl Iterator<Item = &'a TimedRuling> + Clone {
        self.after(0)
    }

    /// Iterates over the rulings that follow the first `count`.
    pub fn after(self, count: usize) -> impl Iterator<Item = &'a TimedRuling> + Clone {
        let rest = (self.all.into_iter()).flat_map(move |all| all.range(count..));
        let rest = rest.take(self.count.saturating_sub(count));
        rest.map(|(_, ruled)| ruled)
    }

    /// Copies the rulings.
    pub fn to_vec(self) -> Vec<TimedRuling> {
        self.iter().cloned().collect()
    }
}

impl AuthorityLog {
    /// Appends rulings that have their times already, as after a restore. Fails if they are out of
    /// order, and may then have appended some.
    pub(super) fn inherit(&mut self, rulings: &[TimedRuling]) -> Result<(), CommandRefusal> {
        for ruled in rulings {
            if self.all().last().is_some_and(|last| last.at >= ruled.at) {
                return Err(CommandRefusal::Time);
            }
            self.push(ruled.clone());
        }
        Ok(())
    }

    /// Adds a ruling that was requested at `asked`, unless it is in force already. The `active`
    /// format version decides how many rulings there may be.
    pub(super) fn rule(
        &mut self,
        ruling: AuthorityRuling,
        asked: Stamp,
        active: FormatVersion,
    ) -> Result<(), CommandRefusal> {
        if self.is_in_force(&ruling) {
            return Ok(());
        }
        if ruling.is_limited(active) && self.weight >= rulings_max(active) {
            return Err(match active < LIFELONG_SINCE {
                true => CommandRefusal::EarlyRulings,
                false => CommandRefusal::Rulings,
            });
        }
        let last = self.all().last();
        let last = last.map_or(self.marked, |ruled| self.marked.max(ruled.at));
        let at = asked.max(last.next().ok_or(CommandRefusal::Time)?);
        #[cfg(feature = "planted")]
        let at = if planted::is(planted::PlantedBug::RulingOnThePast) {
            asked
        } else {
            at
        };
        self.push(TimedRuling { at, ruling });
        Ok(())
    }

    fn push(&mut self, ruled: TimedRuling) {
        let number = self.rulings.len();
        if number.is_multiple_of(CHECKPOINT_EVERY) {
            self.checkpoints.insert(number, self.effects.clone());
        }
        if let Some(matter) = ruled.ruling.matter() {
            self.last_on.insert(matter, number);
        }
        self.weight += ruled.ruling.weight();
        self.effects.apply(&ruled);
        self.enrolments.apply(&ruled.ruling);
        self.rulings.insert(number, ruled);
    }

    /// Whether a ruling would change nothing.
    pub(super) fn is_in_force(&self, ruling: &AuthorityRuling) -> bool {
        let tenure = |agent| self.effects.tenure(agent);
        match ruling {
            AuthorityRuling::Set(RuledSetting::AppointFor(begun)) => self.effects.serves(begun),
            AuthorityRuling::Set(RuledSetting::DismissFrom(ended)) => !self.effects.serves(ended),
            AuthorityRuling::Set(change) => self.effects.was_chosen_last(change),
            AuthorityRuling::Retire(agent, after) => tenure(agent)
                .is_none_or(|it| it.serving.is_empty() && it.retired.values().max() <= Some(after)),
            AuthorityRuling::WithdrawWork(agent) => {
                tenure(agent).is_none_or(|it| it.retired.is_empty())
            }
            AuthorityRuling::Enrol(agent, family) => {
                self.enrolments.family_of(agent) == Some(*family)
            }
            AuthorityRuling::Release(family) => self.enrolments.count(*family) == 0,
            AuthorityRuling::Appoint(_)
            | AuthorityRuling::Dismiss(_)
            | AuthorityRuling::Grant(..)
            | AuthorityRuling::Revoke(_)
            | AuthorityRuling::OpenTiers(_)
            | AuthorityRuling::Admit(_)
            | AuthorityRuling::Expel(_)
            | AuthorityRuling::Block(..)
            | AuthorityRuling::Unblock(_)
            | AuthorityRuling::OpenAgents(_)
            | AuthorityRuling::Activated(_) => (self.last_on(ruling))
                .map_or(ruling.holds_unruled(), |last| last.ruling.implies(ruling)),
        }
    }

    /// The last ruling that decides the same thing as `ruling`.
    pub(super) fn last_on(&self, ruling: &AuthorityRuling) -> Option<&TimedRuling> {
        self.rulings.get(self.last_on.get(&ruling.matter()?)?)
    }

    /// Sets a time mark: no later ruling counts at or before `time`.
    pub(super) fn mark(&mut self, time: Stamp) {
        self.marked = self.marked.max(time);
    }

    /// Replaces the time mark, for rulings that join another node's state.
    pub(super) fn set_mark(&mut self, time: Stamp) {
        self.marked = time;
    }

    /// The last time mark; `None` before the first one.
    pub(super) fn marked(&self) -> Option<Stamp> {
        Some(self.marked).filter(|marked| *marked > Stamp::ZERO)
    }

    pub(super) fn weight(&self) -> usize {
        self.weight
    }

    pub(super) fn enrolments(&self) -> &Enrolments {
        &self.enrolments
    }

    pub(super) fn all(&self) -> PastRulings<'_> {
        PastRulings {
            all: Some(&self.rulings),
            count: self.rulings.len(),
        }
    }

    /// The rulings that count as of a time.
    pub(super) fn until(&self, as_of: Stamp) -> PastRulings<'_> {
        let all = self.all();
        if all.last().is_none_or(|last| last.at <= as_of) {
            return all;
        }
        let mut unknown = 0..all.count;
        while !unknown.is_empty() {
            let middle = unknown.start.midpoint(unknown.end);
            match all.get(middle).is_some_and(|ruled| ruled.at <= as_of) {
                true => unknown.start = middle + 1,
                false => unknown.end = middle,
            }
        }
        PastRulings {
            count: unknown.start,
            ..all
        }
    }

    /// The effects of the rulings that count as of a time.
    pub(super) fn effects(&self, as_of: Stamp) -> Cow<'_, RulingEffects> {
        let rulings = self.until(as_of);
        if rulings.len() == self.rulings.len() {
            return Cow::Borrowed(&self.effects);
        }
        let known = rulings.len() - rulings.len() % CHECKPOINT_EVERY;
        let mut effects = self.checkpoints.get(&known).cloned().unwrap_or_default();
        rulings.after(known).for_each(|ruled| effects.apply(ruled));
        Cow::Owned(effects)
    }
}

impl PartialEq for AuthorityLog {
    fn eq(&self, other: &Self) -> bool {
        self.marked == other.marked && self.rulings == other.rulings
    }
}

impl Eq for AuthorityLog {}

/// The encoded form of an [`AuthorityLog`].
#[derive(Serialize, Deserialize)]
struct StoredLog<Rulings> {
    rulings: Rulings,
    #[serde(with = "forms::stamp")]
    marked: Stamp,
}

impl Serialize for PastRulings<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut list = to.serialize_seq(Some(self.count))?;
        self.iter()
            .try_for_each(|ruled| list.serialize_element(ruled))?;
        list.end()
    }
}

impl Serialize for AuthorityLog {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let stored = StoredLog {
            rulings: self.all(),
            marked: self.marked,
        };
        stored.serialize(to)
    }
}

impl<'de> Deserialize<'de> for AuthorityLog {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let StoredLog::<Vec<TimedRuling>> { rulings, marked } = StoredLog::deserialize(from)?;
        let mut log = Self::default();
        log.inherit(&rulings).map_err(serde::de::Error::custom)?;
        log.mark(marked);
        Ok(log)
    }
}

#[cfg(test)]
#[path = "authority_tests.rs"]
mod tests;
