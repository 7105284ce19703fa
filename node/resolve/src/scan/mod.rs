//! Scans one node's log for its claims on some questions, without resolving them.
//!
//! The coordinator of a query requests scans from nodes, itself included, and resolves the results.
//! This module does not choose the nodes.

mod by_agent;
pub mod companions;
pub(crate) mod hints;
pub mod linked_authors;
pub mod recent;
pub mod selection;
pub mod similar;
mod standing_claims;
pub mod sweep;
pub(crate) mod vote_counts;

use crate::curation::aliases::set::AliasCache;
use crate::curation::curated::{CuratedOutcomes, retractions_by, said_by};
use crate::curation::editions::EditionCache;
use crate::curation::global_memo::GlobalMemo;
use crate::curation::identities::IdentityCache;
use crate::curation::imports::ImportCache;
use crate::curation::judgements::is_under;
use crate::curation::learned::LearnedCache;
use crate::curation::merge_starts::StartCache;
use crate::curation::predicates::has_one_value;
use crate::curation::rules::RuleCache;
use crate::embeddings::read_embeddings;
use crate::error::to_client_error;
use crate::plan::ANSWER_STATEMENTS;
use crate::scan::by_agent::claims_of_agent;
use crate::scan::hints::{HINTS_READ_MAX, question_of, scan_hints};
use crate::scan::linked_authors::LinkedAuthors;
use crate::scan::recent::RecentCheck;
use crate::scan::similar::VectorIndex;
use crate::scan::similar::nearest_questions;
use crate::scan::standing_claims::StandingClaims;
use crate::scan::sweep::ClaimSweep;
use crate::scan::vote_counts::VoteCounts;
use host::used_share::UsedShare;
use model::lens::{AuthorStanding, LensFeature, StoredBallot, VoteCount, VotePoll};
use model::{AgentId, Home, Question, QuestionSelector, RecordId, Stamp};
use plans::ReadError;
use proto::{ScanRequest, VoteForm};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{
    self, IdLookup, PostedRecords, PostingsEnd, StatementDepth, StoreReader, answers,
};
use storage::stored::StoredRecord;

/// Before lens version 7, a question with at most this many claims is read in full. Beyond that,
/// authors' replaced claims are skipped where that cannot change the answer.
const WHOLE_CLAIMS_MAX: usize = 1_000;
/// Like [`WHOLE_CLAIMS_MAX`], for the size of the claims.
const WHOLE_BYTES_MAX: u64 = 4 << 20;
/// An author's older claims are skipped only if there are more than this. Fewer are quicker to read
/// than to prove needless.
const SPARE_CLAIMS: usize = 8;
/// The smallest depth that can show that older statements are replaced.
const LEAST_DEPTH: StatementDepth = StatementDepth {
    statements: 2,
    spare_claims: 0,
};
/// A read that needs all claims on a question fails if there are more than this.
pub(crate) const QUESTION_CLAIMS_MAX: usize = ScanLimits::SHARED.claims;
/// Maximum number of superseding claims read per claim and agent.
const SUCCESSORS_MAX: usize = 100;
/// Maximum size of the claims that a scan of several questions holds in memory, per core.
pub const SCAN_BYTES_MAX: u64 = ScanLimits::SHARED.bytes;
/// Maximum number of questions that one scan examines. It then returns a cursor, however few
/// matched.
const SCAN_LOOKS_MAX: usize = 20_000;

/// Number of votes read when only the newest are requested.
pub const VOTES_NEWEST: usize = 100;

/// Size limits of a scan. If a question exceeds them, only its newest claims are read if the caller
/// allows that; otherwise the scan fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanLimits {
    /// Maximum number of claims read for one question.
    pub claims: usize,
    /// Maximum size of one question's claims.
    claims_bytes: u64,
    /// Maximum total size, including retractions and votes. A scan ends before the question that
    /// would exceed it.
    pub bytes: u64,
}

impl ScanLimits {
    /// Limits for ordinary scans, many of which run concurrently.
    const SHARED: Self = Self {
        claims: 100_000,
        claims_bytes: 24 << 20,
        bytes: 32 << 20,
    };
    /// Limits for one large question, which takes about 400 MB to resolve. A coordinator runs one
    /// such scan at a time.
    const ALONE: Self = Self {
        claims: 200_000,
        claims_bytes: 96 << 20,
        bytes: 128 << 20,
    };

    /// Returns the limits that apply to `request`.
    pub fn of(request: &ScanRequest) -> Self {
        if request.is_large {
            Self::ALONE
        } else {
            Self::SHARED
        }
    }
}

/// Caches that speed up reads of a node's store. They never change a result.
#[derive(Debug)]
pub struct ReadCaches {
    /// The value of [`WHOLE_CLAIMS_MAX`], which tests lower.
    pub(crate) whole_claims_max: usize,
    /// The [`StatementDepth::spare_claims`] of scans.
    pub spare_claims: usize,
    /// The text index. If `None`, vectors are read from the log.
    pub text: Option<Arc<dyn VectorIndex>>,
    pub(crate) polls: VoteCounts,
    pub(crate) outcomes: CuratedOutcomes,
    pub(crate) learned: LearnedCache,
    /// The aliases in force.
    pub aliases: AliasCache,
    pub(crate) editions: EditionCache,
    pub(crate) global: GlobalMemo,
    /// The register of imports.
    pub imports: ImportCache,
    pub(crate) rules: RuleCache,
    pub(crate) merge_starts: StartCache,
    /// The key links, and the identities that they make.
    pub identities: IdentityCache,
    /// The largest share of [`ScanLimits::ALONE`] that the needed claims of a question have taken.
    pub largest_question: UsedShare,
}

impl Default for ReadCaches {
    fn default() -> Self {
        Self {
            whole_claims_max: WHOLE_CLAIMS_MAX,
            spare_claims: SPARE_CLAIMS,
            text: None,
            polls: VoteCounts::default(),
            outcomes: CuratedOutcomes::default(),
            learned: LearnedCache::default(),
            aliases: AliasCache::default(),
            editions: EditionCache::default(),
            global: GlobalMemo::default(),
            imports: ImportCache::default(),
            rules: RuleCache::default(),
            merge_starts: StartCache::default(),
            identities: IdentityCache::default(),
            largest_question: UsedShare::default(),
        }
    }
}

/// A record found by a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScannedRecord {
    /// The record as it is stored.
    pub record: StoredRecord,
    /// Whether the node holds the record only as a hint for its owners.
    pub hint: bool,
}

/// A question, and the records that a scan found for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScannedQuestion {
    /// The subject and predicate.
    pub question: Question,
    /// The claims and their retractions, plus any requested individual votes and embeddings.
    pub claims: Vec<ScannedRecord>,
    /// The log position of the first damaged record, for display. If set, an answer might be wrong.
    pub damaged: Option<String>,
    /// Each claim's vote tally, if tallies were requested.
    pub polls: BTreeMap<RecordId, VotePoll>,
    /// Number of older claims left out because the question exceeds the scan's limits.
    pub left_out: u64,
    /// Other questions on this subject that a rule answers from the same source. Scans leave this
    /// empty: see [`companions`].
    pub companions: Vec<Self>,
    /// The identities of the claims' signers. Empty until the claims are resolved.
    pub linked_authors: LinkedAuthors,
}

impl ScannedQuestion {
    /// A question with all its records, as an owner holds them.
    pub fn of(question: Question, records: Vec<StoredRecord>) -> Self {
        let owned = |record| ScannedRecord {
            record,
            hint: false,
        };
        Self {
            question,
            claims: records.into_iter().map(owned).collect(),
            damaged: None,
            polls: BTreeMap::new(),
            left_out: 0,
            companions: Vec::new(),
            linked_authors: LinkedAuthors::default(),
        }
    }

    /// Iterates over the records of this question and its companions.
    pub fn all_records(&self) -> impl Iterator<Item = &StoredRecord> {
        let all = std::iter::once(self).chain(&self.companions);
        all.flat_map(|it| &it.claims).map(|held| &held.record)
    }

    /// Whether this question or a companion has a claim that was accepted after `time`.
    pub fn has_claim_after(&self, time: Stamp) -> bool {
        (self.all_records()).any(|it| it.stamp() > time && it.assertion().is_some())
    }

    /// Whether a scan of each author's newest `statements` may have skipped older claims.
    pub fn may_be_cut(&self, statements: u32) -> bool {
        let mut all = std::iter::once(self).chain(&self.companions);
        let depth = StatementDepth {
            statements: statements as usize,
            spare_claims: 0,
        };
        let has_long_author = |found: &Self| {
            let mut counts = BTreeMap::<AgentId, usize>::new();
            for key in found.claims.iter().flat_map(|held| held.record.agents()) {
                *counts.entry(key).or_default() += 1;
            }
            let mut counts = counts.into_values().enumerate();
            counts.any(|(place, count)| count >= depth.of_author(place))
        };
        all.any(|it| it.claims.len() >= depth.statements && has_long_author(it))
    }

    /// Merges another question's records into this one.
    pub fn join(&mut self, other: Self) {
        self.claims.extend(other.claims);
        self.damaged = self.damaged.take().or(other.damaged);
        self.polls.extend(other.polls);
        self.left_out += other.left_out;
    }

    /// Returns the total size of the question's records.
    pub fn bytes(&self) -> u64 {
        self.claims.iter().map(|held| length(&held.record)).sum()
    }
}

/// The questions and records that a scan found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScanResult {
    /// The questions found, in ascending order.
    pub found: Vec<ScannedQuestion>,
    /// The last question scanned, from which to resume. `None` if the scan reached the end.
    pub looked_to: Option<Question>,
    /// Retractions and votes that this node holds as hints for other nodes. They name only a target
    /// record, so this node cannot group them by question.
    pub loose: Vec<StoredRecord>,
}

/// Why a scan failed.
#[derive(Debug)]
pub enum ScanError {
    /// Reading the store failed.
    Read(store::ReadError),
    /// The caller cancelled the scan.
    Abandoned,
    /// The scan would read more than [`HINTS_READ_MAX`] hints.
    TooManyHints,
    /// A hint is damaged on disk, and its question is unknown.
    DamagedHint,
    /// Searching the text index failed.
    Search(ReadError),
    /// Too many vectors are still unindexed to read them from the log.
    LoadingVectors,
}

impl ScanError {
    /// Converts this scan failure into the error that the client receives.
    pub fn to_read_error(&self) -> ReadError {
        let not_ready = |what: String| ReadError::NotReady { what };
        match self {
            Self::Read(error) => to_client_error(error),
            Self::Abandoned => ReadError::Overloaded,
            Self::TooManyHints => not_ready(format!(
                "more than {HINTS_READ_MAX} records await delivery to other nodes; retry after \
                 they are delivered, or with consistency=one"
            )),
            Self::Search(error) => error.clone(),
            Self::LoadingVectors => not_ready("the vectors are still being indexed".to_owned()),
            Self::DamagedHint => not_ready(
                "a record awaiting delivery to other nodes is damaged on disk; retry once those \
                 nodes have the record, or with consistency=one"
                    .to_owned(),
            ),
        }
    }
}

impl From<store::ReadError> for ScanError {
    fn from(error: store::ReadError) -> Self {
        Self::Read(error)
    }
}

/// Scans this node's own records or, if requested, its hints. Checks `abandoned` between questions.
pub fn scan(
    reader: &StoreReader,
    caches: &ReadCaches,
    (request, standing): (&ScanRequest, &AuthorStanding),
    abandoned: &AtomicBool,
) -> Result<ScanResult, ScanError> {
    if request.hints {
        return scan_hints(reader, request, abandoned);
    }
    let standing = &*(caches.identities).standing(reader, standing, request.as_of)?;
    let sweep = ClaimSweep {
        reader,
        caches,
        request,
        standing,
    };
    if let Some(scanned) = sweep.scan(abandoned)? {
        return Ok(scanned);
    }
    let source = match &request.selector {
        proto::ScanSelector::Near(near, scope) => {
            let wanted = usize::try_from(request.limit).unwrap_or(usize::MAX);
            let wanted = (&request.homes, wanted);
            let indexes = (reader, caches.text.as_deref());
            QuestionSource::Listed(nearest_questions(indexes, (near, scope), wanted)?)
        }
        proto::ScanSelector::Indexed(QuestionSelector::Origin(origin))
            if *origin == ReferenceAnchor::QUARANTINE.0 =>
        {
            QuestionSource::Listed(quarantined(reader, standing, request.as_of)?)
        }
        proto::ScanSelector::Indexed(QuestionSelector::Origin(origin))
            if standing.identities.is_linked(AgentId(*origin)) =>
        {
            let keys = standing.identities.keys(AgentId(*origin));
            QuestionSource::AnyOf(keys.map(|key| QuestionSelector::Origin(key.0)).collect())
        }
        proto::ScanSelector::Indexed(selector) => QuestionSource::Index(selector),
        proto::ScanSelector::Named(_) => unreachable!("the sweep handles named subjects"),
    };
    let is_ranked = matches!(request.selector, proto::ScanSelector::Near(..));
    let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
    let mut after = request.after.clone();
    let bytes_max = ScanLimits::of(request).bytes;
    let mut scanned = ScanResult::default();
    let mut looks = 0;
    let mut bytes_left = bytes_max;
    loop {
        let questions = match &source {
            QuestionSource::Listed(listed) => behind(listed, after.as_ref(), limit),
            QuestionSource::Index(selector) => reader.questions(selector, after.as_ref(), limit)?,
            QuestionSource::AnyOf(selectors) => {
                let mut all = BTreeSet::new();
                for selector in selectors {
                    all.extend(reader.questions(selector, after.as_ref(), limit)?);
                }
                behind(&all, None, limit)
            }
        };
        let last = questions.len() < limit;
        for question in questions {
            if abandoned.load(Ordering::Relaxed) {
                return Err(ScanError::Abandoned);
            }
            if request.homes.contains(Home::of(&question.subject)) {
                match claims(sweep, &question, bytes_left) {
                    Ok(found) if found.claims.is_empty() && found.damaged.is_none() => {}
                    Ok(found) => {
                        bytes_left = bytes_left.saturating_sub(found.bytes());
                        scanned.found.push(found);
                    }
                    // Stop here; the question may fit in the next scan.
                    Err(store::ReadError::TooLarge(_) | store::ReadError::TooMany(_))
                        if bytes_left < bytes_max =>
                    {
                        scanned.looked_to = after;
                        return Ok(scanned);
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            looks += 1;
            after = Some(question);
            // A similarity scan returns all its results in one page.
            let is_full = !is_ranked && scanned.found.len() == limit;
            if is_full || looks == SCAN_LOOKS_MAX {
                scanned.looked_to = after;
                return Ok(scanned);
            }
        }
        if last {
            return Ok(scanned);
        }
    }
}

/// Where a scan takes its questions from.
enum QuestionSource<'a> {
    /// A precomputed set of questions.
    Listed(BTreeSet<Question>),
    Index(&'a QuestionSelector),
    /// The questions of several selectors, one for each key of an identity.
    AnyOf(Vec<QuestionSelector>),
}

/// Returns the questions with claims that curators have ever quarantined, even if since released.
/// Reads each such claim.
fn quarantined(
    reader: &StoreReader,
    standing: &AuthorStanding,
    as_of: Stamp,
) -> Result<BTreeSet<Question>, store::ReadError> {
    let mut claims = BTreeSet::new();
    for curator in standing.all_curators() {
        let to = ReferenceAnchor::QUARANTINE.by_agent(curator);
        let relation = ReferenceKind::Quarantine;
        let mut take = |record: StoredRecord| {
            let target = record
                .retraction()
                .map(|signed| RecordId::from(&signed.body.target));
            claims.extend(target);
        };
        reader.visit_referring(to, relation, LogPosition::START, as_of, &mut take)?;
    }
    let mut questions = BTreeSet::new();
    for claim in claims {
        if let IdLookup::Found(record) = reader.get(&claim)? {
            questions.extend(question_of(&record));
        }
    }
    Ok(questions)
}

/// Returns the first `limit` questions that sort after `after`.
fn behind(questions: &BTreeSet<Question>, after: Option<&Question>, limit: usize) -> Vec<Question> {
    let from = after.map_or(Bound::Unbounded, Bound::Excluded);
    questions
        .range((from, Bound::Unbounded))
        .take(limit)
        .cloned()
        .collect()
}

/// Reads the claims needed to answer a question. Also returns the number of claims left out because
/// of size limits.
fn needed(
    sweep: ClaimSweep<'_>,
    question: &Question,
    bytes_max: u64,
) -> Result<(PostedRecords, u64), store::ReadError> {
    let ClaimSweep {
        reader,
        caches,
        request,
        standing,
    } = sweep;
    let ScanRequest { as_of, valid, .. } = *request;
    let whole = |max, bytes_max| {
        reader.claims(
            &question.subject,
            &question.predicate,
            as_of,
            max,
            bytes_max,
        )
    };
    let sweep = ClaimSweep {
        reader,
        caches,
        request,
        standing,
    };
    if let Some(found) = claims_of_agent(sweep, question, bytes_max)? {
        return Ok((found, 0));
    }
    if !request.abridge {
        let found = match (whole(QUESTION_CLAIMS_MAX, bytes_max), request.votes) {
            // Read only the requested claim. Its tally then includes voters who have since voted on
            // another claim.
            (
                Err(store::ReadError::TooLarge(_) | store::ReadError::TooMany(_)),
                VoteForm::Newest(claim),
            ) => only(reader, &claim, question)?,
            (found, _) => found?,
        };
        return Ok((found, 0));
    }
    let reads_recent = standing.has(LensFeature::RecentClaims);
    let limits = ScanLimits::of(request);
    let depth = |statements: u32| StatementDepth {
        statements: statements as usize,
        spare_claims: caches.spare_claims,
    };
    let check = || RecentCheck::new(reader, caches, standing, as_of, valid);
    let found = if reads_recent {
        let mut check = check().with_votes(request.votes);
        let depth = depth(request.recent_statements);
        let limits = (limits.claims, limits.claims_bytes.min(bytes_max));
        check.read(question, depth, limits)
    } else {
        whole(caches.whole_claims_max, WHOLE_BYTES_MAX.min(bytes_max))
    };
    match found {
        Err(store::ReadError::TooLarge(_) | store::ReadError::TooMany(_)) => {}
        found => return Ok((found?, 0)),
    }
    // The claims that count must not depend on the rest of this scan, so the question gets a scan
    // of its own.
    if bytes_max < limits.bytes {
        return Err(store::ReadError::TooLarge(bytes_max));
    }
    let limits = (limits.claims, limits.claims_bytes);
    if reads_recent {
        for depth in [depth(ANSWER_STATEMENTS), LEAST_DEPTH] {
            match check().read(question, depth, limits) {
                Err(store::ReadError::TooLarge(_) | store::ReadError::TooMany(_)) => {}
                found => return Ok((found?, 0)),
            }
        }
    } else if has_one_value(
        reader,
        &caches.aliases,
        standing,
        &question.predicate,
        as_of,
    )? {
        let mut claims = StandingClaims::new(reader, Cow::Borrowed(standing), as_of, valid);
        let mut words = reader.last_words(question, as_of, limits, |said| claims.cover(said))?;
        if !words.is_cut {
            let claims = std::mem::take(&mut words.claims);
            let is_missed = |agent: &&AgentId| words.leaves_out(agent);
            let about = (question, as_of);
            let found = with_successors((reader, standing), about, claims, is_missed)?;
            return Ok((found, 0));
        }
    }
    let (claims, left_out) = reader.newest_claims(question, as_of, limits.0, limits.1)?;
    // Truncation keeps each author's newest claims, but may drop a curator's claim while keeping
    // the one that it supersedes.
    let is_missed = |agent: &&AgentId| left_out > 0 && standing.curators.contains(agent);
    let found = with_successors((reader, standing), (question, as_of), claims, is_missed)?;
    Ok((found, left_out))
}

/// Reads a single claim by id. The result is empty unless it is a claim on `question`.
fn only(
    reader: &StoreReader,
    claim: &RecordId,
    question: &Question,
) -> Result<PostedRecords, store::ReadError> {
    let mut found = PostedRecords::default();
    match reader.get(claim)? {
        IdLookup::Found(record) => found.records.extend(Some(record).filter(answers(question))),
        IdLookup::Damaged(position) => found.damaged.push(position),
        IdLookup::Erased(_) | IdLookup::Absent => {}
    }
    Ok(found)
}

/// Extends a subset of a question's claims with the claims that supersede them. `is_missed` is true
/// for agents whose claims may not all be in the subset.
fn with_successors(
    (reader, standing): (&StoreReader, &AuthorStanding),
    (question, as_of): (&Question, Stamp),
    mut claims: PostedRecords,
    is_missed: impl Fn(&&AgentId) -> bool,
) -> Result<PostedRecords, store::ReadError> {
    let curators: Vec<_> = standing.curators.iter().filter(&is_missed).collect();
    let mut known: BTreeSet<_> = claims.records.iter().map(StoredRecord::id).collect();
    let mut looked_at = 0;
    while let Some(claim) = claims.records.get(looked_at) {
        looked_at += 1;
        let id = claim.id();
        let authors = claim.agents();
        let authors = standing.identities.keys_of_all(&authors);
        let authors = authors.iter().filter(&is_missed);
        let judges: Vec<_> = curators.iter().copied().chain(authors).collect();
        if judges.is_empty() {
            continue;
        }
        let about = (ReferenceAnchor::from(&id), ReferenceKind::Successor);
        let said = said_by(
            (reader, standing),
            about,
            judges,
            (Stamp::ZERO, as_of),
            SUCCESSORS_MAX,
        )?;
        claims.damaged.extend(said.damaged);
        let new = said.records.into_iter().filter(answers(question));
        claims
            .records
            .extend(new.filter(|record| known.insert(record.id())));
    }
    Ok(claims)
}

/// Reads the claims on one question, with their retractions and any requested votes.
pub fn claims(
    sweep: ClaimSweep<'_>,
    question: &Question,
    bytes_max: u64,
) -> Result<ScannedQuestion, store::ReadError> {
    let ClaimSweep {
        reader,
        caches,
        request,
        standing,
    } = sweep;
    let standing = (caches.identities).standing(reader, standing, request.as_of)?;
    let standing = &*standing.on(&[question.subject.as_str()]);
    let (found, left_out) = needed(ClaimSweep { standing, ..sweep }, question, bytes_max)?;
    let count = found.records.len() as u64 + left_out;
    let bytes: u64 = found.records.iter().map(length).sum();
    let by_count = count as f64 / ScanLimits::ALONE.claims as f64;
    let by_size = bytes as f64 / ScanLimits::ALONE.claims_bytes as f64;
    caches.largest_question.raise(by_count.max(by_size));
    let sweep = ClaimSweep {
        reader,
        caches,
        request,
        standing,
    };
    Ok(ScannedQuestion {
        left_out,
        ..with_judgements(sweep, question, found, bytes_max)?
    })
}

/// Adds the retractions and requested votes for the `found` claims. `standing` must already be
/// narrowed to their subject.
fn with_judgements(
    ClaimSweep {
        reader,
        caches,
        request,
        standing,
    }: ClaimSweep<'_>,
    question: &Question,
    mut found: PostedRecords,
    bytes_max: u64,
) -> Result<ScannedQuestion, store::ReadError> {
    let as_of = request.as_of;
    let can_count = |record: &StoredRecord| is_under(record, &question.subject, standing);
    let claims: Vec<_> = found
        .records
        .iter()
        .map(|claim| (claim.id(), claim.agents()))
        .collect();
    let mut bytes_left = bytes_max.saturating_sub(found.records.iter().map(length).sum());
    let mut add = |others: PostedRecords| {
        let routed = others.records.into_iter().filter(can_count);
        let before = found.records.len();
        found.records.extend(routed);
        bytes_left = bytes_left.saturating_sub(found.records.iter().skip(before).map(length).sum());
        found.damaged.extend(others.damaged);
        bytes_left
    };
    let retractions_of = |id: &RecordId, signers: &[AgentId]| {
        retractions_by((reader, standing), *id, signers, as_of)
    };
    for (id, authors) in &claims {
        let retractions = retractions_of(id, authors)?;
        for retraction in &retractions.records {
            add(retractions_of(&retraction.id(), &retraction.agents())?);
        }
        add(retractions);
    }
    if request.votes == VoteForm::Whole {
        let mut bytes_left = add(PostedRecords::default());
        for (id, _) in &claims {
            let relation = ReferenceKind::Vote;
            let votes =
                reader.referring(id.into(), relation, as_of, QUESTION_CLAIMS_MAX, bytes_left)?;
            bytes_left = add(votes);
        }
    }
    if let VoteForm::Newest(claim) = request.votes
        && claims.iter().any(|(id, _)| *id == claim)
    {
        let newest = reader.some_referring(
            (&claim).into(),
            ReferenceKind::Vote,
            PostingsEnd::Newest,
            as_of,
            VOTES_NEWEST,
        )?;
        found
            .records
            .extend(newest.records.into_iter().filter(can_count));
    }
    let polls = match request.votes {
        VoteForm::Counted | VoteForm::Newest(_) => {
            let polls = &caches.polls;
            polls.count((reader, standing), question, &found.records, as_of)?
        }
        VoteForm::None | VoteForm::Whole => BTreeMap::new(),
    };
    for (id, _) in claims.iter().filter(|_| request.embeddings) {
        let added = read_embeddings(reader, question.subject.as_str(), id, as_of)?;
        found.records.extend(added);
    }
    Ok(ScannedQuestion {
        damaged: found.damaged.first().map(ToString::to_string),
        polls,
        ..ScannedQuestion::of(question.clone(), found.records)
    })
}

/// Adds a vote on `claim` to the tally.
pub(crate) fn take(
    ballots: &mut VoteCount,
    vote: &StoredRecord,
    claim: &StoredRecord,
    standing: &AuthorStanding,
) {
    if let Some((signed, claim)) = vote.vote().zip(claim.assertion()) {
        ballots.take_linked(
            &StoredBallot::of(vote.id(), vote.stamp(), signed),
            claim.body.authors.as_slice(),
            &standing.identities,
        );
    }
}

fn length(record: &StoredRecord) -> u64 {
    record.archive().len() as u64
}
