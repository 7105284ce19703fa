//! Learns, without labels, how many rows two sources share and what each similarity weighs.
//!
//! This is expectation-maximisation, with three guards against finding matches in any table:
//!
//! - The overlap is estimated too, and may be nothing. The fewer rows match, the more evidence a
//!   pair needs.
//! - A pair is compared with each row's closest non-match, not with a random row. The runners-up of
//!   matched rows show how alike different things can be.
//! - How a column agrees in matches is learned only from pairs that are sure without that column.

use crate::MatchTerms;
use crate::comparison::{Feature, RowComparer};
use crate::copies::{self, COPY_LOG_RATIO, EqualColumns};
use crate::kinds::ColumnKind;
use crate::layout::ColumnLayout;
use crate::objections::{OBJECTED_CHANCE_MAX, ObjectionRules, PairObjection};
use crate::parallel::in_parts;
use crate::reasons::SAME;
use crate::source_pairs::SourcePair;
use crate::weights::{FeaturePrior, FeatureWeight, LevelCounts, LevelShares, chance, combined};
use std::collections::BTreeMap;

const ROUNDS: usize = 8;
/// The share of the smaller source's rows that is taken to match before the first round.
const FIRST_OVERLAP: f32 = 0.3;
/// Added to the number of rows without a match, since few rows cannot show that all have one.
const UNMATCHED_MIN: f32 = 3.0;
/// The highest prior odds of a match, however many rows match.
const PRIOR_ODDS_MAX: f32 = 25.0;
/// The highest prior log-odds with which a pair counts towards the overlap.
const OVERLAP_LOG_ODDS_MAX: f32 = 1.0;
/// The evidence for two rows that have no column in common.
const NOTHING_COMPARED: f32 = -6.0;
/// Minimum log-odds at which a pair teaches how a column agrees in matches.
const TEACHING_LOG_ODDS: f32 = 2.2;
/// A code is a key if it is equal in at least this share of the matches.
const KEY_EQUAL_SHARE_MIN: f32 = 0.96;
/// The highest probability of a pair whose keys differ. A person must confirm it.
const OTHER_KEY_CHANCE_MAX: f32 = 0.4;
/// The highest probability of a pair that differs somewhere and has no key. It is shown as 0.99.
const UNCERTAIN_CHANCE_MAX: f32 = 0.994;
/// Minimum evidence, by the prior weights, for a pair to count when duplicates are looked for.
const PLAIN_MATCH_LOG_RATIO: f32 = 3.0;
/// A source has several rows for one thing if this share of its matching rows have their match in
/// common with another row, and this happens for at least this many things.
const SEVERAL_ROWS_SHARE_MIN: f32 = 0.3;
const SEVERAL_ROWS_THINGS_MIN: usize = 3;
/// The explanation of a match mentions a competing pair that has at least this share of the match's
/// probability.
const NAMED_RIVAL_SHARE: f32 = 0.2;

/// A candidate pair with its match probability and its closest competitor.
pub(crate) struct ScoredPair {
    pub(crate) rows: [u32; 2],
    pub(crate) chance: f32,
    /// Another row that is nearly as likely to match one of the pair's rows.
    pub(crate) rival: Option<u32>,
    pub(crate) objection: Option<PairObjection>,
}

/// The weights and rules that were learned for two sources.
pub(crate) struct SourceFit {
    weights: BTreeMap<Feature, FeatureWeight>,
    objections: ObjectionRules,
    /// The groups of columns that are keys of both sources.
    pub(crate) keys: Vec<u32>,
    /// The source that has several rows for one row of the other, if one has.
    pub(crate) repeating_source: Option<u32>,
    pub(crate) pairs: Vec<ScoredPair>,
}

/// One feature of a pair: its index among the features of the two sources, and its similarity.
#[derive(Clone, Copy)]
struct PairFeature {
    place: u32,
    similarity: f32,
}

/// The state of the fit for two sources.
struct FitRounds<'a> {
    candidates: &'a SourcePair,
    features: Vec<Feature>,
    priors: Vec<FeaturePrior>,
    /// Whether each feature is a code that is unique in one of the sources.
    may_be_key: Vec<bool>,
    similarities: Vec<Box<[PairFeature]>>,
    /// The indexes of the pairs whose rows are copies of each other.
    copies: Vec<usize>,
    weights: Vec<FeatureWeight>,
    /// Whether a row of each side matches at most one row.
    is_exclusive: [bool; 2],
}

impl SourceFit {
    pub(crate) fn of(
        comparer: &RowComparer,
        layout: &ColumnLayout,
        candidates: &SourcePair,
        terms: &MatchTerms,
    ) -> Self {
        let mut rounds = FitRounds::new(comparer, layout, candidates);
        let repeating = (terms.looks_up && !terms.within_sources)
            .then(|| rounds.repeating_side())
            .flatten();
        rounds.is_exclusive =
            [0, 1].map(|side| !terms.within_sources && repeating != Some(1 - side));
        let chances = rounds.run(terms.prior_odds);
        let rivals = (candidates.rivals).best_rivals(&chances, rounds.is_exclusive);
        let pairs = candidates.pairs.iter().zip(&chances);
        let matches = pairs.clone().filter(|(_, chance)| **chance >= 0.5);
        let matches = Vec::from_iter(matches.map(|(rows, _)| *rows));
        let objections = match terms.prior_odds {
            Some(_) => ObjectionRules::default(),
            None => ObjectionRules::of(comparer, layout, candidates, &matches, terms),
        };
        let pairs = pairs.zip(rivals).enumerate();
        let pairs = pairs.map(|(place, ((&rows, &chance), rival))| {
            let similarities =
                (chance > OBJECTED_CHANCE_MAX).then(|| rounds.similarities_of(place));
            let similarities = similarities.as_deref();
            let objection = similarities.and_then(|it| objections.against(comparer, rows, it));
            let own_chance = match objection {
                Some(_) => OBJECTED_CHANCE_MAX * chance,
                None if similarities.is_some_and(|it| objections.may_be_certain(it)) => chance,
                None => chance.min(UNCERTAIN_CHANCE_MAX),
            };
            let rival = rival.filter(|it| chances[*it] >= NAMED_RIVAL_SHARE * chance);
            let mut rival = rival.into_iter().flat_map(|it| candidates.pairs[it]);
            ScoredPair {
                rows,
                chance: own_chance,
                objection,
                rival: rival.find(|it| !rows.contains(it)),
            }
        });
        let features = rounds.features.iter().zip(0..);
        let keys = features.filter(|(_, place)| rounds.is_key(*place));
        let keys = keys.filter_map(|(feature, _)| feature.column());
        Self {
            pairs: pairs.filter(|it| it.chance > 0.001).collect(),
            objections,
            keys: keys.collect(),
            repeating_source: repeating.map(|side| candidates.sources[side]),
            weights: rounds.features.into_iter().zip(rounds.weights).collect(),
        }
    }

    /// The log-likelihood ratio of two rows of these sources that joining `pair` would link; `None`
    /// if they have nothing to compare.
    pub(crate) fn evidence(
        &self,
        comparer: &RowComparer,
        layout: &ColumnLayout,
        rows: [u32; 2],
        pair: [u32; 2],
    ) -> Option<f32> {
        let mut ratios = Vec::new();
        let mut has_equal_key = None;
        let mut similarities = Vec::new();
        comparer.compare(layout, rows, |feature, similarity| {
            similarities.push((feature, similarity));
            ratios.extend(
                self.weights
                    .get(&feature)
                    .map(|it| it.log_ratio(similarity)),
            );
            if matches!(feature, Feature::Column(it) if self.keys.contains(&it)) {
                has_equal_key = has_equal_key.max(Some(similarity >= 1.0));
            }
        });
        ratios.sort_unstable_by(|a, b| b.total_cmp(a));
        let evidence = (!ratios.is_empty()).then(|| combined(ratios.into_iter()))?;
        // Where the pair is equal, the difference lies between rows that are joined already.
        comparer.compare(layout, pair, |feature, similarity| {
            similarities.retain(|(other, _)| *other != feature || similarity < SAME);
        });
        // A third row may identify two rows, but it cannot undo their differences.
        let objection = self.objections.against(comparer, rows, &similarities);
        let is_contradicted = matches!(
            objection,
            Some(
                PairObjection::Divided(_)
                    | PairObjection::UnusualDifference(_)
                    | PairObjection::OtherPerson
            )
        );
        Some(if has_equal_key == Some(false) || is_contradicted {
            f32::MIN
        } else {
            evidence
        })
    }
}

impl<'a> FitRounds<'a> {
    fn new(comparer: &RowComparer, layout: &ColumnLayout, candidates: &'a SourcePair) -> Self {
        let compared = in_parts(candidates.pairs.len(), |part| {
            let compare = |rows: &[u32; 2]| {
                let mut all = Vec::new();
                comparer.compare(layout, *rows, |feature, it| all.push((feature, it)));
                all.into_boxed_slice()
            };
            candidates.pairs[part].iter().map(compare).collect()
        });
        let equal = Vec::from_iter(compared.iter().map(|it| EqualColumns::of(layout, it)));
        let mut places = BTreeMap::new();
        let mut features = Vec::new();
        let mut numbered = |&(feature, similarity): &(Feature, f32)| PairFeature {
            place: *places.entry(feature).or_insert_with(|| {
                features.push(feature);
                features.len() as u32 - 1
            }),
            similarity,
        };
        let similarities = compared.into_iter();
        let similarities = similarities.map(|all| all.iter().map(&mut numbered).collect());
        let similarities = similarities.collect();
        let prior = |feature: &Feature| match *feature {
            Feature::Subject => (FeaturePrior::of_column(ColumnKind::Name, 0.0), false),
            Feature::NumbersInColumn(_) => (FeaturePrior::of_numbers_in_text(), false),
            Feature::Column(group) | Feature::Series(group) => {
                let profiles = candidates.sources.iter();
                let profiles =
                    profiles.filter_map(|it| layout.profile(&comparer.profiles, group, *it));
                let rarest = profiles.min_by(|a, b| a.repeats.total_cmp(&b.repeats));
                let kind = layout.kind(group);
                let prior = FeaturePrior::of_column(kind, rarest.map_or(0.0, |it| it.repeats));
                let is_unique = rarest.is_some_and(|it| it.is_unique());
                let is_code = kind == ColumnKind::Code && *feature == Feature::Column(group);
                (prior, is_code && is_unique)
            }
        };
        let (priors, may_be_key): (Vec<_>, _) = features.iter().map(prior).unzip();
        let unfitted = |it: &FeaturePrior| it.fitted(&LevelCounts::default());
        Self {
            candidates,
            weights: priors.iter().map(unfitted).collect(),
            features,
            priors,
            may_be_key,
            copies: copies::find(&equal, &candidates.rivals),
            similarities,
            is_exclusive: [true; 2],
        }
    }

    /// Finds the side that has several rows for one row of the other side: rows that repeat the
    /// other side's key, or many rows that plainly match the same row.
    fn repeating_side(&self) -> Option<usize> {
        let evidence = self.all_evidence();
        let rivals = &self.candidates.rivals;
        let strength = |side: usize| {
            // For each row of the other side: its plain matches, and those with an equal key.
            let mut matches = vec![[0_usize; 2]; rivals.counts[1 - side]];
            let best = rivals.two_best(side, &evidence).into_iter();
            for pair in best.filter_map(|[best, _]| best) {
                let is_equal_key =
                    |it: &PairFeature| self.may_be_key[it.place as usize] && it.similarity >= 1.0;
                let [plain, keyed] = &mut matches[rivals.of_pairs[pair][1 - side] as usize];
                *plain += usize::from(evidence[pair] >= PLAIN_MATCH_LOG_RATIO);
                *keyed += usize::from(
                    evidence[pair] > 0.0 && self.similarities[pair].iter().any(is_equal_key),
                );
            }
            let counts = |which: usize| matches.iter().map(move |it| it[which]);
            let [plain, keyed] = [0, 1].map(|it| counts(it).filter(|it| *it > 1).sum::<usize>());
            let things = counts(0).filter(|it| *it > 1).count();
            let is_usual = plain as f32 >= SEVERAL_ROWS_SHARE_MIN * counts(0).sum::<usize>() as f32;
            keyed.max(plain * usize::from(is_usual && things >= SEVERAL_ROWS_THINGS_MIN))
        };
        let (strength, side) = (0..2).map(|side| (strength(side), side)).max()?;
        (strength > 0).then_some(side)
    }

    /// Fits the weights and the overlap, and returns the probability of each pair.
    fn run(&mut self, prior_odds: Option<f32>) -> Vec<f32> {
        // Each row of this side is a trial: it has one match or none.
        let side = usize::from(self.is_exclusive == [false, true]);
        let mut matches = FIRST_OVERLAP * self.candidates.sizes[side];
        let mut round = 0;
        loop {
            let prior = prior_odds.map_or_else(|| self.prior_log_odds(matches, side), f32::ln);
            let evidence = self.all_evidence();
            let log_odds = Vec::from_iter(evidence.iter().map(|it| it + prior));
            let handicaps = (self.candidates.rivals).handicaps(&log_odds, self.is_exclusive);
            let offsets = Vec::from_iter(handicaps.iter().map(|it| prior - it));
            let chances = evidence.iter().zip(&offsets).zip(&self.similarities);
            let chances = Vec::from_iter(chances.map(|((evidence, offset), features)| {
                chance(evidence + offset).min(self.chance_max(features))
            }));
            round += 1;
            if round > ROUNDS {
                return chances;
            }
            matches = self.expected_matches(&evidence, &chances, side);
            let mut counts = vec![LevelCounts::default(); self.features.len()];
            self.count_matches(&evidence, &offsets, &mut counts);
            self.count_others(&evidence, &chances, side, &mut counts);
            let fitted = self.priors.iter().zip(&counts);
            self.weights = fitted.map(|(prior, seen)| prior.fitted(seen)).collect();
        }
    }

    /// The log-odds that a row of `side` matches its closest free candidate, before they are
    /// compared.
    fn prior_log_odds(&self, matches: f32, side: usize) -> f32 {
        let free = |side: usize| (self.candidates.sizes[side] - matches).max(0.0) + UNMATCHED_MIN;
        let mut odds = (matches + self.candidates.shared + 1.0) / free(side);
        if self.is_exclusive == [true; 2] {
            odds *= (self.candidates.sizes[1 - side] + UNMATCHED_MIN) / free(1 - side);
        }
        odds.min(PRIOR_ODDS_MAX).ln()
    }

    /// The expected number of rows of `side` that have a match. A pair counts no more than its own
    /// evidence says, or a high overlap would confirm itself.
    fn expected_matches(&self, evidence: &[f32], chances: &[f32], side: usize) -> f32 {
        let best = self.candidates.rivals.two_best(side, evidence).into_iter();
        let of_row = |pairs: [Option<usize>; 2]| {
            let own = pairs[0].map_or(0.0, |it| chance(evidence[it] + OVERLAP_LOG_ODDS_MAX));
            let shared: f32 = pairs.iter().flatten().map(|it| chances[*it]).sum();
            f64::from(own.min(shared))
        };
        best.map(of_row).sum::<f64>() as f32
    }

    /// Counts each feature's similarity in the pairs that match by their other columns.
    fn count_matches(&self, evidence: &[f32], offsets: &[f32], counts: &mut [LevelCounts]) {
        let mut ratios = Vec::new();
        for ((features, evidence), offset) in self.similarities.iter().zip(evidence).zip(offsets) {
            self.sorted_ratios(features, &mut ratios);
            let worst = ratios.last().map_or(0.0, |(ratio, _)| ratio.min(0.0));
            if evidence - 2.0 * worst + offset < TEACHING_LOG_ODDS {
                continue;
            }
            for left_out in features {
                let column = self.features[left_out.place as usize].column();
                let is_other = |it: &&(f32, u32)| self.features[it.1 as usize].column() != column;
                let others = ratios.iter().filter(is_other).map(|(ratio, _)| *ratio);
                let others = combined(others);
                if others > 0.0 && others + offset >= TEACHING_LOG_ODDS {
                    (counts[left_out.place as usize].matches).add(left_out.similarity, 1.0);
                }
            }
        }
    }

    /// Counts each feature's similarity in the closest non-match of each row of `side`.
    fn count_others(
        &self,
        evidence: &[f32],
        chances: &[f32],
        side: usize,
        counts: &mut [LevelCounts],
    ) {
        let mut unmatched = vec![LevelShares::default(); counts.len()];
        let mut runners_up = unmatched.clone();
        for [best, second] in self.candidates.rivals.two_best(side, evidence) {
            let Some(best) = best else { continue };
            // A duplicate of the best candidate competes with it, and says nothing of other rows.
            let second = second.filter(|it| evidence[*it] < evidence[best]);
            let is_matched = match second {
                Some(_) => chances[best],
                None => chance(evidence[best]).max(chances[best]),
            };
            for it in &self.similarities[best] {
                unmatched[it.place as usize].add(it.similarity, 1.0 - is_matched);
            }
            let Some(second) = second else { continue };
            let is_other = 1.0 - chances[second] * f32::from(!self.is_exclusive[side]);
            for &PairFeature { place, similarity } in &self.similarities[second] {
                (counts[place as usize].others).add(similarity, is_matched * is_other);
                runners_up[place as usize].add(similarity, is_other);
            }
        }
        for ((counts, unmatched), runners_up) in counts.iter_mut().zip(unmatched).zip(runners_up) {
            counts.others.add_like(unmatched, runners_up);
        }
    }

    fn all_evidence(&self) -> Vec<f32> {
        let mut all = in_parts(self.similarities.len(), |part| {
            let mut ratios = Vec::new();
            let evidence = |features: &[PairFeature]| {
                self.sorted_ratios(features, &mut ratios);
                match ratios.is_empty() {
                    true => NOTHING_COMPARED,
                    false => combined(ratios.iter().map(|(ratio, _)| *ratio)),
                }
            };
            self.similarities[part]
                .iter()
                .map(|it| &**it)
                .map(evidence)
                .collect()
        });
        for pair in &self.copies {
            all[*pair] += COPY_LOG_RATIO;
        }
        all
    }

    fn similarities_of(&self, pair: usize) -> Vec<(Feature, f32)> {
        let named = |it: &PairFeature| (self.features[it.place as usize], it.similarity);
        self.similarities[pair].iter().map(named).collect()
    }

    /// Fills `ratios` with the log-likelihood ratio and the place of each feature, the highest
    /// first.
    fn sorted_ratios(&self, features: &[PairFeature], ratios: &mut Vec<(f32, u32)>) {
        let ratio = |it: &PairFeature| self.weights[it.place as usize].log_ratio(it.similarity);
        ratios.clear();
        ratios.extend(features.iter().map(|it| (ratio(it), it.place)));
        ratios.sort_unstable_by(|a, b| b.0.total_cmp(&a.0));
    }

    fn is_key(&self, place: usize) -> bool {
        self.may_be_key[place] && self.weights[place].equal_share >= KEY_EQUAL_SHARE_MIN
    }

    fn chance_max(&self, features: &[PairFeature]) -> f32 {
        let keys = features.iter().filter(|it| self.is_key(it.place as usize));
        match keys.map(|it| it.similarity >= 1.0).max() {
            Some(false) => OTHER_KEY_CHANCE_MAX,
            Some(true) | None => 1.0,
        }
    }
}
