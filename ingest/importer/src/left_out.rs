//! Asks the node, by dry runs, which of a file's changed claims it would leave out as erased.

use crate::edition::{HeldClaim, HeldClaims, HeldFate};
use crate::report::ImportReport;
use crate::send::{BatchSender, SendItem};
use crate::sign::LineSigner;
use crate::temporary::no_temporary_file;
use crate::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use common::failure::CommandFailure;
use model::record::Subject;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, PoisonError};

/// For some subjects of a merge, the other subjects under which their rows may have been erased.
///
/// A merge can store a looked-up row under each row that refers to it, and its files may spell one
/// key in several ways. The node knows an erasure only by the subject that the row had then.
#[derive(Clone, Debug, Default)]
pub struct OtherNames(pub BTreeMap<String, Vec<String>>);

/// Signs an import's claims for the node to check, and stores none.
#[derive(Clone, Copy)]
pub(super) struct ErasureCheck<'a> {
    pub signer: &'a LineSigner,
    pub sender: &'a BatchSender<'a>,
}

impl ErasureCheck<'_> {
    /// Leaves out the changed claims that are erased under another name, and reports them.
    pub(super) fn leave_out_by(
        self,
        names: &OtherNames,
        held: &mut HeldClaims,
    ) -> Result<(), CommandFailure> {
        if !self.sender.client.refuses_erased_subjects() {
            return Ok(());
        }
        for round in 0..names.0.values().map(Vec::len).max().unwrap_or(0) {
            let renamed = |mut claim: HeldClaim| {
                let subject = &mut claim.read.assertion.subject;
                *subject = Subject::new(names.0.get(subject.as_str())?.get(round)?).ok()?;
                Some(claim)
            };
            let mut erased = Vec::new();
            for batch in batches(held, renamed)? {
                erased.extend(self.erased_among(&batch?)?);
            }
            for number in erased {
                held.set_fate(number, HeldFate::Erased);
            }
        }
        Ok(())
    }

    /// Whether the node leaves out all new values; if so, reports them. A repeated file then needs
    /// no entry in the history.
    pub(super) fn leaves_out_all(self, held: &mut HeldClaims) -> Result<bool, CommandFailure> {
        let accompanying = held.count(HeldFate::Accompanying);
        let new = |claim: HeldClaim| (claim.fate != HeldFate::Accompanying).then_some(claim);
        let mut left_out = ImportReport::default();
        for batch in batches(held, new)? {
            let batch = batch?;
            let mut trial = self.dry_run(&batch)?;
            if trial.summary.erased < batch.len() as u64 {
                return Ok(false);
            }
            left_out.take_left_out(&mut trial);
        }
        let mut report = lock(self.sender.report);
        report.take_left_out(&mut left_out);
        report.summary.existing += accompanying;
        Ok(true)
    }

    /// Finds the numbers of the `claims` that the node would leave out, and reports those. A dry
    /// run only counts them, so a batch that has some is halved.
    fn erased_among(self, claims: &[HeldClaim]) -> Result<Vec<usize>, CommandFailure> {
        let mut trial = self.dry_run(claims)?;
        if trial.summary.erased == 0 {
            return Ok(Vec::new());
        }
        if trial.summary.erased >= claims.len() as u64 {
            lock(self.sender.report).take_left_out(&mut trial);
            return Ok(claims.iter().map(|it| it.number).collect());
        }
        let (first, second) = claims.split_at(claims.len() / 2);
        Ok([self.erased_among(first)?, self.erased_among(second)?].concat())
    }

    fn dry_run(self, claims: &[HeldClaim]) -> Result<ImportReport, CommandFailure> {
        let trial = Mutex::new(ImportReport::default());
        let items = claims.iter().filter_map(|it| {
            let payload = self.signer.unmarked(it.read.clone())?;
            Some(SendItem {
                line: it.line,
                payload,
            })
        });
        self.sender.trying(&trial).deliver(items.collect())?;
        Ok(trial.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Reads the changed claims that `select` returns, in batches of which none is empty.
fn batches(
    held: &mut HeldClaims,
    select: impl Fn(HeldClaim) -> Option<HeldClaim>,
) -> Result<impl Iterator<Item = Result<Vec<HeldClaim>, CommandFailure>>, CommandFailure> {
    let claims = held.read_changed().map_err(no_temporary_file)?;
    let mut claims = claims.filter_map(move |it| it.map(&select).transpose());
    let mut next = move || -> io::Result<_> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while batch.len() < BATCH_LINES_MAX
            && bytes < BATCH_BYTES_MAX
            && let Some(claim) = claims.next().transpose()?
        {
            bytes += claim.bytes;
            batch.push(claim);
        }
        Ok((!batch.is_empty()).then_some(batch))
    };
    Ok(std::iter::from_fn(move || {
        next().map_err(no_temporary_file).transpose()
    }))
}
