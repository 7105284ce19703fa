//! Limits the number of subscribers, and frees the slots of those that are stuck.
//!
//! A subscriber is stuck if its client does not read, so that its connection stays full. It keeps
//! its slot only until another subscriber needs one. This module reads no clock: callers pass in
//! the time.

use api::SlotClient;
use host::lock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// A subscriber that reads nothing for this long may lose its slot. A healthy one reads a heartbeat
/// at least every ten seconds.
const STUCK_AFTER: Duration = Duration::from_secs(60);

/// A node's limited pool of slots for feed subscribers.
#[derive(Debug)]
pub(crate) struct SubscriberSlots {
    max: usize,
    taken: Mutex<TakenSlots>,
}

#[derive(Debug, Default)]
struct TakenSlots {
    /// A counter from which each new subscriber's slot gets its number.
    begun: u64,
    /// For each slot, the time of its subscriber's last read, and the client.
    last: BTreeMap<u64, (Duration, Option<SlotClient>)>,
}

impl TakenSlots {
    /// Returns the slot that has been idle longest, if that is at least `STUCK_AFTER`.
    fn stuck(&self, now: Duration) -> Option<u64> {
        let (stuck, (since, _)) = self.last.iter().min_by_key(|(_, (last, _))| *last)?;
        (now.saturating_sub(*since) >= STUCK_AFTER).then_some(*stuck)
    }

    /// Picks a slot to evict for `client`: from another key, or else from another address of its
    /// own key.
    fn fair(&self, client: SlotClient, share: usize) -> Option<u64> {
        let within_key = |other: SlotClient| (other.key == client.key).then_some(other.network);
        self.greedy(client, share, |other| Some(other.key))
            .or_else(|| self.greedy(client, share, within_key))
    }

    /// Groups the slots by `holder`, and picks the newest of the largest group, provided that it
    /// has more than `share` and the group of `client` has fewer.
    fn greedy<H: Ord>(
        &self,
        client: SlotClient,
        share: usize,
        holder: impl Fn(SlotClient) -> Option<H>,
    ) -> Option<u64> {
        let mut groups = BTreeMap::<H, (usize, u64)>::new();
        for (number, (_, who)) in &self.last {
            if let Some(who) = who.and_then(&holder) {
                let (count, newest) = groups.entry(who).or_default();
                (*count, *newest) = (*count + 1, *number);
            }
        }
        let held = groups.get(&holder(client)?).map_or(0, |(count, _)| *count);
        let (most, newest) = groups.into_values().max()?;
        (most > share.max(1) && held < share.max(1)).then_some(newest)
    }
}

/// Counts one subscriber towards the feed's subscriber limit, until it is dropped.
#[derive(Debug)]
pub(crate) struct SubscriberSlot {
    slots: Arc<SubscriberSlots>,
    number: u64,
}

impl SubscriberSlots {
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self {
            max,
            taken: Mutex::default(),
        })
    }

    /// Acquires a slot. If none is free, evicts a stuck subscriber, or else one whose client holds
    /// over a quarter of all slots while `client` holds fewer. Returns `None` if neither exists.
    pub(crate) fn take(
        self: &Arc<Self>,
        client: Option<SlotClient>,
        now: Duration,
    ) -> Option<SubscriberSlot> {
        let mut taken = self.taken();
        if taken.last.len() >= self.max {
            let loser = taken
                .stuck(now)
                .or_else(|| taken.fair(client?, self.max / 4))?;
            taken.last.remove(&loser);
        }
        taken.begun += 1;
        let number = taken.begun;
        taken.last.insert(number, (now, client));
        Some(SubscriberSlot {
            slots: Arc::clone(self),
            number,
        })
    }

    /// Returns the number of slots in use.
    pub(crate) fn count(&self) -> usize {
        self.taken().last.len()
    }

    fn taken(&self) -> MutexGuard<'_, TakenSlots> {
        lock(&self.taken)
    }
}

impl SubscriberSlot {
    /// Marks the subscriber as active. Returns `false` if it has lost its slot.
    pub(crate) fn keep(&self, now: Duration) -> bool {
        self.slots
            .taken()
            .last
            .get_mut(&self.number)
            .map(|(last, _)| *last = now)
            .is_some()
    }
}

impl Drop for SubscriberSlot {
    fn drop(&mut self) {
        self.slots.taken().last.remove(&self.number);
    }
}

#[test]
fn only_a_stuck_subscriber_loses_its_slot() {
    let at = Duration::from_secs;
    let slots = SubscriberSlots::new(2);
    let one = slots.take(None, at(0)).unwrap();
    let two = slots.take(None, at(1)).unwrap();
    assert!(one.keep(at(50)) && slots.take(None, at(60)).is_none());
    let three = slots.take(None, at(61)).unwrap();
    assert!(one.keep(at(62)) && three.keep(at(62)) && !two.keep(at(62)));
    drop(two);
    assert!(slots.take(None, at(63)).is_none());
    drop(one);
    let four = slots.take(None, at(64));
    assert_eq!((four.is_some(), slots.count()), (true, 2));
    assert!(SubscriberSlots::new(0).take(None, at(0)).is_none());
}

#[test]
fn a_client_that_has_most_slots_makes_room_for_another() {
    let slots = SubscriberSlots::new(4);
    let client = |last: u8| {
        Some(SlotClient {
            key: None,
            network: Some(std::net::IpAddr::from([10, 0, 0, last]).into()),
        })
    };
    let take = |last| slots.take(client(last), Duration::ZERO);
    let all: Vec<_> = (0..4).map_while(|_| take(1)).collect();
    assert_eq!(all.len(), 4, "alone it may have all");
    assert!(take(1).is_none());
    let other = take(2);
    assert!(other.is_some() && take(2).is_none(), "each has its share");
    let stay = all.iter().map(|slot| slot.keep(Duration::ZERO));
    assert_eq!(stay.collect::<Vec<_>>(), [true, true, true, false]);
}

#[test]
fn a_key_with_many_addresses_makes_room_for_another_key() {
    let slots = SubscriberSlots::new(8);
    let take = |key: u8, last: u8| {
        let client = SlotClient {
            key: Some(api_types::access::KeyId([key; 8])),
            network: Some(std::net::IpAddr::from([10, 0, 0, last]).into()),
        };
        slots.take(Some(client), Duration::ZERO)
    };
    let nodes_own = slots.take(None, Duration::ZERO).unwrap();
    let first: Vec<_> = (0..9).map_while(|last| take(1, last)).collect();
    let second: Vec<_> = (0..9).map_while(|_| take(2, 0)).collect();
    assert_eq!((first.len(), second.len()), (7, 2));
    assert!(take(1, 9).is_none() && nodes_own.keep(Duration::ZERO));
}
