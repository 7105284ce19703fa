//! Types, keys and scans for the store's index entries.
//!
//! Nothing here takes a lock or changes the index. [`crate::index::entry`] has the bytes of the
//! tables; the `m` entries are defined here.

pub(super) mod dropped_home;
pub(super) mod element;
pub(super) mod hint;
pub(super) mod id;
pub(super) mod posting_keys;
pub(super) mod row;
pub(super) mod summary;
