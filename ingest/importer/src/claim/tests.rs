//! Tests of which input lines are accepted and which are refused.

use super::*;
use crate::sources::KnownSources;
use model::RecordBody;

const AGENT: AgentId = AgentId([7; 32]);

fn canonical_of(line: &str) -> Result<String, InputRefusal> {
    let claim = match parse(line.as_bytes())? {
        ImportLine::Unsigned(claim) => claim,
        ImportLine::Envelope => return Ok("envelope".to_owned()),
        ImportLine::Fed(_, record) => {
            return Ok(format!("envelope {}", String::from_utf8(record).unwrap()));
        }
        ImportLine::Limited(_)
        | ImportLine::Current
        | ImportLine::Erased
        | ImportLine::Missing
        | ImportLine::Nothing => {
            return Ok("nothing".to_owned());
        }
    };
    let timestamp = claim.timestamp.unwrap_or(Timestamp::from_ms(1).unwrap());
    let defaults = KnownSources::default().defaults(&claim.source);
    let body = RecordBody::Assertion(Box::new(claim.into_assertion(AGENT, &defaults, timestamp)?));
    let text = String::from_utf8(canonical::canonical_bytes(&body)).unwrap();
    Ok(text.replace(&AGENT.to_string(), "AGENT"))
}

/// Builds a line with the required fields of a claim, followed by `more`.
fn line(more: &str) -> String {
    format!(
        "{{\"subject\":\"s\",\"predicate\":\"p\",\"object\":{{\"type\":\"Number\",\"value\":1e3}},\
         \"source\":\"x\"{more}}}"
    )
}

#[test]
fn missing_fields_of_a_line_are_filled_in() {
    expect_test::expect_file!["snapshots/least_fields.txt"]
        .assert_eq(&canonical_of(&line("")).unwrap());
}

#[test]
fn the_output_of_feed_is_accepted() {
    for (line, expected) in [
        (
            r#"{"id":"00","received_at":"1.0","record":{"v":1, "signatures":[]}}"#,
            r#"envelope {"v":1, "signatures":[]}"#,
        ),
        (r#"{"cursor":"00"}"#, "nothing"),
        (r#"{"notice":"behind","detail":"too slow"}"#, "nothing"),
    ] {
        assert_eq!(canonical_of(line).unwrap(), expected);
    }
    assert!(
        canonical_of(&line(r#","record":"12""#))
            .unwrap()
            .contains(r#""meta":{"record":"12"}"#)
    );
}

#[test]
fn text_is_signed_composed_and_vectors_rounded() {
    let signed =
        canonical_of(&line(r#","note":"Tome\u0301","vector":[-0.012779145,0.1]"#)).unwrap();
    assert!(signed.contains("\"note\":\"Tom\u{e9}\""), "{signed}");
    assert!(
        signed.contains("[-0.012779144570231438,0.10000000149011612]"),
        "{signed}"
    );
}

#[test]
fn every_optional_field_is_taken_and_unknown_ones_go_to_meta() {
    let id = "0a".repeat(32);
    let more = format!(
        ",\"v\":1,\"kind\":\"assertion\",\"confidence\":0.25,\"source_class\":\"expert\",\
         \"lifecycle\":\"approved\",\"source_hash\":\"{id}\",\"parent_hash\":\"{id}\",\
         \"epoch\":\"{id}\",\"visual_hash\":\"00112233aabbccdd\",\"vector\":[1,0.5],\
         \"valid_from\":1,\"valid_to\":2,\"meta\":{{\"a\":\"b\"}},\"evidence\":\"E-1\",\
         \"count\": [1, 2],\"nothing\":null,\"published\":\"1970-01-01T00:00:02Z\""
    );
    let canonical = canonical_of(&line(&more)).unwrap().replace(&id, "ID");
    expect_test::expect_file!["snapshots/every_field.txt"].assert_eq(&canonical);
}

#[test]
fn a_misspelt_field_is_refused_unless_the_right_one_is_there() {
    for (name, meant) in [
        ("confidance", Some("confidence")),
        ("sourceClass", Some("source_class")),
        ("Valid From", Some("valid_from")),
        ("publisher", None),
        ("sector", None),
        ("source_path", None),
    ] {
        let refused = canonical_of(&line(&format!(r#","{name}":"x""#))).err();
        let refused = refused.map(|refusal| refusal.expected.to_string());
        let expected = meant
            .map(|meant| format!("`{meant}`, or this field inside `meta` if it is not a typo"));
        assert_eq!(refused, expected, "{name}");
    }
    let both = line(r#","confidence":1,"Confidence":"high""#);
    assert!(
        canonical_of(&both)
            .unwrap()
            .contains(r#""meta":{"Confidence":"high"}"#)
    );
}

#[test]
fn a_stated_timestamp_beats_the_date_of_publication() {
    let timestamp_of = |more: &str| {
        let ImportLine::Unsigned(claim) = parse(line(more).as_bytes()).unwrap() else {
            unreachable!("no signatures")
        };
        claim.timestamp.map(Timestamp::ms)
    };
    assert_eq!(
        timestamp_of(r#","published":"1970-01-01T00:00:02Z","timestamp":5"#),
        Some(5)
    );
    assert_eq!(
        timestamp_of(r#","published":"1970-01-01 02:00:02.5+02:00""#),
        Some(2500)
    );
    assert_eq!(timestamp_of(r#","published":"""#), None);
}

#[test]
fn blanks_around_a_name_are_no_part_of_it() {
    let clean = line("");
    let padded = clean
        .replace(r#""s""#, r#"" s ""#)
        .replace(r#""p""#, r#""p ""#);
    assert_ne!(padded, clean);
    assert_eq!(canonical_of(&padded), Ok(canonical_of(&clean).unwrap()));
}

#[test]
fn a_year_is_not_taken_for_milliseconds() {
    for field in [
        r#""valid_to":"2030""#,
        r#""valid_to":2030"#,
        r#""timestamp":"20260115""#,
    ] {
        let refused = canonical_of(&line(&format!(",{field}"))).unwrap_err();
        assert!(refused.expected.contains("looks like a year"), "{field}");
    }
    assert!(canonical_of(&line(r#","timestamp":2030"#)).is_ok());
}

#[test]
fn a_line_with_signatures_is_an_envelope() {
    assert_eq!(
        canonical_of(r#"{"subject":"s","signatures":[]}"#),
        Ok("envelope".to_owned())
    );
}

#[test]
fn each_kind_of_object_is_read() {
    for (object, expected) in [
        (
            r#"{"type":"Text","value":"é\n"}"#,
            r#"{"type":"Text","value":"é\n"}"#,
        ),
        (
            r#"{"type":"Boolean","value":false}"#,
            r#"{"type":"Boolean","value":false}"#,
        ),
        (
            r#"{"value":"geo://x","type":"Reference"}"#,
            r#"{"type":"Reference","value":"geo://x"}"#,
        ),
        (
            r#"{"type":"Number","value":-0}"#,
            r#"{"type":"Number","value":0}"#,
        ),
    ] {
        let line = format!(r#"{{"subject":"s","predicate":"p","object":{object},"source":"x"}}"#);
        let canonical = canonical_of(&line).unwrap();
        assert!(canonical.contains(expected), "{canonical}");
    }
}

#[test]
fn a_refusal_names_the_field_and_what_would_be_accepted() {
    let claim = |object: &str| {
        format!(r#"{{"subject":"s","predicate":"p","object":{object},"source":"x"}}"#)
    };
    for (line, code, field) in [
        ("{".to_owned(), RefusalCode::MalformedJson, "body"),
        ("[]".to_owned(), RefusalCode::MalformedJson, "body"),
        ("{} {}".to_owned(), RefusalCode::MalformedJson, "body"),
        ("\u{feff}{}".to_owned(), RefusalCode::MalformedJson, "body"),
        (
            r#"{"predicate":"p"}"#.to_owned(),
            RefusalCode::MissingField,
            "source",
        ),
        (
            r#"{"source":"x"}"#.to_owned(),
            RefusalCode::MissingField,
            "subject",
        ),
        (
            line(r#","subject":"t""#),
            RefusalCode::DuplicateKey,
            "subject",
        ),
        (
            line(r#","s\u0075bject":"t""#),
            RefusalCode::DuplicateKey,
            "subject",
        ),
        (
            line(r#","authors":[]"#),
            RefusalCode::UnknownField,
            "authors",
        ),
        (
            line(r#","confidence":null"#),
            RefusalCode::UnknownField,
            "confidence",
        ),
        (
            line(r#","confidence":1.5"#),
            RefusalCode::OutOfRange,
            "confidence",
        ),
        (
            line(r#","confidence":"1""#),
            RefusalCode::WrongType,
            "confidence",
        ),
        (
            line(r#","source_class":"royal""#),
            RefusalCode::UnknownValue,
            "source_class",
        ),
        (line(r#","epoch":"AA""#), RefusalCode::BadHex, "epoch"),
        (
            line(r#","published":"yesterday""#),
            RefusalCode::OutOfRange,
            "published",
        ),
        (
            line(r#","timestamp":9007199254740992"#),
            RefusalCode::OutOfRange,
            "timestamp",
        ),
        (
            line(r#","valid_from":2,"valid_to":2"#),
            RefusalCode::OutOfRange,
            "valid_to",
        ),
        (
            line(r#","vector":[1e39]"#),
            RefusalCode::OutOfRange,
            "vector[0]",
        ),
        (line(r#","meta":{"a":1}"#), RefusalCode::WrongType, "meta.a"),
        (
            line(r#","meta":{"a":"b"},"a":"c""#),
            RefusalCode::DuplicateKey,
            "meta",
        ),
        (line(r#","kind":"vote""#), RefusalCode::UnknownValue, "kind"),
        (
            claim(r#"{"type":"Number","value":9007199254740993}"#),
            RefusalCode::OutOfRange,
            "object.value",
        ),
        (
            claim(r#"{"type":"Number","value":"1"}"#),
            RefusalCode::WrongType,
            "object.value",
        ),
        (
            claim(r#"{"type":"Text","value":1}"#),
            RefusalCode::WrongType,
            "object.value",
        ),
        (
            claim(r#"{"type":"Reference","value":"\u0007"}"#),
            RefusalCode::ControlCharacter,
            "object.value",
        ),
        (
            claim(r#"{"type":"List","value":1}"#),
            RefusalCode::UnknownValue,
            "object.type",
        ),
        (
            claim(r#"{"type":"Text","value":"a","unit":"b"}"#),
            RefusalCode::UnknownField,
            "object.unit",
        ),
        (claim("5"), RefusalCode::WrongType, "object"),
    ] {
        let refusal = canonical_of(&line).unwrap_err();
        assert_eq!(
            (refusal.code, refusal.field.as_ref()),
            (code, field),
            "{line}"
        );
    }
}

#[test]
fn deep_nesting_is_refused_or_kept_as_text() {
    let deep = "[".repeat(400) + &"]".repeat(400);
    assert!(canonical_of(&line(&format!(r#","deep":{deep}"#))).is_ok());
    assert_eq!(
        canonical_of(&"[".repeat(100_000)).unwrap_err().code,
        RefusalCode::MalformedJson
    );
}
