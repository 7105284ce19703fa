//! The stamps that a node issues never decrease.
//!
//! If a write begins on a node after that node has answered another one, it gets the greater stamp,
//! whatever happened to the node's clock or process in between. No stamp in an answer lies above
//! the ceiling on the node's disk at the end.
//!
//! This is checked only for records that were new to every node and were sent once, in one attempt.
//! For others the answer has the smallest known stamp. That one may come from another node, for
//! example from a hint of a failed attempt.
//!
//! This holds across restarts because a node issues no stamp above its durable ceiling.

use super::on_disk::frames_on;
use super::{Invariant, InvariantVerdict};
use crate::history::{WriteAttempt, WrittenRecord};
use crate::run::{RunFailure, SimRun};
use model::{RecordId, Stamp};
use std::collections::BTreeSet;
use std::time::Duration;
use storage::log::Frame;

/// Checks that each node issues increasing stamps, none above its durable ceiling.
#[derive(Debug, Default)]
pub struct StampsNeverGoBack;

/// A stamp in an answer to a client, and the time of its attempt.
#[derive(Clone, Copy)]
struct AcknowledgedStamp {
    began: Duration,
    ended: Duration,
    stamp: Stamp,
}

impl Invariant for StampsNeverGoBack {
    fn name(&self) -> &'static str {
        "stamps_never_go_back"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let history = run.cluster.history();
        let writes = history.acknowledged(0);
        let often = sent_often(&history.snapshot());
        let mut verdict = Ok(());
        for node in run.staying() {
            let once = writes
                .iter()
                .filter(|write| !often.contains(&write.record.id()) && write.attempts.len() == 1);
            let last = once.filter_map(|write| write.attempts.last().zip(write.acknowledgement()));
            let own = last.filter(|(attempt, ack)| attempt.node == node && ack.created);
            let parsed = own.map(|(WriteAttempt { began, ended, .. }, ack)| {
                let stamp = ack
                    .received_at
                    .parse()
                    .ok()
                    .ok_or_else(|| format!("{} is not a stamp", ack.received_at));
                stamp.map(|stamp| AcknowledgedStamp {
                    began: *began,
                    ended: *ended,
                    stamp,
                })
            });
            let checked = parsed
                .collect::<Result<Vec<_>, String>>()
                .and_then(|stamps| {
                    rise(&stamps, run.cluster.doubt())?;
                    lie_below_the_ceiling(run, node, &stamps)
                });
            verdict = verdict.and(checked.map_err(|what| format!("node {node}: {what}")));
        }
        Ok(verdict)
    }
}

/// The ids that were sent by more than one write.
fn sent_often(writes: &[WrittenRecord]) -> BTreeSet<RecordId> {
    let mut seen = BTreeSet::new();
    let mut often = BTreeSet::new();
    for write in writes {
        if !seen.insert(write.record.id()) {
            often.insert(write.record.id());
        }
    }
    often
}

/// Checks that stamps increase: each write's stamp must exceed those of all writes acknowledged
/// more than `doubt` before it began.
fn rise(stamps: &[AcknowledgedStamp], doubt: Duration) -> InvariantVerdict {
    let mut by_begin = stamps.to_vec();
    let mut by_end = stamps.to_vec();
    by_begin.sort_by_key(|write| write.began);
    by_end.sort_by_key(|write| write.ended);
    let mut over = by_end.into_iter().peekable();
    let mut greatest = Stamp::ZERO;
    for write in by_begin {
        while let Some(before) = over.next_if(|before| before.ended + doubt < write.began) {
            greatest = greatest.max(before.stamp);
        }
        if write.stamp <= greatest {
            return Err(format!(
                "at {:?} it issued stamp {} after {greatest}",
                write.began, write.stamp
            ));
        }
    }
    Ok(())
}

fn lie_below_the_ceiling(
    run: &SimRun,
    node: usize,
    stamps: &[AcknowledgedStamp],
) -> InvariantVerdict {
    let mut ceiling = Stamp::ZERO;
    let mut fell = None;
    let scanned = frames_on(run.cluster.disk(node), &mut |frame| {
        if let Frame::Ceiling { ceiling: next } = frame {
            fell = fell.or((next < ceiling).then_some((ceiling, next)));
            ceiling = ceiling.max(next);
        }
    });
    scanned.map_err(|error| error.to_string())?;
    if let Some((before, after)) = fell {
        return Err(format!("its ceiling fell from {before} to {after}"));
    }
    match stamps.iter().map(|write| write.stamp).max() {
        Some(stamp) if stamp > ceiling => Err(format!(
            "it issued stamp {stamp}, above its ceiling {ceiling}"
        )),
        Some(_) | None => Ok(()),
    }
}
