//! Counts the total bytes stored by each client whose key has a storage limit.
//!
//! Each node counts the writes that it takes, and periodically gets the cluster's totals from the
//! control plane. So a client may exceed its limit once, by a few seconds of writes.

use super::key::KeyId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Bytes by the family of keys that stored them.
pub type StoredBytes = BTreeMap<KeyId, u64>;

/// Counts what clients store.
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

    /// What a family of keys has stored.
    pub(crate) fn stored(&self, family: KeyId) -> u64 {
        let state = self.state();
        let sums = [&state.reported, &state.unreported].map(|sums| sums.get(&family).copied());
        sums.into_iter().flatten().fold(0, u64::saturating_add)
    }

    /// Counts what a family of keys stored here.
    pub(crate) fn add(&self, family: KeyId, bytes: u64) {
        if bytes > 0 {
            add(&mut self.state().unreported, family, bytes);
        }
    }

    /// Bytes stored through this node and not yet reported to the others.
    pub fn unreported(&self) -> StoredBytes {
        self.state().unreported.clone()
    }

    /// Takes the cluster's totals. They include `own`, which this node counted as unreported so
    /// far.
    pub fn hear(&self, reported: StoredBytes, own: &StoredBytes) {
        let mut state = self.state();
        state.reported = reported;
        state.unreported.retain(|family, bytes| {
            *bytes = bytes.saturating_sub(own.get(family).copied().unwrap_or(0));
            *bytes > 0
        });
    }
}

/// Adds to the bytes of a family.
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
