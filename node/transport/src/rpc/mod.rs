//! Calls between nodes: the client that makes them and the server that takes them.
//!
//! It carries messages and never decides what they mean. [`RpcPeers`] makes the calls, and a
//! [`RpcService`] answers them.
//!
//! Every call has a deadline. There are four connections to each peer, so that a stream which is
//! not read delays neither Raft nor control.
//!
//! On a network that others can access, both sides of every connection show a certificate, and a
//! caller must use the node id that belongs to its key. Only members get answers, by the newest
//! control state that is known. Another node that holds the cluster's key may only exchange
//! greetings. A caller without that key is only told that it lacks it.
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
pub use conversation::{SyncAnswer, SyncStream};
pub use credentials::Credentials;
pub use error::CallError;
pub use pages::PageStream;
pub use peers::RpcPeers;
pub use server::RpcServer;
pub use service::{CallingNode, RpcService};
pub use sink::{PageSink, ReaderGone, StreamPage};
pub mod encoding;
