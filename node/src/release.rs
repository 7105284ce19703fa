//! Which build of the program this is.

use api::WebPages;
use cluster::control::VersionRange;
use std::sync::OnceLock;

/// The version of this release.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

static BUILD: OnceLock<ProgramBuild> = OnceLock::new();

/// The commit and the embedded web pages. The binary supplies them, so that a change to them
/// recompiles no library.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProgramBuild {
    /// The commit that the program was built from. Only optimised builds know it.
    pub commit: Option<&'static str>,
    /// The embedded web pages of the console and the dashboard.
    pub pages: WebPages,
}

impl ProgramBuild {
    /// Registers this build for the process. `main` calls it first; later calls have no effect.
    pub fn install(self) {
        BUILD.get_or_init(|| self);
    }

    /// Returns the registered build. In tests and simulations it has no commit and no pages.
    pub(crate) fn current() -> Self {
        BUILD.get().copied().unwrap_or_default()
    }
}

/// The release, its commit and its format versions: `0.4.0 (commit 69532800, formats 1 to 5)`.
pub fn describe() -> String {
    let VersionRange { min, max } = VersionRange::SHIPPED;
    let commit = ProgramBuild::current().commit.unwrap_or("unknown");
    format!("{VERSION} (commit {commit}, formats {min} to {max})")
}
