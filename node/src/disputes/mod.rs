//! Surveys: summaries that let disputes be sorted and counted without reading all claims again.
//!
//! A survey makes one pass over all questions, then follows the feed and queries each subject that
//! receives a record again. A record that may change any answer, such as an alias, starts another
//! pass. There is no background task: each request does some of the work, for a limited time and
//! with its own permissions, so surveys cost nothing until they are used. Access keys that may read
//! the same subjects share a survey.
//!
//! A survey only says which questions to show. Their answers are read when they are shown.

mod conflict;
mod ledger;
mod lists;
mod news;
mod ranking;
mod reads;
mod sides;

pub(crate) use reads::SurveyReads;

use crate::read::query::pages::PAGE_PERIODS;
use api::database::{AnswerPage, QueryPlan, ReadError, ValidAt, WholeList};
use api_types::access::SubjectScope;
use api_types::answer::SurveyProgress;
use futures_util::future::try_join_all;
use host::used_share::UsedShare;
use ledger::DisputeLedger;
use model::lens::{LensSettings, Rule};
use model::record::Subject;
use model::{Question, Stamp};
use news::SurveyNews;
use reads::SurveyBasis;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;

/// Maximum number of surveys that a node caches. `IDLE_BYTES_MAX` limits the total memory of the
/// idle ones.
const SURVEYS_MAX: usize = 64;
const IDLE_BYTES_MAX: usize = 64 << 20;
/// How many questions are read at once.
const PAGE_QUESTIONS: NonZeroUsize = NonZeroUsize::new(1_000).unwrap();
/// Maximum number of concurrent follow-up queries.
const IN_FLIGHT_MAX: usize = 16;
/// Interval between full passes, which pick up records that arrived long after their stamps.
const PASS_EVERY_MS: u64 = 3_600_000;

/// A node's cached surveys, most recently used last.
#[derive(Debug, Default)]
pub(crate) struct DisputeSurveys {
    kept: Mutex<Vec<(SubjectScope, SharedSurvey)>>,
    /// The rankings that clients are paging through, most recently used last.
    rankings: Mutex<Vec<ranking::Ranking>>,
    /// The share of its limits that the fullest survey uses.
    pub(crate) fullest: UsedShare,
}

type SharedSurvey = Arc<tokio::sync::Mutex<DisputeSurvey>>;

/// The level of detail that a request needs from the survey of disputed questions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SurveyDepth {
    /// Only find which questions are disputed.
    Conflicts,
    /// Also find which author is on which side.
    Sides,
}

/// A summary of the disputes within one subject scope. It is consistent after each step, so a
/// request may be cancelled at any `await`.
#[derive(Debug, Default)]
pub(crate) struct DisputeSurvey {
    pub(crate) ledger: DisputeLedger,
    news: SurveyNews,
    pass: Option<SurveyPass>,
    passes: u32,
    /// The start time of the latest pass, with the rulings, erasures and lens settings at that
    /// time.
    began: Option<(Stamp, SurveyBasis, LensSettings)>,
}

/// The progress of a pass over all questions.
#[derive(Debug, Default)]
struct SurveyPass {
    after: Option<Question>,
}

impl DisputeSurveys {
    /// Advances the survey of the request's scope until it is complete or `wait` has elapsed, and
    /// returns it locked. Takes at least one step if there is work.
    pub(crate) async fn advanced(
        &self,
        reads: SurveyReads<'_>,
        depth: SurveyDepth,
        wait: Duration,
    ) -> Result<(OwnedMutexGuard<DisputeSurvey>, SurveyProgress), ReadError> {
        let deadline = reads.monotonic() + wait;
        let shared = self.of(reads.within);
        let mut survey = Arc::clone(&shared).lock_owned().await;
        let is_current = Box::pin(survey.read_news(reads)).await?;
        while survey.has_work(depth) {
            Box::pin(survey.step(reads, depth)).await?;
            if reads.monotonic() >= deadline {
                break;
            }
            // Release the lock between steps, so that a long request does not block the others.
            drop(survey);
            survey = Arc::clone(&shared).lock_owned().await;
        }
        // No survey is fuller than that of all subjects.
        match *reads.within == SubjectScope::Every {
            true => self.fullest.set(survey.ledger.used_share()),
            false => self.fullest.raise(survey.ledger.used_share()),
        }
        let progress = SurveyProgress {
            complete: is_current && !survey.has_work(depth),
            passes: survey.passes,
            questions_checked: survey.ledger.checked(),
            truncated: survey.ledger.is_truncated(),
        };
        Ok((survey, progress))
    }

    fn of(&self, scope: &SubjectScope) -> SharedSurvey {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let place = kept.iter().position(|(known, _)| known == scope);
        let survey = place.map_or_else(Arc::default, |place| kept.remove(place).1);
        let bytes = |(_, survey): &(_, SharedSurvey)| {
            survey.try_lock().map_or(0, |survey| survey.ledger.bytes())
        };
        while kept.len() >= SURVEYS_MAX || kept.iter().map(bytes).sum::<usize>() > IDLE_BYTES_MAX {
            kept.remove(0);
        }
        kept.push((scope.clone(), Arc::clone(&survey)));
        survey
    }
}

impl DisputeSurvey {
    /// Reads the feed to find outdated entries. Returns whether it reached the end of the feed.
    async fn read_news(&mut self, reads: SurveyReads<'_>) -> Result<bool, ReadError> {
        let now = reads.present()?;
        let is_outdated = |(began, basis, lenses): (Stamp, SurveyBasis, LensSettings)| {
            (basis, lenses) != (reads.basis(), now.lenses)
                || now.as_of.ms().saturating_sub(began.ms()) > PASS_EVERY_MS
        };
        if self.began.is_none_or(is_outdated) {
            self.news.call_for_a_pass();
        }
        self.news.read(reads, now.as_of, &self.ledger).await
    }

    fn has_work(&self, depth: SurveyDepth) -> bool {
        self.news.has_any()
            || self.pass.is_some()
            || self.needs_sides(depth)
            || (depth == SurveyDepth::Sides && self.ledger.doubts_an_author())
    }

    fn needs_sides(&self, depth: SurveyDepth) -> bool {
        depth == SurveyDepth::Sides && self.ledger.lacks_sides()
    }

    /// Performs one bounded step of the survey's pending work.
    async fn step(&mut self, reads: SurveyReads<'_>, depth: SurveyDepth) -> Result<(), ReadError> {
        if self.news.has_subjects() {
            return self.revisit(reads).await;
        }
        if self.needs_sides(depth) {
            return sides::find_some(reads, &mut self.ledger).await;
        }
        if self.pass.is_none() {
            let now = reads.present()?;
            self.began = Some((now.as_of, reads.basis(), now.lenses));
            self.news.begin_pass(now.as_of);
            self.ledger.begin_pass();
            self.pass = Some(SurveyPass::default());
        }
        self.scan(reads).await
    }

    /// Reads the next page of the current pass into the ledger.
    async fn scan(&mut self, reads: SurveyReads<'_>) -> Result<(), ReadError> {
        let after = self.pass.as_ref().and_then(|pass| pass.after.clone());
        let page = reads
            .whole_timelines(QueryPlan { after, ..listing() })
            .await?;
        self.note(&page);
        self.pass = page.next.map(|next| SurveyPass { after: Some(next) });
        if self.pass.is_none() {
            self.ledger.end_pass();
            self.passes += 1;
        }
        Ok(())
    }

    /// Queries some of the subjects with new records again, and updates the ledger.
    async fn revisit(&mut self, reads: SurveyReads<'_>) -> Result<(), ReadError> {
        let due = self.news.subjects(IN_FLIGHT_MAX);
        let pages = try_join_all(due.iter().map(|subject| listed(reads, subject))).await?;
        for (subject, page) in due.iter().zip(pages) {
            match page.next {
                Some(_) => self.news.call_for_a_pass(),
                None => self.note(&page),
            }
            self.news.forget(subject);
        }
        Ok(())
    }

    /// Enters the questions of a page in the ledger.
    fn note(&mut self, page: &AnswerPage) {
        for periods in page
            .answers
            .chunk_by(|one, next| one.question == next.question)
        {
            self.ledger.note(periods);
        }
        if page.next_period.is_some() || !page.abridged.is_empty() || !page.damaged.is_empty() {
            self.ledger.note_omission();
        }
    }
}

/// Plans a query for all periods of all questions, under their preferred names.
fn listing() -> QueryPlan {
    let mut plan = QueryPlan {
        limit: PAGE_QUESTIONS,
        valid_at: ValidAt::Each,
        ..QueryPlan::every(Rule::Skeptic.into()).unrelayed()
    };
    plan.selection.follow_aliases = true;
    plan
}

/// Reads the part of the [`listing`] that holds the claims on `subject`.
async fn listed(reads: SurveyReads<'_>, subject: &Subject) -> Result<AnswerPage, ReadError> {
    let under = |name: &Subject, part_of| {
        let mut plan = QueryPlan {
            limit: PAGE_PERIODS,
            ..listing()
        };
        (plan.selection.subject, plan.selection.part_of) = (Some(name.clone()), part_of);
        reads.query(plan)
    };
    let whole = Some(WholeList::default());
    let mut page = under(subject, whole.clone()).await?;
    if page.answers.is_empty() {
        for name in under(subject, None).await?.names.iter().skip(1) {
            if page.answers.is_empty() {
                page = under(name, whole.clone()).await?;
            }
        }
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::SubjectPrefix;

    #[test]
    fn beyond_the_limit_the_survey_that_was_used_longest_ago_is_dropped() {
        let surveys = DisputeSurveys::default();
        let of_team = |number: usize| {
            let prefix = SubjectPrefix::parse(&format!("team://{number}")).unwrap();
            surveys.of(&SubjectScope::of([&prefix]))
        };
        let first: Vec<_> = (0..SURVEYS_MAX).map(of_team).collect();
        assert!(Arc::ptr_eq(&of_team(0), &first[0]));
        of_team(SURVEYS_MAX);
        assert!(Arc::ptr_eq(&of_team(0), &first[0]));
        assert!(!Arc::ptr_eq(&of_team(1), &first[1]));
    }
}
