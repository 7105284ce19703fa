//! Slots of a limited resource, such as requests in flight, shared fairly among clients.
//!
//! A lone client may hold all slots. While other clients are active and at most a quarter of the
//! slots is free, a client that holds a quarter gets no more. So a slow or runaway client leaves
//! room for the others. A client is a key at one address. All addresses of a key together leave the
//! last eighth to other keys.

use api_types::access::{ClientNetwork, KeyId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Requests count as stuck if no slot has been granted for this long after a refusal.
const STUCK_AFTER: Duration = Duration::from_secs(5);
/// How long after its last request a client still counts as competing for slots.
const PRESENT_FOR: Duration = Duration::from_secs(60);

/// Whether a competing client that holds `held` of `max` slots may take one more, while all clients
/// together hold `taken`. The last `reserve` slots are for clients with less than a quarter.
fn may_take(max: usize, taken: usize, reserve: usize, held: usize) -> bool {
    taken < max && (max - taken > reserve || held < (max / 4).max(1))
}

/// The sender of a request, for sharing slots fairly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SlotClient {
    /// The id that the sender's key shares with its rotated successors; `None` without a key.
    pub key: Option<KeyId>,
    /// The sender's network, if known.
    pub network: Option<ClientNetwork>,
}

/// A pool of slots, shared fairly among clients.
#[derive(Debug)]
pub(crate) struct SharedPlaces {
    max: usize,
    is_long_held: bool,
    taken: Mutex<TakenPlaces>,
}

#[derive(Debug, Default)]
struct TakenPlaces {
    count: usize,
    by_key: HolderCounts<Option<KeyId>>,
    by_client: HolderCounts<SlotClient>,
    /// When a request first found the pool full since a slot was last granted.
    refused_since: Option<Duration>,
}

/// The number of slots that each holder has.
#[derive(Debug, Default)]
struct HolderCounts<H> {
    held: BTreeMap<H, usize>,
    /// The two most recent distinct holders, with the times of their last requests.
    last: [Option<(H, Duration)>; 2],
}

/// A slot, which is released when dropped.
#[derive(Debug)]
pub(crate) struct HeldPlace {
    places: Arc<SharedPlaces>,
    client: SlotClient,
}

impl SharedPlaces {
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self {
            max,
            is_long_held: false,
            taken: Mutex::default(),
        })
    }

    /// Creates a pool whose slots may be held for hours. Even a lone key leaves room, since
    /// it would not release any slot when another key arrives.
    pub(crate) fn long_held(max: usize) -> Arc<Self> {
        Arc::new(Self {
            max,
            is_long_held: true,
            taken: Mutex::default(),
        })
    }

    fn taken(&self) -> MutexGuard<'_, TakenPlaces> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a slot. Returns `None` if none is free, or the client already has its share.
    pub(crate) fn take(self: &Arc<Self>, client: SlotClient, now: Duration) -> Option<HeldPlace> {
        let mut taken = self.taken();
        let keys_compete = taken.by_key.has_company(client.key, now) || self.is_long_held;
        let clients_compete = taken.by_client.has_company(client, now);
        let is_key_limited = keys_compete && client.key.is_some();
        let quarter = self.max / 4;
        let fits = |reserve, held| may_take(self.max, taken.count, reserve, held);
        let has_share =
            (clients_compete || is_key_limited) && !fits(quarter, taken.by_client.of(client));
        let key_has_share = is_key_limited && !fits(quarter / 2, taken.by_key.of(client.key));
        if taken.count == self.max || has_share || key_has_share {
            if taken.count == self.max {
                taken.refused_since.get_or_insert(now);
            }
            return None;
        }
        taken.count += 1;
        taken.refused_since = None;
        taken.by_key.add(client.key);
        taken.by_client.add(client);
        Some(HeldPlace {
            places: Arc::clone(self),
            client,
        })
    }

    /// Whether so few slots are free that clients get no more than their share.
    pub(crate) fn are_scarce(&self) -> bool {
        !may_take(self.max, self.taken().count, self.max / 4, usize::MAX)
    }

    /// How long the pool has been full and refusing requests; `None` if for less than
    /// `STUCK_AFTER`.
    pub(crate) fn stuck_for(&self, now: Duration) -> Option<Duration> {
        let taken = self.taken();
        let since = taken
            .refused_since
            .filter(|_| taken.count == self.max)
            .map(|since| now.saturating_sub(since));
        since.filter(|since| *since >= STUCK_AFTER)
    }
}

impl<H: Copy + Ord> HolderCounts<H> {
    /// Records a holder's request. Returns whether another holder was active recently.
    fn has_company(&mut self, holder: H, now: Duration) -> bool {
        let [last, before] = self.last;
        self.last = match last {
            Some((same, _)) if same == holder => [Some((holder, now)), before],
            other => [Some((holder, now)), other],
        };
        let is_present =
            |(other, at): (H, Duration)| other != holder && now.saturating_sub(at) < PRESENT_FOR;
        self.last.into_iter().flatten().any(is_present)
    }

    fn of(&self, holder: H) -> usize {
        self.held.get(&holder).copied().unwrap_or(0)
    }

    fn add(&mut self, holder: H) {
        *self.held.entry(holder).or_default() += 1;
    }

    fn remove(&mut self, holder: H) {
        match self.held.get_mut(&holder) {
            Some(1) | None => {
                self.held.remove(&holder);
            }
            Some(held) => *held -= 1,
        }
    }
}

impl Drop for HeldPlace {
    fn drop(&mut self) {
        let mut taken = self.places.taken();
        taken.count -= 1;
        taken.by_key.remove(self.client.key);
        taken.by_client.remove(self.client);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::IpAddr;

    const NOW: Duration = Duration::ZERO;

    fn client(address: &str) -> SlotClient {
        SlotClient {
            key: None,
            network: Some(address.parse::<IpAddr>().unwrap().into()),
        }
    }

    #[test]
    fn a_key_leaves_room_for_its_other_addresses_and_for_other_keys() {
        for places in [SharedPlaces::long_held(16), SharedPlaces::new(16)] {
            let take_all = |key: u8, address| {
                let key = Some(KeyId([key; 8]));
                let client = SlotClient {
                    key,
                    ..client(address)
                };
                Vec::from_iter(std::iter::from_fn(|| places.take(client, NOW)))
            };
            if !places.is_long_held {
                assert_eq!(take_all(2, "10.0.0.1").len(), 16, "no other key wants one");
            }
            let held = [
                (1, "10.0.0.1"),
                (1, "10.0.0.2"),
                (1, "10.0.0.3"),
                (2, "10.0.0.1"),
            ]
            .map(|(key, address)| take_all(key, address));
            assert_eq!(held.each_ref().map(Vec::len), [12, 2, 0, 2]);
        }
    }

    #[test]
    fn a_client_with_many_places_leaves_the_last_quarter_to_others() {
        let places = SharedPlaces::new(8);
        let take = |address| places.take(client(address), NOW);
        let alone: Vec<_> = (0..9).map_while(|_| take("2001:db8::1")).collect();
        assert_eq!(alone.len(), 8, "no other client wants one");
        drop((alone, take("10.0.0.1")));
        let mut greedy: Vec<_> = (0..8).map_while(|_| take("2001:db8::1")).collect();
        assert_eq!(greedy.len(), 6);
        assert!(take("2001:db8::2").is_none(), "it is the same client");
        assert!(places.are_scarce());
        let others = [take("10.0.0.1"), take("10.0.0.1")];
        assert!(others.iter().all(Option::is_some) && take("10.0.0.2").is_none());
        drop(others);
        greedy.truncate(1);
        assert!(!places.are_scarce() && take("2001:db8::1").is_some());
        drop(greedy);
        assert_eq!(places.taken().by_client.held, BTreeMap::new());
    }

    #[test]
    fn places_that_turn_over_are_not_stuck() {
        let places = SharedPlaces::new(1);
        let at = Duration::from_secs;
        let held = places.take(SlotClient::default(), at(0));
        assert!(
            places.take(SlotClient::default(), at(1)).is_none()
                && places.stuck_for(at(5)).is_none()
        );
        assert_eq!(places.stuck_for(at(6)), Some(at(5)));
        drop(held);
        assert_eq!(places.stuck_for(at(7)), None);
        let held = places.take(SlotClient::default(), at(8));
        assert!(held.is_some() && places.take(SlotClient::default(), at(9)).is_none());
        assert_eq!(places.stuck_for(at(10)), None);
    }
}
