//! Bulk import through `POST /v1/records`.

use super::claims::SignedClaim;
use super::open_loop::{SteadyRequests, UNPACED};
use super::wire::{KeptConnection, get};
use super::{now, sleep_until};
use std::time::Duration;

/// How many times an import is sent to a busy node before the benchmark gives up.
const ATTEMPTS_MAX: usize = 20;

/// Imports `claims` into the node at `url`, and returns how long the sending took.
///
/// Panics if a claim is still not stored after [`ATTEMPTS_MAX`].
pub fn send(claims: &[SignedClaim], url: &str) -> Duration {
    let batches = SteadyRequests::batches(claims);
    let begun = now();
    for _ in 0..ATTEMPTS_MAX {
        match batches.send_all(url, UNPACED) {
            Ok(_) => return begun.elapsed(),
            Err(failure) => eprintln!("retrying the import: {failure}"),
        }
    }
    panic!("the node did not store all {} records", claims.len())
}

/// Waits until the node answers 200 on `/v1/ready`.
pub fn wait_until_ready(url: &str) {
    let mut connection = KeptConnection::to(url);
    let request = get(url, "/v1/ready");
    while connection.ask(&request).0 != 200 {
        sleep_until(now() + Duration::from_millis(2));
    }
}
