//! Imports into a database whose format version is below 4, and the journals that they left.
//!
//! `format_3` may go once no release that the upgrade guide names can run below format version 4.
//! `journals` may go one release later, since an import must first move them into the database.

pub(crate) mod format_3;
pub(crate) mod journals;
