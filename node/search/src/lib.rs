//! An index of the words and vectors of one node's claims.
//!
//! [`ClaimIndex`] adds claims. [`ClaimFinder`] finds them by words, vectors and value ranges, and
//! counts them by field. The index is derived data, which the node feeds from its log. It never
//! decides which claims are in force, and knows nothing of other nodes.
//!
//! Invariant: a claim's rank depends only on the claim, the names of its subject, its source, and
//! the [weights](model::search::SearchWeights) of the search. The weights come from the sum of all
//! owners' [statistics](ClaimFinder::statistics), so a cluster ranks as one index would.
//!
//! The index keeps only [short ids](short_id), which the node completes from its store.
//!
//! [Tantivy](https://docs.rs/tantivy) keeps the dictionaries, postings and columns.

mod count;
mod dates;
mod document;
mod embeddings;
mod filter;
mod find;
mod folder;
mod forms;
mod index;
mod matches;
mod phrase;
mod ranking;
mod recent;
mod removals;
mod schema;
mod segment;
mod statistics;
mod tails;
#[cfg(test)]
mod tests;
mod values;
mod variants;
mod vectors;
mod visible;
mod walk;
mod words;

pub use document::{ClaimText, SourceText, TextValue};
pub use find::ClaimFinder;
pub use index::{ClaimIndex, SearchError};
pub use phrase::search_words;
pub use schema::short_id;
pub use statistics::weights;
pub use tails::TailLookup;
pub use values::ValueLookup;
pub use visible::{ClaimLocator, SearchScope};
