//! The connections of a node: it accepts those of clients and peers, and calls other nodes by gRPC.
//!
//! It knows identities, limits and deadlines, and never what a call means.

pub mod accept;
pub mod batching;
mod connections;
mod http_preface;
pub mod identity;
pub mod rpc;
pub mod traces;
mod unread_answers;
mod unread_requests;
