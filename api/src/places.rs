//! Slots of a limited resource, such as requests in flight, shared fairly among clients.
//!
//! A lone client may hold all slots. While other clients are active and at most a quarter of the
//! slots is free, a client that holds a quarter gets no more. So a slow or runaway client leaves
//! room for the others.

use api_types::access::ClientNetwork;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Requests count as stuck if no slot has been granted for this long after a refusal.
const STUCK_AFTER: Duration = Duration::from_secs(5);
/// How long after its last request a client still counts as competing for slots.
const PRESENT_FOR: Duration = Duration::from_secs(60);

/// Whether a competing client that holds `held` of `max` slots may take one more, while all clients
/// together hold `taken`.
fn may_take(max: usize, taken: usize, held: usize) -> bool {
    let quarter = max / 4;
    taken < max && (max - taken > quarter || held < quarter.max(1))
}

/// A pool of slots, shared fairly among clients.
#[derive(Debug)]
pub(crate) struct SharedPlaces {
    max: usize,
    taken: Mutex<TakenPlaces>,
}

#[derive(Debug, Default)]
struct TakenPlaces {
    count: usize,
    by_client: BTreeMap<ClientNetwork, usize>,
    /// The two most recent distinct clients, with the times of their last requests.
    last: [Option<(ClientNetwork, Duration)>; 2],
    /// When a request first found the pool full since a slot was last granted.
    refused_since: Option<Duration>,
}

/// A slot, which is released when dropped.
#[derive(Debug)]
pub(crate) struct HeldPlace {
    places: Arc<SharedPlaces>,
    client: Option<ClientNetwork>,
}

impl SharedPlaces {
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self {
            max,
            taken: Mutex::default(),
        })
    }

    fn taken(&self) -> MutexGuard<'_, TakenPlaces> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a slot. Returns `None` if none is free, or the client already has its share.
    pub(crate) fn take(
        self: &Arc<Self>,
        client: Option<ClientNetwork>,
        now: Duration,
    ) -> Option<HeldPlace> {
        let mut taken = self.taken();
        let has_company = client.is_some_and(|client| taken.has_company(client, now));
        let held = client
            .filter(|_| has_company)
            .and_then(|client| taken.by_client.get(&client).copied());
        if !may_take(self.max, taken.count, held.unwrap_or(0)) {
            if taken.count == self.max {
                taken.refused_since.get_or_insert(now);
            }
            return None;
        }
        taken.count += 1;
        taken.refused_since = None;
        if let Some(client) = client {
            *taken.by_client.entry(client).or_default() += 1;
        }
        Some(HeldPlace {
            places: Arc::clone(self),
            client,
        })
    }

    /// Whether so few slots are free that clients get no more than their share.
    pub(crate) fn are_scarce(&self) -> bool {
        !may_take(self.max, self.taken().count, usize::MAX)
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

impl TakenPlaces {
    /// Records a client's request. Returns whether another client was active recently.
    fn has_company(&mut self, client: ClientNetwork, now: Duration) -> bool {
        let [last, before] = self.last;
        self.last = match last {
            Some((same, _)) if same == client => [Some((client, now)), before],
            other => [Some((client, now)), other],
        };
        let is_present = |(other, at): (ClientNetwork, Duration)| {
            other != client && now.saturating_sub(at) < PRESENT_FOR
        };
        self.last.into_iter().flatten().any(is_present)
    }
}

impl Drop for HeldPlace {
    fn drop(&mut self) {
        let mut taken = self.places.taken();
        taken.count -= 1;
        let Some(client) = self.client else { return };
        if let Some(held) = taken.by_client.get_mut(&client) {
            *held -= 1;
            if *held == 0 {
                taken.by_client.remove(&client);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::IpAddr;

    const NOW: Duration = Duration::ZERO;

    fn client(address: &str) -> Option<ClientNetwork> {
        Some(address.parse::<IpAddr>().unwrap().into())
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
        assert_eq!(places.taken().by_client, BTreeMap::new());
    }

    #[test]
    fn places_that_turn_over_are_not_stuck() {
        let places = SharedPlaces::new(1);
        let at = Duration::from_secs;
        let held = places.take(None, at(0));
        assert!(places.take(None, at(1)).is_none() && places.stuck_for(at(5)).is_none());
        assert_eq!(places.stuck_for(at(6)), Some(at(5)));
        drop(held);
        assert_eq!(places.stuck_for(at(7)), None);
        let held = places.take(None, at(8));
        assert!(held.is_some() && places.take(None, at(9)).is_none());
        assert_eq!(places.stuck_for(at(10)), None);
    }
}
