//! Reassembles the questions of a scan from the pieces in which they were sent.

use crate::rpc::error::CallError;
use crate::rpc::pages::PageStream;
use model::lens::VotePoll;
use model::{Question, RecordId};
use proto::{HeldRecord, ScanEnd, ScanPage, ScanPiece};
use std::vec;

/// Maximum number of claims with vote tallies in one question. A question with more is reported as
/// too large.
const POLLS_MAX: usize = 200_000;

/// The next item of a scan of questions that another node streams to this one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScanItem {
    /// A question with all records about it.
    Question {
        /// The subject and predicate that the scan has reached.
        question: Question,
        /// The question's records, in the order sent.
        records: Vec<HeldRecord>,
        /// A readable location of the first damaged record; `None` if no record is damaged.
        damaged: Option<String>,
        /// The vote tallies of the question's claims.
        polls: Vec<(RecordId, VotePoll)>,
        /// Number of the question's older claims that were omitted.
        left_out: u64,
    },
    /// A question that exceeds the reader's size limit. Its records are discarded.
    TooLarge(Question),
    /// The end of the scan.
    End(ScanEnd),
}

/// Another node's streamed response to a scan, reassembled into one question at a time.
#[derive(Debug)]
pub struct ScanStream {
    pages: PageStream<ScanPage>,
    pieces: vec::IntoIter<ScanPiece>,
    end: Option<ScanEnd>,
}

impl ScanStream {
    pub(crate) fn new(pages: PageStream<ScanPage>) -> Self {
        Self {
            pages,
            pieces: Vec::new().into_iter(),
            end: None,
        }
    }

    /// Returns the next item. Holds at most `bytes_max` bytes of a question, plus one page, in
    /// memory.
    ///
    /// # Errors
    ///
    /// Any error of [`PageStream::next`], or [`CallError::Malformed`] if the pieces are
    /// inconsistent or the end marker is missing.
    pub async fn next(&mut self, bytes_max: usize) -> Result<ScanItem, CallError> {
        let Some(first) = self.piece().await? else {
            let end = self
                .end
                .clone()
                .ok_or_else(|| malformed("has no end marker"))?;
            // Read on to the end of the stream, so that it need not be cancelled.
            return match self.pages.next().await? {
                None => Ok(ScanItem::End(end)),
                Some(_) => Err(malformed("continues after its end marker")),
            };
        };
        let ScanPiece {
            question,
            mut records,
            mut damaged,
            mut continued,
            mut polls,
            mut left_out,
        } = first;
        let weight = |records: &[HeldRecord]| {
            records
                .iter()
                .map(|held| held.record.weight())
                .sum::<usize>()
        };
        let mut bytes = weight(&records);
        let mut too_large = false;
        while continued {
            let next = self
                .piece()
                .await?
                .ok_or_else(|| malformed("breaks off inside a question"))?;
            if next.question != question {
                return Err(malformed("starts a question before the last one ended"));
            }
            (continued, damaged) = (next.continued, damaged.or(next.damaged));
            polls.extend(next.polls);
            left_out = left_out.max(next.left_out);
            too_large |= polls.len() > POLLS_MAX;
            bytes += weight(&next.records);
            too_large |= bytes > bytes_max;
            if too_large {
                records.clear();
            } else {
                records.extend(next.records);
            }
        }
        too_large |= bytes > bytes_max;
        let whole = ScanItem::Question {
            question: question.clone(),
            records,
            damaged,
            polls,
            left_out,
        };
        Ok(if too_large {
            ScanItem::TooLarge(question)
        } else {
            whole
        })
    }

    /// Returns the next piece, or `None` at the end of the scan.
    async fn piece(&mut self) -> Result<Option<ScanPiece>, CallError> {
        loop {
            match self.pieces.next() {
                Some(piece) => return Ok(Some(piece)),
                None if self.end.is_some() => return Ok(None),
                None => match self.pages.next().await? {
                    Some(page) => (self.pieces, self.end) = (page.pieces.into_iter(), page.end),
                    None => return Ok(None),
                },
            }
        }
    }
}

fn malformed(what: &str) -> CallError {
    CallError::Malformed(format!("the scan {what}"))
}
