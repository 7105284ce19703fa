//! Messages that relay queries to an owner, which returns answers ready for clients.

use super::headed;
use crate::convert::scan::{question_from_wire, question_into_wire};
use crate::field::{ids, optional_bits, optional_stamp, put_ids, required, within};
use crate::limits::{ANSWER_BYTES_MAX, ANSWER_IDS_MAX, ANSWER_QUESTIONS_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::lens::{Lens, Rule};
use model::{Question, RecordId, Stamp};

/// Asks for the answers to 1 to [`ANSWER_QUESTIONS_MAX`] questions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerRequest(pub Vec<RelayedQuestion>);

/// A question to resolve over all its claims, as of now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayedQuestion {
    /// The subject and predicate that the owner should resolve.
    pub question: Question,
    /// The lens to resolve with; `None` for the default lens, which earlier releases refuse.
    pub lens: Option<Lens>,
    /// Whether to abbreviate the losing claims in the answer.
    pub brief: bool,
}

/// The outcome of each question, in request order. An earlier release returns only the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerReply(pub Vec<RelayOutcome>);

/// The outcome of one relayed question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RelayOutcome {
    /// The owner resolved the question.
    Answered(WireAnswer),
    /// The owner cannot resolve the question by itself: fetch the claims instead.
    Declined,
    /// The question is too large for a batch: send it alone.
    Deferred,
}

/// An answer in the form that clients receive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireAnswer {
    /// JSON, 1 to [`ANSWER_BYTES_MAX`] bytes. Shares memory with the message it came in.
    pub text: crate::Bytes,
    /// The ids of the first claims that were considered, at most [`ANSWER_IDS_MAX`].
    pub ids: Vec<RecordId>,
    /// Total number of claims that were considered.
    pub claims: u64,
    /// The answer covers no record that was accepted after this stamp.
    pub as_of: Stamp,
    /// The time since the owner was last in sync; see [`crate::ScanEnd`].
    pub cutoff_age_ms: u64,
    /// The stable time of the answer, if known; see [`crate::ScanEnd`].
    pub stable_at: Option<Stamp>,
    /// Whether losing claims are abbreviated. An earlier release ignores that request.
    pub brief: bool,
}

impl Message for AnswerRequest {
    headed!(AnswerRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let mut questions = self.0.into_iter().map(RelayedQuestion::into_wire);
        let first = questions.next().unwrap_or_default();
        wire::AnswerRequest {
            header: header.into_wire(),
            more: questions.collect(),
            ..first
        }
    }

    fn open(mut first: Self::Wire) -> Result<Self, MalformedMessage> {
        let more = std::mem::take(&mut first.more);
        within(more.len(), ANSWER_QUESTIONS_MAX - 1, "more")?;
        let all = [first].into_iter().chain(more);
        all.map(RelayedQuestion::from_wire)
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

impl RelayedQuestion {
    fn into_wire(self) -> wire::AnswerRequest {
        wire::AnswerRequest {
            question: Some(question_into_wire(self.question)),
            rule: self.lens.map_or("", |lens| lens.rule.as_str()).to_owned(),
            epoch_aware: self.lens.is_some_and(|lens| lens.epoch_aware),
            brief: self.brief,
            ..wire::AnswerRequest::default()
        }
    }

    fn from_wire(wire: wire::AnswerRequest) -> Result<Self, MalformedMessage> {
        let rule = match wire.rule.as_str() {
            "" => None,
            word => Some(Rule::from_word(word).ok_or(FieldFault::OutOfRange.of("rule"))?),
        };
        let question = question_from_wire(required(wire.question, "question")?)?;
        Ok(Self {
            question,
            lens: rule.map(|rule| Lens {
                rule,
                epoch_aware: wire.epoch_aware,
            }),
            brief: wire.brief,
        })
    }
}

impl Message for AnswerReply {
    headed!(AnswerReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let mut outcomes = self.0.into_iter().map(RelayOutcome::into_wire);
        let first = outcomes.next().unwrap_or_default();
        wire::AnswerReply {
            header: header.into_wire(),
            more: outcomes.collect(),
            ..first
        }
    }

    fn open(mut first: Self::Wire) -> Result<Self, MalformedMessage> {
        let more = std::mem::take(&mut first.more);
        within(more.len(), ANSWER_QUESTIONS_MAX - 1, "more")?;
        let all = [first].into_iter().chain(more);
        all.map(RelayOutcome::from_wire)
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

impl RelayOutcome {
    fn into_wire(self) -> wire::AnswerReply {
        let empty = wire::AnswerReply {
            deferred: self == Self::Deferred,
            ..wire::AnswerReply::default()
        };
        let Self::Answered(answer) = self else {
            return empty;
        };
        wire::AnswerReply {
            text: answer.text,
            ids: put_ids(&answer.ids),
            claims: answer.claims,
            as_of: answer.as_of.to_bits(),
            fence_age_ms: answer.cutoff_age_ms,
            stable_at: optional_bits(answer.stable_at),
            brief: answer.brief,
            ..empty
        }
    }

    fn from_wire(wire: wire::AnswerReply) -> Result<Self, MalformedMessage> {
        if wire.deferred {
            return Ok(Self::Deferred);
        }
        if wire.text.is_empty() {
            return Ok(Self::Declined);
        }
        within(wire.text.len(), ANSWER_BYTES_MAX, "text")?;
        Ok(Self::Answered(WireAnswer {
            text: wire.text,
            ids: ids(&wire.ids, ANSWER_IDS_MAX, "ids")?,
            claims: wire.claims,
            as_of: Stamp::from_bits(wire.as_of),
            cutoff_age_ms: wire.fence_age_ms,
            stable_at: optional_stamp(wire.stable_at),
            brief: wire.brief,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, predicates, refusal, sealed, stamps, subjects};
    use proptest::collection::vec;
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let questions = (subjects(), predicates())
            .prop_map(|(subject, predicate)| Question { subject, predicate });
        let lenses = (prop::sample::select(Rule::ALL), any::<bool>());
        let lenses = lenses.prop_map(|(rule, epoch_aware)| Lens { rule, epoch_aware });
        let requests = (questions, prop::option::of(lenses), any::<bool>());
        let requests = requests.prop_map(|(question, lens, brief)| RelayedQuestion {
            question,
            lens,
            brief,
        });
        laws::holds(vec(requests, 1..4).prop_map(AnswerRequest));
        let times = (
            stamps(),
            any::<u64>(),
            prop::option::of((1..u64::MAX).prop_map(Stamp::from_bits)),
        );
        let answered = (
            1..9_000_usize,
            vec(laws::ids(), 1..ANSWER_IDS_MAX),
            any::<u64>(),
            times,
            any::<bool>(),
        );
        let answered = answered.prop_map(
            |(length, ids, claims, (as_of, cutoff_age_ms, stable_at), brief)| WireAnswer {
                text: vec![b'7'; length].into(),
                ids,
                claims,
                as_of,
                cutoff_age_ms,
                stable_at,
                brief,
            },
        );
        let outcomes = prop_oneof![
            answered.prop_map(RelayOutcome::Answered),
            Just(RelayOutcome::Declined),
            Just(RelayOutcome::Deferred),
        ];
        laws::holds(vec(outcomes, 1..4).prop_map(AnswerReply));
    }

    #[test]
    fn an_unknown_rule_and_a_long_text_are_refused() {
        let question = Question {
            subject: model::record::Subject::new("a").unwrap(),
            predicate: model::record::Predicate::new("b").unwrap(),
        };
        let request = sealed(AnswerRequest(vec![RelayedQuestion {
            question,
            lens: Some(Rule::Authority.into()),
            brief: false,
        }]));
        let odd = wire::AnswerRequest {
            rule: "whim".to_owned(),
            ..request
        };
        assert_eq!(
            refusal::<AnswerRequest>(odd),
            FieldFault::OutOfRange.of("rule")
        );
        let text = vec![b'7'; ANSWER_BYTES_MAX + 1].into();
        let long = wire::AnswerReply {
            text,
            ..wire::AnswerReply::default()
        };
        let fault = FieldFault::TooLong(ANSWER_BYTES_MAX, ANSWER_BYTES_MAX + 1).of("text");
        assert_eq!(refusal::<AnswerReply>(long), fault);
    }
}
