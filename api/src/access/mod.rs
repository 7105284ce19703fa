//! Who may do what: the keys of clients, and what a request with one may see and do.
//!
//! A cluster is **open** until an operator makes the first key: everybody who reaches a listener
//! may do all that it offers. From then on a request needs a key, and gets what the key's
//! [`KeyScope`]s name. [`KeyRing`] tells which key a request has; `GuardedDatabase` is the only way
//! from a handler to the database, and cuts every read and write to what the key allows.
//! [`QuotaMeter`] counts what each client uses.

mod guard;
mod key;
mod person;
mod quota;
mod ring;
mod scope;
mod storage;
mod write_limits;

pub(crate) use guard::GuardedDatabase;
pub use key::{AccessToken, ClientKey, IssuedKey, KeyId, MachineToken, NewKey};
pub use person::{LOGIN_NAME, PersonClaims, PersonGrants, TokenIssuer};
pub use quota::{KeyLimits, KeyTotals, QuotaExceeded, QuotaMeter, QuotaUse};
pub(crate) use quota::{QuotaHolder, QuotaLimit, QuotaPass, QuotaStanding};
pub use ring::{Access, AccessDenied, KeyRing};
pub use scope::{KeyScope, SubjectPrefix, SubjectScope};
pub use storage::{StorageMeter, StoredBytes, add};
