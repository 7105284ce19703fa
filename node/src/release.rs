//! Which build of the program this is.

use api::WebPages;
use cluster::control::VersionRange;
use std::sync::OnceLock;

/// The version of this release.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

static BUILD: OnceLock<ProgramBuild> = OnceLock::new();

/// The parts of the program that change without a change of code. No library holds them, so none is
/// compiled again for them.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProgramBuild {
    /// The commit that it was built from. Only optimised builds know it.
    pub commit: Option<&'static str>,
    /// The console and the dashboard.
    pub pages: WebPages,
}

impl ProgramBuild {
    /// Makes this the build of the process. `main` calls it first; a second call changes nothing.
    pub fn install(self) {
        BUILD.get_or_init(|| self);
    }

    /// The build of the process. That of a test or a simulation has no commit and no pages.
    pub(crate) fn current() -> Self {
        BUILD.get().copied().unwrap_or_default()
    }
}

/// The release, its commit and its format versions: `0.3.0 (commit 69532800, formats 1 to 3)`.
pub fn describe() -> String {
    let VersionRange { min, max } = VersionRange::SHIPPED;
    let commit = ProgramBuild::current().commit.unwrap_or("unknown");
    format!("{VERSION} (commit {commit}, formats {min} to {max})")
}
