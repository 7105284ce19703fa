//! The vectors of `remember` and `search`. No tool fails because the embeddings service does.

use super::call::{RequestTerms, ToolCall, with};
use host::clock::NodeClock;
use model::acts::DraftedClaim;
use model::canonical::canonical_bytes;
use model::claim_text::embedded_text;
use model::record::{BODY_BYTES_MAX, Embedding, OpaqueKind as _, Vector};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stemedb_client::{ClientError, EmbeddingError, EmbeddingService, MeaningSearch};
use terminal::embedding_flags::lacking_note;
use terminal::failure::CommandFailure;

/// A failure that took this long shows that the service hangs.
const SLOW_FAILURE: Duration = Duration::from_secs(2);
/// How long a service that hangs is left alone.
const PAUSE: Duration = Duration::from_secs(60);
/// A search stops adding missing vectors after this time.
const FILLING_MAX: Duration = Duration::from_secs(2);
/// Number of missing vectors that are added at a time.
const FILLED_AT_ONCE: usize = 32;

/// The embeddings service of an MCP server.
pub(super) struct AgentEmbedder {
    service: EmbeddingService,
    clock: Arc<dyn NodeClock>,
    pause: Mutex<ServicePause>,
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
        }
    }

    /// Gives drafted claims their vectors. After a failure, they are unchanged.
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
        for (draft, vector) in drafts.iter_mut().zip(self.embed(&texts)?) {
            let mut claim = draft.claim.clone();
            claim.vector = vector;
            claim.meta.set_model(self.service.model());
            // A vector that would make the claim too large is added later, in a record of its own.
            if canonical_bytes(&claim.clone().into()).len() <= BODY_BYTES_MAX {
                draft.claim = claim;
            }
        }
        Ok(())
    }

    /// Embeds the words of a search.
    pub(super) fn meaning_of(&self, words: &str) -> Result<MeaningSearch, CommandFailure> {
        Ok(MeaningSearch {
            model: self.service.model().clone(),
            vector: self.embed(&[words])?.pop().unwrap_or_default(),
        })
    }

    /// Adds missing vectors for a moment, newest claims first. Returns a note if some may be left.
    pub(super) fn fill_in(
        &self,
        call: &ToolCall<'_>,
        meaning: &MeaningSearch,
        prefix: Option<String>,
    ) -> Option<String> {
        let subjects = Vec::from_iter(prefix.map(|prefix| ("prefix", prefix)));
        let are_lacking = || call.client.lacks_vectors(meaning, &subjects);
        if matches!(are_lacking(), Ok(false)) {
            return None;
        }
        let mut skipped = 0;
        match self.fill_pages(call, meaning, subjects.clone(), &mut skipped) {
            Ok(false) if skipped > 0 => Some(format!(
                "The embeddings service refuses {skipped} of the claims, which only words can \
                 find. `stemedb record embed` names them."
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
        skipped: &mut usize,
    ) -> Result<bool, CommandFailure> {
        let until = self.clock.monotonic() + FILLING_MAX;
        let model = &meaning.model;
        let dimensions = meaning.vector.as_slice().len();
        terms.push(("limit", FILLED_AT_ONCE.to_string()));
        terms.push(("writable", "true".to_owned()));
        loop {
            let page = match call.client.unembedded(model, dimensions, &terms) {
                // An agent that may only read relies on the vectors of others.
                Err(ClientError::Problem { status: 403, .. }) => return Ok(false),
                page => page?,
            };
            let texts = Vec::from_iter(page.claims.iter().map(|claim| claim.text.as_str()));
            let vectors = self.unless_paused(|| self.service.embed_or_skip(&texts))?;
            *skipped += vectors.iter().filter(|it| it.is_none()).count();
            let vectors = page.claims.iter().zip(vectors);
            let vectors = vectors.filter_map(|(claim, vector)| Some((claim, vector?)));
            call.client
                .add_vectors(model, vectors, &call.memory.key.secret, call.now())?;
            if page.cursor.is_none() || self.clock.monotonic() >= until {
                return Ok(page.cursor.is_some());
            }
            terms = with(&terms, "cursor", page.cursor);
        }
    }

    fn embed(&self, texts: &[impl AsRef<str>]) -> Result<Vec<Vector>, CommandFailure> {
        self.unless_paused(|| self.service.embed(texts))
    }

    fn unless_paused<T>(
        &self,
        request: impl FnOnce() -> Result<T, EmbeddingError>,
    ) -> Result<T, CommandFailure> {
        let began = self.clock.monotonic();
        host::lock(&self.pause).must_be_over(began)?;
        let vectors = request();
        if let Err(error) = &vectors {
            host::lock(&self.pause).note(error, began, self.clock.monotonic());
        }
        Ok(vectors?)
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
        if now >= began + SLOW_FAILURE {
            self.until = now + PAUSE;
            self.reason = format!("{error}, and is tried again within a minute");
        }
    }
}

#[test]
fn only_a_slow_failure_pauses_the_service_and_only_for_a_minute() {
    let at = Duration::from_secs;
    let error = EmbeddingError::TimedOut(at(5));
    let mut pause = ServicePause::default();
    pause.note(&error, at(10), at(10));
    assert!(pause.must_be_over(at(10)).is_ok());
    pause.note(&error, at(10), at(15));
    assert!(pause.must_be_over(at(74)).is_err());
    assert!(pause.must_be_over(at(75)).is_ok());
}
