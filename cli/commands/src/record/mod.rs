//! `stemedb record`: adds, embeds, exports, verifies and erases records.

pub(crate) mod add;
pub(crate) mod embed;
pub(crate) mod erase;
pub(crate) mod export;
pub(crate) mod receipt;
pub(crate) mod verify;
pub(crate) mod vote;
