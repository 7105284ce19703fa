//! Picks the next peer to compare with.
//!
//! It starts no session itself, and takes the time and random values as arguments.

use crate::id::{Millis, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// How often sessions run, and how many at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The time from one session with a peer to the next.
    pub period: Millis,
    /// Maximum number of concurrent sessions, at least 1.
    pub sessions_max: usize,
    /// The longest pause after a session that failed. Pauses start at `period` and double.
    pub pause_max: Millis,
    /// The longest pause after a session in which the peer sent an invalid response.
    pub doubted_pause_max: Millis,
}

/// An event for the session schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The nodes that share partitions with this one. Sessions with other nodes should be dropped.
    Peers(BTreeSet<NodeId>),
    /// An anti-entropy session with a peer has ended.
    Finished {
        /// The peer whose session ended.
        peer: NodeId,
        /// Whether the session ran to the end.
        complete: bool,
        /// Whether the peer sent a response that no correct node would send.
        doubted: bool,
    },
    /// The given peer appears to be back. If the last session with it failed, the next one is due
    /// at once.
    Up(NodeId),
    /// A session with the given peer is due at once.
    Wanted(NodeId),
    /// The given peer has started an anti-entropy session with this node, which also counts as this
    /// node's session with it.
    ComparedBy(NodeId),
    /// A timer tick, which lets the schedule start sessions that are due.
    Tick,
}

/// The state machine that picks the peer of the next session.
///
/// Invariants: at most one session per peer, and [`Settings::sessions_max`] in all, run at a time;
/// a peer that does not fail is never passed over for one that was due later.
#[derive(Clone, Debug)]
pub struct SyncSchedule {
    settings: Settings,
    peers: BTreeMap<NodeId, ScheduledPeer>,
    is_held: bool,
}

#[derive(Clone, Debug)]
struct ScheduledPeer {
    due: Millis,
    /// When the session in progress began.
    running: Option<Millis>,
    failures: u32,
    /// The peer sent an invalid response, so no event brings its next session forward.
    doubted: bool,
}

impl SyncSchedule {
    /// A schedule without peers.
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            peers: BTreeMap::new(),
            is_held: false,
        }
    }

    /// Handles one event, and appends to `out` the peers to start a session with now.
    ///
    /// `now` never goes back. `jitter` is a new random value for every call. It is added to the
    /// next pause, so that nodes do not stay in step.
    pub fn handle(&mut self, input: Input, now: Millis, jitter: Millis, out: &mut Vec<NodeId>) {
        match input {
            Input::Peers(peers) => self.set_peers(peers, now),
            Input::Finished {
                peer,
                complete,
                doubted,
            } => self.finished(peer, (complete, doubted), now, jitter),
            Input::Up(node) => {
                if let Some(peer) = self
                    .peers
                    .get_mut(&node)
                    .filter(|peer| peer.failures > 0 && !peer.doubted)
                {
                    (peer.due, peer.failures) = (now, 0);
                }
            }
            Input::Wanted(node) => {
                if let Some(peer) = self.peers.get_mut(&node).filter(|peer| !peer.doubted) {
                    peer.due = peer.due.min(now);
                }
            }
            // Wait two periods, so that this node starts no session while the peer keeps running
            // them.
            Input::ComparedBy(node) => {
                if let Some(peer) = self.peers.get_mut(&node) {
                    peer.due = peer
                        .due
                        .max(now + self.settings.period + self.settings.period);
                }
            }
            Input::Tick => {}
        }
        self.start(now, out);
    }

    /// Pauses or resumes the start of new anti-entropy sessions.
    pub fn hold(&mut self, is_held: bool) {
        self.is_held = is_held;
    }

    /// When the next [`Input::Tick`] is due; `None` if nothing is due before a session ends or a
    /// peer is added.
    pub fn wake_at(&self) -> Option<Millis> {
        let idle = self.peers.values().filter(|peer| peer.running.is_none());
        idle.map(|peer| peer.due).min().filter(|_| self.has_room())
    }

    fn set_peers(&mut self, peers: BTreeSet<NodeId>, now: Millis) {
        self.peers.retain(|node, _| peers.contains(node));
        for node in peers {
            self.peers.entry(node).or_insert(ScheduledPeer {
                due: now,
                running: None,
                failures: 0,
                doubted: false,
            });
        }
    }

    fn finished(
        &mut self,
        node: NodeId,
        (complete, doubted): (bool, bool),
        now: Millis,
        jitter: Millis,
    ) {
        let Settings {
            period,
            pause_max,
            doubted_pause_max,
            ..
        } = self.settings;
        let Some(peer) = self.peers.get_mut(&node) else {
            return;
        };
        let Some(began) = peer.running.take() else {
            return;
        };
        peer.doubted = doubted;
        let pause_max = if doubted {
            doubted_pause_max
        } else {
            pause_max
        };
        if complete {
            peer.failures = 0;
            peer.due = now.max(began + period) + jitter;
        } else {
            let pause = Millis(period.0.saturating_mul(1 << peer.failures.min(32)));
            peer.failures = peer.failures.saturating_add(1);
            peer.due = now + pause.min(pause_max) + jitter;
        }
    }

    fn has_room(&self) -> bool {
        self.peers
            .values()
            .filter(|peer| peer.running.is_some())
            .count()
            < self.settings.sessions_max.max(1)
    }

    fn start(&mut self, now: Millis, out: &mut Vec<NodeId>) {
        while !self.is_held && self.has_room() {
            let due = self
                .peers
                .iter_mut()
                .filter(|(_, peer)| peer.running.is_none() && peer.due <= now);
            let Some((node, peer)) = due.min_by_key(|(node, peer)| (peer.due, **node)) else {
                return;
            };
            peer.running = Some(now);
            out.push(*node);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::schedule::*;
    use proptest::prelude::*;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const C: NodeId = NodeId(3);

    const SETTINGS: Settings = Settings {
        period: Millis(1_000),
        sessions_max: 2,
        pause_max: Millis(8_000),
        doubted_pause_max: Millis(32_000),
    };

    struct ScheduleStory(SyncSchedule, Vec<NodeId>);

    impl ScheduleStory {
        fn begin(peers: &[NodeId]) -> Self {
            Self(SyncSchedule::new(SETTINGS), Vec::new())
                .then(0, Input::Peers(peers.iter().copied().collect()))
        }

        fn then(mut self, at: u64, input: Input) -> Self {
            self.0.handle(input, Millis(at), Millis(7), &mut self.1);
            self
        }

        fn done(self, at: u64, peer: NodeId, complete: bool) -> Self {
            self.then(
                at,
                Input::Finished {
                    peer,
                    complete,
                    doubted: false,
                },
            )
        }
    }

    #[test]
    fn every_peer_is_compared_each_period_within_the_session_limit() {
        let story = ScheduleStory::begin(&[A, B, C]);
        assert_eq!(story.1, [A, B]);
        let story = story.done(50, A, true);
        assert_eq!(story.1, [A, B, C]);
        let story = story.done(60, B, true).done(70, C, true);
        assert_eq!(story.0.wake_at(), Some(Millis(1_007)));
        assert_eq!(
            story.then(1_006, Input::Tick).then(1_007, Input::Tick).1,
            [A, B, C, A, B]
        );
    }

    #[test]
    fn a_failing_peer_is_retried_with_backoff_and_at_once_when_it_is_back() {
        let mut story = ScheduleStory::begin(&[A]);
        let mut now = 0;
        for pause in [1_000, 2_000, 4_000, 8_000, 8_000] {
            story = story.done(now, A, false);
            assert_eq!(story.0.wake_at(), Some(Millis(now + pause + 7)));
            now += pause + 7;
            story = story.then(now, Input::Tick);
        }
        let story = story.done(now, A, false).then(now + 1, Input::Up(A));
        assert_eq!(story.1.len(), 7);
        assert_eq!(story.0.wake_at(), None);
    }

    #[test]
    fn a_lying_peer_has_a_longer_backoff_that_no_event_shortens() {
        let mut story = ScheduleStory::begin(&[A]);
        let mut now = 0;
        for pause in [1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 32_000] {
            story = story.then(
                now,
                Input::Finished {
                    peer: A,
                    complete: false,
                    doubted: true,
                },
            );
            story = story
                .then(now + 1, Input::Up(A))
                .then(now + 2, Input::Wanted(A));
            assert_eq!(story.0.wake_at(), Some(Millis(now + pause + 7)));
            now += pause + 7;
            story = story.then(now, Input::Tick);
        }
        let story = story.done(now, A, true).then(now + 1, Input::Wanted(A));
        assert_eq!(story.1.len(), 9, "it is trusted again at once");
    }

    #[test]
    fn a_wanted_session_starts_at_once() {
        let story = ScheduleStory::begin(&[A, B])
            .done(50, A, true)
            .done(60, B, false);
        let story = story
            .then(100, Input::Wanted(B))
            .then(110, Input::Wanted(C))
            .done(120, B, true);
        assert_eq!(story.1, [A, B, B]);
        assert_eq!(story.then(200, Input::Wanted(A)).1, [A, B, B, A]);
    }

    #[test]
    fn no_own_session_starts_while_the_peer_runs_its_own() {
        let story = ScheduleStory::begin(&[A])
            .done(50, A, true)
            .then(900, Input::ComparedBy(A))
            .then(1_900, Input::ComparedBy(A));
        assert_eq!(
            story.then(3_899, Input::Tick).then(3_900, Input::Tick).1,
            [A, A]
        );
        let wanted = ScheduleStory::begin(&[A])
            .done(50, A, true)
            .then(900, Input::ComparedBy(A))
            .then(1_000, Input::Wanted(A));
        assert_eq!(wanted.1, [A, A]);
    }

    #[test]
    fn a_peer_without_shared_homes_is_dropped() {
        let story = ScheduleStory::begin(&[A, B])
            .then(1, Input::Peers([B].into()))
            .done(2, A, true)
            .done(3, B, true);
        assert_eq!(story.0.wake_at(), Some(Millis(1_007)));
        assert_eq!(story.then(2_000, Input::Tick).1, [A, B, B]);
    }

    proptest! {
        #[test]
        fn no_peer_starves_and_limits_hold(
            events in prop::collection::vec((0..5_u64, any::<bool>(), 0..400_u64), 1..200),
        ) {
            let all: BTreeSet<_> = (0..5).map(NodeId).collect();
            let mut schedule = SyncSchedule::new(SETTINGS);
            let mut out = Vec::new();
            let mut now = Millis(0);
            schedule.handle(Input::Peers(all.clone()), now, Millis(0), &mut out);
            let mut running = BTreeSet::new();
            let mut last = BTreeMap::new();
            for (node, complete, pass) in events {
                for node in out.drain(..) {
                    prop_assert!(running.insert(node), "twice at once");
                    last.insert(node, now);
                }
                prop_assert!(running.len() <= SETTINGS.sessions_max);
                now = now + Millis(pass);
                let input = if running.remove(&NodeId(node)) {
                    Input::Finished {
                        peer: NodeId(node),
                        complete,
                        doubted: false,
                    }
                } else {
                    Input::Tick
                };
                schedule.handle(input, now, Millis(pass % 10), &mut out);
            }
            running.extend(out.drain(..));
            for _ in 0..100 {
                now = schedule.wake_at().map_or(now, |due| due.max(now));
                for peer in std::mem::take(&mut running) {
                    schedule.handle(
                        Input::Finished {
                            peer,
                            complete: true,
                            doubted: false,
                        },
                        now,
                        Millis(0),
                        &mut out,
                    );
                }
                schedule.handle(Input::Tick, now, Millis(0), &mut out);
                for node in out.drain(..) {
                    running.insert(node);
                    last.insert(node, now);
                }
            }
            prop_assert!(
                all.iter()
                    .all(|node| now - last[node] <= SETTINGS.period + SETTINGS.period)
            );
        }
    }
}
