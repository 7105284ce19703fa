//! The bytes that clients have stored, for keys with a storage limit. Each node keeps its own sums
//! in an entry of the control plane.
//!
//! A node updates its entry every few seconds, if the sums have changed. A crash loses the bytes
//! counted since then.

use crate::access::{AccessState, ClientAccess};
use crate::consensus::entries::EntryChange;
use ::cluster::control::ControlState;
use api::access::{StoredBytes, add, retraction_account};
use api_types::access::KeyId;
use host::lock;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Name prefix of the stored-bytes entries. The node id follows it.
const ENTRIES: &str = "stored/";
const PUBLISH_EVERY: Duration = Duration::from_secs(5);

/// An update of this node's stored-bytes entry. It is retried unchanged until its outcome is known,
/// so that no bytes count twice.
#[derive(Clone, Debug)]
pub(super) struct StoredBytesUpdate {
    before: Option<Vec<u8>>,
    value: Vec<u8>,
    /// The newly stored bytes, per key family, that this update adds to the node's published
    /// totals.
    new: StoredBytes,
}

/// Publishes the bytes that clients store through this node, until the node stops.
pub(crate) async fn run(this: Arc<ClientAccess>) {
    loop {
        tokio::time::sleep(PUBLISH_EVERY).await;
        this.publish_stored_bytes().await;
    }
}

impl ClientAccess {
    /// Publishes the bytes that clients stored through this node since the last time.
    pub(crate) async fn publish_stored_bytes(&self) {
        let name = format!("{ENTRIES}{}", self.node.id);
        let pending = {
            let mut pending = lock(&self.state.pending_update);
            let new = self.state.meter.storage.unreported();
            if pending.is_none() && !new.is_empty() {
                let before = self.node.control_state().entry(&name).map(<[u8]>::to_vec);
                let mut sums = decode(before.as_deref().unwrap_or_default());
                new.iter()
                    .for_each(|(key, bytes)| add(&mut sums, *key, *bytes));
                let value = encode(&sums);
                *pending = Some(StoredBytesUpdate { before, value, new });
            }
            pending.clone()
        };
        let Some(StoredBytesUpdate { before, value, .. }) = pending else {
            return;
        };
        match self.consensus.set_entry(name, before, Some(value)).await {
            Ok(EntryChange::Made) => {} // `learn_stored_bytes` clears the pending update
            Ok(EntryChange::Overtaken) => *lock(&self.state.pending_update) = None,
            Err(error) => {
                tracing::debug!(?error, "cannot publish the stored-bytes counts yet")
            }
        }
    }

    /// Deletes the storage counts of all key families except `families`.
    pub(super) async fn forget_storage(&self, families: &BTreeSet<Option<KeyId>>) {
        let accounts = families.iter().flatten();
        let accounts = accounts.flat_map(|family| [*family, retraction_account(*family)]);
        let accounts: BTreeSet<_> = accounts.collect();
        let state = self.node.control_state();
        for (name, value) in state.entries(ENTRIES) {
            let mut sums = decode(value);
            sums.retain(|account, _| accounts.contains(account));
            let left = Some(encode(&sums)).filter(|left| !left.is_empty());
            if left.as_deref() != Some(value) {
                let name = name.to_owned();
                let before = Some(value.to_vec());
                // On failure, this is retried when the next key is created.
                self.consensus.set_entry(name, before, left).await.ok();
            }
        }
    }
}

impl AccessState {
    /// Loads the stored-byte totals of all nodes from a control state.
    pub(super) fn learn_stored_bytes(&self, state: &ControlState) {
        let mut sums = StoredBytes::new();
        for (_, value) in state.entries(ENTRIES) {
            let stored = decode(value).into_iter();
            stored.for_each(|(key, bytes)| add(&mut sums, key, bytes));
        }
        let own = state.entry(&format!("{ENTRIES}{}", self.id));
        let mut pending = lock(&self.pending_update);
        let applied = pending.take_if(|pending| own == Some(pending.value.as_slice()));
        let new = applied.map(|applied| applied.new).unwrap_or_default();
        self.meter.storage.hear(sums, &new);
    }
}

/// Encodes an entry as rows sorted by key family: the family's id (8 bytes), then its stored bytes
/// (8 bytes, little-endian).
fn encode(sums: &StoredBytes) -> Vec<u8> {
    let row = |(KeyId(family), bytes): (&KeyId, &u64)| [*family, bytes.to_le_bytes()].concat();
    sums.iter().flat_map(row).collect()
}

fn decode(entry: &[u8]) -> StoredBytes {
    let (rows, _) = entry.as_chunks::<16>();
    let row = |row: &[u8; 16]| {
        let (family, bytes) = row.split_first_chunk()?;
        Some((KeyId(*family), u64::from_le_bytes(bytes.try_into().ok()?)))
    };
    rows.iter().filter_map(row).collect()
}

#[test]
fn an_entry_reads_back() {
    let sums = StoredBytes::from([(KeyId([1; 8]), 7), (KeyId([2; 8]), u64::MAX)]);
    let bytes = encode(&sums);
    assert_eq!((decode(&bytes), bytes.len()), (sums, 32));
    assert!(decode(&[]).is_empty());
}
