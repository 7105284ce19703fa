//! Every subscriber receives every acknowledged record, at least once.
//!
//! A subscriber follows the feed from the beginning. Whenever its node goes down, it continues at
//! another node from its last cursor. Soon after the last write it has received every record for
//! which a client got 200 or 201. It may receive a record again, and also records that were never
//! acknowledged.
//!
//! `GET /v1/feed` promises this: it resumes from a cursor, with at-least-once delivery.

use super::{Invariant, InvariantVerdict};
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Timeout for all subscribers to receive the last record, once the cluster is at rest.
const DELIVERY_MAX: Duration = Duration::from_secs(30);
/// Maximum missing records listed in a failure message.
const NAMED_MAX: usize = 3;

/// Checks that every feed subscriber receives every acknowledged record.
#[derive(Debug, Default)]
pub struct EverySubscriberReceivesEveryRecord;

impl Invariant for EverySubscriberReceivesEveryRecord {
    fn name(&self) -> &'static str {
        "every_subscriber_receives_every_record"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let written = run.cluster.history().acknowledged(0);
        let written: BTreeSet<RecordId> = written.iter().map(|write| write.record.id()).collect();
        run.pass_while(DELIVERY_MAX, |run| lacking(run, &written).is_some())?;
        if run.cluster.subscriptions().is_empty() {
            return Ok(Err("there is no subscriber".to_owned()));
        }
        Ok(lacking(run, &written).map_or(Ok(()), Err))
    }
}

/// Describes the first subscriber that lacks any of `written`; `None` if all are complete.
fn lacking(run: &SimRun, written: &BTreeSet<RecordId>) -> Option<String> {
    run.cluster
        .subscriptions()
        .iter()
        .enumerate()
        .find_map(|(number, subscription)| {
            let received = subscription.received();
            let missing: Vec<_> = written
                .iter()
                .filter(|id| !received.records.contains_key(id))
                .collect();
            let named: Vec<_> = missing
                .iter()
                .take(NAMED_MAX)
                .map(ToString::to_string)
                .collect();
            (!missing.is_empty()).then(|| {
                let missing = missing.len();
                let all = written.len();
                let moves = received.moves;
                format!(
                    "subscriber {number} lacks {missing} of {all} records after {moves} failovers: \
                     {}",
                    named.join(", ")
                )
            })
        })
}
