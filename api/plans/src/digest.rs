//! The digest of a result, which the audit log stores in its place.

use api_types::admin::{HIDDEN, PrintedIds};
use std::sync::{Arc, OnceLock};

/// The digest of a result: computed for the first audit entry that is written, and shared by all
/// requests that got the same result.
#[derive(Clone, Debug, Default)]
pub struct ResultDigest(Arc<OnceLock<DigestedResult>>);

/// The hash and claim ids of a query result.
#[derive(Clone, Debug)]
pub struct DigestedResult {
    /// The BLAKE3 hash of the result, in hex.
    pub hash: String,
    /// The ids of the claims in the result.
    pub ids: PrintedIds,
}

impl ResultDigest {
    /// The digest of a request whose answer is not logged.
    pub fn withheld() -> Self {
        Self(Arc::new(OnceLock::from(DigestedResult {
            hash: HIDDEN.to_owned(),
            ids: PrintedIds::of(&[]),
        })))
    }

    /// The digest, computed now if no caller has done so yet.
    pub fn get_or_reckon(&self, reckon: impl FnOnce() -> DigestedResult) -> &DigestedResult {
        self.0.get_or_init(reckon)
    }
}

/// All digests compare equal, because a digest is only a cache derived from its result.
impl PartialEq for ResultDigest {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for ResultDigest {}
