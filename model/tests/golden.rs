//! Freezes the storage format: the rkyv archives of these records must match `vectors/stored.json`.
//!
//! A difference means that logs already written could not be read. `UPDATE_VECTORS=1` writes the
//! file; that is right only for new entries.

use crate::support::{bodies, key};
use model::canonical::{CanonicalBody, canonical_bytes};
use model::record::{
    ArchivedStoredBody, ArchivedStoredOpaque, Epoch, GoldStandard, Object, Outcome, Retraction,
    Source, StoredBody, StoredOpaque, Text,
};
use model::{Alias, Assertion, RecordBody, Signature, Vote, acceptance};
use rkyv::rancor::Error;
use serde_json::{Value, json};
use std::path::PathBuf;

fn signed<B: Into<RecordBody> + Clone>(body: B) -> StoredBody<B> {
    let record = acceptance::sign(body.clone().into(), &[key(1), key(2)]).unwrap();
    StoredBody {
        body,
        signatures: record.envelope().signatures().to_vec(),
    }
}

fn hex(bytes: &[u8]) -> Value {
    let mut out = Vec::new();
    model::hex::push(bytes, &mut out);
    json!(String::from_utf8(out).unwrap())
}

fn small() -> Assertion {
    bodies::assertion(
        &[key(1), key(2)],
        Object::Text(Text::new("96.7 billion").unwrap()),
    )
}

fn opaque() -> StoredOpaque {
    let authors = bodies::authors(&[key(1), key(2)]);
    let canonical = br#"{"kind":"of another release","v":2}"#.to_vec();
    StoredOpaque {
        authors,
        canonical,
        signatures: vec![Signature([1; 64]), Signature([2; 64])],
    }
}

/// Calls `$each` with the name, the type and a sample body of each kind that has a typed archive.
macro_rules! for_each_kind {
    ($each:ident) => {
        let keys = [key(1), key(2)];
        $each!("assertion", Assertion, small());
        $each!("assertion_full", Assertion, bodies::full(&keys));
        $each!("vote", Vote, bodies::vote(&keys, -0.25));
        $each!(
            "alias",
            Alias,
            bodies::alias(&keys, "Tesla_Inc", "wikidata://Q478214")
        );
        $each!(
            "retraction",
            Retraction,
            bodies::retraction(&keys, Some("Tesla_Inc"))
        );
        $each!(
            "source",
            Source,
            bodies::source(&keys, "The text of the study.")
        );
        $each!("epoch", Epoch, bodies::epoch(&keys, 2));
        $each!("gold_standard", GoldStandard, bodies::gold_standard(&keys));
        $each!("outcome", Outcome, bodies::outcome(&keys, true));
    };
}

#[test]
fn archives_are_the_bytes_they_always_were() {
    let mut stored = json!({ "opaque": hex(&rkyv::to_bytes::<Error>(&opaque()).unwrap()) });
    macro_rules! store {
        ($name:literal, $kind:ident, $body:expr) => {
            stored[$name] = hex(&rkyv::to_bytes::<Error>(&signed::<$kind>($body)).unwrap());
        };
    }
    for_each_kind!(store);
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("vectors/stored.json");
    let text = format!("{stored:#}\n");
    if std::env::var_os("UPDATE_VECTORS").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    assert_eq!(
        std::fs::read_to_string(&path).unwrap_or_default(),
        text,
        "the stored form changed"
    );
}

#[test]
fn a_stored_archive_reads_back_at_any_alignment() {
    fn shifted<'b>(archive: &[u8], by: usize, buffer: &'b mut Vec<u8>) -> &'b [u8] {
        buffer.clear();
        buffer.resize(by, 0xff);
        buffer.extend_from_slice(archive);
        &buffer[by..]
    }
    let mut buffer = Vec::new();
    macro_rules! read_back {
        ($name:literal, $kind:ident, $body:expr) => {
            let stored = signed::<$kind>($body);
            let archive = rkyv::to_bytes::<Error>(&stored).unwrap();
            for by in 0..9 {
                let archived = shifted(&archive, by, &mut buffer);
                let archived = rkyv::access::<ArchivedStoredBody<$kind>, Error>(archived).unwrap();
                assert!(archived.is_well_formed(), $name);
                let mut canonical = Vec::new();
                archived.body.write_canonical(&mut canonical);
                assert_eq!(
                    canonical,
                    canonical_bytes(&stored.body.clone().into()),
                    $name
                );
                assert_eq!(
                    rkyv::deserialize::<StoredBody<$kind>, Error>(archived).unwrap(),
                    stored,
                    $name
                );
            }
        };
    }
    for_each_kind!(read_back);
    let archive = rkyv::to_bytes::<Error>(&opaque()).unwrap();
    for by in 0..9 {
        let archived =
            rkyv::access::<ArchivedStoredOpaque, Error>(shifted(&archive, by, &mut buffer))
                .unwrap();
        assert_eq!(
            rkyv::deserialize::<StoredOpaque, Error>(archived).unwrap(),
            opaque()
        );
    }
}
