//! An instruction that a node leaves for its next start. It applies only to the node that wrote it.

use super::restore::unattended;
use crate::data_folder::{self, FETCHED_BACKUPS, NEXT_START};
use crate::failure::NodeFailure;
use crate::founding_file::{self, KeptError};
use crate::set_aside::set_node_aside;
use crate::settings::Settings;
use node_transport::identity::NodeSecret;
use node_world::World;
use std::error::Error;
use std::path::Path;
use storage::disk::Disk;

/// Work that a node can do only while its store is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartOrder {
    /// Set the node's files aside, and start as a new node.
    BeginAnew,
    /// Replace the node, which has no records, by one from the backups at `restore.from`.
    Restore,
}

impl StartOrder {
    /// Durably leaves this order for the next start of the node with this id.
    pub(super) fn keep(
        self,
        disk: &dyn Disk,
        data_dir: &Path,
        node: &str,
    ) -> Result<(), KeptError> {
        founding_file::write(disk, data_dir, NEXT_START, &self.encode(node), true)
    }

    fn encode(self, node: &str) -> Vec<u8> {
        match self {
            Self::BeginAnew => format!("begin anew {node}").into_bytes(),
            Self::Restore => format!("restore {node}").into_bytes(),
        }
    }
}

/// Executes the start order in the data folder, if any. Its file is removed only on success.
pub(super) fn carry_out(settings: &Settings, world: &World) -> Result<(), NodeFailure> {
    let disk = world.disk.as_ref();
    let data_dir = &settings.data_dir;
    let Some(kept) = founding_file::read(disk, data_dir, NEXT_START).map_err(not_started)? else {
        return Ok(());
    };
    let node = NodeSecret::load(disk, data_dir).map_err(not_started)?;
    match node.map(|node| node.name()) {
        Some(node) if kept == StartOrder::BeginAnew.encode(&node) => {
            set_node_aside(settings, world).map_err(not_started)?;
        }
        Some(node) if kept == StartOrder::Restore.encode(&node) => {
            data_folder::delete_node(settings).map_err(not_started)?;
            unattended::restore(settings)?;
        }
        Some(node) => tracing::warn!(node, "{NEXT_START} is ignored: another node wrote it"),
        // A restore has failed. The others may have a cluster by now, so a new node decides again.
        None if data_dir.join(FETCHED_BACKUPS).exists() => {
            data_folder::delete_node(settings).map_err(not_started)?;
        }
        None if data_folder::has_log(settings).map_err(not_started)? => {
            set_node_aside(settings, world).map_err(not_started)?;
        }
        None => {}
    }
    (disk.remove(&data_dir.join(NEXT_START)))
        .and_then(|()| disk.sync_dir(data_dir))
        .map_err(not_started)
}

pub(super) fn not_started(error: impl Error) -> NodeFailure {
    NodeFailure::of("the node did not start", &error)
}

#[test]
fn an_order_sets_its_own_node_aside_and_leaves_any_other_alone() {
    let folder = tempfile::tempdir().unwrap();
    let data_dir = folder.path();
    let settings = Settings {
        data_dir: data_dir.to_owned(),
        ..Settings::default()
    };
    let world = World::machine();
    let disk = world.disk.as_ref();
    let node = NodeSecret::new([1; 32]);
    node.keep(disk, data_dir).unwrap();
    std::fs::create_dir(data_dir.join("wal")).unwrap();
    std::fs::write(data_dir.join("wal/segment"), "claims").unwrap();
    let holds_node = |folder: &Path| {
        NodeSecret::load(disk, folder).unwrap().is_some() && folder.join("wal/segment").exists()
    };
    let start_after = |order: StartOrder, node: &NodeSecret| {
        order.keep(disk, data_dir, &node.name()).unwrap();
        carry_out(&settings, &world).unwrap();
        assert!(!data_dir.join(NEXT_START).exists());
    };
    for order in [StartOrder::Restore, StartOrder::BeginAnew] {
        start_after(order, &NodeSecret::new([2; 32]));
        assert!(holds_node(data_dir));
    }
    // The second pass simulates a retry after a crash.
    for _ in 0..2 {
        start_after(StartOrder::BeginAnew, &node);
        assert!(holds_node(&data_dir.join("set-aside")));
        assert!(!super::init::holds_files(data_dir));
    }
}
