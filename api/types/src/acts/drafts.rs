//! The response of `POST /v1/acts`.

use super::{RequestedValue, ShownActEffect, in_any_zone};
use crate::answer::ShownPeriod;
use crate::json::{envelope_json, parse_body, parse_envelope};
use crate::time::valid_time_text;
use model::acts::{Act, ActDraft, DraftedClaim, DraftedRetraction, OtherNames};
use model::basis::DecisionBasis;
use model::canonical::canonical_bytes;
use model::lens::DECISION_META_KEY;
use model::{AgentId, Assertion, InputRefusal, RecordBody, RecordKind, RefusalCode};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// The unsigned records of an act. Check and sign them; send the claims, then the retractions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ActDrafts {
    /// The unsigned claims for the agent to sign and send first.
    pub claims: Vec<ClaimDraft>,
    /// Whether claims were drafted with marks where they need any: the request asked for `marks`,
    /// and format version 4 is active.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marks: bool,
    /// For a decision, digests of what the sources state. Add it to each claim's `meta`, under
    /// `basis`, so that answers can tell when the sources have changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub basis: Option<String>,
    /// With `adopt`, the currently winning values, which are stated before the act's own values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adopted: Vec<RequestedValue>,
    /// The unsigned retractions for the agent to sign and send after the claims.
    pub retractions: Vec<RetractionDraft>,
    /// The agent's signed claim from which the new claims inherit: the last item of the list that
    /// they extend, or the decision that they correct.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>, nullable = false)]
    pub follows: Option<Box<RawValue>>,
    /// For `end`, the agent's signed claims whose values end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Object>)]
    pub originals: Vec<Box<RawValue>>,
    /// The aliases of the subject that appear in `follows` and in the targets of retractions.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub subjects: BTreeSet<String>,
    /// The aliases of the predicate that appear in `follows` and in the targets of retractions.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub predicates: BTreeSet<String>,
    /// The other keys of the agent's identity that signed `follows` or the targets of retractions.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub keys: BTreeSet<String>,
    /// The period of the act; omitted for all time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The `valid_at` of a query that shows the outcome; omitted if the period includes now.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_at: Option<String>,
    /// The effect that these records will have.
    pub effect: ShownActEffect,
    /// Present if the act is incomplete: store these records, then repeat the request with this
    /// cursor and their write token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cursor: Option<String>,
}

/// A claim that the node drafted for the agent to sign.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ClaimDraft {
    /// The zero-based index of the claim's value, counting adopted values first and then the act's.
    /// For `end`, the index of its original.
    pub value: usize,
    /// Whether the agent's list already has the item. Send the claim all the same: it keeps the
    /// item if a removal is on its way.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeated: bool,
    /// The claim, without `signatures`.
    #[schema(value_type = Object)]
    pub record: Box<RawValue>,
}

/// A retraction that the node drafted for the agent to sign.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RetractionDraft {
    /// The retraction, without `signatures`.
    #[schema(value_type = Object)]
    pub record: Box<RawValue>,
    /// The claim being retracted, without `signatures`.
    #[schema(value_type = Object)]
    pub target: Box<RawValue>,
    /// Whether that claim only repeats an item of the agent's list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeated: bool,
}

impl ActDrafts {
    /// Converts a draft to its wire format.
    pub fn of(act: &Act, draft: ActDraft, cursor: Option<String>) -> Self {
        let OtherNames {
            subjects,
            predicates,
            keys,
        } = act.other_names(&draft);
        let effect = ShownActEffect::of(&draft);
        let now = act.now.into();
        let moment = draft.period.validity.moment_near(now);
        let claims = draft.claims.into_iter().map(|it| ClaimDraft {
            value: it.value,
            repeated: it.is_repeated,
            record: unsigned(it.claim),
        });
        let retractions = draft.retractions.into_iter().map(|it| RetractionDraft {
            repeated: draft.repeated_targets.contains(&it.retraction.target),
            record: unsigned(it.retraction),
            target: unsigned(it.target),
        });
        Self {
            claims: claims.collect(),
            marks: draft.is_marked,
            basis: draft.basis.as_ref().map(ToString::to_string),
            adopted: draft.adopted.iter().map(RequestedValue::of).collect(),
            valid_at: (moment != now).then(|| valid_time_text(moment)),
            retractions: retractions.collect(),
            follows: draft.follows.map(|signed| raw(&envelope_json(&signed))),
            originals: draft
                .originals
                .iter()
                .map(|it| raw(&envelope_json(it)))
                .collect(),
            subjects,
            predicates,
            keys: keys.iter().map(ToString::to_string).collect(),
            period: ShownPeriod::of(draft.period.validity, draft.period.name.as_deref()),
            effect,
            cursor,
        }
    }

    /// Parses the drafted records and checks that they match the act: see [`Act::verify`]. The
    /// claims of a decision are returned with their basis in `meta`.
    ///
    /// # Errors
    ///
    /// Fails if a record is malformed or differs from the act; the [`InputRefusal`] names the part.
    /// The caller must then sign nothing.
    pub fn verified(&self, act: &Act) -> Result<ActDraft, InputRefusal> {
        let signed =
            |it: &RawValue| parse_envelope(it.get().as_bytes(), Some(RecordKind::Assertion));
        let follows = self.follows.as_deref().map(signed);
        let adopted = self.adopted.iter().map(RequestedValue::checked);
        let mut draft = ActDraft {
            adopted: adopted.collect::<Result<_, _>>()?,
            is_cut: self.cursor.is_some(),
            follows: follows.transpose()?,
            originals: self
                .originals
                .iter()
                .map(|it| signed(it))
                .collect::<Result<_, _>>()?,
            ..ActDraft::default()
        };
        for ClaimDraft {
            value,
            repeated,
            record,
        } in &self.claims
        {
            draft.claims.push(DraftedClaim {
                value: *value,
                claim: claim(record)?,
                is_repeated: *repeated,
            });
        }
        for RetractionDraft { record, target, .. } in &self.retractions {
            let RecordBody::Retraction(retraction) = parse_body(record.get().as_bytes())? else {
                return Err(other_kind("`retraction`"));
            };
            draft.retractions.push(DraftedRetraction {
                retraction: *retraction,
                target: claim(target)?,
            });
        }
        let aliases = OtherNames {
            subjects: self.subjects.clone(),
            predicates: self.predicates.clone(),
            keys: (self.keys.iter().filter_map(|key| AgentId::from_hex(key))).collect(),
        };
        // The node may have taken the bounds of a day from claims that were made in another zone.
        in_any_zone(act)
            .as_ref()
            .unwrap_or(act)
            .verify(&draft, &aliases)?;
        if let Some(text) = &self.basis {
            let basis = DecisionBasis::parse(text)?;
            for DraftedClaim { claim, .. } in &mut draft.claims {
                if claim.meta.get(DECISION_META_KEY).is_some() {
                    claim.meta = basis.added_to(&claim.meta)?;
                }
            }
        }
        Ok(draft)
    }
}

fn unsigned(body: impl Into<RecordBody>) -> Box<RawValue> {
    raw(&canonical_bytes(&body.into()))
}

fn raw(canonical: &[u8]) -> Box<RawValue> {
    serde_json::from_slice(canonical).expect("canonical bytes are JSON")
}

fn claim(record: &RawValue) -> Result<Assertion, InputRefusal> {
    let RecordBody::Assertion(claim) = parse_body(record.get().as_bytes())? else {
        return Err(other_kind("`assertion`"));
    };
    Ok(*claim)
}

fn other_kind(expected: &'static str) -> InputRefusal {
    InputRefusal::new(RefusalCode::UnknownKind, "kind", expected)
}
