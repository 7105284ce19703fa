//! The feed: streams every accepted record to many readers, from the owners that store it.
//!
//! This module sends nothing itself. [`OwnerFollower`] decides which owners a node follows,
//! [`FeedWindow`] buffers their latest entries for all readers, [`WindowReader`] tracks the
//! position of one reader, and [`cursor`] writes that position as text.
//!
//! Positions are [`FeedMarks`], one stamp per partition. A node that follows an owner from some
//! marks gets every record that the owner has above them, and every record that it accepts later.
//! The owner also periodically reports the marks **reached** so far, which never exceed the stable
//! time ([`crate::frontier`]). So these marks mean the same on every owner, and a reader that
//! resumes from them, on any node, misses nothing. `docs/internals/decisions/0020-feed.md`
//! describes what happens when something fails.

pub mod cursor;
mod following;
mod marks;
mod reading;
mod window;

#[cfg(test)]
mod tests;

pub use following::{Output, OwnerFollower};
pub use marks::FeedMarks;
pub use reading::{WindowReader, WindowStep};
pub use window::{FeedEntry, FeedWindow, MARKS_BYTES};
