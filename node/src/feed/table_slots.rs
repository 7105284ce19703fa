//! Limits the number of streams of table changes, and shares them fairly among clients.

use super::subscriber_slots::{SubscriberSlot, SubscriberSlots};
use api::SlotClient;
use api::database::{DatabaseFuture, Feed, FeedError, FeedItem, ReadError};
use host::clock::NodeClock;
use std::sync::Arc;

/// Maximum number of subscribers to table changes. Each takes up to about 20 MB.
const TABLE_FEEDS_MAX: usize = 128;

/// A node's slots for subscribers to table changes.
#[derive(Debug)]
pub(crate) struct TableSlots {
    slots: Arc<SubscriberSlots>,
    clock: Arc<dyn NodeClock>,
}

/// A feed that ends when it loses its slot to another subscriber.
#[derive(Debug)]
struct SlottedFeed {
    feed: Box<dyn Feed>,
    slot: SubscriberSlot,
    clock: Arc<dyn NodeClock>,
}

impl TableSlots {
    pub(super) fn new(clock: Arc<dyn NodeClock>) -> Self {
        let slots = SubscriberSlots::new(TABLE_FEEDS_MAX);
        Self { slots, clock }
    }

    /// Opens a feed if `client` gets a slot for it.
    pub(crate) async fn admit(
        &self,
        client: Option<SlotClient>,
        open: impl Future<Output = Result<Box<dyn Feed>, FeedError>>,
    ) -> Result<Box<dyn Feed>, FeedError> {
        let slot = self.slots.take(client, self.clock.monotonic());
        let slot = slot.ok_or(ReadError::Overloaded)?;
        let feed = open.await?;
        let clock = Arc::clone(&self.clock);
        Ok(Box::new(SlottedFeed { feed, slot, clock }))
    }
}

impl Feed for SlottedFeed {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        match self.slot.keep(self.clock.monotonic()) {
            true => self.feed.next(),
            false => Box::pin(async { None }),
        }
    }
}
