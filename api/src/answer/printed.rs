//! Answers that are serialised once, cached, and sent without copying.

use api_types::answer::QueryResult;
use axum::body::Bytes;
use serde_json::value::RawValue;
use std::sync::Arc;

/// An [`Answer`] as JSON, serialised once and then cached.
pub(crate) type PrintedAnswer = Arc<RawValue>;

/// Lets a cached answer back a `Bytes` without being copied.
struct Kept(PrintedAnswer);

impl AsRef<[u8]> for Kept {
    fn as_ref(&self) -> &[u8] {
        self.0.get().as_bytes()
    }
}

/// Serialises the result as chunks of JSON, without copying the cached answers.
pub(crate) fn into_pieces(result: QueryResult<PrintedAnswer>) -> Vec<Bytes> {
    let mut pieces = Vec::with_capacity(2 * result.answers.len() + 2);
    pieces.push(Bytes::from_static(b"{\"answers\":["));
    for (place, answer) in result.answers.into_iter().enumerate() {
        pieces.extend((place > 0).then(|| Bytes::from_static(b",")));
        pieces.push(Bytes::from_owner(Kept(answer)));
    }
    pieces.push(Bytes::from_static(b"]}"));
    pieces
}

#[test]
fn the_pieces_join_to_the_result() {
    let answer = |number| Arc::from(serde_json::value::to_raw_value(&number).unwrap());
    for answers in 0..4 {
        let result = QueryResult::<PrintedAnswer> {
            answers: (0..answers).map(answer).collect(),
        };
        let whole = serde_json::to_vec(&result).unwrap();
        assert_eq!(into_pieces(result).concat(), whole);
    }
}
