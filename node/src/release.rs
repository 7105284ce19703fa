//! Which build of the program this is.

use cluster::control::VersionRange;

/// The version of this release.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The commit that it was built from. Only release builds know it.
pub const COMMIT: Option<&str> = option_env!("STEMEDB_BUILD_COMMIT");

/// The release, its commit and its format versions: `0.2.0 (commit 69532800, formats 1 to 2)`.
pub fn describe() -> String {
    let VersionRange { min, max } = VersionRange::SHIPPED;
    let commit = COMMIT.unwrap_or("unknown");
    format!("{VERSION} (commit {commit}, formats {min} to {max})")
}
