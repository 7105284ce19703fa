//! Makes a node from copies of the logs of others, as `stemedb restore` does from backups.

use super::{DATA_DIR, KEY_FILE, SimCluster, WAL_DIR};
use ::cluster::control::VersionRange;
use node::serve::{LogCopy, restore_from};
use std::io;
use std::path::Path;
use std::sync::Arc;
use storage::disk::{Disk, DiskCrash, MemoryDisk};

/// Process number used for a restore. No host is restarted often enough to reach it.
const RESTORING_LIFE: u64 = u64::MAX;

impl SimCluster {
    /// Puts a new node on the host of `node`, which is off: a cluster of one with the records of
    /// all these disks. Only the synced part of each log counts.
    ///
    /// # Errors
    ///
    /// If the restore fails, with the message that `stemedb restore` would print.
    pub fn restore(&mut self, node: usize, disks: &[MemoryDisk]) -> Result<(), String> {
        self.note(node, "is restored from copies of logs");
        let host = self.host(node);
        let disk = MemoryDisk::new();
        let speaks = VersionRange::SHIPPED;
        let mut world = host
            .environment
            .world(host.address, &self.cuts, RESTORING_LIFE, speaks);
        world.disk = Arc::new(disk.clone());
        // A host's clock advances only when its processes read it, and none has run on this host
        // yet.
        world.clock = Arc::new(self.host(0).environment.clock.clone());
        let unreadable = |error: io::Error| error.to_string();
        put(&disk, Path::new(KEY_FILE), self.keys.print().as_bytes()).map_err(unreadable)?;
        let mut copies = Vec::new();
        for (number, copied) in disks.iter().enumerate() {
            let data_dir = Path::new("/restoring").join(number.to_string());
            copy_log(copied, &disk, &data_dir.join("wal")).map_err(unreadable)?;
            copies.push(LogCopy {
                node: number.to_string(),
                taken_at_ms: 0,
                data_dir,
            });
        }
        let restored = restore_from(host.settings(), &world, &copies);
        restored.map_err(|failure| failure.to_string())?;
        disk.sync_dir(DATA_DIR.as_ref()).map_err(unreadable)?;
        self.disk(node).put_back(disk);
        self.restored.insert(node);
        Ok(())
    }

    /// Whether the disk of a node comes from a restore, and so belongs to a cluster of its own.
    pub fn is_restored(&self, node: usize) -> bool {
        self.restored.contains(&node)
    }
}

fn copy_log(from: &MemoryDisk, to: &MemoryDisk, folder: &Path) -> io::Result<()> {
    let from = from.fork_folder(WAL_DIR.as_ref());
    from.crash(DiskCrash::DropUnsynced);
    for name in from.list(WAL_DIR.as_ref())? {
        let file = from.open(&Path::new(WAL_DIR).join(&name))?;
        let length = usize::try_from(file.length()?).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, 0)?;
        put(to, &folder.join(&name), &bytes)?;
    }
    Ok(())
}

fn put(disk: &MemoryDisk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder = path.parent().unwrap_or(Path::new("/"));
    disk.make_dirs(folder)?;
    let file = disk.create_private(path)?;
    file.write_all_at(bytes, 0)?;
    file.sync_all()?;
    disk.sync_dir(folder)
}
