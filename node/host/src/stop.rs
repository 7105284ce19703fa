//! Turns Ctrl-C, SIGTERM and a closed terminal into a stop flag that long-running work can poll or
//! wait on.
//!
//! Stopping is cooperative: the work itself finishes or abandons its current step. A second signal
//! ends the process immediately.

use crate::lock;
use std::fs;
use std::io::{self, IsTerminal as _};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Number of components in this process that handle stop signals themselves.
static HEEDED: AtomicUsize = AtomicUsize::new(0);
/// A command that is ended by a signal exits with this code plus the signal number.
const SIGNALLED: i32 = 128;

/// While this value exists, the process handles stop signals by itself, and [`end_by_signals`] does
/// not end it.
#[derive(Debug)]
pub struct HeededSignals(());

impl HeededSignals {
    /// Creates the guard. Call this once a signal handler is installed.
    pub fn from_now_on() -> Self {
        HEEDED.fetch_add(1, Ordering::SeqCst);
        Self(())
    }
}

impl Drop for HeededSignals {
    fn drop(&mut self) {
        HEEDED.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Makes SIGINT and SIGTERM end the process even if it is PID 1 of a container. The kernel delivers
/// a signal to PID 1 only if it has a handler; see pid_namespaces(7).
///
/// # Errors
///
/// Fails if the signal handlers or their thread cannot be set up.
pub fn end_by_signals() -> io::Result<()> {
    if std::process::id() != 1 {
        return Ok(());
    }
    let (runtime, mut signals) = StopSignals::listen()?;
    let end = async move {
        loop {
            let kind = signals.next().await;
            if HEEDED.load(Ordering::SeqCst) == 0 && kind != SignalKind::hangup() {
                std::process::exit(SIGNALLED + kind.as_raw_value());
            }
        }
    };
    std::thread::Builder::new()
        .name("signals".to_owned())
        .spawn(move || runtime.block_on(end))
        .map(drop)
}

/// A flag that asks long-running work to stop.
#[derive(Debug, Default)]
pub struct StopRequest {
    asked: Mutex<bool>,
    changed: Condvar,
}

impl StopRequest {
    /// Asks the work to stop, and wakes the threads that wait.
    pub fn ask(&self) {
        *lock(&self.asked) = true;
        self.changed.notify_all();
    }

    /// Whether the work was asked to stop.
    pub fn is_asked(&self) -> bool {
        *lock(&self.asked)
    }

    /// Waits for `time`, or until the work is asked to stop. Returns `true` if the work should
    /// continue.
    pub fn wait(&self, time: Duration) -> bool {
        let asked = lock(&self.asked);
        let (asked, _) = self
            .changed
            .wait_timeout_while(asked, time, |asked| !*asked)
            .unwrap_or_else(PoisonError::into_inner);
        !*asked
    }

    /// Runs `work`, and sets the stop flag on Ctrl-C, on SIGTERM or when the terminal is closed. If
    /// the handlers cannot be installed, these signals end the process as usual.
    pub fn on_interrupt<T>(&self, work: impl FnOnce() -> T) -> T {
        let Ok((runtime, signals)) = StopSignals::listen() else {
            return work();
        };
        let _heeded = HeededSignals::from_now_on();
        let (done, is_done) = tokio::sync::oneshot::channel::<()>();
        std::thread::scope(|scope| {
            scope.spawn(move || runtime.block_on(self.watch(signals, is_done)));
            let result = work();
            drop(done);
            result
        })
    }

    async fn watch(
        &self,
        mut signals: StopSignals,
        mut is_done: tokio::sync::oneshot::Receiver<()>,
    ) {
        loop {
            tokio::select! {
                biased;
                _ = &mut is_done => return,
                kind = signals.next() => self.ask_or_exit(kind),
            }
        }
    }

    /// Handles a signal: the first asks the work to stop, the second ends the process. SIGHUP never
    /// ends the process, because a closed terminal sends several.
    fn ask_or_exit(&self, kind: SignalKind) {
        if self.is_asked() && kind != SignalKind::hangup() {
            std::process::exit(SIGNALLED + kind.as_raw_value());
        }
        self.ask();
    }
}

/// The signals that ask a command to end.
struct StopSignals {
    interrupted: Signal,
    terminated: Signal,
    hung_up: Option<Signal>,
}

impl StopSignals {
    /// Installs the signal handlers, so the signals no longer end the process. They are delivered
    /// on the returned runtime.
    fn listen() -> io::Result<(Runtime, Self)> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let entered = runtime.enter();
        let signals = Self {
            interrupted: signal(SignalKind::interrupt())?,
            terminated: signal(SignalKind::terminate())?,
            hung_up: if outlives_its_terminal() {
                None
            } else {
                Some(signal(SignalKind::hangup())?)
            },
        };
        drop(entered);
        Ok((runtime, signals))
    }

    async fn next(&mut self) -> SignalKind {
        let Self {
            interrupted,
            terminated,
            hung_up,
        } = self;
        let hung_up = async {
            match hung_up {
                Some(hung_up) => hung_up.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            _ = interrupted.recv() => SignalKind::interrupt(),
            _ = terminated.recv() => SignalKind::terminate(),
            _ = hung_up => SignalKind::hangup(),
        }
    }
}

/// Whether this process was started to ignore SIGHUP, as under nohup(1).
fn outlives_its_terminal() -> bool {
    let Ok(status) = fs::read_to_string("/proc/self/status") else {
        // macOS has no `/proc`, but nohup redirects both stdout and stderr away from the terminal.
        return !io::stdout().is_terminal() && !io::stderr().is_terminal();
    };
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|signals| u64::from_str_radix(signals.trim(), 16).ok());
    ignored.is_some_and(|signals| signals & 1 == 1) // SIGHUP is the lowest bit
}

#[test]
fn waiting_ends_when_asked_to_stop() {
    let stop = StopRequest::default();
    assert!(stop.wait(Duration::from_millis(1)));
    stop.ask();
    assert!(!stop.wait(Duration::from_secs(3600)));
}

#[test]
fn work_under_a_watch_returns_its_result() {
    assert_eq!(StopRequest::default().on_interrupt(|| 7), 7);
}
