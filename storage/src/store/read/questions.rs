//! Lists questions by subject, prefix, predicate or agent, in pages.
//!
//! Listing reads only the index, never a claim.

use super::reader::StoreReader;
use crate::index::entry::timed::{asserted_question, assertions_by, assertions_on};
use crate::index::entry::{
    IndexTable, after_name, claim_question, claims_about, claims_after, claims_below, claims_on,
    predicate_key, predicate_question, subjects_with,
};
use crate::reference::ReferenceAnchor;
use crate::store::entries::row::{CLAIMS_PASSED_MAX, questions_in_rows};
use crate::store::error::{ReadError, unreadable};
use crate::store::shared::state::IndexNeeds;
use model::record::Predicate;
use model::{Question, QuestionSelector};
use std::ops::ControlFlow;

impl StoreReader {
    /// The questions that `selector` asks for and that come after `after`, at most `max`, ordered
    /// by the bytes of the subject, then of the predicate. A page shorter than `max` is the last.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] during a rebuild, or another error if the index is
    /// unavailable. Never returns [`ReadError::TooMany`] or [`ReadError::TooLarge`].
    pub fn questions(
        &self,
        selector: &QuestionSelector,
        after: Option<&Question>,
        max: usize,
    ) -> Result<Vec<Question>, ReadError> {
        match selector {
            QuestionSelector::Subject {
                subject,
                predicate: Some(predicate),
            } => {
                let question = Question {
                    subject: subject.clone(),
                    predicate: predicate.clone(),
                };
                let prefix = claims_on(&question);
                self.by_claims(&prefix, after, max.min(1))
            }
            QuestionSelector::Subject {
                subject,
                predicate: None,
            } => self.by_claims(&claims_about(subject), after, max),
            QuestionSelector::Prefix {
                prefix,
                predicate: None,
            } => self.by_claims(&claims_below(prefix), after, max),
            QuestionSelector::Prefix {
                prefix,
                predicate: Some(predicate),
            } => self.by_predicate(predicate, prefix, after, max),
            QuestionSelector::Predicate(predicate) => self.by_predicate(predicate, "", after, max),
            QuestionSelector::Origin(origin) => {
                self.by_origin(ReferenceAnchor(*origin), after, max)
            }
            QuestionSelector::All => self.by_claims(&IndexTable::Question.prefix(), after, max),
        }
    }

    /// Lists the questions of an author or a source. An imported row is listed with all its
    /// questions, even if its cells have different sources.
    fn by_origin(
        &self,
        origin: ReferenceAnchor,
        after: Option<&Question>,
        max: usize,
    ) -> Result<Vec<Question>, ReadError> {
        let key_after = |it: &Question| after_name(assertions_on(&origin, it));
        let prefix = assertions_by(&origin);
        let mut found = self.by_postings(&prefix, after, max, asserted_question, &key_after)?;
        found.extend(self.shared.index_with(IndexNeeds::Postings, |index, _| {
            Ok(questions_in_rows(index, &origin, after, max)?)
        })?);
        found.sort();
        found.dedup();
        found.truncate(max);
        Ok(found)
    }

    /// Lists the questions with one predicate. Their `p` keys sort by subject, which is also
    /// question order.
    fn by_predicate(
        &self,
        predicate: &Predicate,
        prefix: &str,
        after: Option<&Question>,
        max: usize,
    ) -> Result<Vec<Question>, ReadError> {
        let from = after.map(|question| {
            let same = Question {
                subject: question.subject.clone(),
                predicate: predicate.clone(),
            };
            let key = predicate_key(&same);
            if same > *question { key } else { behind(key) }
        });
        let prefix = subjects_with(predicate, prefix);
        let from = from.unwrap_or_default();
        let mut found = Vec::new();
        if max == 0 {
            return Ok(found);
        }
        self.shared.index_with(IndexNeeds::Postings, |index, _| {
            let mut wrong = None;
            index.scan(&prefix, &from, &mut |key, _| {
                match predicate_question(key) {
                    Some(question) => found.push(question),
                    None => wrong = Some(unreadable("question", &key.escape_ascii())),
                }
                if wrong.is_some() || found.len() == max {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            wrong.map_or(Ok(()), |wrong| Err(wrong.into()))
        })?;
        Ok(found)
    }

    /// Lists questions from the `q` table.
    fn by_claims(
        &self,
        prefix: &[u8],
        after: Option<&Question>,
        max: usize,
    ) -> Result<Vec<Question>, ReadError> {
        let decode = |key: &[u8]| Some(claim_question(key)?.0);
        self.by_postings(prefix, after, max, decode, &claims_after)
    }

    /// Lists questions from a table that has one key per claim, by scanning or seeking past each
    /// question's other claims.
    fn by_postings(
        &self,
        prefix: &[u8],
        after: Option<&Question>,
        max: usize,
        decode: fn(&[u8]) -> Option<Question>,
        key_after: &dyn Fn(&Question) -> Vec<u8>,
    ) -> Result<Vec<Question>, ReadError> {
        let mut found: Vec<Question> = Vec::new();
        let mut from = after.map(key_after).unwrap_or_default();
        while found.len() < max {
            let mut passed = 0;
            let mut wrong = None;
            self.shared.index_with(IndexNeeds::Postings, |index, _| {
                index.scan(prefix, &from, &mut |key, _| {
                    passed += 1;
                    match decode(key) {
                        None => wrong = Some(unreadable("posting", &key.escape_ascii())),
                        Some(question) if found.last() == Some(&question) => {}
                        Some(question) => {
                            found.push(question);
                            passed = 0;
                        }
                    }
                    let enough = found.len() == max || passed == CLAIMS_PASSED_MAX;
                    if enough || wrong.is_some() {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                })?;
                wrong.take().map_or(Ok(()), |wrong| Err(wrong.into()))
            })?;
            match found.last() {
                Some(last) if passed == CLAIMS_PASSED_MAX => from = key_after(last),
                _ => break,
            }
        }
        Ok(found)
    }
}

/// The least key after `key`.
fn behind(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}
