//! StemeDB's daemon, as a library.
//!
//! It connects the other crates to the real clock, disk and network. It holds no rule that nodes
//! must agree on.

pub mod advertise;
pub mod clock;
pub mod cluster_key;
pub mod control;
pub mod failure;
pub mod gossip;
pub mod identity;
pub mod kubernetes;
pub mod metrics;
pub mod proxy;
pub mod release;
pub mod rpc;
pub mod serve;
pub mod settings;
pub mod stop;
pub mod text_input;
pub mod world;

mod accept;
mod access;
mod anti_entropy;
mod audit;
mod backup;
mod batching;
mod connections;
mod consensus;
mod crashes;
mod data_folder;
mod erasure;
mod feed;
mod founding_file;
mod http_preface;
pub mod key_metrics;
mod learning;
mod lock;
mod login;
mod membership;
mod open_files;
mod private_files;
mod read;
mod replica;
mod roster;
mod services;
mod status;
mod store;
mod timed_disk;
mod traces;
mod unread_answers;
mod unread_requests;
mod write;
mod zone_metrics;

use lock::lock;

/// Whether this build can plant bugs. Only the simulation needs that.
pub const HAS_PLANTED_BUGS: bool = cfg!(feature = "planted");
