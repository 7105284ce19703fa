//! Reads curators' statements from this node's copy of the global partition.

pub(crate) mod aliases;
pub(crate) mod curated;
pub(crate) mod decisions;
pub(crate) mod derived;
mod edition_cache;
pub(crate) mod editions;
pub(crate) mod events;
pub(crate) mod global_memo;
pub(crate) mod gold;
pub(crate) mod identities;
pub(crate) mod imports;
pub(crate) mod incremental_cache;
pub(crate) mod judgements;
pub(crate) mod learned;
pub(crate) mod merge_starts;
pub(crate) mod predicates;
pub(crate) mod rules;
pub(crate) mod signer_cache;
pub(crate) mod source_names;
pub(crate) mod tables;
