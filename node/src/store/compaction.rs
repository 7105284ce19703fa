//! Compacts the log in the background: a small step, then a pause, so that clients hardly notice.

use crate::clock::NodeClock;
use crate::store::blocking_pool::BlockingPool;
use crate::store::state::NodeState;
use crate::world::{BlockingWorkers, BrokenWork};
use ::cluster::throttle::BackgroundWork;
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::store::StoreMaintenance;

/// How often to check whether a segment is due, unless somebody waits for it.
const EVERY: Duration = Duration::from_secs(15);

/// Compacts until the node stops.
pub(crate) async fn run(
    mut maintenance: StoreMaintenance,
    blocking_pool: BlockingPool,
    workers: BlockingWorkers,
    state: Arc<NodeState>,
) {
    loop {
        let due = tokio::time::timeout(EVERY, state.compaction_due.notified());
        due.await.ok();
        let workers = workers.clone();
        let state = Arc::clone(&state);
        let compacted = blocking_pool.run(move |abandoned| {
            if state.damaged.may_close_gaps() {
                close_gaps(&mut maintenance, &state);
            }
            compact(&mut maintenance, abandoned, &workers, state.clock.as_ref());
            maintenance
        });
        match compacted.await {
            Ok(returned) => maintenance = returned,
            Err(BrokenWork) => return, // it was logged
        }
    }
}

/// Forgets that segments were missing, once their records came back from the other nodes.
fn close_gaps(maintenance: &mut StoreMaintenance, state: &NodeState) {
    match maintenance.close_gaps() {
        Ok(true) => {
            state.damaged.close_gaps();
            state.metrics.set_damaged(state.damaged.count());
        }
        Ok(false) => {} // a record is left that no node has; the scrubber names it
        Err(error) => tracing::warn!(
            error = &error as &dyn Error,
            "cannot forget the missing segments yet"
        ),
    }
}

/// Compacts the segment that gains most from it, if one is due. It does not pause once it is
/// abandoned: then the node is stopping.
fn compact(
    maintenance: &mut StoreMaintenance,
    abandoned: &AtomicBool,
    workers: &BlockingWorkers,
    clock: &dyn NodeClock,
) {
    let mut began = clock.monotonic();
    let compacted = maintenance.compact_gently(&mut || {
        if !abandoned.load(Ordering::Relaxed) {
            let took = clock.monotonic().saturating_sub(began);
            workers.rest(BackgroundWork::Compaction.rest_after(took));
        }
        began = clock.monotonic();
    });
    match compacted {
        Ok(Some(compacted)) => {
            tracing::info!(
                before = compacted.bytes_before,
                after = compacted.bytes_after,
                "compacted a segment"
            );
            for damage in &compacted.damages {
                tracing::error!(
                    %damage,
                    "a compacted segment is damaged; its records stay known, but are not served"
                );
            }
        }
        Ok(None) => {}
        Err(error) => tracing::warn!(error = &error as &dyn Error, "cannot compact a segment now"),
    }
}
