//! The answer of a lens that decides: which claims support it, which oppose it, and how sure it is.
//!
//! A node of an earlier release tells neither stances nor values. There, claims agree if their
//! values are equal.

use super::shape::{ClaimReply, ObjectReply};
use crate::text::{fraction, harmless, millionths, number, percent};
use serde::Deserialize;
use serde_json::Number;

#[derive(Deserialize)]
pub(super) struct DecidedReply {
    pub(super) winner: Option<ClaimReply>,
    /// What stands beside the winner; an earlier release does not say.
    #[serde(default)]
    pub(super) beside: Vec<ClaimReply>,
    pub(super) explanation: String,
    pub(super) runners_up: Vec<ClaimReply>,
    #[serde(default)]
    values: Vec<ValueReply>,
    supporting: Option<usize>,
    opposing: Option<usize>,
    pub(super) conflict_kind: Option<String>,
    #[serde(flatten)]
    pub(super) certainty: AnswerCertainty,
}

#[derive(Deserialize)]
struct ValueReply {
    object: ObjectReply,
    stance: String,
    #[serde(default)]
    variants: Vec<ObjectReply>,
    sources: usize,
    weight: Option<f64>,
    share: Option<f64>,
}

/// How far an answer can be relied on.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct AnswerCertainty {
    pub(super) confidence: Option<f64>,
    pub(super) confidence_kind: Option<String>,
    #[serde(default)]
    pub(super) tie: bool,
    pub(super) decision: Option<RulingReply>,
    pub(super) spread: Option<SpreadReply>,
}

/// What curators decided on a question.
#[derive(Debug, Deserialize)]
pub(super) struct RulingReply {
    kind: String,
    pub(super) reason: Option<String>,
    curators: Vec<String>,
    pub(super) challenged: bool,
}

/// How the numbers lie around their median.
#[derive(Debug, Deserialize)]
pub(super) struct SpreadReply {
    min: Number,
    pub(super) lower_quartile: Number,
    pub(super) upper_quartile: Number,
    max: Number,
}

/// How a claim or a value came out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClaimPlace {
    Winner,
    /// Another value that the winner does not contradict.
    Beside,
    /// Another claim of a value that holds.
    Supporting,
    Opposing,
}

/// A value, and the listed claims that state it, the strongest first.
pub(super) struct ValueLine<'a> {
    pub(super) object: &'a ObjectReply,
    pub(super) variants: &'a [ObjectReply],
    pub(super) place: ClaimPlace,
    pub(super) share: Option<f64>,
    pub(super) weight: Option<f64>,
    /// How many state it, listed or not.
    pub(super) sources: usize,
    pub(super) claims: Vec<&'a ClaimReply>,
}

impl ClaimPlace {
    pub(super) fn mark(self) -> &'static str {
        match self {
            Self::Winner => "▸",
            Self::Beside => "+",
            Self::Supporting => "=",
            Self::Opposing => "",
        }
    }

    /// The word of the API.
    pub(super) fn stance(self) -> &'static str {
        match self {
            Self::Winner | Self::Beside | Self::Supporting => "supporting",
            Self::Opposing => "opposing",
        }
    }
}

impl DecidedReply {
    /// The listed claims in the order of the node, each with how it came out.
    pub(super) fn placed(&self) -> impl Iterator<Item = (&ClaimReply, ClaimPlace)> {
        let winner = self.winner.iter().map(|claim| (claim, ClaimPlace::Winner));
        let beside = self.beside.iter().map(|claim| (claim, ClaimPlace::Beside));
        let others = self.runners_up.iter();
        winner
            .chain(beside)
            .chain(others.map(|claim| (claim, self.place(claim))))
    }

    fn place(&self, runner_up: &ClaimReply) -> ClaimPlace {
        let supports = match &runner_up.stance {
            Some(stance) => stance == "supporting",
            None => {
                let mut held = self.winner.iter().chain(&self.beside);
                held.any(|held| held.object == runner_up.object)
            }
        };
        match supports {
            true => ClaimPlace::Supporting,
            false => ClaimPlace::Opposing,
        }
    }

    /// The value that a claim counts for, and the share of that.
    pub(super) fn value_of<'a>(&'a self, claim: &'a ClaimReply) -> (&'a ObjectReply, Option<f64>) {
        let row = claim.value_row.and_then(|row| self.values.get(row));
        row.map_or((&claim.object, None), |row| (&row.object, row.share))
    }

    /// The values, the best first.
    pub(super) fn lines(&self) -> Vec<ValueLine<'_>> {
        let mut lines: Vec<_> = self.values.iter().map(ValueLine::of).collect();
        for (claim, place) in self.placed() {
            let equal = || lines.iter().position(|line| *line.object == claim.object);
            let row = claim.value_row.or_else(equal);
            match row.and_then(|row| lines.get_mut(row)) {
                Some(line) => line.claims.push(claim),
                None => lines.push(ValueLine {
                    object: &claim.object,
                    variants: &[],
                    place,
                    share: None,
                    weight: claim.weight,
                    sources: 0,
                    claims: vec![claim],
                }),
            }
        }
        // A decision goes by no weights: beside it they would make another value look the winner.
        if self.certainty.decision.is_some() {
            for line in &mut lines {
                line.share = None;
                line.weight = None;
            }
        }
        lines
    }

    /// Why some claims have no part in the shares, if they have none.
    pub(super) fn deciding_tier(&self) -> Option<String> {
        let tier = &self.winner.as_ref()?.effective_tier;
        let has_shares = self.values.iter().any(|row| row.share.is_some());
        let has_others = self
            .placed()
            .any(|(claim, _)| claim.effective_tier != *tier);
        (has_shares && has_others && self.certainty.decision.is_none())
            .then(|| format!("Only the strongest tier counts for shares: {tier}."))
    }

    /// How many claims are for and against what holds, if there is more than one.
    pub(super) fn tally(&self) -> Option<String> {
        let listed = |place| self.placed().filter(|(_, is)| *is == place).count();
        let supporting = self
            .supporting
            .unwrap_or_else(|| listed(ClaimPlace::Supporting));
        let opposing = self
            .opposing
            .unwrap_or_else(|| listed(ClaimPlace::Opposing));
        let held = self.winner.iter().count() + self.beside.len();
        let kind = self.conflict_kind.as_deref();
        let kind = kind.map_or_else(String::new, |kind| format!("; {}", difference(kind)));
        (supporting + opposing > 0).then(|| {
            let supporting = held + supporting;
            format!("Claims: {supporting} supporting, {opposing} opposing{kind}.")
        })
    }
}

impl<'a> ValueLine<'a> {
    fn of(row: &'a ValueReply) -> Self {
        Self {
            object: &row.object,
            variants: &row.variants,
            place: match row.stance.as_str() {
                "winner" => ClaimPlace::Winner,
                "beside" => ClaimPlace::Beside,
                _ => ClaimPlace::Opposing,
            },
            share: row.share,
            weight: row.weight,
            sources: row.sources,
            claims: Vec::new(),
        }
    }
}

impl AnswerCertainty {
    /// A sentence each on the decision, a tie, the spread and the confidence, where there is one,
    /// to follow the node's `explanation`. `name` says what an agent is called.
    pub(crate) fn sentences(
        &self,
        explanation: &str,
        name: impl Fn(&str) -> String,
    ) -> Vec<String> {
        let decision = self.decision.as_ref();
        let decision = decision.map(|ruling| ruling.sentence(explanation, name));
        let tie = (self.tie && !explanation.starts_with("A tie"))
            .then(|| "A tie: another value has as much support.".to_owned());
        let spread = self.spread.as_ref().map(SpreadReply::sentence);
        let sentences = [decision, tie, spread, self.sureness()];
        sentences.into_iter().flatten().collect()
    }

    fn sureness(&self) -> Option<String> {
        let confidence = millionths(self.confidence?);
        let part = percent(confidence);
        Some(match self.confidence_kind.as_deref()? {
            "decided" => return None,
            "probability" => format!("Confidence: a probability of {part}, calibrated by gold."),
            "stated" => format!(
                "Confidence: {}, from what its authors state.",
                fraction(confidence)
            ),
            _ => format!("Confidence: a share of {part} of the evidence."),
        })
    }
}

impl RulingReply {
    /// Who decided, and why unless that is `told` already. `name` says what an agent is called.
    pub(super) fn sentence(&self, told: &str, name: impl Fn(&str) -> String) -> String {
        let curators: Vec<_> = self.curators.iter().map(|id| name(id)).collect();
        let how = match self.kind.as_str() {
            "gold_standard" => "Decided by a gold standard of",
            _ => "Decided by",
        };
        let reason = self
            .reason
            .as_deref()
            .filter(|reason| !told.contains(reason) && !how.contains(reason));
        let reason = reason.map_or_else(String::new, |why| format!(": “{}”", harmless(why)));
        let since = match self.challenged {
            true => " A later claim disagrees.",
            false => "",
        };
        format!("{how} {}{reason}.{since}", curators.join(", "))
    }
}

impl SpreadReply {
    fn sentence(&self) -> String {
        let [min, lower, upper, max] = [
            &self.min,
            &self.lower_quartile,
            &self.upper_quartile,
            &self.max,
        ]
        .map(|end| number(&end.to_string()));
        format!("Spread: the middle half from {lower} to {upper}, all from {min} to {max}.")
    }
}

/// A kind of conflict, as a part of a sentence.
pub(super) fn difference(kind: &str) -> String {
    match kind {
        "near_numbers" => "the values are near numbers".to_owned(),
        kind => format!("the values differ in {}", harmless(kind)),
    }
}
