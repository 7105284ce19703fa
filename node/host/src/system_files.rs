//! Files that appear in a folder without any user's doing.

use std::ffi::OsStr;

/// True for what a file system, or the Finder of macOS, makes by itself. A folder that holds
/// nothing else is empty.
pub fn is_system_file(name: impl AsRef<OsStr>) -> bool {
    matches!(name.as_ref().to_str(), Some("lost+found" | ".DS_Store"))
}
