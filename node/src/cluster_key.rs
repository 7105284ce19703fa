//! The file with the secrets that all nodes of a cluster share: comments, and lines of 64 hex
//! digits.
//!
//! ```text
//! 0123...          the key in use
//! next 4567...     a key that nodes accept too, and will use next
//! old 89ab...      a key that nodes accept too, since it was in use before
//! sets cdef...     the secret for sums and sketches of sets; it changes only on request:
//! next-sets 0123...
//! old-sets 4567... like `next` and `old`, and only beside them
//! ```
//!
//! Nodes only read it: `stemedb cluster keygen` makes and rotates it, and the operator gives
//! every node a copy. It is never printed. A key changes in three steps, and nodes that are one
//! step apart can still talk to each other: see decision record 11.

use cluster::membership::{ClusterKey, ClusterKeys};
use model::hex;
use model::set::SetKey;
use std::io;
use std::path::{Path, PathBuf};
use storage::disk::Disk;

/// Maximum size of the cluster key file, in bytes.
const FILE_BYTES_MAX: u64 = 4096;
/// The context for deriving the set key from the cluster key, if the file has no `sets` line.
const SET_KEY: &str = "stemedb-v1 the sets of the nodes of a cluster";
/// The context for deriving the name of a key.
const NAME: &str = "stemedb-v1 the name of a cluster key";

/// The parsed cluster key file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterKeyFile {
    key: ClusterKey,
    change: KeyChange,
    sets: Option<ClusterKey>,
}

/// The state of a cluster key rotation.
#[derive(Clone, Debug, PartialEq, Eq)]
enum KeyChange {
    /// No rotation is in progress.
    None,
    /// The next key is accepted, but not used yet.
    Next(OtherKeys),
    /// The next key is in use, and the old one is still accepted.
    Old(OtherKeys),
}

/// The secrets that are accepted besides those in use.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OtherKeys {
    key: ClusterKey,
    /// The next or old set key secret, if that is being rotated too.
    sets: Option<ClusterKey>,
}

/// The set keys, with which checksums and sketches of records are computed.
#[derive(Clone, Copy, Debug)]
pub struct SetKeys {
    /// The set key that a node uses when it starts with this file.
    pub key: SetKey,
    /// During a rotation, the set key of nodes that are one step behind or ahead.
    pub also: Option<SetKey>,
}

/// The rotation step that was just taken, for messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyChangeStep {
    /// The next cluster key was added to the key file.
    Added,
    /// The next key is in use now.
    Used,
    /// The old key was removed, and the rotation is complete.
    Dropped,
}

/// Why the cluster key cannot be read. Every message names the setting.
#[derive(Debug, thiserror::Error)]
pub enum ClusterKeyError {
    /// There is no such file. Put the key there; a new one would be the key of another cluster.
    #[error("cluster_key_file: {0} does not exist: put the key of the cluster there")]
    Missing(PathBuf),
    /// The file is not a valid cluster key file.
    #[error("cluster_key_file: {0} holds no cluster key: one line of 64 lower-case hex digits")]
    Malformed(PathBuf),
    /// A second key was added by hand. Let `stemedb cluster keygen` do it.
    #[error(
        "cluster_key_file: {0} holds a second key but no line `sets`: change keys with `stemedb \
         cluster keygen --rotate`"
    )]
    NoSets(PathBuf),
    /// The file cannot be read, or everybody may read it. Check its permissions.
    #[error("cluster_key_file: cannot read {path}")]
    Io {
        /// The path of the key file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

impl ClusterKeyFile {
    /// Creates the file's contents from a cluster key and a set key secret.
    pub fn new(key: ClusterKey, sets: ClusterKey) -> Self {
        Self {
            key,
            change: KeyChange::None,
            sets: Some(sets),
        }
    }

    /// Reads a file, which may be on a read-only disk.
    ///
    /// # Errors
    ///
    /// [`ClusterKeyError`] if the file is missing, unreadable, world-readable or malformed.
    pub fn read(disk: &dyn Disk, path: &Path) -> Result<Self, ClusterKeyError> {
        let bytes = disk.read_secret(path, FILE_BYTES_MAX).map_err(|source| {
            let missing = source.kind() == io::ErrorKind::NotFound;
            let path = path.to_owned();
            if missing {
                ClusterKeyError::Missing(path)
            } else {
                ClusterKeyError::Io { path, source }
            }
        })?;
        let file = parse(&bytes).ok_or_else(|| ClusterKeyError::Malformed(path.to_owned()))?;
        if file.sets.is_none() && file.change != KeyChange::None {
            return Err(ClusterKeyError::NoSets(path.to_owned()));
        }
        Ok(file)
    }

    /// The cluster keys that a node with this file uses and accepts.
    pub fn keys(&self) -> ClusterKeys {
        ClusterKeys {
            key: self.key.clone(),
            also: self.other().map(|other| other.key.clone()),
        }
    }

    fn other(&self) -> Option<&OtherKeys> {
        match &self.change {
            KeyChange::None => None,
            KeyChange::Next(other) | KeyChange::Old(other) => Some(other),
        }
    }

    /// Returns the set key, which all nodes of the cluster share. If the file has none, it is
    /// derived from the cluster key, so a hand-written file is enough. The first rotation writes it
    /// to the file.
    pub fn set_key(&self) -> SetKey {
        self.set_keys().key
    }

    /// Returns the set key in use and, during its rotation, the other accepted one.
    pub fn set_keys(&self) -> SetKeys {
        let also = self.other().and_then(|other| other.sets.as_ref());
        SetKeys {
            key: SetKey::new(self.set_secret().0),
            also: also.map(|secret| SetKey::new(secret.0)),
        }
    }

    fn set_secret(&self) -> ClusterKey {
        self.sets
            .clone()
            .unwrap_or_else(|| ClusterKey(blake3::derive_key(SET_KEY, &self.key.0)))
    }

    /// Advances a rotation by one step. If this starts a rotation, `fresh` is the next cluster key
    /// and `fresh_sets`, if given, the next set key secret.
    #[must_use]
    pub fn rotated(
        &self,
        fresh: ClusterKey,
        fresh_sets: Option<ClusterKey>,
    ) -> (Self, KeyChangeStep) {
        let key = self.key.clone();
        let sets = self.set_secret();
        match &self.change {
            KeyChange::None => {
                let next = OtherKeys {
                    key: fresh,
                    sets: fresh_sets,
                };
                (
                    Self {
                        key,
                        change: KeyChange::Next(next),
                        sets: Some(sets),
                    },
                    KeyChangeStep::Added,
                )
            }
            KeyChange::Next(next) => {
                let (used, old) = next
                    .sets
                    .clone()
                    .map_or((sets.clone(), None), |next| (next, Some(sets)));
                let old = OtherKeys { key, sets: old };
                (
                    Self {
                        key: next.key.clone(),
                        change: KeyChange::Old(old),
                        sets: Some(used),
                    },
                    KeyChangeStep::Used,
                )
            }
            KeyChange::Old(_) => (
                Self {
                    key,
                    change: KeyChange::None,
                    sets: Some(sets),
                },
                KeyChangeStep::Dropped,
            ),
        }
    }

    /// Renders the file's text, including its secrets.
    pub fn print(&self) -> String {
        let digits = |key: &ClusterKey| {
            let mut digits = Vec::with_capacity(64);
            hex::push(&key.0, &mut digits);
            String::from_utf8_lossy(&digits).into_owned()
        };
        let mut text = "# The key of a StemeDB cluster: any node with it can join. The same on \
                        every node, outside its data folder.\n"
            .to_owned();
        text += &format!("{}\n", digits(&self.key));
        let when = if matches!(self.change, KeyChange::Next(_)) {
            "next"
        } else {
            "old"
        };
        if let Some(other) = self.other() {
            text += &format!("{when} {}\n", digits(&other.key));
        }
        if let Some(sets) = &self.sets {
            text += &format!("sets {}\n", digits(sets));
        }
        if let Some(sets) = self.other().and_then(|other| other.sets.as_ref()) {
            text += &format!("{when}-sets {}\n", digits(sets));
        }
        text
    }
}

/// The name of a key in logs and metrics, which does not reveal the key: 8 hex digits.
pub fn name(key: &ClusterKey) -> String {
    let [a, b, c, d, ..] = blake3::derive_key(NAME, &key.0);
    format!("{a:02x}{b:02x}{c:02x}{d:02x}")
}

fn parse(bytes: &[u8]) -> Option<ClusterKeyFile> {
    let text = std::str::from_utf8(bytes).ok()?;
    let mut key = None;
    let mut change = KeyChange::None;
    let mut sets = None;
    let mut other_sets = None;
    for line in text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let (word, digits) = line.split_once(' ').unwrap_or(("", line));
        let secret = hex::parse(digits.trim_start()).map(ClusterKey)?;
        match word {
            "" if key.is_none() => key = Some(secret),
            "next" if change == KeyChange::None => {
                change = KeyChange::Next(OtherKeys {
                    key: secret,
                    sets: None,
                })
            }
            "old" if change == KeyChange::None => {
                change = KeyChange::Old(OtherKeys {
                    key: secret,
                    sets: None,
                })
            }
            "sets" if sets.is_none() => sets = Some(secret),
            "next-sets" | "old-sets" if other_sets.is_none() => other_sets = Some((word, secret)),
            _ => return None,
        }
    }
    match (&mut change, other_sets) {
        (_, None) => {}
        (KeyChange::Next(next), Some(("next-sets", secret))) => next.sets = Some(secret),
        (KeyChange::Old(old), Some(("old-sets", secret))) => old.sets = Some(secret),
        _ => return None,
    }
    Some(ClusterKeyFile {
        key: key?,
        change,
        sets,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;
    use storage::disk::{MemoryDisk, StdDisk};

    fn on_disk(text: &str) -> Result<ClusterKeyFile, ClusterKeyError> {
        let disk = MemoryDisk::new();
        disk.make_dirs("/etc".as_ref()).unwrap();
        disk.create("/etc/cluster.key".as_ref())
            .unwrap()
            .write_all_at(text.as_bytes(), 0)
            .unwrap();
        ClusterKeyFile::read(&disk, "/etc/cluster.key".as_ref())
    }

    fn key(byte: u8) -> ClusterKey {
        ClusterKey([byte; 32])
    }

    #[test]
    fn a_file_reads_back_as_it_was_printed() {
        let file = ClusterKeyFile::new(key(0xab), key(0xcd));
        assert_eq!(on_disk(&file.print()).unwrap(), file);
        let by_hand = on_disk(&"ab".repeat(32)).unwrap();
        assert_eq!(by_hand.keys(), (&key(0xab)).into());
    }

    #[test]
    fn a_key_changes_in_three_steps_and_the_secret_for_sets_stays() {
        for (text, sets) in [
            (ClusterKeyFile::new(key(1), key(9)).print(), key(9).0),
            ("01".repeat(32), {
                blake3::derive_key("stemedb-v1 the sets of the nodes of a cluster", &[1; 32])
            }),
        ] {
            let mut file = on_disk(&text).unwrap();
            let mut seen = Vec::new();
            for fresh in [2, 3, 4] {
                let before = file.keys();
                let (next, step) = file.rotated(key(fresh), None);
                file = on_disk(&next.print()).unwrap();
                assert_eq!(file, next);
                assert_eq!(
                    file.set_key().fingerprint(),
                    SetKey::new(sets).fingerprint()
                );
                let keys = file.keys();
                let takes = |keys: &ClusterKeys, key: &ClusterKey| {
                    keys.key == *key || keys.also.as_ref() == Some(key)
                };
                assert!(
                    takes(&keys, &before.key) && takes(&before, &keys.key),
                    "nodes a step apart understand each other"
                );
                seen.push((keys.key, keys.also, step));
            }
            assert_eq!(
                seen,
                [
                    (key(1), Some(key(2)), KeyChangeStep::Added),
                    (key(2), Some(key(1)), KeyChangeStep::Used),
                    (key(2), None, KeyChangeStep::Dropped),
                ]
            );
        }
    }

    #[test]
    fn the_secret_for_sets_changes_with_the_key_on_request() {
        let mut file = ClusterKeyFile::new(key(1), key(9));
        let mut seen = Vec::new();
        for fresh in [2, 3, 4] {
            file = file.rotated(key(fresh), Some(key(fresh + 6))).0;
            assert_eq!(on_disk(&file.print()).unwrap(), file);
            let SetKeys { key, also } = file.set_keys();
            seen.push((key.fingerprint(), also.map(|also| also.fingerprint())));
        }
        let [before, after] = [9, 8].map(|byte| SetKey::new([byte; 32]).fingerprint());
        assert_eq!(
            seen,
            [(before, Some(after)), (after, Some(before)), (after, None)]
        );
        let text = file.rotated(key(5), Some(key(6))).0.print();
        assert!(
            on_disk(&text.replace("next-sets", "old-sets")).is_err(),
            "it is one change, not two"
        );
    }

    #[test]
    fn a_second_key_added_by_hand_is_refused_with_the_right_command() {
        let text = format!("{}\nold {}\n", "ab".repeat(32), "cd".repeat(32));
        let refused = on_disk(&text).unwrap_err().to_string();
        assert!(
            refused.contains("stemedb cluster keygen --rotate"),
            "{refused}"
        );
    }

    #[test]
    fn malformed_files_are_refused_with_the_name_of_the_setting() {
        let long = "#".repeat(5000);
        let one = "ab".repeat(32);
        let two = format!("{0}\n{0}\n", "ab".repeat(32));
        let only_next = format!("next {one}");
        let odd = format!("{one}\nlast {one}");
        let both = format!("{one}\nnext {one}\nold {one}\nsets {one}");
        for wrong in [
            "",
            "abc",
            &"AB".repeat(32),
            &two,
            &"ab".repeat(33),
            &long,
            &only_next,
            &odd,
            &both,
        ] {
            let refused = on_disk(wrong).unwrap_err().to_string();
            assert!(refused.starts_with("cluster_key_file: "), "{refused}");
        }
        let missing = ClusterKeyFile::read(&MemoryDisk::new(), "/none".as_ref()).unwrap_err();
        assert!(matches!(missing, ClusterKeyError::Missing(_)), "{missing}");
    }

    #[test]
    fn a_read_only_file_is_accepted_and_a_world_readable_one_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("cluster.key");
        std::fs::write(&path, ClusterKeyFile::new(key(1), key(2)).print()).unwrap();
        let with_mode = |mode| {
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            ClusterKeyFile::read(&StdDisk, &path)
        };
        assert!(with_mode(0o440).is_ok());
        let refused = with_mode(0o444).unwrap_err();
        let why = std::error::Error::source(&refused).unwrap().to_string();
        assert!(
            why.contains("chmod o=") && why.contains("defaultMode"),
            "{why}"
        );
    }
}
