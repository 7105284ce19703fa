//! Reloads the cluster keys from their file while the node runs, when it gets a SIGHUP.
//!
//! It never writes the file, and a file that it cannot use changes nothing.

use crate::cluster_key::{ClusterKeyError, ClusterKeyFile, SetKeys, name};
use crate::gossip::GossipKeyring;
use crate::metrics::NodeMetrics;
use crate::settings::Settings;
use node_transport::rpc::Credentials;
use node_world::World;
use prometheus::IntGaugeVec;
use std::path::PathBuf;
use std::sync::Arc;
use storage::disk::Disk;

/// Reloads the cluster keys into every component that uses them.
#[derive(Debug)]
pub(crate) struct KeyReload {
    disk: Arc<dyn Disk>,
    file: PathBuf,
    /// The fingerprint of this node's set key, which is fixed until it restarts.
    sets: [u8; 8],
    credentials: Arc<Credentials>,
    gossip: GossipKeyring,
    shown: IntGaugeVec,
}

/// Why the cluster keys were not reloaded.
#[derive(Debug, thiserror::Error)]
pub enum KeepKeys {
    /// The key file is unreadable or malformed.
    #[error("the cluster key was not changed")]
    File(#[from] ClusterKeyError),
    /// The file's `sets` secret differs from the one that this node started with.
    #[error(
        "cluster_key_file: {0} has a different `sets` than this node started with, so the cluster \
         key was not changed: put the line `sets` of the other nodes there, or, if it was changed \
         with `--rotate --sets`, restart this node"
    )]
    Sets(PathBuf),
    /// The node is standalone and has no cluster key.
    #[error("cluster_key_file is not set: a standalone node has no cluster key")]
    Alone,
}

impl KeyReload {
    pub(crate) fn new(
        world: &World,
        settings: &Settings,
        file: &ClusterKeyFile,
        credentials: Arc<Credentials>,
        gossip: GossipKeyring,
        metrics: &NodeMetrics,
    ) -> Self {
        let lock = Self {
            disk: Arc::clone(&world.disk),
            file: settings.cluster_key_file.clone().unwrap_or_default(),
            sets: file.set_key().fingerprint(),
            credentials,
            gossip,
            shown: metrics.cluster_keys.clone(),
        };
        lock.show(file);
        lock
    }

    /// Reads the cluster key file again and applies it.
    ///
    /// # Errors
    ///
    /// [`KeepKeys`] if the file is unusable or lacks this node's set key. The old keys stay in use.
    pub(crate) async fn change(&self) -> Result<(), KeepKeys> {
        let file = ClusterKeyFile::read(self.disk.as_ref(), &self.file)?;
        let SetKeys { key, also } = file.set_keys();
        let other = match also {
            _ if key.fingerprint() == self.sets => also,
            Some(also) if also.fingerprint() == self.sets => {
                tracing::warn!(
                    "the set key has changed: restart this node, which then rebuilds its index"
                );
                Some(key)
            }
            _ => return Err(KeepKeys::Sets(self.file.clone())),
        };
        let keys = file.keys();
        self.credentials.set_keys(&keys);
        self.credentials.set_other_sets(other.as_ref());
        self.gossip.set(keys.clone()).await;
        self.show(&file);
        let also = keys.also.as_ref().map(name);
        tracing::info!(key = name(&keys.key), also, "the cluster key was reloaded");
        Ok(())
    }

    fn show(&self, file: &ClusterKeyFile) {
        let keys = file.keys();
        self.shown.reset();
        self.shown
            .with_label_values(&["used", &name(&keys.key)])
            .set(1);
        if let Some(also) = &keys.also {
            self.shown.with_label_values(&["taken", &name(also)]).set(1);
        }
        let [a, b, c, d, ..] = self.sets;
        self.shown
            .with_label_values(&["sets", &format!("{a:02x}{b:02x}{c:02x}{d:02x}")])
            .set(1);
    }
}
