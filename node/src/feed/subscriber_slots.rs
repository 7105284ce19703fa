//! Limits the number of subscribers, and frees the slots of those that are stuck.
//!
//! A subscriber is stuck if its client does not read, so that its connection stays full. It keeps
//! its slot only until another subscriber needs one. This is a value behind a lock: time is an
//! argument.

use api_types::access::ClientNetwork;
use host::lock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// How long a subscriber may take nothing before it may lose its slot: the node has something for
/// it at least every ten seconds.
const STUCK_AFTER: Duration = Duration::from_secs(60);

/// The slots of a node.
#[derive(Debug)]
pub(crate) struct SubscriberSlots {
    max: usize,
    taken: Mutex<TakenSlots>,
}

#[derive(Debug, Default)]
struct TakenSlots {
    /// How many slots were given so far; each gets a number.
    begun: u64,
    /// When the subscriber in each slot last took something, and who it is.
    last: BTreeMap<u64, (Duration, Option<ClientNetwork>)>,
}

impl TakenSlots {
    /// The subscriber that took nothing for longest, if that is too long.
    fn stuck(&self, now: Duration) -> Option<u64> {
        let (stuck, (since, _)) = self.last.iter().min_by_key(|(_, (last, _))| *last)?;
        (now.saturating_sub(*since) >= STUCK_AFTER).then_some(*stuck)
    }

    /// The newest subscriber of the client that has most, if it has more than its share and
    /// `client` has less.
    fn greedy(&self, client: ClientNetwork, share: usize) -> Option<u64> {
        let mut by_client = BTreeMap::<_, (usize, u64)>::new();
        for (number, (_, who)) in &self.last {
            let (count, newest) = by_client.entry((*who)?).or_default();
            (*count, *newest) = (*count + 1, *number);
        }
        let held = by_client.get(&client).map_or(0, |(count, _)| *count);
        let (most, newest) = by_client.into_values().max()?;
        (most > share.max(1) && held < share.max(1)).then_some(newest)
    }
}

/// A slot; dropping it frees it.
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

    /// A free slot, or that of a stuck subscriber; or one of a client that has more than a quarter
    /// of all, if this one has less.
    pub(crate) fn take(
        self: &Arc<Self>,
        client: Option<ClientNetwork>,
        now: Duration,
    ) -> Option<SubscriberSlot> {
        let mut taken = self.taken();
        if taken.last.len() >= self.max {
            let loser = taken
                .stuck(now)
                .or_else(|| taken.greedy(client?, self.max / 4))?;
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

    /// How many are taken.
    pub(crate) fn count(&self) -> usize {
        self.taken().last.len()
    }

    fn taken(&self) -> MutexGuard<'_, TakenSlots> {
        lock(&self.taken)
    }
}

impl SubscriberSlot {
    /// Notes that the subscriber takes something now. Returns whether it still has the slot.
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
    let client = |last: u8| Some(std::net::IpAddr::from([10, 0, 0, last]).into());
    let take = |last| slots.take(client(last), Duration::ZERO);
    let all: Vec<_> = (0..4).map_while(|_| take(1)).collect();
    assert_eq!(all.len(), 4, "alone it may have all");
    assert!(take(1).is_none());
    let other = take(2);
    assert!(other.is_some() && take(2).is_none(), "each has its share");
    let stay = all.iter().map(|slot| slot.keep(Duration::ZERO));
    assert_eq!(stay.collect::<Vec<_>>(), [true, true, true, false]);
}
