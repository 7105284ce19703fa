//! The resolved table. It is not stored: each request resolves the claims that it needs.
//!
//! A **stretch** is a batch of rows for a range of consecutive subjects.
//!
//! | module | job |
//! |---|---|
//! | `cells` | what holds on one question, period by period |
//! | `rows` | the rows of a subject, and whether they meet the conditions |
//! | `statements`, `comparison` | in place of rows: what authors say last; changes, counted |
//! | `own_store` | a stretch of some homes, resolved by their owner on all cores |
//! | `joined` | a stretch of the subjects with aliases, resolved by the coordinator on all cores |
//! | `walk` | the stretches of all homes, in the order of their subjects |
//! | `pages`, `counts`, `slices` | what a client gets of them |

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
