//! Compacts the log in the background, and purges the store after erasures: a small step, then a
//! pause, so that clients hardly notice.

use crate::store::blocking_pool::BlockingPool;
use crate::store::state::NodeState;
use ::cluster::throttle::BackgroundWork;
use host::clock::NodeClock;
use node_world::{BlockingWorkers, BrokenWork};
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::store::{StoreError, StoreMaintenance, StoreReader};

/// Interval between checks for a segment to compact, unless one is requested sooner.
const EVERY: Duration = Duration::from_secs(15);

/// Compacts the log in the background until the node stops.
pub(crate) async fn run(
    (mut maintenance, reader): (StoreMaintenance, StoreReader),
    blocking_pool: BlockingPool,
    workers: BlockingWorkers,
    state: Arc<NodeState>,
) {
    loop {
        let due = tokio::time::timeout(EVERY, state.compaction_due.notified());
        due.await.ok();
        let workers = workers.clone();
        let state = Arc::clone(&state);
        let reader = reader.clone();
        let compacted = blocking_pool.run(move |abandoned| {
            if state.damaged.may_close_gaps() {
                close_gaps(&mut maintenance, &state);
            }
            let mut rest = rests(abandoned, &workers, state.clock.as_ref());
            let has_compacted = compact(&mut maintenance, &mut rest);
            if has_compacted && reader.has_erased_bodies().is_ok_and(|has| has) {
                state.compaction_due.notify_one();
            } else {
                purge(&mut maintenance, &mut rest);
            }
            maintenance
        });
        match compacted.await {
            Ok(returned) => maintenance = returned,
            Err(BrokenWork) => return, // the failure is already logged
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
        Ok(false) => {} // a record is still missing on all nodes; the scrubber reports it
        Err(error) => tracing::warn!(
            error = &error as &dyn Error,
            "cannot clear the list of missing log segments yet"
        ),
    }
}

/// Returns a closure that sleeps for a multiple of the time worked since its last call. It does not
/// sleep once `abandoned` is set, since the node is then stopping.
fn rests(abandoned: &AtomicBool, workers: &BlockingWorkers, clock: &dyn NodeClock) -> impl FnMut() {
    let mut began = clock.monotonic();
    move || {
        if !abandoned.load(Ordering::Relaxed) {
            let took = clock.monotonic().saturating_sub(began);
            workers.rest(BackgroundWork::Compaction.rest_after(took));
        }
        began = clock.monotonic();
    }
}

fn purge(maintenance: &mut StoreMaintenance, rest: &mut dyn FnMut()) {
    match maintenance.purge(rest) {
        Ok(true) => tracing::info!("the index is purged of erased records"),
        Ok(false) | Err(StoreError::Read(_)) => {} // the index is being rebuilt, or closed
        Err(error) => tracing::warn!(
            error = &error as &dyn Error,
            "cannot purge erased records from the index files"
        ),
    }
}

/// Compacts the segment that gains most from it, if one is due. Returns whether it did.
fn compact(maintenance: &mut StoreMaintenance, rest: &mut dyn FnMut()) -> bool {
    let compacted = maintenance.compact_gently(rest);
    match &compacted {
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
        Err(error) => tracing::warn!(error = error as &dyn Error, "cannot compact a segment now"),
    }
    matches!(compacted, Ok(Some(_)))
}
