//! The parameters of reads. One table supplies both the OpenAPI document and the names that the
//! parser accepts.

use model::lens::Rule;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{AdditionalProperties, ArrayBuilder};
use utoipa::openapi::{Object, ObjectBuilder, RefOr, Required, Schema, Type};
use utoipa::{IntoParams, PartialSchema, ToSchema};

pub(crate) const CLASSES: &str =
    "one of `regulatory`, `clinical`, `observational`, `expert`, `community`, `anecdotal`";
pub(crate) const LIFECYCLES: &str =
    "one of `proposed`, `under_review`, `approved`, `deprecated`, `rejected`";
pub(crate) const CONSISTENCY: &str = "`one` or `all`";
pub(crate) const DETAIL: &str = "`full` or `brief`";
/// The maximum of `claims_from`, equal to the most claims that an answer considers.
pub(crate) const CLAIMS_FROM_MAX: usize = 200_000;
pub(crate) const CLAIMS: &str = "a whole number from 1 to 1000";
pub(crate) const CLAIMS_FROM: &str = "a whole number from 0 to 200000";
pub(crate) const HEX_16: &str = "16 lower-case hex digits";
pub(crate) const VECTOR: &str = "1 to 4,096 comma-separated finite numbers";
pub(crate) const BITS: &str = "a whole number from 0 to 64";
pub(crate) const ALIASES: &str = "`follow` or `ignore`";
const TRUTH: &str = "`true` or `false`";
pub(crate) const HEX_64: &str = "64 lower-case hex digits";
pub(crate) const AS_OF: &str = "a stamp `<ms>.<counter>`, an RFC 3339 time, percent-encoded, \
    `now`, `today`, `yesterday`, or a day as in 2026-07-14";
/// Describes the values that `valid_at` accepts.
pub(crate) const VALID_AT: &str = "milliseconds since the Unix epoch, an RFC 3339 time, a day as \
    in 2026-07-14, a period as in 2019 or 2019-Q2, `now`, `today`, `any`, `each` or `latest`";
pub(crate) const MOMENT: &str =
    "milliseconds since the Unix epoch or an RFC 3339 time, percent-encoded";
pub(crate) const RANGE_END: &str =
    "a number, with a unit or without, an RFC 3339 time, or a day as in 2026-07-14";
pub(crate) const VERDICTS: &str = "one of `contested`, `agreed`, `unanimous`, `silent`";
pub(crate) const KINDS: &str = "one of `spelling`, `near_numbers`, `substance`";
pub(crate) const OPEN: &str = "`questions` or `periods`";
pub(crate) const COMPARE: &str = "`natural` or `exact`";
pub(crate) const TOLERANCE: &str = "a positive number, a percentage as in `0.5%`, or `none`";
pub(crate) const COUNTED: &str = "one of `subject`, `prefix`, `predicate`, `agent`, `source`";
pub(crate) const ROLES: &str = "`loses` or `decides`";
pub(crate) const ONLY: &str = "`claimed`";
pub(crate) const HALF_LIFE: &str =
    "`off`, `class`, or a whole number with s, m, h, d, w or y: `90d`, `12h`";

macro_rules! parameters_of {
    ($($(#[$doc:meta])* $route:ident: $($name:literal)*;)*) => {$(
        $(#[$doc])*
        pub(crate) struct $route;

        impl $route {
            /// The names of the route's parameters.
            pub(crate) const NAMES: &'static [&'static str] = &[$($name),*];
        }

        impl IntoParams for $route {
            fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
                Self::NAMES
                    .iter()
                    .flat_map(|name| PARAMETERS.iter().find(|one| one.name == *name))
                    .map(|one| parameter(one, Self::NAMES))
                    .collect()
            }
        }
    )*};
}

parameters_of! {
    /// The parameters of `GET /v1/query`.
    Query: "subject" "predicate" "prefix" "aliases" "vector" "similarity" "visual_hash" "bits"
        "agent" "source_class" "lifecycle" "epoch" "source" "quarantined" "lens" "as_of" "valid_at"
        "half_life" "consistency" "detail" "claims" "claims_from" "names" "limit" "cursor"
        "compare" "tolerance" "max_staleness" "statements" "tail" "model";
    /// The parameters of `GET /v1/skeptic`.
    SkepticQuery: "subject" "predicate" "prefix" "aliases" "vector" "similarity" "visual_hash"
        "bits" "agent" "source_class" "lifecycle" "epoch" "source" "quarantined" "verdict" "as_of"
        "valid_at" "half_life" "consistency" "detail" "claims" "claims_from" "names" "limit"
        "cursor" "compare" "tolerance" "kind" "dated" "open" "max_staleness" "statements" "tail"
        "model" "ranked" "among";
    /// The parameters of reads whose path names the lens.
    LensedQuery: "subject" "predicate" "prefix" "aliases" "vector" "similarity" "visual_hash" "bits"
        "agent" "source_class" "lifecycle" "epoch" "source" "quarantined" "as_of" "valid_at"
        "half_life" "consistency" "detail" "claims" "claims_from" "names" "limit" "cursor"
        "compare" "tolerance" "max_staleness" "statements" "tail" "model";
    /// The parameters of `GET /v1/search`.
    SearchQuery: "q" "id" "subject" "prefix" "predicate" "agent" "source" "min" "max" "since" "lens"
        "as_of" "valid_at" "half_life" "detail" "claims" "names" "limit" "cursor" "compare"
        "tolerance" "aliases" "vector" "similarity" "wait" "statements" "model";
    /// The parameters of `GET /v1/unembedded`.
    UnembeddedQuery: "model" "dimensions" "subject" "prefix" "writable" "wait" "limit" "cursor";
    /// The parameters of `GET /v1/terms`.
    CountQuery: "by" "q" "subject" "prefix" "predicate" "agent" "source" "min" "max" "since" "after"
        "limit" "wait";
    /// The parameters of `GET /v1/contested`.
    ContestedQuery: "subject" "prefix" "predicate" "kind" "author" "role" "names" "limit" "cursor"
        "wait_ms";
    /// The parameters of `GET /v1/authors`.
    AuthorsQuery: "limit" "cursor" "wait_ms";
    /// The parameters of `GET /v1/authors/{id}`.
    AuthorQuery: "wait_ms";
    /// The parameters of `GET /v1/access`.
    AccessQuery: "agent";
    /// The parameters of `GET /v1/history`.
    HistoryQuery: "subject" "predicate" "aliases" "lens" "as_of" "valid_at" "compare" "tolerance"
        "names" "limit" "cursor";
    /// The parameters of `GET /v1/changes`.
    ChangesQuery: "from" "to" "source" "only" "prefix" "predicate" "aliases" "lens" "valid_at"
        "compare" "tolerance" "limit" "cursor";
    /// The parameters of `POST /v1/rules/preview`.
    RulePreviewQuery: "prefix" "predicate" "aliases" "valid_at" "limit" "cursor";
    /// The parameters of `GET /v1/table`.
    TableQuery: "prefix" "subject" "columns" "where" "order" "marks" "sources" "aliases" "lens"
        "as_of" "valid_at" "compare" "tolerance" "consistency" "limit" "cursor";
    /// The parameters of `GET /v1/table.csv` and `GET /v1/table.parquet`.
    TableFileQuery: "prefix" "subject" "columns" "where" "order" "marks" "sources" "aliases" "lens"
        "as_of" "valid_at" "compare" "tolerance" "consistency" "limit" "raw";
    /// The parameters that choose a table whose changes are followed.
    FollowedTableQuery: "prefix" "subject" "columns" "where" "marks" "sources" "aliases" "lens"
        "valid_at" "compare" "tolerance";
    /// The parameters of `GET /v1/table/count`.
    RowCountQuery: "prefix" "subject" "columns" "where" "group" "aliases" "lens" "as_of" "valid_at"
        "compare" "tolerance" "consistency" "limit";
    /// The parameters of `GET /v1/review`.
    ReviewQuery: "prefix" "columns" "questions" "seed" "proposals";
    /// The parameters of `GET /v1/decisions`.
    DecisionsQuery: "prefix" "columns" "limit" "cursor";
    /// The parameters of `GET /v1/statements`.
    StatementsQuery: "prefix" "subject" "agent" "agents" "values" "table" "as_of" "cursor";
    /// The parameters of `GET /v1/changes/count`.
    ChangeCountQuery: "from" "as_of" "only" "prefix" "subject" "aliases" "lens" "cursor";
    /// The parameters of `GET /v1/constraints`.
    ConstraintsQuery: "context" "aliases" "as_of" "valid_at" "half_life" "consistency"
        "max_staleness";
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
        .flat_map(|name| PARAMETERS.iter().find(|one| one.name == *name));
    let properties = described.fold(ObjectBuilder::new(), |object, one| {
        let schema: RefOr<Schema> = match one.name {
            "vector" => RefOr::from(
                ArrayBuilder::new()
                    .items(Object::with_type(Type::Number))
                    .max_items(Some(4096)),
            ),
            _ => schema(&one.takes).into(),
        };
        object.property(one.name, schema)
    });
    properties
        .additional_properties(Some(AdditionalProperties::<Schema>::FreeForm(false)))
        .into()
}

/// The values that a parameter accepts, in terms of JSON Schema.
enum Takes {
    Text { bytes_max: usize },
    Words(&'static str),
    Pattern(&'static str),
    Lens,
    Count,
    Place,
}

struct Described {
    name: &'static str,
    takes: Takes,
    what: &'static str,
}

const HEX_64_PATTERN: &str = "^[0-9a-f]{64}$";

/// The only one of `PARAMETERS` that is required wherever it is accepted.
const REQUIRED: &str = "context";

const PARAMETERS: &[Described] = &[
    Described {
        name: REQUIRED,
        takes: Takes::Text { bytes_max: 1024 },
        what: "The subject to act on. Rules on the subjects above it apply too: `geo://country` \
               and `geo://` are above `geo://country/BO`.",
    },
    Described {
        name: "q",
        takes: Takes::Text { bytes_max: 1024 },
        what: "Words to find in the subject, predicate, value, notes, source or the subject's \
               name, in any order and form. Words that occur nowhere are treated as prefixes or as \
               misspellings.",
    },
    Described {
        name: "id",
        takes: Takes::Pattern("^[0-9a-f]{4,64}$"),
        what: "Only claims whose ids have this prefix.",
    },
    Described {
        name: "by",
        takes: Takes::Words(COUNTED),
        what: "What to group claims by; `predicate` if not given. With `prefix`, the groups are \
               the next level of subjects: up to the next `/` or `://`, or else whole.",
    },
    Described {
        name: "author",
        takes: Takes::Pattern(HEX_64_PATTERN),
        what: "Lists instead the disputes in which this author has the `role`, contested or not.",
    },
    Described {
        name: "role",
        takes: Takes::Words(ROLES),
        what: "With `loses` (the default), the author opposes the answer. With `decides`, the \
               answer would be different without the author.",
    },
    Described {
        name: "wait_ms",
        takes: Takes::Pattern("^([0-9]{1,3}|[1-4][0-9]{3}|5000)$"),
        what: "For how many milliseconds the node may work on its summary of all disputes before \
               it answers, up to 5000; 150 if not given.",
    },
    Described {
        name: "from",
        takes: Takes::Text { bytes_max: 64 },
        what: "The earlier time, in any form of `as_of`. With `source`, it defaults to just before \
               the first claim that cites it.",
    },
    Described {
        name: "to",
        takes: Takes::Text { bytes_max: 64 },
        what: "The later time; now if not given, or with `source` the last claim that cites it.",
    },
    Described {
        name: "only",
        takes: Takes::Words(ONLY),
        what: "With `claimed`, only subjects that got a claim between the two times are compared. \
               A count compares only such questions. That is fast at any size, but misses what \
               retractions, votes, aliases or learning alone changed. In a list, `source` implies \
               it.",
    },
    Described {
        name: "columns",
        takes: Takes::Text { bytes_max: 16_384 },
        what: "The comma-separated predicates to show; all if not given. Quote a name that \
               contains a comma or a symbol.",
    },
    Described {
        name: "where",
        takes: Takes::Text { bytes_max: 16_384 },
        what: "Conditions on the values that hold, as in `country = Peru and elevation > 3000 m`. \
               There are also `!=`, `<`, `<=`, `>=`, `in (a, b)`, `contains`, `refers to`, \
               `is missing`, `is contested` and `is tie`.",
    },
    Described {
        name: "order",
        takes: Takes::Text { bytes_max: 16_384 },
        what: "The columns to sort by, as in `elevation desc, name`. Each page reads all rows.",
    },
    Described {
        name: "group",
        takes: Takes::Text { bytes_max: 16_384 },
        what: "The column by whose values rows are counted.",
    },
    Described {
        name: "questions",
        takes: Takes::Pattern("^([0-9]{1,3}|1000)$"),
        what: "How many questions to draw, from 0 to 1000; 10 if not given.",
    },
    Described {
        name: "seed",
        takes: Takes::Pattern("^[0-9]{1,19}$"),
        what: "The seed for drawing questions; 0 if not given. Keep it during a review, or change \
               it to get past the questions that were skipped.",
    },
    Described {
        name: "proposals",
        takes: Takes::Words(TRUTH),
        what: "With `true`, rules and tolerances are proposed.",
    },
    Described {
        name: "marks",
        takes: Takes::Words(TRUTH),
        what: "With `true`, each cell says whether it is contested, and whether it is decided.",
    },
    Described {
        name: "sources",
        takes: Takes::Words(TRUTH),
        what: "With `true`, each cell names the sources that support its value.",
    },
    Described {
        name: "values",
        takes: Takes::Words(TRUTH),
        what: "With `true`, there is a cell for each claim that counts at some time, with its \
               value in place of a digest. A claim with several authors is listed under the first.",
    },
    Described {
        name: "table",
        takes: Takes::Pattern(HEX_64_PATTERN),
        what: "The BLAKE3 hash of a table's name. Cells are then described for the import of its \
               next edition. The name itself may be a person's, and so stays out of logs.",
    },
    Described {
        name: "raw",
        takes: Takes::Words(TRUTH),
        what: "With `true`, CSV has text exactly as it was signed. Otherwise text that a \
               spreadsheet would run as a formula gets a leading apostrophe.",
    },
    Described {
        name: "min",
        takes: Takes::Text { bytes_max: 64 },
        what: "The minimum value, inclusive: a number, a day or a time.",
    },
    Described {
        name: "max",
        takes: Takes::Text { bytes_max: 64 },
        what: "The maximum value, inclusive. A day means the end of that day.",
    },
    Described {
        name: "since",
        takes: Takes::Text { bytes_max: 64 },
        what: "Only claims accepted since this time: milliseconds since the Unix epoch, an RFC \
               3339 time, a day, a year or `today`. The header `stemedb-time-zone` names the \
               zone of days; it is UTC if not given.",
    },
    Described {
        name: "after",
        takes: Takes::Text { bytes_max: 1024 },
        what: "Only names after this one: the `cursor` of the previous page.",
    },
    Described {
        name: "subject",
        takes: Takes::Text { bytes_max: 1024 },
        what: "The exact subject; not with `prefix`.",
    },
    Described {
        name: "predicate",
        takes: Takes::Text { bytes_max: 256 },
        what: "The predicate.",
    },
    Described {
        name: "prefix",
        takes: Takes::Text { bytes_max: 1024 },
        what: "A prefix of the subject.",
    },
    Described {
        name: "tail",
        takes: Takes::Text { bytes_max: 1024 },
        what: "The last whole path segments of the subject: `tls/verify` selects \
               `code://app/tls/verify` and `rfc://5246/tls/verify`. Not with `subject`, `vector` \
               or `visual_hash`.",
    },
    Described {
        name: "model",
        takes: Takes::Text { bytes_max: 256 },
        what: "The name of an embedding model. `vector` is compared only with vectors of this \
               model or, if it is not given, with vectors that name no model.",
    },
    Described {
        name: "dimensions",
        takes: Takes::Pattern("^[0-9]{1,4}$"),
        what: "The length of the model's vectors, 1 to 4096. A claim whose vectors of the model \
               all have other lengths is listed too.",
    },
    Described {
        name: "writable",
        takes: Takes::Words(TRUTH),
        what: "With `true`, only claims on subjects that the access key may also write.",
    },
    Described {
        name: "aliases",
        takes: Takes::Words(ALIASES),
        what: "With `follow`, claims under other names of a subject or a predicate count too, by \
               the aliases that curators signed. Lists show each thing once, under its preferred \
               name.",
    },
    Described {
        name: "agent",
        takes: Takes::Pattern(HEX_64_PATTERN),
        what: "Only claims with this author.",
    },
    Described {
        name: "agents",
        takes: Takes::Pattern("^[0-9a-f]{64}(,[0-9a-f]{64}){0,31}$"),
        what: "Only the statements of up to 32 authors, separated by commas, and those of `agent`.",
    },
    Described {
        name: "source_class",
        takes: Takes::Words(CLASSES),
        what: "Only claims of this tier.",
    },
    Described {
        name: "lifecycle",
        takes: Takes::Words(LIFECYCLES),
        what: "Only claims in this state; by default, deprecated and rejected claims are not \
               candidates.",
    },
    Described {
        name: "epoch",
        takes: Takes::Pattern(HEX_64_PATTERN),
        what: "Only claims of this epoch.",
    },
    Described {
        name: "source",
        takes: Takes::Pattern(HEX_64_PATTERN),
        what: "Only claims that cite this source.",
    },
    Described {
        name: "quarantined",
        takes: Takes::Words(TRUTH),
        what: "With `true`, only questions with claims that a curator has quarantined; those are \
               listed in `excluded`.",
    },
    Described {
        name: "vector",
        takes: Takes::Text { bytes_max: 65_536 },
        what: "Only claims with a similar vector: up to 4,096 comma-separated numbers. A query \
               considers the nearest thousand on each node. A search with words adds the cosine to \
               their score.",
    },
    Described {
        name: "similarity",
        takes: Takes::Text { bytes_max: 32 },
        what: "The minimum cosine similarity between `vector` and a claim's vector, 0 to 1; 0.9 \
               if not given, and 0 in a search.",
    },
    Described {
        name: "wait",
        takes: Takes::Words(TRUTH),
        what: "With `false`, a search does not wait for the index to take in the latest claims.",
    },
    Described {
        name: "visual_hash",
        takes: Takes::Pattern("^[0-9a-f]{16}$"),
        what: "Only claims whose image has a similar hash.",
    },
    Described {
        name: "bits",
        takes: Takes::Pattern("^[0-9]{1,2}$"),
        what: "In how many bits the hash may differ from `visual_hash`, 0 to 64; 8 if not given.",
    },
    Described {
        name: "verdict",
        takes: Takes::Words(VERDICTS),
        what: "Only questions with this verdict; a decided one is not `contested` until a new \
               claim disagrees. A page may be empty even though `meta.cursor` indicates that \
               there may be more.",
    },
    Described {
        name: "lens",
        takes: Takes::Lens,
        what: "How contradictions are resolved; if not given, by the lens of the predicate or the \
               cluster's default. With the prefix `epoch_aware:`, claims of superseded epochs are \
               dropped first.",
    },
    Described {
        name: "kind",
        takes: Takes::Words(KINDS),
        what: "Only questions whose claims differ in this way. A page may be empty, as with \
               `verdict`.",
    },
    Described {
        name: "dated",
        takes: Takes::Words(TRUTH),
        what: "With `true`, `verdict` and `kind` also let through every question on which a claim \
               has a validity period, since its conflict depends on `valid_at`.",
    },
    Described {
        name: "open",
        takes: Takes::Words(OPEN),
        what: "Only undecided conflicts that await a curator. They must be contested, unless a \
               `kind` other than `substance` is given. With `valid_at=each`, `questions` keeps \
               only the most contested period of each question; the latest wins a tie.",
    },
    Described {
        name: "ranked",
        takes: Takes::Words(TRUTH),
        what: "With `true`, the most severe conflict comes first, and `meta.total` counts all \
               answers. Pages are empty until the node has ranked all questions: follow \
               `meta.cursor`.",
    },
    Described {
        name: "among",
        takes: Takes::Pattern("^([0-9a-f]{8}([.][0-9a-f]{8})*)?$"),
        what: "With `ranked`, only the questions on which one of these keys has a claim that \
               counts, each in the worst such period. Give the first 8 digits of each key, \
               separated by dots.",
    },
    Described {
        name: "compare",
        takes: Takes::Words(COMPARE),
        what: "With `exact`, different spellings count as different values. Defaults to the \
               predicate's definition, or else to `natural`.",
    },
    Described {
        name: "tolerance",
        takes: Takes::Text { bytes_max: 32 },
        what: "How much numbers may differ and still agree: `2`, `0.5%` or `none`. Defaults to \
               the predicate's definition, or else to `none`.",
    },
    Described {
        name: "as_of",
        takes: Takes::Text { bytes_max: 64 },
        what: "Only records accepted up to this time: `<ms>.<counter>`, an RFC 3339 time, which \
               means the end of its millisecond, or a day such as `yesterday`, which means its end \
               in the zone of the header `stemedb-time-zone`, or else in UTC.",
    },
    Described {
        name: "valid_at",
        takes: Takes::Text { bytes_max: 64 },
        what: "Only claims that hold at that moment: milliseconds since the Unix epoch, an RFC \
               3339 time, or the start of `today`, a day, month, quarter or year. Defaults to \
               the time of `as_of`, which is now unless set; `any` includes claims regardless of \
               when they hold. In queries and searches, `each` gives an answer for each period, \
               and `latest` that of the latest period if no claim counts now.",
    },
    Described {
        name: "half_life",
        takes: Takes::Pattern("^(off|class|[1-9][0-9]*[smhdwy])$"),
        what: "How fast weights decay: `off` (if not given), `class`, or a duration such as `90d`.",
    },
    Described {
        name: "consistency",
        takes: Takes::Words(CONSISTENCY),
        what: "How many owners must answer; `one` if not given.",
    },
    Described {
        name: "max_staleness",
        takes: Takes::Pattern("^[1-9][0-9]*[smhdwy]$"),
        what: "The greatest `freshness_ms` to accept, as a duration such as `10s`. If one owner's \
               answer may be older, all owners are asked; if they cannot be, the status is 503.",
    },
    Described {
        name: "detail",
        takes: Takes::Words(DETAIL),
        what: "With `brief`, claims that did not win show only their id, object, confidence, \
               effective tier, weight, authors and timestamp.",
    },
    Described {
        name: "claims",
        takes: Takes::Count,
        what: "The maximum number of claims in each list of an answer, the strongest first; all \
               if not given. `meta.more_claims` says where there are more.",
    },
    Described {
        name: "claims_from",
        takes: Takes::Place,
        what: "How many claims to skip in each list. Continues an answer that `claims` shortened; \
               pass its `as_of` too.",
    },
    Described {
        name: "statements",
        takes: Takes::Words(TRUTH),
        what: "With `true`, answers before lens version 6 have `held`, `ordered`, `statements`, \
               `severity`, and on claims `cites` and `period`. Later ones always do.",
    },
    Described {
        name: "names",
        takes: Takes::Words(TRUTH),
        what: "With `true`, `meta.agents` lists the authors' self-declared names.",
    },
    Described {
        name: "limit",
        takes: Takes::Count,
        what: "The maximum number of entries per page. The default is 100, except for searches \
               (10), contested questions (20, at most 100), histories (50) and files (all rows).",
    },
    Described {
        name: "cursor",
        takes: Takes::Pattern("^[0-9a-f]+$"),
        what: "`meta.cursor` of the previous page. All other parameters except `limit` and \
               `consistency` must be unchanged.",
    },
];

fn schema(takes: &Takes) -> Object {
    let text = ObjectBuilder::new().schema_type(Type::String);
    match takes {
        Takes::Text { bytes_max } => text
            .min_length(Some(1))
            .max_length(Some(*bytes_max))
            .build(),
        Takes::Words(listed) => text
            .enum_values(Some(listed.split('`').skip(1).step_by(2)))
            .build(),
        Takes::Pattern(pattern) => text.pattern(Some(*pattern)).build(),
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

fn parameter(one: &Described, names: &[&str]) -> Parameter {
    let is_of_table = names.contains(&"where");
    let is_required = one.name == REQUIRED || (one.name == "model" && !names.contains(&"vector"));
    let mut schema = schema(&one.takes);
    // A table accepts any limit, because its pages are bounded by size.
    schema.maximum.take_if(|_| is_of_table);
    ParameterBuilder::new()
        .name(one.name)
        .parameter_in(ParameterIn::Query)
        .required(if is_required {
            Required::True
        } else {
            Required::False
        })
        .description(Some(one.what))
        .schema(Some(schema))
        .build()
}
