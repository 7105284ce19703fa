//! What curators have stated, from this node's own copy of the global home.

pub(crate) mod aliases;
pub(crate) mod curated;
pub(crate) mod editions;
pub(crate) mod events;
pub(crate) mod gold;
pub(crate) mod incremental_cache;
pub(crate) mod judgements;
pub(crate) mod learned;
pub(crate) mod predicates;
pub(crate) mod rules;
pub(crate) mod signer_cache;
