//! The history of a run: the clients' writes and their responses, in order.
//!
//! A write that was not acknowledged may have happened all the same; nothing here assumes
//! otherwise.

use model::Record;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The result of a client's attempt to write a record: acknowledged, refused or unanswered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttemptEnding {
    /// The node accepted the record, with status 201 or 200.
    Acknowledged(Acknowledgement),
    /// The node refused the record, with this HTTP status and error code.
    Refused(u16, String),
    /// The attempt timed out, or the connection broke.
    Silence,
}

/// A node's response to an accepted write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Whether the record was new to the node.
    pub created: bool,
    /// Number of nodes on which the record is durable.
    pub copies: u64,
    /// The record's stamp, as the text in the response.
    pub received_at: String,
    /// Token that makes a later read include the record.
    pub write_token: String,
}

/// One attempt to write a record.
#[derive(Clone, Debug)]
pub struct WriteAttempt {
    /// The number of the node that was asked.
    pub node: usize,
    /// Start of the attempt, in time since the simulation began.
    pub began: Duration,
    /// End of the attempt, in time since the simulation began.
    pub ended: Duration,
    /// Whether the attempt was acknowledged, refused or unanswered.
    pub ending: AttemptEnding,
}

/// A record that a client tried to write, with its attempts.
#[derive(Clone, Debug)]
pub struct WrittenRecord {
    /// The signed record that the client tried to write.
    pub record: Record,
    /// The attempts, in order. The last one is the only one that can have been acknowledged.
    pub attempts: Vec<WriteAttempt>,
    /// Whether the write was acknowledged or the client gave up.
    pub finished: bool,
}

impl WrittenRecord {
    /// The write's acknowledgement; `None` if the write is pending or failed.
    pub fn acknowledgement(&self) -> Option<&Acknowledgement> {
        match self.attempts.last().map(|attempt| &attempt.ending) {
            Some(AttemptEnding::Acknowledged(ack)) => Some(ack),
            Some(AttemptEnding::Refused(..) | AttemptEnding::Silence) | None => None,
        }
    }
}

/// The write history of a run. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct RunHistory(Arc<Mutex<HistoryBook>>);

#[derive(Debug, Default)]
struct HistoryBook {
    writes: Vec<WrittenRecord>,
    /// Indices into `writes`, in order of acknowledgement.
    acknowledged: Vec<usize>,
    pending: usize,
}

impl RunHistory {
    /// Notes that a client starts to write `record`, and returns the write's index in the history.
    pub fn begin(&self, record: Record) -> usize {
        let mut book = self.book();
        book.pending += 1;
        book.writes.push(WrittenRecord {
            record,
            attempts: Vec::new(),
            finished: false,
        });
        book.writes.len() - 1
    }

    /// Adds `attempt` to the history of the write with the index `write`.
    pub fn attempted(&self, write: usize, attempt: WriteAttempt) {
        let mut book = self.book();
        if matches!(attempt.ending, AttemptEnding::Acknowledged(_)) {
            book.acknowledged.push(write);
        }
        if let Some(write) = book.writes.get_mut(write) {
            write.attempts.push(attempt);
        }
    }

    /// Notes that the client makes no more attempts at the write with the index `write`.
    pub fn finished(&self, write: usize) {
        let mut book = self.book();
        book.pending = book.pending.saturating_sub(1);
        if let Some(write) = book.writes.get_mut(write) {
            write.finished = true;
        }
    }

    /// Number of writes started.
    pub fn len(&self) -> usize {
        self.book().writes.len()
    }

    /// Whether no write has started.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Number of writes in flight.
    pub fn pending(&self) -> usize {
        self.book().pending
    }

    /// All writes so far.
    pub fn snapshot(&self) -> Vec<WrittenRecord> {
        self.book().writes.clone()
    }

    /// Acknowledged writes in order of acknowledgement, without the first `skipped`.
    pub fn acknowledged(&self, skipped: usize) -> Vec<WrittenRecord> {
        let book = self.book();
        book.acknowledged
            .iter()
            .skip(skipped)
            .filter_map(|number| book.writes.get(*number))
            .cloned()
            .collect()
    }

    /// Number of acknowledged writes.
    pub fn acknowledgements(&self) -> usize {
        self.book().acknowledged.len()
    }

    /// Number of writes that clients abandoned without an acknowledgement.
    pub fn given_up(&self) -> usize {
        let book = self.book();
        book.writes
            .len()
            .saturating_sub(book.pending + book.acknowledged.len())
    }

    /// How long clients saw errors: the time from `fault` to the end of the last attempt that
    /// failed before `until`. Includes attempts that began before the fault. Zero if none failed.
    pub fn recovery_time(&self, fault: Duration, until: Duration) -> Duration {
        let book = self.book();
        let attempts = book.writes.iter().flat_map(|write| &write.attempts);
        let failed =
            attempts.filter(|attempt| !matches!(attempt.ending, AttemptEnding::Acknowledged(_)));
        let ends = failed
            .map(|attempt| attempt.ended)
            .filter(|ended| (fault..until).contains(ended));
        ends.max()
            .map_or(Duration::ZERO, |last| last.saturating_sub(fault))
    }

    fn book(&self) -> MutexGuard<'_, HistoryBook> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::SigningAuthor;

    const MS: fn(u64) -> Duration = Duration::from_millis;

    fn attempt(ended: u64, ending: AttemptEnding) -> WriteAttempt {
        WriteAttempt {
            node: 0,
            began: MS(ended - 1),
            ended: MS(ended),
            ending,
        }
    }

    #[test]
    fn recovery_ends_with_the_last_failed_attempt_of_its_fault() {
        let history = RunHistory::default();
        let acknowledgement = Acknowledgement {
            created: true,
            copies: 1,
            received_at: "1.0".to_owned(),
            write_token: String::new(),
        };
        let write = history.begin(SigningAuthor::numbered(1).claim("a://b", "c", "d", 1));
        for (ended, ending) in [
            (50, AttemptEnding::Silence),
            (120, AttemptEnding::Refused(503, "not_ready".to_owned())),
            (180, AttemptEnding::Silence),
            (900, AttemptEnding::Silence),
            (950, AttemptEnding::Acknowledged(acknowledgement)),
        ] {
            history.attempted(write, attempt(ended, ending));
        }
        assert_eq!(history.recovery_time(MS(100), MS(500)), MS(80));
        assert_eq!(history.recovery_time(MS(100), MS(1000)), MS(800));
        assert_eq!(history.recovery_time(MS(901), MS(1000)), MS(0));
        history.finished(write);
        let given_up = history.begin(SigningAuthor::numbered(1).claim("a://b", "c", "e", 1));
        history.attempted(given_up, attempt(2000, AttemptEnding::Silence));
        assert_eq!(
            (
                history.pending(),
                history.acknowledgements(),
                history.given_up()
            ),
            (1, 1, 0)
        );
        history.finished(given_up);
        assert_eq!(
            (history.pending(), history.given_up(), history.len()),
            (0, 1, 2)
        );
        assert_eq!(
            (history.acknowledged(0).len(), history.acknowledged(1).len()),
            (1, 0)
        );
    }
}
