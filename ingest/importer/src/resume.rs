//! The marker of an unfinished import, which lets the same command resume cheaply.
//!
//! Sources that were new to the import still count as new when it resumes, since all their claims
//! come from these files. So no comparison is needed, however long the files are. Any other import
//! invalidates the marker.

use super::ImportCommand;
use super::places::ImportFile;
use model::Timestamp;
use std::fs;
use std::io;
use std::path::Path;
use terminal::failure::CommandFailure;

/// The marker file in the key folder. It holds a fingerprint, a space and the import's start time.
const FILE: &str = "unfinished.import";

/// Hashes the command, the node's URL and the files' metadata to recognise a repeated import.
/// `None` for a stream.
pub(super) fn fingerprint(
    command: &ImportCommand,
    files: &[ImportFile],
    url: &str,
) -> Option<String> {
    // Use the archive's own path: it is unpacked to different paths each time.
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

/// Writes the resume marker. If it already matches `fingerprint`, returns the original start time.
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

/// Deletes the file that marks an import as unfinished, if there is one.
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
