//! Tests which claims are candidates to win.

use super::scene::{check, check_under};
use crate::lens::*;
use crate::time::{Stamp, ValidTime};
use expect_test::expect;

#[test]
fn a_claim_gives_way_to_the_one_that_follows_it() {
    check(
        Rule::None,
        "a@10 ann blue 1\n b@20 ann red 1 parent=a\n c@30 ann green 1 parent=b",
        expect![[r#"
        all: c
        not a: superseded by b
        not b: superseded by c
    "#]],
    );
    check(
        Rule::None,
        "a@10 ann blue 1\n b@20 bob red 1 parent=a",
        expect![[r#"
        all: b a
    "#]],
    );
    check(
        Rule::None,
        "a@10 ann+bob blue 1\n b@20 bob+cid red 1 parent=a",
        expect![[r#"
        all: b
        not a: superseded by b
    "#]],
    );
    check(
        Rule::None,
        "a@10 ann blue 1\n b@20 ann red 1 parent=a\n c@20 ann green 1 parent=a",
        expect![[r#"
        all: b c
        not a: superseded by b
    "#]],
    );
    check(
        Rule::None,
        "a@10 ann blue 1\n b@30 bob red 1 parent=a\n c@20 ann green 1 parent=a",
        expect![[r#"
        all: b c
        not a: superseded by c
    "#]],
    );
}

#[test]
fn a_withdrawn_successor_does_not_bring_its_parent_back() {
    let withdrawn =
        "a@10 ann blue 1\n b@20 ann blue 1 rejected parent=a\n c@5 bob red 1 deprecated";
    check(
        Rule::None,
        withdrawn,
        expect![[r#"
            all: nobody
            not a: superseded by b
            not b: rejected
            not c: deprecated
        "#]],
    );
    check_under(
        LensTerms {
            include_inactive: true,
            ..LensTerms::at(Stamp::end_of_ms(1_000_000))
        },
        Rule::None,
        withdrawn,
        expect![[r#"
        all: b c
        not a: superseded by b
    "#]],
    );
    let moved = "a@10 ann blue 1\n b@20 ann red 1 parent=a valid=500..";
    check_under(
        LensTerms {
            valid_at: ValidTime::from_ms(100),
            ..LensTerms::at(Stamp::end_of_ms(1_000_000))
        },
        Rule::None,
        moved,
        expect![[r#"
            all: nobody
            not a: superseded by b
            not b: not valid
        "#]],
    );
}

#[test]
fn claims_that_name_each_other_are_both_superseded() {
    check(
        Rule::None,
        "a@10 ann blue 1 parent=b\n b@20 ann red 1 parent=a\n c@20 ann red 1 parent=c",
        expect![[r#"
        all: c
        not a: superseded by b
        not b: superseded by a
    "#]],
    );
}

#[test]
fn as_of_hides_later_records() {
    let story = "a@10 ann blue 1 received=10\n b@11 ann red 1 parent=a received=20\n c@5 bob red \
                 1 received=30";
    let as_of = |ms| LensTerms::at(Stamp::end_of_ms(ms));
    check_under(
        as_of(9),
        Rule::Recency,
        story,
        expect![[r#"
        nothing
    "#]],
    );
    check_under(
        as_of(19),
        Rule::Recency,
        story,
        expect![[r#"
        a 10 community with 1000000: only_candidate
    "#]],
    );
    check_under(
        as_of(29),
        Rule::Recency,
        story,
        expect![[r#"
        b 11 community with 1000000: only_candidate
        not a: superseded by b
    "#]],
    );
    check_under(
        as_of(30),
        Rule::Recency,
        story,
        expect![[r#"
        b 11 community with 1000000: newest
        then c 5 community
        not a: superseded by b
    "#]],
    );
}

#[test]
fn valid_at_takes_the_first_moment_and_not_the_last() {
    let eras = "a@10 ann blue 1 valid=..100\n b@10 bob red 1 valid=100..200\n c@10 cid green 1";
    let valid_at = |ms| LensTerms {
        valid_at: ValidTime::from_ms(ms),
        ..LensTerms::at(Stamp::end_of_ms(1_000_000))
    };
    check_under(
        valid_at(99),
        Rule::None,
        eras,
        expect![[r#"
        all: a c
        not b: not valid
    "#]],
    );
    check_under(
        valid_at(100),
        Rule::None,
        eras,
        expect![[r#"
        all: b c
        not a: not valid
    "#]],
    );
    check_under(
        valid_at(200),
        Rule::None,
        eras,
        expect![[r#"
        all: c
        not a: not valid
        not b: not valid
    "#]],
    );
}

#[test]
fn a_claim_is_retracted_by_its_author_or_a_curator() {
    check(
        Rule::None,
        "a@10 ann blue 1
         b@11 bob red 1
         c@12 cid green 1
         retraction r of a by ann
         retraction q of b by ann
         retraction p of c by cat
         curator cat",
        expect![[r#"
            all: b
            not a: retracted by r
            not c: retracted by p
        "#]],
    );
}

#[test]
fn a_quarantined_claim_comes_back_or_is_retracted() {
    let held =
        "a@10 ann blue 1\n b@5 bob red 1\n curator cat\n curator dan\n quarantine q of a by cat";
    let aside = expect![[r#"
        all: b
        not a: set aside by q
    "#]];
    check(Rule::None, held, aside);
    let back = expect![[r#"
        all: a b
    "#]];
    check(
        Rule::None,
        &format!("{held}\n retraction r of q by dan"),
        back,
    );
    // Neither the claim's author nor a stranger can lift a quarantine.
    for other in ["ann", "eve"] {
        let aside = expect![[r#"
            all: b
            not a: set aside by q
        "#]];
        check(
            Rule::None,
            &format!("{held}\n retraction r of q by {other}"),
            aside,
        );
    }
    let rejected = expect![[r#"
        all: b
        not a: retracted by r
    "#]];
    check(
        Rule::None,
        &format!("{held}\n retraction r of a by dan"),
        rejected,
    );
}

#[test]
fn a_retraction_can_be_taken_back_by_its_signer() {
    let retracted = "a@10 ann blue 1\n curator cat\n retraction r of a by ann";
    let back = expect![[r#"
        all: a
    "#]];
    check(
        Rule::None,
        &format!("{retracted}\n retraction s of r by ann"),
        back,
    );
    // No other agent can undo an author's own retraction.
    let gone = expect![[r#"
        all: nobody
        not a: retracted by r
    "#]];
    check(
        Rule::None,
        &format!("{retracted}\n retraction s of r by cat"),
        gone,
    );
}

#[test]
fn a_source_that_is_withdrawn_takes_its_claims_with_it() {
    check(
        Rule::None,
        "a@10 ann blue 1 source=s\n b@11 bob red 1 source=t\n source s is expert withdrawn by r\n \
         source t is expert",
        expect![[r#"
            all: b
            not a: source s withdrawn by r
        "#]],
    );
}

#[test]
fn a_curator_supersedes_the_claims_of_others() {
    let replaced = "a@10 ann blue 1\n b@20 cat red 1 parent=a";
    check(
        Rule::None,
        replaced,
        expect![[r#"
        all: b a
    "#]],
    );
    check(
        Rule::None,
        &format!("{replaced}\n curator cat"),
        expect![[r#"
        all: b
        not a: superseded by b
    "#]],
    );
}

#[test]
fn a_retracted_successor_does_not_bring_its_parent_back() {
    check(
        Rule::None,
        "a@10 ann blue 1\n b@20 ann red 1 parent=a\n retraction r of b by ann",
        expect![[r#"
        all: nobody
        not a: superseded by b
        not b: retracted by r
    "#]],
    );
}

#[test]
fn only_an_epoch_aware_lens_asks_for_epochs() {
    let editions = "a@10 ann blue 1 epoch=x\n b@5 bob red 1 epoch=y\n c@1 cid green 1\n epoch x \
                    superseded by y";
    check(
        Rule::Recency,
        editions,
        expect![[r#"
        a 10 community with 1000000: newest
        then b 5 community
        then c 1 community
    "#]],
    );
    check(
        Lens {
            rule: Rule::Recency,
            epoch_aware: true,
        },
        editions,
        expect![[r#"
        b 5 community with 1000000: newest
        then c 1 community
        not a: epoch x superseded by y
    "#]],
    );
}

#[test]
fn later_records_of_a_blocked_agent_change_nothing() {
    check(
        Rule::Recency,
        "a@10 ann blue 1\n b@20 ann red 1\n c@30 ann green 1 parent=a\n block ann after 15",
        expect![[r#"
            a 10 community with 1000000: only_candidate
            not b: blocked
            not c: blocked
        "#]],
    );
    check(
        Rule::Recency,
        "a@10 ann blue 1\n b@20 ann+bob red 1\n c@15 bob red 1\n block ann after 15",
        expect![[r#"
            c 15 community with 1000000: newest
            then a 10 community
            not b: blocked
        "#]],
    );
}

#[test]
fn where_agents_are_admitted_others_are_shown_and_do_not_count() {
    check(
        Rule::Consensus,
        "a@10 ann blue 1\n b@20 bob red 1\n c@20 cid red 1\n admit ann",
        expect![[r#"
            a 1 community with 1000000: only_candidate
            not b: not admitted
            not c: not admitted
        "#]],
    );
}
