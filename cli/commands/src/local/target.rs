//! The database that a command acts on: the target of `--url` and `--admin-url`.
//!
//! Commands get their clients only here. No client of an admin listener is handed out before the
//! two addresses have been checked against each other.

use super::folder::LocalFolder;
use super::lease::{FolderAccess, NodeLease};
use crate::addresses::{
    AddressAgreement, AddressPair, AdminPurpose, AgreementCheck, NamedDatabase,
};
use crate::key::lookup::{find_key, machine_key};
use merging::PlanConsent;
use node::settings::GivenFlags;
use signing::key_folder::KeyFolder;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use stemedb_client::NodeClient;
use terminal::connection::{AddressOrigin, NodeArguments};
use terminal::console::warn;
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
    /// The client of `--admin-url`, which is kept for the same reason.
    remote_admin: OnceLock<NodeClient>,
    /// The agreement of the two addresses, once it has been found enough for the command.
    admitted: OnceLock<AddressAgreement>,
}

/// The admin listener of a command's database.
#[derive(Debug)]
pub(crate) enum AdminListener {
    /// A client with the user's access key.
    Usable(NodeClient),
    /// The listener did not answer, so it is not known to which database it belongs.
    Silent(CommandFailure),
}

impl AdminListener {
    /// The client, or the reason why there is none.
    pub(crate) fn client(self) -> Result<NodeClient, CommandFailure> {
        match self {
            Self::Usable(client) => Ok(client),
            Self::Silent(why) => Err(why),
        }
    }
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
            remote_admin: OnceLock::new(),
            admitted: OnceLock::new(),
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

    /// A client of the admin listener, with the user's access key.
    pub(crate) fn admin(&self, purpose: AdminPurpose) -> Result<NodeClient, CommandFailure> {
        self.admin_listener(purpose)?.client()
    }

    /// The admin listener, for commands that can go on if it does not answer. Fails if it may
    /// belong to another database than the user means.
    pub(crate) fn admin_listener(
        &self,
        purpose: AdminPurpose,
    ) -> Result<AdminListener, CommandFailure> {
        let admin = self.unchecked_admin(purpose)?;
        let is_unchecked = self.admin_folder().is_none() && self.admitted.get().is_none();
        if is_unchecked && AgreementCheck::of(self.at.origins, purpose) != AgreementCheck::None {
            let agreement = match self.agreement(&admin) {
                Ok(agreement) => agreement,
                Err(why) => return Ok(AdminListener::Silent(why)),
            };
            self.addresses().admit(&agreement, purpose)?;
            self.admitted.get_or_init(|| agreement);
        }
        Ok(AdminListener::Usable(admin))
    }

    /// Like [`Self::admin`], for a command that can do without the listener. If the user has given
    /// only `--url`, whoever listens at the default admin address is not asked.
    pub(crate) fn admin_if_given(
        &self,
        purpose: AdminPurpose,
    ) -> Result<NodeClient, CommandFailure> {
        match self.may_ask_admin() {
            true => self.admin(purpose),
            false => Err(CommandFailure::Usage("--admin-url is not given".to_owned())),
        }
    }

    /// The admin address that a login at `--url` is for, unless it is another cluster's. That is an
    /// error only if the user typed it.
    pub(crate) fn admin_of_login(&self) -> Result<Option<NodeClient>, CommandFailure> {
        let purpose = AdminPurpose::default();
        let admin = self.unchecked_admin(purpose)?;
        if self.admin_folder().is_none()
            && let Ok(different @ AddressAgreement::Different(_)) = self.agreement(&admin)
        {
            if self.at.origins.admin == AddressOrigin::Flag {
                self.addresses().admit(&different, purpose)?;
            }
            return Ok(None);
        }
        Ok(Some(admin))
    }

    /// Like [`Self::reader`], for a command that acts through the admin listener. Fails unless
    /// `--url` leads to the same database.
    pub(crate) fn reader_beside_admin(&self) -> Result<NodeClient, CommandFailure> {
        let purpose = AdminPurpose {
            also_uses_url: true,
            ..AdminPurpose::default()
        };
        if self.admin_folder().is_none() {
            let agreement = self.agreement(&self.unchecked_admin(purpose)?)?;
            if !agreement.is_proven() {
                let why = "--url does not lead to the same cluster as --admin-url";
                return Err(CommandFailure::Failed(why.to_owned()));
            }
        }
        self.reader()
    }

    /// Whether the user has named the database by its admin address rather than by `--url`.
    pub(crate) fn is_named_by_admin(&self) -> bool {
        self.at.origins.admin > self.at.origins.url && self.admin_folder().is_none()
    }

    /// Whether the user typed `--admin-url` on this command line, and not `--url`.
    pub(crate) fn is_only_admin_typed(&self) -> bool {
        self.is_named_by_admin() && self.at.origins.admin == AddressOrigin::Flag
    }

    /// Names the database that [`Self::admin`] leads to.
    pub(crate) fn database(&self, purpose: AdminPurpose) -> Result<NamedDatabase, CommandFailure> {
        let admin = self.admin(purpose)?;
        let is_at_url = self.admitted.get().is_some_and(AddressAgreement::is_proven);
        Ok(NamedDatabase::at(&admin, is_at_url.then(|| self.url())))
    }

    /// Makes a folder that was typed as `--url` the data folder of a command that opens it without
    /// a node. `--data-dir` comes first.
    pub(crate) fn name_data_folder(&self, flags: &mut GivenFlags) {
        let is_named = flags.values.iter().any(|(key, _)| *key == "data_dir");
        if is_named || self.at.origins.url != AddressOrigin::Flag {
            return;
        }
        match &self.folder {
            Some(folder) => (flags.values).push(("data_dir", folder.path.display().to_string())),
            None => warn("--url is ignored: this command uses the folder that --data-dir names"),
        }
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
        // A wrong --admin-url must not stop a command that can do without it. The client itself
        // ignores the members of another cluster.
        if self.may_ask_admin()
            && let Ok(admin) = self.unchecked_admin(AdminPurpose::default())
        {
            client = client.learning_from(admin);
        }
        self.with_key(self.remote.get_or_init(|| client).clone())
    }

    /// The folder whose node has the admin listener. Only a typed `--admin-url` overrides it.
    fn admin_folder(&self) -> Option<&LocalFolder> {
        (self.folder.as_ref()).filter(|_| self.at.origins.admin != AddressOrigin::Flag)
    }

    /// False if the user gave a node's URL and no admin address. The default may be anybody's.
    fn may_ask_admin(&self) -> bool {
        self.folder.is_some()
            || self.at.origins.admin != AddressOrigin::Default
            || self.at.origins.url == AddressOrigin::Default
    }

    fn unchecked_admin(&self, purpose: AdminPurpose) -> Result<NodeClient, CommandFailure> {
        let admin = match self.admin_folder() {
            Some(folder) if purpose.only_inspects => {
                folder.must_exist()?;
                self.lease(folder, FolderAccess::Read)?.admin(&self.at)?
            }
            Some(folder) => self.lease(folder, FolderAccess::Write)?.admin(&self.at)?,
            None => self.remote_admin()?,
        };
        Ok(match purpose.only_inspects {
            true => admin,
            false => admin.reading_current(),
        })
    }

    fn remote_admin(&self) -> Result<NodeClient, CommandFailure> {
        let admin = match self.remote_admin.get() {
            Some(admin) => admin.clone(),
            None => self.at.client(&self.at.admin_url)?,
        };
        let admin = self.remote_admin.get_or_init(|| admin).clone();
        // The address may be that of the folder's own node, as `node open` prints it.
        let is_of_folder = |folder: &&LocalFolder| {
            let node = folder.running_node().ok().flatten();
            node.is_some_and(|node| node.urls.admin_url == admin.address())
        };
        match self.folder.as_ref().filter(is_of_folder) {
            Some(folder) => Ok(admin.with_key(machine_key(&folder.path))),
            None => self.with_key(admin),
        }
    }

    /// Compares `--url` with `admin`. Fails only if `admin` does not answer.
    fn agreement(&self, admin: &NodeClient) -> Result<AddressAgreement, CommandFailure> {
        let client = match self.folder {
            Some(_) => self.reader(),
            // Unlike `reader`, this client never fails over to the members that `admin` lists.
            None => self.at.client(&self.at.url),
        };
        match client {
            Ok(client) => Ok(AddressAgreement::find(&client, admin)?),
            Err(why) => Ok(AddressAgreement::Unknown(why.to_string())),
        }
    }

    fn addresses(&self) -> AddressPair<'_> {
        AddressPair {
            url: &self.at.url,
            admin_url: &self.at.admin_url,
            origins: self.at.origins,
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
