//! Iterates over a table in subject order, one batch of rows at a time.
//!
//! Owners resolve their own partitions and send rows, and this node adds the rows of aliased
//! subjects. It falls back to gathering all claims, as a query does, under `consistency=all` or if
//! all owners of a partition fail, are behind, or run an earlier release.

use super::budget::{STRETCH_MEMORY_FULL, SUBJECT_BYTES_MAX, too_large};
use super::joined::joined_stretch;
use super::own_store::own_stretch;
use super::rows::{RowMaker, StretchError};
use super::stretch::{TableStretch, TableTask};
use super::two_reads::{changes_plan, counted_subjects, needs_two_reads};
use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use crate::read::gather::cover::OwnerReply;
use crate::read::gather::owners::older;
use crate::read::gather::tenure::HomeTenure;
use crate::read::page::gather_page;
use crate::read::view::ReadView;
use crate::read::views::merges::unfinished_merges;
use ::cluster::NodeId;
use api::database::{
    AnswerPage, Consistency, ReadError, TableGap, TablePlan, TableProduct, TableReading,
};
use model::record::Subject;
use model::search::SubjectPart;
use model::{Home, Stamp, SubjectPrefix};
use node_transport::rpc::CallError;
use proto::{HomeSet, RowsRequest};
use resolve::plan::{WantedClaims, behind};
use resolve::scan::ScannedQuestion;
use std::collections::{BTreeMap, VecDeque};
use std::num::NonZeroUsize;
use std::sync::Arc;

/// Approximate number of claims scanned for the first batch of rows. It doubles with each batch, up
/// to `CLAIMS_MAX`.
const FIRST_CLAIMS: u32 = 2_048;
const CLAIMS_MAX: u32 = 16_384;
/// A batch of table rows may read this many times its usual number of claims for subjects with
/// aliases, since most aliases sort outside the batch's subject range.
const JOINED_CLAIMS_FACTOR: usize = 4;
/// How many questions are gathered at once.
const GATHERED_QUESTIONS: NonZeroUsize = NonZeroUsize::new(1_000).unwrap();

/// Reads a table in subject order, one batch of rows at a time.
pub(crate) struct TableWalk {
    view: ReadView,
    pub(super) task: Arc<TableTask>,
    /// The remaining subject ranges that the client may read; `None` stands for all subjects.
    parts: VecDeque<Option<SubjectPart>>,
    /// The last subject that has been read.
    pub(super) after: Option<Subject>,
    /// If the subject `after` has more rows, the index of the next one.
    pub(super) next_row: Option<u32>,
    claims: u32,
    /// Whether partition owners resolve the rows. Once they have failed, this node fetches the
    /// claims and resolves them itself.
    pub(super) asks_owners: bool,
    pub(super) reading: TableReading,
}

/// An owner's batch of rows, with its freshness and stable time.
struct OwnedStretch {
    stretch: TableStretch,
    age_ms: Option<u64>,
    stable_at: Option<Stamp>,
}

impl OwnerReply for OwnedStretch {}

impl TableWalk {
    /// Starts reading a table, and pins its `as_of`.
    pub(crate) async fn begin(view: &ReadView, plan: TablePlan) -> Result<Self, ReadError> {
        let view = view.with(plan.terms.consistency).await?.into_owned();
        let as_of = (view.scan_time(plan.terms.consistency, plan.terms.as_of)).await?;
        let hears_all =
            plan.terms.consistency == Consistency::All && !view.gatherer.node.is_alone();
        let page = AnswerPage {
            freshness_ms: view.global_age_ms,
            stable_at: view.global_stable_at,
            ..view.empty_page(as_of)
        };
        let mut gaps = BTreeMap::new();
        if plan.product == TableProduct::Rows && plan.after.is_none() {
            let count = Box::pin(unfinished_merges(&view, &plan, as_of)).await?;
            gaps.extend((count > 0).then_some((TableGap::UnfinishedMerge, count)));
        }
        let parts = match plan.terms.selection.readable() {
            None => VecDeque::new(),
            Some(parts) if parts.is_empty() => [None].into(),
            Some(parts) => parts.into_iter().map(Some).collect(),
        };
        let task = Arc::new(TableTask::new(&view, plan, as_of).await?);
        let plan = &task.plan;
        Ok(Self {
            parts,
            after: None,
            next_row: None,
            claims: if plan.product == TableProduct::Rows
                && plan.terms.limit.get() < FIRST_CLAIMS as usize
            {
                FIRST_CLAIMS
            } else {
                CLAIMS_MAX
            },
            asks_owners: !hears_all && !Box::pin(needs_two_reads(&view, &task)).await?,
            reading: TableReading {
                page,
                gaps,
                absent: plan.predicates().map(ToString::to_string).collect(),
            },
            task,
            view,
        })
    }

    /// Returns the time as of which the table is read.
    pub(crate) fn as_of(&self) -> Stamp {
        self.task.as_of
    }

    /// Whether the whole table has been read.
    pub(super) fn is_over(&self) -> bool {
        self.parts.is_empty()
    }

    /// Reads the next batch of rows, which may be empty. Returns `None` at the end of the table.
    pub(crate) async fn next(&mut self) -> Result<Option<TableStretch>, ReadError> {
        let Some(part) = self.parts.front().cloned() else {
            return Ok(None);
        };
        if let Some((first_row, subject)) = self.next_row.zip(self.after.clone()) {
            let _turn = self.view.gatherer.scan_cores().turn().await;
            let mut stretch = self.only(&subject, first_row).await?;
            stretch.end = Some(subject.to_string());
            self.next_row = stretch.next_row;
            return Ok(Some(stretch));
        }
        let stretch = match Box::pin(self.by_owners(part.as_ref())).await {
            Some(stretch) => stretch,
            None => Box::pin(self.gathered(part, self.after.clone(), 0)).await?,
        };
        self.next_row = stretch.next_row;
        self.claims = (self.claims * 2).min(CLAIMS_MAX);
        let last = stretch
            .end
            .iter()
            .chain(stretch.rows.last().map(|row| &row.subject));
        let last = last
            .chain(stretch.statements.last().map(|it| &it.subject))
            .chain(stretch.changes.iter().map(|(subject, _)| subject))
            .chain(stretch.gaps.iter().map(|(subject, _)| subject))
            .max();
        if let Some(last) = last {
            self.after = Some(Subject::new(last).or(Err(ReadError::Fault))?);
        }
        if stretch.end.is_none() {
            self.parts.pop_front();
        }
        Ok(Some(stretch))
    }

    /// Reads the rows of one subject from the index `first_row` on, as many as fit in a stretch.
    /// The result is empty if the subject is outside the table.
    pub(crate) async fn only(
        &mut self,
        subject: &Subject,
        first_row: u32,
    ) -> Result<TableStretch, ReadError> {
        if !self
            .parts
            .iter()
            .any(|part| part.as_ref().is_none_or(|it| it.contains(subject)))
        {
            return Ok(TableStretch::default());
        }
        Box::pin(self.gathered(Some(SubjectPart::One(subject.clone())), None, first_row)).await
    }

    /// Adds a batch's gaps and present columns to the summary. Call it after trimming the batch to
    /// what the client gets.
    pub(crate) fn note(&mut self, stretch: &TableStretch) {
        for (_, gap) in &stretch.gaps {
            *self.reading.gaps.entry(*gap).or_default() += 1;
        }
        self.reading
            .absent
            .retain(|name| !stretch.present.contains(name));
    }

    pub(crate) fn end(mut self) -> TableReading {
        let page = &mut self.reading.page;
        page.may_be_incomplete = self.view.may_be_incomplete(|_| true);
        self.view.mark_if_cut_off(page);
        self.reading
    }

    /// Has the owners resolve the next batch. Returns `None` if the caller must gather the claims
    /// instead, which also surfaces any error.
    async fn by_owners(&mut self, part: Option<&SubjectPart>) -> Option<TableStretch> {
        let (prefix, homes) = match part {
            Some(SubjectPart::One(subject)) if self.task.is_listed_by_its_owner() => {
                (None, HomeSet::from_iter([Home::of(subject)]))
            }
            Some(SubjectPart::One(_)) => return None,
            Some(SubjectPart::Beginning(prefix)) => (Some(prefix.clone()), HomeSet::all()),
            None => (None, HomeSet::all()),
        };
        if !std::mem::take(&mut self.asks_owners) {
            return None;
        }
        let plan = &self.task.plan;
        let readable = plan.terms.selection.within.prefixes();
        let request = RowsRequest {
            query: plan.query.clone(),
            readable: readable.map_or_else(|| Vec::from_iter(SubjectPrefix::parse("*")), Vec::from),
            prefix,
            after: self.after.clone(),
            homes,
            as_of: self.task.as_of,
            claims: self.claims,
            aliases: self.task.aliases.set.digest,
        };
        let ask = |owner, homes| {
            let request = request.clone();
            self.ask(owner, RowsRequest { homes, ..request })
        };
        let mut stretches = Vec::new();
        for (_, owned) in self.view.gatherer.ask_owners(homes, ask).await.ok()? {
            self.count_in(owned.age_ms, owned.stable_at);
            stretches.push(owned.stretch);
        }
        let end = stretches.iter().filter_map(|it| it.end.as_ref()).min();
        let end = end.map(Subject::new).transpose().ok()?;
        stretches.push(Box::pin(self.joined(part, end.as_ref())).await?);
        let stretch = TableStretch::merged(stretches);
        self.asks_owners = stretch
            .gaps
            .iter()
            .all(|(_, gap)| *gap != TableGap::Damaged);
        self.asks_owners.then_some(stretch)
    }

    /// Resolves the next rows of aliased subjects, up to `end`. Returns `None` if a read fails.
    async fn joined(
        &mut self,
        part: Option<&SubjectPart>,
        end: Option<&Subject>,
    ) -> Option<TableStretch> {
        let after = self.after.as_ref();
        let subjects_max = self.claims as usize;
        let mut subjects = self
            .task
            .aliases
            .aliased_subjects(part, after, end, subjects_max);
        let cut_at = subjects.get(subjects_max - 1).map(ToString::to_string);
        subjects.retain(|it| Some(it) != after);
        let claims_full = self.claims as usize * JOINED_CLAIMS_FACTOR;
        loop {
            match joined_stretch(&self.view, &self.task, &subjects, claims_full).await {
                Ok(mut joined) => {
                    self.count_in(joined.heard.freshness_ms, joined.heard.stable_at);
                    joined.stretch.end = joined.stretch.end.or(cut_at);
                    return Some(joined.stretch);
                }
                Err(StretchError::Lacks(part)) => self.task = Arc::new(self.task.reading(part)),
                Err(StretchError::Read(_)) => return None,
            }
        }
    }

    /// Has `owner` resolve its rows. Unlike claims, the rows of owners that are not in sync cannot
    /// be merged, so such an owner counts as failed.
    async fn ask(&self, owner: NodeId, request: RowsRequest) -> Result<OwnedStretch, AskError> {
        let ClaimGatherer { node, replica, .. } = &*self.view.gatherer;
        let homes = request.homes;
        if !node.is_alone() && !homes.iter().all(|home| replica.is_eligible(owner, home)) {
            let why = CallError::Refused("it is not in sync".to_owned());
            return Err(AskError::Call(why));
        }
        if owner == node.id {
            let tenure = HomeTenure::begin(node, homes);
            let is_fresh = node.is_alone() || self.view.gatherer.is_current();
            let age_ms = is_fresh
                .then_some(0)
                .or_else(|| replica.cutoff_age_ms(&homes));
            let stable_at = replica.stable_at(&homes);
            let stretch = own_stretch(&self.view, &self.task, &request).await;
            tenure.confirm()?;
            return Ok(OwnedStretch {
                stretch: stretch.map_err(AskError::Own)?,
                age_ms,
                stable_at,
            });
        }
        node.finish_learning();
        let reply = node.peers.rows(owner, request, node.settings.read_deadline);
        let reply = reply.await.map_err(AskError::Call)?;
        let malformed = |error: serde_json::Error| CallError::Malformed(error.to_string());
        let stretch = serde_json::from_slice(&reply.stretch).map_err(malformed);
        Ok(OwnedStretch {
            stretch: stretch.map_err(AskError::Call)?,
            age_ms: Some(reply.cutoff_age_ms),
            stable_at: reply.stable_at,
        })
    }

    /// Builds the next batch of rows by gathering the claims and resolving them on this node.
    async fn gathered(
        &mut self,
        part: Option<SubjectPart>,
        after: Option<Subject>,
        first_row: u32,
    ) -> Result<TableStretch, ReadError> {
        if let Some(plan) = changes_plan(&self.task) {
            let counted = counted_subjects(&self.view, &self.task, &plan, part, after.as_ref());
            let (stretch, heard) = Box::pin(counted).await?;
            self.count_in(heard.freshness_ms, heard.stable_at);
            return Ok(stretch);
        }
        loop {
            let (found, end) = self.whole_subjects(part.clone(), after.as_ref()).await?;
            let task = Arc::clone(&self.task);
            let resolved = self.view.read_store(move |reader, caches| {
                let mut maker = RowMaker::new(&task, reader, caches, STRETCH_MEMORY_FULL);
                maker.stretch.first_row = first_row;
                maker.stretch.end = end.map(|subject| subject.to_string());
                let mut subjects =
                    found.chunk_by(|one, next| one.question.subject == next.question.subject);
                let added = subjects.try_for_each(|all| {
                    all.first()
                        .filter(|_| !maker.is_full())
                        .map_or(Ok(()), |it| maker.add(&it.question.subject, all))
                });
                Ok(added.map(|()| maker.stretch))
            });
            match resolved.await? {
                Ok(stretch) => return Ok(stretch),
                Err(StretchError::Lacks(part)) => self.task = Arc::new(self.task.reading(part)),
                Err(StretchError::Read(error)) => return Err(error),
            }
        }
    }

    /// Gathers all questions on the next subjects. Also returns the last subject if more may
    /// follow.
    async fn whole_subjects(
        &mut self,
        part: Option<SubjectPart>,
        after: Option<&Subject>,
    ) -> Result<(Vec<ScannedQuestion>, Option<Subject>), ReadError> {
        let mut terms = self.task.scanned_terms();
        terms.limit = GATHERED_QUESTIONS;
        terms.after = after.and_then(behind);
        if let Some(part) = part.filter(|_| terms.selection.subject.is_none()) {
            terms.selection.narrow(part);
        }
        if !self.task.reads_all && self.task.names.len() == 1 {
            terms.selection.predicate = self.task.names.keys().next().cloned();
        }
        let mut found = Vec::new();
        loop {
            let wanted = WantedClaims::Recent(self.task.scanned_statements());
            let gathered = Box::pin(gather_page(&self.view, &terms, wanted)).await?;
            self.count_in(gathered.page.freshness_ms, gathered.page.stable_at);
            found.extend(gathered.found);
            let next = gathered.page.next;
            let whole = found.partition_point(|it| {
                next.as_ref()
                    .is_none_or(|next| it.question.subject < next.subject)
            });
            let end = found
                .get(whole.wrapping_sub(1))
                .map(|last| last.question.subject.clone());
            found.truncate(if end.is_some() { whole } else { usize::MAX });
            found.retain(|it| self.task.reads(&it.question.predicate));
            match next {
                None => return Ok((found, None)),
                Some(_) if end.is_some() => return Ok((found, end)),
                Some(next)
                    if found.iter().map(ScannedQuestion::bytes).sum::<u64>()
                        > SUBJECT_BYTES_MAX =>
                {
                    return Err(too_large(&next.subject, "too many claims"));
                }
                next => terms.after = next,
            }
        }
    }

    fn count_in(&mut self, age_ms: Option<u64>, stable_at: Option<Stamp>) {
        let page = &mut self.reading.page;
        page.freshness_ms = older(page.freshness_ms, age_ms);
        page.stable_at = page.stable_at.min(stable_at);
    }
}
