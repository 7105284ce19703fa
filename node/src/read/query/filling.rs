//! Builds the `result` of a query from the records on its questions, whichever nodes sent them.

use crate::read::page::GatheredPage;
use api::database::{
    AbridgedQuestion, AnswerPage, ConflictFilter, DamagedQuestion, OpenConflicts, QueryPlan,
    ReadError, ResolvedQuestion, ValidAt,
};
use model::lens::ExclusionReason;
use model::record::Validity;
use resolve::error::ContextError;
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use resolve::scan::ReadCaches;
use std::sync::Arc;
use storage::store::StoreReader;

/// A page ends once its periods cost this many short claims. A claim is counted once per period.
const PERIOD_CLAIMS_MAX: usize = 20_000;

/// Maximum total number of claims examined when looking for a question's most contested period.
const SIFTED_CLAIMS_MAX: usize = 1_000_000;

/// Resolves gathered questions into a page of answers.
pub(crate) fn resolve_page(
    gathered: GatheredPage,
    plan: &QueryPlan,
    reader: &StoreReader,
    caches: &ReadCaches,
) -> Result<AnswerPage, ReadError> {
    let GatheredPage {
        page,
        found,
        aliases,
        standing,
    } = gathered;
    let terms = plan.terms(page.as_of);
    let mut sources = ClaimContext::new(reader, caches, standing, page.as_of).following(&aliases);
    let mut filling = FillingPage {
        page,
        plan,
        period_claims: 0,
    };
    let mut questions = found.iter();
    while let Some(found) = questions.next() {
        let question = || found.question.clone();
        match LoadedQuestion::load(plan, terms, found, &mut sources) {
            Ok(Some(loaded)) => {
                filling.add(loaded, &sources);
                let abridged = || AbridgedQuestion {
                    question: question(),
                    claims_left_out: found.left_out,
                };
                filling
                    .page
                    .abridged
                    .extend((found.left_out > 0).then(abridged));
            }
            Ok(None) => {}
            Err(ContextError::Damaged(position)) => {
                filling.page.damaged.push(DamagedQuestion {
                    question: question(),
                    position,
                });
            }
            Err(ContextError::Read(error)) => return Err(error),
        }
        if filling.page.next_period.is_some() || filling.is_full() && questions.len() > 0 {
            filling.page.next = Some(question());
            break;
        }
    }
    Ok(filling.page)
}

struct FillingPage<'a> {
    page: AnswerPage,
    plan: &'a QueryPlan,
    period_claims: usize,
}

impl FillingPage<'_> {
    fn add(&mut self, mut loaded: LoadedQuestion<'_>, sources: &ClaimContext<'_>) {
        let is_dated = loaded.is_dated();
        if self.plan.valid_at == ValidAt::Each && is_dated && !loaded.has_no_period_left() {
            match self.plan.selection.conflicts {
                Some(wanted) if wanted.open == Some(OpenConflicts::Questions) => {
                    self.add_worst_period(&loaded, wanted, sources);
                }
                Some(_) | None => self.page.next_period = self.add_periods(&loaded, sources),
            }
            return;
        }
        let mut period = None;
        if self.plan.valid_at == ValidAt::Latest && is_dated {
            let now = self.page.as_of.into();
            let latest = loaded.timeline().latest_period(now);
            period = latest.map(|it| it.validity).filter(|it| !it.contains(now));
            loaded.terms.valid_at = period.and_then(Validity::moment).or(Some(now));
        }
        self.push(ResolvedQuestion {
            period,
            ..loaded.answer(sources)
        });
    }

    /// Adds an answer for each period of a question. Returns the first period that did not fit.
    fn add_periods(
        &mut self,
        loaded: &LoadedQuestion<'_>,
        sources: &ClaimContext<'_>,
    ) -> Option<Validity> {
        let timeline = loaded.timeline();
        let periods: &mut dyn Iterator<Item = _> = match self.plan.first_period {
            Some(first) => &mut timeline.periods_from(first),
            None => &mut timeline.periods(),
        };
        for period in periods {
            if self.is_full() {
                return Some(period.validity);
            }
            let answer = loaded.answer_in(&timeline, &period, sources);
            self.period_claims += answer.page_cost();
            self.push(answer);
        }
        None
    }

    fn add_worst_period(
        &mut self,
        loaded: &LoadedQuestion<'_>,
        wanted: ConflictFilter,
        sources: &ClaimContext<'_>,
    ) {
        let timeline = loaded.timeline();
        let mut periods = timeline.periods();
        let (mut sifted, mut matching) = (0, 0);
        let mut last_end = None;
        let answers = std::iter::from_fn(|| {
            let period = (sifted < SIFTED_CLAIMS_MAX).then(|| periods.next())??;
            sifted += period.claims.len();
            last_end = period.validity.to();
            Some(loaded.answer_in(&timeline, &period, sources))
        });
        let worst = (answers.filter(|answer| wanted.matches(answer)))
            .inspect(|_| matching += 1)
            .max_by_key(api::severity);
        self.period_claims += sifted;
        if periods.next().is_some() {
            let is_left_out = |end: Option<_>| end.is_none_or(|end| Some(end) > last_end);
            let left_out = (loaded.claims.iter()).filter(|it| is_left_out(it.validity.to()));
            self.page.abridged.push(AbridgedQuestion {
                question: loaded.question().clone(),
                claims_left_out: left_out.count() as u64,
            });
        }
        if let Some(worst) = worst {
            self.push(ResolvedQuestion {
                other_periods: matching - 1,
                ..worst
            });
        }
    }

    fn push(&mut self, answer: ResolvedQuestion) {
        let selection = &self.plan.selection;
        let mut reasons = answer.resolution.excluded.iter().map(|it| &it.reason);
        if (!selection.quarantined
            || reasons.any(|it| matches!(it, ExclusionReason::Quarantined(_))))
            && selection
                .conflicts
                .is_none_or(|wanted| wanted.matches(&answer))
        {
            self.page.answers.push(Arc::new(answer));
        }
    }

    fn is_full(&self) -> bool {
        // Similarity results are truncated later, after sorting.
        !self.plan.selection.is_ranked() && self.page.answers.len() >= self.plan.limit.get()
            || self.period_claims >= PERIOD_CLAIMS_MAX
    }
}
