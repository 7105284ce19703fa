//! What a file says, gathered by question in whatever order its lines come.

use super::scratch::ScratchMap;
use super::stated::{Saying, SourceQuestion, StatedAnswer, StatedClaim};
use crate::failure::CommandFailure;
use model::{AgentId, RecordId, Timestamp};
use std::ops::ControlFlow;

/// The fields of a [`StatedClaim`], as they are kept.
type PackedClaim = ([u8; 32], u64, Option<u64>, Saying, bool, String);

/// The claims of a file. A key is the agent, the subject and the predicate, each text ended by a
/// zero, which no subject or predicate has; and the number of the claim.
#[derive(Debug, Default)]
pub(super) struct StatedQuestions {
    claims: ScratchMap,
    count: u64,
    /// The first key that was not taken yet.
    next: Vec<u8>,
}

impl StatedQuestions {
    /// Notes a claim on a question.
    pub(super) fn push(
        &mut self,
        question: &SourceQuestion,
        claim: StatedClaim,
    ) -> Result<(), CommandFailure> {
        self.count += 1;
        let key = [
            question.agent.as_ref(),
            question.subject.as_bytes(),
            &[0],
            question.predicate.as_bytes(),
            &[0],
            &self.count.to_be_bytes(),
        ];
        self.claims.insert(key.concat(), pack(claim))
    }

    /// The next questions in order, `max` of them, each with all of its claims; none at the end.
    pub(super) fn take(
        &mut self,
        max: usize,
    ) -> Result<Vec<(SourceQuestion, StatedAnswer)>, CommandFailure> {
        let mut taken: Vec<(SourceQuestion, StatedAnswer)> = Vec::new();
        let (from, mut is_damaged) = (self.next.clone(), false);
        self.claims.scan(&from, &mut |key, value| {
            let Some((question, claim)) = question_of(key).zip(unpack(value)) else {
                is_damaged = true;
                return ControlFlow::Break(());
            };
            if taken.last().is_none_or(|(last, _)| *last != question) {
                if taken.len() == max {
                    return ControlFlow::Break(());
                }
                taken.push((question, StatedAnswer::default()));
            }
            if let Some((_, answer)) = taken.last_mut() {
                answer.claims.push(claim);
            }
            self.next = [key, &[0]].concat();
            ControlFlow::Continue(())
        })?;
        if is_damaged {
            let why = "a temporary file of the import is damaged: run the same command again";
            return Err(CommandFailure::Failed(why.to_owned()));
        }
        Ok(taken)
    }
}

fn question_of(key: &[u8]) -> Option<SourceQuestion> {
    let (agent, texts) = key.split_first_chunk()?;
    let mut texts = texts.split(|byte| *byte == 0).map(str::from_utf8);
    Some(SourceQuestion {
        agent: AgentId(*agent),
        subject: texts.next()?.ok()?.into(),
        predicate: texts.next()?.ok()?.into(),
    })
}

fn pack(claim: StatedClaim) -> Vec<u8> {
    let packed: PackedClaim = (
        claim.id.0,
        claim.timestamp.ms(),
        claim.date.map(Timestamp::ms),
        claim.saying,
        claim.is_new,
        claim.value,
    );
    postcard::to_allocvec(&packed)
        .unwrap_or_else(|error| unreachable!("it is plain values: {error}"))
}

fn unpack(bytes: &[u8]) -> Option<StatedClaim> {
    let (id, timestamp, date, saying, is_new, value): PackedClaim =
        postcard::from_bytes(bytes).ok()?;
    Some(StatedClaim {
        id: RecordId(id),
        timestamp: Timestamp::from_ms(timestamp)?,
        date: date.and_then(Timestamp::from_ms),
        saying,
        is_new,
        value,
    })
}

#[test]
fn claims_come_back_by_question_and_no_question_is_cut() {
    let question = |subject: &str, predicate: &str| SourceQuestion {
        agent: AgentId([0; 32]),
        subject: subject.into(),
        predicate: predicate.into(),
    };
    let claim = |number: u8| StatedClaim {
        id: RecordId([number; 32]),
        timestamp: Timestamp::from_ms(5).unwrap(),
        date: Timestamp::from_ms(4),
        saying: [7; 32],
        is_new: true,
        value: "Sucre".to_owned(),
    };
    let [first, second, third] = [question("a", "bc"), question("a", "c"), question("ab", "c")];
    let mut stated = StatedQuestions::default();
    for (number, question) in (0..).zip([&second, &third, &first, &second]) {
        stated.push(question, claim(number)).unwrap();
    }
    let mut take = || -> Vec<_> {
        let taken = stated.take(2).unwrap().into_iter();
        taken
            .map(|(question, answer)| (question, answer.claims))
            .collect()
    };
    assert_eq!(
        take(),
        [(first, vec![claim(2)]), (second, vec![claim(0), claim(3)])]
    );
    assert_eq!(take(), [(third, vec![claim(1)])]);
    assert_eq!(take(), []);
}
