//! The changes of a resolved table, from which a subscriber keeps an exact copy.
//!
//! Nothing is stored for it. The table as of a stable time is the same at every node and for ever,
//! so a cursor names such a time, and changes are the differences to a later one. Since that is
//! some seconds back, new rows are also sent **early**, and checked once their time is stable. See
//! `docs/decisions/0035-table-changes.md`.
//!
//! | module | job |
//! |---|---|
//! | `copy` | what a subscriber has, and what it must be sent |
//! | `cursor` | the same as a text |
//! | `news` | which subjects got records |
//! | `absent` | which predicates of the request have no value |
//! | `source` | the reads |
//! | `follower` | which rows are compared next |

mod absent;
mod copy;
mod cursor;
mod follower;
mod news;
mod source;

pub(crate) use follower::follow_table;
