//! Detects that this node runs on an older copy of its disk. For that, other members keep the
//! high-water mark of its control log, see [`cluster::control::HighWater`].
//!
//! The check is made before the node takes part in Raft, and regularly while it does. A virtual
//! machine may be rolled back while it runs, and a copy of the machine may run beside it. The other
//! members forget their marks when they restart, so a node keeps the mark that it lacks.

use crate::consensus::ConsensusMember;
use crate::data_folder::HIGH_WATER;
use crate::founding_file::{self, KeptError};
use ::cluster::NodeId;
use ::cluster::control::{HighWater, SealedHighWater};
use ::cluster::timing::{
    HIGH_WATER_DEADLINE, HIGH_WATER_EVERY, HIGH_WATER_WAIT_MAX, QUIET_HIGH_WATER_EVERY,
};
use futures_util::future::join_all;
use host::lock;
use node_raft::ControlPlane;
use node_transport::rpc::CallError;
use proto::{CallRefusal, RaftKind, RaftReply, RaftRequest};
use std::path::Path;
use std::time::Duration;
use storage::disk::Disk;

/// The context for deriving the key with which a node seals the high-water mark of its control log.
/// Frozen: other nodes keep the sealed marks.
pub(super) const KEY_CONTEXT: &str = "stemedb 2026 how far the control log of a node is";
/// How many members remember how far a node's control log has advanced, to detect a rolled-back
/// disk. The members with the lowest ids are chosen.
const KEEPERS_MAX: usize = 5;
/// Retry interval for asking other members for the high-water mark at startup.
const START_EVERY: Duration = Duration::from_millis(100);

/// This node's disk was rolled back, or another node runs on a copy of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "data_dir is an older copy of this node's disk, or another node runs on a copy of it: the \
     control log had reached entry {} in term {}, but is now at entry {} in term {}",
    .before.decided,
    .before.vote.0,
    .now.decided,
    .now.vote.0
)]
pub(super) struct OlderDiskCopy {
    before: HighWater,
    now: HighWater,
}

impl ConsensusMember {
    /// Writes the mark that this node's control log lacks into its data folder.
    pub(super) fn keep_lacking_mark(
        &self,
        disk: &dyn Disk,
        data_dir: &Path,
        older: &OlderDiskCopy,
    ) -> Result<(), KeptError> {
        let sealed = older.before.seal(&self.high_water_secret).encode();
        founding_file::write(disk, data_dir, HIGH_WATER, &sealed, true)
    }

    /// The mark that an earlier run found this node's control log to lack, if any.
    pub(super) fn lacking_mark(
        &self,
        disk: &dyn Disk,
        data_dir: &Path,
    ) -> Result<Option<HighWater>, KeptError> {
        let kept = founding_file::read(disk, data_dir, HIGH_WATER)?;
        let sealed = kept.and_then(|bytes| SealedHighWater::decode(&bytes).ok());
        Ok(sealed.and_then(|sealed| sealed.open(&self.high_water_secret)))
    }

    /// Stores another node's high-water mark, and returns the highest one that the node ever sent.
    pub(super) fn keep_high_water(
        &self,
        from: NodeId,
        sealed: &[u8],
    ) -> Result<RaftReply, CallRefusal> {
        let sealed = SealedHighWater::decode(sealed)
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        Ok(RaftReply {
            payload: lock(&self.high_waters)
                .received(from, sealed)
                .encode()
                .into(),
        })
    }

    /// Checks, before this node takes part in Raft, that its control log has everything that it
    /// once reported, and the `kept` mark.
    pub(super) async fn must_be_newest(
        &self,
        now: HighWater,
        kept: Option<HighWater>,
    ) -> Result<(), OlderDiskCopy> {
        check(vec![Ok(kept)], now)?;
        let until = self.node.now() + HIGH_WATER_WAIT_MAX.into();
        loop {
            let answers = self.send_high_water(now, self.keepers()).await;
            let answered = answers.iter().filter(|answer| !is_silent(answer)).count();
            check(answers, now)?;
            if answered >= self.keepers().len().div_ceil(2) || self.node.now() >= until {
                return Ok(());
            }
            tokio::time::sleep(START_EVERY).await;
        }
    }

    /// Returns once this node's control log is found to be behind the position that it earlier
    /// reported to other members, as after a disk rollback.
    pub(super) async fn until_older(&self, control: &ControlPlane) -> OlderDiskCopy {
        let mut sent_to_all = None;
        loop {
            tokio::time::sleep(HIGH_WATER_EVERY).await;
            let Some(now) = control.high_water().await else {
                std::future::pending().await
            };
            let mut keepers = self.keepers();
            let is_recent =
                |(vote, at)| vote == now.vote && self.node.now() - at < QUIET_HIGH_WATER_EVERY;
            if self.node.is_quiet() && sent_to_all.is_some_and(is_recent) {
                keepers.retain(|node| !self.node.zones().topology.is_remote(*node));
            } else {
                sent_to_all = Some((now.vote, self.node.now()));
            }
            let answers = self.send_high_water(now, keepers).await;
            // Read the mark again: the responses may already include later progress of this node.
            let Some(now) = control.high_water().await else {
                std::future::pending().await
            };
            if let Err(older) = check(answers, now) {
                return older;
            }
        }
    }

    /// Sends this node's high-water mark to `keepers`, and returns the mark that each has stored.
    /// Nodes of an earlier release refuse the call.
    async fn send_high_water(
        &self,
        now: HighWater,
        keepers: Vec<NodeId>,
    ) -> Vec<Result<Option<HighWater>, CallError>> {
        let sealed = now.seal(&self.high_water_secret).encode();
        let send = |node| {
            let request = RaftRequest {
                kind: RaftKind::HighWater,
                payload: sealed.clone().into(),
            };
            async move {
                let reply = self
                    .node
                    .peers
                    .raft(node, request, HIGH_WATER_DEADLINE)
                    .await?;
                Ok(SealedHighWater::decode(&reply.payload)
                    .ok()
                    .and_then(|kept| kept.open(&self.high_water_secret)))
            }
        };
        join_all(keepers.into_iter().map(send)).await
    }

    fn keepers(&self) -> Vec<NodeId> {
        self.node
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.node.id)
            .take(KEEPERS_MAX)
            .collect()
    }
}

fn is_silent(answer: &Result<Option<HighWater>, CallError>) -> bool {
    matches!(answer, Err(CallError::Unreachable(_) | CallError::Deadline))
}

fn check(
    answers: Vec<Result<Option<HighWater>, CallError>>,
    now: HighWater,
) -> Result<(), OlderDiskCopy> {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::OlderDiskCopyUnnoticed) {
        return Ok(());
    }
    let before = answers
        .into_iter()
        .flatten()
        .flatten()
        .find(|before| now.lacks(before));
    before.map_or(Ok(()), |before| Err(OlderDiskCopy { before, now }))
}
