//! What a cluster remembers of its erasures, so that nothing erased comes back.
//!
//! A **note** is a tombstone in the global partition that belongs to no record. Only an operator
//! can create a tombstone, and every release replicates it and backs it up. A note holds hashes and
//! numbers, and never a text.
//!
//! A note that is a [rule](ErasureRule) erases all records that it covers, on each node that learns
//! of it. The others keep an erased record's effect on the records that remain.

mod judgement;
mod known;
mod note;
mod rule;
mod value;

pub use judgement::{NotedJudgement, TRIAL_TIME};
pub use known::{ClaimGap, ErasureNotes, SourceNotes};
pub use note::{
    ClaimPlace, ClaimShape, ErasedFile, ErasureNote, KeyStart, name_note, record_note, table_note,
};
pub use rule::{CoveredRecord, ErasureRule, NameDigest, named_subjects};
pub use value::{ErasedRows, NotedValue};

/// The format version from which nodes carry out rules, and editions list the cells that they
/// replace.
pub const RULES_SINCE: u16 = 5;

/// The first `N` bytes of a hash or a key.
fn start_of<const N: usize>(bytes: &[u8; 32]) -> [u8; N] {
    bytes.first_chunk().copied().unwrap_or([0; N])
}
