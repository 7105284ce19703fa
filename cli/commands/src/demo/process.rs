//! Starts, kills and stops a node as a child process.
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

/// Timeout of a graceful stop. It exceeds the default time that a node allows for requests in
/// flight.
const STOP_MAX: Duration = Duration::from_secs(15);
/// Interval between checks of whether a stopping process has exited.
const LOOK: Duration = Duration::from_millis(20);
/// Number of final log lines shown when a node fails.
const TAIL_LINES: usize = 5;

/// The program and the settings with which a node is started.
#[derive(Clone, Debug)]
pub struct NodeLaunch {
    /// The path of a `stemedb` binary of any release.
    pub program: PathBuf,
    /// The demo node's number, paths and addresses.
    pub place: DemoNodePlace,
    /// The settings, as environment variables.
    pub variables: Vec<(&'static str, String)>,
}

/// The child process of a node. Dropping it kills the process.
#[derive(Debug)]
pub struct NodeProcess {
    child: Child,
    number: usize,
}

impl NodeLaunch {
    /// Starts `program serve` with only these settings: this process's `STEMEDB_*` variables are
    /// not inherited. The node's output is appended to its log file.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the log cannot be opened or the process cannot be spawned.
    pub fn start(&self) -> Result<NodeProcess, CommandFailure> {
        let place = &self.place;
        let failed = |error: io::Error| {
            CommandFailure::of(format!("cannot start node {}", place.number), &error)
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
    /// Fails if the process cannot be spawned.
    pub fn spawn(mut command: Command, number: usize) -> io::Result<Self> {
        let child = command.stdin(Stdio::null()).spawn()?;
        Ok(Self { child, number })
    }

    /// The operating system's id for the node's process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The exit status, or `None` if the process is still running.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Waits for the process to exit.
    ///
    /// # Errors
    ///
    /// Fails if the operating system cannot wait for the process.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        self.child.wait()
    }

    /// Kills the process with SIGKILL, and waits for it to exit.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the kill or the wait fails.
    pub fn kill(mut self) -> Result<(), CommandFailure> {
        let failed =
            |error| CommandFailure::of(format!("cannot kill node {}", self.number), &error);
        self.child.kill().map_err(failed)?;
        self.child.wait().map_err(failed)?;
        Ok(())
    }

    /// Stops the process gracefully with SIGTERM, and waits for it to exit.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the process exits with an error, or times out and is killed.
    pub fn stop(mut self) -> Result<(), CommandFailure> {
        self.ask_to_stop();
        let clock = StopRequest::default();
        let mut waited = Duration::ZERO;
        loop {
            match self.ended() {
                // A node that has only just started has no signal handler yet, so SIGTERM
                // terminates it.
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

    /// Sends SIGTERM without waiting, so that several nodes can stop concurrently. Does nothing if
    /// the process has exited.
    pub fn ask_to_stop(&mut self) {
        if self.ended().is_none() {
            kill_process(Pid::from_child(&self.child), Signal::TERM).ok();
        }
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited, which is fine.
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
