//! Tests which claims a search finds, and which it does not.

mod cluster;
mod embeddings;
mod fingerprints;
mod language;
mod reopening;
mod short_ids;
mod tails;

use crate::{ClaimFinder, ClaimIndex, ClaimText, SearchScope, SourceText, TextValue};
use model::record::{Predicate, Subject};
use model::search::{ClaimSearch, CountedField, FoundClaim, SubjectPart};
use model::{AgentId, Home, RecordId, Stamp};
use std::path::Path;

const SOURCE: RecordId = RecordId([0xee; 32]);
const ALL: SearchScope<'static> = SearchScope {
    homes: &|_| true,
    is_withdrawn: &|_| false,
};

fn id(number: u8) -> RecordId {
    RecordId([number; 32])
}

fn claim<'a>(
    number: u8,
    subject: &'a str,
    predicate: &'a str,
    value: TextValue<'a>,
) -> ClaimText<'a> {
    ClaimText {
        id: id(number),
        home: Home::of_bytes(subject.as_bytes()),
        accepted: Stamp::from_bits(number.into()),
        subject,
        predicate,
        value,
        notes: Vec::new(),
        agents: vec![AgentId([1; 32])],
        source: None,
        stated_ms: number.into(),
        vector: Vec::new(),
        model: None,
        embeddings: Vec::new(),
        image: None,
    }
}

fn claims() -> Vec<ClaimText<'static>> {
    use TextValue::{Number, Text};
    vec![
        claim(1, "geo://country/BO", "capital", Text("La Paz")),
        ClaimText {
            source: Some(SOURCE),
            ..claim(2, "geo://country/BO", "capital", Text("Sucre"))
        },
        claim(3, "geo://country/BO", "population", Number(12_311_974.0)),
        claim(4, "geo://country/FR", "capital", Text("Paris")),
        ClaimText {
            notes: vec![("page", "Lutetia")],
            agents: vec![AgentId([1; 32]), AgentId([2; 32])],
            ..claim(5, "geo://city/Paris", "founded", Text("0250-01-01"))
        },
        claim(6, "drug://aspirin", "founded", Text("1897-08-10")),
        claim(7, "geo://country/JP", "capital", Text("東京都")),
    ]
}

fn filled(folder: &Path) -> (ClaimIndex, ClaimFinder) {
    let mut index = ClaimIndex::create(folder).unwrap();
    claims().iter().for_each(|claim| index.add(claim).unwrap());
    let source = SourceText {
        id: SOURCE,
        title: "Atlas of the Andes",
        address: "",
        content: "",
        agents: &[AgentId([1; 32])],
    };
    index.add_source(&source).unwrap();
    let finder = index.commit("").unwrap();
    (index, finder)
}

/// Runs a search and returns the matching questions, best first.
fn found(finder: &ClaimFinder, search: &ClaimSearch) -> Vec<String> {
    let found = finder.find((search, None), ALL, 10).unwrap();
    let question = |found: &FoundClaim| {
        let question = &found.question;
        format!("{} {}", question.subject, question.predicate)
    };
    found.iter().map(question).collect()
}

fn words(words: &str) -> ClaimSearch {
    ClaimSearch {
        words: words.to_owned(),
        ..ClaimSearch::default()
    }
}

#[test]
fn a_claim_is_found_by_its_words_its_notes_and_its_source() {
    let folder = tempfile::tempdir().unwrap();
    let (_index, finder) = filled(folder.path());
    for (asked, expected) in [
        ("sucre", &["geo://country/BO capital"][..]),
        (
            "SUCRE capital",
            &[
                "geo://country/BO capital",
                "geo://country/FR capital",
                "geo://country/JP capital",
            ],
        ),
        ("sucer", &["geo://country/BO capital"]),
        ("popula", &["geo://country/BO population"]),
        ("12311974", &["geo://country/BO population"]),
        ("lutetia", &["geo://city/Paris founded"]),
        ("andes atlas", &["geo://country/BO capital"]),
        ("東京", &["geo://country/JP capital"]),
        (
            "aspirin founded",
            &["drug://aspirin founded", "geo://city/Paris founded"],
        ),
        ("nowhere", &[]),
        ("—", &[]),
        (
            " ",
            &[
                "geo://country/JP capital",
                "drug://aspirin founded",
                "geo://city/Paris founded",
                "geo://country/FR capital",
                "geo://country/BO population",
                "geo://country/BO capital",
            ],
        ),
    ] {
        assert_eq!(found(&finder, &words(asked)), expected, "{asked}");
    }
}

#[test]
fn a_confined_search_finds_and_scores_alike_whatever_other_subjects_have() {
    use TextValue::Text;
    let folder = tempfile::tempdir().unwrap();
    let (mut index, _) = filled(folder.path());
    let theirs = RecordId([0xdd; 32]);
    let own = ClaimText {
        source: Some(theirs),
        ..claim(8, "geo://note", "text", Text("lindqvistxxxx okonkwa"))
    };
    index.add(&own).unwrap();
    let before = index.commit("").unwrap();
    let hidden = Text("Lindqvist Okonkwo, capital capital of layoffs");
    index.add(&claim(9, "hr://b", "next", hidden)).unwrap();
    let source = SourceText {
        id: theirs,
        title: "Merger",
        address: "",
        content: "sucer",
        agents: &[AgentId([7; 32])],
    };
    index.add_source(&source).unwrap();
    let after = index.commit("").unwrap();
    for (asked, hits) in [
        ("lindqvist", 1),
        ("okonkwo", 1),
        ("capital paris", 4),
        ("sucer", 1),
        ("andes", 1),
        ("merger", 0),
        ("merg", 0),
    ] {
        let find = |finder: &ClaimFinder, is_confined| {
            let search = ClaimSearch {
                subjects: vec![SubjectPart::Beginning(Subject::new("geo://").unwrap())],
                is_confined,
                ..words(asked)
            };
            finder.find((&search, None), ALL, 10).unwrap()
        };
        assert_eq!(find(&after, true).len(), hits, "{asked}");
        assert_eq!(find(&before, true), find(&after, true), "{asked}");
        let tells = find(&before, false) != find(&after, false);
        assert!(tells || asked == "andes", "{asked} has nothing to hide");
    }
}

#[test]
fn a_search_is_narrowed_by_shared_properties_of_claims() {
    let folder = tempfile::tempdir().unwrap();
    let (_index, finder) = filled(folder.path());
    let subject = |text: &str| Subject::new(text).unwrap();
    let none = ClaimSearch::default;
    let bolivia = &["geo://country/BO population", "geo://country/BO capital"][..];
    for (search, expected) in [
        (
            ClaimSearch {
                subjects: vec![SubjectPart::One(subject("geo://country/BO"))],
                ..none()
            },
            bolivia,
        ),
        (
            ClaimSearch {
                subjects: vec![SubjectPart::Beginning(subject("geo://country/B"))],
                ..none()
            },
            bolivia,
        ),
        (
            ClaimSearch {
                subjects: vec![SubjectPart::One(subject("geo://country/B"))],
                ..none()
            },
            &[],
        ),
        (
            ClaimSearch {
                predicate: Predicate::new("founded").ok(),
                ..words("aspirin paris")
            },
            &["drug://aspirin founded", "geo://city/Paris founded"],
        ),
        (
            ClaimSearch {
                agent: Some(AgentId([2; 32])),
                ..none()
            },
            &["geo://city/Paris founded"],
        ),
        (
            ClaimSearch {
                source: Some(SOURCE),
                ..none()
            },
            &["geo://country/BO capital"],
        ),
        (
            ClaimSearch {
                numbers: Some([1e7, 1e8]),
                ..none()
            },
            &["geo://country/BO population"],
        ),
        (
            ClaimSearch {
                numbers: Some([f64::NEG_INFINITY, 0.0]),
                ..none()
            },
            &[],
        ),
        (
            ClaimSearch {
                dates: Some([i64::MIN, 0]),
                after: Stamp::from_bits(5),
                ..none()
            },
            &["drug://aspirin founded"],
        ),
    ] {
        assert_eq!(found(&finder, &search), expected, "{search:?}");
    }
    let ids = vec![[id(8), id(99)], [id(6), id(6)], [id(9), id(9)]];
    assert_eq!(
        found(&finder, &ClaimSearch { ids, ..none() }),
        ["drug://aspirin founded"]
    );
    let elsewhere = |home: Home| home != Home::of_bytes(b"geo://country/BO");
    assert_eq!(
        finder
            .find(
                (&words("sucre"), None),
                SearchScope {
                    homes: &elsewhere,
                    ..ALL
                },
                10
            )
            .unwrap(),
        []
    );
    assert_eq!(finder.find((&none(), None), ALL, 2).unwrap().len(), 2);
}

#[test]
fn claims_are_counted_by_name() {
    let folder = tempfile::tempdir().unwrap();
    let (mut index, finder) = filled(folder.path());
    let counted = |finder: &ClaimFinder, search: &ClaimSearch, field, after: &str, max| {
        let counted = finder
            .count((search, None), ALL, (field, after, max))
            .unwrap();
        let print = |(name, count): &(String, u64)| format!("{name}={count}");
        counted.iter().map(print).collect::<Vec<_>>().join(" ")
    };
    let all = ClaimSearch::default();
    let predicates = CountedField::Predicate;
    assert_eq!(
        counted(&finder, &all, predicates, "", 9),
        "capital=4 founded=2 population=1"
    );
    assert_eq!(
        counted(&finder, &all, predicates, "capital", 1),
        "founded=2"
    );
    assert_eq!(counted(&finder, &all, predicates, "d", 1), "founded=2");
    assert_eq!(counted(&finder, &all, predicates, "population", 1), "");
    assert_eq!(
        counted(&finder, &words("paris"), CountedField::Subject, "", 9),
        "geo://city/Paris=1 geo://country/FR=1"
    );
    assert_eq!(
        counted(&finder, &all, CountedField::Source, "", 9),
        format!("{SOURCE}=1")
    );
    let both = format!("{}=7 {}=1", AgentId([1; 32]), AgentId([2; 32]));
    assert_eq!(counted(&finder, &all, CountedField::Agent, "", 9), both);

    // Add more segments, so that some names occur in several.
    index
        .add(&claim(
            8,
            "geo://country/DE",
            "capital",
            TextValue::Text("Berlin"),
        ))
        .unwrap();
    index.remove(&id(6)).unwrap();
    let finder = index.commit("").unwrap();
    assert_eq!(
        counted(&finder, &all, predicates, "", 2),
        "capital=5 founded=1"
    );
}

#[test]
fn an_erased_claim_is_in_no_file() {
    let folder = tempfile::tempdir().unwrap();
    let (mut index, _) = filled(folder.path());
    let has = |word: &[u8]| {
        let files = std::fs::read_dir(folder.path()).unwrap();
        let mut contents = files.map(|file| std::fs::read(file.unwrap().path()).unwrap());
        contents.any(|content| content.windows(word.len()).any(|found| found == word))
    };
    assert!(has(b"city/Paris"), "the test looks for it as it is written");
    index.erase(&id(5)).unwrap();
    let finder = index.commit("").unwrap();
    assert!(index.sweep().unwrap());
    assert_eq!(found(&finder, &words("lutetia")), Vec::<String>::new());
    assert_eq!(
        found(&finder, &words("sucre")),
        ["geo://country/BO capital"]
    );
    assert!(!has(b"city/Paris"));
}

#[test]
fn a_search_finds_the_same_claims_as_a_scan() {
    const WORDS: [&str; 12] = [
        "alder", "birch", "cedar", "elder", "hazel", "larch", "maple", "olive", "pines", "rowan",
        "sorbs", "yewty",
    ];
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    // Each claim has a subset of the words, determined by its number.
    let has = |number: usize, word: usize| (number * 7 + word * word).is_multiple_of(word + 3);
    let text = |number: usize| {
        let words = (0..WORDS.len()).filter(|word| has(number, *word));
        words.map(|word| WORDS[word]).collect::<Vec<_>>().join(" ")
    };
    let claims: Vec<_> = (0..600)
        .map(|number| (format!("s://{number}"), text(number)))
        .collect();
    for (number, (subject, text)) in claims.iter().enumerate() {
        let mut claim = claim(0, subject, "p", TextValue::Text(text));
        claim.id.0[..8].copy_from_slice(&number.to_be_bytes());
        index.add(&claim).unwrap();
        if number % 100 == 0 {
            index.commit("").unwrap(); // creates several segments
        }
    }
    let finder = index.commit("").unwrap();
    for (one, first) in WORDS.iter().enumerate() {
        for (other, second) in WORDS.iter().enumerate().skip(one) {
            let asked = words(&format!("{first} {second}"));
            let found = finder.find((&asked, None), ALL, 1_000).unwrap();
            let best = finder.find((&asked, None), ALL, 7).unwrap();
            assert_eq!(
                best,
                found[..found.len().min(7)],
                "none of the best is skipped"
            );
            let whole = found.iter().filter(|found| found.rank.is_whole);
            let mut whole: Vec<_> = whole
                .map(|found| found.question.subject.to_string())
                .collect();
            let scanned =
                (0..claims.len()).filter(|number| has(*number, one) && has(*number, other));
            let mut scanned: Vec<_> = scanned.map(|number| claims[number].0.clone()).collect();
            whole.sort();
            scanned.sort();
            assert_eq!(whole, scanned, "{asked:?}");
        }
    }
}

#[test]
fn of_claims_that_fit_as_well_the_latest_are_found_first() {
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    for number in 0..50 {
        let subject = format!("s://{number:02}");
        let mut claim = claim(0, &subject, "p", TextValue::Text("blocked"));
        claim.id.0[0] = number;
        claim.stated_ms = 1_000 + u64::from(number) * 7 % 50;
        index.add(&claim).unwrap();
        if number % 10 == 0 {
            index.commit("").unwrap(); // creates several segments
        }
    }
    let finder = index.commit("").unwrap();
    let found = finder.find((&words("blocked"), None), ALL, 20).unwrap();
    let times: Vec<_> = found.iter().map(|found| found.rank.time).collect();
    assert_eq!(times, (1_030..1_050).rev().collect::<Vec<_>>());
}

#[test]
fn a_question_with_many_claims_hides_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    for number in 1..=20_000_u64 {
        let subject = if number == 1 { "s://quiet" } else { "s://busy" };
        let mut claim = claim(0, subject, "p", TextValue::Text("warm"));
        claim.id.0[..8].copy_from_slice(&number.to_be_bytes());
        (claim.accepted, claim.stated_ms) = (Stamp::from_bits(number), number);
        index.add(&claim).unwrap();
    }
    let finder = index.commit("").unwrap();
    for asked in ["warm", ""] {
        assert_eq!(found(&finder, &words(asked)), ["s://busy p", "s://quiet p"]);
    }
    let earlier = ClaimSearch {
        until: Some(Stamp::from_bits(1)),
        ..words("warm")
    };
    assert_eq!(found(&finder, &earlier), ["s://quiet p"]);
}

#[test]
fn a_word_of_a_claim_is_no_misspelt_word_of_a_source() {
    let folder = tempfile::tempdir().unwrap();
    let (mut index, finder) = filled(folder.path());
    assert_eq!(
        found(&finder, &words("andres")),
        ["geo://country/BO capital"]
    );
    index
        .add(&claim(8, "s://a", "name", TextValue::Text("Andrés")))
        .unwrap();
    let finder = index.commit("").unwrap();
    assert_eq!(found(&finder, &words("andres")), ["s://a name"]);
}
