//! Work done before the node starts: executing the start order left by its last run, and completing
//! the settings from the roster and Kubernetes.

use super::start_order::{self, not_started};
use crate::consensus::log_folder::last_decided;
use crate::failure::NodeFailure;
use crate::founding_file;
use crate::kubernetes::KubernetesApi;
use crate::roster::RosterSource;
use crate::set_aside::SetAsideData;
use crate::settings::{Settings, ZoneName};
use ::cluster::founding::FoundingPromise;
use node_transport::identity::NodeSecret;
use node_world::World;
use std::error::Error;
use std::path::Path;
use storage::disk::Disk;

/// Whether the stopped node in this data folder knew of other members of its cluster.
pub fn has_other_members(disk: &dyn Disk, data_dir: &Path) -> bool {
    last_decided(disk, data_dir)
        .is_some_and(|state| state.members().is_some_and(|all| all.len() > 1))
}

/// Prepares the data folder, and returns the settings to start with.
pub(super) fn prepare(mut settings: Settings, world: &World) -> Result<Settings, NodeFailure> {
    let disk = world.disk.as_ref();
    start_order::carry_out(&settings, world)?;
    // The store needs room to open.
    if let Some(data) =
        SetAsideData::find(&settings, &world.disk).filter(SetAsideData::is_in_the_way)
    {
        data.delete().map_err(not_started)?;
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

/// Returns the number of founders, if this node is new and on a roster.
async fn founders(settings: &Settings, world: &World) -> Result<Option<u64>, NodeFailure> {
    let kept = founding_file::load(world.disk.as_ref(), &settings.data_dir).map_err(not_started)?;
    let source = RosterSource::of(settings, world).map_err(not_started)?;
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
