//! The results of a survey: the disputed questions, and a tally for each author.
//!
//! A pass over all questions replaces entries as it goes, so the ledger can be read at any time.
//! Entries that the pass did not visit are dropped at its end.

use super::conflict::{has_a_value_of_one_author, worst_among};
use api::database::{AuthorOverlap, AuthorTally, ResolvedQuestion, WorstConflict};
use model::learning::AuthorRecord;
use model::lens::ConflictVerdict;
use model::{AgentId, Question, RecordId, ValidTime};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Approximate memory limit for the disputes. Further disputes are left out.
const DISPUTE_BYTES_MAX: usize = 64 << 20;
/// Estimated size of a dispute with a few sides, excluding its subject and predicate.
const DISPUTE_BYTES: usize = 320;
/// Maximum number of authors in a ledger.
const AUTHORS_MAX: usize = 150_000;
/// Maximum number of single-author questions in a ledger.
const LONE_ANSWERS_MAX: usize = 2_000_000;
/// Maximum number of missing sources that a ledger remembers. Beyond it, it awaits any source.
const MISSING_SOURCES_MAX: usize = 100_000;
/// Estimated size of a missing source's entry.
const MISSING_SOURCE_BYTES: usize = 56;
/// Estimated memory use of one author's tally in a `DisputeLedger`.
const AUTHOR_BYTES: usize = 500;
/// Estimated size of a single-author question's entry.
const LONE_ANSWER_BYTES: usize = 24;

/// An author's index in a `DisputeLedger`.
pub(crate) type AuthorNumber = u32;

/// The disputes and author tallies that a survey has found so far.
#[derive(Debug, Default)]
pub(crate) struct DisputeLedger {
    disputes: BTreeMap<Question, Dispute>,
    dispute_bytes: usize,
    without_sides: BTreeSet<Question>,
    authors: Vec<KnownAuthor>,
    numbers: BTreeMap<AgentId, AuthorNumber>,
    /// Authors whose learned reliability is not loaded yet, each with a question that it answers.
    unrated: BTreeMap<AgentId, Question>,
    /// Maps the hash of each single-author question to its author and the pass that found it.
    lone_answers: BTreeMap<u64, (AuthorNumber, u16)>,
    /// For each author, the hash of one question on which it has a claim that counts.
    witnesses: BTreeSet<(u64, AuthorNumber)>,
    /// The authors who have lost that claim since the pass met them.
    unwitnessed: BTreeSet<AuthorNumber>,
    /// Whether an author has stopped citing its source since the pass began, and may cite another.
    doubts_a_source: bool,
    /// The sources that were cited but not stored when claims were read, since the last pass began.
    missing_sources: BTreeSet<RecordId>,
    pass: u16,
    checked: u64,
    is_truncated: bool,
}

/// A question on which claims differ.
#[derive(Debug)]
pub(crate) struct Dispute {
    pub(crate) conflict: WorstConflict,
    pub(crate) sides: Box<[FoundSide<AuthorNumber>]>,
    pass: u16,
}

/// Where an author stands in a dispute.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FoundSide<A = AgentId> {
    pub(crate) author: A,
    /// Identifies the author's value: authors with the same number agree.
    pub(super) value: u16,
    /// Whether the author's value is part of the answer.
    pub(super) holds: bool,
    /// Whether the author's value ties with an opposing value for the greatest weight.
    pub(super) is_tied: bool,
    /// Whether the answer would change without this author.
    pub(crate) decides: bool,
}

#[derive(Debug)]
struct KnownAuthor {
    tally: AuthorTally,
    /// The first question on which a claim of the author counts that cites `tally.source`.
    cited_on: Option<Question>,
    pass: u16,
}

impl<A> FoundSide<A> {
    pub(crate) fn loses(&self) -> bool {
        !self.holds && !self.is_tied
    }
}

impl Dispute {
    /// Whether some author's value is rejected. Authors who only add values to a list win nothing.
    fn has_opponent(&self) -> bool {
        self.sides.iter().any(|side| !side.holds)
    }
}

impl DisputeLedger {
    /// The disputes, in the order of their questions.
    pub(crate) fn disputes(&self) -> impl Iterator<Item = (&Question, &Dispute)> {
        self.disputes.iter()
    }

    /// Returns an author's index, or `None` if the ledger has seen no claim by that author.
    pub(crate) fn number(&self, author: &AgentId) -> Option<AuthorNumber> {
        self.numbers.get(author).copied()
    }

    /// Returns every author's tally, by author number. Scans all disputes.
    pub(crate) fn tallies(&self) -> BTreeMap<AuthorNumber, AuthorTally> {
        let tallies = self.numbers.values().filter_map(|number| {
            let author = self.authors.get(*number as usize)?;
            Some((*number, author.tally))
        });
        let mut tallies: BTreeMap<_, _> = tallies.collect();
        for dispute in self.disputes.values() {
            let has_opponent = dispute.has_opponent();
            for side in &dispute.sides {
                if let Some(tally) = tallies.get_mut(&side.author) {
                    tally.wins += u64::from(side.holds && has_opponent && !side.is_tied);
                    tally.ties += u64::from(side.is_tied);
                    tally.losses += u64::from(side.loses());
                    tally.decides += u64::from(side.decides);
                }
            }
        }
        tallies
    }

    /// Counts how often each other author shares a dispute with `author`, and how often they agree.
    pub(crate) fn overlaps(&self, author: AuthorNumber) -> BTreeMap<AuthorNumber, AuthorOverlap> {
        let mut overlaps = BTreeMap::<_, AuthorOverlap>::new();
        for Dispute { sides, .. } in self.disputes.values().filter(|it| it.has_opponent()) {
            let Some(own) = sides.iter().find(|side| side.author == author) else {
                continue;
            };
            for other in sides.iter().filter(|side| side.author != author) {
                let overlap = overlaps.entry(other.author).or_default();
                overlap.shared += 1;
                overlap.agreed += u64::from(other.value == own.value);
                overlap.agreed_losing += u64::from(other.value == own.value && own.loses());
            }
        }
        overlaps
    }

    /// Whether a claim may have been counted without the record of `source`, which it cites.
    pub(super) fn awaits(&self, source: &RecordId) -> bool {
        self.missing_sources.len() >= MISSING_SOURCES_MAX || self.missing_sources.contains(source)
    }

    /// Number of questions checked since the latest pass began.
    pub(super) fn checked(&self) -> u64 {
        self.checked
    }

    /// Whether some questions or authors were left out, for example because of a size limit.
    pub(super) fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// The used share of the nearest limit: on disputes, authors or single-author questions.
    pub(super) fn used_share(&self) -> f64 {
        let disputes = self.dispute_bytes as f64 / DISPUTE_BYTES_MAX as f64;
        let authors = self.authors.len() as f64 / AUTHORS_MAX as f64;
        let lone_answers = self.lone_answers.len() as f64 / LONE_ANSWERS_MAX as f64;
        disputes.max(authors).max(lone_answers)
    }

    /// Estimates the ledger's memory use.
    pub(super) fn bytes(&self) -> usize {
        self.dispute_bytes
            + self.authors.len() * AUTHOR_BYTES
            + self.lone_answers.len() * LONE_ANSWER_BYTES
            + self.missing_sources.len() * MISSING_SOURCE_BYTES
    }

    pub(super) fn begin_pass(&mut self) {
        self.pass = self.pass.wrapping_add(1);
        (self.checked, self.is_truncated) = (0, false);
        self.missing_sources.clear();
        self.witnesses.clear();
        self.unwitnessed.clear();
        self.doubts_a_source = false;
    }

    pub(super) fn end_pass(&mut self) {
        let pass = self.pass;
        self.disputes.retain(|_, dispute| dispute.pass == pass);
        self.dispute_bytes = self.disputes.keys().map(bytes_of).sum();
        let disputes = &self.disputes;
        self.without_sides.retain(|it| disputes.contains_key(it));
        self.lone_answers.retain(|_, (_, found)| *found == pass);
        (self.authors.iter_mut()).for_each(|author| author.tally.alone = 0);
        for (number, _) in self.lone_answers.values() {
            if let Some(author) = self.authors.get_mut(*number as usize) {
                author.tally.alone += 1;
            }
        }
        let is_met = |number: AuthorNumber| {
            let author = self.authors.get(number as usize);
            author.is_some_and(|author| author.pass == pass)
        };
        self.numbers.retain(|_, number| is_met(*number));
        self.unrated.retain(|id, _| self.numbers.contains_key(id));
    }

    /// Adds or replaces the entry of a question, given the answers for its periods.
    pub(super) fn note(&mut self, periods: &[Arc<ResolvedQuestion>]) {
        let Some(question) = periods.first().map(|first| &first.question) else {
            return;
        };
        self.checked += 1;
        periods.iter().for_each(|it| self.note_missing_sources(it));
        let citing = self.forget_citations(question, periods);
        let mut authors = BTreeSet::new();
        for claim in periods.iter().flat_map(|answer| answer.candidates()) {
            for author in claim.assertion.authors.as_slice() {
                authors.extend(self.meet(*author, claim.assertion.source_hash, question));
            }
        }
        let mut citing = citing
            .iter()
            .filter_map(|it| self.authors.get(*it as usize));
        self.doubts_a_source |= citing.any(|it| it.cited_on.is_none());
        let hash = hash_of(question);
        let witnessed = self.witnesses.range((hash, 0)..=(hash, AuthorNumber::MAX));
        let witnessed = witnessed.map(|(_, author)| author);
        (self.unwitnessed).extend(witnessed.filter(|it| !authors.contains(it)));
        self.set_lone_author(
            hash,
            authors.first().copied().filter(|_| authors.len() == 1),
        );
        self.set_conflict(question, worst_among(periods));
        if self.disputes.contains_key(question)
            && periods.iter().any(|it| has_a_value_of_one_author(it))
        {
            self.without_sides.insert(question.clone());
        }
    }

    /// Returns the authors whose source was taken from `question`, which must be found anew.
    fn forget_citations(
        &mut self,
        question: &Question,
        periods: &[Arc<ResolvedQuestion>],
    ) -> Vec<AuthorNumber> {
        let mut citing = Vec::new();
        let claims = periods.iter().flat_map(|it| &it.claims);
        for id in claims.flat_map(|it| it.assertion.authors.as_slice()) {
            if let Some(&number) = self.numbers.get(id)
                && let Some(author) = self.authors.get_mut(number as usize)
                && author.pass == self.pass
                && author.cited_on.take_if(|it| it == question).is_some()
            {
                citing.push(number);
            }
        }
        citing
    }

    /// Whether an author may have no claim left, or another source. Questions on which several
    /// authors agree are not kept, so only a pass can tell.
    pub(super) fn doubts_an_author(&self) -> bool {
        let is_alone = |number: &AuthorNumber| {
            let author = self.authors.get(*number as usize);
            author.is_some_and(|it| it.tally.alone > 0)
        };
        let mut doubted = BTreeSet::from_iter(self.unwitnessed.iter().filter(|it| !is_alone(it)));
        let mut sides = self.disputes.values().flat_map(|it| &it.sides);
        while !doubted.is_empty()
            && let Some(side) = sides.next()
        {
            doubted.remove(&side.author);
        }
        !doubted.is_empty() || self.doubts_a_source
    }

    fn note_missing_sources(&mut self, answer: &ResolvedQuestion) {
        for (claim, appraisal) in answer.claims.iter().zip(&answer.resolution.appraisals) {
            if appraisal.source_tier.is_none() && self.missing_sources.len() < MISSING_SOURCES_MAX {
                self.missing_sources.extend(claim.assertion.source_hash);
            }
        }
    }

    /// Notes that a question was read only in part, or not at all.
    pub(super) fn note_omission(&mut self) {
        self.is_truncated = true;
    }

    pub(super) fn set_conflict(&mut self, question: &Question, conflict: Option<WorstConflict>) {
        let before = self.disputes.remove(question);
        self.dispute_bytes -= before.as_ref().map_or(0, |_| bytes_of(question));
        let has_room = self.dispute_bytes < DISPUTE_BYTES_MAX;
        self.is_truncated |= conflict.is_some() && !has_room;
        let Some(conflict) = conflict.filter(|_| has_room) else {
            self.without_sides.remove(question);
            return;
        };
        let has_sides = conflict.verdict != ConflictVerdict::Unanimous;
        if has_sides {
            self.without_sides.insert(question.clone());
        }
        let dispute = Dispute {
            conflict,
            sides: (before.filter(|_| has_sides)).map_or_else(Box::default, |it| it.sides),
            pass: self.pass,
        };
        self.dispute_bytes += bytes_of(question);
        self.disputes.insert(question.clone(), dispute);
    }

    /// Registers a claim's author and returns its number, or `None` if the ledger is full.
    fn meet(
        &mut self,
        id: AgentId,
        source: Option<RecordId>,
        question: &Question,
    ) -> Option<AuthorNumber> {
        if !self.numbers.contains_key(&id) {
            let number = Some(self.authors.len()).filter(|count| *count < AUTHORS_MAX);
            self.is_truncated |= number.is_none();
            let number = AuthorNumber::try_from(number?).ok()?;
            self.numbers.insert(id, number);
            self.authors.push(KnownAuthor {
                tally: AuthorTally {
                    id,
                    source,
                    record: None,
                    wins: 0,
                    ties: 0,
                    losses: 0,
                    decides: 0,
                    alone: 0,
                },
                cited_on: None,
                pass: self.pass.wrapping_sub(1),
            });
        }
        let number = self.number(&id)?;
        let author = self.authors.get_mut(number as usize)?;
        if std::mem::replace(&mut author.pass, self.pass) != self.pass {
            (author.tally.source, author.cited_on) = (None, None);
            self.unrated.insert(id, question.clone());
            self.witnesses.insert((hash_of(question), number));
        }
        if source.is_some() && author.cited_on.as_ref().is_none_or(|it| question < it) {
            (author.tally.source, author.cited_on) = (source, Some(question.clone()));
        }
        Some(number)
    }

    fn set_lone_author(&mut self, key: u64, author: Option<AuthorNumber>) {
        if let Some((before, _)) = self.lone_answers.remove(&key)
            && let Some(before) = self.authors.get_mut(before as usize)
        {
            before.tally.alone -= 1;
        }
        let has_room = self.lone_answers.len() < LONE_ANSWERS_MAX;
        self.is_truncated |= author.is_some() && !has_room;
        if let Some(number) = author.filter(|_| has_room)
            && let Some(author) = self.authors.get_mut(number as usize)
        {
            author.tally.alone += 1;
            self.lone_answers.insert(key, (number, self.pass));
        }
    }

    /// Whether the sides of a dispute or the reliability of an author remain to be loaded.
    pub(super) fn lacks_sides(&self) -> bool {
        !(self.without_sides.is_empty() && self.unrated.is_empty())
    }

    /// Returns up to `count` authors whose learned reliability is not loaded yet, each with a
    /// question that it answers.
    pub(super) fn unrated_authors(&self, count: usize) -> Vec<(AgentId, Question)> {
        let first = self.unrated.iter().take(count);
        first
            .map(|(id, question)| (*id, question.clone()))
            .collect()
    }

    pub(super) fn rate(&mut self, id: &AgentId, record: Option<AuthorRecord>) {
        self.unrated.remove(id);
        let number = self.number(id).map(|number| number as usize);
        if let Some(author) = number.and_then(|number| self.authors.get_mut(number)) {
            author.tally.record = record;
        }
    }

    /// Returns up to `count` disputes whose sides must be computed, each with a valid time within
    /// its disputed period.
    pub(super) fn disputes_without_sides(
        &self,
        count: usize,
    ) -> Vec<(Question, Option<ValidTime>)> {
        let moment = |question| self.disputes.get(question)?.conflict.moment;
        let first = self.without_sides.iter().take(count);
        first.map(|it| (it.clone(), moment(it))).collect()
    }

    pub(super) fn set_sides(&mut self, question: &Question, sides: &[FoundSide]) {
        self.without_sides.remove(question);
        let numbered = sides.iter().filter_map(|side| {
            Some(FoundSide {
                author: self.number(&side.author)?,
                value: side.value,
                holds: side.holds,
                is_tied: side.is_tied,
                decides: side.decides,
            })
        });
        let sides = numbered.collect();
        if let Some(dispute) = self.disputes.get_mut(question) {
            dispute.sides = sides;
        }
    }
}

fn hash_of(question: &Question) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in [question.subject.as_str(), "\0", question.predicate.as_str()] {
        hasher.update(part.as_bytes());
    }
    let hash = hasher.finalize().as_bytes().first_chunk().copied();
    u64::from_be_bytes(hash.unwrap_or_default())
}

fn bytes_of(question: &Question) -> usize {
    DISPUTE_BYTES + 2 * (question.subject.as_str().len() + question.predicate.as_str().len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::comparison::ConflictKind;
    use model::record::{Predicate, Subject};

    const CONFLICT: WorstConflict = WorstConflict {
        kind: ConflictKind::Substance,
        verdict: ConflictVerdict::Contested,
        is_settled: false,
        score: 1.0,
        spread: 1.0,
        weight: 1,
        period: None,
        moment: None,
        other_periods: 0,
    };

    /// A question with a long subject, so that a few of them fill a ledger.
    fn question(number: usize) -> Question {
        Question {
            subject: Subject::new(format!("{number:06}{}", "x".repeat(1_000)).as_str()).unwrap(),
            predicate: Predicate::new("is").unwrap(),
        }
    }

    fn author(number: usize) -> AgentId {
        AgentId(*blake3::hash(&number.to_be_bytes()).as_bytes())
    }

    #[test]
    fn disputes_beyond_the_limit_are_left_out_until_there_is_room() {
        let mut ledger = DisputeLedger::default();
        let room = DISPUTE_BYTES_MAX.div_ceil(bytes_of(&question(0)));
        for number in (0..room).chain([0]) {
            ledger.set_conflict(&question(number), Some(CONFLICT));
        }
        assert!(!ledger.is_truncated());
        ledger.set_conflict(&question(room), Some(CONFLICT));
        assert!(ledger.is_truncated());
        assert_eq!(ledger.disputes().count(), room);

        ledger.begin_pass();
        ledger.set_conflict(&question(0), None);
        ledger.set_conflict(&question(room), Some(CONFLICT));
        ledger.end_pass();
        assert!(!ledger.is_truncated());
        assert_eq!(ledger.bytes(), bytes_of(&question(room)));
    }

    #[test]
    fn authors_beyond_the_limit_are_left_out() {
        let mut ledger = DisputeLedger::default();
        let question = question(0);
        for number in (0..AUTHORS_MAX).chain([0]) {
            assert!(ledger.meet(author(number), None, &question).is_some());
        }
        assert!(!ledger.is_truncated());
        assert_eq!(ledger.meet(author(AUTHORS_MAX), None, &question), None);
        assert!(ledger.is_truncated());
        assert_eq!(ledger.tallies().len(), AUTHORS_MAX);
        assert!(ledger.used_share() >= 1.0);
    }
}
