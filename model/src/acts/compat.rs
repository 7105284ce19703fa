//! Additions without a mark, for released clients and for clusters before format version 4.
//!
//! Such a claim is an ordinary statement. It must take the timestamp of the agent's list, or it
//! would replace that list. An agent without a list can adopt (restate) the values of others, which
//! it would contradict otherwise.
//!
//! The clients of 0.2.0 accept no other drafts, so this stays for as long as they are supported.

use super::question::{AgentView, ClaimSet};
use super::{Act, ActRefusal, ActValue, PeriodChoices};
use crate::lens::{self, LensTerms};
use crate::record::{Object, Validity};
use crate::{Assertion, InputRefusal, RefusalCode};

/// Maximum number of currently winning values that an agent may restate as the start of its own
/// list.
const VALUES_MAX: usize = 1_000;

/// The values that currently win under the default lens, for an act to restate.
#[derive(Default)]
pub(super) struct AdoptedList {
    pub values: Vec<ActValue>,
    /// The currently winning claims, whose values the agent will restate as its own.
    pub claims: ClaimSet,
    /// True if there are several values and their order has no meaning.
    pub is_set: bool,
}

impl AdoptedList {
    /// Resolves the values that hold in `period`. Refuses a bounded period if different claims
    /// count in parts of it, because the new list would overrule them.
    pub(super) fn of(
        act: &Act,
        view: &AgentView<'_>,
        period: Validity,
    ) -> Result<Self, ActRefusal> {
        let question = view.question;
        let moment = period.moment_near(act.now.into());
        let counting = view.counting(period, &view.upheld, &[]);
        let is_uniform = (view.each(&counting)).all(|(_, claim)| claim.validity.contains(moment));
        if !is_uniform && period.is_bounded() && !view.has_many_values() {
            let choices = PeriodChoices::of(view, &counting);
            return Err(ActRefusal::AmbiguousPeriod(choices));
        }
        let terms = LensTerms {
            valid_at: Some(moment),
            ..LensTerms::at(question.as_of)
        };
        let answer = lens::resolve_by_default(question.claims, &terms, question.context, &|_| true);
        let value = |at: usize| match question.claims.get(at) {
            Some(claim) => {
                let implied = answer.summary.as_ref();
                let implied = implied.and_then(|summary| summary.implied_units.get(&claim.id));
                let stated = Some(claim.unit).filter(|unit| !unit.is_empty());
                Some(ActValue {
                    object: view.decoded(at)?.body.object,
                    unit: stated.map(str::to_owned).or_else(|| implied.cloned()),
                })
            }
            None => {
                let gold = question.context.gold.get(at - question.claims.len())?;
                Some(ActValue {
                    object: gold.standard.object.clone(),
                    unit: None,
                })
            }
        };
        let held = answer.held();
        if held.len() > VALUES_MAX {
            let expected = "at most 1,000 current values to adopt";
            return Err(InputRefusal::new(RefusalCode::TooLarge, "adopt", expected).into());
        }
        let values = Vec::from_iter(held.iter().copied().filter_map(value));
        Ok(Self {
            is_set: values.len() > 1 && !answer.is_ordered(),
            values,
            claims: held.into_iter().collect(),
        })
    }
}

impl Act {
    /// Returns this act with the adopted values before its own. Its numbers without a unit take the
    /// unit of the last adopted value, as when they are appended to a list.
    pub(super) fn after_adopting(&self, adopted: &[ActValue]) -> Self {
        let unit = adopted.last().and_then(|last| last.unit.as_ref());
        let own = self.values.iter().map(|value| {
            let implied = unit.filter(|_| matches!(value.object, Object::Number(_)));
            ActValue {
                object: value.object.clone(),
                unit: value.unit.as_ref().or(implied).cloned(),
            }
        });
        Self {
            values: adopted.iter().cloned().chain(own).collect(),
            adopts: false,
            ..self.clone()
        }
    }
}

/// The claim of the agent's `list` whose timestamp an addition takes: its last stated one. If the
/// list has only marked additions, it is the first, since a later timestamp would replace that.
pub(super) fn joined_claim(act: &Act, view: &AgentView<'_>, list: &ClaimSet) -> Option<usize> {
    let stated = view.those(list, |claim| !claim.marks.is_addition());
    let first = view.in_order(list).first().copied().filter(|_| !act.adopts);
    view.in_order(&stated).pop().or(first)
}

/// Refuses an addition if the agent has other lists in parts of the period. The addition would
/// replace the older lists and be missing from the newer ones.
pub(super) fn must_be_one_list(
    view: &AgentView<'_>,
    counting: &ClaimSet,
    joined: Option<&Assertion>,
) -> Result<(), ActRefusal> {
    let timestamp = joined.map(|last| last.timestamp);
    let others = view.those(counting, |claim| {
        Some(claim.timestamp) != timestamp && !claim.marks.is_addition()
    });
    match others.is_empty() || view.has_many_values() {
        true => Ok(()),
        false => Err(ActRefusal::AmbiguousPeriod(PeriodChoices::of(
            view, counting,
        ))),
    }
}
