//! The fingerprint that a run leaves, by which the next run knows whether it must import.
//!
//! Its first half stands for the plan and the files. If the database took every line, the second
//! half stands for the resolved table, and for the release that read the files. So a retraction or
//! an erasure that changes the table makes the next run import again.

use model::editions::ContentDigest;

const HALF_BYTES: usize = 8;

/// Whether two fingerprints are known, and stand for the same plan and files.
pub(super) fn of_same_inputs(one: Option<ContentDigest>, other: Option<ContentDigest>) -> bool {
    (one.zip(other)).is_some_and(|(one, other)| one.0[..HALF_BYTES] == other.0[..HALF_BYTES])
}

/// The fingerprint of a run that has stored all of these inputs, and left this table.
pub(super) fn with_table(mut inputs: ContentDigest, table: &blake3::Hash) -> ContentDigest {
    let result = blake3::keyed_hash(table.as_bytes(), env!("CARGO_PKG_VERSION").as_bytes());
    inputs.0[HALF_BYTES..].copy_from_slice(&result.as_bytes()[..HALF_BYTES]);
    inputs
}
