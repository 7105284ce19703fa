//! The parameters of the history of an answer, and of the changes between two times.

use super::describe::{ChangesQuery, HistoryQuery, RulePreviewQuery};
use super::{
    QueryCursor, QueryDigest, QueryParameters, declared, filter, limit_within, must_name_a_time,
    named_lens, plan, refuse, selection,
};
use crate::database::QueryPlan;
use crate::problem::RequestFault;
use api_types::time;
use model::{Question, RecordId, RefusalCode, Stamp};

/// The fields shared by requests for a history and for changes.
#[derive(Debug)]
pub(crate) struct PastRequest {
    /// The questions to read, how to resolve them, and where to resume.
    pub(crate) terms: QueryPlan,
    /// The question whose periods did not all fit on the previous page. Set only if more questions
    /// may follow it.
    pub(crate) resumed: Option<Question>,
    pub(crate) digest: QueryDigest,
    pub(crate) parameters: QueryParameters,
}

/// A parsed request for the answers that differ between two times.
#[derive(Debug)]
pub(crate) struct ChangesRequest {
    pub(crate) common: PastRequest,
    pub(crate) from: Option<Stamp>,
    /// The source of the import whose changes are wanted.
    pub(crate) source: Option<RecordId>,
    /// Whether only subjects with new claims are compared.
    pub(crate) only_claimed: bool,
}

/// Reads the query string of a history.
pub(crate) fn history(query: Option<&str>) -> Result<(Question, PastRequest), RequestFault> {
    let mut request = common(QueryParameters::parse(query, HistoryQuery::NAMES)?, 50)?;
    request.terms.after = None;
    let missing = |name| {
        refuse(
            RefusalCode::MissingField,
            name,
            "one subject and one predicate",
        )
    };
    let selection = request.terms.selection.clone();
    let question = Question {
        subject: selection.subject.ok_or_else(|| missing("subject"))?,
        predicate: selection.predicate.ok_or_else(|| missing("predicate"))?,
    };
    Ok((question, request))
}

/// Reads the query string of a list of changes.
pub(crate) fn changes(query: Option<&str>) -> Result<ChangesRequest, RequestFault> {
    let mut common = common(QueryParameters::parse(query, ChangesQuery::NAMES)?, 100)?;
    let parameters = &common.parameters;
    let from = parameters.time(declared::FROM, time::as_of)?;
    let to = parameters.time(declared::TO, time::as_of)?;
    let source = filter(parameters)?.source;
    let only_claimed = only_claimed(parameters)? || source.is_some();
    if from.is_none() && source.is_none() {
        let expected = "the earlier time to compare with, or the `source` of an import";
        return Err(refuse(RefusalCode::MissingField, "from", expected));
    }
    if to.is_some() && to < from {
        return Err(refuse(RefusalCode::OutOfRange, "to", "a time after `from`"));
    }
    common.terms.as_of = common.terms.as_of.or(to);
    Ok(ChangesRequest {
        common,
        from,
        source,
        only_claimed,
    })
}

/// Parses the query string of a rule preview, which compares the answers at one time with and
/// without the rules.
pub(crate) fn rule_preview(query: Option<&str>) -> Result<ChangesRequest, RequestFault> {
    Ok(ChangesRequest {
        common: common(QueryParameters::parse(query, RulePreviewQuery::NAMES)?, 100)?,
        from: None,
        source: None,
        only_claimed: false,
    })
}

pub(super) fn only_claimed(parameters: &QueryParameters) -> Result<bool, RequestFault> {
    let is_claimed = |word: &str| (word == "claimed").then_some(());
    let only = parameters.value(declared::ONLY, is_claimed)?;
    Ok(only.is_some())
}

fn common(parameters: QueryParameters, limit: usize) -> Result<PastRequest, RequestFault> {
    let lens = named_lens(&parameters)?;
    if lens.is_some_and(|lens| !lens.rule.picks_winner()) {
        let expected = "a lens that picks a winner";
        return Err(refuse(RefusalCode::UnknownValue, "lens", expected));
    }
    let digest = QueryDigest::of(
        "past",
        &parameters.sorted_without(&[declared::LIMIT, declared::NAMES, declared::CURSOR]),
    );
    let cursor = parameters.text(declared::CURSOR);
    let cursor = cursor.map(|text| QueryCursor::parse(text, &digest).ok_or(RequestFault::Cursor));
    let cursor = cursor.transpose()?;
    let limit = limit_within(&parameters, limit, 1_000)?;
    let mut terms = must_name_a_time(plan(&parameters, lens, limit)?)?;
    terms.selection = selection(&parameters)?;
    Ok(PastRequest {
        resumed: cursor.and_then(|cursor| cursor.resume(&mut terms)),
        terms,
        digest,
        parameters,
    })
}
