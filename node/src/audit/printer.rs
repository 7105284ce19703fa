//! Prints the entries of the audit log, each as a line of JSON that begins with its `kind`.
//!
//! A dedicated thread writes, so a stalled reader blocks neither the audit files nor shutdown.
//! Lines that do not fit in the queue, or cannot be written, are counted.

use prometheus::IntCounter;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

/// Maximum number of lines queued for printing.
const LINES_WAITING_MAX: usize = 4_096;
/// How long shutdown waits for queued lines to be printed.
const FLUSH_DEADLINE: Duration = Duration::from_secs(1);

/// A handle to the thread that prints audit entries.
#[derive(Debug)]
pub(super) struct AuditPrinter {
    lines: SyncSender<Vec<u8>>,
    /// A channel that closes when the printing thread ends.
    ended: Receiver<()>,
    unprinted: IntCounter,
}

impl AuditPrinter {
    /// Prints to standard output, bypassing its buffer, whose flush could block the process at
    /// exit.
    pub(super) fn to_stdout(unprinted: IntCounter) -> io::Result<Self> {
        let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        Self::start(stdout, unprinted)
    }

    fn start(mut out: impl Write + Send + 'static, unprinted: IntCounter) -> io::Result<Self> {
        let (lines, waiting) = sync_channel::<Vec<u8>>(LINES_WAITING_MAX);
        let (running, ended) = sync_channel(0);
        let failed = unprinted.clone();
        let thread = std::thread::Builder::new().name("audit-stdout".to_owned());
        thread.spawn(move || {
            let _running = running;
            for line in waiting {
                if out.write_all(&line).is_err() {
                    failed.inc();
                }
            }
        })?;
        Ok(Self {
            lines,
            ended,
            unprinted,
        })
    }

    /// Queues audit-file lines for printing, adding a `kind` field to each; never waits.
    pub(super) fn print(&self, kind: &str, lines: &[u8]) {
        let lines = lines.split_inclusive(|byte| *byte == b'\n');
        for fields in lines.filter_map(|line| line.strip_prefix(b"{")) {
            let line = [b"{\"kind\":\"", kind.as_bytes(), b"\",", fields].concat();
            if self.lines.try_send(line).is_err() {
                self.unprinted.inc();
            }
        }
    }

    /// Waits briefly for the queued lines to be printed.
    pub(super) fn finish(self) {
        drop(self.lines);
        self.ended.recv_timeout(FLUSH_DEADLINE).ok(); // on timeout the lines are lost
    }
}

#[test]
fn a_reader_that_stalls_loses_whole_lines_and_they_are_counted() {
    let (reader, writer) = io::pipe().unwrap();
    let unprinted = IntCounter::new("unprinted", "Lines.").unwrap();
    let printer = AuditPrinter::start(writer, unprinted.clone()).unwrap();
    let fields = format!("\"agent\":\"{}\"}}", "a".repeat(500));
    let count = 2 * LINES_WAITING_MAX;
    printer.print("question", format!("{{{fields}\n").repeat(count).as_bytes());
    let lost = usize::try_from(unprinted.get()).unwrap();
    assert!(lost > 0);
    drop(printer);
    let line = format!("{{\"kind\":\"question\",{fields}\n");
    assert!(io::read_to_string(reader).unwrap() == line.repeat(count - lost));
}
