//! Shows a learner every question of the cluster, in order and as of one time.
//!
//! Only records at or below the stable time are read, so a repeated run sees the same input.

use crate::read::curation::aliases::FollowedAliases;
use crate::read::curation::learned::{LearnedLookup, LearnedView, RunInForce};
use crate::read::error::ContextError;
use crate::read::gather::ClaimGatherer;
use crate::read::gather::aliased_list::{AliasedList, gather_list};
use crate::read::gather::merge::UnitedAnswers;
use crate::read::plan::request;
use crate::read::resolve::lens_context::ClaimContext;
use crate::read::scan::ScannedQuestion;
use api::database::{QueryPlan, ReadError};
use model::learning::ObservedQuestion;
use model::lens::{self, AuthorStanding, LensContext, LensTerms, Rule, StoredClaim};
use model::record::Subject;
use model::timeline::{QuestionTimeline, TimelinePeriod, TimelineTerms};
use model::{AgentId, Question, Stamp};
use proto::ValidMoments;

use std::sync::Arc;
use std::time::Duration;

/// Maximum number of questions per page. Two pages are in memory at a time.
const PAGE_QUESTIONS_MAX: usize = 512;
/// How long a page may take to become final, and to be gathered.
const PAGE_DEADLINE: Duration = Duration::from_secs(30);
/// Interval between retries while a page is unavailable or not yet final.
const PAGE_EVERY: Duration = Duration::from_millis(250);

/// A page of questions, and the aliases used to merge them.
type ObservedPage = (UnitedAnswers, FollowedAliases);

/// Receives each question of a pass, on a blocking thread.
pub(crate) trait QuestionObserver: Send + 'static {
    /// Receives one question with its claims and context. Each other period of the question follows
    /// as a separate call, with empty `claims`.
    fn take(
        &mut self,
        question: &ObservedQuestion<'_>,
        claims: &[StoredClaim<'_>],
        context: &LensContext,
    );
}

/// Passes every question under `prefix` to `observer`, and returns the observer. The learned model
/// applies to the whole prefix, so only curators of the whole prefix supply ground truth.
pub(crate) async fn observe<Observer: QuestionObserver>(
    gatherer: &Arc<ClaimGatherer>,
    prefix: Option<Subject>,
    as_of: Stamp,
    mut observer: Observer,
) -> Result<Observer, ReadError> {
    let mut plan = QueryPlan::every(Rule::Evidence.into());
    let standing = gatherer.node.standing(as_of);
    let whole = Vec::from_iter(prefix.as_ref().map(Subject::as_str));
    let teachers = Arc::new(standing.on(&whole).into_owned());
    plan.selection.prefix = prefix;
    plan.selection.follow_aliases = true;
    let terms = plan.terms(as_of);
    let mut page = final_page(gatherer, &plan, as_of, None).await?;
    loop {
        let after = page.0.looked_to.take();
        let shown = show(gatherer, page, (terms, Arc::clone(&teachers)), observer);
        let Some(after) = after else {
            return shown.await;
        };
        let next = Box::pin(final_page(gatherer, &plan, as_of, Some(after)));
        (observer, page) = tokio::try_join!(shown, next)?;
    }
}

/// Waits until the stable time reaches `as_of`.
pub(crate) async fn until_final(
    gatherer: &Arc<ClaimGatherer>,
    as_of: Stamp,
) -> Result<(), ReadError> {
    let plan = QueryPlan::every(Rule::Evidence.into());
    final_page(gatherer, &plan, as_of, None).await.map(drop)
}

/// Returns the learning run in force for `prefix`, and whether it applies to every subject under
/// it.
pub(crate) async fn run_in_force(
    gatherer: &ClaimGatherer,
    prefix: Option<Subject>,
    as_of: Stamp,
) -> Result<(Option<RunInForce>, bool), ReadError> {
    let standing = gatherer.node.standing(as_of);

    let found = gatherer.read_store(move |reader, caches| {
        let standing = standing.on(&Vec::from_iter(prefix.as_ref().map(Subject::as_str)));
        let view = LearnedView {
            reader,
            cache: &caches.learned,
            standing: &standing,
            as_of,
        };
        let prefix = prefix.as_ref().map_or("", Subject::as_str);
        let mut lookup = LearnedLookup::default();
        let run = lookup.in_force(view, prefix)?;
        Ok((run, lookup.is_uniform(view, prefix)?))
    });
    found.await
}

/// Gathers the next page once it is final. Retries transient errors, so that a long run survives a
/// briefly slow node.
async fn final_page(
    gatherer: &Arc<ClaimGatherer>,
    plan: &QueryPlan,
    as_of: Stamp,
    after: Option<Question>,
) -> Result<ObservedPage, ReadError> {
    let deadline = gatherer.node.clock.monotonic() + PAGE_DEADLINE;
    let mut limit = PAGE_QUESTIONS_MAX;
    loop {
        gatherer.replica.must_answer()?;
        // A single node never receives records with earlier stamps.
        let is_final = |stable_at| gatherer.node.is_alone() || stable_at >= Some(as_of);
        let mut error = not_final();
        if is_final(gatherer.replica.global_stable_at()) {
            let mut scan = request(plan, (as_of, as_of), after.clone(), limit);
            let mut aliases = FollowedAliases::default();
            if plan.selection.follow_aliases {
                scan.valid = ValidMoments::Unknown; // no period may be left out
                aliases = (gatherer.aliases_below(plan.selection.prefix.as_ref(), as_of)).await?;
            }
            let gathered = match AliasedList::of(&plan.selection, &aliases) {
                Some(mut list) => Box::pin(gather_list(gatherer, &mut list, plan, scan)).await,
                None => Box::pin(gatherer.gather(plan.consistency, &None, scan)).await,
            };
            match gathered {
                Ok(gathered) if is_final(gathered.stable_at) => {
                    return Ok((gathered.united, aliases));
                }
                Ok(_) => {}
                Err(passing @ (ReadError::Unavailable { .. } | ReadError::Overloaded)) => {
                    limit = limit.div_ceil(4);
                    error = passing;
                }
                Err(lasting) => return Err(lasting),
            }
        }
        if gatherer.node.clock.monotonic() >= deadline {
            return Err(error);
        }
        tokio::time::sleep(PAGE_EVERY).await;
    }
}

async fn show<Observer: QuestionObserver>(
    gatherer: &ClaimGatherer,
    (page, aliases): ObservedPage,
    (terms, teachers): (LensTerms, Arc<AuthorStanding>),
    mut observer: Observer,
) -> Result<Observer, ReadError> {
    let standing = gatherer.node.standing(terms.as_of);

    let shown = gatherer.read_store(move |reader, caches| {
        let mut claim_context =
            ClaimContext::new((reader, caches), standing, terms.as_of).following(&aliases);
        for found in &page.found {
            show_one(
                found,
                (&terms, &teachers),
                &mut claim_context,
                &mut observer,
            )?;
        }
        Ok(observer)
    });
    shown.await
}

fn show_one(
    found: &ScannedQuestion,
    (terms, teachers): (&LensTerms, &AuthorStanding),
    claim_context: &mut ClaimContext<'_>,
    observer: &mut impl QuestionObserver,
) -> Result<(), ContextError> {
    if let Some(position) = &found.damaged {
        return Err(ContextError::Damaged(position.clone()));
    }
    let records = found.claims.iter().map(|held| &held.record);
    let mut claims: Vec<_> = records
        .filter(|record| record.stamp() <= terms.as_of)
        .filter_map(|record| {
            let signed = record.assertion()?;
            Some(StoredClaim::of(record.id(), record.stamp(), signed))
        })
        .collect();
    if claims.is_empty() {
        return Ok(());
    }
    let mut context = claim_context.of(&mut claims, found)?;
    claim_context.add_gold_and_learning(&mut context, &found.question)?;
    if context.standing.curators != teachers.curators {
        let gold = &mut context.gold;
        gold.retain(|gold| teachers.has_curator::<AgentId>(gold.standard.authors.as_slice()));
        (context.rule).take_if(|it| !teachers.has_curator::<AgentId>(it.rule.authors.as_slice()));
        for claim in &claims {
            if !teachers.has_curator(claim.authors) {
                context.decisions.remove(&claim.id);
            }
        }
    }
    let Question { subject, predicate } = &found.question;
    let question = lens::observe(
        subject.as_str(),
        predicate.as_str(),
        &claims,
        terms,
        &context,
    );
    observer.take(&question, &claims, &context);
    // A gold standard has no period: it says what is true now.
    context.gold.clear();
    if !claims.iter().any(|claim| claim.validity.is_bounded()) {
        return Ok(());
    }
    let how = TimelineTerms {
        lens: Some(Rule::Evidence.into()),
        terms: *terms,
        chosen: &|_| true,
    };
    let timeline = QuestionTimeline::new(&claims, &context, how);
    let is_other =
        |it: &TimelinePeriod| terms.valid_at.is_some_and(|now| !it.validity.contains(now));
    for period in timeline.stated_periods().into_iter().filter(is_other) {
        let claims = timeline.picked(&period.claims);
        let valid_at = period.validity.moment();
        let terms = LensTerms { valid_at, ..*terms };
        let question = lens::observe(
            subject.as_str(),
            predicate.as_str(),
            &claims,
            &terms,
            &context,
        );
        observer.take(&question, &[], &context);
    }
    Ok(())
}

fn not_final() -> ReadError {
    let what = "the newest records are not final while a node is away or catching up; see \
                `stemedb status`, and learn when all nodes are in sync";
    ReadError::NotReady {
        what: what.to_owned(),
    }
}
