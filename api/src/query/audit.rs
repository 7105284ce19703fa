//! The parameters of audit searches, and the canonical form in which queries are logged.

use super::{QueryParameters, declared, limit};
use crate::database::{AuditPlan, AuditPosition};
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::access::SubjectScope;
use api_types::request::push_encoded;
use api_types::time;
use model::{RecordId, RefusalCode, Stamp};
use std::borrow::Cow;
use utoipa::IntoParams;

/// The parameters of `GET /v1/audit`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it describes what is read by hand")]
pub(crate) struct AuditQuery {
    /// Only queries made at or after this time: milliseconds since the Unix epoch, or an RFC 3339
    /// time.
    since: Option<String>,
    /// Only queries made before this time.
    until: Option<String>,
    /// Only queries about this subject.
    subject: Option<String>,
    /// Only from clients that give this agent name.
    agent: Option<String>,
    /// Only requests made with the key of this name.
    key: Option<String>,
    /// Only queries whose answer had this claim among its first 64.
    #[param(pattern = "^[0-9a-f]{64}$")]
    id: Option<String>,
    /// The maximum number of queries per page; 100 by default.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
    /// The `cursor` of the previous page.
    cursor: Option<String>,
}

/// The parameters for listing audited requests other than queries.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it describes what `audited_requests` reads")]
pub(crate) struct AuditedRequestsQuery {
    /// Only requests received at or after this time: milliseconds since the Unix epoch, or an RFC
    /// 3339 time.
    since: Option<String>,
    /// Only requests received before this time.
    until: Option<String>,
    /// Only from clients that give this agent name.
    agent: Option<String>,
    /// Only requests made with the key of this name.
    key: Option<String>,
    /// Only requests that sent this record.
    #[param(pattern = "^[0-9a-f]{64}$")]
    id: Option<String>,
    /// The maximum number of requests per page; 100 by default.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
    /// The `cursor` of the previous page.
    cursor: Option<String>,
}

/// Parses the query string for listing audited requests other than queries.
pub(crate) fn audited_requests(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<AuditPlan, RequestFault> {
    let names = ["since", "until", "agent", "key", "id", "limit", "cursor"];
    plan(query, settings, &names)
}

/// Parses the query string of `GET /v1/audit`.
pub(crate) fn audit(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<AuditPlan, RequestFault> {
    let names = [
        "since", "until", "subject", "agent", "key", "id", "limit", "cursor",
    ];
    plan(query, settings, &names)
}

fn plan(
    query: Option<&str>,
    settings: &ApiSettings,
    names: &[&'static str],
) -> Result<AuditPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, names)?;
    let moment = |parameter| parameters.time(parameter, time::moment);
    let text = |name: &str| parameters.text(name).map(str::to_owned);
    Ok(AuditPlan {
        since: moment(declared::SINCE)?,
        until: moment(declared::UNTIL)?,
        subject: text("subject"),
        agent: text("agent"),
        key: text("key"),
        within: SubjectScope::Every,
        id: parameters.get(
            "id",
            RefusalCode::BadHex,
            declared::HEX_64,
            RecordId::from_hex,
        )?,
        limit: limit(&parameters, settings)?.get(),
        before: parameters.get(
            "cursor",
            RefusalCode::UnknownValue,
            "the `cursor` of the previous page",
            |digits| digits.parse().ok().map(AuditPosition),
        )?,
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
