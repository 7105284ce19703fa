//! Caches the answers to repeated questions until a record arrives that could change them.
//!
//! The store watches the reads behind an answer ([`storage::store::ReadWatch`]). The first new
//! record that one of those reads would have returned evicts the answer; no other record does. An
//! answer is cached only if it comes from this node's own store and does not change as time passes.
//!
//! A full cache admits only some of the small questions that miss it. A frequent question soon gets
//! in, while a client that scans all questions does not evict the others. Source: bimodal
//! insertion, Qureshi et al., ISCA 2007.

pub mod joined;

use crate::curation::aliases::composed_name;
use crate::derived::SizedLru;
use crate::error::{ContextError, to_client_error};
use crate::lens_context::ClaimContext;
use crate::question::LoadedQuestion;
use crate::scan::companions::CompanionFinder;
use crate::scan::sweep::ClaimSweep;
use crate::scan::{ReadCaches, SCAN_BYTES_MAX, claims};
use host::lock;
use joined::{AliasBasis, JoinedNames};
use model::lens::{AuthorStanding, HalfLife, LensTerms};
use model::{Question, Stamp, Timestamp};
use plans::{
    AbridgedQuestion, ClaimFilter, ClaimView, Consistency, QueryPlan, ReadError, ResolvedQuestion,
    ValidAt,
};
use proto::{ScanRequest, VoteForm};
use std::collections::hash_map::DefaultHasher;
use std::hash::{BuildHasher as _, BuildHasherDefault};
use std::sync::{Arc, Mutex, MutexGuard};
use storage::store::{self, ReadWatch, StoreReader};

/// Maximum number of claims in a cached answer. Larger answers are rare and use much memory.
const CLAIMS_MAX: usize = 1_024;
/// No answer may take more than one in this many bytes of the cache.
const LARGEST_SHARE: usize = 8;
/// The estimated memory of a cached answer without its claims, including its printed form.
const ANSWER_BYTES: usize = 2_048;
/// The estimated memory of a short claim in a cached answer, including its printed form.
const CLAIM_BYTES: usize = 1_536;
/// A text is held up to this many times: decoded, and printed at two levels of detail.
const TEXT_COPIES: usize = 3;
/// When the answer cache is full, only one in this many misses on questions with few claims adds an
/// entry.
const ADMITTED_ONE_IN: u64 = 16;
/// Maximum size of the claims on a small question: about fifty typical claims.
const SMALL_BYTES_MAX: u64 = 32 << 10;

/// The size of question that a read accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuestionSize {
    /// Only questions with few claims and no votes to count.
    Small,
    /// Large questions too, of which up to `SCAN_BYTES_MAX` of claims are read.
    Any,
}

/// A question that missed the cache and must be resolved.
#[derive(Debug)]
pub struct UncachedQuestion {
    /// The [`key`] under which the answer is cached.
    pub key: String,
    /// The query, which names one question.
    pub plan: QueryPlan,
    /// The names of the question, if the plan follows aliases.
    pub joined: Option<JoinedNames>,
    /// The time of the read, unless it finds later records.
    pub now: Stamp,
    /// The rulings that say whose records count.
    pub standing: Arc<AuthorStanding>,
}

/// The result of resolving a question from the local store.
#[derive(Debug)]
pub enum CacheableAnswer {
    /// The complete answer, which has been cached if eligible.
    Whole(Arc<ResolvedQuestion>),
    /// The question has more claims than an ordinary read takes, and needs a read of its own.
    Abridged(AbridgedQuestion),
    /// The question exceeds `QuestionSize::Small`. No claim was read.
    TooLarge,
    /// There is no answer, or a required record is damaged.
    Nothing,
}

/// An LRU cache of answers, keyed by query plan and bounded by bytes.
#[derive(Debug)]
pub struct AnswerCache(Mutex<CachedAnswer>);

#[derive(Debug)]
struct CachedAnswer {
    views: SizedLru<String, AnswerView>,
    /// The size of the answer that was cached last, as a forecast for the next one.
    last_bytes: usize,
    /// How many small questions have missed the cache.
    misses: u64,
}

#[derive(Debug)]
struct AnswerView {
    answer: Arc<ResolvedQuestion>,
    standing: Arc<AuthorStanding>,
    watch: Arc<ReadWatch>,
    /// When this entry expires: the next time that a claim's validity begins or ends, if ever.
    until: Option<Timestamp>,
    /// The aliases that the answer depends on, if its query follows aliases.
    aliases: Option<AliasBasis>,
}

impl AnswerView {
    /// Whether the cached answer is still correct at `now`.
    fn holds(&self, standing: &Arc<AuthorStanding>, now: Stamp) -> bool {
        self.until
            .is_none_or(|until| time_of(&self.answer.claims, now).ms() < until.ms())
            && self.watch.is_current()
            && (Arc::ptr_eq(&self.standing, standing) || self.standing == *standing)
    }
}

/// Returns the `as_of` of an answer with these claims: `now`, or the newest stamp if that is later.
fn time_of(claims: &[ClaimView], now: Stamp) -> Stamp {
    let seen = claims.iter().map(|claim| claim.received_at).max();
    seen.map_or(now, |seen| seen.max(now))
}

/// Returns the first time after `now` at which a claim's validity begins or ends.
fn next_change(question: &LoadedQuestion<'_>, now: Stamp) -> Option<Timestamp> {
    (question.bounds())
        .filter_map(|moment| Timestamp::from_ms(moment.ms().try_into().ok()?))
        .filter(|moment| moment.ms() > now.ms())
        .min()
}

/// Estimates the memory of a cache entry once its answer has been printed.
fn entry_bytes(key: &str, answer: &ResolvedQuestion, watch: &ReadWatch) -> usize {
    let claims = answer.claims.iter().map(|claim| &claim.assertion);
    let names = claims.map(|it| {
        it.subject.as_str().len() + it.predicate.as_str().len() + size_of_val(it.authors.as_slice())
    });
    let reasons = answer.retraction_reasons.values().map(String::len);
    let texts = key.len() + names.chain(reasons).sum::<usize>();
    ANSWER_BYTES + answer.page_cost() * CLAIM_BYTES + texts * TEXT_COPIES + watch.memory_bytes()
}

#[cfg(test)]
impl Default for AnswerCache {
    fn default() -> Self {
        Self::new(16 << 20)
    }
}

impl AnswerCache {
    /// Creates a cache that takes about `bytes_max` of memory when it is full.
    pub fn new(bytes_max: usize) -> Self {
        Self(Mutex::new(CachedAnswer {
            views: SizedLru::new(bytes_max),
            last_bytes: ANSWER_BYTES,
            misses: 0,
        }))
    }

    fn lock(&self) -> MutexGuard<'_, CachedAnswer> {
        lock(&self.0)
    }

    /// Returns the cached answer for `key`, if it is still valid at `now`, under `standing` and
    /// with the aliases of `joined`.
    pub fn get(
        &self,
        (key, joined): (&str, Option<&JoinedNames>),
        standing: &Arc<AuthorStanding>,
        now: Stamp,
    ) -> Option<Arc<ResolvedQuestion>> {
        let mut kept = self.lock();
        let view = kept.views.get(key)?;
        let has_same_aliases = |basis: &AliasBasis| joined.is_some_and(|it| basis.holds(it));
        if view.holds(standing, now) && view.aliases.as_ref().is_none_or(has_same_aliases) {
            return Some(Arc::clone(&view.answer));
        }
        kept.views.remove(key);
        None
    }

    /// Resolves a question by running the scan `request`, and caches the answer if eligible.
    pub fn make(
        &self,
        uncached: &UncachedQuestion,
        request: &ScanRequest,
        reader: &StoreReader,
        caches: &ReadCaches,
        size: QuestionSize,
    ) -> Result<CacheableAnswer, ReadError> {
        let UncachedQuestion { key, plan, now, .. } = uncached;
        let joined = uncached.joined.as_ref();
        let standing = Arc::clone(&uncached.standing);
        let is_small = size == QuestionSize::Small;
        if is_small && request.votes != VoteForm::None {
            return Ok(CacheableAnswer::TooLarge);
        }
        let selection = &plan.selection;
        let (Some(subject), Some(predicate)) =
            (selection.subject.clone(), selection.predicate.clone())
        else {
            return Ok(CacheableAnswer::Nothing);
        };
        let question = Question { subject, predicate };
        let watched = (!is_small || self.lock().admits()).then(|| reader.watched());
        let reader = watched.as_ref().map_or(reader, |(reader, _)| reader);
        let bytes_max = match size {
            QuestionSize::Small => SMALL_BYTES_MAX,
            QuestionSize::Any => SCAN_BYTES_MAX,
        };
        let sweep = ClaimSweep {
            reader,
            caches,
            request,
            standing: &standing,
        };
        let found = match joined {
            Some(joined) => joined.claims(sweep, &question, bytes_max),
            None => claims(sweep, &question, bytes_max),
        };
        let mut found = match found {
            Err(store::ReadError::TooLarge(_) | store::ReadError::TooMany(_)) if is_small => {
                return Ok(CacheableAnswer::TooLarge);
            }
            // The general read path allows more for all names together.
            Err(store::ReadError::TooLarge(_)) if joined.is_some() => {
                return Ok(CacheableAnswer::Nothing);
            }
            found => found.map_err(|error| to_client_error(&error))?,
        };
        if found.left_out > 0 {
            return Ok(CacheableAnswer::Abridged(AbridgedQuestion {
                question,
                claims_left_out: found.left_out,
            }));
        }
        let mut claim_context =
            ClaimContext::new(reader, caches, Arc::clone(&standing), request.as_of);
        let mut companions = CompanionFinder::new(reader, caches, &standing, request.as_of);
        let read = match joined {
            Some(joined) => {
                claim_context = claim_context.following(&joined.aliases);
                joined.read_companions(companions, plan, &mut found, sweep)
            }
            None => companions.read(plan, &mut found, sweep),
        };
        match read {
            Ok(()) => {}
            Err(ContextError::Read(ReadError::TooLarge { .. })) if joined.is_some() => {
                return Ok(CacheableAnswer::Nothing);
            }
            Err(ContextError::Damaged(_)) => return Ok(CacheableAnswer::Nothing),
            Err(ContextError::Read(error)) => return Err(error),
        }
        let seen = found.claims.iter().map(|held| held.record.stamp()).max();
        let time = seen.map_or(*now, |seen| seen.max(*now));
        // A cached answer's time is derived from its own claims, so no companion may be newer.
        if found.all_records().any(|it| it.stamp() > time) {
            return Ok(CacheableAnswer::Nothing);
        }
        // Check validity at `time`, not at the scan's later `as_of`, so that no claim expires
        // early.
        let terms = LensTerms {
            as_of: request.as_of,
            ..plan.terms(time)
        };
        let loaded = match LoadedQuestion::load(plan, terms, &found, &mut claim_context) {
            Ok(Some(loaded)) => loaded,
            Ok(None) | Err(ContextError::Damaged(_)) => return Ok(CacheableAnswer::Nothing),
            Err(ContextError::Read(error)) => return Err(error),
        };
        let answer = Arc::new(loaded.answer(&claim_context));
        if claim_context.lasts()
            && answer.claims.len() <= CLAIMS_MAX
            && let Some((_, watch)) = watched
            && watch.is_current()
        {
            let bytes = entry_bytes(key, &answer, &watch);
            let view = AnswerView {
                answer: Arc::clone(&answer),
                standing,
                watch,
                until: next_change(&loaded, time),
                aliases: joined.map(|joined| AliasBasis::of(joined, &found)),
            };
            self.lock().keep(key.clone(), view, bytes);
        }
        Ok(CacheableAnswer::Whole(answer))
    }
}

impl CachedAnswer {
    /// Decides whether to cache the answer to the next small question.
    fn admits(&mut self) -> bool {
        self.misses += 1;
        let has_room = self.views.has_room(self.last_bytes);
        // Hash the counter, so that no repeating pattern of queries excludes one question for ever.
        let lot = BuildHasherDefault::<DefaultHasher>::default().hash_one(self.misses);
        has_room || lot.is_multiple_of(ADMITTED_ONE_IN)
    }

    /// Inserts an answer, evicting the least recently used ones as needed.
    fn keep(&mut self, key: String, view: AnswerView, bytes: usize) {
        if bytes <= self.views.size_max() / LARGEST_SHARE {
            self.last_bytes = bytes;
            self.views.put(key, view, bytes);
        }
    }
}

/// Returns the cache key for a plan. `None` if it is not cacheable: it covers several questions, a
/// past time, or uses options that are rarely repeated. If the plan follows aliases, the key must
/// be [extended](JoinedNames::extend_key).
pub fn key(plan: &QueryPlan) -> Option<String> {
    let QueryPlan {
        selection,
        filter,
        lens,
        reads_votes,
        reads_past,
        comparison,
        valid_at,
        ..
    } = plan;
    let is_now =
        plan.as_of.is_none() && plan.after.is_none() && plan.consistency == Consistency::One;
    if !is_now
        || plan.half_life != HalfLife::Off
        || selection.part_of.is_some()
        || selection.subject.as_ref().and_then(composed_name).is_some()
        || selection.near.is_some()
        || selection.quarantined
        || selection.conflicts.is_some()
        || valid_at.needs_timeline()
    {
        return None;
    }
    let subject = selection.subject.as_ref()?;
    let predicate = selection.predicate.as_ref()?;
    let terms = (reads_votes, reads_past, comparison, filter, valid_at);
    let usual = (
        &false,
        &false,
        &Default::default(),
        &ClaimFilter::default(),
        &ValidAt::AsOf,
    );
    let terms = match terms == usual {
        true => String::new(),
        false => format!("{terms:?}"),
    };
    let rule = lens.map_or("", |lens| lens.rule.as_str());
    let epochs = match lens.is_some_and(|lens| lens.epoch_aware) {
        true => "epochs",
        false => "",
    };
    let statements = if plan.statements { "statements" } else { "" };
    // The newline is a safe separator: subjects and predicates contain no control characters.
    Some(
        [
            subject.as_str(),
            predicate.as_str(),
            rule,
            epochs,
            statements,
            &terms,
        ]
        .join("\n"),
    )
}

#[cfg(test)]
mod tests;
