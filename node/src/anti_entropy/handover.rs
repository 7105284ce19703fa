//! Hands partitions that this node no longer owns to their owners, then deletes them locally.
//!
//! [`cluster::anti_entropy::handover`] decides, and this module does the I/O. A partition is
//! dropped only on its instruction, and only if this node still uses the same placement table and
//! holds exactly the records that were confirmed.

use crate::anti_entropy::AntiEntropy;
use crate::anti_entropy::sessions::compare_by;
use ::cluster::anti_entropy::SharedHomes;
use ::cluster::anti_entropy::handover::{Handover, Input, Output, Settings};
use ::cluster::anti_entropy::session::{SessionPurpose, SessionTerms};
use ::cluster::{Millis, NodeId, TableEpoch};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use model::set::SetSum;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How often to check for a newer placement table, and for nodes that are back.
const LOOK_EVERY: Millis = Millis(200);

const SETTINGS: Settings = Settings {
    homes_max: 2,
    look_every: Millis(1_000),
    pause_min: Millis(500),
    pause_max: Millis(4_000),
};

/// Hands over partitions until the node stops.
pub(crate) async fn run(this: Arc<AntiEntropy>) {
    let table = this.node.first_table().await;
    let mut out = Vec::new();
    let mut alive = BTreeSet::new();
    let mut work: FuturesUnordered<BoxFuture<'static, Input>> = FuturesUnordered::new();
    let mut machine = Handover::start(SETTINGS, this.node.id, table, this.node.now(), &mut out);
    loop {
        for output in std::mem::take(&mut out) {
            work.push(carry_out(&this, output));
        }
        let look_at = this.node.now() + LOOK_EVERY;
        let wake = machine.wake_at().map_or(look_at, |at| at.min(look_at));
        let input = tokio::select! {
            biased;
            Some(input) = work.next() => input,
            () = this.node.sleep_until(Some(wake)) => Input::Tick,
        };
        machine.handle(input, this.node.now(), &mut out);
        if let Some(table) = this
            .node
            .table()
            .filter(|table| table.epoch() > machine.epoch())
        {
            machine.retable(table, this.node.now(), &mut out);
        }
        let up: BTreeSet<NodeId> = this.node.view.borrow().alive.keys().copied().collect();
        for node in up.difference(&alive) {
            machine.handle(Input::Up(*node), this.node.now(), &mut out);
        }
        alive = up;
        this.node
            .store
            .metrics()
            .set_former_homes(machine.former_homes());
    }
}

fn carry_out(this: &Arc<AntiEntropy>, output: Output) -> BoxFuture<'static, Input> {
    let this = Arc::clone(this);
    match output {
        Output::Look => Box::pin(async move {
            let held = this.replica.orphaned_homes().await;
            held.map_or(Input::Unknown, Input::Held)
        }),
        Output::Compare {
            call,
            home,
            with,
            epoch,
        } => Box::pin(async move {
            Input::Compared {
                call,
                has_all: this.give(home, with, epoch).await,
            }
        }),
        Output::Drop {
            call,
            home,
            epoch,
            held,
        } => Box::pin(async move {
            Input::Dropped {
                call,
                done: this.drop_home(home, epoch, held).await,
            }
        }),
    }
}

impl AntiEntropy {
    /// Sends an owner the records that it lacks in a partition. Returns whether the owner now holds
    /// all of them durably.
    async fn give(self: &Arc<Self>, home: Home, with: NodeId, epoch: TableEpoch) -> bool {
        let near = self.node.stamp_now();
        let terms = SessionTerms {
            shared: SharedHomes::only(home),
            cutoff: Stamp::MAX,
            near,
            purpose: SessionPurpose::HandOver,
        };
        let summary = compare_by(self, with, epoch, terms).await;
        let lacks_nothing = summary
            .homes
            .get(&home)
            .is_some_and(|difference| difference.missing_there.count() == 0);
        summary.complete && lacks_nothing && self.node.epoch() == epoch
    }

    async fn drop_home(&self, home: Home, epoch: TableEpoch, held: SetSum) -> bool {
        match self
            .node
            .store
            .drop_home(home, held, epoch, self.node.control_states())
            .await
        {
            Ok(true) => {
                tracing::info!(
                    home = home.number(),
                    records = held.count,
                    epoch = epoch.0,
                    "a partition that moved away was handed over and dropped"
                );
                true
            }
            Ok(false) => false,
            Err(error) => {
                tracing::warn!(
                    home = home.number(),
                    %error,
                    "a partition could not be dropped; trying again"
                );
                false
            }
        }
    }
}
