//! Zones: where the members are, what an acknowledgement promises across zones, and which failures
//! a cluster survives.

mod backlog;
mod policy;
mod survival;
mod topology;

pub use backlog::{BacklogEntry, ZoneBacklog};
pub use policy::{AckPolicy, Durability};
pub use survival::{Survival, ZoneRisk};
pub use topology::{NodeSite, Topology};
