//! Asks the node, by dry runs, which of a file's changed claims it would leave out as erased.

use crate::edition::{HeldClaim, HeldClaims, HeldFate};
use crate::report::ImportReport;
use crate::send::{BatchSender, SendItem};
use crate::sign::LineSigner;
use crate::temporary::no_temporary_file;
use crate::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use common::failure::CommandFailure;
use model::Assertion;
use model::editions::{ClaimArchive, cell_of};
use model::lens::ClaimValue;
use model::record::{FiniteNumber, Object, Subject, Text};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// A claim from the buffer, unless that could not be read.
type ReadBack = Result<HeldClaim, CommandFailure>;

/// For some subjects of a merge, the other subjects under which their rows may have been erased.
#[derive(Clone, Debug, Default)]
pub struct OtherNames {
    /// The subjects whose erasure, or that of a value there, applies to the row.
    pub of_rows: BTreeMap<String, Vec<String>>,
    /// The subjects that may be those of other rows, so that only an erased value there applies.
    pub of_values: BTreeMap<String, Vec<String>>,
}

impl OtherNames {
    pub(super) fn is_empty(&self) -> bool {
        self.of_rows.is_empty() && self.of_values.is_empty()
    }
}

/// Counts the claims of a dry run that must be left out, or some of them.
type ErasedCount = fn(&ImportReport) -> u64;

/// Signs an import's claims for the node to check, and stores none.
#[derive(Clone, Copy)]
pub(super) struct ErasureCheck<'a> {
    pub signer: &'a LineSigner,
    pub sender: &'a BatchSender<'a>,
}

impl ErasureCheck<'_> {
    /// Leaves out the changed claims of a merge that were erased in another form, and reports them.
    pub(super) fn leave_out_other_forms(
        self,
        names: &OtherNames,
        held: &mut HeldClaims,
    ) -> Result<(), CommandFailure> {
        if !self.sender.client.refuses_erased_subjects() {
            return Ok(());
        }
        let any: ErasedCount = |it| it.summary.erased;
        let values: ErasedCount = |it| it.left_out_cells.len() as u64;
        for (names, count) in [(&names.of_rows, any), (&names.of_values, values)] {
            for round in 0..names.values().map(Vec::len).max().unwrap_or(0) {
                self.leave_out_as(held, count, |claim| {
                    let name = names.get(claim.subject.as_str())?.get(round)?;
                    let subject = Subject::new(name).ok()?;
                    Some(Assertion { subject, ..claim })
                })?;
            }
        }
        self.leave_out_as(held, values, |claim| {
            let object = parsed(&claim.object)?;
            Some(Assertion { object, ..claim })
        })?;
        self.leave_out_split(held)
    }

    /// Leaves out the changed claims whose other `form`, if they have one, is erased.
    fn leave_out_as(
        self,
        held: &mut HeldClaims,
        count: ErasedCount,
        form: impl Fn(Assertion) -> Option<Assertion>,
    ) -> Result<(), CommandFailure> {
        let in_form = |mut claim: HeldClaim| {
            claim.read.assertion = form(claim.read.assertion)?;
            Some(claim)
        };
        let mut erased = Vec::new();
        for batch in batches(changed(held)?.filter_map(|it| it.map(in_form).transpose())) {
            erased.extend(self.erased_among(&batch?, count)?);
        }
        for number in erased {
            held.set_fate(number, HeldFate::Erased);
        }
        Ok(())
    }

    /// Leaves out the lists that were erased as one text, before their column was split.
    fn leave_out_split(self, held: &mut HeldClaims) -> Result<(), CommandFailure> {
        let mut cells = BTreeSet::new();
        for batch in batches(joined_lists(changed(held)?)) {
            cells.append(&mut self.dry_run(&batch?)?.left_out_cells);
        }
        let mut erased = Vec::new();
        for claim in changed(held)?.take_while(|_| !cells.is_empty()) {
            let HeldClaim { read, number, .. } = claim?;
            let archive = ClaimArchive::of(&read.assertion);
            let cell = cell_of(archive.claim());
            if cells.contains(&cell.key()) {
                lock(self.sender.report).leave_out_value(cell);
                erased.push(number);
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

    /// Finds the numbers of the `claims` that the node would leave out, and reports those. A dry
    /// run only counts them, so a batch that has some is halved.
    fn erased_among(
        self,
        claims: &[HeldClaim],
        count: ErasedCount,
    ) -> Result<Vec<usize>, CommandFailure> {
        let mut trial = self.dry_run(claims)?;
        if count(&trial) == 0 {
            return Ok(Vec::new());
        }
        if count(&trial) >= claims.len() as u64 {
            lock(self.sender.report).take_left_out(&mut trial);
            return Ok(claims.iter().map(|it| it.number).collect());
        }
        let (first, second) = claims.split_at(claims.len() / 2);
        Ok([
            self.erased_among(first, count)?,
            self.erased_among(second, count)?,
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

/// The number or date that a text was stored as, before its column became one of texts.
fn parsed(object: &Object) -> Option<Object> {
    let Object::Text(text) = object else {
        return None;
    };
    let value = intake::parsed_text(text.as_str())?;
    match value.as_str() {
        Some(date) => Text::new(date).ok().map(Object::Text),
        None => FiniteNumber::new(value.as_f64()?).map(Object::Number),
    }
}

/// Yields one claim for each list among `claims`, whose value is a text with all its items.
fn joined_lists(claims: impl Iterator<Item = ReadBack>) -> impl Iterator<Item = ReadBack> {
    let mut claims = claims.peekable();
    let mut next = move || {
        while let Some(mut list) = claims.next().transpose()? {
            let first = &list.read.assertion;
            let is_item = |next: &Assertion| {
                (&next.subject, &next.predicate, next.validity)
                    == (&first.subject, &first.predicate, first.validity)
            };
            let mut items = vec![ClaimValue::from(&first.object).typed()];
            while let Some(Ok(item)) =
                claims.next_if(|it| it.as_ref().is_ok_and(|it| is_item(&it.read.assertion)))
            {
                items.push(ClaimValue::from(&item.read.assertion.object).typed());
                list.bytes += item.bytes;
            }
            if items.len() > 1
                && let Ok(text) = Text::new(items.join(";"))
            {
                list.read.assertion.object = Object::Text(text);
                return Ok(Some(list));
            }
        }
        Ok(None)
    };
    std::iter::from_fn(move || next().transpose())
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
