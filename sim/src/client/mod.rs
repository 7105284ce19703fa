//! Clients of a cluster: HTTP over simulated streams, claims signed with keys from the seed, and
//! the policy by which they try again.
//!
//! They know nothing of a node but its address, and believe nothing but its answers.

mod author;
mod choice;
mod copied_table;
mod http;
mod policy;
mod record_generator;
mod subscriber;
mod workload;

pub use author::SigningAuthor;
pub use choice::{CHECK_DEADLINE, CHECK_EVERY, NodeChoice};
pub use copied_table::{CopiedRows, CopiedTable, TABLE_TERMS};
pub use http::{AnswerLines, HttpAnswer, HttpClient, HttpRequest, NoAnswer, SharedKey};
pub(crate) use policy::ending;
pub use policy::{ATTEMPT_DEADLINE, PAUSES, write};
pub use subscriber::{ReceivedRecords, Subscription};
pub use workload::{Workload, run};
