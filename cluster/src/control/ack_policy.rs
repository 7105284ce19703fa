//! Derives the effective acknowledgement policy from the chosen one and the cluster's zones.

use super::ControlState;
use crate::id::NodeId;
use crate::zones::{AckPolicy, Durability};
use std::collections::{BTreeMap, BTreeSet};

impl ControlState {
    /// The acknowledgement policy in force.
    pub fn ack_policy(&self) -> AckPolicy {
        let mut policy = self.chosen_ack_policy();
        let sizes = self.zone_sizes(|_| true);
        let depends_on_one = sizes.len() == 2 && sizes.values().any(|nodes| *nodes == 1);
        if policy.durability == Durability::PreferZones && !depends_on_one {
            policy.durability = Durability::Zones;
        }
        policy
    }

    /// The policy that operators chose, with [`Durability::PreferZones`] if they chose no
    /// durability.
    pub fn chosen_ack_policy(&self) -> AckPolicy {
        self.chosen().ack_policy
    }

    /// Whether these members can go on taking writes without the others.
    pub fn takes_writes_with(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let policy = self.ack_policy();
        let needs_two_zones =
            policy.durability.needs_second_zone() && self.zone_sizes(|_| true).len() > 1;
        nodes.len() >= usize::from(policy.copies).min(self.copies_due())
            && (!needs_two_zones || self.zone_sizes(|node| nodes.contains(node)).len() > 1)
    }

    /// Counts the members that match `is_counted` in each named zone.
    fn zone_sizes(&self, is_counted: impl Fn(&NodeId) -> bool) -> BTreeMap<&str, usize> {
        let mut sizes = BTreeMap::new();
        for (node, member) in self.members().into_iter().flatten() {
            if is_counted(node) && !member.zone.is_empty() {
                *sizes.entry(member.zone.as_str()).or_default() += 1;
            }
        }
        sizes
    }
}

#[test]
fn an_upgraded_cluster_counts_nodes_until_an_operator_chooses() {
    let upgraded = super::TimedRuling {
        at: model::Stamp::from_bits(7),
        ..super::compat::founded()
    };
    let mut effects = super::effects::RulingEffects::default();
    effects.apply(&upgraded);
    assert_eq!(effects.chosen().ack_policy, AckPolicy::INHERITED);
}

#[test]
fn no_write_depends_on_one_node_unless_an_operator_chooses_so() {
    use super::fixture::founded;
    for zones in ["aaa", "abc", "aabb", "aabc"] {
        assert_eq!(founded(zones, 2).ack_policy(), AckPolicy::FOUNDED);
    }
    let mut state = founded("aab", 2);
    let first_zone = [1, 2].map(NodeId).into();
    assert_eq!(state.ack_policy().durability, Durability::PreferZones);
    assert!(state.takes_writes_with(&first_zone));
    let asked = model::Stamp::from_bits(7);
    let policy = AckPolicy {
        zone_lag_max_s: 60,
        ..state.chosen_ack_policy()
    };
    let choose = |policy| {
        let rulings = super::RuledSetting::AckPolicy(policy).rulings(super::ENTRIES_SINCE, asked);
        let ruling = rulings.unwrap().remove(0);
        super::ControlCommand::Rule { ruling, asked }
    };
    state.apply(&choose(policy));
    assert_eq!(state.ack_policy(), policy);
    state.apply(&choose(AckPolicy::FOUNDED));
    assert!(!state.takes_writes_with(&first_zone));
}
