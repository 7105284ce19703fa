//! Asks the node, by dry runs, which of a file's changed claims it would leave out as erased.

mod forms;

use crate::edition::{HeldClaim, HeldClaims, HeldFate};
use crate::report::ImportReport;
use crate::send::{BatchSender, SendItem};
use crate::sign::{LineSigner, ReadClaim};
use crate::temporary::no_temporary_file;
use crate::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use api_types::ErasedMatch;
use common::failure::CommandFailure;
use forms::{as_text, other_readings};
use model::Assertion;
use model::editions::{ClaimArchive, cell_of};
use model::erasure::RULES_SINCE;
use model::record::Subject;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// A claim from the buffer, unless that could not be read.
type ReadBack = Result<HeldClaim, CommandFailure>;

/// Other subjects, by the subject under which a row is stored.
type SubjectNames = BTreeMap<String, Vec<String>>;

/// For some subjects of a merge, the other subjects under which their rows may have been erased.
#[derive(Clone, Debug, Default)]
pub struct OtherNames {
    /// The subjects whose erasure, or that of a value there, applies to the row.
    pub of_rows: SubjectNames,
    /// The subjects that may be those of other rows, so that only an erased value there applies.
    pub of_values: SubjectNames,
}

impl OtherNames {
    pub(super) fn is_empty(&self) -> bool {
        self.of_rows.is_empty() && self.of_values.is_empty()
    }
}

/// Counts the claims of a dry run that must be left out, or some of them.
type ErasedCount = fn(&ImportReport) -> u64;

/// Counts the erased values, and not the claims about erased subjects.
const ERASED_VALUES: ErasedCount = |it| it.left_out_cells.len() as u64;

/// The further claims that an import leaves out with an erased one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LeftOutExtent {
    /// No further claim.
    Value,
    /// The later items of its list.
    List,
}

/// Signs an import's claims for the node to check, and stores none.
#[derive(Clone, Copy)]
pub(super) struct ErasureCheck<'a> {
    pub signer: &'a LineSigner,
    pub sender: &'a BatchSender<'a>,
}

impl ErasureCheck<'_> {
    /// Leaves out the changed claims that were erased under another subject, or as another reading
    /// of their cell, and reports them.
    pub(super) fn leave_out_other_forms(
        self,
        names: &OtherNames,
        held: &mut HeldClaims,
    ) -> Result<(), CommandFailure> {
        if !self.sender.client.refuses_erased_subjects() {
            return Ok(());
        }
        let any: ErasedCount = |it| it.summary.erased;
        self.leave_out_renamed(held, &names.of_rows, any)?;
        self.leave_out_renamed(held, &names.of_values, ERASED_VALUES)?;
        if !self.signer.shares.may_have_erased_values {
            return Ok(());
        }
        let lists = self.erased_forms(held, names, |it| as_text(it, it.written.list.as_deref()))?;
        self.leave_out(held, &lists, LeftOutExtent::List)?;
        let texts =
            self.erased_forms(held, names, |it| as_text(it, it.written.value.as_deref()))?;
        self.leave_out(held, &texts, LeftOutExtent::Value)?;
        // The text `3.10` may be the erased number 3.1, but it corrects the erased text `3.1`.
        let matching = match self.signer.format >= RULES_SINCE {
            true => ErasedMatch::SameType,
            false => ErasedMatch::AnyType,
        };
        let sender = &BatchSender {
            client: &self.sender.client.clone().refusing_erased(matching),
            ..*self.sender
        };
        let parsed = ErasureCheck { sender, ..self }.erased_forms(held, names, other_readings)?;
        self.leave_out(held, &parsed, LeftOutExtent::Value)
    }

    /// Leaves out the changed claims that are erased under one of the other `names` of their row.
    fn leave_out_renamed(
        self,
        held: &mut HeldClaims,
        names: &SubjectNames,
        count: ErasedCount,
    ) -> Result<(), CommandFailure> {
        // Each round tries one name of each row, so that the node counts no claim twice.
        for round in 0..names.values().map(Vec::len).max().unwrap_or(0) {
            let rename = |mut claim: HeldClaim| {
                let other = renamed(&claim.read.assertion, names).nth(round)?;
                claim.read.assertion = other;
                Some(claim)
            };
            let mut erased = Vec::new();
            for batch in batches(changed(held)?.filter_map(|it| it.map(rename).transpose())) {
                erased.extend(self.erased_among(&batch?, count, self.sender.report)?);
            }
            for number in erased {
                held.set_fate(number, HeldFate::Erased);
            }
        }
        Ok(())
    }

    /// Finds the numbers of the changed claims of which one of the other `forms` is erased, under
    /// any of the `names` of their row.
    fn erased_forms<F: IntoIterator<Item = Assertion>>(
        self,
        held: &mut HeldClaims,
        names: &OtherNames,
        forms: impl Fn(&ReadClaim) -> F,
    ) -> Result<BTreeSet<usize>, CommandFailure> {
        let trials = |claim: HeldClaim| {
            let mut all = Vec::new();
            for form in forms(&claim.read) {
                all.extend(renamed(&form, &names.of_rows));
                all.extend(renamed(&form, &names.of_values));
                all.push(form);
            }
            Vec::from_iter(all.into_iter().map(|it| Ok(claim.with(it))))
        };
        let trials = changed(held)?.flat_map(|it| it.map_or_else(|error| vec![Err(error)], trials));
        let mut erased = BTreeSet::new();
        for batch in batches(trials) {
            erased.extend(self.erased_among(&batch?, ERASED_VALUES, &Mutex::default())?);
        }
        Ok(erased)
    }

    /// Leaves out the claims with these `numbers`, and reports them. A value that the node has was
    /// not erased, and leaving it out would end it.
    fn leave_out(
        self,
        held: &mut HeldClaims,
        numbers: &BTreeSet<usize>,
        extent: LeftOutExtent,
    ) -> Result<(), CommandFailure> {
        let mut erased = Vec::new();
        let mut erased_list = None;
        for claim in changed(held)?.take_while(|_| !numbers.is_empty()) {
            let claim = claim?;
            let archive = ClaimArchive::of(&claim.read.assertion);
            let cell = cell_of(archive.claim());
            let list = Some((claim.line, cell.key()));
            if numbers.contains(&claim.number) || list == erased_list {
                erased_list = list.filter(|_| extent == LeftOutExtent::List);
                if !claim.has_stored_value {
                    lock(self.sender.report).leave_out_value(cell);
                    erased.push(claim.number);
                }
            }
        }
        for number in erased {
            held.set_fate(number, HeldFate::Erased);
        }
        Ok(())
    }

    /// Whether the node leaves out all new values; if so, reports them. A repeated file then needs
    /// no entry in the history.
    pub(super) fn leaves_out_all(self, held: &mut HeldClaims) -> Result<bool, CommandFailure> {
        let accompanying = held.count(HeldFate::Accompanying);
        let new = |claim: HeldClaim| (claim.fate != HeldFate::Accompanying).then_some(claim);
        let mut left_out = ImportReport::default();
        for batch in batches(changed(held)?.filter_map(|it| it.map(new).transpose())) {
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

    /// Finds the numbers of the `claims` that the node would leave out, and adds those to
    /// `report`. A dry run only counts them, so a batch that has some is halved.
    fn erased_among(
        self,
        claims: &[HeldClaim],
        count: ErasedCount,
        report: &Mutex<ImportReport>,
    ) -> Result<Vec<usize>, CommandFailure> {
        let mut trial = self.dry_run(claims)?;
        if count(&trial) == 0 {
            return Ok(Vec::new());
        }
        if count(&trial) >= claims.len() as u64 {
            lock(report).take_left_out(&mut trial);
            return Ok(claims.iter().map(|it| it.number).collect());
        }
        let (first, second) = claims.split_at(claims.len() / 2);
        Ok([
            self.erased_among(first, count, report)?,
            self.erased_among(second, count, report)?,
        ]
        .concat())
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

fn changed(held: &mut HeldClaims) -> Result<impl Iterator<Item = ReadBack>, CommandFailure> {
    let claims = held.read_changed().map_err(no_temporary_file)?;
    Ok(claims.map(|it| it.map_err(no_temporary_file)))
}

/// Copies of `claim` under each of the other `names` of its subject.
fn renamed<'a>(claim: &'a Assertion, names: &'a SubjectNames) -> impl Iterator<Item = Assertion> {
    let names = names.get(claim.subject.as_str()).into_iter().flatten();
    names.filter_map(|name| {
        let subject = Subject::new(name).ok()?;
        Some(Assertion {
            subject,
            ..claim.clone()
        })
    })
}

/// Groups `claims` into batches, of which none is empty.
fn batches(
    mut claims: impl Iterator<Item = ReadBack>,
) -> impl Iterator<Item = Result<Vec<HeldClaim>, CommandFailure>> {
    let mut next = move || {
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
    std::iter::from_fn(move || next().transpose())
}
