//! Translates a query plan into the scan request sent to owners. Does no I/O.

use model::lens::Rule;
use model::record::{Lifecycle, Predicate, Subject};
use model::search::QuestionScope;
use model::{Question, QuestionSelector, Stamp};
use plans::{ClaimFilter, Consistency, QueryPlan, QuestionSelection, ValidAt};
use proto::{HomeSet, ScanRequest, ScanSelector, ValidMoments, VoteForm};
use storage::reference::ReferenceAnchor;

/// The number of each author's newest statements that a query reads. The oldest of them is not
/// listed: it only shows that there are more.
pub const ANSWER_STATEMENTS: u32 = 11;
/// The number of each author's newest statements that a table reads. It suffices for the times
/// before and after an import, and after an import is undone.
pub const TABLE_STATEMENTS: u32 = 3;
/// In place of a number of statements: all statements are read, as far as they fit the limits.
pub const ALL_STATEMENTS: u32 = u32::MAX;

/// Which claims on a question are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WantedClaims {
    /// Like `ThatCount`, with this value for [`ScanRequest::recent_statements`].
    Recent(u32),
    /// The claims that can affect an answer, and those that it lists.
    ThatCount,
    /// Only the claims that can affect the answer, with higher size limits than `ThatCount`. Used
    /// for a large question that is read by itself.
    ThatCountAlone,
    /// All claims, and individual votes if the lens uses them. Fails if there are too many.
    All,
}

/// Records that a first read leaves out, and that an answer can turn out to need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnreadPart {
    /// The votes on the claims.
    Votes,
    /// The replaced claims.
    Past,
}

impl UnreadPart {
    /// Makes `plan` read this part, after which no answer lacks it.
    pub fn add_to(self, plan: &mut QueryPlan) {
        match self {
            Self::Votes => plan.reads_votes = true,
            Self::Past => plan.reads_past = true,
        }
    }
}

/// Builds the scan request for a query's next `limit` questions after `after`.
pub fn request(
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
        embeddings: plan.selection.model().is_some(),
        recent_statements: recent_statements(plan),
        // Votes need every agent's claims, because a voter counts only once per question.
        agent: plan.filter.agent.filter(|_| votes(plan) == VoteForm::None),
        valid: valid_moments(plan, now, as_of),
    }
}

/// Chooses [`ScanRequest::recent_statements`] for a query.
pub fn recent_statements(plan: &QueryPlan) -> u32 {
    match may_skip_the_past(plan) {
        true => ANSWER_STATEMENTS,
        false => ALL_STATEMENTS,
    }
}

/// Whether answers list only the recent ones of their excluded claims. Clients read histories with
/// the lens `none`, and find old claims by their source, epoch, similarity or quarantine, or by a
/// lifecycle that never counts.
pub(crate) fn lists_only_recent(plan: &QueryPlan) -> bool {
    !matches!(plan.rule(), Some(Rule::None | Rule::Constraints))
        && plan.filter.source.or(plan.filter.epoch).is_none()
        && plan.filter.lifecycle.is_none_or(Lifecycle::is_active)
        && plan.selection.near.is_none()
        && !plan.selection.quarantined
}

/// Whether replaced claims may be left unread.
pub fn may_skip_the_past(plan: &QueryPlan) -> bool {
    let seeks_any_period = plan.selection.conflicts.is_some_and(|it| it.or_dated);
    lists_only_recent(plan) && !plan.reads_past && !seeks_any_period
}

/// Whether the filter can pass an author's replaced claims, although it passes no recent one.
pub fn may_pass_only_old_claims(filter: &ClaimFilter) -> bool {
    filter.source_class.is_some() || filter.lifecycle.is_some()
}

/// Chooses the form in which to read votes. `consistency=all` needs individual votes, because each
/// owner may have only some.
pub fn votes(plan: &QueryPlan) -> VoteForm {
    let counts_votes = plan.reads_votes || plan.rule() == Some(Rule::VoteAwareConsensus);
    match (counts_votes, plan.consistency) {
        (false, _) => VoteForm::None,
        (true, Consistency::One) => VoteForm::Counted,
        (true, Consistency::All) => VoteForm::Whole,
    }
}

/// Converts the query's `valid_at` to the valid times for which a scan must find claims. If it
/// follows the answer's own time, which is not yet known, the range is `now` to `as_of`.
fn valid_moments(plan: &QueryPlan, now: Stamp, as_of: Stamp) -> ValidMoments {
    match plan.valid_at {
        ValidAt::Any => ValidMoments::Any,
        ValidAt::Each | ValidAt::Latest => ValidMoments::Unknown,
        ValidAt::Moment(moment) => ValidMoments::Between(moment, moment),
        ValidAt::AsOf => ValidMoments::Between(now.min(as_of).into(), as_of.into()),
    }
}

/// Picks the most selective index for the requested questions.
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
        let subjects = selection.readable().unwrap_or_default();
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

/// Returns a cursor that sorts after all questions on `subject`.
pub fn behind(subject: &Subject) -> Option<Question> {
    Some(Question {
        subject: subject.clone(),
        predicate: Predicate::new(String::from(char::MAX)).ok()?,
    })
}

/// Requests individual votes instead of tallies. With a tally per name, an agent that voted under
/// two names would count twice.
pub fn joinable_votes(votes: VoteForm) -> VoteForm {
    match votes {
        VoteForm::Counted => VoteForm::Whole,
        VoteForm::None | VoteForm::Whole | VoteForm::Newest(_) => votes,
    }
}
