//! A new claim is answered as created.
//!
//! A claim that was sent once, by one client, existed nowhere before. So the answer is 201 and not
//! 200, even if the placement table changed during the write.
//!
//! `POST /v1/assert` promises 201 `created` for a new claim, and 200 `exists` for a known one.

use super::{Invariant, InvariantVerdict};
use crate::run::{RunFailure, SimRun};
use std::collections::BTreeMap;

/// Checks that a claim sent only once is acknowledged as created.
#[derive(Debug, Default)]
pub struct ANewClaimIsCreated;

impl Invariant for ANewClaimIsCreated {
    fn name(&self) -> &'static str {
        "a_new_claim_is_created"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let writes = run.cluster.history().snapshot();
        let mut sent = BTreeMap::<_, usize>::new();
        writes
            .iter()
            .for_each(|write| *sent.entry(write.record.id()).or_default() += write.attempts.len());
        let known = writes.iter().find(|write| {
            sent.get(&write.record.id()) == Some(&1)
                && write.acknowledgement().is_some_and(|ack| !ack.created)
        });
        Ok(known.map_or(Ok(()), |write| {
            Err(format!(
                "{} was sent once, but was answered as existing: {:?}",
                write.record.id(),
                write.attempts
            ))
        }))
    }
}
