//! Invariants of the JSON parser for any input.
//!
//! The parser never panics, and accepts only text that another library also reads as JSON. An
//! accepted envelope prints so that the same envelope, the same bytes and the same id come back.

use api_types::json::{envelope_json, parse_envelope};
use api_types::request::{ErasureRequest, NewKeyRequest, RequestBody as _};
use model::canonical::{canonical_bytes, id_of};
use model::{Envelope, RecordKind, RefusalCode};

/// Panics if `bytes` break a rule.
pub(crate) fn check(bytes: &[u8]) {
    drop(ErasureRequest::parse(bytes));
    drop(NewKeyRequest::parse(bytes));
    for expected in RecordKind::ALL.into_iter().map(Some).chain([None]) {
        if let Ok(envelope) = parse_envelope(bytes, expected) {
            assert!(
                serde_json::from_slice::<serde_json::Value>(bytes).is_ok(),
                "the accepted input is no JSON"
            );
            check_taken(&envelope, expected);
        }
    }
}

/// Checks an envelope that was taken where `expected` was expected.
fn check_taken(envelope: &Envelope, expected: Option<RecordKind>) {
    let Some(kind) = envelope.body().kind() else {
        panic!("a kind that clients may not send was taken")
    };
    assert!(
        expected.is_none_or(|expected| expected == kind),
        "another kind than expected was taken"
    );

    let printed = envelope_json(envelope);
    for expected in [None, Some(kind)] {
        let Ok(again) = parse_envelope(&printed, expected) else {
            panic!("the printed JSON is refused")
        };
        assert_eq!(*envelope, again);
        assert_eq!(printed, envelope_json(&again));
    }
    for other in RecordKind::ALL.into_iter().filter(|other| *other != kind) {
        let refusal = parse_envelope(&printed, Some(other)).err();
        assert_eq!(
            refusal.map(|refusal| refusal.code),
            Some(RefusalCode::UnknownKind)
        );
    }

    let canonical = canonical_bytes(envelope.body());
    assert!(
        serde_json::from_slice::<serde_json::Value>(&canonical).is_ok(),
        "canonical bytes that are no JSON"
    );
    let id = id_of(&canonical);
    let signed_later = [
        canonical.strip_suffix(b"}").unwrap_or(&canonical),
        signatures_of(&printed),
    ]
    .concat();
    let again =
        parse_envelope(&signed_later, None).map(|again| id_of(&canonical_bytes(again.body())));
    assert_eq!(again, Ok(id));
}

/// The member `signatures`, from its comma to the end of the text; it stands last.
fn signatures_of(printed: &[u8]) -> &[u8] {
    const MEMBER: &[u8] = b",\"signatures\":[{\"agent_id\":\"";
    let at = printed
        .windows(MEMBER.len())
        .rposition(|window| window == MEMBER)
        .unwrap_or_default();
    printed.get(at..).unwrap_or_default()
}
