//! PostgreSQL from Debian's package: a primary with a synchronous standby, or one alone.
//!
//! The servers stop when their handle is dropped. Everything is synced to disk; each session sets
//! how long its commits wait.

use super::load::closed_loop::Client;
use super::load::{now, sleep_until};
use model::acceptance::{SignatureItem, verify_batch};
use model::record::Object;
use model::{AgentId, Signature};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio_postgres::{NoTls, Statement};

/// Where Debian puts the programs.
const PROGRAMS: &str = "/usr/lib/postgresql/15/bin";
const TIMEOUT: Duration = Duration::from_secs(60);
/// A part of memory, as PostgreSQL's own documentation advises; the rest as Debian ships it.
const SETTINGS: [&str; 6] = [
    "shared_buffers=2GB",
    "max_wal_size=4GB",
    "max_connections=200",
    "fsync=on",
    "full_page_writes=on",
    "listen_addresses=127.0.0.1",
];

/// What a commit waits for besides its own disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    /// Nothing: there is no standby.
    Local,
    /// The standby has it in memory.
    RemoteWrite,
    /// The standby has it on disk.
    On,
}

impl Commit {
    fn as_str(self) -> &'static str {
        match self {
            Self::Local | Self::On => "on",
            Self::RemoteWrite => "remote_write",
        }
    }
}

/// Whether the package is there.
pub fn is_there() -> bool {
    Path::new(PROGRAMS).join("postgres").exists()
}

/// Servers that run.
#[derive(Debug)]
pub struct Postgres {
    primary: Child,
    standby: Option<Child>,
    port: u16,
    folder: PathBuf,
}

impl Postgres {
    /// Founds a database in `folder`, with a synchronous standby or without, and makes the table.
    pub fn start(folder: &Path, ports: [u16; 2], with_standby: bool) -> Self {
        let [port, standby_port] = ports;
        let user = User::find();
        let primary = folder.join("primary");
        std::fs::create_dir_all(folder).unwrap();
        user.own(folder);
        user.run(
            "initdb",
            &[
                "--auth=trust",
                "--username=race",
                "--encoding=UTF8",
                "--locale=C",
                "-D",
                text(&primary),
            ],
        );
        let mut running = user.serve(&primary, port, &[]);
        until_ready(port, &mut running);
        let standby = with_standby.then(|| {
            let copy = folder.join("standby");
            let from = format!("host=127.0.0.1 port={port} user=race application_name=standby");
            user.run(
                "pg_basebackup",
                &[
                    "--write-recovery-conf",
                    "--dbname",
                    &from,
                    "-D",
                    text(&copy),
                ],
            );
            let mut standby = user.serve(&copy, standby_port, &[]);
            until_ready(standby_port, &mut standby);
            standby
        });
        let postgres = Self {
            primary: running,
            standby,
            port,
            folder: folder.to_owned(),
        };
        let names = if with_standby { "standby" } else { "" };
        postgres.sql(&format!(
            "alter system set synchronous_standby_names = '{names}'"
        ));
        postgres.sql("select pg_reload_conf()");
        postgres.sql(include_str!("schema.sql"));
        postgres
    }

    /// Runs statements as a person would.
    pub fn sql(&self, statements: &str) -> String {
        let port = self.port.to_string();
        let arguments = [
            "-h",
            "127.0.0.1",
            "-p",
            &port,
            "-U",
            "race",
            "-d",
            "postgres",
            "-qtA",
            "-v",
            "ON_ERROR_STOP=1",
        ];
        let output = Command::new("psql")
            .args(arguments)
            .args(["-c", statements])
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{statements}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// What all its processes take of memory, each page that they share counted once, in bytes.
    pub fn memory(&self) -> u64 {
        let own = std::fs::read_to_string(self.folder.join("primary/postmaster.pid")).unwrap();
        let parent = own.lines().next().unwrap().to_owned();
        let children =
            std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")).unwrap();
        let pss = |pid: &str| {
            let rollup =
                std::fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).unwrap_or_default();
            let line = rollup
                .lines()
                .find_map(|line| line.strip_prefix("Pss:"))
                .unwrap_or("0")
                .to_owned();
            line.split_whitespace()
                .next()
                .and_then(|kib| kib.parse::<u64>().ok())
                .unwrap_or(0)
                * 1024
        };
        std::iter::once(parent.as_str())
            .chain(children.split_whitespace())
            .map(pss)
            .sum()
    }

    /// So many sessions whose commits wait for the same.
    pub async fn connect(&self, clients: usize, commit: Commit, statement: &str) -> Vec<Session> {
        let mut all = Vec::new();
        for _ in 0..clients {
            let target = format!(
                "host=127.0.0.1 port={} user=race dbname=postgres",
                self.port
            );
            let (client, connection) = tokio_postgres::connect(&target, NoTls).await.unwrap();
            tokio::spawn(connection);
            client
                .batch_execute(&format!("set synchronous_commit = {}", commit.as_str()))
                .await
                .unwrap();
            let statement = client.prepare(statement).await.unwrap();
            all.push(Session { client, statement });
        }
        all
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // Stop the standby first: the primary's shutdown releases any commit that waits for it.
        for server in self.standby.iter_mut().chain([&mut self.primary]) {
            let pid = server.id().to_string();
            drop(Command::new("kill").args(["-INT", &pid]).status());
            server.wait().ok();
        }
    }
}

/// A claim as the table has it, and what its signature is checked by.
#[derive(Debug)]
pub struct Row {
    /// Who signed.
    pub agent: AgentId,
    /// What was signed.
    pub message: Vec<u8>,
    /// The signature.
    pub signature: Signature,
    subject: String,
    predicate: String,
    value: String,
    confidence: i32,
    tier: i16,
    lifecycle: i16,
    made_at: i64,
}

/// What a claim is inserted by.
pub const INSERT: &str = "insert into claims (id, subject, predicate, value, agent, confidence, \
                          tier, lifecycle, made_at, signature) values ($1, $2, $3, $4, $5, $6, \
                          $7, $8, $9, $10)";

impl Row {
    /// Of an envelope as it is sent to StemeDB.
    pub fn of(claim: &super::load::claims::SignedClaim) -> Self {
        let envelope = api_types::json::parse_envelope(&claim.line, None).unwrap();
        let assertion = envelope.body().assertion().unwrap();
        let Object::Text(text) = &assertion.object else {
            panic!("{:?} is no text", assertion.object)
        };
        Self {
            agent: claim.agent,
            message: claim.message.to_vec(),
            signature: claim.signature,
            subject: assertion.subject.as_str().to_owned(),
            predicate: assertion.predicate.as_str().to_owned(),
            value: serde_json::Value::from(text.as_str()).to_string(),
            confidence: assertion.confidence.millionths(),
            tier: i16::from(assertion.source_class as u8),
            lifecycle: i16::from(assertion.lifecycle as u8),
            made_at: i64::try_from(assertion.timestamp.ms()).unwrap(),
        }
    }
}

/// A session with its prepared statement.
pub struct Session {
    client: tokio_postgres::Client,
    statement: Statement,
}

/// The client checks the signature of a claim, then writes it.
impl Client<Row> for Session {
    async fn act(&mut self, row: &Row) {
        let item = SignatureItem {
            agent: row.agent,
            message: &row.message,
            signature: row.signature,
        };
        assert_eq!(verify_batch(&[item]), [true]);
        let id = &row.message[16..];
        let agent = &row.agent.0[..];
        let signature = &row.signature.0[..];
        let Row {
            subject,
            predicate,
            value,
            confidence,
            tier,
            lifecycle,
            made_at,
            ..
        } = row;
        let values: [&(dyn tokio_postgres::types::ToSql + Sync); 10] = [
            &id, subject, predicate, value, &agent, confidence, tier, lifecycle, made_at,
            &signature,
        ];
        assert_eq!(
            self.client.execute(&self.statement, &values).await.unwrap(),
            1
        );
    }
}

/// A question is answered by all rows of its statement.
impl Client<super::load::claims::LoadQuestion> for Session {
    async fn act(&mut self, question: &super::load::claims::LoadQuestion) {
        let rows = self
            .client
            .query(&self.statement, &[&question.subject, &question.predicate])
            .await
            .unwrap();
        assert!(!rows.is_empty());
    }
}

/// PostgreSQL does not run as root: then it runs as the user of Debian's package.
struct User(Option<(u32, u32)>);

impl User {
    fn find() -> Self {
        let is_root = std::fs::read_to_string("/proc/self/status")
            .unwrap()
            .contains("Uid:\t0");
        let users = std::fs::read_to_string("/etc/passwd").unwrap();
        let postgres = users
            .lines()
            .find(|line| line.starts_with("postgres:"))
            .map(|line| {
                let mut numbers = line
                    .split(':')
                    .skip(2)
                    .map(|number| number.parse().unwrap());
                (numbers.next().unwrap(), numbers.next().unwrap())
            });
        Self(postgres.filter(|_| is_root))
    }

    fn own(&self, folder: &Path) {
        if let Some((user, group)) = self.0 {
            std::os::unix::fs::chown(folder, Some(user), Some(group)).unwrap();
        }
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(Path::new(PROGRAMS).join(program));
        command
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        if let Some((user, group)) = self.0 {
            command.uid(user).gid(group);
        }
        command
    }

    fn run(&self, program: &str, arguments: &[&str]) {
        let output = self
            .command(program)
            .args(arguments)
            .stderr(Stdio::piped())
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{program}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    fn serve(&self, data: &Path, port: u16, more: &[&str]) -> Child {
        let mut command = self.command("postgres");
        command
            .args(["-D", text(data), "-p", &port.to_string(), "-k", text(data)])
            .stderr(Stdio::null());
        SETTINGS.iter().chain(more).for_each(|setting| {
            command.args(["-c", setting]);
        });
        command.spawn().unwrap()
    }
}

fn until_ready(port: u16, server: &mut Child) {
    let begun = now();
    let port = port.to_string();
    let is_ready = || {
        let asked = Command::new("pg_isready")
            .args(["-q", "-h", "127.0.0.1", "-p", &port])
            .status();
        asked.is_ok_and(|status| status.success())
    };
    while !is_ready() {
        assert!(
            server.try_wait().unwrap().is_none(),
            "PostgreSQL ended by itself"
        );
        assert!(
            begun.elapsed() < TIMEOUT,
            "PostgreSQL does not begin to serve"
        );
        sleep_until(now() + Duration::from_millis(50));
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}
