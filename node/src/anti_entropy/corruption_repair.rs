//! Fetches records that are damaged on this node's disk from other owners.
//!
//! A partition's checksums cover the records that a node received, not those it can still read, so
//! two owners agree even if one has a bad sector. The scrubber therefore reports unreadable records
//! ([`crate::store::maintenance`]), and this module requests them by id until a peer sends intact
//! copies. These are verified like a client's records and written again. The index then points to
//! the new position, and the damaged copy is no longer read.

use crate::anti_entropy::AntiEntropy;
use ::cluster::placement::homes;
use model::{Home, RecordId};
use proto::HomeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::store::IdLookup;

/// How often this node asks other owners for intact copies of its damaged records.
const EVERY: Duration = Duration::from_secs(1);
/// Maximum number of damaged records requested at once.
const ASKED_AT_ONCE: usize = 512;

/// Repairs damaged records until the node stops.
pub(crate) async fn run(this: Arc<AntiEntropy>) {
    loop {
        tokio::time::sleep(EVERY).await;
        if this.node.store.damaged().lost().is_some() && this.has_all_again() {
            this.node.store.damaged().restored();
        }
        if this.node.store.damaged().count() > 0 {
            this.heal().await;
            let metrics = this.node.store.metrics();
            metrics.set_damaged(this.node.store.damaged().count());
        }
    }
}

impl AntiEntropy {
    /// Whether this node has recovered all its lost records: each partition that it serves has
    /// another reader, with which it has synced since it started.
    fn has_all_again(&self) -> bool {
        let Some(table) = self.node.table() else {
            return false;
        };
        let read = homes().filter(|home| table.reads(self.node.id, *home));
        let read: HomeSet = read.collect();
        let is_shared = read.iter().all(|home| table.readers(home).count() > 1);
        is_shared
            && self.replica.cutoff_age_ms(&read).is_some()
            && self.replica.catching_up().is_none()
    }

    /// Requests a batch of damaged records from the live nodes that serve their partitions.
    async fn heal(self: &Arc<Self>) {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::DamageOnlyCounted) {
            return;
        }
        let Some(table) = self.node.table() else {
            return;
        };
        let damaged = self.node.store.damaged();
        let due = damaged.take_due(self.node.now(), ASKED_AT_ONCE);
        let Some(mut wanted) = self.still_damaged(due.clone()).await else {
            return;
        };
        damaged.forget(due.keys().filter(|id| !wanted.contains_key(id)));
        let down = self.node.down();
        for peer in self
            .node
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.node.id && !down.contains(node))
        {
            let has = |home| home == Home::GLOBAL || table.reads(peer, home);
            let ids: BTreeSet<_> = wanted
                .iter()
                .filter(|(_, home)| has(**home))
                .map(|(id, _)| *id)
                .collect();
            if ids.is_empty() {
                continue;
            }
            match self.take_by_id(peer, table.epoch(), ids).await {
                Ok(here) if here.is_empty() => {}
                Ok(here) => {
                    #[cfg(feature = "planted")]
                    planted::reached(planted::Decision::DamageHealed);
                    tracing::info!(%peer, records = here.len(), "fetched damaged records");
                    self.node
                        .store
                        .metrics()
                        .healed_records
                        .inc_by(here.len() as u64);
                    damaged.forget(&here);
                    wanted.retain(|id, _| !here.contains(id));
                }
                Err(error) => {
                    tracing::info!(%peer, %error, "cannot repair damaged records yet")
                }
            }
        }
    }

    /// Filters `ids` to the records that this node must keep and still cannot read. Read repair, a
    /// client or an erasure may have replaced the rest. Returns `None` if the store is unavailable.
    async fn still_damaged(
        &self,
        mut ids: BTreeMap<RecordId, Home>,
    ) -> Option<BTreeMap<RecordId, Home>> {
        ids.retain(|_, home| self.node.keeps(*home));
        let looked = self.node.store.read(move |reader| {
            ids.retain(|id, _| {
                reader
                    .get(id)
                    .map_or(true, |found| matches!(found, IdLookup::Damaged(_)))
            });
            ids
        });
        looked.await.ok()
    }
}
