//! Automatic membership: while this node leads, it makes the changes that
//! [`cluster::control::automatic`] finds due, and reports why others wait.

use crate::consensus::ConsensusMember;
use crate::membership::reports::{has_finding, is_intact};
use ::cluster::control::ControlState;
use ::cluster::control::automatic::{
    MembershipFacts, MembershipStep, Roster, drain_entry, name_entry,
};
use ::cluster::findings::Code;
use ::cluster::{Millis, NodeId};
use api::database::ChangeError;
use api_types::admin::{MembershipChange, NodeName};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How often the leader checks for due membership changes.
const DECIDE_EVERY: Duration = Duration::from_millis(200);
/// How long a membership change may wait before a finding reports it. Shorter waits are normal: a
/// node may be back before gossip has declared its previous run dead.
const WAIT_MAX: Millis = Millis(15_000);

/// Applies the roster until the node stops. The cluster shrinks only once the roster has been
/// unchanged for `shrink_delay`.
pub(crate) async fn run(
    this: Arc<ConsensusMember>,
    rosters: watch::Receiver<Option<Roster>>,
    shrink_delay: Millis,
) {
    let mut roster = None;
    let mut changed_at = this.node.now();
    let mut absent_since = BTreeMap::new();
    let mut waits_since = None;
    loop {
        let now = this.node.now();
        if *rosters.borrow() != roster {
            roster.clone_from(&rosters.borrow());
            changed_at = now;
        }
        let mut waits = Vec::new();
        if this.leader() == Some(this.node.id) {
            let since = |node| (node, *absent_since.get(&node).unwrap_or(&now));
            absent_since = this.absent_members().map(since).collect();
            let absent = absent_since
                .iter()
                .map(|(node, since)| (*node, now - *since));
            let is_roster_new = now - changed_at < shrink_delay;
            waits = this
                .follow_roster(&absent.collect(), roster.as_ref(), is_roster_new)
                .await;
        } else {
            absent_since.clear();
        }
        waits_since = waits.first().and(waits_since.or(Some(now)));
        let is_overdue = waits_since.is_some_and(|since| now - since >= WAIT_MAX);
        let what = is_overdue.then(|| waits.join("; "));
        this.node.store.notice(Code::MembershipWaits, what);
        tokio::time::sleep(DECIDE_EVERY).await;
    }
}

impl ConsensusMember {
    /// Makes the next due membership change. Returns the reasons why other changes are waiting.
    async fn follow_roster(
        &self,
        absent: &BTreeMap<NodeId, Millis>,
        roster: Option<&Roster>,
        is_roster_new: bool,
    ) -> Vec<String> {
        let state = self.node.control_state();
        let candidates = self.node.candidates();
        let members = self.node.member_ids().into_iter();
        let greetings = (members.filter_map(|node| self.node.neighbour(node)))
            .chain([self.node.greeting()])
            .chain(candidates.iter().cloned());
        let named = greetings.filter(|greeting| !greeting.name.is_empty());
        let mut reports = self.node.reports.lately(self.node.now());
        let view = Arc::clone(&self.node.view.borrow());
        reports.retain(|node, _| *node == self.node.id || view.alive.contains_key(node));
        let intact = reports.iter().filter(|(_, report)| is_intact(report));
        let stopping = reports
            .iter()
            .filter(|(_, report)| has_finding(report, Code::Stopping));
        let facts = MembershipFacts {
            state: &state,
            greeted: &named.map(|it| (NodeId(it.node), it.name)).collect(),
            candidates: &candidates.iter().map(|it| NodeId(it.node)).collect(),
            absent,
            intact: &intact.map(|(node, _)| *node).collect(),
            roster,
            is_roster_new,
            stopping: &stopping.map(|(node, _)| *node).collect(),
        };
        let (step, waits) = facts.decide();
        let mut waits: Vec<_> = waits.iter().map(ToString::to_string).collect();
        if let Some(step) = step
            && let Err(error) = Box::pin(self.take_step(&state, step)).await
        {
            waits.push(format!("a membership change failed: {error}"));
        }
        waits
    }

    /// The members that show no sign of life. One behind a blocked port must not be replaced.
    fn absent_members(&self) -> impl Iterator<Item = NodeId> {
        let view = Arc::clone(&self.node.view.borrow());
        let members = self.node.member_ids().into_iter();
        members.filter(move |node| {
            *node != self.node.id && !view.alive.contains_key(node) && !view.is_out_of_reach(*node)
        })
    }

    async fn take_step(
        &self,
        state: &ControlState,
        step: MembershipStep,
    ) -> Result<(), ChangeError> {
        let set_entry = async |entry: String, value| {
            let before = state.entry(&entry).map(<[u8]>::to_vec);
            self.set_entry(entry, before, value).await.map(drop)
        };
        let (node, done, change) = match step {
            MembershipStep::Name(node, name) => {
                return set_entry(name_entry(node), Some(name.into_bytes())).await;
            }
            MembershipStep::Forget(entry) => return set_entry(entry, None).await,
            MembershipStep::MarkDrain(node) => {
                return set_entry(drain_entry(node), Some(Vec::new())).await;
            }
            MembershipStep::Keep(node) => {
                (node, "is kept", MembershipChange::Keep(NodeName(node.0)))
            }
            MembershipStep::Admit(node) => (
                node,
                "is admitted",
                MembershipChange::Join(NodeName(node.0)),
            ),
            MembershipStep::Replace { old, new } => {
                let change = MembershipChange::Replace {
                    old: NodeName(old.0),
                    new: NodeName(new.0),
                };
                (new, "replaces the member of the same name", change)
            }
            MembershipStep::Drain(node) => (
                node,
                "is drained",
                MembershipChange::Drain(NodeName(node.0)),
            ),
            MembershipStep::Remove(node) => (
                node,
                "is removed",
                MembershipChange::Remove(NodeName(node.0)),
            ),
        };
        self.change(change, false).await?;
        tracing::info!(%node, name = state.name_of(node), "automatic membership: a node {done}");
        Ok(())
    }
}
