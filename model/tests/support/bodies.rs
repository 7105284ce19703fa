//! Bodies that must be accepted, chosen to catch the mistakes that other languages make.

use super::key;
use ed25519_dalek::SigningKey;
use model::canonical::number_literal;
use model::id::VisualHash;
use model::record::{
    Alias, Authors, Brief, Confidence, Content, Epoch, EpochSuccession, FiniteNumber, GoldStandard,
    Lifecycle, Meta, Object, Outcome, Predicate, Retraction, Source, SourceClass, Subject,
    SubjectPair, Supersession, Text, Validity, Vector, Weight,
};
use model::{AgentId, Assertion, RecordBody, RecordId, Timestamp, Vote};

/// The authors behind `keys`, ascending.
pub(crate) fn authors(keys: &[SigningKey]) -> Authors {
    let mut agents: Vec<_> = keys
        .iter()
        .map(|key| AgentId(key.verifying_key().to_bytes()))
        .collect();
    agents.sort();
    Authors::new(agents).unwrap()
}

/// A minimal claim for tests to modify.
pub(crate) fn assertion(keys: &[SigningKey], object: Object) -> Assertion {
    Assertion {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_000).unwrap(),
        subject: Subject::new("Tesla_Inc").unwrap(),
        predicate: Predicate::new("revenue").unwrap(),
        object,
        confidence: Confidence::new(0.9).unwrap(),
        source_class: SourceClass::Expert,
        lifecycle: Lifecycle::Proposed,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    }
}

/// A claim with every optional field.
pub(crate) fn full(keys: &[SigningKey]) -> Assertion {
    let meta = [
        ("\u{e000}", "private use"),
        ("😀", "surrogate pair"),
        ("b\n", "\u{2028}"),
        ("", "empty key"),
        ("€", ""),
    ];
    Assertion {
        lifecycle: Lifecycle::UnderReview,
        source_class: SourceClass::Regulatory,
        source_hash: Some(RecordId([0x11; 32])),
        parent_hash: Some(RecordId([0x22; 32])),
        epoch: Some(RecordId([0x33; 32])),
        visual_hash: Some(VisualHash([1, 2, 3, 4, 0xab, 0xcd, 0xef, 0xff])),
        vector: Vector::new(&[
            0.0,
            -0.0,
            1.0,
            -0.5,
            f64::from(0.1_f32),
            f64::from(f32::MAX),
            f64::from(f32::MIN_POSITIVE),
        ])
        .unwrap(),
        validity: Validity::from_signed(Some(0), Some((1 << 53) - 1)).unwrap(),
        meta: Meta::new(
            meta.map(|(key, value)| (key.to_owned(), value.to_owned()))
                .to_vec(),
        )
        .unwrap(),
        ..assertion(
            keys,
            Object::Reference(Subject::new("geo://country/BO").unwrap()),
        )
    }
}

/// A plain vote.
pub(crate) fn vote(keys: &[SigningKey], weight: f64) -> Vote {
    Vote {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_001).unwrap(),
        subject: Subject::new("Tesla_Inc").unwrap(),
        target: RecordId([0x44; 32]),
        weight: Weight::new(weight).unwrap(),
    }
}

/// An alias of one subject.
pub(crate) fn alias(keys: &[SigningKey], from: &str, to: &str) -> Alias {
    Alias {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_002).unwrap(),
        pair: SubjectPair::new(Subject::new(from).unwrap(), Subject::new(to).unwrap()).unwrap(),
    }
}

/// A retraction of a claim on a subject, or of something global.
pub(crate) fn retraction(keys: &[SigningKey], subject: Option<&str>) -> Retraction {
    Retraction {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_003).unwrap(),
        target: RecordId([0x55; 32]),
        scope: subject.map(|subject| Subject::new(subject).unwrap()).into(),
        reason: Brief::new("superseded by\na later reading").unwrap(),
    }
}

/// A source with this content.
pub(crate) fn source(keys: &[SigningKey], content: &str) -> Source {
    Source {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_004).unwrap(),
        title: Brief::new("Annual report").unwrap(),
        url: Brief::new("https://example.org/report?year=2026").unwrap(),
        content: Content::new(content).unwrap(),
        source_class: SourceClass::Clinical,
    }
}

/// An epoch that supersedes `supersedes` other epochs.
pub(crate) fn epoch(keys: &[SigningKey], supersedes: u8) -> Epoch {
    let epochs: Vec<_> = (0..supersedes)
        .map(|number| RecordId([number; 32]))
        .collect();
    Epoch {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_005).unwrap(),
        name: Brief::new("ICD-11").unwrap(),
        succession: EpochSuccession::new(epochs, Supersession::Refines).ok(),
    }
}

/// A gold standard.
pub(crate) fn gold_standard(keys: &[SigningKey]) -> GoldStandard {
    GoldStandard {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_006).unwrap(),
        subject: Subject::new("geo://country/BO").unwrap(),
        predicate: Predicate::new("capital").unwrap(),
        object: Object::Text(Text::new("Sucre").unwrap()),
    }
}

/// An outcome of a claim by somebody.
pub(crate) fn outcome(keys: &[SigningKey], correct: bool) -> Outcome {
    Outcome {
        authors: authors(keys),
        timestamp: Timestamp::from_ms(1_785_000_000_007).unwrap(),
        agent: authors(&[key(9)]).as_slice()[0],
        correct,
        claim: RecordId([0x66; 32]),
        gold: RecordId([0x77; 32]),
    }
}

/// All sample bodies, each with its name and its authors' keys.
pub(crate) fn all() -> Vec<(String, RecordBody, Vec<SigningKey>)> {
    let one = vec![key(1)];
    let three = vec![key(1), key(2), key(3)];
    let text = |text: &str| Object::Text(Text::new(text).unwrap());
    let claim = |name: &str, object| {
        (
            name.to_owned(),
            RecordBody::Assertion(Box::new(assertion(&one, object))),
            one.clone(),
        )
    };
    let alias = |name: &str, from, to, keys: &[SigningKey]| {
        (
            name.to_owned(),
            RecordBody::Alias(Box::new(alias(keys, from, to))),
            keys.to_vec(),
        )
    };
    let mut all = vec![
        claim("a text", text("96.7 billion")),
        claim("an empty text", text("")),
        claim(
            "every escape",
            text("\u{0}\u{1}\u{8}\t\n\u{b}\u{c}\r\u{1f}\"\\/\u{7f}\u{80}"),
        ),
        claim("line and paragraph separators", text("\u{2028}\u{2029}")),
        claim("beyond the basic plane", text("😀\u{10ffff}\u{fffd}")),
        claim("not normalised", text("e\u{301} is not \u{e9}")),
        claim("true", Object::Boolean(true)),
        claim("false", Object::Boolean(false)),
        (
            "every optional field".to_owned(),
            RecordBody::Assertion(Box::new(full(&three))),
            three.clone(),
        ),
        (
            "a vote".to_owned(),
            RecordBody::Vote(Box::new(vote(&one, 1.0))),
            one.clone(),
        ),
        (
            "a vote against by three".to_owned(),
            RecordBody::Vote(Box::new(vote(&three, -0.25))),
            three.clone(),
        ),
        (
            "a vote of nothing".to_owned(),
            RecordBody::Vote(Box::new(vote(&one, -0.0))),
            one.clone(),
        ),
    ];
    let numbers = [
        "0",
        "-0",
        "1",
        "-1.5",
        "0.1",
        "1e20",
        "1e21",
        "1e-6",
        "1e-7",
        "1152921504606847000",
        "5e-324",
        "1.7976931348623157e308",
        "9007199254740991",
        "9007199254740992",
        "9007199254740994",
        "333333333.33333329",
        "2.2250738585072014e-308",
        "4.35",
        "1e23",
    ];
    all.extend(numbers.iter().map(|literal| {
        let number: FiniteNumber = number_literal(literal).unwrap();
        claim(&format!("the number {literal}"), Object::Number(number))
    }));
    all.push(alias("an alias", "Tesla_Inc", "wikidata://Q478214", &one));
    all.push(alias(
        "an alias by three",
        "geo://country/BO",
        "Estado Plurinacional de Bolivia",
        &three,
    ));
    all.push(alias(
        "an alias of what only looks equal",
        "caf\u{e9}",
        "cafe\u{301}",
        &one,
    ));
    let mut other = |name: &str, body: RecordBody, keys: &[SigningKey]| {
        all.push((name.to_owned(), body, keys.to_vec()))
    };
    other(
        "a retraction of a claim",
        retraction(&one, Some("Tesla_Inc")).into(),
        &one,
    );
    other(
        "a retraction of a source",
        retraction(&three, None).into(),
        &three,
    );
    other(
        "a source",
        source(&one, "The text \u{1}of \"the\" study.").into(),
        &one,
    );
    other("a source without a text", source(&three, "").into(), &three);
    other("a first epoch", epoch(&one, 0).into(), &one);
    other("an epoch that supersedes two", epoch(&one, 2).into(), &one);
    other("a gold standard", gold_standard(&one).into(), &one);
    other("an outcome that is right", outcome(&one, true).into(), &one);
    other(
        "an outcome that is wrong",
        outcome(&three, false).into(),
        &three,
    );
    all
}
