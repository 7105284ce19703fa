//! Resolves the rows of subjects with aliases. Their names span several partitions, so owners skip
//! them, and the coordinator gathers their claims in batches.

use super::budget::{STRETCH_MEMORY_FULL, memory_per_core};
use super::rows::{RowMaker, StretchError};
use super::stretch::{TableStretch, TableTask};
use crate::read::gather::by_name::{NamedThing, read_names, under_one_name};
use crate::read::gather::owners::GatheredAnswers;
use crate::read::view::ReadView;
use api::database::{Consistency, ReadError};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::Question;
use model::record::{Predicate, Subject};
use proto::{ScanRequest, ValidMoments};
use resolve::plan::joinable_votes;
use resolve::plan::request;
use resolve::scan::companions::CompanionFinder;
use resolve::scan::{ReadCaches, SCAN_BYTES_MAX, ScannedQuestion};
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// Maximum number of subjects in a batch.
const BATCH_SUBJECTS_MAX: usize = 256;

/// Rows that each merge the claims under a subject's aliases.
pub(super) struct JoinedStretch {
    pub(super) stretch: TableStretch,
    /// The freshness and stable time of the owners that were read.
    pub(super) heard: GatheredAnswers,
    claims: usize,
    bytes: u64,
    rows_memory: usize,
}

/// A batch of aliased entities whose rows are resolved together.
#[derive(Clone)]
struct ThingBatch {
    things: Vec<NamedThing>,
    /// The predicates to read, including their aliases; empty for all.
    predicates: BTreeSet<Predicate>,
}

/// Resolves the rows displayed under `subjects`, which must be ascending. Stops early after reading
/// `claims_full` claims or filling a stretch, and fails if a batch exceeds the scan limits.
pub(super) async fn joined_stretch(
    view: &ReadView,
    task: &Arc<TableTask>,
    subjects: &[Subject],
    claims_full: usize,
) -> Result<JoinedStretch, StretchError> {
    let cores = view.gatherer.scan_cores().for_one_scan();
    let batches = subjects.chunks(subjects.len().div_ceil(cores).clamp(1, BATCH_SUBJECTS_MAX));
    let resolved = Vec::from_iter(batches.clone().map(|it| resolve_batch(view, task, it)));
    let mut resolved = stream::iter(resolved).buffered(cores);
    let mut all = JoinedStretch::empty();
    let mut parts = Vec::new();
    for batch in batches {
        let mut next = resolved.try_next().await?.ok_or(ReadError::Fault)?;
        all.heard.count_in(next.heard);
        all.claims += next.claims;
        all.bytes += next.bytes;
        all.rows_memory += next.rows_memory;
        let is_full = next.stretch.end.is_some()
            || all.claims >= claims_full
            || all.bytes >= SCAN_BYTES_MAX
            || all.rows_memory > STRETCH_MEMORY_FULL;
        if is_full && next.stretch.end.is_none() {
            next.stretch.end = batch.last().map(ToString::to_string);
        }
        parts.push(next.stretch);
        if is_full {
            break;
        }
    }
    all.stretch = TableStretch::merged(parts);
    Ok(all)
}

async fn resolve_batch(
    view: &ReadView,
    task: &Arc<TableTask>,
    subjects: &[Subject],
) -> Result<JoinedStretch, StretchError> {
    let turn = view.gatherer.scan_cores().turn().await;
    let subjects = subjects.to_vec();
    let shared = Arc::clone(task);
    let batch =
        view.read_store(move |reader, caches| ThingBatch::of(subjects, &shared, reader, caches));
    let mut batch = batch.await?;
    let mut joined = Box::pin(batch.gather(view, task)).await?;
    let task = Arc::clone(task);
    let memory_full = memory_per_core(view.gatherer.scan_cores().for_one_scan());
    let resolved = view.read_store(move |reader, caches| {
        let _turn = turn; // held until the work is done, even if the caller cancels
        let mut maker = RowMaker::new(&task, reader, caches, memory_full);
        let added = batch.resolve(&task, task.companion_finders(reader, caches), &mut maker);
        joined.rows_memory = maker.memory;
        joined.stretch = maker.stretch;
        Ok(added.map(|()| joined))
    });
    resolved.await?
}

impl JoinedStretch {
    fn empty() -> Self {
        Self {
            stretch: TableStretch::default(),
            heard: GatheredAnswers::nothing(),
            claims: 0,
            bytes: 0,
            rows_memory: 0,
        }
    }
}

impl ThingBatch {
    fn of(
        subjects: Vec<Subject>,
        task: &TableTask,
        reader: &StoreReader,
        caches: &ReadCaches,
    ) -> Result<Self, ReadError> {
        let mut rows = task.aliases.rows(task.plan.terms.selection.listed());
        let things = Vec::from_iter(subjects.into_iter().filter_map(|shown| {
            let names = rows.of(&shown);
            (names.first() == Some(&shown)).then(|| NamedThing {
                shown,
                unread: names.to_vec(),
                read: Vec::new(),
            })
        }));
        let named = Vec::from_iter(task.names.keys().filter(|_| !task.reads_all).cloned());
        let mut needed = BTreeSet::from_iter(named.iter().cloned());
        for mut finder in task.companion_finders(reader, caches) {
            for thing in &things {
                for predicate in named.iter().cloned() {
                    let subject = thing.shown.clone();
                    let companions = finder.of(&Question { subject, predicate })?;
                    needed.extend(companions.into_iter().map(|it| it.predicate));
                }
            }
        }
        let names = needed.iter().flat_map(|it| task.aliases.predicates(it));
        let predicates = names.cloned().collect();
        Ok(Self { things, predicates })
    }

    /// Reads the claims under all names in the batch. The result has statistics, but no rows yet.
    async fn gather(
        &mut self,
        view: &ReadView,
        task: &TableTask,
    ) -> Result<JoinedStretch, ReadError> {
        let terms = task.scanned_terms();
        let mut scan = request(&terms, (task.as_of, task.as_of), None, usize::MAX);
        let Some((from, _)) = task.earlier else {
            scan.recent_statements = task.scanned_statements();
            return self.read(view, terms.consistency, &scan).await;
        };
        scan.recent_statements = task.listed_statements();
        scan.valid = ValidMoments::Unknown;
        scan.votes = joinable_votes(scan.votes);
        let mut earlier = self.clone();
        let mut joined = self.read(view, terms.consistency, &scan).await?;
        // An owner checks its recent statements for one time, so long histories are read for both.
        for (earlier, later) in earlier.things.iter_mut().zip(&self.things) {
            let cut = (later.read.iter()).filter(|it| it.may_be_cut(scan.recent_statements));
            let names = BTreeSet::from_iter(cut.map(|it| &it.question.subject));
            earlier.unread.retain(|it| names.contains(it));
        }
        scan.as_of = from;
        let before = earlier.read(view, terms.consistency, &scan).await?;
        joined.heard.count_in(before.heard);
        joined.claims += before.claims;
        joined.bytes += before.bytes;
        for (earlier, later) in earlier.things.into_iter().zip(&mut self.things) {
            let records = later.read.iter().flat_map(ScannedQuestion::all_records);
            let known = BTreeSet::from_iter(records.map(StoredRecord::id));
            for mut found in earlier.read {
                found.claims.retain(|it| !known.contains(&it.record.id()));
                later.read.push(found);
            }
        }
        Ok(joined)
    }

    /// Runs `scan` on the batch's unread names.
    async fn read(
        &mut self,
        view: &ReadView,
        consistency: Consistency,
        scan: &ScanRequest,
    ) -> Result<JoinedStretch, ReadError> {
        let mut joined = JoinedStretch::empty();
        let mut unread_before = usize::MAX;
        while let unread @ 1.. = self.things.iter().map(|it| it.unread.len()).sum() {
            if unread == unread_before || joined.bytes > SCAN_BYTES_MAX {
                let bytes_max = SCAN_BYTES_MAX;
                return Err(ReadError::TooLarge { bytes_max });
            }
            unread_before = unread;
            let Self { things, predicates } = self;
            let heard = read_names(&view.gatherer, things, predicates, consistency, scan).await?;
            joined.heard.count_in(heard);
            let found = things.iter().flat_map(|it| &it.read);
            joined.claims = found.clone().map(|it| it.claims.len()).sum();
            joined.bytes = found.map(ScannedQuestion::bytes).sum();
        }
        Ok(joined)
    }

    fn resolve(
        self,
        task: &TableTask,
        mut finders: Vec<CompanionFinder<'_>>,
        maker: &mut RowMaker<'_>,
    ) -> Result<(), StretchError> {
        for thing in self.things {
            let mut found = under_one_name(&thing.shown, thing.read, &task.aliases);
            for finder in &mut finders {
                (finder.pick(&task.plan.terms, &mut found)).map_err(ReadError::from)?;
            }
            found.retain(|it| task.reads(&it.question.predicate));
            maker.add(&thing.shown, &found)?;
            if maker.is_full() {
                break;
            }
        }
        Ok(())
    }
}
