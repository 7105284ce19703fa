//! The client and the server for RPCs between nodes.
//!
//! This module carries messages without interpreting them. [`RpcPeers`] makes the calls, and an
//! [`RpcService`] serves them.
//!
//! Every call has a deadline. There are up to five connections to each peer, so that neither a
//! large message nor a stream which is not read delays heartbeats or control.
//!
//! On a network that others can access, every connection uses mutual TLS, and a caller must use the
//! node id that belongs to its key. Only members, according to the newest known control state, are
//! served. Other holders of the cluster key may only exchange greetings or, if they were removed,
//! hand over records. A caller without the cluster key is only told that it lacks it.
//!
//! In a simulation there are no certificates. The only protection there is the proof in a header,
//! which is the same for every message from one node to another.

mod certificate;
mod conversation;
mod corked;
mod credentials;
mod error;
mod latency;
mod link;
mod pages;
mod peers;
mod refusal;
mod server;
mod service;
mod sink;

mod admission;
mod call_streams;
mod channels;
mod client;
mod handshake;
mod member_keys;
mod scan_stream;
mod store_batcher;
#[cfg(test)]
mod tests;

pub use crate::rpc::scan_stream::{ScanItem, ScanStream};
pub use certificate::{NoCertificate, NodeCertificate};
pub use channels::RAFT_LARGE_BYTES;
pub use conversation::{SyncAnswer, SyncStream};
pub use credentials::Credentials;
pub use error::CallError;
pub use pages::PageStream;
pub use peers::RpcPeers;
pub use server::RpcServer;
pub use service::{CallingNode, RpcService};
pub use sink::{PageSink, ReaderGone, StreamPage};
pub mod encoding;
