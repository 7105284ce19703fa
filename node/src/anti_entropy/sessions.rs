//! Anti-entropy sessions: this node keeps comparing its copies with those of the other owners, and
//! sends or fetches what either side lacks.
//!
//! [`cluster::anti_entropy`] decides with which peer to compare, and when. Sessions with a peer
//! follow one another over a stream that stays open. A former owner hands its records over in
//! sessions of the same kind ([`crate::anti_entropy::handover`]).

use crate::anti_entropy::server::{compared, items, received};
use crate::anti_entropy::steering::RepairOrders;
use crate::anti_entropy::transfer::{TransferTopic, no_answer};
use crate::anti_entropy::{AntiEntropy, broken};
use crate::replica::stable_time::CUTOFF_BACK_MS;
use ::cluster::anti_entropy::SharedHomes;
use ::cluster::anti_entropy::peer_sync::gap;
use ::cluster::anti_entropy::question::{SetAnswer, SetQuestion, WantedRecords};
use ::cluster::anti_entropy::schedule::{self, SyncSchedule};
use ::cluster::anti_entropy::session::{
    CombinedRoot, HomeRoots, Input, Output, SessionPurpose, SessionSummary, SessionTerms,
    SyncSession, TransferResult,
};
use ::cluster::anti_entropy::turns::PeerTurns;
use ::cluster::anti_entropy::write_delay::WriteDelay;
use ::cluster::throttle::{BackgroundWork, StorePace, StoredStep};
use ::cluster::timing::{COMPARE_EVERY, COMPARISON_OPENING_DEADLINE, QUIET_COMPARE_EVERY};
use ::cluster::{Millis, NodeId, TableEpoch};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use host::lock;
use model::{Home, HomeRange, Stamp};
use node_transport::rpc::{CallError, SyncStream};
use proto::{SyncQuestion, SyncReply};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::store::{ReadError, StoreReader};

/// Replicas are compared up to a time that is a multiple of this interval, since checksums for such
/// times are readily available.
const CUTOFF_GRAIN_MS: u64 = 1_000;
/// The longest extra pause between two sessions with one peer.
const JITTER_MS_MAX: u64 = 100;
/// How often to check which peers share partitions, and whether this node has stalled.
const LOOK_EVERY: Duration = Duration::from_millis(100);

const SCHEDULE: schedule::Settings = schedule::Settings {
    period: COMPARE_EVERY,
    sessions_max: 4,
    pause_max: Millis(2_000),
    doubted_pause_max: Millis(60_000),
};

/// State shared by all anti-entropy sessions of a node.
#[derive(Debug)]
pub(crate) struct SyncSessions {
    /// Rate limiter for storing records received from peers.
    pub(crate) pace: Mutex<StorePace>,
    /// Measures how much partition moves delay client writes.
    pub(crate) delay: Mutex<WriteDelay>,
    /// The partitions in transit that a session is fetching. Each is fetched from one peer at a
    /// time.
    taken_up: Mutex<BTreeSet<Home>>,
    /// When a peer in this zone last sent a record that this node lacked.
    pub(super) supplied_at: Mutex<Option<Millis>>,
    /// Open streams that no session is using.
    idle: Mutex<BTreeMap<NodeId, SyncStream>>,
    /// Peers that start sessions with this node themselves.
    compared_by: Mutex<BTreeSet<NodeId>>,
    /// Peers whose sessions are repairing both sides now.
    pub(crate) turns: Mutex<PeerTurns>,
    /// Held while checksums of time spans are computed, including throttling pauses, so that such
    /// computations take turns.
    pub(crate) summing: tokio::sync::Mutex<()>,
    /// Operator overrides: pause transfers, or compare with all peers immediately.
    pub(crate) orders: RepairOrders,
}

impl SyncSessions {
    /// Creates the shared state. Received records are stored at no more than `bytes_per_second`.
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self {
            pace: Mutex::new(StorePace::new(bytes_per_second)),
            delay: Mutex::default(),
            taken_up: Mutex::default(),
            supplied_at: Mutex::default(),
            idle: Mutex::default(),
            compared_by: Mutex::default(),
            turns: Mutex::default(),
            summing: tokio::sync::Mutex::default(),
            orders: RepairOrders::default(),
        }
    }

    /// Notes that records were stored. Returns when more may be stored.
    pub(crate) fn take(&self, step: StoredStep, now: Millis) -> Millis {
        lock(&self.pace).take(step, now)
    }

    /// Reserves a partition for one session. Returns `None` if another session has reserved it.
    fn take_up(&self, home: Home) -> Option<SessionHome<'_>> {
        let is_free = lock(&self.taken_up).insert(home);
        is_free.then(|| SessionHome {
            repairs: self,
            home,
        })
    }

    /// Records that a peer is running sessions with this node and repairing the differences.
    pub(crate) fn note_compared_by(&self, peer: NodeId) {
        lock(&self.compared_by).insert(peer);
    }
}

/// A session's reservation of a partition, released on drop.
struct SessionHome<'a> {
    repairs: &'a SyncSessions,
    home: Home,
}

impl Drop for SessionHome<'_> {
    fn drop(&mut self) {
        lock(&self.repairs.taken_up).remove(&self.home);
    }
}

/// Compares with peers until the node stops.
pub(crate) async fn run(this: Arc<AntiEntropy>, mut jitter: impl FnMut(u64) -> u64) {
    let mut machine = SyncSchedule::new(SCHEDULE);
    let mut sessions = FuturesUnordered::new();
    let mut known = BTreeSet::new();
    let mut alive = BTreeSet::new();
    let mut wanted_at = Stamp::ZERO;
    let mut next_look = this.node.now();
    loop {
        let mut inputs = Vec::new();
        if this.node.now() >= next_look {
            next_look = this.node.now() + Millis::from(LOOK_EVERY);
            this.replica.tick();
            this.look_at_delay();
            let peers = this.sharing();
            if peers != known {
                known = peers;
                this.replica.sync_progress.know(&known);
                inputs.push(schedule::Input::Peers(known.clone()));
            }
            let compared_by = std::mem::take(&mut *lock(&this.sessions.compared_by));
            inputs.extend(compared_by.into_iter().map(schedule::Input::ComparedBy));
            let over = lock(&this.sessions.turns).over(this.node.now());
            inputs.extend(over.into_iter().map(schedule::Input::Wanted));
            let up: BTreeSet<NodeId> = this.node.view.borrow().alive.keys().copied().collect();
            inputs.extend(up.difference(&alive).map(|node| schedule::Input::Up(*node)));
            // Owners can rarely serve reads before their first sync, so start it at the first
            // usable cutoff.
            let cutoff = this.cutoff();
            if cutoff > wanted_at {
                wanted_at = cutoff;
                let wanted = up.iter().filter(|node| {
                    this.replica
                        .wants_sync(&this.shared_with(**node).all(), cutoff)
                });
                inputs.extend(wanted.copied().map(schedule::Input::Wanted));
            }
            alive = up;
            // All nodes pick the same cutoffs: a time is stable once all owners agree at one.
            let is_turn = cutoff.ms() % QUIET_COMPARE_EVERY.0 < CUTOFF_GRAIN_MS;
            machine.hold(this.node.is_quiet() && !is_turn);
            if this.sessions.orders.is_now() {
                inputs.extend(known.iter().copied().map(schedule::Input::Wanted));
            }
            inputs.push(schedule::Input::Tick);
        }
        let mut due = Vec::new();
        for input in inputs {
            machine.handle(
                input,
                this.node.now(),
                Millis(jitter(JITTER_MS_MAX)),
                &mut due,
            );
        }
        sessions.extend(due.into_iter().map(|peer| session(Arc::clone(&this), peer)));
        let wake = machine
            .wake_at()
            .map_or(next_look, |at| at.min(next_look))
            .max(next_look);
        tokio::select! {
            biased;
            Some(summary) = sessions.next() => {
                let summary: SessionSummary = summary;
                let SessionSummary { peer, complete, is_contradicted: doubted, .. } = summary;
                let input = schedule::Input::Finished { peer, complete, doubted };
                let mut due = Vec::new();
                machine.handle(input, this.node.now(), Millis(jitter(JITTER_MS_MAX)), &mut due);
                sessions.extend(due.into_iter().map(|peer| session(Arc::clone(&this), peer)));
            }
            () = this.node.sleep_until(Some(wake)) => {}
        }
    }
}

/// Runs one scheduled session with a peer, and records its outcome.
async fn session(this: Arc<AntiEntropy>, peer: NodeId) -> SessionSummary {
    let began = this.node.now();
    let epoch = this.node.epoch();
    let (shared, purpose) =
        this.sessions
            .purpose(peer, this.shared_with(peer), &this.replica.sync_progress);
    let near = this
        .replica
        .sync_progress
        .exchange(peer, |exchange| exchange.progress(began).same_until);
    let near = near.unwrap_or_else(|| this.node.store.reader().held_until());
    let terms = SessionTerms {
        shared,
        cutoff: this.cutoff(),
        near,
        purpose,
    };
    let summary = compare_by(&this, peer, epoch, terms).await;
    this.replica.compared(&summary, began);
    let end = match summary {
        SessionSummary {
            is_contradicted: true,
            ..
        } => "contradicted",
        SessionSummary { complete: true, .. } => "complete",
        SessionSummary { .. } => "partial",
    };
    this.node
        .store
        .metrics()
        .repairs
        .rounds
        .with_label_values(&[end])
        .inc();
    summary
}

/// Runs a session with a peer under the placement table of `epoch`.
pub(crate) async fn compare_by(
    this: &Arc<AntiEntropy>,
    peer: NodeId,
    epoch: TableEpoch,
    terms: SessionTerms,
) -> SessionSummary {
    let mut talk = match this.conversation(peer, epoch).await {
        Ok(conversation) => {
            let mine = HomeRoots::default();
            let settled = BTreeMap::new();
            let looked_at = None;
            OpenSession {
                repair: this,
                peer,
                epoch,
                conversation,
                terms: &terms,
                mine,
                settled,
                looked_at,
                taken_up: None,
            }
        }
        Err(error) => {
            tracing::debug!(%peer, %error, "cannot start an anti-entropy session now");
            return SessionSummary::of_none(peer, terms.cutoff);
        }
    };
    let mut out = Vec::new();
    let mut at = 0;
    let mut is_contradicted = false;
    let mut machine = SyncSession::start(
        this.node.store.reader().sketch_key(),
        terms.clone(),
        peer,
        &mut out,
    );
    while let Some(output) = out.get(at).cloned() {
        at += 1;
        if let Output::Finished(summary) = output {
            this.hang_up(peer, talk.conversation);
            return SessionSummary {
                is_contradicted: is_contradicted || summary.is_contradicted,
                ..summary
            };
        }
        let sends = matches!(output, Output::Fetch(_) | Output::Give(_));
        let has_nearer = matches!(output, Output::Fetch(_)) && this.prefers_own_zone_to(peer);
        if has_nearer
            || (sends && terms.purpose == SessionPurpose::Repair && this.leaves_it_to(peer))
        {
            machine.handle(Input::Failed, &mut out);
            continue;
        }
        let inputs = talk.carry_out(output).await.unwrap_or_else(|error| {
            tracing::debug!(%peer, %error, "anti-entropy session interrupted");
            is_contradicted = matches!(error, CallError::Malformed(_));
            if sends && matches!(error, CallError::Refused(_)) {
                this.sessions.refused(peer, &this.replica.sync_progress);
            }
            vec![Input::Failed]
        });
        for input in inputs {
            machine.handle(input, &mut out);
        }
    }
    SessionSummary::of_none(peer, terms.cutoff)
}

/// An anti-entropy session in progress, which compares this node's records with a peer's.
struct OpenSession<'a> {
    repair: &'a Arc<AntiEntropy>,
    peer: NodeId,
    epoch: TableEpoch,
    conversation: SyncStream,
    terms: &'a SessionTerms,
    /// The checksums of this node's partitions.
    mine: HomeRoots,
    /// For each partition, the stamp up to which a joining owner must match the peer exactly.
    settled: BTreeMap<Home, Stamp>,
    /// The partition in transit that the session compared most recently.
    looked_at: Option<Home>,
    /// This session's exclusive right to fetch the partition `looked_at`; `None` if another session
    /// is fetching it.
    taken_up: Option<SessionHome<'a>>,
}

impl OpenSession<'_> {
    /// Carries out what the session's state machine asks for.
    async fn carry_out(&mut self, output: Output) -> Result<Vec<Input>, CallError> {
        let this = self.repair;
        let cutoff = self.terms.cutoff;
        let counts =
            self.terms.purpose != SessionPurpose::HandOver && this.node.epoch() == self.epoch;
        Ok(match output {
            Output::ReadRoots(homes) => {
                let Some(roots) = this.replica.close_and_sum(cutoff, homes).await else {
                    return Ok(vec![Input::Failed]);
                };
                self.mine.clone_from(&roots);
                vec![Input::OwnRoots(roots)]
            }
            Output::AskRoots(mine) => {
                vec![self.ask_roots(mine).await?]
            }
            Output::AskBoth(question) => {
                self.take_up(question.range());
                let (own, peer) = self.ask_both(question).await?;
                vec![Input::Own(own), Input::Peer(peer)]
            }
            Output::ReadSketch(range) => {
                let homes = self.terms.shared.within(range);
                vec![Input::OwnSketch(
                    self.read(move |reader| reader.sketch(&homes, cutoff))
                        .await?,
                )]
            }
            Output::AskSymbols(range, from, count) => {
                let number = |number| u16::try_from(number).unwrap_or(u16::MAX);
                let reply = self
                    .ask(SyncQuestion::Symbols(range, number(from), number(count)))
                    .await?;
                let SyncReply::Symbols(symbols) = reply else {
                    return Err(no_answer());
                };
                vec![Input::PeerSymbols(symbols)]
            }
            Output::Fetch(wants) if self.is_left_to_another(&wants) => {
                let mut moved = TransferResult::default();
                for want in &wants {
                    moved
                        .left
                        .entry(want.range().first())
                        .or_default()
                        .add_others(want.count(), cutoff);
                }
                vec![Input::Fetched(moved)]
            }
            Output::Fetch(wants) => {
                self.expect(&wants);
                let topic = TransferTopic {
                    shared: &self.terms.shared,
                    cutoff,
                    settled: &self.settled,
                    purpose: self.terms.purpose,
                };
                let with = (self.peer, &mut self.conversation);
                vec![Input::Fetched(
                    this.fetch_wanted(with, &topic, wants).await?,
                )]
            }
            Output::Give(wants) => {
                self.expect(&wants);
                let topic = TransferTopic {
                    shared: &self.terms.shared,
                    cutoff,
                    settled: &self.settled,
                    purpose: self.terms.purpose,
                };
                let with = (self.peer, &mut self.conversation);
                vec![Input::Given(this.give_wanted(with, &topic, wants).await?)]
            }
            // Ignore results under an older table: the partition may have been lost and regained
            // since. Ignore handovers too: only the receiver ends up with everything.
            Output::Same { homes, closed } if counts => {
                this.replica.had_the_same(self.peer, cutoff, closed, &homes);
                Vec::new()
            }
            Output::InSync(homes) if counts => {
                this.replica.note_in_sync(self.peer, &homes, cutoff);
                Vec::new()
            }
            Output::Same { .. } | Output::InSync(_) | Output::Finished(_) => Vec::new(),
        })
    }

    /// Reserves the partition in transit in `range`, unless another session has reserved it.
    fn take_up(&mut self, range: HomeRange) {
        let home = self
            .terms
            .shared
            .apart_in(range)
            .filter(|_| self.terms.purpose == SessionPurpose::Repair);
        if self.looked_at != home {
            // Release the previous reservation before taking the next.
            (self.looked_at, self.taken_up) = (home, None);
            self.taken_up = home.and_then(|home| self.repair.sessions.take_up(home));
        }
    }

    /// Whether the records belong to a partition in transit that another session has reserved.
    fn is_left_to_another(&self, wants: &[WantedRecords]) -> bool {
        let home = wants
            .first()
            .and_then(|want| self.terms.shared.apart_in(want.range()));
        home.is_some() && self.taken_up.is_none()
    }

    fn expect(&self, wants: &[WantedRecords]) {
        if self.terms.purpose == SessionPurpose::Repair {
            self.repair
                .replica
                .sync_progress
                .exchange(self.peer, |exchange| {
                    exchange.found(WantedRecords::total(wants), self.repair.node.now())
                });
        }
    }

    async fn ask_roots(&mut self, mine: CombinedRoot) -> Result<Input, CallError> {
        let apart: Vec<_> = self.terms.shared.apart.iter().copied().collect();
        // Send no checksum if no partition is at rest: it would equal that of empty partitions.
        let whole = compared(&mine, !self.terms.shared.rest.is_empty());
        let reply = self.ask(SyncQuestion::Sums { whole, apart }).await?;
        let SyncReply::Sums { whole, sums } = reply else {
            return Err(no_answer());
        };
        if self.repair.node.epoch() == self.epoch {
            let since = sums.iter().map(|sum| (sum.home, sum.since)).collect();
            self.repair
                .replica
                .reported_since(self.peer, whole.closed, since);
        }
        let (whole, apart) = received(whole, sums, &mine);
        if self.terms.purpose != SessionPurpose::HandOver {
            let gap = gap(&self.terms.shared, &self.mine, (&whole, &apart));
            self.repair.replica.sync_progress.compared(
                self.peer,
                gap,
                self.terms.cutoff,
                self.repair.node.now(),
            );
        }
        self.settled.clone_from(&apart.settled);
        self.repair.replica.keep_up(whole.closed).await;
        Ok(Input::PeerRoots(whole, apart))
    }

    /// Sends the same request to the local store and to the peer, and returns both responses.
    async fn ask_both(
        &mut self,
        question: SetQuestion,
    ) -> Result<(SetAnswer, SetAnswer), CallError> {
        let cutoff = self.terms.cutoff;
        match question {
            SetQuestion::Children(range, spans) => {
                let own = self
                    .repair
                    .children(self.terms.shared.within(range), spans.clone(), cutoff)
                    .await?;
                let reply = self.ask(SyncQuestion::Children(range, spans)).await?;
                let SyncReply::Children(peer) = reply else {
                    return Err(no_answer());
                };
                Ok((SetAnswer::Children(own), SetAnswer::Children(peer)))
            }
            SetQuestion::Items(range, spans) => {
                let homes = self.terms.shared.within(range);
                let own = spans.clone();
                let own = self
                    .read(move |reader| items(reader, &homes, &own, cutoff))
                    .await?;
                let own =
                    own.ok_or_else(|| broken("too many local records to list in one response"))?;
                let reply = self.ask(SyncQuestion::Items(range, spans)).await?;
                let SyncReply::Items(peer) = reply else {
                    return Err(no_answer());
                };
                Ok((SetAnswer::Items(own), SetAnswer::Items(peer)))
            }
        }
    }

    async fn ask(&mut self, question: SyncQuestion) -> Result<SyncReply, CallError> {
        self.repair
            .ask(
                self.peer,
                &mut self.conversation,
                self.terms.cutoff,
                question,
            )
            .await
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&StoreReader) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, CallError> {
        let began = self.repair.node.clock.monotonic();
        let read = self.repair.node.store.read(read).await.map_err(broken)?;
        self.repair.rest(BackgroundWork::Repair, began).await;
        read.map_err(broken)
    }
}

impl AntiEntropy {
    /// Whether this node skips repairing its differences with `peer`, because the peer's
    /// anti-entropy session repairs both nodes.
    fn leaves_it_to(&self, peer: NodeId) -> bool {
        self.leaves_all_to(peer) && lock(&self.sessions.turns).gives_way(peer, self.node.now())
    }

    /// The members that share partitions with this node.
    pub(crate) fn sharing(&self) -> BTreeSet<NodeId> {
        let Some(table) = self.node.table() else {
            return BTreeSet::new();
        };
        let others = self
            .node
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.node.id);
        others
            .filter(|node| !SharedHomes::of(&table, self.node.id, *node).is_empty())
            .collect()
    }

    /// The partitions that this node compares with `node`.
    fn shared_with(&self, node: NodeId) -> SharedHomes {
        self.node
            .table()
            .map(|table| SharedHomes::of(&table, self.node.id, node))
            .unwrap_or_default()
    }

    /// The cutoff for comparisons that start now.
    fn cutoff(&self) -> Stamp {
        let ms = self.node.clock.wall_ms().saturating_sub(CUTOFF_BACK_MS);
        Stamp::end_of_ms((ms / CUTOFF_GRAIN_MS * CUTOFF_GRAIN_MS).saturating_sub(1))
    }

    /// Returns a stream to `peer` for placement epoch `epoch`, reusing the previous one if
    /// possible.
    async fn conversation(&self, peer: NodeId, epoch: TableEpoch) -> Result<SyncStream, CallError> {
        let last = lock(&self.sessions.idle).remove(&peer);
        match last.filter(|last| last.epoch() == epoch && !last.is_over()) {
            Some(last) => Ok(last),
            None => {
                let next = self
                    .node
                    .peers
                    .converse(peer, COMPARISON_OPENING_DEADLINE)
                    .await?;
                let theirs = next.epoch();
                if theirs == epoch {
                    Ok(next)
                } else {
                    Err(CallError::StaleEpoch { theirs })
                }
            }
        }
    }

    /// Keeps a stream for the next session, if it is still open.
    fn hang_up(&self, peer: NodeId, conversation: SyncStream) {
        if !conversation.is_over() {
            lock(&self.sessions.idle).insert(peer, conversation);
        }
    }
}
