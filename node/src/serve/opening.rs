//! Prepares the opening of the store, and reports its result. This module opens nothing itself.

use super::StartError;
use crate::cluster_key::ClusterKeyFile;
use crate::consensus::log_folder::has_taken_part;
use crate::settings::{Engine, Settings};
use crate::store::state::NodeState;
use crate::timed_disk::TimedDisk;
use model::set::SetKey;
use node_transport::identity::NodeSecret;
use node_world::World;
use std::sync::Arc;
use storage::store;

/// The context for deriving the set key of a node without a cluster key.
const LONE_SET_KEY: &str = "stemedb-v1 the sets of a node without a cluster";

/// The parameters for opening the store.
pub(super) fn setup(
    settings: &Settings,
    world: &World,
    state: &NodeState,
    set_key: SetKey,
) -> Result<store::StoreSetup, StartError> {
    let disk = Arc::clone(&world.disk);
    let clock = Arc::clone(&world.clock);
    let wal_dir = settings.wal_folder();
    let had_log = has_taken_part(disk.as_ref(), &settings.data_dir);
    // If an empty log folder lies in the data folder, its files were deleted. If it lies elsewhere,
    // its disk may just not be mounted.
    let is_apart = settings.wal_dir.is_some();
    if had_log && is_apart && disk.list(&wal_dir).map_or(true, |files| files.is_empty()) {
        return Err(StartError::NoLog(wal_dir));
    }
    let mut store_id_seed = [0; 16];
    world
        .entropy
        .fill(&mut store_id_seed)
        .map_err(|source| StartError::System {
            what: "randomness",
            source,
        })?;
    Ok(store::StoreSetup {
        disk: Arc::new(TimedDisk::new(
            disk,
            clock,
            state.metrics.fsync_latency.clone(),
        )),
        wal_dir,
        db_dir: settings.db_folder(),
        engine: world
            .engine
            .unwrap_or_else(|| engine(settings.index_engine)),
        settings: store_settings(settings, world.speaks.max.0),
        store_id_seed,
        had_log,
        set_key,
        wall_ms: world.clock.wall_ms(),
    })
}

/// Returns this node's set key. Every node of a cluster has the same one, and no client knows it.
pub(super) fn set_key(identity: &NodeSecret, cluster: Option<&ClusterKeyFile>) -> SetKey {
    cluster.map_or_else(
        || SetKey::new(identity.derived_key(LONE_SET_KEY)),
        ClusterKeyFile::set_key,
    )
}

pub(super) fn engine(setting: Engine) -> storage::index::IndexEngine {
    match setting {
        Engine::Sled => storage::index::IndexEngine::Sled,
        Engine::Fjall => storage::index::IndexEngine::Fjall,
    }
}

/// The settings of the store. Their limits were checked when they were read.
fn store_settings(settings: &Settings, version_max: u16) -> store::StoreSettings {
    let log = storage::log::LogSettings {
        segment_bytes_max: u32::try_from(settings.log_segment_bytes_max).unwrap_or(u32::MAX),
        version_max,
        ..storage::log::LogSettings::default()
    };
    store::StoreSettings {
        index: storage::index::IndexSettings {
            cache_bytes: settings.index_cache_bytes,
            ..storage::index::IndexSettings::default()
        },
        clock_offset_ms_max: settings.clock_offset_max_ms,
        garbage_percent_max: u8::try_from(settings.compaction_garbage_percent).unwrap_or(100),
        reserve_bytes: settings.disk_free_bytes_min,
        ..store::StoreSettings::with_log(log)
    }
}

/// Logs the result of opening the store, including any missing or damaged parts of the log.
pub(super) fn log_report(report: &store::OpenReport) {
    let recovery = &report.recovery;
    if recovery.missing().next().is_some() {
        let known = report.lost;
        tracing::error!(
            %recovery,
            known,
            "a part of the log is gone; \
             its records are fetched from other nodes, and a backup has the rest"
        );
    } else if recovery.damages.is_empty() {
        tracing::info!(%recovery, "opened the log");
    } else {
        tracing::error!(
            %recovery,
            "opened the log; damaged parts were copied aside and are not served"
        );
    }
    if report.checking {
        tracing::info!("comparing the index with the log, since the last stop was not clean");
    }
}
