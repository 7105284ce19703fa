//! Canonical serialisation of each record kind, shared by the typed body and its archive.
//!
//! The code lists keys in UTF-16 order, so only `meta` is sorted at run time. Archives are read in
//! place.

use super::json::{JsonObject, array, hex_string, string};
use super::number::write_number;
use crate::lens::ClaimValue;
use crate::record::{
    Alias, ArchivedAlias, ArchivedAssertion, ArchivedEpoch, ArchivedGoldStandard, ArchivedOutcome,
    ArchivedRetraction, ArchivedSource, ArchivedVote, Assertion, BODY_VERSION, Epoch, GoldStandard,
    Lifecycle, Outcome, Retraction, Source, SourceClass, Supersession, Validity, Vote,
};
use crate::time::Timestamp;

/// A record body, typed or archived, that can be serialised to canonical JSON.
pub trait CanonicalBody {
    /// Appends the canonical bytes to `out`. Cost: one pass, about 1 ns a byte.
    fn write_canonical(&self, out: &mut Vec<u8>);
}

macro_rules! spelt {
    ($($typed:ident or $archived:ident: |$body:ident, $object:ident| $write:block)*) => {$(
        spelt!(@ $typed, $body, $object, $write);
        spelt!(@ $archived, $body, $object, $write);
    )*};
    (@ $form:ident, $body:ident, $object:ident, $write:block) => {
        impl CanonicalBody for $form {
            fn write_canonical(&self, out: &mut Vec<u8>) {
                let $body = self;
                let mut written = JsonObject::open(out);
                let $object = &mut written;
                $write
                written.close();
            }
        }
    };
}

spelt! {
    Assertion or ArchivedAssertion: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        write_number(body.confidence.get(), object.key("confidence"));
        id(object, "epoch", body.epoch.as_ref());
        string("assertion", object.key("kind"));
        string(Lifecycle::from(&body.lifecycle).as_str(), object.key("lifecycle"));
        if body.meta.pairs().len() > 0 {
            meta(body.meta.pairs(), object.key("meta"));
        }
        stated(ClaimValue::from(&body.object), object.key("object"));
        id(object, "parent_hash", body.parent_hash.as_ref());
        string(body.predicate.as_str(), object.key("predicate"));
        string(SourceClass::from(&body.source_class).as_str(), object.key("source_class"));
        id(object, "source_hash", body.source_hash.as_ref());
        string(body.subject.as_str(), object.key("subject"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        let validity: Validity = (&body.validity).into();
        integer(validity.body_version(), object.key("v"));
        for (key, bound) in ["valid_from", "valid_to"].into_iter().zip(validity.signed()) {
            if let Some(bound) = bound {
                write_number(bound as f64, object.key(key));
            }
        }
        if body.vector.elements().len() > 0 {
            array(body.vector.elements(), object.key("vector"), |element, out| {
                write_number(f64::from(element), out)
            });
        }
        if let Some(hash) = body.visual_hash.as_ref() {
            hex_string(&hash.0, object.key("visual_hash"));
        }
    }
    Vote or ArchivedVote: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        string("vote", object.key("kind"));
        string(body.subject.as_str(), object.key("subject"));
        hex_string(&body.target.0, object.key("target"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        integer(BODY_VERSION, object.key("v"));
        write_number(body.weight.get(), object.key("weight"));
    }
    Alias or ArchivedAlias: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        string(body.pair.from().as_str(), object.key("from"));
        string("alias", object.key("kind"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        string(body.pair.to().as_str(), object.key("to"));
        integer(BODY_VERSION, object.key("v"));
    }
    Retraction or ArchivedRetraction: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        string("retraction", object.key("kind"));
        if body.has_quarantine_scope() {
            object.key("quarantine").extend_from_slice(b"true");
        }
        string(body.reason.as_str(), object.key("reason"));
        if let Some(subject) = body.subject() {
            string(subject.as_str(), object.key("subject"));
        }
        hex_string(&body.target.0, object.key("target"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        integer(BODY_VERSION, object.key("v"));
    }
    Source or ArchivedSource: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        string(body.content.as_str(), object.key("content"));
        string("source", object.key("kind"));
        string(SourceClass::from(&body.source_class).as_str(), object.key("source_class"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        string(body.title.as_str(), object.key("title"));
        string(body.url.as_str(), object.key("url"));
        integer(BODY_VERSION, object.key("v"));
    }
    Epoch or ArchivedEpoch: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        string("epoch", object.key("kind"));
        string(body.name.as_str(), object.key("name"));
        if let Some(succession) = body.succession.as_ref() {
            hex_array(succession.epochs(), object.key("supersedes"));
            string(Supersession::from(succession.how()).as_str(), object.key("supersession"));
        }
        integer(body.timestamp.ms(), object.key("timestamp"));
        integer(BODY_VERSION, object.key("v"));
    }
    GoldStandard or ArchivedGoldStandard: |body, object| {
        hex_array(body.authors.as_slice(), object.key("authors"));
        string("gold_standard", object.key("kind"));
        stated(ClaimValue::from(&body.object), object.key("object"));
        string(body.predicate.as_str(), object.key("predicate"));
        string(body.subject.as_str(), object.key("subject"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        integer(BODY_VERSION, object.key("v"));
    }
    Outcome or ArchivedOutcome: |body, object| {
        hex_string(body.agent.as_ref(), object.key("agent"));
        hex_array(body.authors.as_slice(), object.key("authors"));
        hex_string(&body.claim.0, object.key("claim"));
        boolean(body.correct, object.key("correct"));
        hex_string(&body.gold.0, object.key("gold"));
        string("outcome", object.key("kind"));
        integer(body.timestamp.ms(), object.key("timestamp"));
        integer(BODY_VERSION, object.key("v"));
    }
}

/// Appends the predicate and the object of a claim, as two elements of a JSON array.
pub fn write_cell(claim: &Assertion, out: &mut Vec<u8>) {
    string(claim.predicate.as_str(), out);
    out.push(b',');
    stated(ClaimValue::from(&claim.object), out);
}

/// Writes the value of a claim or gold standard as an object with `type` and `value`.
fn stated(value: ClaimValue<'_>, out: &mut Vec<u8>) {
    let mut object = JsonObject::open(out);
    match value {
        ClaimValue::Text(text) => {
            string("Text", object.key("type"));
            string(text, object.key("value"));
        }
        ClaimValue::Number(number) => {
            string("Number", object.key("type"));
            write_number(number, object.key("value"));
        }
        ClaimValue::Boolean(truth) => {
            string("Boolean", object.key("type"));
            boolean(truth, object.key("value"));
        }
        ClaimValue::Reference(subject) => {
            string("Reference", object.key("type"));
            string(subject, object.key("value"));
        }
    }
    object.close();
}

/// Writes `meta` with its keys in UTF-16 order, as JCS requires. They are stored in UTF-8 order,
/// which differs when a surrogate pair is compared with U+E000 to U+FFFF.
fn meta<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>, out: &mut Vec<u8>) {
    let mut pairs: Vec<_> = pairs.collect();
    pairs.sort_by(|(a, _), (b, _)| a.encode_utf16().cmp(b.encode_utf16()));
    let mut object = JsonObject::open(out);
    for (key, value) in pairs {
        string(value, object.key(key));
    }
    object.close();
}

fn hex_array(items: &[impl AsRef<[u8]>], out: &mut Vec<u8>) {
    array(items.iter(), out, |item, out| {
        hex_string(item.as_ref(), out)
    });
}

fn id(body: &mut JsonObject<'_>, key: &str, id: Option<&impl AsRef<[u8]>>) {
    if let Some(id) = id {
        hex_string(id.as_ref(), body.key(key));
    }
}

fn boolean(truth: bool, out: &mut Vec<u8>) {
    out.extend_from_slice(if truth { b"true" } else { b"false" });
}

/// Writes an integer. It must be below 2^53, so that an f64 represents it exactly.
pub(crate) fn integer(number: u64, out: &mut Vec<u8>) {
    assert!(
        number < Timestamp::LIMIT,
        "integers of a body are below 2^53"
    );
    write_number(number as f64, out);
}
