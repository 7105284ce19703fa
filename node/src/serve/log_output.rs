//! Writes the daemon's log on a thread of its own, because standard error may be on a hung disk.
//!
//! A caller waits until its line is written, so a crash loses no line. Once a line is late, no
//! caller waits until the output has caught up, and lines that do not fit in the queue are dropped.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

/// Maximum number of lines that wait for a stalled output.
const LINES_WAITING_MAX: usize = 1_024;
/// How long a caller waits for its line to be written.
const LINE_DEADLINE: Duration = Duration::from_millis(250);

/// A handle to the thread that writes the log. Each call of `write` is one line.
#[derive(Clone, Debug)]
pub(super) struct LogOutput {
    lines: SyncSender<QueuedLine>,
    backlog: Arc<OutputBacklog>,
}

#[derive(Debug)]
struct QueuedLine {
    text: Vec<u8>,
    /// Dropping this sender wakes the caller.
    _written: SyncSender<()>,
}

#[derive(Debug, Default)]
struct OutputBacklog {
    is_late: AtomicBool,
    dropped_lines: AtomicU64,
}

impl LogOutput {
    /// Starts the thread, which ends with the last handle.
    pub(super) fn start(out: impl Write + Send + 'static) -> io::Result<Self> {
        let (lines, queue) = sync_channel(LINES_WAITING_MAX);
        let backlog = Arc::<OutputBacklog>::default();
        let shared = Arc::clone(&backlog);
        let thread = std::thread::Builder::new().name("log".to_owned());
        thread.spawn(move || write_lines(&queue, out, &shared))?;
        Ok(Self { lines, backlog })
    }
}

impl Write for LogOutput {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let (written, wait) = sync_channel(0);
        let line = QueuedLine {
            text: text.to_vec(),
            _written: written,
        };
        if self.lines.try_send(line).is_err() {
            self.backlog.dropped_lines.fetch_add(1, Ordering::Relaxed);
        } else if !self.backlog.is_late.load(Ordering::Relaxed)
            && wait.recv_timeout(LINE_DEADLINE) == Err(RecvTimeoutError::Timeout)
        {
            self.backlog.is_late.store(true, Ordering::Relaxed);
        }
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn write_lines(queue: &Receiver<QueuedLine>, mut out: impl Write, backlog: &OutputBacklog) {
    for first in queue {
        for line in std::iter::once(first).chain(queue.try_iter()) {
            out.write_all(&line.text).ok(); // there is no other place to report the error
        }
        let lines = backlog.dropped_lines.swap(0, Ordering::Relaxed);
        if lines > 0 {
            tracing::warn!(
                lines,
                "standard error was blocked, and log lines were dropped"
            );
        }
        backlog.is_late.store(false, Ordering::Relaxed);
    }
}

#[test]
fn a_blocked_output_loses_whole_lines_and_does_not_block_the_caller() {
    let (reader, writer) = io::pipe().unwrap();
    let mut output = LogOutput::start(writer).unwrap();
    let line = "a".repeat(4_000) + "\n";
    let count = 2 * LINES_WAITING_MAX;
    (0..count).for_each(|_| output.write_all(line.as_bytes()).unwrap());
    let dropped = usize::try_from(output.backlog.dropped_lines.load(Ordering::Relaxed)).unwrap();
    assert!(dropped > 0);
    drop(output);
    assert!(io::read_to_string(reader).unwrap() == line.repeat(count - dropped));
}
