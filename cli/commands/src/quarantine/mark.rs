//! Retractions by which a curator sets claims aside, releases them or takes them back.

use api_types::answer::Receipt;
use api_types::json::submit_path;
use host::text_input::composed;
use model::record::{Brief, Retraction, RetractionScope, Subject};
use model::{RecordBody, RecordId, RecordKind, Timestamp};
use signing::key_folder::NamedKey;
use signing::{refused, signed_line, sole_author};
use std::time::Duration;
use stemedb_client::retry::{self, Attempt, RetryPolicy};
use stemedb_client::typed::understood;
use stemedb_client::{NodeClient, NodeReply};
use terminal::failure::CommandFailure;

/// How often a record is sent while nodes are busy or away.
const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 10,
    wait_min: WAIT,
    wait_max: Duration::from_secs(30),
};
const WAIT: Duration = Duration::from_secs(1);
/// How often a node is asked whether a record counts.
const LOOKS: u32 = 3;

/// Somebody who signs, and where to.
#[derive(Clone, Copy, Debug)]
pub(super) struct Curator<'a> {
    pub(super) client: &'a NodeClient,
    pub(super) key: &'a NamedKey,
    /// The format version that is active there.
    pub(super) format: u16,
}

/// What is said of a claim, or of a mark.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark<'a> {
    pub(super) claim: RecordId,
    pub(super) subject: &'a str,
    pub(super) why: &'a str,
    pub(super) timestamp: Timestamp,
}

impl Curator<'_> {
    /// Sets a claim aside.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if that does not count, as the key is no curator's.
    pub(super) fn set_aside(&self, mark: &Mark<'_>) -> Result<(), CommandFailure> {
        self.retract(mark, RetractionScope::Quarantine)
    }

    /// Takes a claim back, or a mark.
    ///
    /// # Errors
    ///
    /// As [`Curator::set_aside`].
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
        for attempt in 0..LOOKS {
            let receipt: Receipt = understood(self.post(&line)?.taken()?)?;
            let counts = receipt.effect.map(|effect| effect.counts);
            // An owner may not have the claim yet, or the claim may be gone from all nodes.
            let claim = format!("/v1/records/{}", mark.claim);
            let is_gone = || Ok::<_, CommandFailure>(self.client.get(&claim, &[])?.status == 410);
            if counts != Some(false) || is_gone()? {
                return Ok(());
            }
            if attempt + 1 < LOOKS {
                std::thread::park_timeout(WAIT);
            }
        }
        let agent = self.key.agent_id();
        Err(CommandFailure::Refused(format!(
            "it was recorded without effect, since {agent} is not a curator of this subject: \
             `stemedb agent curator add {agent} --prefix PREFIX` makes it one"
        )))
    }

    /// Sends it again while nodes are busy or away: it is the same record.
    fn post(&self, line: &[u8]) -> Result<NodeReply, CommandFailure> {
        let effect = [("effect", "true".to_owned())];
        let path = submit_path(RecordKind::Retraction);
        Ok(RETRIES.run(retry::sleep, || {
            match self.client.post(path, &effect, "application/json", line) {
                Ok(reply) if reply.is_worth_retrying() => {
                    let wait = reply.retry_after.or(Some(WAIT));
                    Attempt::failed(Ok(reply), wait)
                }
                failure @ Err(_) => Attempt::failed(failure, Some(WAIT)),
                reply => Attempt::Final(reply),
            }
        })?)
    }
}
