//! Reviews of the table. They are stateless: each request counts the cells, reads the decided ones,
//! and draws the next questions. [`model::review`] has the statistics.

mod cells;
mod census;
mod decisions;
mod judgements;
mod proposals;
mod questions;

pub(crate) use decisions::list_decisions;

use crate::read::view::ReadView;
use crate::read::views::registers::list_rules;
use crate::read::views::table::TableWalk;
use api::database::{ListedRule, QueryPlan, ReadError, ReviewPlan, ReviewState, RulePlan};
use census::CellCensus;
use judgements::{JudgedCell, held_out, read_judgements};
use model::record::Subject;
use model::review::{ReviewTally, Stratum};
use proposals::SampledDisputes;
use questions::{DrawnQuestions, draw};

/// Computes a review's current tally and next questions, and its proposals if requested.
pub(crate) async fn review(view: &ReadView, plan: ReviewPlan) -> Result<ReviewState, ReadError> {
    let _turn = view.gatherer.whole_table_turns.acquire().await;
    let mut table = plan.table;
    let mut walk = TableWalk::begin(view, table.clone()).await?;
    table.terms.as_of = Some(walk.as_of());
    let terms = &table.terms;
    let version = view.rulings(walk.as_of()).lenses.version;
    let census = Box::pin(CellCensus::take(&mut walk, plan.seed, version)).await?;
    let decided = census.judged();
    let judged = Box::pin(read_judgements(view, terms, &decided)).await?;
    let rules = rules_on(view, terms).await?;
    let counting = held_out(view, &table, judged.clone(), &rules).await?;
    let tally = tally(&census, &counting);
    let cells = Vec::from_iter(draw(&census, tally, &counting));
    let drawn = Box::pin(DrawnQuestions::of(view, &table, &cells, plan.questions)).await?;
    let mut state = ReviewState {
        questions: drawn.questions,
        questions_left_out: drawn.left_out as u64,
        tally,
        decided_left_out: census.judged_left_out(),
        earlier_judgements: (judged.len() - counting.len()) as u64,
        lapsed_judgements: census.lapsed,
        rules: Vec::new(),
        tolerances: Vec::new(),
        reading: walk.end(),
    };
    if plan.proposes {
        let disputes = Box::pin(SampledDisputes::read(view, terms, &census, &judged)).await?;
        state.rules = disputes.rules(&judged, &census, &rules);
        state.tolerances = Box::pin(disputes.tolerances(view, terms)).await?;
    }
    Ok(state)
}

fn tally(census: &CellCensus, judged: &[JudgedCell]) -> ReviewTally {
    let mut tally = ReviewTally {
        decided: census.decided,
        ..ReviewTally::default()
    };
    for stratum in [Stratum::Contested, Stratum::Uncontested] {
        tally.of(stratum).open = census.open(stratum).offered();
    }
    for JudgedCell { answer, .. } in judged {
        let stratum = tally.of(answer.stratum);
        stratum.judged += 1;
        stratum.right += u64::from(answer.is_right);
    }
    tally
}

/// The rules that apply to some of the reviewed subjects.
async fn rules_on(view: &ReadView, terms: &QueryPlan) -> Result<Vec<ListedRule>, ReadError> {
    let selection = &terms.selection;
    let plan = RulePlan {
        question: None,
        within: selection.within.clone(),
    };
    let mut rules = list_rules(view, plan).await?;
    let prefix = selection.prefix.as_ref().map_or("", Subject::as_str);
    rules.retain(|ListedRule { known, .. }| {
        known.covers(prefix) || known.prefix().starts_with(prefix)
    });
    Ok(rules)
}
