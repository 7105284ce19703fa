//! Computes the trust in each agent from the outcomes that curators recorded for its claims.
//!
//! Every agent begins at one half. A claim that agrees with a gold standard adds 0.05, one that
//! does not takes 0.10, within 0 to 1, and each gold standard counts once for an agent: its first
//! outcome by `received_at`, ties to the smaller id. A gain or loss halves every 30 days, so that
//! trust has to be earned again, and may be. Nothing here looks at votes or at how many agree.

use super::decay::faded;
use super::{AuthorStanding, Millionths};
use crate::id::{AgentId, RecordId};
use crate::record::{ArchivedStoredBody, Outcome};
use crate::time::{Duration, Stamp};
use std::collections::BTreeMap;

/// The trust in an agent about whom nothing is known, in millionths.
pub const TRUST_AT_START: Millionths = 500_000;
/// Maximum distance of trust from its initial value, in millionths.
const DISTANCE_MAX: i64 = 500_000;
const GAIN: i64 = 50_000;
const LOSS: i64 = 100_000;
const HALF_LIFE_MS: u64 = 30 * 24 * 60 * 60 * 1000;

/// A stored outcome as trust sees it: borrowed from the archive, nothing decoded.
#[derive(Clone, Copy, Debug)]
pub struct StoredOutcome<'a> {
    /// The id of the outcome.
    pub id: RecordId,
    /// When a node accepted the outcome.
    pub received_at: Stamp,
    /// The agents that signed the outcome.
    pub signers: &'a [rkyv::Archived<AgentId>],
    /// The agent whose claim was judged.
    pub agent: AgentId,
    /// The id of the gold standard against which the claim was judged.
    pub gold: RecordId,
    /// Whether the claim agrees with the gold standard.
    pub correct: bool,
}

impl<'a> StoredOutcome<'a> {
    /// Creates the view of the stored outcome `id`, which a node accepted at `received_at`.
    pub fn of(id: RecordId, received_at: Stamp, archived: &'a ArchivedStoredBody<Outcome>) -> Self {
        let outcome = &archived.body;
        Self {
            id,
            received_at,
            signers: outcome.authors.as_slice(),
            agent: AgentId::from(&outcome.agent),
            gold: RecordId::from(&outcome.gold),
            correct: outcome.correct,
        }
    }
}

/// One agent's results against gold standards, keeping the first outcome for each. The order of
/// insertion and duplicates have no effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentFindings(BTreeMap<RecordId, GoldFinding>);

/// The result of one outcome. Ordered by stamp, then by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct GoldFinding {
    received_at: Stamp,
    id: RecordId,
    correct: bool,
}

impl AgentFindings {
    /// Adds an outcome, without checking its signer or the agent that it is about. Cost: O(log n).
    pub fn take(&mut self, outcome: &StoredOutcome<'_>) {
        let StoredOutcome {
            received_at,
            id,
            correct,
            gold,
            ..
        } = *outcome;
        self.add(
            gold,
            GoldFinding {
                received_at,
                id,
                correct,
            },
        );
    }

    /// Merges `others` into these results.
    pub fn join(&mut self, others: Self) {
        if self.0.is_empty() {
            *self = others;
        } else {
            others
                .0
                .into_iter()
                .for_each(|(gold, finding)| self.add(gold, finding));
        }
    }

    fn add(&mut self, gold: RecordId, finding: GoldFinding) {
        self.0
            .entry(gold)
            .and_modify(|first| *first = finding.min(*first))
            .or_insert(finding);
    }

    /// The results whose outcomes were accepted at or before `time`.
    #[must_use]
    pub fn until(&self, time: Stamp) -> Self {
        let timely = self.0.iter().filter(|(_, found)| found.received_at <= time);
        Self(timely.map(|(gold, found)| (*gold, *found)).collect())
    }

    /// Number of gold standards that have scored this agent.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// True if no gold standard has scored this agent.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The agent's trust at `as_of`, in millionths; `None` if it had no outcome by then. Rounds to
    /// the nearest millionth, with ties away from 0.5, at each outcome and at the end. Cost: O(n
    /// log n).
    pub fn trust(&self, as_of: Stamp) -> Option<Millionths> {
        let mut history: Vec<_> = self
            .0
            .values()
            .filter(|finding| finding.received_at <= as_of)
            .collect();
        history.sort_unstable();
        (!history.is_empty()).then(|| after(&history, as_of))
    }
}

/// Computes [`AgentFindings::trust`] at `as_of` for every agent that has a valid outcome.
///
/// `outcomes` may be in any order. One is ignored if no curator signed it or it is after `as_of`.
pub fn trust<'a>(
    outcomes: impl IntoIterator<Item = StoredOutcome<'a>>,
    standing: &AuthorStanding,
    as_of: Stamp,
) -> BTreeMap<AgentId, Millionths> {
    let mut agents = BTreeMap::<AgentId, AgentFindings>::new();
    for outcome in outcomes
        .into_iter()
        .filter(|outcome| standing.has_curator(outcome.signers, outcome.received_at))
    {
        agents.entry(outcome.agent).or_default().take(&outcome);
    }
    agents
        .into_iter()
        .filter_map(|(agent, findings)| Some((agent, findings.trust(as_of)?)))
        .collect()
}

/// Computes one agent's trust at `as_of` from its outcomes, oldest first.
fn after(history: &[&GoldFinding], as_of: Stamp) -> Millionths {
    let mut distance = 0;
    let mut since = Stamp::ZERO;
    for outcome in history {
        let step = if outcome.correct { GAIN } else { -LOSS };
        distance = (nearer(distance, since, outcome.received_at) + step)
            .clamp(-DISTANCE_MAX, DISTANCE_MAX);
        since = outcome.received_at;
    }
    TRUST_AT_START.saturating_add_signed(nearer(distance, since, as_of))
}

/// Decays a distance from the initial trust over the time from `since` to `now`.
fn nearer(distance: i64, since: Stamp, now: Stamp) -> i64 {
    let Some(half_life) = Duration::from_ms(HALF_LIFE_MS) else {
        return distance;
    };
    let left = faded(
        distance.unsigned_abs(),
        now.ms().saturating_sub(since.ms()),
        half_life,
    );
    i64::try_from(left).unwrap_or(DISTANCE_MAX) * distance.signum()
}
