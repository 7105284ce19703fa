//! A node as a process of its own: started, killed, stopped, by its number.
//!
//! The process ends when its handle is dropped, so none is ever left behind.

use super::ground::DemoNodePlace;
use host::stop::StopRequest;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;
use terminal::failure::CommandFailure;

/// How long a process may take to stop by itself: longer than a node gives its requests by default.
const STOP_MAX: Duration = Duration::from_secs(15);
/// How often it is looked at meanwhile.
const LOOK: Duration = Duration::from_millis(20);
/// The end of a log that is shown when a node fails, in lines.
const TAIL_LINES: usize = 5;

/// The program and the settings with which a node is started.
#[derive(Clone, Debug)]
pub struct NodeLaunch {
    /// A `stemedb` of any release.
    pub program: PathBuf,
    /// The node's number and log.
    pub place: DemoNodePlace,
    /// The settings, as environment variables.
    pub variables: Vec<(&'static str, String)>,
}

/// A node that was started.
#[derive(Debug)]
pub struct NodeProcess {
    child: Child,
    number: usize,
}

impl NodeLaunch {
    /// Starts `program serve` with these settings and no others: `STEMEDB_*` variables of this
    /// process are not handed on. Its output is appended to its log.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the system does not start it.
    pub fn start(&self) -> Result<NodeProcess, CommandFailure> {
        let place = &self.place;
        let failed = |error: io::Error| {
            CommandFailure::of(format!("node {} cannot be started", place.number), &error)
        };
        let log = File::options().create(true).append(true).open(&place.log);
        let log = log.map_err(failed)?;
        let mut command = Command::new(&self.program);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("STEMEDB_") {
                command.env_remove(name);
            }
        }
        command.arg("serve").envs(self.variables.clone());
        command.stdout(log.try_clone().map_err(failed)?).stderr(log);
        NodeProcess::spawn(command, place.number).map_err(failed)
    }
}

impl NodeProcess {
    /// Runs `command` as the node with this number.
    ///
    /// # Errors
    ///
    /// Errors of the system.
    pub fn spawn(mut command: Command, number: usize) -> io::Result<Self> {
        let child = command.stdin(Stdio::null()).spawn()?;
        Ok(Self { child, number })
    }

    /// The number that the system gave it.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// How it ended, if it has.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Waits until it ends.
    ///
    /// # Errors
    ///
    /// Errors of the system.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        self.child.wait()
    }

    /// SIGKILL: it ends where it stands.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the system says no.
    pub fn kill(mut self) -> Result<(), CommandFailure> {
        let failed =
            |error| CommandFailure::of(format!("node {} cannot be killed", self.number), &error);
        self.child.kill().map_err(failed)?;
        self.child.wait().map_err(failed)?;
        Ok(())
    }

    /// SIGTERM: it is asked to stop in order, and is waited for.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if it had to be killed after all, or ended in disorder.
    pub fn stop(mut self) -> Result<(), CommandFailure> {
        self.ask_to_stop();
        let clock = StopRequest::default();
        let mut waited = Duration::ZERO;
        loop {
            match self.ended() {
                // A node that has only just begun to listen does not heed the signal yet, which
                // then ends it.
                Some(status)
                    if status.success() || status.signal() == Some(Signal::TERM.as_raw()) =>
                {
                    return Ok(());
                }
                Some(status) => {
                    return Err(CommandFailure::Failed(format!(
                        "node {} ended with {status}",
                        self.number
                    )));
                }
                None if waited >= STOP_MAX => {
                    return Err(CommandFailure::Failed(format!(
                        "node {} did not stop in time and was killed",
                        self.number
                    )));
                }
                None => {
                    clock.wait(LOOK);
                    waited += LOOK;
                }
            }
        }
    }

    /// Sends SIGTERM and goes on, so that several can stop at a time. A process that has ended does
    /// not mind.
    pub fn ask_to_stop(&mut self) {
        if self.ended().is_none() {
            kill_process(Pid::from_child(&self.child), Signal::TERM).ok();
        }
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // Both fail only if it has ended already, which is what is wanted.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// The last lines of a log, which help to find out why a node ended.
pub(super) fn tail(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    let first = lines.len().saturating_sub(TAIL_LINES);
    lines.split_at(first).1.join("\n")
}
