//! The HTTP interface of a node: strict JSON in, resolved answers out, and a document that
//! describes both.
//!
//! It knows a node only as a `Database` and never stores, verifies or resolves anything itself; it
//! has no clock, no socket and no disk.

pub mod access;
mod answer;
pub mod database;
mod places;
mod problem;
mod proxies;
mod query;
mod routes;
mod settings;

pub use answer::{answer_text, ranking_weight, severity, shown_conflict};
pub use database::{Database, HttpObservation};
pub use places::SlotClient;
pub use proxies::ProxyNetworks;
pub use query::{named_subjects, relayed_table, without_cursor, without_words};
pub use routes::{ApiRouters, QueryShortcut, openapi, routers};
pub use settings::{ApiSettings, StaticFile, WebPages};
