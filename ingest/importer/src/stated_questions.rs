//! Groups a file's claims by question, in whatever order its lines come.

use super::stated::{Saying, SourceQuestion, StatedAnswer, StatedClaim};
use model::{AgentId, RecordId, Timestamp};
use std::io;
use terminal::failure::CommandFailure;
use terminal::sorter::{EntrySorter, SortedEntries};

/// The serialised form of a [`StatedClaim`].
type PackedClaim = (
    [u8; 32],
    u64,
    Option<u64>,
    Saying,
    bool,
    String,
    Option<[u8; 16]>,
    Option<String>,
);

/// Collects a file's claims for sorting by question. Each entry holds the agent, the
/// zero-terminated subject and predicate, a sequence number and the claim.
#[derive(Debug, Default)]
pub(super) struct StatedQuestions {
    claims: EntrySorter,
    count: u64,
}

/// A file's claims, sorted by question.
#[derive(Debug)]
pub(super) struct SortedQuestions(SortedEntries);

impl StatedQuestions {
    /// Buffers a claim from the imported file, to be grouped with the others on `question`.
    pub(super) fn push(
        &mut self,
        question: &SourceQuestion,
        claim: StatedClaim,
    ) -> Result<(), CommandFailure> {
        self.count += 1;
        let entry = [
            question.agent.as_ref(),
            question.subject.as_bytes(),
            &[0],
            question.predicate.as_bytes(),
            &[0],
            &self.count.to_be_bytes(),
            &pack(claim),
        ];
        let pushed = self.claims.push(entry.concat());
        pushed.map_err(no_temporary_file)
    }

    pub(super) fn sorted(self) -> Result<SortedQuestions, CommandFailure> {
        let sorted = self.claims.sorted().map_err(no_temporary_file)?;
        Ok(SortedQuestions(sorted))
    }
}

impl SortedQuestions {
    /// Takes up to `max` questions, each with all of its claims; empty at the end.
    pub(super) fn take(
        &mut self,
        max: usize,
    ) -> Result<Vec<(SourceQuestion, StatedAnswer)>, CommandFailure> {
        let mut taken: Vec<(SourceQuestion, StatedAnswer)> = Vec::new();
        while let Some(entry) = self.0.peek() {
            let damaged = || no_temporary_file(io::ErrorKind::InvalidData.into());
            let (question, claim) = parse_entry(entry).ok_or_else(damaged)?;
            if taken.last().is_none_or(|(last, _)| *last != question) {
                if taken.len() == max {
                    break;
                }
                taken.push((question, StatedAnswer::default()));
            }
            if let Some((_, answer)) = taken.last_mut() {
                answer.claims.push(claim);
            }
            self.0.pop().map_err(no_temporary_file)?;
        }
        Ok(taken)
    }
}

/// Converts an I/O error on a temporary file into a failure that mentions `TMPDIR`.
#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(super) fn no_temporary_file(error: io::Error) -> CommandFailure {
    let folder = std::env::temp_dir();
    let what = format!(
        "cannot use a temporary file in {} (set TMPDIR to use another folder)",
        folder.display()
    );
    CommandFailure::of(what, &error)
}

fn parse_entry(entry: &[u8]) -> Option<(SourceQuestion, StatedClaim)> {
    let (agent, rest) = entry.split_first_chunk()?;
    let mut parts = rest.splitn(3, |byte| *byte == 0);
    let question = SourceQuestion {
        agent: AgentId(*agent),
        subject: str::from_utf8(parts.next()?).ok()?.into(),
        predicate: str::from_utf8(parts.next()?).ok()?.into(),
    };
    let claim = unpack(parts.next()?.get(size_of::<u64>()..)?)?;
    Some((question, claim))
}

fn pack(claim: StatedClaim) -> Vec<u8> {
    let packed: PackedClaim = (
        claim.id.0,
        claim.timestamp.ms(),
        claim.date.map(Timestamp::ms),
        claim.saying,
        claim.is_new,
        claim.value,
        claim.listed_value,
        claim.period,
    );
    postcard::to_allocvec(&packed)
        .unwrap_or_else(|error| unreachable!("it is plain values: {error}"))
}

fn unpack(bytes: &[u8]) -> Option<StatedClaim> {
    let (id, timestamp, date, saying, is_new, value, listed_value, period): PackedClaim =
        postcard::from_bytes(bytes).ok()?;
    Some(StatedClaim {
        id: RecordId(id),
        timestamp: Timestamp::from_ms(timestamp)?,
        date: date.and_then(Timestamp::from_ms),
        saying,
        is_new,
        value,
        listed_value,
        period,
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
        listed_value: Some([3; 16]),
        period: Some("2019".to_owned()),
    };
    let [first, second, third] = [question("a", "bc"), question("a", "c"), question("ab", "c")];
    let mut stated = StatedQuestions::default();
    for (number, question) in (0..).zip([&second, &third, &first, &second]) {
        stated.push(question, claim(number)).unwrap();
    }
    let mut stated = stated.sorted().unwrap();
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
