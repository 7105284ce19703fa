//! Which claim wins, and by which comparison, in cases that a reader can check by hand.

use super::scene::check;
use crate::lens::*;
use expect_test::expect;

#[test]
fn one_claim_wins_and_is_unanimous() {
    let one = "a@10 ann blue 0.9 expert";
    check(
        Rule::None,
        one,
        expect![[r#"
        all: a
    "#]],
    );
    check(
        Rule::Recency,
        one,
        expect![[r#"
        a 10 expert with 900000: only_candidate
    "#]],
    );
    check(
        Rule::Confidence,
        one,
        expect![[r#"
        a 900000 expert with 900000: only_candidate
    "#]],
    );
    check(
        Rule::Consensus,
        one,
        expect![[r#"
        a 1 expert with 1000000: only_candidate
    "#]],
    );
    check(
        Rule::Authority,
        one,
        expect![[r#"
        a 450000 expert with 900000: only_candidate
    "#]],
    );
    check(
        Rule::Skeptic,
        one,
        expect![[r#"
        unanimous 0
        - blue: a by ann, 900000 is 1000000
    "#]],
    );
    check(
        Rule::Layered,
        one,
        expect![[r#"
        expert
          a 450000 expert with 900000: only_candidate
          unanimous 0
          - blue: a by ann, 900000 is 1000000
        overall a
        unanimous 0
        - blue: a by ann, 450000 is 1000000
    "#]],
    );
}

#[test]
fn the_newest_claim_wins_and_ties_go_to_the_smaller_id() {
    check(
        Rule::Recency,
        "a@10 ann blue 1\n b@20 bob red 0.1\n c@20 cid red 1",
        expect![[r#"
            b 20 community with 100000: newest
            then c 20 community
            then a 10 community
        "#]],
    );
    check(
        Rule::Recency,
        "a@10 ann blue 1\n b@20 bob red 0.1",
        expect![[r#"
        b 20 community with 100000: newest
        then a 10 community
    "#]],
    );
}

#[test]
fn a_claim_does_not_win_by_a_date_in_the_future() {
    check(
        Rule::Recency,
        "a@999999999 ann blue 1 received=100\n b@300101 bob red 1 received=400000",
        expect![[r#"
        b 300101 community with 1000000: newest
        then a 300100 community
    "#]],
    );
    check(
        Rule::Recency,
        "a@999999999 ann blue 1 received=100\n b@300100 bob red 1 received=400000",
        expect![[r#"
        a 300100 community with 1000000: tie_smaller_id
        then b 300100 community
    "#]],
    );
}

#[test]
fn the_surest_claim_wins_then_the_newer_then_the_smaller_id() {
    check(
        Rule::Confidence,
        "a@10 ann blue 0.5\n b@20 bob red 0.9",
        expect![[r#"
        b 900000 community with 900000: highest_confidence
        then a 500000 community
    "#]],
    );
    check(
        Rule::Confidence,
        "a@10 ann blue 0.5\n b@20 bob red 0.5",
        expect![[r#"
        b 500000 community with 500000: tie_newer
        then a 500000 community
    "#]],
    );
    check(
        Rule::Confidence,
        "b@10 ann blue 0.5\n a@10 bob red 0.5",
        expect![[r#"
        a 500000 community with 500000: tie_smaller_id
        then b 500000 community
    "#]],
    );
}

#[test]
fn consensus_counts_authors_not_claims() {
    check(
        Rule::Consensus,
        "a@10 ann blue 1
         b@11 ann blue 1
         c@12 ann blue 1
         d@5 bob+cid red 0.1",
        expect![[r#"
            d 2 community with 666666: most_authors
            then c 1 community
            not a: outdated by c
            not b: outdated by c
        "#]],
    );
}

#[test]
fn an_author_counts_by_its_newest_statement() {
    let turned = "a@10 ann blue 1\n b@20 ann red 0.5\n c@5 bob blue 1\n d@5 cid red 1";
    check(
        Rule::Consensus,
        turned,
        expect![[r#"
            b 2 community with 666666: most_authors
            then d 2 community
            then c 1 community
            not a: outdated by b
        "#]],
    );
    check(
        Rule::Skeptic,
        turned,
        expect![[r#"
            contested 970951
            - red: b d by ann cid, 1500000 is 600000
            - blue: c by bob, 1000000 is 400000
            not a: outdated by b
        "#]],
    );
    let at_once = "b@10 ann blue 1\n a@10 ann red 0.5";
    check(
        Rule::Consensus,
        at_once,
        expect![[r#"
            a 1 community with 1000000: only_candidate
            and b 1 community
        "#]],
    );
    check(
        Rule::Skeptic,
        at_once,
        expect![[r#"
            unanimous 0
            - blue: b by ann, 1000000 is 1000000
            - red: a by ann, 500000 is 500000
        "#]],
    );
}

#[test]
fn between_values_equally_held_the_newer_then_the_smaller_id_decides() {
    check(
        Rule::Consensus,
        "a@10 ann blue 1\n b@20 bob red 1",
        expect![[r#"
        b 1 community with 500000: tie_newer
        then a 1 community
    "#]],
    );
    check(
        Rule::Consensus,
        "b@20 ann blue 1\n a@20 bob red 1",
        expect![[r#"
        a 1 community with 500000: tie_smaller_id
        then b 1 community
    "#]],
    );
}

#[test]
fn the_strongest_tier_decides_whatever_the_volume_below() {
    check(
        Rule::Authority,
        "a@10 ann blue 0.2 regulatory
         b@20 bob red 1 community
         c@21 cid red 1 community
         d@22 dan red 1 clinical",
        expect![[r#"
            a 100000 regulatory with 200000: higher_tier
            then d 500000 clinical
            then c 500000 community
            then b 500000 community
        "#]],
    );
    check(
        Rule::Authority,
        "a@10 ann blue 0.2 expert\n b@5 bob red 0.3 expert\n c@9 cid red 1",
        expect![[r#"
        b 150000 expert with 300000: higher_weight_in_tier
        then a 100000 expert
        then c 500000 community
    "#]],
    );
    check(
        Rule::Authority,
        "a@10 ann blue 0.3 expert\n b@5 bob red 0.3 expert",
        expect![[r#"
        a 150000 expert with 300000: tie_newer
        then b 150000 expert
    "#]],
    );
    check(
        Rule::Authority,
        "b@10 ann blue 0.3 expert\n a@10 bob red 0.3 expert",
        expect![[r#"
        a 150000 expert with 300000: tie_smaller_id
        then b 150000 expert
    "#]],
    );
}

#[test]
fn votes_are_weighed_with_authors() {
    let voted = "a@10 ann blue 1
         b@11 bob blue 1
         c@12 cid red 0.1
         d@13 dan green 1
         votes on c are 1.5 of 3
         votes on d are -2 of 2";
    check(
        Rule::VoteAwareConsensus,
        voted,
        expect![[r#"
        c 2500000 community with 555555: most_support
        then b 2000000 community
        then a 2000000 community
        then d 0 community
    "#]],
    );
    check(
        Rule::Consensus,
        voted,
        expect![[r#"
        b 2 community with 500000: most_authors
        then a 2 community
        then d 1 community
        then c 1 community
    "#]],
    );
    check(
        Rule::VoteAwareConsensus,
        "a@10 ann blue 1\n votes on a are -2 of 2",
        expect![[r#"
        a 0 community with 0: only_candidate
    "#]],
    );
    check(
        Rule::VoteAwareConsensus,
        "a@10 ann blue 1\n b@20 ann blue 1\n c@5 bob red 1\n votes on a are 9 of 9",
        expect![[r#"
            b 1000000 community with 500000: tie_newer
            then c 1000000 community
            not a: outdated by b
        "#]],
    );
}

#[test]
fn trust_decides_inside_a_tier_or_without_tiers() {
    let trusted = "a@10 ann blue 0.9 expert
         b@11 bob red 0.6 expert
         c@12 cid green 1 community
         d@13 dot+eve grey 1 expert
         trust in bob is 0.9
         trust in eve is 0.1
         trust in cid is 0.6";
    check(
        Rule::Authority,
        trusted,
        expect![[r#"
        b 540000 expert with 600000: higher_weight_in_tier
        then a 450000 expert
        then d 100000 expert
        then c 600000 community
    "#]],
    );
    check(
        Rule::TrustAwareAuthority,
        trusted,
        expect![[r#"
        c 600000 community with 1000000: highest_weight
        then b 540000 expert
        then a 450000 expert
        then d 100000 expert
    "#]],
    );
}

#[test]
fn the_weakest_of_the_claimed_source_and_granted_tiers_counts() {
    let tiers = "a@10 ann blue 1 regulatory source=s
         b@11 bob red 1 regulatory
         c@12 bot+cid green 1 regulatory
         d@13 dan grey 1 regulatory source=t
         source s is expert
         tier of bob is clinical
         tier of bot is clinical
         tier of cid is community";
    check(
        Rule::Authority,
        tiers,
        expect![[r#"
        d 500000 regulatory with 1000000: higher_tier
        then b 500000 clinical
        then a 500000 expert
        then c 500000 community
    "#]],
    );
    check(
        Rule::Authority,
        &format!("{tiers}\n tiers closed"),
        expect![[r#"
        b 500000 clinical with 1000000: higher_tier
        then c 500000 community
        then d 500000 anecdotal
        then a 500000 anecdotal
    "#]],
    );
}

#[test]
fn rules_stand_side_by_side() {
    check(
        Rule::Constraints,
        "a@10 ann tls 0.5 expert
         b@11 ann argon2 1 expert
         c@12 bob tls 1 regulatory
         d@13 cid md5 1
         e@14 ann+cid argon2 0.9 regulatory
         many values",
        expect![[r#"
            - tls: c 500000 regulatory, a 250000 expert by ann bob
            - argon2: e 450000 regulatory by ann cid
            - md5: d 500000 community by cid
            not b: outdated by e
        "#]],
    );
    check(Rule::Constraints, "", expect![[r#""#]]);
}
