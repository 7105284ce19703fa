//! Reads curators' statements from this node's copy of the global partition.

pub mod aliases;
pub mod curated;
pub(crate) mod decisions;
mod edition_cache;
pub mod editions;
pub mod events;
pub(crate) mod global_memo;
pub mod gold;
pub mod identities;
pub mod imports;
pub mod judgements;
pub mod learned;
pub mod merge_starts;
pub mod predicates;
pub mod rules;
pub(crate) mod signer_cache;
pub mod source_names;
pub mod tables;

use crate::scan::ReadCaches;
use model::Stamp;
use model::lens::AuthorStanding;
use storage::store::StoreReader;

/// A store's global partition at one time.
#[derive(Clone, Copy, Debug)]
pub struct GlobalView<'a> {
    /// The store.
    pub reader: &'a StoreReader,
    /// The caches that belong to the store.
    pub caches: &'a ReadCaches,
    /// The rulings that say whose records count.
    pub standing: &'a AuthorStanding,
    /// Records that were accepted later are ignored.
    pub as_of: Stamp,
}
