//! The retraction records with which a curator quarantines, releases or rejects claims.

use api_types::answer::Receipt;
use api_types::json::submit_path;
use host::text_input::composed;
use model::record::{Brief, Retraction, RetractionScope, Subject};
use model::{RecordBody, RecordId, RecordKind, Timestamp};
use signing::key_folder::NamedKey;
use signing::{refused, signed_line, sole_author};
use std::time::Duration;
use stemedb_client::retry::RetryPolicy;
use stemedb_client::typed::understood;
use stemedb_client::{NodeClient, NodeReply};
use terminal::failure::CommandFailure;

/// Retry policy for requests while nodes are busy or unreachable.
pub(super) const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 10,
    wait_min: WAIT,
    wait_max: Duration::from_secs(30),
};
const WAIT: Duration = Duration::from_secs(1);
/// Number of times that a retraction is sent before concluding that it has no effect.
const LOOKS: u32 = 3;

/// A curator's signing key, and the node that receives its records.
#[derive(Clone, Copy, Debug)]
pub(super) struct Curator<'a> {
    pub(super) client: &'a NodeClient,
    pub(super) key: &'a NamedKey,
    /// The cluster's active format version.
    pub(super) format: u16,
}

/// The fields of a retraction. Its target is a claim, or an earlier quarantine mark.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark<'a> {
    pub(super) claim: RecordId,
    pub(super) subject: &'a str,
    pub(super) why: &'a str,
    pub(super) timestamp: Timestamp,
}

impl Curator<'_> {
    /// Quarantines a claim.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the record has no effect, because the key is not a curator's.
    pub(super) fn set_aside(&self, mark: &Mark<'_>) -> Result<(), CommandFailure> {
        self.retract(mark, RetractionScope::Quarantine)
    }

    /// Retracts a claim, or a quarantine mark (which releases the claim).
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Curator::set_aside`].
    pub(super) fn take_back(&self, mark: &Mark<'_>) -> Result<(), CommandFailure> {
        self.retract(mark, RetractionScope::Subject)
    }

    fn retract(
        &self,
        mark: &Mark<'_>,
        scope: fn(Subject) -> RetractionScope,
    ) -> Result<(), CommandFailure> {
        let sign = || {
            let body = RecordBody::from(Retraction {
                authors: sole_author(self.key.agent_id())?,
                timestamp: mark.timestamp,
                target: mark.claim,
                scope: scope(Subject::new(mark.subject)?),
                reason: Brief::new(composed(mark.why))?,
            });
            signed_line(body.for_format(self.format)?, self.key)
        };
        let (_, line) = sign().map_err(|refusal| refused(&refusal))?;
        let mut explanation = String::new();
        for attempt in 0..LOOKS {
            let receipt: Receipt = understood(self.post(&line)?.taken()?)?;
            let Some(effect) = receipt.effect.filter(|effect| !effect.counts) else {
                return Ok(());
            };
            explanation = effect.explanation;
            // "No effect" can also mean that an owner does not have the claim yet, or that it was
            // erased.
            let claim = format!("/v1/records/{}", mark.claim);
            if self.client.get(&claim, &[])?.status == 410 {
                return Ok(());
            }
            if attempt + 1 < LOOKS {
                std::thread::park_timeout(WAIT);
            }
        }
        Err(CommandFailure::Refused(terminal::text::harmless(
            &explanation,
        )))
    }

    /// Posts a retraction, retrying while nodes are busy or unreachable. Resending a record is
    /// idempotent.
    fn post(&self, line: &[u8]) -> Result<NodeReply, CommandFailure> {
        let effect = [("effect", "true".to_owned())];
        let path = submit_path(RecordKind::Retraction);
        let send = || self.client.post(path, &effect, "application/json", line);
        Ok(self.client.persistently(RETRIES, send)?)
    }
}
