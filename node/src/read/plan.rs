//! From the plan of a query to the scan that owners are asked for. It reads nothing.

use api::database::{ClaimFilter, Consistency, QueryPlan, QuestionSelection, ValidAt};
use model::lens::Rule;
use model::record::{Predicate, Subject};
use model::search::{QuestionScope, SubjectPart};
use model::{Question, QuestionSelector, Stamp};
use proto::{HomeSet, ScanRequest, ScanSelector, ValidMoments, VoteForm};
use storage::reference::ReferenceAnchor;

/// Which claims on a question are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WantedClaims {
    /// Of a large question those that an answer needs.
    ThatCount,
    /// The same of one question, with more room for it than where others are read as well.
    ThatCountAlone,
    /// All, and each vote if votes count: an error if they are too many.
    All,
}

/// The scan that a page of a query begins with.
pub(crate) fn request(
    plan: &QueryPlan,
    (now, as_of): (Stamp, Stamp),
    after: Option<Question>,
    limit: usize,
) -> ScanRequest {
    ScanRequest {
        selector: selector(&plan.selection, &plan.filter),
        after,
        limit: u32::try_from(limit)
            .unwrap_or(u32::MAX)
            .clamp(1, proto::limits::SCAN_QUESTIONS_MAX),
        homes: HomeSet::all(),
        as_of,
        hints: false,
        votes: votes(plan),
        abridge: true,
        is_large: false,
        only_differing: false,
        // A voter has one voice on a question, whosever claims it votes on.
        agent: plan.filter.agent.filter(|_| votes(plan) == VoteForm::None),
        valid: valid_moments(plan, now, as_of),
    }
}

/// In which form the votes are needed for an answer: of several owners each knows but a part.
pub(crate) fn votes(plan: &QueryPlan) -> VoteForm {
    let counts_votes = plan.reads_votes || plan.rule() == Some(Rule::VoteAwareConsensus);
    match (counts_votes, plan.consistency) {
        (false, _) => VoteForm::None,
        (true, Consistency::One) => VoteForm::Counted,
        (true, Consistency::All) => VoteForm::Whole,
    }
}

/// When claims must hold for an answer whose time lies between these.
fn valid_moments(plan: &QueryPlan, now: Stamp, as_of: Stamp) -> ValidMoments {
    match plan.valid_at {
        ValidAt::Any => ValidMoments::Any,
        ValidAt::Each | ValidAt::Latest => ValidMoments::Unknown,
        ValidAt::Moment(moment) => ValidMoments::Between(moment, moment),
        ValidAt::AsOf => ValidMoments::Between(now.min(as_of).into(), as_of.into()),
    }
}

/// The narrowest way to the questions that are asked for.
fn selector(selection: &QuestionSelection, filter: &ClaimFilter) -> ScanSelector {
    let QuestionSelection {
        subject,
        prefix,
        predicate,
        near,
        quarantined,
        ..
    } = selection.clone();
    if let Some(near) = near.filter(|_| subject.is_none()) {
        let readable = selection.within.parts(prefix.as_ref());
        let subjects =
            readable.unwrap_or_else(|| Vec::from_iter(prefix.map(SubjectPart::Beginning)));
        return ScanSelector::Near(
            near,
            QuestionScope {
                subjects,
                predicate,
            },
        );
    }
    if quarantined && subject.is_none() {
        return ScanSelector::Indexed(QuestionSelector::Origin(ReferenceAnchor::QUARANTINE.0));
    }
    let origin = filter
        .agent
        .map(|agent| agent.0)
        .or(filter.source.map(|source| source.0));
    match (subject, prefix, predicate, origin) {
        (Some(subject), _, predicate, _) => {
            ScanSelector::Indexed(QuestionSelector::Subject { subject, predicate })
        }
        (None, Some(prefix), predicate, _) => ScanSelector::Indexed(QuestionSelector::Prefix {
            prefix: prefix.as_str().to_owned(),
            predicate,
        }),
        (None, None, _, Some(origin)) => ScanSelector::Indexed(QuestionSelector::Origin(origin)),
        (None, None, Some(predicate), None) => {
            ScanSelector::Indexed(QuestionSelector::Predicate(predicate))
        }
        (None, None, None, None) => ScanSelector::Indexed(QuestionSelector::All),
    }
}

/// The place in a list behind all questions on a subject.
pub(crate) fn behind(subject: &Subject) -> Option<Question> {
    Some(Question {
        subject: subject.clone(),
        predicate: Predicate::new(String::from(char::MAX)).ok()?,
    })
}
