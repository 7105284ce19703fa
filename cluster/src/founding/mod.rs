//! Founding: how fresh nodes form one cluster and never two, and how a fresh node joins an existing
//! one.
//!
//! [`Founding`] only decides: it knows no address, no file and no Raft. Fresh nodes report their
//! states to each other. A node that sees exactly as many fresh nodes as it expects writes a
//! **promise** to found with that list. Once it has received the same promise from every node on
//! the list, the cluster is founded.
//!
//! Invariants:
//!
//! - A node promises once in its life, and announces a promise only once it is on disk.
//! - A cluster is founded only if all nodes on its list have promised that list, so two founded
//!   lists share no node.
//! - A node promises no list while it hears from a node that is not on it.
//! - A node that has heard of another list or another cluster since its start founds nothing.
//! - A node that only joins never founds, and a node that has promised to found never joins.

mod kept;
#[cfg(test)]
mod tests;
mod trouble;

pub use kept::{FoundingList, FoundingPromise};
pub use trouble::FoundingTrouble;

use crate::id::{ClusterId, Millis, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of peers that a founding tracks. Messages from further nodes are ignored.
pub const RECEIVED_MAX: usize = 256;

/// Settings for how fresh nodes form a new cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Settings {
    /// How many nodes found a cluster together. With 1 a node founds alone: only without seeds, key
    /// and cluster id. With 0 it founds nothing, and waits to be admitted to a cluster.
    pub bootstrap_expect: usize,
    /// How often the node polls the others for their states, and decides again. A node that waits
    /// to be admitted multiplies this by the number of nodes that it knows.
    pub ask_every: Millis,
    /// How long exactly the expected number of nodes must be visible before a promise, so that a
    /// surplus node has time to appear.
    pub settle: Millis,
    /// A fresh node that was silent for this long does not count any more.
    pub forget_after: Millis,
    /// After this long without a message or without progress the operator is told.
    pub silence_max: Millis,
}

/// A node's founding state, as it reports it to the others. It only advances to later variants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FoundingState {
    /// The node belongs to no cluster, and has promised nothing.
    Fresh {
        /// Number of founders that the node expects, including itself; 0 if it only joins.
        expect: usize,
    },
    /// The node has promised to found a cluster with exactly these nodes.
    Promised(FoundingList),
    /// The node belongs to this cluster.
    Founded(ClusterId),
}

/// An event for the state machine by which a fresh node forms or joins a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A node reported its state, in a request or in a response.
    Received {
        /// The node that reported its founding state.
        from: NodeId,
        /// The sender's founding state.
        standing: FoundingState,
    },
    /// A member of this cluster reports that this node is a member, too.
    Admitted(ClusterId),
    /// A peer mentioned the given node, so it is worth polling.
    Named(NodeId),
    /// The last [`Output::Persist`] is on disk.
    Persisted,
    /// A timer tick, which lets the node poll the others again when that is due.
    Tick,
}

/// An action for the caller. Actions must be carried out in the order emitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Replace the state on disk with this one, sync it, then pass in [`Input::Persisted`].
    Persist(FoundingPromise),
    /// Ask all nodes at the configured seeds for their states, and report the state of this node.
    AskSeeds,
    /// Ask one known node for its state, and report the state of this node.
    Ask(NodeId),
    /// Start Raft with exactly this list. It is repeated after every restart; doing it twice is
    /// harmless.
    Start(FoundingList),
    /// Join this cluster, whose Raft others have started. It is repeated after every restart.
    Join(ClusterId),
    /// The founding is blocked for a new reason, which the operator should be told.
    Trouble(FoundingTrouble),
}

/// The state machine by which a fresh node founds or joins a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Founding {
    me: NodeId,
    settings: Settings,
    kept: FoundingPromise,
    /// The state that is being written to disk.
    pending: Option<FoundingPromise>,
    /// The furthest state that each other node reported, and the time of its last message.
    received: BTreeMap<NodeId, (FoundingState, Millis)>,
    /// Nodes that peers have mentioned, and that are therefore worth polling.
    named: BTreeSet<NodeId>,
    /// When the node entered its current state, or when the process started if that is later.
    since: Millis,
    ask_at: Millis,
    /// The visible fresh nodes, and since when this set is unchanged.
    in_sight: (BTreeSet<NodeId>, Millis),
    trouble: Option<FoundingTrouble>,
}

impl Founding {
    /// Continues a founding from the state on disk. For a founded cluster the first output is
    /// [`Output::Start`], for a joined one [`Output::Join`].
    pub fn start(
        me: NodeId,
        settings: Settings,
        kept: FoundingPromise,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Self {
        let mut founding = Self {
            me,
            settings,
            kept,
            pending: None,
            received: BTreeMap::new(),
            named: BTreeSet::new(),
            since: now,
            ask_at: now,
            in_sight: (BTreeSet::new(), now),
            trouble: None,
        };
        founding.begin(out);
        if !founding.is_over() {
            founding.handle(Input::Tick, now, out);
        }
        founding
    }

    /// The state of this node, as far as it is on disk.
    pub fn standing(&self) -> FoundingState {
        match &self.kept {
            FoundingPromise::Nothing => FoundingState::Fresh {
                expect: self.settings.bootstrap_expect,
            },
            FoundingPromise::Promise(list) => FoundingState::Promised(list.clone()),
            FoundingPromise::Founded(list) => FoundingState::Founded(list.cluster()),
            FoundingPromise::Joined(cluster) => FoundingState::Founded(*cluster),
        }
    }

    /// The other nodes that this one knows. It sends them to its peers, which take them as
    /// [`Input::Named`].
    pub fn known(&self) -> impl Iterator<Item = NodeId> {
        let promised = self.kept.list().into_iter().flat_map(FoundingList::nodes);
        let known: BTreeSet<_> = promised
            .chain(self.received.keys().copied())
            .chain(self.named.iter().copied())
            .collect();
        known.into_iter().filter(|node| *node != self.me)
    }

    /// Why the founding is blocked; `None` if there is nothing to tell the operator.
    pub fn trouble(&self) -> Option<&FoundingTrouble> {
        self.trouble.as_ref()
    }

    /// When the next [`Input::Tick`] is due; `None` once the node belongs to a cluster.
    pub fn wake_at(&self) -> Option<Millis> {
        (!self.is_over()).then_some(self.ask_at)
    }

    /// Handles one event and appends the resulting actions to `out`. `now` must never decrease.
    pub fn handle(&mut self, input: Input, now: Millis, out: &mut Vec<Output>) {
        match input {
            Input::Received { from, standing } => self.receive(from, standing, now),
            Input::Admitted(cluster) => self.admitted(cluster, out),
            Input::Named(node) => self.name(node),
            Input::Persisted => self.persisted(now, out),
            Input::Tick => {}
        }
        if self.is_over() {
            return;
        }
        if now >= self.ask_at {
            self.ask(now, out);
        }
        self.look_round(now);
        if self.pending.is_none() {
            self.decide(now, out);
        }
    }

    fn is_over(&self) -> bool {
        self.kept.cluster().is_some()
    }

    /// Joins a cluster, unless this node has promised to found one: the promise binds it, whatever
    /// others report.
    fn admitted(&mut self, cluster: ClusterId, out: &mut Vec<Output>) {
        if self.kept == FoundingPromise::Nothing && self.pending.is_none() {
            let kept = FoundingPromise::Joined(cluster);
            out.push(Output::Persist(kept.clone()));
            self.pending = Some(kept);
        }
    }

    /// Emits `Start` if this node founded its cluster, `Join` if it was admitted, and otherwise
    /// nothing.
    fn begin(&self, out: &mut Vec<Output>) {
        match &self.kept {
            FoundingPromise::Founded(list) => out.push(Output::Start(list.clone())),
            FoundingPromise::Joined(cluster) => out.push(Output::Join(*cluster)),
            FoundingPromise::Nothing | FoundingPromise::Promise(_) => {}
        }
    }

    fn receive(&mut self, from: NodeId, standing: FoundingState, now: Millis) {
        if from == self.me
            || (self.received.len() >= RECEIVED_MAX && !self.received.contains_key(&from))
        {
            return;
        }
        let (furthest, last) = self
            .received
            .entry(from)
            .or_insert_with(|| (standing.clone(), now));
        *last = now;
        if standing.rank() >= furthest.rank() {
            *furthest = standing;
        }
    }

    fn name(&mut self, node: NodeId) {
        if self.named.len() < RECEIVED_MAX {
            self.named.insert(node);
        }
    }

    /// The pending state is on disk. From now on the node announces it, beginning at once.
    fn persisted(&mut self, now: Millis, out: &mut Vec<Output>) {
        let Some(kept) = self.pending.take() else {
            return;
        };
        self.kept = kept;
        self.since = now;
        self.ask(now, out);
        self.begin(out);
        if self.is_over() {
            self.trouble = None;
        }
    }

    fn ask(&mut self, now: Millis, out: &mut Vec<Output>) {
        let waits = self.kept == FoundingPromise::Nothing && self.clusters().next().is_some();
        let pauses = if waits { self.known().count() } else { 1 };
        self.ask_at = now + Millis(self.settings.ask_every.0 * pauses as u64);
        out.push(Output::AskSeeds);
        out.extend(self.known().map(Output::Ask));
    }

    /// Notes which fresh nodes are visible, this one included.
    fn look_round(&mut self, now: Millis) {
        let since = now - self.settings.forget_after;
        let is_fresh = |(standing, last): &(FoundingState, Millis)| {
            matches!(standing, FoundingState::Fresh { expect: 1.. }) && *last >= since
        };
        let fresh = self
            .received
            .iter()
            .filter(|(_, received)| is_fresh(received))
            .map(|(node, _)| *node);
        let in_sight: BTreeSet<_> = fresh.chain([self.me]).collect();
        if in_sight != self.in_sight.0 {
            self.in_sight = (in_sight, now);
        }
    }

    fn decide(&mut self, now: Millis, out: &mut Vec<Output>) {
        let decision = match &self.kept {
            FoundingPromise::Nothing => self
                .promise(now)
                .map(|list| list.map(FoundingPromise::Promise)),
            FoundingPromise::Promise(list) => self
                .found(list, now)
                .map(|found| found.then(|| FoundingPromise::Founded(list.clone()))),
            FoundingPromise::Founded(_) | FoundingPromise::Joined(_) => Ok(None),
        };
        let trouble = decision.as_ref().err().cloned();
        if trouble != self.trouble {
            out.extend(trouble.clone().map(Output::Trouble));
            self.trouble = trouble;
        }
        if let Ok(Some(kept)) = decision {
            out.push(Output::Persist(kept.clone()));
            self.pending = Some(kept);
        }
    }

    /// The list that a fresh node can promise now, if there is one.
    fn promise(&self, now: Millis) -> Result<Option<FoundingList>, FoundingTrouble> {
        let expect = self.settings.bootstrap_expect;
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::WipedFounderFoundsAgain)
            && self.clusters().next().is_some()
        {
            return Ok((expect > 0).then(|| FoundingList::new([self.me].into())));
        }
        if let Some(cluster) = self.clusters().next() {
            return Err(FoundingTrouble::Exists {
                cluster,
                me: self.me,
            });
        }
        if expect == 0 {
            return if now < self.since + self.settings.silence_max {
                Ok(None)
            } else {
                Err(FoundingTrouble::NoCluster)
            };
        }
        self.agree_on(expect)?;
        let lists: BTreeSet<_> = self.promises().map(|(_, list)| list).collect();
        if let Some(list) = lists.first().copied() {
            return self.adopt(list, lists.len()).map(Some);
        }
        let (in_sight, since) = &self.in_sight;
        if in_sight.len() > expect {
            return Err(FoundingTrouble::TooMany {
                expect,
                fresh: in_sight.clone(),
            });
        }
        if in_sight.len() == expect {
            return Ok(
                (now >= *since + self.settings.settle).then(|| FoundingList::new(in_sight.clone()))
            );
        }
        if now < self.since + self.settings.silence_max {
            return Ok(None);
        }
        Err(FoundingTrouble::TooFew {
            expect,
            fresh: in_sight.clone(),
        })
    }

    /// Accepts the list of founders that another node has promised. Fails if there are competing
    /// lists, or if the list has the wrong size or omits this node or a visible fresh node.
    fn adopt(&self, list: &FoundingList, lists: usize) -> Result<FoundingList, FoundingTrouble> {
        let expect = self.settings.bootstrap_expect;
        if lists > 1 {
            return Err(FoundingTrouble::TwoLists(list.clone()));
        }
        if !list.contains(self.me) || list.len() != expect {
            return Err(FoundingTrouble::LeftOut {
                expect,
                list: list.clone(),
            });
        }
        if self
            .received
            .keys()
            .any(|node| !list.contains(*node) && self.in_sight.0.contains(node))
        {
            let known = self
                .in_sight
                .0
                .iter()
                .copied()
                .chain(list.nodes())
                .collect();
            return Err(FoundingTrouble::TooMany {
                expect,
                fresh: known,
            });
        }
        Ok(list.clone())
    }

    /// Whether all nodes on the promised list have made the same promise.
    fn found(&self, list: &FoundingList, now: Millis) -> Result<bool, FoundingTrouble> {
        if self.promises().any(|(_, other)| other != list) {
            return Err(FoundingTrouble::TwoLists(list.clone()));
        }
        if let Some(cluster) = self.clusters().find(|cluster| *cluster != list.cluster()) {
            return Err(FoundingTrouble::Exists {
                cluster,
                me: self.me,
            });
        }
        let promised: BTreeSet<_> = self
            .promises()
            .map(|(node, _)| node)
            .chain([self.me])
            .collect();
        if self.clusters().next().is_some() || list.nodes().all(|node| promised.contains(&node)) {
            return Ok(true);
        }
        self.agree_on(list.len())?;
        let missing = self.silent(list, now);
        if !missing.is_empty() {
            return Err(FoundingTrouble::Missing {
                list: list.clone(),
                missing,
            });
        }
        if now < self.since + self.settings.silence_max {
            return Ok(false);
        }
        let fresh = list
            .nodes()
            .filter(|node| !promised.contains(node))
            .collect();
        Err(FoundingTrouble::Unpromised {
            list: list.clone(),
            fresh,
        })
    }

    /// Checks that no visible fresh node expects another number of founders.
    fn agree_on(&self, expect: usize) -> Result<(), FoundingTrouble> {
        let other = self
            .received
            .iter()
            .find_map(|(node, (standing, _))| match standing {
                FoundingState::Fresh {
                    expect: theirs @ 1..,
                } if *theirs != expect && self.in_sight.0.contains(node) => {
                    Some(FoundingTrouble::Expectations {
                        expect,
                        node: *node,
                        theirs: *theirs,
                    })
                }
                FoundingState::Fresh { .. }
                | FoundingState::Promised(_)
                | FoundingState::Founded(_) => None,
            });
        other.map_or(Ok(()), Err)
    }

    /// The nodes on the list that have been silent for too long.
    fn silent(&self, list: &FoundingList, now: Millis) -> BTreeSet<NodeId> {
        let last = |node| {
            self.received
                .get(&node)
                .map_or(self.since, |(_, last)| *last)
        };
        let is_silent =
            |node: &NodeId| *node != self.me && now - last(*node) >= self.settings.silence_max;
        list.nodes().filter(is_silent).collect()
    }

    fn promises(&self) -> impl Iterator<Item = (NodeId, &FoundingList)> {
        self.received
            .iter()
            .filter_map(|(node, (standing, _))| match standing {
                FoundingState::Promised(list) => Some((*node, list)),
                FoundingState::Fresh { .. } | FoundingState::Founded(_) => None,
            })
    }

    fn clusters(&self) -> impl Iterator<Item = ClusterId> {
        self.received
            .values()
            .filter_map(|(standing, _)| match standing {
                FoundingState::Founded(cluster) => Some(*cluster),
                FoundingState::Fresh { .. } | FoundingState::Promised(_) => None,
            })
    }
}

impl FoundingState {
    fn rank(&self) -> u8 {
        match self {
            Self::Fresh { .. } => 0,
            Self::Promised(_) => 1,
            Self::Founded(_) => 2,
        }
    }
}
