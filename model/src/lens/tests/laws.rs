//! Property tests: invariants that hold for every random scene.

use super::scene::{LensScene, OwnedClaim, agent, id, show};
use crate::id::AgentId;
use crate::lens::*;
use crate::record::{Lifecycle, SourceClass, Validity};
use crate::time::{Duration, Stamp, Timestamp};
use proptest::collection::{btree_map, btree_set, vec};
use proptest::option::weighted;
use proptest::prelude::*;
use proptest::sample::select;
use std::collections::{BTreeMap, BTreeSet};

/// Generates claims from few names, times and weights, so that ties, parent links and repeats are
/// common.
fn owned() -> impl Strategy<Value = OwnedClaim> {
    let authors = proptest::sample::subsequence(vec!["ann", "bob", "cid", "dan"], 1..=3);
    let lifecycle = prop_oneof![4 => Just(Lifecycle::Approved), 1 => select(Lifecycle::ALL)];
    let valid_from = weighted(
        0.2,
        (0..5u64).prop_map(|time| Timestamp::from_ms(time * 100_000).unwrap()),
    );
    let words = (
        authors,
        select(vec!["blue", "red", "1", "true"]),
        select(vec![0u32, 1, 300_000, 500_000, 1_000_000]),
    );
    let one_of = |count: u8, first: u8| {
        weighted(
            0.3,
            (0..count).prop_map(move |number| char::from(first + number)),
        )
    };
    let links = (one_of(10, b'a'), one_of(3, b's'), one_of(3, b'x'));
    (
        words,
        (0..9u64, 0..5u64),
        select(SourceClass::ALL),
        lifecycle,
        links,
        valid_from,
    )
        .prop_map(
            |(
                (authors, value, confidence),
                (timestamp, received_at),
                source_class,
                lifecycle,
                links,
                from,
            )| OwnedClaim {
                name: '?',
                subject: String::new(),
                authors: authors.into_iter().map(agent).collect(),
                timestamp: timestamp * 100_000,
                received_at: received_at * 100_000,
                value: value.to_owned(),
                unit: String::new(),
                written: None,
                position: None,
                is_of_a_set: false,
                confidence,
                source_class,
                lifecycle,
                parent: links.0,
                source: links.1,
                epoch: links.2,
                validity: Validity::new(from.map(Into::into), None).unwrap(),
            },
        )
}

/// Generates a context from few ids, so that most of its entries refer to an actual claim.
fn context() -> impl Strategy<Value = LensContext> {
    let names = || vec!["ann", "bob", "cid", "dan"];
    let agents = move || select(names()).prop_map(|name| AgentId::from(&agent(name)));
    let record =
        |first: char| (0..3u8).prop_map(move |number| id(char::from(first as u8 + number)));
    let claim = || (0..10u8).prop_map(|number| id(char::from(b'a' + number)));
    let standing = (
        btree_set(agents(), 0..2),
        btree_map(agents(), select(SourceClass::ALL), 0..3),
        any::<bool>(),
        select(vec![LensVersion::V5, LensVersion::V6, LensVersion::V7]),
    );
    let standing = standing.prop_map(|(curators, tiers, tiers_open, version)| AuthorStanding {
        lenses: LensSettings {
            version,
            ..LensSettings::FOUNDED
        },
        curators: curators.into_iter().collect(),
        tiers: tiers.into_iter().collect(),
        tiers_open,
        ..AuthorStanding::default()
    });
    let target = prop_oneof![2 => claim(), 1 => record('p')];
    let retracted = (target, record('p'), agents(), any::<bool>());
    let retracted = retracted.prop_map(|(target, by, signer, is_quarantine)| ClaimRetraction {
        target,
        by,
        signers: vec![signer],
        received_at: Stamp::ZERO,
        is_quarantine,
    });
    let source = (
        select(SourceClass::ALL),
        select(vec!["a.org", "b.org"]),
        weighted(0.3, record('p')),
    );
    let source = source.prop_map(|(class, url, withdrawn_by)| KnownSource {
        class,
        identity: SourceIdentity::of(&id('s'), url, ""),
        withdrawn_by,
    });
    let poll = (-3_000_000..3_000_000i64, 1..5u32)
        .prop_map(|(weight, voters)| VotePoll { weight, voters });
    let beside = (
        vec(retracted, 0..5),
        btree_map(record('s'), source, 0..3),
        btree_map(record('x'), record('x'), 0..3),
    );
    let numbers = (
        btree_map(agents(), select(vec![0u64, 250_000, 1_000_000]), 0..3),
        btree_map(claim(), poll, 0..5),
    );
    let cardinality = prop_oneof![3 => Just(Cardinality::One), 1 => Just(Cardinality::Many)];
    (cardinality, standing, beside, numbers).prop_map(
        |(cardinality, standing, (retractions, sources, superseded_epochs), (trust, polls))| {
            LensContext {
                cardinality,
                standing,
                retractions,
                sources,
                superseded_epochs,
                trust,
                polls,
                ..LensContext::default()
            }
        },
    )
}

pub(super) fn scene() -> impl Strategy<Value = LensScene> {
    (vec(owned(), 0..10), context()).prop_map(|(mut owned, context)| {
        owned
            .iter_mut()
            .zip('a'..)
            .for_each(|(owned, name)| owned.name = name);
        LensScene { owned, context }
    })
}

fn terms() -> impl Strategy<Value = LensTerms> {
    let half_lives = vec![
        HalfLife::Off,
        HalfLife::Class,
        HalfLife::Every(Duration::from_ms(70_000).unwrap()),
    ];
    (
        0..6u64,
        weighted(0.3, 0..5u64),
        select(half_lives),
        any::<bool>(),
    )
        .prop_map(|(as_of, valid_at, half_life, include_inactive)| LensTerms {
            as_of: Stamp::end_of_ms(as_of * 100_000),
            valid_at: valid_at
                .and_then(|time| Timestamp::from_ms(time * 100_000))
                .map(Into::into),
            half_life,
            include_inactive,
            comparison: RequestedComparison::default(),
            statements: false,
        })
}

fn lens() -> impl Strategy<Value = Lens> {
    select(Lens::all().collect::<Vec<_>>())
}

/// The scene with these claims in place of its own.
fn with(scene: &LensScene, owned: Vec<OwnedClaim>) -> LensScene {
    LensScene {
        owned,
        context: scene.context.clone(),
    }
}

fn candidates(scene: &LensScene, terms: &LensTerms, epoch_aware: bool) -> Vec<OwnedClaim> {
    let LensOutcome::All(all) = scene
        .resolve(
            Lens {
                rule: Rule::None,
                epoch_aware,
            },
            terms,
        )
        .outcome
    else {
        panic!("none shows all")
    };
    all.into_iter().map(|at| scene.owned[at].clone()).collect()
}

fn decision(rule: Rule, scene: &LensScene, terms: &LensTerms) -> Option<WinningClaim> {
    let LensOutcome::Decision(decision) = scene.resolve(rule, terms).outcome else {
        panic!("not a decision")
    };
    decision
}

fn conflict(scene: &LensScene, terms: &LensTerms) -> LensConflict {
    let LensOutcome::Conflict(conflict) = scene.resolve(Rule::Skeptic, terms).outcome else {
        panic!("not a conflict")
    };
    conflict
}

/// A voice's current claims, each with the author that it counts for.
type SlowVoice<'t> = Vec<(AgentId, &'t OwnedClaim)>;

/// Reference implementation: finds each voice's latest claims.
fn voices<'t>(candidates: &'t [OwnedClaim], context: &LensContext) -> Vec<SlowVoice<'t>> {
    let authors: BTreeSet<_> = candidates
        .iter()
        .flat_map(|owned| owned.authors.iter().map(AgentId::from))
        .collect();
    let mut voices: BTreeMap<_, SlowVoice<'t>> = BTreeMap::new();
    for author in authors {
        let names =
            |owned: &&OwnedClaim| owned.authors.iter().any(|one| AgentId::from(one) == author);
        let said: Vec<_> = candidates.iter().filter(names).collect();
        let moment = |owned: &&OwnedClaim| (owned.claim().clamped_timestamp(), owned.timestamp);
        let last = said.iter().map(moment).max().unwrap().1;
        let mut words = BTreeMap::new();
        for owned in &said {
            if context.cardinality == Cardinality::Many || owned.timestamp == last {
                words.entry(&owned.value).or_insert(*owned);
            }
        }
        let identity = |owned: &&OwnedClaim| {
            let source = id(owned.source?);
            let known = context.sources.get(&source);
            Some(known.map_or(SourceIdentity(source.0), |known| known.identity))
        };
        let sources: BTreeSet<_> = words.values().map(identity).collect();
        let source = sources
            .first()
            .copied()
            .flatten()
            .filter(|_| sources.len() == 1);
        let alone = source.is_none().then_some(author);
        let values: Vec<_> = words.keys().copied().collect();
        let voice = voices.entry((source, alone, values)).or_default();
        voice.extend(words.into_values().map(|owned| (author, owned)));
    }
    voices.into_values().collect()
}

/// How many voices hold each value.
fn holders<'t>(voices: &[SlowVoice<'t>]) -> BTreeMap<&'t String, u64> {
    let mut holders = BTreeMap::new();
    for voice in voices {
        let values: BTreeSet<_> = voice.iter().map(|(_, owned)| &owned.value).collect();
        values
            .into_iter()
            .for_each(|value| *holders.entry(value).or_default() += 1);
    }
    holders
}

/// Reference implementation: which exclusion reasons apply to a claim, apart from replacement.
fn reasons(
    owned: &OwnedClaim,
    scene: &LensScene,
    terms: &LensTerms,
    epoch_aware: bool,
) -> [bool; 7] {
    let context = &scene.context;
    let curated = |signers: &[AgentId]| {
        signers
            .iter()
            .any(|signer| context.standing.curators.contains(signer))
    };
    let judges = |signers: &[AgentId]| {
        let is_author = |signer: &AgentId| {
            owned
                .authors
                .iter()
                .any(|one| AgentId::from(one) == *signer)
        };
        curated(signers) || signers.iter().any(is_author)
    };
    let authors = |owned: &OwnedClaim| owned.authors.iter().map(AgentId::from).collect::<Vec<_>>();
    let sees =
        |other: &OwnedClaim| other.claim().received_at <= terms.as_of && other.name != owned.name;
    let supersedes = |other: &OwnedClaim| {
        other.parent == Some(owned.name) && sees(other) && judges(&authors(other))
    };
    let source = owned
        .source
        .and_then(|source| context.sources.get(&id(source)));
    let is_inactive = matches!(owned.lifecycle, Lifecycle::Deprecated | Lifecycle::Rejected);
    let signed_by_author =
        |one: &ClaimRetraction| authors(owned).iter().any(|own| one.signers.contains(own));
    let undoes = |other: &ClaimRetraction, one: &ClaimRetraction| {
        other.target == one.by
            && (other
                .signers
                .iter()
                .any(|signer| one.signers.contains(signer))
                || (curated(&other.signers) && !signed_by_author(one)))
    };
    let is_retracted = |is_quarantine: bool| {
        context.retractions.iter().any(|one| {
            one.target == id(owned.name)
                && judges(&one.signers)
                && !context.retractions.iter().any(|other| undoes(other, one))
                && (one.is_quarantine && !signed_by_author(one)) == is_quarantine
        })
    };
    [
        is_retracted(false),
        is_retracted(true),
        source.is_some_and(|source| source.withdrawn_by.is_some()),
        scene.owned.iter().any(supersedes),
        epoch_aware
            && owned
                .epoch
                .is_some_and(|epoch| context.superseded_epochs.contains_key(&id(epoch))),
        !terms.include_inactive && is_inactive,
        terms
            .valid_at
            .is_some_and(|moment| !owned.validity.contains(moment)),
    ]
}

/// Reference implementation: whether `other` replaces `owned` for one of its authors.
fn replaces(
    owned: &OwnedClaim,
    author: AgentId,
    other: &OwnedClaim,
    cardinality: Cardinality,
) -> bool {
    let moment = |owned: &OwnedClaim| (owned.claim().clamped_timestamp(), owned.timestamp);
    let is_active = |owned: &OwnedClaim| {
        !matches!(owned.lifecycle, Lifecycle::Deprecated | Lifecycle::Rejected)
    };
    let moves_on = cardinality == Cardinality::One && is_active(owned) && is_active(other);
    other.authors.iter().any(|one| AgentId::from(one) == author)
        && other.timestamp != owned.timestamp
        && moment(other) > moment(owned)
        && (moves_on || other.value == owned.value)
}

/// Generates scenes that are usually unanimous, but occasionally have a feature that prevents it.
fn nearly_unanimous_scene() -> impl Strategy<Value = LensScene> {
    let kept = proptest::array::uniform8(proptest::bool::weighted(0.08));
    (scene(), kept, any::<bool>()).prop_map(|(mut scene, kept, takes_median)| {
        let [
            values,
            periods,
            links,
            lifecycles,
            times,
            retractions,
            sources,
            version,
        ] = kept;
        let first = scene.owned.first().cloned();
        for (owned, first) in scene.owned.iter_mut().zip(first.iter().cycle()) {
            owned.value = if values { &owned.value } else { &first.value }.clone();
            owned.validity = if periods {
                owned.validity
            } else {
                first.validity
            };
            owned.parent.take_if(|_| !links);
            owned.epoch.take_if(|_| !links);
            owned.lifecycle = if lifecycles {
                owned.lifecycle
            } else {
                Lifecycle::Proposed
            };
            owned.received_at *= u64::from(times);
        }
        let context = &mut scene.context;
        context.retractions.retain(|_| retractions);
        context.superseded_epochs.retain(|_, _| links);
        context
            .sources
            .retain(|_, it| sources || it.withdrawn_by.is_none());
        context.policy.takes_median = takes_median;
        if !version {
            context.standing.lenses.version = LensVersion::V6;
        }
        scene
    })
}

#[test]
fn a_unanimous_claim_states_what_the_lens_finds() {
    let unanimous = std::cell::Cell::new(0);
    proptest!(|(scene in nearly_unanimous_scene(), terms in terms(), lens in lens())| {
        let claims = Vec::from_iter(scene.owned.iter().map(OwnedClaim::claim));
        if let Some(claim) = unanimous_claim(lens, &claims, &terms, &scene.context, &|_| true) {
            unanimous.set(unanimous.get() + 1);
            let resolution = scene.resolve(lens, &terms);
            let stated = |at: usize| (claims[at].value, claims[at].validity);
            let held = Vec::from_iter(resolution.held().into_iter().map(stated));
            prop_assert_eq!(held, [(claim.value, claim.validity)]);
            let summary = resolution.summary.unwrap();
            prop_assert_eq!((summary.kind, summary.support.unwrap().is_tie()), (None, false));
        }
    });
    assert!(unanimous.get() > 20, "{unanimous:?}");
}

proptest! {
    #[test]
    fn the_order_of_arrival_does_not_matter(
        (scene, shuffled) in scene().prop_flat_map(|scene| {
            let LensContext { retractions, .. } = scene.context.clone();
            let shuffled = (
                Just(scene.owned.clone()).prop_shuffle(),
                Just(retractions).prop_shuffle(),
            );
            (Just(scene), shuffled)
        }),
        terms in terms(),
        lens in lens(),
    ) {
        let mut other = with(&scene, shuffled.0);
        other.context.retractions = shuffled.1;
        prop_assert_eq!(scene.answer(lens, &terms), other.answer(lens, &terms));
    }

    #[test]
    fn a_claim_that_is_no_candidate_changes_nothing(
        scene in scene(),
        terms in terms(),
        lens in lens(),
    ) {
        let alone = with(&scene, candidates(&scene, &terms, lens.epoch_aware));
        prop_assert_eq!(&alone.resolve(lens, &terms).excluded, &[]);
        let mut whole = scene.resolve(lens, &terms);
        whole.excluded.clear();
        prop_assert_eq!(alone.answer(lens, &terms), show(&whole, &scene.owned));
    }

    #[test]
    fn claims_after_as_of_change_nothing(scene in scene(), terms in terms(), lens in lens()) {
        let seen = scene
            .owned
            .iter()
            .filter(|owned| owned.claim().received_at <= terms.as_of)
            .cloned()
            .collect();
        prop_assert_eq!(
            scene.answer(lens, &terms),
            with(&scene, seen).answer(lens, &terms)
        );
    }

    #[test]
    fn without_decay_every_as_of_after_the_last_claim_is_the_same(
        scene in scene(),
        terms in terms(),
        lens in lens(),
    ) {
        let terms = LensTerms {
            half_life: HalfLife::Off,
            as_of: Stamp::end_of_ms(500_000),
            ..terms
        };
        prop_assert_eq!(
            scene.answer(lens, &terms),
            scene.answer(
                lens,
                &LensTerms {
                    as_of: Stamp::MAX,
                    ..terms
                }
            )
        );
    }

    #[test]
    fn each_claim_seen_is_placed_or_excluded_once(
        scene in scene(),
        terms in terms(),
        lens in lens(),
    ) {
        let resolution = scene.resolve(lens, &terms);
        let decided = |decision: WinningClaim| {
            [vec![decision.winner], decision.beside, decision.runners_up].concat()
        };
        let placed: Vec<RankedClaim> = match resolution.outcome {
            LensOutcome::All(all) => all
                .into_iter()
                .map(|claim| RankedClaim { claim, weight: 0 })
                .collect(),
            LensOutcome::Decision(decision) => decision.into_iter().flat_map(decided).collect(),
            LensOutcome::Layers(layers) => layers
                .tiers
                .into_iter()
                .flat_map(|layer| decided(layer.decision))
                .collect(),
            LensOutcome::Constraints(rows) => rows.into_iter().flat_map(|row| row.claims).collect(),
            LensOutcome::Conflict(_) => return Ok(()), // shows only the claims that count
        };
        let placed = placed.into_iter().map(|ranked| ranked.claim);
        let mut all: Vec<_> = placed
            .chain(resolution.excluded.iter().map(|no| no.claim))
            .collect();
        all.sort_unstable();
        let seen =
            (0..scene.owned.len()).filter(|at| scene.owned[*at].claim().received_at <= terms.as_of);
        prop_assert_eq!(all, seen.collect::<Vec<_>>());
        prop_assert!(
            resolution
                .excluded
                .is_sorted_by_key(|no| scene.owned[no.claim].name)
        );
    }

    #[test]
    fn the_first_reason_that_holds_is_given(scene in scene(), terms in terms(), lens in lens()) {
        let resolution = scene.resolve(lens, &terms);
        let number = |reason: &ExclusionReason| match reason {
            ExclusionReason::Retracted(_) => 0,
            ExclusionReason::Quarantined(_) => 1,
            ExclusionReason::SourceWithdrawn { .. } => 2,
            ExclusionReason::Superseded(_) => 3,
            ExclusionReason::SupersededEpoch { .. } => 4,
            ExclusionReason::Inactive(_) => 5,
            ExclusionReason::NotValid => 6,
            ExclusionReason::Outdated(_) => 7,
            ExclusionReason::Blocked | ExclusionReason::NotAdmitted => 8,
            ExclusionReason::Dropped => unreachable!("a scene has no editions"),
            ExclusionReason::Lapsed => unreachable!("a scene has no judgements"),
            ExclusionReason::NotCurator => unreachable!("a scene signs no basis"),
            ExclusionReason::Repeated => unreachable!("a scene has no additions"),
        };
        let reasons = |owned: &OwnedClaim| reasons(owned, &scene, &terms, lens.epoch_aware);
        let speaks = |owned: &&OwnedClaim| {
            let reasons = reasons(owned);
            owned.claim().received_at <= terms.as_of
                && reasons
                    .iter()
                    .enumerate()
                    .all(|(at, holds)| !holds || at == 5)
        };
        let speaking: Vec<_> = scene.owned.iter().filter(speaks).collect();
        for ExcludedClaim { claim, reason } in &resolution.excluded {
            let owned = &scene.owned[*claim];
            let moved_on = |author: &_| {
                speaking.iter().any(|other| {
                    replaces(
                        owned,
                        AgentId::from(author),
                        other,
                        scene.context.cardinality,
                    )
                })
            };
            let holds = reasons(owned)
                .into_iter()
                .chain([owned.authors.iter().all(moved_on)])
                .collect::<Vec<_>>();
            prop_assert_eq!(holds.iter().position(|holds| *holds), Some(number(reason)));
        }
        for owned in candidates(&scene, &terms, lens.epoch_aware) {
            let moved_on = |author: &_| {
                speaking.iter().any(|other| {
                    replaces(
                        &owned,
                        AgentId::from(author),
                        other,
                        scene.context.cardinality,
                    )
                })
            };
            prop_assert!(!reasons(&owned).contains(&true) && !owned.authors.iter().all(moved_on));
        }
    }

    #[test]
    fn no_claim_counts_for_more_than_it_says_or_is_granted(scene in scene(), terms in terms()) {
        let resolution = scene.resolve(Rule::None, &terms);
        let standing = &scene.context.standing;
        for (owned, appraisal) in scene.owned.iter().zip(&resolution.appraisals) {
            let source = owned
                .source
                .and_then(|source| scene.context.sources.get(&id(source)));
            let granted = |author| match standing.tiers.get(&AgentId::from(author)) {
                Some(tier) => *tier,
                None if standing.tiers_open => SourceClass::Regulatory,
                None => SourceClass::Anecdotal,
            };
            let bounds = owned
                .authors
                .iter()
                .map(granted)
                .chain(source.map(|source| source.class))
                .chain([owned.source_class]);
            prop_assert_eq!(Some(appraisal.tier), bounds.max());
        }
    }

    #[test]
    fn authority_and_layers_answer_from_the_strongest_tier(scene in scene(), terms in terms()) {
        let tiers = scene.resolve(Rule::None, &terms).appraisals;
        let winner = decision(Rule::Authority, &scene, &terms).map(|decision| decision.winner);
        let LensOutcome::All(all) = scene.resolve(Rule::None, &terms).outcome else {
            panic!("none shows all")
        };
        prop_assert_eq!(
            winner.map(|winner| tiers[winner.claim].tier),
            all.iter().map(|at| tiers[*at].tier).min()
        );
        let LensOutcome::Layers(layers) = scene.resolve(Rule::Layered, &terms).outcome else {
            panic!("layers")
        };
        prop_assert_eq!(layers.overall().map(|decision| decision.winner), winner);
        prop_assert!(layers.tiers.is_sorted_by(|a, b| a.tier < b.tier));
        prop_assert_eq!(
            layers
                .cross_tier
                .values
                .iter()
                .map(|row| row.claims.len())
                .sum::<usize>(),
            layers
                .tiers
                .iter()
                .map(|tier| 1 + tier.decision.beside.len())
                .sum::<usize>()
        );
    }

    #[test]
    fn evidence_answers_from_the_strongest_tier_with_its_heaviest_value(
        scene in scene(),
        terms in terms(),
    ) {
        let resolution = scene.resolve(Rule::Evidence, &terms);
        let Some(support) = resolution.summary.and_then(|summary| summary.support) else {
            prop_assert!(candidates(&scene, &terms, false).is_empty());
            return Ok(());
        };
        let by_authority = decision(Rule::Authority, &scene, &terms).unwrap();
        let tier = |claim: usize| resolution.appraisals[claim].tier;
        prop_assert!(tier(support.rows[0].claim) == tier(by_authority.winner.claim));
        let weights = support.rows.iter().filter_map(|row| Some(row.weight?.weight));
        prop_assert_eq!(weights.max(), support.rows[0].weight.map(|one| one.weight));
        prop_assert!(support.rows.iter().all(|row| row.voices <= support.voices));
    }

    #[test]
    fn the_consensus_is_the_latest_value_of_most_voices(scene in scene(), terms in terms()) {
        let candidates = candidates(&scene, &terms, false);
        let voices = voices(&candidates, &scene.context);
        let holders = holders(&voices);
        let Some(decision) = decision(Rule::Consensus, &scene, &terms) else {
            prop_assert!(candidates.is_empty());
            return Ok(());
        };
        let winner = &scene.owned[decision.winner.claim];
        prop_assert_eq!(Some(&decision.winner.weight), holders.values().max());
        prop_assert_eq!(Some(&decision.winner.weight), holders.get(&winner.value));
        prop_assert!(
            voices
                .iter()
                .flatten()
                .any(|(_, owned)| owned.name == winner.name)
        );
        prop_assert!(decision.confidence <= 1_000_000);
        if scene.context.cardinality == Cardinality::One {
            let holds = |voice: &&SlowVoice<'_>, value: &String| {
                voice.iter().any(|(_, owned)| owned.value == *value)
            };
            for beside in &decision.beside {
                let mut of_winner = voices.iter().filter(|voice| holds(voice, &winner.value));
                prop_assert!(
                    of_winner.all(|voice| holds(&voice, &scene.owned[beside.claim].value))
                );
            }
        }
    }

    #[test]
    fn votes_add_to_the_voices_of_a_value(scene in scene(), terms in terms()) {
        let candidates = candidates(&scene, &terms, false);
        let voices = voices(&candidates, &scene.context);
        let held: BTreeMap<_, _> = voices
            .iter()
            .flatten()
            .map(|(_, owned)| (owned.name, *owned))
            .collect();
        let mut support: BTreeMap<_, i64> = holders(&voices)
            .into_iter()
            .map(|(value, voices)| (value, voices as i64 * 1_000_000))
            .collect();
        for owned in held.values() {
            let votes = scene
                .context
                .polls
                .get(&id(owned.name))
                .map_or(0, |poll| poll.weight);
            *support.entry(&owned.value).or_default() += votes;
        }
        let Some(decision) = decision(Rule::VoteAwareConsensus, &scene, &terms) else {
            return Ok(());
        };
        let most = support
            .values()
            .copied()
            .max()
            .map(|most| most.max(0).unsigned_abs());
        prop_assert_eq!(Some(decision.winner.weight), most);
        let winner = &scene.owned[decision.winner.claim].value;
        prop_assert_eq!(Some(support[winner].max(0).unsigned_abs()), most);
        let beside: BTreeSet<_> = decision
            .beside
            .iter()
            .map(|beside| &scene.owned[beside.claim].value)
            .collect();
        let rivals = support.iter().filter(|(value, _)| !beside.contains(*value));
        let total: i64 = rivals.map(|(_, support)| support.max(&0)).sum();
        let part = decision.winner.weight * 1_000_000;
        prop_assert_eq!(
            decision.confidence,
            part.checked_div(total.unsigned_abs()).unwrap_or(0)
        );
    }

    #[test]
    fn constraints_show_every_value_once(scene in scene(), terms in terms()) {
        let LensOutcome::Constraints(rows) = scene.resolve(Rule::Constraints, &terms).outcome
        else {
            panic!("constraints")
        };
        let shown: Vec<_> = rows
            .iter()
            .map(|row| &scene.owned[row.claims[0].claim].value)
            .collect();
        let distinct: BTreeSet<_> = candidates(&scene, &terms, false)
            .iter()
            .map(|owned| owned.value.clone())
            .collect();
        prop_assert_eq!(shown.len(), distinct.len());
        prop_assert!(shown.iter().all(|value| distinct.contains(*value)));
        for row in &rows {
            let values: BTreeSet<_> = row
                .claims
                .iter()
                .map(|ranked| &scene.owned[ranked.claim].value)
                .collect();
            prop_assert_eq!(values.len(), 1);
        }
        let first = rows.first().map(|row| row.claims[0]);
        prop_assert_eq!(
            first,
            decision(Rule::Authority, &scene, &terms).map(|decision| decision.winner)
        );
    }

    #[test]
    fn each_row_holds_the_authors_weight_and_share_of_its_value(
        scene in scene(),
        terms in terms(),
    ) {
        let terms = LensTerms {
            half_life: HalfLife::Off,
            ..terms
        };
        let candidates = candidates(&scene, &terms, false);
        let voices = voices(&candidates, &scene.context);
        let weigh = |voice: &SlowVoice<'_>, value: Option<&String>| {
            let words = voice
                .iter()
                .filter(|(_, owned)| value.is_none_or(|value| owned.value == *value));
            words
                .map(|(_, owned)| u64::from(owned.confidence))
                .max()
                .unwrap_or(0)
        };
        let total: u64 = voices.iter().map(|voice| weigh(voice, None)).sum();
        let conflict = conflict(&scene, &terms);
        prop_assert_eq!(conflict.values.len(), holders(&voices).len());
        for row in &conflict.values {
            let value = &scene.owned[row.claims[0]].value;
            let of = voices
                .iter()
                .flatten()
                .filter(|(_, owned)| owned.value == *value);
            let authors: BTreeSet<_> = of.map(|(author, _)| *author).collect();
            prop_assert_eq!(&row.authors, &authors.into_iter().collect::<Vec<_>>());
            prop_assert_eq!(
                row.weight,
                voices
                    .iter()
                    .map(|voice| weigh(voice, Some(value)))
                    .sum::<u64>()
            );
            prop_assert_eq!(row.share, (row.weight * 1_000_000).checked_div(total));
        }
        prop_assert!(
            conflict
                .values
                .is_sorted_by_key(|row| std::cmp::Reverse(row.weight))
        );
        prop_assert_eq!(conflict.score.is_some(), total > 0);
        prop_assert!(conflict.score.is_none_or(|score| score <= 1_000_000));
        let statement = |voice: &SlowVoice<'_>| {
            voice
                .iter()
                .map(|(_, owned)| owned.value.clone())
                .collect::<BTreeSet<_>>()
        };
        let expected = match voices.iter().map(statement).collect::<BTreeSet<_>>().len() {
            0 => [ConflictVerdict::Silent; 2],
            1 => [ConflictVerdict::Unanimous; 2],
            _ => [ConflictVerdict::Agreed, ConflictVerdict::Contested],
        };
        prop_assert!(expected.contains(&conflict.verdict));
    }

    #[test]
    fn of_single_values_the_score_is_shannon_entropy_over_its_most(
        weights in vec(1..=1_000_000u32, 2..30),
    ) {
        let base = LensScene::parse("a@10 ann 0 1").owned.remove(0);
        let owned = weights
            .iter()
            .zip('A'..)
            .enumerate()
            .map(|(number, (confidence, name))| OwnedClaim {
                name,
                authors: vec![agent(&name.to_string())],
                value: number.to_string(),
                confidence: *confidence,
                ..base.clone()
            });
        let scene = LensScene {
            owned: owned.collect(),
            ..LensScene::default()
        };
        let score = conflict(&scene, &LensTerms::at(Stamp::MAX)).score.unwrap();
        let total: f64 = weights.iter().map(|weight| f64::from(*weight)).sum();
        let entropy: f64 = weights
            .iter()
            .map(|weight| f64::from(*weight) / total)
            .map(|p| -p * p.log2())
            .sum();
        let expected = entropy / (weights.len() as f64).log2() * 1e6;
        prop_assert!(
            (score as f64 - expected).abs() < 0.51,
            "{score} is not {expected}"
        );
    }

    #[test]
    fn the_score_is_the_divergence_between_voices_and_not_inside_them(
        stated in vec(btree_set(0..6u32, 1..4), 2..8),
    ) {
        let base = LensScene::parse("a@10 ann 0 1").owned.remove(0);
        let mut names = 'A'..;
        let owned = stated
            .iter()
            .enumerate()
            .flat_map(|(voice, values)| values.iter().map(move |value| (voice, value)));
        let owned = owned.map(|(voice, value)| OwnedClaim {
            name: names.next().unwrap(),
            authors: vec![agent(&voice.to_string())],
            value: value.to_string(),
            ..base.clone()
        });
        let scene = LensScene {
            owned: owned.collect(),
            ..LensScene::default()
        };
        let score = conflict(&scene, &LensTerms::at(Stamp::MAX)).score.unwrap();
        let entropy = |parts: &[f64]| {
            parts
                .iter()
                .filter(|p| **p > 0.0)
                .map(|p| -p * p.log2())
                .sum::<f64>()
        };
        let part = 1.0 / stated.len() as f64;
        let mut on_values = [0.0; 6];
        for values in &stated {
            values
                .iter()
                .for_each(|value| on_values[*value as usize] += part / values.len() as f64);
        }
        let inside: f64 = stated
            .iter()
            .map(|values| part * (values.len() as f64).log2())
            .sum();
        let statements = stated.iter().collect::<BTreeSet<_>>().len() as f64;
        let expected = if statements == 1.0 {
            0.0
        } else {
            (entropy(&on_values) - inside) / statements.log2() * 1e6
        };
        prop_assert!(
            (score as f64 - expected).abs() < 40.0,
            "{score} is not {expected}"
        );
    }
}
