//! One question as a review sees it: what to choose between, and who was right.

use super::Stratum;
use super::draw::lot;
use crate::id::{AgentId, ArchivedAgentId, RecordId};
use crate::lens::{
    Cardinality, ConflictVerdict, CuratorDecision, KnownRule, Lens, LensContext, LensFeature,
    LensOutcome, Resolution, Rule, StoredClaim,
};
use crate::record::{PredicateRule, RuleTerms, Validity};
use crate::time::{Stamp, ValidTime};
use crate::timeline::TimelineTerms;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A placeholder author for decisions, so that they do not replace their signers' ordinary claims.
static JUDGE: [ArchivedAgentId; 1] = [ArchivedAgentId([u8::MAX; 32])];

/// The claims on a question in one period, resolved with and without curators' decisions.
#[derive(Debug)]
pub struct ReviewedQuestion<'q> {
    claims: Vec<StoredClaim<'q>>,
    context: LensContext,
    how: TimelineTerms<'q>,
    /// The `evidence` resolution, including decisions. Its rows show which values agree.
    decided: Resolution,
}

/// The part that a table cell has in reviews.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellJudgement {
    /// A review's judgement decides the cell.
    Review,
    /// The cell has a gold standard.
    GoldStandard,
    /// The cell is open again, because its sources have changed since a review.
    Lapsed,
}

/// How an answer and its sources compare with a judgement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JudgedAnswer {
    /// The question's stratum before it was judged.
    pub stratum: Stratum,
    /// The id of the decision or gold standard that the answer is compared with.
    pub judgement: RecordId,
    /// When a node accepted the judgement.
    pub judged_at: Stamp,
    /// Whether the answer would be right without the judgement.
    pub is_right: bool,
    /// How each author's claims compare with the judgement.
    pub sources: Vec<SourceVerdict>,
}

/// How a source did on a judged question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceVerdict {
    /// The author whose claims were compared with the judgement.
    pub author: AgentId,
    /// Whether the source states the true value.
    pub is_right: bool,
    /// Whether the source's statement wins or ties on the evidence, ignoring any rule's
    /// preferences.
    pub leads: bool,
}

/// A statement as the row indices of its values, in list order if that is significant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StatedRows {
    rows: Vec<usize>,
    is_ordered: bool,
}

impl CellJudgement {
    /// Classifies a cell by its `decision`, and by the `claims` of its question that are valid at
    /// `moment` or, without one, always. `None` if nobody judged it, and before lens version 7.
    pub fn of(
        decision: Option<&CuratorDecision>,
        claims: &[StoredClaim<'_>],
        context: &LensContext,
        moment: Option<ValidTime>,
    ) -> Option<Self> {
        let has_lapsed = |claim: &StoredClaim<'_>| {
            context.source_changes.lapse(&claim.id).is_some()
                && moment.map_or(!claim.validity.is_bounded(), |at| {
                    claim.validity.contains(at)
                })
                && context.retractions.iter().all(|it| it.target != claim.id)
        };
        match decision {
            _ if !context.has(LensFeature::DecisionBases) => None,
            Some(decision) if context.sampled.contains(&decision.id) => Some(Self::Review),
            Some(_) => (!context.gold.is_empty()).then_some(Self::GoldStandard),
            None => claims.iter().any(has_lapsed).then_some(Self::Lapsed),
        }
    }

    /// The judgement's name in tables.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Review => "review",
            Self::GoldStandard => "gold_standard",
            Self::Lapsed => "lapsed",
        }
    }

    /// Parses a name from [`CellJudgement::as_str`]; `None` if unknown.
    pub fn from_word(word: &str) -> Option<Self> {
        let all = [Self::Review, Self::GoldStandard, Self::Lapsed];
        all.into_iter().find(|it| it.as_str() == word)
    }
}

impl<'q> ReviewedQuestion<'q> {
    /// Prepares a question for review. `claims` may be in any order but need distinct ids, and
    /// `how` must select a moment in `period`.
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
                let barred = (context.standing.admission).bar(claim.signers(), claim.received_at);
                return barred.is_none().then_some(StoredClaim {
                    authors: &JUDGE,
                    linked_signers: None,
                    ..*claim
                });
            }
            // If an author has a claim for exactly this period, such as a quarter, drop its other
            // claims, such as the year's.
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

    /// The options to show a curator, each as a list of claims: the sources' distinct statements,
    /// and the current answer if it differs from them all. Their order does not reveal the winner.
    pub fn choices(&self) -> Vec<Vec<&StoredClaim<'q>>> {
        let stated = self.statements().into_values().map(|it| self.rows_of(&it));
        let all = BTreeSet::from_iter(stated.chain([self.held_in(&self.decided)]));
        // Omit an unordered set if a list with the same values is offered.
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

    /// Compares the answer and its sources with the question's judgement; `None` if it has no
    /// judgement, or only a correction.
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

    /// The indices of each source's counting claims, in list order.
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
        // The decision influenced the choice of a joint source, so discard that too.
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

/// Copies a context, reducing its rule to the synonyms.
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
