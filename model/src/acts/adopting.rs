//! The values that an agent adopts when it adds to a list that only others have stated. Its own
//! statement would otherwise oppose theirs with the new value alone.

use super::question::AgentView;
use super::{Act, ActValue};
use crate::lens::{self, LensTerms};
use crate::record::Validity;
use crate::{InputRefusal, RefusalCode};

/// The most values that are adopted.
const VALUES_MAX: usize = 1_000;

/// The answer of the default lens, as values of an act.
#[derive(Default)]
pub(super) struct AdoptedList {
    pub values: Vec<ActValue>,
    /// Whether there are several, in no order.
    pub is_set: bool,
}

impl AdoptedList {
    /// What holds in a period.
    pub(super) fn of(
        act: &Act,
        view: &AgentView<'_>,
        period: Validity,
    ) -> Result<Self, InputRefusal> {
        let question = view.question;
        let terms = LensTerms {
            valid_at: Some(period.moment_near(act.now.into())),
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
            let expected = "at most 1,000 values that hold, to adopt them";
            return Err(InputRefusal::new(RefusalCode::TooLarge, "adopt", expected));
        }
        let values = Vec::from_iter(held.into_iter().filter_map(value));
        Ok(Self {
            is_set: values.len() > 1 && !answer.is_ordered(),
            values,
        })
    }
}

impl Act {
    /// The act that names the adopted values before its own.
    pub(super) fn after_adopting(&self, adopted: &[ActValue]) -> Self {
        Self {
            values: [adopted, &self.values].concat(),
            adopts: false,
            ..self.clone()
        }
    }
}
