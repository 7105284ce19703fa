//! A review of the table. It keeps nothing: each request counts the cells, reads the decided ones,
//! and draws the next. [`model::review`] has the statistics.

mod cells;
mod census;
mod decisions;
mod proposals;
mod questions;

pub(crate) use decisions::list_decisions;

use crate::read::error::to_client_error;
use crate::read::gather::ClaimGatherer;
use crate::read::resolve::lens_context::ClaimContext;
use crate::read::resolve::question::LoadedQuestion;
use crate::read::views::observation::run_in_force;
use crate::read::views::registers::list_rules;
use crate::read::views::table::TableWalk;
use api::database::{
    ListedRule, QueryPlan, ReadError, ReviewPlan, ReviewState, RulePlan, TablePlan,
};
use cells::{CellObserver, TableCell, observe_cells};
use census::CellCensus;
use model::Stamp;
use model::record::Subject;
use model::review::{JudgedAnswer, ReviewTally, ReviewedQuestion, Stratum};
use proposals::OpenDisputes;
use std::sync::Arc;
use storage::store::IdLookup;

/// The state of a review.
pub(crate) async fn review(
    gatherer: &Arc<ClaimGatherer>,
    plan: ReviewPlan,
) -> Result<ReviewState, ReadError> {
    let _turn = gatherer.whole_table_turns.acquire().await;
    let mut walk = TableWalk::begin(gatherer, plan.table.clone()).await?;
    let census = Box::pin(CellCensus::take(&mut walk, plan.seed)).await?;
    let terms = QueryPlan {
        as_of: Some(walk.as_of()),
        ..plan.table.terms.clone()
    };
    let decided = Vec::from_iter(census.decided.drawn());
    let judged = observe_cells(
        gatherer,
        &terms,
        &decided,
        Vec::<(String, JudgedAnswer)>::new(),
    )
    .await?;
    let rules = rules_on(gatherer, &terms).await?;
    let shaped_at = shaped_at(gatherer, &terms, &rules).await?;
    let mut counting = judged.clone();
    counting.retain(|(_, answer)| answer.judged_at > shaped_at);
    let tally = tally(&census, &counting);

    let drawn = Vec::from_iter(questions::draw(&census, tally, &counting).take(plan.questions));
    let whole_rows = TablePlan {
        terms: terms.clone(),
        columns: Vec::new(),
        ..plan.table
    };
    let mut whole_rows = TableWalk::begin(gatherer, whole_rows).await?;
    let questions = Box::pin(questions::questions(
        gatherer,
        &terms,
        &drawn,
        &mut whole_rows,
    ))
    .await?;
    let mut state = ReviewState {
        questions_left_out: (drawn.len() - questions.len()) as u64,
        questions,
        tally,
        decided_left_out: tally.decided - decided.len() as u64,
        earlier_judgements: (judged.len() - counting.len()) as u64,
        rules: Vec::new(),
        tolerances: Vec::new(),
        reading: walk.end(),
    };
    if plan.proposes {
        let open = Box::pin(OpenDisputes::read(gatherer, &terms, &census)).await?;
        state.rules = open.rules(&judged, &census, &rules, terms.selection.prefix.as_ref());
        state.tolerances = Box::pin(open.tolerances(gatherer, &terms)).await?;
    }
    Ok(state)
}

/// The judged cells, each with its predicate.
impl CellObserver for Vec<(String, JudgedAnswer)> {
    fn take(&mut self, cell: &TableCell, question: &LoadedQuestion<'_>, _: &ClaimContext<'_>) {
        let reviewed = ReviewedQuestion::new(&question.claims, &question.context, question.how());
        self.extend(reviewed.judged().map(|it| (cell.predicate.clone(), it)));
    }
}

fn tally(census: &CellCensus, judged: &[(String, JudgedAnswer)]) -> ReviewTally {
    let mut tally = ReviewTally {
        decided: census.decided.offered(),
        ..ReviewTally::default()
    };
    for stratum in [Stratum::Contested, Stratum::Uncontested] {
        tally.of(stratum).open = census.open(stratum).offered();
    }
    for (_, answer) in judged {
        let stratum = tally.of(answer.stratum);
        stratum.judged += 1;
        stratum.right += u64::from(answer.is_right);
    }
    tally
}

/// The rules that apply to some of the reviewed subjects.
async fn rules_on(
    gatherer: &ClaimGatherer,
    terms: &QueryPlan,
) -> Result<Vec<ListedRule>, ReadError> {
    let selection = &terms.selection;
    let plan = RulePlan {
        question: None,
        within: selection.within.clone(),
    };
    let mut rules = list_rules(gatherer, plan).await?;
    let prefix = selection.prefix.as_ref().map_or("", Subject::as_str);
    rules.retain(|ListedRule { known, .. }| {
        known.covers(prefix) || known.prefix().starts_with(prefix)
    });
    Ok(rules)
}

/// When the last order of sources, or the weights, may have been fitted to judgements. Those before
/// that time would flatter the answers.
async fn shaped_at(
    gatherer: &ClaimGatherer,
    terms: &QueryPlan,
    rules: &[ListedRule],
) -> Result<Stamp, ReadError> {
    let (prefix, as_of) = (
        terms.selection.prefix.clone(),
        terms.as_of.unwrap_or(Stamp::MAX),
    );
    let (run, _) = run_in_force(gatherer, prefix, as_of).await?;
    let run = run.filter(|it| it.listed.run.gold_questions > 0);
    let mut latest = run.map_or(Stamp::ZERO, |it| it.listed.run.as_of);
    let choosing = rules.iter().filter(|it| it.known.rule.terms.chooses());
    let ids = Vec::from_iter(choosing.map(|it| it.known.id));
    let read = gatherer.read_store(move |reader, _| {
        for id in ids {
            if let IdLookup::Found(rule) = reader.get(&id).map_err(|it| to_client_error(&it))? {
                latest = latest.max(rule.stamp());
            }
        }
        Ok(latest)
    });
    read.await
}
