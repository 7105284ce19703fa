//! Learns a cluster's members from an admin listener, while that still answers.
//!
//! The list is used only if it has the client's own node, at the port that the client uses.
//! Otherwise it is another cluster's, or the client reaches its node through a proxy or a tunnel.

use super::known_nodes::FailoverTarget;
use crate::NodeClient;
use crate::request::NodeRequest;
use reqwest::{RequestBuilder, Url};
use serde_json::Value;

const CLUSTER_PATH: &str = "/v1/admin/cluster";

impl NodeClient {
    /// Learns the members now, if [`NodeClient::learning_from`] named an admin listener. A client
    /// also does so by itself, from its third request on and after a failure.
    pub fn learn_members(&self) {
        self.transport.runtime.block_on(self.refresh_members());
    }

    /// Asks this admin listener for the cluster's members, and returns a client for each one's
    /// client address. Empty if the request fails, or the node is a transient one.
    pub fn members(&self) -> Vec<Self> {
        if self.transient.is_some() {
            return Vec::new();
        }
        let cluster = crate::typed::get(self, CLUSTER_PATH).unwrap_or_default();
        let members = self.listed_members(&cluster);
        members.iter().map(|it| self.only_at(&it.url)).collect()
    }

    /// Replaces the known members. They stay as they are if no usable list arrives.
    pub(super) async fn refresh_members(&self) {
        let Some(admin) = &self.admin else { return };
        let request = NodeRequest::get(CLUSTER_PATH, &[]);
        for url in admin.nodes.named() {
            let Some(cluster) = self.quick_json(admin.addressed(url, &request)).await else {
                continue;
            };
            let mut members = self.listed_members(&cluster);
            if let Some(own) = self.own_position(&members).await {
                members.remove(own);
                self.nodes.set_members(members);
            }
            return;
        }
    }

    /// Asks the node at `url` for its id, without sending a key.
    pub(super) async fn node_id(&self, url: &str) -> Option<String> {
        let request = self.transport.http.get(format!("{url}/v1/health"));
        let health = self.quick_json(request).await?;
        Some(health.get("node_id")?.as_str()?.to_owned())
    }

    fn listed_members(&self, cluster: &Value) -> Vec<FailoverTarget> {
        let target = |member: &Value| {
            let address = member.pointer("/addresses/client")?.as_str()?;
            Some(FailoverTarget {
                url: self.nodes.url_of(address),
                node_id: Some(member.get("node_id")?.as_str()?.to_owned()),
            })
        };
        let members = cluster.get("members").and_then(Value::as_array);
        members.into_iter().flatten().filter_map(target).collect()
    }

    /// Finds the client's first node in `members`, by its address or else by its id.
    async fn own_position(&self, members: &[FailoverTarget]) -> Option<usize> {
        let own = self.address();
        if let Some(position) = members.iter().position(|it| it.url == own) {
            return Some(position);
        }
        let node_id = self.node_id(own).await;
        let port = |url: &str| Url::parse(url).ok()?.port_or_known_default();
        (members.iter()).position(|it| it.node_id == node_id && port(&it.url) == port(own))
    }

    async fn quick_json(&self, request: RequestBuilder) -> Option<Value> {
        let response = request.timeout(self.probe_wait).send().await.ok()?;
        let body = self.transport.read(response.error_for_status().ok()?).await;
        serde_json::from_slice(&body.ok()?).ok()
    }
}
