//! Finds the names that different sources have for one thing. It does no input or output.
//!
//! A thing is compared only with those that share a rare part of its name or have a value next to
//! one of its own, so the work grows in proportion to the number of things.

mod names;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use values::ValueColumns;

/// A part of a name that more things share leads to no candidates.
const BLOCK_MAX: usize = 200;
/// The most candidates of one thing that its name leads to.
const CANDIDATES_MAX: usize = 48;
/// A rival whose score is nearer than this lowers that of a pair.
const MARGIN: f64 = 0.1;

/// A subject or a predicate, with what its sources say.
#[derive(Debug, Default)]
pub(super) struct NamedThing {
    pub(super) name: String,
    pub(super) sources: BTreeSet<usize>,
    /// A value for each property; values of the same property can be compared.
    pub(super) values: BTreeMap<usize, StatedValue>,
}

/// A value as it is compared.
#[derive(Clone, Debug, PartialEq, PartialOrd)]
pub(super) enum StatedValue {
    Number(f64),
    Text(String),
}

/// A likely alias.
#[derive(Debug, serde::Serialize)]
pub(super) struct ProposedAlias {
    pub(super) from: String,
    pub(super) to: String,
    /// From 0 to 1, in hundredths.
    pub(super) score: f64,
    pub(super) reason: String,
}

struct ScoredPair {
    places: [usize; 2],
    score: f64,
    reason: String,
}

/// The likely aliases, the best first. No two names of one source are ever joined.
#[expect(clippy::indexing_slicing, reason = "places are those of `things`")]
pub(super) fn propose(things: &[NamedThing], score_min: f64) -> Vec<ProposedAlias> {
    let mut pairs = scored_pairs(things, score_min - MARGIN);
    pairs.sort_by(|one, other| other.score.total_cmp(&one.score));
    let mut pairs_of = vec![Vec::new(); things.len()];
    for pair in &pairs {
        let [one, other] = pair.places;
        pairs_of[one].push((other, pair.score));
        pairs_of[other].push((one, pair.score));
    }
    let mut preferred: Vec<_> = (0..things.len()).collect();
    let mut sources: Vec<_> = things.iter().map(|it| it.sources.clone()).collect();
    let mut proposals = Vec::new();
    for pair in &pairs {
        let mut roots = pair.places.map(|mut place| {
            while preferred[place] != place {
                place = preferred[place];
            }
            place
        });
        // The name that more sources use is preferred, then the one that is written out.
        roots.sort_by_key(|at| {
            let name = &things[*at].name;
            (
                sources[*at].len(),
                !name.contains(['.', ',', '(']),
                name.len(),
            )
        });
        let [from, to] = roots;
        if !sources[from].is_disjoint(&sources[to]) {
            continue;
        }
        let rivals = |own: usize, twin: usize| {
            let (sources, preferred) = (&sources, &preferred);
            pairs_of[own].iter().filter(move |(rival, _)| {
                let is_free =
                    preferred[*rival] == *rival && sources[*rival].is_disjoint(&sources[own]);
                *rival != twin && is_free && !sources[*rival].is_disjoint(&sources[twin])
            })
        };
        let rivals = rivals(from, to).chain(rivals(to, from));
        let rival = rivals.max_by(|one, other| one.1.total_cmp(&other.1));
        let (score, reason) = match rival.filter(|(_, score)| pair.score - score < MARGIN) {
            Some((rival, score)) => (
                pair.score - 3.0 * (MARGIN - (pair.score - score).max(0.0)),
                format!(
                    "{}; {} is nearly as likely",
                    pair.reason, things[*rival].name
                ),
            ),
            None => (pair.score, pair.reason.clone()),
        };
        let score = (score * 100.0).round() / 100.0;
        if score >= score_min {
            preferred[from] = to;
            let joined = sources[from].clone();
            sources[to].extend(joined);
            let [from, to] = roots.map(|at| things[at].name.clone());
            proposals.push(ProposedAlias {
                from,
                to,
                score,
                reason,
            });
        }
    }
    proposals.sort_by(|one, other| other.score.total_cmp(&one.score));
    proposals
}

#[expect(clippy::indexing_slicing, reason = "places are those of `things`")]
fn scored_pairs(things: &[NamedThing], score_min: f64) -> Vec<ScoredPair> {
    let words = names::words_of(things.iter().map(|thing| without_scheme(&thing.name)));
    let columns = ValueColumns::of(things);
    let keys: Vec<_> = words.iter().map(|it| names::blocking_keys(it)).collect();
    let mut blocks = BTreeMap::<&String, Vec<usize>>::new();
    for (place, keys) in keys.iter().enumerate() {
        for key in keys {
            blocks.entry(key).or_default().push(place);
        }
    }
    let mut candidates = BTreeSet::new();
    for (place, thing) in things.iter().enumerate() {
        let mut own: Vec<_> = keys[place].iter().map(|key| &blocks[key]).collect();
        own.retain(|block| block.len() <= BLOCK_MAX);
        own.sort_by_key(|block| block.len());
        let may_be_twin = |other: &usize| thing.sources.is_disjoint(&things[*other].sources);
        let by_name = own.into_iter().flatten().copied().filter(may_be_twin);
        let by_value = columns.neighbours(thing).into_iter().filter(may_be_twin);
        let others = by_name.take(CANDIDATES_MAX).chain(by_value);
        candidates.extend(others.map(|other| [place.min(other), place.max(other)]));
    }
    let scored = candidates.into_iter().filter_map(|places @ [one, other]| {
        let (similarity, reason) = names::similarity(&words[one], &words[other]);
        let values = columns.evidence(&things[one], &things[other]);
        let similarity = similarity.clamp(0.02, 0.98);
        let odds = similarity / (1.0 - similarity) * values.log_odds.exp();
        let score = odds / (1.0 + odds);
        (score >= score_min).then(|| {
            let reason = match (values.agreeing, values.compared) {
                (_, 0) => format!("{reason}; no values to compare"),
                (agreeing, all) => format!("{reason}; values that agree: {agreeing} of {all}"),
            };
            ScoredPair {
                places,
                score,
                reason,
            }
        })
    });
    scored.collect()
}

fn without_scheme(name: &str) -> &str {
    name.split_once("://").map_or(name, |(_, rest)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pairs above 0.8 between two sources; 0 stands for no value.
    fn pairs(sources: [&[(&str, f64)]; 2]) -> Vec<String> {
        let mut things = Vec::new();
        for (source, rows) in sources.into_iter().enumerate() {
            things.extend(rows.iter().map(|(name, value)| {
                NamedThing {
                    name: (*name).to_owned(),
                    sources: [source].into(),
                    values: (*value > 0.0)
                        .then_some((0, StatedValue::Number(*value)))
                        .into_iter()
                        .collect(),
                }
            }));
        }
        let proposals = propose(&things, 0.8).into_iter();
        proposals
            .map(|it| format!("{} = {}", it.from, it.to))
            .collect()
    }

    #[test]
    fn names_match_despite_case_accents_order_abbreviations_and_spelling() {
        for (one, other) in [
            ("CÔTE D'IVOIRE", "Cote d’Ivoire"),
            ("St. Lucia", "Saint Lucia"),
            ("Congo, Dem. Rep.", "Democratic Republic of the Congo"),
            ("favorite_drink", "favourite_drink"),
        ] {
            assert_eq!(pairs([&[(one, 0.0)], &[(other, 0.0)]]).len(), 1, "{one}");
        }
    }

    #[test]
    fn similar_names_of_different_things_do_not_match() {
        for (one, other) in [
            ("Niger", "Nigeria"),
            ("Ward 11", "Ward 12"),
            ("Gambia", "Zambia"),
        ] {
            assert!(pairs([&[(one, 5.0)], &[(other, 5.0)]]).is_empty(), "{one}");
        }
    }

    #[test]
    fn values_that_disagree_count_against_and_a_source_has_one_twin() {
        let north = ("Dem. People's Republic of Korea", 25.8);
        let south = ("Korea, Rep.", 51.7);
        let found = pairs([&[south], &[north, ("Republic of Korea", 51.8)]]);
        assert_eq!(found, ["Korea, Rep. = Republic of Korea"]);
        assert!(pairs([&[south], &[north]]).is_empty());
    }
}
