//! A lease that keeps the node of a data folder running.

use super::background::STOP_WAIT_MAX;
use super::folder::LocalFolder;
use super::locks::FolderLock;
use super::waiting::wait_for;
use super::{curators, launch};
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

/// How long to wait for the node to be ready. The command then runs anyway, so that `status` can
/// show the problem.
const READY_WAIT_MAX: Duration = Duration::from_secs(30);
/// How long to wait for a lease while the folder's previous node shuts down.
const LEASE_WAIT_MAX: Duration = STOP_WAIT_MAX.saturating_mul(2);

/// A running node, which does not stop by itself while this value exists.
#[derive(Debug)]
pub(super) struct NodeLease {
    pub(super) node: PublishedNode,
    pub(super) key: AccessKey,
    /// The canonical path of the node's data folder.
    name: String,
    _lock: File,
}

impl NodeLease {
    /// Takes a lease, creating the folder and starting the node if necessary. Also makes the
    /// default key in `keys` a curator.
    pub(super) fn take(
        folder: &LocalFolder,
        at: &NodeArguments,
        keys: &Path,
    ) -> Result<Arc<Self>, CommandFailure> {
        let setup = folder.create()?;
        let user = default_agent(keys)?;
        drop(setup);
        let lease = Self::of_listening_node(folder)?;
        match lease.prepare(folder, at, user) {
            Ok(()) => Ok(lease),
            // The node exited just after it was found, so try once more.
            Err(_) if !lease.is_running() => {
                let lease = Self::of_listening_node(folder)?;
                lease.prepare(folder, at, user).map(|()| lease)
            }
            Err(failure) => {
                warn(&failure.to_string());
                Ok(lease)
            }
        }
    }

    /// Creates a client with full rights for one of the node's listeners. The client keeps the
    /// lease alive.
    pub(super) fn client(
        self: &Arc<Self>,
        at: &NodeArguments,
        url: &str,
    ) -> Result<NodeClient, CommandFailure> {
        let client = at.client(url)?.with_key(Some(self.key.clone()));
        Ok(client.bound_to(Arc::<Self>::clone(self)))
    }

    fn of_listening_node(folder: &LocalFolder) -> Result<Arc<Self>, CommandFailure> {
        let what = format!("the last node on {folder} to stop");
        let mut lock = wait_for(&what, LEASE_WAIT_MAX, || {
            FolderLock::Leases.try_take(folder)
        })?;
        lock.write_all(b"\n").ok(); // marks activity; on failure the node only stops sooner
        let node = launch::find_or_start(folder)?;
        let key = machine_key(&folder.path).ok_or_else(|| {
            CommandFailure::Failed(format!("cannot read the key of the node on {folder}"))
        })?;
        let path = (folder.path.canonicalize()).map_err(|error| folder.unusable(&error))?;
        Ok(Arc::new(Self {
            node,
            key,
            name: path.display().to_string(),
            _lock: lock,
        }))
    }

    fn prepare(
        self: &Arc<Self>,
        folder: &LocalFolder,
        at: &NodeArguments,
        user: AgentId,
    ) -> Result<(), CommandFailure> {
        let admin = self.client(at, &self.node.urls.admin_url)?;
        let what = format!("the node on {folder} to be ready");
        wait_for(&what, READY_WAIT_MAX, || {
            Ok(admin.get("/v1/ready", &[])?.is_success().then_some(()))
        })?;
        curators::appoint(folder, &admin, user).map_err(|error| {
            CommandFailure::of("cannot grant the curator role to the default key", &error)
        })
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

/// The agent of the default key, which is created on first use.
fn default_agent(keys: &Path) -> Result<AgentId, CommandFailure> {
    let path = keys.join(OWN_KEY);
    if !path.exists() {
        NamedKey::generate("me")?.write(&path)?;
    }
    Ok(NamedKey::read(&path)?.agent_id())
}
