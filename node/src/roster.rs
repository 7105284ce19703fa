//! Where a node reads its [roster](cluster::control::automatic::Roster): a file, or Kubernetes.

use crate::kubernetes::KubernetesApi;
use crate::settings::Settings;
use cluster::control::automatic::Roster;
use host::chain;
use node_world::{BlockingWorkers, World};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::disk::Disk;

/// Maximum size of a roster file, in bytes.
const FILE_BYTES_MAX: u64 = 256 << 10;

/// The roster cannot be read. The message names the setting.
#[derive(Debug, thiserror::Error)]
#[error("{setting}: cannot read the roster: {why}")]
pub struct UnreadableRoster {
    setting: &'static str,
    why: String,
}

/// Where a node reads the names of the desired members (the roster): a file, or Kubernetes.
#[derive(Debug)]
pub(crate) enum RosterSource {
    File(Arc<dyn Disk>, BlockingWorkers, PathBuf),
    StatefulSet(KubernetesApi, String),
}

impl RosterSource {
    /// The source that the settings name, if any.
    pub(crate) fn of(settings: &Settings, world: &World) -> Result<Option<Self>, UnreadableRoster> {
        if let Some(set) = &settings.kubernetes_stateful_set {
            let api = KubernetesApi::of_pod().map_err(|error| of_stateful_set(&error))?;
            return Ok(Some(Self::StatefulSet(api, set.to_string())));
        }
        let file = settings.cluster_roster_file.clone();
        Ok(file.map(|file| Self::File(Arc::clone(&world.disk), world.workers.clone(), file)))
    }

    /// Reads the names of the nodes that the cluster should now have.
    pub(crate) async fn read(&self) -> Result<Roster, UnreadableRoster> {
        match self {
            Self::File(disk, workers, path) => {
                let disk = Arc::clone(disk);
                let file = path.clone();
                let read = workers.run(move || read_file(disk.as_ref(), &file)).await;
                let read = read.unwrap_or_else(|broken| Err(io::Error::other(broken)));
                read.map_err(|error| UnreadableRoster {
                    setting: "cluster.roster_file",
                    why: format!("{}: {error}", path.display()),
                })
            }
            Self::StatefulSet(api, set) => {
                (api.roster(set).await).map_err(|error| of_stateful_set(&error))
            }
        }
    }
}

fn of_stateful_set(error: &dyn std::error::Error) -> UnreadableRoster {
    UnreadableRoster {
        setting: "kubernetes.stateful_set",
        why: chain(error),
    }
}

fn read_file(disk: &dyn Disk, path: &Path) -> io::Result<Roster> {
    let bytes = disk.read_small(path, FILE_BYTES_MAX)?;
    Roster::parse(&String::from_utf8_lossy(&bytes)).map_err(io::Error::other)
}
