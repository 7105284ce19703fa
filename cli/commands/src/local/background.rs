//! The background process that the first user of a data folder starts. It runs an ordinary node,
//! and a thread that stops the node once nobody holds a lease.

use super::copy;
use super::folder::LocalFolder;
use super::locks::FolderLock;
use crate::node::config::load_quietly;
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use node::settings::{GivenFlags, Settings};
use rustix::process::{Signal, getpid, kill_process, setsid};
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;
use storage::disk::StdDisk;
use terminal::console::tell;
use terminal::failure::CommandFailure;

/// How long a background node keeps running after its last client has left, so that consecutive
/// commands can reuse it.
const IDLE_MAX: Duration = Duration::from_secs(3);
const POLL_EVERY: Duration = Duration::from_millis(100);
/// How often the node of a temporary copy checks whether its original can have a node again.
const ORIGINAL_EVERY: Duration = Duration::from_secs(1);
/// Timeout of the node's shutdown. After it the process exits anyway, and the next start runs
/// recovery.
pub(super) const STOP_WAIT_MAX: Duration = Duration::from_secs(15);
/// Size at which the node's log file is rotated.
const LOG_BYTES_MAX: u64 = 1 << 20;
const FIXED_SETTINGS: [(&str, &str); 4] = [
    // Use the working directory, so that if the folder is deleted, the node cannot write into a new
    // folder of the same name.
    ("data_dir", "."),
    ("bind_addr", "127.0.0.1:0"),
    ("admin_addr", "127.0.0.1:0"),
    // Keep segments small, since they are preallocated, but large enough for the largest source.
    ("log.segment_bytes_max", "4MiB"),
];

/// Runs a background node on a data folder, and stops it once no process has used the folder for
/// `IDLE_MAX`.
pub(super) fn run(folder: LocalFolder) -> Result<(), CommandFailure> {
    setsid().map_err(|error| CommandFailure::of("cannot detach from the terminal", &error))?;
    let settings = settings(&folder)?;
    let leases = FolderLock::Leases.open(&folder)?;
    let original = copy::original_of(&folder);
    let temporary = original.is_some().then(|| folder.path.clone());
    let watch = move || {
        let waited = wait_until_needless(&folder, &leases, original.as_ref());
        if let Err(error) = waited.and_then(|()| stop()) {
            tell(folder.unusable(&error));
        }
        std::process::exit(1);
    };
    let thread = std::thread::Builder::new().name("leases".to_owned());
    (thread.spawn(watch)).map_err(|error| CommandFailure::of("cannot start a thread", &error))?;
    node::serve::serve(settings).map_err(crate::node_failure)?;
    (temporary.map_or(Ok(()), fs::remove_dir_all))
        .map_err(|error| CommandFailure::of("cannot delete the temporary copy", &error))
}

fn settings(folder: &LocalFolder) -> Result<Settings, CommandFailure> {
    let flags = GivenFlags {
        config: folder.settings(),
        values: FIXED_SETTINGS
            .map(|(key, value)| (key, value.to_owned()))
            .into(),
    };
    let mut settings = load_quietly(&flags)?.settings;
    settings.access_root_key_file = settings.access_root_key_file.or_else(|| folder.root_key());
    let why = if node::serve::has_other_members(&StdDisk, &settings.data_dir) {
        "it belongs to a cluster of several nodes"
    } else if !settings.wal_folder().is_dir() && folder.root_key().is_none() {
        // If `serve` keeps the claim log on another disk, this node would treat it as lost.
        "the folder's claim log is elsewhere"
    } else {
        return Ok(settings);
    };
    Err(CommandFailure::Usage(format!(
        "{why}: start its node with `stemedb serve`"
    )))
}

/// Blocks until no lease has been held for `IDLE_MAX`. Returns with `leases` locked exclusively, so
/// that new users wait for this process to exit. If `folder` is a copy, it also returns once the
/// `original` can have a node.
fn wait_until_needless(
    folder: &LocalFolder,
    leases: &File,
    original: Option<&LocalFolder>,
) -> io::Result<()> {
    let path = folder.state_file(FolderLock::Leases.file_name());
    let mut seen = leases.metadata()?;
    let mut idle = SystemClock::start();
    loop {
        StopRequest::default().wait(original.map_or(POLL_EVERY, |_| ORIGINAL_EVERY));
        if original.is_some_and(|original| original.start_obstacle().is_none()) {
            return Ok(());
        }
        let now = fs::metadata(&path)?;
        if now.ino() != seen.ino() {
            return Err(io::Error::other("it was replaced"));
        }
        // Users also write to the file, because a short lease could fall between two polls.
        if now.modified()? != seen.modified()? {
            idle = SystemClock::start();
        }
        seen = now;
        match leases.try_lock() {
            Ok(()) if idle.monotonic() >= IDLE_MAX => return Ok(()),
            Ok(()) => leases.unlock()?,
            Err(TryLockError::WouldBlock) => idle = SystemClock::start(),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        rotate_log(folder).ok(); // a failed rotation must not stop the node
    }
}

/// Stops the node gracefully by sending SIGTERM to this process. Returns only if that fails or
/// times out.
fn stop() -> io::Result<()> {
    kill_process(getpid(), Signal::TERM)?;
    StopRequest::default().wait(STOP_WAIT_MAX);
    Err(io::Error::other("its node did not stop in time"))
}

fn rotate_log(folder: &LocalFolder) -> io::Result<()> {
    let [log, earlier_log] = folder.logs();
    if fs::metadata(&log)?.len() <= LOG_BYTES_MAX {
        return Ok(());
    }
    let copied = fs::copy(&log, earlier_log);
    File::create(log).and(copied).map(drop)
}
