//! Keeps the fetched segments on the new node's disk, until all erasures are known.

use crate::backup::choice::ChosenBackups;
use crate::backup::reading::SegmentSink;
use crate::data_folder::FETCHED_BACKUPS;
use crate::settings::Settings;
use node_world::World;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::disk::Disk;
use storage::log::estimate_segment_bytes;
use storage::space::{DiskReserve, DiskWork, SpaceShortage, estimate_index_bytes};

/// The space that a new node's control log takes.
const CONTROL_BYTES: u64 = 1 << 20;
/// The space that an index takes without any records.
const EMPTY_INDEX_BYTES: u64 = 3 << 20;

/// The folder with the fetched segments.
pub(super) struct SegmentDownload<'a> {
    disk: &'a dyn Disk,
    reserve: DiskReserve,
    folder: PathBuf,
    pub(super) segments: Vec<DownloadedSegment>,
    pub(super) progress: &'a mut dyn FnMut(&str),
}

#[derive(Debug)]
pub(super) struct DownloadedSegment {
    pub(super) path: PathBuf,
    pub(super) has_hints: bool,
}

impl<'a> SegmentDownload<'a> {
    pub(super) fn new(
        settings: &Settings,
        world: &'a World,
        progress: &'a mut dyn FnMut(&str),
    ) -> Self {
        Self {
            disk: world.disk.as_ref(),
            reserve: DiskReserve::new(Arc::clone(&world.disk), settings.disk_free_bytes_min),
            folder: settings.data_dir.join(FETCHED_BACKUPS),
            segments: Vec::new(),
            progress,
        }
    }

    /// Checks that the disks have space for the fetched segments, the new log and its index.
    pub(super) fn check_space(
        &self,
        settings: &Settings,
        chosen: &ChosenBackups,
    ) -> Result<(), SpaceShortage> {
        let cluster = chosen.control.cluster.as_ref();
        let copies = cluster.map_or(1, |it| it.replication_factor.get().into());
        let copies = chosen.backups.len().clamp(1, copies) as u64;
        let bytes: u64 = chosen.backups.iter().map(|backup| backup.bytes).sum();
        let records: u64 = chosen.backups.iter().map(|it| it.head.records).sum();
        let index_bytes = EMPTY_INDEX_BYTES + estimate_index_bytes(records / copies);
        let log_bytes = bytes / copies + estimate_segment_bytes(bytes / copies);
        let needs = [
            (settings.data_dir.clone(), bytes + CONTROL_BYTES),
            (settings.wal_folder(), log_bytes),
            (settings.db_folder(), index_bytes),
        ];
        // Folders on disks of the same size are taken to share one disk.
        let mut by_disk = BTreeMap::<u64, (&Path, u64)>::new();
        for (folder, needed_bytes) in &needs {
            let folders = folder.ancestors().chain([Path::new(".")]);
            let mut rooms = folders.filter_map(|it| Some((it, self.disk.room(it).ok()?)));
            if let Some((existing, room)) = rooms.next() {
                by_disk.entry(room.size_bytes).or_insert((existing, 0)).1 += needed_bytes;
            }
        }
        let check = |(folder, bytes)| self.reserve.check(DiskWork::Restore, folder, bytes);
        by_disk.into_values().try_for_each(check)
    }
}

impl SegmentSink for SegmentDownload<'_> {
    fn progress(&mut self, step: &str) {
        (self.progress)(step);
    }

    fn take(&mut self, bytes: &[u8], has_hints: bool) -> io::Result<()> {
        self.disk.make_dirs(&self.folder)?;
        let space = (self.reserve).check(DiskWork::Restore, &self.folder, bytes.len() as u64);
        space.map_err(io::Error::other)?;
        let path = self.folder.join(self.segments.len().to_string());
        self.disk.create_private(&path)?.write_all_at(bytes, 0)?;
        self.segments.push(DownloadedSegment { path, has_hints });
        Ok(())
    }
}
