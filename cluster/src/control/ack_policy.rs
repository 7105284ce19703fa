//! The acknowledgement policy of a cluster, kept among its rulings.
//!
//! Like a [lens setting](super::lenses) it is a grant to a reserved id. So it needs no new format,
//! and survives a backup and a rollback. The id is [`RESERVED`], the durability (0 nodes, 1 zones,
//! 2 local), the copies, the bound in seconds (2 bytes) and the time of the request (8 bytes), both
//! big-endian.

use super::ControlState;
use super::authorities::{AuthorityRuling, TimedRuling};
use super::lenses::reserved_id;
use crate::id::NodeId;
use crate::zones::{AckPolicy, Durability};
use model::Stamp;
use model::record::SourceClass;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const RESERVED: &[u8; 20] = b"stemedb write policy";
/// The class of a grant that leaves the durability at its default. A release that ignores the class
/// reads "zones", which is its default.
const UNCHOSEN: SourceClass = SourceClass::Community;

impl AuthorityRuling {
    /// The ruling that puts a policy in force, requested at `asked`.
    pub fn ack_policy(policy: AckPolicy, asked: Stamp) -> Self {
        let [high, low] = policy.zone_lag_max_s.to_be_bytes();
        let setting = [number(policy.durability), policy.copies, high, low];
        let class = match policy.durability == Durability::PreferZones {
            true => UNCHOSEN,
            false => SourceClass::Anecdotal,
        };
        Self::Grant(reserved_id(RESERVED, setting, asked), class)
    }
}

impl ControlState {
    /// The policy in force. Cost: a pass over the rulings.
    pub fn ack_policy(&self) -> AckPolicy {
        let mut policy = self.chosen_ack_policy();
        let sizes = self.zone_sizes(|_| true);
        let depends_on_one = sizes.len() == 2 && sizes.values().any(|nodes| *nodes == 1);
        if policy.durability == Durability::PreferZones && !depends_on_one {
            policy.durability = Durability::Zones;
        }
        policy
    }

    /// The policy as operators left it: [`Durability::PreferZones`] if they chose no durability.
    pub fn chosen_ack_policy(&self) -> AckPolicy {
        in_force(self.rulings(Stamp::MAX))
    }

    /// Whether these members can go on taking writes without the others.
    pub fn takes_writes_with(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let policy = self.ack_policy();
        let needs_two_zones =
            policy.durability.needs_second_zone() && self.zone_sizes(|_| true).len() > 1;
        nodes.len() >= usize::from(policy.copies).min(self.copies_due())
            && (!needs_two_zones || self.zone_sizes(|node| nodes.contains(node)).len() > 1)
    }

    /// How many of the counted members each named zone has.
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

fn in_force(rulings: &[TimedRuling]) -> AckPolicy {
    let newest = rulings.iter().rev().find_map(|ruled| chosen(ruled.ruling));
    // Counting zones came in the same release as the lenses that a founding names.
    newest.unwrap_or_else(|| match rulings.contains(&TimedRuling::founded_lenses()) {
        true => AckPolicy {
            durability: Durability::PreferZones,
            ..AckPolicy::FOUNDED
        },
        false => AckPolicy::INHERITED,
    })
}

/// The inverse of [`AuthorityRuling::ack_policy`].
fn chosen(ruling: AuthorityRuling) -> Option<AckPolicy> {
    let AuthorityRuling::Grant(id, class) = ruling else {
        return None;
    };
    let [durability, copies, high, low] = *id.0.strip_prefix(RESERVED)?.first_chunk()?;
    let mut all = [Durability::Nodes, Durability::Zones, Durability::Local].into_iter();
    Some(AckPolicy {
        durability: match class == UNCHOSEN {
            true => Durability::PreferZones,
            false => all.find(|it| number(*it) == durability)?,
        },
        copies,
        zone_lag_max_s: u16::from_be_bytes([high, low]),
    })
}

fn number(durability: Durability) -> u8 {
    match durability {
        Durability::Nodes => 0,
        Durability::Zones | Durability::PreferZones => 1,
        Durability::Local => 2,
    }
}

#[test]
fn an_upgraded_cluster_counts_nodes_until_an_operator_chooses() {
    let at = Stamp::from_bits(7);
    let policy = AckPolicy {
        durability: Durability::Local,
        copies: 3,
        zone_lag_max_s: 300,
    };
    let upgraded = TimedRuling {
        at,
        ..TimedRuling::founded_lenses()
    };
    let ruling = AuthorityRuling::ack_policy(policy, at);
    assert_eq!(in_force(&[upgraded]), AckPolicy::INHERITED);
    assert_eq!(in_force(&[upgraded, TimedRuling { at, ruling }]), policy);
    let id = model::AgentId(*b"stemedb write policy\x02\x03\x01\x2c\0\0\0\0\0\0\0\x07");
    assert_eq!(ruling, AuthorityRuling::Grant(id, SourceClass::Anecdotal));
    assert!(ruling.is_reserved());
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
    let asked = Stamp::from_bits(7);
    let policy = AckPolicy {
        zone_lag_max_s: 60,
        ..state.chosen_ack_policy()
    };
    let ruling = AuthorityRuling::ack_policy(policy, asked);
    assert!(ruling.is_reserved());
    state.apply(&super::ControlCommand::Rule { ruling, asked });
    assert_eq!(state.ack_policy(), policy);
    let ruling = AuthorityRuling::ack_policy(AckPolicy::FOUNDED, asked);
    state.apply(&super::ControlCommand::Rule { ruling, asked });
    assert!(!state.takes_writes_with(&first_zone));
}
