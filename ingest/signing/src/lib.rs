//! Signs and sends records for commands.
//!
//! A command signs with one key; records with several authors come as envelopes made elsewhere.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod identities;
pub mod key_folder;
pub mod options;
pub mod schemes;

use crate::key_folder::NamedKey;
use common::failure::CommandFailure;
use model::record::{Authors, Brief, Retraction, RetractionScope, Subject};
use model::{AgentId, InputRefusal, RecordBody, RecordId, RefusalCode, Timestamp, acceptance};

/// Builds the author list of a record that one agent signs.
///
/// # Errors
///
/// Never fails in practice: a list of one author is always valid.
pub fn sole_author(agent: AgentId) -> Result<Authors, InputRefusal> {
    Authors::new(vec![agent])
}

/// Signs a record. Returns its id and one line of JSON, without the newline. Takes about 20 us.
///
/// # Errors
///
/// Returns an [`InputRefusal`] if the record body is invalid.
pub fn signed_line(body: RecordBody, key: &NamedKey) -> Result<(RecordId, Vec<u8>), InputRefusal> {
    let record = acceptance::sign(body, std::slice::from_ref(&key.secret))?;
    Ok((
        record.id(),
        api_types::json::envelope_json(record.envelope()),
    ))
}

/// Signs a retraction. Returns its id and one line of JSON, without the newline. `reason` is signed
/// unchanged.
///
/// # Errors
///
/// Returns [`CommandFailure::Refused`] if a field is invalid.
pub fn signed_retraction(
    key: &NamedKey,
    timestamp: Timestamp,
    (target, subject): (RecordId, &str),
    reason: Result<Brief, InputRefusal>,
) -> Result<(RecordId, Vec<u8>), CommandFailure> {
    let body = || {
        Ok(Retraction {
            authors: sole_author(key.agent_id())?,
            timestamp,
            target,
            scope: RetractionScope::Subject(Subject::new(subject)?),
            reason: reason?,
        })
    };
    let signed = body().and_then(|body| signed_line(body.into(), key));
    signed.map_err(|refusal| refused(&refusal))
}

/// How far clocks may differ: a timestamp that is further ahead is a mistake.
const AHEAD_MS_MAX: u64 = 24 * 3600 * 1000;

/// Checks that a timestamp is not in the future, allowing for clock skew.
///
/// # Errors
///
/// Returns an [`InputRefusal`] if `time` is more than a day ahead. Such a claim would override its
/// author's newer claims until then.
pub fn not_ahead(time: Timestamp, now: Timestamp) -> Result<Timestamp, InputRefusal> {
    if time.ms() > now.ms() + AHEAD_MS_MAX {
        let expected =
            "a time that is not in the future; use `valid_from` for a claim that holds later";
        return Err(InputRefusal::new(
            RefusalCode::OutOfRange,
            "timestamp",
            expected,
        ));
    }
    Ok(time)
}

/// Converts a validation error in the user's input to a command failure.
pub fn refused(refusal: &InputRefusal) -> CommandFailure {
    CommandFailure::Refused(format!(
        "{}: expected {} ({})",
        refusal.field, refusal.expected, refusal.code
    ))
}

/// Builds the error for a key that is not a curator's, with advice on how to get the role.
pub fn no_curator(consequence: &str, key: &NamedKey) -> CommandFailure {
    let agent = key.agent_id();
    CommandFailure::Refused(format!(
        "{consequence}: this key is not a curator of that subject. Sign with a curator's key \
         (--key), or ask an operator to run `stemedb agent curator add {agent}`. To limit the \
         role, add a --prefix for each prefix, also for those that the key curates already"
    ))
}
