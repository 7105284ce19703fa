//! Restores the cluster's backups, as `stemedb restore` does.

use super::{DATA_DIR, KEY_FILE, SimCluster};
use ::cluster::control::VersionRange;
use node::serve::{RestoreOrder, RestoreReport, restore_records};
use std::io;
use std::path::Path;
use std::sync::Arc;
use storage::disk::{Disk, MemoryDisk};

/// The `backup.address` of nodes that make backups. All addresses lead to one bucket in memory.
pub const BACKUP_ADDRESS: &str = "s3://backups";
/// Process number used for a restore. No host is restarted often enough to reach it.
const RESTORING_LIFE: u64 = u64::MAX;

/// The disk of a node that was made from backups, and belongs to no host yet.
#[derive(Debug)]
pub struct RestoredDisk {
    /// The disk, with a cluster of one on it.
    pub disk: MemoryDisk,
    /// What `stemedb restore` would print.
    pub report: RestoreReport,
}

impl SimCluster {
    /// Restores the backups as they are now, for the host of `node`. It takes no simulated time,
    /// and affects no node.
    ///
    /// # Errors
    ///
    /// If the restore fails, with the message that `stemedb restore` would print.
    pub fn restore(&self, node: usize) -> Result<RestoredDisk, String> {
        let host = self.host(node);
        let disk = MemoryDisk::new();
        let speaks = VersionRange::SHIPPED;
        let mut world = host
            .environment
            .world(host.address, &self.cuts, RESTORING_LIFE, speaks);
        world.disk = Arc::new(disk.clone());
        // A host's clock advances only when its processes read it, and perhaps none has run on this
        // host yet.
        world.clock = Arc::new(self.host(0).environment.clock.clone());
        let unwritable = |error: io::Error| error.to_string();
        put(&disk, Path::new(KEY_FILE), self.keys.print().as_bytes()).map_err(unwritable)?;
        let order = RestoreOrder {
            from: BACKUP_ADDRESS.to_owned(),
            ..RestoreOrder::default()
        };
        let report = restore_records(host.settings(), &world, &order);
        let report = report.map_err(|failure| failure.to_string())?;
        disk.sync_dir(DATA_DIR.as_ref()).map_err(unwritable)?;
        Ok(RestoredDisk { disk, report })
    }

    /// Gives a restored disk to the host of `node`, which is off.
    pub fn put_restored(&mut self, node: usize, restored: RestoredDisk) {
        self.note(node, "is restored from backups");
        self.disk(node).put_back(restored.disk);
        self.restored.insert(node);
    }

    /// Whether the disk of a node comes from a restore, and so belongs to a cluster of its own.
    pub fn is_restored(&self, node: usize) -> bool {
        self.restored.contains(&node)
    }
}

fn put(disk: &MemoryDisk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder = path.parent().unwrap_or(Path::new("/"));
    disk.make_dirs(folder)?;
    let file = disk.create_private(path)?;
    file.write_all_at(bytes, 0)?;
    file.sync_all()?;
    disk.sync_dir(folder)
}
