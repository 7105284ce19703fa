//! The query parameters, each declared once.
//!
//! A row has the parameter's name, what the audit log keeps of it, the values that it takes, and
//! its description. `else` says how a wrong value is refused, unless that follows from the values.
//! A parameter that means different things on different routes has several rows. The audit log
//! follows the first of them.

use model::RefusalCode;
use model::lens::Lens;

/// The maximum of `claims_from`, equal to the most claims that an answer considers.
pub(super) const CLAIMS_FROM_MAX: usize = 200_000;
/// Leaves room for a number within the 1,024 bytes of the name of an import.
pub(super) const STEM_BYTES_MAX: usize = 1_000;
pub(super) const FEED_KINDS: &str = "one of `assertion`, `vote`, `retraction`, `source`, `epoch`, \
    `alias`, `gold_standard`, `outcome`, `predicate_alias`, `edition`, `predicate_rule`, \
    `distinct_subjects`, `distinct_predicates`, `import`, `table_edition`, `imported_records`, \
    `merge_aliases`, `merge_run`, `merge_start`, `key_link`, `embedding`";
const HEX_64: &str = "64 lower-case hex digits";
pub(super) const TRUTH: &str = "`true` or `false`";
const STAMP: &str = "a stamp `<ms>.<counter>`, an RFC 3339 time, percent-encoded, \
    `now`, `today`, `yesterday`, or a day as in 2026-07-14";
const MOMENT: &str = "milliseconds since the Unix epoch or an RFC 3339 time, percent-encoded";
const RANGE_END: &str =
    "a number, with a unit or without, an RFC 3339 time, or a day as in 2026-07-14";

/// A query parameter.
#[derive(Clone, Copy)]
pub(crate) struct Parameter {
    pub(super) name: &'static str,
    pub(super) audit: AuditRule,
    pub(super) takes: Takes,
    pub(super) description: &'static str,
    pub(super) is_required: bool,
    /// The code with which a wrong value is refused.
    pub(super) code: RefusalCode,
    /// The values that such a refusal names.
    pub(super) expected: &'static str,
}

/// The part of a parameter's value that the audit log keeps.
#[derive(Clone, Copy)]
pub(super) enum AuditRule {
    /// The value cannot be that of a claim, or is a subject, which an erasure finds and removes.
    Kept,
    /// The value may be that of a claim, and no erasure could tell.
    Hidden,
    /// The value is kept only for the queries that programs replay.
    Replayed,
    /// The value is kept if it is a time. A stream may also begin at a cursor, which has subjects.
    Times,
}

/// The values that a parameter accepts, in terms of JSON Schema.
#[derive(Clone, Copy)]
pub(super) enum Takes {
    Text {
        bytes_max: usize,
    },
    /// The words that stand between backticks in this phrase.
    Words(&'static str),
    /// `true` or `false`, described as words.
    Truth,
    /// `true` or `false`, described as a boolean.
    Switch,
    Any,
    Hex64,
    Pattern(&'static str),
    Lens,
    Count,
    Place,
}

impl Parameter {
    const fn new(
        name: &'static str,
        audit: AuditRule,
        takes: Takes,
        description: &'static str,
    ) -> Self {
        let (code, expected) = match takes {
            Takes::Words(listed) => (RefusalCode::UnknownValue, listed),
            Takes::Truth | Takes::Switch => (RefusalCode::UnknownValue, TRUTH),
            Takes::Hex64 => (RefusalCode::BadHex, HEX_64),
            Takes::Lens => (RefusalCode::UnknownValue, Lens::CHOICES),
            Takes::Any | Takes::Text { .. } | Takes::Pattern(_) | Takes::Count | Takes::Place => {
                (RefusalCode::UnknownValue, description)
            }
        };
        Self {
            name,
            audit,
            takes,
            description,
            is_required: false,
            code,
            expected,
        }
    }

    /// The parameter with the description that it has on one route.
    pub(super) const fn about(self, description: &'static str) -> Self {
        Self {
            description,
            ..self
        }
    }

    pub(super) const fn taking(self, takes: Takes) -> Self {
        Self { takes, ..self }
    }

    pub(super) const fn required(self) -> Self {
        Self {
            is_required: true,
            ..self
        }
    }

    /// Finds a declared parameter by its name.
    pub(super) fn named(name: &str) -> Option<&'static Self> {
        ALL.iter().find(|it| it.name == name)
    }
}

impl AsRef<str> for Parameter {
    fn as_ref(&self) -> &str {
        self.name
    }
}

macro_rules! parameters {
    ($(
        $constant:ident = $name:literal, $audit:ident, $takes:expr, $description:literal
        $(, else $code:ident $expected:expr)?;
    )*) => {
        $(pub(crate) const $constant: Parameter = Parameter {
            $(code: RefusalCode::$code, expected: $expected,)?
            ..Parameter::new($name, AuditRule::$audit, $takes, $description)
        };)*

        const ALL: &[Parameter] = &[$($constant),*];
    };
}

parameters! {
    CONTEXT = "context", Kept, Takes::Text { bytes_max: 1024 },
        "The subject to act on. Rules on the subjects above it apply too: `geo://country` and \
         `geo://` are above `geo://country/BO`.";
    Q = "q", Hidden, Takes::Text { bytes_max: 1024 },
        "Words to find in the subject, predicate, value, notes, source or the subject's name, in \
         any order and form. Words that occur nowhere are treated as prefixes or as misspellings.";
    ID = "id", Kept, Takes::Pattern("^[0-9a-f]{4,64}$"),
        "Only claims whose ids have this prefix.",
        else BadHex "4 to 64 lower-case hex digits";
    BY = "by", Kept, Takes::Words("one of `subject`, `prefix`, `predicate`, `agent`, `source`"),
        "What to group claims by; `predicate` if not given. With `prefix`, the groups are the \
         next level of subjects: up to the next `/` or `://`, or else whole.";
    AUTHOR = "author", Kept, Takes::Hex64,
        "Lists instead the disputes in which this author has the `role`, contested or not.";
    ROLE = "role", Kept, Takes::Words("`loses` or `decides`"),
        "With `loses` (the default), the author opposes the answer. With `decides`, the answer \
         would be different without the author.";
    WAIT_MS = "wait_ms", Kept, Takes::Pattern("^([0-9]{1,3}|[1-4][0-9]{3}|5000)$"),
        "For how many milliseconds the node may work on its summary of all disputes before it \
         answers, up to 5000; 150 if not given.",
        else OutOfRange "a whole number from 0 to 5000";
    FROM = "from", Times, Takes::Text { bytes_max: 64 },
        "The earlier time, in any form of `as_of`. With `source`, it defaults to just before the \
         first claim that cites it.",
        else OutOfRange STAMP;
    TO = "to", Kept, Takes::Text { bytes_max: 64 },
        "The later time; now if not given, or with `source` the last claim that cites it.",
        else OutOfRange STAMP;
    ONLY = "only", Kept, Takes::Words("`claimed`"),
        "With `claimed`, only subjects that got a claim between the two times are compared. A \
         count compares only such questions. That is fast at any size, but misses what \
         retractions, votes, aliases or learning alone changed. In a list, `source` implies it.";
    COLUMNS = "columns", Kept, Takes::Text { bytes_max: 16_384 },
        "The comma-separated predicates to show; all if not given. Quote a name that contains a \
         comma or a symbol.";
    WHERE = "where", Hidden, Takes::Text { bytes_max: 16_384 },
        "Conditions on the values that hold, as in `country = Peru and elevation > 3000 m`. There \
         are also `!=`, `<`, `<=`, `>=`, `in (a, b)`, `contains`, `refers to`, `is missing`, `is \
         contested` and `is tie`.";
    ORDER = "order", Kept, Takes::Text { bytes_max: 16_384 },
        "The columns to sort by, as in `elevation desc, name`. Each page reads all rows.";
    GROUP = "group", Kept, Takes::Text { bytes_max: 16_384 },
        "The column by whose values rows are counted.";
    QUESTIONS = "questions", Kept, Takes::Pattern("^([0-9]{1,3}|1000)$"),
        "How many questions to draw, from 0 to 1000; 10 if not given.",
        else OutOfRange "a whole number from 0 to 1000";
    SEED = "seed", Kept, Takes::Pattern("^[0-9]{1,19}$"),
        "The seed for drawing questions; 0 if not given. Keep it during a review, or change it to \
         get past the questions that were skipped.",
        else OutOfRange "a whole number";
    PROPOSALS = "proposals", Kept, Takes::Truth,
        "With `true`, rules and tolerances are proposed.";
    MARKS = "marks", Kept, Takes::Truth,
        "With `true`, each cell says whether it is contested, and whether it is decided.";
    SOURCES = "sources", Kept, Takes::Truth,
        "With `true`, each cell names the sources that support its value.";
    VALUES = "values", Kept, Takes::Truth,
        "With `true`, there is a cell for each claim that counts at some time, with its value in \
         place of a digest. A claim with several authors is listed under the first.";
    TABLE = "table", Kept, Takes::Hex64,
        "The BLAKE3 hash of a table's name. Cells are then described for the import of its next \
         edition, also those in which no claim counts. The name itself may be a person's, and so \
         stays out of logs.";
    RAW = "raw", Kept, Takes::Truth,
        "With `true`, CSV has text exactly as it was signed. Otherwise text that a spreadsheet \
         would run as a formula gets a leading apostrophe.";
    MIN = "min", Hidden, Takes::Text { bytes_max: 64 },
        "The minimum value, inclusive: a number, a day or a time.",
        else OutOfRange RANGE_END;
    MAX = "max", Hidden, Takes::Text { bytes_max: 64 },
        "The maximum value, inclusive. A day means the end of that day.",
        else OutOfRange RANGE_END;
    SINCE = "since", Kept, Takes::Text { bytes_max: 64 },
        "Only claims accepted since this time: milliseconds since the Unix epoch, an RFC 3339 \
         time, a day, a year or `today`. The header `stemedb-time-zone` names the zone of days; \
         it is UTC if not given.",
        else OutOfRange MOMENT;
    UNTIL = "until", Kept, Takes::Text { bytes_max: 64 },
        "Only what happened before this time.",
        else OutOfRange MOMENT;
    AFTER = "after", Hidden, Takes::Text { bytes_max: 1024 },
        "Only names after this one: the `cursor` of the previous page.";
    SUBJECT = "subject", Kept, Takes::Text { bytes_max: 1024 },
        "The exact subject; not with `prefix`.";
    PREDICATE = "predicate", Kept, Takes::Text { bytes_max: 256 },
        "The predicate.";
    PREFIX = "prefix", Kept, Takes::Text { bytes_max: 1024 },
        "A prefix of the subject.";
    SEGMENTS = "segments", Kept, Takes::Truth,
        "Whether `prefix` matches only whole path segments: `user://1` then selects that subject \
         and those under `user://1/`, but not `user://12`.";
    TAIL = "tail", Hidden, Takes::Text { bytes_max: 1024 },
        "The last whole path segments of the subject: `tls/verify` selects \
         `code://app/tls/verify` and `rfc://5246/tls/verify`. Not with `subject`, `vector` or \
         `visual_hash`.";
    MODEL = "model", Kept, Takes::Text { bytes_max: 256 },
        "The name of an embedding model. `vector` is compared only with vectors of this model or, \
         if it is not given, with vectors that name no model.";
    DIMENSIONS = "dimensions", Kept, Takes::Pattern("^[0-9]{1,4}$"),
        "The length of the model's vectors, 1 to 4096. A claim whose vectors of the model all \
         have other lengths is listed too.",
        else OutOfRange "1 to 4096";
    WRITABLE = "writable", Kept, Takes::Truth,
        "With `true`, only claims on subjects that the access key may also write.";
    ALIASES = "aliases", Kept, Takes::Words("`follow` or `ignore`"),
        "With `follow`, claims under other names of a subject or a predicate count too, by the \
         aliases that curators signed. Lists show each thing once, under its preferred name.";
    AGENT = "agent", Kept, Takes::Hex64,
        "Only claims with this author.";
    AGENTS = "agents", Kept, Takes::Pattern("^[0-9a-f]{64}(,[0-9a-f]{64}){0,31}$"),
        "Only the statements of up to 32 authors, separated by commas, and those of `agent`.",
        else BadHex "up to 32 keys of 64 lower-case hex digits, separated by commas";
    SOURCE_CLASS = "source_class", Kept, Takes::Words(
        "one of `regulatory`, `clinical`, `observational`, `expert`, `community`, `anecdotal`"
    ),
        "Only claims of this tier.";
    LIFECYCLE = "lifecycle", Kept, Takes::Words(
        "one of `proposed`, `under_review`, `approved`, `deprecated`, `rejected`"
    ),
        "Only claims in this state; by default, deprecated and rejected claims are not \
         candidates.";
    EPOCH = "epoch", Kept, Takes::Hex64,
        "Only claims of this epoch.";
    SOURCE = "source", Kept, Takes::Hex64,
        "Only claims that cite this source.";
    QUARANTINED = "quarantined", Kept, Takes::Truth,
        "With `true`, only questions with claims that a curator has quarantined; those are listed \
         in `excluded`.";
    VECTOR = "vector", Replayed, Takes::Text { bytes_max: 65_536 },
        "Only claims with a similar vector: up to 4,096 comma-separated numbers. A query \
         considers the nearest thousand on each node. A search with words adds the cosine to \
         their score.",
        else OutOfRange "1 to 4,096 comma-separated finite numbers";
    SIMILARITY = "similarity", Kept, Takes::Text { bytes_max: 32 },
        "The minimum cosine similarity between `vector` and a claim's vector, 0 to 1; 0.9 if not \
         given, and 0 in a search.";
    WAIT = "wait", Kept, Takes::Truth,
        "With `false`, a search does not wait for the index to take in the latest claims.";
    VISUAL_HASH = "visual_hash", Replayed, Takes::Pattern("^[0-9a-f]{16}$"),
        "Only claims whose image has a similar hash.",
        else BadHex "16 lower-case hex digits";
    BITS = "bits", Kept, Takes::Pattern("^[0-9]{1,2}$"),
        "In how many bits the hash may differ from `visual_hash`, 0 to 64; 8 if not given.",
        else OutOfRange "a whole number from 0 to 64";
    VERDICT = "verdict", Kept, Takes::Words("one of `contested`, `agreed`, `unanimous`, `silent`"),
        "Only questions with this verdict; a decided one is not `contested` until a new claim \
         disagrees. A page may be empty even though `meta.cursor` indicates that there may be \
         more.";
    LENS = "lens", Kept, Takes::Lens,
        "How contradictions are resolved; if not given, by the lens of the predicate or the \
         cluster's default. With the prefix `epoch_aware:`, claims of superseded epochs are \
         dropped first.";
    KIND = "kind", Kept, Takes::Words("one of `spelling`, `near_numbers`, `substance`"),
        "Only questions whose claims differ in this way. A page may be empty, as with `verdict`.";
    DATED = "dated", Kept, Takes::Truth,
        "With `true`, `verdict` and `kind` also let through every question on which a claim has a \
         validity period, since its conflict depends on `valid_at`.";
    OPEN = "open", Kept, Takes::Words("`questions` or `periods`"),
        "Only undecided conflicts that await a curator. They must be contested, unless a `kind` \
         other than `substance` is given. With `valid_at=each`, `questions` keeps only the most \
         contested period of each question; the latest wins a tie.";
    RANKED = "ranked", Kept, Takes::Truth,
        "With `true`, the most severe conflict comes first, and `meta.total` counts all answers. \
         Pages are empty until the node has ranked all questions: follow `meta.cursor`.";
    AMONG = "among", Kept, Takes::Pattern("^([0-9a-f]{8}([.][0-9a-f]{8})*)?$"),
        "With `ranked`, only the questions on which one of these keys has a claim that counts, \
         each in the worst such period. Give the first 8 digits of each key, separated by dots.",
        else BadHex "the first 8 hex digits of each key, separated by dots";
    COMPARE = "compare", Kept, Takes::Words("`natural` or `exact`"),
        "With `exact`, different spellings count as different values. Defaults to the predicate's \
         definition, or else to `natural`.";
    TOLERANCE = "tolerance", Kept, Takes::Text { bytes_max: 32 },
        "How much numbers may differ and still agree: `2`, `0.5%` or `none`. Defaults to the \
         predicate's definition, or else to `none`.",
        else UnknownValue "a positive number, a percentage as in `0.5%`, or `none`";
    AS_OF = "as_of", Kept, Takes::Text { bytes_max: 64 },
        "Only records accepted up to this time: `<ms>.<counter>`, an RFC 3339 time, which means \
         the end of its millisecond, or a day such as `yesterday`, which means its end in the \
         zone of the header `stemedb-time-zone`, or else in UTC.",
        else OutOfRange STAMP;
    VALID_AT = "valid_at", Kept, Takes::Text { bytes_max: 64 },
        "Only claims that hold at that moment: milliseconds since the Unix epoch, an RFC 3339 \
         time, or the start of `today`, a day, month, quarter or year. Defaults to the time of \
         `as_of`, which is now unless set; `any` includes claims regardless of when they hold. In \
         queries and searches, `each` gives an answer for each period, and `latest` that of the \
         latest period if no claim counts now.",
        else OutOfRange "milliseconds since the Unix epoch, an RFC 3339 time, a day as in \
            2026-07-14, a period as in 2019 or 2019-Q2, `now`, `today`, `any`, `each` or `latest`";
    HALF_LIFE = "half_life", Kept, Takes::Pattern("^(off|class|[1-9][0-9]*[smhdwy])$"),
        "How fast weights decay: `off` (if not given), `class`, or a duration such as `90d`.",
        else UnknownValue "`off`, `class`, or a whole number with s, m, h, d, w or y: `90d`, \
            `12h`";
    CONSISTENCY = "consistency", Kept, Takes::Words("`one` or `all`"),
        "How many owners must answer; `one` if not given.";
    MAX_STALENESS = "max_staleness", Kept, Takes::Pattern("^[1-9][0-9]*[smhdwy]$"),
        "The greatest `freshness_ms` to accept, as a duration such as `10s`. If one owner's \
         answer may be older, all owners are asked; if they cannot be, the status is 503.",
        else UnknownValue "a duration such as `10s`";
    DETAIL = "detail", Kept, Takes::Words("`full` or `brief`"),
        "With `brief`, claims that did not win show only their id, object, confidence, effective \
         tier, weight, authors and timestamp.";
    CLAIMS = "claims", Kept, Takes::Count,
        "The maximum number of claims in each list of an answer, the strongest first; all if not \
         given. `meta.more_claims` says where there are more.",
        else OutOfRange "a whole number from 1 to 1000";
    CLAIMS_FROM = "claims_from", Kept, Takes::Place,
        "How many claims to skip in each list. Continues an answer that `claims` shortened; pass \
         its `as_of` too.",
        else OutOfRange "a whole number from 0 to 200000";
    STATEMENTS = "statements", Kept, Takes::Truth,
        "With `true`, answers before lens version 6 have `held`, `ordered`, `statements`, \
         `severity`, and on claims `cites` and `period`. Later ones always do.";
    NAMES = "names", Kept, Takes::Truth,
        "With `true`, `meta.agents` lists the authors' self-declared names.";
    LIMIT = "limit", Kept, Takes::Count,
        "The maximum number of entries per page. The default is 100, except for searches (10), \
         contested questions (20, at most 100), histories (50) and files (all rows).";
    CURSOR = "cursor", Replayed, Takes::Pattern("^[0-9a-f]+$"),
        "`meta.cursor` of the previous page. All other parameters except `limit` and \
         `consistency` must be unchanged.";
    PAGE = "cursor", Replayed, Takes::Any,
        "The `cursor` of the previous page.",
        else UnknownValue "the `cursor` of the previous page";
    RECORD = "id", Kept, Takes::Hex64,
        "Only the entries that name this record.";
    CURATOR = "curator", Kept, Takes::Hex64,
        "The public key of a curator.";
    REFUSED = "refused", Kept, Takes::Switch,
        "`true` lists the refused aliases instead: names that curators have stated to be distinct.";
    TITLE = "name", Hidden, Takes::Any,
        "Lists the identities that have a source of this title, in any case and spacing.",
        else UnknownValue "the title of a source";
    SIGNING_KEY = "key", Kept, Takes::Hex64,
        "Lists the identity of this public key, and the links about the key.";
    ACCESS_KEY = "key", Kept, Takes::Any,
        "Only requests made with the access key of this name.";
    CLIENT = "agent", Kept, Takes::Any,
        "Only from clients that give this agent name.";
    IMPORT = "name", Hidden, Takes::Any,
        "Only the imports with this name.";
    MIGRATED = "migrated", Kept, Takes::Switch,
        "With `true`, only the imports that were made before format version 4.";
    STEM = "stem", Hidden, Takes::Text { bytes_max: STEM_BYTES_MAX },
        "The name of the import without its number; `import` if not given.",
        else OutOfRange "1 to 1,000 bytes";
    RECORD_KIND = "kind", Kept, Takes::Words(FEED_KINDS),
        "Only records of this kind.";
    START = "from", Times, Takes::Any,
        "Where to begin: `now`, `start`, a time, or the last cursor, of any node. If not given, \
         the feed begins now, and the changes of a table at the start. The header `Last-Event-ID` \
         has the same meaning, and takes precedence.",
        else UnknownValue "`now`, `start`, a stamp `<ms>.<counter>`, an RFC 3339 time, \
            percent-encoded, or the last cursor of a feed";
    FOLLOW = "follow", Kept, Takes::Switch,
        "Whether to keep streaming after all existing records are sent; `true` if not given.";
    FORMAT = "format", Kept, Takes::Words("`sse` or `ndjson`"),
        "`sse`, server-sent events, or `ndjson`, one JSON object per line; if not given, `Accept` \
         decides, and without that it is `sse`.";
    SCOPE = "scope", Kept, Takes::Words("`node` or `cluster`"),
        "Whose records to export; `node` by default.";
    DAMAGED = "damaged", Kept, Takes::Words("`refuse` or `skip`"),
        "How to handle damaged records; `refuse` by default.";
    ERASURES = "erasures", Kept, Takes::Switch,
        "With `scope=cluster`: also exports the notes by which the cluster remembers its erasures.";
    ACK = "ack", Kept, Takes::Pattern("^(default|1|all|zones|local)$"),
        "How many copies must be durable: `1`, `all`, or `default`, which the cluster's settings \
         define. `zones` asks for the default number in two zones, `local` in the node's own.",
        else UnknownValue "`default`, `1`, `all`, `zones` or `local`";
    EFFECT = "effect", Kept, Takes::Switch,
        "Whether the receipt reports the effect of the record: whether it counts, why not if it \
         does not, and what it replaces. This costs a read of what the record is about.";
    SIGNED = "signed", Kept, Takes::Switch,
        "Whether the nodes that have the record on disk sign the receipt. A signed receipt alone \
         proves that the cluster accepted the record.";
    DRY_RUN = "dry_run", Kept, Takes::Switch,
        "Verify and look up, but store nothing.";
    ANSWER = "answer", Kept, Takes::Words("`late` or `early`"),
        "When to respond: `late`, once the request is complete, or `early`.";
}
