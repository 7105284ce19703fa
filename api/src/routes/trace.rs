//! Routes for a record's origin and later history, for gold standards, and for the claims resting
//! on a source.

use super::describe::{QueryProblems, RecordProblems};
use super::read::{QUERY, resolve};
use super::served::Requester;
use super::{App, DescribedRoutes};
use crate::answer::traced_exclusion;
use crate::database::{HiddenAncestors, JudgingRecord, NamedEvidence, RecordTrace, StoredEnvelope};
use crate::problem::RequestFault;
use crate::query::{self, GoldQuery, ImpactQuery, QueryParameters, RecordQuery, declared};
use api_types::answer::{GoldStandards, Judgement, Named, QueryAnswer, SignedRecord, TraceShape};
use api_types::json::envelope_json;
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, RawQuery};
use axum::response::Response;
use model::canonical::{canonical_bytes, id_of};
use model::record::Subject;
use model::{Envelope, RecordId, RefusalCode};
use utoipa_axum::routes;

/// The routes of this file. Gold standards are listed at the path where they are written.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(trace))
        .routes(routes!(impact))
}

/// Trace a record: the claims that it follows, its source and epoch, votes and retractions.
#[utoipa::path(
    get, path = "/v1/trace/{id}", tag = "read",
    params(
        ("id" = String, Path, description = "The record's id.", pattern = "^[0-9a-f]{64}$"),
        RecordQuery,
    ),
    responses((status = 200, description = "The trace.", body = TraceShape), RecordProblems),
)]
pub(crate) async fn trace(
    app: App,
    id: Result<Path<String>, PathRejection>,
    RawQuery(query): RawQuery,
) -> Result<Json<TraceShape>, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), RecordQuery::NAMES)?;
    let subject = parameters.field(declared::SUBJECT, |text| Subject::new(text))?;
    Ok(Json(shape(
        app.database()?.trace(named(id)?, subject).await?,
    )?))
}

/// List gold standards: values that curators know to be true, against which claims are judged.
///
/// Anybody may sign a gold standard; it is listed if a curator did, and until it is retracted.
#[utoipa::path(
    get, path = "/v1/gold", tag = "read", params(GoldQuery),
    responses(
        (status = 200, description = "A page of gold standards.", body = GoldStandards),
        QueryProblems,
    ),
)]
pub(crate) async fn gold_standards(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<GoldStandards>, RequestFault> {
    let (page, curator) = query::gold(query.as_deref(), &app.settings)?;
    let page = app.database()?.gold_standards(page, curator).await?;
    let cursor = page.next.map(|next| next.to_string());
    Ok(Json(GoldStandards {
        gold_standards: page
            .gold_standards
            .iter()
            .map(signed)
            .collect::<Result<_, _>>()?,
        cursor,
    }))
}

/// List the claims that cite a source: those that withdrawing it would exclude, and those already
/// excluded.
///
/// Withdrawing the source would exclude the candidates. Claims that are no longer candidates are
/// listed as excluded, with the reason.
#[utoipa::path(
    get, path = "/v1/sources/{id}/impact", tag = "read",
    params(
        ("id" = String, Path, description = "The source's id.", pattern = "^[0-9a-f]{64}$"),
        ImpactQuery,
    ),
    responses(
        (
            status = 200,
            description = "One page of questions with claims that cite the source.",
            body = QueryAnswer
        ),
        QueryProblems,
    ),
)]
pub(crate) async fn impact(
    app: App,
    who: Requester,
    id: Result<Path<String>, PathRejection>,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    QueryParameters::parse(query.as_deref(), ImpactQuery::NAMES)?;
    let asked = [format!("lens=none&source={}", named(id)?)]
        .into_iter()
        .chain(query)
        .collect::<Vec<_>>()
        .join("&");
    resolve(&app, who, QUERY, Some(&asked), None).await
}

fn named(id: Result<Path<String>, PathRejection>) -> Result<RecordId, RequestFault> {
    let id = id.ok().and_then(|Path(text)| RecordId::from_hex(&text));
    id.ok_or_else(|| query::refuse(RefusalCode::BadHex, "id", "64 lower-case hex digits"))
}

fn shape(trace: RecordTrace) -> Result<TraceShape, RequestFault> {
    let list =
        |records: &[StoredEnvelope]| records.iter().map(signed).collect::<Result<Vec<_>, _>>();
    let (beyond, beyond_id) = match trace.beyond {
        HiddenAncestors::Nothing => ("nothing", None),
        HiddenAncestors::Unknown(id) => ("unknown", Some(id.to_string())),
        HiddenAncestors::More(id) => ("more", Some(id.to_string())),
    };
    Ok(TraceShape {
        record: signed(&trace.record)?,
        ancestry: list(&trace.ancestry)?,
        beyond: beyond.into(),
        beyond_id,
        votes: list(&trace.votes)?,
        votes_in_all: trace.votes_in_all,
        excluded: trace.exclusion.map(traced_exclusion),
        retractions: judgements(&trace.retractions)?,
        source: trace.source.as_ref().map(evidence).transpose()?,
        epoch: trace.epoch.as_ref().map(evidence).transpose()?,
    })
}

fn evidence(evidence: &NamedEvidence) -> Result<Named, RequestFault> {
    Ok(Named {
        id: evidence.id.to_string(),
        record: evidence.record.as_ref().map(signed).transpose()?,
        judgements: judgements(&evidence.judgements)?,
    })
}

fn judgements(judged: &[JudgingRecord]) -> Result<Vec<Judgement>, RequestFault> {
    judged
        .iter()
        .map(|judged| {
            Ok(Judgement {
                counts: judged.counts,
                record: signed(&judged.record)?,
            })
        })
        .collect()
}

fn signed(stored: &StoredEnvelope) -> Result<SignedRecord, RequestFault> {
    Ok(SignedRecord {
        id: id(&stored.envelope).to_string(),
        received_at: stored.received_at.to_string(),
        envelope: serde_json::from_slice(&envelope_json(&stored.envelope))
            .or(Err(RequestFault::Internal))?,
        agent_id: None,
        signature: None,
    })
}

fn id(envelope: &Envelope) -> RecordId {
    id_of(&canonical_bytes(envelope.body()))
}
