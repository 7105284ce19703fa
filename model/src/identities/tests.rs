//! Tests which keys belong together, given a story of links.

use super::*;
use crate::lens::ExclusionReason;
use crate::record::{Authors, KeyChange};
use crate::time::Timestamp;
use proptest::prelude::*;

fn key(name: &str) -> AgentId {
    AgentId([name.bytes().next().unwrap(); 32])
}

fn at(line: u64) -> Stamp {
    Stamp::new(line, 0).unwrap()
}

/// Parses links of the form `SIGNER CHANGE KEY IDENTITY`. A number as the change undoes that link.
/// Links are numbered and accepted from 1 on.
fn links(story: &str) -> Vec<KnownLink> {
    let link = |(line, number): (&str, u8)| {
        let words = Vec::from_iter(line.split_whitespace());
        let [signer, change, linked, identity] = words.try_into().unwrap();
        KnownLink {
            id: RecordId([number; 32]),
            received_at: at(number.into()),
            link: KeyLink {
                authors: Authors::new(vec![key(signer)]).unwrap(),
                timestamp: Timestamp::from_ms(number.into()).unwrap(),
                identity: key(identity),
                key: key(linked),
                change: match change.parse::<u8>() {
                    Ok(undone) => KeyChange::Undo(RecordId([undone; 32])),
                    Err(_word) => KeyChange::new(change, None).unwrap(),
                },
            },
        }
    };
    story.split(';').zip(1..).map(link).collect()
}

/// The key `z` is a curator, and `y` was one until the third link.
fn standing() -> AuthorStanding {
    let mut standing = AuthorStanding::default();
    standing.curators.insert(key("z"));
    standing.curators.set_term(key("y"), Some(at(3)));
    standing
}

/// Shows the identities of the keys `a` to `d`, with `-` for a retired and `!` for a revoked key.
fn shown(identities: &Identities) -> String {
    let one = |name| {
        let [first, ..] = identities.identity(key(name)).0;
        let mark = match identities.state(key(name)) {
            KeyState::Active => "",
            KeyState::Retired => "-",
            KeyState::Revoked => "!",
        };
        format!("{}{mark}", char::from(first))
    };
    ["a", "b", "c", "d"].map(one).join(" ")
}

#[track_caller]
fn check(story: &str, expected: &str) {
    assert_eq!(shown(&Identities::of(&links(story), &standing())), expected);
}

#[test]
fn a_key_joins_with_its_consent_and_the_authority_of_the_identity_or_a_curator() {
    check("b join b a; a join b a", "a a c d");
    check("b join b a; z join b a", "a a c d");
    check("b join b a; a join b a; c join c a; b join c a", "a a a d");
    check("b join b a", "a b c d");
    check("a join b a; z join b a", "a b c d");
    check("b join b a; c join b a; c join c a; b join c a", "a b c d");
    let asked = Identities::of(&links("b join b a"), &standing());
    assert!(asked.is_empty() && asked.requests(key("b")).eq([key("a")]));
}

#[test]
fn a_curator_who_retires_leaves_her_links_and_can_change_no_more() {
    check("b join b a; y join b a; c join c a; y join c a", "a a c d");
    check("b join b a; y join b a; c join c a; y 2 b a", "a a c d");
    check("b join b a; y join b a; y 2 b a", "a b c d");
}

#[test]
fn a_link_is_undone_by_those_whom_it_concerns() {
    for (signer, expected) in [("a", "b"), ("b", "b"), ("z", "b"), ("c", "a")] {
        let story = format!("b join b a; a join b a; {signer} 1 b a");
        check(&story, &format!("a {expected} c d"));
    }
    check("b join b a; a join b a; a 2 b a; a join b a", "a a c d");
}

#[test]
fn a_key_has_one_identity_and_links_form_no_chain() {
    check("b join b c; b join b a; a join b a; c join b c", "a c c d");
    check("b join b a; a join b a; c join c b; b join c b", "a a c d");
    check("b join b a; a join b a; a join a b; b join a b", "a b c d");
}

#[test]
fn a_key_retires_only_while_another_is_active() {
    check("b join b a; z join b a; z retire a a", "a- a c d");
    check("b join b a; z join b a; c retire a a", "a a c d");
    check("b join b a; z join b a; z retire a a; z 2 b a", "a b c d");
    check(
        "b join b a; z join b a; z retire a a; a retire b a",
        "a a c d",
    );
}

#[test]
fn a_revoked_key_can_do_nothing_more() {
    let revoked = "b join b a; a join b a; b revoke a a";
    for later in [
        "a revoke b a",
        "a 2 b a",
        "a 3 a a",
        "c join c a; a join c a",
        "a join a d; d join a d",
    ] {
        check(&format!("{revoked}; {later}"), "a! a c d");
    }
    check(&format!("{revoked}; z 3 a a"), "a a c d");
    let standing = Identities::of(&links(revoked), &standing()).applied_to(&standing());
    let bar = |line| standing.admission.bar::<AgentId>(&[key("a")], at(line));
    assert_eq!([bar(2), bar(4)], [None, Some(ExclusionReason::Blocked)]);
}

#[test]
fn nobody_revokes_a_strangers_key_or_a_curators() {
    check("c revoke a a; z revoke a a; c revoke a c", "a b c d");
    check("b join b a; a join b a; c revoke b a", "a a c d");
    let story = links("b join b z; z join b z; b revoke z z");
    let identities = Identities::of(&story, &standing());
    assert_eq!(identities.state(key("z")), KeyState::Active);
}

#[test]
fn a_strangers_revocations_cost_no_pass_over_the_links_each() {
    // With a pass for each of them, this test would run for hours.
    let mut story = links("b join b a; a join b a; c revoke b a");
    let stranger = story.pop().unwrap();
    story.extend((0..200_000_u32).map(|number| KnownLink {
        id: RecordId(*blake3::hash(&number.to_le_bytes()).as_bytes()),
        ..stranger.clone()
    }));
    assert_eq!(shown(&Identities::of(&story, &standing())), "a a c d");
}

#[test]
fn a_linked_key_may_retract_the_identitys_records_but_is_no_curator() {
    let story = links("b join b z; z join b z");
    let standing = Identities::of(&story, &standing()).applied_to(&standing());
    let may_judge = |author| standing.may_judge::<AgentId, AgentId>(&[key("b")], at(9), &[author]);
    assert!(may_judge(key("z")) && !may_judge(key("a")));
    assert!(!standing.has_curator::<AgentId>(&[key("b")], at(9)));
    assert!(standing.has_left::<AgentId>(&[key("b")], at(9)));
}

fn stories() -> impl Strategy<Value = (String, Vec<u64>)> {
    let line = "[abcz] (join|join|join|retire|[1-9]) [bc] [ab]";
    let story = proptest::collection::vec(line, 12).prop_map(|lines| lines.join(";"));
    (story, Just(Vec::from_iter(1..=12u64)).prop_shuffle())
}

proptest! {
    #[test]
    fn links_without_revocations_give_the_same_identities_in_any_order(
        (story, order) in stories(),
    ) {
        let in_order = links(&story);
        let mut shuffled = in_order.clone();
        for (known, line) in shuffled.iter_mut().zip(order) {
            known.received_at = at(line);
        }
        shuffled.sort_by_key(|known| known.received_at);
        let identities = |links: &[KnownLink]| Identities::of(links, &standing());
        prop_assert_eq!(identities(&shuffled), identities(&in_order));
    }
}
