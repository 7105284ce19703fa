//! The entries of the index as the store understands them: their types, keys and scans.
//!
//! Nothing here takes a lock or changes the index. [`crate::index::entry`] has the bytes of the
//! tables; the `m` entries are defined here.

pub(super) mod dropped_home;
pub(super) mod element;
pub(super) mod hint;
pub(super) mod id;
pub(super) mod posting_keys;
pub(super) mod summary;
