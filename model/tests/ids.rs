//! Checks record ids against an independent JCS library (serde_jcs), on unusual strings and
//! numbers.
//!
//! The body is also sent through its archive: canonical bytes read in place are the same.
//! `PROPTEST_CASES` tries more.

use crate::support::{bodies, key};
use model::canonical::{CanonicalBody, canonical_bytes, id_of};
use model::id::VisualHash;
use model::record::{
    ArchivedAlias, ArchivedAssertion, ArchivedEpoch, ArchivedGoldStandard, ArchivedOutcome,
    ArchivedRetraction, ArchivedSource, ArchivedVote, Authors, Brief, Confidence, Content, Epoch,
    EpochSuccession, FiniteNumber, GoldStandard, Lifecycle, Meta, Object, Outcome, Predicate,
    Retraction, Source, SourceClass, Subject, SubjectPair, Supersession, Text, Validity, Vector,
    Weight,
};
use model::{Alias, Assertion, RecordBody, RecordId, Timestamp, Vote};
use proptest::prelude::*;
use serde_json::{Map, Value, json};

/// Characters that JSON writers and UTF-16 sorters get wrong.
fn odd_char() -> impl Strategy<Value = char> {
    prop_oneof![
        proptest::char::range('\0', '\u{7f}'),
        proptest::char::range('\u{d700}', '\u{d7ff}'),
        proptest::char::range('\u{e000}', '\u{ffff}'),
        proptest::char::range('\u{10000}', '\u{10ffff}'),
        proptest::sample::select(vec![
            '"', '\\', '/', '\u{8}', '\u{c}', '\n', '\r', '\t', '\u{7f}', '\u{85}', '\u{2028}',
            '\u{2029}', 'é', '€', '😀', '\u{feff}'
        ]),
    ]
}

fn odd_text(length: usize) -> impl Strategy<Value = String> {
    proptest::collection::vec(odd_char(), 0..length).prop_map(|chars| chars.into_iter().collect())
}

fn name() -> impl Strategy<Value = String> {
    odd_text(20).prop_map(|text| {
        text.chars()
            .filter(|c| !c.is_control())
            .chain(['x'])
            .collect()
    })
}

fn odd_number() -> impl Strategy<Value = f64> {
    let two_to_53 = 9_007_199_254_740_992.0;
    prop_oneof![
        any::<f64>().prop_filter("finite", |number| number.is_finite()),
        any::<u64>()
            .prop_map(f64::from_bits)
            .prop_filter("finite", |number| number.is_finite()),
        any::<i64>().prop_map(|integer| integer as f64),
        (-30_i32..30).prop_map(|exponent| 10_f64.powi(exponent)),
        proptest::sample::select(vec![
            1e20,
            1e21,
            1.152_921_504_606_847e18,
            5e-324,
            -0.0,
            two_to_53,
            two_to_53 + 2.0,
            -1e-7,
            1e-6,
            f64::MAX,
            f64::MIN_POSITIVE
        ]),
    ]
}

fn object() -> impl Strategy<Value = Object> {
    prop_oneof![
        odd_text(40).prop_map(|text| Object::Text(Text::new(text).unwrap())),
        odd_number().prop_map(|number| Object::Number(FiniteNumber::new(number).unwrap())),
        any::<bool>().prop_map(Object::Boolean),
        name().prop_map(|subject| Object::Reference(Subject::new(subject).unwrap())),
    ]
}

fn id() -> impl Strategy<Value = Option<RecordId>> {
    proptest::option::of(any::<[u8; 32]>().prop_map(RecordId))
}

fn vector() -> impl Strategy<Value = Vector> {
    let element = any::<f32>()
        .prop_filter("finite", |element| element.is_finite())
        .prop_map(f64::from);
    proptest::collection::vec(element, 0..6)
        .prop_map(|elements| Vector::new(&elements).unwrap_or_default())
}

fn meta() -> impl Strategy<Value = Meta> {
    proptest::collection::btree_map(odd_text(4), odd_text(6), 0..12)
        .prop_map(|pairs| Meta::new(pairs.into_iter().collect()).unwrap_or_default())
}

fn validity() -> impl Strategy<Value = Validity> {
    let moment = || proptest::option::of(prop_oneof![-999_999..999_999_i64, 0..1_i64 << 53]);
    (moment(), moment()).prop_map(|(from, to)| Validity::from_signed(from, to).unwrap_or_default())
}

fn assertion() -> impl Strategy<Value = Assertion> {
    let what = (
        name(),
        name(),
        object(),
        0.0..=1.0,
        0..Timestamp::LIMIT,
        1_u8..4,
    );
    let words = (
        proptest::sample::select(SourceClass::ALL),
        proptest::sample::select(Lifecycle::ALL),
    );
    let ids = (
        id(),
        id(),
        id(),
        proptest::option::of(any::<[u8; 8]>().prop_map(VisualHash)),
    );
    (what, words, ids, vector(), validity(), meta()).prop_map(
        |(
            (subject, predicate, object, confidence, ms, authors),
            words,
            ids,
            vector,
            validity,
            meta,
        )| Assertion {
            authors: bodies::authors(&(0..authors).map(key).collect::<Vec<_>>()),
            timestamp: Timestamp::from_ms(ms).unwrap(),
            subject: Subject::new(subject).unwrap(),
            predicate: Predicate::new(predicate).unwrap(),
            object,
            confidence: Confidence::new(confidence).unwrap(),
            source_class: words.0,
            lifecycle: words.1,
            source_hash: ids.0,
            parent_hash: ids.1,
            epoch: ids.2,
            visual_hash: ids.3,
            vector,
            validity,
            meta,
        },
    )
}

fn vote() -> impl Strategy<Value = Vote> {
    (name(), -1.0..=1.0, any::<[u8; 32]>(), 0..Timestamp::LIMIT).prop_map(
        |(subject, weight, target, ms)| Vote {
            subject: Subject::new(subject).unwrap(),
            target: RecordId(target),
            timestamp: Timestamp::from_ms(ms).unwrap(),
            weight: Weight::new(weight).unwrap(),
            ..bodies::vote(&[key(1)], 0.0)
        },
    )
}

fn alias() -> impl Strategy<Value = Alias> {
    let pair = (name(), name()).prop_filter("different", |(from, to)| from != to);
    (pair, 0..Timestamp::LIMIT, 1_u8..4).prop_map(|((from, to), ms, authors)| Alias {
        authors: bodies::authors(&(0..authors).map(key).collect::<Vec<_>>()),
        timestamp: Timestamp::from_ms(ms).unwrap(),
        pair: SubjectPair::new(Subject::new(from).unwrap(), Subject::new(to).unwrap()).unwrap(),
    })
}

fn object_json(object: &Object) -> Value {
    match object {
        Object::Text(text) => json!({"type": "Text", "value": text.as_str()}),
        Object::Number(number) => json!({"type": "Number", "value": number.get()}),
        Object::Boolean(boolean) => json!({"type": "Boolean", "value": boolean}),
        Object::Reference(subject) => json!({"type": "Reference", "value": subject.as_str()}),
    }
}

/// The body as another program would build it: a JSON value, field by field.
fn assertion_json(assertion: &Assertion) -> Value {
    let mut json = json!({
        "v": 1,
        "kind": "assertion",
        "authors": assertion.authors.as_slice().iter().map(ToString::to_string).collect::<Vec<_>>(),
        "timestamp": assertion.timestamp.ms(),
        "subject": assertion.subject.as_str(),
        "predicate": assertion.predicate.as_str(),
        "object": object_json(&assertion.object),
        "confidence": assertion.confidence.get(),
        "source_class": assertion.source_class.as_str(),
        "lifecycle": assertion.lifecycle.as_str(),
    });
    let mut optional = |key: &str, value: Option<Value>| {
        if let Some(value) = value {
            json[key] = value;
        }
    };
    optional(
        "source_hash",
        assertion.source_hash.map(|id| json!(id.to_string())),
    );
    optional(
        "parent_hash",
        assertion.parent_hash.map(|id| json!(id.to_string())),
    );
    optional("epoch", assertion.epoch.map(|id| json!(id.to_string())));
    optional(
        "visual_hash",
        assertion.visual_hash.map(|hash| json!(hash.to_string())),
    );
    optional(
        "valid_from",
        assertion.validity.signed()[0].map(Value::from),
    );
    optional("valid_to", assertion.validity.signed()[1].map(Value::from));
    let vector: Vec<_> = assertion
        .vector
        .as_slice()
        .iter()
        .copied()
        .map(f64::from)
        .collect();
    optional("vector", (!vector.is_empty()).then(|| json!(vector)));
    let meta: Map<_, _> = assertion
        .meta
        .as_slice()
        .iter()
        .map(|(key, value)| (key.clone(), json!(value)))
        .collect();
    optional("meta", (!meta.is_empty()).then_some(Value::Object(meta)));
    json
}

fn vote_json(vote: &Vote) -> Value {
    json!({
        "v": 1,
        "kind": "vote",
        "authors": vote.authors.as_slice().iter().map(ToString::to_string).collect::<Vec<_>>(),
        "timestamp": vote.timestamp.ms(),
        "subject": vote.subject.as_str(),
        "target": vote.target.to_string(),
        "weight": vote.weight.get(),
    })
}

fn alias_json(alias: &Alias) -> Value {
    json!({
        "v": 1,
        "kind": "alias",
        "authors": alias.authors.as_slice().iter().map(ToString::to_string).collect::<Vec<_>>(),
        "timestamp": alias.timestamp.ms(),
        "from": alias.pair.from().as_str(),
        "to": alias.pair.to().as_str(),
    })
}

fn retraction() -> impl Strategy<Value = Retraction> {
    (
        proptest::option::of(name()),
        odd_text(40),
        any::<[u8; 32]>(),
    )
        .prop_map(|(subject, reason, target)| Retraction {
            scope: subject.map(|subject| Subject::new(subject).unwrap()).into(),
            reason: Brief::new(reason).unwrap(),
            target: RecordId(target),
            ..bodies::retraction(&[key(1), key(2)], None)
        })
}

fn source() -> impl Strategy<Value = Source> {
    let texts = (odd_text(20), odd_text(20), odd_text(200));
    (texts, proptest::sample::select(SourceClass::ALL)).prop_map(
        |((title, url, content), source_class)| Source {
            title: Brief::new(title).unwrap(),
            url: Brief::new(url).unwrap(),
            content: Content::new(content).unwrap(),
            source_class,
            ..bodies::source(&[key(1)], "")
        },
    )
}

fn epoch() -> impl Strategy<Value = Epoch> {
    let epochs = proptest::collection::btree_set(any::<[u8; 32]>().prop_map(RecordId), 0..4);
    (
        odd_text(20),
        epochs,
        proptest::sample::select(Supersession::ALL),
    )
        .prop_map(|(name, epochs, how)| Epoch {
            name: Brief::new(name).unwrap(),
            succession: EpochSuccession::new(epochs.into_iter().collect(), how).ok(),
            ..bodies::epoch(&[key(1)], 0)
        })
}

fn gold_standard() -> impl Strategy<Value = GoldStandard> {
    (name(), name(), object()).prop_map(|(subject, predicate, object)| GoldStandard {
        subject: Subject::new(subject).unwrap(),
        predicate: Predicate::new(predicate).unwrap(),
        object,
        ..bodies::gold_standard(&[key(1)])
    })
}

fn outcome() -> impl Strategy<Value = Outcome> {
    (any::<bool>(), any::<[u8; 32]>(), any::<[u8; 32]>()).prop_map(|(correct, claim, gold)| {
        Outcome {
            claim: RecordId(claim),
            gold: RecordId(gold),
            ..bodies::outcome(&[key(1)], correct)
        }
    })
}

/// Adds the fields common to all kinds to the kind-specific fields in `own`.
fn with_common(kind: &str, authors: &Authors, timestamp: Timestamp, own: Value) -> Value {
    let mut json = own;
    json["v"] = json!(1);
    json["kind"] = json!(kind);
    json["authors"] = json!(
        authors
            .as_slice()
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
    );
    json["timestamp"] = json!(timestamp.ms());
    json
}

fn retraction_json(retraction: &Retraction) -> Value {
    let own =
        json!({ "target": retraction.target.to_string(), "reason": retraction.reason.as_str() });
    let mut json = with_common("retraction", &retraction.authors, retraction.timestamp, own);
    if let Some(subject) = retraction.subject() {
        json["subject"] = json!(subject.as_str());
    }
    json
}

fn source_json(source: &Source) -> Value {
    let own = json!({
        "title": source.title.as_str(),
        "url": source.url.as_str(),
        "content": source.content.as_str(),
        "source_class": source.source_class.as_str(),
    });
    with_common("source", &source.authors, source.timestamp, own)
}

fn epoch_json(epoch: &Epoch) -> Value {
    let mut json = with_common(
        "epoch",
        &epoch.authors,
        epoch.timestamp,
        json!({ "name": epoch.name.as_str() }),
    );
    if let Some(succession) = &epoch.succession {
        json["supersedes"] = json!(
            succession
                .epochs()
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
        );
        json["supersession"] = json!(succession.how().as_str());
    }
    json
}

fn gold_standard_json(gold: &GoldStandard) -> Value {
    let own = json!({
        "subject": gold.subject.as_str(),
        "predicate": gold.predicate.as_str(),
        "object": object_json(&gold.object),
    });
    with_common("gold_standard", &gold.authors, gold.timestamp, own)
}

fn outcome_json(outcome: &Outcome) -> Value {
    let own = json!({
        "agent": outcome.agent.to_string(),
        "correct": outcome.correct,
        "claim": outcome.claim.to_string(),
        "gold": outcome.gold.to_string(),
    });
    with_common("outcome", &outcome.authors, outcome.timestamp, own)
}

fn check(body: &RecordBody, json: &Value, in_place: &impl CanonicalBody) {
    let independent = serde_jcs::to_vec(json).unwrap();
    let ours = canonical_bytes(body);
    assert_eq!(
        String::from_utf8_lossy(&ours),
        String::from_utf8_lossy(&independent)
    );
    assert_eq!(id_of(&ours).0, *blake3::hash(&independent).as_bytes());
    let mut read = Vec::new();
    in_place.write_canonical(&mut read);
    assert_eq!(read, ours, "read in place from the archive");
}

macro_rules! ids {
    ($($name:ident: $body:ident as $archived:ident, $json:ident;)*) => {
        proptest! {
            #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]
            $(
                #[test]
                fn $name(body in $body()) {
                    let archive = rkyv::to_bytes::<rkyv::rancor::Error>(&body).unwrap();
                    let archived =
                        rkyv::access::<$archived, rkyv::rancor::Error>(&archive).unwrap();
                    let json = $json(&body);
                    check(&body.into(), &json, archived);
                }
            )*
        }
    };
}

ids! {
    the_id_of_an_assertion_is_the_hash_of_what_an_independent_library_writes:
        assertion as ArchivedAssertion, assertion_json;
    the_id_of_a_vote_is_the_hash_of_what_an_independent_library_writes:
        vote as ArchivedVote, vote_json;
    the_id_of_an_alias_is_the_hash_of_what_an_independent_library_writes:
        alias as ArchivedAlias, alias_json;
    the_id_of_a_retraction_is_the_hash_of_what_an_independent_library_writes:
        retraction as ArchivedRetraction, retraction_json;
    the_id_of_a_source_is_the_hash_of_what_an_independent_library_writes:
        source as ArchivedSource, source_json;
    the_id_of_an_epoch_is_the_hash_of_what_an_independent_library_writes:
        epoch as ArchivedEpoch, epoch_json;
    the_id_of_a_gold_standard_is_the_hash_of_what_an_independent_library_writes:
        gold_standard as ArchivedGoldStandard, gold_standard_json;
    the_id_of_an_outcome_is_the_hash_of_what_an_independent_library_writes:
        outcome as ArchivedOutcome, outcome_json;
}

#[test]
fn meta_is_sorted_by_utf_16_and_not_by_utf_8() {
    let pairs =
        [("\u{e000}", "1"), ("😀", "2")].map(|(key, value)| (key.to_owned(), value.to_owned()));
    let meta = Meta::new(pairs.to_vec()).unwrap();
    assert_eq!(meta.as_slice()[0].0, "\u{e000}", "kept by UTF-8");
    let assertion = Assertion {
        meta,
        ..bodies::assertion(&[key(1)], Object::Boolean(true))
    };
    let canonical =
        String::from_utf8(canonical_bytes(&RecordBody::Assertion(Box::new(assertion)))).unwrap();
    assert!(
        canonical.contains("\"meta\":{\"😀\":\"2\",\"\u{e000}\":\"1\"}"),
        "{canonical}"
    );
}
