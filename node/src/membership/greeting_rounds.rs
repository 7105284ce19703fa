//! Greets all live nodes regularly: to compare clocks, and to learn whether they reach this node.

use crate::membership::LocalNode;
use crate::membership::handshake::ReceivedGreeting;
use ::cluster::timing::{GREET_AFTER_REFUSAL, GREET_EVERY};
use ::cluster::{Millis, NodeId};
use futures_util::future::join_all;
use node_transport::rpc::CallError;
use proto::{CallBack, GreetedMembership};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Processes incoming greetings, and greets other nodes periodically. A new node is greeted at
/// once, since a node issues no stamps until a peer has confirmed its clock.
pub(crate) async fn run(this: &Arc<LocalNode>, received: &mut mpsc::Receiver<ReceivedGreeting>) {
    let mut next = this.now();
    let mut view = this.view.clone();
    let mut known = BTreeSet::new();
    let mut soonest = next;
    let mut was_refused = false;
    loop {
        let alive: BTreeSet<NodeId> = view.borrow_and_update().alive.keys().copied().collect();
        let is_new = !alive.is_subset(&known);
        known = alive;
        if is_new || this.now() >= next {
            let spared = match std::mem::take(&mut was_refused) || is_new {
                true => BTreeSet::new(),
                false => known_by_reports(this),
            };
            next = this.now() + GREET_EVERY.into();
            soonest = this.now() + GREET_AFTER_REFUSAL.into();
            let this = Arc::clone(this);
            tokio::spawn(async move {
                let greetings = handshake_all(Arc::clone(&this), spared);
                tokio::join!(biased; greetings, this.keep_out_if_copied())
            });
        }
        tokio::select! {
            biased;
            Some(received) = received.recv() => {
                this.note_clock(&received);
                if received.membership == GreetedMembership::Removed
                    && received.greeting.standing == this.greeting().standing
                {
                    this.note_removed();
                }
            }
            Ok(()) = view.changed() => {}
            () = this.peers.refused() => (next, was_refused) = (next.min(soonest), true),
            () = this.sleep_until(Some(next)) => {}
        }
    }
}

/// Whether a member called this node at its advertised address around `at`. While the cluster knows
/// this node at a former address, members that gossip does not reach go on calling it there.
fn is_called_as_advertised(this: &LocalNode, at: Millis) -> bool {
    this.is_where_known() && this.reachability().was_reached_around(at)
}

/// The remote members that need no regular greeting: calls go both ways, their reports tell their
/// clocks, and they have not restarted since their last greeting.
fn known_by_reports(this: &LocalNode) -> BTreeSet<NodeId> {
    let now = this.now();
    let is_reached = is_called_as_advertised(this, now);
    let topology = &this.zones().topology;
    let mut reports = this.reports.lately(now);
    reports.retain(|node, report| {
        let is_same_run =
            (this.neighbour(*node)).is_some_and(|it| it.generation == report.generation);
        is_reached && is_same_run && topology.is_remote(*node)
    });
    reports.into_keys().collect()
}

/// Greets all live nodes that are not `spared`, and learns whether they reach this one at its
/// advertised address. It also greets the address that gossips under this node's id: if a process
/// answers there, it is another node.
pub(crate) async fn handshake_all(this: Arc<LocalNode>, spared: BTreeSet<NodeId>) {
    let began = this.now();
    let (addresses, duplicate) = {
        let view = this.view.borrow();
        let greeted = view.alive.iter().filter(|(node, _)| !spared.contains(node));
        (
            greeted.map(|(_, address)| *address).collect::<Vec<_>>(),
            view.duplicate,
        )
    };
    if let Some(duplicate) = duplicate {
        this.handshake(duplicate, false).await.ok(); // no answer: it was an old packet
    }
    let replies = join_all(
        addresses
            .into_iter()
            .map(|address| this.handshake(address, true)),
    )
    .await;
    let refused = |reply: &Result<_, CallError>| match reply {
        Err(CallError::WrongProtocol { min, max }) => Some((*min, *max)),
        Ok(_) | Err(_) => None,
    };
    let refused: Vec<_> = replies.iter().filter_map(refused).collect();
    this.note_refusals(replies.iter().flatten().count() + spared.len(), &refused);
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
    // A callback also fails if either node is slow. In that case other calls have arrived, or this
    // node was stalled and could accept none.
    if yes || is_called_as_advertised(&this, began) {
        this.set_unreachable(None);
    } else if !this.has_stalled_since(began) {
        this.set_unreachable(no);
    }
}
