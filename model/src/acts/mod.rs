//! Acts: the records by which an agent says, corrects, decides, adds, removes or forgets.
//!
//! [`Act::draft`] is a pure function from the claims on a question to unsigned records and their
//! effect. It has no rule of its own about which claims count: it asks the [timeline], before and
//! after. [`Act::verify`] is the client's side: it refuses drafts that say anything else.
//!
//! Invariants: an act changes nothing outside its period, retracts only claims that its agent
//! signed alone, and states only values that it names or asks to adopt.
//!
//! [timeline]: crate::timeline

mod adopting;
mod claim_effect;
mod draft;
mod matching;
mod period;
mod question;
mod records;
mod retracting;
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

use crate::record::{Brief, Confidence, Lifecycle, Object, Predicate, SourceClass, Subject};
use crate::{AgentId, InputRefusal, Timestamp};
use question::AgentView;

/// What an agent does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActKind {
    /// As `Correct`, but where a predicate has many values, the earlier ones stay.
    Say,
    /// States values in place of the agent's earlier ones. Its decision stays a decision.
    Correct,
    /// States a curator's decision, in place of its earlier one.
    Decide,
    /// Appends the values that the agent's list lacks.
    Add,
    /// Takes values out of the agent's list.
    Remove,
    /// Retracts the agent's claims, whether they count or not.
    Forget,
    /// As `Forget`, but a claim that a retracted one had replaced counts again.
    Retract,
}

/// An act, as its agent asks for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Act {
    /// What is done.
    pub kind: ActKind,
    /// Who will sign.
    pub agent: AgentId,
    /// The agent's clock.
    pub now: Timestamp,
    /// The time to sign, if the agent insists on one.
    pub timestamp: Option<Timestamp>,
    /// The subject, under the name that new claims get.
    pub subject: Subject,
    /// The predicate. Without one, a whole subject is forgotten.
    pub predicate: Option<Predicate>,
    /// Whether claims under other names of the question are meant too.
    pub follows_aliases: bool,
    /// The values. Without any, all are forgotten.
    pub values: Vec<ActValue>,
    /// Whether a single value is a list.
    pub is_list: bool,
    /// Whether an addition by an agent without a list first states the values that hold.
    pub adopts: bool,
    /// The time that it is about.
    pub period: ActPeriod,
    /// The reason of a decision, and of retractions.
    pub reason: Option<Brief>,
    /// The confidence of new claims, if not the default.
    pub confidence: Option<Confidence>,
    /// Their tier, if not the default.
    pub source_class: Option<SourceClass>,
    /// Their lifecycle, if not the default.
    pub lifecycle: Option<Lifecycle>,
}

/// A value that an act names.
#[derive(Clone, Debug, PartialEq)]
pub struct ActValue {
    /// The value itself.
    pub object: Object,
    /// The unit of a number.
    pub unit: Option<String>,
}

/// Why an act has no drafts. Unchanged, it will be refused again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ActRefusal {
    /// It could mean several periods.
    #[error("the claims on this question are about certain periods")]
    AmbiguousPeriod(PeriodChoices),
    /// It would retract a claim that also holds outside its period.
    #[error("your claim also holds outside that period, and can only be retracted as a whole")]
    WiderClaim(PeriodChoices),
    /// Its agent may not decide.
    #[error("nothing is decided: agent {0} is not a curator of that subject")]
    NotCurator(AgentId),
    /// The decision would not count.
    #[error(
        "nothing is decided: the agent is blocked or not admitted, has retracted this very \
         decision, or has said something else since"
    )]
    WithoutEffect,
    /// A record would break a rule.
    #[error(transparent)]
    Input(#[from] InputRefusal),
}

impl ActKind {
    /// The word that stands for it in requests.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Say => "say",
            Self::Correct => "correct",
            Self::Decide => "decide",
            Self::Add => "add",
            Self::Remove => "remove",
            Self::Forget => "forget",
            Self::Retract => "retract",
        }
    }

    /// The inverse of [`ActKind::as_str`].
    pub fn from_word(word: &str) -> Option<Self> {
        let all = [
            Self::Say,
            Self::Correct,
            Self::Decide,
            Self::Add,
            Self::Remove,
            Self::Forget,
            Self::Retract,
        ];
        all.into_iter().find(|kind| kind.as_str() == word)
    }

    /// Whether it makes claims.
    pub fn states(self) -> bool {
        !matches!(self, Self::Remove | Self::Forget | Self::Retract)
    }
}

impl Act {
    /// The records that carry out the act on one question, and their effect.
    ///
    /// Cost: a few timelines of the agent's claims. Without a period, one of a dated question.
    ///
    /// # Errors
    ///
    /// [`ActRefusal`].
    pub fn draft(&self, question: &ActQuestion<'_>) -> Result<ActDraft, ActRefusal> {
        let view = AgentView::of(question, self.agent);
        match self.kind.states() {
            true => stating::draft(self, &view),
            false => retracting::draft(self, &view),
        }
    }

    /// The claims of a [`ActKind::Say`] whose question cannot be read, in a version of the formats.
    ///
    /// # Errors
    ///
    /// [`ActRefusal`].
    pub fn draft_unread(&self, format: u16) -> Result<ActDraft, ActRefusal> {
        let mut draft = self.draft(&ActQuestion {
            claims: &[],
            archives: &[],
            context: &crate::lens::LensContext::default(),
            as_of: crate::Stamp::MAX,
            format,
            room_bytes: 0,
        })?;
        draft.effect = ActEffect {
            is_unread: true,
            ..ActEffect::default()
        };
        Ok(draft)
    }

    /// Whether its drafts depend on the claims of other agents.
    pub fn reads_others(&self) -> bool {
        let is_exact = matches!(self.period, ActPeriod::Exact(_));
        self.kind == ActKind::Decide || self.adopts || (self.kind.states() && !is_exact)
    }
}
