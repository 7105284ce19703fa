//! The short form of a claim in an upload, for the further cells of a row.
//!
//! A **cell line** is an array of a predicate, an object and a signature. It stands for the claim
//! on the line before, with these three replaced. The claim keeps its own id and signature.

use super::fields::{hex, object};
use super::path::JsonPath;
use super::print::write_envelope;
use super::reader::JsonReader;
use super::signers::HEX_128;
use model::record::Predicate;
use model::{Assertion, Envelope, InputRefusal, RefusalCode, Signature, canonical};

const ELEMENTS: &str = "an array of a predicate, an object and a signature";

/// Appends `envelope` as a cell line if it continues the row of `previous`, and else in full.
pub fn write_upload_line(envelope: &Envelope, previous: Option<&Envelope>, out: &mut Vec<u8>) {
    let previous = previous.and_then(|it| it.body().assertion());
    match (envelope.body().assertion(), previous, envelope.signatures()) {
        (Some(claim), Some(previous), [signature]) if are_of_one_row(claim, previous) => {
            out.push(b'[');
            canonical::write_cell(claim, out);
            out.extend_from_slice(b",\"");
            model::hex::push(&signature.0, out);
            out.extend_from_slice(b"\"]");
        }
        _ => write_envelope(envelope, out),
    }
}

/// Whether a line of an upload has the form of a cell line.
pub fn is_cell_line(line: &[u8]) -> bool {
    line.starts_with(b"[")
}

/// Reads a cell line that continues the row of `previous`.
///
/// # Errors
///
/// Fails if the line is malformed, or if `previous` has several authors.
pub fn parse_cell(line: &[u8], previous: &Assertion) -> Result<Envelope, InputRefusal> {
    let mut reader = JsonReader::new(line)?;
    let mut claim = previous.clone();
    let mut signatures = Vec::with_capacity(1);
    reader.array(JsonPath::Body, |reader, position| {
        match position {
            0 => claim.predicate = Predicate::new(reader.string(JsonPath::Field("predicate"))?)?,
            1 => claim.object = object(reader, JsonPath::Field("object"))?,
            2 => {
                let path = JsonPath::Field("signatures");
                signatures.push(hex(reader, path, Signature::from_hex, HEX_128)?);
            }
            _ => return Err(JsonPath::Body.refuse(RefusalCode::TooLarge, ELEMENTS)),
        }
        Ok(())
    })?;
    reader.end()?;
    if signatures.is_empty() {
        return Err(JsonPath::Body.refuse(RefusalCode::MissingField, ELEMENTS));
    }
    Envelope::new(claim.into(), signatures)
}

/// Whether two claims differ at most in their predicates and objects.
fn are_of_one_row(claim: &Assertion, other: &Assertion) -> bool {
    let Assertion {
        authors,
        timestamp,
        subject,
        predicate: _,
        object: _,
        confidence,
        source_class,
        lifecycle,
        source_hash,
        parent_hash,
        epoch,
        visual_hash,
        vector,
        validity,
        meta,
    } = claim;
    *subject == other.subject
        && *authors == other.authors
        && *timestamp == other.timestamp
        && *confidence == other.confidence
        && *source_class == other.source_class
        && *lifecycle == other.lifecycle
        && *source_hash == other.source_hash
        && *parent_hash == other.parent_hash
        && *epoch == other.epoch
        && *visual_hash == other.visual_hash
        && *vector == other.vector
        && *validity == other.validity
        && *meta == other.meta
}
