//! The two passes over the questions: one learns a model, one counts the answers that it changes.

use crate::read::views::observation::QuestionObserver;
use api_types::admin::ProposedTolerance;
use model::learning::{
    LearningMethod, ObservedQuestion, ReliabilityLearner, ReliabilityModel, stands, weigh,
};
use model::lens::{LensContext, SourceIdentity, StoredClaim};
use model::{AgentId, RecordId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of authors whose source is kept to name them in the report. Each takes about 150
/// bytes.
const NAMED_AUTHORS_MAX: usize = 50_000;

/// Maps each author to the source that all its claims cite, or to `None` if there is no such
/// source.
type SoleSources = BTreeMap<AgentId, Option<(RecordId, SourceIdentity)>>;

/// Passes each observed question to the reliability learner.
pub(super) struct LearningObserver {
    learner: ReliabilityLearner,
    sources: SoleSources,
    claims_read: u64,
}

/// A learned model, with statistics of the run that produced it.
pub(super) struct FinishedLearning {
    pub(super) model: Arc<ReliabilityModel>,
    pub(super) questions: u64,
    pub(super) claims: u64,
    pub(super) gold_questions: u64,
    pub(super) questions_among_few: u64,
    pub(super) sampled_one_in: u64,
    pub(super) tolerances: Vec<ProposedTolerance>,
    pub(super) sources: SoleSources,
    /// Number of claims read, including those that did not contribute to the model.
    pub(super) claims_read: u64,
}

/// Counts the questions on which a new model and the model in force favour different values.
pub(super) struct ChangedAnswers {
    model: Arc<ReliabilityModel>,
    pub(super) count: u64,
}

impl LearningObserver {
    pub(super) fn new(method: LearningMethod, memory_bytes_max: usize) -> Self {
        Self {
            learner: ReliabilityLearner::new(method, memory_bytes_max),
            sources: BTreeMap::new(),
            claims_read: 0,
        }
    }

    /// Computes the model from the observed questions. This can take a long time.
    pub(super) fn finish(self) -> FinishedLearning {
        let outcome = self.learner.finish();
        let tolerances = outcome.tolerances.into_iter();
        let tolerances = tolerances.map(|(predicate, tolerance)| ProposedTolerance {
            predicate,
            tolerance: tolerance.to_string(),
        });
        FinishedLearning {
            model: Arc::new(outcome.model),
            questions: outcome.questions,
            claims: outcome.claims,
            gold_questions: outcome.gold,
            questions_among_few: outcome.among_few,
            sampled_one_in: outcome.sampled_one_in,
            tolerances: tolerances.collect(),
            sources: self.sources,
            claims_read: self.claims_read,
        }
    }
}

impl QuestionObserver for LearningObserver {
    fn take(
        &mut self,
        question: &ObservedQuestion<'_>,
        claims: &[StoredClaim<'_>],
        context: &LensContext,
    ) {
        self.learner.add(question);
        self.claims_read += claims.len() as u64;
        // Skip claims in which an agent states its own name: they cite no source.
        if question.subject.starts_with("agent://") {
            return;
        }
        for claim in claims {
            let known = |id| Some((id, context.sources.get(&id)?.identity));
            let source = claim.source.and_then(known);
            for author in claim.authors.iter().map(AgentId::from) {
                if let Some(sole) = self.sources.get_mut(&author) {
                    let identity = source.map(|(_, identity)| identity);
                    *sole = sole.filter(|(_, known)| Some(*known) == identity);
                } else if self.sources.len() < NAMED_AUTHORS_MAX {
                    self.sources.insert(author, source);
                }
            }
        }
    }
}

impl ChangedAnswers {
    pub(super) fn under(model: Arc<ReliabilityModel>) -> Self {
        Self { model, count: 0 }
    }
}

impl QuestionObserver for ChangedAnswers {
    fn take(
        &mut self,
        question: &ObservedQuestion<'_>,
        _claims: &[StoredClaim<'_>],
        context: &LensContext,
    ) {
        // A gold standard wins under any model.
        if question.values.len() > 1 && question.gold.is_empty() {
            let before = favoured(context.reliability.as_deref(), question);
            self.count += u64::from(before != favoured(Some(&self.model), question));
        }
    }
}

/// Returns, for each value, whether it wins or ties for first place or, in a list, is kept.
fn favoured(model: Option<&ReliabilityModel>, question: &ObservedQuestion<'_>) -> Vec<bool> {
    let weighed = weigh(model, question);
    let most = weighed.supports.iter().max();
    if !question.many {
        return weighed.supports.iter().map(|it| Some(it) == most).collect();
    }
    let mut sums = vec![0; question.values.len()];
    for (testimony, weight) in question.testimonies.iter().zip(&weighed.weights) {
        if let Some(sum) = sums.get_mut(testimony.value) {
            *sum += weight;
        }
    }
    let best = sums.iter().copied().max().unwrap_or(0);
    sums.into_iter().map(|sum| stands(sum, best)).collect()
}
