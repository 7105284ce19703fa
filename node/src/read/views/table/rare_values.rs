//! Narrows a table that is filtered by a rare value to the subjects that the text index names.
//!
//! Under every lens and at every time, a cell's value is that of a claim or a gold standard on its
//! question. So a row can meet `column = value` only if one of those has the value's fingerprint.
//! The rows of these subjects are resolved and tested as usual. In any doubt, all are scanned.

use super::own_store::stretch_of;
use super::stretch::{TableStretch, TableTask};
use crate::read::view::ReadView;
use api::database::{ReadError, TableProduct};
use model::record::{Predicate, Subject};
use model::{Home, QuestionSelector, Stamp};
use proto::{RowsRequest, ScanSelector};
use resolve::plan::{self, behind};
use search::ValueLookup;
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;

/// With more gold standards than this, or more bytes of them, tables are scanned.
const GOLD_STANDARDS_MAX: usize = 4_096;
const GOLD_BYTES_MAX: u64 = 8 << 20;
/// Number of subjects that are read for each named column, to show that it has a value.
const SAMPLES_MAX: usize = 4;
/// Number of a column's questions among which its samples are sought.
const SAMPLED_QUESTIONS_MAX: usize = 64;

/// The subjects to read in place of a whole table.
struct CandidateSubjects {
    subjects: BTreeSet<Subject>,
    /// The plan's predicates that have claims. Only a scan can show that one of them has no value.
    claimed: Vec<Predicate>,
}

/// Resolves the next local rows from the text index's candidates. Returns `None` if the caller must
/// scan the table.
pub(super) async fn narrowed_stretch(
    view: &ReadView,
    task: &Arc<TableTask>,
    request: &RowsRequest,
) -> Result<Option<TableStretch>, ReadError> {
    if lookups(task, request).next().is_none() || !reads_plain_rows(task) {
        return Ok(None);
    }
    let text = &view.gatherer.node.store.text;
    let read = format!(
        "{} {:?} {:?}",
        task.as_of, request.prefix, task.plan.conditions
    );
    let read = blake3::hash(read.as_bytes());
    if text.has_declined(&read) {
        return Ok(None);
    }
    let turn = view.gatherer.scan_cores().turn().await;
    let shared = (Arc::clone(task), request.clone(), Arc::clone(text));
    let candidates = view.read_store(move |reader, _| {
        let _turn = turn; // held until the work is done, even if the caller cancels
        let (task, request, text) = shared;
        let subjects = lookups(&task, &request).find_map(|lookup| {
            let mut subjects = text.subjects_with_value(reader, &lookup)?;
            subjects.extend(gold_subjects(reader, &lookup)?);
            Some(subjects)
        });
        Ok(subjects.and_then(|it| with_samples(it, reader, &task, &request)))
    });
    if let Some(CandidateSubjects { subjects, claimed }) = candidates.await? {
        let stretch = stretch_of(view, task, request, Some(&subjects)).await?;
        if claimed
            .iter()
            .all(|it| stretch.present.contains(it.as_str()))
        {
            return Ok(Some(stretch));
        }
    }
    text.note_declined(read);
    Ok(None)
}

/// Returns a lookup for each condition that only certain values can meet.
fn lookups<'a>(
    task: &'a TableTask,
    request: &'a RowsRequest,
) -> impl Iterator<Item = ValueLookup<'a>> {
    task.plan.conditions.iter().filter_map(move |condition| {
        let predicate = condition.column.predicate();
        let predicate = predicate.filter(|it| !task.aliases.is_unfollowed(it))?;
        Some(ValueLookup {
            prefix: request.prefix.as_ref().map_or("", Subject::as_str),
            after: request.after.as_ref().map_or("", Subject::as_str),
            predicates: task.aliases.predicates(predicate),
            fingerprints: condition.fingerprints()?,
        })
    })
}

/// Whether the task makes rows from all claims on a range of subjects.
fn reads_plain_rows(task: &TableTask) -> bool {
    let scan = plan::request(&task.plan.terms, (task.as_of, task.as_of), None, 1);
    let is_by_subject = matches!(
        scan.selector,
        ScanSelector::Indexed(
            QuestionSelector::All
                | QuestionSelector::Prefix {
                    predicate: None,
                    ..
                }
        )
    );
    is_by_subject && scan.agent.is_none() && task.plan.product == TableProduct::Rows
}

/// Returns the subjects of the matching gold standards, or `None` if not all can be read.
fn gold_subjects(reader: &StoreReader, lookup: &ValueLookup<'_>) -> Option<Vec<Subject>> {
    let all = reader.referring(
        ReferenceAnchor::GOLD_STANDARDS,
        ReferenceKind::GoldStandard,
        Stamp::MAX,
        GOLD_STANDARDS_MAX,
        GOLD_BYTES_MAX,
    );
    let all = all.ok().filter(|it| it.damaged.is_empty())?;
    let standards = all.records.iter().filter_map(|it| it.gold_standard());
    standards
        .map(|it| &it.body)
        .filter(|it| {
            lookup.matches(
                it.subject.as_str(),
                it.predicate.as_str(),
                (&it.object).into(),
            )
        })
        .map(|it| Subject::new(it.subject.as_str()).ok())
        .collect()
}

/// Adds the first subjects of each named column, so that the column is not reported as absent
/// merely because no matching row has it.
fn with_samples(
    mut subjects: BTreeSet<Subject>,
    reader: &StoreReader,
    task: &TableTask,
    request: &RowsRequest,
) -> Option<CandidateSubjects> {
    let prefix = request.prefix.as_ref().map_or("", Subject::as_str);
    let after = request.after.as_ref().and_then(behind);
    let is_own =
        |it: &Subject| request.homes.contains(Home::of(it)) && !task.aliases.is_aliased(it);
    let mut claimed = Vec::new();
    for (preferred, names) in &task.names {
        for predicate in task.aliases.predicates(preferred) {
            let column = QuestionSelector::Prefix {
                prefix: prefix.to_owned(),
                predicate: Some(predicate.clone()),
            };
            let first = reader
                .questions(&column, after.as_ref(), SAMPLED_QUESTIONS_MAX)
                .ok()?;
            let has_more = first.len() == SAMPLED_QUESTIONS_MAX;
            let own = first.into_iter().map(|it| it.subject).filter(is_own);
            let samples = Vec::from_iter(own.take(SAMPLES_MAX));
            if has_more || !samples.is_empty() {
                claimed.extend(names.iter().cloned());
            }
            subjects.extend(samples);
        }
    }
    Some(CandidateSubjects { subjects, claimed })
}
