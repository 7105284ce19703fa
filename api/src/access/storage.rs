//! Counts the total bytes stored by each client whose key has a storage limit.
//!
//! Each node counts the writes that it takes, and periodically gets the cluster's totals from the
//! control plane. So a client may exceed its limit once, by a few seconds of writes.

use api_types::access::KeyId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The stored bytes of each key family.
pub type StoredBytes = BTreeMap<KeyId, u64>;

/// The minimum allowance for retractions beyond a storage limit: enough for one with the longest
/// reason.
const RETRACTION_BYTES_MIN: u64 = 8 * 1024;

/// Counts the bytes that clients store.
#[derive(Debug, Default)]
pub struct StorageMeter(Mutex<StorageState>);

#[derive(Debug, Default)]
struct StorageState {
    /// Bytes stored through all nodes, as far as they have reported them.
    reported: StoredBytes,
    /// Bytes stored through this node that are not yet in `reported`.
    unreported: StoredBytes,
}

impl StorageMeter {
    fn state(&self) -> MutexGuard<'_, StorageState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the bytes that a key family has stored.
    pub(crate) fn stored(&self, family: KeyId) -> u64 {
        let state = self.state();
        let sums = [&state.reported, &state.unreported].map(|sums| sums.get(&family).copied());
        sums.into_iter().flatten().fold(0, u64::saturating_add)
    }

    /// How many more bytes of retractions a family may store once it is at its limit. It has room
    /// to retract all its other records, since a retraction with a short reason is less than twice
    /// the size of any claim.
    pub(crate) fn room_for_retractions(&self, family: KeyId) -> u64 {
        let retractions = self.stored(retraction_account(family));
        let others = self.stored(family).saturating_sub(retractions);
        let room = others.saturating_mul(2).max(RETRACTION_BYTES_MIN);
        room.saturating_sub(retractions)
    }

    /// Adds bytes that a key family stored through this node.
    pub(crate) fn add(&self, family: KeyId, bytes: u64) {
        if bytes > 0 {
            add(&mut self.state().unreported, family, bytes);
        }
    }

    /// Bytes stored through this node and not yet reported to the others.
    pub fn unreported(&self) -> StoredBytes {
        self.state().unreported.clone()
    }

    /// Updates the cluster's totals. They now include `own`, which is subtracted from this node's
    /// unreported bytes.
    pub fn hear(&self, reported: StoredBytes, own: &StoredBytes) {
        let mut state = self.state();
        state.reported = reported;
        state.unreported.retain(|family, bytes| {
            *bytes = bytes.saturating_sub(own.get(family).copied().unwrap_or(0));
            *bytes > 0
        });
    }
}

/// The account id for the retractions that a key family stored beyond its limit. Those bytes count
/// towards the family's own total too.
pub fn retraction_account(KeyId(family): KeyId) -> KeyId {
    KeyId(family.map(|byte| !byte))
}

/// Adds to the stored bytes of a key family: a key and its rotated successors.
pub fn add(sums: &mut StoredBytes, family: KeyId, bytes: u64) {
    let sum = sums.entry(family).or_default();
    *sum = sum.saturating_add(bytes);
}

#[test]
fn reported_bytes_count_once() {
    let meter = StorageMeter::default();
    let key = KeyId([1; 8]);
    meter.add(key, 10);
    let report = meter.unreported();
    meter.add(key, 5);
    assert_eq!(meter.stored(key), 15);
    meter.hear([(key, 110)].into(), &report);
    assert_eq!(
        (meter.stored(key), meter.unreported()),
        (115, [(key, 5)].into())
    );
    meter.hear([(key, 120)].into(), &StoredBytes::new());
    assert_eq!(meter.stored(key), 125);
}

#[test]
fn retractions_beyond_the_limit_make_no_room_for_more() {
    let meter = StorageMeter::default();
    let key = KeyId([1; 8]);
    meter.add(key, 50_000);
    assert_eq!(meter.room_for_retractions(key), 100_000);
    meter.add(key, 99_000);
    meter.add(retraction_account(key), 99_000);
    assert_eq!(meter.room_for_retractions(key), 1_000);
}
