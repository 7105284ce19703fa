//! Envelopes as commands make and send them.
//!
//! A command signs with one key; records with several authors come as envelopes made elsewhere.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod key_folder;
pub mod options;
pub mod schemes;

use crate::key_folder::NamedKey;
use model::record::{Authors, Brief, Retraction, RetractionScope, Subject};
use model::{AgentId, InputRefusal, RecordBody, RecordId, RefusalCode, Timestamp, acceptance};
use terminal::failure::CommandFailure;

/// The authors of what one key signs.
///
/// # Errors
///
/// None in practice: one author is always in order.
pub fn sole_author(agent: AgentId) -> Result<Authors, InputRefusal> {
    Authors::new(vec![agent])
}

/// A signed envelope as one line of JSON, without the newline, and its id. Cost: about 20 us.
///
/// # Errors
///
/// [`InputRefusal`] if the body breaks a rule as a whole.
pub fn signed_line(body: RecordBody, key: &NamedKey) -> Result<(RecordId, Vec<u8>), InputRefusal> {
    let record = acceptance::sign(body, std::slice::from_ref(&key.secret))?;
    Ok((
        record.id(),
        api_types::json::envelope_json(record.envelope()),
    ))
}

/// A retraction as one line of JSON, without the newline, and its id. `reason` is signed as it
/// stands.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if a field breaks a rule.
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

/// A time that has come, or nearly so.
///
/// # Errors
///
/// [`InputRefusal`] if it is more than a day ahead: until then nothing newer that its author says
/// would count.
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

/// A refusal of what the user typed.
pub fn refused(refusal: &InputRefusal) -> CommandFailure {
    CommandFailure::Refused(format!(
        "{}: expected {} ({})",
        refusal.field, refusal.expected, refusal.code
    ))
}
