//! Decides when Raft takes a snapshot, after which it drops the older entries of its log.
//!
//! A snapshot costs time in proportion to the number of rulings. So the distance between snapshots
//! grows with that number, and the cost per command stays constant.
//!
//! A snapshot is put off while a follower catches up. Otherwise a follower on a slow link would
//! find that the entries after its snapshot are gone, and need one snapshot after another.

use crate::catch_up::CatchUpProgress;
use crate::types::{LogId, Raft};
use cluster::control::ControlState;
use openraft::metrics::RaftDataMetrics;
use std::sync::Arc;
use tokio::sync::watch;

/// A snapshot encodes at most this many rulings for each command since the last one. With a million
/// rulings, a start thus replays up to 62,500 commands.
const RULINGS_PER_COMMAND: u64 = 16;
/// The factor by which snapshots are further apart while a follower catches up.
const CATCH_UP_DISTANCES: u64 = 8;

/// Takes snapshots until Raft stops, at least `commands_min` commands apart.
pub(crate) async fn take(
    raft: Raft,
    state: watch::Receiver<Arc<ControlState>>,
    catch_up: Arc<CatchUpProgress>,
    commands_min: u64,
) {
    let mut metrics = raft.data_metrics();
    // The log's length at the last request. Raft ignores a request while it builds a snapshot.
    let mut requested_at = 0;
    loop {
        let is_due = |it: &RaftDataMetrics<u64>| {
            let (rulings, _) = state.borrow().rulings_used().unwrap_or_default();
            let distance = commands_min.max(rulings as u64 / RULINGS_PER_COMMAND);
            let distances = match catch_up.is_supplying() {
                true => CATCH_UP_DISTANCES,
                false => 1,
            };
            length(it.last_applied) >= length(it.snapshot).max(requested_at) + distance * distances
        };
        let Ok(applied) = metrics.wait_for(is_due).await.map(|it| it.last_applied) else {
            return;
        };
        requested_at = length(applied);
        if raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

/// The number of entries up to and including `last`.
fn length(last: Option<LogId>) -> u64 {
    last.map_or(0, |last| last.index + 1)
}
