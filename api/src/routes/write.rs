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

/// Declares the handlers that store one record of a kind, each with its path, its schema and the
/// descriptions of the statuses 201 and 200.
macro_rules! write_routes {
    ($(
        $(#[doc = $doc:tt])*
        $name:ident: $path:tt, $kind:ident in $schema:ident, $created:tt, $exists:tt;
    )*) => {$(
        $(#[doc = $doc])*
        #[utoipa::path(
            post, path = $path, tag = "write",
            params(WriteQuery),
            request_body = $schema,
            responses(
                (status = 201, description = $created, body = Receipt),
                (status = 200, description = $exists, body = Receipt),
                WriteProblems,
            ),
        )]
        pub(crate) async fn $name(
            app: App,
            request: Request,
        ) -> Result<WriteResponse, RequestFault> {
            take(&app, request, RecordKind::$kind).await
        }
    )*};
}

write_routes! {
    /// Store one claim.
    ///
    /// Returns once the claim is durable on as many nodes as `ack` requires. Reads with its
    /// `write_token` show it. Sending the same claim again is safe: it is the same record.
    assert: "/v1/assert", Assertion in AssertionEnvelope,
        "The claim is new.", "The claim already exists.";

    /// Store one vote on a claim.
    ///
    /// The claim need not be known yet; `target_known` says whether it is, if the key may read all
    /// subjects.
    vote: "/v1/vote", Vote in VoteEnvelope,
        "The vote is new.", "The vote already exists.";

    /// Store one alias: two subjects that name one thing.
    ///
    /// Every node stores the alias, regardless of the partitions of the two subjects.
    alias: "/v1/aliases", Alias in AliasEnvelope,
        "The alias is new.", "The alias already exists.";

    /// Retract a claim, or withdraw a source.
    ///
    /// The retraction counts if an author of the target or a curator signed it. Claims that cite a
    /// withdrawn source are excluded with it.
    retract: "/v1/retract", Retraction in RetractionEnvelope,
        "The retraction is new.", "The retraction already exists.";

    /// Declare an epoch: a state of knowledge that claims can belong to.
    ///
    /// Epoch-aware lenses exclude the claims of the epochs that it supersedes.
    epoch: "/v1/epoch", Epoch in EpochEnvelope,
        "The epoch is new.", "The epoch already exists.";

    /// Store one source that claims can cite.
    ///
    /// A claim cites it by its id, in `source_hash`. Every node stores it.
    source: "/v1/sources", Source in SourceEnvelope,
        "The source is new.", "The source already exists.";

    /// Store one gold standard: known truth.
    ///
    /// Curators judge claims against it, and sign an outcome for each.
    gold: "/v1/gold", GoldStandard in GoldStandardEnvelope,
        "The gold standard is new.", "The gold standard already exists.";

    /// Store the outcome of one claim, judged against a gold standard.
    ///
    /// If a curator signed the outcome, it changes the trust in the agent.
    outcome: "/v1/outcomes", Outcome in OutcomeEnvelope,
        "The outcome is new.", "The outcome already exists.";

    /// Define a predicate: what it means, how many values it has, their type and unit.
    ///
    /// It counts if a curator signed it. Where a predicate has `many` values, an author's newer
    /// claim does not replace its older ones.
    define_predicate: "/v1/predicates", Predicate in PredicateEnvelope,
        "The definition is new.", "The definition already exists.";

    /// Submit the rule for a predicate: which source to believe, and which values mean the same.
    ///
    /// The rule counts if a curator of its prefix signed it, until it is retracted or replaced by a
    /// newer one. A rule with no sources, fallback or synonyms cancels the previous one.
    set_rule: "/v1/rules", PredicateRule in RuleEnvelope,
        "The rule is new.", "The rule already exists.";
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
    Ok(parameters
        .value(declared::ACK, AckLevel::from_word)?
        .unwrap_or_default())
}
