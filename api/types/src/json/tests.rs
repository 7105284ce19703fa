//! Tests the JSON reader and printer against the vectors that every language must pass, and against
//! each other.

use super::*;
use model::acceptance::accept;
use model::id::VisualHash;
use model::record::*;
use model::{
    AgentId, Alias, Assertion, Envelope, InputRefusal, RecordBody, RecordId, RefusalCode,
    Signature, Timestamp, Vote,
};
use proptest::prelude::*;
use serde_json::Value;

const REFUSALS: &str = include_str!("../../../../model/vectors/refusals.json");
const RECORDS: &str = include_str!("../../../../model/vectors/records.json");

fn cases(file: &str) -> Vec<Value> {
    serde_json::from_str(file).unwrap()
}

fn kind_of(path: &str) -> Option<RecordKind> {
    let kind = RecordKind::TYPED
        .into_iter()
        .find(|kind| submit_path(*kind) == path);
    assert!(
        kind.is_some() || path == "/v1/records",
        "no such path: {path}"
    );
    kind
}

#[test]
fn every_refusal_in_the_vectors_has_its_code_and_field() {
    let mut wrong = Vec::new();
    for case in cases(REFUSALS) {
        let kind = kind_of(case["path"].as_str().unwrap());
        let read =
            parse_envelope(case["input"].as_str().unwrap().as_bytes(), kind).and_then(accept);
        let refusal = read.map(|record| record.id()).unwrap_err();
        let field = case["field"].as_str().unwrap_or(&refusal.field);
        if (refusal.code.as_str(), &*refusal.field) != (case["code"].as_str().unwrap(), field) {
            wrong.push(format!(
                "{}: wants {} {}, has {refusal}",
                case["name"], case["code"], case["field"]
            ));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_record_in_the_vectors_is_read_under_its_id() {
    for case in cases(RECORDS) {
        let text = case["envelope"].to_string();
        let record = accept(parse_envelope(text.as_bytes(), None).unwrap()).unwrap();
        assert_eq!(
            record.id().to_string(),
            case["id"].as_str().unwrap(),
            "{}",
            case["name"]
        );
    }
}

/// Parses a valid vote after replacing `from` with `to` in its text.
fn vote(from: &str, to: &str) -> Result<Envelope, InputRefusal> {
    let text = format!(
        concat!(
            r#"{{"timestamp":1,"subject":"s","target":"{}","weight":0.5,"#,
            r#""signatures":[{{"agent_id":"{}","signature":"{}"}}]}}"#,
        ),
        "0a".repeat(32),
        "0b".repeat(32),
        "0c".repeat(64)
    );
    assert!(text.contains(from));
    parse_envelope(
        text.replacen(from, to, 1).as_bytes(),
        Some(RecordKind::Vote),
    )
}

#[test]
fn a_refusal_names_the_rule_and_the_path() {
    let refused = |from: &str, to: &str| {
        let refusal = vote(from, to).unwrap_err();
        (refusal.code, refusal.field.into_owned())
    };
    let b = "0b".repeat(32);
    let c = "0c".repeat(64);
    for (from, to, code, field) in [
        (
            "\"timestamp\":1",
            "\"timestamp\":-1",
            RefusalCode::OutOfRange,
            "timestamp",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":1.5",
            RefusalCode::OutOfRange,
            "timestamp",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":9007199254740992",
            RefusalCode::OutOfRange,
            "timestamp",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":null",
            RefusalCode::UnknownField,
            "timestamp",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":\"1\"",
            RefusalCode::WrongType,
            "timestamp",
        ),
        (
            "\"timestamp\":1,",
            "",
            RefusalCode::MissingField,
            "timestamp",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":1,\"v\":2",
            RefusalCode::UnknownValue,
            "v",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":1,\"kind\":\"assertion\"",
            RefusalCode::UnknownKind,
            "kind",
        ),
        (
            "\"timestamp\":1",
            "\"timestamp\":1,\"confidence\":1",
            RefusalCode::UnknownField,
            "confidence",
        ),
        (
            "\"subject\":\"s\"",
            "\"subject\":\"\\u0007\"",
            RefusalCode::ControlCharacter,
            "subject",
        ),
        ("0.5", "1.5", RefusalCode::OutOfRange, "weight"),
        ("0.5", "NaN", RefusalCode::WrongType, "weight"),
        ("0.5", "9007199254740993", RefusalCode::OutOfRange, "weight"),
        (&b[..], "0B", RefusalCode::BadHex, "signatures[0].agent_id"),
        (&c[..], "0c", RefusalCode::BadHex, "signatures[0].signature"),
        (
            "\"agent_id\"",
            "\"agent\"",
            RefusalCode::UnknownField,
            "signatures[0].agent",
        ),
    ] {
        let wanted = (code, field.to_owned());
        let has = refused(from, to);
        // Malformed JSON is reported before any other fault.
        let wanted = if to == "NaN" {
            (RefusalCode::MalformedJson, "body".to_owned())
        } else {
            wanted
        };
        assert_eq!(has, wanted, "{from} -> {to}");
    }
}

#[test]
fn authors_may_be_left_out_and_must_agree_where_given() {
    let b = "0b".repeat(32);
    let d = "0d".repeat(32);
    let with = |authors: &str| {
        vote(
            "\"timestamp\":1",
            &format!("\"timestamp\":1,\"authors\":{authors}"),
        )
    };
    assert_eq!(with(&format!("[\"{b}\"]")), vote("s", "s"));
    let code = |authors: &str| with(authors).unwrap_err().code;
    assert_eq!(
        code(&format!("[\"{b}\",\"{d}\"]")),
        RefusalCode::MissingSignature
    );
    assert_eq!(code(&format!("[\"{d}\"]")), RefusalCode::ExtraSignature);
    assert_eq!(code("[]"), RefusalCode::Empty);
    assert_eq!(code(&format!("[\"{d}\",\"{b}\"]")), RefusalCode::NotSorted);
}

fn id() -> impl Strategy<Value = RecordId> {
    any::<[u8; 32]>().prop_map(RecordId)
}

fn name() -> impl Strategy<Value = String> {
    "[^\\p{Cc}]{1,40}"
}

fn time() -> impl Strategy<Value = Timestamp> {
    (0..Timestamp::LIMIT).prop_map(|ms| Timestamp::from_ms(ms).unwrap())
}

fn finite() -> impl Strategy<Value = FiniteNumber> {
    any::<f64>().prop_filter_map("finite", FiniteNumber::new)
}

fn object() -> impl Strategy<Value = Object> {
    prop_oneof![
        any::<String>().prop_map(|text| Object::Text(Text::new(text).unwrap())),
        finite().prop_map(Object::Number),
        any::<bool>().prop_map(Object::Boolean),
        name().prop_map(|subject| Object::Reference(Subject::new(subject).unwrap())),
    ]
}

fn meta() -> impl Strategy<Value = Meta> {
    prop::collection::btree_map(any::<String>(), any::<String>(), 0..4).prop_map(|pairs| {
        if pairs.is_empty() {
            Meta::default()
        } else {
            Meta::new(pairs.into_iter().collect()).unwrap()
        }
    })
}

fn vector() -> impl Strategy<Value = Vector> {
    prop::collection::vec(
        any::<f32>().prop_filter("finite", |element| element.is_finite()),
        0..4,
    )
    .prop_map(|elements| {
        let wide: Vec<f64> = elements.into_iter().map(f64::from).collect();
        if wide.is_empty() {
            Vector::default()
        } else {
            Vector::new(&wide).unwrap()
        }
    })
}

fn assertion(authors: Authors) -> impl Strategy<Value = RecordBody> {
    let said = (
        time(),
        name(),
        name(),
        object(),
        0.0..=1.0,
        meta(),
        vector(),
    );
    let placed = (
        prop::sample::select(SourceClass::ALL),
        prop::sample::select(Lifecycle::ALL),
    );
    let linked = (
        prop::option::of(id()),
        prop::option::of(id()),
        prop::option::of(id()),
        prop::option::of(any::<[u8; 8]>()),
    );
    let bound = || prop::option::of(prop_oneof![-999_999..999_999_i64, 0..1_i64 << 53]);
    let held = (bound(), bound(), any::<bool>()).prop_map(|(from, to, is_exact)| {
        let time = model::ValidTime::from_ms;
        match is_exact {
            true => Validity::new(from.and_then(time), to.and_then(time)),
            false => Validity::from_signed(from, to),
        }
    });
    (said, placed, linked, held).prop_map(move |(said, placed, linked, held)| {
        let (timestamp, subject, predicate, object, confidence, meta, vector) = said;
        let (source_hash, parent_hash, epoch, visual_hash) = linked;
        RecordBody::Assertion(Box::new(Assertion {
            authors: authors.clone(),
            timestamp,
            subject: Subject::new(subject).unwrap(),
            predicate: Predicate::new(predicate).unwrap(),
            object,
            confidence: Confidence::new(confidence).unwrap(),
            source_class: placed.0,
            lifecycle: placed.1,
            source_hash,
            parent_hash,
            epoch,
            visual_hash: visual_hash.map(VisualHash),
            vector,
            validity: held.unwrap_or_default(),
            meta,
        }))
    })
}

fn vote_body(authors: Authors) -> impl Strategy<Value = RecordBody> {
    (time(), name(), id(), -1.0..=1.0).prop_map(move |(timestamp, subject, target, weight)| {
        RecordBody::Vote(Box::new(Vote {
            authors: authors.clone(),
            timestamp,
            subject: Subject::new(subject).unwrap(),
            target,
            weight: Weight::new(weight).unwrap(),
        }))
    })
}

fn alias_body(authors: Authors) -> impl Strategy<Value = RecordBody> {
    let pair = (name(), name()).prop_filter("different", |(from, to)| from != to);
    (time(), pair).prop_map(move |(timestamp, (from, to))| {
        let pair =
            SubjectPair::new(Subject::new(from).unwrap(), Subject::new(to).unwrap()).unwrap();
        RecordBody::Alias(Box::new(Alias {
            authors: authors.clone(),
            timestamp,
            pair,
        }))
    })
}

fn envelope() -> impl Strategy<Value = Envelope> {
    let signers = prop::collection::btree_map(any::<[u8; 32]>(), any::<[u8; 64]>(), 1..4);
    signers.prop_flat_map(|signers| {
        let authors = Authors::new(signers.keys().copied().map(AgentId).collect()).unwrap();
        let signatures: Vec<Signature> = signers.values().copied().map(Signature).collect();
        let body = prop_oneof![
            assertion(authors.clone()).boxed(),
            vote_body(authors.clone()).boxed(),
            alias_body(authors).boxed()
        ];
        body.prop_map(move |body| Envelope::new(body, signatures.clone()).unwrap())
    })
}

proptest! {
    #[test]
    fn a_printed_envelope_reads_back_byte_for_byte(envelope in envelope()) {
        let printed = envelope_json(&envelope);
        let read = parse_envelope(&printed, None).unwrap();
        prop_assert_eq!(&read, &envelope);
        prop_assert_eq!(envelope_json(&read), printed);
    }

    #[test]
    fn members_may_stand_in_any_order(envelope in envelope(), seed in any::<u64>()) {
        let value: Value = serde_json::from_slice(&envelope_json(&envelope)).unwrap();
        let mut members: Vec<_> = value
            .as_object()
            .unwrap()
            .iter()
            .map(|(k, v)| format!("{k:?}:{v}"))
            .collect();
        let turn = usize::try_from(seed % 7).unwrap() % members.len();
        members.rotate_left(turn);
        prop_assert_eq!(
            parse_envelope(format!("{{{}}}", members.join(" , ")).as_bytes(), None),
            Ok(envelope)
        );
    }

    #[test]
    fn no_bytes_make_it_panic(bytes in prop::collection::vec(any::<u8>(), 0..64)) {
        prop_assert!(parse_envelope(&bytes, None).is_err());
    }

    #[test]
    fn a_byte_changed_anywhere_never_makes_it_panic(
        envelope in envelope(),
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
    ) {
        let mut printed = envelope_json(&envelope);
        let at = at.index(printed.len());
        printed[at] = byte;
        if let Ok(read) = parse_envelope(&printed, None) {
            prop_assert_eq!(parse_envelope(&envelope_json(&read), None), Ok(read));
        }
        printed.truncate(at);
        prop_assert!(parse_envelope(&printed, None).is_err());
    }
}

#[test]
fn a_predicate_alias_names_two_different_predicates() {
    let read = |from: &str, to: &str| {
        let signature =
            serde_json::json!({"agent_id": "0a".repeat(32), "signature": "0b".repeat(64)});
        let text = serde_json::json!({
            "kind": "predicate_alias", "from": from, "to": to, "timestamp": 1,
            "signatures": [signature],
        });
        parse_envelope(text.to_string().as_bytes(), None)
    };
    let envelope = read("colour", "color").unwrap();
    assert_eq!(envelope.body().kind_word(), Some("predicate_alias"));
    assert_eq!(
        parse_envelope(&envelope_json(&envelope), None),
        Ok(envelope)
    );
    assert_eq!(read("color", "color").unwrap_err().field, "to");
    assert_eq!(read(&"a".repeat(257), "color").unwrap_err().field, "from");
}

#[test]
fn a_quarantine_has_one_spelling_and_names_its_subject() {
    let id = "0a".repeat(32);
    let text = |flag, subject| {
        format!(
            "{{\"authors\":[\"{id}\"],\"kind\":\"retraction\",\"quarantine\":{flag},\
             \"reason\":\"odd\",{subject}\"target\":\"{id}\",\"timestamp\":1,\"v\":1,\
             \"signatures\":[{{\"agent_id\":\"{id}\",\"signature\":\"{id}{id}\"}}]}}"
        )
    };
    let subject = r#""subject":"a","#;
    let read = |text: String| parse_envelope(text.as_bytes(), None).map_err(|refusal| refusal.code);
    let mark = read(text(true, subject)).unwrap();
    assert_eq!(envelope_json(&mark), text(true, subject).as_bytes());
    assert_eq!(read(text(false, subject)), Err(RefusalCode::UnknownValue));
    assert_eq!(read(text(true, "")), Err(RefusalCode::MissingField));
}

#[test]
fn a_claim_is_written_as_a_cell_only_if_that_reads_back_as_the_same_envelope() {
    let read = |case: &Value| parse_envelope(case["envelope"].to_string().as_bytes(), None);
    let envelopes = Vec::from_iter(cases(RECORDS).iter().map(|case| read(case).unwrap()));
    let mut cells = 0;
    for (previous, envelope) in envelopes
        .iter()
        .flat_map(|it| envelopes.iter().map(move |e| (it, e)))
    {
        let mut line = Vec::new();
        write_upload_line(envelope, Some(previous), &mut line);
        if is_cell_line(&line) {
            let cell = parse_cell(&line, previous.body().assertion().unwrap());
            assert_eq!(envelope_json(&cell.unwrap()), envelope_json(envelope));
            cells += usize::from(previous != envelope);
        } else {
            assert_eq!(line, envelope_json(envelope));
        }
    }
    assert!(cells > 0);
}

#[test]
fn a_malformed_cell_is_refused_with_its_field() {
    let previous = cases(RECORDS)[0]["envelope"].to_string();
    let previous = parse_envelope(previous.as_bytes(), None).unwrap();
    let refusal = |line: String| {
        let claim = previous.body().assertion().unwrap();
        let refusal = parse_cell(line.as_bytes(), claim).unwrap_err();
        format!("{} {}", refusal.code, refusal.field)
    };
    let object = r#"{"type":"Boolean","value":true}"#;
    let signature = "0".repeat(128);
    let lines = [
        format!(r#"["is",{object}]"#),
        format!(r#"["is",{object},"{signature}",1]"#),
        format!(r#"["",{object},"{signature}"]"#),
        format!(r#"["is",true,"{signature}"]"#),
        format!(r#"["is",{object},"00"]"#),
    ];
    let expected = [
        "missing_field body",
        "too_large body",
        "empty predicate",
        "wrong_type object",
        "bad_hex signatures",
    ];
    assert_eq!(lines.map(refusal), expected);
}
