//! `stemedb node init`: makes the first node of a cluster, before its first start. Others join it
//! later.
//!
//! A node with a cluster key founds no cluster by itself, since it may have lost its disk. So the
//! operator has to say once that there is no cluster yet.

use crate::data_folder;
use crate::failure::NodeFailure;
use crate::founding_file::{self, KeptError};
use crate::settings::Settings;
use ::cluster::founding::{FoundingList, FoundingPromise};
use host::chain;
use node_transport::identity::{IdentityError, NodeSecret};
use node_world::World;
use std::error::Error;
use std::path::Path;
use storage::disk::Disk;

/// Why a node could not be initialised.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoNode {
    /// The founding state cannot be written.
    #[error("cannot record that the node founded its cluster")]
    Kept(#[from] KeptError),
    /// The identity file cannot be written.
    #[error("cannot write the identity of the node")]
    Identity(#[from] IdentityError),
}

/// Makes a node in the empty folder that the settings name, and returns its name.
///
/// # Errors
///
/// [`NodeFailure::Refused`] if a folder is not empty; [`NodeFailure::Failed`] if nothing can
/// be written.
pub fn init(settings: Settings) -> Result<String, NodeFailure> {
    let failed =
        |error: &dyn Error| NodeFailure::Failed(format!("cannot create a node: {}", chain(error)));
    for folder in [&settings.data_dir, &settings.wal_folder()] {
        if holds_files(folder) {
            let folder = folder.display();
            return Err(NodeFailure::Refused(format!(
                "{folder} is not empty: if it holds a node, start the node with `stemedb serve`"
            )));
        }
    }
    crate::private_files::restrict_node(&settings);
    let world = World::machine();
    let mut secret = [0; 32];
    world
        .entropy
        .fill(&mut secret)
        .map_err(|error| failed(&error))?;
    let identity = NodeSecret::new(secret);
    keep_founder(world.disk.as_ref(), &settings.data_dir, &identity)
        .map_err(|error| failed(&error))?;
    Ok(identity.name())
}

/// Records that a node founded its cluster alone, and then its identity: without an identity the
/// folder holds no node.
pub(super) fn keep_founder(
    disk: &dyn Disk,
    data_dir: &Path,
    identity: &NodeSecret,
) -> Result<(), NoNode> {
    let founded = FoundingPromise::Founded(FoundingList::new([identity.node_key().node()].into()));
    founding_file::keep(disk, data_dir, &founded)?;
    Ok(identity.keep(disk, data_dir)?)
}

/// Whether a folder holds anything besides OS files and the entries that survive a node's deletion.
pub(super) fn holds_files(folder: &Path) -> bool {
    data_folder::contents(folder).is_ok_and(|names| !names.is_empty())
}

#[test]
fn a_folder_with_only_the_systems_files_is_empty() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join(".DS_Store"), "").unwrap();
    std::fs::create_dir(folder.path().join("lost+found")).unwrap();
    assert!(!holds_files(folder.path()));
    std::fs::write(folder.path().join(".notes"), "").unwrap();
    assert!(holds_files(folder.path()));
}
