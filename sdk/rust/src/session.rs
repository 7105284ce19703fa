//! Tracks a client's write tokens, so that it reads its own writes from any node.

use api_types::write_tokens::{JoinedTokens, MalformedToken};
use serde_json::Value;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The receipt field that holds the write token.
const FIELD: &str = "write_token";

/// The write tokens that clients have received, which they send with each request. Clones share
/// them.
#[derive(Clone, Debug, Default)]
pub struct WriteSession(Arc<Mutex<JoinedTokens>>);

impl WriteSession {
    /// One token for all writes so far, if there were any.
    pub fn token(&self) -> Option<String> {
        let tokens = self.tokens();
        (!tokens.is_empty()).then(|| tokens.to_string())
    }

    /// Adds a token, such as one from another process, so that later reads reflect its writes.
    ///
    /// # Errors
    ///
    /// Returns [`MalformedToken`] if the text is not a write token.
    pub fn add(&self, token: &str) -> Result<(), MalformedToken> {
        self.tokens().add(token)
    }

    /// Stores the write token from a response body, if that is a receipt or a batch of receipts.
    pub(crate) fn note_receipts(&self, body: &[u8]) {
        let lines = str::from_utf8(body).unwrap_or_default().lines();
        let add = |line: &str| {
            let receipt: Value = serde_json::from_str(line).ok()?;
            self.add(receipt.get(FIELD)?.as_str()?).ok()
        };
        // The last token covers all lines before it.
        lines
            .rev()
            .filter(|line| line.contains(FIELD))
            .find_map(add);
    }

    fn tokens(&self) -> MutexGuard<'_, JoinedTokens> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[test]
fn only_the_field_of_a_receipt_is_a_token() {
    let session = WriteSession::default();
    session.note_receipts(br#"{"result":{"meta":{"write_token":"x.0000000000000009"}}}"#);
    assert_eq!(session.token(), None);
    let lines = [
        r#"{"line":1,"write_token":"t.0000000000000002"}"#,
        r#"{"line":2,"status":"refused","field":"write_token"}"#,
    ];
    session.note_receipts(lines.join("\n").as_bytes());
    assert_eq!(session.token().unwrap(), "t.0000000000000002");
}
