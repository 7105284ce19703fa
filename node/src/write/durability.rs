//! Derives a write's required durability from the request and the cluster's policy, and resends
//! locally acknowledged writes until a second zone has them.

use crate::write::WriteCoordinator;
use ::cluster::zones::Durability;
use api::database::SubmitError;
use api_types::admin::{AckLevel, AckScope};
use host::lock;
use model::{InputRefusal, RefusalCode};
use node_transport::rpc::encoding::EncodedRecords;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Maximum number of writes being resent to a second zone at once.
pub(super) const RESENDS_MAX: usize = 1_024;
/// The pause before a write is sent again.
const RESEND_EVERY: Duration = Duration::from_millis(500);

/// The durability that a write must reach before it is acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct WriteGoal {
    /// Number of nodes that must sync the write, capped later at the cluster's number of copies.
    pub(super) copies: usize,
    pub(super) durability: Durability,
    /// Whether this is a resend of a write that was already acknowledged.
    pub(super) is_resent: bool,
}

impl WriteCoordinator {
    /// Rejects `ack=zones` unless the cluster's copies span two zones.
    pub(super) fn must_offer(&self, ack: AckLevel) -> Result<(), SubmitError> {
        if ack == AckLevel::Zones && !self.node.zones().spans_zones {
            let expected =
                "`default`, `1`, `all` or `local`: the copies of this cluster are not in two zones";
            return Err(InputRefusal::new(RefusalCode::OutOfRange, "ack", expected).into());
        }
        Ok(())
    }

    /// Derives the required durability from `ack`. Fails if this zone cannot reach it at present.
    pub(super) fn goal(&self, ack: AckLevel) -> Result<WriteGoal, SubmitError> {
        let zones = self.node.zones();
        let copies = usize::from(zones.policy.copies);
        let (copies, asked) = match (ack, zones.policy.durability) {
            (AckLevel::Default, durability) => (copies, durability),
            (AckLevel::One, _) => (1, Durability::Nodes),
            (AckLevel::All, Durability::Nodes) => (usize::MAX, Durability::Nodes),
            (AckLevel::All, _) => (usize::MAX, Durability::Zones),
            (AckLevel::Zones, _) => (copies, Durability::Zones),
            (AckLevel::Local, _) => (copies, Durability::Local),
        };
        let durability = match asked {
            _ if !zones.spans_zones => Durability::Nodes,
            Durability::Local if !self.may_run_ahead(copies) => Durability::Zones,
            Durability::Nodes | Durability::Zones | Durability::Local | Durability::PreferZones => {
                asked
            }
        };
        match self.node.zone_trouble(durability) {
            Some(why) => Err(SubmitError::NotReady {
                what: format!("cluster: {why}"),
            }),
            None => Ok(WriteGoal {
                copies,
                durability,
                is_resent: false,
            }),
        }
    }

    /// Whether another write may be acknowledged within this zone alone. The resend backlog must
    /// have room, and a zone that is cut off needs a node for each of the `copies`.
    fn may_run_ahead(&self, copies: usize) -> bool {
        let topology = &self.node.zones().topology;
        let own_nodes = || topology.in_zone_of(self.node.id).count();
        self.node.has_reached_other_zone()
            && !lock(&self.node.zone_state.backlog).is_full()
            && (self.node.zone_silence().is_none() || own_nodes() >= copies)
    }

    /// Returns the zone scope to report in a receipt, or `None` if the cluster has only one zone.
    pub(super) fn scope(&self, goal: WriteGoal, is_in_two_zones: bool) -> Option<AckScope> {
        self.node
            .zones()
            .spans_zones
            .then_some(match goal.durability {
                _ if is_in_two_zones => AckScope::Zones,
                Durability::Local => AckScope::Local,
                Durability::Nodes | Durability::Zones | Durability::PreferZones => AckScope::Nodes,
            })
    }

    /// Resends records until a second zone has them, or the cluster no longer spans zones. Hints
    /// and anti-entropy deliver them too, but do not notify the coordinator.
    pub(super) async fn resend_to_second_zone(self: &Arc<Self>, batch: &Arc<EncodedRecords>) {
        let goal = WriteGoal {
            copies: 2,
            durability: Durability::Zones,
            is_resent: true,
        };
        while self.node.zones().spans_zones && self.node.removed().is_none() {
            tokio::time::sleep(RESEND_EVERY).await;
            let _place = self.resends.acquire().await;
            let (reply, _no_client) = oneshot::channel();
            if self.node.zone_silence().is_none() && self.drive(batch, goal, reply).await {
                return;
            }
        }
    }
}
