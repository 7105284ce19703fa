//! Which findings take a node out of its load balancer.
//!
//! With a **soft** finding, a node still answers correctly, but others would serve better. It makes
//! the node unready only while the others can serve, so that a cause which all nodes share never
//! empties the load balancer.

use super::{Code, Finding, FindingSeverity};
use crate::control::ControlState;
use crate::id::NodeId;
use std::collections::BTreeMap;

const SOFT: [Code; 7] = [
    Code::DiskStalled,
    Code::Draining,
    Code::FetchingCopies,
    Code::FilesExhausted,
    Code::RequestsStuck,
    Code::TaskEnded,
    Code::ZoneCutOff,
];

/// Whether another member can serve clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberService {
    /// The member has no known problem.
    Serves,
    /// The member is waiting to stop, has a slow disk, or reports a problem of severity
    /// `RefusesTraffic`, even one with which it still answers correctly.
    Hindered,
    /// The member is down or unreachable from this node.
    Silent,
}

/// Returns the findings that make this node unready. `others` reports whether the other members can
/// serve.
pub fn refusals(
    mut findings: Vec<Finding>,
    state: &ControlState,
    others: impl FnOnce() -> BTreeMap<NodeId, MemberService>,
) -> Vec<Finding> {
    findings.retain(|finding| finding.severity == FindingSeverity::RefusesTraffic);
    let is_soft = |finding: &Finding| SOFT.iter().any(|code| finding.is(*code));
    if findings.is_empty() || !findings.iter().all(is_soft) {
        return findings;
    }
    let mut others = others();
    if findings.iter().all(|finding| finding.is(Code::DiskStalled)) {
        // The disks of silent members may have failed for the same reason.
        others.retain(|_, service| *service != MemberService::Silent);
    }
    if !can_serve(state, others) {
        findings.clear();
    }
    findings
}

fn can_serve(state: &ControlState, mut others: BTreeMap<NodeId, MemberService>) -> bool {
    others.retain(|_, service| *service != MemberService::Hindered);
    // Clients may reach members that this node does not.
    others
        .values()
        .any(|service| *service == MemberService::Serves)
        || state.takes_writes_with(&others.into_keys().collect())
}

#[test]
fn a_soft_finding_makes_a_node_unready_only_if_others_can_serve() {
    use MemberService::{Hindered, Serves, Silent};
    let is_ready = |code, zones, others: &[MemberService]| {
        let state = crate::control::fixture::founded(zones, 2);
        let others = || (2..).map(NodeId).zip(others.iter().copied()).collect();
        refusals(vec![Finding::new(code, None, "")], &state, others).is_empty()
    };
    for code in SOFT {
        assert!(!is_ready(code, "aaa", &[Hindered, Serves]));
        assert!(is_ready(code, "aaa", &[Hindered, Hindered]));
        assert!(is_ready(code, "a", &[]));
    }
    assert!(is_ready(
        Code::ZoneCutOff,
        "aabb",
        &[Hindered, Silent, Silent]
    ));
    assert!(!is_ready(
        Code::ZoneCutOff,
        "aabc",
        &[Hindered, Silent, Silent]
    ));
    assert!(is_ready(Code::DiskStalled, "aaa", &[Silent, Silent]));
    assert!(!is_ready(Code::KeysUnknown, "aaa", &[Hindered, Hindered]));
    assert!(is_ready(Code::JobEnded, "aaa", &[Serves, Serves]));
}
