//! Asks the node, by dry runs, which of a file's changed claims it would leave out as erased.

use crate::edition::{HeldClaim, HeldClaims, HeldFate};
use crate::report::ImportReport;
use crate::send::{BatchSender, SendItem};
use crate::sign::{LineSigner, ReadClaim};
use crate::temporary::no_temporary_file;
use crate::units::is_unit;
use crate::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use api_types::ErasedMatch;
use common::failure::CommandFailure;
use host::text_input::composed;
use model::Assertion;
use model::editions::{ClaimArchive, cell_of};
use model::erasure::RULES_SINCE;
use model::lens::ClaimValue;
use model::record::{FiniteNumber, Object, Subject, Text};
use serde_json::Value;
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
        for (names, count) in [(&names.of_rows, any), (&names.of_values, ERASED_VALUES)] {
            if !names.is_empty() {
                self.leave_out_as(held, count, |read| {
                    renamed(&read.assertion, names).collect()
                })?;
            }
        }
        if self.signer.shares.may_have_erased_values {
            self.leave_out_split(held)?;
            self.leave_out_other_readings(names, held)?;
        }
        Ok(())
    }

    /// Leaves out the cells that were erased while their column had another type.
    fn leave_out_other_readings(
        self,
        names: &OtherNames,
        held: &mut HeldClaims,
    ) -> Result<(), CommandFailure> {
        // The text `3.10` may be the erased number 3.1, but it corrects the erased text `3.1`.
        let matching = match self.signer.format >= RULES_SINCE {
            true => ErasedMatch::SameType,
            false => ErasedMatch::AnyType,
        };
        let client = &self.sender.client.clone().refusing_erased(matching);
        let sender = &BatchSender {
            client,
            ..*self.sender
        };
        ErasureCheck { sender, ..self }.leave_out_as(held, ERASED_VALUES, |read| {
            let mut forms = Vec::new();
            for object in other_readings(read) {
                let claim = Assertion {
                    object,
                    ..read.assertion.clone()
                };
                forms.extend(renamed(&claim, &names.of_rows));
                forms.extend(renamed(&claim, &names.of_values));
                forms.push(claim);
            }
            forms
        })
    }

    /// Leaves out the changed claims of which one of the other `forms` is erased.
    fn leave_out_as(
        self,
        held: &mut HeldClaims,
        count: ErasedCount,
        forms: impl Fn(&ReadClaim) -> Vec<Assertion>,
    ) -> Result<(), CommandFailure> {
        // Each round tries one form of each claim, so that the node counts no claim twice.
        let (mut round, mut rounds) = (0, 1);
        while round < rounds {
            let mut in_form = |mut claim: HeldClaim| {
                let forms = forms(&claim.read);
                rounds = rounds.max(forms.len());
                claim.read.assertion = forms.into_iter().nth(round)?;
                Some(claim)
            };
            let mut erased = Vec::new();
            let tried = changed(held)?.filter_map(|it| it.map(&mut in_form).transpose());
            for batch in batches(tried) {
                erased.extend(self.erased_among(&batch?, count)?);
            }
            for number in erased {
                held.set_fate(number, HeldFate::Erased);
            }
            round += 1;
        }
        Ok(())
    }

    /// Leaves out the lists that were erased as one text, before their column was split.
    fn leave_out_split(self, held: &mut HeldClaims) -> Result<(), CommandFailure> {
        let unsplit = |mut claim: HeldClaim| {
            claim.read.assertion.object = object_of(&claim.read.written.list.take()?.into())?;
            Some(claim)
        };
        let mut first_items = BTreeSet::new();
        for batch in batches(changed(held)?.filter_map(|it| it.map(unsplit).transpose())) {
            first_items.extend(self.erased_among(&batch?, ERASED_VALUES)?);
        }
        let mut erased = Vec::from_iter(first_items.iter().copied());
        let mut erased_list = None;
        for claim in changed(held)?.take_while(|_| !first_items.is_empty()) {
            let claim = claim?;
            let archive = ClaimArchive::of(&claim.read.assertion);
            let cell = cell_of(archive.claim());
            let list = Some((claim.line, cell.key()));
            if first_items.contains(&claim.number) {
                erased_list = list;
            } else if list == erased_list {
                lock(self.sender.report).leave_out_value(cell);
                erased.push(claim.number);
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

/// The values that a claim's cell has in columns of other types. The node itself recognises those
/// that are printed like the claim's.
fn other_readings(read: &ReadClaim) -> Vec<Object> {
    let printed = |object: &Object| ClaimValue::from(object).typed();
    let own = printed(&read.assertion.object);
    let readings = intake::all_readings(read.written.value.as_ref().unwrap_or(&own), is_unit);
    let readings = readings.iter().filter_map(object_of);
    readings.filter(|it| printed(it) != own).collect()
}

fn object_of(value: &Value) -> Option<Object> {
    match value {
        Value::String(text) => Text::new(composed(text)).ok().map(Object::Text),
        Value::Number(number) => FiniteNumber::new(number.as_f64()?).map(Object::Number),
        Value::Bool(truth) => Some(Object::Boolean(*truth)),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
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
