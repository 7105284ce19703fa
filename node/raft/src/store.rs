//! Raft's log for openraft, on top of [`ControlLog`].
//!
//! Each write is durable before openraft is told that it is done. Blocking work runs on the world's
//! [`BlockingWorkers`]. In production that is the blocking pool, so a slow sync stalls Raft but not
//! the async runtime. In a simulation the work runs inline, and then waits for the simulated disk
//! latency. openraft has at most one write and one snapshot in progress at a time.
//!
//! **Nothing is purged unless a saved snapshot holds it.** openraft drops the entries that a
//! snapshot of the leader covers while that snapshot is still being written to disk. A node that is
//! killed in between would have neither.

use super::activity::{RaftActivity, SharedActivity};
use super::failure::{ControlFailure, FirstFailure};
use super::types::{ENTRIES_BYTES_MAX, Entry, LogId, SnapshotMeta, StorageError, Types, Vote};
use super::wire::{decode, encode};
use cluster::NodeId;
use cluster::control::HighWater;
use host::lock;
use node_world::BlockingWorkers;
use openraft::storage::{LogFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{ErrorSubject, ErrorVerb, OptionalSend, RaftLogId};
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, Mutex};
use storage::control::{ControlLog, ControlLogError, ControlSnapshot};
use tokio::sync::watch;

/// openraft's log storage, backed by the control log. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct ControlStore {
    log: Arc<Mutex<ControlLog>>,
    workers: BlockingWorkers,
    failures: FirstFailure,
    saved: watch::Receiver<Option<u64>>,
    /// The store reports its votes and writes here.
    pub(super) activity: SharedActivity,
    /// Every user of the log holds a clone. Once all are dropped, the log may be opened again.
    open: watch::Receiver<()>,
}

/// Saves snapshots in the store, and publishes the last log index that the newest one covers.
/// Clones share it; once all are dropped, no more snapshots are saved.
#[derive(Clone, Debug)]
pub(super) struct SnapshotKeeper {
    store: ControlStore,
    pub(super) saved: Arc<watch::Sender<Option<u64>>>,
}

impl SnapshotKeeper {
    /// Runs the encoding or decoding of a snapshot on a blocking worker: a large one takes seconds.
    pub(super) async fn convert<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, StorageError> {
        self.store.workers.run(work).await.map_err(|broken| {
            let failure = ControlFailure::Broken(broken);
            (self.store.failures).note(ErrorSubject::Snapshot(None), ErrorVerb::Read, failure)
        })
    }

    /// Saves a snapshot durably, if it is not older than the last one.
    pub(super) async fn keep(
        &self,
        meta: &SnapshotMeta,
        state: Vec<u8>,
    ) -> Result<(), StorageError> {
        let index = meta.last_log_id.map_or(0, |last| last.index);
        let kept = ControlSnapshot {
            index,
            about: encode(meta),
            state,
        };
        let subject = ErrorSubject::Snapshot(Some(meta.signature()));
        self.store
            .with(subject, ErrorVerb::Write, move |log| {
                log.save_snapshot(kept)
            })
            .await?;
        self.saved
            .send_modify(|saved| *saved = (*saved).max(Some(index)));
        Ok(())
    }
}

impl ControlStore {
    /// Returns a store backed by `log`, its snapshot keeper, and a sender that closes once the log
    /// is no longer in use.
    pub(super) fn new(
        log: ControlLog,
        workers: BlockingWorkers,
        failures: FirstFailure,
    ) -> (Self, SnapshotKeeper, watch::Sender<()>) {
        let (released, open) = watch::channel(());
        let (saving, saved) = watch::channel(log.held().snapshot().map(|snapshot| snapshot.index));
        let store = Self {
            log: Arc::new(Mutex::new(log)),
            workers,
            failures,
            saved,
            activity: RaftActivity::shared(),
            open,
        };
        (
            store.clone(),
            SnapshotKeeper {
                store,
                saved: Arc::new(saving),
            },
            released,
        )
    }

    /// Runs `act` with the locked log on a blocking worker.
    pub(super) async fn with<T: Send + 'static>(
        &self,
        subject: ErrorSubject<u64>,
        verb: ErrorVerb,
        act: impl FnOnce(&mut ControlLog) -> Result<T, ControlLogError> + Send + 'static,
    ) -> Result<T, StorageError> {
        let log = Arc::clone(&self.log);
        let open = self.open.clone();
        let is_write = verb != ErrorVerb::Read;
        if is_write {
            self.activity.send_modify(RaftActivity::begin_write);
        }
        let act = move || {
            let done = act(&mut lock(&log));
            // Release the log here, before `open` signals that it is free: the caller may have
            // stopped waiting for this closure.
            drop(log);
            drop(open);
            done
        };
        let done = self.workers.run(act).await;
        if is_write {
            self.activity.send_modify(RaftActivity::end_write);
        }
        let failure = match done {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => ControlFailure::Log(error),
            Err(broken) => ControlFailure::Broken(broken),
        };
        Err(self.failures.note(subject, verb, failure))
    }

    /// Returns the durable vote and commit index of the log.
    pub(super) async fn high_water(&self) -> Result<HighWater, StorageError> {
        let read = |log: &mut ControlLog| {
            let held = log.held();
            let snapshot = held.snapshot().map(|snapshot| snapshot.index);
            Ok((
                held.vote().map(<[u8]>::to_vec),
                held.committed().map(<[u8]>::to_vec),
                snapshot,
            ))
        };
        let (vote, committed, snapshot) = self
            .with(ErrorSubject::Store, ErrorVerb::Read, read)
            .await?;
        let vote = vote
            .map(|vote| self.decode::<Vote>(ErrorSubject::Vote, &vote))
            .transpose()?
            .unwrap_or_default();
        let committed = committed
            .map(|id| self.decode::<Option<LogId>>(ErrorSubject::Store, &id))
            .transpose()?;
        let committed = committed.flatten().map(|id| id.index);
        let leader = vote.leader_id;
        Ok(HighWater {
            vote: (leader.term, NodeId(leader.node_id)),
            decided: committed.max(snapshot).unwrap_or(0),
        })
    }

    /// Decodes a value that this store wrote.
    pub(super) fn decode<T: DeserializeOwned>(
        &self,
        subject: ErrorSubject<u64>,
        bytes: &[u8],
    ) -> Result<T, StorageError> {
        decode(bytes).map_err(|error| {
            self.failures
                .note(subject, ErrorVerb::Read, ControlFailure::Kept(error))
        })
    }

    /// The first entries of a range: up to about `bytes_max` bytes, but at least one entry.
    async fn entries(
        &self,
        range: (Bound<u64>, Bound<u64>),
        bytes_max: usize,
    ) -> Result<Vec<Entry>, StorageError> {
        let read = move |log: &mut ControlLog| {
            let mut bytes = 0;
            let fits = |entry: &(u64, &[u8])| {
                let first = bytes == 0;
                bytes += entry.1.len();
                first || bytes <= bytes_max
            };
            Ok(log
                .held()
                .entries(range)
                .take_while(fits)
                .map(|(_, entry)| entry.to_vec())
                .collect::<Vec<_>>())
        };
        let found = self.with(ErrorSubject::Logs, ErrorVerb::Read, read).await?;
        found
            .iter()
            .map(|entry| self.decode(ErrorSubject::Logs, entry))
            .collect()
    }
}

impl RaftLogReader<Types> for ControlStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>, StorageError> {
        let bounds = (range.start_bound().cloned(), range.end_bound().cloned());
        drop(range);
        self.entries(bounds, usize::MAX).await
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        self.entries(
            (Bound::Included(start), Bound::Excluded(end)),
            ENTRIES_BYTES_MAX,
        )
        .await
    }
}

impl RaftLogStorage<Types> for ControlStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError> {
        let read = |log: &mut ControlLog| {
            let last = log
                .held()
                .entries(..)
                .next_back()
                .map(|(_, entry)| entry.to_vec());
            Ok((log.held().purged().map(|(_, id)| id.to_vec()), last))
        };
        let (purged, last) = self.with(ErrorSubject::Logs, ErrorVerb::Read, read).await?;
        let purged: Option<LogId> = purged
            .map(|id| self.decode(ErrorSubject::Logs, &id))
            .transpose()?;
        let last: Option<Entry> = last
            .map(|entry| self.decode(ErrorSubject::Logs, &entry))
            .transpose()?;
        Ok(LogState {
            last_purged_log_id: purged,
            last_log_id: last.map(|entry| *entry.get_log_id()).or(purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        self.activity.send_modify(|it| it.adopt_vote(*vote));
        let vote = encode(vote);
        self.with(ErrorSubject::Vote, ErrorVerb::Write, move |log| {
            log.save_vote(vote)
        })
        .await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        let read = |log: &mut ControlLog| Ok(log.held().vote().map(<[u8]>::to_vec));
        let vote = self.with(ErrorSubject::Vote, ErrorVerb::Read, read).await?;
        let vote: Option<Vote> = vote
            .map(|vote| self.decode(ErrorSubject::Vote, &vote))
            .transpose()?;
        // openraft reads the vote once, when it starts.
        self.activity
            .send_modify(|it| it.adopt_vote(vote.unwrap_or_default()));
        Ok(vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let committed = encode(&committed);
        self.with(ErrorSubject::Store, ErrorVerb::Write, move |log| {
            log.save_committed(committed)
        })
        .await
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        let read = |log: &mut ControlLog| Ok(log.held().committed().map(<[u8]>::to_vec));
        let committed = self
            .with(ErrorSubject::Store, ErrorVerb::Read, read)
            .await?;
        committed.map_or(Ok(None), |committed| {
            self.decode(ErrorSubject::Store, &committed)
        })
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries
            .into_iter()
            .map(|entry| (entry.log_id.index, encode(&entry)))
            .collect();
        let appended = self
            .with(ErrorSubject::Logs, ErrorVerb::Write, move |log| {
                log.append(entries)
            })
            .await;
        callback.log_io_completed(appended.clone().map_err(io::Error::other));
        appended
    }

    async fn truncate(&mut self, from: LogId) -> Result<(), StorageError> {
        self.with(ErrorSubject::Log(from), ErrorVerb::Delete, move |log| {
            log.truncate(from.index)
        })
        .await
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), StorageError> {
        let is_saved = self
            .saved
            .wait_for(|saved| *saved >= Some(upto.index))
            .await
            .is_ok();
        if !is_saved {
            // The failure that stopped snapshots from being saved is already recorded, and this one
            // does not replace it.
            return Err(self.failures.note(
                ErrorSubject::Log(upto),
                ErrorVerb::Delete,
                ControlFailure::Panicked,
            ));
        }
        self.with(ErrorSubject::Log(upto), ErrorVerb::Delete, move |log| {
            log.purge(upto.index, encode(&upto))
        })
        .await
    }
}
