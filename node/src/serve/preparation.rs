//! What a daemon does before its node starts: it carries out the order of its last run, and
//! completes its settings from the roster and from Kubernetes.

use super::restore::{RestoreOrder, restore};
use crate::consensus::log_folder::last_decided;
use crate::data_folder::{self, NEXT_START};
use crate::failure::NodeFailure;
use crate::founding_file::{self, KeptError};
use crate::kubernetes::KubernetesApi;
use crate::roster::RosterSource;
use crate::settings::{Settings, ZoneName};
use ::cluster::founding::FoundingPromise;
use model::Stamp;
use node_transport::identity::NodeSecret;
use node_world::World;
use std::error::Error;
use std::path::Path;
use storage::disk::Disk;

/// What a node can do only while its store is closed. The order is kept on disk until it is carried
/// out, so a start that is interrupted begins it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartOrder {
    /// Delete the node, and begin as a new one.
    BeginAnew,
    /// The same, from the backups at `restore.from`.
    Restore,
}

impl StartOrder {
    fn as_bytes(self) -> &'static [u8] {
        match self {
            Self::BeginAnew => b"begin anew",
            Self::Restore => b"restore",
        }
    }

    /// Durably leaves this order for the next start.
    pub(super) fn keep(self, disk: &dyn Disk, data_dir: &Path) -> Result<(), KeptError> {
        founding_file::write(disk, data_dir, NEXT_START, self.as_bytes(), true)
    }

    fn load(disk: &dyn Disk, data_dir: &Path) -> Result<Option<Self>, KeptError> {
        let Some(bytes) = founding_file::read(disk, data_dir, NEXT_START)? else {
            return Ok(None);
        };
        let mut orders = [Self::BeginAnew, Self::Restore].into_iter();
        let order = orders.find(|order| order.as_bytes() == bytes);
        (order.map(Some)).ok_or_else(|| KeptError::Malformed(data_dir.join(NEXT_START)))
    }
}

/// Prepares the data folder, and returns the settings to start with.
pub(super) fn prepare(mut settings: Settings, world: &World) -> Result<Settings, NodeFailure> {
    let disk = world.disk.as_ref();
    if let Some(order) = StartOrder::load(disk, &settings.data_dir).map_err(not_started)? {
        carry_out(order, &settings, disk)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(not_started)?;
    if let Some(founders) = runtime.block_on(founders(&settings, world))? {
        settings.bootstrap_expect = Some(founders);
    }
    if let (None, Some(node)) = (&settings.zone, &settings.kubernetes_node) {
        settings.zone = runtime.block_on(zone_of(node.as_str(), disk, &settings.data_dir))?;
    }
    Ok(settings)
}

fn carry_out(order: StartOrder, settings: &Settings, disk: &dyn Disk) -> Result<(), NodeFailure> {
    tracing::info!(
        ?order,
        "emptying the data folder, as this node decided before it stopped"
    );
    data_folder::delete_node(settings).map_err(not_started)?;
    if order == StartOrder::Restore && !settings.restore_from.is_empty() {
        let until = settings.restore_until.map(|until| until.as_millisecond());
        let order = RestoreOrder {
            from: settings.restore_from.clone(),
            until: until.map(|ms| Stamp::end_of_ms(ms.unsigned_abs())),
            cluster: Some(settings.restore_cluster.clone()).filter(|id| !id.is_empty()),
            nodes: Vec::new(),
        };
        let report = restore(settings.clone(), &order, &mut |step| {
            tracing::info!("{step}")
        })?;
        (report.left_out.iter()).for_each(|sentence| tracing::warn!("{sentence}"));
        tracing::info!(
            records = report.records,
            damaged = report.damaged,
            backups = report.backups.len(),
            "the cluster is restored"
        );
    }
    // If the order came back after a crash, it would delete a node that has taken writes.
    (disk.remove(&settings.data_dir.join(NEXT_START)))
        .and_then(|()| disk.sync_dir(&settings.data_dir))
        .map_err(not_started)
}

/// How many nodes this one founds a cluster with, if it is new and on a roster.
async fn founders(settings: &Settings, world: &World) -> Result<Option<u64>, NodeFailure> {
    let kept = founding_file::load(world.disk.as_ref(), &settings.data_dir).map_err(not_started)?;
    let source = RosterSource::of(settings, &world.disk).map_err(not_started)?;
    let Some(source) = source.filter(|_| kept == FoundingPromise::Nothing) else {
        return Ok(None);
    };
    let roster = source.read().await.map_err(not_started)?;
    Ok(super::roster_watch::founders(&roster, settings))
}

/// The zone of a Kubernetes node. While Kubernetes does not answer, a member keeps the zone that it
/// had: the database must not depend on the API server to come back from a crash.
async fn zone_of(
    node: &str,
    disk: &dyn Disk,
    data_dir: &Path,
) -> Result<Option<ZoneName>, NodeFailure> {
    let label = async { KubernetesApi::of_pod()?.zone(node).await };
    let zone = label.await.or_else(|error| {
        tracing::warn!(error = &error as &dyn Error, "cannot read the zone");
        last_zone(disk, data_dir)
            .map(Some)
            .ok_or_else(|| NodeFailure::of("kubernetes.node: cannot read the zone", &error))
    })?;
    Ok(zone.as_deref().and_then(ZoneName::parse))
}

fn last_zone(disk: &dyn Disk, data_dir: &Path) -> Option<String> {
    let me = NodeSecret::load(disk, data_dir).ok()??.node_key().node();
    Some(
        last_decided(disk, data_dir)?
            .members()?
            .get(&me)?
            .zone
            .clone(),
    )
}

fn not_started(error: impl Error) -> NodeFailure {
    NodeFailure::of("the node did not start", &error)
}
