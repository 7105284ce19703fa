//! The target of `--url`: a node's address, or a data folder.

use super::folder::LocalFolder;
use super::lease::{FolderAccess, NodeLease};
use crate::key::lookup::find_key;
use merging::PlanConsent;
use signing::key_folder::KeyFolder;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use stemedb_client::NodeClient;
use terminal::connection::NodeArguments;
use terminal::failure::CommandFailure;

/// The node that a command talks to. A folder's node is started only when a client is first needed.
#[derive(Debug)]
pub(crate) struct NodeTarget {
    /// The folder of signing keys.
    pub(crate) keys: PathBuf,
    /// The user's own key folder. Unlike `keys`, it is never inside a data folder.
    pub(crate) user_keys: PathBuf,
    at: NodeArguments,
    folder: Option<LocalFolder>,
    lease: Mutex<Option<Arc<NodeLease>>>,
    /// The client of `--url`. It is kept so that the MCP server remembers a failover.
    remote: OnceLock<NodeClient>,
}

impl NodeTarget {
    /// Resolves the target from the flags, without creating or starting anything.
    pub(crate) fn new(at: &NodeArguments, key_dir: Option<&Path>) -> Self {
        let folder = LocalFolder::named_by(&at.url);
        let default = || KeyFolder::default_path(|name| std::env::var(name).ok());
        let user_keys = key_dir.map_or_else(default, Path::to_owned);
        let keys = match (key_dir, &folder) {
            (None, Some(folder)) => folder.signing_keys(),
            (Some(_), _) | (None, None) => user_keys.clone(),
        };
        Self {
            keys,
            user_keys,
            at: at.clone(),
            folder,
            lease: Mutex::default(),
            remote: OnceLock::new(),
        }
    }

    /// The value of `--url`, for commands that are printed.
    pub(crate) fn url(&self) -> &str {
        &self.at.url
    }

    /// Whether the target is a data folder.
    pub(crate) fn is_folder(&self) -> bool {
        self.folder.is_some()
    }

    /// A client of the node's client listener, with the user's access key. Its reads are current
    /// or fail, so a command may write on the strength of them.
    pub(crate) fn client(&self) -> Result<NodeClient, CommandFailure> {
        Ok(self.client_for(FolderAccess::Write)?.reading_current())
    }

    /// A client for commands that never write. It accepts stale answers, with a warning.
    pub(crate) fn reader(&self) -> Result<NodeClient, CommandFailure> {
        self.must_exist()?;
        self.lenient_client()
    }

    /// A client for programs that read and may write. It accepts stale answers, and opens a
    /// read-only folder, where its writes then fail.
    pub(crate) fn lenient_client(&self) -> Result<NodeClient, CommandFailure> {
        self.client_for(FolderAccess::Read)
    }

    /// A client of the node's admin listener, with the user's access key.
    pub(crate) fn admin(&self) -> Result<NodeClient, CommandFailure> {
        Ok(self.admin_for(FolderAccess::Write)?.reading_current())
    }

    /// A client of the admin listener. Unless it `is_needed`, returns `None` if the listener cannot
    /// be used, or may belong to another cluster than `--url`.
    pub(crate) fn admin_if_related(
        &self,
        is_needed: bool,
    ) -> Result<Option<NodeClient>, CommandFailure> {
        if is_needed {
            return self.admin().map(Some);
        }
        let is_related = self.folder.is_some() || !self.at.is_admin_unrelated;
        Ok(is_related.then(|| self.admin().ok()).flatten())
    }

    /// A client of the admin listener for commands that change nothing.
    pub(crate) fn inspector(&self) -> Result<NodeClient, CommandFailure> {
        self.must_exist()?;
        self.admin_for(FolderAccess::Read)
    }

    /// Fails if the target is a missing folder. For commands that have no use for a new database.
    pub(crate) fn must_exist(&self) -> Result<(), CommandFailure> {
        self.folder.iter().try_for_each(LocalFolder::must_exist)
    }

    fn client_for(&self, access: FolderAccess) -> Result<NodeClient, CommandFailure> {
        if let Some(folder) = &self.folder {
            return self.lease(folder, access)?.client(&self.at);
        }
        if let Some(client) = self.remote.get() {
            return self.with_key(client.clone());
        }
        let mut client = self.at.client(&self.at.url)?;
        // A wrong --admin-url must not stop a command that can do without it.
        if !self.at.is_admin_unrelated
            && let Ok(admin) = self.admin()
        {
            client = client.learning_from(admin);
        }
        self.with_key(self.remote.get_or_init(|| client).clone())
    }

    fn admin_for(&self, access: FolderAccess) -> Result<NodeClient, CommandFailure> {
        match &self.folder {
            Some(folder) => self.lease(folder, access)?.admin(&self.at),
            None => self.with_key(self.at.client(&self.at.admin_url)?),
        }
    }

    /// Returns the key folder after setting up the data folder, if any. For commands that write
    /// keys before they contact the node.
    pub(crate) fn writable_keys(&self) -> Result<PathBuf, CommandFailure> {
        if let Some(folder) = &self.folder
            && folder.start_obstacle().is_none()
        {
            folder.create()?;
        }
        Ok(self.keys.clone())
    }

    /// The folder for journals of this database. A data folder keeps its own, because several may
    /// share one `--key-dir`.
    pub(crate) fn journal_folder(&self) -> PathBuf {
        (self.folder.as_ref()).map_or_else(|| self.keys.clone(), LocalFolder::signing_keys)
    }

    /// Notes what the use of a data folder involves, for a folder that a plan may have brought
    /// along.
    pub(crate) fn note_folder_steps(&self, consent: &mut PlanConsent) {
        let Some(folder) = &self.folder else {
            return;
        };
        consent.note_folder(&folder.path);
        if let Some(settings) = folder.settings() {
            let contents = blake3::hash(&std::fs::read(&settings).unwrap_or_default()).to_hex();
            let version = contents.split_at(16).0;
            let path = settings.display();
            consent.note_step(format!(
                "run its node with the settings in {path} (version {version})"
            ));
        }
    }

    fn with_key(&self, client: NodeClient) -> Result<NodeClient, CommandFailure> {
        let key = find_key(&self.at, client.address(), &self.keys)?;
        Ok(client.with_key(key))
    }

    fn lease(
        &self,
        folder: &LocalFolder,
        access: FolderAccess,
    ) -> Result<Arc<NodeLease>, CommandFailure> {
        let mut held = host::lock(&self.lease);
        let lease = match held.take().filter(|lease| lease.serves(access)) {
            Some(lease) => lease,
            None => NodeLease::take(folder, access, &self.at, &self.keys)?,
        };
        Ok(Arc::clone(held.insert(lease)))
    }
}
