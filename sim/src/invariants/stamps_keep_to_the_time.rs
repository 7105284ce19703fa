//! Stamps stay close to the true time.
//!
//! A node with a correct clock holds no record or hint whose stamp is more than `clock_offset_max`
//! ahead of the true time. Its ceiling exceeds that bound by at most the ceiling's reserve.
//!
//! This holds because peers refuse such a stamp, and never adopt it.

use super::on_disk::frames_on;
use super::{Invariant, InvariantVerdict};
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use model::Stamp;
use model::clock::{CEILING_RESERVE_MS_MAX, OFFSET_MS_MAX};
use storage::log::Frame;

/// Checks that no stored stamp is too far ahead of the true time.
#[derive(Debug, Default)]
pub struct StampsKeepToTheTime;

impl Invariant for StampsKeepToTheTime {
    fn name(&self) -> &'static str {
        "stamps_keep_to_the_time"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(run
            .staying()
            .into_iter()
            .try_for_each(|node| look(run, node)))
    }
}

fn look(run: &SimRun, node: usize) -> InvariantVerdict {
    let now_ms = EPOCH_MS + u64::try_from(run.cluster.elapsed().as_millis()).unwrap_or(u64::MAX);
    let latest = |stamp: Stamp, reserve_ms| stamp.ms() > now_ms + OFFSET_MS_MAX + reserve_ms;
    let mut verdict = Ok(());
    let scanned = frames_on(run.cluster.disk(node), &mut |frame| {
        let wrong = if let Frame::Ceiling { ceiling } = &frame {
            Some(*ceiling).filter(|ceiling| latest(*ceiling, CEILING_RESERVE_MS_MAX))
        } else {
            frame.record_stamp().filter(|stamp| latest(*stamp, 0))
        };
        if let (Some(stamp), Ok(())) = (wrong, &verdict) {
            verdict = Err(format!(
                "node {node} holds the future stamp {stamp} at {now_ms} ms"
            ));
        }
    });
    scanned
        .map_err(|error| format!("node {node}: {error}"))
        .and(verdict)
}
