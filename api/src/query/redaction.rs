//! Redacts requests, written as `PATH?PARAMETERS`, for the audit log.
//!
//! Search words are never logged. They may be values of claims, and if such a claim is erased, no
//! node could tell which logged words to remove.

use super::cursor::QueryCursor;
use super::parameters::decoded;
use api_types::admin::HIDDEN;
use std::borrow::Cow;

/// The routes that accept search words, or conditions on values.
const SEARCHES: [&str; 6] = [
    "/v1/search",
    "/v1/terms",
    "/v1/table",
    "/v1/table.csv",
    "/v1/table.parquet",
    "/v1/table/count",
];
/// The search parameters that are logged, since they cannot hold a claim's value. All others are
/// redacted.
const KEPT: [&str; 17] = [
    "agent",
    "as_of",
    "by",
    "columns",
    "consistency",
    "detail",
    "group",
    "id",
    "lens",
    "limit",
    "names",
    "order",
    "predicate",
    "prefix",
    "since",
    "source",
    "subject",
];

/// Redacts the search words and values in a request.
pub fn without_words(request: &str) -> Cow<'_, str> {
    let is_search = |path: &str| SEARCHES.iter().any(|search| path.ends_with(search));
    let Some((path, query)) = request.split_once('?').filter(|(path, _)| is_search(path)) else {
        return Cow::Borrowed(request);
    };
    let kept = |pair: &str| match pair.split_once('=') {
        Some((name, _)) if KEPT.contains(&name) => pair.to_owned(),
        Some((name, _)) => format!("{name}={HIDDEN}"),
        None => HIDDEN.to_owned(),
    };
    let pairs: Vec<_> = query.split('&').map(kept).collect();
    Cow::Owned(format!("{path}?{}", pairs.join("&")))
}

/// Returns every text in a request that may be a subject: the parameter values, and the subject in
/// its cursor.
pub fn named_subjects(request: &str) -> Vec<String> {
    let (_, query) = request.split_once('?').unwrap_or_default();
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let named = pairs.filter_map(|(name, value)| match name {
        "cursor" => QueryCursor::subject_in(value),
        _ => decoded(value),
    });
    named.collect()
}

/// The parameter `prefix` of a request.
pub(crate) fn named_prefix(request: &str) -> Option<String> {
    let mut pairs = request.split(['?', '&']);
    decoded(pairs.find_map(|pair| pair.strip_prefix("prefix="))?)
}

/// Redacts a request's cursor, which contains a subject of the previous page.
pub(crate) fn without_cursor(request: &str) -> String {
    match request
        .split(['?', '&'])
        .find(|pair| pair.starts_with("cursor="))
    {
        Some(pair) => request.replace(pair, &format!("cursor={HIDDEN}")),
        None => request.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::QueryDigest;
    use model::record::{Predicate, Subject};
    use model::{Question, Stamp};

    #[test]
    fn only_searches_lose_parameters_and_only_those_that_may_hold_values() {
        for (request, kept) in [
            (
                "GET /v1/search?q=ada&min=7&subject=s&%71=ada&ada&cursor=61",
                "GET /v1/search?q=*&min=*&subject=s&%71=*&*&cursor=*",
            ),
            (
                "/v1/terms?by=subject&after=a",
                "/v1/terms?by=subject&after=*",
            ),
            (
                "/v1/table.csv?columns=a&where=a%3Dada",
                "/v1/table.csv?columns=a&where=*",
            ),
            ("/v1/query?cursor=61", "/v1/query?cursor=61"),
        ] {
            assert_eq!(without_words(request), kept);
            assert_eq!(without_words(kept), kept);
        }
    }

    #[test]
    fn a_subject_is_found_in_any_spelling_and_in_a_cursor() {
        let after = Question {
            subject: Subject::new("hr://c").unwrap(),
            predicate: Predicate::new("p").unwrap(),
        };
        let as_of = Stamp::ZERO;
        let rest = None;
        let cursor = QueryCursor { as_of, after, rest }.print(&QueryDigest::of("query", &[]));
        let request = format!("GET /v1/feed?subject=hr%3A%2F%2Fa+b&prefix=hr://b&cursor={cursor}");
        assert_eq!(named_subjects(&request), ["hr://a b", "hr://b", "hr://c"]);
    }
}
