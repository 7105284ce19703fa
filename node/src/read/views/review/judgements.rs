//! Reads curators' judgements from the decided cells, and selects those that the accuracy estimate
//! may use.

use super::cells::{CellObserver, TableCell, observe_cells};
use crate::read::view::ReadView;
use api::database::{ListedRule, QueryPlan, ReadError, TablePlan};
use model::review::{JudgedAnswer, SAMPLE_META_KEY};
use model::{RecordId, Stamp};
use resolve::curation::GlobalView;
use resolve::curation::learned::LearnedLookup;
use resolve::error::to_client_error;
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use std::collections::{BTreeMap, BTreeSet};
use storage::store::IdLookup;

/// The name of a sample of all cells.
const WHOLE_TABLE: &str = "review";

/// A cell that a curator has judged.
#[derive(Clone, Debug)]
pub(super) struct JudgedCell {
    pub(super) cell: TableCell,
    pub(super) answer: JudgedAnswer,
    /// The name of the sample that the cell was drawn for. A gold standard is treated as drawn from
    /// the whole table.
    sample: String,
}

/// Judged cells by judgement id, so that a judgement spanning several rows appears once.
type JudgedCells = BTreeMap<RecordId, JudgedCell>;

/// Derives a name for the set of cells that a review samples, from its scope, prefix and columns.
pub(super) fn sample_name(table: &TablePlan) -> String {
    let selection = &table.terms.selection;
    let readable = selection.within.prefixes().into_iter().flatten();
    let mut parts = BTreeSet::from_iter(readable.map(|it| format!("key {it}")));
    parts.extend(selection.prefix.iter().map(|it| format!("prefix {it}")));
    parts.extend(table.predicates().map(|it| format!("column {it}")));
    if parts.is_empty() {
        return WHOLE_TABLE.to_owned();
    }
    let hash = blake3::hash(Vec::from_iter(parts).join("\n").as_bytes());
    format!("{WHOLE_TABLE} {:.16}", hash.to_hex())
}

pub(super) async fn read_judgements(
    view: &ReadView,
    terms: &QueryPlan,
    decided: &[&TableCell],
) -> Result<Vec<JudgedCell>, ReadError> {
    let judged = observe_cells(view, terms, decided, JudgedCells::new()).await?;
    Ok(judged.into_values().collect())
}

/// Returns the held-out judgements: those drawn at random from the reviewed cells, and made after
/// the last rule or learned model that could have been fitted to them.
pub(super) async fn held_out(
    view: &ReadView,
    table: &TablePlan,
    mut judged: Vec<JudgedCell>,
    rules: &[ListedRule],
) -> Result<Vec<JudgedCell>, ReadError> {
    let as_of = table.terms.as_of.unwrap_or(Stamp::MAX);
    let standing = view.rulings(as_of);
    let samples = [sample_name(table), WHOLE_TABLE.to_owned()];
    judged.retain(|it| samples.contains(&it.sample));
    let choosing = rules.iter().filter(|it| it.known.rule.terms.chooses());
    let ids = Vec::from_iter(choosing.map(|it| it.known.id));
    let read = view.read_store(move |reader, caches| {
        let mut shaped_at = Stamp::ZERO;
        for id in ids {
            if let IdLookup::Found(rule) = reader.get(&id).map_err(|it| to_client_error(&it))? {
                shaped_at = shaped_at.max(rule.stamp());
            }
        }
        for subject in BTreeSet::from_iter(judged.iter().map(|it| it.cell.subject.as_str())) {
            let view = GlobalView {
                reader,
                caches,
                standing: &standing.on(&[subject]),
                as_of,
            };
            let run = LearnedLookup::default().in_force(view, subject)?;
            if let Some(run) = run.filter(|it| it.listed.run.gold_questions > 0) {
                shaped_at = shaped_at.max(run.listed.run.as_of);
            }
        }
        judged.retain(|it| it.answer.judged_at > shaped_at);
        Ok(judged)
    });
    read.await
}

impl CellObserver for JudgedCells {
    fn take(&mut self, cell: &TableCell, question: &LoadedQuestion<'_>, _: &ClaimContext<'_>) {
        let Some(answer) = cell.reviewed(question).judged() else {
            return;
        };
        let decision = (question.claims.iter()).position(|it| it.id == answer.judgement);
        // A gold standard has no period: it says what is true now.
        if decision.is_none() && !cell.validity().contains(question.terms.as_of.into()) {
            return;
        }
        let sample = decision.and_then(|at| question.meta(at, SAMPLE_META_KEY));
        self.entry(answer.judgement).or_insert_with(|| JudgedCell {
            cell: cell.clone(),
            answer,
            sample: sample.unwrap_or(WHOLE_TABLE).to_owned(),
        });
    }
}
