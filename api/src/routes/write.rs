//! Routes that store one record and return its receipt.

use super::body::{self, JSON};
use super::describe::{
    AliasEnvelope, AssertionEnvelope, EpochEnvelope, GoldStandardEnvelope, OutcomeEnvelope,
    PredicateEnvelope, RetractionEnvelope, RuleEnvelope, SourceEnvelope, VoteEnvelope,
    WriteProblems,
};
use super::effect::effect;
use super::write_token::tokens_in;
use super::{App, DescribedRoutes, aliases, predicates, trace};
use crate::database::{SubmitError, SubmitOutcome, SubmitTerms};
use crate::problem::RequestFault;
use crate::query::{QueryParameters, WriteQuery, declared};
use api_types::admin::AckLevel;
use api_types::answer::Receipt;
use api_types::json::parse_envelope;
use axum::Json;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use model::RecordKind;
use utoipa_axum::routes;

/// The response for an accepted record: 201 if it is new, 200 if it already existed.
type WriteResponse = (StatusCode, [(HeaderName, String); 1], Json<Receipt>);

/// The routes that store one record. Three of their paths also list the stored records on GET.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(assert))
        .routes(routes!(vote))
        .routes(routes!(alias, aliases::aliases))
        .routes(routes!(retract))
        .routes(routes!(epoch))
        .routes(routes!(source))
        .routes(routes!(gold, trace::gold_standards))
        .routes(routes!(outcome))
        .routes(routes!(define_predicate, predicates::predicates))
}

/// Store one claim.
///
/// Returns once the claim is durable on as many nodes as `ack` requires. Reads with its
/// `write_token` show it. Sending the same claim again is safe: it is the same record.
#[utoipa::path(
    post, path = "/v1/assert", tag = "write",
    params(WriteQuery),
    request_body = AssertionEnvelope,
    responses(
        (status = 201, description = "The claim is new.", body = Receipt),
        (status = 200, description = "The claim already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn assert(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Assertion).await
}

/// Store one vote on a claim.
///
/// The claim need not be known yet; `target_known` says whether it is, if the key may read all
/// subjects.
#[utoipa::path(
    post, path = "/v1/vote", tag = "write",
    params(WriteQuery),
    request_body = VoteEnvelope,
    responses(
        (status = 201, description = "The vote is new.", body = Receipt),
        (status = 200, description = "The vote already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn vote(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Vote).await
}

/// Store one alias: two subjects that name one thing.
///
/// Every node stores the alias, regardless of the partitions of the two subjects.
#[utoipa::path(
    post, path = "/v1/aliases", tag = "write",
    params(WriteQuery),
    request_body = AliasEnvelope,
    responses(
        (status = 201, description = "The alias is new.", body = Receipt),
        (status = 200, description = "The alias already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn alias(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Alias).await
}

/// Retract a claim, or withdraw a source.
///
/// The retraction counts if an author of the target or a curator signed it. Claims that cite a
/// withdrawn source are excluded with it.
#[utoipa::path(
    post, path = "/v1/retract", tag = "write",
    params(WriteQuery),
    request_body = RetractionEnvelope,
    responses(
        (status = 201, description = "The retraction is new.", body = Receipt),
        (status = 200, description = "The retraction already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn retract(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Retraction).await
}

/// Declare an epoch: a state of knowledge that claims can belong to.
///
/// Epoch-aware lenses exclude the claims of the epochs that it supersedes.
#[utoipa::path(
    post, path = "/v1/epoch", tag = "write",
    params(WriteQuery),
    request_body = EpochEnvelope,
    responses(
        (status = 201, description = "The epoch is new.", body = Receipt),
        (status = 200, description = "The epoch already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn epoch(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Epoch).await
}

/// Store one source that claims can cite.
///
/// A claim cites it by its id, in `source_hash`. Every node stores it.
#[utoipa::path(
    post, path = "/v1/sources", tag = "write",
    params(WriteQuery),
    request_body = SourceEnvelope,
    responses(
        (status = 201, description = "The source is new.", body = Receipt),
        (status = 200, description = "The source already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn source(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Source).await
}

/// Store one gold standard: known truth.
///
/// Curators judge claims against it, and sign an outcome for each.
#[utoipa::path(
    post, path = "/v1/gold", tag = "write",
    params(WriteQuery),
    request_body = GoldStandardEnvelope,
    responses(
        (status = 201, description = "The gold standard is new.", body = Receipt),
        (status = 200, description = "The gold standard already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn gold(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::GoldStandard).await
}

/// Store the outcome of one claim, judged against a gold standard.
///
/// If a curator signed the outcome, it changes the trust in the agent.
#[utoipa::path(
    post, path = "/v1/outcomes", tag = "write",
    params(WriteQuery),
    request_body = OutcomeEnvelope,
    responses(
        (status = 201, description = "The outcome is new.", body = Receipt),
        (status = 200, description = "The outcome already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn outcome(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Outcome).await
}

/// Define a predicate: what it means, how many values it has, their type and unit.
///
/// It counts if a curator signed it. Where a predicate has `many` values, an author's newer claim
/// does not replace its older ones.
#[utoipa::path(
    post, path = "/v1/predicates", tag = "write",
    params(WriteQuery),
    request_body = PredicateEnvelope,
    responses(
        (status = 201, description = "The definition is new.", body = Receipt),
        (status = 200, description = "The definition already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn define_predicate(
    app: App,
    request: Request,
) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::Predicate).await
}

/// Submit the rule for a predicate: which source to believe, and which values mean the same.
///
/// The rule counts if a curator of its prefix signed it, until it is retracted or replaced by a
/// newer one. A rule with no sources, fallback or synonyms cancels the previous one.
#[utoipa::path(
    post, path = "/v1/rules", tag = "write",
    params(WriteQuery),
    request_body = RuleEnvelope,
    responses(
        (status = 201, description = "The rule is new.", body = Receipt),
        (status = 200, description = "The rule already exists.", body = Receipt),
        WriteProblems,
    ),
)]
pub(crate) async fn set_rule(app: App, request: Request) -> Result<WriteResponse, RequestFault> {
    take(&app, request, RecordKind::PredicateRule).await
}

async fn take(
    app: &App,
    request: Request,
    kind: RecordKind,
) -> Result<WriteResponse, RequestFault> {
    let (parts, body) = request.into_parts();
    let Parts { uri, headers, .. } = &parts;
    let parameters = QueryParameters::parse(uri.query(), WriteQuery::NAMES)?;
    let ack = ack(&parameters)?;
    let tells_effect = parameters.is_wanted(declared::EFFECT)?;
    let is_signed = parameters.is_wanted(declared::SIGNED)?;
    body::check_media_type(headers, JSON)?;
    app.database()?.must_write()?;
    let max = if kind == RecordKind::Source {
        app.settings.source_bytes_max
    } else {
        app.settings.body_bytes_max
    };
    let bytes = body::read(app, max, headers, body).await?;
    let envelope = parse_envelope(&bytes, Some(kind)).map_err(RequestFault::Body)?;
    let asked = tells_effect.then(|| envelope.clone());
    let home = envelope.body().home();
    let results = app
        .submit(
            vec![envelope],
            SubmitTerms {
                ack,
                ..SubmitTerms::default()
            },
        )
        .await?;
    let receipt = results
        .into_iter()
        .next()
        .unwrap_or(Err(SubmitError::Fault))?;
    let status = match receipt.outcome {
        SubmitOutcome::Created(_) => StatusCode::CREATED,
        SubmitOutcome::Exists(_) | SubmitOutcome::WouldCreate => StatusCode::OK,
    };
    let effect = match &asked {
        Some(envelope) => {
            let mut tokens = tokens_in(headers)?;
            let own = receipt.token.as_deref().unwrap_or_default();
            tokens.add(own).or(Err(RequestFault::Internal))?;
            Box::pin(effect(&app.showing(&tokens), receipt.id, envelope)).await
        }
        None => None,
    };
    let proofs = if is_signed {
        app.database()?.proofs(receipt.id, home).await
    } else {
        Vec::new()
    };
    Ok((
        status,
        [(header::LOCATION, format!("/v1/records/{}", receipt.id))],
        Json(Receipt::from(receipt).with(effect, proofs)),
    ))
}

/// Parses the query parameter `ack`: how many nodes must store a write before it is acknowledged.
pub(crate) fn ack(parameters: &QueryParameters) -> Result<AckLevel, RequestFault> {
    let read = |word: &str| AckLevel::ALL.into_iter().find(|ack| ack.as_str() == word);
    Ok(parameters.value(declared::ACK, read)?.unwrap_or_default())
}
