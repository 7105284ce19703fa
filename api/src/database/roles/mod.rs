//! The roles of a [`Database`](super::Database). Code that needs one role takes only its trait.

mod audit;
mod control;
mod erasures;
mod health;
mod keys;
mod maintenance;
mod reads;
mod writes;

pub use audit::DatabaseAudit;
pub use control::DatabaseControl;
pub use erasures::DatabaseErasures;
pub use health::DatabaseHealth;
pub use keys::DatabaseKeys;
pub use maintenance::DatabaseMaintenance;
pub use reads::DatabaseReads;
pub use writes::DatabaseWrites;
