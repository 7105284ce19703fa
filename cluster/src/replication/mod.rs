//! Writes records to their replicas, reads them from there, and delivers hints to owners that were
//! away.
//!
//! Each write, each read and the delivery of hints has a state machine. None of them looks at a
//! record's content, sends anything, or reads a clock.

pub mod adaptive_timeout;
pub mod arrivals;
pub mod hint_delivery;
pub mod read;
pub mod token;
pub mod write;
