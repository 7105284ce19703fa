//! Files that the operating system creates in a folder on its own.

use std::ffi::OsStr;

/// Whether `name` is an entry that a file system or the macOS Finder creates automatically. A
/// folder with only such entries counts as empty.
pub fn is_system_file(name: impl AsRef<OsStr>) -> bool {
    matches!(name.as_ref().to_str(), Some("lost+found" | ".DS_Store"))
}
