//! Greets all live nodes regularly: to compare clocks, and to learn whether they reach this node.

use crate::membership::LocalNode;
use crate::membership::handshake::{HANDSHAKE_DEADLINE, ReceivedGreeting};
use crate::rpc::CallError;
use ::cluster::NodeId;
use futures_util::future::join_all;
use proto::{CallBack, GreetedMembership};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// How often other nodes are greeted.
const HANDSHAKE_EVERY: Duration = Duration::from_secs(5);
/// How soon other nodes are greeted again after one refused a call: this node may have been
/// removed.
const HANDSHAKE_AFTER_REFUSAL: Duration = Duration::from_millis(500);

/// Notes the greetings of other nodes. It greets them regularly, and at once when a new one
/// appears: a node gives no stamps before another one has told it the time.
pub(crate) async fn run(this: &Arc<LocalNode>, received: &mut mpsc::Receiver<ReceivedGreeting>) {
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
                if received.membership == GreetedMembership::Removed
                    && received.greeting.standing == this.greeting().standing
                {
                    this.note_removed();
                }
            }
            Ok(()) = view.changed() => {}
            () = this.peers.refused() => next = next.min(soonest),
            () = this.sleep_until(Some(next)) => {}
        }
    }
}

/// Greets all live nodes, and learns whether they reach this one at its advertised address. It also
/// greets the address that gossips under this node's id: if a process answers there, it is another
/// node.
pub(crate) async fn handshake_all(this: Arc<LocalNode>) {
    let began = this.now();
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
    // A call back also fails if either node is slow. Then other calls have arrived, or this node
    // stood still and could take none.
    if yes || this.reachability().was_reached_around(began) {
        this.set_unreachable(None);
    } else if !this.has_stalled_since(began) {
        this.set_unreachable(no);
    }
}
