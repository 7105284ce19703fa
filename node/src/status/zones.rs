//! Zones, as operators see them: what the cluster survives, and the metrics by zone.

use crate::status::StatusReporter;
use ::cluster::zones::{AckPolicy, Survival, ZoneRisk};
use ::cluster::{Millis, NodeId};
use api_types::admin::SurvivedFailures;
use host::lock;
use proto::NodeReport;

impl StatusReporter {
    /// Returns the failures that the cluster can survive with the members that are up now.
    pub(super) fn survives(&self) -> Option<SurvivedFailures> {
        let zones = self.node.zones();
        let state = self.node.control_state();
        let members = self.node.member_ids();
        let whole = Survival {
            topology: &zones.topology,
            table: state.table()?,
            voters: &self.consensus.control()?.metrics().voters,
            alive: &members,
            policy: match zones.all_count_zones {
                true => zones.policy,
                false => AckPolicy::INHERITED,
            },
        };
        let now = Survival {
            alive: &(&(&members - &self.node.down()) - &self.due_for_replacement()),
            ..whole
        };
        let remedy = |_| match whole.zone_risk() {
            Some(ZoneRisk::AcknowledgesAlone) => {
                "`stemedb cluster config set --ack zones`, or `--ack local`: docs/guide/zones.md"
            }
            Some(_) => "use three zones, and wait for rebalancing to finish: docs/guide/zones.md",
            None => "start the nodes that are down, or replace them: docs/runbooks/lost-zone.md",
        };
        Some(SurvivedFailures {
            summary: now.summary(),
            nodes: now.nodes(),
            zones: now.zone().into(),
            zone_risk: whole
                .zone_risk()
                .or(now.zone_risk())
                .map(|risk| risk.to_string()),
            remedy: now.zone_risk().map(remedy).map(str::to_owned),
        })
    }

    /// Sets the metrics about other zones.
    pub(super) fn set_zone_metrics(&self, own: &NodeReport) {
        let topology = &self.node.zones().topology;
        let metrics = &self.node.store.metrics().zones;
        metrics.reset(lock(&self.node.zone_state.backlog).age(self.node.now()));
        for node in topology.in_other_zones() {
            let lag = own.lags.iter().find(|lag| NodeId(lag.node) == node);
            metrics.add_peer(
                topology.zone(node).unwrap_or_default(),
                self.node.peers.take_bytes(node),
                Millis(lag.map_or(0, |lag| lag.lag_ms)),
                self.node.peers.round_trip(node).estimate(),
            );
        }
    }
}
