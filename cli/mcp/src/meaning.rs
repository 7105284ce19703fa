//! The vectors of `remember` and `search`. No tool fails because the embeddings service does.

use super::call::{RequestTerms, ToolCall, with};
use super::failed_texts::FailedTexts;
use api_types::answer::UnembeddedClaim;
use api_types::embedding::{BATCH_TEXTS_MAX, PATIENCE_OF_CALLS};
use host::clock::NodeClock;
use model::acts::DraftedClaim;
use model::canonical::canonical_bytes;
use model::claim_text::embedded_text;
use model::record::{BODY_BYTES_MAX, Embedding, OpaqueKind as _};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stemedb_client::{ClientError, EmbeddingError, EmbeddingService, MeaningSearch};
use terminal::embedding_flags::lacking_note;
use terminal::failure::CommandFailure;

/// A failure that took this long, beyond all pauses, shows that the service hangs.
const SLOW_FAILURE: Duration = PATIENCE_OF_CALLS.saturating_add(Duration::from_secs(2));
/// How long a service that hangs is left alone.
const PAUSE: Duration = Duration::from_secs(60);
/// A search stops adding missing vectors after this time.
const FILLING_MAX: Duration = Duration::from_secs(2);

/// The embeddings service of an MCP server.
pub(super) struct AgentEmbedder {
    service: EmbeddingService,
    clock: Arc<dyn NodeClock>,
    pause: Mutex<ServicePause>,
    /// Keeps each search from paying for vectors that cannot be stored.
    storing_pause: Mutex<ServicePause>,
    /// A search holds this lock while it adds vectors, so that no other sends the same texts.
    failed: Mutex<FailedTexts>,
}

/// Keeps a service that hangs from slowing down every call. A quick failure causes no pause.
#[derive(Default)]
struct ServicePause {
    until: Duration,
    reason: String,
}

impl AgentEmbedder {
    pub(super) fn new(service: EmbeddingService, clock: Arc<dyn NodeClock>) -> Self {
        Self {
            service,
            clock,
            pause: Mutex::default(),
            storing_pause: Mutex::default(),
            failed: Mutex::default(),
        }
    }

    /// Gives drafted claims their vectors. After a failure, some are unchanged.
    pub(super) fn complete(
        &self,
        call: &ToolCall<'_>,
        drafts: &mut [DraftedClaim],
    ) -> Result<(), CommandFailure> {
        if drafts.is_empty() {
            return Ok(());
        }
        if call.client.format_version()? < Embedding::SINCE {
            let why = "the cluster has not activated format version 4";
            return Err(CommandFailure::Refused(why.to_owned()));
        }
        let texts = Vec::from_iter(drafts.iter().map(|it| embedded_text(&it.claim)));
        let mut vectors = Vec::new();
        let mut outcome = self.unless_paused(|| {
            let done = self
                .service
                .embed_each(&Vec::from_iter(texts.iter().map(String::as_str)));
            vectors = done.vectors;
            done.failure.map_or(Ok(()), Err)
        });
        for (draft, vector) in drafts.iter_mut().zip(vectors) {
            let Ok(vector) = vector.map_err(|why| outcome = Err(why.into())) else {
                continue;
            };
            let mut claim = draft.claim.clone();
            claim.vector = vector;
            claim.meta.set_model(self.service.model());
            // A vector that would make the claim too large is added later, in a record of its own.
            if canonical_bytes(&claim.clone().into()).len() <= BODY_BYTES_MAX {
                draft.claim = claim;
            }
        }
        outcome
    }

    /// Embeds the words of a search.
    pub(super) fn meaning_of(&self, words: &str) -> Result<MeaningSearch, CommandFailure> {
        Ok(MeaningSearch {
            model: self.service.model().clone(),
            vector: self
                .unless_paused(|| self.service.embed(&[words]))?
                .pop()
                .unwrap_or_default(),
        })
    }

    /// Adds missing vectors for a moment, newest claims first. Returns a note if some may be left.
    pub(super) fn fill_in(
        &self,
        call: &ToolCall<'_>,
        meaning: &MeaningSearch,
        subjects: Vec<(&'static str, String)>,
    ) -> Option<String> {
        let are_lacking = || call.client.lacks_vectors(meaning, &subjects);
        if matches!(are_lacking(), Ok(false)) {
            return None;
        }
        let mut failed = host::lock(&self.failed);
        let mut skipped = 0;
        match self.fill_pages(call, meaning, subjects.clone(), &mut failed, &mut skipped) {
            Ok(false) if skipped > 0 => Some(format!(
                "The embeddings service has failed on {skipped} of the claims, which only words \
                 can find for now. `stemedb record embed` tries them again."
            )),
            // The key may read claims to which it cannot add a vector.
            Ok(false) => lacking_note(are_lacking().map_err(CommandFailure::from)),
            has_more => lacking_note(has_more),
        }
    }

    /// Returns whether more pages are left, and counts the claims that the service refuses.
    fn fill_pages(
        &self,
        call: &ToolCall<'_>,
        meaning: &MeaningSearch,
        mut terms: RequestTerms,
        failed: &mut FailedTexts,
        skipped: &mut usize,
    ) -> Result<bool, CommandFailure> {
        let until = self.clock.monotonic() + FILLING_MAX;
        let model = &meaning.model;
        let dimensions = meaning.vector.as_slice().len();
        terms.push(("limit", BATCH_TEXTS_MAX.to_string()));
        terms.push(("writable", "true".to_owned()));
        // The first text shows how many the service embeds in the time that is left.
        let mut count = 1;
        loop {
            let page = match call.client.unembedded(model, dimensions, &terms) {
                // An agent that may only read relies on the vectors of others.
                Err(ClientError::Problem { status: 403, .. }) => return Ok(false),
                page => page?,
            };
            let mut claims = page.claims;
            let now = self.clock.monotonic();
            *skipped += claims
                .extract_if(.., |it| failed.is_resting(&it.id, now))
                .count();
            claims.sort_by_key(|it| failed.count(&it.id));
            while !claims.is_empty() {
                let began = self.clock.monotonic();
                let untried = claims.partition_point(|it| failed.count(&it.id) == 0);
                let batch = Vec::from_iter(claims.drain(..count.min(untried).max(1)));
                *skipped += self.fill(call, dimensions, &batch, failed)?;
                let now = self.clock.monotonic();
                let per_text = now.saturating_sub(began).as_micros() / batch.len() as u128;
                let fitting = until.saturating_sub(now).as_micros() / per_text.max(1);
                count = usize::try_from(fitting)
                    .unwrap_or(usize::MAX)
                    .min(4 * batch.len());
                if count == 0 {
                    return Ok(!claims.is_empty() || page.cursor.is_some());
                }
            }
            if page.cursor.is_none() || self.clock.monotonic() >= until {
                return Ok(page.cursor.is_some());
            }
            terms = with(&terms, "cursor", page.cursor);
        }
    }

    /// Stores the vectors of these claims, and returns how many the service refuses.
    fn fill(
        &self,
        call: &ToolCall<'_>,
        dimensions: usize,
        claims: &[UnembeddedClaim],
        failed: &mut FailedTexts,
    ) -> Result<usize, CommandFailure> {
        let began = self.clock.monotonic();
        host::lock(&self.pause).must_be_over(began)?;
        host::lock(&self.storing_pause).must_be_over(began)?;
        let key = &call.memory.key.secret;
        let done = (call.client).embed_claims(&self.service, dimensions, claims, key, call.now());
        let done = done.inspect_err(|error| host::lock(&self.storing_pause).begin(error, began))?;
        for claim in done.skipped.iter().map(|(it, _)| it).chain(&done.suspects) {
            failed.note(&claim.id, self.clock.monotonic());
        }
        match done.failure {
            Some(error) => Err(self.noted(error, began)),
            None => Ok(done.skipped.len()),
        }
    }

    fn noted(&self, error: EmbeddingError, began: Duration) -> CommandFailure {
        host::lock(&self.pause).note(&error, began, self.clock.monotonic());
        error.into()
    }

    fn unless_paused<T>(
        &self,
        request: impl FnOnce() -> Result<T, EmbeddingError>,
    ) -> Result<T, CommandFailure> {
        let began = self.clock.monotonic();
        host::lock(&self.pause).must_be_over(began)?;
        request().map_err(|error| self.noted(error, began))
    }
}

impl ServicePause {
    fn must_be_over(&self, now: Duration) -> Result<(), CommandFailure> {
        match now < self.until {
            true => Err(CommandFailure::Failed(self.reason.clone())),
            false => Ok(()),
        }
    }

    fn note(&mut self, error: &EmbeddingError, began: Duration, now: Duration) {
        if matches!(error, EmbeddingError::TimedOut(_)) || now >= began + SLOW_FAILURE {
            self.begin(error, now);
        }
    }

    fn begin(&mut self, error: &dyn std::error::Error, now: Duration) {
        self.until = now + PAUSE;
        self.reason = format!("{error}, and is tried again within a minute");
    }
}

#[test]
fn only_a_slow_failure_pauses_the_service_and_only_for_a_minute() {
    let at = Duration::from_secs;
    let error = EmbeddingError::Refused {
        status: 503,
        message: String::new(),
    };
    let mut pause = ServicePause::default();
    pause.note(&error, at(7), at(10));
    assert!(pause.must_be_over(at(10)).is_ok());
    pause.note(&error, at(10), at(15));
    assert!(pause.must_be_over(at(74)).is_err());
    assert!(pause.must_be_over(at(75)).is_ok());
}
