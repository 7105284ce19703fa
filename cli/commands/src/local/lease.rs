//! A lease that keeps the node of a data folder running.

use super::background::STOP_WAIT_MAX;
use super::folder::{LocalFolder, WriteObstacle};
use super::locks::FolderLock;
use super::readiness::{FolderReadiness, wait_until_ready};
use super::waiting::wait_for;
use super::{copy, curators, launch};
use crate::key::lookup::machine_key;
use model::AgentId;
use node::address_file::PublishedNode;
use signing::key_folder::{NamedKey, OWN_KEY};
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use stemedb_client::{AccessKey, NodeClient, TransientNode};
use terminal::connection::NodeArguments;
use terminal::console::warn;
use terminal::failure::CommandFailure;

/// How long to wait for a lease while the folder's previous node shuts down.
const LEASE_WAIT_MAX: Duration = STOP_WAIT_MAX.saturating_mul(2);

/// A running node, which does not stop by itself while this value exists.
#[derive(Debug)]
pub(super) struct NodeLease {
    pub(super) node: PublishedNode,
    /// The access key for the client listener.
    pub(super) key: AccessKey,
    /// Why the node runs on a temporary copy, if it does. `key` then allows no writes.
    obstacle: Option<WriteObstacle>,
    /// The access key with all rights.
    machine_key: AccessKey,
    /// The canonical path of the data folder that the user named.
    name: String,
    _lock: File,
}

/// Whether a command may change the database in a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FolderAccess {
    /// The command can do without writes, so a temporary copy will serve.
    Read,
    Write,
}

impl NodeLease {
    /// Takes a lease, creating the folder and starting the node if necessary. Also makes the
    /// default key in `keys` a curator.
    pub(super) fn take(
        folder: &LocalFolder,
        access: FolderAccess,
        at: &NodeArguments,
        keys: &Path,
    ) -> Result<Arc<Self>, CommandFailure> {
        if let Some(obstacle) = folder.start_obstacle() {
            return match access {
                FolderAccess::Read => Self::of_copy(folder, obstacle, at),
                FolderAccess::Write => Err(folder.unwritable(obstacle)),
            };
        }
        let setup = folder.create()?;
        let user = default_agent(keys)?;
        drop(setup);
        let lease = Arc::new(Self::of_listening_node(folder)?);
        match lease.prepare(folder, at, user) {
            // The node exited just after it was found, so try once more.
            Err(_) if !lease.is_running() => {
                let lease = Arc::new(Self::of_listening_node(folder)?);
                lease.prepare(folder, at, user).map(|()| lease)
            }
            prepared => prepared.map(|()| lease),
        }
    }

    /// Whether the node is running, and allows `access`.
    pub(super) fn serves(&self, access: FolderAccess) -> bool {
        self.is_running() && (access == FolderAccess::Read || self.obstacle.is_none())
    }

    /// Creates a client of the client listener, which keeps the lease alive.
    pub(super) fn client(
        self: &Arc<Self>,
        at: &NodeArguments,
    ) -> Result<NodeClient, CommandFailure> {
        let client = at
            .client(&self.node.urls.url)?
            .with_key(Some(self.key.clone()));
        Ok(client.bound_to(Arc::<Self>::clone(self)))
    }

    /// Creates a client of the admin listener, which has all rights and keeps the lease alive.
    pub(super) fn admin(
        self: &Arc<Self>,
        at: &NodeArguments,
    ) -> Result<NodeClient, CommandFailure> {
        Ok(self.unbound_admin(at)?.bound_to(Arc::<Self>::clone(self)))
    }

    fn unbound_admin(&self, at: &NodeArguments) -> Result<NodeClient, CommandFailure> {
        let admin = at.client(&self.node.urls.admin_url)?;
        Ok(admin.with_key(Some(self.machine_key.clone())))
    }

    fn of_copy(
        original: &LocalFolder,
        obstacle: WriteObstacle,
        at: &NodeArguments,
    ) -> Result<Arc<Self>, CommandFailure> {
        let mut temporary = copy::make(original, obstacle)?;
        let lease = Self::of_listening_node(&LocalFolder {
            path: temporary.path().to_owned(),
        })?;
        temporary.disable_cleanup(true); // the node deletes the copy
        warn(&format!(
            "reading a temporary copy of {original}: {obstacle}"
        ));
        let admin = lease.unbound_admin(at)?;
        if let FolderReadiness::Unready(why) =
            wait_until_ready(original, &lease.node, admin.clone())?
        {
            warn(&why);
        }
        Ok(Arc::new(Self {
            key: copy::reading_key(&admin, obstacle)?,
            obstacle: Some(obstacle),
            name: canonical_name(original)?,
            ..lease
        }))
    }

    fn of_listening_node(folder: &LocalFolder) -> Result<Self, CommandFailure> {
        let what = format!("the last node on {folder} to stop");
        let mut lock = wait_for(&what, LEASE_WAIT_MAX, || {
            FolderLock::Leases.try_take(folder)
        })?;
        lock.write_all(b"\n").ok(); // marks activity; on failure the node only stops sooner
        let node = launch::find_or_start(folder)?;
        let key = machine_key(&folder.path).ok_or_else(|| {
            CommandFailure::Failed(format!("cannot read the key of the node on {folder}"))
        })?;
        Ok(Self {
            node,
            key: key.clone(),
            obstacle: None,
            machine_key: key,
            name: canonical_name(folder)?,
            _lock: lock,
        })
    }

    /// Waits for the node, and appoints `user`. Fails only if the node is gone or silent.
    fn prepare(
        self: &Arc<Self>,
        folder: &LocalFolder,
        at: &NodeArguments,
        user: AgentId,
    ) -> Result<(), CommandFailure> {
        let admin = self.admin(at)?;
        if let FolderReadiness::Unready(why) = wait_until_ready(folder, &self.node, admin.clone())?
        {
            warn(&why);
        } else if let Err(error) = curators::appoint(folder, &admin, user) {
            let failure =
                CommandFailure::of("cannot grant the curator role to the default key", &error);
            if !self.is_running() {
                return Err(failure);
            }
            warn(&failure.to_string());
        }
        Ok(())
    }
}

impl TransientNode for NodeLease {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_running(&self) -> bool {
        self.node.is_running()
    }
}

fn canonical_name(folder: &LocalFolder) -> Result<String, CommandFailure> {
    let path = (folder.path.canonicalize()).map_err(|error| folder.unusable(&error))?;
    Ok(path.display().to_string())
}

/// The agent of the default key, which is created on first use.
fn default_agent(keys: &Path) -> Result<AgentId, CommandFailure> {
    let path = keys.join(OWN_KEY);
    if !path.exists() {
        NamedKey::generate("me")?.write(&path)?;
    }
    Ok(NamedKey::read(&path)?.agent_id())
}
