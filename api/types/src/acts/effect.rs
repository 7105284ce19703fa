//! The effect of an act, as reported to clients.

use crate::answer::{ClaimObject, ShownPeriod};
use model::acts::{ActDraft, NamedPeriod, OwnClaims};
use model::comparison::UNIT_META_KEY;
use model::{Assertion, RecordId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The effect of an act on the agent's earlier claims, within the act's period.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ShownActEffect {
    /// A human-readable summary of the effect on the agent's earlier claims.
    pub explanation: String,
    /// Whether the new claims are a curator's decision.
    pub decides: bool,
    /// Whether a new claim will not count, because its agent is barred or has made a later
    /// statement.
    pub void: bool,
    /// Whether the question could not be read, so that the effect is unknown.
    pub unread: bool,
    /// Whether the question has so many claims that only the agent's newest were read. Other claims
    /// are then ignored when checking for an ambiguous period and when adopting values.
    pub abridged: bool,
    /// Whether a decision is the first claim on its question, which suggests a typing error.
    pub new_question: bool,
    /// The agent's earlier claims that stop counting in answers.
    pub ended: AffectedClaims,
    /// The agent's earlier claims that continue to count in answers.
    pub kept: AffectedClaims,
    /// The agent's earlier claims that count in answers again.
    pub restored: AffectedClaims,
    /// The agent's earlier claims of a stated value that still hold after the act's period. The act
    /// `end` ends them. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub outlasting: Option<AffectedClaims>,
    /// How many decisions stay because the agent is no curator in office; omitted if none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub staying_decisions: Option<usize>,
}

/// A group of the agent's claims that an act affects in the same way.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AffectedClaims {
    /// The total number of claims in the group.
    pub count: usize,
    /// The first 100 claims, in list order.
    pub claims: Vec<AffectedClaim>,
}

/// One of the agent's claims that an act affects.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AffectedClaim {
    /// The id of the claim.
    pub id: String,
    /// The claim's predicate, as signed.
    pub predicate: String,
    /// The claim's value.
    pub object: ClaimObject,
    /// The unit that the claim states.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unit: Option<String>,
    /// The claim's validity period; omitted if it is unbounded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The reason given for the decision, if the claim is marked as one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decision: Option<String>,
    /// When a node accepted the claim: `<ms>.<counter>`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub received_at: Option<String>,
}

impl ShownActEffect {
    pub(super) fn of(draft: &ActDraft) -> Self {
        let effect = &draft.effect;
        let mut shown = Self {
            explanation: String::new(),
            decides: effect.decides,
            void: effect.is_void,
            unread: effect.is_unread,
            abridged: effect.is_abridged,
            new_question: effect.is_new_question,
            ended: AffectedClaims::of(&effect.ended),
            kept: AffectedClaims::of(&effect.kept),
            restored: AffectedClaims::of(&effect.restored),
            outlasting: Some(AffectedClaims::of(&effect.outlasting)).filter(|it| it.count > 0),
            staying_decisions: Some(effect.staying_decisions).filter(|count| *count > 0),
        };
        shown.explanation = shown.explain();
        shown
    }

    /// Combines the effects of two rounds of one act. `kept` comes from the later round.
    #[must_use]
    pub fn then(self, later: Self) -> Self {
        let mut both = Self {
            ended: self.ended.then(later.ended),
            restored: self.restored.then(later.restored),
            // Each round of a long question finds the same decisions again.
            staying_decisions: self.staying_decisions.max(later.staying_decisions),
            ..later
        };
        both.explanation = both.explain();
        both
    }

    /// Whether values count after a retraction that its user may expect to be gone.
    pub fn leaves_values(&self) -> bool {
        self.restored.count > 0 || self.staying_decisions.is_some()
    }

    /// Says that a value which was stated with an end still holds after it, if it does.
    pub fn outlasting_note(&self) -> Option<String> {
        let claim = self.outlasting.as_ref()?.claims.first()?;
        let period = claim.period.as_ref().map_or("no period", |it| &it.label);
        Some(format!(
            "Your earlier claim of that value ({period}) still holds after this period."
        ))
    }

    fn explain(&self) -> String {
        if self.unread {
            return "Your earlier claims could not be read.".to_owned();
        }
        let ended = match self.ended.count {
            0 => "This ends none of your claims.".to_owned(),
            count => format!("This ends {count} of your claims."),
        };
        let restored = self.restored.count;
        let sentences = [
            self.decides.then(|| "This is a decision.".to_owned()),
            self.void.then(|| {
                "It does not count: you have said something else since, your signing key is \
                 revoked, or an operator has blocked or not admitted you. `stemedb query` shows \
                 the reason."
                    .to_owned()
            }),
            Some(ended),
            (restored > 0).then(|| format!("It restores {restored} of your earlier claims.")),
            self.outlasting_note()
                .map(|note| format!("{note} Use `end` to end it.")),
            self.staying_decisions.map(|count| {
                format!("It leaves {count} of your decisions, which a curator in office must end.")
            }),
            self.abridged.then(|| {
                "The question has too many claims, so only your newest were read.".to_owned()
            }),
        ];
        Vec::from_iter(sentences.into_iter().flatten()).join(" ")
    }
}

impl AffectedClaims {
    fn of(own: &OwnClaims) -> Self {
        let claims = own.listed.iter().map(|it| AffectedClaim {
            received_at: Some(it.received_at.to_string()),
            ..AffectedClaim::of(it.id, &it.claim)
        });
        Self {
            count: own.count,
            claims: claims.collect(),
        }
    }

    fn then(mut self, later: Self) -> Self {
        self.count = self.count.saturating_add(later.count);
        self.claims.extend(later.claims);
        self.claims.truncate(OwnClaims::LISTED_MAX);
        self
    }
}

impl AffectedClaim {
    /// Summarises a claim, leaving `received_at` unset.
    pub fn of(id: RecordId, claim: &Assertion) -> Self {
        Self {
            id: id.to_string(),
            predicate: claim.predicate.to_string(),
            object: (&claim.object).into(),
            unit: claim.meta.get(UNIT_META_KEY).map(str::to_owned),
            period: ShownPeriod::of(claim.validity, NamedPeriod::of(claim).name.as_deref()),
            decision: claim
                .meta
                .get(model::lens::DECISION_META_KEY)
                .map(str::to_owned),
            received_at: None,
        }
    }
}
