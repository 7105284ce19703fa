//! Maps each partition to the nodes that store its records. Computed once per control state, since
//! every write needs it.

use crate::membership::control_state::epoch_of;
use crate::write::WriteCoordinator;
use ::cluster::TableEpoch;
use ::cluster::control::ControlState;
use ::cluster::placement::{HomeRoute, homes};
use host::lock;
use model::Home;
use std::sync::Arc;

/// The owners and stand-ins of every partition under one control state.
#[derive(Debug)]
pub(crate) struct RoutingTable {
    pub(super) state: Arc<ControlState>,
    /// The routes, indexed by partition number; empty before there is a placement table.
    routes: Vec<Arc<HomeRoute>>,
    copies: usize,
}

impl RoutingTable {
    /// Computes the routes from a control state. Costs a few hashes per partition and member.
    pub(crate) fn of(state: Arc<ControlState>) -> Self {
        let members = state
            .members()
            .map(|members| members.keys().copied().collect())
            .unwrap_or_default();
        let table = state.table();
        let stores = table.map_or(1, |table| table.nodes().len());
        let wanted = state
            .settings()
            .map_or(1, |settings| usize::from(settings.replication_factor.get()));
        let route = |table| {
            let routes = homes().map(|home| {
                let mut route = HomeRoute::of(home, table, &members);
                // Owners are called in parallel, so sort them: partitions with the same owners can
                // then share a write.
                route.owners.sort_unstable();
                Arc::new(route)
            });
            routes.collect()
        };
        Self {
            routes: table.map(route).unwrap_or_default(),
            copies: wanted.min(stores),
            state,
        }
    }

    /// Returns the number (epoch) of the placement table from which the routes were computed.
    pub(crate) fn epoch(&self) -> TableEpoch {
        epoch_of(&self.state)
    }

    /// Returns the nodes that store a partition's records. Empty before there is a placement table.
    pub(crate) fn route(&self, home: Home) -> Arc<HomeRoute> {
        let none = || {
            Arc::new(HomeRoute {
                owners: Vec::new(),
                leaving: Vec::new(),
                stand_ins: Vec::new(),
            })
        };
        self.routes
            .get(usize::from(home.number()))
            .map_or_else(none, Arc::clone)
    }

    /// How many copies of a record there should be: the replication factor, but never more than
    /// there are nodes that store records.
    pub(crate) fn copies(&self) -> usize {
        self.copies
    }
}

impl WriteCoordinator {
    /// The routing table of the newest control state.
    pub(crate) fn newest_routing(&self) -> Arc<RoutingTable> {
        let mut routing = lock(&self.routing);
        let newest = self.node.control_state();
        if !Arc::ptr_eq(&routing.state, &newest) {
            *routing = Arc::new(RoutingTable::of(newest));
        }
        Arc::clone(&routing)
    }
}
