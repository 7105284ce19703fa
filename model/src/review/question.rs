//! One question as a review sees it: what to choose between, and who was right.

use super::Stratum;
use super::draw::lot;
use crate::id::{AgentId, ArchivedAgentId, RecordId};
use crate::lens::{
    Cardinality, ConflictVerdict, KnownRule, Lens, LensContext, LensOutcome, Resolution, Rule,
    StoredClaim,
};
use crate::record::{PredicateRule, RuleTerms, Validity};
use crate::time::Stamp;
use crate::timeline::TimelineTerms;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Stands for the curators, so that a decision does not replace what its signer said as a source.
static JUDGE: [ArchivedAgentId; 1] = [ArchivedAgentId([u8::MAX; 32])];

/// The claims on a question in one period, resolved with and without the word of curators.
#[derive(Debug)]
pub struct ReviewedQuestion<'q> {
    claims: Vec<StoredClaim<'q>>,
    context: LensContext,
    how: TimelineTerms<'q>,
    /// Under `evidence`, with decisions. Its rows tell which values agree.
    decided: Resolution,
}

/// How an answer and its sources compare with a judgement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JudgedAnswer {
    /// That of the question before it was judged.
    pub stratum: Stratum,
    /// The decision or the gold standard.
    pub judgement: RecordId,
    /// When a node accepted it.
    pub judged_at: Stamp,
    /// Whether the answer would be right without it.
    pub is_right: bool,
    /// One for each author.
    pub sources: Vec<SourceVerdict>,
}

/// How a source did on a judged question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceVerdict {
    /// The source.
    pub author: AgentId,
    /// Whether it states what is true.
    pub is_right: bool,
    /// Whether all that it states wins or ties by the evidence, whatever a rule prefers.
    pub leads: bool,
}

/// What somebody states: rows of values, in the order of their list if that matters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StatedRows {
    rows: Vec<usize>,
    is_ordered: bool,
}

impl<'q> ReviewedQuestion<'q> {
    /// Of claims in any order, with distinct ids. `how` names a moment of the period.
    pub fn new(
        claims: &[StoredClaim<'q>],
        context: &LensContext,
        how: TimelineTerms<'q>,
        period: Validity,
    ) -> Self {
        let is_decision = |claim: &StoredClaim<'_>| context.decisions.contains(&claim.id);
        let exact = (claims.iter()).filter(|it| it.validity == period && !is_decision(it));
        let exact = BTreeSet::from_iter(exact.map(|it| it.authors));
        let reviewed = |claim: &StoredClaim<'q>| {
            if is_decision(claim) {
                let barred = (context.standing.admission).bar(claim.authors, claim.received_at);
                let authors = &JUDGE;
                return barred
                    .is_none()
                    .then_some(StoredClaim { authors, ..*claim });
            }
            // Who has a figure for the quarter does not mean that for the year.
            (claim.validity == period || !exact.contains(claim.authors)).then_some(*claim)
        };
        let claims = Vec::from_iter(claims.iter().filter_map(reviewed));
        let mut context = context.clone();
        let judge = JUDGE.iter().map(AgentId::from);
        context.standing.curators.extend(judge.clone());
        context.standing.admission.admitted.extend(judge);
        let lens = Some(Rule::Evidence.into());
        Self {
            decided: TimelineTerms { lens, ..how }.resolve(&claims, &context),
            claims,
            context,
            how,
        }
    }

    /// The different things that sources state, and the answer if none states just that. Each is a
    /// list of claims. Their order tells nothing of which one holds.
    pub fn choices(&self) -> Vec<Vec<&StoredClaim<'q>>> {
        let stated = self.statements().into_values().map(|it| self.rows_of(&it));
        let all = BTreeSet::from_iter(stated.chain([self.held_in(&self.decided)]));
        // A set agrees with its orders.
        let is_own = |one: &&StatedRows| {
            one.is_ordered || !(all.iter()).any(|it| it.is_ordered && it.agrees_with(one))
        };
        let rows = self.decided.support().map_or(&[][..], |it| &it.rows);
        let claims = |stated: &StatedRows| {
            let best = |at: &usize| self.claims.get(rows.get(*at)?.claim);
            Vec::from_iter(stated.rows.iter().filter_map(best))
        };
        let mut choices = Vec::from_iter(all.iter().filter(is_own).map(claims));
        choices.retain(|claims| !claims.is_empty());
        choices.sort_by_cached_key(|it| it.first().map(|first| lot(0, &[&first.id.to_string()])));
        choices
    }

    /// What its judgement says; `None` if it has none, or only a correction.
    pub fn judged(&self) -> Option<JudgedAnswer> {
        let decision = self.decided.summary.as_ref()?.decision.as_ref()?;
        let gold = self.context.gold.iter().map(|it| it.received_at);
        let sampled = (self.claims.iter())
            .filter(|it| it.id == decision.id && self.context.sampled.contains(&it.id));
        let judged_at = gold.chain(sampled.map(|it| it.received_at)).min()?;
        let truth = self.held_in(&self.decided);
        let undecided = self.undecided();
        let evidence = self.without_decisions(Some(Rule::Evidence.into()), &unruled(&undecided));
        let by_evidence = self.held_in(&evidence);
        let is_tied = |claim: &usize| {
            let support = evidence.support().filter(|it| it.is_tie());
            support.is_some_and(|it| it.row(*claim).is_some_and(|row| it.leads(row)))
        };
        let verdict = |(author, claims): (AgentId, Vec<usize>)| SourceVerdict {
            author,
            is_right: self.rows_of(&claims).agrees_with(&truth),
            leads: self.rows_of(&claims).agrees_with(&by_evidence) || claims.iter().any(is_tied),
        };
        let skeptic = self.without_decisions(Some(Rule::Skeptic.into()), &undecided);
        let answer = self.without_decisions(self.how.lens, &undecided);
        let sources = Vec::from_iter(self.statements().into_iter().map(verdict));
        (!sources.is_empty()).then(|| JudgedAnswer {
            stratum: match matches!(
                &skeptic.outcome,
                LensOutcome::Conflict(it) if it.verdict == ConflictVerdict::Contested
            ) {
                true => Stratum::Contested,
                false => Stratum::Uncontested,
            },
            judgement: decision.id,
            judged_at,
            is_right: self.held_in(&answer).agrees_with(&truth),
            sources,
        })
    }

    /// Each source, with one of its claims.
    pub fn sources(&self) -> impl Iterator<Item = (AgentId, &StoredClaim<'q>)> {
        let statements = self.statements().into_iter();
        statements.filter_map(|(author, own)| Some((author, self.claims.get(*own.first()?)?)))
    }

    /// The positions of each source's claims that count, in the order of its list.
    fn statements(&self) -> BTreeMap<AgentId, Vec<usize>> {
        let mut counting = Vec::from_iter(self.claims.iter().enumerate());
        counting.retain(|(at, claim)| self.row(*at).is_some() && !self.is_decision(claim));
        counting.sort_by_key(|(_, claim)| claim.list_order());
        let mut statements = BTreeMap::<_, Vec<_>>::new();
        for (at, claim) in counting {
            for author in claim.authors {
                statements.entry(author.into()).or_default().push(at);
            }
        }
        statements
    }

    fn without_decisions(&self, lens: Option<Lens>, context: &LensContext) -> Resolution {
        let how = TimelineTerms {
            lens,
            terms: self.how.terms,
            chosen: &|claim| !self.is_decision(claim),
        };
        how.resolve(&self.claims, context)
    }

    fn undecided(&self) -> LensContext {
        let mut context = self.context.clone();
        context.gold.clear();
        // The choice of a common source has followed the decision.
        if let Some(joint) = &mut context.joint {
            joint.choices.clear();
        }
        context
    }

    fn is_decision(&self, claim: &StoredClaim<'_>) -> bool {
        self.context.decisions.contains(&claim.id)
    }

    fn row(&self, claim: usize) -> Option<usize> {
        self.decided.support()?.row(claim)
    }

    fn held_in(&self, resolution: &Resolution) -> StatedRows {
        self.stated(&resolution.held(), resolution.is_ordered())
    }

    fn rows_of(&self, claims: &[usize]) -> StatedRows {
        let mut stated = claims.iter().filter_map(|at| self.claims.get(*at));
        let is_ordered = self.context.cardinality == Cardinality::One
            && stated.all(|it| it.position.is_some() && !it.is_of_a_set);
        self.stated(claims, is_ordered)
    }

    fn stated(&self, claims: &[usize], is_ordered: bool) -> StatedRows {
        let mut rows = Vec::from_iter(claims.iter().filter_map(|at| self.row(*at)));
        let is_ordered = is_ordered && rows.len() > 1;
        if !is_ordered {
            rows.sort_unstable();
            rows.dedup();
        }
        StatedRows { rows, is_ordered }
    }
}

impl StatedRows {
    fn agrees_with(&self, other: &Self) -> bool {
        match self.is_ordered && other.is_ordered {
            true => self.rows == other.rows,
            false => BTreeSet::from_iter(&self.rows) == BTreeSet::from_iter(&other.rows),
        }
    }
}

/// A context with only the synonyms of its rule.
fn unruled(context: &LensContext) -> LensContext {
    let synonyms = |known: &Arc<KnownRule>| PredicateRule {
        terms: RuleTerms {
            synonyms: known.rule.terms.synonyms.clone(),
            ..RuleTerms::default()
        },
        ..known.rule.clone()
    };
    let rule = context.rule.as_ref().map(synonyms);
    LensContext {
        rule: rule.map(|rule| Arc::new(KnownRule::new(rule))),
        ..context.clone()
    }
}
