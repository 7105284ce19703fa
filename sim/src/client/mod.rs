//! Simulated clients: HTTP over simulated streams, deterministically signed claims, and the retry
//! policy.
//!
//! Clients treat a node as a black box: they see only its address and its responses.

mod author;
mod choice;
mod copied_table;
mod http;
mod lists;
mod operations;
mod policy;
mod record_generator;
mod subscriber;
mod workload;

pub use author::SigningAuthor;
pub use choice::{CHECK_DEADLINE, CHECK_EVERY, NodeChoice};
pub use copied_table::{CopiedRows, CopiedTable, TABLE_TERMS};
pub use http::{AnswerLines, HttpAnswer, HttpClient, HttpRequest, NoAnswer, SharedKey};
pub use lists::ListLog;
pub(crate) use lists::{ExpectedLists, LIST_PREDICATE, LISTS_PREFIX, ListAct};
pub use operations::{OperationLog, SHOPS_PREFIX, UserOperation};
pub(crate) use policy::ending;
pub use policy::{ATTEMPT_DEADLINE, PAUSES, write};
pub use subscriber::{ReceivedRecords, Subscription};
pub use workload::{ClientRole, SUBJECTS_PREFIX, Workload, run};
