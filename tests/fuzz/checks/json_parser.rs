//! Invariants of the JSON parser for any input.
//!
//! The parser never panics, and accepts only text that `serde_json` also accepts. Printing and
//! reparsing an accepted envelope yields the same envelope, bytes and id.

use api_types::json::{envelope_json, parse_envelope};
use api_types::request::{ErasureRequest, NewKeyRequest, RequestBody as _};
use model::canonical::{canonical_bytes, id_of};
use model::{Envelope, RecordKind, RefusalCode};

/// Panics if parsing `bytes` violates an invariant.
pub(crate) fn check(bytes: &[u8]) {
    drop(ErasureRequest::parse(bytes));
    drop(NewKeyRequest::parse(bytes));
    for expected in RecordKind::TYPED.into_iter().map(Some).chain([None]) {
        if let Ok(envelope) = parse_envelope(bytes, expected) {
            assert!(
                serde_json::from_slice::<serde_json::Value>(bytes).is_ok(),
                "the accepted input is no JSON"
            );
            check_taken(&envelope, expected);
        }
    }
}

/// Checks an envelope that the parser accepted. `expected` is the required kind, or `None` for any.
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
    for other in RecordKind::TYPED.into_iter().filter(|other| *other != kind) {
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

/// Returns the tail of a printed envelope, from the comma before its last member, `signatures`.
fn signatures_of(printed: &[u8]) -> &[u8] {
    const MEMBER: &[u8] = b",\"signatures\":[{\"agent_id\":\"";
    let at = printed
        .windows(MEMBER.len())
        .rposition(|window| window == MEMBER)
        .unwrap_or_default();
    printed.get(at..).unwrap_or_default()
}
