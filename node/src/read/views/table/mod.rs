//! The resolved table. It is not stored: each request resolves the claims that it needs.
//!
//! A **stretch** is a batch of rows for a range of consecutive subjects. A subject whose rows
//! exceed the memory budget continues in the next stretch.
//!
//! | module | job |
//! |---|---|
//! | `cells` | the answer to one question, period by period |
//! | `subject_rows` | the rows of a subject, each built on demand |
//! | `rows`, `budget` | the rows that meet the conditions, as many as fit in memory |
//! | `statements`, `comparison` | alternatives to rows: authors' latest statements; change counts |
//! | `two_reads` | change counts that the owners cannot derive from one read |
//! | `own_store` | a stretch of some partitions, resolved by their owner on all cores |
//! | `rare_values` | the few subjects that an owner reads if a condition asks for a rare value |
//! | `joined` | a stretch of the subjects with aliases, resolved by the coordinator on all cores |
//! | `walk` | the stretches of all partitions, in subject order |
//! | `mismatch` | the refusal of a word that is compared with dates or numbers |
//! | `pages`, `counts`, `slices` | the results returned to clients |

mod budget;
mod cells;
mod comparison;
mod counts;
mod joined;
mod mismatch;
mod own_store;
mod pages;
mod rare_values;
mod rows;
mod slices;
mod statements;
mod stretch;
mod subject_rows;
mod two_reads;
mod walk;

pub(crate) use budget::row_bytes;
pub(crate) use comparison::count_differences;
pub(crate) use counts::count_rows;
pub(crate) use mismatch::refuse_mismatch;
pub(crate) use own_store::rows_for_another;
pub(crate) use pages::table_page;
pub(crate) use slices::{RowsBySubject, SliceSubjects, TableSlice, table_slice};
pub(crate) use walk::TableWalk;
