//! A full-text index over the claims of one node.
//!
//! Claims go in with [`ClaimIndex`], and [`ClaimFinder`] finds them by their words, by ranges of
//! their values, and counts them by name. The index is derived and begins empty at each start: the
//! node feeds it from the log. It never decides which claims count, and knows no other node.
//!
//! [Tantivy](https://docs.rs/tantivy) does the work. This crate says what a word is, and which
//! words are near enough to another one.

mod columns;
mod count;
mod dates;
mod document;
mod find;
mod folder;
mod index;
mod query;
mod ranking;
mod recent;
mod schema;
#[cfg(test)]
mod tests;
mod variants;
mod visible;
mod words;

pub use document::{ClaimText, SourceText, TextValue};
pub use find::ClaimFinder;
pub use index::{ClaimIndex, SearchError};
