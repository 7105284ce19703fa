//! Streams the changes of a resolved table, so that a subscriber can keep an exact copy.
//!
//! Nothing is stored for subscribers. The table as of a stable time is the same on every node and
//! never changes, so a cursor names such a time, and changes are the differences from a later one.
//! Since the stable time lags by a few seconds, new rows are also sent **early**, and checked once
//! their time is stable. While the stable time stalls, provisional times take its place, and a
//! checksum of the copy shows whether the table as of such a time has changed since. See
//! `docs/internals/decisions/0035-table-changes.md`.
//!
//! | module | job |
//! |---|---|
//! | `copy` | what a subscriber has, and what it must be sent |
//! | `cursor` | that state, encoded as a cursor |
//! | `news` | which subjects got records |
//! | `absent` | which predicates of the request have no value |
//! | `source` | reads from the cluster |
//! | `step` | compares rows at two times, slice by slice |
//! | `follower` | which rows are compared next |

mod absent;
mod copy;
mod cursor;
mod follower;
mod news;
mod source;
mod step;

pub(crate) use follower::follow_table;
