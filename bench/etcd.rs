//! Three members of etcd from Debian's package, and a client that puts claims under their ids.

use super::load::claims::SignedClaim;
use super::load::closed_loop::Client;
use super::load::{now, sleep_until};
use model::acceptance::{SignatureItem, verify_batch};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

const TIMEOUT: Duration = Duration::from_secs(60);
const PUT: &str = "/etcdserverpb.KV/Put";

/// `etcdserverpb.PutRequest`, as far as it is needed.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

/// `etcdserverpb.PutResponse`, of which nothing is needed.
#[derive(Clone, PartialEq, prost::Message)]
struct PutResponse {}

/// Whether the package is there.
pub fn is_there() -> bool {
    Command::new("etcd")
        .arg("--version")
        .stdout(Stdio::null())
        .status()
        .is_ok()
}

/// Members that run. They end with the value that stands for them.
#[derive(Debug)]
pub struct Etcd {
    members: Vec<Child>,
    urls: Vec<String>,
}

impl Etcd {
    /// Founds a cluster of one member for each pair of ports, and waits until it takes writes.
    pub async fn start(folder: &Path, ports: &[[u16; 2]]) -> Self {
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let name = |member: usize| format!("member{member}");
        let all: Vec<_> = ports
            .iter()
            .enumerate()
            .map(|(member, [_, peer])| format!("{}={}", name(member), url(*peer)))
            .collect();
        let members = ports.iter().enumerate().map(|(member, [client, peer])| {
            let data = folder.join(name(member));
            let mut command = Command::new("etcd");
            command.args([
                "--name",
                &name(member),
                "--data-dir",
                data.to_str().unwrap(),
                "--logger",
                "zap",
            ]);
            command.args([
                "--listen-client-urls",
                &url(*client),
                "--advertise-client-urls",
                &url(*client),
            ]);
            command.args([
                "--listen-peer-urls",
                &url(*peer),
                "--initial-advertise-peer-urls",
                &url(*peer),
            ]);
            command.args([
                "--initial-cluster",
                &all.join(","),
                "--quota-backend-bytes",
                "8589934592",
            ]);
            command
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap()
        });
        let etcd = Self {
            members: members.collect(),
            urls: ports.iter().map(|[client, _]| url(*client)).collect(),
        };
        let begun = now();
        for mut session in etcd.connect(etcd.urls.len()) {
            while let Err(error) = session.put(b"ready", b"").await {
                assert!(
                    begun.elapsed() < TIMEOUT,
                    "etcd does not begin to serve: {error}"
                );
                sleep_until(now() + Duration::from_millis(50));
            }
        }
        etcd
    }

    /// So many clients, dealt out to one connection a member.
    pub fn connect(&self, clients: usize) -> Vec<Session> {
        let channel = |url: &String| Endpoint::from_shared(url.clone()).unwrap().connect_lazy();
        let channels: Vec<_> = self.urls.iter().map(channel).collect();
        channels
            .iter()
            .cycle()
            .take(clients)
            .map(|channel| Session(Grpc::new(channel.clone())))
            .collect()
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in &mut self.members {
            member.kill().ok();
            member.wait().ok();
        }
    }
}

/// One client.
#[derive(Debug)]
pub struct Session(Grpc<Channel>);

impl Session {
    async fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), tonic::Status> {
        self.0
            .ready()
            .await
            .map_err(|error| tonic::Status::unavailable(error.to_string()))?;
        let request = PutRequest {
            key: key.to_vec(),
            value: value.to_vec(),
        };
        let codec = ProstCodec::<PutRequest, PutResponse>::default();
        self.0
            .unary(
                tonic::Request::new(request),
                PathAndQuery::from_static(PUT),
                codec,
            )
            .await?;
        Ok(())
    }
}

/// The client checks the signature of a claim, then writes it.
impl Client<SignedClaim> for Session {
    async fn act(&mut self, claim: &SignedClaim) {
        let item = SignatureItem {
            agent: claim.agent,
            message: &claim.message,
            signature: claim.signature,
        };
        assert_eq!(verify_batch(&[item]), [true]);
        self.put(&claim.message[16..], &claim.line).await.unwrap();
    }
}
