//! Finds the node of a folder, or starts it as a process that outlives this one.

use super::folder::LocalFolder;
use super::locks::FolderLock;
use super::waiting::wait_for;
use node::address_file::PublishedNode;
use std::fs::{self, File};
use std::io;
use std::process::{Command, ExitStatus};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use terminal::failure::CommandFailure;

/// Timeout for a node to start listening, including the recovery of its log.
const START_WAIT_MAX: Duration = Duration::from_secs(120);
/// The only environment variables that the node inherits. Others might configure a different
/// cluster.
const VARIABLES_KEPT: [&str; 3] = ["LD_LIBRARY_PATH", "RUST_BACKTRACE", "TMPDIR"];
/// The first descriptor after the standard streams.
const FIRST_OTHER_DESCRIPTOR: i32 = 3;

/// Returns the folder's node once it listens, starting it if necessary. The caller must hold a
/// lease.
pub(super) fn find_or_start(folder: &LocalFolder) -> Result<PublishedNode, CommandFailure> {
    let failed = |error| CommandFailure::of(format!("cannot start a node on {folder}"), &error);
    let mut ending: Option<Receiver<io::Result<ExitStatus>>> = None;
    let what = format!("the node on {folder} to start");
    wait_for(&what, START_WAIT_MAX, || {
        if let Some(node) = folder.running_node()? {
            return Ok(Some(node));
        }
        if let Some(ending) = &ending {
            if let Ok(status) = ending.try_recv() {
                return Err(ended(folder, status.map_err(failed)?));
            }
        } else if let Some(lock) = FolderLock::Node.try_take(folder)? {
            ending = Some(spawn(folder, lock).map_err(failed)?);
        }
        Ok(None)
    })
}

/// Spawns the node, and returns a channel for its exit status. The node lock is passed as its
/// standard input, so the lock is never released during the handover.
fn spawn(folder: &LocalFolder, lock: File) -> io::Result<Receiver<io::Result<ExitStatus>>> {
    let [log, earlier_log] = folder.logs();
    if log.exists() {
        fs::rename(&log, earlier_log)?;
    }
    let log = File::options().create(true).append(true).open(log)?;
    let variables = std::env::vars_os();
    // The node must not inherit this process's pipes and locks, or it would keep them open.
    close_fds::set_fds_cloexec_threadsafe(FIRST_OTHER_DESCRIPTOR, &[]);
    let mut node = Command::new(std::env::current_exe()?)
        .args(["node", "open", "--background"])
        .arg(&folder.path)
        .current_dir(&folder.path)
        .env_clear()
        .envs(variables.filter(|(name, _)| VARIABLES_KEPT.iter().any(|kept| name == kept)))
        .stdin(lock)
        .stdout(log.try_clone()?)
        .stderr(log)
        .spawn()?;
    let (sender, ending) = mpsc::sync_channel(1);
    let reaper = std::thread::Builder::new().name("reaper".to_owned());
    reaper.spawn(move || drop(sender.send(node.wait())))?;
    Ok(ending)
}

/// Builds the error for a node that exited before listening, with the last reason in its log.
fn ended(folder: &LocalFolder, status: ExitStatus) -> CommandFailure {
    let [log, _] = folder.logs();
    let text = fs::read_to_string(&log).unwrap_or_default();
    let reason = text.rsplit_once("stemedb: ");
    let reason = reason.map_or_else(|| status.to_string(), |(_, why)| why.trim().to_owned());
    let log = log.display();
    CommandFailure::Failed(format!("cannot open {folder}: {reason} (see {log})"))
}
