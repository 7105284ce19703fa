//! Types of reads: requests, answers and errors.

use super::{ConflictFilter, ResultDigest};
use api_types::access::SubjectScope;
use api_types::answer::ShownConfirmation;
use model::lens::{
    HalfLife, KnownRule, Lens, LensSettings, LensTerms, Millionths, RequestedComparison,
    Resolution, Rule,
};
use model::near::SimilarityQuery;
use model::record::{
    Assertion, Lifecycle, Predicate, PredicateDefinition, SourceClass, Subject, Validity,
};
use model::search::SubjectPart;
use model::{AgentId, Envelope, Question, RecordId, Stamp, ValidTime};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::{Arc, OnceLock};

/// Which questions a query is about: those that match all that is given, every question if nothing
/// is.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct QuestionSelection {
    /// The subject itself. Never together with `prefix`.
    pub subject: Option<Subject>,
    /// The bytes that the subject begins with.
    pub prefix: Option<Subject>,
    /// The predicate.
    pub predicate: Option<Predicate>,
    /// Only claims that look like this: those that were found, which may not be all.
    pub near: Option<SimilarityQuery>,
    /// Whether claims under other names of a subject or a predicate count as claims on it.
    pub follow_aliases: bool,
    /// The list that these questions are a part of, where aliases are followed. A thing with names
    /// in several parts is shown in one of them.
    pub part_of: Option<WholeList>,
    /// Only questions with a claim that a curator has set aside.
    pub quarantined: bool,
    /// Only questions with such a conflict.
    pub conflicts: Option<ConflictFilter>,
    /// Of all these only what is about such subjects.
    pub within: SubjectScope,
}

impl QuestionSelection {
    /// Whether it names a subject and a predicate.
    pub fn is_one_question(&self) -> bool {
        self.subject.is_some() && self.predicate.is_some()
    }

    /// Whether the nearest questions come first, whatever their names.
    pub fn is_ranked(&self) -> bool {
        self.near.is_some() && self.subject.is_none()
    }

    /// Selects one part of the list.
    pub fn narrow(&mut self, part: SubjectPart) {
        let prefix = self.prefix.take();
        self.part_of = self.follow_aliases.then_some(WholeList { prefix });
        match part {
            SubjectPart::One(subject) => self.subject = Some(subject),
            SubjectPart::Beginning(prefix) => self.prefix = Some(prefix),
        }
    }
}

/// A list of questions that is read in several parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WholeList {
    /// The bytes that its subjects begin with.
    pub prefix: Option<Subject>,
}

/// Which claims may be candidates: those that match all that is given. Others are neither
/// candidates nor excluded, though they supersede as ever; a question without any claim left is not
/// answered at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ClaimFilter {
    /// One of the authors.
    pub agent: Option<AgentId>,
    /// The class that the claim gives itself.
    pub source_class: Option<SourceClass>,
    /// The lifecycle.
    pub lifecycle: Option<Lifecycle>,
    /// The epoch.
    pub epoch: Option<RecordId>,
    /// The source that it rests on.
    pub source: Option<RecordId>,
    /// None of the authors: for what the answer would be without this one.
    pub without: Option<AgentId>,
}

/// How many owners a read must hear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Consistency {
    /// One.
    #[default]
    One,
    /// All, and everybody who may hold a hint.
    All,
}

/// At which moment claims must hold to be candidates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ValidAt {
    /// At the time of the answer's `as_of`: now, for a question about now.
    #[default]
    AsOf,
    /// At any, or at none.
    Any,
    /// In each period of the question's timeline, with an answer for each.
    Each,
    /// As [`ValidAt::AsOf`]; if no claim counts then, in the latest period in which one does.
    Latest,
    /// At this one.
    Moment(ValidTime),
}

impl ValidAt {
    /// Whether the moments depend on the question.
    pub fn needs_timeline(self) -> bool {
        matches!(self, Self::Each | Self::Latest)
    }
}

/// How much an answer says of each claim that did not win.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum AnswerDetail {
    /// All that an answer shows of the winner, too.
    #[default]
    Full,
    /// Who says what, when, how sure, and how much it counts for.
    Brief,
}

/// A query, checked and complete but for the time, which the database fills in.
#[derive(Clone, Debug, PartialEq)]
pub struct QueryPlan {
    /// Which questions.
    pub selection: QuestionSelection,
    /// Which claims.
    pub filter: ClaimFilter,
    /// How they are resolved. Without a lens: by the default of each question as of its time.
    pub lens: Option<Lens>,
    /// Whether votes are read although no lens is named, since a default may count them.
    pub reads_votes: bool,
    /// How values are compared, where that is not left to the predicate.
    pub comparison: RequestedComparison,
    /// Records accepted later are not seen. Without it: everything accepted so far;
    /// [`AnswerPage::as_of`] says until when.
    pub as_of: Option<Stamp>,
    /// Only claims that hold at that moment are candidates.
    pub valid_at: ValidAt,
    /// How fast weights decay.
    pub half_life: HalfLife,
    /// How many owners must be heard.
    pub consistency: Consistency,
    /// The greatest [`AnswerPage::freshness_ms`] that the client takes.
    pub max_staleness_ms: Option<u64>,
    /// The most answers.
    pub limit: NonZeroUsize,
    /// Only questions after this one: in ascending order of (subject, predicate), and where claims
    /// are searched by likeness, the nearest first.
    pub after: Option<Question>,
    /// Of one question, only the periods from this one on: [`AnswerPage::next_period`].
    pub first_period: Option<Validity>,
    /// How much is said of claims that did not win.
    pub detail: AnswerDetail,
    /// Which part of long lists of claims is shown.
    pub claims: ClaimWindow,
    /// Whether answers before lens version 6 tell of lists and citations too.
    pub statements: bool,
}

/// The part of each list of claims that an answer shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimWindow {
    /// How many are passed over.
    pub from: usize,
    /// The most that are shown.
    pub max: usize,
}

impl ClaimWindow {
    /// All of them.
    pub const ALL: Self = Self {
        from: 0,
        max: usize::MAX,
    };

    /// What of a list is shown.
    pub(crate) fn of<T>(self, list: &[T]) -> &[T] {
        let shown = list.get(self.from..).unwrap_or_default();
        shown.get(..self.max).unwrap_or(shown)
    }
}

impl QueryPlan {
    /// One question and nothing else, as most are asked: of all claims, as of now.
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

    /// The same by the default lens, unless one is named.
    pub fn by_default(question: Question, lens: Option<Lens>) -> Self {
        Self {
            lens,
            ..Self::about(question, Rule::None.into())
        }
    }

    /// The same terms for one question.
    #[must_use]
    pub fn on(&self, question: &Question) -> Self {
        let mut plan = Self {
            after: None,
            ..self.clone()
        };
        plan.selection.subject = Some(question.subject.clone());
        plan.selection.predicate = Some(question.predicate.clone());
        plan.selection.prefix = None;
        plan.selection.part_of = None;
        plan
    }

    /// The rule of the lens that is named.
    pub fn rule(&self) -> Option<Rule> {
        self.lens.map(|lens| lens.rule)
    }

    /// The first question of all, of all claims, as of now.
    pub fn every(lens: Lens) -> Self {
        Self {
            selection: QuestionSelection::default(),
            filter: ClaimFilter::default(),
            lens: Some(lens),
            reads_votes: false,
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

    /// The same for a caller that looks into [`AnswerPage::answers`]. It asks to show no claims,
    /// since only answers that show all are relayed as text.
    #[must_use]
    pub fn unrelayed(self) -> Self {
        let claims = ClaimWindow { from: 0, max: 0 };
        Self { claims, ..self }
    }

    /// The terms for the lens, once the database has settled on a time.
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
            include_inactive: self
                .filter
                .lifecycle
                .is_some_and(|lifecycle| match lifecycle {
                    Lifecycle::Deprecated | Lifecycle::Rejected => true,
                    Lifecycle::Proposed | Lifecycle::UnderReview | Lifecycle::Approved => false,
                }),
        }
    }
}

/// The answers to a query.
#[derive(Clone, Debug, PartialEq)]
pub struct AnswerPage {
    /// In ascending order of the question. A function of the record set, the plan and `as_of`
    /// alone.
    pub answers: Vec<Arc<ResolvedQuestion>>,
    /// The one answer, where another node gave it: there are no `answers` then.
    pub relayed: Option<RelayedAnswer>,
    /// The last question answered, if there may be more after it.
    pub next: Option<Question>,
    /// The first period of that question for which the page had no room.
    pub next_period: Option<Validity>,
    /// Up to when accepted records were seen.
    pub as_of: Stamp,
    /// The rules in force at that time, and the default lens.
    pub lenses: LensSettings,
    /// The epoch of the placement table; 0 in a cluster of one.
    pub placement_epoch: u64,
    /// How many copies were consulted.
    pub copies_consulted: u16,
    /// How stale the data read may be, in milliseconds; none if that is unknown.
    pub freshness_ms: Option<u64>,
    /// The answers to `as_of` at or before this never change again.
    pub stable_at: Option<Stamp>,
    /// Questions of this page that are not answered, because a claim on them is damaged here: an
    /// answer without it might be another one.
    pub damaged: Vec<DamagedQuestion>,
    /// Whether a node has lost records of the homes that were read, and has not got them back.
    pub may_be_incomplete: bool,
    /// Whether the answering node's zone is cut off from the others.
    pub is_stale: bool,
    /// Questions of this page on which more is said than one answer takes, so that only the newest
    /// claims on them count.
    pub abridged: Vec<AbridgedQuestion>,
    /// Where aliases were followed: the subject and its other names.
    pub names: Vec<Subject>,
    /// Subjects and predicates of this page with so many names that no alias of theirs was
    /// followed.
    pub too_many_names: BTreeSet<String>,
}

impl AnswerPage {
    /// Whether a question of the page may have no claim that counts.
    pub fn may_lack_candidates(&self) -> bool {
        // In a text of a claim, each quotation mark has a backslash.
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

    /// Whether the value of a claim in it is a reference.
    pub fn has_references(&self) -> bool {
        let mut claims = self.answers.iter().flat_map(|it| &it.claims);
        self.relayed
            .iter()
            .any(|it| it.text.get().contains("\"type\":\"Reference\""))
            || claims.any(|it| matches!(it.assertion.object, model::record::Object::Reference(_)))
    }

    /// Two pages of one moment as one: the answers of `other` follow, and the metadata holds for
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
            stable_at: self.stable_at.min(other.stable_at), // `None` is the least
            ..self
        }
    }
}

/// A question on which more is said than one answer takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbridgedQuestion {
    /// The question.
    pub question: Question,
    /// How many claims on it do not count, all accepted before those that do.
    pub claims_left_out: u64,
}

/// A question that cannot be answered here, and what is in the way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedQuestion {
    /// The question.
    pub question: Question,
    /// Where the first damaged claim lies, for people.
    pub position: String,
}

/// What a lens made of one question. The numbers in `resolution` are positions in `claims`.
#[derive(Clone, Debug, PartialEq)]
pub struct ResolvedQuestion {
    /// What was asked.
    pub question: Question,
    /// The period of its timeline that it is about, if the plan left that to the question.
    pub period: Option<Validity>,
    /// How many other periods it stands for, as the most contested one.
    pub other_periods: usize,
    /// Every claim that the lens saw.
    pub claims: Vec<ClaimView>,
    /// What it made of them.
    pub resolution: Resolution,
    /// What the retractions say that took claims back or set them aside, by their ids.
    pub retraction_reasons: BTreeMap<RecordId, String>,
    /// The title of the source that the winner rests on, if one of its authors signed that.
    pub winning_source: Option<String>,
    /// The same as clients are told it.
    pub printed: PrintedAnswer,
}

impl ResolvedQuestion {
    /// Whether one of its claims has a validity.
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

/// An answer as another node gives it to its clients, and what is to be known of it.
#[derive(Clone, Debug)]
pub struct RelayedAnswer {
    /// As [`ResolvedQuestion::text`].
    pub text: Arc<RawValue>,
    /// The first claims that were looked at.
    pub ids: Vec<RecordId>,
    /// How many there were.
    pub claims: u64,
}

impl PartialEq for RelayedAnswer {
    fn eq(&self, other: &Self) -> bool {
        (self.text.get(), &self.ids, self.claims) == (other.text.get(), &other.ids, other.claims)
    }
}

/// An answer in the forms in which it is sent: each made once, however often the answer is given.
/// They are functions of the answer, so any two are equal.
#[derive(Clone, Debug, Default)]
pub struct PrintedAnswer {
    full: PrintedForm,
    brief: PrintedForm,
}

/// One form.
#[derive(Clone, Debug, Default)]
pub(crate) struct PrintedForm {
    text: OnceLock<Arc<RawValue>>,
    /// Of a result that holds this answer alone.
    pub(crate) digest: ResultDigest,
}

impl PrintedAnswer {
    /// The form with so much detail.
    pub(crate) fn with(&self, detail: AnswerDetail) -> &PrintedForm {
        match detail {
            AnswerDetail::Full => &self.full,
            AnswerDetail::Brief => &self.brief,
        }
    }
}

impl PrintedForm {
    /// What it is, made now if it is not yet.
    pub(crate) fn get_or_make(&self, make: impl FnOnce() -> Arc<RawValue>) -> Arc<RawValue> {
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
    /// When a node accepted it.
    pub received_at: Stamp,
    /// How like it is to what was searched for, in millionths.
    pub likeness: Option<Millionths>,
    /// What it says, with the date and the source of the edition that confirms it.
    pub assertion: Assertion,
    /// That edition.
    pub confirmed: Option<Box<ShownConfirmation>>,
}

/// A predicate as a curator defined it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinedPredicate {
    /// The record that says so.
    pub id: RecordId,
    /// What it says.
    pub definition: PredicateDefinition,
}

/// Which rules are listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RulePlan {
    /// Only the one that applies to this question.
    pub question: Option<Question>,
    /// Only those that apply to one of these subjects.
    pub within: SubjectScope,
}

/// A rule that counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedRule {
    /// The rule.
    pub known: Arc<KnownRule>,
    /// The one for the same prefix under a better name of its predicate.
    pub shadowed_by: Option<RecordId>,
}

/// A record as it was signed, and when it was accepted.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredEnvelope {
    /// Body and signatures.
    pub envelope: Envelope,
    /// When a node accepted it.
    pub received_at: Stamp,
    /// Of a vote: what is known here of its target.
    pub target: Option<VoteTarget>,
}

/// What is known of the target of a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteTarget {
    /// It is here, under the vote's subject.
    Known,
    /// It is not here; it may come later.
    Unknown,
    /// It is under another subject than the vote, which therefore never counts.
    Misrouted,
    /// It was erased.
    Erased,
}

impl VoteTarget {
    /// The word that stands for it in a header.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Known => "known",
            Self::Unknown => "unknown",
            Self::Misrouted => "misrouted",
            Self::Erased => "erased",
        }
    }
}

/// A place in the order of an export. Opaque; only the database that gave it can read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportPosition(pub u64);

/// A stretch of an export.
#[derive(Clone, Debug, PartialEq)]
pub struct ExportPage {
    /// In the order of the log.
    pub envelopes: Vec<Envelope>,
    /// Where to go on; nothing at the end.
    pub next: Option<ExportPosition>,
    /// How many stretches of the log that lie among these records are damaged and missing from
    /// them.
    pub damaged: usize,
}

/// Why a read was not answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The part that is needed is not ready, for instance while the index is rebuilt. Retry, or ask
    /// another node.
    #[error("not ready: {what}")]
    NotReady {
        /// The part that is not ready, for people.
        what: String,
    },
    /// Somebody who had to answer did not. Retry.
    #[error("no answer from {who}")]
    Unavailable {
        /// Who did not answer, for people.
        who: String,
        /// After how many seconds to try again.
        retry_after_s: u32,
    },
    /// One question has more claims than a read may take. Narrow the query.
    #[error("more than {max} claims on one question")]
    TooManyClaims {
        /// The most that are read.
        max: usize,
    },
    /// The claims on one question are longer than a read may take. Narrow the query.
    #[error("more than {bytes_max} bytes of claims on one question")]
    TooLarge {
        /// The most bytes that are read.
        bytes_max: u64,
    },
    /// The subjects have vectors, but none of this length. Use the model that made them.
    #[error("the vector has {asked} elements, and the stored ones have {stored}")]
    VectorLength {
        /// The length of the vector that was given.
        asked: usize,
        /// That of the longest stored one.
        stored: u64,
    },
    /// What a parameter asks for takes more memory than a read may. Narrow it.
    #[error(transparent)]
    TooBroad(model::InputRefusal),
    /// Too much is in flight. Retry a little later.
    #[error("overloaded")]
    Overloaded,
    /// A fault of the node itself, already logged by it. Retry on another node.
    #[error("internal fault")]
    Fault,
}

/// Why a record was not handed out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// No record of that name exists.
    #[error("no such record")]
    NotFound,
    /// It was erased; only its name remains.
    #[error("the record was erased")]
    Erased,
    /// As for any read.
    #[error(transparent)]
    Read(#[from] ReadError),
}
