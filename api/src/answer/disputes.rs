//! Renders the conflict of a question for lists of disputes.

use super::claims::NumberedClaims;
use super::values;
use crate::database::{AnswerDetail, ResolvedQuestion};
use api_types::answer::{Conflict, SupportedValue};
use model::lens::{LensConflict, LensOutcome};

/// The most values whose support a contested question shows.
const SUPPORTED_VALUES_MAX: usize = 100;

impl ResolvedQuestion {
    /// The skeptic's conflict as clients are told it.
    pub fn shown_conflict(&self, conflict: &LensConflict) -> Conflict {
        NumberedClaims::of(self, AnswerDetail::Brief).conflict(conflict)
    }

    /// The `severity` of the skeptic's answer; 0 if no claims differ.
    pub fn severity(&self) -> u64 {
        let LensOutcome::Conflict(conflict) = &self.resolution.outcome else {
            return 0;
        };
        let claims = NumberedClaims::of(self, AnswerDetail::Brief);
        claims.severity(&claims.conflict(conflict)).unwrap_or(0)
    }
}

/// The values of an answer with their support, best first; none unless its lens picks a winner.
pub(crate) fn supported_values(answer: &ResolvedQuestion) -> Vec<SupportedValue> {
    let LensOutcome::Decision(decision) = &answer.resolution.outcome else {
        return Vec::new();
    };
    let claims = NumberedClaims::of(answer, AnswerDetail::Brief);
    let support = values::support(decision.as_ref(), SUPPORTED_VALUES_MAX - 1, claims);
    support.values.unwrap_or_default()
}

/// How many values [`supported_values`] leaves out, if any.
pub(crate) fn values_left_out(answer: &ResolvedQuestion) -> Option<usize> {
    let rows = &answer.resolution.summary.as_ref()?.support.as_ref()?.rows;
    let left_out = rows.len().checked_sub(SUPPORTED_VALUES_MAX)?;
    (left_out > 0).then_some(left_out)
}
