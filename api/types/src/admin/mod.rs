//! Request and response types of the admin API.

mod ack;
mod audit;
mod authorities;
mod backup;
mod change;
mod cluster;
mod erasure;
mod findings;
mod learning;
mod repair;
mod reports;
mod status;
mod stopping;

pub use ack::*;
pub use audit::*;
pub use authorities::*;
pub use backup::*;
pub use change::*;
pub use cluster::*;
pub use erasure::*;
pub use findings::*;
pub use learning::*;
pub use repair::*;
pub use reports::*;
pub use status::*;
pub use stopping::*;
