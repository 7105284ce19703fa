//! Types of the lists of contested questions and of authors.

use super::{AnswerPage, ResolvedQuestion};
use api_types::answer::{ConflictCounts, SurveyProgress};
use model::comparison::ConflictKind;
use model::learning::AuthorRecord;
use model::lens::ConflictVerdict;
use model::record::Validity;
use model::search::QuestionScope;
use model::{AgentId, Question, RecordId, ValidTime};
use std::sync::Arc;
use std::time::Duration;

/// Which contested questions are listed.
#[derive(Clone, Debug)]
pub struct ContestedPlan {
    /// By their names.
    pub scope: QuestionScope,
    /// Only conflicts of this kind.
    pub kind: Option<ConflictKind>,
    /// Only those in which an author has this role.
    pub author: Option<(AgentId, AuthorRole)>,
    /// Only those behind the question of this [`WorstConflict::weight`].
    pub after: Option<(u64, Question)>,
    /// The most questions.
    pub limit: usize,
    /// For how long the survey is advanced first.
    pub wait: Duration,
}

/// What an author is to a dispute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorRole {
    /// It opposes the answer.
    Loses,
    /// The answer would be another without it.
    Decides,
}

/// Some contested questions.
#[derive(Debug)]
pub struct ContestedPage {
    /// The worst first.
    pub rows: Vec<AnsweredDispute>,
    /// Where the next page begins, if one follows.
    pub next: Option<(u64, Question)>,
    /// How many there are on all pages.
    pub total: u64,
    /// How many there are of each kind.
    pub counts: ConflictCounts,
    /// How complete the list is.
    pub survey: SurveyProgress,
}

/// A contested question in its worst period, as of the request.
#[derive(Debug)]
pub struct AnsweredDispute {
    /// As the survey found it.
    pub conflict: WorstConflict,
    /// The skeptic's answer, unless the question has no claims any more.
    pub page: AnswerPage,
    /// The answer of the default lens.
    pub holds: Option<Arc<ResolvedQuestion>>,
    /// With [`AuthorRole::Decides`], that answer without the author.
    pub without: Option<Arc<ResolvedQuestion>>,
}

/// How claims on a question differ, in the period in which they differ most.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WorstConflict {
    /// How the values differ.
    pub kind: ConflictKind,
    /// The skeptic's verdict.
    pub verdict: ConflictVerdict,
    /// Whether a curator has decided, and no later claim disagrees.
    pub is_settled: bool,
    /// How much the authors disagree, 0 to 1.
    pub score: f64,
    /// How far numbers lie apart, 0 to 1.
    pub spread: f64,
    /// As [`api_types::answer::Conflict::weight`].
    pub weight: u64,
    /// None if the claims that differ have none.
    pub period: Option<Validity>,
    /// A moment of the period; none if no claim has a period.
    pub moment: Option<ValidTime>,
    /// In how many other periods the question is contested.
    pub other_periods: usize,
}

/// What is wanted of the authors.
#[derive(Clone, Copy, Debug)]
pub struct AuthorsPlan {
    /// The one with whom the others are compared.
    pub compared_with: Option<AgentId>,
    /// For how long the survey is advanced first.
    pub wait: Duration,
}

/// All authors.
#[derive(Debug)]
pub struct SurveyedAuthors {
    /// The most reliable first.
    pub tallies: Vec<AuthorTally>,
    /// Those who side with [`AuthorsPlan::compared_with`], by the losing values that they share.
    pub resembling: Vec<(AuthorTally, AuthorOverlap)>,
    /// How complete the figures are.
    pub survey: SurveyProgress,
}

/// What is known of an author.
#[derive(Clone, Copy, Debug)]
pub struct AuthorTally {
    /// The public key of the author.
    pub id: AgentId,
    /// A source that it cites.
    pub source: Option<RecordId>,
    /// What was learned of it.
    pub record: Option<AuthorRecord>,
    /// In how many disputes it supports the answer.
    pub wins: u64,
    /// In how many its value ties with an opposing one.
    pub ties: u64,
    /// In how many it opposes the answer.
    pub losses: u64,
    /// How many answers would be another without it, of those on which authors differ.
    pub decides: u64,
    /// How many questions only it answers.
    pub alone: u64,
}

/// How often two authors meet in disputes.
#[derive(Clone, Copy, Debug, Default)]
pub struct AuthorOverlap {
    /// In how many both have a claim.
    pub shared: u64,
    /// In how many of these they agree.
    pub agreed: u64,
    /// In how many they agree on a value that loses.
    pub agreed_losing: u64,
}
