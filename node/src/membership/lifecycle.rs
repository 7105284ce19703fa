//! The lifecycle of a node in its cluster: the founding, the control plane, and the watch over
//! clocks and addresses.
//!
//! While a node waits for others, it tells operators what it waits for.

use crate::gossip::{self, GossipHandle};
use crate::membership::control_plane::FOLDER;
use crate::membership::founder::{ClusterBelonging, HANDSHAKE_DEADLINE, NodeFounder};
use crate::membership::handshake::ReceivedGreeting;
use crate::membership::{LocalNode, disk_copies};
use crate::rpc::CallError;
use crate::world::World;
use ::cluster::findings::Code;
use ::cluster::founding::{FoundingPromise, Settings};
use ::cluster::membership::DropReason;
use ::cluster::{NodeId, TableEpoch};
use futures_util::future::join_all;
use proto::{CallBack, GreetedMembership};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// How often other nodes are greeted, to compare clocks and to learn whether they reach this node.
const HANDSHAKE_EVERY: Duration = Duration::from_secs(5);
/// How soon other nodes are greeted again after one refused a call: this node may have been
/// removed.
const HANDSHAKE_AFTER_REFUSAL: Duration = Duration::from_millis(500);
/// How often to retry the fetch of a newer placement table.
const FETCH_EVERY: Duration = Duration::from_millis(200);
/// How often members are asked for their reports.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// How long a member may take to send its report.
const REPORT_DEADLINE: Duration = Duration::from_millis(500);

/// What the lifecycle of a node needs.
pub(crate) struct ClusterLife {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) world: World,
    pub(crate) gossip: GossipHandle,
    pub(crate) received: mpsc::Receiver<ReceivedGreeting>,
    pub(crate) data_dir: PathBuf,
    pub(crate) founding: Settings,
    pub(crate) kept: FoundingPromise,
}

impl ClusterLife {
    /// Runs until the node stops.
    pub(crate) async fn live(mut self) {
        let founder = NodeFounder {
            node: Arc::clone(&self.node),
            world: self.world.clone(),
            data_dir: self.data_dir.clone(),
            settings: self.founding,
            kept: self.kept.clone(),
        };
        match founder.found(&mut self.received).await {
            Ok(belonging) => Box::pin(self.belong(&belonging)).await,
            Err(error) => self.node.store.stop_for_good(&error),
        }
    }

    /// Runs this node as part of its cluster.
    async fn belong(mut self, belonging: &ClusterBelonging) {
        let this = Arc::clone(&self.node);
        let id = belonging.cluster();
        if !this.credentials.join(id) {
            return this.set_founding_trouble(Some((
                Code::NotFounded,
                format!("this node belongs to another cluster than {id}"),
            )));
        }
        if let Some(founders) = belonging.founders() {
            this.credentials.introduce(founders.nodes());
        }
        self.gossip.join(id).await;
        tracing::info!(cluster = %id, "this node belongs to a cluster");
        let last = disk_copies::last_decided(&self.world, &self.data_dir.join(FOLDER));
        if let Some(last) = last {
            this.learn(Arc::new(last)); // so that it can answer at once
        }
        let known = this
            .control_state()
            .members()
            .and_then(|members| members.get(&this.id).cloned());
        if let Err(copy) = this.must_be_the_original(known.as_ref()).await {
            return this.store.stop_for_good(&copy);
        }
        let takes_part = this.take_part(&self.world, &self.data_dir, belonging);
        let watches = watch_over(&this, &mut self.received);
        let follows = follow_tables(&this);
        let as_member = async {
            tokio::select! {
                biased;
                () = this.until_removed() => {}
                ((), ()) = async { tokio::join!(biased; collect_reports(&this), follows) } => {}
            }
        };
        tokio::join!(biased; takes_part, watches, as_member, meet_the_cluster(&this));
    }
}

/// Notes the greetings of other nodes. It greets them regularly, and at once when a new one
/// appears: a node gives no stamps before another one has told it the time.
async fn watch_over(this: &Arc<LocalNode>, received: &mut mpsc::Receiver<ReceivedGreeting>) {
    let mut next = this.now();
    let mut view = this.view.clone();
    let mut known = BTreeSet::new();
    let mut soonest = next;
    loop {
        let alive: BTreeSet<NodeId> = view.borrow_and_update().alive.keys().copied().collect();
        let is_new = !alive.is_subset(&known);
        known = alive;
        if is_new || this.now() >= next {
            next = this.now() + HANDSHAKE_EVERY.into();
            soonest = this.now() + HANDSHAKE_AFTER_REFUSAL.into();
            let this = Arc::clone(this);
            tokio::spawn(async move {
                tokio::join!(biased; handshake_all(Arc::clone(&this)), this.keep_out_if_copied())
            });
        }
        tokio::select! {
            biased;
            Some(received) = received.recv() => {
                this.note_clock(&received);
                if received.membership == GreetedMembership::Removed && received.greeting.standing == this.greeting().standing {
                    this.note_removed();
                }
            }
            Ok(()) = view.changed() => {}
            () = this.peers.refused() => next = next.min(soonest),
            () = this.sleep_until(Some(next)) => {}
        }
    }
}

/// Fetches the first control state from any live node. A node that has just joined knows no member
/// that would send it one.
async fn meet_the_cluster(this: &Arc<LocalNode>) {
    while this.table().is_none() {
        let alive: Vec<NodeId> = this.view.borrow().alive.keys().copied().collect();
        for node in alive {
            this.refetch(TableEpoch(1), Some(node)).await;
        }
        tokio::time::sleep(FETCH_EVERY).await;
    }
}

/// Fetches every newer placement table that another node names.
async fn follow_tables(this: &Arc<LocalNode>) {
    let mut named = this.peers.newer_table();
    loop {
        let newer = *named.borrow_and_update();
        if let Some((epoch, node)) = newer {
            while !this.refetch(epoch, Some(node)).await {
                tokio::time::sleep(FETCH_EVERY).await;
            }
        }
        if named.changed().await.is_err() {
            return;
        }
    }
}

/// Greets all live nodes, and learns whether they reach this one at its advertised address. It also
/// greets the address that gossips under this node's id: if a process answers there, it is another
/// node.
pub(crate) async fn handshake_all(this: Arc<LocalNode>) {
    let (addresses, duplicate) = {
        let view = this.view.borrow();
        (
            view.alive.values().copied().collect::<Vec<_>>(),
            view.duplicate,
        )
    };
    if let Some(duplicate) = duplicate {
        this.handshake(duplicate, false, HANDSHAKE_DEADLINE)
            .await
            .ok(); // no answer: it was an old packet
    }
    let replies = join_all(
        addresses
            .into_iter()
            .map(|address| this.handshake(address, true, HANDSHAKE_DEADLINE)),
    )
    .await;
    let refused = |reply: &Result<_, CallError>| match reply {
        Err(CallError::WrongProtocol { min, max }) => Some((*min, *max)),
        Ok(_) | Err(_) => None,
    };
    let refused: Vec<_> = replies.iter().filter_map(refused).collect();
    this.note_refusals(replies.iter().flatten().count(), &refused);
    let reached: Vec<_> = replies
        .into_iter()
        .filter_map(Result::ok)
        .map(|reply| reply.reachable)
        .collect();
    let yes = reached.contains(&CallBack::Yes);
    let no = reached.into_iter().find_map(|reached| match reached {
        CallBack::No(why) => Some(why),
        CallBack::Yes | CallBack::NotAsked => None,
    });
    this.set_unreachable(no.filter(|_| !yes));
}

/// Asks every member for its report. The hints in it count among the records that lack a copy. Also
/// updates the metrics of this node's copies.
async fn collect_reports(this: &Arc<LocalNode>) {
    let mut leader = None;
    loop {
        let before = std::mem::replace(&mut leader, this.leader());
        match leader {
            Some(leader) if before != Some(leader) => {
                tracing::info!(%leader, "the control plane has a leader")
            }
            None if before.is_some() => tracing::warn!("the control plane has no leader"),
            Some(_) | None => {}
        }
        let at = this.stamp_now();
        let hints = this.hint_counts();
        this.note_hints(this.id, &hints, at);
        this.note_own_progress(&hints);
        let own = this.report();
        this.store.metrics().set_copies(&this.copies_now(&own));
        this.reports.note(this.id, own, this.now());
        let others = this
            .member_ids()
            .into_iter()
            .filter(|node| *node != this.id);
        this.observer.note_member_count(this.member_ids().len());
        let ask = others.map(|node| async move {
            let answers = this.peers.answers(node);
            let report = this.peers.report(node, REPORT_DEADLINE).await;
            (node, report, this.peers.answers(node) > answers)
        });
        for (node, report, has_answered) in join_all(ask).await {
            this.note_called(node, &report, has_answered);
            if let Ok(report) = report {
                this.note_hints(node, &report.hints, at);
                this.progress.note(node, &report);
                this.observer.note_key_use(node, &report.used, this.now());
                this.reports.note(node, report, this.now());
            }
        }
        tokio::time::sleep(REPORT_EVERY).await;
    }
}

/// The configuration error that the packets refused by gossip prove. A node that was started before
/// it was configured has founded a cluster by itself; its operator is told how to undo that.
pub(crate) fn misfit(this: &LocalNode, seen: &gossip::GossipView) -> Option<String> {
    let misfit = seen.misfit()?;
    if !this.is_alone() || !seen.refused.contains_key(&DropReason::OtherCluster) {
        return Some(misfit);
    }
    Some(format!(
        "{misfit}. This node founded a cluster by itself, as one does that is started before it is configured: if it holds \
         nothing, stop it, run `stemedb init --undo`, and start it again"
    ))
}
