//! Tests that claims spread over several indexes rank as they would in a single index.

use super::{ALL, claim, words};
use crate::{ClaimFinder, ClaimIndex, SearchScope, TextValue, weights};
use model::Home;
use model::search::{ClaimSearch, FoundClaim, SearchRank, SearchStatistics};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use std::cmp::Reverse;

const STORED: [&str; 9] = [
    "alder",
    "alders",
    "birch",
    "birchwood",
    "cedar",
    "elder",
    "hazel",
    "-40",
    "40",
];
/// Search words: exact, inflected, incomplete, misspelt and absent ones.
const ASKED: [&str; 9] = [
    "alder", "birch", "cedars", "elder", "40", "birchw", "hazle", "aldxr", "oak",
];

/// A generated claim: the number of its subject, its predicate and the words of its value.
type DrawnClaim = (u8, &'static str, Vec<&'static str>);

fn index_of(claims: &[DrawnClaim], has: impl Fn(Home) -> bool, segment: u8) -> ClaimFinder {
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    for (number, (subject, predicate, words)) in (1..).zip(claims) {
        let (subject, text) = (format!("s://{subject}"), words.join(" "));
        let mut claim = claim(number, &subject, predicate, TextValue::Text(&text));
        claim.stated_ms %= 3;
        if has(claim.home) {
            index.add(&claim).unwrap();
        }
        if number % segment == 0 {
            index.commit("").unwrap();
        }
    }
    index.commit("").unwrap()
}

/// Returns a partition's first owner among three nodes, or its second if the first is down.
fn asked_owner(home: Home, down: u16) -> u16 {
    let first = home.number() % 3;
    (first + u16::from(first == down)) % 3
}

fn in_cluster(nodes: &[ClaimFinder], down: u16, search: &ClaimSearch) -> Vec<FoundClaim> {
    let mut statistics = SearchStatistics::default();
    let mut found = Vec::new();
    for is_first_round in [true, false] {
        for (node, finder) in (0..).zip(nodes) {
            let homes = &|home| asked_owner(home, down) == node;
            let scope = SearchScope { homes, ..ALL };
            if is_first_round {
                statistics.add(finder.statistics(search, scope).unwrap());
            } else {
                let weights = weights(search, &statistics);
                found.extend(finder.find((search, Some(&weights)), scope, 3).unwrap());
            }
        }
    }
    found.sort_by_key(|found| Reverse(found.rank));
    found.truncate(3);
    found
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn three_indexes_rank_as_one_page_by_page_also_with_one_down(
        claims in vec(
            (0..16_u8, select(&["p", "name"][..]), vec(select(&STORED[..]), 1..5)),
            0..40,
        ),
        searches in vec(vec(select(&ASKED[..]), 0..4), 8),
    ) {
        let one = index_of(&claims, |_| true, 30);
        let owns = |node| move |home: Home| (home.number() + 2) % 3 != node;
        let nodes = [0, 1, 2].map(|node| index_of(&claims, owns(node), 17));
        for asked in searches {
            let mut search = words(&asked.join(" "));
            loop {
                let page = one.find((&search, None), ALL, 3).unwrap();
                let unpruned = one.find((&search, None), ALL, 99).unwrap();
                prop_assert!(unpruned.starts_with(&page));
                for down in 0..4 {
                    prop_assert_eq!(&in_cluster(&nodes, down, &search), &page, "{:?}", search);
                }
                let Some(last) = page.last() else { break };
                // A cursor has the whole id.
                let id = super::id(last.rank.id.0[0]);
                prop_assert!(search.below.is_none_or(|below| below.id != id));
                search.below = Some(SearchRank { id, ..last.rank });
            }
        }
    }
}
