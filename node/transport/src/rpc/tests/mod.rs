//! Tests with nodes that call each other over loopback sockets.

mod call_streams;
mod calls;
mod faults;
mod node;
mod sealed;
mod streams;
