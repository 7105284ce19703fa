//! The acknowledgement policy of a cluster, kept among its rulings.
//!
//! Like a [lens setting](super::lenses) it is a grant to a reserved id. So it needs no new format,
//! and survives a backup and a rollback. The id is [`RESERVED`], the durability (0 nodes, 1 zones,
//! 2 local), the copies, the bound in seconds (2 bytes) and the time of the request (8 bytes), both
//! big-endian.

use super::ControlState;
use super::authorities::{AuthorityRuling, TimedRuling};
use super::lenses::reserved_id;
use crate::zones::{AckPolicy, Durability};
use model::Stamp;
use model::record::SourceClass;

pub(super) const RESERVED: &[u8; 20] = b"stemedb write policy";

impl AuthorityRuling {
    /// The ruling that puts a policy in force, requested at `asked`.
    pub fn ack_policy(policy: AckPolicy, asked: Stamp) -> Self {
        let [high, low] = policy.zone_lag_max_s.to_be_bytes();
        let setting = [number(policy.durability), policy.copies, high, low];
        Self::Grant(
            reserved_id(RESERVED, setting, asked),
            SourceClass::Anecdotal,
        )
    }
}

impl ControlState {
    /// The policy in force. Cost: a pass over the rulings.
    pub fn ack_policy(&self) -> AckPolicy {
        in_force(self.rulings(Stamp::MAX))
    }
}

fn in_force(rulings: &[TimedRuling]) -> AckPolicy {
    let newest = rulings.iter().rev().find_map(|ruled| chosen(ruled.ruling));
    // Counting zones came in the same release as the lenses that a founding names.
    newest.unwrap_or_else(|| match rulings.contains(&TimedRuling::founded_lenses()) {
        true => AckPolicy::FOUNDED,
        false => AckPolicy::INHERITED,
    })
}

/// The inverse of [`AuthorityRuling::ack_policy`].
fn chosen(ruling: AuthorityRuling) -> Option<AckPolicy> {
    let AuthorityRuling::Grant(id, _) = ruling else {
        return None;
    };
    let [durability, copies, high, low] = *id.0.strip_prefix(RESERVED)?.first_chunk()?;
    let mut all = [Durability::Nodes, Durability::Zones, Durability::Local].into_iter();
    Some(AckPolicy {
        durability: all.find(|it| number(*it) == durability)?,
        copies,
        zone_lag_max_s: u16::from_be_bytes([high, low]),
    })
}

fn number(durability: Durability) -> u8 {
    match durability {
        Durability::Nodes => 0,
        Durability::Zones => 1,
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
    assert_eq!(
        in_force(&[TimedRuling::founded_lenses()]),
        AckPolicy::FOUNDED
    );
    assert_eq!(in_force(&[upgraded, TimedRuling { at, ruling }]), policy);
    let id = model::AgentId(*b"stemedb write policy\x02\x03\x01\x2c\0\0\0\0\0\0\0\x07");
    assert_eq!(ruling, AuthorityRuling::Grant(id, SourceClass::Anecdotal));
    assert!(ruling.is_reserved());
}
