//! The failures of the temporary files in which an import sorts and buffers claims.

use common::failure::CommandFailure;
use std::io;

/// Converts an I/O error on a temporary file into a failure that mentions `TMPDIR`.
#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(crate) fn no_temporary_file(error: io::Error) -> CommandFailure {
    let folder = std::env::temp_dir();
    let what = format!(
        "cannot use a temporary file in {} (set TMPDIR to use another folder)",
        folder.display()
    );
    CommandFailure::of(what, &error)
}

/// The failure for a temporary file that does not hold what was written to it.
pub(crate) fn damaged_temporary_file() -> CommandFailure {
    no_temporary_file(io::ErrorKind::InvalidData.into())
}
