//! Shows a learner every question of the cluster, in order and as of one time.
//!
//! Only records that are final are read, so that whoever reads again as of that time sees the same.

use crate::read::QueryCoordinator;
use crate::read::aliased_list::AliasedList;
use crate::read::aliases::FollowedAliases;
use crate::read::coordinator::request;
use crate::read::learned::{LearnedLookup, LearnedView, RunInForce};
use crate::read::lens_context::{ClaimContext, ContextError};
use crate::read::merge::UnitedAnswers;
use crate::read::scan::ScannedQuestion;
use api::database::{QueryPlan, ReadError};
use model::learning::ObservedQuestion;
use model::lens::{self, AuthorStanding, LensContext, LensTerms, Rule, StoredClaim};
use model::record::Subject;
use model::{AgentId, Question, Stamp, ValidTime};
use proto::ValidMoments;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The most questions that are gathered at once. Two such pages are in memory at a time.
const PAGE_QUESTIONS_MAX: usize = 512;
/// How long a page may take to become final, and to be gathered.
const PAGE_DEADLINE: Duration = Duration::from_secs(30);
/// How often it is asked for meanwhile.
const PAGE_EVERY: Duration = Duration::from_millis(250);

/// Some questions, and the aliases by which they were joined.
type ObservedPage = (UnitedAnswers, FollowedAliases);

/// Takes in questions, on a thread that may block.
pub(crate) trait QuestionObserver: Send + 'static {
    /// One question, with the claims and the context that it was made of. Each period of a
    /// question follows it as a question of its own, without claims.
    fn take(
        &mut self,
        question: &ObservedQuestion<'_>,
        claims: &[StoredClaim<'_>],
        context: &LensContext,
    );
}

impl QueryCoordinator {
    /// Hands `observer` the questions whose subjects begin with `prefix`, and gives it back. What
    /// is learned counts on all of them, so only the curators of all of them tell it what is true.
    pub(crate) async fn observe<Observer: QuestionObserver>(
        self: &Arc<Self>,
        prefix: Option<Subject>,
        as_of: Stamp,
        mut observer: Observer,
    ) -> Result<Observer, ReadError> {
        let mut plan = QueryPlan::every(Rule::Evidence.into());
        let standing = self.node.standing(as_of);
        let whole = Vec::from_iter(prefix.as_ref().map(Subject::as_str));
        let teachers = Arc::new(standing.on(&whole).into_owned());
        plan.selection.prefix = prefix;
        plan.selection.follow_aliases = true;
        let terms = plan.terms(as_of);
        let mut page = self.final_page(&plan, as_of, None).await?;
        loop {
            let after = page.0.looked_to.take();
            let shown = self.show(page, (terms, Arc::clone(&teachers)), observer);
            let Some(after) = after else {
                return shown.await;
            };
            let next = Box::pin(self.final_page(&plan, as_of, Some(after)));
            (observer, page) = tokio::try_join!(shown, next)?;
        }
    }

    /// Waits until all that was accepted up to a time is final.
    pub(crate) async fn until_final(self: &Arc<Self>, as_of: Stamp) -> Result<(), ReadError> {
        let plan = QueryPlan::every(Rule::Evidence.into());
        self.final_page(&plan, as_of, None).await.map(drop)
    }

    /// The run in force for the subject `prefix`, and whether it is so for all that begin with it.
    pub(crate) async fn run_in_force(
        &self,
        prefix: Option<Subject>,
        as_of: Stamp,
    ) -> Result<(Option<RunInForce>, bool), ReadError> {
        let standing = self.node.standing(as_of);
        let caches = Arc::clone(&self.caches);
        let found = self.node.store.read(move |reader| {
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
        found.await.or(Err(ReadError::Fault))?.map_err(unreadable)
    }

    /// The next questions. A long run outlasts a node that is slow for a moment.
    async fn final_page(
        self: &Arc<Self>,
        plan: &QueryPlan,
        as_of: Stamp,
        after: Option<Question>,
    ) -> Result<ObservedPage, ReadError> {
        let deadline = self.node.clock.monotonic() + PAGE_DEADLINE;
        let mut limit = PAGE_QUESTIONS_MAX;
        loop {
            self.replica.must_answer()?;
            // Nobody brings a node that is alone records with earlier stamps.
            let is_final = |stable_at| self.node.is_alone() || stable_at >= Some(as_of);
            let mut error = not_final();
            if is_final(self.replica.global_stable_at()) {
                let mut scan = request(plan, (as_of, as_of), after.clone(), limit);
                let mut aliases = FollowedAliases::default();
                if plan.selection.follow_aliases {
                    scan.valid = ValidMoments::Unknown; // no period may be left out
                    aliases = (self.aliases_below(plan.selection.prefix.as_ref(), as_of)).await?;
                }
                let gathered = match AliasedList::of(&plan.selection, &aliases) {
                    Some(mut list) => Box::pin(self.gather_list(&mut list, plan, scan)).await,
                    None => Box::pin(self.gather(plan.consistency, &None, scan)).await,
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
            if self.node.clock.monotonic() >= deadline {
                return Err(error);
            }
            tokio::time::sleep(PAGE_EVERY).await;
        }
    }

    async fn show<Observer: QuestionObserver>(
        &self,
        (page, aliases): ObservedPage,
        (terms, teachers): (LensTerms, Arc<AuthorStanding>),
        mut observer: Observer,
    ) -> Result<Observer, ReadError> {
        let standing = self.node.standing(terms.as_of);
        let caches = Arc::clone(&self.caches);
        let shown = self.node.store.read(move |reader| {
            let mut claim_context =
                ClaimContext::new((reader, &caches), standing, terms.as_of).following(&aliases);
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
        shown.await.or(Err(ReadError::Fault))?.map_err(unreadable)
    }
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
    let claims: Vec<_> = records
        .filter(|record| record.stamp() <= terms.as_of)
        .filter_map(|record| {
            let signed = record.assertion()?;
            Some(StoredClaim::of(record.id(), record.stamp(), signed))
        })
        .collect();
    if claims.is_empty() {
        return Ok(());
    }
    let mut context = claim_context.of(&claims, found)?;
    claim_context.add_gold_and_learning(&mut context, &found.question)?;
    if context.standing.curators != teachers.curators {
        let gold = &mut context.gold;
        gold.retain(|gold| teachers.has_curator::<AgentId>(gold.standard.authors.as_slice()));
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
    for (moment, claims) in other_periods(&claims, terms.valid_at) {
        let valid_at = Some(moment);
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

/// The claims that do not hold `now`, by their period: a moment in it, and the claims of exactly
/// that period with those that supersede them. A year is compared neither with another year, nor
/// with one of its months.
fn other_periods<'a>(
    claims: &[StoredClaim<'a>],
    now: Option<ValidTime>,
) -> Vec<(ValidTime, Vec<StoredClaim<'a>>)> {
    let holds = |claim: &StoredClaim<'_>| now.is_none_or(|now| claim.validity.contains(now));
    let period = |claim: &StoredClaim<'_>| (claim.validity.from(), claim.validity.to());
    let others = claims.iter().filter(|claim| !holds(claim));
    let period_of: BTreeMap<_, _> = others.map(|claim| (claim.id, period(claim))).collect();
    let mut periods: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for claim in claims {
        let own = period_of.get(&claim.id);
        let of_parent = claim.parent.and_then(|parent| period_of.get(&parent));
        for period in own
            .into_iter()
            .chain(of_parent.filter(|_| of_parent != own))
        {
            periods.entry(*period).or_default().push(*claim);
        }
    }
    let with_moment = |((from, to), claims): ((Option<ValidTime>, Option<ValidTime>), _)| {
        let last = || ValidTime::from_ms(to?.ms().checked_sub(1)?);
        Some((from.or_else(last)?, claims))
    };
    periods.into_iter().filter_map(with_moment).collect()
}

fn not_final() -> ReadError {
    let what = "the newest records are not final while a node is away or catching up; see \
                `stemedb status`, and learn when all nodes are in sync";
    ReadError::NotReady {
        what: what.to_owned(),
    }
}

fn unreadable(error: ContextError) -> ReadError {
    match error {
        ContextError::Read(error) => error,
        ContextError::Damaged(position) => ReadError::NotReady {
            what: format!("a record is damaged on disk at {position}; learn when it is repaired"),
        },
    }
}
