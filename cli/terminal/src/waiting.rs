//! Says on standard error what a command is waiting for, whether or not that is a terminal.

use crate::console::tell;
use crate::text::harmless;
use host::clock::{NodeClock as _, SystemClock};
use indicatif::ProgressDrawTarget;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{LazyLock, Mutex};
use std::time::Duration;
use stemedb_client::ClientNotice;

/// The minimum interval between equal notices. Many threads may wait for the same node.
const REPEAT_AFTER: Duration = Duration::from_secs(10);
/// Erases a progress bar from the current line. The bar redraws itself below the notice.
const CLEAR_LINE: &str = "\r\u{1b}[K";

/// Whether the command has shown its progress, as a bar or in lines.
static SHOWS_PROGRESS: AtomicBool = AtomicBool::new(false);

/// The target of a progress bar: standard error if it `is_drawn`, and otherwise none.
pub fn progress_target(is_drawn: bool) -> ProgressDrawTarget {
    if !is_drawn {
        return ProgressDrawTarget::hidden();
    }
    note_progress_shown();
    ProgressDrawTarget::stderr_with_hz(8)
}

pub(crate) fn note_progress_shown() {
    SHOWS_PROGRESS.store(true, Ordering::Relaxed);
}

/// Prints a client's notice, unless the command's progress makes it needless.
pub(crate) fn tell_of_notice(notice: ClientNotice) {
    if is_news(&notice) {
        tell_sparingly(notice);
    }
}

fn is_news(notice: &ClientNotice) -> bool {
    !(matches!(notice, ClientNotice::LongSeries { .. }) && SHOWS_PROGRESS.load(Ordering::Relaxed))
}

/// Prints "Waiting for `what`", unless that was printed in the last ten seconds.
pub fn tell_of_wait(what: impl Display) {
    tell_sparingly(format_args!("Waiting for {what}"));
}

/// Says every ten seconds what a blocking call waits for, until it is dropped.
#[derive(Debug)]
pub struct WaitNotice {
    _until_dropped: mpsc::Sender<()>,
}

impl WaitNotice {
    /// Begins to wait for `what`.
    pub fn start(what: &'static str) -> Self {
        let (sender, dropped) = mpsc::channel();
        let tell = move || {
            while dropped.recv_timeout(REPEAT_AFTER) == Err(RecvTimeoutError::Timeout) {
                tell_of_wait(what);
            }
        };
        // Without a thread, the command only waits in silence.
        std::thread::Builder::new().spawn(tell).ok();
        Self {
            _until_dropped: sender,
        }
    }
}

/// Prints a notice, unless it was printed in the last ten seconds.
fn tell_sparingly(notice: impl Display) {
    static CLOCK: LazyLock<SystemClock> = LazyLock::new(SystemClock::start);
    static RECENT: LazyLock<Mutex<RecentNotices>> = LazyLock::new(Mutex::default);
    let notice = harmless(&notice.to_string());
    if !host::lock(&RECENT).admit(&notice, CLOCK.monotonic()) {
        return;
    }
    if io::stderr().is_terminal() {
        write!(io::stderr(), "{CLEAR_LINE}").ok();
    }
    tell(notice);
}

/// The notices that are not yet due again, with the times at which they were printed.
#[derive(Default)]
struct RecentNotices(BTreeMap<String, Duration>);

impl RecentNotices {
    fn admit(&mut self, notice: &str, now: Duration) -> bool {
        self.0.retain(|_, printed| now < *printed + REPEAT_AFTER);
        let is_due = !self.0.contains_key(notice);
        self.0.entry(notice.to_owned()).or_insert(now);
        is_due
    }
}

#[test]
fn progress_replaces_the_notice_of_a_series_but_not_that_of_a_slow_node() {
    let [node, request] = ["a", "GET /"].map(str::to_owned);
    let slow = ClientNotice::Waiting {
        node: node.clone(),
        awaited: request.clone(),
    };
    let series = ClientNotice::LongSeries { node, request };
    drop(progress_target(true));
    assert_eq!([is_news(&slow), is_news(&series)], [true, false]);
}

#[test]
fn a_notice_is_repeated_only_after_ten_seconds() {
    let mut recent = RecentNotices::default();
    let printed = [("a", 0), ("b", 1), ("a", 9), ("a", 10), ("b", 10)]
        .map(|(notice, second)| recent.admit(notice, Duration::from_secs(second)));
    assert_eq!(printed, [true, true, false, true, false]);
}
