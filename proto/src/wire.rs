//! The generated types, clients and servers. Nothing here is written by hand; see the files in
//! `proto/`.

#![allow(
    missing_docs,
    reason = "generated: the types of this crate document what the .proto files leave out"
)]
#![allow(
    clippy::all,
    clippy::missing_errors_doc,
    clippy::too_many_lines,
    clippy::use_self,
    reason = "generated"
)]
#![allow(unused_qualifications, reason = "generated")]

include!("generated/stemedb.node.v1.rs");
