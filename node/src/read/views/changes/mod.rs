//! Lists the answers that differ between two times. This module picks the questions to compare.

mod stretch;

use crate::read::gather::lookup::find_record;
use crate::read::view::ReadView;
use crate::read::views::search::{count_claims, search};
use api::database::{ChangesPage, ChangesPlan, CountPlan, ReadError, SearchPlan};
use futures_util::future::try_join_all;
use model::record::Subject;
use model::search::{ClaimSearch, CountedField, SubjectPart};
use model::{RecordBody, Stamp};
use resolve::plan::behind;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::time::Duration;
use stretch::compare_stretch;
pub(crate) use stretch::count_stretch;

/// A page ends early, with a cursor, after this much time.
const PAGE_TIME_MAX: Duration = Duration::from_millis(100);
/// How many questions are compared at once, and how many subjects with new claims are fetched.
const BATCH: NonZeroUsize = NonZeroUsize::new(256).unwrap();
/// How many subjects are compared at once.
const IN_FLIGHT_MAX: usize = 16;

/// One page of changes, in the order of their questions.
pub(crate) async fn changes(view: &ReadView, plan: &ChangesPlan) -> Result<ChangesPage, ReadError> {
    let view = &*view.with(plan.terms.consistency).await?;
    let selection = &plan.terms.selection;
    if selection.is_one_question() {
        return compare_stretch(view, plan, None, None).await;
    }
    let mut walk = ChangesWalk {
        view,
        plan,
        page: ChangesPage::default(),
        deadline: view.monotonic() + PAGE_TIME_MAX,
    };
    let listed = || Some(vec![SubjectPart::Beginning(selection.prefix.clone()?)]);
    match selection
        .within
        .parts(selection.prefix.as_ref())
        .or_else(listed)
    {
        Some(parts) if parts.is_empty() => {}
        parts if plan.only_claimed => walk.claimed(parts.unwrap_or_default()).await?,
        Some(parts) => walk.all(parts.iter().map(Some).collect()).await?,
        None => walk.all(vec![None]).await?,
    }
    Ok(walk.page)
}

/// Returns the time range of the matching claims that cite a source, starting just before the
/// first. `None` if the search names no source or matches nothing.
pub(crate) async fn import_times(
    view: &ReadView,
    claims: ClaimSearch,
) -> Result<Option<RangeInclusive<Stamp>>, ReadError> {
    let latest_until = |until| {
        let plan = SearchPlan {
            amounts: None,
            search: ClaimSearch {
                until,
                ..claims.clone()
            },
            limit: NonZeroUsize::MIN,
            weights: None,
            waits: true,
            aliases: None,
        };
        async move {
            Ok::<_, ReadError>(
                search(view, plan)
                    .await?
                    .found
                    .first()
                    .map(|it| it.accepted),
            )
        }
    };
    let (Some(source), Some(last)) = (claims.source, latest_until(claims.until).await?) else {
        return Ok(None);
    };
    // A source is usually accepted before its claims. If not, search backwards in doubling steps.
    let stored = find_record(&view.gatherer, source, None).await.ok();
    let stored = stored.filter(|it| matches!(it.envelope.body(), RecordBody::Source(_)));
    let mut before = stored
        .map_or(last, |source| source.received_at.min(last))
        .previous();
    let mut step_ms = 1_u64;
    while let Some(earlier) = latest_until(Some(before)).await? {
        before = Stamp::end_of_ms(earlier.ms().saturating_sub(step_ms));
        step_ms = step_ms.saturating_mul(2);
    }
    Ok(Some(before..=last))
}

/// Fills one page of changes. The page is complete once its `next` cursor is set.
struct ChangesWalk<'a> {
    view: &'a ReadView,
    plan: &'a ChangesPlan,
    page: ChangesPage,
    deadline: Duration,
}

impl ChangesWalk<'_> {
    /// Compares all questions in the given subject ranges; `None` stands for all subjects.
    async fn all(&mut self, parts: Vec<Option<&SubjectPart>>) -> Result<(), ReadError> {
        let mut after = self.plan.terms.after.clone();
        for part in parts {
            while part.is_none_or(|part| part.ends_behind(after.as_ref().map(|it| &it.subject))) {
                self.add(compare_stretch(self.view, self.plan, part, after.clone()).await?);
                match self.page.next {
                    None => break,
                    Some(_) if self.is_spent() => return Ok(()),
                    Some(_) => after = self.page.next.take(),
                }
            }
        }
        Ok(())
    }

    /// Compares only subjects that received a claim between the two times, under any of their
    /// names.
    async fn claimed(&mut self, parts: Vec<SubjectPart>) -> Result<(), ReadError> {
        let mut after = self.plan.terms.after.as_ref().map(|it| it.subject.clone());
        if let Some(begun) = after.clone() {
            self.all(vec![Some(&SubjectPart::One(begun))]).await?;
        }
        while self.page.next.is_none() {
            let (subjects, end) = self.claimed_subjects(&parts, after.as_ref()).await?;
            let mut chunks = subjects.chunks(IN_FLIGHT_MAX);
            while let Some(subjects) = chunks.next() {
                let parts = Vec::from_iter(subjects.iter().cloned().map(SubjectPart::One));
                let compared = parts
                    .iter()
                    .map(|it| compare_stretch(self.view, self.plan, Some(it), None));
                for stretch in try_join_all(Vec::from_iter(compared)).await? {
                    self.add(stretch);
                }
                if self.page.next.is_none() && chunks.len() > 0 && self.is_spent() {
                    self.page.next = subjects.last().and_then(behind);
                }
                if self.page.next.is_some() {
                    return Ok(());
                }
            }
            let Some(end) = end else { break };
            self.page.next = behind(&end).filter(|_| self.is_spent());
            after = Some(end);
        }
        Ok(())
    }

    /// Returns the next batch of subjects with new claims, in ascending order, and the subject
    /// after which to resume if more may follow.
    async fn claimed_subjects(
        &mut self,
        parts: &[SubjectPart],
        after: Option<&Subject>,
    ) -> Result<(Vec<Subject>, Option<Subject>), ReadError> {
        let selection = &self.plan.terms.selection;
        let claimed = self.with_claims(parts.to_vec(), after).await?;
        let mut end = claimed.get(BATCH.get() - 1).cloned();
        let mut subjects = BTreeSet::from_iter(claimed);
        if selection.follow_aliases {
            let aliases = self
                .view
                .aliases_within(&selection.within, self.plan.to)
                .await?;
            let list = selection.prefix.clone().map(SubjectPart::Beginning);
            let aliased = aliases.aliased_subjects(list.as_ref(), after, None, BATCH.get());
            end = end
                .into_iter()
                .chain(aliased.get(BATCH.get() - 1).cloned())
                .min();
            let mut rows = aliases.rows(Vec::from_iter(list));
            let mut shown_under = BTreeMap::new();
            for subject in aliased.iter().filter(|it| Some(*it) > after) {
                if let [shown, others @ ..] = &*rows.of(subject)
                    && shown == subject
                {
                    shown_under.extend(others.iter().map(|name| (name.clone(), subject)));
                }
            }
            let others = Vec::from_iter(shown_under.keys().cloned().map(SubjectPart::One));
            for others in others.chunks(BATCH.get()) {
                for name in self.with_claims(others.to_vec(), None).await? {
                    subjects.extend(shown_under.get(&name).copied().cloned());
                }
            }
        }
        subjects.retain(|subject| end.as_ref().is_none_or(|end| subject <= end));
        Ok((subjects.into_iter().collect(), end))
    }

    async fn with_claims(
        &mut self,
        subjects: Vec<SubjectPart>,
        after: Option<&Subject>,
    ) -> Result<Vec<Subject>, ReadError> {
        let selection = &self.plan.terms.selection;
        let plan = CountPlan {
            search: ClaimSearch {
                subjects,
                predicate: selection
                    .predicate
                    .clone()
                    .filter(|_| !selection.follow_aliases),
                source: self.plan.source,
                after: self.plan.from,
                until: Some(self.plan.to),
                ..ClaimSearch::default()
            },
            field: CountedField::Subject,
            after: after.map(Subject::to_string).unwrap_or_default(),
            limit: BATCH,
            waits: true,
        };
        let counted = count_claims(self.view, plan).await?;
        self.page.may_be_incomplete |= counted.is_behind;
        Ok(counted
            .names
            .into_iter()
            .flat_map(|(name, _)| Subject::new(name))
            .collect())
    }

    /// Appends a batch of changes, up to the page's limit.
    fn add(&mut self, stretch: ChangesPage) {
        if self.page.next.is_none() {
            self.page.changes.extend(stretch.changes);
            self.page.checked += stretch.checked;
            self.page.may_be_incomplete |= stretch.may_be_incomplete;
            self.page.next = stretch.next;
            self.page.next_period = stretch.next_period;
            self.page.cut(self.plan.terms.limit.get());
        }
    }

    fn is_spent(&self) -> bool {
        let cost: usize = self.page.changes.iter().map(|it| it.page_cost()).sum();
        self.page.changes.len() >= self.plan.terms.limit.get()
            || cost > stretch::CLAIMS_MAX
            || self.page.next_period.is_some()
            || self.view.monotonic() >= self.deadline
    }
}
