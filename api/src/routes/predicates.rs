//! Lists the predicates as curators have defined them.

use super::App;
use super::describe::QueryProblems;
use crate::access::{SubjectPrefix, SubjectScope};
use crate::database::DefinedPredicate;
use crate::problem::RequestFault;
use crate::query::{self, QueryParameters};
use axum::Json;
use axum::extract::RawQuery;
use model::record::Subject;
use serde::Serialize;
use utoipa::ToSchema;

/// The predicates that curators defined.
#[derive(Serialize, ToSchema)]
pub(crate) struct Predicates {
    /// In the order of their names.
    predicates: Vec<PredicateShape>,
}

/// A curator's definition of a predicate.
#[derive(Serialize, ToSchema)]
#[schema(as = Predicate)]
pub(crate) struct PredicateShape {
    /// The name of the predicate.
    predicate: String,
    /// `one`: an author's new value replaces its earlier one. `many`: each value stands until it is
    /// retracted.
    #[schema(value_type = String, examples("many"))]
    cardinality: &'static str,
    /// What it means.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(required = false)]
    description: String,
    /// The type of its values: `Text`, `Number`, `Boolean` or `Reference`.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("Number"))]
    object_type: Option<&'static str>,
    /// The unit of its values.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(required = false, examples("mg"))]
    unit: String,
    /// The lens of queries that name none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("recency"))]
    lens: Option<&'static str>,
    /// `exact`, if different spellings count as different values.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("exact"))]
    compare: Option<&'static str>,
    /// How much numbers may differ and still agree.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("0.5%"))]
    tolerance: Option<String>,
    /// `median`, if `evidence` answers with the weighted median.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("median"))]
    aggregate: Option<&'static str>,
    /// The record that says so.
    id: String,
    /// Who signed it.
    authors: Vec<String>,
}

/// List the predicates that curators have defined.
///
/// Anybody may sign a definition, but it counts only if a curator did, and until it is retracted or
/// replaced by a newer one. The definition of a curator with prefixes applies only under those
/// prefixes. Without parameters, this lists the definitions on all subjects that the key may write
/// or, if there are none, that it may read.
#[utoipa::path(
    get, path = "/v1/predicates", tag = "read",
    params(
        (
            "prefix" = Option<String>,
            Query,
            description = "The definitions on this subject and those below it.",
            min_length = 1,
            max_length = 1024
        ),
        (
            "curator" = Option<String>,
            Query,
            description = "Without `prefix`: the definitions on the subjects of this curator.",
            pattern = "^[0-9a-f]{64}$"
        ),
    ),
    responses(
        (status = 200, description = "Every definition that counts.", body = Predicates),
        QueryProblems,
    ),
)]
pub(crate) async fn predicates(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<Predicates>, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), &["prefix", "curator"])?;
    let prefix = parameters.field("prefix", |text| Subject::new(text))?;
    let prefix = prefix.and_then(|prefix| SubjectPrefix::parse(prefix.as_str()));
    let curator = query::curator(&parameters)?;
    let database = app.database()?;
    let of_curator = || database.curators().of(&[curator?]).next().cloned();
    let asked = prefix.map(|prefix| SubjectScope::of([&prefix]));
    let defined = database.predicates(asked.or_else(of_curator)).await?;
    Ok(Json(Predicates {
        predicates: defined.into_iter().map(shape).collect(),
    }))
}

fn shape(DefinedPredicate { id, definition }: DefinedPredicate) -> PredicateShape {
    let policy = definition.policy;
    PredicateShape {
        predicate: definition.predicate.to_string(),
        cardinality: definition.cardinality.as_str(),
        description: definition.description.to_string(),
        object_type: definition
            .object_type
            .map(model::record::ObjectType::as_str),
        unit: definition.unit.to_string(),
        lens: policy.lens.map(model::lens::Lens::as_str),
        compare: policy.comparison.exact.then_some("exact"),
        tolerance: policy.comparison.tolerance.map(|one| one.to_string()),
        aggregate: policy.takes_median.then_some("median"),
        id: id.to_string(),
        authors: definition
            .authors
            .as_slice()
            .iter()
            .map(ToString::to_string)
            .collect(),
    }
}
