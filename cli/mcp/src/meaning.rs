//! The vectors of `remember` and `search`. No tool fails because the embeddings service does.

use super::call::{RequestTerms, ToolCall, with};
use super::failed_texts::FailedTexts;
use super::pace::ServicePace;
use api_types::answer::UnembeddedClaim;
use api_types::embedding::{BATCH_TEXTS_MAX, PATIENCE_OF_CALLS};
use host::clock::NodeClock;
use model::acts::DraftedClaim;
use model::canonical::canonical_bytes;
use model::claim_text::embedded_text;
use model::record::{BODY_BYTES_MAX, Embedding, OpaqueKind as _, Vector};
use std::collections::VecDeque;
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
/// After this time, `remember` stores its other values without vectors.
const COMPLETING_MAX: Duration = Duration::from_secs(5);
/// The number of searches whose vectors are kept for their further pages.
const SEARCHES_KEPT_MAX: usize = 16;

/// The embeddings service of an MCP server.
pub(super) struct AgentEmbedder {
    service: EmbeddingService,
    clock: Arc<dyn NodeClock>,
    pause: Mutex<ServicePause>,
    /// Keeps each search from paying for vectors that cannot be stored, or waiting for a text on
    /// which the service hangs.
    filling_pause: Mutex<ServicePause>,
    pace: Mutex<ServicePace>,
    /// The words of the latest searches, with their vectors. A cursor fits only the same vector.
    searches: Mutex<VecDeque<(String, Option<MeaningSearch>)>>,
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
            filling_pause: Mutex::default(),
            pace: Mutex::default(),
            searches: Mutex::default(),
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
        let mut outcome = self.embed_for_a_while(&texts, &mut vectors);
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

    /// Appends the vectors of the first `texts`, until the service fails or the time is up.
    fn embed_for_a_while(
        &self,
        texts: &[String],
        vectors: &mut Vec<Result<Vector, EmbeddingError>>,
    ) -> Result<(), CommandFailure> {
        // The first request does not count, since the service may have to load its model.
        let mut until = None;
        host::lock(&self.pace).begin_call();
        while vectors.len() < texts.len() {
            let end = self.clock.monotonic() + COMPLETING_MAX;
            let Some(count) = self.batch_size(until.unwrap_or(end)) else {
                let why = "the embeddings service is too slow for so many values";
                return Err(CommandFailure::Failed(why.to_owned()));
            };
            let batch = texts.iter().skip(vectors.len()).take(count);
            let batch = Vec::from_iter(batch.map(String::as_str));
            self.unless_paused(batch.len(), || {
                let done = self.service.embed_each(&batch);
                vectors.extend(done.vectors);
                done.failure.map_or(Ok(()), Err)
            })?;
            until.get_or_insert(self.clock.monotonic() + COMPLETING_MAX);
        }
        Ok(())
    }

    /// The number of texts for the next request; `None` if the time is up.
    fn batch_size(&self, until: Duration) -> Option<usize> {
        let left = until.checked_sub(self.clock.monotonic())?;
        Some(host::lock(&self.pace).count_for(left))
    }

    /// Embeds the words of a search. A page that `is_continued` gets the outcome of the first one.
    pub(super) fn meaning_of(
        &self,
        words: &str,
        is_continued: bool,
    ) -> Result<MeaningSearch, CommandFailure> {
        let mut searches = host::lock(&self.searches);
        if let Some((_, meaning)) = searches.iter().find(|(it, _)| is_continued && it == words) {
            let why = "the embeddings service failed on its first page";
            return (meaning.clone()).ok_or_else(|| CommandFailure::Failed(why.to_owned()));
        }
        drop(searches);
        let vectors = self.unless_paused(1, || self.service.embed(&[words]));
        let meaning = vectors.map(|mut vectors| MeaningSearch {
            model: self.service.model().clone(),
            vector: vectors.pop().unwrap_or_default(),
        });
        searches = host::lock(&self.searches);
        // A failure must not end the paging of an earlier search.
        if meaning.is_ok() || searches.iter().all(|(it, _)| it != words) {
            searches.push_front((words.to_owned(), meaning.as_ref().ok().cloned()));
            searches.truncate(SEARCHES_KEPT_MAX);
        }
        meaning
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
        // The wait for other searches counts too.
        let until = self.clock.monotonic() + FILLING_MAX;
        let failed = &mut host::lock(&self.failed);
        host::lock(&self.pace).begin_call();
        let mut filling = VectorFilling {
            embedder: self,
            call,
            meaning,
            failed,
            until,
            has_sent: false,
            skipped: 0,
        };
        let has_more = filling.fill_pages(subjects.clone());
        match (has_more, filling.skipped) {
            (Ok(false), skipped @ 1..) => Some(format!(
                "The embeddings service has failed on {skipped} of the claims, which only words \
                 can find for now. `stemedb record embed` tries them again."
            )),
            // The key may read claims to which it cannot add a vector.
            (Ok(false), 0) => lacking_note(are_lacking().map_err(CommandFailure::from)),
            (has_more, _) => lacking_note(has_more),
        }
    }

    /// Makes a `request` with `count` texts, and notes its time.
    fn unless_paused<T>(
        &self,
        count: usize,
        request: impl FnOnce() -> Result<T, EmbeddingError>,
    ) -> Result<T, CommandFailure> {
        let began = self.clock.monotonic();
        host::lock(&self.pause).must_be_over(began)?;
        let outcome = request();
        let now = self.clock.monotonic();
        match &outcome {
            Ok(_) => host::lock(&self.pace).note(count, now.saturating_sub(began)),
            Err(error) => host::lock(&self.pause).note(error, began, now),
        }
        Ok(outcome?)
    }
}

/// The work of one search on the claims that lack a vector.
struct VectorFilling<'a> {
    embedder: &'a AgentEmbedder,
    call: &'a ToolCall<'a>,
    meaning: &'a MeaningSearch,
    failed: &'a mut FailedTexts,
    until: Duration,
    /// The first request is sent however long the search has waited.
    has_sent: bool,
    /// The number of claims on which the service has failed.
    skipped: usize,
}

impl VectorFilling<'_> {
    /// Returns whether claims are left that were not tried.
    fn fill_pages(&mut self, mut terms: RequestTerms) -> Result<bool, CommandFailure> {
        let MeaningSearch { model, vector } = self.meaning;
        terms.push(("limit", BATCH_TEXTS_MAX.to_string()));
        terms.push(("writable", "true".to_owned()));
        let mut again = Vec::new();
        loop {
            let page = match (self.call.client).unembedded(model, vector.as_slice().len(), &terms) {
                // An agent that may only read relies on the vectors of others.
                Err(ClientError::Problem { status: 403, .. }) => return Ok(false),
                page => page?,
            };
            let mut claims = page.claims;
            let now = self.embedder.clock.monotonic();
            let resting = claims.extract_if(.., |it| self.failed.is_resting(&it.id, now));
            self.skipped += resting.count();
            again.extend(claims.extract_if(.., |it| self.failed.count(&it.id) > 0));
            if !self.fill_in_time(claims, BATCH_TEXTS_MAX)? {
                return Ok(true);
            }
            // The texts that have failed before go last, and singly.
            if page.cursor.is_none() {
                again.sort_by_key(|it| self.failed.count(&it.id));
                return Ok(!self.fill_in_time(again, 1)?);
            }
            if self.embedder.clock.monotonic() >= self.until {
                return Ok(true);
            }
            terms = with(&terms, "cursor", page.cursor);
        }
    }

    /// Sends these claims in batches of at most `count_max`. Returns false if the time is up.
    fn fill_in_time(
        &mut self,
        mut claims: Vec<UnembeddedClaim>,
        count_max: usize,
    ) -> Result<bool, CommandFailure> {
        while !claims.is_empty() {
            let count = self.embedder.batch_size(self.until);
            let Some(count) = count.or((!self.has_sent).then_some(1)) else {
                return Ok(false);
            };
            self.has_sent = true;
            let count = count.min(count_max).min(claims.len());
            self.fill(&Vec::from_iter(claims.drain(..count)))?;
        }
        Ok(true)
    }

    /// Stores the vectors of these claims.
    fn fill(&mut self, claims: &[UnembeddedClaim]) -> Result<(), CommandFailure> {
        let AgentEmbedder {
            service,
            clock,
            filling_pause,
            pace,
            ..
        } = self.embedder;
        let call = self.call;
        let began = clock.monotonic();
        host::lock(filling_pause).must_be_over(began)?;
        let key = &call.memory.key.secret;
        let dimensions = self.meaning.vector.as_slice().len();
        let done = (call.client).embed_claims(service, dimensions, claims, key, call.now());
        let done = done.inspect_err(|error| host::lock(filling_pause).begin(error, began))?;
        let now = clock.monotonic();
        for claim in done.skipped.iter().map(|(it, _)| it).chain(&done.suspects) {
            self.failed.note(&claim.id, now);
        }
        self.skipped += done.skipped.len();
        if let Some(error) = done.failure {
            host::lock(filling_pause).note(&error, began, now);
            return Err(error.into());
        }
        if done.skipped.is_empty() {
            host::lock(pace).note(claims.len(), now.saturating_sub(began));
        }
        Ok(())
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
