//! Tracks nodes that are far behind the leader: what this node lacks, and what it sends to others.

use super::types::{LogId, Types};
use cluster::NodeId;
use cluster::timing::CATCH_UP_LASTS;
use host::lock;
use openraft::raft::{AppendEntriesRequest, InstallSnapshotRequest};
use std::collections::BTreeMap;
use std::sync::Mutex;
use tokio::time::Instant;

/// A follower whose log ends this many entries before the commit index is catching up.
const LAG_MAX: u64 = 64;

/// What Raft's messages reveal of nodes that are behind.
#[derive(Debug, Default)]
pub(super) struct CatchUpProgress(Mutex<SeenProgress>);

#[derive(Debug, Default)]
struct SeenProgress {
    /// The highest index that any leader has said to be committed.
    committed: u64,
    /// The last chunk of a snapshot that this node received.
    received: Option<SeenChunk>,
    /// The last chunk that each follower has taken, while its snapshot is incomplete.
    sent: BTreeMap<NodeId, SeenChunk>,
    /// When a follower last took a chunk or old entries from this node.
    supplied_at: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
struct SeenChunk {
    /// The index of the snapshot's last entry.
    index: u64,
    /// The bytes of the snapshot up to the end of this chunk.
    bytes: u64,
    at: Instant,
}

impl SeenChunk {
    fn of(chunk: &InstallSnapshotRequest<Types>) -> Self {
        Self {
            index: index_of(chunk.meta.last_log_id),
            bytes: chunk.offset.saturating_add(chunk.data.len() as u64),
            at: Instant::now(),
        }
    }

    fn is_recent(&self) -> bool {
        self.at.elapsed() < CATCH_UP_LASTS
    }
}

impl CatchUpProgress {
    pub(super) fn note_append_received(&self, append: &AppendEntriesRequest<Types>) {
        let mut seen = lock(&self.0);
        seen.committed = seen.committed.max(index_of(append.leader_commit));
    }

    pub(super) fn note_chunk_received(&self, chunk: &InstallSnapshotRequest<Types>) {
        let chunk = SeenChunk::of(chunk);
        let mut seen = lock(&self.0);
        seen.committed = seen.committed.max(chunk.index);
        seen.received = Some(chunk);
    }

    /// Notes an append that a follower has answered.
    pub(super) fn note_append_sent(&self, append: &AppendEntriesRequest<Types>) {
        let is_old = index_of(append.prev_log_id) + LAG_MAX < index_of(append.leader_commit);
        if is_old && !append.entries.is_empty() {
            lock(&self.0).supplied_at = Some(Instant::now());
        }
    }

    /// Notes a chunk that the follower `to` has taken.
    pub(super) fn note_chunk_sent(&self, to: NodeId, chunk: &InstallSnapshotRequest<Types>) {
        let mut seen = lock(&self.0);
        seen.supplied_at = Some(Instant::now());
        seen.sent
            .retain(|node, last| *node != to && last.is_recent());
        if !chunk.done {
            seen.sent.insert(to, SeenChunk::of(chunk));
        }
    }

    pub(super) fn committed(&self) -> u64 {
        lock(&self.0).committed
    }

    /// The received bytes of a snapshot that goes beyond the entry `applied`.
    pub(super) fn received_bytes(&self, applied: u64) -> Option<u64> {
        let chunk = lock(&self.0).received?;
        (chunk.index > applied && chunk.is_recent()).then_some(chunk.bytes)
    }

    pub(super) fn sent_bytes(&self) -> BTreeMap<NodeId, u64> {
        let seen = lock(&self.0);
        let recent = seen.sent.iter().filter(|(_, chunk)| chunk.is_recent());
        recent.map(|(node, chunk)| (*node, chunk.bytes)).collect()
    }

    /// Whether a follower is catching up with this node's log.
    pub(super) fn is_supplying(&self) -> bool {
        (lock(&self.0).supplied_at).is_some_and(|at| at.elapsed() < CATCH_UP_LASTS)
    }
}

fn index_of(entry: Option<LogId>) -> u64 {
    entry.map_or(0, |entry| entry.index)
}
