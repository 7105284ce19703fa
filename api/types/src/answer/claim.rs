//! A claim as answers show it.

use super::{Decimal, ShownPeriod, ShownReliability, Word};
use model::lens::ClaimValue;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;
use utoipa::ToSchema;

/// The typed value of a claim.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", content = "value")]
pub enum ClaimObject {
    /// A string.
    Text(String),
    /// A number.
    #[schema(value_type = f64)]
    Number(Decimal),
    /// True or false.
    Boolean(bool),
    /// A reference to another subject, by name.
    Reference(String),
    /// A value type from a later release. It is never serialised, and the OpenAPI document omits
    /// it.
    #[serde(skip_serializing, untagged)]
    Unknown {
        /// The raw JSON value.
        value: Value,
    },
}

impl From<&model::record::Object> for ClaimObject {
    fn from(object: &model::record::Object) -> Self {
        ClaimValue::from(object).into()
    }
}

impl From<ClaimValue<'_>> for ClaimObject {
    fn from(value: ClaimValue<'_>) -> Self {
        match value {
            ClaimValue::Text(text) => Self::Text(text.to_owned()),
            ClaimValue::Number(number) => Self::Number(Decimal(number)),
            ClaimValue::Boolean(boolean) => Self::Boolean(boolean),
            ClaimValue::Reference(subject) => Self::Reference(subject.to_owned()),
        }
    }
}

impl ClaimObject {
    /// The value without its type.
    pub fn value(&self) -> Value {
        match self {
            Self::Text(text) | Self::Reference(text) => json!(text),
            Self::Number(number) => json!(number),
            Self::Boolean(boolean) => json!(boolean),
            Self::Unknown { value } => value.clone(),
        }
    }

    /// The value, if it is a number.
    pub fn number(&self) -> Option<f64> {
        let Self::Number(number) = self else {
            return None;
        };
        Some(number.0)
    }

    /// The value as lenses compare it, if its type is known.
    pub fn compared(&self) -> Option<ClaimValue<'_>> {
        match self {
            Self::Text(text) => Some(ClaimValue::Text(text)),
            Self::Number(number) => Some(ClaimValue::Number(number.0)),
            Self::Boolean(boolean) => Some(ClaimValue::Boolean(*boolean)),
            Self::Reference(subject) => Some(ClaimValue::Reference(subject)),
            Self::Unknown { .. } => None,
        }
    }
}

/// Prints the value, without JSON quotes around strings.
impl fmt::Display for ClaimObject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value();
        match value.as_str() {
            Some(text) => out.write_str(text),
            None => value.fmt(out),
        }
    }
}

/// A claim as answers show it. Its signatures and its vector, if any, are at `/v1/records/{id}`.
///
/// With `detail=brief`, a claim that did not win has only its id, object, unit, confidence,
/// effective tier, weight, authors and timestamp.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Claim {
    /// The id of the claim.
    pub id: String,
    /// The claim's value.
    pub object: ClaimObject,
    /// The unit of a number: `meta.unit`, else that of the predicate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// The subject as the claim names it, if that is an alias of the answer's.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub stated_subject: Option<String>,
    /// The predicate as the claim names it, if that is an alias of the answer's.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub stated_predicate: Option<String>,
    /// The authors' confidence in the claim, 0 to 1.
    #[schema(value_type = f64)]
    pub confidence: Decimal,
    /// The tier that the claim declares.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("community"))]
    pub source_class: Option<Word>,
    /// The tier of the cited source, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("community"))]
    pub source_tier: Option<Word>,
    /// The strongest tier that all of the claim's authors may use; omitted if they may use every
    /// tier.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("community"))]
    pub granted_tier: Option<Word>,
    /// The tier that counts: the weakest of `source_class`, `source_tier` and `granted_tier`.
    #[schema(value_type = String, examples("community"))]
    pub effective_tier: Word,
    /// The trust in the claim's least trusted author, 0 to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub trust: Option<Decimal>,
    /// The votes on the claim; omitted if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub votes: Option<Votes>,
    /// The number by which the lens ranked the claim, if no other field shows it. For `consensus`:
    /// how many authors hold its value. For `vote_aware_consensus`: that number plus the votes on
    /// their claims of the value. For `confidence`: the confidence after decay. For `evidence`: the
    /// decayed confidence times reliability. For all other lenses: the decayed confidence times
    /// trust.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub weight: Option<Decimal>,
    /// The index of the claim's value in `values`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub value_row: Option<usize>,
    /// Whether the claim is `supporting` or `opposing` the winner.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("supporting"))]
    pub stance: Option<Word>,
    /// Under `evidence`, the learned reliability of the claim's most reliable author.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reliability: Option<ShownReliability>,
    /// In a similarity search, the similarity, 0 to 1: the cosine for vectors, the share of equal
    /// bits for images.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub similarity: Option<Decimal>,
    /// The claim's lifecycle state.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("proposed"))]
    pub lifecycle: Option<Word>,
    /// The identities of the claim's authors, ascending. An identity is named by its first key.
    pub authors: Vec<String>,
    /// The keys that signed the claim, if they are other keys of its authors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signed_by: Vec<String>,
    /// When its authors made the claim, by their own account, in milliseconds since the Unix epoch.
    pub timestamp: u64,
    /// Present if an edition confirms the claim. `timestamp` and `source_hash` then come from the
    /// edition.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub confirmed: Option<ShownConfirmation>,
    /// The edition of its source's table that signed the claim, if an import did. The signed record
    /// has it in `meta`, under the key `stemedb.edition`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub edition: Option<String>,
    /// `addition` if the claim adds an item to a list, or `whole` if it belongs to a statement of
    /// all values. The signed record has this in `meta`, under the key `stemedb.statement`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub statement: Option<String>,
    /// The periods that an undated claim leaves alone: `past` or `past_and_future`. The signed
    /// record has this in `meta`, under the key `stemedb.spares`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub spares: Option<String>,
    /// The timestamp that lenses use: never later than five minutes after `received_at`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub timestamp_counted: Option<u64>,
    /// When a node accepted the claim: `<ms>.<counter>`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub received_at: Option<String>,
    /// The start of the claim's validity, as signed. A small number may be a day code.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_from: Option<i64>,
    /// The exclusive end of the claim's validity, as signed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_to: Option<i64>,
    /// The claim's validity period, with day codes decoded to dates. Before lens version 6, present
    /// only with `statements=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The id of the claim that this one follows.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub parent_hash: Option<String>,
    /// The id of the cited source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source_hash: Option<String>,
    /// True if none of the claim's authors signed the cited source, so the claim is second-hand.
    /// Before lens version 6, present only with `statements=true`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cites: bool,
    /// The id of the claim's epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub epoch: Option<String>,
    /// The hash of the image that the claim is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub visual_hash: Option<String>,
    /// Free-form metadata.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub meta: BTreeMap<String, String>,
}

/// The edition that confirms a claim, with the claim's original timestamp and source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShownConfirmation {
    /// The id of the edition.
    pub edition: String,
    /// The claim's original timestamp, before an edition confirmed it.
    pub timestamp: u64,
    /// The source that the claim originally cited, before an edition confirmed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source_hash: Option<String>,
}

impl Claim {
    /// Keeps only the fields for `detail=brief`, such as the value, authors, time and weight.
    pub fn in_brief(self) -> Self {
        let Self {
            id,
            object,
            unit,
            confidence,
            effective_tier,
            weight,
            value_row,
            stance,
            reliability,
            similarity,
            authors,
            timestamp,
            ..
        } = self;
        Self {
            id,
            object,
            unit,
            confidence,
            stated_subject: None,
            stated_predicate: None,
            source_class: None,
            source_tier: None,
            granted_tier: None,
            effective_tier,
            trust: None,
            votes: None,
            weight,
            value_row,
            stance,
            reliability,
            similarity,
            lifecycle: None,
            authors,
            timestamp,
            confirmed: None,
            signed_by: Vec::new(),
            edition: None,
            statement: None,
            spares: None,
            timestamp_counted: None,
            received_at: None,
            valid_from: None,
            valid_to: None,
            period: None,
            parent_hash: None,
            source_hash: None,
            cites: false,
            epoch: None,
            visual_hash: None,
            meta: BTreeMap::new(),
        }
    }
}

/// How a claim was voted on.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Votes {
    /// The sum of the votes, each from -1 to 1.
    #[schema(value_type = f64)]
    pub weight: Decimal,
    /// How many agents cast their latest vote on the question for this claim.
    pub voters: u32,
}

#[test]
fn a_value_of_a_later_release_is_read() {
    let object: ClaimObject = serde_json::from_str(r#"{"type":"Point","value":[1,2]}"#).unwrap();
    assert_eq!(
        (object.to_string().as_str(), object.compared()),
        ("[1,2]", None)
    );
}
