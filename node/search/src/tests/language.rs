//! Tests of matching by words, subject names and vectors.

use super::{ALL, claim, found, id, words};
use crate::{ClaimFinder, ClaimIndex, ClaimLocator, ClaimText, SearchScope, TextValue, short_id};
use model::near::SimilarityQuery;
use model::record::Vector;
use model::search::ClaimSearch;

fn finder_of(claims: &[ClaimText<'_>]) -> (tempfile::TempDir, ClaimFinder) {
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    claims.iter().for_each(|claim| index.add(claim).unwrap());
    (folder, index.commit("").unwrap())
}

/// Indexes the values in `all` and returns those that match `asked`, best first. Guesses are marked
/// with `?`.
fn values(all: &[&str], asked: &str) -> String {
    let subjects: Vec<_> = (0..all.len()).map(|at| format!("s://v{at}")).collect();
    let claims = (0..).zip(all.iter().zip(&subjects));
    let claims = claims.map(|(at, (text, subject))| claim(at, subject, "p", TextValue::Text(text)));
    let (_folder, finder) = finder_of(&claims.collect::<Vec<_>>());
    let found = finder
        .find((&words(asked), None), ALL, 10)
        .unwrap()
        .into_iter();
    let shown = found.map(|found| {
        let mark = if found.is_guess { "?" } else { "" };
        format!("{}{mark}", all[usize::from(found.rank.id.0[0])])
    });
    shown.collect::<Vec<_>>().join("|")
}

#[test]
fn the_typed_form_comes_first_and_hides_no_other() {
    for (all, asked, expected) in [
        (
            &["allergy", "allergies"][..],
            "allergy",
            "allergy|allergies",
        ),
        (&["allergy", "allergies"], "allergies", "allergies|allergy"),
        (
            &["I bought it", "the boat"],
            "what did she buy",
            "I bought it",
        ),
        (&["猫", "我喜欢猫", "狗"], "猫", "猫|我喜欢猫"),
        (&["서울", "서울은 수도이다"], "서울", "서울|서울은 수도이다"),
        (&["C++", "C#", "C"], "C++", "C++|C|C#"),
        (&["C", "C++"], "C", "C|C++"),
        (&["blood A+", "A-", "A"], "A+", "blood A+|A|A-"),
        (&["it is -40 here", "40"], "-40", "it is -40 here|40"),
        (
            &["a@b.org to me", "b@a.org"],
            "a@b.org",
            "a@b.org to me|b@a.org",
        ),
        (
            &["2026-12-01", "2026-01-12"],
            "2026-12-01",
            "2026-12-01|2026-01-12",
        ),
    ] {
        assert_eq!(values(all, asked), expected, "{asked}");
    }
}

#[test]
fn a_guess_is_marked_and_never_made_of_a_number() {
    let all = ["Bolivia", "10045", "Kinder", "Kind", "ab12cd34"];
    for (asked, expected) in [
        ("bolivia", "Bolivia"),
        ("boliv", "Bolivia?"),
        ("bolivai", "Bolivia?"),
        ("kind", "Kind|Kinder?"),
        ("70045", ""),
        ("100", ""),
        ("ab12", "ab12cd34?"),
        ("ab12cd35", ""),
        ("🙂 ?", ""),
    ] {
        assert_eq!(values(&all, asked), expected, "{asked}");
    }
}

#[test]
fn a_subject_is_found_by_its_name_until_that_is_retracted() {
    use TextValue::Text;
    let (_folder, finder) = finder_of(&[
        claim(1, "c://BO", "capital", Text("Sucre")),
        claim(2, "c://BO", "rdfs:label", Text("Bolivia")),
        claim(3, "c://PE", "capital", Text("Lima")),
        claim(4, "c://PE", "borders", Text("Bolivia")),
    ]);
    let asked = words("capital of Bolivia");
    let whole = |scope| {
        let found = finder.find((&asked, None), scope, 10).unwrap().into_iter();
        let whole = found.filter(|found| found.rank.is_whole);
        whole.map(|found| found.rank.id).collect::<Vec<_>>()
    };
    assert_eq!(whole(ALL), [short_id(&id(1))]);
    let is_withdrawn = &|other: ClaimLocator| other.short_id == short_id(&id(2));
    assert_eq!(
        whole(SearchScope {
            is_withdrawn,
            ..ALL
        }),
        []
    );
}

#[test]
fn words_and_vectors_add_up() {
    let with = |number, subject, text, vector: &[f32]| ClaimText {
        vector: vector.to_vec(),
        ..claim(number, subject, "p", TextValue::Text(text))
    };
    let (_folder, finder) = finder_of(&[
        with(1, "both", "the deadline", &[0.9, 0.1]),
        with(2, "word", "a deadline", &[]),
        with(3, "near", "due in May", &[1.0, 0.0]),
        with(4, "far", "lunch", &[0.3, 1.0]),
        with(5, "other_length", "tea", &[1.0, 0.0, 0.0]),
    ]);
    let near = |text, similarity| ClaimSearch {
        near: Some(SimilarityQuery::Vector {
            vector: Vector::new(&[2.0, 0.0]).unwrap(),
            model: None,
            similarity,
        }),
        ..words(text)
    };
    assert_eq!(found(&finder, &near("", 0)), ["near p", "both p", "far p"]);
    assert_eq!(found(&finder, &near("?", 900_000)), ["near p", "both p"]);
    let fused = found(&finder, &near("deadline", 500_000));
    assert_eq!(fused, ["both p", "word p", "near p"]);
}
