//! Lists the predicates as curators have defined them.

use super::App;
use super::describe::QueryProblems;
use crate::database::DefinedPredicate;
use crate::problem::RequestFault;
use crate::query::{self, PredicatesQuery, QueryParameters, declared};
use api_types::access::SubjectScope;
use api_types::answer::{PredicateShape, Predicates};
use axum::Json;
use axum::extract::RawQuery;
use model::SubjectPrefix;
use model::record::Subject;

/// List the predicates that curators have defined.
///
/// Anybody may sign a definition, but it counts only if a curator did, and until it is retracted or
/// replaced by a newer one. The definition of a curator with prefixes applies only under those
/// prefixes. Without parameters, this lists the definitions on all subjects that the key may write
/// or, if there are none, that it may read.
#[utoipa::path(
    get, path = "/v1/predicates", tag = "read",
    params(PredicatesQuery),
    responses(
        (status = 200, description = "Every definition that counts.", body = Predicates),
        QueryProblems,
    ),
)]
pub(crate) async fn predicates(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<Predicates>, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), PredicatesQuery::NAMES)?;
    let prefix = parameters.field(declared::PREFIX, |text| Subject::new(text))?;
    let prefix = prefix.and_then(|prefix| SubjectPrefix::parse(prefix.as_str()));
    let curator = query::curator(&parameters)?;
    let database = app.database()?;
    let of_curator = || database.curators().of(&[curator?]).next();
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
        cardinality: definition.cardinality.as_str().into(),
        description: definition.description.to_string(),
        object_type: definition.object_type.map(|one| one.as_str().into()),
        unit: definition.unit.to_string(),
        lens: policy.lens.map(|lens| lens.as_str().into()),
        compare: policy.comparison.exact.then(|| "exact".into()),
        tolerance: policy.comparison.tolerance.map(|one| one.to_string()),
        aggregate: policy.takes_median.then(|| "median".into()),
        id: id.to_string(),
        authors: definition
            .authors
            .as_slice()
            .iter()
            .map(ToString::to_string)
            .collect(),
    }
}
