//! A node's identity: its own key pair, generated on first start and stored beside the log.
//!
//! A log without its node's key is refused, so a node that lost its identity never appears as a new
//! node with old records. The secret key is never written anywhere but its file.

use cluster::NodeKey;
use ed25519_dalek::SigningKey;
use model::{AgentId, RecordId, Stamp, StorageProof, hex};
use std::io;
use std::path::{Path, PathBuf};
use storage::disk::Disk;

/// Name of the key file in the data folder. It holds the secret key as 64 hex digits and a line
/// feed, and is readable only by its owner.
pub const FILE: &str = "node.key";
/// The longest key file that is read, in bytes; a key takes 65.
const FILE_BYTES_MAX: u64 = 1024;

/// The key derivation context for the secret that authenticates operators on the node's machine.
const MACHINE_SECRET: &str = "stemedb-v1 operators on the machine of a node";

/// The bytes before an Ed25519 secret key in PKCS #8.
const PKCS8_ED25519: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// The Ed25519 secret key that identifies a node.
#[derive(Debug, Clone)]
pub struct NodeSecret {
    key: SigningKey,
}

/// Why the node's identity cannot be read or created.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// There is a log but no key. Put the key file back, or export the records from a copy.
    #[error(
        "{log} holds a claim log, but {key} is missing: put the key file of this node back, or set \
         data_dir to the folder that has it. If the key is lost, this exports the log's records \
         for `stemedb import`: `mkdir rescue && cp -R {quoted}/. rescue/wal && od -An -N32 -tx1 -v \
         /dev/urandom | tr -d ' \\n' > rescue/node.key && stemedb record export --url ./rescue \
         --records-only --out rescued.ndjson`. In a cluster, do that for the log of every node",
        quoted = shell_quoted(log)
    )]
    LogWithoutIdentity {
        /// The folder of the claim log whose node key is missing.
        log: PathBuf,
        /// The expected path of the node's missing key file.
        key: PathBuf,
    },
    /// The key file does not contain 64 hex digits. Restore the correct file.
    #[error("{0} is not a node key of 64 hex digits: put the key file of this node back")]
    Malformed(PathBuf),
    /// The key file cannot be read or written. Check the folder and its permissions.
    #[error("cannot {doing} {path}")]
    Io {
        /// The operation that failed: `read` or `write`.
        doing: &'static str,
        /// The path of the key file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

impl NodeSecret {
    /// Loads the identity from `data_dir`, or creates one from `secret` if neither a key file nor a
    /// log exists yet.
    ///
    /// # Errors
    ///
    /// [`IdentityError`] if a log exists without a key, or the key file is malformed or cannot be
    /// read or written. Existing data is unchanged, but folders may have been created.
    pub fn load_or_create(
        disk: &dyn Disk,
        data_dir: &Path,
        wal_dir: &Path,
        secret: [u8; 32],
    ) -> Result<Self, IdentityError> {
        let path = data_dir.join(FILE);
        match Self::load(disk, data_dir)? {
            Some(known) => Ok(known),
            None if holds_files(disk, wal_dir) => Err(IdentityError::LogWithoutIdentity {
                log: wal_dir.to_owned(),
                key: path,
            }),
            None => {
                create(disk, data_dir, &path, &secret)?;
                Ok(Self {
                    key: SigningKey::from_bytes(&secret),
                })
            }
        }
    }

    /// Loads the identity from `data_dir`. Returns `None` if there is no key file.
    ///
    /// # Errors
    ///
    /// [`IdentityError`] if the key file is unreadable or malformed.
    pub fn load(disk: &dyn Disk, data_dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = data_dir.join(FILE);
        let Some(text) = read(disk, &path)? else {
            return Ok(None);
        };
        let secret = hex::parse(text.trim_end()).ok_or(IdentityError::Malformed(path))?;
        Ok(Some(Self::new(secret)))
    }

    /// Creates an identity from `secret` without saving it.
    pub fn new(secret: [u8; 32]) -> Self {
        Self {
            key: SigningKey::from_bytes(&secret),
        }
    }

    /// Saves the key in `data_dir`, which must not hold a key file yet.
    ///
    /// # Errors
    ///
    /// [`IdentityError`] if the file cannot be written.
    pub fn keep(&self, disk: &dyn Disk, data_dir: &Path) -> Result<(), IdentityError> {
        create(disk, data_dir, &data_dir.join(FILE), self.key.as_bytes())
    }

    /// Returns the public key as an agent id. Erasures requested by this node's operator name it as
    /// the eraser.
    pub fn agent(&self) -> AgentId {
        AgentId(self.key.verifying_key().to_bytes())
    }

    /// The public key by which other nodes know this one.
    pub fn node_key(&self) -> NodeKey {
        NodeKey(self.key.verifying_key().to_bytes())
    }

    /// Signs a receipt for a record that this node has on its disk.
    pub fn vouch(&self, id: RecordId, received_at: Stamp, epoch: u64) -> StorageProof {
        StorageProof::sign(id, received_at, epoch, &self.key)
    }

    /// The secret key in PKCS #8 (RFC 8410), for the node's certificate only.
    pub(crate) fn pkcs8(&self) -> Vec<u8> {
        [PKCS8_ED25519.as_slice(), self.key.as_bytes()].concat()
    }

    /// Derives a single-purpose key from the secret key. `context` names the purpose and must be
    /// unique to the caller.
    pub fn derived_key(&self, context: &str) -> [u8; 32] {
        blake3::derive_key(context, self.key.as_bytes())
    }

    /// Derives the secret that authenticates operators on the node's own machine. Any user who can
    /// read the key file can compute it.
    pub fn machine_secret(&self) -> [u8; 32] {
        self.derived_key(MACHINE_SECRET)
    }

    /// The node's name: the first 16 hex digits of its public key.
    pub fn name(&self) -> String {
        self.agent().to_string().chars().take(16).collect()
    }
}

fn read(disk: &dyn Disk, path: &Path) -> Result<Option<String>, IdentityError> {
    let failed = |source| IdentityError::Io {
        doing: "read",
        path: path.to_owned(),
        source,
    };
    let bytes = match disk.read_small(path, FILE_BYTES_MAX) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
            return Err(IdentityError::Malformed(path.to_owned()));
        }
        bytes => bytes.map_err(failed)?,
    };
    String::from_utf8(bytes)
        .map(Some)
        .or(Err(IdentityError::Malformed(path.to_owned())))
}

fn create(
    disk: &dyn Disk,
    data_dir: &Path,
    path: &Path,
    secret: &[u8; 32],
) -> Result<(), IdentityError> {
    let written = disk.make_dirs(data_dir).and_then(|()| {
        let draft = path.with_extension("key.new");
        let mut line = Vec::with_capacity(65);
        hex::push(secret, &mut line);
        line.push(b'\n');
        let file = disk.create_private(&draft)?;
        file.write_all_at(&line, 0)?;
        file.sync_all()?;
        disk.rename(&draft, path)?;
        disk.sync_dir(data_dir)
    });
    written.map_err(|source| IdentityError::Io {
        doing: "write",
        path: path.to_owned(),
        source,
    })
}

fn shell_quoted(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}

/// Whether `dir` exists and is not empty, which means that a log was started there.
fn holds_files(disk: &dyn Disk, dir: &Path) -> bool {
    disk.list(dir).is_ok_and(|names| !names.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::disk::{DiskCrash, MemoryDisk};

    const DATA: &str = "/data";

    fn load(disk: &MemoryDisk, secret: u8) -> Result<NodeSecret, IdentityError> {
        NodeSecret::load_or_create(
            disk,
            DATA.as_ref(),
            &Path::new(DATA).join("wal"),
            [secret; 32],
        )
    }

    fn write(disk: &MemoryDisk, path: &str, bytes: &[u8]) {
        let path = Path::new(DATA).join(path);
        disk.make_dirs(path.parent().unwrap()).unwrap();
        disk.create(&path).unwrap().write_all_at(bytes, 0).unwrap();
    }

    #[test]
    fn an_identity_is_made_once_and_survives_a_power_failure() {
        let disk = MemoryDisk::new();
        let first = load(&disk, 1).unwrap();
        disk.crash(DiskCrash::DropUnsynced);
        assert_eq!(first.name(), load(&disk, 2).unwrap().name());
    }

    #[test]
    fn a_log_without_its_identity_is_refused() {
        let disk = MemoryDisk::new();
        write(&disk, "wal/MANIFEST", b"x");
        assert!(matches!(
            load(&disk, 1).unwrap_err(),
            IdentityError::LogWithoutIdentity { .. }
        ));
    }

    #[test]
    fn a_malformed_key_file_is_refused_and_not_changed() {
        for text in [b"not hex".as_slice(), b"", &[0xFF; 2000]] {
            let disk = MemoryDisk::new();
            write(&disk, FILE, text);
            assert!(matches!(
                load(&disk, 1).unwrap_err(),
                IdentityError::Malformed(_)
            ));
            assert_eq!(
                disk.file_length(&Path::new(DATA).join(FILE)).unwrap(),
                text.len() as u64
            );
        }
    }
}
