//! Compares consecutive questions as of two times.
//!
//! A question is listed under the name that it has at the later time. Its earlier answer is the one
//! that a query for that name gives.

use super::BATCH;
use crate::read::page::companions::with_companions;
use crate::read::page::{GatheredPage, gather_for_answers};
use crate::read::view::ReadView;
use crate::read::views::table::count_differences;
use api::database::{
    AnswerChange, ChangesPage, ChangesPlan, QueryPlan, ReadError, ResolvedQuestion, TableGap,
    ValidAt,
};
use api_types::answer::ChangeCounts;
use futures_util::future::try_join;
use model::lens::LensContext;
use model::record::PredicateRule;
use model::search::SubjectPart;
use model::timeline::{
    QuestionTimeline, TimelinePeriod, TimelineTerms, changed_periods, changed_present,
};
use model::{Question, Stamp};
use resolve::error::ContextError;
use resolve::lens_context::ClaimContext;
use resolve::plan::WantedClaims;
use resolve::question::LoadedQuestion;
use resolve::scan::{ReadCaches, ScannedQuestion};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::store::StoreReader;

/// A batch ends once its changed answers cost this many short claims.
pub(super) const CLAIMS_MAX: usize = 20_000;

/// The number of changes on each question of a batch.
#[derive(Debug, Default)]
pub(crate) struct CountedStretch {
    pub(crate) changes: Vec<(Question, ChangeCounts)>,
    /// Problems that may make the counts incomplete.
    pub(crate) gaps: Vec<(Question, TableGap)>,
    /// The batch's last question, or `None` if no more follow.
    pub(crate) next: Option<Question>,
    /// The freshness and stable time of the read as of the later time.
    pub(crate) freshness_ms: Option<u64>,
    pub(crate) stable_at: Option<Stamp>,
}

type StretchComparison<Compared> =
    fn(&GatheredStretch, &StoreReader, &ReadCaches) -> Result<Option<Compared>, ReadError>;

/// Returns the changes in the next batch of questions, within `part` or else the plan's whole
/// selection.
pub(super) async fn compare_stretch(
    view: &ReadView,
    plan: &ChangesPlan,
    part: Option<&SubjectPart>,
    after: Option<Question>,
) -> Result<ChangesPage, ReadError> {
    with_stretch(view, plan, part, after, GatheredStretch::compare).await
}

/// Like [`compare_stretch`], but only counts the changes. The plan's `only_claimed` selects the
/// questions that got a claim.
pub(crate) async fn count_stretch(
    view: &ReadView,
    plan: &ChangesPlan,
    part: Option<&SubjectPart>,
    after: Option<Question>,
) -> Result<CountedStretch, ReadError> {
    with_stretch(view, plan, part, after, GatheredStretch::count).await
}

/// Gathers the next batch of questions for `compare`, and again with votes if it returns `None`.
async fn with_stretch<Compared: Default + Send + 'static>(
    view: &ReadView,
    plan: &ChangesPlan,
    part: Option<&SubjectPart>,
    after: Option<Question>,
    compare: StretchComparison<Compared>,
) -> Result<Compared, ReadError> {
    let mut terms = QueryPlan {
        after,
        ..plan.terms.clone()
    };
    if let Some(part) = part {
        terms.selection.narrow(part.clone());
    }
    // A cursor may name a subject outside the key's scope, and the next cursor would leak its
    // predicates.
    if let Some(subject) = &terms.selection.subject
        && !terms.selection.within.contains(subject)
    {
        return Ok(Compared::default());
    }
    loop {
        let gathered = Box::pin(GatheredStretch::of(view, plan, terms.clone())).await?;
        match view
            .read_store(move |reader, caches| compare(&gathered, reader, caches))
            .await?
        {
            Some(compared) => return Ok(compared),
            None => terms.reads_votes = true,
        }
    }
}

/// One batch of questions, gathered as of both the earlier and the later time.
struct GatheredStretch {
    terms: QueryPlan,
    trial: Arc<[PredicateRule]>,
    only_claimed: bool,
    earlier: GatheredPage,
    later: GatheredPage,
    /// The batch's last question, or `None` if no more follow.
    end: Option<Question>,
}

impl GatheredStretch {
    async fn of(view: &ReadView, plan: &ChangesPlan, terms: QueryPlan) -> Result<Self, ReadError> {
        let at_time = |terms: &QueryPlan, as_of| QueryPlan {
            as_of: Some(as_of),
            valid_at: Some(terms.valid_at)
                .filter(|it| *it != ValidAt::AsOf)
                .unwrap_or(ValidAt::Each),
            limit: BATCH,
            // A rule on trial may choose one source for several predicates, in any period.
            reads_past: plan.trial.iter().any(|it| it.predicates().count() > 1),
            ..terms.clone()
        };
        let gather = |terms: &QueryPlan, as_of| {
            let mut plan = at_time(terms, as_of);
            Box::pin(
                async move { gather_for_answers(view, &mut plan, WantedClaims::ThatCount).await },
            )
        };
        let (mut earlier, mut later) =
            try_join(gather(&terms, plan.from), gather(&terms, plan.to)).await?;
        let end = earlier
            .page
            .next
            .iter()
            .chain(&later.page.next)
            .min()
            .cloned();
        let [ones, others] = [&mut earlier, &mut later].map(|side| {
            side.found
                .retain(|found| end.as_ref().is_none_or(|end| found.question <= *end));
            BTreeSet::from_iter(side.found.iter().map(|found| found.question.clone()))
        });
        for question in others.difference(&ones) {
            if earlier.aliases.questions(question).len() > 1 {
                earlier
                    .found
                    .extend(gather(&terms.on(question), plan.from).await?.found);
            }
        }
        for question in ones.difference(&others) {
            if !gather(&terms.on(question), plan.to).await?.found.is_empty() {
                earlier.found.retain(|found| found.question != *question);
            }
        }
        if !plan.trial.is_empty() {
            let (terms, trial) = (at_time(&terms, plan.to), Arc::clone(&plan.trial));
            later = Box::pin(with_companions(view, later, &terms, trial)).await?;
        }
        Ok(Self {
            terms,
            trial: Arc::clone(&plan.trial),
            only_claimed: plan.only_claimed,
            earlier,
            later,
            end,
        })
    }

    /// Prepares the earlier and the later side for resolving.
    fn sides<'a>(
        &'a self,
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
    ) -> [StretchSide<'a>; 2] {
        let [earlier, mut later] = [&self.earlier, &self.later].map(|side| StretchSide {
            plan: &self.terms,
            how: TimelineTerms {
                lens: self.terms.lens,
                terms: self.terms.terms(side.page.as_of),
                chosen: &|_| true,
            },
            found: side
                .found
                .iter()
                .map(|found| (&found.question, found))
                .collect(),
            sources: ClaimContext::new(reader, caches, Arc::clone(&side.standing), side.page.as_of)
                .following(&side.aliases),
            loaded: None,
            no_context: LensContext::default(),
        });
        later.sources = later.sources.trying(&self.trial);
        [earlier, later]
    }

    /// Counts the changed answers. Returns `None` if a lens needs votes that were not read.
    fn count(
        &self,
        reader: &StoreReader,
        caches: &ReadCaches,
    ) -> Result<Option<CountedStretch>, ReadError> {
        let [mut earlier, mut later] = self.sides(reader, caches);
        let mut counted = CountedStretch {
            next: self.end.clone(),
            freshness_ms: self.later.page.freshness_ms,
            stable_at: self.later.page.stable_at,
            ..CountedStretch::default()
        };
        let from = self.earlier.page.as_of;
        for question in BTreeSet::from_iter(earlier.found.keys().chain(later.found.keys()).copied())
        {
            let found = [&earlier, &later].map(|side| side.found.get(question).copied());
            let [_, now] = found;
            if self.only_claimed && !now.is_some_and(|it| it.has_claim_after(from)) {
                continue;
            }
            let mut note = |gap| counted.gaps.push((question.clone(), gap));
            if found.iter().flatten().any(|it| it.left_out > 0) {
                note(TableGap::Abridged);
            }
            if self.later.aliases.unfollowed(question).next().is_some() {
                note(TableGap::TooManyNames);
            }
            match (earlier.turn_to(question)).and_then(|()| later.turn_to(question)) {
                Err(ContextError::Read(error)) => return Err(error),
                Err(ContextError::Damaged(_)) => note(TableGap::Damaged),
                Ok(()) if earlier.lacks_votes() || later.lacks_votes() => return Ok(None),
                Ok(()) => {
                    let counts = count_differences(&earlier.timeline(), &later.timeline());
                    counted.changes.push((question.clone(), counts));
                }
            }
        }
        Ok(Some(counted))
    }

    /// Compares the answers at the two times. Returns `None` if a lens needs votes that were not
    /// read.
    fn compare(
        &self,
        reader: &StoreReader,
        caches: &ReadCaches,
    ) -> Result<Option<ChangesPage>, ReadError> {
        let [mut earlier, mut later] = self.sides(reader, caches);
        let mut page = ChangesPage {
            next: self.end.clone(),
            may_be_incomplete: (self.earlier.found.iter().chain(&self.later.found))
                .any(|it| it.left_out > 0),
            ..ChangesPage::default()
        };
        let mut claims = 0;
        for question in BTreeSet::from_iter(earlier.found.keys().chain(later.found.keys()).copied())
        {
            match earlier
                .turn_to(question)
                .and_then(|()| later.turn_to(question))
            {
                Ok(()) => {}
                Err(ContextError::Read(error)) => return Err(error),
                Err(ContextError::Damaged(_)) => {
                    page.may_be_incomplete = true;
                    continue;
                }
            }
            if earlier.lacks_votes() || later.lacks_votes() {
                return Ok(None);
            }
            let is_dated = earlier
                .loaded
                .iter()
                .chain(&later.loaded)
                .any(LoadedQuestion::is_dated);
            let [one, mut other] = [earlier.timeline(), later.timeline()];
            // A dry run reports every cell whose text would change.
            if !self.trial.is_empty() {
                other = other.literal();
            }
            let changed: &mut dyn Iterator<Item = _> =
                match is_dated && self.terms.valid_at == ValidAt::AsOf {
                    true => &mut changed_periods(&one, &other, self.terms.first_period),
                    false => &mut changed_present(&one, &other).into_iter(),
                };
            page.checked += 1;
            for change in changed {
                let room = page.changes.len();
                let is_full = room == self.terms.limit.get() || claims > CLAIMS_MAX;
                let period = |claims| TimelinePeriod {
                    validity: change.validity,
                    claims,
                };
                page.changes.push(AnswerChange {
                    question: question.clone(),
                    period: Some(change.validity).filter(|it| it.is_bounded()),
                    before: earlier.answer(&one, &period(change.before)),
                    after: later.answer(&other, &period(change.after)),
                });
                claims += page.changes.last().map_or(0, AnswerChange::page_cost);
                if is_full {
                    page.cut(room);
                    return Ok(Some(page));
                }
            }
        }
        Ok(Some(page))
    }
}

/// One side of a comparison: the questions as of one time, and the one currently loaded.
struct StretchSide<'a> {
    plan: &'a QueryPlan,
    how: TimelineTerms<'a>,
    found: BTreeMap<&'a Question, &'a ScannedQuestion>,
    sources: ClaimContext<'a>,
    loaded: Option<LoadedQuestion<'a>>,
    /// An empty lens context, used if a question had no claims at this one of the two compared
    /// times.
    no_context: LensContext,
}

impl StretchSide<'_> {
    fn turn_to(&mut self, question: &Question) -> Result<(), ContextError> {
        self.loaded = match self.found.get(question) {
            Some(found) => {
                LoadedQuestion::load(self.plan, self.how.terms, found, &mut self.sources)?
            }
            None => None,
        };
        Ok(())
    }

    fn lacks_votes(&self) -> bool {
        self.loaded
            .as_ref()
            .is_some_and(LoadedQuestion::lacks_votes)
    }

    fn timeline(&self) -> QuestionTimeline<'_> {
        let empty = || QuestionTimeline::new(&[], &self.no_context, self.how);
        self.loaded
            .as_ref()
            .map_or_else(empty, LoadedQuestion::timeline)
    }

    fn answer(
        &self,
        timeline: &QuestionTimeline<'_>,
        period: &TimelinePeriod,
    ) -> Option<ResolvedQuestion> {
        Some(
            self.loaded
                .as_ref()?
                .answer_in(timeline, period, &self.sources),
        )
    }
}
