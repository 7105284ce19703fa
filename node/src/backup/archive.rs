//! The backups of one node: every few seconds it copies the part of its log that is new.
//!
//! It reads durable data only, at the low pace of background work, and writes a snapshot once all
//! pieces that it names are in the repository. Pieces that cannot be copied now are copied the next
//! time. A metric shows when the last complete backup was made.

use super::erasure::{BackupErasure, ErasedFrames};
use super::repository::{pieces, snapshots};
use super::snapshot::{FORMAT, PIECE_BYTES_MAX};
use super::{BackupRepository, BackupSnapshot, RepositoryError, SnapshotFile, SnapshotPiece};
use crate::clock::NodeClock;
use crate::failure::chain;
use crate::store::local::LocalStore;
use ::cluster::NodeId;
use ::cluster::control::ControlState;
use ::cluster::throttle::BackgroundWork;
use api::database::BackupSummary;
use model::Stamp;
use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use storage::log::SegmentExtent;
use tokio::sync::{mpsc, oneshot, watch};

/// How many of the newest snapshots are kept, however close together they are.
const NEWEST_KEPT: usize = 10;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// How often old snapshots and unused pieces are removed.
const TIDY_EVERY: Duration = Duration::from_secs(600);

/// Backups of a removed node are left alone until its last one is so old: if the node still runs,
/// it goes on from the pieces that it wrote.
const QUIET_FOR_MS: u64 = 10 * 60 * 1_000;

/// What is asked of the backups, with the channel for the result.
#[derive(Debug)]
pub(crate) enum BackupOrder {
    /// A backup now.
    Copy(oneshot::Sender<Result<BackupSummary, String>>),
    /// No backup of `node`, this one or a removed one, may hold these records any more. This node's
    /// log holds none of them.
    Erase {
        node: NodeId,
        erased: Arc<ErasedFrames>,
        reply: oneshot::Sender<Result<(), String>>,
    },
}

/// Where backups go, how often they are made, and how long they are kept.
#[derive(Clone, Debug)]
pub(crate) struct BackupTerms {
    pub(crate) address: String,
    pub(crate) every: Duration,
    /// For how many days the last snapshot of each day is kept.
    pub(crate) keep_days: u64,
}

/// The backups of one node.
#[derive(Debug)]
pub(crate) struct NodeBackups {
    pub(crate) node: String,
    pub(crate) terms: BackupTerms,
    pub(crate) local: LocalStore,
    pub(crate) clock: Arc<dyn NodeClock>,
    /// The newest control state that the node knows.
    pub(crate) newest: watch::Receiver<Arc<ControlState>>,
}

/// The repository, and the newest snapshot in it.
#[derive(Debug)]
struct CopiedSegments {
    repository: BackupRepository,
    newest: Option<BackupSnapshot>,
    tidied: Option<Duration>,
}

/// Makes backups until the node stops: at regular intervals, and on request.
pub(crate) async fn run(archive: NodeBackups, mut orders: mpsc::Receiver<BackupOrder>) {
    let mut copied = None;
    loop {
        let order = tokio::time::timeout(archive.terms.every, orders.recv()).await;
        let order = match order {
            Ok(Some(order)) => Some(order),
            Ok(None) => return,
            Err(_) => None,
        };
        let done = archive.step(&mut copied).await.map_err(|error| {
            tracing::warn!(
                error = &error as &dyn Error,
                "no backup could be made; trying again"
            );
            chain(&error)
        });
        // The requester may have gone.
        match order {
            None => {}
            Some(BackupOrder::Copy(reply)) => drop(reply.send(done)),
            Some(BackupOrder::Erase {
                node,
                erased,
                reply,
            }) => {
                let erased = match (done, &copied) {
                    (Ok(_), Some(copied)) => {
                        let erased = archive.erase(copied, node, erased).await;
                        erased.map_err(|error| chain(&error))
                    }
                    (Err(why), _) => Err(why),
                    (Ok(_), None) => unreachable!("a backup was made there"),
                };
                drop(reply.send(erased));
            }
        }
    }
}

impl NodeBackups {
    /// Makes one backup. It has every record that was acknowledged before it began.
    async fn step(
        &self,
        copied: &mut Option<CopiedSegments>,
    ) -> Result<BackupSummary, RepositoryError> {
        let begun_ms = self.clock.wall_ms();
        if copied.is_none() {
            let repository = BackupRepository::open(&self.terms.address)?;
            let newest = match repository.newest(&self.node).await {
                Err(error @ RepositoryError::Damaged { .. }) => {
                    tracing::warn!(
                        error = &error as &dyn Error,
                        "the last backup is damaged; copying everything again"
                    );
                    None
                }
                newest => newest?,
            };
            *copied = Some(CopiedSegments {
                repository,
                newest,
                tidied: None,
            });
        }
        let Some(copied) = copied.as_mut() else {
            unreachable!("it was just put there")
        };
        let records = self.local.reader().counts().records();
        let extents = self.local.reader().extents();
        let mut files = Vec::with_capacity(extents.len());
        let mut bytes_copied = 0;
        for extent in extents {
            let earlier = copied
                .newest
                .as_ref()
                .and_then(|newest| newest.file(&extent.file_name()));
            let mut file = SnapshotFile::kept(
                earlier,
                &extent.file_name(),
                extent.bytes(),
                extent.is_sealed(),
            );
            while file.bytes() < extent.bytes() {
                let piece = self.copy(&copied.repository, &extent, file.bytes()).await?;
                bytes_copied += u64::from(piece.bytes);
                file.pieces.push(piece);
            }
            files.push(file);
        }
        let mut snapshot = BackupSnapshot {
            format: FORMAT,
            node: self.node.clone(),
            taken_at_ms: begun_ms,
            records,
            root: String::new(),
            files,
            rulings: self.newest.borrow().rulings(Stamp::MAX).to_vec(),
        };
        snapshot.root = snapshot.computed_root();
        let is_new = |newest: &BackupSnapshot| {
            newest.files != snapshot.files || newest.rulings != snapshot.rulings
        };
        if copied.newest.as_ref().is_none_or(is_new) {
            let name = format!("{}/{begun_ms:015}.json", snapshots(&self.node));
            copied.repository.put(&name, snapshot.written()).await?;
        }
        let backup = BackupSummary {
            address: self.terms.address.clone(),
            taken_at_ms: begun_ms,
            records,
            bytes: snapshot.bytes(),
            bytes_copied,
        };
        copied.newest = Some(snapshot);
        self.local.metrics().backed_up(begun_ms);
        let now = self.clock.monotonic();
        if copied
            .tidied
            .is_none_or(|at| now.saturating_sub(at) >= TIDY_EVERY)
        {
            copied.tidied = Some(now);
            self.tidy(&copied.repository, begun_ms).await?;
            let removed = self.newest.borrow().removed().collect();
            forget_removed(&copied.repository, &removed, begun_ms, self.terms.keep_days).await?;
        }
        Ok(backup)
    }

    /// Copies the next piece of a segment.
    async fn copy(
        &self,
        repository: &BackupRepository,
        extent: &SegmentExtent,
        from: u32,
    ) -> Result<SnapshotPiece, RepositoryError> {
        let name = extent.file_name();
        let extent = extent.clone();
        let unreadable = |what: String| RepositoryError::Damaged {
            name: extent.file_name(),
            what,
        };
        let began = self.clock.monotonic();
        let read = extent.clone();
        let read = self.local.read(move |_| {
            let bytes = read.read(from, PIECE_BYTES_MAX)?;
            Ok::<_, storage::log::FrameReadError>((
                SnapshotPiece::of(&read.file_name(), from, &bytes),
                bytes,
            ))
        });
        let read = read.await.map_err(|error| unreadable(error.to_string()))?;
        let (piece, bytes) = read.map_err(|error| unreadable(error.to_string()))?;
        debug_assert!(piece.bytes > 0, "{name} has more");
        repository.put_piece(&self.node, &piece, bytes).await?;
        let took = self.clock.monotonic().saturating_sub(began);
        tokio::time::sleep(BackgroundWork::Backup.rest_after(took)).await;
        Ok(piece)
    }

    /// Erases records in all backups of a node. The newest one of this node was just made, from a
    /// log without them.
    async fn erase(
        &self,
        copied: &CopiedSegments,
        node: NodeId,
        erased: Arc<ErasedFrames>,
    ) -> Result<(), RepositoryError> {
        let repository = &copied.repository;
        let name = node.to_string();
        let now_ms = self.clock.wall_ms();
        let mut clean: &[SnapshotFile] = &[];
        if name == self.node {
            self.tidy(repository, now_ms).await?;
            clean = copied.newest.as_ref().map_or(clean, |newest| &newest.files);
        }
        let taken = repository.list(&snapshots(&name)).await?;
        let last = taken.last().and_then(|name| taken_at(name));
        if name != self.node && last.is_some_and(|last| now_ms.saturating_sub(last) < QUIET_FOR_MS)
        {
            return Err(RepositoryError::Busy(name));
        }
        let pool = &self.local.blocking_pool;
        let mut erasure = BackupErasure::new((repository, &name), erased, clean, pool);
        erasure.rewrite(&taken).await?;
        sweep(repository, &name, &taken).await
    }

    /// Removes expired snapshots, and pieces that no remaining snapshot names.
    async fn tidy(
        &self,
        repository: &BackupRepository,
        now_ms: u64,
    ) -> Result<(), RepositoryError> {
        let names = repository.list(&snapshots(&self.node)).await?;
        let kept = kept(&names, now_ms, self.terms.keep_days);
        let (kept, expired): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|name| kept.contains(name));
        let expired = expired
            .iter()
            .map(|name| format!("{}/{name}", snapshots(&self.node)));
        repository.remove(expired.collect()).await?;
        sweep(repository, &self.node, &kept).await
    }
}

/// Removes the pieces of a node that none of its snapshots names. While one of these is damaged, no
/// piece is removed, since it may name any of them.
pub(super) async fn sweep(
    repository: &BackupRepository,
    node: &str,
    names: &[String],
) -> Result<(), RepositoryError> {
    let mut needed = BTreeSet::new();
    for name in names {
        match repository.snapshot(node, name).await {
            Ok(snapshot) => {
                let pieces = snapshot.files.into_iter().flat_map(|file| file.pieces);
                needed.extend(pieces.map(|piece| piece.name));
            }
            Err(error @ RepositoryError::Damaged { .. }) => {
                tracing::warn!(
                    error = &error as &dyn Error,
                    "a backup is damaged; no pieces are removed while it is kept"
                );
                return Ok(());
            }
            Err(error) => return Err(error),
        }
    }
    let all = repository.list(&pieces(node)).await?;
    let orphaned = all.into_iter().filter(|name| !needed.contains(name));
    let orphaned = orphaned.map(|name| format!("{}/{name}", pieces(node)));
    repository.remove(orphaned.collect()).await
}

/// Deletes the backups of nodes that were removed from the cluster, once the last backup of each
/// has expired. The other nodes have all records that were acknowledged with two copies. The
/// backups may still hold bodies that were erased since; those go with them.
async fn forget_removed(
    repository: &BackupRepository,
    removed: &BTreeSet<NodeId>,
    now_ms: u64,
    keep_days: u64,
) -> Result<(), RepositoryError> {
    for node in repository.nodes().await? {
        if !u64::from_str_radix(&node, 16).is_ok_and(|id| removed.contains(&NodeId(id))) {
            continue;
        }
        let taken = repository.list(&snapshots(&node)).await?;
        if taken
            .last()
            .and_then(|name| taken_at(name))
            .is_some_and(|last| now_ms.saturating_sub(last) < keep_days * DAY_MS)
        {
            continue;
        }
        // The snapshots go first: as long as a snapshot exists, all pieces that it names must
        // exist.
        for (folder, names) in [
            (snapshots(&node), taken),
            (pieces(&node), repository.list(&pieces(&node)).await?),
        ] {
            repository
                .remove(
                    names
                        .into_iter()
                        .map(|name| format!("{folder}/{name}"))
                        .collect(),
                )
                .await?;
        }
    }
    Ok(())
}

/// When a snapshot of this name was begun, in milliseconds since the Unix epoch.
fn taken_at(name: &str) -> Option<u64> {
    name.trim_end_matches(".json").parse().ok()
}

/// For how long a snapshot is kept at most once there is a newer one.
pub(crate) fn kept_for_ms(keep_days: u64) -> u64 {
    keep_days.max(1) * DAY_MS
}

/// The snapshots to keep: the newest one, those shortly before it, and the last one of each of the
/// past `keep_days` days.
fn kept(names: &[String], now_ms: u64, keep_days: u64) -> BTreeSet<String> {
    let is_within =
        |name: &String, ms: u64| taken_at(name).is_some_and(|at| now_ms.saturating_sub(at) < ms);
    let mut of_days = std::collections::BTreeMap::new();
    for name in names {
        if is_within(name, keep_days * DAY_MS) {
            of_days.insert(taken_at(name).unwrap_or(0) / DAY_MS, name.clone());
        }
    }
    let newest = names.iter().rev().take(NEWEST_KEPT).enumerate();
    let newest =
        newest.filter(|(place, name)| *place == 0 || is_within(name, kept_for_ms(keep_days)));
    newest
        .map(|(_, name)| name.clone())
        .chain(of_days.into_values())
        .collect()
}

#[tokio::test]
async fn backups_of_a_removed_node_are_deleted_once_the_last_has_expired() {
    let folder = tempfile::tempdir().unwrap();
    let repository = BackupRepository::open(folder.path().to_str().unwrap()).unwrap();
    let now = 20 * DAY_MS;
    let [removed, lately, member] = [1, 2, 3].map(|id| NodeId(id).to_string());
    for (node, day) in [(&removed, 12), (&removed, 13), (&lately, 14), (&member, 1)] {
        repository
            .put(
                &format!("{}/{:015}.json", snapshots(node), day * DAY_MS),
                vec![1],
            )
            .await
            .unwrap();
        repository
            .put(&format!("{}/piece-{day}", pieces(node)), vec![1])
            .await
            .unwrap();
    }
    forget_removed(&repository, &[NodeId(1), NodeId(2)].into(), now, 7)
        .await
        .unwrap();
    let mut left = Vec::new();
    for node in [removed, lately, member] {
        let [taken, copied] = [snapshots(&node), pieces(&node)];
        left.push((
            repository.list(&taken).await.unwrap().len(),
            repository.list(&copied).await.unwrap().len(),
        ));
    }
    assert_eq!(left, [(0, 0), (1, 1), (1, 1)]);
}

#[test]
fn the_newest_snapshots_stay_and_one_of_each_day() {
    let name = |ms: u64| format!("{ms:015}.json");
    let now = 20 * DAY_MS + 5_000;
    let old: Vec<_> = (0..20)
        .flat_map(|day| [name(day * DAY_MS + 1), name(day * DAY_MS + 2)])
        .collect();
    let new: Vec<_> = (0..30).map(|number| name(now - 30 + number)).collect();
    let names = [old, new.clone()].concat();
    let kept = kept(&names, now, 3);
    let days = [18, 19].map(|day| name(day * DAY_MS + 2));
    assert_eq!(kept, new[20..].iter().chain(&days).cloned().collect());
}

#[test]
fn a_snapshot_expires_though_nothing_new_comes_unless_it_is_the_newest() {
    let names = [1, 2, 3].map(|ms: u64| format!("{ms:015}.json"));
    for (keep_days, days) in [(0, 1), (1, 1), (3, 3)] {
        let last = kept(&names, days * DAY_MS, keep_days);
        assert_eq!(last.len(), 3, "{keep_days}");
        let expired = kept(&names, days * DAY_MS + 3, keep_days);
        assert_eq!(expired, [names[2].clone()].into(), "{keep_days}");
    }
}
