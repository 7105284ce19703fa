//! The background load of a scenario: clients write records, mostly claims, at a steady rate,
//! whether or not the writes succeed.
//!
//! The load is open-loop: a slow or dead node does not slow the clients down. Only the number of
//! writes in flight is limited. One client also imports and curates tables: see `operations`.
//! All clients edit lists: see `lists`.

use super::choice::NodeChoice;
use super::http::HttpClient;
use super::lists::{ListEditor, ListLog};
use super::operations::{OperatingUser, OperationLog};
use super::policy::{ATTEMPT_DEADLINE, write};
use super::record_generator::RecordGenerator;
use crate::chance::SimRng;
use crate::history::RunHistory;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The prefix of the subjects of the background load.
pub const SUBJECTS_PREFIX: &str = "sim://subject/";
/// Maximum writes in flight per client; further writes are skipped.
const UNDER_WAY_MAX: usize = 64;
/// One in this many records is signed twice, and its two envelopes are written concurrently to
/// different nodes.
const SIGNED_TWICE: u64 = 16;
/// A read may take this many times as long as a write attempt: its node may have to catch up.
const READ_DEADLINE_FACTOR: u32 = 8;
/// A command leaves a silent node after about this time, however distant the node is.
const READ_DEADLINE_MAX: Duration = Duration::from_secs(4);

/// The write load of one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Mean interval between writes. Each interval is 0.5 to 1.5 times this.
    pub every: Duration,
    /// Number of distinct subjects that the client writes claims about.
    pub subjects: u64,
    /// Maximum random padding of a claim's value, in bytes. The minimum is 1.
    pub value_bytes_max: u64,
    /// Timeout of one write attempt.
    pub attempt_deadline: Duration,
    /// Pause between two operations, such as imports, of the client that makes them.
    pub operation_pause: Duration,
}

impl Default for Workload {
    fn default() -> Self {
        Self {
            every: Duration::from_millis(20),
            subjects: 50,
            value_bytes_max: 400,
            attempt_deadline: ATTEMPT_DEADLINE,
            operation_pause: Duration::from_millis(500),
        }
    }
}

impl Workload {
    /// Timeout of a read that must be current.
    pub(super) fn read_deadline(&self) -> Duration {
        READ_DEADLINE_MAX.min(self.attempt_deadline * READ_DEADLINE_FACTOR)
    }
}

/// The work that a client does beside the background load.
#[derive(Clone, Debug)]
pub struct ClientRole {
    /// The client's number, from 0.
    pub number: usize,
    /// The operations that the client carries out, if any.
    pub operations: Option<OperationLog>,
    /// The log of all clients' acts on lists.
    pub lists: ListLog,
}

/// Writes to `nodes` whenever `on` is true, and never returns. `chance` determines the records and
/// their timing; every claim is unique. Also carries out the operations and acts of `role`.
pub async fn run(
    workload: Workload,
    http: HttpClient,
    nodes: Arc<[SocketAddr]>,
    mut chance: SimRng,
    on: Arc<AtomicBool>,
    history: RunHistory,
    role: ClientRole,
) {
    let mut generator = RecordGenerator::default();
    let under_way = Arc::new(Semaphore::new(UNDER_WAY_MAX));
    let choice = NodeChoice::among(nodes.len());
    tokio::spawn(choice.clone().check(http.clone(), Arc::clone(&nodes)));
    let editor = ListEditor {
        client: role.number,
        workload,
        http: http.clone(),
        nodes: Arc::clone(&nodes),
        choice: choice.clone(),
        on: Arc::clone(&on),
        history: history.clone(),
        log: role.lists,
    };
    tokio::spawn(editor.run());
    if let Some(log) = role.operations {
        let user = OperatingUser {
            workload,
            http: http.clone(),
            nodes: Arc::clone(&nodes),
            choice: choice.clone(),
            chance: chance.branch("user", 0),
            on: Arc::clone(&on),
            history: history.clone(),
            log,
            tables_since: None,
        };
        tokio::spawn(user.run());
    }
    for number in 0_u64.. {
        tokio::time::sleep(chance.between(workload.every / 2, workload.every * 3 / 2)).await;
        let Ok(permit) = Arc::clone(&under_way).try_acquire_owned() else {
            continue;
        };
        if !on.load(Ordering::Relaxed) {
            continue;
        }
        let subject = format!("{SUBJECTS_PREFIX}{}", chance.below(workload.subjects));
        let length = usize::try_from(1 + chance.below(workload.value_bytes_max)).unwrap_or(1);
        let value = format!("{:016x}{number:08}{}", chance.draw(), "x".repeat(length));
        let Ok((record, author)) = generator.next(number, (&subject, &value), &mut chance) else {
            continue;
        };
        let twice = (chance.below(SIGNED_TWICE) == 0).then(|| author.sign_again(&record, number));
        let start = chance.index(nodes.len());
        let http = http.clone();
        let nodes = Arc::clone(&nodes);
        let choice = choice.clone();
        let history = history.clone();
        tokio::spawn(async move {
            let deadline = workload.attempt_deadline;
            let first = write(&http, &nodes, &choice, start, record, deadline, &history);
            let second = async {
                if let Some(record) = twice {
                    write(
                        &http,
                        &nodes,
                        &choice,
                        start + 1,
                        record,
                        deadline,
                        &history,
                    )
                    .await;
                }
            };
            tokio::join!(biased; first, second);
            drop(permit);
        });
    }
}
