//! Reports a learning run to the operator: each author's accuracy, with its new and previous
//! weight.

use crate::learning::observers::FinishedLearning;
use crate::learning::{LearningService, RunTerms};
use crate::read::views::observation::ObservedTime;
use api::database::{ChangeError, ReadError};
use api_types::admin::{LearningReport, LearningStatus, ReportedAuthor};
use model::RecordId;
use model::lens::Millionths;
use resolve::curation::learned::RunInForce;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::store::{IdLookup, StoreReader};

/// Maximum number of authors in a report.
const AUTHORS_MAX: usize = 10_000;

impl LearningService {
    /// Builds a run's report with the status `Unchanged`, which the caller overrides as needed.
    pub(super) async fn report(
        &self,
        terms: &RunTerms,
        time: &ObservedTime,
        learned: &FinishedLearning,
        before: Option<&RunInForce>,
    ) -> Result<LearningReport, ChangeError> {
        let model = Arc::clone(&learned.model);
        let model_before = before.map(|before| Arc::clone(&before.model));
        let sources = learned.sources.clone();
        let listed = self.node.store.read(move |reader| {
            let mut authors: Vec<_> = model.authors().collect();
            let total = authors.len() as u64;
            authors.sort_by_key(|(_, record)| Reverse(record.of));
            authors.truncate(AUTHORS_MAX);
            authors.sort_by_key(|(_, record)| Reverse(record.weight));
            let before = model_before.iter().flat_map(|model| model.authors());
            let before: BTreeMap<_, _> = before.collect();
            let authors = authors.into_iter().map(|(agent, record)| {
                let source = sources.get(&agent).copied().flatten();
                ReportedAuthor {
                    agent_id: agent.to_string(),
                    name: source.and_then(|(id, _)| title(reader, id)),
                    right: record.agrees,
                    of: record.of,
                    checked: record.checked.map(Into::into),
                    weight: decimal(record.weight),
                    weight_before: before.get(&agent).map(|record| decimal(record.weight)),
                }
            });
            (total, authors.collect())
        });
        let (authors_total, authors) = listed.await.or(Err(ChangeError::Read(ReadError::Fault)))?;
        let run = before.map(|before| before.listed.id.to_string());
        Ok(LearningReport {
            status: LearningStatus::Unchanged,
            run_before: run.clone(),
            run,
            method: terms.method.as_str().to_owned(),
            as_of: terms.as_of.to_string(),
            provisional: time.is_provisional,
            prefix: terms.prefix.as_ref().map(ToString::to_string),
            questions: learned.questions,
            claims: learned.claims,
            gold_questions: learned.gold_questions,
            questions_among_few: learned.questions_among_few,
            sampled_one_in: learned.sampled_one_in,
            records_stored: 0,
            answers_changed: Some(0),
            authors_total,
            authors,
            tolerances: learned.tolerances.clone(),
        })
    }
}

fn title(reader: &StoreReader, source: RecordId) -> Option<String> {
    let Ok(IdLookup::Found(record)) = reader.get(&source) else {
        return None;
    };
    Some(record.source()?.body.title.as_str().to_owned())
}

fn decimal(millionths: Millionths) -> f64 {
    millionths as f64 / 1e6
}
