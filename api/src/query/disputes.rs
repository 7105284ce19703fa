//! The parameters of the lists of contested questions and of authors.

use super::describe::{AccessQuery, ContestedQuery};
use super::{
    QueryDigest, QueryParameters, QueryRequest, RankedCursor, declared, limit_within, place, refuse,
};
use crate::database::{AuthorRole, ContestedPlan, RankingPlace, RankingPlan};
use crate::problem::RequestFault;
use model::comparison::ConflictKind;
use model::record::Predicate;
use model::search::QuestionScope;
use model::{AgentId, RefusalCode};
use std::collections::BTreeSet;
use std::time::Duration;

/// The default and maximum of `wait_ms`: how long a request may update the survey of disputes.
const WAIT_MS: (usize, usize) = (150, 5_000);

/// A request for contested questions.
#[derive(Debug)]
pub(crate) struct ContestedRequest {
    pub(crate) plan: ContestedPlan,
    pub(crate) digest: QueryDigest,
    pub(crate) parameters: QueryParameters,
}

/// A parsed request for statistics on the authors of claims.
#[derive(Debug)]
pub(crate) struct AuthorsRequest {
    pub(crate) limit: usize,
    pub(crate) after: Option<AgentId>,
    pub(crate) wait: Duration,
}

/// Reads the query string of a list of contested questions.
pub(crate) fn contested(query: Option<&str>) -> Result<ContestedRequest, RequestFault> {
    let parameters = QueryParameters::parse(query, ContestedQuery::NAMES)?;
    let same_list = parameters.sorted_without(&[
        declared::LIMIT,
        declared::NAMES,
        declared::WAIT_MS,
        declared::CURSOR,
    ]);
    let digest = QueryDigest::of("contested", &same_list);
    let cursor = parameters.text(declared::CURSOR);
    let cursor = cursor.map(|text| RankedCursor::parse(text, &digest).ok_or(RequestFault::Cursor));
    let role = parameters.value(declared::ROLE, |word| match word {
        "loses" => Some(AuthorRole::Loses),
        "decides" => Some(AuthorRole::Decides),
        _ => None,
    })?;
    let author = parameters.value(declared::AUTHOR, AgentId::from_hex)?;
    if role.is_some() && author.is_none() {
        let expected = "the id of the author that `role` applies to";
        return Err(refuse(RefusalCode::MissingField, "author", expected));
    }

    let plan = ContestedPlan {
        scope: QuestionScope {
            subjects: super::search::subjects(&parameters)?,
            predicate: parameters.field(declared::PREDICATE, |text| Predicate::new(text))?,
        },
        kind: parameters.value(declared::KIND, ConflictKind::from_word)?,
        author: author.map(|author| (author, role.unwrap_or(AuthorRole::Loses))),
        limit: limit_within(&parameters, 20, 1_000)?.get().min(100),
        after: cursor
            .transpose()?
            .map(|cursor| (cursor.weight, cursor.after)),
        wait: wait(&parameters)?,
    };
    Ok(ContestedRequest {
        plan,
        digest,
        parameters,
    })
}

/// Reads the parameters of `/v1/skeptic` that only a ranking has.
pub(crate) fn ranking(request: &QueryRequest) -> Result<RankingPlan, RequestFault> {
    let parameters = &request.parameters;
    let place = |text| RankingPlace::parse(text, &request.digest()).ok_or(RequestFault::Cursor);
    Ok(RankingPlan {
        terms: request.plan.clone(),
        among: parameters.value(declared::AMONG, beginnings)?,
        from: parameters.text(declared::CURSOR).map(place).transpose()?,
    })
}

fn beginnings(keys: &str) -> Option<BTreeSet<[u8; 4]>> {
    keys.split_terminator('.').map(model::hex::parse).collect()
}

/// Parses the query string of a list of authors, or of one author's profile.
pub(crate) fn authors(query: Option<&str>, names: &[&str]) -> Result<AuthorsRequest, RequestFault> {
    let parameters = QueryParameters::parse(query, names)?;
    Ok(AuthorsRequest {
        limit: limit_within(&parameters, 100, 1_000)?.get(),
        after: parameters
            .value(declared::CURSOR, AgentId::from_hex)
            .or(Err(RequestFault::Cursor))?,
        wait: wait(&parameters)?,
    })
}

/// Parses the `agent` parameter of `GET /v1/access`.
pub(crate) fn named_agent(query: Option<&str>) -> Result<Option<AgentId>, RequestFault> {
    QueryParameters::parse(query, AccessQuery::NAMES)?.value(declared::AGENT, AgentId::from_hex)
}

fn wait(parameters: &QueryParameters) -> Result<Duration, RequestFault> {
    let (default, max) = WAIT_MS;
    let read = |text: &str| place(text).filter(|ms| *ms <= max);
    let ms = parameters.value(declared::WAIT_MS, read)?;
    Ok(Duration::from_millis(ms.unwrap_or(default) as u64))
}
