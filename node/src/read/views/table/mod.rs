//! The resolved table. It is not stored: each request resolves the claims that it needs.
//!
//! A **stretch** is a batch of rows for a range of consecutive subjects.
//!
//! | module | job |
//! |---|---|
//! | `cells` | the answer to one question, period by period |
//! | `rows` | the rows of a subject, and whether they meet the conditions |
//! | `statements`, `comparison` | alternatives to rows: authors' latest statements; change counts |
//! | `own_store` | a stretch of some partitions, resolved by their owner on all cores |
//! | `joined` | a stretch of the subjects with aliases, resolved by the coordinator on all cores |
//! | `walk` | the stretches of all partitions, in subject order |
//! | `pages`, `counts`, `slices` | the results returned to clients |

mod cells;
mod comparison;
mod counts;
mod joined;
mod own_store;
mod pages;
mod rows;
mod slices;
mod statements;
mod stretch;
mod walk;

pub(crate) use counts::count_rows;
pub(crate) use own_store::rows_for_another;
pub(crate) use pages::table_page;
pub(crate) use slices::{RowsBySubject, SliceSubjects, TableSlice, table_slice};
pub(crate) use stretch::row_bytes;
pub(crate) use walk::TableWalk;
