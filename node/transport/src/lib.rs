//! A node's network transport: accepts connections from clients and peers, and calls other nodes
//! over gRPC.
//!
//! This crate handles identities, limits and timeouts, but never interprets a call.

pub mod accept;
pub mod batching;
mod connections;
mod http_preface;
pub mod identity;
pub mod rpc;
mod served_routes;
pub mod traces;
mod unread_answers;
mod unread_requests;
