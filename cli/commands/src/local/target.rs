//! The target of `--url`: a node's address, or a data folder.

use super::folder::LocalFolder;
use super::lease::NodeLease;
use crate::key::lookup::find_key;
use node::address_file::ListenerUrls;
use signing::key_folder::KeyFolder;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;
use terminal::connection::NodeArguments;
use terminal::failure::CommandFailure;

/// The node that a command talks to. A folder's node is started only when a client is first needed.
#[derive(Debug)]
pub(crate) struct NodeTarget {
    /// The folder of signing keys.
    pub(crate) keys: PathBuf,
    at: NodeArguments,
    folder: Option<LocalFolder>,
    lease: Mutex<Option<Arc<NodeLease>>>,
}

impl NodeTarget {
    /// Resolves the target from the flags, without creating or starting anything.
    pub(crate) fn new(at: &NodeArguments, key_dir: Option<&Path>) -> Self {
        let folder = LocalFolder::named_by(&at.url);
        let keys = match (key_dir, &folder) {
            (Some(given), _) => given.to_owned(),
            (None, Some(folder)) => folder.signing_keys(),
            (None, None) => KeyFolder::default_path(|name| std::env::var(name).ok()),
        };
        Self {
            keys,
            at: at.clone(),
            folder,
            lease: Mutex::default(),
        }
    }

    /// A client of the node's client listener, with the user's access key.
    pub(crate) fn client(&self) -> Result<NodeClient, CommandFailure> {
        self.reach(&self.at.url, |urls| &urls.url)
    }

    /// A client of the node's admin listener, with the user's access key.
    pub(crate) fn admin(&self) -> Result<NodeClient, CommandFailure> {
        self.reach(&self.at.admin_url, |urls| &urls.admin_url)
    }

    /// Returns the key folder after setting up the data folder, if any. For commands that write
    /// keys before they contact the node.
    pub(crate) fn writable_keys(&self) -> Result<PathBuf, CommandFailure> {
        if let Some(folder) = &self.folder {
            folder.create()?;
        }
        Ok(self.keys.clone())
    }

    /// The folder for journals of this database. A data folder keeps its own, because several may
    /// share one `--key-dir`.
    pub(crate) fn journal_folder(&self) -> PathBuf {
        (self.folder.as_ref()).map_or_else(|| self.keys.clone(), LocalFolder::signing_keys)
    }

    fn reach(
        &self,
        address: &str,
        listener: fn(&ListenerUrls) -> &String,
    ) -> Result<NodeClient, CommandFailure> {
        let Some(folder) = &self.folder else {
            let key = find_key(&self.at, address, &self.keys)?;
            return Ok(self.at.client(address)?.with_key(key));
        };
        let mut held = host::lock(&self.lease);
        let lease = match held.take().filter(|lease| lease.node.is_running()) {
            Some(lease) => lease,
            None => NodeLease::take(folder, &self.at, &self.keys)?,
        };
        let lease = held.insert(lease);
        lease.client(&self.at, listener(&lease.node.urls))
    }
}
