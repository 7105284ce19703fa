//! A client of StemeDB's HTTP API. It does not depend on the daemon.
//!
//! Calls block: in asynchronous code, make them in `spawn_blocking`. Clones of a [`NodeClient`]
//! share its connections, and read each other's writes. Nodes are reached directly, never through a
//! proxy.
//!
//! ```no_run
#![doc = include_str!("../examples/capital.rs")]
//! ```

pub mod feed_stream;
pub mod retry;
pub mod typed;
pub mod whole_answer;

mod access_key;
mod acts;
mod claims;
mod client;
mod embedding_service;
mod error;
mod failover;
mod imports;
mod marks;
mod meaning;
mod notice;
mod patience;
mod reply;
mod request;
mod session;
mod table;
mod tls;
mod transport;
mod zone;

pub use access_key::AccessKey;
pub use acts::ActReceipt;
pub use claims::{claim, sign};
pub use client::{NodeClient, TransientNode};
pub use ed25519_dalek::SigningKey;
pub use embedding_service::{EmbeddingError, EmbeddingService};
pub use error::{CertificateFault, ClientError};
pub use meaning::{EmbeddedClaims, MeaningSearch};
pub use notice::ClientNotice;
pub use patience::in_turn;
pub use reply::{AnswerMark, NodeReply, describe};
pub use session::WriteSession;
pub use zone::{system_zone, unknown_zone};
pub use {api_types, model};
