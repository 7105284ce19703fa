//! The place where backups are kept: a folder, or a bucket of an S3-compatible store.
//!
//! Each node has a folder with `pieces/` and `snapshots/`, and pins lie beside those folders. An
//! object appears as a whole or not at all. A piece never changes; a snapshot is replaced by
//! another one if a record is erased in it.

use super::key::{BackupKey, BackupKeys};
use super::layout::{self, LAYOUT, ListItem, ParsedRoot};
use super::{BackupPin, BackupSnapshot, SnapshotFile, SnapshotPiece};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use host::outside::OutsideVariables;
use node_world::{BlockingWorkers, BrokenWork, World};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutPayload};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::log::{CopyError, FrameReadError};

/// Objects longer than this are not read: a snapshot of this length names a million pieces.
const SNAPSHOT_BYTES_MAX: u64 = 256 << 20;
/// Maximum number of objects in one snapshot: enough for 16 TiB of log.
const OBJECTS_MAX: usize = 1 << 24;
/// How many pieces are fetched at once.
const PIECES_AT_ONCE: usize = 16;
/// For how long a command repeats a request that a bucket fails.
const COMMAND_RETRIES_FOR: Duration = Duration::from_secs(180);
/// For how long a node repeats such a request before it reports the failure. It keeps trying later.
const NODE_RETRIES_FOR: Duration = Duration::from_secs(10);
/// The size of a log whose snapshot has that many objects.
pub(crate) const LOG_BYTES_MAX: u64 = OBJECTS_MAX as u64 * super::snapshot::PIECE_BYTES_MAX as u64;

/// A folder or bucket that holds the backups of any number of nodes.
#[derive(Debug)]
pub(crate) struct BackupRepository {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
    keys: StoreKeys,
    /// The repository's local path; `None` for a bucket.
    folder: Option<PathBuf>,
    encryption: BackupKeys,
    /// How many more objects can be written or removed, in a test.
    #[cfg(test)]
    pub(super) changes_left: std::sync::atomic::AtomicUsize,
}

/// The top level of a repository, in ascending order.
#[derive(Debug)]
pub(super) struct RepositoryIndex {
    pub(super) nodes: Vec<String>,
    pub(super) pins: Vec<BackupPin>,
}

/// The copy of a segment, as far as its pieces could be read.
#[derive(Debug)]
pub(super) struct FetchedSegment {
    /// The bytes, with zeros in place of lost pieces.
    pub(super) bytes: Vec<u8>,
    /// The error of each lost piece.
    pub(super) lost: Vec<RepositoryError>,
}

/// Cache of lists by name. A node's snapshots share most of their lists.
pub(super) type ReadLists = BTreeMap<String, Vec<ListItem>>;

/// Whether credentials for the store were found. If not, that may be why it refuses requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreKeys {
    /// Credentials are set in the environment, or the repository is a folder and needs none.
    Given,
    /// No credentials for the object store are set.
    Missing,
    /// Credentials may be in AWS profile files, which StemeDB does not read.
    InFiles,
}

/// Variables that give credentials. Without any of them the client asks the machine for the role
/// that is assigned to it.
const SAYING_WHO: [&str; 4] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
];
/// Variables by which other programs find credentials in files.
const PROFILES: [&str; 4] = [
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_CONFIG_FILE",
];

/// Why a backup could not be written or read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RepositoryError {
    /// The node is stopping, or a worker panicked.
    #[error(transparent)]
    Interrupted(#[from] BrokenWork),
    /// The address is neither a folder nor a supported URL. Set another one.
    #[error("{0:?} is neither a folder nor an address like s3://bucket/folder")]
    Address(String, #[source] Box<dyn Error + Send + Sync>),
    /// No client can be made for the store. Correct the variable that the cause names.
    #[error("cannot open {0}")]
    Client(String, #[source] Box<dyn Error + Send + Sync>),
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
    /// The object was deleted. Its node copies it again if it runs; else restore from the backups
    /// of other nodes.
    #[error("{0} is missing")]
    Missing(String),
    /// The object is encrypted with a key that was not given. Name the file with that key.
    #[error("{name} is encrypted: backup.key_file must name a file with the key {key}")]
    Encrypted { name: String, key: String },
    /// The node was removed from the cluster, and still makes backups. Stop it, or wait a little.
    #[error(
        "{0} was removed from the cluster, but made a backup recently: stop that node, or \
        wait"
    )]
    Busy(String),
    /// A later release wrote this object. Use that release to read it.
    #[error("{name} has format {format}, and this release reads {LAYOUT}")]
    Later { name: String, format: u64 },
    /// The copy of this segment cannot be used; the cause says what to do.
    #[error("cannot use the copy of the segment {0}")]
    Copy(String, #[source] CopyError),
    /// This segment of the node's own log cannot be read. Check the disk.
    #[error("cannot read the segment {0} of the log")]
    Log(String, #[source] FrameReadError),
    /// A segment that was fetched cannot be written to the disk. Free some space there.
    #[error("cannot store the fetched segment {0}")]
    Download(String, #[source] io::Error),
}

impl RepositoryError {
    /// Whether the error concerns a single object and a retry will not help.
    pub(crate) fn is_lasting(&self) -> bool {
        matches!(
            self,
            Self::Damaged { .. } | Self::Missing(_) | Self::Encrypted { .. }
        )
    }
}

/// Whether an address of backups names a folder. A mistyped bucket, like `s3:/name`, does not.
pub(super) fn is_folder(address: &str) -> bool {
    !address.contains("://") && !address.starts_with("s3:")
}

impl BackupRepository {
    /// Opens a repository for a command. Unlike in [`BackupRepository::open`], a folder must
    /// already exist, and is not made.
    pub(crate) fn existing(
        world: &World,
        address: &str,
        encryption: BackupKeys,
    ) -> Result<Self, RepositoryError> {
        if is_folder(address) {
            std::fs::read_dir(address)
                .map_err(|error| RepositoryError::Folder(address.to_owned(), error))?;
        }
        Self::connect(world, address, encryption, COMMAND_RETRIES_FOR)
    }

    /// Opens the repository of a node.
    pub(crate) fn open(
        world: &World,
        address: &str,
        encryption: BackupKeys,
    ) -> Result<Self, RepositoryError> {
        Self::connect(world, address, encryption, NODE_RETRIES_FOR)
    }

    /// The repository at an address: a folder, or `s3://bucket/folder`. Credentials and region of
    /// S3 come from variables like `AWS_ACCESS_KEY_ID`, and from no file. `AWS_ENDPOINT` names a
    /// store other than Amazon's.
    fn connect(
        world: &World,
        address: &str,
        encryption: BackupKeys,
        retries_for: Duration,
    ) -> Result<Self, RepositoryError> {
        let unknown = |error: Box<dyn Error + Send + Sync>| {
            RepositoryError::Address(address.to_owned(), error)
        };
        let in_store = |store| Self {
            store,
            prefix: Path::default(),
            keys: StoreKeys::Given,
            folder: None,
            encryption,
            #[cfg(test)]
            changes_left: usize::MAX.into(),
        };
        if let Some(bucket) = &world.bucket {
            return Ok(in_store(Arc::clone(bucket)));
        }
        if is_folder(address) {
            let unusable = |error| RepositoryError::Folder(address.to_owned(), error);
            std::fs::create_dir_all(address).map_err(unusable)?;
            let folder =
                LocalFileSystem::new_with_prefix(address).map_err(|error| unknown(error.into()))?;
            return Ok(Self {
                folder: Some(address.into()),
                ..in_store(Arc::new(folder.with_fsync(true)))
            });
        }
        let url = address
            .parse()
            .map_err(|error: url::ParseError| unknown(error.into()))?;
        object_store::ObjectStoreScheme::parse(&url).map_err(|error| unknown(error.into()))?;
        let variables = OutsideVariables::of_process();
        let (store, prefix) = super::bucket::open(&url, &variables, retries_for)
            .map_err(|error| RepositoryError::Client(address.to_owned(), error))?;
        Ok(Self {
            prefix,
            keys: StoreKeys::among(&variables),
            ..in_store(store.into())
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

    /// Writes `bytes` to the backup repository as the object `name`.
    pub(crate) async fn put(&self, name: &str, bytes: Vec<u8>) -> Result<(), RepositoryError> {
        #[cfg(test)]
        self.change(name)?;
        let put = self
            .store
            .put(&self.place(name), PutPayload::from(bytes))
            .await;
        put.map(drop).map_err(self.failed("write", name))
    }

    /// Reads the object `name` from the backup repository.
    pub(crate) async fn get(&self, name: &str) -> Result<Vec<u8>, RepositoryError> {
        let found = match self.store.get(&self.place(name)).await {
            Err(object_store::Error::NotFound { .. }) => {
                return Err(RepositoryError::Missing(name.to_owned()));
            }
            found => found.map_err(self.failed("read", name))?,
        };
        if found.meta.size > SNAPSHOT_BYTES_MAX {
            return Err(RepositoryError::Damaged {
                name: name.to_owned(),
                what: "the object exceeds the size limit".to_owned(),
            });
        }
        Ok(found
            .bytes()
            .await
            .map_err(self.failed("read", name))?
            .into())
    }

    /// Removes objects from a folder; one that is gone already is no error.
    pub(crate) async fn remove(
        &self,
        folder: &str,
        names: Vec<String>,
    ) -> Result<(), RepositoryError> {
        for name in names {
            self.delete(&format!("{folder}/{name}")).await?;
        }
        Ok(())
    }

    async fn delete(&self, name: &str) -> Result<(), RepositoryError> {
        #[cfg(test)]
        self.change(name)?;
        match self.store.delete(&self.place(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(source) => Err(self.failed("remove", name)(source)),
        }
    }

    /// Removes the files of writes that a crash interrupted. No listing shows them, and they may
    /// hold erased records. A bucket has none.
    pub(super) async fn remove_unfinished(&self, node: &str) -> Result<(), RepositoryError> {
        let Some(folder) = self.folder.as_ref().map(|it| it.join(pieces(node))) else {
            return Ok(());
        };
        let remove = move || {
            let files = std::fs::read_dir(&folder).into_iter().flatten().flatten();
            files
                .filter(|file| file.file_name().as_encoded_bytes().contains(&b'#'))
                .try_for_each(|file| std::fs::remove_file(file.path()))
                .map_err(|error| RepositoryError::Folder(folder.display().to_string(), error))
        };
        BlockingWorkers::Threads.run(remove).await?
    }

    /// Lists the object names in a folder, in ascending order and without the folder prefix.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<String>, RepositoryError> {
        Ok(self.objects(folder).await?.into_keys().collect())
    }

    /// Lists the objects in a folder by name, with their sizes and versions.
    pub(super) async fn objects(
        &self,
        folder: &str,
    ) -> Result<BTreeMap<String, ObjectMeta>, RepositoryError> {
        let objects = self
            .store
            .list(Some(&self.place(folder)))
            .try_collect()
            .await;
        let objects: Vec<ObjectMeta> = objects.map_err(self.failed("list", folder))?;
        let named = |object: ObjectMeta| Some((object.location.filename()?.to_owned(), object));
        let objects = objects.into_iter().filter_map(named);
        Ok(objects
            .filter(|(name, _)| !host::is_system_file(name))
            .collect())
    }

    /// The names of the nodes that have backups, ascending.
    pub(crate) async fn nodes(&self) -> Result<Vec<String>, RepositoryError> {
        Ok(self.index().await?.nodes)
    }

    /// The pins of all clusters, by cluster and time.
    pub(crate) async fn pins(&self) -> Result<Vec<BackupPin>, RepositoryError> {
        Ok(self.index().await?.pins)
    }

    /// Lists the nodes and the pins, in one request.
    pub(super) async fn index(&self) -> Result<RepositoryIndex, RepositoryError> {
        let found = self.store.list_with_delimiter(Some(&self.prefix)).await;
        let found = found.map_err(self.failed("list", "the nodes"))?;
        let folders = found.common_prefixes.iter().filter_map(Path::filename);
        let pin = |object: &ObjectMeta| BackupPin::of_object(object.location.filename()?);
        let mut index = RepositoryIndex {
            nodes: folders.map(ToOwned::to_owned).collect(),
            pins: found.objects.iter().filter_map(pin).collect(),
        };
        index.nodes.sort_unstable();
        index.pins.sort_unstable();
        Ok(index)
    }

    /// Stores a pin, in place of any that its cluster has under that name.
    pub(super) async fn put_pin(&self, pin: &BackupPin) -> Result<(), RepositoryError> {
        self.put(&pin.object_name(), Vec::new()).await?;
        for other in self.pins().await? {
            if (&other.cluster, &other.name) == (&pin.cluster, &pin.name) && other != *pin {
                self.remove_pin(&other).await?;
            }
        }
        Ok(())
    }

    /// Removes a pin. The nodes then expire its snapshots like any others.
    pub(crate) async fn remove_pin(&self, pin: &BackupPin) -> Result<(), RepositoryError> {
        self.delete(&pin.object_name()).await
    }

    /// Returns the key that encrypts new backups, or `None` if no key is configured.
    pub(super) fn current_key(&self) -> Option<&BackupKey> {
        self.encryption.current()
    }

    /// Looks up the key `id` that the object `name` needs. Returns `None` if `id` is `None`.
    pub(super) fn key(
        &self,
        id: Option<&str>,
        name: &str,
    ) -> Result<Option<&BackupKey>, RepositoryError> {
        let unknown = |id: &str| RepositoryError::Encrypted {
            name: name.to_owned(),
            key: id.to_owned(),
        };
        id.map(|id| self.encryption.find(id).ok_or_else(|| unknown(id)))
            .transpose()
    }

    /// Reads a snapshot's head and note without verifying them, which needs no key.
    pub(super) async fn root(
        &self,
        node: &str,
        name: &str,
    ) -> Result<BackupSnapshot, RepositoryError> {
        let path = format!("{}/{name}", snapshots(node));
        let root = match layout::parse(&self.get(&path).await?).map_err(damaged(&path))? {
            ParsedRoot::Flat(snapshot) => return Ok(*snapshot),
            ParsedRoot::Tree(root) => root,
            ParsedRoot::Later(format) => return Err(RepositoryError::Later { name: path, format }),
        };
        let mut snapshot = BackupSnapshot {
            head: root.head,
            ..BackupSnapshot::default()
        };
        let mut entries = (root.items.into_iter()).filter(|it| matches!(it, ListItem::Entry(..)));
        (entries.try_for_each(|entry| snapshot.add(entry))).map_err(damaged(&path))?;
        Ok(snapshot)
    }

    /// Reads a node's snapshot, and verifies it against its root hash.
    pub(crate) async fn snapshot(
        &self,
        node: &str,
        name: &str,
    ) -> Result<BackupSnapshot, RepositoryError> {
        self.snapshot_with(node, name, &mut ReadLists::default())
            .await
    }

    /// Reads and verifies a node's snapshot, using `lists` as a cache.
    pub(super) async fn snapshot_with(
        &self,
        node: &str,
        name: &str,
        lists: &mut ReadLists,
    ) -> Result<BackupSnapshot, RepositoryError> {
        let path = format!("{}/{name}", snapshots(node));
        let name = name.to_owned();
        let root = match layout::parse(&self.get(&path).await?).map_err(damaged(&path))? {
            ParsedRoot::Flat(snapshot) => return Ok(BackupSnapshot { name, ..*snapshot }),
            ParsedRoot::Tree(root) => root,
            ParsedRoot::Later(format) => return Err(RepositoryError::Later { name: path, format }),
        };
        let key = self.key(root.head.key.as_deref(), &path)?;
        let root = root.checked(key).map_err(damaged(&path))?;
        let mut snapshot = BackupSnapshot {
            name,
            head: root.head,
            ..BackupSnapshot::default()
        };
        let mut stack: Vec<_> = root.items.into_iter().rev().collect();
        for _ in 0..OBJECTS_MAX {
            let Some(item) = stack.pop() else {
                return Ok(snapshot);
            };
            if let ListItem::List(list) = &item {
                if !lists.contains_key(&list.name) {
                    let items = serde_json::from_slice(&self.piece(node, list).await?);
                    let items = items.map_err(|error| damaged(&path)(error.to_string()))?;
                    lists.insert(list.name.clone(), items);
                }
                stack.extend(lists.get(&list.name).into_iter().flatten().rev().cloned());
            }
            snapshot.add(item).map_err(damaged(&path))?;
        }
        Err(damaged(&path)(
            "the snapshot references too many objects".to_owned(),
        ))
    }

    /// Writes a snapshot whose pieces are already stored: first the lists that are not in `stored`,
    /// then the root.
    pub(super) async fn put_snapshot(
        &self,
        node: &str,
        snapshot: &mut BackupSnapshot,
        stored: &mut BTreeSet<String>,
    ) -> Result<(), RepositoryError> {
        let path = format!("{}/{}", snapshots(node), snapshot.name);
        let objects = snapshot.encode(self.key(snapshot.head.key.as_deref(), &path)?);
        snapshot.lists.clear();
        for (list, bytes) in objects.lists {
            if !stored.contains(&list.name) {
                self.put_piece(node, &list, bytes).await?;
                stored.insert(list.name.clone());
            }
            snapshot.lists.push(list);
        }
        self.put(&path, objects.root).await
    }

    /// Writes a piece, encrypted with the key that it names.
    pub(super) async fn put_piece(
        &self,
        node: &str,
        piece: &SnapshotPiece,
        content: Vec<u8>,
    ) -> Result<(), RepositoryError> {
        let path = format!("{}/{}", pieces(node), piece.name);
        let object = match self.key(piece.key_id(), &path)? {
            Some(key) => key.encrypt(&content),
            None => content,
        };
        self.put(&path, object).await
    }

    /// Reads the pieces of a segment, and goes on past those that are lost.
    pub(super) async fn segment(
        &self,
        node: &str,
        file: &SnapshotFile,
    ) -> Result<FetchedSegment, RepositoryError> {
        let mut bytes = Vec::with_capacity(file.bytes() as usize);
        let mut lost = Vec::new();
        let reads = Vec::from_iter(file.pieces.iter().map(|piece| self.piece(node, piece)));
        let mut reads = stream::iter(reads).buffered(PIECES_AT_ONCE);
        for piece in &file.pieces {
            match reads.next().await.transpose() {
                Ok(content) => bytes.extend(content.unwrap_or_default()),
                Err(error) if error.is_lasting() => {
                    bytes.resize(bytes.len() + piece.bytes as usize, 0);
                    lost.push(error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(FetchedSegment { bytes, lost })
    }

    /// Reads and decrypts a piece, and verifies it against its hash.
    pub(crate) async fn piece(
        &self,
        node: &str,
        piece: &SnapshotPiece,
    ) -> Result<Vec<u8>, RepositoryError> {
        let path = format!("{}/{}", pieces(node), piece.name);
        let key = self.key(piece.key_id(), &path)?;
        let object = self.get(&path).await?;
        let content = match key {
            Some(key) => blake3::Hash::from_hex(&piece.blake3)
                .ok()
                .and_then(|hash| key.decrypt(&hash, &object)),
            None => Some(object),
        };
        content
            .filter(|content| piece.is(content, key))
            .ok_or_else(|| damaged(&path)("the content does not match its checksum".to_owned()))
    }
}

fn damaged(name: &str) -> impl FnOnce(String) -> RepositoryError + use<> {
    let name = name.to_owned();
    move |what| RepositoryError::Damaged { name, what }
}

/// Returns the folder in the backup repository that holds a node's snapshots.
pub(super) fn snapshots(node: &str) -> String {
    format!("{node}/snapshots")
}

/// Returns the folder in the backup repository that holds a node's data chunks (pieces).
pub(super) fn pieces(node: &str) -> String {
    format!("{node}/pieces")
}

impl StoreKeys {
    fn among(variables: &OutsideVariables) -> Self {
        let has_one = |names: [&str; 4]| names.iter().any(|name| variables.get(name).is_some());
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
    let keys = |given: &[(&str, &str)]| StoreKeys::among(&OutsideVariables::of(given.to_vec()));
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
