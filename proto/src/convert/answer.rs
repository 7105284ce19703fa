//! The answer to one question as an owner gives it to its clients.

use super::headed;
use crate::convert::scan::{question_from_wire, question_into_wire};
use crate::field::{ids, optional_bits, optional_stamp, put_ids, required, within};
use crate::limits::{ANSWER_BYTES_MAX, ANSWER_IDS_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::lens::{Lens, Rule};
use model::{Question, RecordId, Stamp};

/// Asks for the answer to one question, of all claims and as of now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerRequest {
    /// The question.
    pub question: Question,
    /// How it is resolved; none for its default, which earlier releases refuse.
    pub lens: Option<Lens>,
    /// Whether claims that did not win are to say little of themselves.
    pub brief: bool,
}

/// An answer, if the receiver gives one by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerReply(pub Option<WireAnswer>);

/// An answer as clients are told it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireAnswer {
    /// JSON, 1 to [`ANSWER_BYTES_MAX`] bytes. Shares memory with the message it came in.
    pub text: crate::Bytes,
    /// The first of the claims that were looked at, at most [`ANSWER_IDS_MAX`].
    pub ids: Vec<RecordId>,
    /// How many there were.
    pub claims: u64,
    /// The answer covers no record that was accepted after this stamp.
    pub as_of: Stamp,
    /// As of a [`crate::ScanEnd`].
    pub cutoff_age_ms: u64,
    /// As of a [`crate::ScanEnd`].
    pub stable_at: Option<Stamp>,
    /// As it was asked for, unless the receiver does not know of that yet.
    pub brief: bool,
}

impl Message for AnswerRequest {
    headed!(AnswerRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::AnswerRequest {
            header: header.into_wire(),
            question: Some(question_into_wire(self.question)),
            rule: self.lens.map_or("", |lens| lens.rule.as_str()).to_owned(),
            epoch_aware: self.lens.is_some_and(|lens| lens.epoch_aware),
            brief: self.brief,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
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
        let header = header.into_wire();
        let Some(answered) = self.0 else {
            return wire::AnswerReply {
                header,
                ..wire::AnswerReply::default()
            };
        };
        let WireAnswer {
            text,
            ids,
            claims,
            as_of,
            cutoff_age_ms,
            stable_at,
            brief,
        } = answered;
        let as_of = as_of.to_bits();
        let stable_at = optional_bits(stable_at);
        wire::AnswerReply {
            header,
            text,
            ids: put_ids(&ids),
            claims,
            as_of,
            fence_age_ms: cutoff_age_ms,
            stable_at,
            brief,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let wire::AnswerReply {
            header: _,
            text,
            ids: first,
            claims,
            as_of,
            fence_age_ms,
            stable_at,
            brief,
        } = wire;
        if text.is_empty() {
            return Ok(Self(None));
        }
        within(text.len(), ANSWER_BYTES_MAX, "text")?;
        Ok(Self(Some(WireAnswer {
            text,
            ids: ids(&first, ANSWER_IDS_MAX, "ids")?,
            claims,
            as_of: Stamp::from_bits(as_of),
            cutoff_age_ms: fence_age_ms,
            stable_at: optional_stamp(stable_at),
            brief,
        })))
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
        laws::holds(requests.prop_map(|(question, lens, brief)| AnswerRequest {
            question,
            lens,
            brief,
        }));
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
        laws::holds(prop::option::of(answered).prop_map(AnswerReply));
    }

    #[test]
    fn an_unknown_rule_and_a_long_text_are_refused() {
        let question = Question {
            subject: model::record::Subject::new("a").unwrap(),
            predicate: model::record::Predicate::new("b").unwrap(),
        };
        let request = sealed(AnswerRequest {
            question,
            lens: Some(Rule::Authority.into()),
            brief: false,
        });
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
