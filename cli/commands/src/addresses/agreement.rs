//! Finds out whether a client listener and an admin listener belong to the same database.
//!
//! `/v1/health` usually decides it: it needs no key, and a node answers it even if it is not ready.
//! The admin listener's list of members decides for nodes of earlier releases, which do not name
//! their cluster there, and for a node that is down.

use crate::key::lookup::is_here;
use api_types::admin::{Addresses, ClusterReport, NodeReports, NodeState};
use serde::Deserialize;
use std::net::SocketAddr;
use std::time::Duration;
use stemedb_client::typed::get;
use stemedb_client::{ClientError, NodeClient};

/// Timeout for the identity of a node. A load balancer takes 6 s to give up on a hung one.
pub(super) const IDENTITY_DEADLINE: Duration = Duration::from_secs(8);

/// How the node at `--url` is related to the node at `--admin-url`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AddressAgreement {
    /// Both addresses lead to one node.
    SameNode,
    /// They lead to two nodes of one cluster.
    SameCluster,
    /// They lead to two databases. The text says how that is known.
    Different(String),
    /// There is no evidence either way. The text says what is missing.
    Unknown(String),
}

/// What `/v1/health` says about the identity of a node. Earlier releases give only its id.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct ReportedIdentity {
    pub(super) node_id: String,
    pub(super) cluster_id: Option<String>,
    pub(super) started_at: Option<u64>,
}

impl AddressAgreement {
    /// Asks both listeners. Fails only if the admin listener does not answer.
    pub(crate) fn find(client: &NodeClient, admin: &NodeClient) -> Result<Self, ClientError> {
        let at_admin = ReportedIdentity::of(admin)?;
        let at_url = ReportedIdentity::of(&client.clone().within(IDENTITY_DEADLINE));
        if let Ok(node) = &at_url
            && let Some(agreement) = node.compare(&at_admin)
        {
            return Ok(match agreement == Self::SameCluster {
                true => node.confirm_membership(&at_admin, client, admin),
                false => agreement,
            });
        }
        Ok(match (at_url, cluster_at(admin)) {
            (Ok(node), Ok(cluster)) => node.find_in(&cluster),
            (Err(_), Ok(cluster)) if lists_address(&cluster, &sockets(client, admin)) => {
                Self::SameCluster
            }
            (Err(error), _) | (Ok(_), Err(error)) => Self::Unknown(host::chain(&error)),
        })
    }

    /// Whether the addresses are known to lead to one database.
    pub(crate) fn is_proven(&self) -> bool {
        matches!(self, Self::SameNode | Self::SameCluster)
    }
}

impl ReportedIdentity {
    /// Asks without an access key, since the node may be a stranger.
    pub(super) fn of(node: &NodeClient) -> Result<Self, ClientError> {
        get(&node.clone().with_key(None), "/v1/health")
    }

    /// Compares the node at `--url` with that at `--admin-url`. `None` if one names no cluster.
    pub(super) fn compare(&self, admin: &Self) -> Option<AddressAgreement> {
        if self.node_id == admin.node_id {
            return Some(match self.started_at == admin.started_at {
                true => AddressAgreement::SameNode,
                false => self.as_a_copy(),
            });
        }
        let (own, other) = self.cluster_id.as_ref().zip(admin.cluster_id.as_ref())?;
        Some(match own == other {
            true => AddressAgreement::SameCluster,
            false => AddressAgreement::Different(format!("their ids are {other} and {own}")),
        })
    }

    /// Checks that this node, which answers at `client`, is the member with its id in the cluster
    /// at `admin`. A node on a copy of a member's folder has the same ids.
    fn confirm_membership(
        &self,
        at_admin: &Self,
        client: &NodeClient,
        admin: &NodeClient,
    ) -> AddressAgreement {
        let Ok(NodeReports { nodes }) = get(admin, "/v1/admin/nodes") else {
            return AddressAgreement::SameCluster;
        };
        let is_own = |id: &String| *id == self.node_id;
        let is_same = match nodes.iter().find(|member| is_own(&member.node_id)) {
            Some(member) if member.started_at.is_some() => {
                if member.started_at != self.started_at {
                    return self.as_a_copy();
                }
                true
            }
            // Gossip calls a node alive for some seconds after it has stopped.
            Some(member) if at_admin.started_at.is_none() => member.state == NodeState::Alive,
            Some(member) => serves_at(&member.addresses, &sockets(client, admin)),
            None => cluster_at(admin)
                .is_ok_and(|cluster| cluster.candidates.iter().any(|it| is_own(&it.node_id))),
        };
        match is_same {
            true => AddressAgreement::SameCluster,
            false => AddressAgreement::Unknown(format!(
                "node {} answers at that URL, but the admin listener does not see it running, so \
                 it may run on a copy of its data folder",
                self.node_id
            )),
        }
    }

    fn as_a_copy(&self) -> AddressAgreement {
        AddressAgreement::Different(format!(
            "they run on two copies of the data folder of node {}",
            self.node_id
        ))
    }

    /// Looks for this node among the members of `cluster`, and among the nodes that wait to join.
    pub(super) fn find_in(&self, cluster: &ClusterReport) -> AddressAgreement {
        let members = cluster.members.iter().map(|member| &member.node_id);
        let mut nodes = members.chain(cluster.candidates.iter().map(|node| &node.node_id));
        match &cluster.cluster_id {
            _ if nodes.any(|node| *node == self.node_id) => AddressAgreement::SameCluster,
            Some(id) => {
                AddressAgreement::Different(format!("cluster {id} has no node {}", self.node_id))
            }
            None => {
                AddressAgreement::Unknown("the admin listener's node is in no cluster".to_owned())
            }
        }
    }
}

pub(super) fn cluster_at(admin: &NodeClient) -> Result<ClusterReport, ClientError> {
    get(admin, "/v1/admin/cluster")
}

/// Whether a member of `cluster` serves clients at one of these addresses.
pub(super) fn lists_address(cluster: &ClusterReport, sockets: &[SocketAddr]) -> bool {
    let mut members = cluster.members.iter();
    members.any(|member| serves_at(&member.addresses, sockets))
}

fn serves_at(listed: &Addresses, sockets: &[SocketAddr]) -> bool {
    let client = listed.client.as_ref().and_then(|it| it.parse().ok());
    client.is_some_and(|address| sockets.contains(&address))
}

/// The addresses that the client's URL stands for. Every machine has its own loopback addresses, so
/// they are left out if the admin listener is on another one.
fn sockets(client: &NodeClient, admin: &NodeClient) -> Vec<SocketAddr> {
    let url = url::Url::parse(client.address()).ok();
    let resolved = url.and_then(|url| url.socket_addrs(|| None).ok());
    let mut sockets = resolved.unwrap_or_default();
    sockets.retain(|socket| !socket.ip().is_loopback() || is_here(admin.address()));
    sockets
}
