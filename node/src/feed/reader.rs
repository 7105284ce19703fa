//! One subscriber of the feed, and its position.
//!
//! A subscriber reads from a relay's window on demand, and buffers nothing. If the relay ends, or
//! the window has moved past the subscriber's position, it resumes from its cursor in another
//! relay.

use super::relays::{FeedRelays, RelayPlace};
use crate::feed::subscriber_slots::SubscriberSlot;
use ::cluster::feed::{FeedEntry, FeedMarks, WindowStep};
use api::database::{DatabaseFuture, Feed, FeedItem, FeedNotice, FeedPlan, FeedStart};
use model::Home;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Maximum number of items that a subscriber gets at once. They take memory in addition to its
/// connection's buffer.
const ITEMS_MAX: usize = 256;
const BYTES_MAX: usize = 256 << 10;
/// Maximum number of entries examined before yielding to other tasks; a filter may skip them all.
const LOOKS_MAX: usize = 4_096;
/// Interval between heartbeats when there are no records. Proxies and users close silent
/// connections.
const WORD_EVERY: Duration = Duration::from_secs(10);

/// One subscription to the feed, which reads from a relay's window.
#[derive(Debug)]
pub(super) struct FeedReader {
    relays: FeedRelays,
    plan: FeedPlan,
    homes: BTreeSet<Home>,
    place: RelayPlace,
    /// Notices to send before any other item.
    notices: Vec<FeedNotice>,
    /// The last cursor sent to the subscriber.
    sent_cursor: Option<String>,
    /// Number of partitions without a responding owner, as last reported to the subscriber.
    waiting: u16,
    backlog: BacklogState,
    is_over: bool,
    /// Whether the feed ended because all existing records were delivered.
    is_complete: bool,
    stop: watch::Receiver<bool>,
    slot: SubscriberSlot,
}

/// How far a subscriber has come with the records from before its subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BacklogState {
    /// It has not received any.
    Untouched,
    Begun,
    Done,
}

/// The result of a subscriber's read from a relay's record buffer.
enum WindowLook {
    /// All entries for this subscriber were taken. `is_level` says whether the relay had caught up
    /// with the owners by then.
    Taken { is_level: bool },
    /// The read stopped at a limit, and more entries may remain.
    Partial,
    /// The subscriber must resume in another relay: it was too slow, or this relay has ended.
    Elsewhere { is_behind: bool },
}

impl FeedReader {
    pub(super) fn new(
        relays: FeedRelays,
        (plan, homes): (FeedPlan, BTreeSet<Home>),
        place: RelayPlace,
        notice: Option<FeedNotice>,
        (slot, stop): (SubscriberSlot, watch::Receiver<bool>),
    ) -> Self {
        let notices = notice.into_iter().collect();
        let backlog = match plan.follow && plan.from != FeedStart::Now {
            true => BacklogState::Untouched,
            false => BacklogState::Done,
        };
        Self {
            relays,
            plan,
            homes,
            place,
            notices,
            sent_cursor: None,
            waiting: 0,
            backlog,
            is_over: false,
            is_complete: false,
            stop,
            slot,
        }
    }

    async fn more(&mut self) -> Option<Vec<FeedItem>> {
        // A subscriber that was stuck may have lost its slot to another one. Its client can
        // continue from the cursor.
        self.is_over |= !self.slot.keep(self.relays.monotonic());
        let mut items: Vec<_> = self.notices.drain(..).map(FeedItem::Notice).collect();
        if self.sent_cursor.is_none() {
            // Send a cursor first, so that a client can resume even if it disconnects at once.
            self.send_cursor(&mut items);
        }
        loop {
            if self.is_over || *self.stop.borrow() {
                return None;
            }
            let mut updates = self.place.relay.updates.subscribe();
            let look = self.look(&mut items);
            self.tell_of_backlog(&look, &mut items);
            match look {
                WindowLook::Taken { .. } | WindowLook::Partial if !items.is_empty() => {}
                // The filter skipped all these entries, but later ones may match.
                WindowLook::Partial => {
                    tokio::task::yield_now().await;
                    continue;
                }
                WindowLook::Taken { is_level: true } if !self.plan.follow => {
                    self.is_complete = true;
                    return None;
                }
                WindowLook::Taken { .. } => {
                    tokio::select! {
                        biased;
                        _ = self.stop.wait_for(|stop| *stop) => return None,
                        Ok(()) = updates.changed() => continue,
                        () = tokio::time::sleep(WORD_EVERY) => {}
                    }
                }
                WindowLook::Elsewhere { is_behind } => {
                    if is_behind {
                        self.relays.count_behind();
                        items.push(FeedItem::Notice(FeedNotice::Behind));
                    }
                    // If there is no other relay, the client gets the cursor and can return with
                    // it.
                    self.is_over = !self.go_elsewhere(is_behind);
                    self.send_cursor(&mut items);
                }
            }
            return Some(items);
        }
    }

    /// Moves this subscriber's unread records from the relay's buffer to `items`, up to a limit.
    fn look(&mut self, items: &mut Vec<FeedItem>) -> WindowLook {
        let RelayPlace {
            relay,
            reading,
            number,
        } = &mut self.place;
        let mut held = relay.held();
        let mut reached = false;
        let mut outcome = WindowLook::Partial;
        let mut bytes = 0;
        for _ in 0..LOOKS_MAX {
            let item = match reading.step(&held.window) {
                WindowStep::New(FeedEntry::Record {
                    what: Some(record), ..
                }) => {
                    if !self.plan.takes(record.envelope.body()) {
                        continue;
                    }
                    bytes += record.bytes;
                    FeedItem::Record(Arc::clone(record))
                }
                WindowStep::New(FeedEntry::Record { what: None, .. }) => continue,
                WindowStep::New(FeedEntry::Reached(_)) => {
                    reached = true;
                    continue;
                }
                WindowStep::New(FeedEntry::Erased(id)) => FeedItem::Erased(*id),
                WindowStep::New(FeedEntry::Missing(id)) => FeedItem::Missing(*id),
                WindowStep::Nothing
                    if held.over.is_some() && (self.plan.follow || !held.is_level) =>
                {
                    outcome = WindowLook::Elsewhere { is_behind: false };
                    break;
                }
                WindowStep::Nothing => {
                    let is_level = held.is_level;
                    outcome = WindowLook::Taken { is_level };
                    break;
                }
                WindowStep::Behind => {
                    outcome = WindowLook::Elsewhere { is_behind: true };
                    break;
                }
            };
            items.push(item);
            if items.len() >= ITEMS_MAX || bytes >= BYTES_MAX {
                break;
            }
        }
        held.window.reads(*number, reading.next());
        if self.waiting != held.unanswered {
            self.waiting = held.unanswered;
            items.push(FeedItem::Notice(FeedNotice::Waiting(held.unanswered)));
        }
        drop(held);
        relay.taken.notify_waiters();
        if reached {
            self.send_cursor(items);
        }
        outcome
    }

    /// Adds the notice that the subscriber has caught up, if `look` has taken the last of its
    /// backlog. A copy must not store any of it before then, as it comes in no order.
    fn tell_of_backlog(&mut self, look: &WindowLook, items: &mut Vec<FeedItem>) {
        let is_record = |item: &FeedItem| matches!(item, FeedItem::Record(_));
        if self.backlog == BacklogState::Untouched && items.iter().any(is_record) {
            self.backlog = BacklogState::Begun;
        }
        if matches!(look, WindowLook::Taken { is_level: true })
            && std::mem::replace(&mut self.backlog, BacklogState::Done) == BacklogState::Begun
        {
            items.push(FeedItem::Notice(FeedNotice::Current));
        }
    }

    /// Adds the cursor up to which everything was sent, if it has changed.
    fn send_cursor(&mut self, items: &mut Vec<FeedItem>) {
        let cursor = self.relays.print(self.place.reading.cursor());
        if self.sent_cursor.as_ref() != Some(&cursor) {
            self.sent_cursor = Some(cursor.clone());
            items.push(FeedItem::Cursor(cursor));
        }
    }

    /// Moves the subscriber to another relay, at its cursor. Returns `false` if none is available.
    fn go_elsewhere(&mut self, is_behind: bool) -> bool {
        self.leave();
        let cursor: FeedMarks = self.place.reading.cursor().clone();
        let known = if is_behind {
            None
        } else {
            self.place.relay.held().over.clone()
        };
        match self.relays.place(&cursor, &self.homes, known) {
            Ok(place) => {
                self.place = place;
                true
            }
            Err(error) => {
                tracing::debug!(%error, "cannot move a feed subscriber to another relay");
                false
            }
        }
    }

    fn leave(&self) {
        self.place.relay.leave(self.place.number);
    }
}

impl Feed for FeedReader {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        Box::pin(self.more())
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }
}

impl Drop for FeedReader {
    fn drop(&mut self) {
        self.leave();
    }
}
