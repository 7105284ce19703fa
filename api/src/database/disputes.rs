//! Types of the lists of contested questions and of authors.

use super::{AnswerPage, QueryPlan, ResolvedQuestion};
use api_types::answer::{ConflictCounts, SurveyProgress};
use model::comparison::ConflictKind;
use model::learning::AuthorRecord;
use model::lens::ConflictVerdict;
use model::record::Validity;
use model::search::QuestionScope;
use model::{AgentId, Question, RecordId, Stamp, ValidTime};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// A request for a page of contested questions.
#[derive(Clone, Debug)]
pub struct ContestedPlan {
    /// The subjects and predicate to list.
    pub scope: QuestionScope,
    /// Only conflicts of this kind.
    pub kind: Option<ConflictKind>,
    /// Only disputes in which the given author has the given role.
    pub author: Option<(AgentId, AuthorRole)>,
    /// Continues after this question, which has this [`WorstConflict::weight`].
    pub after: Option<(u64, Question)>,
    /// The maximum number of questions to return.
    pub limit: usize,
    /// How long the node may update its survey of disputes before it responds.
    pub wait: Duration,
}

/// The role of an author in a dispute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorRole {
    /// The author opposes the answer.
    Loses,
    /// The answer would be different without the author.
    Decides,
}

/// A page of contested questions.
#[derive(Debug)]
pub struct ContestedPage {
    /// The disputes, most severe first.
    pub rows: Vec<AnsweredDispute>,
    /// Where the next page begins, if one follows.
    pub next: Option<(u64, Question)>,
    /// The number of matching questions across all pages.
    pub total: u64,
    /// The number of conflicts of each kind.
    pub counts: ConflictCounts,
    /// The progress of the node's scan for disputes, which shows how complete the list is.
    pub survey: SurveyProgress,
}

/// A contested question in its most contested period, answered at the time of the request.
#[derive(Debug)]
pub struct AnsweredDispute {
    /// The conflict as the survey of disputes recorded it.
    pub conflict: WorstConflict,
    /// The skeptic's answer, unless the question has no claims any more.
    pub page: AnswerPage,
    /// The answer of the default lens.
    pub holds: Option<Arc<ResolvedQuestion>>,
    /// With [`AuthorRole::Decides`], the default lens's answer without that author's claims.
    pub without: Option<Arc<ResolvedQuestion>>,
}

/// How claims on a question differ, in the period in which they differ most.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WorstConflict {
    /// How the values differ.
    pub kind: ConflictKind,
    /// How contested the question is, according to the lens `skeptic`.
    pub verdict: ConflictVerdict,
    /// Whether a curator has decided, and no later claim disagrees.
    pub is_settled: bool,
    /// How much the authors disagree, 0 to 1.
    pub score: f64,
    /// The relative range of the conflicting numbers, 0 to 1.
    pub spread: f64,
    /// The severity of the conflict; see [`api_types::answer::Conflict::weight`].
    pub weight: u64,
    /// The period of the conflict; `None` if the differing claims have no period.
    pub period: Option<Validity>,
    /// A moment within the period; `None` if no claim has a period.
    pub moment: Option<ValidTime>,
    /// The number of other periods in which the question is contested.
    pub other_periods: usize,
}

/// A request for a page of the skeptic's answers, the most severe conflict first.
#[derive(Clone, Debug, PartialEq)]
pub struct RankingPlan {
    /// The answers to rank, and how many to return.
    pub terms: QueryPlan,
    /// Only the questions on which a key with one of these beginnings has a claim that counts, each
    /// in the worst period in which it has one.
    pub among: Option<BTreeSet<[u8; 4]>>,
    /// Where the previous page ended.
    pub from: Option<RankingPlace>,
}

/// The place of an answer in a ranking.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AnswerRank {
    /// The answer's [`ranking_weight`](crate::ranking_weight).
    pub weight: Reverse<u64>,
    /// The question that it answers.
    pub question: Question,
    /// The number of answers on that question for earlier periods.
    pub period: u32,
}

/// Where a ranking continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RankingPlace {
    /// The time as of which all pages are read.
    pub as_of: Stamp,
    /// The last answer that was returned, if there was one.
    pub after: Option<AnswerRank>,
}

/// A page of a ranking. It has no answers and no total until the node has ranked all questions.
#[derive(Debug)]
pub struct RankedPage {
    /// The answers in the order of their ranks.
    pub page: AnswerPage,
    /// The number of answers on all pages.
    pub total: Option<u64>,
    /// Where the next page begins, if one follows.
    pub next: Option<RankingPlace>,
}

/// A request for statistics on authors.
#[derive(Clone, Copy, Debug)]
pub struct AuthorsPlan {
    /// The author to compare the others with.
    pub compared_with: Option<AgentId>,
    /// How long the node may update its survey of disputes before it responds.
    pub wait: Duration,
}

/// Statistics on all authors, from the survey of disputes.
#[derive(Debug)]
pub struct SurveyedAuthors {
    /// Each author's statistics, most reliable author first.
    pub tallies: Vec<AuthorTally>,
    /// The authors who side with [`AuthorsPlan::compared_with`], ordered by how many losing values
    /// they share.
    pub resembling: Vec<(AuthorTally, AuthorOverlap)>,
    /// The progress of the node's scan for disputes, which shows how complete the statistics are.
    pub survey: SurveyProgress,
}

/// Statistics on one author.
#[derive(Clone, Copy, Debug)]
pub struct AuthorTally {
    /// The public key of the author.
    pub id: AgentId,
    /// A source that the author cites.
    pub source: Option<RecordId>,
    /// The author's learned track record.
    pub record: Option<AuthorRecord>,
    /// The number of disputes in which the author supports the answer.
    pub wins: u64,
    /// The number of disputes in which the author's value ties with an opposing one.
    pub ties: u64,
    /// The number of disputes in which the author opposes the answer.
    pub losses: u64,
    /// The number of disputed answers that would be different without the author.
    pub decides: u64,
    /// The number of questions that only this author answers.
    pub alone: u64,
}

/// How often two authors have claims on the same disputed questions, and how often they agree.
#[derive(Clone, Copy, Debug, Default)]
pub struct AuthorOverlap {
    /// The number of disputes in which both authors have a claim.
    pub shared: u64,
    /// The number of disputes in which the two authors agree.
    pub agreed: u64,
    /// The number of disputes in which the two authors agree on a losing value.
    pub agreed_losing: u64,
}
