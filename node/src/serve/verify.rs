//! `stemedb record verify`: reads and checks everything in a data folder while no node runs on it.

pub use crate::backup::verify::VerifyReport;
use crate::cluster_key::ClusterKeyFile;
use crate::failure::NodeFailure;
use crate::metrics::NodeMetrics;
use crate::serve::opening::{log_report, set_key, setup};
use crate::settings::Settings;
use crate::store::state::NodeState;
use host::chain;
use node_transport::identity::{self, NodeSecret};
use node_world::World;
use std::sync::Arc;
use storage::log::ArchiveKind;
use storage::store::Store;

/// Opens the store, re-reads every frame, recomputes every id, verifies every signature and
/// compares the index.
///
/// Opening the store recovers it as a start does: a torn tail is copied aside, cut off and
/// reported.
///
/// # Errors
///
/// [`NodeFailure::Failed`] if the folder holds no node or cannot be read.
pub fn verify(settings: Settings) -> Result<VerifyReport, NodeFailure> {
    let failed = |error: &dyn std::error::Error| {
        NodeFailure::Failed(format!("cannot verify: {}", chain(error)))
    };
    if !settings.data_dir.join(identity::FILE).exists() {
        let folder = settings.data_dir.display();
        return Err(NodeFailure::Failed(format!(
            "{folder} holds no node; name a node's data folder with --data-dir"
        )));
    }
    crate::private_files::restrict_node(&settings);
    let metrics = NodeMetrics::new().map_err(|error| failed(&error))?;
    let world = World::machine();
    let state = NodeState::new(Arc::clone(&world.clock), world.tasks.clone(), metrics);
    let identity = NodeSecret::load_or_create(
        world.disk.as_ref(),
        &settings.data_dir,
        &settings.wal_folder(),
        [0; 32],
    )
    .map_err(|error| failed(&error))?;
    let key = settings
        .cluster_key_file
        .as_ref()
        .map(|file| ClusterKeyFile::read(world.disk.as_ref(), file))
        .transpose();
    let key = key.map_err(|error| failed(&error))?;
    let mut setup = setup(&settings, &world, &state, set_key(&identity, key.as_ref()))
        .map_err(|error| failed(&error))?;
    setup.settings.open_frames_max = u64::MAX;
    let (appender, reader, report) = Store::open(setup).map_err(|error| failed(&error))?;
    log_report(&report);
    let found = reader.verify(&mut |_| {}).map_err(|error| failed(&error))?;
    let counts = reader.counts();
    let mut problems: Vec<_> = report
        .recovery
        .damages
        .iter()
        .map(ToString::to_string)
        .collect();
    for damage in &found.damages {
        let damage = damage.to_string();
        if !problems.contains(&damage) {
            problems.push(damage);
        }
    }
    problems.extend(
        found
            .wrong
            .iter()
            .map(|(position, id, fault)| format!("record {id} at {position}: {fault:?}")),
    );
    problems.extend(found.index.iter().map(|error| chain(error)));
    appender.seal().map_err(|error| failed(&error))?;
    Ok(VerifyReport {
        counts: vec![
            ("records read", found.records),
            ("assertions", counts.of(ArchiveKind::Assertion)),
            ("votes", counts.of(ArchiveKind::Vote)),
            ("aliases", counts.of(ArchiveKind::Alias)),
            ("erased", counts.erased),
        ],
        problems,
    })
}
