//! Finds the learned model in force for a subject, in this node's copy of the global partition.
//!
//! A learning run is valid at a given time if a curator signed it, it is not retracted, and it and
//! all its parts were accepted by then. The newest valid run whose prefix matches the subject is in
//! force.
//!
//! Each curator's runs and the decoded models are cached until the store reports a change to their
//! records. A typical look-up therefore reads no run and no part, however many runs exist.

use crate::curation::GlobalView;
use crate::curation::curated::curation_withdrawals;
use crate::derived::{Derived, DerivedValue};
use crate::error::ContextError;
use host::lock;
use model::learning::ReliabilityModel;
use model::lens::LensFeature;
use model::record::{LearnedPart, LearnedRun, OpaqueKind as _};
use model::{AgentId, RecordId, Stamp};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{IdLookup, StoreReader};
use storage::stored::StoredRecord;

/// The index list of learning runs.
pub const ALL_RUNS: ReferenceAnchor = ReferenceAnchor::list(LearnedRun::LIST.unwrap());
/// The memory for each of the two caches: curators' runs, and models in their encoded size.
const KEPT_BYTES_MAX: usize = 64 << 20;
/// An estimate of the memory that a listed run takes.
const RUN_BYTES: usize = 512;

/// Caches learning runs and decoded models across queries.
#[derive(Debug)]
pub(crate) struct LearnedCache {
    runs: Derived<AgentId, Arc<CuratorRuns>>,
    models: Derived<RecordId, Arc<LoadedModel>>,
    /// Held while a model is decoded, so that queries do not all decode a new one at once.
    loading: Mutex<()>,
}

/// A run that is in force, with its model.
#[derive(Clone, Debug)]
pub struct RunInForce {
    /// The record of the run.
    pub listed: Arc<ListedRun>,
    /// The model that the run learned.
    pub model: Arc<ReliabilityModel>,
}

/// A stored learning run, with its record id and stamp.
#[derive(Debug)]
pub struct ListedRun {
    /// The id of the record.
    pub id: RecordId,
    /// The body of the record.
    pub run: LearnedRun,
    received_at: Stamp,
}

/// Memoises look-ups of learning runs for one page of answers, all as of the same time.
#[derive(Debug, Default)]
pub struct LearnedLookup {
    curators: Option<Vec<Arc<CuratorRuns>>>,
    judged: BTreeMap<RecordId, Option<Arc<ReliabilityModel>>>,
}

/// All learning runs that one agent signed, indexed by subject prefix.
#[derive(Debug)]
struct CuratorRuns {
    /// The runs for each subject prefix, in ascending order of [`ListedRun::rank`].
    by_prefix: BTreeMap<String, Vec<Arc<ListedRun>>>,
    /// The lengths of the prefixes in bytes.
    lengths: BTreeSet<usize>,
}

#[derive(Debug)]
struct LoadedModel {
    /// The model, and the time by which all its parts were accepted. `None` if a part is missing or
    /// the parts do not decode.
    whole: Option<(Stamp, Arc<ReliabilityModel>)>,
    bytes: usize,
}

impl LearnedLookup {
    /// Returns the run in force for a subject, if any.
    pub fn in_force(
        &mut self,
        view: GlobalView<'_>,
        subject: &str,
    ) -> Result<Option<RunInForce>, ContextError> {
        let curators = match &mut self.curators {
            Some(known) => known,
            unknown @ None => unknown.insert(view.runs_of_curators()?),
        };
        let lists = curators.iter();
        let lists = lists.flat_map(|runs| runs.covering(subject, view.as_of));
        let mut lists: Vec<_> = lists.collect();
        while let Some(listed) = take_newest(&mut lists) {
            let model = match self.judged.get(&listed.id) {
                Some(known) => known.clone(),
                None => {
                    let model = view.model_if_counts(listed)?;
                    self.judged.insert(listed.id, model.clone());
                    model
                }
            };
            if let Some(model) = model {
                let listed = Arc::clone(listed);
                return Ok(Some(RunInForce { listed, model }));
            }
        }
        Ok(None)
    }

    /// Whether all subjects under `prefix` have the same run in force, or all have none.
    pub fn is_uniform(&mut self, view: GlobalView<'_>, prefix: &str) -> Result<bool, ContextError> {
        let id = |found: Option<RunInForce>| found.map(|found| found.listed.id);
        let outer = id(self.in_force(view, prefix)?);
        let curators = self.curators.clone().unwrap_or_default();
        for inner in curators.iter().flat_map(|runs| runs.by_prefix.keys()) {
            if inner.starts_with(prefix) && id(self.in_force(view, inner)?) != outer {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl GlobalView<'_> {
    fn runs_of_curators(self) -> Result<Vec<Arc<CuratorRuns>>, ContextError> {
        let curators = &self.standing.curators;
        if !self.standing.has(LensFeature::Learning)
            || curators.is_empty()
            || !self
                .reader
                .may_be_referred_to(ALL_RUNS, ReferenceKind::Opaque, curators)?
        {
            return Ok(Vec::new());
        }
        let runs = curators.iter();
        runs.map(|curator| self.caches.learned.runs_of(self.reader, curator))
            .collect()
    }

    fn model_if_counts(
        self,
        listed: &ListedRun,
    ) -> Result<Option<Arc<ReliabilityModel>>, ContextError> {
        let authors = listed.run.authors.as_slice();
        let barred = self.standing.admission.bar(authors, listed.received_at);
        let is_curators = (self.standing).has_curator::<AgentId>(authors, listed.received_at);
        if listed.received_at > self.as_of || barred.is_some() || !is_curators {
            return Ok(None);
        }
        let withdrawn =
            curation_withdrawals(self.reader, (listed.id, authors), self.standing, self.as_of)?;
        if let Some(position) = withdrawn.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        if !withdrawn.records.is_empty() {
            return Ok(None);
        }
        let whole = self
            .caches
            .learned
            .model_of(self.reader, listed)?
            .whole
            .clone();
        Ok(whole.and_then(|(since, model)| (since <= self.as_of).then_some(model)))
    }
}

impl Default for LearnedCache {
    fn default() -> Self {
        Self {
            runs: Derived::new(KEPT_BYTES_MAX),
            models: Derived::new(KEPT_BYTES_MAX),
            loading: Mutex::default(),
        }
    }
}

impl LearnedCache {
    fn runs_of(
        &self,
        reader: &StoreReader,
        curator: &AgentId,
    ) -> Result<Arc<CuratorRuns>, ContextError> {
        let read = |reader: &StoreReader| CuratorRuns::read(reader, curator).map(Arc::new);
        self.runs.get_or_read(reader, *curator, read)
    }

    fn model_of(
        &self,
        reader: &StoreReader,
        listed: &ListedRun,
    ) -> Result<Arc<LoadedModel>, ContextError> {
        if let Some(kept) = self.models.get(reader, &listed.id) {
            return Ok(kept);
        }
        let _turn = lock(&self.loading);
        let read = |reader: &StoreReader| LoadedModel::read(reader, &listed.run).map(Arc::new);
        self.models.get_or_read(reader, listed.id, read)
    }
}

impl DerivedValue for Arc<CuratorRuns> {
    fn bytes(&self) -> usize {
        self.by_prefix.values().map(Vec::len).sum::<usize>() * RUN_BYTES
    }
}

impl DerivedValue for Arc<LoadedModel> {
    fn bytes(&self) -> usize {
        self.bytes
    }
}

impl ListedRun {
    /// Orders runs by how recent their input was, so that the order survives an import that gives
    /// them new stamps. That time is capped at the run's own stamp.
    fn rank(&self) -> (Stamp, Stamp, Reverse<RecordId>) {
        let seen = self.run.as_of.min(self.received_at);
        (seen, self.received_at, Reverse(self.id))
    }
}

impl CuratorRuns {
    fn read(reader: &StoreReader, curator: &AgentId) -> Result<Self, ContextError> {
        let mut by_prefix = BTreeMap::<String, Vec<_>>::new();
        let mut take = |record: StoredRecord| {
            if let Some(run) = record.view::<LearnedRun>() {
                let list = by_prefix.entry(run.beginning().to_owned()).or_default();
                list.push(Arc::new(ListedRun {
                    id: record.id(),
                    received_at: record.stamp(),
                    run,
                }));
            }
        };
        let visited = reader.visit_referring(
            ALL_RUNS.by_agent(curator),
            ReferenceKind::Opaque,
            LogPosition::START,
            Stamp::MAX,
            &mut take,
        )?;
        if let Some(position) = visited.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        for list in by_prefix.values_mut() {
            list.sort_by_key(|listed| listed.rank());
        }
        Ok(Self {
            lengths: by_prefix.keys().map(String::len).collect(),
            by_prefix,
        })
    }

    /// Yields, for each prefix of `subject`, the runs that may have existed at `as_of`.
    fn covering<'r>(
        &'r self,
        subject: &'r str,
        as_of: Stamp,
    ) -> impl Iterator<Item = &'r [Arc<ListedRun>]> {
        self.lengths.iter().filter_map(move |length| {
            let list = self.by_prefix.get(subject.get(..*length)?)?;
            list.get(..list.partition_point(|listed| listed.rank().0 <= as_of))
        })
    }
}

impl LoadedModel {
    fn read(reader: &StoreReader, run: &LearnedRun) -> Result<Self, ContextError> {
        let mut loaded = Self {
            whole: None,
            bytes: 0,
        };
        let mut encoded = Vec::new();
        let mut since = Stamp::ZERO;
        for id in &run.parts {
            let record = match reader.get(id)? {
                IdLookup::Found(record) => record,
                IdLookup::Damaged(position) => {
                    return Err(ContextError::Damaged(position.to_string()));
                }
                IdLookup::Erased(_) | IdLookup::Absent => return Ok(loaded),
            };
            let Some(part) = record.view::<LearnedPart>() else {
                return Ok(loaded);
            };
            encoded.extend(part.data);
            since = since.max(record.stamp());
        }
        loaded.whole = ReliabilityModel::decode(&encoded).map(|model| (since, Arc::new(model)));
        loaded.bytes = encoded.len();
        Ok(loaded)
    }
}

/// Pops the newest run across all `lists`, each of which is sorted oldest first.
fn take_newest<'r>(lists: &mut [&'r [Arc<ListedRun>]]) -> Option<&'r Arc<ListedRun>> {
    let lists = lists.iter_mut();
    let newest = lists.max_by_key(|list| list.last().map(|listed| listed.rank()))?;
    newest.split_off_last()
}
