//! The parameters of audit searches, and the canonical form in which queries are logged.

use super::{AuditQuery, AuditedRequestsQuery, QueryParameters, declared, limit};
use crate::database::{AuditPlan, AuditPosition};
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::access::SubjectScope;
use api_types::request::push_encoded;
use api_types::time;
use model::{RecordId, Stamp};
use std::borrow::Cow;

/// Parses the query string for listing audited requests other than queries.
pub(crate) fn audited_requests(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<AuditPlan, RequestFault> {
    plan(query, settings, AuditedRequestsQuery::NAMES)
}

/// Parses the query string of `GET /v1/audit`.
pub(crate) fn audit(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<AuditPlan, RequestFault> {
    plan(query, settings, AuditQuery::NAMES)
}

fn plan(
    query: Option<&str>,
    settings: &ApiSettings,
    names: &[&'static str],
) -> Result<AuditPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, names)?;
    let moment = |parameter| parameters.time(parameter, time::moment);
    let text = |parameter| parameters.text(parameter).map(str::to_owned);
    Ok(AuditPlan {
        since: moment(declared::SINCE)?,
        until: moment(declared::UNTIL)?,
        subject: text(declared::SUBJECT),
        agent: text(declared::CLIENT),
        key: text(declared::ACCESS_KEY),
        within: SubjectScope::Every,
        id: parameters.value(declared::RECORD, RecordId::from_hex)?,
        limit: limit(&parameters, settings)?.get(),
        before: parameters.value(declared::PAGE, |digits| {
            digits.parse().ok().map(AuditPosition)
        })?,
    })
}

/// Returns a URL that repeats a query with the same answer: its parameters sorted, including those
/// that the node filled in. Search words are redacted.
pub(crate) fn asked_again(
    route: &str,
    parameters: &QueryParameters,
    filled_in: &[(&str, String)],
    as_of: Stamp,
) -> String {
    let mut all = parameters.sorted_without(&[declared::CONSISTENCY, declared::MAX_STALENESS]);
    // A cursor already pins `as_of`, and is valid only with its original parameters.
    let as_of = (parameters.text("cursor").is_none()).then(|| ("as_of", as_of.to_string()));
    for (name, value) in filled_in.iter().chain(&as_of) {
        all.retain(|(other, _)| other != name);
        all.push((name, value));
    }
    all.sort_unstable();
    logged_query(route, &all)
}

/// Formats a route with its decoded parameters as a redacted URL.
pub(crate) fn logged_query(route: &str, all: &[(&str, &str)]) -> String {
    let bytes = all.iter().map(|(name, value)| name.len() + value.len() + 2);
    let mut text = String::with_capacity(route.len() + bytes.sum::<usize>());
    text.push_str(route);
    for (place, &(name, value)) in all.iter().enumerate() {
        text.extend([if place == 0 { "?" } else { "&" }, name, "="]);
        push_encoded(value, &mut text);
    }
    match super::without_words(&text) {
        Cow::Borrowed(_) => text,
        Cow::Owned(redacted) => redacted,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_has_one_form() {
        let names = ["subject", "lens", "limit", "consistency", "cursor", "as_of"];
        let form = |query| {
            let filled_in = [
                ("lens", "authority".to_owned()),
                ("limit", "100".to_owned()),
            ];
            let parameters = QueryParameters::parse(Some(query), &names).unwrap();
            asked_again(
                "/v1/query",
                &parameters,
                &filled_in,
                Stamp::new(7, 1).unwrap(),
            )
        };
        let expected = "/v1/query?as_of=7.1&lens=authority&limit=100&subject=a%20%26b";
        assert_eq!(form("subject=a+%26b&consistency=all"), expected);
        assert_eq!(form("limit=100&as_of=9.0&subject=a%20%26b"), expected);
        assert_eq!(
            form("cursor=01"),
            "/v1/query?cursor=01&lens=authority&limit=100"
        );
    }

    #[test]
    fn a_bad_parameter_is_refused() {
        let settings = ApiSettings::default();
        assert_eq!(audit(None, &settings).unwrap().limit, 100);
        for query in [
            "limit=0",
            "limit=1001",
            "id=ab",
            "since=soon",
            "cursor=x",
            "lens=none",
        ] {
            assert!(
                matches!(
                    audit(Some(query), &settings),
                    Err(RequestFault::Parameter(_))
                ),
                "{query}"
            );
        }
    }
}
