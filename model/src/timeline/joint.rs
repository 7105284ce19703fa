//! Chooses one source for the predicates that a rule ties together, like latitude and longitude.
//!
//! Decisions, strict rules and tiers come first: a claim that loses to one of them is
//! **outranked**, and never supplies an answer. The contenders are the best-placed sources that
//! state several of the predicates. For each predicate in turn, `evidence` picks among the
//! remaining contenders' values, and the losers drop out. Only claims with exactly the same period
//! are considered together.
//!
//! Under lens version 6 no claim is outranked, and only the number of predicates places a source.

use super::{QuestionTimeline, TimelinePeriod};
use crate::id::AgentId;
use crate::lens::{Cardinality, JointChoice, LensFeature, LensOutcome, Resolution};
use crate::record::{RuleTerms, SourceClass, Validity};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The claims that count on one of the predicates, in one period.
struct JointQuestion<'q, 't> {
    timeline: &'q QuestionTimeline<'t>,
    claims: Vec<usize>,
    /// The resolution of all of `claims`.
    resolution: Resolution,
    /// The members of `claims` that lose to a decision, a strict rule or a stronger tier.
    outranked: BTreeSet<usize>,
}

/// A claim of a [`JointQuestion`], as the predicate alone resolves it.
#[derive(Clone, Copy)]
struct JointClaim {
    /// The claim's index in the timeline.
    at: usize,
    tier: SourceClass,
    /// The row of the claim's value.
    row: Option<usize>,
}

/// How well a source is placed to supply the predicates. Greater is better, field by field.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct SourcePlace {
    /// Whether a strict rule takes one of the predicates from this source.
    is_preferred: bool,
    /// The strongest tier among the source's claims that are not outranked.
    tier: Option<Reverse<SourceClass>>,
    /// The number of predicates on which the source has a viable claim.
    predicates: usize,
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
                outranked: BTreeSet::new(),
            });
        }
    }
    let choices = periods.into_values();
    choices
        .filter_map(|(validity, questions)| choose(validity, questions))
        .collect()
}

fn choose(validity: Validity, mut questions: Vec<JointQuestion<'_, '_>>) -> Option<JointChoice> {
    let mut places = BTreeMap::new();
    if questions
        .first()?
        .timeline
        .context
        .has(LensFeature::JointPrecedence)
    {
        places = apply_precedence(&mut questions);
    }
    for question in &questions {
        let authors = question.viable().flat_map(|it| question.authors(it.at));
        for author in BTreeSet::from_iter(authors) {
            places.entry(author).or_default().predicates += 1;
        }
    }
    let best_place = *places.values().filter(|it| it.predicates > 1).max()?;
    places.retain(|_, place| *place == best_place);
    let mut left = BTreeSet::from_iter(places.into_keys());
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
    let outranked = questions.iter().flat_map(|question| {
        (question.outranked.iter()).filter_map(|at| question.timeline.claims.get(*at))
    });
    Some(JointChoice {
        validity,
        author,
        equals: left,
        outranked: outranked.map(|claim| claim.id).collect(),
    })
}

/// Marks the outranked claims, and places the authors of the others by strict rules and tiers.
fn apply_precedence(questions: &mut [JointQuestion<'_, '_>]) -> BTreeMap<AgentId, SourcePlace> {
    let preferred = Vec::from_iter(questions.iter().filter_map(JointQuestion::preferred_source));
    let mut places = BTreeMap::<_, SourcePlace>::new();
    for question in questions {
        let mut outranked = BTreeSet::from_iter(question.claims.iter().copied());
        for claim in question.foremost(&preferred) {
            outranked.remove(&claim.at);
            for author in question.authors(claim.at) {
                let place = places.entry(author).or_default();
                place.is_preferred = preferred.contains(&author);
                place.tier = place.tier.max(Some(Reverse(claim.tier)));
            }
        }
        question.outranked = outranked;
    }
    places
}

impl JointQuestion<'_, '_> {
    fn resolved(&self) -> impl Iterator<Item = JointClaim> {
        let appraised = self.claims.iter().zip(&self.resolution.appraisals);
        appraised
            .enumerate()
            .map(|(number, (at, appraisal))| JointClaim {
                at: *at,
                tier: appraisal.tier,
                row: self.resolution.support().and_then(|it| it.row(number)),
            })
    }

    fn stated_by(&self, source: AgentId) -> impl Iterator<Item = JointClaim> {
        self.resolved()
            .filter(move |it| self.authors(it.at).any(|author| author == source))
    }

    /// The claims whose value can be the answer: they are not outranked, or it holds anyway.
    fn viable(&self) -> impl Iterator<Item = JointClaim> {
        self.resolved()
            .filter(|it| !self.outranked.contains(&it.at) || self.holds(*it))
    }

    fn holds(&self, claim: JointClaim) -> bool {
        let row = self
            .resolution
            .support()
            .and_then(|it| it.rows.get(claim.row?));
        row.is_some_and(|row| row.stands)
    }

    fn strict_terms(&self) -> Option<&RuleTerms> {
        self.timeline.context.rule_terms().filter(|it| it.is_strict)
    }

    /// The source from which the predicate's own strict rule takes the answer.
    fn preferred_source(&self) -> Option<AgentId> {
        let mut sources = self.strict_terms()?.sources.iter().copied();
        sources.find(|source| self.stated_by(*source).any(|it| self.holds(it)))
    }

    /// The claims that nothing outranks. Strict rules take predicates of the group from the
    /// `preferred` sources, and so those come before tiers here too.
    fn foremost(&self, preferred: &[AgentId]) -> Vec<JointClaim> {
        let Some(support) = self.resolution.support().filter(|_| !self.is_decided()) else {
            return Vec::new();
        };
        let sources = self
            .preferred_source()
            .into_iter()
            .chain(preferred.iter().copied());
        let mut stated = sources.map(|source| Vec::from_iter(self.stated_by(source)));
        if let Some(claims) = stated.find(|claims| !claims.is_empty()) {
            return claims;
        }
        let strongest = self.resolved().map(|it| it.tier).min();
        let has_strict_fallback = self.timeline.context.cardinality == Cardinality::One
            && self.strict_terms().is_some_and(|it| it.fallback.is_some());
        self.resolved()
            .filter(|it| Some(it.tier) == strongest)
            .filter(|it| !has_strict_fallback || it.row.is_some_and(|row| support.leads(row)))
            .collect()
    }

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

    /// The indices of all claims, by any author, that agree with a viable claim of one of
    /// `contenders`.
    fn agreeing_with(&self, contenders: &BTreeSet<AgentId>) -> Vec<usize> {
        let stated = self
            .viable()
            .filter(|it| self.authors(it.at).any(|it| contenders.contains(&it)));
        let rows = BTreeSet::from_iter(stated.map(|it| it.row));
        let agreeing = self.resolved().filter(|it| rows.contains(&it.row));
        agreeing.map(|it| it.at).collect()
    }
}
