//! Access control: the keys of clients, and the rights that a key gives to a request.
//!
//! A cluster is **open** until an operator makes the first key: any client that reaches a listener
//! may use all its routes. From then on a request needs a key, and has the rights of the key's
//! scopes. [`KeyRing`] finds the key of a request. [`QuotaMeter`] counts each client's
//! usage.
//!
//! Handlers read and write through `GuardedDatabase`, which restricts every call to the key's
//! rights. One lookup in `routes/context.rs` reads records without it: the names of the agents
//! whose claims the request was already shown.

mod acts;
mod aliases;
mod audit;
mod curators;
mod embeddings;
mod extract;
mod extract_feed;
mod extract_names;
mod guard;
mod identities;
mod imports;
mod merges;
mod overview;
mod person;
mod quota;
mod ring;
mod sources;
mod storage;
mod timeline;
mod write_limits;

pub(crate) use extract::Extract;
pub(crate) use guard::GuardedDatabase;
pub(crate) use overview::OwnRights;
pub use person::{PersonClaims, PersonGrants};
pub use quota::{KeyTotals, QuotaExceeded, QuotaMeter, QuotaUse};
pub(crate) use quota::{QuotaHolder, QuotaLimit, QuotaPass, QuotaStanding};
pub use ring::{Access, AccessDenied, KeyRing};
pub use storage::{StorageMeter, StoredBytes, add, retraction_account};
