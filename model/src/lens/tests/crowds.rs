//! Tests with many claims: volume alone must not win, and resolution must stay fast.

use super::scene::{LensScene, OwnedClaim, agent};
use crate::id::{AgentId, ArchivedAgentId, RecordId};
use crate::lens::*;
use crate::record::{Lifecycle, SourceClass, Validity};
use crate::time::{Stamp, Timestamp};
use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// Makes `number` copies of the claim `like` with unique ids, each by a different author if
/// `many_voices`.
fn repeated(like: &str, number: usize, many_voices: bool) -> Vec<OwnedClaim> {
    let owned = LensScene::parse(like).owned.remove(0);
    let names = ('\u{80}'..='\u{ff}').take(number);
    let claims = names.map(|name| OwnedClaim {
        name,
        authors: if many_voices {
            vec![agent(&name.to_string())]
        } else {
            owned.authors.clone()
        },
        ..owned.clone()
    });
    claims.collect()
}

fn decide(rule: Rule, scene: &LensScene) -> (String, WinningClaim) {
    let LensOutcome::Decision(Some(decision)) =
        scene.resolve(rule, &LensTerms::at(Stamp::MAX)).outcome
    else {
        panic!("a decision")
    };
    (scene.owned[decision.winner.claim].value.clone(), decision)
}

#[test]
fn a_hundred_anecdotes_never_beat_one_regulator() {
    let mut scene = LensScene::parse("a@10 ann safe 0.01 regulatory\n trust in ann is 0.01");
    scene
        .owned
        .extend(repeated("b@20 bob unsafe 1 anecdotal", 100, true));
    for owned in &scene.owned[1..] {
        scene
            .context
            .trust
            .insert((&owned.authors[0]).into(), 1_000_000);
    }
    assert_eq!(decide(Rule::Authority, &scene).0, "safe");
    assert_eq!(decide(Rule::Consensus, &scene).0, "unsafe");
}

#[test]
fn a_self_made_regulator_does_not_win_once_tiers_are_closed() {
    let open = "a@10 ann true 0.5 expert\n b@20 bob false 1 regulatory\n tier of ann is expert";
    assert_eq!(decide(Rule::Authority, &LensScene::parse(open)).0, "false");
    let closed = LensScene::parse(&format!("{open}\n tiers closed"));
    assert_eq!(decide(Rule::Authority, &closed).0, "true");
    let tier = closed
        .resolve(Rule::None, &LensTerms::at(Stamp::MAX))
        .appraisals[1]
        .tier;
    assert_eq!(tier, SourceClass::Anecdotal);
}

#[test]
fn fifty_claims_by_one_author_are_one_voice() {
    let mut scene = LensScene::parse("a@10 ann blue 0.1\n c@10 cid blue 0.1");
    scene.owned.extend(repeated("b@20 bob red 1", 50, false));
    let (winner, decision) = decide(Rule::Consensus, &scene);
    assert_eq!(
        (winner.as_str(), decision.winner.weight, decision.confidence),
        ("blue", 2, 666_666)
    );
    assert_eq!(decide(Rule::VoteAwareConsensus, &scene).0, "blue");
}

#[test]
fn two_opposite_studies_are_contested() {
    let scene = LensScene::parse("a@10 ann true 0.85 clinical\n b@20 bob false 0.85 clinical");
    let LensOutcome::Conflict(conflict) = scene
        .resolve(Rule::Skeptic, &LensTerms::at(Stamp::MAX))
        .outcome
    else {
        panic!()
    };
    assert_eq!(
        (conflict.verdict, conflict.values.len()),
        (ConflictVerdict::Contested, 2)
    );
    assert!(conflict.score.unwrap() >= 880_000, "{:?}", conflict.score);
}

#[test]
fn a_claim_dated_next_year_does_not_win_by_that() {
    let now = 1_785_000_000_000u64;
    let next_year = 1_785_000_000_000u64 + 31_536_000_000;
    let later = now + 600_000;
    let scene = LensScene::parse(&format!(
        "a@{next_year} ann blue 1 received={now}\n b@{later} bob red 1"
    ));
    assert_eq!(decide(Rule::Recency, &scene).0, "red");
}

/// Generates the authors and values that a crowd's claims borrow. Each value occurs twice.
fn crowd(number: u32) -> Vec<([ArchivedAgentId; 1], String)> {
    let one = |number: u32| {
        (
            [ArchivedAgentId(
                *blake3::hash(&number.to_le_bytes()).as_bytes(),
            )],
            (number / 2).to_string(),
        )
    };
    (0..number).map(one).collect()
}

/// Builds a crowd's claims. All share one timestamp and name the first as their parent.
fn claims(crowd: &[([ArchivedAgentId; 1], String)]) -> Vec<StoredClaim<'_>> {
    let id = |authors: &[ArchivedAgentId; 1]| RecordId(authors[0].0);
    let first = crowd.first().map(|(authors, _)| id(authors));
    let claims = crowd.iter().map(|(authors, value)| StoredClaim {
        end: None,
        id: id(authors),
        received_at: Stamp::ZERO,
        authors,
        timestamp: Timestamp::from_ms(0).unwrap(),
        value: ClaimValue::Text(value),
        unit: "",
        written: None,
        position: None,
        added: None,
        subject: "",
        restated_at: Stamp::ZERO,
        linked_signers: None,
        is_of_a_set: false,
        marks: crate::record::ClaimMarks::default(),
        confidence: 500_000,
        source_class: SourceClass::Expert,
        lifecycle: Lifecycle::Approved,
        parent: first,
        source: None,
        epoch: None,
        validity: Validity::default(),
    });
    claims.collect()
}

/// The CPU time of the fastest of a few rounds. On a busy machine, only short rounds escape being
/// interrupted.
fn fastest(mut round: impl FnMut()) -> Duration {
    let cpu_time = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap();
    let rounds = (0..3).map(|_| {
        let start = cpu_time();
        round();
        cpu_time().saturating_sub(start)
    });
    rounds.min().unwrap_or_default()
}

/// Resolves 10,000 candidates, each with votes, trust and an unauthorised retraction. A quadratic
/// algorithm would take a hundred times as long as for 1,000.
#[test]
fn ten_times_the_candidates_take_little_more_than_ten_times_as_long() {
    let crowd = crowd(10_000);
    let claims = claims(&crowd);
    let stranger = AgentId([0; 32]);
    let context = LensContext {
        retractions: claims
            .iter()
            .map(|claim| ClaimRetraction {
                is_quarantine: false,
                target: claim.id,
                by: claim.id,
                signers: vec![stranger],
                received_at: claim.received_at,
            })
            .collect(),
        trust: claims
            .iter()
            .map(|claim| (AgentId(claim.id.0), 600_000))
            .collect(),
        polls: claims
            .iter()
            .map(|claim| {
                (
                    claim.id,
                    VotePoll {
                        weight: 1,
                        voters: 1,
                    },
                )
            })
            .collect(),
        ..LensContext::default()
    };
    let terms = LensTerms {
        half_life: HalfLife::Class,
        ..LensTerms::at(Stamp::MAX)
    };
    for lens in Rule::ALL.iter().map(|rule| Lens {
        rule: *rule,
        epoch_aware: true,
    }) {
        let time = |number: usize| {
            fastest(|| {
                let resolution = resolve(lens, &claims[..number], &terms, &context);
                assert_eq!(
                    (resolution.excluded.len(), resolution.appraisals.len()),
                    (0, number)
                );
            })
        };
        let few = time(1_000);
        let many = time(10_000);
        assert!(
            many < few * 50,
            "{}: {few:?} for 1,000, {many:?} for 10,000",
            lens.as_str()
        );
    }
}
