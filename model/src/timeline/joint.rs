//! Chooses one source for the predicates that a rule ties together, like latitude and longitude.
//!
//! The contenders are the sources that state the most of these predicates. For each predicate in
//! turn, `evidence` picks among the remaining contenders' values, and the losers drop out. So
//! answers that already come from one source do not change. Only claims with exactly the same
//! period are considered together.

use super::{QuestionTimeline, TimelinePeriod};
use crate::id::AgentId;
use crate::lens::{JointChoice, LensOutcome, Resolution};
use crate::record::Validity;
use std::collections::{BTreeMap, BTreeSet};

/// The claims that count on one of the predicates, in one period.
struct JointQuestion<'q, 't> {
    timeline: &'q QuestionTimeline<'t>,
    claims: Vec<usize>,
    /// The resolution of all of `claims`.
    resolution: Resolution,
}

/// Chooses, for each period, one source for all predicates that a rule ties together. Pass one
/// `evidence` timeline per predicate, in the rule's order.
pub fn choose_joint_sources(timelines: &[QuestionTimeline<'_>]) -> Vec<JointChoice> {
    let mut periods = BTreeMap::<_, (Validity, Vec<JointQuestion<'_, '_>>)>::new();
    for timeline in timelines {
        for TimelinePeriod { validity, claims } in timeline.stated_periods() {
            let period = periods.entry((validity.from(), validity.to()));
            let (_, questions) = period.or_insert((validity, Vec::new()));
            questions.push(JointQuestion {
                timeline,
                resolution: timeline.resolve(&claims),
                claims,
            });
        }
    }
    let choices = periods.into_values();
    choices
        .filter_map(|(validity, questions)| choose(validity, questions))
        .collect()
}

fn choose(validity: Validity, mut questions: Vec<JointQuestion<'_, '_>>) -> Option<JointChoice> {
    let mut stated = BTreeMap::<AgentId, usize>::new();
    for question in &questions {
        let authors = question.claims.iter().flat_map(|at| question.authors(*at));
        for author in BTreeSet::from_iter(authors) {
            *stated.entry(author).or_default() += 1;
        }
    }
    let most = *stated.values().max().filter(|most| **most > 1)?;
    stated.retain(|_, count| *count == most);
    let mut left = BTreeSet::from_iter(stated.into_keys());
    // A curator's decision always holds, so decided predicates go first and the others follow.
    questions.sort_by_key(|question| !question.is_decided());
    let mut first_ranking = Vec::new();
    for question in &questions {
        let best = question.best_among(&left);
        if !best.is_empty() {
            left = best.iter().copied().collect();
        }
        if first_ranking.is_empty() {
            first_ranking = best;
        }
    }
    let author = first_ranking.into_iter().find(|it| left.contains(it))?;
    left.remove(&author);
    Some(JointChoice {
        validity,
        author,
        equals: left,
    })
}

impl JointQuestion<'_, '_> {
    fn authors(&self, claim: usize) -> impl Iterator<Item = AgentId> {
        let claim = self.timeline.claims.get(claim);
        claim.into_iter().flat_map(|it| it.authors).map(Into::into)
    }

    fn is_decided(&self) -> bool {
        (self.resolution.summary.as_ref()).is_some_and(|it| it.decision.is_some())
    }

    /// The contenders whose value wins or ties, best first.
    fn best_among(&self, contenders: &BTreeSet<AgentId>) -> Vec<AgentId> {
        let claims = match self.is_decided() {
            true => self.claims.clone(),
            false => self.agreeing_with(contenders),
        };
        let resolution = self.timeline.resolve(&claims);
        let (LensOutcome::Decision(Some(decision)), Some(support)) =
            (&resolution.outcome, resolution.support())
        else {
            return Vec::new();
        };
        let ranked = decision.standing().chain(&decision.runners_up);
        ranked
            .filter(|it| support.row(it.claim).is_some_and(|row| support.leads(row)))
            .filter_map(|it| claims.get(it.claim))
            .flat_map(|at| self.authors(*at))
            .filter(|author| contenders.contains(author))
            .collect()
    }

    /// The indices of all claims, by any author, that agree with a value stated by one of
    /// `contenders`.
    fn agreeing_with(&self, contenders: &BTreeSet<AgentId>) -> Vec<usize> {
        let row = |number| self.resolution.support()?.row(number);
        let numbered = || self.claims.iter().copied().enumerate();
        let stated =
            numbered().filter(|(_, at)| self.authors(*at).any(|it| contenders.contains(&it)));
        let rows = BTreeSet::from_iter(stated.map(|(number, _)| row(number)));
        let agreeing = numbered().filter(|(number, _)| rows.contains(&row(*number)));
        agreeing.map(|(_, at)| at).collect()
    }
}
