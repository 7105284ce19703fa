//! Keeps a merge from copying an erased value to another subject.
//!
//! A merge can store a looked-up row under each of the rows that refer to it. The node knows an
//! erasure only by its subject, so it is asked about each new copy as if that were the original.

use crate::edition::{HeldClaim, HeldClaims, HeldFate};
use crate::report::ImportReport;
use crate::send::{BatchSender, SendItem};
use crate::sign::LineSigner;
use crate::temporary::no_temporary_file;
use crate::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use common::failure::CommandFailure;
use model::record::Subject;
use std::collections::BTreeMap;
use std::sync::Mutex;

/// For each subject that gets a copy of a source's row, the subject that the row's own key gives.
#[derive(Clone, Debug, Default)]
pub struct RowCopies(pub BTreeMap<String, String>);

impl RowCopies {
    /// Leaves out the changed claims whose originals the node would leave out, and reports them.
    pub(super) fn leave_out_erased(
        &self,
        held: &mut HeldClaims,
        signer: &LineSigner,
        sender: &BatchSender<'_>,
    ) -> Result<(), CommandFailure> {
        if self.0.is_empty() || !sender.client.refuses_erased_subjects() {
            return Ok(());
        }
        let mut erased = Vec::new();
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for claim in held.read_changed().map_err(no_temporary_file)? {
            let mut claim = claim.map_err(no_temporary_file)?;
            let subject = &mut claim.read.assertion.subject;
            let Some(Ok(original)) = self.0.get(subject.as_str()).map(Subject::new) else {
                continue;
            };
            *subject = original;
            bytes += claim.bytes;
            batch.push(claim);
            if batch.len() >= BATCH_LINES_MAX || bytes >= BATCH_BYTES_MAX {
                erased.extend(erased_among(&std::mem::take(&mut batch), signer, sender)?);
                bytes = 0;
            }
        }
        erased.extend(erased_among(&batch, signer, sender)?);
        for number in erased {
            held.set_fate(number, HeldFate::Erased);
        }
        Ok(())
    }
}

/// Finds the numbers of the `claims` that the node would leave out, and reports those. A dry run
/// only counts them, so a batch that has some is halved.
fn erased_among(
    claims: &[HeldClaim],
    signer: &LineSigner,
    sender: &BatchSender<'_>,
) -> Result<Vec<usize>, CommandFailure> {
    if claims.is_empty() {
        return Ok(Vec::new());
    }
    let trial = Mutex::new(ImportReport::default());
    let items = claims.iter().filter_map(|it| {
        let payload = signer.unmarked(it.read.clone())?;
        Some(SendItem {
            line: it.line,
            payload,
        })
    });
    sender.trying(&trial).deliver(items.collect())?;
    let erased = lock(&trial).summary.erased;
    if erased == 0 {
        return Ok(Vec::new());
    }
    if erased >= claims.len() as u64 {
        lock(sender.report).take_left_out(&mut lock(&trial));
        return Ok(claims.iter().map(|it| it.number).collect());
    }
    let (first, second) = claims.split_at(claims.len() / 2);
    let mut numbers = erased_among(first, signer, sender)?;
    numbers.extend(erased_among(second, signer, sender)?);
    Ok(numbers)
}
