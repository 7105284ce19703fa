//! The bindings to `model` for the Python package `stemedb`: signing, and the same verification
//! that nodes use.
//!
//! Records come and go as JSON, like over HTTP, and are read by the same strict reader as on a
//! node.

mod embedding;

use api_types::acts::{ActDrafts, ActRequest};
use api_types::json::{envelope_json, parse_envelope};
use api_types::request::RequestBody as _;
use api_types::time::{UserClock, UserZone};
use ed25519_dalek::SigningKey;
use model::acts::ActRefusal;
use model::{
    AgentId, Envelope, InputRefusal, RecordId, RecordKind, RefusalCode, Signature, StorageProof,
    acceptance,
};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use std::time::SystemTime;

/// The native functions of the Python package, as `_model.pyi` describes them.
#[pymodule]
mod _model {
    #[pymodule_export]
    use super::{
        accept, check_act, draft_unread, embedding::embed_texts, holds, period_name, public_key,
        sign, validity, zone_of_file, zone_of_rule,
    };
}

/// Converts a refusal to a Python `ValueError` with the arguments `(code, field, expected)`.
fn refused(refusal: &InputRefusal) -> PyErr {
    let InputRefusal {
        code,
        field,
        expected,
    } = refusal;
    PyValueError::new_err((code.as_str(), field.to_string(), expected.to_string()))
}

fn key(seed: [u8; 32]) -> SigningKey {
    SigningKey::from_bytes(&seed)
}

#[pyfunction]
fn public_key(seed: [u8; 32]) -> String {
    AgentId(key(seed).verifying_key().to_bytes()).to_string()
}

/// Signs a record with the keys of all its authors, replacing its signatures. Returns its id and
/// JSON.
#[pyfunction]
fn sign(py: Python<'_>, envelope: &str, seeds: Vec<[u8; 32]>) -> PyResult<(String, String)> {
    let signed = py.detach(|| {
        let keys: Vec<_> = seeds.into_iter().map(key).collect();
        let body = parse_envelope(envelope.as_bytes(), None)?.body().clone();
        acceptance::sign(body, &keys)
    });
    let record = signed.map_err(|refusal| refused(&refusal))?;
    Ok((record.id().to_string(), printed(record.envelope())))
}

/// Verifies a record and returns its id. If `kind` is given, the record must be of that kind.
#[pyfunction]
#[pyo3(signature = (envelope, kind = None))]
fn accept(py: Python<'_>, envelope: &str, kind: Option<&str>) -> PyResult<String> {
    let mut kinds = RecordKind::TYPED.into_iter();
    let kind = kind.and_then(|word| kinds.find(|kind| kind.as_str() == word));
    let accepted = py.detach(|| {
        let envelope = parse_envelope(envelope.as_bytes(), kind)?;
        acceptance::accept(envelope)
    });
    let record = accepted.map_err(|refusal| refused(&refusal))?;
    Ok(record.id().to_string())
}

/// Returns a claim's validity bounds in milliseconds, decoding any day codes.
#[pyfunction]
fn validity(envelope: &str) -> PyResult<[Option<i64>; 2]> {
    let envelope = parse_envelope(envelope.as_bytes(), None).map_err(|it| refused(&it))?;
    let validity = envelope
        .body()
        .assertion()
        .map(|claim| claim.validity)
        .unwrap_or_default();
    Ok([validity.from(), validity.to()].map(|end| end.map(model::ValidTime::ms)))
}

/// Replaces words such as `today` in the name of a period with their dates in `zone`.
#[pyfunction]
fn period_name(text: &str, now: u64, zone: &str) -> String {
    UserClock::new(UserZone::parse(zone).unwrap_or_default(), now).period_name(text)
}

/// Returns the name for requests of the zone with this POSIX rule.
#[pyfunction]
fn zone_of_rule(rule: &str) -> Option<String> {
    UserZone::name_of_rule(rule)
}

/// Returns the name for requests of the zone of which `tzif` is the file.
#[pyfunction]
fn zone_of_file(tzif: &[u8], now: SystemTime) -> Option<String> {
    UserZone::name_of_file(tzif, now.try_into().ok()?)
}

/// Raises an error unless the records that a node drafted match the requested act.
#[pyfunction]
fn check_act(py: Python<'_>, request: &str, reply: &str) -> PyResult<()> {
    let checked = py.detach(|| {
        let act = ActRequest::parse(request.as_bytes())?.act;
        let drafts: ActDrafts = serde_json::from_str(reply).map_err(|error| of_body(&error))?;
        drafts.verified(&act).map(drop)
    });
    checked.map_err(|refusal| refused(&refusal))
}

/// Drafts the act `say` offline: with marks, or in format version 1, which every cluster accepts.
#[pyfunction]
fn draft_unread(request: &str, marks: bool) -> PyResult<String> {
    let format = if marks {
        model::record::ClaimMarks::SINCE
    } else {
        1
    };
    let drafted = ActRequest::parse(request.as_bytes()).and_then(|order| {
        let draft = match order.act.draft_unread(format) {
            Err(ActRefusal::Input(refusal)) => Err(refusal),
            drafted => drafted.map_err(|refusal| of_body(&refusal)),
        };
        serde_json::to_string(&ActDrafts::of(&order.act, draft?, None)).map_err(|it| of_body(&it))
    });
    drafted.map_err(|refusal| refused(&refusal))
}

fn of_body(error: &dyn std::error::Error) -> InputRefusal {
    InputRefusal::new(RefusalCode::WrongType, "body", error.to_string())
}

/// Verifies a node's signed proof that it has a record on its disk.
#[pyfunction]
fn holds(record: &str, node: &str, received_at: &str, epoch: u64, signature: &str) -> bool {
    let proof = || {
        let proof = StorageProof {
            node: AgentId::from_hex(node)?,
            received_at: received_at.parse().ok()?,
            epoch,
            signature: Signature::from_hex(signature)?,
        };
        Some(proof.holds(RecordId::from_hex(record)?))
    };
    proof().unwrap_or(false)
}

fn printed(envelope: &Envelope) -> String {
    String::from_utf8_lossy(&envelope_json(envelope)).into_owned()
}
