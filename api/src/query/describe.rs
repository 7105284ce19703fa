//! The parameters that each route accepts. One list supplies both the OpenAPI document and the
//! names that the parser accepts.

use super::declared::{self, CLAIMS_FROM_MAX, TRUTH, Takes};
use model::lens::Rule;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{AdditionalProperties, ArrayBuilder};
use utoipa::openapi::{Object, ObjectBuilder, RefOr, Required, Schema, Type};
use utoipa::{IntoParams, PartialSchema, ToSchema};

macro_rules! parameters_of {
    ($(
        $(#[$doc:meta])* $route:ident: $($parameter:ident $(.$change:ident($($how:expr)?))*)*;
    )*) => {$(
        $(#[$doc])*
        pub(crate) struct $route;

        impl $route {
            /// The names of the route's parameters.
            pub(crate) const NAMES: &'static [&'static str] = &[$(declared::$parameter.name),*];
        }

        impl IntoParams for $route {
            fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
                vec![$(parameter(&declared::$parameter$(.$change($($how)?))*, Self::NAMES)),*]
            }
        }
    )*};
}

parameters_of! {
    /// The parameters of `GET /v1/query`.
    Query: SUBJECT PREDICATE PREFIX ALIASES VECTOR SIMILARITY VISUAL_HASH BITS AGENT SOURCE_CLASS
        LIFECYCLE EPOCH SOURCE QUARANTINED LENS AS_OF VALID_AT HALF_LIFE CONSISTENCY DETAIL CLAIMS
        CLAIMS_FROM NAMES LIMIT CURSOR COMPARE TOLERANCE MAX_STALENESS STATEMENTS TAIL MODEL
        SEGMENTS;
    /// The parameters of `GET /v1/skeptic`.
    SkepticQuery: SUBJECT PREDICATE PREFIX ALIASES VECTOR SIMILARITY VISUAL_HASH BITS AGENT
        SOURCE_CLASS LIFECYCLE EPOCH SOURCE QUARANTINED VERDICT AS_OF VALID_AT HALF_LIFE CONSISTENCY
        DETAIL CLAIMS CLAIMS_FROM NAMES LIMIT CURSOR COMPARE TOLERANCE KIND DATED OPEN MAX_STALENESS
        STATEMENTS TAIL MODEL RANKED AMONG SEGMENTS;
    /// The parameters of reads whose path names the lens.
    LensedQuery: SUBJECT PREDICATE PREFIX ALIASES VECTOR SIMILARITY VISUAL_HASH BITS AGENT
        SOURCE_CLASS LIFECYCLE EPOCH SOURCE QUARANTINED AS_OF VALID_AT HALF_LIFE CONSISTENCY DETAIL
        CLAIMS CLAIMS_FROM NAMES LIMIT CURSOR COMPARE TOLERANCE MAX_STALENESS STATEMENTS TAIL MODEL
        SEGMENTS;
    /// The parameters of `GET /v1/search`.
    SearchQuery: Q ID SUBJECT PREFIX PREDICATE AGENT SOURCE MIN MAX SINCE LENS AS_OF VALID_AT
        HALF_LIFE DETAIL CLAIMS NAMES LIMIT CURSOR COMPARE TOLERANCE ALIASES VECTOR SIMILARITY WAIT
        STATEMENTS MODEL SEGMENTS;
    /// The parameters of `GET /v1/unembedded`.
    UnembeddedQuery: MODEL.required() DIMENSIONS SUBJECT PREFIX WRITABLE WAIT LIMIT CURSOR SEGMENTS;
    /// The parameters of `GET /v1/terms`.
    CountQuery: BY Q SUBJECT PREFIX PREDICATE AGENT SOURCE MIN MAX SINCE AFTER LIMIT WAIT SEGMENTS;
    /// The parameters of `GET /v1/contested`.
    ContestedQuery: SUBJECT PREFIX PREDICATE KIND AUTHOR ROLE NAMES LIMIT CURSOR WAIT_MS;
    /// The parameters of `GET /v1/authors`.
    AuthorsQuery: LIMIT CURSOR WAIT_MS;
    /// The parameters of `GET /v1/authors/{id}`.
    AuthorQuery: WAIT_MS;
    /// The parameters of `GET /v1/access`.
    AccessQuery: AGENT;
    /// The parameters of `GET /v1/history`.
    HistoryQuery: SUBJECT PREDICATE ALIASES LENS AS_OF VALID_AT COMPARE TOLERANCE NAMES LIMIT
        CURSOR;
    /// The parameters of `GET /v1/changes`.
    ChangesQuery: FROM TO SOURCE ONLY PREFIX PREDICATE ALIASES LENS VALID_AT COMPARE TOLERANCE LIMIT
        CURSOR;
    /// The parameters of `POST /v1/rules/preview`.
    RulePreviewQuery: PREFIX PREDICATE ALIASES VALID_AT LIMIT CURSOR;
    /// The parameters of `GET /v1/table`.
    TableQuery: PREFIX SUBJECT COLUMNS WHERE ORDER MARKS SOURCES ALIASES LENS AS_OF VALID_AT COMPARE
        TOLERANCE CONSISTENCY LIMIT CURSOR SEGMENTS;
    /// The parameters of `GET /v1/table.csv` and `GET /v1/table.parquet`.
    TableFileQuery: PREFIX SUBJECT COLUMNS WHERE ORDER MARKS SOURCES ALIASES LENS AS_OF VALID_AT
        COMPARE TOLERANCE CONSISTENCY LIMIT RAW SEGMENTS;
    /// The parameters that choose a table whose changes are followed.
    FollowedTableQuery: PREFIX SUBJECT COLUMNS WHERE MARKS SOURCES ALIASES LENS VALID_AT COMPARE
        TOLERANCE;
    /// The parameters of `GET /v1/table/count`.
    RowCountQuery: PREFIX SUBJECT COLUMNS WHERE GROUP ALIASES LENS AS_OF VALID_AT COMPARE TOLERANCE
        CONSISTENCY LIMIT SEGMENTS;
    /// The parameters of `GET /v1/review`.
    ReviewQuery: PREFIX COLUMNS QUESTIONS SEED PROPOSALS;
    /// The parameters of `GET /v1/decisions`.
    DecisionsQuery: PREFIX COLUMNS LIMIT CURSOR;
    /// The parameters of `GET /v1/statements`.
    StatementsQuery: PREFIX SUBJECT AGENT AGENTS VALUES TABLE AS_OF CURSOR;
    /// The parameters of `GET /v1/changes/count`.
    ChangeCountQuery: FROM AS_OF ONLY PREFIX SUBJECT ALIASES LENS CURSOR;
    /// The parameters of `GET /v1/constraints`.
    ConstraintsQuery: CONTEXT.required() ALIASES AS_OF VALID_AT HALF_LIFE CONSISTENCY MAX_STALENESS;
    /// The parameters of `GET /v1/records/{id}` and `GET /v1/trace/{id}`.
    RecordQuery: SUBJECT.about("The record's subject, so that only its owners are asked.");
    /// The parameters of `GET /v1/sources/{id}/impact`.
    ImpactQuery: LIMIT CURSOR;
    /// The parameters of `GET /v1/aliases`.
    AliasesQuery: LIMIT PAGE.taking(Takes::Hex64) REFUSED
        SUBJECT.about("Only the aliases that name this subject.");
    /// The parameters of `GET /v1/gold`.
    GoldQuery: LIMIT PAGE CURATOR.about(
        "Only gold standards by which this curator may judge authors: those signed by curators of \
         all this curator's subjects."
    );
    /// The parameters of `GET /v1/predicates`.
    PredicatesQuery: PREFIX.about("The definitions on this subject and those below it.")
        CURATOR.about("Without `prefix`: the definitions on the subjects of this curator.");
    /// The parameters of `GET /v1/rules`.
    RulesQuery: CURATOR.about("Only the rules that this curator may replace.")
        SUBJECT.about("With `predicate`: only the rule that applies to this question.")
        PREDICATE.about("Only the rules for this predicate.");
    /// The parameters of `GET /v1/identities`.
    IdentitiesQuery: TITLE SIGNING_KEY PAGE.taking(Takes::Pattern("^[0-9]+\\.[0-9]+$"));
    /// The parameters of `GET /v1/merges`.
    MergeQuery: PREFIX.required().about("The `prefix` in the merge's plan.")
        PAGE.taking(Takes::Hex64);
    /// The parameters of `GET /v1/imports`.
    ImportsQuery: IMPORT RECORD.about("Only the import that has this `import` record.")
        AGENT.about("Only the shares of the source that has this key.") MIGRATED LIMIT PAGE;
    /// The parameters of `GET /v1/imports/next`.
    NextImportQuery: STEM AGENT.about("A key of the source whose latest import is wanted.");
    /// The parameters of `GET /v1/audit`.
    AuditQuery: SINCE.about("Only queries made at or after this time.") UNTIL
        SUBJECT.about("Only queries about this subject.") CLIENT ACCESS_KEY
        RECORD.about("Only queries whose answer had this claim among its first 64.") LIMIT PAGE;
    /// The parameters for listing audited requests other than queries.
    AuditedRequestsQuery: SINCE.about("Only requests received at or after this time.") UNTIL CLIENT
        ACCESS_KEY RECORD.about("Only requests that sent this record.") LIMIT PAGE;
    /// The parameters of `GET /v1/feed`.
    FeedQuery: SUBJECT PREDICATE PREFIX VECTOR SIMILARITY VISUAL_HASH BITS AGENT SOURCE_CLASS
        LIFECYCLE EPOCH SOURCE RECORD_KIND START FOLLOW FORMAT SEGMENTS;
    /// The parameters that `GET /v1/table/changes` has besides those of its table.
    StreamQuery: START FOLLOW FORMAT;
    /// The parameters of `GET /v1/records`.
    ExportQuery: SCOPE DAMAGED ERASURES;
    /// The parameters of a single write.
    WriteQuery: ACK EFFECT SIGNED;
    /// The parameters of `POST /v1/records`.
    UploadQuery: ACK DRY_RUN ANSWER;
}

/// The parameters of `GET /v1/query` as a JSON request body.
pub(crate) struct QueryBody;

/// The parameters of `GET /v1/search` as a JSON request body.
pub(crate) struct SearchBody;

impl PartialSchema for QueryBody {
    fn schema() -> RefOr<Schema> {
        body(Query::NAMES)
    }
}

impl PartialSchema for SearchBody {
    fn schema() -> RefOr<Schema> {
        body(SearchQuery::NAMES)
    }
}

impl ToSchema for QueryBody {}

impl ToSchema for SearchBody {}

fn body(names: &[&str]) -> RefOr<Schema> {
    let described = names
        .iter()
        .filter_map(|name| declared::Parameter::named(name));
    let properties = described.fold(ObjectBuilder::new(), |object, one| {
        let schema: RefOr<Schema> = match one.name == declared::VECTOR.name {
            true => RefOr::from(
                ArrayBuilder::new()
                    .items(Object::with_type(Type::Number))
                    .max_items(Some(4096)),
            ),
            false => schema(one.takes).into(),
        };
        object.property(one.name, schema)
    });
    properties
        .additional_properties(Some(AdditionalProperties::<Schema>::FreeForm(false)))
        .into()
}

fn schema(takes: Takes) -> Object {
    let text = ObjectBuilder::new().schema_type(Type::String);
    match takes {
        Takes::Text { bytes_max } => text.min_length(Some(1)).max_length(Some(bytes_max)).build(),
        Takes::Words(listed) => text
            .enum_values(Some(listed.split('`').skip(1).step_by(2)))
            .build(),
        Takes::Truth => schema(Takes::Words(TRUTH)),
        Takes::Switch => Object::with_type(Type::Boolean),
        Takes::Any => text.build(),
        Takes::Hex64 => schema(Takes::Pattern("^[0-9a-f]{64}$")),
        Takes::Pattern(pattern) => text.pattern(Some(pattern)).build(),
        Takes::Lens => {
            let words: Vec<_> = Rule::ALL.iter().map(|rule| rule.as_str()).collect();
            let pattern = format!("^(epoch_aware:)?({})$", words.join("|"));
            text.pattern(Some(pattern)).build()
        }
        Takes::Place => ObjectBuilder::new()
            .schema_type(Type::Integer)
            .minimum(Some(0))
            .maximum(Some(CLAIMS_FROM_MAX))
            .build(),
        Takes::Count => ObjectBuilder::new()
            .schema_type(Type::Integer)
            .minimum(Some(1))
            .maximum(Some(1000))
            .build(),
    }
}

fn parameter(one: &declared::Parameter, names: &[&str]) -> Parameter {
    let is_of_table = names.contains(&declared::WHERE.name);
    let mut schema = schema(one.takes);
    // A table accepts any limit, because its pages are bounded by size.
    schema.maximum.take_if(|_| is_of_table);
    ParameterBuilder::new()
        .name(one.name)
        .parameter_in(ParameterIn::Query)
        .required(if one.is_required {
            Required::True
        } else {
            Required::False
        })
        .description(Some(one.description))
        .schema(Some(schema))
        .build()
}
