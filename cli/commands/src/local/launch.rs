//! Finds the node of a folder, or starts it as a process that outlives this one.

use super::folder::LocalFolder;
use super::locks::FolderLock;
use super::waiting::wait_for;
use node::address_file::PublishedNode;
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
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
    let mut started: Option<StartedProcess> = None;
    let what = format!("the node on {folder} to start");
    wait_for(&what, START_WAIT_MAX, || {
        if let Some(node) = folder.running_node()? {
            return Ok(Some(node));
        }
        let Some(process) = &started else {
            let lock = FolderLock::Node.try_take(folder)?;
            started = lock
                .map(|lock| spawn(folder, lock))
                .transpose()
                .map_err(failed)?;
            return Ok(None);
        };
        // A node that has used up the disk can neither publish its addresses nor log why.
        match (folder.write_obstacle(1), process.ending.try_recv()) {
            (Some(obstacle), Ok(_)) => Err(folder.unwritable(obstacle)),
            (None, Ok(status)) => Err(ended(folder, status.map_err(failed)?)),
            (Some(obstacle), Err(_)) if folder.running_node()?.is_none() => {
                kill_process(process.pid, Signal::TERM).ok(); // it may just have ended
                Err(folder.unwritable(obstacle))
            }
            (_, Err(_)) => Ok(None),
        }
    })
}

/// The process of a node that this process has started.
struct StartedProcess {
    pid: Pid,
    /// Receives the exit status.
    ending: Receiver<io::Result<ExitStatus>>,
}

/// Spawns the node. The node lock is passed as its standard input, so the lock is never released
/// during the handover.
fn spawn(folder: &LocalFolder, lock: File) -> io::Result<StartedProcess> {
    let [log, earlier_log] = folder.logs();
    if log.exists() {
        fs::rename(&log, earlier_log)?;
    }
    let log = File::options().create(true).append(true).open(log)?;
    let variables = std::env::vars_os();
    // The node must not inherit this process's pipes and locks, or it would keep them open.
    close_fds::set_fds_cloexec_threadsafe(FIRST_OTHER_DESCRIPTOR, &[]);
    let mut node = Command::new(program()?)
        .args(["node", "open", "--background"])
        .arg(&folder.path)
        .current_dir(&folder.path)
        .env_clear()
        .envs(variables.filter(|(name, _)| VARIABLES_KEPT.iter().any(|kept| name == kept)))
        .stdin(lock)
        .stdout(log.try_clone()?)
        .stderr(log)
        .spawn()?;
    let pid = Pid::from_child(&node);
    let (sender, ending) = mpsc::sync_channel(1);
    let reaper = std::thread::Builder::new().name("reaper".to_owned());
    reaper.spawn(move || drop(sender.send(node.wait())))?;
    Ok(StartedProcess { pid, ending })
}

/// The program to run as the node. If an upgrade has replaced this program's file, that is the new
/// file, whose formats the folder may already have. If the file is gone, it is the running image.
fn program() -> io::Result<PathBuf> {
    let own = std::env::current_exe()?;
    // Linux marks the path of a file that was unlinked.
    let unlinked = own.as_os_str().as_bytes().strip_suffix(b" (deleted)");
    Ok(
        match unlinked.map(|path| PathBuf::from(OsStr::from_bytes(path))) {
            None => own,
            Some(successor) if successor.is_file() => successor,
            Some(_) => "/proc/self/exe".into(),
        },
    )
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
