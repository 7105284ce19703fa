//! Response types of the client API. Fields that an older node does not send have defaults.

mod aliases;
mod claim;
mod disputes;
mod lists;
mod past;
mod period;
mod predicates;
mod receipt;
mod review;
mod rules;
mod search;
mod severity;
mod shape;
mod statements;
mod table;
mod table_changes;
mod trace;
mod values;

pub use aliases::*;
pub use claim::*;
pub use disputes::*;
pub use lists::*;
pub use past::*;
pub use period::*;
pub use predicates::*;
pub use receipt::*;
pub use review::*;
pub use rules::*;
pub use search::*;
pub use shape::*;
pub use statements::*;
pub use table::*;
pub use table_changes::*;
pub use trace::*;
pub use values::*;
