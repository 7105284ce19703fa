//! Ranks the answers of the lens `skeptic` by the severity of their conflicts.
//!
//! The survey has the ranks under the default options. Any other option needs a scan, which may
//! outlast a request. The node then returns an empty page with a cursor, and keeps the ranks so
//! far. A node that lacks them scans again, as of the cursor's time.

use super::conflict::is_listed;
use super::lists::is_in;
use super::reads::SurveyBasis;
use super::{DisputeSurveys, IN_FLIGHT_MAX, PAGE_QUESTIONS, SurveyDepth, SurveyReads, listing};
use api::database::{
    AbridgedQuestion, AnswerPage, AnswerRank, ConflictFilter, DamagedQuestion, OpenConflicts,
    PrintedAnswer, QueryPlan, RankedPage, RankingPlace, RankingPlan, ReadError, ResolvedQuestion,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use host::lock;
use model::comparison::ConflictKind;
use model::search::QuestionScope;
use model::{AgentId, Stamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of rankings that a node keeps between requests.
const RANKINGS_MAX: usize = 32;
/// Maximum number of ranks that a ranking keeps. The pages after them need another scan.
const RANKS_MAX: usize = 2_000;
/// Maximum number of damaged questions that a ranking reports, and of abridged ones.
const WARNINGS_MAX: usize = 100;
/// A page ends with the answer that brings it to this many claims.
const PAGE_CLAIMS_MAX: usize = 200_000;
/// How long one request works on a ranking.
const WORK_A_REQUEST: Duration = Duration::from_secs(2);

/// The best ranks among the questions that were read so far.
#[derive(Debug)]
pub(super) struct Ranking {
    /// The request that continues this ranking, with the page size of a scan.
    plan: RankingPlan,
    basis: SurveyBasis,
    /// The next page to scan; `None` once all questions are ranked.
    unread: Option<QueryPlan>,
    /// The best ranks after the place at which `plan` begins.
    ranks: BTreeSet<AnswerRank>,
    /// Whether more ranks follow those that are kept.
    is_cut: bool,
    total: u64,
    damaged: Vec<DamagedQuestion>,
    abridged: Vec<AbridgedQuestion>,
}

/// The ranks that the survey can contribute to a ranking.
enum SurveyedRanks {
    All,
    /// The survey is making its first pass.
    Later,
    None,
}

impl DisputeSurveys {
    /// Returns the next page of a ranking, or works on the ranking for a while.
    pub(crate) async fn ranked(
        &self,
        reads: SurveyReads<'_>,
        plan: &RankingPlan,
    ) -> Result<RankedPage, ReadError> {
        let deadline = reads.monotonic() + WORK_A_REQUEST;
        let mut ranking = Ranking::new(plan, reads.basis());
        match self.take_kept(&ranking) {
            Some(kept) => ranking = kept,
            None => match Box::pin(self.survey_into(reads, &mut ranking)).await? {
                SurveyedRanks::Later => return ranking.unfinished(reads).await,
                SurveyedRanks::All | SurveyedRanks::None => {}
            },
        }
        while let Some(unread) = ranking.unread.take() {
            ranking.note(reads.whole_timelines(unread.clone()).await?, unread);
            if reads.monotonic() >= deadline {
                break;
            }
        }
        let page = match ranking.unread {
            Some(_) => ranking.unfinished(reads).await?,
            None => Box::pin(ranking.next_page(reads, plan.terms.limit.get())).await?,
        };
        if page.next.is_some() && (ranking.unread.is_some() || !ranking.ranks.is_empty()) {
            let mut kept = lock(&self.rankings);
            if kept.len() == RANKINGS_MAX {
                kept.remove(0);
            }
            kept.push(ranking);
        }
        Ok(page)
    }

    /// Takes the kept ranking that `new` would repeat. An erasure or a ruling outdates it.
    fn take_kept(&self, new: &Ranking) -> Option<Ranking> {
        let mut kept = lock(&self.rankings);
        kept.retain(|it| it.basis == new.basis);
        let place = kept.iter().position(|it| it.plan == new.plan)?;
        Some(kept.remove(place))
    }

    /// Fills a ranking from the survey, if the survey has all its ranks.
    async fn survey_into(
        &self,
        reads: SurveyReads<'_>,
        ranking: &mut Ranking,
    ) -> Result<SurveyedRanks, ReadError> {
        let Some(wanted) = surveyed_conflicts(&ranking.plan) else {
            return Ok(SurveyedRanks::None);
        };
        let selection = &ranking.plan.terms.selection;
        let scope = QuestionScope {
            subjects: selection.listed(),
            predicate: selection.predicate.clone(),
        };
        // Scanning some questions is faster than waiting for a survey of all.
        let is_part = selection.prefix.is_some() || selection.predicate.is_some();
        let wait = if is_part {
            Duration::ZERO
        } else {
            WORK_A_REQUEST
        };
        let aliases = reads.aliases().await?;
        let checked = self.of(reads.within).lock().await.ledger.checked();
        let (locked, survey) = self.advanced(reads, SurveyDepth::Conflicts, wait).await?;
        if !survey.complete || survey.truncated {
            let is_advancing = survey.passes == 0 && survey.questions_checked > checked;
            return Ok(match is_advancing && !is_part && !survey.truncated {
                true => SurveyedRanks::Later,
                false => SurveyedRanks::None,
            });
        }
        let listed = locked.ledger.disputes().filter(|(question, dispute)| {
            is_listed(&dispute.conflict, wanted.kind) && is_in(&scope, &aliases, question)
        });
        let listed = Vec::from_iter(listed);
        // A scan, which may serve the next page, ranks a question under its name in the scope.
        if listed.iter().any(|(question, _)| !scope.contains(question)) {
            return Ok(SurveyedRanks::None);
        }
        ranking.unread = None;
        ranking.plan.from = Some(RankingPlace {
            as_of: reads.present()?.as_of,
            after: None,
        });
        for (question, dispute) in listed {
            ranking.add(AnswerRank {
                weight: Reverse(dispute.conflict.weight),
                question: question.clone(),
                period: 0,
            });
        }
        Ok(SurveyedRanks::All)
    }
}

/// The conflicts that `plan` wants, if it asks for the first page with the survey's own options.
fn surveyed_conflicts(plan: &RankingPlan) -> Option<ConflictFilter> {
    let terms = &plan.terms;
    let wanted = ConflictFilter {
        verdict: None,
        kind: (terms.selection.conflicts?.kind).filter(|it| *it == ConflictKind::Substance),
        or_dated: false,
        open: Some(OpenConflicts::Questions),
    };
    let mut surveyed = QueryPlan {
        statements: terms.statements,
        detail: terms.detail,
        ..listing()
    };
    surveyed.selection.conflicts = Some(wanted);
    surveyed
        .selection
        .prefix
        .clone_from(&terms.selection.prefix);
    surveyed
        .selection
        .predicate
        .clone_from(&terms.selection.predicate);
    surveyed.selection.whole_segments = terms.selection.whole_segments;
    surveyed.selection.within = terms.selection.within.clone();
    let is_first = plan.from.iter().all(|it| it.after.is_none());
    (*terms == surveyed && is_first && plan.among.is_none()).then_some(wanted)
}

impl Ranking {
    fn new(asked: &RankingPlan, basis: SurveyBasis) -> Self {
        let mut plan = asked.clone();
        plan.terms = plan.terms.unrelayed();
        plan.terms.limit = PAGE_QUESTIONS;
        if let Some(wanted) =
            (plan.terms.selection.conflicts.as_mut()).filter(|_| asked.among.is_some())
        {
            wanted.open = wanted.open.and(Some(OpenConflicts::Periods));
        }
        let as_of = plan.from.as_ref().map(|it| it.as_of).or(plan.terms.as_of);
        Self {
            unread: Some(QueryPlan {
                as_of,
                ..plan.terms.clone()
            }),
            plan,
            basis,
            ranks: BTreeSet::new(),
            is_cut: false,
            total: 0,
            damaged: Vec::new(),
            abridged: Vec::new(),
        }
    }

    /// Ranks the answers of the page that `read` has scanned.
    fn note(&mut self, page: AnswerPage, read: QueryPlan) {
        let as_of = page.as_of;
        self.plan
            .from
            .get_or_insert(RankingPlace { as_of, after: None });
        for periods in (page.answers).chunk_by(|one, next| one.question == next.question) {
            for (period, answer) in (0..).zip(self.listed(periods)) {
                self.add(AnswerRank {
                    weight: Reverse(api::ranking_weight(&answer)),
                    question: answer.question.clone(),
                    period,
                });
            }
        }
        self.damaged.extend(page.damaged);
        self.damaged.truncate(WARNINGS_MAX);
        self.abridged.extend(page.abridged);
        self.abridged.truncate(WARNINGS_MAX);
        let next = page.next.filter(|_| !read.selection.is_one_question());
        self.unread = next.map(|after| QueryPlan {
            as_of: Some(as_of),
            after: Some(after),
            ..read
        });
    }

    /// The answers that the ranking lists for the periods of one question.
    fn listed(&self, periods: &[Arc<ResolvedQuestion>]) -> Vec<Arc<ResolvedQuestion>> {
        let Some(among) = &self.plan.among else {
            return periods.to_vec();
        };
        let is_named = |key: &AgentId| key.0.first_chunk().is_some_and(|it| among.contains(it));
        let own = Vec::from_iter(periods.iter().filter(|answer| {
            answer.candidates().any(|claim| {
                let authors = claim.assertion.authors.as_slice();
                authors.iter().chain(&claim.signed_by).any(is_named)
            })
        }));
        // The latest period wins a tie.
        let worst = own.iter().max_by_key(|it| api::ranking_weight(it));
        Vec::from_iter(worst.map(|worst| {
            Arc::new(ResolvedQuestion {
                other_periods: own.len() - 1,
                printed: PrintedAnswer::default(),
                ..ResolvedQuestion::clone(worst)
            })
        }))
    }

    fn add(&mut self, rank: AnswerRank) {
        self.total += 1;
        if Some(&rank) > self.plan.from.as_ref().and_then(|it| it.after.as_ref()) {
            self.ranks.insert(rank);
            self.is_cut |= self.ranks.len() > RANKS_MAX && self.ranks.pop_last().is_some();
        }
    }

    /// An empty page, whose cursor continues the work.
    async fn unfinished(&self, reads: SurveyReads<'_>) -> Result<RankedPage, ReadError> {
        let mut page = reads.page_without_answers(&self.plan.terms).await?;
        let next = (self.plan.from.clone()).unwrap_or(RankingPlace {
            as_of: page.as_of,
            after: None,
        });
        page.as_of = next.as_of;
        Ok(RankedPage {
            page,
            total: None,
            next: Some(next),
        })
    }

    /// Reads the answers of the best `limit` ranks, and forgets those ranks.
    async fn next_page(
        &mut self,
        reads: SurveyReads<'_>,
        limit: usize,
    ) -> Result<RankedPage, ReadError> {
        let RankedPage { page: empty, .. } = self.unfinished(reads).await?;
        let as_of = empty.as_of;
        let best = self.ranks.iter().take(limit);
        let best = Vec::from_iter(best.map(|rank| self.answer(reads, rank.clone(), as_of)));
        let mut answered = stream::iter(best).buffered(IN_FLIGHT_MAX);
        let mut pages = Vec::new();
        let mut claims = 0;
        while claims < PAGE_CLAIMS_MAX
            && let Some(page) = answered.try_next().await?
        {
            claims += page.answers.iter().map(|it| it.page_cost()).sum::<usize>();
            pages.push(page);
        }
        drop(answered);
        let after = (0..pages.len())
            .filter_map(|_| self.ranks.pop_first())
            .last();
        self.plan.from = Some(RankingPlace { as_of, after });
        let page = AnswerPage {
            next: None,
            next_period: None,
            names: Vec::new(),
            damaged: std::mem::take(&mut self.damaged),
            abridged: std::mem::take(&mut self.abridged),
            ..pages.into_iter().fold(empty, AnswerPage::and)
        };
        let has_more = self.is_cut || !self.ranks.is_empty();
        Ok(RankedPage {
            page,
            total: Some(self.total),
            next: self.plan.from.clone().filter(|_| has_more),
        })
    }

    /// Reads the answer that has this rank.
    async fn answer(
        &self,
        reads: SurveyReads<'_>,
        rank: AnswerRank,
        as_of: Stamp,
    ) -> Result<AnswerPage, ReadError> {
        let plan = QueryPlan {
            as_of: Some(as_of),
            ..self.plan.terms.on(&rank.question)
        };
        let mut page = reads.whole_timelines(plan).await?;
        let mut listed = self.listed(&page.answers).into_iter();
        page.answers = Vec::from_iter(listed.nth(rank.period as usize));
        Ok(page)
    }
}
