//! Reads a node's id, its cluster and the placement table from its disk.
//!
//! Only the durable content of the files beside the log is used. No request is sent to a node.

use super::UnreadableLog;
use crate::cluster::{DATA_DIR, SimCluster, WAL_DIR};
use crate::world::HostDisk;
use cluster::NodeId;
use cluster::control::ControlState;
use cluster::founding::FoundingPromise;
use cluster::placement::PlacementTable;
use node_transport::identity::NodeSecret;
use std::collections::BTreeMap;
use std::path::Path;
use storage::disk::{Disk, DiskCrash, MemoryDisk};

/// Length of the checksum at the start of the `cluster` file.
const CHECKSUM: usize = 32;

/// The node id stored on a disk; `None` if the disk was never used.
pub(crate) fn node_on(disk: &HostDisk) -> Option<NodeId> {
    let disk = durable(disk);
    disk.file_length(&Path::new(DATA_DIR).join(node_transport::identity::FILE))
        .ok()?;
    let identity =
        NodeSecret::load_or_create(&disk, DATA_DIR.as_ref(), WAL_DIR.as_ref(), [0; 32]).ok()?;
    u64::from_str_radix(&identity.name(), 16).ok().map(NodeId)
}

/// Reads from a disk which cluster its node has promised to found, founded or joined.
///
/// # Errors
///
/// [`UnreadableLog`] if the `cluster` file is unreadable or malformed.
pub(crate) fn kept_on(disk: &HostDisk) -> Result<FoundingPromise, UnreadableLog> {
    let Ok(file) = durable(disk).open(&Path::new(DATA_DIR).join("cluster")) else {
        return Ok(FoundingPromise::Nothing);
    };
    let unreadable =
        |error: &dyn std::error::Error| UnreadableLog(format!("the cluster file: {error}"));
    let length = file.length().map_err(|error| unreadable(&error))?;
    let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
    file.read_exact_at(&mut bytes, 0)
        .map_err(|error| unreadable(&error))?;
    FoundingPromise::decode(bytes.get(CHECKSUM..).unwrap_or_default())
        .map_err(|error| unreadable(&error))
}

/// The newest placement table in the control logs, with a map from node ids to node numbers.
#[derive(Debug)]
pub(crate) struct PlacedNodes {
    /// The newest placement table in any node's control log.
    pub(crate) table: PlacementTable,
    /// The numbers of the nodes whose disks are present, by their ids.
    pub(crate) nodes: BTreeMap<NodeId, usize>,
}

impl PlacedNodes {
    /// Reads the disks of the nodes with these numbers.
    ///
    /// # Errors
    ///
    /// If a control log cannot be read, or none holds a placement table.
    pub(crate) fn of(cluster: &SimCluster, staying: &[usize]) -> Result<Self, String> {
        let nodes = staying
            .iter()
            .filter_map(|node| Some((node_on(cluster.disk(*node))?, *node)))
            .collect();
        let mut views = Vec::new();
        for node in staying {
            let view = cluster
                .control_log(*node)
                .map_err(|error| format!("node {node}: {error}"))?;
            views.extend(view);
        }
        let tables = views
            .iter()
            .flat_map(|view| view.states.iter().filter_map(ControlState::table));
        let table = tables
            .max_by_key(|table| table.epoch())
            .ok_or("no control log knows of a table")?;
        Ok(Self {
            table: table.clone(),
            nodes,
        })
    }
}

fn durable(disk: &HostDisk) -> MemoryDisk {
    let copy = disk.fork_folder(DATA_DIR.as_ref());
    copy.crash(DiskCrash::DropUnsynced);
    copy
}
