//! Copies one segment of the log into a node's folder, at the low pace of background work.
//!
//! Bytes that a backup has are never replaced by other bytes: when pieces are merged or encrypted
//! anew, the disk is used only where it still matches their hashes. New bytes are checked against
//! their CRCs.

use super::snapshot::PIECE_BYTES_MAX;
use super::{BackupRepository, RepositoryError, SnapshotFile, SnapshotPiece};
use crate::store::blocking_pool::BlockingPool;
use ::cluster::throttle::BackgroundWork;
use host::clock::NodeClock;
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::log::{LogDamage, SegmentExtent};

/// Uploads pieces into the folder of one node.
#[derive(Debug)]
pub(super) struct SegmentCopier<'w> {
    pub(super) repository: &'w BackupRepository,
    pub(super) node: &'w str,
    pub(super) pool: &'w BlockingPool,
    pub(super) clock: &'w dyn NodeClock,
    /// The objects that need not be written again.
    pub(super) stored: &'w mut BTreeSet<String>,
    /// Counts the uploaded bytes.
    pub(super) uploaded: &'w mut u64,
}

/// The result of bringing the copy of a segment up to date.
#[derive(Debug)]
pub(super) struct SegmentCopy {
    pub(super) file: SnapshotFile,
    /// The bytes that the earlier copy did not have.
    pub(super) new_bytes: Arc<Vec<u8>>,
    /// The damage in those bytes. They are copied all the same, for their intact frames.
    pub(super) damages: Vec<LogDamage>,
}

impl SegmentCopier<'_> {
    /// Extends `earlier`, the pieces of a prefix of the segment, to the whole extent. The first
    /// `reused` pieces keep their bounds, and the others are merged with the new bytes.
    pub(super) async fn copy(
        &mut self,
        extent: &SegmentExtent,
        earlier: &[SnapshotPiece],
        reused: usize,
    ) -> Result<SegmentCopy, RepositoryError> {
        let key_id = self.repository.current_key().map(|key| key.id.as_str());
        let mut file = SnapshotFile::empty(extent.file_name());
        let mut merged = Vec::new();
        let mut from = 0;
        for (place, piece) in earlier.iter().enumerate() {
            if place >= reused {
                merged.extend(self.bytes_of(piece, extent, from).await?);
            } else if self.stored.contains(&piece.name) && piece.key_id() == key_id {
                file.pieces.push(piece.clone());
            } else {
                // A lost piece gets the same name again, which also repairs older snapshots.
                let bytes = self.bytes_of(piece, extent, from).await?;
                self.append(&mut file, &bytes).await?;
            }
            from += piece.bytes;
        }
        let (mut new_bytes, mut damages) = self.read_checked(extent, from).await?;
        if !damages.is_empty() {
            // A fault of a cable or a controller may not repeat.
            (new_bytes, damages) = self.read_checked(extent, from).await?;
        }
        if merged.is_empty() {
            self.append(&mut file, &new_bytes).await?;
        } else {
            merged.extend_from_slice(&new_bytes);
            self.append(&mut file, &merged).await?;
        }
        Ok(SegmentCopy {
            file,
            new_bytes,
            damages,
        })
    }

    /// Uploads `bytes` as the next pieces of `file`, except those that the repository has.
    pub(super) async fn append(
        &mut self,
        file: &mut SnapshotFile,
        bytes: &[u8],
    ) -> Result<(), RepositoryError> {
        let mut from = file.bytes();
        for bytes in bytes.chunks(PIECE_BYTES_MAX as usize) {
            let began = self.clock.monotonic();
            let key = self.repository.current_key().cloned();
            let name = file.name.clone();
            let bytes = bytes.to_vec();
            let hashed = move |_: &_| (SnapshotPiece::of(&name, from, &bytes, key.as_ref()), bytes);
            let (piece, bytes) = self.pool.run(hashed).await?;
            if !self.stored.contains(&piece.name) {
                self.repository.put_piece(self.node, &piece, bytes).await?;
                self.stored.insert(piece.name.clone());
                *self.uploaded += u64::from(piece.bytes);
            }
            from += piece.bytes;
            file.pieces.push(piece);
            self.rest_since(began).await;
        }
        Ok(())
    }

    /// Whether the disk has the bytes of `piece` at the offset `from`. Returns them as well.
    pub(super) async fn compare(
        &self,
        piece: &SnapshotPiece,
        extent: &SegmentExtent,
        from: u32,
    ) -> Result<(bool, Vec<u8>), RepositoryError> {
        let key = self.repository.key(piece.key_id(), &piece.name)?.cloned();
        let bytes = self.read(extent, from, piece.bytes).await?;
        let piece = piece.clone();
        let compared = move |_: &_| (piece.is(&bytes, key.as_ref()), bytes);
        Ok(self.pool.run(compared).await?)
    }

    /// The bytes of an earlier piece: from the disk if they are unchanged there, and else from the
    /// repository. If both have lost them, whatever is left on the disk.
    async fn bytes_of(
        &self,
        piece: &SnapshotPiece,
        extent: &SegmentExtent,
        from: u32,
    ) -> Result<Vec<u8>, RepositoryError> {
        let on_disk = match self.compare(piece, extent, from).await {
            Ok((true, bytes)) => return Ok(bytes),
            compared => compared.map(|(_, bytes)| bytes),
        };
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::BackupMirrorsTheLog) {
            return on_disk;
        }
        match self.repository.piece(self.node, piece).await {
            Err(error) if error.is_lasting() => on_disk,
            fetched => fetched,
        }
    }

    /// Reads the extent from the offset `from` to its end, and checks its CRCs.
    async fn read_checked(
        &self,
        extent: &SegmentExtent,
        from: u32,
    ) -> Result<(Arc<Vec<u8>>, Vec<LogDamage>), RepositoryError> {
        if from >= extent.bytes() {
            return Ok(Default::default());
        }
        let mut bytes = Vec::with_capacity((extent.bytes() - from) as usize);
        for at in (from..extent.bytes()).step_by(PIECE_BYTES_MAX as usize) {
            bytes.extend(self.read(extent, at, PIECE_BYTES_MAX).await?);
        }
        let extent = extent.clone();
        let checked = move |_: &_| {
            let damages = extent.damage_in(from, &bytes);
            (Arc::new(bytes), damages)
        };
        Ok(self.pool.run(checked).await?)
    }

    async fn read(
        &self,
        extent: &SegmentExtent,
        from: u32,
        length: u32,
    ) -> Result<Vec<u8>, RepositoryError> {
        let began = self.clock.monotonic();
        let own = extent.clone();
        let read = self.pool.run(move |_| own.read(from, length)).await?;
        self.rest_since(began).await;
        read.map_err(|source| RepositoryError::Log(extent.file_name(), source))
    }

    async fn rest_since(&self, began: std::time::Duration) {
        let took = self.clock.monotonic().saturating_sub(began);
        tokio::time::sleep(BackgroundWork::Backup.rest_after(took)).await;
    }
}
