//! Acts: high-level edits (say, correct, decide, add, remove, forget, end) that expand into
//! records.
//!
//! [`Act::draft`] is a pure function from the claims on a question to unsigned records and their
//! effect. It has no rule of its own about which claims count: it asks the [timeline], before and
//! after. [`Act::verify`] is the client's side: it refuses drafts that say anything else.
//!
//! Invariants: an act changes nothing outside its period, retracts only claims that its agent
//! signed alone, and states only values that it names, asks to adopt or has signed before.
//!
//! [timeline]: crate::timeline

mod claim_effect;
mod compat;
mod draft;
mod ending;
mod marking;
mod matching;
mod period;
mod question;
mod records;
mod retracting;
mod rounds;
mod stating;
#[cfg(test)]
mod tests;
mod verify;

pub use claim_effect::ClaimEffect;
pub use draft::{ActDraft, ActEffect, DraftedClaim, DraftedRetraction, OwnClaim, OwnClaims};
pub use period::{ActPeriod, NamedPeriod, PeriodChoices};
pub use question::ActQuestion;
pub use records::CONFIDENCE_DEFAULT;
pub use verify::OtherNames;

use crate::record::{
    Brief, ClaimMarks, Confidence, Lifecycle, Object, Predicate, SourceClass, SparedPeriods,
    Subject,
};
use crate::{AgentId, InputRefusal, Timestamp};
use question::AgentView;

crate::named_enum! {
    /// The kind of edit that an act makes.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ActKind {
        /// Like `Correct`, but keeps the earlier values if the predicate's cardinality is `many`.
        Say = "say",
        /// Replaces the agent's earlier values. The correction of a decision is also a decision.
        Correct = "correct",
        /// States a curator's decision, in place of its earlier one.
        Decide = "decide",
        /// Adds values to the question's list.
        Add = "add",
        /// Takes values out of the agent's list.
        Remove = "remove",
        /// Retracts the agent's claims, whether they count or not.
        Forget = "forget",
        /// Like `Forget`, but restores any claim that a retracted claim had replaced.
        Retract = "retract",
        /// Makes the agent's values stop holding at the start of the period, and keeps their past.
        End = "end",
    }
}

/// An edit that an agent requests, from which claims and retractions are drafted.
#[derive(Clone, Debug, PartialEq)]
pub struct Act {
    /// The kind of edit.
    pub kind: ActKind,
    /// The agent that will sign the records.
    pub agent: AgentId,
    /// The current time on the agent's clock.
    pub now: Timestamp,
    /// An explicit timestamp for the records; `None` lets drafting choose one.
    pub timestamp: Option<Timestamp>,
    /// The subject, under the name that new claims get.
    pub subject: Subject,
    /// The predicate; `None` to forget a whole subject.
    pub predicate: Option<Predicate>,
    /// Whether the act also applies to claims under aliases of the subject and predicate.
    pub follows_aliases: bool,
    /// The values to state or retract. For a retraction, empty means all values.
    pub values: Vec<ActValue>,
    /// Whether to state even a single value as a list.
    pub is_list: bool,
    /// Whether `Add` first restates the currently winning values if the agent has no list yet.
    /// Ignored if additions are marked, since those contradict nobody.
    pub adopts: bool,
    /// Whether the client accepts drafts with [marks](crate::record::ClaimMarks). Released clients
    /// refuse them.
    pub accepts_marks: bool,
    /// The period that the act applies to.
    pub period: ActPeriod,
    /// The reason to record in a decision or in retractions.
    pub reason: Option<Brief>,
    /// The confidence of new claims, if not the default.
    pub confidence: Option<Confidence>,
    /// The tier of new claims, if not the default.
    pub source_class: Option<SourceClass>,
    /// The lifecycle of new claims, if not the default.
    pub lifecycle: Option<Lifecycle>,
}

/// A value that an edit states or removes, with its optional unit.
#[derive(Clone, Debug, PartialEq)]
pub struct ActValue {
    /// The text, number, boolean or reference, without its unit.
    pub object: Object,
    /// The unit of a number.
    pub unit: Option<String>,
}

/// Why an act cannot be drafted. Retrying the same act will fail again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ActRefusal {
    /// The act could refer to several periods.
    #[error("the claims on this question are about certain periods")]
    AmbiguousPeriod(PeriodChoices),
    /// The act would retract a claim that also holds outside the act's period.
    #[error("your claim was made for more than this period, and can only be retracted as a whole")]
    WiderClaim(PeriodChoices),
    /// The agent may not decide, because it is not a curator of the subject.
    #[error("nothing is decided: agent {0} is not a curator of that subject")]
    NotCurator(AgentId),
    /// The decision or the end would not count.
    #[error(
        "nothing is changed: the agent is blocked or not admitted, has retracted this same \
         decision, or has a newer claim; check the clock of its machine"
    )]
    WithoutEffect,
    /// The act or one of its records is invalid.
    #[error(transparent)]
    Input(#[from] InputRefusal),
}

impl ActKind {
    /// Whether acts of this kind state new values.
    pub fn states(self) -> bool {
        !matches!(
            self,
            Self::Remove | Self::Forget | Self::Retract | Self::End
        )
    }
}

impl Act {
    /// Drafts the records that carry out the act on one question, and computes their effect.
    ///
    /// Cost: a few timelines of the agent's claims. If the act has no period and the question has
    /// dated claims, also one timeline of all claims.
    ///
    /// # Errors
    ///
    /// An [`ActRefusal`] if the act is invalid, ambiguous or cannot take effect.
    pub fn draft(&self, question: &ActQuestion<'_>) -> Result<ActDraft, ActRefusal> {
        let view = AgentView::of(question, self.agent);
        match self.kind.states() {
            true => stating::draft(self, &view),
            false if self.kind == ActKind::End => ending::draft(self, &view),
            false => retracting::draft(self, &view),
        }
    }

    /// Drafts the claims of an [`ActKind::Say`] when the existing claims cannot be read. `format`
    /// is the active format version.
    ///
    /// # Errors
    ///
    /// An [`ActRefusal`] if the period or a claim is invalid.
    pub fn draft_unread(&self, format: u16) -> Result<ActDraft, ActRefusal> {
        let mut draft = self.draft(&ActQuestion {
            claims: &[],
            archives: &[],
            context: &crate::lens::LensContext::default(),
            as_of: crate::Stamp::MAX,
            format,
            room_bytes: 0,
        })?;
        if draft.is_marked {
            // The cardinality is unknown, so the claims cannot say what they replace.
            let marks = ClaimMarks {
                role: None,
                spares: (self.period == ActPeriod::Unnamed).then_some(SparedPeriods::Past),
            };
            for DraftedClaim { claim, .. } in &mut draft.claims {
                claim.meta.set_marks(marks);
            }
        }
        draft.effect = ActEffect {
            is_unread: true,
            ..ActEffect::default()
        };
        Ok(draft)
    }

    /// Whether drafting this act needs the claims of other agents.
    pub fn reads_others(&self) -> bool {
        let is_exact = matches!(self.period, ActPeriod::Exact(_));
        matches!(self.kind, ActKind::Decide | ActKind::End)
            || self.adopts
            || (self.kind.states() && !is_exact)
    }
}
