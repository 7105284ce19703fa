//! Shows a learner every question of the cluster, in order and as of one time.
//!
//! A pass waits until its time is stable, so that a repeated run sees the same input. If the stable
//! time stalls, the pass reads what the live owners have, and says so.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::aliased_list::{AliasedList, gather_list};
use crate::read::gather::merge::UnitedAnswers;
use crate::read::view::ReadView;
use crate::read::views::horizon::HorizonWatch;
use api::database::{QueryPlan, ReadError};
use model::learning::ObservedQuestion;
use model::lens::{self, AuthorStanding, LensContext, LensTerms, Rule, StoredClaim};
use model::record::Subject;
use model::timeline::{QuestionTimeline, TimelinePeriod, TimelineTerms};
use model::{AgentId, Question, Stamp};
use proto::ValidMoments;
use resolve::curation::GlobalView;
use resolve::curation::aliases::FollowedAliases;
use resolve::curation::learned::{LearnedLookup, RunInForce};
use resolve::error::ContextError;
use resolve::lens_context::ClaimContext;
use resolve::plan::request;
use resolve::scan::ScannedQuestion;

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

/// The time as of which questions are observed, and whether it proved stable.
#[derive(Debug)]
pub(crate) struct ObservedTime {
    as_of: Stamp,
    horizon: HorizonWatch,
    /// True once the stable time has stalled before `as_of`. Pages then no longer wait for it.
    pub(crate) is_provisional: bool,
}

impl ObservedTime {
    pub(crate) fn new(as_of: Stamp) -> Self {
        Self {
            as_of,
            horizon: HorizonWatch::default(),
            is_provisional: false,
        }
    }
}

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
    time: &mut ObservedTime,
    mut observer: Observer,
) -> Result<Observer, ReadError> {
    let as_of = time.as_of;
    let mut plan = QueryPlan::every(Rule::Evidence.into());
    let standing = ReadView::as_is(gatherer)?.rulings(as_of);
    let whole = Vec::from_iter(prefix.as_ref().map(Subject::as_str));
    let teachers = Arc::new(standing.on(&whole).into_owned());
    plan.selection.prefix = prefix;
    plan.selection.follow_aliases = true;
    plan.reads_past = true; // the lens sees these claims without a second read
    let terms = plan.terms(as_of);
    let mut page = settled_page(gatherer, &plan, time, None).await?;
    loop {
        let after = page.0.looked_to.take();
        let shown = show(gatherer, page, (terms, Arc::clone(&teachers)), observer);
        let Some(after) = after else {
            return shown.await;
        };
        let next = Box::pin(settled_page(gatherer, &plan, time, Some(after)));
        (observer, page) = tokio::try_join!(shown, next)?;
    }
}

/// Waits until the stable time or, if that stalls, the provisional time reaches `as_of`.
pub(crate) async fn until_settled(
    gatherer: &Arc<ClaimGatherer>,
    as_of: Stamp,
) -> Result<(), ReadError> {
    let plan = QueryPlan::every(Rule::Evidence.into());
    settled_page(gatherer, &plan, &mut ObservedTime::new(as_of), None)
        .await
        .map(drop)
}

/// Returns the learning run in force for `prefix`, and whether it applies to every subject under
/// it.
pub(crate) async fn run_in_force(
    gatherer: &Arc<ClaimGatherer>,
    prefix: Option<Subject>,
    as_of: Stamp,
) -> Result<(Option<RunInForce>, bool), ReadError> {
    let standing = ReadView::as_is(gatherer)?.rulings(as_of);
    let found = gatherer.read_store(move |reader, caches| {
        let standing = standing.on(&Vec::from_iter(prefix.as_ref().map(Subject::as_str)));
        let view = GlobalView {
            reader,
            caches,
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

/// Gathers the next page once its time is stable or provisional. Retries transient errors, so that
/// a long run survives a briefly slow node.
async fn settled_page(
    gatherer: &Arc<ClaimGatherer>,
    plan: &QueryPlan,
    time: &mut ObservedTime,
    after: Option<Question>,
) -> Result<ObservedPage, ReadError> {
    let as_of = time.as_of;
    let deadline = gatherer.node.clock.monotonic() + PAGE_DEADLINE;
    let mut limit = PAGE_QUESTIONS_MAX;
    loop {
        let view = ReadView::as_is(gatherer)?;
        // A single node never receives records with earlier stamps.
        let needs_no_proof = gatherer.node.is_alone() || time.is_provisional;
        let is_settled = |stable_at| needs_no_proof || stable_at >= Some(as_of);
        let mut error = not_final();
        if is_settled(view.global_stable_at) {
            let mut scan = request(plan, (as_of, as_of), after.clone(), limit);
            let mut aliases = FollowedAliases::default();
            if plan.selection.follow_aliases {
                scan.valid = ValidMoments::Unknown; // no period may be left out
                aliases = (view.aliases_below(plan.selection.prefix.as_ref(), as_of)).await?;
            }
            let gathered = match AliasedList::of(&plan.selection, &aliases) {
                Some(mut list) => Box::pin(gather_list(gatherer, &mut list, plan, scan)).await,
                None => Box::pin(gatherer.gather(plan.consistency, &None, scan)).await,
            };
            match gathered {
                Ok(gathered) if is_settled(gathered.stable_at) => {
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
        match time.horizon.poll(gatherer).await {
            Ok(Some(it)) => time.is_provisional |= !it.is_final && it.time >= as_of,
            Ok(None) => {}
            Err(passing) => error = passing,
        }
        if gatherer.node.clock.monotonic() >= deadline {
            return Err(error);
        }
        tokio::time::sleep(PAGE_EVERY).await;
    }
}

async fn show<Observer: QuestionObserver>(
    gatherer: &Arc<ClaimGatherer>,
    (page, aliases): ObservedPage,
    (terms, teachers): (LensTerms, Arc<AuthorStanding>),
    mut observer: Observer,
) -> Result<Observer, ReadError> {
    let standing = ReadView::as_is(gatherer)?.rulings(terms.as_of);
    let shown = gatherer.read_store(move |reader, caches| {
        let mut claim_context =
            ClaimContext::new(reader, caches, standing, terms.as_of).following(&aliases);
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
        gold.retain(|gold| {
            teachers.has_curator::<AgentId>(gold.standard.authors.as_slice(), gold.received_at)
        });
        // The rule is in force, so it was signed in time.
        (context.rule).take_if(|it| {
            !teachers.has_curator::<AgentId>(it.rule.authors.as_slice(), Stamp::ZERO)
        });
        for claim in &claims {
            if !teachers.has_curator(claim.signers(), claim.received_at) {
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
    let what = "the newest records are not final while a node is catching up; see \
                `stemedb status`, and learn when all nodes are in sync";
    ReadError::NotReady {
        what: what.to_owned(),
    }
}
