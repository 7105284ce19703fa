//! The body of `POST /v1/acts`.

use crate::answer::ClaimObject;
use crate::request::RequestBody;
use crate::schema::Hex64;
use crate::time;
use model::acts::{Act, ActKind, ActPeriod, ActValue, NamedPeriod};
use model::record::{
    Brief, Confidence, FiniteNumber, Lifecycle, Object, Predicate, SourceClass, Subject, Text,
    Validity,
};
use model::{AgentId, InputRefusal, RefusalCode, Timestamp, ValidTime};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum number of values in one act.
const VALUES_MAX: usize = 10_000;
/// Maximum number of values in an act that must look each one up among the agent's claims.
const SOUGHT_VALUES_MAX: usize = 1_000;
/// Prefix of every cursor, so that a cursor is never empty.
const CURSOR_PREFIX: &str = "after:";

/// An act: what an agent wants to change about its own claims.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ActRequest {
    /// The kind of change to the agent's claims, such as `correct` or `retract`.
    #[schema(
        pattern = "^(say|correct|decide|add|remove|forget|retract|end)$",
        examples("correct")
    )]
    pub act: String,
    /// The public key of the agent that will sign the drafted records.
    #[schema(value_type = Hex64)]
    pub agent: String,
    /// The client's clock, in milliseconds since the Unix epoch.
    pub now: u64,
    /// The subject on which the agent wants to change its claims.
    pub subject: String,
    /// The predicate. Without one, `forget` means the whole subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub predicate: Option<String>,
    /// The values; several form a list. If omitted, `forget`, `retract` and `end` apply to all
    /// values.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values: Option<Vec<RequestedValue>>,
    /// Whether to treat a single value as a list of one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub list: bool,
    /// Whether `add` first copies the currently winning values, if the agent has no list of its
    /// own. It is ignored if the drafts have `marks`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adopt: bool,
    /// `all`, a period such as `2020`, `today` or `since 2023`, or a period's label. With
    /// `valid_from` or `valid_to`, it is only a name for those bounds. `end` takes effect at its
    /// start, or else now.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<String>,
    /// The first moment of the period, in milliseconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_from: Option<i64>,
    /// The first moment after the period.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_to: Option<i64>,
    /// The reason for a decision or for retractions.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reason: Option<String>,
    /// The confidence of new claims. Defaults to 0.5, or 1 for a decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub confidence: Option<f64>,
    /// The tier of new claims. Defaults to `community`, or `expert` for a decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source_class: Option<String>,
    /// The lifecycle of new claims. Defaults to `proposed`, or `approved` for a decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub lifecycle: Option<String>,
    /// The timestamp to sign. Defaults to now, moved after the agent's earlier claims if necessary.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub timestamp: Option<u64>,
    /// How to treat aliases: `follow` (the default) or `ignore`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub aliases: Option<String>,
    /// The cursor from the previous response. Store that response's records first.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cursor: Option<String>,
}

/// A value, with its unit, in an agent's request to change its claims.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RequestedValue {
    /// The typed value, in the form of a claim's `object`.
    pub object: ClaimObject,
    /// The unit of a number.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unit: Option<String>,
}

/// A validated request for one round of an act. Large acts take several rounds.
#[derive(Clone, Debug, PartialEq)]
pub struct ActOrder {
    /// The change that the agent wants to make to its own claims.
    pub act: Act,
    /// When forgetting a whole subject, the last predicate that earlier rounds completed.
    pub after: Option<Predicate>,
}

impl ActOrder {
    /// Builds the cursor for a round that continues after a predicate, or from the start if `None`.
    pub fn cursor(after: Option<&Predicate>) -> String {
        format!("{CURSOR_PREFIX}{}", after.map_or("", Predicate::as_str))
    }
}

impl ActRequest {
    /// An act on a subject. Set its other fields as needed.
    pub fn new(kind: ActKind, agent: AgentId, now: Timestamp, subject: &str) -> Self {
        Self {
            act: kind.as_str().to_owned(),
            agent: agent.to_string(),
            now: now.ms(),
            subject: subject.to_owned(),
            ..Self::default()
        }
    }

    /// Sets the act's values, or omits them if `objects` is empty. `unit` applies only to numbers.
    #[must_use]
    pub fn with_values(self, objects: &[Object], unit: Option<&str>) -> Self {
        let values = objects.iter().map(|object| RequestedValue {
            object: object.into(),
            unit: unit
                .filter(|_| matches!(object, Object::Number(_)))
                .map(str::to_owned),
        });
        Self {
            values: (!objects.is_empty()).then(|| values.collect()),
            ..self
        }
    }

    /// Replaces words such as `today` in the period, so that the client knows the name it signs.
    #[must_use]
    pub fn dated(mut self, zone: time::UserZone) -> Self {
        // An end without a period takes effect now, to the millisecond.
        (self.period).take_if(|it| it == "now" && self.act == ActKind::End.as_str());
        if self.valid_from.or(self.valid_to).is_none() {
            let clock = time::UserClock::new(zone, self.now);
            self.period = self.period.map(|text| clock.period_name(&text));
        }
        self
    }

    fn checked_period(&self, kind: ActKind) -> Result<ActPeriod, InputRefusal> {
        let from = optional("valid_from", self.valid_from, ValidTime::from_ms)?;
        let validity = Validity::new(
            from,
            optional("valid_to", self.valid_to, ValidTime::from_ms)?,
        )?;
        let exact = |validity, name| ActPeriod::Exact(NamedPeriod { validity, name });
        Ok(match (self.period.as_deref(), validity.is_bounded()) {
            (Some("all"), true) | (Some(""), _) => return Err(wrong("period")),
            (_, true) => exact(validity, self.period.clone()),
            (Some("all"), false) => exact(validity, None),
            (Some(name), false) if kind == ActKind::End && name.contains(':') => {
                let end = time::valid_time(name).ok_or_else(|| wrong("period"))?;
                exact(Validity::new(Some(end), None)?, None)
            }
            (Some(name), false) => match by_ends(name) {
                Some(validity) => exact(validity, self.period.clone()),
                None => ActPeriod::Named {
                    name: name.to_owned(),
                    calendar: time::period(name),
                },
            },
            (None, false) => ActPeriod::Unnamed,
        })
    }

    fn checked_values(&self, kind: ActKind) -> Result<Vec<ActValue>, InputRefusal> {
        let max = match kind {
            ActKind::Say | ActKind::Correct | ActKind::Decide => VALUES_MAX,
            ActKind::Add | ActKind::Remove | ActKind::Forget | ActKind::Retract | ActKind::End => {
                SOUGHT_VALUES_MAX
            }
        };
        match self.values.as_deref() {
            None if matches!(kind, ActKind::Forget | ActKind::Retract | ActKind::End) => {
                Ok(Vec::new())
            }
            None => Err(Self::refuse(RefusalCode::MissingField, "values")),
            // A list that happens to be empty must not forget everything.
            Some([]) => Err(Self::refuse(RefusalCode::Empty, "values")),
            Some(values) if values.len() > max => {
                Err(Self::refuse(RefusalCode::TooLarge, "values"))
            }
            Some(values) => values.iter().map(RequestedValue::checked).collect(),
        }
    }
}

impl RequestBody for ActRequest {
    type Checked = ActOrder;

    const EXPECTED: &[(&str, &str)] = &[
        (
            "act",
            "`say`, `correct`, `decide`, `add`, `remove`, `forget`, `retract` or `end`",
        ),
        ("agent", "64 lower-case hex digits"),
        ("now", "whole milliseconds since the Unix epoch"),
        ("timestamp", "whole milliseconds since the Unix epoch"),
        ("subject", "a string"),
        (
            "predicate",
            "a string; only forgetting a whole subject needs none",
        ),
        (
            "values",
            "1 to 10,000 typed values; to add, remove or forget, at most 1,000",
        ),
        ("adopt", "true or false, and true only for `add`"),
        ("period", "the name of a period, or `all` without bounds"),
        ("valid_from", Validity::EXPECTED),
        ("valid_to", Validity::EXPECTED),
        (
            "reason",
            "at most 1,024 bytes; a decision needs one that is not blank",
        ),
        ("source_class", "a tier, such as `expert` or `community`"),
        ("lifecycle", "a lifecycle, such as `proposed` or `approved`"),
        ("aliases", "`follow` or `ignore`"),
        ("cursor", "the cursor from this act's previous response"),
    ];

    fn check(self) -> Result<ActOrder, InputRefusal> {
        let kind = ActKind::from_word(&self.act).ok_or_else(|| wrong("act"))?;
        if self.predicate.is_none() && kind != ActKind::Forget {
            return Err(Self::refuse(RefusalCode::MissingField, "predicate"));
        }
        if self.adopt && kind != ActKind::Add {
            return Err(wrong("adopt"));
        }
        let reason = self.reason.as_deref().filter(|text| !text.is_empty());
        if kind == ActKind::Decide && reason.is_none_or(|text| text.trim().is_empty()) {
            return Err(Self::refuse(RefusalCode::MissingField, "reason"));
        }
        let after = optional("cursor", self.cursor.as_deref(), |it| {
            it.strip_prefix(CURSOR_PREFIX)
        })?;
        let after = optional("cursor", after.filter(|it| !it.is_empty()), |it| {
            Predicate::new(it).ok().filter(|_| self.predicate.is_none())
        })?;
        let act = Act {
            kind,
            agent: AgentId::from_hex(&self.agent).ok_or_else(|| wrong("agent"))?,
            now: Timestamp::from_ms(self.now).ok_or_else(|| wrong("now"))?,
            timestamp: optional("timestamp", self.timestamp, Timestamp::from_ms)?,
            subject: Subject::new(&self.subject)?,
            predicate: self.predicate.as_deref().map(Predicate::new).transpose()?,
            follows_aliases: match self.aliases.as_deref() {
                None | Some("follow") => true,
                Some("ignore") => false,
                Some(_) => return Err(wrong("aliases")),
            },
            values: self.checked_values(kind)?,
            is_list: self.list,
            adopts: self.adopt,
            accepts_marks: true,
            period: self.checked_period(kind)?,
            reason: optional("reason", reason, |text| Brief::new(text).ok())?,
            confidence: self.confidence.map(Confidence::new).transpose()?,
            source_class: optional(
                "source_class",
                self.source_class.as_deref(),
                SourceClass::from_word,
            )?,
            lifecycle: optional("lifecycle", self.lifecycle.as_deref(), Lifecycle::from_word)?,
        };
        Ok(ActOrder { act, after })
    }
}

impl RequestedValue {
    pub(super) fn of(value: &ActValue) -> Self {
        Self {
            object: (&value.object).into(),
            unit: value.unit.clone(),
        }
    }

    pub(super) fn checked(&self) -> Result<ActValue, InputRefusal> {
        let object = match &self.object {
            ClaimObject::Text(text) => Some(Object::Text(Text::new(text)?)),
            ClaimObject::Number(number) => FiniteNumber::new(number.0).map(Object::Number),
            ClaimObject::Boolean(boolean) => Some(Object::Boolean(*boolean)),
            ClaimObject::Reference(subject) => Subject::new(subject).ok().map(Object::Reference),
            ClaimObject::Unknown { .. } => None,
        };
        Ok(ActValue {
            object: object.ok_or_else(|| wrong("values"))?,
            unit: self.unit.clone(),
        })
    }
}

/// Parses the label of an unnamed period: `from A, before B`, `from A` or `before B`.
fn by_ends(label: &str) -> Option<Validity> {
    let end = |text: &str, word| time::valid_time(text.strip_prefix(word)?);
    let validity = match label.split_once(", ") {
        Some((from, to)) => Validity::new(Some(end(from, "from ")?), Some(end(to, "before ")?)),
        None => Validity::new(end(label, "from "), end(label, "before ")),
    };
    validity.ok().filter(|it| it.is_bounded())
}

fn optional<T, U>(
    field: &str,
    given: Option<T>,
    read: impl FnOnce(T) -> Option<U>,
) -> Result<Option<U>, InputRefusal> {
    given
        .map(|it| read(it).ok_or_else(|| wrong(field)))
        .transpose()
}

fn wrong(field: &str) -> InputRefusal {
    ActRequest::refuse(RefusalCode::UnknownValue, field)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::ShownPeriod;
    use serde_json::{Value, json};

    fn parsed(changes: &Value) -> Result<Act, InputRefusal> {
        let mut body = json!({
            "act": "correct", "agent": "0a".repeat(32), "now": 5, "subject": "a", "predicate": "b",
            "values": [{"object": {"type": "Number", "value": -1.5}, "unit": "m"}],
            "confidence": 0.25,
        });
        body.as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        ActRequest::parse(body.to_string().as_bytes()).map(|order| order.act)
    }

    #[test]
    fn the_label_and_the_bounds_of_a_period_read_back() {
        let quarter = time::period("1950-Q1").unwrap();
        for (from, to) in [
            (quarter.from(), quarter.to()),
            (quarter.from(), None),
            (None, quarter.to()),
        ] {
            let validity = Validity::new(from, to).unwrap();
            let label = ShownPeriod::of(validity, None).unwrap().label;
            let period = parsed(&json!({"period": label})).unwrap().period;
            assert_eq!(
                period,
                ActPeriod::Exact(NamedPeriod {
                    validity,
                    name: Some(label)
                })
            );
        }
        let validity = Validity::new(ValidTime::from_ms(-7), None).unwrap();
        let period = parsed(&json!({"valid_from": -7})).unwrap().period;
        assert_eq!(
            period,
            ActPeriod::Exact(NamedPeriod {
                validity,
                name: None
            })
        );
    }

    #[test]
    fn a_refusal_names_its_field() {
        for (changes, field) in [
            (json!({"act": "erase"}), "act"),
            (json!({"act": "decide", "reason": " "}), "reason"),
            (json!({"act": "forget", "values": []}), "values"),
            (
                json!({"values": [{"object": {"type": "Number", "value": "1"}}]}),
                "values",
            ),
            (json!({"period": "all", "valid_to": 9}), "period"),
            (json!({"confidence": 2}), "confidence"),
            (json!({"adopt": true}), "adopt"),
            (json!({"cursor": "after:b"}), "cursor"),
            (json!({"vector": [1]}), "vector"),
        ] {
            assert_eq!(parsed(&changes).unwrap_err().field, field);
        }
    }
}
