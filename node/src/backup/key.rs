//! Encryption keys for backups.
//!
//! The file has comments, and a line of 64 hex digits for each key. The first key encrypts; the
//! others only open older backups. No key is ever written to a backup or to a log.
//!
//! An object is encrypted with XChaCha20-Poly1305. Its nonce is the beginning of the keyed BLAKE3
//! hash of its content, a synthetic IV. So equal content gives an equal object, which is uploaded
//! once, and different content never shares a nonce.

use chacha20poly1305::aead::Aead as _;
use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305, XNonce};
use model::hex;
use std::path::{Path, PathBuf};
use std::{fmt, io};
use storage::disk::Disk;

/// Maximum size of the key file, in bytes.
const FILE_BYTES_MAX: u64 = 16 << 10;
/// How many bytes longer an encrypted object is than its content.
pub(super) const TAG_BYTES: u64 = 16;

/// The keys in `backup.key_file`. Empty if that setting is unset; backups are then not encrypted.
#[derive(Clone, Debug, Default)]
pub struct BackupKeys(Vec<BackupKey>);

/// A backup encryption key. `Debug` shows only its id.
#[derive(Clone)]
pub(crate) struct BackupKey {
    /// The key's public id: 8 hex digits.
    pub(super) id: String,
    for_hashes: [u8; 32],
    for_cipher: [u8; 32],
}

/// Why the keys for backups cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BackupKeyError {
    /// The file is not a valid backup key file.
    #[error(
        "backup.key_file: {0} holds no key: lines of 64 lower-case hex digits, as `stemedb cluster \
         keygen --backup` makes them"
    )]
    Malformed(PathBuf),
    /// The file is missing or cannot be read, or everybody may read it. Check its permissions.
    #[error("backup.key_file: cannot read {0}")]
    Io(PathBuf, #[source] io::Error),
}

impl BackupKeys {
    /// Returns the text of a key file for `secret`, which must be random.
    pub fn file_text(secret: &[u8; 32]) -> String {
        format!(
            "# A StemeDB backup key, {}: no backup made with it can be read without it.\n{}\n",
            BackupKey::new(secret).id,
            blake3::Hash::from_bytes(*secret),
        )
    }

    /// Reads the key file. Returns no keys if `path` is `None`.
    pub(crate) fn read(disk: &dyn Disk, path: Option<&Path>) -> Result<Self, BackupKeyError> {
        let Some(path) = path else {
            return Ok(Self::default());
        };
        let bytes = disk.read_secret(path, FILE_BYTES_MAX);
        let bytes = bytes.map_err(|error| BackupKeyError::Io(path.to_owned(), error))?;
        Self::parse(&String::from_utf8_lossy(&bytes))
            .ok_or_else(|| BackupKeyError::Malformed(path.to_owned()))
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let lines = text.lines().map(str::trim);
        let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let keys = lines.map(|line| Some(BackupKey::new(&hex::parse(line)?)));
        let keys: Vec<_> = keys.collect::<Option<_>>()?;
        (!keys.is_empty()).then_some(Self(keys))
    }

    /// Returns the key that encrypts new backups, or `None` if no key is configured.
    pub(super) fn current(&self) -> Option<&BackupKey> {
        self.0.first()
    }

    pub(super) fn find(&self, id: &str) -> Option<&BackupKey> {
        self.0.iter().find(|key| key.id == id)
    }
}

/// Hashes `bytes` with BLAKE3. A keyed hash reveals nothing about them, and cannot be forged.
pub(super) fn hash(bytes: &[u8], key: Option<&BackupKey>) -> blake3::Hash {
    key.map_or_else(
        || blake3::hash(bytes),
        |key| blake3::keyed_hash(&key.for_hashes, bytes),
    )
}

impl BackupKey {
    fn new(secret: &[u8; 32]) -> Self {
        let id = blake3::derive_key("stemedb-v1 the name of a backup key", secret);
        let id = blake3::Hash::from_bytes(id).to_string();
        Self {
            id: id.chars().take(8).collect(),
            for_hashes: blake3::derive_key("stemedb-v1 the hashes of backups", secret),
            for_cipher: blake3::derive_key("stemedb-v1 the encryption of backups", secret),
        }
    }

    /// Encrypts `content`. Equal content gives equal output.
    pub(super) fn encrypt(&self, content: &[u8]) -> Vec<u8> {
        let nonce = nonce(&hash(content, Some(self)));
        let object = self.cipher().encrypt(&nonce, content);
        object.unwrap_or_else(|_| unreachable!("the cipher takes 256 GiB"))
    }

    /// Decrypts an object, given its content's keyed hash. Returns `None` if authentication fails.
    pub(super) fn decrypt(&self, hash: &blake3::Hash, object: &[u8]) -> Option<Vec<u8>> {
        self.cipher().decrypt(&nonce(hash), object).ok()
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new(&self.for_cipher.into())
    }
}

fn nonce(hash: &blake3::Hash) -> XNonce {
    let mut nonce = [0; 24];
    for (to, from) in nonce.iter_mut().zip(hash.as_bytes()) {
        *to = *from;
    }
    XNonce::from(nonce)
}

impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BackupKey({})", self.id)
    }
}

#[test]
fn the_first_key_encrypts_and_no_other_key_or_changed_byte_decrypts() {
    let text = [[1; 32], [2; 32]].map(|secret| BackupKeys::file_text(&secret));
    let keys = BackupKeys::parse(&text.concat()).unwrap();
    let key = keys.current().unwrap();
    assert!(text[0].contains(&key.id));
    let digest = hash(b"content", Some(key));
    let object = key.encrypt(b"content");
    assert_eq!(object.len() as u64, 7 + TAG_BYTES);
    assert_eq!(key.decrypt(&digest, &object).unwrap(), b"content");
    assert_eq!(keys.0[1].decrypt(&digest, &object), None);
    for place in 0..object.len() {
        let mut changed = object.clone();
        changed[place] ^= 1;
        assert_eq!(key.decrypt(&digest, &changed), None);
    }
    for wrong in ["", "# only a comment", "password", &(text.concat() + "ab")] {
        assert!(BackupKeys::parse(wrong).is_none(), "{wrong}");
    }
}
