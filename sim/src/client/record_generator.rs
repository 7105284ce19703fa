//! Generates the records of one client: mostly claims, and now and then a vote, retraction,
//! outcome, source or epoch.

use super::author::SigningAuthor;
use crate::chance::SimRng;
use crate::world::EPOCH_MS;
use model::record::{
    Authors, Brief, Content, Epoch, EpochSuccession, Outcome, Retraction, Source, SourceClass,
    Subject, Supersession, Weight,
};
use model::{
    Assertion, InputRefusal, Record, RecordBody, RecordId, RefusalCode, Timestamp, Vote, canonical,
};
use std::collections::VecDeque;
#[cfg(test)]
use std::collections::{BTreeMap, BTreeSet};

/// How many authors there are; each claim is by one of them.
const AUTHORS: u64 = 4;
/// About one in this many records is not a claim.
const OTHERS: u64 = 8;
/// Number of a client's recent claims that its votes, retractions and outcomes may target.
const REMEMBERED: usize = 16;
/// Number of records after which a client moves to the next source and epoch.
const TIMES: u64 = 64;

/// Generates one signed record after another. Only sources and epochs may repeat.
#[derive(Debug)]
pub(super) struct RecordGenerator {
    authors: Vec<SigningAuthor>,
    /// Signs curator records, which take effect only if the scenario appoints it as a curator.
    curator: SigningAuthor,
    /// The most recent claims: subject, author index and record id.
    said: VecDeque<(Subject, usize, RecordId)>,
}

impl Default for RecordGenerator {
    fn default() -> Self {
        let authors = (0..AUTHORS).map(SigningAuthor::numbered).collect();
        Self {
            authors,
            curator: SigningAuthor::curator(),
            said: VecDeque::new(),
        }
    }
}

impl RecordGenerator {
    /// Generates record `number`, and returns it with its signer. If it is a claim, it gives
    /// `value` to `subject`.
    ///
    /// # Errors
    ///
    /// An [`InputRefusal`] if a text is not valid in a record.
    pub(super) fn next(
        &mut self,
        number: u64,
        (subject, value): (&str, &str),
        chance: &mut SimRng,
    ) -> Result<(Record, &SigningAuthor), InputRefusal> {
        let author = chance.index(self.authors.len());
        let other = if chance.below(OTHERS) == 0 {
            self.other(number, author, chance)?
        } else {
            None
        };
        let (body, signer) = match other {
            Some(other) => other,
            None => (
                self.claim(number, author, (subject, value), chance)?,
                author,
            ),
        };
        let record = self.author(signer).sign(body);
        if let Some(claim) = record.body().assertion() {
            self.said
                .push_front((claim.subject.clone(), author, record.id()));
            self.said.truncate(REMEMBERED);
        }
        Ok((record, self.author(signer)))
    }

    fn claim(
        &self,
        number: u64,
        author: usize,
        (subject, value): (&str, &str),
        chance: &mut SimRng,
    ) -> Result<RecordBody, InputRefusal> {
        let claim = self
            .author(author)
            .assertion(subject, "says", value, EPOCH_MS + number)?;
        let [rests, belongs] = [chance.below(4) == 0, chance.below(4) == 0];
        let source_hash = if rests {
            Some(name(&self.source(number / TIMES)?))
        } else {
            None
        };
        let epoch = if belongs {
            Some(name(&self.epoch(number / TIMES)?))
        } else {
            None
        };
        Ok(RecordBody::Assertion(Box::new(Assertion {
            source_hash,
            epoch,
            ..claim
        })))
    }

    /// Generates a record that is not a claim, with its signer's index. Returns `None` if the
    /// chosen kind needs an earlier claim and none was drawn.
    fn other(
        &self,
        number: u64,
        author: usize,
        chance: &mut SimRng,
    ) -> Result<Option<(RecordBody, usize)>, InputRefusal> {
        let authors = self.authors(author)?;
        let timestamp = time(number)?;
        let times = number / TIMES;
        let curator = self.authors.len();
        let about = self.said.get(chance.index(REMEMBERED)).cloned();
        // A source or epoch is retracted or superseded by its author (0), or by the curator.
        let judge = if chance.below(2) == 0 { 0 } else { curator };
        let before = times.saturating_sub(1);
        Ok(Some(match (chance.below(8), about) {
            (0, _) => (self.source(times)?, 0),
            (1, _) => (self.epoch(times)?, 0),
            (2, _) => {
                let authors = self.authors(judge)?;
                let target = name(&self.source(before)?);
                let subject = None;
                let reason = Brief::new("withdrawn")?;
                (
                    Retraction {
                        authors,
                        timestamp,
                        target,
                        scope: subject.into(),
                        reason,
                    }
                    .into(),
                    judge,
                )
            }
            (3, _) => {
                let succession = Some(EpochSuccession::new(
                    vec![name(&self.epoch(before)?)],
                    Supersession::Replaces,
                )?);
                let authors = self.authors(judge)?;
                let name = Brief::new("a new epoch")?;
                (
                    Epoch {
                        authors,
                        timestamp,
                        name,
                        succession,
                    }
                    .into(),
                    judge,
                )
            }
            (4, Some((_, judged, claim))) => {
                let agent = self.author(judged).agent();
                let authors = self.authors(curator)?;
                let gold = claim;
                let correct = chance.below(2) == 0;
                (
                    Outcome {
                        authors,
                        timestamp,
                        agent,
                        correct,
                        claim,
                        gold,
                    }
                    .into(),
                    curator,
                )
            }
            (5, Some((subject, by, target))) => {
                let authors = self.authors(by)?;
                let subject = Some(subject);
                let reason = Brief::new("a mistake")?;
                (
                    Retraction {
                        authors,
                        timestamp,
                        target,
                        scope: subject.into(),
                        reason,
                    }
                    .into(),
                    by,
                )
            }
            (_, Some((subject, _, target))) => {
                let weight = Weight::new(if chance.below(4) == 0 { -1.0 } else { 1.0 })?;
                (
                    Vote {
                        authors,
                        timestamp,
                        subject,
                        target,
                        weight,
                    }
                    .into(),
                    author,
                )
            }
            (_, None) => return Ok(None),
        }))
    }

    /// The author list of a record signed only by author `number`.
    fn authors(&self, number: usize) -> Result<Authors, InputRefusal> {
        Authors::new(vec![self.author(number).agent()])
    }

    /// The author at index `number`, or the curator if the index is past the last author.
    fn author(&self, number: usize) -> &SigningAuthor {
        self.authors.get(number).unwrap_or(&self.curator)
    }

    /// Builds source `number`, which is identical for all clients.
    fn source(&self, number: u64) -> Result<RecordBody, InputRefusal> {
        let authors = self.authors(0)?;
        let timestamp = time(number)?;
        let content = Content::new("")?;
        let title = Brief::new(format!("source {number}"))?;
        let url = Brief::new("")?;
        let source_class = SourceClass::Clinical;
        Ok(Source {
            authors,
            timestamp,
            title,
            url,
            content,
            source_class,
        }
        .into())
    }

    /// Builds epoch `number`, which is identical for all clients.
    fn epoch(&self, number: u64) -> Result<RecordBody, InputRefusal> {
        let authors = self.authors(0)?;
        let timestamp = time(number)?;
        let name = Brief::new(format!("epoch {number}"))?;
        Ok(Epoch {
            authors,
            timestamp,
            name,
            succession: None,
        }
        .into())
    }
}

fn time(number: u64) -> Result<Timestamp, InputRefusal> {
    let expected = || {
        InputRefusal::new(
            RefusalCode::OutOfRange,
            "timestamp",
            "a time of this century",
        )
    };
    Timestamp::from_ms(EPOCH_MS + number).ok_or_else(expected)
}

fn name(body: &RecordBody) -> RecordId {
    canonical::id_of(&canonical::canonical_bytes(body))
}

#[test]
fn six_kinds_of_records_are_generated_and_only_sources_and_epochs_repeat() {
    let mut generator = RecordGenerator::default();
    let mut chance = SimRng::of(1);
    let mut said: BTreeMap<_, BTreeSet<RecordId>> = BTreeMap::new();
    for number in 0..4_000 {
        let (record, _) = generator
            .next(number, ("a://b", &number.to_string()), &mut chance)
            .unwrap();
        let is_new = said
            .entry(record.body().kind().map(model::RecordKind::as_str))
            .or_default()
            .insert(record.id());
        assert!(
            is_new
                || record.body().kind() == Some(model::RecordKind::Source)
                || record.body().kind() == Some(model::RecordKind::Epoch)
        );
    }
    let kinds: Vec<_> = said.keys().flatten().copied().collect();
    assert_eq!(
        kinds,
        [
            "assertion",
            "epoch",
            "outcome",
            "retraction",
            "source",
            "vote"
        ]
    );
}
