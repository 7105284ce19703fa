//! Sends a record only once to a remote zone with several of its owners; one forwards it to the
//! rest.
//!
//! This is transparent to the write's state machine: it calls each owner, and the calls share one
//! message. If that fails, each owner is called directly.

use crate::write::WriteCoordinator;
use ::cluster::placement::HomeRoute;
use ::cluster::{NodeId, TableEpoch};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared, try_join_all};
use model::StoreRole;
use node_transport::rpc::encoding::EncodedRecords;
use proto::{CallRefusal, StoreVerdict, WireRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A lazy store call shared by all owners in one zone. Yields `None` unless all of them synced.
pub(super) type ZoneCall = Shared<BoxFuture<'static, Option<Vec<StoreVerdict>>>>;

impl WriteCoordinator {
    /// Maps owners in remote zones to their zone's shared call. Skips zones with an owner that is
    /// `down`.
    pub(super) fn zone_calls(
        &self,
        (epoch, route): (TableEpoch, &HomeRoute),
        down: &BTreeSet<NodeId>,
        batch: &Arc<EncodedRecords>,
    ) -> BTreeMap<NodeId, ZoneCall> {
        let zones = self.node.zones();
        let mut by_zone = BTreeMap::<_, BTreeSet<_>>::new();
        for owner in &route.owners {
            if zones.saves_traffic && zones.topology.is_remote(*owner) {
                (by_zone.entry(zones.topology.zone(*owner)).or_default()).insert(*owner);
            }
        }
        by_zone.retain(|_, owners| owners.len() > 1 && owners.is_disjoint(down));
        let call = |first: NodeId| {
            let node = Arc::clone(&self.node);
            let batch = Arc::clone(batch);
            let call = async move {
                let deadline = node.settings.write_deadline / 4;
                let stored = node
                    .peers
                    .store_in_zone(first, epoch, batch.wire(), deadline);
                Some(stored.await.ok()?.verdicts)
            };
            call.boxed().shared()
        };
        let shared = by_zone.into_values().filter_map(|owners| {
            let call = call(*owners.first()?);
            Some(owners.into_iter().map(move |owner| (owner, call.clone())))
        });
        shared.flatten().collect()
    }

    /// Forwards records from another zone to the other owners in this zone, and waits until they
    /// sync.
    pub(crate) async fn pass_on(
        &self,
        epoch: TableEpoch,
        records: Vec<WireRecord>,
    ) -> Result<(), CallRefusal> {
        let routing = self.newest_routing();
        let topology = &self.node.zones().topology;
        let is_neighbour = |it: &&NodeId| **it != self.node.id && !topology.is_in_other_zone(**it);
        let mut by_owner = BTreeMap::<_, Vec<_>>::new();
        for record in records {
            let route = routing.route(record.home);
            let mut neighbours = route.owners.iter().filter(is_neighbour).peekable();
            // The caller counts these copies, so its view of owners and zones must match this
            // node's.
            if routing.epoch() != epoch || neighbours.peek().is_none() {
                return Err(CallRefusal::Refused(
                    "the zone's owners differ from those that the sender expects".to_owned(),
                ));
            }
            neighbours.for_each(|it| by_owner.entry(*it).or_default().push(record.clone()));
        }
        let store = |(owner, records)| async move {
            let deadline = self.node.settings.write_deadline / 4;
            match (self
                .node
                .peers
                .store(owner, StoreRole::Owned, epoch, records, deadline))
            .await
            {
                Ok(reply) if reply.verdicts.iter().all(StoreVerdict::is_synced) => Ok(()),
                Ok(_) | Err(_) => Err(CallRefusal::Refused(format!(
                    "node {owner} did not sync the records"
                ))),
            }
        };
        try_join_all(by_owner.into_iter().map(store))
            .await
            .map(drop)
    }
}
