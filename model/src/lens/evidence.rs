//! The `evidence` lens: within the strongest populated tier, the weights of a value's voices add
//! up.
//!
//! [`weigh`] computes the weights. The value with the most support wins, shown in its heaviest
//! spelling. With equal support the newer value wins, and the answer is marked as a tie. A
//! curator's decision takes precedence, then a strict rule, then the weighted median if the
//! predicate asks for it. Other rules break ties.
//!
//! A further value also holds if it has enough weight. With cardinality `many` all of its voices
//! count; otherwise only those that state it together with the winner. Additions are weighed
//! [apart](super::lists), unless there are no other claims.

use super::LensFeature;
use super::agreement::has_several_units;
use super::conflict::part;
use super::decay::WeightDecay;
use super::decisions::{DecidedQuestion, DecidedValue};
use super::median::{NumberSpread, WeighedNumber, weighted_median};
use super::order::{OrderedClaim, tie};
use super::preference::{RuleRanking, variant_places};
use super::resolution::{DecidingReason, ListedClaims, WinningClaim};
use super::summary::{ConfidenceKind, ValueWeight};
use super::testimony::{HeardQuestion, VoiceSpeaker, hear, testimony};
use super::voices::{HeldClaim, held_among};
use super::{Cardinality, ClaimValue, LensContext, Millionths, RankedClaim, WHOLE};
use crate::comparison::{CommonUnits, DatePrecision, ValueComparison, WrittenDate, unit_key};
use crate::learning::{WeighedValues, add_at, stands, weigh, weigh_alone};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The winner under the `evidence` lens, with the weights and ties of the competing values.
pub(super) struct WeighedEvidence {
    pub decision: WinningClaim,
    pub confidence_kind: ConfidenceKind,
    /// Number of opposing values that tie with the winner.
    pub tied: usize,
    pub spread: Option<NumberSpread>,
    /// The weight of each group of values; `None` if the deciding tier does not state it.
    pub weights: Vec<Option<ValueWeight>>,
}

/// The candidates of a question, weighed by the testimonies of the deciding tier.
pub(super) struct EvidenceScale<'s, 'c, 'a> {
    candidates: &'s [OrderedClaim<'c, 'a>],
    heard: HeardQuestion<'s, 'c, 'a>,
    weighed: WeighedValues,
    /// The total testimony weight of each candidate, indexed by rank.
    claim_weights: Vec<Millionths>,
    /// The total testimony weight of each group of values.
    value_weights: Vec<Millionths>,
    /// The weight of each group's additions that take no part in choosing the winner.
    added_weights: BTreeMap<usize, Millionths>,
    /// The total weight of all voices, counting each voice's heaviest testimony.
    total: Millionths,
    /// The ranks of the claims from a rule's preferred source. If there are any, tiers are ignored.
    preferred: BTreeSet<usize>,
    ranking: RuleRanking,
    /// The candidates' ranks, grouped by value, best first.
    order: Vec<usize>,
}

impl<'s, 'c, 'a> EvidenceScale<'s, 'c, 'a> {
    /// Weighs the candidates, which are sorted newest first and form `groups` groups of values.
    pub(super) fn new(
        candidates: &'s [OrderedClaim<'c, 'a>],
        (mut held, groups): (Vec<HeldClaim<'s, 'c, 'a>>, usize),
        preferred: BTreeSet<usize>,
        decay: WeightDecay,
        context: &'a LensContext,
    ) -> Self {
        let strength = |it: &OrderedClaim<'_, '_>| (it.is_addition(), it.tier());
        let strongest = candidates.iter().map(strength).min();
        let decides =
            |it: &OrderedClaim<'_, '_>| Some(strength(it)) == strongest || !preferred.is_empty();
        let additions = Vec::from_iter(held.iter().copied().filter(|it| {
            let is_outranked = strongest.is_some_and(|(_, tier)| tier < it.candidate.tier());
            !decides(it.candidate) && (it.candidate.holds_by_addition || !is_outranked)
        }));
        let has_spoken_twice = || {
            let named: usize = candidates.iter().map(|one| one.claim.authors.len()).sum();
            named > held.len() || held.array_windows().any(|[a, b]| a.author == b.author)
        };
        let may_span_tiers = context.has(LensFeature::SeparateTiers)
            && !candidates.iter().all(decides)
            && has_spoken_twice();
        held.retain(|held| decides(held.candidate));
        // An author in the deciding tier may have been counted through a weaker claim of the same
        // value.
        if held.is_empty() || may_span_tiers {
            held = held_among(candidates, decides, context);
        }
        let mut ranking = RuleRanking::by_sources(&held, groups, context);
        let heard = hear(
            held,
            groups,
            VoiceSpeaker::Heaviest,
            &context.predicate,
            decay,
            context,
        );
        let weighed = weigh(context.reliability.as_deref(), &heard.question);
        let most = weighed.supports.iter().max();
        let has_most_support = |group: usize| {
            let place = heard.places.get(group).copied().flatten();
            place.and_then(|place| weighed.supports.get(place)) == most
        };
        ranking.add_fallback(&heard.claims, has_most_support, context);
        let mut scale = Self {
            candidates,
            heard,
            weighed,
            claim_weights: vec![0; candidates.len()],
            value_weights: vec![0; groups],
            added_weights: BTreeMap::new(),
            total: 0,
            preferred,
            ranking,
            order: Vec::new(),
        };
        scale.add_up();
        scale.order = scale.best_first(context);
        for held in additions.iter().filter(|it| it.candidate.is_addition()) {
            let model = context.reliability.as_deref();
            let weight = weigh_alone(model, &context.predicate, &testimony(held, decay, context));
            add_at(&mut scale.claim_weights, held.rank, weight);
            *scale.added_weights.entry(held.value()).or_default() += weight;
        }
        scale
    }

    /// Picks the winner; `None` if there is no candidate. Gold standards that no candidate agrees
    /// with are numbered from `claims` on.
    pub(super) fn decide(
        &self,
        decided: Option<&DecidedQuestion>,
        claims: usize,
        comparison: ValueComparison,
        context: &LensContext,
    ) -> Option<WeighedEvidence> {
        let best = *self.order.first()?;
        if let Some(decided) = decided {
            return self.by_decision(decided, claims);
        }
        if !self.preferred.is_empty() {
            return self.by_preferred_source();
        }
        let takes_median = context.policy.takes_median
            && context.cardinality == Cardinality::One
            && !self.ranking.overrules_support();
        let median = takes_median
            .then(|| self.by_median(comparison, context))
            .flatten();
        median.or_else(|| self.by_support(best, context))
    }

    /// Builds the answer from the one source that a rule chose for several related predicates, such
    /// as latitude and longitude. `tied_groups` are the values of equally good sources.
    pub(super) fn by_joint_source(&self, tied_groups: &BTreeSet<usize>) -> Option<WeighedEvidence> {
        let mut evidence = self.by_preferred_source()?;
        let tied = (self.candidates.iter()).filter(|it| tied_groups.contains(&it.group));
        let tied = BTreeSet::from_iter(tied.map(|it| it.at));
        (evidence.decision.runners_up).sort_by_key(|it| !tied.contains(&it.claim));
        evidence.decision.reason = DecidingReason::SameSource;
        evidence.tied = tied_groups.len();
        Some(evidence)
    }

    fn testimonies(&self) -> impl Iterator<Item = (&HeldClaim<'s, 'c, 'a>, Millionths)> {
        (self.heard.claims.iter()).zip(self.weighed.weights.iter().copied())
    }

    fn add_up(&mut self) {
        let mut heaviest = (usize::MAX, 0);
        for (held, weight) in self.heard.claims.iter().zip(&self.weighed.weights) {
            add_at(&mut self.claim_weights, held.rank, *weight);
            add_at(&mut self.value_weights, held.value(), *weight);
            let counted = if heaviest.0 == held.voice {
                heaviest.1
            } else {
                0
            };
            self.total += weight.saturating_sub(counted);
            heaviest = (held.voice, counted.max(*weight));
        }
    }

    /// The support for a group of values; `None` if the deciding tier does not state it.
    fn support(&self, group: usize) -> Option<Millionths> {
        let place = (*self.heard.places.get(group)?)?;
        self.weighed.supports.get(place).copied()
    }

    /// Sorts the candidates' ranks: values by rule and support, and the claims of one value by
    /// form, the weight of their spelling and their own weight.
    fn best_first(&self, context: &LensContext) -> Vec<usize> {
        let mut strongest = vec![None; self.value_weights.len()];
        let mut variant_weights = vec![0; self.candidates.len()];
        let ranked = || self.candidates.iter().zip(&self.claim_weights).enumerate();
        for (rank, (candidate, weight)) in ranked() {
            add_at(&mut variant_weights, candidate.variant, *weight);
            if let Some(known) = strongest.get_mut(candidate.group) {
                let own = (candidate.is_addition(), candidate.tier(), rank);
                *known = Some(known.map_or(own, |known| own.min(known)));
            }
        }
        let variant_places = variant_places(&self.heard.claims, context);
        let keyed = ranked().map(|(rank, (candidate, weight))| {
            let support = self.support(candidate.group);
            let value = (
                self.ranking.before_support(candidate.group),
                Reverse(support),
                self.ranking.in_tie(candidate.group),
                strongest.get(candidate.group).copied().flatten(),
            );
            let first_synonym = context.synonym(candidate.quantity()).map(ClaimValue::Text);
            let variant = (
                first_synonym == Some(candidate.claim.value),
                form_rank(candidate, context),
                at(&variant_weights, candidate.variant),
                variant_places.get(&candidate.variant).map(Reverse),
                Reverse(candidate.tie_place),
                candidate.variant,
            );
            let strength = (candidate.is_addition(), candidate.tier());
            (value, strength, Reverse((variant, *weight)), rank)
        });
        let mut keyed: Vec<_> = keyed.collect();
        keyed.sort_unstable();
        keyed.into_iter().map(|(.., rank)| rank).collect()
    }

    fn by_support(&self, best: usize, context: &LensContext) -> Option<WeighedEvidence> {
        let winner = self.candidates.get(best)?;
        let standing = self.standing_beside(winner.group, context.cardinality);
        let mut shown = standing.clone();
        let mut is_first_of_its_value = |rank: &usize| {
            let group = self.candidates.get(*rank).map(|other| other.group);
            (group.and_then(|group| shown.get_mut(group))).is_some_and(std::mem::take)
        };
        let beside = self.order.iter().filter(|rank| is_first_of_its_value(rank));
        let chosen: Vec<_> = [best].into_iter().chain(beside.copied()).collect();
        let mut others = (self.order.iter()).filter_map(|rank| self.candidates.get(*rank));
        let rival = others.find(|other| other.group != winner.group && !at(&standing, other.group));
        let support = self.support(winner.group);
        let is_level = rival.is_some_and(|rival| self.support(rival.group) == support);
        let ruled = (rival.filter(|rival| self.support(rival.group).is_some()))
            .and_then(|rival| self.ranking.reason(winner.group, rival.group, is_level));
        let is_tie = is_level && ruled.is_none();
        let reason = match rival {
            None if chosen.len() == self.candidates.len() => DecidingReason::OnlyCandidate,
            None => DecidingReason::Unanimous,
            Some(rival) if is_tie => tie(winner, rival),
            Some(rival) if rival.is_addition() && ruled.is_none() => DecidingReason::WeakAddition,
            Some(rival) if self.support(rival.group).is_none() => DecidingReason::HigherTier,
            Some(_) => ruled.unwrap_or(DecidingReason::MostEvidence),
        };
        let has_lists = (self.heard.claims.array_windows())
            .any(|[a, b]| a.voice == b.voice && a.value() != b.value());
        let confidence = match self.weighed.probability {
            _ if winner.is_addition() && rival.is_none() => (WHOLE, ConfidenceKind::Share),
            // Under a strict rule, the winner need not be the value that the evidence favours.
            _ if support < self.weighed.supports.iter().copied().max() => {
                self.share_of(winner.group)
            }
            // The values of one list do not compete, so each voice counts once.
            None if has_lists && context.has(LensFeature::Lists) => self.share_of(winner.group),
            Some(probability) => (probability, ConfidenceKind::Probability),
            None => (self.weighed.share, ConfidenceKind::Share),
        };
        let ranked = chosen.iter().filter_map(|rank| self.ranked(*rank));
        let evidence = self.answer(ranked.collect(), confidence, reason)?;
        let ties_with_winner = |group: &usize| {
            *group != winner.group
                && !at(&standing, *group)
                && self.support(*group) == support
                && self.ranking.in_tie(*group) == self.ranking.in_tie(winner.group)
        };
        let groups = if is_tie { standing.len() } else { 0 };
        let tied = (0..groups).filter(ties_with_winner).count();
        Some(WeighedEvidence { tied, ..evidence })
    }

    fn by_preferred_source(&self) -> Option<WeighedEvidence> {
        let chosen = || {
            self.order
                .iter()
                .filter(|rank| self.preferred.contains(rank))
        };
        let winner = self.candidates.get(*chosen().next()?)?;
        let reason = if self.preferred.len() == self.candidates.len() {
            DecidingReason::OnlyCandidate
        } else if self
            .candidates
            .iter()
            .all(|it| it.variant == winner.variant)
        {
            DecidingReason::Unanimous
        } else {
            DecidingReason::PreferredSource
        };
        let confidence = self.share_of(winner.group);
        let ranked = chosen().filter_map(|rank| self.ranked(*rank));
        self.answer(ranked.collect(), confidence, reason)
    }

    /// A value's share of the total weight of all voices.
    fn share_of(&self, group: usize) -> (Millionths, ConfidenceKind) {
        let share = part(at(&self.value_weights, group), self.total);
        (share.unwrap_or(0), ConfidenceKind::Share)
    }

    /// For each group of values, whether it holds along with the winner.
    fn standing_beside(&self, winner: usize, cardinality: Cardinality) -> Vec<bool> {
        let mut weights = vec![None; self.value_weights.len()];
        let winning = self
            .heard
            .claims
            .iter()
            .filter(|held| held.value() == winner);
        let voices: Vec<_> = winning.map(|held| held.voice).collect(); // ascending
        for (held, weight) in self.testimonies() {
            let counts = held.value() != winner
                && (cardinality == Cardinality::Many || voices.binary_search(&held.voice).is_ok());
            if let Some(sum) = weights.get_mut(held.value()).filter(|_| counts) {
                *sum = Some(sum.unwrap_or(0) + weight);
            }
        }
        let best = at(&self.value_weights, winner);
        let is_enough = |weight| weight >= best || stands(weight, best);
        let mut standing = Vec::from_iter(weights.iter().map(|sum| sum.is_some_and(is_enough)));
        let added = self.candidates.iter().filter(|it| it.holds_by_addition);
        for one in added.filter(|it| it.group != winner && !self.ranking.overrules_support()) {
            if let Some(stands) = standing.get_mut(one.group) {
                *stands = true;
            }
        }
        standing
    }

    /// The claimed numbers with their weights and ranks, grouped by common unit.
    fn numbers<'u>(&'u self, mut units: CommonUnits<'u>) -> BTreeMap<&'u str, Vec<WeighedNumber>> {
        let mut numbers = BTreeMap::<_, Vec<_>>::new();
        let mut stated: Vec<_> = self
            .testimonies()
            .filter(|(held, _)| held.candidate.claim.value.is_number())
            .collect();
        stated.sort_by_key(|(held, _)| Reverse(held.rank));
        for (held, weight) in stated {
            if let Some(amount) = units.amount(held.candidate.quantity()) {
                numbers
                    .entry(amount.unit)
                    .or_default()
                    .push((amount.number, weight, held.rank));
            }
        }
        numbers
    }

    /// Answers with the weighted median of the numbers in one unit: the predicate's unit if any
    /// number has it, or else the unit with the most weight. From lens version 6 on, numbers that
    /// convert to that unit count too.
    fn by_median(
        &self,
        comparison: ValueComparison,
        context: &LensContext,
    ) -> Option<WeighedEvidence> {
        let converts = context.has(LensFeature::EquivalentValues)
            && !comparison.exact
            && has_several_units(self.candidates);
        let defined = context.unit.trim();
        let units = match converts {
            true => CommonUnits::new(&context.predicate, defined),
            false => CommonUnits::none(),
        };
        let (unit, numbers) = self
            .numbers(units)
            .into_iter()
            .max_by_key(|(unit, numbers)| {
                let weight: Millionths = numbers.iter().map(|(_, weight, _)| weight).sum();
                (!defined.is_empty() && *unit == unit_key(defined), weight)
            })?;
        let (rank, mut spread) = weighted_median(numbers)?;
        // The spread is shown next to the winner, so convert it to the winner's unit.
        let shown = self.candidates.get(rank)?.unit;
        if shown != unit {
            let numbers = self
                .numbers(CommonUnits::new(&context.predicate, shown))
                .remove(shown)?;
            (_, spread) = weighted_median(numbers)?;
        }
        let confidence = self.share_of(self.candidates.get(rank)?.group);
        let winner = vec![self.ranked(rank)?];
        let evidence = self.answer(winner, confidence, DecidingReason::WeightedMedian)?;
        Some(WeighedEvidence {
            spread: Some(spread),
            ..evidence
        })
    }

    fn by_decision(&self, decided: &DecidedQuestion, claims: usize) -> Option<WeighedEvidence> {
        let ranked = decided.values.iter().filter_map(|value| match *value {
            DecidedValue::Claimed(rank) => self.ranked(rank),
            DecidedValue::Unclaimed(place) => Some(RankedClaim {
                claim: claims + place,
                weight: 0,
            }),
        });
        let confidence = (WHOLE, ConfidenceKind::Decided);
        self.answer(ranked.collect(), confidence, DecidingReason::Decided)
    }

    /// Builds an answer in which the first of `chosen` wins and the rest also hold.
    fn answer(
        &self,
        chosen: Vec<RankedClaim>,
        (confidence, confidence_kind): (Millionths, ConfidenceKind),
        reason: DecidingReason,
    ) -> Option<WeighedEvidence> {
        let mut shown: Vec<_> = chosen.iter().map(|ranked| ranked.claim).collect();
        shown.sort_unstable();
        let others = self.order.iter().filter_map(|rank| self.ranked(*rank));
        let runners_up = others.filter(|other| shown.binary_search(&other.claim).is_err());
        let weight = |(group, weight): (usize, &Millionths)| {
            let stated = self.support(group).map(|_| ValueWeight {
                weight: *weight,
                share: part(*weight, self.total),
            });
            stated.or(self.added_weights.get(&group).map(|weight| ValueWeight {
                weight: *weight,
                share: part(*weight, self.total + weight),
            }))
        };
        let mut chosen = chosen.into_iter();
        Some(WeighedEvidence {
            decision: WinningClaim {
                list: ListedClaims::default(),
                winner: chosen.next()?,
                confidence,
                beside: chosen.collect(),
                runners_up: runners_up.collect(),
                reason,
            },
            confidence_kind,
            tied: 0,
            spread: None,
            weights: self.value_weights.iter().enumerate().map(weight).collect(),
        })
    }

    fn ranked(&self, rank: usize) -> Option<RankedClaim> {
        Some((self.candidates.get(rank)?).ranked(at(&self.claim_weights, rank)))
    }
}

/// Ranks how well a claim represents its group; greater is better. Prefers the finest date, the
/// predicate's unit, and a number that no import has converted. Constant before version 6.
fn form_rank(
    candidate: &OrderedClaim<'_, '_>,
    context: &LensContext,
) -> (Option<DatePrecision>, bool, bool) {
    match candidate.claim.value {
        ClaimValue::Text(text) if context.has(LensFeature::EquivalentValues) => (
            WrittenDate::read(text).map(|date| date.precision),
            false,
            false,
        ),
        ClaimValue::Number(_) if context.has(LensFeature::EquivalentValues) => (
            None,
            candidate.unit == context.unit.trim(),
            candidate.claim.written.is_none(),
        ),
        ClaimValue::Text(_)
        | ClaimValue::Number(_)
        | ClaimValue::Boolean(_)
        | ClaimValue::Reference(_) => (None, false, false),
    }
}

fn at<T: Copy + Default>(list: &[T], place: usize) -> T {
    list.get(place).copied().unwrap_or_default()
}
