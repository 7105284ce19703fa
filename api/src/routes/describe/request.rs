//! OpenAPI schemas of signed records, in requests and in responses.
//!
//! The schemas only document. The JSON parser reads the requests, and is stricter than JSON Schema
//! can express.

use api_types::schema::{AuthorSignature, Hex64};
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// A signed claim. It is signed over its canonical bytes, RFC 8785 of all fields but `signatures`.
#[derive(Serialize, ToSchema)]
#[schema(
    example = json!({
        "authors": [
            "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c"
        ],
        "confidence": 0.9,
        "kind": "assertion",
        "lifecycle": "proposed",
        "object": {
            "type": "Text",
            "value": "96.7 billion"
        },
        "predicate": "revenue",
        "signatures": [
            {
                "agent_id": "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c",
                "signature": "57582a6fd8bf5133c2f86f77c2627798bc956435ef4c60d152d670eb9714dbab\
                              6aa5525c5626064494a80ffa6230438354a0b17cea9e87eab2d6939a368c3a0c"
            }
        ],
        "source_class": "expert",
        "subject": "Tesla_Inc",
        "timestamp": 1_785_000_000_000_u64,
        "v": 1
    })
)]
#[serde(deny_unknown_fields)]
pub(crate) struct AssertionEnvelope {
    /// The format version; 1 if omitted. In version 1, a validity bound from 0 to 719,528 means
    /// days since the year 0. Use 2 exactly when such a bound means milliseconds and the other
    /// bound is not negative.
    #[schema(required = false, minimum = 1, maximum = 2)]
    v: u8,
    /// `assertion`; may be omitted if the path implies it.
    #[schema(required = false, pattern = "^assertion$")]
    kind: String,
    /// The public keys of the authors, ascending; if left out, the signers are the authors.
    #[schema(required = false, min_items = 1, max_items = 16)]
    authors: Vec<Hex64>,
    /// When the authors make the claim, in milliseconds since the Unix epoch.
    #[schema(maximum = 9007199254740991u64)]
    timestamp: u64,
    /// The subject, 1 to 1,024 bytes of UTF-8 without control characters.
    #[schema(min_length = 1, max_length = 1024)]
    subject: String,
    /// The predicate, 1 to 256 bytes of UTF-8 without control characters.
    #[schema(min_length = 1, max_length = 256)]
    predicate: String,
    /// The claimed value.
    object: api_types::answer::ClaimObject,
    /// How confident the authors are that the claim is true.
    #[schema(minimum = 0, maximum = 1)]
    confidence: f64,
    /// The tier of the claim's source.
    #[schema(pattern = "^(regulatory|clinical|observational|expert|community|anecdotal)$")]
    source_class: String,
    /// The claim's lifecycle state.
    #[schema(pattern = "^(proposed|under_review|approved|deprecated|rejected)$")]
    lifecycle: String,
    /// The id of the source that the claim cites.
    #[schema(nullable = false)]
    source_hash: Option<Hex64>,
    /// The id of the earlier claim that this one follows.
    #[schema(nullable = false)]
    parent_hash: Option<Hex64>,
    /// The id of the epoch that the claim belongs to.
    #[schema(nullable = false)]
    epoch: Option<Hex64>,
    /// The perceptual hash of the image that the claim is about.
    #[schema(nullable = false, pattern = "^[0-9a-f]{16}$")]
    visual_hash: Option<String>,
    /// The claim's embedding: numbers that are exact 32-bit floats.
    #[schema(nullable = false, min_items = 1, max_items = 4096)]
    vector: Option<Vec<f32>>,
    /// The first moment at which the claim holds; negative before 1970, from format version 3 on.
    #[schema(nullable = false, maximum = 9007199254740991u64)]
    valid_from: Option<i64>,
    /// The first moment at which the claim no longer holds.
    #[schema(nullable = false, maximum = 9007199254740991u64)]
    valid_to: Option<i64>,
    /// Free-form metadata: at most 32 entries of at most 1,024 bytes, key and value together.
    #[schema(nullable = false)]
    meta: Option<BTreeMap<String, String>>,
    /// One signature for each author, ascending by `agent_id`.
    #[schema(min_items = 1, max_items = 16)]
    signatures: Vec<AuthorSignature>,
}

/// Declares the schema of a record that is no claim: the fields of every kind, and its own.
macro_rules! envelope {
    ($(#[$doc:meta])* $name:ident, kind $pattern:literal, $($fields:tt)*) => {
        $(#[$doc])*
        /// It is signed over its canonical bytes, RFC 8785 of all fields but `signatures`.
        #[derive(Serialize, ToSchema)]
        #[serde(deny_unknown_fields)]
        pub(crate) struct $name {
            /// The version of the format; may be left out.
            #[schema(required = false, minimum = 1, maximum = 1)]
            v: u8,
            /// The kind of the record; may be omitted if the path implies it.
            #[schema(required = false, pattern = $pattern)]
            kind: String,
            /// The public keys of the authors, ascending; if left out, the signers are the authors.
            #[schema(required = false, min_items = 1, max_items = 16)]
            authors: Vec<Hex64>,
            /// When the authors make the record, in milliseconds since the Unix epoch.
            #[schema(maximum = 9007199254740991u64)]
            timestamp: u64,
            $($fields)*
            /// One signature for each author, ascending by `agent_id`.
            #[schema(min_items = 1, max_items = 16)]
            signatures: Vec<AuthorSignature>,
        }
    };
}

envelope! {
    /// A signed vote.
    VoteEnvelope, kind "^vote$",
    /// The subject of the claim voted on.
    #[schema(min_length = 1, max_length = 1024)]
    subject: String,
    /// The claim voted on.
    target: Hex64,
    /// How strongly the voters agree with the claim, from -1 to 1.
    #[schema(minimum = -1, maximum = 1)]
    weight: f64,
}

envelope! {
    /// A signed alias.
    AliasEnvelope, kind "^alias$",
    /// A subject, 1 to 1,024 bytes of UTF-8 without control characters.
    #[schema(min_length = 1, max_length = 1024)]
    from: String,
    /// Another subject that names the same thing.
    #[schema(min_length = 1, max_length = 1024)]
    to: String,
}

envelope! {
    /// A signed retraction.
    RetractionEnvelope, kind "^retraction$",
    /// The claim to retract, or the source to withdraw.
    target: Hex64,
    /// The subject of the claim; left out where a source is withdrawn.
    #[schema(nullable = false, min_length = 1, max_length = 1024)]
    subject: Option<String>,
    /// `true` to quarantine the claim rather than retract it; otherwise omitted. Requires format
    /// version 3.
    #[schema(nullable = false)]
    quarantine: Option<bool>,
    /// The reason for the retraction, at most 1,024 bytes of UTF-8.
    #[schema(max_length = 1024)]
    reason: String,
}

envelope! {
    /// A signed source.
    SourceEnvelope, kind "^source$",
    /// The source's title, at most 1,024 bytes of UTF-8.
    #[schema(max_length = 1024)]
    title: String,
    /// The source's URL, at most 1,024 bytes of UTF-8; may be empty.
    #[schema(max_length = 1024)]
    url: String,
    /// The source's text, at most 1,048,576 bytes of UTF-8; may be empty.
    #[schema(max_length = 1048576)]
    content: String,
    /// The tier of the source: no claim that cites it has a stronger one.
    #[schema(pattern = "^(regulatory|clinical|observational|expert|community|anecdotal)$")]
    source_class: String,
}

envelope! {
    /// A signed epoch.
    EpochEnvelope, kind "^epoch$",
    /// The epoch's name, at most 1,024 bytes of UTF-8.
    #[schema(max_length = 1024)]
    name: String,
    /// The epochs that this one supersedes, ascending; omitted if there are none.
    #[schema(nullable = false, min_items = 1, max_items = 256)]
    supersedes: Option<Vec<Hex64>>,
    /// How this epoch supersedes the others. Present exactly when `supersedes` is.
    #[schema(nullable = false, pattern = "^(replaces|refines|corrects)$")]
    supersession: Option<String>,
}

envelope! {
    /// A signed gold standard.
    GoldStandardEnvelope, kind "^gold_standard$",
    /// The subject, 1 to 1,024 bytes of UTF-8 without control characters.
    #[schema(min_length = 1, max_length = 1024)]
    subject: String,
    /// The predicate, 1 to 256 bytes of UTF-8 without control characters.
    #[schema(min_length = 1, max_length = 256)]
    predicate: String,
    /// The value that the curator declares true for the subject and predicate.
    object: api_types::answer::ClaimObject,
}

envelope! {
    /// A signed outcome.
    OutcomeEnvelope, kind "^outcome$",
    /// The public key of the author whose claim is judged.
    agent: Hex64,
    /// Whether the claim agrees with the gold standard.
    correct: bool,
    /// The id of the claim that was judged.
    claim: Hex64,
    /// The id of the gold standard that the claim was judged against.
    gold: Hex64,
}

envelope! {
    /// A signed predicate definition.
    PredicateEnvelope, kind "^predicate$",
    /// The predicate being defined.
    #[schema(min_length = 1, max_length = 256)]
    predicate: String,
    /// `one`: an author's new value replaces its earlier one. `many`: each value stands until it is
    /// retracted.
    #[schema(pattern = "^(one|many)$")]
    cardinality: String,
    /// The meaning of the predicate; omitted if empty.
    #[schema(required = false, min_length = 1, max_length = 1024)]
    description: String,
    /// The type of the predicate's values.
    #[serde(rename = "type")]
    #[schema(required = false, pattern = "^(Text|Number|Boolean|Reference)$")]
    object_type: String,
    /// The unit of the predicate's values; omitted if empty.
    #[schema(required = false, min_length = 1, max_length = 1024)]
    unit: String,
    /// The lens for queries that name none; it must pick a winner.
    #[schema(required = false, examples("recency"))]
    lens: String,
    /// With `exact`, different spellings count as different values.
    #[schema(required = false, pattern = "^exact$")]
    compare: String,
    /// How much numbers may differ and still agree: a number, or a percentage.
    #[schema(required = false, examples("0.5%"))]
    tolerance: String,
    /// With `median`, the lens `evidence` answers with the weighted median.
    #[schema(required = false, pattern = "^median$")]
    aggregate: String,
}

envelope! {
    /// A signed rule for a predicate.
    RuleEnvelope, kind "^predicate_rule$",
    /// The predicate that the rule applies to.
    #[schema(min_length = 1, max_length = 256)]
    predicate: String,
    /// The rule applies to this subject and those below it; if omitted, to all subjects.
    #[schema(required = false, min_length = 1, max_length = 1024)]
    prefix: String,
    /// The public keys of the authors to believe, the best first.
    #[schema(required = false, min_items = 1, max_items = 64)]
    sources: Vec<Hex64>,
    /// Which value wins if the rule's preferred `sources` do not settle a conflict.
    #[schema(required = false, pattern = "^(newest|largest|smallest|longest)$")]
    fallback: String,
    /// With `strict`, `sources` and `fallback` override the evidence. Otherwise they only break
    /// ties.
    #[schema(required = false, pattern = "^strict$")]
    order: String,
    /// Sets of two or more synonymous values. The first value of each set is the one shown.
    #[schema(required = false, min_items = 1)]
    synonyms: Vec<Vec<String>>,
    /// Other predicates whose values are taken from the same source as this predicate's.
    #[schema(required = false, min_items = 1, max_items = 7)]
    together: Vec<String>,
}
