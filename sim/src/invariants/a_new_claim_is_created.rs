//! A new claim is answered as created.
//!
//! A claim that was sent once, by one client, existed nowhere before. So the answer is 201 and not
//! 200, even if the placement table changed during the write.
//!
//! Source: the design, 5 (`POST /v1/assert`: 201 `created`, or 200 `exists`).

use super::{Invariant, InvariantVerdict};
use crate::run::{RunFailure, SimRun};
use std::collections::BTreeMap;

/// See the module.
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
