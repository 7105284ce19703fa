//! Applies a rule to the candidates of a question, once their values are grouped.

use super::consensus::SupportRule;
use super::decay::WeightDecay;
use super::decisions::{self, DecidedQuestion, DecidedValue};
use super::evidence::EvidenceScale;
use super::joint::JointClaims;
use super::order::OrderedClaim;
use super::preference::preferred_claims;
use super::summary::{AppliedRule, ConfidenceKind, ValueSummary, ValueWeight, WinnerSupport, rows};
use super::testimony::{VoiceSpeaker, hear};
use super::voices::{VoiceCounts, held};
use super::{
    ClaimValue, ConflictVerdict, DecidingReason, LensContext, LensFeature, LensOutcome, LensTerms,
    LensVersion, Rule, WinningClaim, agreement, authority, confidence, consensus, constraints,
    layered, lists, none, recency, skeptic, tie_rule,
};
use crate::comparison::{ConflictKind, ValueComparison};
use crate::id::AgentId;
use crate::learning::{AuthorRecord, ObservedQuestion};
use crate::record::SourceClass;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The candidates of a question, grouped by agreement of their values.
pub(super) struct GroupedCandidates<'c, 'a> {
    /// The candidates, newest first.
    candidates: Vec<OrderedClaim<'c, 'a>>,
    /// How many claims the lens was given.
    claims: usize,
    groups: usize,
    kind: Option<ConflictKind>,
    has_unlike_units: bool,
    has_synonyms: bool,
    version: LensVersion,
    comparison: ValueComparison,
    decay: WeightDecay,
    context: &'a LensContext,
}

impl<'c, 'a> GroupedCandidates<'c, 'a> {
    /// Groups the candidates, which must be sorted newest first. `claims` is the total number of
    /// claims, including excluded ones.
    pub(super) fn new(
        (mut candidates, claims): (Vec<OrderedClaim<'c, 'a>>, usize),
        version: LensVersion,
        terms: &LensTerms,
        context: &'a LensContext,
    ) -> Self {
        let comparison = match version.has(LensFeature::ValueGroups) {
            true => context.comparison(terms),
            false => ValueComparison::EXACT,
        };
        decisions::imply_units(&mut candidates, context);
        let decay = WeightDecay::new(terms);
        let groups = agreement::group(&mut candidates, comparison, decay, context);
        tie_rule::apply(&mut candidates, context);
        Self {
            candidates,
            claims,
            groups: groups.groups,
            kind: groups.kind,
            has_unlike_units: groups.has_unlike_units,
            has_synonyms: groups.has_synonyms,
            version,
            comparison,
            decay,
            context,
        }
    }

    /// Applies a lens rule. Returns its outcome and, from version 5 on, a summary.
    pub(super) fn resolve(mut self, rule: Rule) -> (LensOutcome, Option<ValueSummary>) {
        if !self.version.has(LensFeature::ValueGroups) {
            return (self.listed(self.outcome(rule)), None);
        }
        let decided = rule.heeds_decisions().then(|| self.decided()).flatten();
        let (outcome, support) = if rule == Rule::Evidence {
            let (decision, support) = self.by_evidence(decided.as_ref()).unzip();
            (LensOutcome::Decision(decision), support)
        } else if rule.picks_winner() || matches!(rule, Rule::Layered | Rule::Constraints) {
            self.with_ties_broken(rule)
        } else {
            (self.outcome(rule), None)
        };
        let mut variants = vec![None; self.claims];
        for candidate in &self.candidates {
            if let Some(variant) = variants.get_mut(candidate.at) {
                *variant = Some(candidate.variant);
            }
        }
        let summary = ValueSummary {
            kind: self.conflict_kind(),
            converts_units: self.context.has(LensFeature::EquivalentValues)
                && !self.comparison.exact,
            unit: self.context.unit.clone(),
            implied_units: decisions::implied_units(&self.candidates, self.context),
            has_unlike_units: self.has_unlike_units,
            decision: decided.map(|decided| decided.decision),
            variants,
            support,
        };
        (self.listed(outcome), Some(summary))
    }

    /// Classifies how the candidates' values differ. From lens version 6 on, if all authors state
    /// the same list, its items are not a conflict: only different forms of the same item are.
    fn conflict_kind(&self) -> Option<ConflictKind> {
        if self.groups < 2 || !self.context.has(LensFeature::Lists) || !self.is_one_list() {
            return self.kind;
        }
        let mut firsts = BTreeMap::new();
        let kinds = self.candidates.iter().filter_map(|one| {
            let first = *firsts.entry(one.group).or_insert(one);
            let is_near = one.claim.value.is_number()
                && !ValueComparison::default().same(
                    &self.context.predicate,
                    first.quantity(),
                    one.quantity(),
                );
            (first.variant != one.variant).then_some(match is_near {
                true => ConflictKind::NearNumbers,
                false => ConflictKind::Spelling,
            })
        });
        kinds.max_by_key(|kind| *kind == ConflictKind::NearNumbers)
    }

    /// Whether all authors state all values, apart from those that hold by an addition.
    fn is_one_list(&self) -> bool {
        if lists::has_additions(&self.candidates) {
            let conflict = skeptic::conflict(&self.candidates, self.decay, self.context);
            return conflict.verdict == ConflictVerdict::Unanimous;
        }
        let Some((first, others)) = self.candidates.split_first() else {
            return false;
        };
        // Most questions have no list; rule that out first, without allocating.
        let is_by_first = |one: &OrderedClaim<'_, '_>| {
            one.claim
                .authors
                .iter()
                .any(|it| first.claim.authors.contains(it))
        };
        others.iter().any(is_by_first)
            && held(&self.candidates, self.context)
                .chunk_by(|a, b| a.author == b.author && a.voice == b.voice)
                .all(|values| values.len() == self.groups)
    }

    /// Adds the list order of the winning values to an outcome.
    fn listed(&self, mut outcome: LensOutcome) -> LensOutcome {
        if let LensOutcome::Decision(Some(decision)) = &mut outcome {
            decision.list = lists::held(decision, &self.candidates, self.context);
        }
        outcome
    }

    /// Converts the candidates into input for learning reliability: the values that authors of all
    /// tiers state, and the true values according to curators.
    pub(super) fn observed(&self, subject: &'a str, predicate: &'a str) -> ObservedQuestion<'a> {
        let mut held = held(&self.candidates, self.context);
        held.retain(|held| !decisions::is_decision(held.candidate, self.context));
        // Authors who add different items do not disagree.
        held.retain(|held| !held.candidate.is_addition());
        let heard = hear(
            held,
            self.groups,
            VoiceSpeaker::Source,
            predicate,
            self.decay,
            self.context,
        );
        let decided = self.decided();
        let is_sampled = |it: &DecidedQuestion| self.context.sampled.contains(&it.decision.id);
        let mut question = ObservedQuestion {
            subject,
            is_correction: self.context.gold.is_empty() && !decided.iter().any(is_sampled),
            ..heard.question
        };
        for decided in decided.into_iter().flat_map(|one| one.values) {
            let stated = match decided {
                DecidedValue::Claimed(rank) => (self.candidates.get(rank))
                    .map(|candidate| (Some(candidate.group), candidate.claim.value)),
                DecidedValue::Unclaimed(place) => (self.context.gold.get(place))
                    .map(|gold| (None, ClaimValue::from(&gold.standard.object))),
            };
            let Some((group, value)) = stated else {
                continue;
            };
            let place = group.and_then(|group| *heard.places.get(group)?);
            question.gold.push(place.unwrap_or(question.values.len()));
            question.values.extend(place.is_none().then_some(value));
        }
        question
    }

    fn decided(&self) -> Option<DecidedQuestion> {
        decisions::find(&self.candidates, self.comparison, self.context)
    }

    fn by_evidence(
        &self,
        decided: Option<&DecidedQuestion>,
    ) -> Option<(WinningClaim, WinnerSupport)> {
        let held = || held(&self.candidates, self.context);
        let scale = |held, preferred| {
            let held = (held, self.groups);
            EvidenceScale::new(&self.candidates, held, preferred, self.decay, self.context)
        };
        let all = held();
        let voices = VoiceCounts::of(&all, self.groups, anywhere);
        let preferred = preferred_claims(&all, self.context);
        let alone = scale(all, preferred);
        let mut evidence = alone.decide(decided, self.claims, self.comparison, self.context)?;
        if decided.is_none()
            && let Some(joint) = JointClaims::overruling(&evidence, &self.candidates, self.context)
        {
            evidence = scale(held(), joint.ranks).by_joint_source(&joint.tied_groups)?;
        }
        let kind = evidence.confidence_kind;
        let support = WinnerSupport {
            tied: evidence.tied,
            spread: evidence.spread,
            records: self.records(),
            ..self.support(&evidence.decision, &voices, &evidence.weights, kind)
        };
        Some((evidence.decision, support))
    }

    /// For each claim, the track record of its most reliable author.
    fn records(&self) -> Vec<Option<AuthorRecord>> {
        let Some(model) = &self.context.reliability else {
            return Vec::new();
        };
        let mut records = vec![None; self.claims];
        for candidate in &self.candidates {
            let authors = candidate.claim.authors.iter().map(AgentId::from);
            let known = authors.filter_map(|author| model.record(&author, &self.context.predicate));
            if let Some(record) = records.get_mut(candidate.at) {
                *record = known.max_by_key(|record| record.weight);
            }
        }
        records
    }

    /// Applies a rule with an extra tie-break before the id: between claims with the same
    /// timestamp, the value with more voices wins. If the rule ranks by tier, only voices in the
    /// claim's tier count.
    fn with_ties_broken(&mut self, rule: Rule) -> (LensOutcome, Option<WinnerSupport>) {
        let mut held = held(&self.candidates, self.context);
        let voices = VoiceCounts::of(&held, self.groups, anywhere);
        // Additions must not decide between stated values.
        held.retain(|it| !it.candidate.is_addition());
        let has_tiers = (self.candidates.array_windows()).any(|[a, b]| a.tier() != b.tier());
        let is_by_tier =
            has_tiers && matches!(rule, Rule::Authority | Rule::Layered | Rule::Constraints);
        let place_of = if is_by_tier { in_tier } else { anywhere };
        let stating = VoiceCounts::of(&held, self.groups * SourceClass::ALL.len(), place_of);
        for candidate in &mut self.candidates {
            candidate.voices = stating.at(place_of(candidate));
        }
        (self.candidates).sort_by_key(|candidate| Reverse((candidate.clamped, candidate.voices)));
        let outcome = self.outcome(rule);
        let LensOutcome::Decision(Some(decision)) = &outcome else {
            return (outcome, None);
        };
        let counts_voices = matches!(rule, Rule::Consensus | Rule::VoteAwareConsensus);
        let kind = match counts_voices {
            true => ConfidenceKind::Share,
            false => ConfidenceKind::Stated,
        };
        let mut support = self.support(decision, &voices, &[], kind);
        // These lenses compare values, so any tiebreak is between two of them.
        let tiebreaks = [DecidingReason::TieNewer, DecidingReason::TieMoreAuthors];
        if decision.reason.is_last_resort() || counts_voices && tiebreaks.contains(&decision.reason)
        {
            let most = support.rows.first().map_or(0, |row| row.voices);
            let opposing = support.rows.iter().filter(|row| !row.stands);
            let level = opposing.take_while(|row| counts_voices && row.voices == most);
            support.tied = level.count().max(1);
        }
        (outcome, Some(support))
    }

    fn support(
        &self,
        decision: &WinningClaim,
        voices: &VoiceCounts,
        weights: &[Option<ValueWeight>],
        confidence_kind: ConfidenceKind,
    ) -> WinnerSupport {
        let numbered = self.claims + self.context.gold.len();
        let candidates = (self.candidates.as_slice(), numbered);
        let (rows, row_of) = rows(decision, candidates, &voices.by_place, weights);
        WinnerSupport {
            rows,
            row_of,
            voices: voices.all,
            confidence_kind,
            tied: 0,
            rule: self.applied_rule(decision.reason),
            spread: None,
            records: Vec::new(),
        }
    }

    fn applied_rule(&self, reason: DecidingReason) -> Option<AppliedRule> {
        let own = self.context.rule.as_ref();
        let choices = [
            DecidingReason::PreferredSource,
            DecidingReason::RuleFallback,
        ];
        let tiebreaks = [DecidingReason::TieFirstSource, DecidingReason::TieNoOutlier];
        let known = if reason == DecidingReason::SameSource {
            &self.context.joint.as_ref()?.known
        } else if tiebreaks.contains(&reason) {
            self.context.tie_rule.as_ref()?
        } else {
            own.filter(|_| choices.contains(&reason) || self.has_synonyms)?
        };
        Some(AppliedRule {
            known: Arc::clone(known),
            joins_synonyms: self.has_synonyms && own.is_some_and(|own| own.id == known.id),
        })
    }

    fn outcome(&self, rule: Rule) -> LensOutcome {
        let Self {
            candidates,
            decay,
            context,
            ..
        } = self;
        let rules = (context.cardinality, self.version);
        let counted = |support| consensus::decide(candidates, support, context);
        match rule {
            Rule::None => LensOutcome::All(none::all(candidates)),
            Rule::Recency => LensOutcome::Decision(recency::decide(candidates, *decay, rules)),
            Rule::Confidence => {
                LensOutcome::Decision(confidence::decide(candidates, *decay, rules))
            }
            Rule::Consensus => LensOutcome::Decision(counted(SupportRule::Authors)),
            Rule::VoteAwareConsensus => {
                LensOutcome::Decision(counted(SupportRule::AuthorsAndVotes))
            }
            Rule::Authority => LensOutcome::Decision(authority::decide(candidates, *decay, rules)),
            Rule::TrustAwareAuthority => {
                LensOutcome::Decision(confidence::decide_by_trust(candidates, *decay, rules))
            }
            Rule::Skeptic => LensOutcome::Conflict(skeptic::conflict(candidates, *decay, context)),
            Rule::Layered => {
                let layers = layered::layers(candidates.clone(), *decay, self.version, context);
                LensOutcome::Layers(layers)
            }
            Rule::Constraints => LensOutcome::Constraints(constraints::rows(candidates, *decay)),
            Rule::Evidence => {
                let evidence = self.by_evidence(self.decided().as_ref());
                LensOutcome::Decision(evidence.map(|(decision, _)| decision))
            }
        }
    }
}

/// The slot in which a candidate's voices are counted: one per value, across all tiers.
fn anywhere(candidate: &OrderedClaim<'_, '_>) -> usize {
    candidate.group
}

/// The slot in which a candidate's voices are counted: one per value and tier.
fn in_tier(candidate: &OrderedClaim<'_, '_>) -> usize {
    candidate.group * SourceClass::ALL.len() + candidate.tier() as usize
}
