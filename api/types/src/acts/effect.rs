//! The effect of an act, as clients are told it.

use crate::answer::{ClaimObject, ShownPeriod};
use model::acts::{ActDraft, NamedPeriod, OwnClaims};
use model::comparison::UNIT_META_KEY;
use model::{Assertion, RecordId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What the records of an act do to the agent's earlier claims, within its period.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ShownActEffect {
    /// A human-readable summary.
    pub explanation: String,
    /// Whether the new claims are a curator's decision.
    pub decides: bool,
    /// Whether a new claim will not count: its agent is barred, or has said something else since.
    pub void: bool,
    /// Whether the question could not be read, so that the effect is unknown.
    pub unread: bool,
    /// Whether the question has too many claims, so that only the agent's newest were read: the
    /// periods of others make no act ambiguous, and nothing is adopted from them.
    pub abridged: bool,
    /// Whether a decision is the first claim on its question, which suggests a typing error.
    pub new_question: bool,
    /// The claims that stop counting.
    pub ended: AffectedClaims,
    /// The claims that go on counting.
    pub kept: AffectedClaims,
    /// The claims that count again.
    pub restored: AffectedClaims,
}

/// Some claims of the agent.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AffectedClaims {
    /// How many there are.
    pub count: usize,
    /// The first 100, in list order.
    pub claims: Vec<AffectedClaim>,
}

/// A claim of the agent.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AffectedClaim {
    /// The id of the claim.
    pub id: String,
    /// Its predicate, as it was signed.
    pub predicate: String,
    /// The value that it states.
    pub object: ClaimObject,
    /// The unit that it names.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unit: Option<String>,
    /// When it holds; omitted for all time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// Its reason, if it calls itself a decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decision: Option<String>,
    /// When a node accepted it: `<ms>.<counter>`.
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
        };
        shown.explanation = shown.explain();
        shown
    }

    /// The effect of two rounds of one act. `kept` is that of the later.
    #[must_use]
    pub fn then(self, later: Self) -> Self {
        let mut both = Self {
            ended: self.ended.then(later.ended),
            restored: self.restored.then(later.restored),
            ..later
        };
        both.explanation = both.explain();
        both
    }

    fn explain(&self) -> String {
        if self.unread {
            return "Your earlier claims could not be read.".to_owned();
        }
        let ended = match self.ended.count {
            0 => "It ends none of your claims.".to_owned(),
            count => format!("It ends {count} of your claims."),
        };
        let restored = self.restored.count;
        let sentences = [
            self.decides.then(|| "It is a decision.".to_owned()),
            self.void.then(|| {
                "It does not count: you are barred, or have said something else since.".to_owned()
            }),
            Some(ended),
            (restored > 0).then(|| format!("It restores {restored} of your earlier claims.")),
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
    /// A claim, without the time of its acceptance.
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
