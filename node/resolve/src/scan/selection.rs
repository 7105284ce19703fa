//! Filters scanned questions and claims by a query's conditions.

use crate::embeddings::embeddings_in_force;
use crate::scan::ScannedQuestion;
use model::identities::Identities;
use model::lens::StoredClaim;
use model::near::SimilarityQuery;
use model::record::Embedding;
use model::{AgentId, Question, RecordId};
use plans::{ClaimFilter, QueryPlan, QuestionSelection};
use std::collections::{BTreeMap, BTreeSet};
use storage::stored::StoredRecord;

/// Whether a query asks a question, whatever its claims are.
pub fn is_selected(selection: &QuestionSelection, question: &Question) -> bool {
    let QuestionSelection {
        subject,
        predicate,
        near,
        within,
        quarantined,
        ..
    } = selection;
    // These scans may return any subject, so the prefix is checked here.
    let is_listed = near.is_some() || *quarantined;
    let name = &question.subject;
    within.contains(name)
        && predicate
            .as_ref()
            .is_none_or(|predicate| *predicate == question.predicate)
        && (!is_listed || selection.is_under_prefix(name))
        && (near.is_none() || subject.as_ref().is_none_or(|subject| subject == name))
}

/// Whether a scanned question belongs in the result: the plan selects it, and it has a matching or
/// damaged claim.
pub fn is_answered(plan: &QueryPlan, found: &ScannedQuestion, identities: &Identities) -> bool {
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
                    identities,
                )
            })
    };
    is_selected(&plan.selection, &found.question)
        && (found.damaged.is_some() || found.claims.iter().any(|held| passes(&held.record)))
}

/// Returns the claims that meet the plan's similarity condition, or `None` if it has none.
pub(crate) fn alike(plan: &QueryPlan, found: &ScannedQuestion) -> Option<BTreeSet<RecordId>> {
    let near = plan.selection.near.as_ref()?;
    let records = found.claims.iter().map(|held| &held.record);
    let added = added_vectors(plan, found);
    let fits = |record: &&StoredRecord| {
        StoredRecord::assertion(record).is_some_and(|signed| near.fits(&signed.body))
            || added
                .get(&record.id())
                .is_some_and(|it| near.fits_embedding(it))
    };
    Some(records.filter(fits).map(StoredRecord::id).collect())
}

/// Returns the embeddings in force that have the model and length of the plan's vector, by the ids
/// of their claims.
pub(crate) fn added_vectors(
    plan: &QueryPlan,
    found: &ScannedQuestion,
) -> BTreeMap<RecordId, Embedding> {
    let Some(SimilarityQuery::Vector {
        vector,
        model: Some(model),
        ..
    }) = &plan.selection.near
    else {
        return BTreeMap::new();
    };
    let records = found.claims.iter().map(|held| &held.record);
    let mut by_claim = BTreeMap::<RecordId, Vec<StoredRecord>>::new();
    for record in records.clone() {
        if let Some(added) = record.view::<Embedding>()
            && added.model == *model
            && added.vector.elements().len() == vector.elements().len()
        {
            by_claim
                .entry(added.target)
                .or_default()
                .push(record.clone());
        }
    }
    let in_force = |claim: &StoredRecord| {
        let (_, added) = embeddings_in_force(claim, by_claim.remove(&claim.id())?).pop()?;
        Some((claim.id(), added))
    };
    records.filter_map(in_force).collect()
}

/// Whether a claim passes a filter, in which any key stands for its whole identity.
pub(crate) fn passes(
    filter: &ClaimFilter,
    claim: &StoredClaim<'_>,
    identities: &Identities,
) -> bool {
    let is_author = |agent: AgentId| identities.share(&[agent], claim.authors);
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
