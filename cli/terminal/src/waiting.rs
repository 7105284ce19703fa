//! Says on standard error what a command is waiting for, whether or not that is a terminal.

use crate::console::tell;
use crate::text::harmless;
use host::clock::{NodeClock as _, SystemClock};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::{LazyLock, Mutex};
use std::time::Duration;

/// The minimum interval between equal notices. Many threads may wait for the same node.
const REPEAT_AFTER: Duration = Duration::from_secs(10);
/// Erases a progress bar from the current line. The bar redraws itself below the notice.
const CLEAR_LINE: &str = "\r\u{1b}[K";

/// Prints "Waiting for `what`", unless that was printed in the last ten seconds.
pub fn tell_of_wait(what: impl Display) {
    tell_sparingly(format_args!("Waiting for {what}"));
}

/// Prints a notice, unless it was printed in the last ten seconds.
pub(crate) fn tell_sparingly(notice: impl Display) {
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
fn a_notice_is_repeated_only_after_ten_seconds() {
    let mut recent = RecentNotices::default();
    let printed = [("a", 0), ("b", 1), ("a", 9), ("a", 10), ("b", 10)]
        .map(|(notice, second)| recent.admit(notice, Duration::from_secs(second)));
    assert_eq!(printed, [true, true, false, true, false]);
}
