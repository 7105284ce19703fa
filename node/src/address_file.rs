//! The file in a data folder that says where its node listens.
//!
//! The node locks the file before renaming it into place, and holds the lock until it stops. An
//! unlocked file is ignored: a killed node's ports may belong to another process by now.

use serde::{Deserialize, Serialize};
use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

pub(crate) const FILE: &str = "addresses";
pub(crate) const DRAFT: &str = "addresses.part";

/// The URLs at which local programs reach a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct ListenerUrls {
    /// URL of the client listener.
    pub url: String,
    /// URL of the admin listener.
    pub admin_url: String,
    /// The node's process id.
    pub pid: u32,
}

/// A node that was running when its address file was read.
#[derive(Debug)]
pub struct PublishedNode {
    /// The node's URLs, valid while it runs.
    pub urls: ListenerUrls,
    file: File,
}

impl PublishedNode {
    /// The node that runs on this data folder, if any.
    ///
    /// # Errors
    ///
    /// Fails if the address file cannot be read or parsed.
    pub fn find(data_dir: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(data_dir.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        if !is_locked(&file) {
            return Ok(None);
        }
        let urls = serde_json::from_str(&io::read_to_string(&file)?)?;
        Ok(Some(Self { urls, file }))
    }

    /// Whether the node is still running and has not begun to shut down.
    pub fn is_running(&self) -> bool {
        is_locked(&self.file)
    }

    /// Blocks until the node stops.
    ///
    /// # Errors
    ///
    /// Fails if the address file cannot be locked.
    pub fn wait(&self) -> io::Result<()> {
        self.file.lock_shared()
    }
}

fn is_locked(file: &File) -> bool {
    matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock))
}

/// This node's locked address file, which is removed on drop.
pub(crate) struct AddressFile {
    path: PathBuf,
    _locked: File,
}

impl AddressFile {
    /// Publishes the addresses of the node that has opened this data folder.
    pub(crate) fn publish(
        data_dir: &Path,
        scheme: &str,
        client: SocketAddr,
        admin: SocketAddr,
    ) -> io::Result<Self> {
        let urls = ListenerUrls {
            url: format!("{scheme}://{}", reachable(client)),
            admin_url: format!("{scheme}://{}", reachable(admin)),
            pid: std::process::id(),
        };
        let draft = data_dir.join(DRAFT);
        let path = data_dir.join(FILE);
        let mut file = File::create(&draft)?;
        file.try_lock()?;
        file.write_all(&serde_json::to_vec(&urls)?)?;
        fs::rename(draft, &path)?;
        Ok(Self {
            path,
            _locked: file,
        })
    }
}

impl Drop for AddressFile {
    fn drop(&mut self) {
        fs::remove_file(&self.path).ok(); // an unlocked leftover is ignored
    }
}

/// Replaces a wildcard address such as `0.0.0.0` with loopback.
fn reachable(address: SocketAddr) -> SocketAddr {
    match address {
        _ if !address.ip().is_unspecified() => address,
        SocketAddr::V4(_) => (Ipv4Addr::LOCALHOST, address.port()).into(),
        SocketAddr::V6(_) => (Ipv6Addr::LOCALHOST, address.port()).into(),
    }
}
