//! The answers that differ between two times.

use super::just_before;
use crate::access::GuardedDatabase;
use crate::answer::{held_answer, hold_the_same};
use crate::database::{CountPlan, QueryPlan, ResolvedQuestion, SearchPlan};
use crate::problem::RequestFault;
use crate::query::{self, ChangesQuery, ChangesRequest, QueryCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::{AnswerChanges, ChangedAnswer, ChangesMeta, ChangesResult};
use axum::extract::RawQuery;
use axum::response::Response;
use futures_util::future::{try_join, try_join_all};
use model::record::Subject;
use model::search::{ClaimSearch, CountedField, SubjectPart};
use model::{Question, RecordId, Stamp};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// A page ends early, with a cursor, after so long.
const PAGE_TIME_MAX: Duration = Duration::from_millis(100);
/// How many questions are compared at once, and how many subjects with new claims are fetched.
const BATCH: NonZeroUsize = NonZeroUsize::new(256).unwrap();
/// How many subjects are compared at once.
const IN_FLIGHT_MAX: usize = 16;

/// One page, while it is gathered.
struct ChangesPage<'a> {
    database: GuardedDatabase<'a>,
    terms: &'a QueryPlan,
    times: [Stamp; 2],
    limit: usize,
    deadline: Duration,
    result: ChangesResult,
    /// The last question that was compared.
    last: Option<Question>,
    is_behind: bool,
}

/// Consecutive questions, each with its answers at both times.
struct ComparedStretch {
    answers: BTreeMap<Question, [Option<Arc<ResolvedQuestion>>; 2]>,
    /// Where it ends, if more may follow.
    end: Option<Question>,
}

/// List the answers that differ between two times, or that one import changed.
///
/// All questions are compared, in the order of subject and predicate. A page takes a limited time,
/// so it may be empty although `meta.cursor` says that more follows.
#[utoipa::path(
    get, path = "/v1/changes", tag = "read", params(ChangesQuery),
    responses(
        (status = 200, description = "One page of changed answers.", body = AnswerChanges),
        QueryProblems,
    ),
)]
pub(crate) async fn changes(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::changes(query.as_deref())?;
    let (database, terms) = (app.database()?, &request.common.terms);
    let present = database.present().await?;
    let [from, to] = Box::pin(times(database, &request, present.as_of)).await?;
    let mut page = ChangesPage {
        database,
        terms,
        times: [from, to],
        limit: request.common.limit.get(),
        deadline: app.monotonic() + PAGE_TIME_MAX,
        result: ChangesResult::default(),
        last: terms.after.clone(),
        is_behind: false,
    };
    let has_more = match request.only_claimed {
        true => Box::pin(page.compare_claimed(request.source)).await?,
        false => Box::pin(page.compare_all(None)).await?,
    };
    let cursor = page.last.filter(|_| has_more);
    let cursor = cursor.map(|after| QueryCursor { as_of: to, after });
    let meta = ChangesMeta {
        from: from.to_string(),
        to: to.to_string(),
        cursor: cursor.map(|cursor| cursor.print(&request.common.digest)),
        may_be_incomplete: page.is_behind || app.may_be_incomplete(),
    };
    let question = AuditedQuestion {
        route: "/v1/changes",
        parameters: &request.common.parameters,
        filled_in: &[],
        lens: terms.lens.unwrap_or(present.lenses.default_lens),
        subject: None,
    };
    let result = serde_json::to_vec(&page.result).or(Err(RequestFault::Internal))?;
    let sent = (vec![result.into()], &meta);
    noted(&app, who, &question, AnswerFacts::of(&present), sent)
}

/// The two times of a request. Those of an import are just before its first claim, and its last.
async fn times(
    database: GuardedDatabase<'_>,
    request: &ChangesRequest,
    now: Stamp,
) -> Result<[Stamp; 2], RequestFault> {
    let to = request.common.terms.as_of;
    let Some(source) = request.source else {
        return Ok([request.from.unwrap_or(Stamp::ZERO), to.unwrap_or(now)]);
    };
    let latest_until = async |until| {
        let plan = SearchPlan {
            search: ClaimSearch {
                source: Some(source),
                until,
                ..ClaimSearch::default()
            },
            limit: NonZeroUsize::MIN,
            weights: None,
            waits: true,
            aliases: None,
        };
        let found = database.search(plan).await?.found;
        Ok::<_, RequestFault>(found.first().map(|claim| claim.accepted))
    };
    let to = match to {
        Some(to) => to,
        None => latest_until(None).await?.unwrap_or(now),
    };
    if let Some(from) = request.from {
        return Ok([from, to]);
    }
    // The source is mostly accepted first. If it is not, go back in growing steps.
    let stored = database.record(source, None).await;
    let mut from = just_before(stored.map_or(to, |source| source.received_at.min(to)));
    let mut step_ms = 1_u64;
    while let Some(earlier) = latest_until(Some(from)).await? {
        from = Stamp::end_of_ms(earlier.ms().saturating_sub(step_ms));
        step_ms = step_ms.saturating_mul(2);
    }
    Ok([from, to])
}

impl ChangesPage<'_> {
    /// Compares the questions behind the last one: all, or those on a subject. Returns whether some
    /// may be left.
    async fn compare_all(&mut self, subject: Option<&Subject>) -> Result<bool, RequestFault> {
        loop {
            let stretch = self.stretch(subject, self.last.clone()).await?;
            if !self.add(stretch) {
                return Ok(false);
            }
            if self.is_spent() {
                return Ok(true);
            }
        }
    }

    /// The same for the subjects that got a claim between the two times.
    async fn compare_claimed(&mut self, source: Option<RecordId>) -> Result<bool, RequestFault> {
        let begun = self.last.as_ref().map(|last| last.subject.clone());
        if begun.is_some() && self.compare_all(begun.as_ref()).await? {
            return Ok(true);
        }
        let [from, to] = self.times;
        let selection = &self.terms.selection;
        let mut plan = CountPlan {
            search: ClaimSearch {
                subjects: Vec::from_iter(selection.prefix.clone().map(SubjectPart::Beginning)),
                predicate: selection.predicate.clone(),
                source,
                after: from,
                until: Some(to),
                ..ClaimSearch::default()
            },
            field: CountedField::Subject,
            after: begun.map(|subject| subject.to_string()).unwrap_or_default(),
            limit: BATCH,
            waits: true,
        };
        loop {
            let claimed = self.database.count_claims(plan.clone()).await?;
            self.is_behind |= claimed.is_behind;
            let subjects = claimed.names.iter();
            let subjects = Vec::from_iter(subjects.flat_map(|(name, _)| Subject::new(&**name)));
            for subjects in subjects.chunks(IN_FLIGHT_MAX) {
                let stretches = subjects.iter().map(|it| self.stretch(Some(it), None));
                let stretches = try_join_all(stretches).await?;
                for stretch in stretches {
                    if self.add(stretch) {
                        return Ok(true);
                    }
                }
                if self.is_spent() && self.result.checked > 0 {
                    return Ok(true);
                }
            }
            match subjects.last().filter(|_| subjects.len() == BATCH.get()) {
                Some(last) => plan.after = last.to_string(),
                None => return Ok(false),
            }
        }
    }

    async fn stretch(
        &self,
        subject: Option<&Subject>,
        after: Option<Question>,
    ) -> Result<ComparedStretch, RequestFault> {
        let [before, later] = self.times.map(|as_of| {
            let mut plan = QueryPlan {
                as_of: Some(as_of),
                after: after.clone(),
                limit: BATCH,
                ..self.terms.clone()
            };
            if let Some(subject) = subject {
                (plan.selection.subject, plan.selection.prefix) = (Some(subject.clone()), None);
            }
            Box::pin(self.database.query(plan))
        });
        let (before, later) = try_join(before, later).await?;
        let end = before.next.into_iter().chain(later.next).min();
        let mut answers = BTreeMap::<_, [_; 2]>::new();
        for answer in before.answers {
            let [slot, _] = answers.entry(answer.question.clone()).or_default();
            *slot = Some(answer);
        }
        for answer in later.answers {
            let [_, slot] = answers.entry(answer.question.clone()).or_default();
            *slot = Some(answer);
        }
        answers.retain(|question, _| end.as_ref().is_none_or(|end| question <= end));
        Ok(ComparedStretch { answers, end })
    }

    /// Takes the changes of a stretch, as far as the page has room. Returns whether questions are
    /// left in it or behind it.
    fn add(&mut self, stretch: ComparedStretch) -> bool {
        for (question, [before, after]) in stretch.answers {
            if self.result.changes.len() >= self.limit {
                return true;
            }
            self.result.checked += 1;
            if !hold_the_same(before.as_deref(), after.as_deref()) {
                let [before, after] = [before, after].map(|it| held_answer(it.as_deref()));
                let counts = &mut self.result.counts;
                let (kind, count) = match (before.values.is_empty(), after.values.is_empty()) {
                    (true, _) => ("new", &mut counts.new),
                    (false, true) => ("gone", &mut counts.gone),
                    (false, false) => ("changed", &mut counts.changed),
                };
                *count += 1;
                self.result.changes.push(ChangedAnswer {
                    subject: question.subject.to_string(),
                    predicate: question.predicate.to_string(),
                    kind: kind.into(),
                    before,
                    after,
                });
            }
            self.last = Some(question);
        }
        let has_more = stretch.end.is_some();
        self.last = stretch.end.or(self.last.take());
        has_more
    }

    fn is_spent(&self) -> bool {
        self.result.changes.len() >= self.limit || self.database.monotonic() >= self.deadline
    }
}
