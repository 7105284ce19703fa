//! Reads an author's unexpired claims and a voter's latest votes, without passing the earlier ones.

use super::postings::{PostedRecords, answers};
use super::reader::StoreReader;
use crate::index::entry::claims_on;
use crate::index::entry::row::rows_about;
use crate::index::entry::timed::TimedPlace;
use crate::store::entries::row::first_key;
use crate::store::error::ReadError;
use crate::store::shared::state::IndexNeeds;
use crate::stored::StoredRecord;
use model::record::Subject;
use model::{AgentId, Question, Stamp, Timestamp, ValidTime};
use std::ops::ControlFlow;

impl StoreReader {
    /// Reads the claims by `author` on `question` whose periods do not end before `moment`, up to
    /// `as_of`. Returns `None` if the author has imported claims on the subject, since the index
    /// lacks their periods. The limits are a number of claims and their bytes.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::claims`].
    pub fn unexpired_claims(
        &self,
        question: &Question,
        author: &AgentId,
        moment: ValidTime,
        as_of: Stamp,
        limits: (usize, u64),
    ) -> Result<Option<PostedRecords>, ReadError> {
        self.note(&claims_on(question));
        let rows = rows_about(&author.into(), &question.subject);
        let imported = (self.shared).index_with(IndexNeeds::Postings, |index, _| {
            Ok(first_key(index, &rows, &[])?)
        })?;
        if imported.is_some() {
            return Ok(None);
        }
        let last = TimedPlace::of_claim(&author.into(), question, Some(moment));
        let mut found = self.back_to(&last, as_of, limits, answers(question))?;
        // Another agent's claim is in this list if it gives the author's key as its source.
        found.records.retain(|it| it.agents().contains(author));
        Ok(Some(found))
    }

    /// Reads the votes by `voter` under `subject` whose timestamps are at least `since`, up to
    /// `as_of`.
    ///
    /// # Errors
    ///
    /// Fails like [`StoreReader::claims`], with a limit of `max` votes.
    pub fn votes_since(
        &self,
        subject: &Subject,
        voter: &AgentId,
        since: Timestamp,
        as_of: Stamp,
        max: usize,
    ) -> Result<PostedRecords, ReadError> {
        let last = TimedPlace::of_vote(voter, subject.as_str(), since);
        self.note(&last.prefix);
        let fits = |record: &StoredRecord| {
            let vote = record.vote();
            vote.is_some_and(|it| it.body.subject.as_str() == subject.as_str())
                && record.agents().contains(voter)
        };
        self.back_to(&last, as_of, (max, u64::MAX), fits)
    }

    /// Reads the records of a timed list, from the latest to those at the time of `last`.
    fn back_to(
        &self,
        last: &TimedPlace,
        as_of: Stamp,
        (max, bytes_max): (usize, u64),
        fits: impl Fn(&StoredRecord) -> bool,
    ) -> Result<PostedRecords, ReadError> {
        let find = || {
            let mut found = Vec::new();
            let mut bytes = 0;
            self.each_posting(&last.prefix, &[], &mut |key, posting| {
                if last.is_later_than(key) || found.len() > max || bytes > bytes_max {
                    return ControlFlow::Break(());
                }
                if posting.stamp <= as_of {
                    bytes += u64::from(posting.length);
                    found.push((key.to_vec(), posting));
                }
                ControlFlow::Continue(())
            })?;
            match found.len() {
                count if count > max => Err(ReadError::TooMany(max)),
                _ if bytes > bytes_max => Err(ReadError::TooLarge(bytes_max)),
                _ => Ok(found),
            }
        };
        self.all(find, fits)
    }
}
