//! Curators' decisions in the form in which the corrections of a merge keep them.

use super::past::{self, PastNames};
use api_types::acts::{ActRequest, RequestedValue};
use api_types::answer::{ClaimObject, Decimal, DecisionList, ListedDecision};
use importer::bulk::erased_among;
use merging::aliases::AliasWriter;
use model::Assertion;
use model::acts::ActKind;
use model::erasure::TRIAL_TIME;
use model::record::{Predicate, Subject};
use serde::{Deserialize, Serialize};
use signing::{no_curator, refused, signed_line};
use std::collections::BTreeMap;
use stemedb_client::{ClientError, NodeClient};
use terminal::failure::CommandFailure;

/// The most decisions that a node lists on one page.
const DECISIONS_PER_PAGE: usize = 1_000;

/// A decision on one cell.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WrittenDecision {
    pub(super) subject: String,
    pub(super) predicate: String,
    /// The name of the period. Its bounds, in milliseconds since 1970, have precedence.
    period: Option<String>,
    valid_from: Option<i64>,
    valid_to: Option<i64>,
    values: Vec<WrittenValue>,
    unit: Option<String>,
    reason: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum WrittenValue {
    Boolean(bool),
    Number(f64),
    Text(String),
    Reference { reference: String },
}

/// The decided cells under a prefix.
#[derive(Debug, Default)]
pub(super) struct DecidedCells {
    /// The curators' decisions, sorted by their cells.
    pub(super) written: Vec<WrittenDecision>,
    /// The number of cells that are decided otherwise, or whose decision cannot be written.
    pub(super) others: u64,
}

/// The decisions that a database has ever had, by their subjects and with their timestamps.
pub(super) struct PastDecisions(BTreeMap<String, Vec<(u64, WrittenDecision)>>);

/// The record of one value of a decision.
#[derive(Deserialize)]
struct RecordedDecision {
    subject: String,
    predicate: String,
    object: ClaimObject,
    timestamp: u64,
    valid_from: Option<i64>,
    valid_to: Option<i64>,
    meta: RecordedDecisionMeta,
}

#[derive(Deserialize)]
struct RecordedDecisionMeta {
    decision: String,
    period: Option<String>,
    unit: Option<String>,
}

/// Lists the decided cells under a prefix.
pub(super) fn under(client: &NodeClient, prefix: &str) -> Result<DecidedCells, CommandFailure> {
    let mut cells = DecidedCells::default();
    let mut cursor = None;
    loop {
        let mut terms = vec![
            ("prefix", prefix.to_owned()),
            ("limit", DECISIONS_PER_PAGE.to_string()),
        ];
        terms.extend(cursor);
        let DecisionList { result, meta } =
            client.get_in_turn("/v1/decisions", &terms)?.parsed()?;
        for listed in result.decisions {
            match WrittenDecision::of(listed) {
                Some(written) => cells.written.push(written),
                None => cells.others += 1,
            }
        }
        cursor = meta.cursor.map(|cursor| ("cursor", cursor));
        if cursor.is_none() {
            cells
                .written
                .sort_by(|one, other| one.cell().cmp(&other.cell()));
            return Ok(cells);
        }
    }
}

impl PastDecisions {
    pub(super) fn under(client: &NodeClient, prefix: &str) -> Result<Self, ClientError> {
        let filters = [
            ("kind", "assertion"),
            ("lifecycle", "approved"),
            ("prefix", prefix),
        ];
        let mut all = Self(BTreeMap::new());
        for found in past::records::<RecordedDecision>(client, &filters)? {
            let claim = found.record;
            let time = claim.timestamp;
            let part = WrittenDecision {
                subject: claim.subject,
                predicate: claim.predicate,
                period: claim.meta.period,
                valid_from: claim.valid_from,
                valid_to: claim.valid_to,
                values: Vec::from_iter(WrittenValue::of(claim.object)),
                unit: claim.meta.unit,
                reason: claim.meta.decision,
            };
            // The values of one decision share a timestamp.
            let own = all.0.entry(part.subject.clone()).or_default();
            match own
                .iter_mut()
                .find(|it| it.0 == time && it.1.cell() == part.cell())
            {
                Some((_, whole)) => {
                    whole.values.extend(part.values);
                    whole.unit = whole.unit.take().or(part.unit);
                }
                None => own.push((time, part)),
            }
        }
        Ok(all)
    }

    /// Whether the decision was made, under any of the `names` of its question.
    pub(super) fn has(&self, entry: &WrittenDecision, names: &PastNames<'_>) -> bool {
        let mut names = names.of(&entry.subject, &entry.predicate).into_iter();
        names.any(|[subject, predicate]| {
            let mut made = self.0.get(subject).into_iter().flatten();
            made.any(|(_, old)| old.predicate == predicate && entry.repeats(old))
        })
    }
}

impl WrittenValue {
    fn of(object: ClaimObject) -> Option<Self> {
        match object {
            ClaimObject::Text(text) => Some(Self::Text(text)),
            ClaimObject::Number(number) => Some(Self::Number(number.get())),
            ClaimObject::Boolean(truth) => Some(Self::Boolean(truth)),
            ClaimObject::Reference(reference) => Some(Self::Reference { reference }),
            ClaimObject::Unknown { .. } => None,
        }
    }
}

impl WrittenDecision {
    /// The decided text or number, unless there are several or the decision has a period.
    pub(super) fn sole_undated_value(&self) -> Option<String> {
        let is_dated = self.period.is_some() || self.valid_from.or(self.valid_to).is_some();
        match self.values.as_slice() {
            _ if is_dated => None,
            [WrittenValue::Text(text)] => Some(text.clone()),
            [WrittenValue::Number(number)] => Some(number.to_string()),
            _ => None,
        }
    }

    fn of(listed: ListedDecision) -> Option<Self> {
        let holds = listed.holds;
        let is_whole = holds.values_left_out.is_none() && holds.units.is_empty();
        if &*listed.decision.kind != "decision" || !is_whole || holds.values.is_empty() {
            return None;
        }
        let period = listed.period.as_ref();
        Some(Self {
            subject: listed.subject,
            predicate: listed.predicate,
            period: period.map(|it| it.label.clone()),
            valid_from: period.and_then(|it| it.valid_from),
            valid_to: period.and_then(|it| it.valid_to),
            values: holds
                .values
                .into_iter()
                .map(WrittenValue::of)
                .collect::<Option<_>>()?,
            unit: holds.unit,
            reason: listed.decision.reason,
        })
    }

    /// Signs the decision as the writer's own.
    pub(super) fn sign(&self, writer: &AliasWriter<'_>) -> Result<(), CommandFailure> {
        let done = writer.client.act(&self.request(writer), &writer.key.secret);
        done.map(drop).map_err(|error| not_decided(error, writer))
    }

    /// Whether an operator has erased a decision with this reason and one of these values, for any
    /// period and under any of the `names` of its question. The node is asked by a dry run.
    pub(super) fn may_be_erased(
        &self,
        names: &PastNames<'_>,
        writer: &AliasWriter<'_>,
    ) -> Result<bool, CommandFailure> {
        // The node may know the name of the period only once the rows are stored.
        let unnamed = Self {
            period: None,
            ..self.clone()
        };
        let draft = writer.client.draft(&unnamed.request(writer));
        let draft = draft.map_err(|error| not_decided(error, writer))?;
        let trial = |[subject, predicate]: [&str; 2], claim: &Assertion| {
            let trial = Assertion {
                subject: Subject::new(subject)?,
                predicate: Predicate::new(predicate)?,
                timestamp: TRIAL_TIME,
                ..claim.clone()
            };
            signed_line(trial.into(), &writer.key).map(|(_, line)| (0, line))
        };
        let names = names.of(&self.subject, &self.predicate).into_iter();
        let trials = names.flat_map(|name| (draft.claims.iter()).map(move |it| (name, &it.claim)));
        let trials = trials.map(|(name, claim)| trial(name, claim).map_err(|why| refused(&why)));
        Ok(!erased_among(writer.client, trials)?.numbers.is_empty())
    }

    fn request(&self, writer: &AliasWriter<'_>) -> ActRequest {
        let values = self.values.iter().cloned().map(|value| RequestedValue {
            unit: (self.unit.clone()).filter(|_| matches!(value, WrittenValue::Number(_))),
            object: match value {
                WrittenValue::Boolean(truth) => ClaimObject::Boolean(truth),
                WrittenValue::Number(number) => ClaimObject::Number(Decimal(number)),
                WrittenValue::Text(text) => ClaimObject::Text(text),
                WrittenValue::Reference { reference } => ClaimObject::Reference(reference),
            },
        });
        let has_bounds = self.valid_from.or(self.valid_to).is_some();
        let period = self.period.clone().unwrap_or_else(|| "all".to_owned());
        let agent = writer.key.agent_id();
        ActRequest {
            predicate: Some(self.predicate.clone()),
            values: Some(values.collect()),
            period: (!has_bounds).then_some(period),
            valid_from: self.valid_from,
            valid_to: self.valid_to,
            reason: Some(self.reason.clone()),
            ..ActRequest::new(ActKind::Decide, agent, writer.time, &self.subject)
        }
    }

    /// Whether both say the same, apart from their questions and the order of their values.
    fn repeats(&self, old: &Self) -> bool {
        let has_period = match (self.valid_from, self.valid_to) {
            (None, None) if self.period.is_some() => self.period == old.period,
            bounds => bounds == (old.valid_from, old.valid_to),
        };
        has_period
            && self.unit == old.unit
            && self.reason == old.reason
            && self.values.iter().all(|it| old.values.contains(it))
            && old.values.iter().all(|it| self.values.contains(it))
    }

    fn cell(&self) -> (&str, &str, [Option<i64>; 2]) {
        (
            &self.subject,
            &self.predicate,
            [self.valid_from, self.valid_to],
        )
    }
}

fn not_decided(error: ClientError, writer: &AliasWriter<'_>) -> CommandFailure {
    match matches!(&error, ClientError::Problem { code: Some(code), .. } if code == "not_curator") {
        true => no_curator("nothing is decided", &writer.key),
        false => error.into(),
    }
}
