//! Access keys, with their rights and limits.

mod key;
mod limits;
mod login;
mod network;
mod scope;

pub use key::*;
pub use limits::*;
pub use login::*;
pub use network::*;
pub use scope::*;
