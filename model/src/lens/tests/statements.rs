//! Tests that only an author's latest statement counts.

use super::scene::{check, check_under};
use crate::lens::*;
use crate::time::{Stamp, ValidTime};
use expect_test::expect;

#[test]
fn an_author_who_changed_her_mind_is_respected_by_every_lens() {
    let turned = "a@10 ann january 0.9\n b@20 ann february 0.8";
    check(
        Rule::Authority,
        turned,
        expect![[r#"
        b 400000 community with 800000: only_candidate
        not a: outdated by b
    "#]],
    );
    check(
        Rule::Confidence,
        turned,
        expect![[r#"
        b 800000 community with 800000: only_candidate
        not a: outdated by b
    "#]],
    );
    check(
        Rule::Skeptic,
        turned,
        expect![[r#"
        unanimous 0
        - february: b by ann, 800000 is 1000000
        not a: outdated by b
    "#]],
    );
    check(
        Rule::Layered,
        turned,
        expect![[r#"
        community
          b 400000 community with 800000: only_candidate
          unanimous 0
          - february: b by ann, 800000 is 1000000
        overall b
        unanimous 0
        - february: b by ann, 400000 is 1000000
        not a: outdated by b
    "#]],
    );
    check(
        Rule::Constraints,
        turned,
        expect![[r#"
        - february: b 400000 community by ann
        not a: outdated by b
    "#]],
    );
    check(
        Rule::None,
        turned,
        expect![[r#"
        all: b
        not a: outdated by b
    "#]],
    );
}

#[test]
fn the_values_of_one_statement_stand_side_by_side() {
    let uses = "a@10 who breast 1 source=s\n b@10 who prostate 0.9 source=s\n c@10 who uterus 0.8 \
                source=s";
    check(
        Rule::Authority,
        uses,
        expect![[r#"
        a 500000 community with 1000000: only_candidate
        and b 450000 community
        and c 400000 community
    "#]],
    );
    check(
        Rule::Skeptic,
        uses,
        expect![[r#"
        unanimous 0
        - breast: a by who, 1000000 is 1000000
        - prostate: b by who, 900000 is 900000
        - uterus: c by who, 800000 is 800000
    "#]],
    );
    let with_a_rival = format!("{uses}\n d@30 bob skin 0.7");
    check(
        Rule::Recency,
        &with_a_rival,
        expect![[r#"
        d 30 community with 700000: newest
        then a 10 community
        then b 10 community
        then c 10 community
    "#]],
    );
    check(
        Rule::Authority,
        &with_a_rival,
        expect![[r#"
        a 500000 community with 1000000: higher_weight_in_tier
        and b 450000 community
        and c 400000 community
        then d 350000 community
    "#]],
    );
    check(
        Rule::Skeptic,
        &with_a_rival,
        expect![[r#"
        contested 977418
        - breast: a by who, 1000000 is 588235
        - prostate: b by who, 900000 is 529411
        - uterus: c by who, 800000 is 470588
        - skin: d by bob, 700000 is 411764
    "#]],
    );
}

#[test]
fn two_authors_with_the_same_values_agree_whatever_their_order() {
    check(
        Rule::Skeptic,
        "a@10 ann x 1\n b@10 ann y 1\n c@20 bob y 1\n d@20 bob x 0.5",
        expect![[r#"
            unanimous 0
            - y: c b by ann bob, 2000000 is 1000000
            - x: d a by ann bob, 1500000 is 750000
        "#]],
    );
    check(
        Rule::Consensus,
        "a@10 ann x 1\n b@10 ann y 1\n c@20 bob y 1\n d@20 bob x 0.5\n e@30 cid z 1",
        expect![[r#"
            c 2 community with 666666: most_authors
            and d 2 community
            then b 2 community
            then a 2 community
            then e 1 community
        "#]],
    );
}

#[test]
fn a_retraction_takes_back_only_its_target() {
    check(
        Rule::Authority,
        "a@10 ann x 1\n b@20 ann y 1\n retraction r of b by ann",
        expect![[r#"
            a 500000 community with 1000000: only_candidate
            not b: retracted by r
        "#]],
    );
}

#[test]
fn a_claim_of_several_authors_is_replaced_once_all_have_moved_on() {
    let one_left = "a@10 ann+bob x 1\n b@20 ann y 1";
    check(
        Rule::Consensus,
        one_left,
        expect![[r#"
        b 1 community with 500000: tie_newer
        then a 1 community
    "#]],
    );
    let both_left = format!("{one_left}\n c@30 bob z 1");
    check(
        Rule::Consensus,
        &both_left,
        expect![[r#"
        c 1 community with 500000: tie_newer
        then b 1 community
        not a: outdated by c
    "#]],
    );
}

#[test]
fn a_claim_valid_at_another_time_replaces_nothing() {
    let lines = "a@10 ann berlin 1 valid=1..50\n b@20 ann paris 1 valid=50..";
    for moment in [40, 50] {
        let terms = LensTerms {
            valid_at: ValidTime::from_ms(moment),
            ..LensTerms::at(Stamp::MAX)
        };
        let expected = match moment {
            40 => expect![[r#"
                a 500000 community with 1000000: only_candidate
                not b: not valid
            "#]],
            _ => expect![[r#"
                b 500000 community with 1000000: only_candidate
                not a: not valid
            "#]],
        };
        check_under(terms, Rule::Authority, lines, expected);
    }
}

#[test]
fn where_a_predicate_has_many_values_a_claim_is_replaced_by_one_of_the_same_value() {
    let members = "a@10 ann bob 0.9\n b@20 ann cid 0.8\n c@30 ann bob 0.1\n many values";
    check(
        Rule::Authority,
        members,
        expect![[r#"
        b 400000 community with 800000: only_candidate
        and c 50000 community
        not a: outdated by c
    "#]],
    );
    check(
        Rule::Skeptic,
        members,
        expect![[r#"
        unanimous 0
        - cid: b by ann, 800000 is 1000000
        - bob: c by ann, 100000 is 125000
        not a: outdated by c
    "#]],
    );
}

#[test]
fn a_deprecation_takes_back_that_value_alone() {
    check(
        Rule::Authority,
        "a@10 ann x 1\n b@20 ann x 1 deprecated",
        expect![[r#"
            nothing
            not a: outdated by b
            not b: deprecated
        "#]],
    );
    check(
        Rule::Authority,
        "a@10 ann x 1\n b@20 ann y 1 rejected",
        expect![[r#"
            a 500000 community with 1000000: only_candidate
            not b: rejected
        "#]],
    );
}

#[test]
fn authors_who_repeat_a_source_share_its_voice() {
    let imported_twice = "a@10 ann x 1 source=s\n b@20 bob x 0.9 source=t\n c@5 cid y 1\n d@6 dan \
                          y 1
         source s is expert at who.int\n source t is expert at who.int";
    check(
        Rule::Consensus,
        imported_twice,
        expect![[r#"
        d 2 community with 666666: most_authors
        then c 2 community
        then b 1 community
        then a 1 community
    "#]],
    );
    check(
        Rule::Skeptic,
        imported_twice,
        expect![[r#"
        contested 918296
        - y: d c by cid dan, 2000000 is 666666
        - x: b a by ann bob, 1000000 is 333333
    "#]],
    );
}

#[test]
fn values_are_the_same_if_people_read_them_as_the_same() {
    let composed = "a@10 ann S\u{e3}o 1\n b@20 bob Sa\u{303}o 1";
    check(
        Rule::Skeptic,
        composed,
        expect![[r#"
        unanimous 0
        - São: b a by ann bob, 2000000 is 1000000
    "#]],
    );
}
