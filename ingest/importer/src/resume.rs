//! The note of an import that has not ended, so that the same command goes on cheaply.
//!
//! Sources that were new to it are still new then: they have said nothing but a part of these
//! files. So nothing is compared, however long the files are. Any other import voids the note.

use super::ImportCommand;
use super::places::ImportFile;
use model::Timestamp;
use std::fs;
use std::io;
use std::path::Path;
use terminal::failure::CommandFailure;

/// In the key folder: a fingerprint, a blank, and when the import began.
const FILE: &str = "unfinished.import";

/// Tells a command on the same files and node from all others. A stream has none.
pub(super) fn fingerprint(
    command: &ImportCommand,
    files: &[ImportFile],
    url: &str,
) -> Option<String> {
    // An archive is unpacked to other files each time.
    let mut paths = vec![&command.file];
    if command.file.is_dir() {
        paths = files.iter().map(|file| &file.path).collect();
    }
    let mut hash = blake3::Hasher::new();
    hash.update(format!("{command:?} {url}").as_bytes());
    for path in paths
        .into_iter()
        .chain(&command.sources)
        .chain(&command.table.mapping)
    {
        let file = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let state = (path.canonicalize().ok()?, file.len(), file.modified().ok()?);
        hash.update(format!("{state:?}").as_bytes());
    }
    Some(hash.finalize().to_string())
}

/// Notes that an import begins. Returns when it first began, if it is the unfinished one.
pub(super) fn begin(
    keys: &Path,
    fingerprint: Option<String>,
    now: Timestamp,
) -> Result<Option<Timestamp>, CommandFailure> {
    let Some(fingerprint) = fingerprint else {
        return forget(keys).map(|()| None);
    };
    let note = fs::read_to_string(keys.join(FILE)).unwrap_or_default();
    let began = note.strip_prefix(&fingerprint);
    let began = began.and_then(|ms| Timestamp::from_ms(ms.trim().parse().ok()?));
    if began.is_none() {
        let note = format!("{fingerprint} {}\n", now.ms());
        fs::write(keys.join(FILE), note).map_err(|error| failed(keys, &error))?;
    }
    Ok(began)
}

/// Voids the note.
pub(super) fn forget(keys: &Path) -> Result<(), CommandFailure> {
    match fs::remove_file(keys.join(FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed(keys, &error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

fn failed(keys: &Path, error: &io::Error) -> CommandFailure {
    CommandFailure::of(format!("cannot write {}", keys.join(FILE).display()), error)
}

#[test]
fn only_the_last_import_goes_on_and_only_if_it_did_not_end() {
    let keys = tempfile::tempdir().unwrap();
    let began = |name: &str, ms| {
        let now = Timestamp::from_ms(ms).unwrap();
        let began = begin(keys.path(), Some(name.to_owned()), now).unwrap();
        began.map(Timestamp::ms)
    };
    assert_eq!(
        [began("a", 1), began("a", 2), began("a", 3)],
        [None, Some(1), Some(1)]
    );
    assert_eq!([began("b", 4), began("a", 5)], [None, None]);
    forget(keys.path()).unwrap();
    assert_eq!(began("a", 6), None);
}
