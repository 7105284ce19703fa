//! Puts the records of a feed back into the order of acceptance, and warns of what a copy lacks.
//!
//! A feed has no order between partitions. But a revocation excludes the records that were accepted
//! after it, and an `edition` confirms only those before it, so a copy must accept them in the same
//! order as the original.

use super::report::AcceptanceOrder;
use super::send::{SendItem, SendPayload};
use api_types::json::parse_envelope;
use common::sorter::EntrySorter;
use common::text::{counted, harmless};
use model::Stamp;
use model::record::{KeyChange, KeyLink};
use std::io;
use std::time::Duration;

/// How long the records of a stream wait for earlier ones, once the feed has caught up.
pub(super) const FEED_HOLD: Duration = Duration::from_secs(2);
/// The same before then. Only a node of release 0.3.0 or earlier never says that it has caught up.
const BACKLOG_HOLD: Duration = Duration::from_secs(60);

/// The lines of a feed that an import has read.
#[derive(Debug, Default)]
pub(super) struct FeedCopy {
    /// The unsent records, each after its time of acceptance and the number of its line.
    held: EntrySorter,
    /// The latest time of acceptance among all records.
    latest: Stamp,
    /// The same among those that were released.
    released_until: Stamp,
    /// The time into the import at which a stream's held records are sent.
    due: Option<Duration>,
    /// The earliest time of acceptance among the records that came since [`Self::is_due`].
    earliest_new: Option<Stamp>,
    has_caught_up: bool,
    /// The order in which this cluster has accepted the records.
    pub(super) order: AcceptanceOrder,
    revocations: u64,
    editions: u64,
    /// Whether a revocation came without its time of acceptance.
    has_unordered_revocation: bool,
    pub(super) erased: u64,
    pub(super) missing: u64,
    /// The feed's own word on what it lacks.
    pub(super) limitation: Option<String>,
}

impl FeedCopy {
    /// Keeps a record until [`Self::release`].
    pub(super) fn hold(&mut self, line: u64, accepted: Stamp, envelope: &[u8]) -> io::Result<()> {
        self.revocations += u64::from(is_revocation(envelope));
        self.editions += u64::from(is_edition(envelope));
        self.order.misplaced += u64::from(accepted < self.released_until);
        self.latest = self.latest.max(accepted);
        self.earliest_new = Some(self.earliest_new.map_or(accepted, |it| it.min(accepted)));
        let key = [accepted.to_bits(), line].map(u64::to_be_bytes);
        self.held.push([key.as_flattened(), envelope].concat())
    }

    /// Whether a stream's held records are to be sent, `elapsed` into an import that began at
    /// `began_ms`. Records from before the import postpone that: the feed is still catching up.
    pub(super) fn is_due(&mut self, began_ms: u64, elapsed: Duration) -> bool {
        match self.earliest_new.take() {
            Some(it) if it.ms() < began_ms && !self.has_caught_up => {
                self.due = Some(elapsed + BACKLOG_HOLD);
            }
            Some(_) => _ = self.due.get_or_insert(elapsed + FEED_HOLD),
            None => {}
        }
        self.due.is_some_and(|due| due <= elapsed)
    }

    /// Makes the held records due, since the feed has sent all earlier ones.
    pub(super) fn catch_up(&mut self) {
        self.has_caught_up = true;
        self.due = Some(Duration::ZERO);
    }

    /// Returns the held records in the order of acceptance.
    pub(super) fn release(
        &mut self,
    ) -> io::Result<impl Iterator<Item = io::Result<SendItem>> + use<>> {
        self.due = None;
        self.released_until = self.latest;
        let mut sorted = std::mem::take(&mut self.held).sorted()?;
        let entries = std::iter::from_fn(move || sorted.pop().transpose());
        Ok(entries.map(|entry| item_of(&entry?).ok_or(io::ErrorKind::InvalidData.into())))
    }

    /// Notes a signed record that comes without its time of acceptance.
    pub(super) fn note_unordered(&mut self, payload: &SendPayload) {
        if matches!(payload, SendPayload::Envelope(line) if is_revocation(line)) {
            self.revocations += 1;
            self.has_unordered_revocation = true;
        }
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let warning = |count, noun, rest: &str| {
            (count > 0).then(|| format!("the input names {}{rest}", counted(count, noun)))
        };
        let erased = ". An import erases nothing: run `stemedb record erase ID` here for each line \
                      with `erased`. Some of those ids stand for notes of an erasure, and are not \
                      found";
        let revoked = ", but its records could not be stored in the order of acceptance, so other \
                       claims of such a key may count here than in the original. `stemedb record \
                       export --out FILE` keeps that order";
        let confirming = " by an earlier release, but its records could not be stored in the order \
                          of acceptance, so some claims may have other dates here than in the \
                          original. `stemedb record export --out FILE` keeps that order";
        let is_unordered = self.has_unordered_revocation || self.order.misplaced > 0;
        [
            warning(self.erased, "erased record", erased),
            warning(self.missing, "record", " that no node could read"),
            warning(self.revocations, "revoked signing key", revoked).filter(|_| is_unordered),
            warning(self.editions, "edition", confirming).filter(|_| self.order.misplaced > 0),
            self.limitation.as_deref().map(harmless),
        ]
        .into_iter()
        .flatten()
    }
}

fn item_of(entry: &[u8]) -> Option<SendItem> {
    let (line, envelope) = entry.get(size_of::<u64>()..)?.split_first_chunk()?;
    Some(SendItem {
        line: u64::from_be_bytes(*line),
        payload: SendPayload::Envelope(envelope.to_vec()),
    })
}

/// Whether a signed record is an edition from before format version 4.
pub(super) fn is_edition(envelope: &[u8]) -> bool {
    str::from_utf8(envelope).is_ok_and(|text| text.contains(r#""kind":"edition""#))
}

fn is_revocation(envelope: &[u8]) -> bool {
    // Most records are spared the parser.
    str::from_utf8(envelope).is_ok_and(|text| text.contains("\"revoke\""))
        && (parse_envelope(envelope, None).ok())
            .and_then(|it| KeyLink::of(it.body()))
            .is_some_and(|link| link.change == KeyChange::Revoke)
}

#[test]
fn a_backlog_is_held_through_a_pause_until_the_feed_has_caught_up() {
    let began_ms = 5_000;
    let after = Duration::from_secs;
    let mut copy = FeedCopy::default();
    copy.hold(1, Stamp::end_of_ms(900), b"later").unwrap();
    assert!(!copy.is_due(began_ms, after(0)));
    assert!(!copy.is_due(began_ms, after(40)));
    copy.hold(2, Stamp::end_of_ms(100), b"earlier").unwrap();
    copy.catch_up();
    assert!(copy.is_due(began_ms, after(41)));
    let lines = Vec::from_iter(copy.release().unwrap().map(|it| it.unwrap().line));
    assert_eq!(lines, [2, 1]);
    copy.hold(3, Stamp::end_of_ms(50_000), b"new").unwrap();
    assert!(!copy.is_due(began_ms, after(45)));
    assert!(copy.is_due(began_ms, after(47)));
}
