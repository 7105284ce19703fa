//! Types of reads: requests, answers and errors.

use super::{QuestionSelection, ResultDigest};
use api_types::access::SubjectScope;
use api_types::answer::ShownConfirmation;
use model::lens::{
    ClaimValue, HalfLife, KnownRule, Lens, LensSettings, LensTerms, Millionths,
    RequestedComparison, Resolution, Rule,
};
use model::record::{
    Assertion, ClaimMarks, Lifecycle, PredicateDefinition, SourceClass, Subject, Validity,
};
use model::{AgentId, Envelope, Question, RecordId, Stamp, ValidTime};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::{Arc, OnceLock};

/// Selects the candidate claims, which must match every field that is set. Other claims are listed
/// neither as candidates nor as excluded, but can still supersede claims. A question with no
/// matching claim is omitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ClaimFilter {
    /// Only claims with this author.
    pub agent: Option<AgentId>,
    /// Only claims that declare this tier.
    pub source_class: Option<SourceClass>,
    /// Only claims in this lifecycle state.
    pub lifecycle: Option<Lifecycle>,
    /// Only claims of this epoch.
    pub epoch: Option<RecordId>,
    /// Only claims that cite this source.
    pub source: Option<RecordId>,
    /// Omits this author's claims, to find what the answer would be without them.
    pub without: Option<AgentId>,
}

/// How many owners must respond to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Consistency {
    /// One node that owns the partition must respond to the read.
    #[default]
    One,
    /// All owners of the partition must respond to the read, and so must every node that may hold
    /// records on their behalf (hints).
    All,
}

/// The time at which claims must be valid to be candidates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ValidAt {
    /// Valid at the answer's `as_of` time, which defaults to now.
    #[default]
    AsOf,
    /// Validity periods are ignored.
    Any,
    /// One answer for each period of the question's timeline.
    Each,
    /// Like [`ValidAt::AsOf`], but if no claim counts then, uses the latest period in which one
    /// does.
    Latest,
    /// Only claims that are valid at the given moment are candidates.
    Moment(ValidTime),
}

impl ValidAt {
    /// Whether the time must be chosen from each question's timeline.
    pub fn needs_timeline(self) -> bool {
        matches!(self, Self::Each | Self::Latest)
    }
}

/// How much detail an answer shows for claims that did not win.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum AnswerDetail {
    /// Claims that did not win are shown with all their fields, like the winner.
    #[default]
    Full,
    /// Only the main fields: value, authors, time, confidence, tier and weight.
    Brief,
}

/// A validated query. The database fills in `as_of` if it is unset.
#[derive(Clone, Debug, PartialEq)]
pub struct QueryPlan {
    /// The questions to answer.
    pub selection: QuestionSelection,
    /// The claims to consider.
    pub filter: ClaimFilter,
    /// The lens that resolves the claims. `None` uses each question's default lens at the time of
    /// `as_of`.
    pub lens: Option<Lens>,
    /// Whether to read votes although no lens is named, because a default lens may count them.
    pub reads_votes: bool,
    /// Whether to read the replaced claims too, because an answer has turned out to depend on them.
    pub reads_past: bool,
    /// Overrides the predicate's way of comparing values.
    pub comparison: RequestedComparison,
    /// Ignores records accepted after this time. `None` reads everything accepted so far, and
    /// [`AnswerPage::as_of`] reports the time used.
    pub as_of: Option<Stamp>,
    /// The time at which a claim must be valid to be a candidate for the answer.
    pub valid_at: ValidAt,
    /// How fast the weight of a claim decays with age.
    pub half_life: HalfLife,
    /// How many of a partition's owners must respond to the read.
    pub consistency: Consistency,
    /// The greatest [`AnswerPage::freshness_ms`] that the client accepts.
    pub max_staleness_ms: Option<u64>,
    /// The maximum number of answers.
    pub limit: NonZeroUsize,
    /// Continues after this question. Questions are in ascending order of (subject, predicate), or
    /// nearest first in a similarity search.
    pub after: Option<Question>,
    /// Resumes a single question at this period, taken from [`AnswerPage::next_period`].
    pub first_period: Option<Validity>,
    /// How much detail is shown for claims that did not win.
    pub detail: AnswerDetail,
    /// Which part of long lists of claims is shown.
    pub claims: ClaimWindow,
    /// Whether answers before lens version 6 also include lists and citations.
    pub statements: bool,
}

/// The part of each list of claims that an answer shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimWindow {
    /// The number of claims to skip.
    pub from: usize,
    /// The maximum number of claims to show.
    pub max: usize,
}

impl ClaimWindow {
    /// The window that shows all claims.
    pub const ALL: Self = Self {
        from: 0,
        max: usize::MAX,
    };

    /// Returns the part of `list` inside the window.
    pub fn of<T>(self, list: &[T]) -> &[T] {
        let shown = list.get(self.from..).unwrap_or_default();
        shown.get(..self.max).unwrap_or(shown)
    }
}

impl QueryPlan {
    /// Creates the most common plan: one question, with all its claims, as of now.
    pub fn about(Question { subject, predicate }: Question, lens: Lens) -> Self {
        Self {
            selection: QuestionSelection {
                subject: Some(subject),
                predicate: Some(predicate),
                ..QuestionSelection::default()
            },
            ..Self::every(lens)
        }
    }

    /// Creates a plan for one question, using the default lens if `lens` is `None`.
    pub fn by_default(question: Question, lens: Option<Lens>) -> Self {
        Self {
            lens,
            ..Self::about(question, Rule::None.into())
        }
    }

    /// Returns a copy of this plan that selects only `question`.
    #[must_use]
    pub fn on(&self, question: &Question) -> Self {
        let mut plan = Self {
            after: None,
            ..self.clone()
        };
        plan.selection.subject = Some(question.subject.clone());
        plan.selection.predicate = Some(question.predicate.clone());
        plan.selection.prefix = None;
        plan.selection.tail = None;
        plan.selection.part_of = None;
        plan
    }

    /// The rule of the requested lens; `None` if the default lens applies.
    pub fn rule(&self) -> Option<Rule> {
        self.lens.map(|lens| lens.rule)
    }

    /// Creates a plan over all questions and claims as of now, with a limit of one answer.
    pub fn every(lens: Lens) -> Self {
        Self {
            selection: QuestionSelection::default(),
            filter: ClaimFilter::default(),
            lens: Some(lens),
            reads_votes: false,
            reads_past: false,
            comparison: RequestedComparison::default(),
            as_of: None,
            valid_at: ValidAt::default(),
            half_life: HalfLife::Off,
            consistency: Consistency::One,
            max_staleness_ms: None,
            limit: NonZeroUsize::MIN,
            after: None,
            first_period: None,
            detail: AnswerDetail::Full,
            claims: ClaimWindow::ALL,
            statements: false,
        }
    }

    /// Prevents relaying, for a caller that inspects [`AnswerPage::answers`]. It sets an empty
    /// claim window, since only answers that show all claims are relayed as text.
    #[must_use]
    pub fn unrelayed(self) -> Self {
        let claims = ClaimWindow { from: 0, max: 0 };
        Self { claims, ..self }
    }

    /// Returns the parameters for the lens, once the database has chosen `as_of`.
    pub fn terms(&self, as_of: Stamp) -> LensTerms {
        LensTerms {
            as_of,
            valid_at: match self.valid_at {
                ValidAt::AsOf | ValidAt::Each | ValidAt::Latest => Some(as_of.into()),
                ValidAt::Any => None,
                ValidAt::Moment(moment) => Some(moment),
            },
            half_life: self.half_life,
            comparison: self.comparison,
            statements: self.statements,
            include_inactive: self.filter.lifecycle.is_some_and(|it| !it.is_active()),
        }
    }
}

/// The answers to a query.
#[derive(Clone, Debug, PartialEq)]
pub struct AnswerPage {
    /// The answers, sorted by question. They depend only on the record set, the plan and `as_of`.
    pub answers: Vec<Arc<ResolvedQuestion>>,
    /// The single answer, if another node resolved it. `answers` is then empty.
    pub relayed: Option<RelayedAnswer>,
    /// The last question answered, if there may be more after it.
    pub next: Option<Question>,
    /// The first period of the question `next` that did not fit on this page.
    pub next_period: Option<Validity>,
    /// The answers cover records accepted up to this time.
    pub as_of: Stamp,
    /// The lens version and default lens in force at `as_of`.
    pub lenses: LensSettings,
    /// The epoch of the placement table; 0 in a cluster of one.
    pub placement_epoch: u64,
    /// How many copies of the data were read to answer the query.
    pub copies_consulted: u16,
    /// How stale the data read may be, in milliseconds; `None` if that is unknown.
    pub freshness_ms: Option<u64>,
    /// Answers as of this time or earlier never change again.
    pub stable_at: Option<Stamp>,
    /// Questions left unanswered because one of their claims is damaged here, and omitting it might
    /// change the answer.
    pub damaged: Vec<DamagedQuestion>,
    /// Whether a node has lost records of the partitions that were read, and has not recovered
    /// them.
    pub may_be_incomplete: bool,
    /// Whether the answering node lags behind the others, or it or its zone is cut off from them.
    pub is_stale: bool,
    /// Questions with too many claims for one answer, so that only their newest claims count.
    pub abridged: Vec<AbridgedQuestion>,
    /// The subject and its other names, if aliases were followed.
    pub names: Vec<Subject>,
    /// Subjects and predicates of this page with so many names that no alias of theirs was
    /// followed.
    pub too_many_names: BTreeSet<String>,
}

impl AnswerPage {
    /// Whether a question of the page may have no claim that counts.
    pub fn may_lack_candidates(&self) -> bool {
        // Claim text cannot fake these patterns, because its quotation marks are escaped.
        let lacks_a_claim =
            |text: &str| !text.contains("\"winner\":{") || text.contains("\"gold_standard\"");
        let is_gold = |answer: &ResolvedQuestion| {
            let mut decisions = answer.resolution.summary.iter().flat_map(|it| &it.decision);
            decisions.any(|decision| decision.is_gold)
        };
        self.relayed.iter().any(|it| lacks_a_claim(it.text.get()))
            || (self.answers.iter())
                .any(|it| it.claims.len() == it.resolution.excluded.len() || is_gold(it))
    }

    /// Whether any claim on the page has a reference as its value.
    pub fn has_references(&self) -> bool {
        let mut claims = self.answers.iter().flat_map(|it| &it.claims);
        self.relayed
            .iter()
            .any(|it| it.text.get().contains("\"type\":\"Reference\""))
            || claims.any(|it| matches!(it.assertion.object, model::record::Object::Reference(_)))
    }

    /// Appends another page with the same `as_of`, and merges the metadata so that it holds for
    /// both.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.answers.extend(other.answers);
        self.damaged.extend(other.damaged);
        self.may_be_incomplete |= other.may_be_incomplete;
        self.is_stale |= other.is_stale;
        self.abridged.extend(other.abridged);
        let new = |name: &Subject| !self.names.contains(name);
        let names = other.names.into_iter().filter(new).collect::<Vec<_>>();
        self.names.extend(names);
        self.too_many_names.extend(other.too_many_names);
        Self {
            next: other.next,
            next_period: other.next_period,
            placement_epoch: self.placement_epoch.min(other.placement_epoch),
            copies_consulted: self.copies_consulted.min(other.copies_consulted),
            freshness_ms: self
                .freshness_ms
                .zip(other.freshness_ms)
                .map(|(a, b)| a.max(b)),
            stable_at: self.stable_at.min(other.stable_at), // `None` sorts first
            ..self
        }
    }
}

/// A question with too many claims for one answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbridgedQuestion {
    /// The subject and predicate that have too many claims.
    pub question: Question,
    /// The number of claims that were ignored, all accepted before those that count.
    pub claims_left_out: u64,
}

/// A question that this node cannot answer because a claim is damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedQuestion {
    /// The subject and predicate of the damaged claim.
    pub question: Question,
    /// The human-readable position of the first damaged claim.
    pub position: String,
}

/// A question as a lens resolved it. The numbers in `resolution` are indexes into `claims`.
#[derive(Clone, Debug, PartialEq)]
pub struct ResolvedQuestion {
    /// The subject and predicate that the lens resolved.
    pub question: Question,
    /// The period that this answer covers, if it was chosen from the question's timeline.
    pub period: Option<Validity>,
    /// The number of other contested periods, if only the most contested one is listed.
    pub other_periods: usize,
    /// Every claim that the lens saw.
    pub claims: Vec<ClaimView>,
    /// The result of applying the lens to `claims`.
    pub resolution: Resolution,
    /// The reasons given for retracting or quarantining claims, by the id of the retraction.
    pub retraction_reasons: BTreeMap<RecordId, String>,
    /// The title of the source that the winner cites, if one of the winner's authors signed that
    /// source.
    pub winning_source: Option<String>,
    /// The excluded claims that clients are not shown.
    pub unlisted: UnlistedPast,
    /// The cached JSON of this answer.
    pub printed: PrintedAnswer,
}

/// The part of a question's past that an answer leaves out. By default that is nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnlistedPast {
    /// The indexes of the excluded claims that were read, but are too old to be listed.
    pub claims: BTreeSet<usize>,
    /// Whether there may be claims that are not listed, read or not.
    pub may_exist: bool,
    /// Whether unread claims may change the answer, so that the node must read the question again.
    pub may_matter: bool,
}

impl ResolvedQuestion {
    /// The sum of [`ClaimView::page_cost`] over the answer's claims.
    pub fn page_cost(&self) -> usize {
        self.claims.iter().map(ClaimView::page_cost).sum()
    }

    /// Whether any of the claims has a validity period.
    pub fn is_dated(&self) -> bool {
        self.claims
            .iter()
            .any(|claim| claim.assertion.validity.is_bounded())
    }

    /// The claims that are not excluded.
    pub fn candidates(&self) -> impl Iterator<Item = &ClaimView> {
        let excluded = self.resolution.excluded.iter();
        let excluded: BTreeSet<_> = excluded.map(|excluded| excluded.claim).collect();
        let claims = self.claims.iter().enumerate();
        claims.filter_map(move |(number, claim)| (!excluded.contains(&number)).then_some(claim))
    }
}

/// An answer that another node resolved and serialised, with its claim ids for the audit log.
#[derive(Clone, Debug)]
pub struct RelayedAnswer {
    /// The answer as JSON.
    pub text: Arc<RawValue>,
    /// The ids of the first claims that were considered.
    pub ids: Vec<RecordId>,
    /// The total number of claims that were considered.
    pub claims: u64,
}

impl PartialEq for RelayedAnswer {
    fn eq(&self, other: &Self) -> bool {
        (self.text.get(), &self.ids, self.claims) == (other.text.get(), &other.ids, other.claims)
    }
}

/// Caches an answer's JSON for each level of detail. It is derived from the answer, so all values
/// compare equal.
#[derive(Clone, Debug, Default)]
pub struct PrintedAnswer {
    full: PrintedForm,
    brief: PrintedForm,
}

/// An answer's cached JSON at one level of detail.
#[derive(Clone, Debug, Default)]
pub struct PrintedForm {
    text: OnceLock<Arc<RawValue>>,
    /// The digest of a result that contains only this answer.
    pub digest: ResultDigest,
}

impl PrintedAnswer {
    /// Returns the cache entry for a level of detail.
    pub fn with(&self, detail: AnswerDetail) -> &PrintedForm {
        match detail {
            AnswerDetail::Full => &self.full,
            AnswerDetail::Brief => &self.brief,
        }
    }
}

impl PrintedForm {
    /// Returns the cached JSON, calling `make` on first use.
    pub fn get_or_make(&self, make: impl FnOnce() -> Arc<RawValue>) -> Arc<RawValue> {
        Arc::clone(self.text.get_or_init(make))
    }
}

impl PartialEq for PrintedAnswer {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// A claim as an answer shows it.
#[derive(Clone, Debug, PartialEq)]
pub struct ClaimView {
    /// The id of the claim.
    pub id: RecordId,
    /// When a node accepted the claim.
    pub received_at: Stamp,
    /// The claim's similarity to the searched vector or image, in millionths.
    pub likeness: Option<Millionths>,
    /// The claim's content. If an edition confirms the claim, the date and source are the
    /// edition's. Its authors are identities.
    pub assertion: Assertion,
    /// The keys that signed the claim, if they differ from its authors; otherwise empty.
    pub signed_by: Vec<AgentId>,
    /// The edition that confirms the claim, if any.
    pub confirmed: Option<Box<ShownConfirmation>>,
    /// The moment at which its authors have ended the claim's value, if they have.
    pub ends_at: Option<ValidTime>,
}

impl ClaimView {
    /// Whether this claim is the end of a value.
    pub fn is_end(&self) -> bool {
        let claim = &self.assertion;
        ClaimMarks::of(claim.meta.pairs()).mark_an_end(claim.lifecycle, claim.validity)
    }

    /// Whether the claim gives way to one that is valid in `period`.
    pub fn spares(&self, period: Validity) -> bool {
        let claim = &self.assertion;
        let made_at = model::lens::clamped(claim.timestamp, self.received_at);
        ClaimMarks::of(claim.meta.pairs()).spare(claim.validity, made_at, period)
    }

    /// The claim's validity up to the end of its value.
    pub fn period(&self) -> Validity {
        self.assertion.validity.until(self.ends_at)
    }

    /// The number of short claims that take as much memory as this one. A page of periods or steps
    /// is limited by this cost, because it has a copy of the claim for each of them.
    pub fn page_cost(&self) -> usize {
        const SHORT_CLAIM_BYTES: usize = 512;
        let claim = &self.assertion;
        let text = match ClaimValue::from(&claim.object) {
            ClaimValue::Text(text) | ClaimValue::Reference(text) => text.len(),
            ClaimValue::Number(_) | ClaimValue::Boolean(_) => 0,
        };
        let meta = claim
            .meta
            .pairs()
            .map(|(key, value)| key.len() + value.len());
        1 + (text + meta.sum::<usize>() + size_of_val(claim.vector.as_slice())) / SHORT_CLAIM_BYTES
    }
}

/// A predicate as a curator defined it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinedPredicate {
    /// The id of the defining record.
    pub id: RecordId,
    /// The predicate's meaning, cardinality, type and unit, as the curator signed them.
    pub definition: PredicateDefinition,
}

/// A request to list the rules for predicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RulePlan {
    /// Only the rule that applies to this question.
    pub question: Option<Question>,
    /// Only rules that apply to one of these subjects.
    pub within: SubjectScope,
}

/// A predicate rule that is in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedRule {
    /// The curator's order of sources, fallback and synonyms for the predicate.
    pub known: Arc<KnownRule>,
    /// The rule that overrides this one: it has the same prefix, under a more preferred name of the
    /// predicate.
    pub shadowed_by: Option<RecordId>,
}

/// A record as it was signed, and when it was accepted.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredEnvelope {
    /// The record's body, with one signature per author.
    pub envelope: Envelope,
    /// When a node accepted the record.
    pub received_at: Stamp,
    /// For a vote, the state of its target on this node.
    pub target: Option<VoteTarget>,
}

model::named_enum! {
    /// The state of the claim that a vote refers to.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum VoteTarget {
        /// The claim that was voted on is stored on this node, under the vote's subject.
        Known = "known",
        /// The claim that was voted on is not stored on this node, but may arrive later.
        Unknown = "unknown",
        /// The target has a different subject, so the vote never counts.
        Misrouted = "misrouted",
        /// The claim that was voted on has been erased.
        Erased = "erased",
    }
}

/// An opaque position in an export, valid only for the database that issued it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportPosition(pub u64);

/// A page of an export.
#[derive(Clone, Debug, PartialEq)]
pub struct ExportPage {
    /// The records, in log order.
    pub envelopes: Vec<Envelope>,
    /// Where to continue; `None` at the end.
    pub next: Option<ExportPosition>,
    /// The number of damaged log ranges that this page skipped.
    pub damaged: usize,
}

/// Why a read was not answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// A required component is not ready, for instance while the index is rebuilt. Retry, or ask
    /// another node.
    #[error("not ready: {what}")]
    NotReady {
        /// A human-readable description of the component that is not ready.
        what: String,
    },
    /// A required record is damaged on disk. Retry, though it may never be repaired.
    #[error("not ready: {what}")]
    Damaged {
        /// A human-readable description of the record and its position.
        what: String,
    },
    /// A required node did not respond. Retry.
    #[error("no answer from {who}")]
    Unavailable {
        /// A human-readable description of the nodes that did not respond.
        who: String,
        /// Seconds to wait before retrying.
        retry_after_s: u32,
    },
    /// One question has more claims than a read may take. Narrow the query.
    #[error("more than {max} claims on one question")]
    TooManyClaims {
        /// The maximum number of claims that are read.
        max: usize,
    },
    /// The claims on one question exceed the size limit of a read. Narrow the query.
    #[error("more than {bytes_max} bytes of claims on one question")]
    TooLarge {
        /// The most bytes that are read.
        bytes_max: u64,
    },
    /// The subjects have vectors, but none of this length. Use the model that made them.
    #[error("the vector has {asked} elements, and the stored ones have {stored}")]
    VectorLength {
        /// The number of elements in the query's vector.
        asked: usize,
        /// The length of the longest stored vector.
        stored: u64,
    },
    /// A parameter would make the read exceed its memory limit, or does not suit the stored values.
    /// Change the query.
    #[error(transparent)]
    TooBroad(model::InputRefusal),
    /// A parameter needs a format version that is not active. Finish the upgrade.
    #[error(transparent)]
    Unsupported(model::InputRefusal),
    /// Too many requests are in flight. Retry a little later.
    #[error("overloaded")]
    Overloaded,
    /// An internal error, which the node has already logged. Retry on another node.
    #[error("internal fault")]
    Fault,
}

/// Why looking up a record failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// No record with that id exists.
    #[error("no such record")]
    NotFound,
    /// The record was erased; only its id remains.
    #[error("the record was erased")]
    Erased,
    /// The read itself failed.
    #[error(transparent)]
    Read(#[from] ReadError),
}
