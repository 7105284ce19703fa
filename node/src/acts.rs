//! Gathers the claims relevant to an act, from which [`model::acts`] drafts the act's records or
//! computes the effect of a stored claim.

use crate::read::page::{GatheredPage, gather_page};
use crate::read::view::ReadView;
use api::database::{
    ActError, ActPlan, ActRound, Consistency, EffectPlan, QueryPlan, ReadError, ValidAt,
};
use api_types::acts::ActOrder;
use model::acts::{
    ActDraft, ActKind, ActPeriod, ActQuestion, ActRefusal, ClaimEffect, PeriodChoices,
};
use model::lens::{Rule, StoredClaim};
use model::record::ArchivedStoredBody;
use model::{Assertion, Question, RecordId, Stamp};
use resolve::error::ContextError;
use resolve::lens_context::ClaimContext;
use resolve::plan::{ALL_STATEMENTS, ANSWER_STATEMENTS, WantedClaims};
use resolve::scan::ScannedQuestion;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// Maximum number of a subject's questions for which one request drafts the records of an act (a
/// client's change, such as a retraction).
const QUESTIONS_MAX: NonZeroUsize = NonZeroUsize::new(200).unwrap();
/// Drafting stops for one request once the retractions and the claims that they retract reach this
/// size: about 1,700 short claims.
const ROUND_BYTES: usize = 1 << 20;

/// Drafts the records that carry out an act (a client's change, such as a retraction) on one page
/// of questions.
pub(crate) async fn draft(view: &ReadView, plan: ActPlan) -> Result<ActRound, ActError> {
    let (gathered, wanted) = gather(view, &plan).await?;
    let GatheredPage {
        page,
        mut found,
        aliases,
        standing,
    } = gathered;
    let act = &plan.order.act;
    if let Some(predicate) = act.predicate.clone().filter(|_| found.is_empty()) {
        found.push(ScannedQuestion::of(
            Question {
                subject: act.subject.clone(),
                predicate,
            },
            Vec::new(),
        ));
    }
    let next = page.next.filter(|_| act.predicate.is_none());
    let caches = Arc::clone(&view.gatherer.caches);
    let drafted = view.gatherer.node.store.read(move |reader| {
        let mut drafter = RoundDrafter {
            plan: &plan,
            context: ClaimContext::new(reader, &caches, standing, page.as_of).following(&aliases),
            as_of: page.as_of,
            is_abridged: wanted != WantedClaims::All,
        };
        drafter.round(&found, next)
    });
    drafted.await.or(Err(ReadError::Fault))?
}

/// Gathers the claims on the questions that the requested change affects, or only the acting
/// agent's newest claims if there are too many.
async fn gather(view: &ReadView, plan: &ActPlan) -> Result<(GatheredPage, WantedClaims), ActError> {
    let ActOrder { act, after } = &plan.order;
    let mut query = QueryPlan::every(Rule::None.into());
    query.selection.subject = Some(act.subject.clone());
    query.selection.predicate.clone_from(&act.predicate);
    query.selection.follow_aliases = act.follows_aliases;
    query.selection.within = plan.within.clone();
    query.filter.agent = (!act.reads_others()).then_some(act.agent);
    query.valid_at = ValidAt::Any;
    query.reads_votes = act.adopts;
    query.limit = QUESTIONS_MAX;
    query.after = after.clone().map(|predicate| Question {
        subject: act.subject.clone(),
        predicate,
    });
    match Box::pin(gather_page(view, &query, WantedClaims::All)).await {
        Err(ReadError::TooManyClaims { .. } | ReadError::TooLarge { .. }) => {}
        gathered => return Ok((gathered?, WantedClaims::All)),
    }
    // Without the claims of others, it is unknown which periods a decision would override.
    if act.kind == ActKind::Decide && act.period == ActPeriod::Unnamed {
        return Err(ActRefusal::AmbiguousPeriod(PeriodChoices::default()).into());
    }
    query.filter.agent = Some(act.agent);
    let wanted = WantedClaims::Recent(ALL_STATEMENTS);
    Ok((Box::pin(gather_page(view, &query, wanted)).await?, wanted))
}

/// Drafts the records that carry out a client's requested change on one page of questions.
struct RoundDrafter<'a> {
    plan: &'a ActPlan,
    context: ClaimContext<'a>,
    as_of: Stamp,
    /// Whether older claims were omitted. They reappear once the newer ones are retracted.
    is_abridged: bool,
}

impl RoundDrafter<'_> {
    fn round(
        &mut self,
        questions: &[ScannedQuestion],
        next: Option<Question>,
    ) -> Result<ActRound, ActError> {
        let mut cursor = next.map(|last| ActOrder::cursor(Some(&last.predicate)));
        let mut done = self.plan.order.after.as_ref();
        let mut all = None::<ActDraft>;
        for found in questions {
            let used_bytes = all.as_ref().map_or(0, |all| all.used_bytes);
            let draft = self.draft(found, ROUND_BYTES.saturating_sub(used_bytes))?;
            let is_cut = draft.is_cut;
            match &mut all {
                Some(all) => all.append(draft),
                None => all = Some(draft),
            }
            if !is_cut {
                done = Some(&found.question.predicate);
            }
            if is_cut || used_bytes > ROUND_BYTES {
                cursor = Some(ActOrder::cursor(done));
                break;
            }
        }
        Ok(ActRound {
            draft: all.unwrap_or_default(),
            cursor,
        })
    }

    fn draft(&mut self, found: &ScannedQuestion, room_bytes: usize) -> Result<ActDraft, ActError> {
        let (mut claims, archives) = claims_on(found, self.as_of)?;
        let act = &self.plan.order.act;
        #[cfg(feature = "planted")]
        let omits_marks = planted::is(planted::PlantedBug::AdditionsLeftUnmarked);
        #[cfg(feature = "planted")]
        let act = &model::acts::Act {
            accepts_marks: act.accepts_marks && !omits_marks,
            ..act.clone()
        };
        let mut context = self
            .context
            .of(&mut claims, found)
            .map_err(ReadError::from)?;
        if act.adopts {
            (self.context)
                .add_gold_and_learning(&mut context, &found.question)
                .map_err(ReadError::from)?;
        }
        let mut draft = act.draft(&ActQuestion {
            claims: &claims,
            archives: &archives,
            context: &context,
            as_of: self.as_of,
            format: self.plan.format,
            room_bytes,
        })?;
        #[cfg(feature = "planted")]
        if omits_marks {
            draft.is_marked = true;
        }
        if self.is_abridged {
            draft.is_cut |= !act.kind.states() && !draft.retractions.is_empty();
            draft.effect.is_new_question = false;
            draft.effect.is_abridged = true;
        }
        Ok(draft)
    }
}

/// Computes the effect of a stored claim, or `None` if newer claims have displaced it from the
/// read.
///
/// Falls back to asking all members: the first owner may lack the claim if a stand-in stored it.
pub(crate) async fn claim_effect(
    view: &ReadView,
    plan: EffectPlan,
) -> Result<Option<ClaimEffect>, ReadError> {
    let mut query = QueryPlan::about(plan.question, Rule::None.into());
    query.selection.follow_aliases = true;
    query.selection.within = plan.within;
    query.valid_at = ValidAt::Each;
    for (consistency, statements) in [
        (Consistency::One, ANSWER_STATEMENTS),
        (Consistency::One, ALL_STATEMENTS),
        (Consistency::All, ALL_STATEMENTS),
    ] {
        query.consistency = consistency;
        let wanted = WantedClaims::Recent(statements);
        let gathered = Box::pin(gather_page(view, &query, wanted)).await?;
        let effect = view.read_store(move |reader, caches| {
            let Some(found) = gathered.found.first() else {
                return Ok(None);
            };
            let as_of = gathered.page.as_of;
            let (mut claims, archives) = claims_on(found, as_of)?;
            let context = ClaimContext::new(reader, caches, gathered.standing, as_of)
                .following(&gathered.aliases)
                .of(&mut claims, found)?;
            let question = ActQuestion {
                claims: &claims,
                archives: &archives,
                context: &context,
                as_of,
                format: 1, // nothing is drafted
                room_bytes: 0,
            };
            Ok(question.effect_of(plan.claim).filter(|effect| {
                !found.may_be_cut(statements) || replaces_no_unread(&claims, plan.claim, effect)
            }))
        });
        if let Some(effect) = effect.await? {
            return Ok(Some(effect));
        }
    }
    Ok(None)
}

/// Whether the claim `id` certainly replaces no claim beyond its question's `recent` ones.
fn replaces_no_unread(recent: &[StoredClaim<'_>], id: RecordId, effect: &ClaimEffect) -> bool {
    let find = |id| recent.iter().find(|it| it.id == id);
    let Some(claim) = find(id).filter(|it| it.parent.is_none_or(|id| find(id).is_some())) else {
        return false;
    };
    let is_own = |it: &&StoredClaim<'_>| it.authors.iter().any(|key| claim.authors.contains(key));
    let own = Vec::from_iter(recent.iter().filter(is_own));
    let replaces_all = |it: &&StoredClaim<'_>| {
        !it.validity.is_bounded() && !it.marks.is_addition() && it.marks.spares.is_none()
    };
    // A scan skips claims only behind several statements, of which one replaces them all.
    let is_read_whole = own.len() == 1 || !own.iter().any(replaces_all);
    // Otherwise the claim's predecessor must have replaced them.
    is_read_whole || effect.replaced.count > 0 && own.iter().all(replaces_all)
}

type ClaimArchives<'a> = Vec<&'a ArchivedStoredBody<Assertion>>;

/// The claims on a question, and the archive of each.
fn claims_on(
    found: &ScannedQuestion,
    as_of: Stamp,
) -> Result<(Vec<StoredClaim<'_>>, ClaimArchives<'_>), ReadError> {
    if let Some(position) = found.damaged.clone() {
        return Err(ContextError::Damaged(position).into());
    }
    let stored = found.claims.iter().filter_map(|held| {
        let archive = (held.record.assertion()).filter(|_| held.record.stamp() <= as_of)?;
        let claim = StoredClaim::of(held.record.id(), held.record.stamp(), archive);
        Some((claim, archive))
    });
    Ok(stored.unzip())
}
