//! Applies a lens to the claims on one question, from whichever nodes they came.
//!
//! Only this module makes the `result` of a query. It resolves claims in place, in their archives,
//! and decodes only the parts that an answer shows.

use crate::read::gold;
use crate::read::lens_context::{ClaimContext, ContextError};
use crate::read::scan::ScannedQuestion;
use api::database::{
    ClaimFilter, ClaimView, DamagedQuestion, PrintedAnswer, QueryPlan, QuestionSelection,
    ReadError, ResolvedQuestion,
};
use model::lens::{
    self, ExclusionReason, LensOutcome, LensTerms, Resolution, Rule, StoredClaim, VotePoll,
};
use model::near::SimilarityQuery;
use model::record::Retraction;
use model::search::{QuestionScope, SubjectPart};
use model::{AgentId, QuestionSelector, RecordBody, RecordId, Stamp};
use proto::ScanSelector;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::reference::ReferenceAnchor;
use storage::stored::StoredRecord;

/// What came of one question.
pub(crate) enum ResolvedHere {
    /// Its answer.
    Answer(Arc<ResolvedQuestion>),
    /// A claim on it is damaged, and without that claim the answer might be another one.
    Damaged(DamagedQuestion),
    /// No claim on it passes the filter, or it was not asked for.
    Nothing,
}

/// Resolves one question as of a time. `found` holds every claim on it up to `as_of`, each id once.
/// `valid_at` is the time of the answer, which may lie before what is seen: no claim expires early.
pub(crate) fn resolve(
    plan: &QueryPlan,
    (as_of, valid_at): (Stamp, Stamp),
    found: &ScannedQuestion,
    claim_context: &mut ClaimContext<'_>,
) -> Result<ResolvedHere, ReadError> {
    if plan
        .selection
        .predicate
        .as_ref()
        .is_some_and(|predicate| *predicate != found.question.predicate)
    {
        return Ok(ResolvedHere::Nothing); // it was found by its agent
    }
    let damaged = |position: String| {
        Ok(ResolvedHere::Damaged(DamagedQuestion {
            question: found.question.clone(),
            position,
        }))
    };
    if let Some(position) = &found.damaged {
        return damaged(position.clone());
    }
    let records = || {
        found
            .claims
            .iter()
            .map(|held| &held.record)
            .filter(|record| record.stamp() <= as_of)
    };
    let claim = |record| {
        StoredRecord::assertion(record)
            .map(|signed| StoredClaim::of(record.id(), record.stamp(), signed))
    };
    let claims: Vec<_> = records().filter_map(claim).collect();
    let alike = alike(plan, found);
    let is_alike =
        |claim: &StoredClaim<'_>| alike.as_ref().is_none_or(|alike| alike.contains(&claim.id));
    let chosen = |claim: &StoredClaim<'_>| passes(&plan.filter, claim) && is_alike(claim);
    if !claims.iter().any(chosen) {
        return Ok(ResolvedHere::Nothing);
    }
    let context = claim_context.of(&claims, found).and_then(|mut context| {
        if plan.lens.is_none_or(|lens| lens.rule.heeds_decisions()) {
            claim_context.add_gold_and_learning(&mut context, &found.question)?;
        }
        Ok(context)
    });
    let mut context = match context {
        Ok(context) => context,
        Err(ContextError::Damaged(position)) => return damaged(position),
        Err(ContextError::Read(error)) => return Err(error),
    };
    let terms = LensTerms {
        as_of,
        ..plan.terms(valid_at)
    };
    // A gold standard passes no filter on claims.
    let only_without = ClaimFilter {
        without: plan.filter.without,
        ..ClaimFilter::default()
    };
    if plan.filter != only_without || alike.is_some() {
        context.gold.clear();
    }
    let mut resolution = match plan.lens {
        Some(lens) => lens::resolve_chosen(lens, &claims, &terms, &context, &chosen),
        None => lens::resolve_by_default(&claims, &terms, &context, &chosen),
    };
    // Votes that were read for another question of the page must not show in this one.
    if plan.reads_votes && resolution.lens.rule != Rule::VoteAwareConsensus {
        let appraisals = resolution.appraisals.iter_mut();
        appraisals.for_each(|appraisal| appraisal.votes = VotePoll::default());
    }
    let mut reasons = resolution.excluded.iter().map(|excluded| &excluded.reason);
    if plan.selection.quarantined
        && !reasons.any(|reason| matches!(reason, ExclusionReason::Quarantined(_)))
    {
        return Ok(ResolvedHere::Nothing);
    }
    let retraction_reasons = retraction_reasons(&resolution, found);
    let near = plan.selection.near.as_ref();
    let mut claims: Vec<_> = records().filter_map(|record| view(record, near)).collect();
    let mut winning_source = None;
    if let LensOutcome::Decision(Some(decision)) = &resolution.outcome {
        let mut shown = [&decision.winner].into_iter().chain(&decision.beside);
        if shown.any(|ranked| ranked.claim >= claims.len()) {
            claims.extend(context.gold.iter().filter_map(gold::as_claim));
        }
        let winner = claims.get(decision.winner.claim);
        winning_source = winner.and_then(|winner| claim_context.title(&winner.assertion));
    }
    let question = found.question.clone();
    Ok(ResolvedHere::Answer(Arc::new(ResolvedQuestion {
        question,
        claims,
        resolution,
        retraction_reasons,
        winning_source,
        printed: PrintedAnswer::default(),
    })))
}

/// What the retractions say that took claims out of an answer.
fn retraction_reasons(
    resolution: &Resolution,
    found: &ScannedQuestion,
) -> BTreeMap<RecordId, String> {
    let excluded = resolution.excluded.iter();
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "no other names a retraction"
    )]
    let by: BTreeSet<_> = excluded
        .filter_map(|excluded| match excluded.reason {
            ExclusionReason::Retracted(by) | ExclusionReason::Quarantined(by) => Some(by),
            _ => None,
        })
        .collect();
    let records = found.claims.iter().map(|held| &held.record);
    let said = records.filter(|record| by.contains(&record.id()));
    said.filter_map(|record| {
        let reason = record.retraction()?.body.reason.as_str();
        let reason = Retraction::quarantined(reason).unwrap_or(reason);
        (!reason.is_empty()).then(|| (record.id(), reason.to_owned()))
    })
    .collect()
}

/// Whether something is to be said of a question: [`resolve`] will mostly not come to nothing.
pub(crate) fn is_answered(plan: &QueryPlan, found: &ScannedQuestion) -> bool {
    let QuestionSelection {
        subject,
        prefix,
        predicate,
        near,
        within,
        quarantined,
        ..
    } = &plan.selection;
    // Whatever it is about.
    let is_listed = near.is_some() || *quarantined;
    let name = &found.question.subject;
    let is_asked = within.contains(name)
        && predicate
            .as_ref()
            .is_none_or(|predicate| *predicate == found.question.predicate)
        && (!is_listed
            || prefix
                .as_ref()
                .is_none_or(|prefix| name.as_str().starts_with(prefix.as_str())))
        && (near.is_none() || subject.as_ref().is_none_or(|subject| subject == name));
    let alike = alike(plan, found);
    let passes = |record: &StoredRecord| {
        let signed = StoredRecord::assertion(record);
        let is_alike = alike
            .as_ref()
            .is_none_or(|alike| alike.contains(&record.id()));
        is_alike
            && signed.is_some_and(|signed| {
                passes(
                    &plan.filter,
                    &StoredClaim::of(record.id(), record.stamp(), signed),
                )
            })
    };
    is_asked && (found.damaged.is_some() || found.claims.iter().any(|held| passes(&held.record)))
}

/// The narrowest way to the questions that are asked for.
pub(crate) fn selector(selection: &QuestionSelection, filter: &ClaimFilter) -> ScanSelector {
    let QuestionSelection {
        subject,
        prefix,
        predicate,
        near,
        quarantined,
        ..
    } = selection.clone();
    if let Some(near) = near.filter(|_| subject.is_none()) {
        let readable = selection.within.parts(prefix.as_ref());
        let subjects =
            readable.unwrap_or_else(|| Vec::from_iter(prefix.map(SubjectPart::Beginning)));
        return ScanSelector::Near(
            near,
            QuestionScope {
                subjects,
                predicate,
            },
        );
    }
    if quarantined && subject.is_none() {
        return ScanSelector::Indexed(QuestionSelector::Origin(ReferenceAnchor::QUARANTINE.0));
    }
    let origin = filter
        .agent
        .map(|agent| agent.0)
        .or(filter.source.map(|source| source.0));
    match (subject, prefix, predicate, origin) {
        (Some(subject), _, predicate, _) => {
            ScanSelector::Indexed(QuestionSelector::Subject { subject, predicate })
        }
        (None, Some(prefix), predicate, _) => ScanSelector::Indexed(QuestionSelector::Prefix {
            prefix: prefix.as_str().to_owned(),
            predicate,
        }),
        (None, None, _, Some(origin)) => ScanSelector::Indexed(QuestionSelector::Origin(origin)),
        (None, None, Some(predicate), None) => {
            ScanSelector::Indexed(QuestionSelector::Predicate(predicate))
        }
        (None, None, None, None) => ScanSelector::Indexed(QuestionSelector::All),
    }
}

/// The claims that look like what the plan asks for, if it does.
fn alike(plan: &QueryPlan, found: &ScannedQuestion) -> Option<BTreeSet<RecordId>> {
    let near = plan.selection.near.as_ref()?;
    let records = found.claims.iter().map(|held| &held.record);
    let fits = |record: &&StoredRecord| {
        StoredRecord::assertion(record).is_some_and(|signed| near.fits(&signed.body))
    };
    Some(records.filter(fits).map(StoredRecord::id).collect())
}

fn passes(filter: &ClaimFilter, claim: &StoredClaim<'_>) -> bool {
    let is_author = |agent| claim.authors.iter().any(|it| AgentId::from(it) == agent);
    filter.agent.is_none_or(is_author)
        && !filter.without.is_some_and(is_author)
        && filter
            .source_class
            .is_none_or(|class| class == claim.source_class)
        && filter
            .lifecycle
            .is_none_or(|lifecycle| lifecycle == claim.lifecycle)
        && filter.epoch.is_none_or(|epoch| Some(epoch) == claim.epoch)
        && filter
            .source
            .is_none_or(|source| Some(source) == claim.source)
}

fn view(record: &StoredRecord, near: Option<&SimilarityQuery>) -> Option<ClaimView> {
    let (RecordBody::Assertion(assertion), _) = record.to_envelope()?.into_parts() else {
        return None;
    };
    Some(ClaimView {
        likeness: near.and_then(|near| near.likeness(&assertion)),
        id: record.id(),
        received_at: record.stamp(),
        assertion: *assertion,
    })
}
