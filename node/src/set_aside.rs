//! The files of a node that a new one has replaced in its data folder. They are moved, never
//! copied, and only the last such node's files are kept.

use crate::data_folder::{self, NODE_FILES, SET_ASIDE};
use crate::founding_file;
use crate::settings::Settings;
use node_world::World;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};
use storage::disk::Disk;

/// The file that records when a node's files were set aside, as little-endian Unix milliseconds.
const SINCE: &str = "since";

/// The set-aside files of the previous node in this data folder.
#[derive(Clone, Debug)]
pub(crate) struct SetAsideData {
    /// When the files were set aside, in milliseconds since the Unix epoch.
    pub(crate) since_ms: u64,
    /// The folder that holds the set-aside files.
    pub(crate) folder: PathBuf,
    /// The folder of the set-aside log, if the log is on a separate disk.
    log_folder: PathBuf,
    free_bytes_min: u64,
    disk: Arc<dyn Disk>,
}

impl SetAsideData {
    /// Finds set-aside files in the data folder. If their timestamp is unreadable, they count as
    /// expired.
    pub(crate) fn find(settings: &Settings, disk: &Arc<dyn Disk>) -> Option<Self> {
        let folder = settings.data_dir.join(SET_ASIDE);
        disk.file_length(&folder.join(SINCE)).ok()?;
        let since = founding_file::read(disk.as_ref(), &folder, SINCE)
            .ok()
            .flatten();
        let since = since.and_then(|bytes| bytes.try_into().ok());
        Some(Self {
            since_ms: since.map_or(0, u64::from_le_bytes),
            folder,
            log_folder: settings.wal_folder().join(SET_ASIDE),
            free_bytes_min: 2 * (settings.disk_free_bytes_min + settings.log_segment_bytes_max),
            disk: Arc::clone(disk),
        })
    }

    /// Whether a disk that holds the replaced node's files is nearly full.
    pub(crate) fn is_in_the_way(&self) -> bool {
        let rooms = [&self.folder, &self.log_folder].map(|folder| self.disk.room(folder));
        rooms
            .iter()
            .flatten()
            .any(|room| room.free_bytes < self.free_bytes_min)
    }

    /// Deletes the files. The timestamp file goes last, so that the next start can finish an
    /// interrupted deletion.
    pub(crate) fn delete(&self) -> io::Result<()> {
        data_folder::remove(&self.log_folder)?;
        let names = data_folder::contents(&self.folder)?;
        (names.iter().filter(|name| *name != SINCE))
            .try_for_each(|name| data_folder::remove(&self.folder.join(name)))?;
        data_folder::remove(&self.folder)
    }
}

/// Sets a stopped node's files aside, and deletes its index. The identity moves last, so that this
/// can be repeated after an interruption.
pub(crate) fn set_node_aside(settings: &Settings, world: &World) -> io::Result<()> {
    let disk = world.disk.as_ref();
    let folder = settings.data_dir.join(SET_ASIDE);
    tracing::info!(folder = %folder.display(), "setting the files of the former node aside");
    if let Some(earlier) = SetAsideData::find(settings, &world.disk)
        && folder.join(node_transport::identity::FILE).exists()
    {
        earlier.delete()?;
    }
    let now = world.clock.wall_ms().to_le_bytes();
    founding_file::write(disk, &folder, SINCE, &now, true).map_err(io::Error::other)?;
    let log = settings.wal_folder();
    for name in data_folder::contents(&log)? {
        match move_file(disk, name.as_ref(), &log, &folder.join("wal")) {
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
                move_file(disk, name.as_ref(), &log, &log.join(SET_ASIDE))?;
            }
            moved => moved?,
        }
    }
    data_folder::delete_store(settings)?;
    (NODE_FILES.iter())
        .try_for_each(|name| move_file(disk, name.as_ref(), &settings.data_dir, &folder))
}

/// Durably moves a file or a folder, if it exists.
fn move_file(disk: &dyn Disk, name: &Path, from: &Path, to: &Path) -> io::Result<()> {
    if !from.join(name).try_exists()? {
        return Ok(());
    }
    disk.make_dirs(to)?;
    data_folder::remove(&to.join(name))?;
    fs::rename(from.join(name), to.join(name))?;
    disk.sync_dir(to)?;
    disk.sync_dir(from)
}
