//! Reads other than queries: tables, search, history, traces and more.

pub(crate) mod changes;
pub(crate) mod history;
pub(crate) mod horizon;
pub(crate) mod identities;
pub(crate) mod imports;
pub(crate) mod merges;
pub(crate) mod observation;
pub(crate) mod registers;
pub(crate) mod review;
pub(crate) mod search;
pub(crate) mod table;
pub(crate) mod trace;
pub(crate) mod unembedded;
