//! The three calls that a pod makes to the Kubernetes API, with its service account.

use cluster::control::automatic::{Roster, RosterError};
use host::chain;
use host::outside::{AuthorityBundle, OutsideVariables, ProxyRule, read_secret};
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Where the kubelet mounts the credentials of a pod.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The label of a Kubernetes node that names its zone.
const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
/// Timeout for a Kubernetes API call.
const CALL_DEADLINE: Duration = Duration::from_secs(5);
/// Maximum response size. No Kubernetes object is larger.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// Why a Kubernetes API call failed.
#[derive(Debug, thiserror::Error)]
pub enum KubernetesError {
    /// The process is not in a pod with a service account.
    #[error("not running in a pod with a service account: {0}")]
    NoPod(String),
    /// The API server was not reached.
    #[error("the Kubernetes API did not answer: {0}")]
    Unreached(String),
    /// The API server refused the call, usually because the service account lacks a permission.
    #[error("the Kubernetes API answered {0}: {1}")]
    Refused(StatusCode, String),
    /// The StatefulSet's pods do not form a valid roster.
    #[error("the StatefulSet is not a valid roster")]
    Roster(#[from] RosterError),
}

/// The API server of the cluster that this pod runs in.
#[derive(Debug)]
pub struct KubernetesApi {
    client: Client,
    address: String,
    namespace: String,
}

impl KubernetesApi {
    /// Creates a client from the pod's environment and service account.
    ///
    /// # Errors
    ///
    /// [`KubernetesError::NoPod`] if the environment variables or service account files are missing
    /// or unusable.
    pub fn of_pod() -> Result<Self, KubernetesError> {
        let variables = OutsideVariables::of_process();
        let variable = |name| {
            variables
                .get(name)
                .ok_or_else(|| KubernetesError::NoPod(format!("{name} is not set")))
        };
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let unusable = |error: reqwest::Error| KubernetesError::NoPod(chain(&error));
        let file = Path::new(SERVICE_ACCOUNT).join("ca.crt");
        let authorities = AuthorityBundle::read("its authority", Some(&file))
            .and_then(|bundle| bundle.certificates())
            .map_err(|error| KubernetesError::NoPod(chain(&error)))?;
        let client = ProxyRule::direct().tls_certs_only(authorities);
        Ok(Self {
            client: client.timeout(CALL_DEADLINE).build().map_err(unusable)?,
            address: match host.contains(':') {
                true => format!("https://[{host}]:{port}"),
                false => format!("https://{host}:{port}"),
            },
            namespace: credential("namespace")?,
        })
    }

    /// Returns a StatefulSet's desired pods; empty once the set is deleted.
    pub(crate) async fn roster(&self, set: &str) -> Result<Roster, KubernetesError> {
        let path = format!(
            "apis/apps/v1/namespaces/{}/statefulsets/{set}",
            self.namespace
        );
        match self.call(Method::GET, &path, None).await {
            Err(KubernetesError::Refused(StatusCode::NOT_FOUND, _)) => Ok(Roster::default()),
            found => Ok(pods_of(set, &found?)?),
        }
    }

    /// The zone of a Kubernetes node, if it has one.
    pub(crate) async fn zone(&self, node: &str) -> Result<Option<String>, KubernetesError> {
        let path = format!("api/v1/nodes/{node}");
        let node = self.call(Method::GET, &path, None).await?;
        let labels = node.pointer("/metadata/labels");
        Ok(labels.and_then(|it| Some(it.get(ZONE_LABEL)?.as_str()?.to_owned())))
    }

    /// Creates a Secret with these files. Returns false, and changes nothing, if it exists.
    ///
    /// # Errors
    ///
    /// [`KubernetesError`] if the API server is unreachable or refuses the request.
    pub async fn create_secret(
        &self,
        name: &str,
        files: &BTreeMap<&str, String>,
    ) -> Result<bool, KubernetesError> {
        let path = format!("api/v1/namespaces/{}/secrets", self.namespace);
        let secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": name},
            "stringData": files,
        });
        match self.call(Method::POST, &path, Some(secret)).await {
            Err(KubernetesError::Refused(StatusCode::CONFLICT, _)) => Ok(false),
            created => created.map(|_| true),
        }
    }

    async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, KubernetesError> {
        let unreached = |error: reqwest::Error| KubernetesError::Unreached(chain(&error));
        let request = self
            .client
            .request(method, format!("{}/{path}", self.address));
        // The kubelet renews the token while the pod runs.
        let mut request = request.bearer_auth(credential("token")?);
        if let Some(body) = body {
            request = (request.header("content-type", "application/json")).body(body.to_string());
        }
        let mut response = request.send().await.map_err(unreached)?;
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(unreached)? {
            bytes.extend_from_slice(&chunk);
            if bytes.len() > ANSWER_BYTES_MAX {
                return Err(KubernetesError::Unreached(
                    "its response is too large".to_owned(),
                ));
            }
        }
        let answer = serde_json::from_slice::<Value>(&bytes);
        if response.status().is_success() {
            return answer.map_err(|error| KubernetesError::Unreached(error.to_string()));
        }
        let message = (answer.ok()).and_then(|it| Some(it.get("message")?.as_str()?.to_owned()));
        Err(KubernetesError::Refused(
            response.status(),
            message.unwrap_or_default(),
        ))
    }
}

fn credential(name: &str) -> Result<String, KubernetesError> {
    let path = Path::new(SERVICE_ACCOUNT).join(name);
    read_secret(&path)
        .map_err(|error| KubernetesError::NoPod(format!("{}: {error}", path.display())))
}

/// The names of the pods of a StatefulSet.
fn pods_of(name: &str, set: &Value) -> Result<Roster, RosterError> {
    let number = |path| set.pointer(path).and_then(Value::as_u64).unwrap_or(0);
    let first = number("/spec/ordinals/start");
    let replicas = match set.pointer("/metadata/deletionTimestamp") {
        None | Some(Value::Null) => number("/spec/replicas"),
        Some(_) => 0,
    };
    Roster::of((first..first.saturating_add(replicas)).map(|ordinal| format!("{name}-{ordinal}")))
}

#[test]
fn the_roster_of_a_stateful_set_is_its_pods_until_it_is_deleted() {
    let pods = |set: Value| pods_of("db", &set).unwrap().names().join(" ");
    assert_eq!(pods(json!({"spec": {"replicas": 3}})), "db-0 db-1 db-2");
    let shifted = json!({"spec": {"replicas": 2, "ordinals": {"start": 5}}});
    assert_eq!(pods(shifted), "db-5 db-6");
    let metadata = json!({"deletionTimestamp": "2026-03-01T12:00:00Z"});
    assert_eq!(
        pods(json!({"metadata": metadata, "spec": {"replicas": 3}})),
        ""
    );
}
