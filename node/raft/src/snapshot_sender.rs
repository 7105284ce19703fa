//! Sends a snapshot to a follower, in chunks whose size suits the link.
//!
//! The messages are those of openraft's own sender, so followers of every release take them. That
//! sender has one chunk size and one deadline, and starts again from the first byte after a short
//! outage, or if the follower takes long to install the snapshot.

use super::network::{RaftChannel, RaftChannelError};
use super::types::{SnapshotMeta, Types, Vote};
use super::wire::encode;
use cluster::timing::{SNAPSHOT_CHUNK_DEADLINE, SNAPSHOT_INSTALL_PER_MIB, SNAPSHOT_RETRY_MAX};
use openraft::error::InstallSnapshotError;
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse};
use proto::RaftKind;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The size of the first chunk, and of the first after a failure.
const CHUNK_BYTES_MIN: usize = 16 << 10;
const CHUNK_BYTES_MAX: usize = 512 << 10;
/// The longest that a chunk should occupy the link. Heartbeats and pings share that link.
const CHUNK_TIME_MAX: Duration = Duration::from_millis(250);

/// Sends the snapshot `state` under the leader's `vote`. Returns the follower's vote once it has
/// installed the snapshot, or as soon as that vote is higher.
///
/// # Errors
///
/// The last [`RaftChannelError`], if no chunk has arrived for [`SNAPSHOT_RETRY_MAX`].
pub(super) async fn send(
    channel: &RaftChannel,
    vote: Vote,
    meta: &SnapshotMeta,
    state: &[u8],
) -> Result<Vote, RaftChannelError> {
    let mebibytes = u32::try_from(state.len() >> 20).unwrap_or(u32::MAX);
    let mut size = ChunkSize::default();
    let mut offset = 0;
    let mut progress_at = Instant::now();
    loop {
        let rest = state.get(offset..).unwrap_or_default();
        let chunk = InstallSnapshotRequest::<Types> {
            vote,
            meta: meta.clone(),
            offset: offset as u64,
            data: rest.get(..size.bytes).unwrap_or(rest).to_vec(),
            done: rest.len() <= size.bytes,
        };
        let deadline = match chunk.done {
            true => SNAPSHOT_CHUNK_DEADLINE + SNAPSHOT_INSTALL_PER_MIB * mebibytes,
            false => SNAPSHOT_CHUNK_DEADLINE,
        };
        let began = Instant::now();
        let answer: Result<Result<InstallSnapshotResponse<u64>, InstallSnapshotError>, _> =
            (channel.ask(RaftKind::Snapshot, encode(&chunk), deadline)).await;
        match answer {
            Ok(Ok(taken)) if taken.vote > vote => return Ok(taken.vote),
            Ok(Ok(taken)) => {
                channel.shared.catch_up.note_chunk_sent(channel.to, &chunk);
                if chunk.done {
                    return Ok(taken.vote);
                }
                offset += chunk.data.len();
                size.adapt(began.elapsed());
                progress_at = Instant::now();
            }
            // The follower has restarted, and lost the earlier chunks.
            Ok(Err(InstallSnapshotError::SnapshotMismatch(_))) => offset = 0,
            Err(error @ RaftChannelError::Stopped) => return Err(error),
            Err(error) if progress_at.elapsed() >= SNAPSHOT_RETRY_MAX => return Err(error),
            Err(RaftChannelError::Call(_) | RaftChannelError::Answer(_)) => {
                size = ChunkSize::default();
                sleep(channel.shared.heartbeat).await;
            }
        }
    }
}

/// The size of the next chunk. The fastest call stands for the round trip, and the rest of a call's
/// time is that of its bytes.
#[derive(Debug)]
struct ChunkSize {
    bytes: usize,
    fastest: Duration,
}

impl Default for ChunkSize {
    fn default() -> Self {
        Self {
            bytes: CHUNK_BYTES_MIN,
            fastest: Duration::MAX,
        }
    }
}

impl ChunkSize {
    fn adapt(&mut self, took: Duration) {
        self.fastest = self.fastest.min(took);
        let on_the_link = took.saturating_sub(self.fastest);
        if on_the_link > CHUNK_TIME_MAX {
            self.bytes = (self.bytes / 2).max(CHUNK_BYTES_MIN);
        } else if on_the_link * 2 < CHUNK_TIME_MAX {
            self.bytes = (self.bytes * 2).min(CHUNK_BYTES_MAX);
        }
    }
}

#[test]
fn chunks_grow_with_the_speed_of_the_link_whatever_its_round_trip() {
    let settled_kib = |bytes_per_ms: usize, round_trip_ms: usize| {
        let mut size = ChunkSize::default();
        for _ in 0..20 {
            let took_ms = round_trip_ms + size.bytes / bytes_per_ms;
            size.adapt(Duration::from_millis(took_ms as u64));
        }
        size.bytes >> 10
    };
    for round_trip_ms in [0, 300] {
        let sizes = [125, 1_250, 125_000].map(|speed| settled_kib(speed, round_trip_ms));
        assert_eq!(sizes, [32, 256, 512]);
    }
}
