//! StemeDB's daemon, as a library.
//!
//! It connects the other crates to the real clock, disk and network. It holds no rule that nodes
//! must agree on.

// The futures of reads are nested deeply, and the compiler must prove them to be `Send`.
#![recursion_limit = "256"]

pub mod address_file;
pub mod advertise;
pub mod cluster_key;
pub mod failure;
pub mod gossip;
pub mod kubernetes;
pub mod metrics;
pub mod release;
pub mod serve;
pub mod settings;

mod access;
mod acts;
mod anti_entropy;
mod audit;
mod backup;
mod consensus;
mod crashes;
mod data_folder;
mod disputes;
mod erasure;
mod feed;
mod founding_file;
pub mod key_metrics;
mod learning;
mod limit_metrics;
mod login;
mod membership;
mod private_files;
mod read;
mod replica;
mod roster;
mod services;
mod set_aside;
mod status;
mod store;
mod table_feed;
mod timed_disk;
mod write;
mod zone_metrics;

/// Whether this build can plant bugs. Only the simulation needs that.
pub const HAS_PLANTED_BUGS: bool = cfg!(feature = "planted");
