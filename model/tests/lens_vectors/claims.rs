//! Claims and terms, as the vector file writes them.

use super::{entries, list, text};
use model::comparison::Tolerance;
use model::id::{AgentId, RecordId, Signature};
use model::lens::{HalfLife, LensTerms, StoredClaim};
use model::record::{
    ArchivedStoredBody, Assertion, Authors, Confidence, FiniteNumber, Lifecycle, Meta, Object,
    Predicate, SourceClass, StoredBody, Subject, Text, Validity, Vector,
};
use model::time::{Duration, Timestamp};
use rkyv::rancor::Error;
use serde_json::Value as Json;

pub(super) fn timestamp(json: &Json) -> Option<Timestamp> {
    json.as_u64().and_then(Timestamp::from_ms)
}

fn object(json: &Json) -> Object {
    let value = &json["value"];
    match text(json, "type") {
        "Text" => Object::Text(Text::new(value.as_str().unwrap()).unwrap()),
        "Number" => Object::Number(FiniteNumber::new(value.as_f64().unwrap()).unwrap()),
        "Boolean" => Object::Boolean(value.as_bool().unwrap()),
        "Reference" => Object::Reference(Subject::new(value.as_str().unwrap()).unwrap()),
        other => panic!("{other}"),
    }
}

pub(super) fn authors(record: &Json) -> Authors {
    let agents =
        list(&record["authors"]).map(|agent| AgentId::from_hex(agent.as_str().unwrap()).unwrap());
    Authors::new(agents.collect()).unwrap()
}

pub(super) fn id(record: &Json, key: &str) -> RecordId {
    RecordId::from_hex(text(record, key)).unwrap()
}

/// The archive of a claim, as a node keeps it.
pub(super) fn archive(claim: &Json) -> Vec<u8> {
    let authors = authors(claim);
    let meta =
        entries(&claim["meta"]).map(|(key, _)| (key.clone(), text(&claim["meta"], key).to_owned()));
    let stored = StoredBody {
        signatures: vec![Signature([0; 64]); authors.as_slice().len()],
        body: Assertion {
            authors,
            timestamp: timestamp(&claim["timestamp"]).unwrap(),
            subject: Subject::new("the same of all").unwrap(),
            predicate: Predicate::new("the same of all").unwrap(),
            object: object(&claim["object"]),
            confidence: Confidence::new(claim["confidence"].as_f64().unwrap()).unwrap(),
            source_class: SourceClass::from_word(text(claim, "source_class")).unwrap(),
            lifecycle: Lifecycle::from_word(text(claim, "lifecycle")).unwrap(),
            source_hash: claim["source_hash"].as_str().and_then(RecordId::from_hex),
            parent_hash: claim["parent_hash"].as_str().and_then(RecordId::from_hex),
            epoch: claim["epoch"].as_str().and_then(RecordId::from_hex),
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::from_signed(
                claim["valid_from"].as_i64(),
                claim["valid_to"].as_i64(),
            )
            .unwrap(),
            meta: match claim["meta"].is_null() {
                true => Meta::default(),
                false => Meta::new(meta.collect()).unwrap(),
            },
        },
    };
    rkyv::to_bytes::<Error>(&stored).unwrap().to_vec()
}

pub(super) fn terms(json: &Json) -> LensTerms {
    LensTerms {
        as_of: text(json, "as_of").parse().unwrap(),
        valid_at: timestamp(&json["valid_at"])
            .map(|number| model::compat::decode_time(number.into())),
        half_life: match json["half_life"].as_str() {
            Some("off") => HalfLife::Off,
            Some("class") => HalfLife::Class,
            _ => HalfLife::Every(Duration::from_ms(json["half_life"].as_u64().unwrap()).unwrap()),
        },
        include_inactive: json["include_inactive"].as_bool().unwrap(),
        comparison: model::lens::RequestedComparison {
            exact: None,
            tolerance: json["tolerance"].as_str().and_then(Tolerance::from_word),
        },
        statements: false,
    }
}

pub(super) fn view<'a>((claim, archive): (&Json, &'a Vec<u8>)) -> StoredClaim<'a> {
    let archived = rkyv::access::<ArchivedStoredBody<Assertion>, Error>(archive).unwrap();
    StoredClaim::of(
        id(claim, "id"),
        text(claim, "received_at").parse().unwrap(),
        archived,
    )
}
