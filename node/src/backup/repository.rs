//! The place where backups are kept: a folder, or a bucket of an S3-compatible store.
//!
//! Each node has a folder with `pieces/` and `snapshots/`. An object appears as a whole or not at
//! all. A piece never changes; a snapshot is replaced by another one if a record is erased in it.

use super::snapshot::{BackupSnapshot, FORMAT};
use futures_util::{StreamExt, TryStreamExt};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload};
use std::error::Error;
use std::ffi::OsString;
use std::io;

/// Objects longer than this are not read: a snapshot of this length names a million pieces.
const SNAPSHOT_BYTES_MAX: u64 = 256 << 20;

/// A place for the backups of any number of nodes.
#[derive(Debug)]
pub(crate) struct BackupRepository {
    store: Box<dyn ObjectStore>,
    prefix: Path,
    keys: StoreKeys,
    /// How many more objects can be written or removed, in a test.
    #[cfg(test)]
    pub(super) changes_left: std::sync::atomic::AtomicUsize,
}

/// Whether credentials for the store were found. If not, that may be why it refuses requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreKeys {
    /// A variable gives them; or the repository is a folder, which needs none.
    Given,
    /// There are none.
    Missing,
    /// They may be in files, which are not read.
    InFiles,
}

/// Variables that give credentials. Without any of them the client asks the machine for the role
/// that is assigned to it.
const SAYING_WHO: [&str; 4] = [
    "aws_access_key_id",
    "aws_web_identity_token_file",
    "aws_container_credentials_relative_uri",
    "aws_container_credentials_full_uri",
];
/// Variables by which other programs find credentials in files.
const PROFILES: [&str; 4] = [
    "aws_profile",
    "aws_default_profile",
    "aws_shared_credentials_file",
    "aws_config_file",
];

/// Why a backup could not be written or read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RepositoryError {
    /// The address is neither a folder nor a supported URL. Set another one.
    #[error("{0:?} is neither a folder nor an address like s3://bucket/folder")]
    Address(String, #[source] Box<dyn Error + Send + Sync>),
    /// The folder does not exist, or cannot be made. Check its name and permissions.
    #[error("cannot use the folder {0}")]
    Folder(String, #[source] io::Error),
    /// The store failed or refused the request. Try again; check the address, permissions and
    /// credentials.
    #[error("cannot {doing} {name}{}", .keys.hint())]
    Store {
        doing: &'static str,
        name: String,
        keys: StoreKeys,
        source: object_store::Error,
    },
    /// The object is not what was written: it is damaged, or from another program. Restore from
    /// another node's backup, or an older one.
    #[error("{name} is damaged: {what}")]
    Damaged { name: String, what: String },
    /// The node was removed from the cluster, and still makes backups. Stop it, or wait a little.
    #[error("{0} was removed from the cluster, and made backups until just now")]
    Busy(String),
    /// A later release wrote it. Use that release.
    #[error("{name} is of format {format}, and this release reads {FORMAT}")]
    Later { name: String, format: u16 },
}

impl BackupRepository {
    /// Opens a repository for reading. Unlike in [`BackupRepository::open`], a folder must already
    /// exist, and is not made.
    pub(crate) fn existing(address: &str) -> Result<Self, RepositoryError> {
        if !address.contains("://") {
            std::fs::read_dir(address)
                .map_err(|error| RepositoryError::Folder(address.to_owned(), error))?;
        }
        Self::open(address)
    }

    /// The repository at an address: a folder, or `s3://bucket/folder`. Credentials and region of
    /// S3 come from variables like `AWS_ACCESS_KEY_ID`, and from no file. `AWS_ENDPOINT` names a
    /// store other than Amazon's.
    pub(crate) fn open(address: &str) -> Result<Self, RepositoryError> {
        let unknown = |error: Box<dyn Error + Send + Sync>| {
            RepositoryError::Address(address.to_owned(), error)
        };
        if !address.contains("://") {
            let unusable = |error| RepositoryError::Folder(address.to_owned(), error);
            std::fs::create_dir_all(address).map_err(unusable)?;
            let folder =
                LocalFileSystem::new_with_prefix(address).map_err(|error| unknown(error.into()))?;
            return Ok(Self {
                store: Box::new(folder.with_fsync(true)),
                prefix: Path::default(),
                keys: StoreKeys::Given,
                #[cfg(test)]
                changes_left: usize::MAX.into(),
            });
        }
        // The client needs a cryptography provider for the whole process; a second call changes
        // nothing.
        rustls::crypto::ring::default_provider()
            .install_default()
            .ok();
        let url = address
            .parse()
            .map_err(|error: url::ParseError| unknown(error.into()))?;
        let variables = variables(std::env::vars_os());
        let keys = StoreKeys::among(&variables);
        let (store, prefix) =
            object_store::parse_url_opts(&url, variables).map_err(|error| unknown(error.into()))?;
        Ok(Self {
            store,
            prefix,
            keys,
            #[cfg(test)]
            changes_left: usize::MAX.into(),
        })
    }

    /// Fails once a test allows no more changes.
    #[cfg(test)]
    fn change(&self, name: &str) -> Result<(), RepositoryError> {
        use std::sync::atomic::Ordering::Relaxed;
        let left = self
            .changes_left
            .try_update(Relaxed, Relaxed, |left| left.checked_sub(1));
        if left.is_ok() {
            return Ok(());
        }
        Err(RepositoryError::Damaged {
            name: name.to_owned(),
            what: "the test ends here".to_owned(),
        })
    }

    fn failed(
        &self,
        doing: &'static str,
        name: &str,
    ) -> impl FnOnce(object_store::Error) -> RepositoryError + use<> {
        let name = name.to_owned();
        let keys = self.keys;
        move |source| RepositoryError::Store {
            doing,
            name,
            keys,
            source,
        }
    }

    fn place(&self, name: &str) -> Path {
        name.split('/')
            .fold(self.prefix.clone(), |path, part| path.join(part))
    }

    /// Writes an object.
    pub(crate) async fn put(&self, name: &str, bytes: Vec<u8>) -> Result<(), RepositoryError> {
        #[cfg(test)]
        self.change(name)?;
        let put = self
            .store
            .put(&self.place(name), PutPayload::from(bytes))
            .await;
        put.map(drop).map_err(self.failed("write", name))
    }

    /// The bytes of an object.
    pub(crate) async fn get(&self, name: &str) -> Result<Vec<u8>, RepositoryError> {
        let found = self
            .store
            .get(&self.place(name))
            .await
            .map_err(self.failed("read", name))?;
        if found.meta.size > SNAPSHOT_BYTES_MAX {
            return Err(RepositoryError::Damaged {
                name: name.to_owned(),
                what: "it is too long".to_owned(),
            });
        }
        Ok(found
            .bytes()
            .await
            .map_err(self.failed("read", name))?
            .into())
    }

    /// Removes objects; one that is gone already is no error.
    pub(crate) async fn remove(&self, names: Vec<String>) -> Result<(), RepositoryError> {
        for name in names {
            #[cfg(test)]
            self.change(&name)?;
            match self.store.delete(&self.place(&name)).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(source) => return Err(self.failed("remove", &name)(source)),
            }
        }
        Ok(())
    }

    /// The names of the objects in a folder, ascending, without the folder's.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<String>, RepositoryError> {
        let place = self.place(folder);
        let objects = self
            .store
            .list(Some(&place))
            .map(|object| object.map(|object| object.location));
        let objects: Vec<Path> = objects
            .try_collect()
            .await
            .map_err(self.failed("list", folder))?;
        let mut names: Vec<_> = objects
            .iter()
            .filter_map(|path| path.filename())
            .map(ToOwned::to_owned)
            .collect();
        names.sort_unstable();
        Ok(names)
    }

    /// The names of the nodes that have backups, ascending.
    pub(crate) async fn nodes(&self) -> Result<Vec<String>, RepositoryError> {
        let found = self
            .store
            .list_with_delimiter(Some(&self.prefix))
            .await
            .map_err(self.failed("list", "the nodes"))?;
        let mut nodes: Vec<_> = found
            .common_prefixes
            .iter()
            .filter_map(|path| path.filename())
            .map(ToOwned::to_owned)
            .collect();
        nodes.sort_unstable();
        Ok(nodes)
    }

    /// The newest backup of a node, if there is one.
    pub(crate) async fn newest(
        &self,
        node: &str,
    ) -> Result<Option<BackupSnapshot>, RepositoryError> {
        match self.list(&snapshots(node)).await?.last() {
            Some(name) => self.snapshot(node, name).await.map(Some),
            None => Ok(None),
        }
    }

    /// A backup of a node, checked against its root.
    pub(crate) async fn snapshot(
        &self,
        node: &str,
        name: &str,
    ) -> Result<BackupSnapshot, RepositoryError> {
        let name = format!("{}/{name}", snapshots(node));
        let bytes = self.get(&name).await?;
        let damaged = |what: String| RepositoryError::Damaged {
            name: name.clone(),
            what,
        };
        let value: serde_json::Value =
            serde_json::from_slice(&bytes).map_err(|error| damaged(error.to_string()))?;
        let format = value
            .get("format")
            .and_then(serde_json::Value::as_u64)
            .unwrap_or(0);
        if format > u64::from(FORMAT) {
            return Err(RepositoryError::Later {
                name,
                format: u16::try_from(format).unwrap_or(u16::MAX),
            });
        }
        BackupSnapshot::read(&bytes).map_err(damaged)
    }

    /// Writes a piece of a node's log.
    pub(crate) async fn put_piece(
        &self,
        node: &str,
        piece: &super::SnapshotPiece,
        bytes: Vec<u8>,
    ) -> Result<(), RepositoryError> {
        self.put(&format!("{}/{}", pieces(node), piece.name), bytes)
            .await
    }

    /// The bytes of a piece, checked against its hash.
    pub(crate) async fn piece(
        &self,
        node: &str,
        piece: &super::SnapshotPiece,
    ) -> Result<Vec<u8>, RepositoryError> {
        let name = format!("{}/{}", pieces(node), piece.name);
        let bytes = self.get(&name).await?;
        if piece.is(&bytes) {
            return Ok(bytes);
        }
        Err(RepositoryError::Damaged {
            name,
            what: "its bytes are not those that were written".to_owned(),
        })
    }
}

/// The folder of a node's snapshots.
pub(super) fn snapshots(node: &str) -> String {
    format!("{node}/snapshots")
}

/// The folder of a node's pieces.
pub(super) fn pieces(node: &str) -> String {
    format!("{node}/pieces")
}

/// The variables for the store, with their names in lower case. Empty ones count as not set.
fn variables(all: impl Iterator<Item = (OsString, OsString)>) -> Vec<(String, String)> {
    let texts =
        all.filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let of_store = texts.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty());
    of_store
        .map(|(name, value)| (name.to_lowercase(), value))
        .collect()
}

impl StoreKeys {
    fn among(variables: &[(String, String)]) -> Self {
        let has_one = |names: [&str; 4]| {
            variables
                .iter()
                .any(|(name, _)| names.contains(&name.as_str()))
        };
        match (has_one(SAYING_WHO), has_one(PROFILES)) {
            (true, _) => Self::Given,
            (false, true) => Self::InFiles,
            (false, false) => Self::Missing,
        }
    }

    /// Advice about credentials, as the end of an error message.
    fn hint(self) -> &'static str {
        match self {
            Self::Given => "",
            Self::Missing => {
                " (AWS_ACCESS_KEY_ID is not set: without it, only a role assigned to this machine \
                 gives access)"
            }
            Self::InFiles => {
                " (AWS_PROFILE and files below ~/.aws are not read: set AWS_ACCESS_KEY_ID and \
                 AWS_SECRET_ACCESS_KEY, which `aws configure export-credentials --format env` \
                 prints)"
            }
        }
    }
}

#[test]
fn credentials_are_read_from_variables_only() {
    use std::os::unix::ffi::OsStringExt as _;
    let keys = |given: &[(&str, &str)]| {
        let strange = (
            OsString::from_vec(b"AWS_\xff".to_vec()),
            OsString::from_vec(b"\xff".to_vec()),
        );
        let given = given
            .iter()
            .map(|(name, value)| (OsString::from(name), OsString::from(value)));
        StoreKeys::among(&variables(given.chain([strange])))
    };
    assert_eq!(
        keys(&[("AWS_ACCESS_KEY_ID", "x"), ("AWS_PROFILE", "x")]),
        StoreKeys::Given
    );
    assert_eq!(
        keys(&[("AWS_ACCESS_KEY_ID", ""), ("AWS_PROFILE", "x")]),
        StoreKeys::InFiles
    );
    assert_eq!(keys(&[("PROFILE", "x")]), StoreKeys::Missing);
}
