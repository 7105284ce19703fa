//! The files that persist a node's founding state: nothing, a promise, or the cluster that it is
//! in. A restored node also keeps its cluster's ancestors or, if an earlier release restored it,
//! the rulings of the backed-up cluster.
//!
//! A file has the BLAKE3 hash of the rest (32 bytes), then [`FoundingPromise::encode`], JSON, or
//! [`TimedRuling::encode_all`]. Files are replaced as a whole and never deleted.

use cluster::control::TimedRuling;
use cluster::founding::FoundingPromise;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;
use std::path::{Path, PathBuf};
use storage::disk::Disk;

/// The file in the data folder that records which cluster the node belongs to or has promised to
/// found.
const FILE: &str = "cluster";
/// The file below the data folder with the first rulings of a cluster that this node founds.
const RULINGS: &str = "rulings";
/// The file below the data folder with the clusters that this node was restored from.
const ANCESTORS: &str = "ancestors";
/// Maximum size of a state file, in bytes: enough for all possible rulings.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Why a state file in the data folder cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum KeptError {
    /// The file cannot be read or written. Check the folder and its permissions.
    #[error("cannot {doing} {path}")]
    Io {
        /// The operation that failed.
        doing: &'static str,
        /// The path of the state file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The file is not what this release writes. Put the right one back; never delete it.
    #[error("{0} is damaged, or from a later release: restore this node's file")]
    Malformed(PathBuf),
}

/// Reads from `data_dir` whether the node is in a cluster or has promised to found one.
pub(crate) fn load(disk: &dyn Disk, data_dir: &Path) -> Result<FoundingPromise, KeptError> {
    let Some(bytes) = read(disk, data_dir, FILE)? else {
        return Ok(FoundingPromise::Nothing);
    };
    FoundingPromise::decode(&bytes).or(Err(KeptError::Malformed(data_dir.join(FILE))))
}

/// Durably replaces the node's founding state.
pub(crate) fn keep(
    disk: &dyn Disk,
    data_dir: &Path,
    kept: &FoundingPromise,
) -> Result<(), KeptError> {
    #[cfg(feature = "planted")]
    if matches!(kept, FoundingPromise::Promise(_))
        && planted::is(planted::PlantedBug::PromiseNotSynced)
    {
        return write(disk, data_dir, FILE, &kept.encode(), false);
    }
    write(disk, data_dir, FILE, &kept.encode(), true)
}

/// Reads the first rulings of a cluster that this node founds; `None` unless an earlier release
/// restored it.
pub(crate) fn load_rulings(
    disk: &dyn Disk,
    data_dir: &Path,
) -> Result<Option<Vec<TimedRuling>>, KeptError> {
    let Some(bytes) = read(disk, data_dir, RULINGS)? else {
        return Ok(None);
    };
    TimedRuling::decode_all(&bytes)
        .map(Some)
        .or(Err(KeptError::Malformed(data_dir.join(RULINGS))))
}

/// Reads the clusters that this node was restored from; none if it was not.
pub(crate) fn load_ancestors<A: DeserializeOwned>(
    disk: &dyn Disk,
    data_dir: &Path,
) -> Result<Vec<A>, KeptError> {
    let Some(bytes) = read(disk, data_dir, ANCESTORS)? else {
        return Ok(Vec::new());
    };
    serde_json::from_slice(&bytes).or(Err(KeptError::Malformed(data_dir.join(ANCESTORS))))
}

/// Durably writes the list of clusters that this node was restored from.
pub(crate) fn keep_ancestors(
    disk: &dyn Disk,
    data_dir: &Path,
    ancestors: &[impl Serialize],
) -> Result<(), KeptError> {
    let text = serde_json::to_vec(ancestors);
    let text = text.or(Err(KeptError::Malformed(data_dir.join(ANCESTORS))))?;
    write(disk, data_dir, ANCESTORS, &text, true)
}

/// Reads a file and verifies its checksum. Returns the payload, or `None` if the file is missing.
pub(crate) fn read(
    disk: &dyn Disk,
    data_dir: &Path,
    name: &str,
) -> Result<Option<Vec<u8>>, KeptError> {
    let path = data_dir.join(name);
    let failed = |source| KeptError::Io {
        doing: "read",
        path: path.clone(),
        source,
    };
    let file = match disk.open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(failed)?,
    };
    let length = file.length().map_err(failed)?;
    if length > FILE_BYTES_MAX {
        return Err(KeptError::Malformed(path));
    }
    let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
    file.read_exact_at(&mut bytes, 0).map_err(failed)?;
    let (sum, kept) = bytes
        .split_at_checked(32)
        .ok_or_else(|| KeptError::Malformed(path.clone()))?;
    if blake3::hash(kept).as_bytes() == sum {
        Ok(Some(kept.to_vec()))
    } else {
        Err(KeptError::Malformed(path))
    }
}

/// Makes the folder if there is none, and [replaces](replace) a file in it.
pub(crate) fn write(
    disk: &dyn Disk,
    data_dir: &Path,
    name: &str,
    bytes: &[u8],
    synced: bool,
) -> Result<(), KeptError> {
    disk.make_dirs(data_dir).map_err(|source| KeptError::Io {
        doing: "write",
        path: data_dir.join(name),
        source,
    })?;
    replace(disk, data_dir, name, bytes, synced)
}

/// Replaces a file with a checksum and `bytes`, durably if `synced`.
///
/// Fails if the folder is missing: a running node must not recreate a folder that its operator is
/// about to put back.
pub(crate) fn replace(
    disk: &dyn Disk,
    data_dir: &Path,
    name: &str,
    bytes: &[u8],
    synced: bool,
) -> Result<(), KeptError> {
    let path = data_dir.join(name);
    let draft = path.with_extension("tmp");
    let sealed = [blake3::hash(bytes).as_bytes().as_slice(), bytes].concat();
    let write = || {
        let file = disk.create(&draft)?;
        file.write_all_at(&sealed, 0)?;
        if synced {
            file.sync_all()?;
        }
        disk.rename(&draft, &path)?;
        if synced {
            disk.sync_dir(data_dir)
        } else {
            Ok(())
        }
    };
    write().map_err(|source| KeptError::Io {
        doing: "write",
        path: path.clone(),
        source,
    })
}

#[test]
fn replacing_a_file_does_not_bring_back_its_folder() {
    let (disk, folder) = (storage::disk::MemoryDisk::new(), Path::new("/data"));
    assert!(replace(&disk, folder, "losses", b"1", true).is_err());
    assert!(disk.list(folder).is_err());
    write(&disk, folder, "losses", b"1", true).unwrap();
    replace(&disk, folder, "losses", b"2", true).unwrap();
    assert_eq!(read(&disk, folder, "losses").unwrap().unwrap(), b"2");
}
