//! Replays the checked-in corpus without a fuzzer.

use std::panic::{RefUnwindSafe, catch_unwind};
use std::path::Path;
use std::{fs, io};

/// Runs `check` on every input in `tests/fuzz/corpus/<target>`, and returns the names of the inputs
/// on which it panics.
///
/// # Errors
///
/// Fails on any I/O error, and with [`io::ErrorKind::NotFound`] if the corpus is missing or empty.
pub(crate) fn replay(
    target: &str,
    check: impl Fn(&[u8]) + RefUnwindSafe,
) -> io::Result<Vec<String>> {
    // Crates at different depths of the workspace include this file.
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .map(|ancestor| ancestor.join("tests/fuzz/corpus").join(target))
        .find(|folder| folder.is_dir())
        .ok_or(io::ErrorKind::NotFound)?;
    let mut broken = Vec::new();
    let mut inputs = 0;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let bytes = fs::read(&path)?;
        inputs += 1;
        if catch_unwind(|| check(&bytes)).is_err() {
            broken.push(path.display().to_string());
        }
    }
    if inputs == 0 {
        Err(io::ErrorKind::NotFound.into())
    } else {
        Ok(broken)
    }
}
