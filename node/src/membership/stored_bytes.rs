//! How much clients have stored in all, for those whose keys have a limit for it: every node keeps
//! what came through it as an entry of the control plane.
//!
//! A node writes its own entry alone, every few seconds in which there is something new. A crash
//! loses what is newer.

use crate::lock;
use crate::membership::LocalNode;
use crate::membership::entries::EntryChange;
use ::cluster::control::ControlState;
use api::access::{KeyId, StoredBytes, add};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// What the names of the entries begin with; the id of the node follows.
const ENTRIES: &str = "stored/";
const TELL_EVERY: Duration = Duration::from_secs(5);

/// What this node is telling the others.
#[derive(Debug, Default)]
pub(super) struct StorageTelling(Mutex<Option<ToldStorage>>);

/// A change of this node's entry. It is asked for until its fate is known, so that nothing counts
/// twice.
#[derive(Clone, Debug)]
struct ToldStorage {
    before: Option<Vec<u8>>,
    value: Vec<u8>,
    /// What is new in it.
    new: StoredBytes,
}

/// Tells what clients store here, until the node stops.
pub(crate) async fn tell(this: Arc<LocalNode>) {
    loop {
        tokio::time::sleep(TELL_EVERY).await;
        this.tell_stored_bytes().await;
    }
}

impl LocalNode {
    /// Tells the other nodes what clients stored here since the last time.
    pub(crate) async fn tell_stored_bytes(&self) {
        let name = format!("{ENTRIES}{}", self.id);
        let telling = {
            let mut telling = lock(&self.storage_telling.0);
            let new = self.meter.storage.untold();
            if telling.is_none() && !new.is_empty() {
                let before = self.control_state().entry(&name).map(<[u8]>::to_vec);
                let mut sums = decode(before.as_deref().unwrap_or_default());
                new.iter()
                    .for_each(|(key, bytes)| add(&mut sums, *key, *bytes));
                let value = encode(&sums);
                *telling = Some(ToldStorage { before, value, new });
            }
            telling.clone()
        };
        let Some(ToldStorage { before, value, .. }) = telling else {
            return;
        };
        match self.set_entry(name, before, Some(value)).await {
            Ok(EntryChange::Made) => {} // it is heard with the control state
            Ok(EntryChange::Overtaken) => *lock(&self.storage_telling.0) = None,
            Err(error) => tracing::debug!(?error, "what clients stored is not told yet"),
        }
    }

    /// Hears what clients have stored through all nodes.
    pub(super) fn hear_of_storage(&self, state: &ControlState) {
        let mut sums = StoredBytes::new();
        for (_, value) in state.entries(ENTRIES) {
            let stored = decode(value).into_iter();
            stored.for_each(|(key, bytes)| add(&mut sums, key, bytes));
        }
        let own = state.entry(&format!("{ENTRIES}{}", self.id));
        let mut telling = lock(&self.storage_telling.0);
        let told = telling.take_if(|telling| own == Some(telling.value.as_slice()));
        let new = told.map(|told| told.new).unwrap_or_default();
        self.meter.storage.hear(sums, &new);
    }

    /// Drops what was stored with keys that are forgotten.
    pub(super) async fn forget_storage(&self, families: &BTreeSet<Option<KeyId>>) {
        let state = self.control_state();
        for (name, value) in state.entries(ENTRIES) {
            let mut sums = decode(value);
            sums.retain(|family, _| families.contains(&Some(*family)));
            let left = Some(encode(&sums)).filter(|left| !left.is_empty());
            if left.as_deref() != Some(value) {
                let name = name.to_owned();
                let before = Some(value.to_vec());
                // The next key that is made tries again.
                self.set_entry(name, before, left).await.ok();
            }
        }
    }
}

/// An entry: the family of keys, 8 bytes, and how many bytes it stored, 8 bytes little-endian;
/// ascending by family.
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
