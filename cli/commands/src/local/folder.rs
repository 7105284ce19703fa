//! A data folder used in place of a node's address: how it is named and created, and where its
//! files are.

use super::locks::FolderLock;
use super::waiting::wait_for;
use crate::identity::secrets::new_access_key;
use crate::key::lookup::machine_key;
use node::address_file::PublishedNode;
use node_transport::identity::{self, IdentityError};
use signing::key_folder::write_new;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, io};
use terminal::failure::CommandFailure;

/// The subfolder for locks, the root key and the log. It is created first, and marks a database.
pub(super) const STATE: &str = "local-node";
pub(super) const SIGNING_KEYS: &str = "signing-keys";
pub(super) const SETTINGS: &str = "settings.toml";
pub(super) const PRIVATE: u32 = 0o700;
/// The free space without which no node is started on a folder.
const START_BYTES_MIN: usize = 1 << 20;
/// Timeout for another process to finish setting up the folder.
const SETUP_WAIT_MAX: Duration = Duration::from_secs(30);

/// A data folder, which need not exist yet.
#[derive(Clone, Debug)]
pub(super) struct LocalFolder {
    pub(super) path: PathBuf,
}

/// Why nothing can be written to a folder.
#[derive(Clone, Copy, Debug)]
pub(super) enum WriteObstacle {
    ReadOnly,
    NoSpace,
}

impl LocalFolder {
    /// Interprets a value of `--url` as a folder. `None` if it is not a path.
    pub(super) fn named_by(url: &str) -> Option<Self> {
        let is_folder = match url.split_once("://") {
            Some((scheme, _)) => scheme == "file",
            None => url.starts_with(['.', '/']) || url.starts_with("~/") || Path::new(url).is_dir(),
        };
        is_folder.then(|| Self::at(url))
    }

    /// The folder at a path or a `file://` URL. `~/` is expanded here, because a path in an AI
    /// agent's configuration never passes through a shell.
    pub(super) fn at(text: &str) -> Self {
        let path = match text.strip_prefix("file://") {
            Some(rest) => (url::Url::parse(text).ok())
                .and_then(|url| url.to_file_path().ok())
                .unwrap_or_else(|| rest.into()),
            None => (text.strip_prefix("~/").zip(std::env::home_dir()))
                .map_or_else(|| text.into(), |(rest, home)| home.join(rest)),
        };
        Self {
            path: std::path::absolute(&path).unwrap_or(path),
        }
    }

    /// The default folder of signing keys.
    pub(super) fn signing_keys(&self) -> PathBuf {
        self.path.join(SIGNING_KEYS)
    }

    /// The file of the root key, which makes the node require access keys. `None` for a folder that
    /// `serve` created.
    pub(super) fn root_key(&self) -> Option<PathBuf> {
        Some(self.state_file("root.key")).filter(|file| file.exists())
    }

    /// The paths of the node's current and previous log files.
    pub(super) fn logs(&self) -> [PathBuf; 2] {
        ["node.log", "node.log.1"].map(|name| self.state_file(name))
    }

    /// The user's settings for the node, if there are any.
    pub(super) fn settings(&self) -> Option<PathBuf> {
        Some(self.state_file(SETTINGS)).filter(|file| file.exists())
    }

    pub(super) fn state_file(&self, name: &str) -> PathBuf {
        self.path.join(STATE).join(name)
    }

    pub(super) fn running_node(&self) -> Result<Option<PublishedNode>, CommandFailure> {
        PublishedNode::find(&self.path).map_err(|error| self.unusable(&error))
    }

    /// Fails if the folder is missing: its name is then probably mistyped.
    pub(super) fn must_exist(&self) -> Result<(), CommandFailure> {
        match self
            .path
            .try_exists()
            .map_err(|error| self.unusable(&error))?
        {
            true => Ok(()),
            false => Err(CommandFailure::Usage(format!(
                "there is no folder {self}: check --url, or create a database by writing to it"
            ))),
        }
    }

    /// Why no node can be started on the folder's database, if it has one and no node is running.
    pub(super) fn start_obstacle(&self) -> Option<WriteObstacle> {
        let is_at_rest = self.has_node() && matches!(self.running_node(), Ok(None));
        is_at_rest.then(|| self.write_obstacle(START_BYTES_MIN))?
    }

    /// Why `bytes` cannot be written to the folder. It tries, since free space says nothing about
    /// quotas. Other errors are left to the operation that meets them.
    pub(super) fn write_obstacle(&self, bytes: usize) -> Option<WriteObstacle> {
        // The superuser could write in spite of the mode, but the owner's intent is clear.
        if fs::metadata(&self.path).ok()?.permissions().readonly() {
            return Some(WriteObstacle::ReadOnly);
        }
        let probe = tempfile::tempfile_in(&self.path);
        let kind = probe
            .and_then(|mut file| file.write_all(&vec![1; bytes]))
            .err()?
            .kind();
        if matches!(kind, ErrorKind::StorageFull | ErrorKind::QuotaExceeded) {
            return Some(WriteObstacle::NoSpace);
        }
        matches!(
            kind,
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem
        )
        .then_some(WriteObstacle::ReadOnly)
    }

    pub(super) fn unwritable(&self, obstacle: WriteObstacle) -> CommandFailure {
        CommandFailure::Failed(format!("cannot write to {self}: {obstacle}"))
    }

    /// Sets the folder up as a database if necessary. Returns the held [`FolderLock::Setup`] lock.
    pub(super) fn create(&self) -> Result<File, CommandFailure> {
        let unusable = |error| self.unusable(&error);
        let mut folders = DirBuilder::new();
        folders.recursive(true).mode(PRIVATE);
        folders.create(&self.path).map_err(unusable)?;
        if let Some(why) = self.refusal().map_err(unusable)? {
            return Err(CommandFailure::Usage(format!("{self} {why}")));
        }
        folders.create(self.path.join(STATE)).map_err(unusable)?;
        let what = format!("another program to set up {self}");
        let lock = wait_for(&what, SETUP_WAIT_MAX, || FolderLock::Setup.try_take(self))?;
        // A key would lock out the clients of a database that was served without one.
        if !self.has_node() && self.root_key().is_none() {
            fs::set_permissions(&self.path, Permissions::from_mode(PRIVATE)).map_err(unusable)?;
            fs::write(self.path.join(".gitignore"), "*\n").map_err(unusable)?;
            write_new(&self.state_file("root.key"), &new_access_key()?)?;
        }
        Ok(lock)
    }

    /// The reason why this folder must not be used as a database, or `None` if it may be.
    fn refusal(&self) -> io::Result<Option<String>> {
        if fs::metadata(&self.path)?.uid() != rustix::process::geteuid().as_raw() {
            return Ok(Some(
                "belongs to another user: name a folder of your own, or the address of a node"
                    .to_owned(),
            ));
        }
        let is_empty = fs::read_dir(&self.path)?
            .all(|entry| entry.is_ok_and(|entry| host::is_system_file(entry.file_name())));
        let is_usable = is_empty || self.path.join(STATE).is_dir() || self.has_node();
        let (log, key) = (self.path.join("wal"), self.path.join(identity::FILE));
        Ok((!is_usable).then(|| match log.is_dir() && !key.exists() {
            true => {
                let why = IdentityError::LogWithoutIdentity { log, key };
                format!("cannot be opened: {why}")
            }
            false => "has files, but no database: name a new or an empty folder".to_owned(),
        }))
    }

    fn has_node(&self) -> bool {
        machine_key(&self.path).is_some()
    }

    pub(super) fn unusable(&self, error: &io::Error) -> CommandFailure {
        CommandFailure::of(format!("cannot use the folder {self}"), error)
    }
}

impl fmt::Display for WriteObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ReadOnly => "the folder is read-only",
            Self::NoSpace => "the folder's disk has no space left",
        })
    }
}

impl fmt::Display for LocalFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.display().fmt(f)
    }
}
