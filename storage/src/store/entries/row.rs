//! Finds the claims of a row, and the questions that the rows of an author or a source are on.
//!
//! An `a` entry names only its row. The row's claims are those `q` entries of its subject that have
//! its statement key.

use super::posting_keys::{RecordFiling, read_posting};
use crate::index::entry::row::{ClaimRow, rows_about, rows_of};
use crate::index::entry::{
    Posting, StatementKey, after_name, claim_question, claims_about, claims_after, claims_on,
    split_claim_key,
};
use crate::index::{Index, IndexError};
use crate::log::{FrameReadError, LogReader};
use crate::reference::ReferenceAnchor;
use crate::store::error::{ReadError, unreadable};
use model::Question;
use model::record::Subject;
use std::ops::ControlFlow;

/// After passing this many entries of one question, a seek is faster than scanning on.
pub(crate) const CLAIMS_PASSED_MAX: usize = 16;

/// The posting of a `q` entry about the subject of `row`, if its claim belongs to the row.
pub(crate) fn posting_in(row: &ClaimRow, key: &[u8], value: &[u8]) -> Option<Posting> {
    let (_, tail) = split_claim_key(key)?;
    let is_own = StatementKey::of_tail(tail)? == row.statement && StatementKey::is_first(tail);
    Posting::decode_claim(tail, value).filter(|_| is_own)
}

/// Whether `is_wanted` accepts the key and the posting of a claim in `row`. It must not call the
/// index. The cost grows with the subject's questions, and not with their histories.
pub(crate) fn any_in_row(
    index: &dyn Index,
    row: &ClaimRow,
    mut is_wanted: impl FnMut(&[u8], Posting) -> Result<bool, ReadError>,
) -> Result<bool, ReadError> {
    let prefix = claims_about(&row.subject);
    let mut found = Ok(false);
    let mut next = Some(Vec::new());
    while let Some(from) = next.take() {
        let mut current = Vec::new();
        let mut passed = 0;
        index.scan(&prefix, &from, &mut |key, value| {
            if let Some(posting) = posting_in(row, key, value) {
                found = is_wanted(key, posting);
            } else if let Some((question, tail)) = split_claim_key(key) {
                if question != current {
                    question.clone_into(&mut current);
                    passed = 0;
                }
                passed += 1;
                let is_ahead = StatementKey::of_tail(tail) < Some(row.statement);
                next = (passed == CLAIMS_PASSED_MAX).then(|| match is_ahead {
                    true => row.statement.under(question),
                    false => after_name(question.to_vec()),
                });
            }
            match found {
                Ok(false) if next.is_none() => ControlFlow::Continue(()),
                Ok(_) | Err(_) => ControlFlow::Break(()),
            }
        })?;
    }
    found
}

/// Whether the claim of the `q` entry with `key` lists its row under `origin`, or is damaged.
pub(crate) fn may_have_origin(
    log: &LogReader,
    key: &[u8],
    posting: &Posting,
    origin: &ReferenceAnchor,
) -> Result<bool, ReadError> {
    match read_posting(log, posting).map(|it| RecordFiling::of(&it)) {
        Ok(claim) if claim.posting_keys(posting.position).any(|it| it == key) => {
            Ok(claim.origins.contains(origin))
        }
        Err(ReadError::Log(FrameReadError::Damaged(_))) => Ok(true),
        Ok(_) | Err(ReadError::Index(_)) if !log.vouches_for(posting.position)? => Ok(true),
        read => read.map(|_| false),
    }
}

/// Lists the first `max` questions after `after` on which a row of `origin` has a claim.
pub(crate) fn questions_in_rows(
    index: &dyn Index,
    origin: &ReferenceAnchor,
    after: Option<&Question>,
    max: usize,
) -> Result<Vec<Question>, IndexError> {
    let mut found = Vec::new();
    let mut from = after.map_or_else(Vec::new, |it| rows_about(origin, &it.subject));
    while found.len() < max
        && let Some(ClaimRow { subject, .. }) = first_row(index, &rows_of(origin), &from)?
    {
        while found.len() < max
            && let Some(next) = next_question(index, origin, &subject, found.last().or(after))?
        {
            found.push(next);
        }
        from = after_name(rows_about(origin, &subject));
    }
    Ok(found)
}

/// Finds the next question about `subject` on which a row of `origin` has a claim. Rows and a
/// question's claims both sort by statement, so each list tells where to seek in the other.
fn next_question(
    index: &dyn Index,
    origin: &ReferenceAnchor,
    subject: &Subject,
    after: Option<&Question>,
) -> Result<Option<Question>, IndexError> {
    let claims = claims_about(subject);
    let rows = rows_about(origin, subject);
    let mut from = after.map(claims_after).unwrap_or_default();
    while let Some(key) = first_key(index, &claims, &from)? {
        let broken = || unreadable("q", &key.escape_ascii());
        let (question, tail) = claim_question(&key).ok_or_else(broken)?;
        let statement = StatementKey::of_tail(tail).ok_or_else(broken)?;
        from = match first_row(index, &rows, &statement.under(&rows))? {
            Some(row) if row.statement == statement => return Ok(Some(question)),
            Some(row) => row.statement.under(&claims_on(&question)),
            None => claims_after(&question),
        };
    }
    Ok(None)
}

/// The row of the first `a` entry under `prefix` whose key is at least `from`.
fn first_row(
    index: &dyn Index,
    prefix: &[u8],
    from: &[u8],
) -> Result<Option<ClaimRow>, IndexError> {
    let Some(key) = first_key(index, prefix, from)? else {
        return Ok(None);
    };
    let (_, row) = ClaimRow::decode(&key).ok_or_else(|| unreadable("a", &key.escape_ascii()))?;
    Ok(Some(row))
}

/// The first key under `prefix` that is at least `from`.
pub(crate) fn first_key(
    index: &dyn Index,
    prefix: &[u8],
    from: &[u8],
) -> Result<Option<Vec<u8>>, IndexError> {
    let mut found = None;
    index.scan(prefix, from, &mut |key, _| {
        found = Some(key.to_vec());
        ControlFlow::Break(())
    })?;
    Ok(found)
}
