//! Lists questions by subject, prefix, predicate or agent, in pages.
//!
//! Listing reads only the index, never a claim.

use super::reader::StoreReader;
use crate::index::entry::{
    IndexTable, claim_question, claims_about, claims_after, claims_below, claims_on, origin_key,
    origin_question, predicate_key, predicate_question, questions_of, subjects_with,
};
use crate::reference::ReferenceAnchor;
use crate::store::error::{ReadError, unreadable};
use crate::store::shared::state::IndexNeeds;
use model::record::Predicate;
use model::{Question, QuestionSelector};
use std::ops::ControlFlow;

/// After skipping this many claims on one question, seeking to the next question is faster than
/// scanning on.
const CLAIMS_PASSED_MAX: usize = 16;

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
                let origin = &ReferenceAnchor(*origin);
                let from = after
                    .map(|question| behind(origin_key(origin, question)))
                    .unwrap_or_default();
                self.by_key(&questions_of(origin), &from, max, |key| {
                    origin_question(key).map(|(_, question)| question)
                })
            }
            QuestionSelector::All => self.by_claims(&IndexTable::Question.prefix(), after, max),
        }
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
        self.by_key(
            &subjects_with(predicate, prefix),
            &from.unwrap_or_default(),
            max,
            predicate_question,
        )
    }

    /// Lists questions from an index table that has one key per question.
    fn by_key(
        &self,
        prefix: &[u8],
        from: &[u8],
        max: usize,
        decode: impl Fn(&[u8]) -> Option<Question>,
    ) -> Result<Vec<Question>, ReadError> {
        let mut found = Vec::new();
        if max == 0 {
            return Ok(found);
        }
        self.shared.index_with(IndexNeeds::Postings, |index, _| {
            let mut wrong = None;
            index.scan(prefix, from, &mut |key, _| {
                match decode(key) {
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

    /// Lists questions from the `q` table, which has one key per claim, by scanning or seeking past
    /// each question's other claims.
    fn by_claims(
        &self,
        prefix: &[u8],
        after: Option<&Question>,
        max: usize,
    ) -> Result<Vec<Question>, ReadError> {
        let mut found: Vec<Question> = Vec::new();
        let mut from = after.map(claims_after).unwrap_or_default();
        while found.len() < max {
            let mut passed = 0;
            let mut wrong = None;
            self.shared.index_with(IndexNeeds::Postings, |index, _| {
                index.scan(prefix, &from, &mut |key, _| {
                    passed += 1;
                    match claim_question(key) {
                        None => wrong = Some(unreadable("q", &key.escape_ascii())),
                        Some((question, _)) if found.last() == Some(&question) => {}
                        Some((question, _)) => {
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
                Some(last) if passed == CLAIMS_PASSED_MAX => from = claims_after(last),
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
