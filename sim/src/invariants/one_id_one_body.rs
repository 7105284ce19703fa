//! All nodes have the same body for an id.
//!
//! On every disk the canonical bytes of a record's body hash to the id under which it is stored, as
//! an owner's record or as a hint. So no two disks can hold two bodies of one id. Signatures may
//! differ until owners have compared them.
//!
//! An id is the BLAKE3 hash of the body's canonical bytes.

use super::{Invariant, InvariantVerdict};
use crate::run::{RunFailure, SimRun};

/// Checks that every stored record's body hashes to its id.
#[derive(Debug, Default)]
pub struct OneIdOneBody;

impl Invariant for OneIdOneBody {
    fn name(&self) -> &'static str {
        "one_id_one_body"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(run
            .staying()
            .into_iter()
            .try_for_each(|node| look(run, node).map_err(|what| format!("node {node}: {what}"))))
    }
}

fn look(run: &SimRun, node: usize) -> InvariantVerdict {
    let disk = run
        .cluster
        .on_disk(node)
        .map_err(|error| error.to_string())?;
    let mut records = disk.records().map_err(|error| error.to_string())?;
    for home in cluster::placement::homes() {
        records.extend(disk.hints(home).map_err(|error| error.to_string())?);
    }
    match records
        .iter()
        .find(|record| record.computed_id() != Some(record.id()))
    {
        None => Ok(()),
        Some(wrong) => Err(format!(
            "the record stored under {} has the id {:?}",
            wrong.id(),
            wrong.computed_id()
        )),
    }
}
