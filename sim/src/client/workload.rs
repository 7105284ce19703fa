//! The background load of a scenario: clients write records, mostly claims, at a steady rate,
//! whether or not the writes succeed.
//!
//! A slow or dead node does not slow the clients down, as it would not slow down the world. Only
//! the number of writes under way is limited.

use super::choice::NodeChoice;
use super::http::HttpClient;
use super::policy::{ATTEMPT_DEADLINE, write};
use super::record_generator::RecordGenerator;
use crate::chance::SimRng;
use crate::history::RunHistory;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The most writes of one client that are under way at once; further ones are left out.
const UNDER_WAY_MAX: usize = 64;
/// One record in so many is signed twice, and both envelopes of it are written at once, to
/// different nodes.
const SIGNED_TWICE: u64 = 16;

/// What one client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Workload {
    /// The mean time between two writes; each is between half and one and a half of it.
    pub every: Duration,
    /// How many subjects there are.
    pub subjects: u64,
    /// The longest value in bytes; from 1.
    pub value_bytes_max: u64,
    /// How long one attempt of a write may take.
    pub attempt_deadline: Duration,
}

impl Default for Workload {
    fn default() -> Self {
        Self {
            every: Duration::from_millis(20),
            subjects: 50,
            value_bytes_max: 400,
            attempt_deadline: ATTEMPT_DEADLINE,
        }
    }
}

/// Writes to `nodes` while `on`, for ever. Records and times follow from `chance`, and no two
/// claims are the same.
pub async fn run(
    workload: Workload,
    http: HttpClient,
    nodes: Arc<[SocketAddr]>,
    mut chance: SimRng,
    on: Arc<AtomicBool>,
    history: RunHistory,
) {
    let mut generator = RecordGenerator::default();
    let under_way = Arc::new(Semaphore::new(UNDER_WAY_MAX));
    let choice = NodeChoice::among(nodes.len());
    tokio::spawn(choice.clone().check(http.clone(), Arc::clone(&nodes)));
    for number in 0_u64.. {
        tokio::time::sleep(chance.between(workload.every / 2, workload.every * 3 / 2)).await;
        let Ok(permit) = Arc::clone(&under_way).try_acquire_owned() else {
            continue;
        };
        if !on.load(Ordering::Relaxed) {
            continue;
        }
        let subject = format!("sim://subject/{}", chance.below(workload.subjects));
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
