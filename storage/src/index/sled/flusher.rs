//! Syncs sled's file after a delay whenever it has changed. This replaces sled's own flush thread,
//! which also syncs without changes and so keeps the disk from idling.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

/// A thread that flushes after changes. Dropping it flushes pending changes and waits for the
/// thread.
#[derive(Debug)]
pub(super) struct DelayedFlusher {
    changed: SyncSender<()>,
    /// Dropping this sender wakes the flush thread, so that shutdown does not wait for the flush
    /// delay.
    _running: SyncSender<()>,
    /// Declared last, because the thread only exits once both senders are dropped.
    _thread: JoinedWhenDropped,
}

#[derive(Debug)]
struct JoinedWhenDropped(Option<JoinHandle<()>>);

impl DelayedFlusher {
    /// Calls `flush` once for all changes within `delay`.
    pub(super) fn start(delay: Duration, flush: impl Fn() + Send + 'static) -> io::Result<Self> {
        let (changed, changes) = sync_channel(1);
        let (running, stop) = sync_channel::<()>(0);
        let thread = Builder::new()
            .name("index-flusher".to_owned())
            .spawn(move || {
                while changes.recv().is_ok() {
                    stop.recv_timeout(delay).ok();
                    changes.try_recv().ok(); // this flush also covers newer changes
                    flush();
                }
            })?;
        Ok(Self {
            changed,
            _running: running,
            _thread: JoinedWhenDropped(Some(thread)),
        })
    }

    /// Notes a change that has been made. Never waits.
    pub(super) fn note_change(&self) {
        self.changed.try_send(()).ok(); // full: a flush is due already
    }
}

impl Drop for JoinedWhenDropped {
    fn drop(&mut self) {
        if let Some(thread) = self.0.take() {
            thread.join().ok();
        }
    }
}

#[test]
fn changes_share_a_flush_and_there_is_none_without_them() {
    for (delay_s, changes, expected) in [(0, 0, 0), (0, 1, 1), (3_600, 5, 1)] {
        let (flushed, flushes) = sync_channel(9);
        let flush = move || flushed.try_send(()).unwrap();
        let flusher = DelayedFlusher::start(Duration::from_secs(delay_s), flush).unwrap();
        (0..changes).for_each(|_| flusher.note_change());
        drop(flusher);
        assert_eq!(flushes.iter().count(), expected);
    }
}
