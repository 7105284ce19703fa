//! Real nodes for tests: the built binary as a child process, on loopback ports that the kernel
//! picks.
//!
//! A node's process ends when its handle is dropped, even if the test panics. For several nodes,
//! see [`cluster`].

#![allow(
    dead_code,
    unreachable_pub,
    reason = "benches include it as well, and use a part"
)]
#![allow(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    clippy::indexing_slicing,
    reason = "a test ends where something is not as it should be"
)]

pub mod cluster;
pub mod fabric;
pub mod folder;

use commands::cluster::bench::text_claim;
use commands::demo::NodeProcess;
use ed25519_dalek::SigningKey;
use model::record::{Assertion, Authors, Confidence, Lifecycle, Subject, SubjectPair, Weight};
use model::{AgentId, Alias, Record, RecordBody, RecordId, Timestamp, Vote, acceptance};
use reqwest::blocking::Client;
use reqwest::redirect::Policy;
use std::io::{BufRead, BufReader, PipeReader};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output};
use std::time::Duration;

/// Timeout of a test's HTTP requests.
const REQUEST_DEADLINE: Duration = Duration::from_secs(30);

/// Returns the `stemedb` binary built with the tests. `SHIPPED` overrides it, to benchmark a
/// release build.
pub fn program() -> PathBuf {
    std::env::var_os("SHIPPED").map_or_else(|| env!("CARGO_BIN_EXE_stemedb").into(), PathBuf::from)
}

/// Returns the binaries of earlier releases, from the colon-separated paths in `RELEASED`.
pub fn released() -> Vec<PathBuf> {
    let released = std::env::var_os("RELEASED");
    if released.is_none() {
        eprintln!("left out: RELEASED names no released program");
    }
    released.iter().flat_map(std::env::split_paths).collect()
}

/// Drops the lines of stderr that depend on the machine's load: waits and stale answers.
pub fn without_load_notices(mut output: Output) -> Output {
    const NOTICES: [&[u8]; 2] = [b"Waiting for ", b"Answers may be stale: "];
    let lines = output.stderr.split_inclusive(|byte| *byte == b'\n');
    let kept = lines.filter(|line| !NOTICES.iter().any(|notice| line.starts_with(notice)));
    output.stderr = kept.flatten().copied().collect();
    output
}

/// Copies a folder recursively.
pub fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &to);
        } else {
            std::fs::copy(entry.path(), to).unwrap();
        }
    }
}

/// A standalone node running as a child process.
#[derive(Debug)]
pub struct NodeServer {
    process: NodeProcess,
    /// Kept open, so that the node can go on printing.
    stdout: BufReader<PipeReader>,
    /// URL of the public API: `http://127.0.0.1:port`.
    pub url: String,
    /// URL of the admin API.
    pub admin_url: String,
}

impl NodeServer {
    /// Starts a node on `data_dir` and waits until it listens.
    pub fn start(data_dir: &Path, flags: &[&str]) -> Self {
        Self::try_start(data_dir, flags)
            .unwrap_or_else(|status| panic!("the node ended with {status} while starting"))
    }

    /// Like [`NodeServer::start`], but returns the exit status if the node exits before it listens.
    pub fn try_start(data_dir: &Path, flags: &[&str]) -> Result<Self, ExitStatus> {
        Self::try_start_in(data_dir, flags, &[])
    }

    /// Like [`NodeServer::try_start`], with additional environment variables.
    pub fn try_start_in(
        data_dir: &Path,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> Result<Self, ExitStatus> {
        Self::try_start_program(&program(), data_dir, flags, variables)
    }

    /// Like [`NodeServer::try_start_in`], with another binary, such as an earlier release.
    pub fn try_start_program(
        program: &Path,
        data_dir: &Path,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> Result<Self, ExitStatus> {
        let (stdout, writer) = std::io::pipe().unwrap();
        let mut command = Command::new(program);
        command
            .args(["serve", "--bind-addr", "127.0.0.1:0"])
            .args(["--admin-addr", "127.0.0.1:0", "--data-dir"])
            .arg(data_dir)
            .args(flags)
            .env("RUST_LOG", "warn")
            .envs(variables.iter().copied())
            .stdout(writer);
        let mut process = NodeProcess::spawn(command, 1).unwrap();
        let mut stdout = BufReader::new(stdout);
        let mut address = |name: &str| {
            let mut line = String::new();
            while stdout.read_line(&mut line).unwrap() > 0 {
                if let Some(rest) = line.trim().strip_prefix(name) {
                    return Some(rest.split_whitespace().next().unwrap().to_owned());
                }
                line.clear();
            }
            None
        };
        match (address("clients"), address("admin")) {
            (Some(url), Some(admin_url)) => Ok(Self {
                process,
                stdout,
                url,
                admin_url,
            }),
            _ => Err(process.wait().unwrap()),
        }
    }

    /// Kills the node with SIGKILL.
    pub fn kill(self) {
        self.process.kill().unwrap();
    }

    /// Stops the node with SIGTERM, and returns its exit status.
    pub fn terminate(self) -> ExitStatus {
        self.signal("TERM");
        self.wait()
    }

    /// Sends a signal by name.
    pub fn signal(&self, name: &str) {
        signal(self.process.pid(), name);
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Waits for the process to end by itself.
    pub fn wait(mut self) -> ExitStatus {
        self.process.wait().unwrap()
    }
}

/// Sends a signal, by name, to a process.
pub fn signal(pid: u32, name: &str) {
    let sent = Command::new("kill")
        .args([format!("-{name}"), pid.to_string()])
        .status()
        .unwrap();
    assert!(sent.success(), "no process {pid} takes a {name}");
}

/// Builds a keep-alive HTTP client that does not treat error statuses as failures.
pub fn client() -> Client {
    rustls::crypto::ring::default_provider()
        .install_default()
        .ok();
    Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .redirect(Policy::none())
        .timeout(REQUEST_DEADLINE)
        .build()
        .unwrap()
}

/// Sends a GET request, and returns the status and body.
pub fn get(client: &Client, url: &str) -> (u16, String) {
    let response = client.get(url).send().unwrap();
    (response.status().as_u16(), response.text().unwrap())
}

/// Sends a POST request, and returns the status and body, or the connection error.
pub fn post(client: &Client, url: &str, body: &[u8]) -> Result<(u16, String), reqwest::Error> {
    let kind = if url.ends_with("/v1/records") {
        "application/x-ndjson"
    } else {
        "application/json"
    };
    let request = client.post(url).header("content-type", kind);
    let response = request.body(body.to_vec()).send()?;
    Ok((response.status().as_u16(), response.text()?))
}

/// Reads an access key from a file.
pub fn access_key(file: &Path) -> stemedb_client::AccessKey {
    std::fs::read_to_string(file).unwrap().parse().unwrap()
}

/// Returns the fixed signing key of the test agent `number`.
pub fn key(number: u8) -> SigningKey {
    SigningKey::from_bytes(&[number; 32])
}

/// A signed claim that `subject` has `predicate` `value`, made at `timestamp` ms.
pub fn claim(
    signer: &SigningKey,
    subject: &str,
    predicate: &str,
    value: &str,
    timestamp: u64,
) -> Record {
    let timestamp = Timestamp::from_ms(timestamp).unwrap();
    let assertion = Assertion {
        confidence: Confidence::new(0.8).unwrap(),
        lifecycle: Lifecycle::Approved,
        ..text_claim(signer, subject, predicate, value, timestamp).unwrap()
    };
    sign(signer, RecordBody::Assertion(Box::new(assertion)))
}

/// Signs a vote for the claim `target`, filed under `subject`.
pub fn vote(signer: &SigningKey, subject: &str, target: RecordId) -> Record {
    let vote = Vote {
        authors: Authors::new(vec![AgentId(signer.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(1).unwrap(),
        subject: Subject::new(subject).unwrap(),
        target,
        weight: Weight::new(1.0).unwrap(),
    };
    sign(signer, RecordBody::Vote(Box::new(vote)))
}

/// A signed alias: `from` is another name of `to`.
pub fn alias(signer: &SigningKey, from: &str, to: &str) -> Record {
    let alias = Alias {
        authors: Authors::new(vec![AgentId(signer.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(1).unwrap(),
        pair: SubjectPair::new(Subject::new(from).unwrap(), Subject::new(to).unwrap()).unwrap(),
    };
    sign(signer, RecordBody::Alias(Box::new(alias)))
}

/// Signs any record.
pub fn sign(signer: &SigningKey, body: RecordBody) -> Record {
    acceptance::sign(body, std::slice::from_ref(signer)).unwrap()
}

/// Parses an environment variable as a number; `None` if it is unset or invalid.
pub fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// A small, low-quality random number generator: Marsaglia's xorshift64 (Journal of Statistical
/// Software 8(14), 2003).
#[derive(Debug)]
pub struct TestRng(pub u64);

impl TestRng {
    /// Returns a random number below `limit`.
    pub fn below(&mut self, limit: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % limit as u64).unwrap()
    }

    /// Returns a random duration below `limit` milliseconds.
    pub fn millis(&mut self, limit: usize) -> Duration {
        Duration::from_millis(self.below(limit) as u64)
    }
}
