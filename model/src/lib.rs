//! The data model and the rules on which all nodes agree, byte for byte.
//!
//! Records, canonical bytes, ids, signatures, partitions, sets, sketches, stamps and lenses.
//! Nothing here does I/O, reads a clock, draws a random number or knows a transport. Every function
//! is pure, so any two nodes of any two releases compute the same answer from the same records.

pub mod acceptance;
pub mod acts;
pub mod basis;
pub mod canonical;
pub mod claim_text;
pub mod clock;
pub mod comparison;
pub mod compat;
mod curators;
pub mod editions;
pub mod erasure;
pub mod hex;
pub mod home;
pub mod id;
pub mod identities;
pub mod learning;
pub mod lens;
mod named_enum;
pub mod near;
mod prefix;
mod question;
pub mod receipt;
pub mod record;
pub mod refusal;
mod replica;
pub mod review;
pub mod row_template;
pub mod search;
pub mod set;
pub mod shared_map;
pub mod sketch;
pub mod table;
mod tail;
pub mod time;
pub mod timeline;
pub mod tree;
pub mod units;
pub mod varint;

pub use curators::CuratorSet;
pub use home::{Home, HomeRange};
pub use id::{AgentId, RecordId, Signature};
pub use prefix::SubjectPrefix;
pub use question::{Question, QuestionSelector};
pub use receipt::StorageProof;
pub use record::{Alias, Assertion, Envelope, Record, RecordBody, RecordKind, Vote};
pub use refusal::{InputRefusal, RefusalCode};
pub use replica::{ErasedRecord, StoreRole};
pub use shared_map::{SharedMap, SharedSet};
pub use tail::SubjectTail;
pub use time::{Stamp, Timestamp, ValidTime};
