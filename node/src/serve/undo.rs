//! `stemedb node init --undo`: the way back for a node that founded a cluster by itself, for
//! example because it was started before its `seeds` were set.
//!
//! It empties the folder of such a node, and refuses if anything would be lost: a record, a
//! decision, or another member.

use crate::cluster_key::ClusterKeyFile;
use crate::consensus::log_folder::FOLDER as CONTROL_FOLDER;
use crate::data_folder;
use crate::failure::NodeFailure;
use crate::founding_file;
use crate::metrics::NodeMetrics;
use crate::serve::opening::{set_key, setup};
use crate::settings::Settings;
use crate::store::state::NodeState;
use ::cluster::NodeId;
use ::cluster::control::{AuthorityRuling, ControlState, RuledSetting, TYPED_SINCE, TimedRuling};
use ::cluster::founding::FoundingPromise;
use host::chain;
use model::Stamp;
use model::lens::LensVersion;
use node_raft::KeptControlLog as KeptDecisions;
use node_transport::identity::{self, NodeSecret};
use node_world::World;
use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Arc;
use storage::control::ControlLog;
use storage::store::{RecordCounts, Store};

/// Empties the folder of a node that founded a cluster alone and holds nothing. Returns the name
/// that the node had.
///
/// # Errors
///
/// [`NodeFailure::Refused`] if the node holds records or rulings, its cluster has had other
/// members, or it is running; [`NodeFailure::Failed`] if the folder cannot be read or emptied.
pub fn undo_init(settings: Settings) -> Result<String, NodeFailure> {
    let failed = |error: &dyn Error| {
        NodeFailure::Failed(format!("cannot undo the founding: {}", chain(error)))
    };
    let data_dir = &settings.data_dir;
    let world = World::machine();
    if !data_dir.join(identity::FILE).exists() {
        return Err(NodeFailure::Refused(format!(
            "{} holds no node: there is nothing to undo",
            data_dir.display()
        )));
    }
    let disk = world.disk.as_ref();
    let wal_dir = settings.wal_folder();
    let identity = NodeSecret::load_or_create(disk, data_dir, &wal_dir, [0; 32])
        .map_err(|error| failed(&error))?;
    let kept = founding_file::load(disk, data_dir).map_err(|error| failed(&error))?;
    let metrics = NodeMetrics::new().map_err(|error| failed(&error))?;
    let state = NodeState::new(Arc::clone(&world.clock), world.tasks.clone(), metrics);
    let key = settings
        .cluster_key_file
        .as_ref()
        .map(|file| ClusterKeyFile::read(disk, file))
        .transpose();
    let key = key.map_err(|error| failed(&error))?;
    let mut setup = setup(&settings, &world, &state, set_key(&identity, key.as_ref()))
        .map_err(|error| failed(&error))?;
    setup.settings.open_frames_max = u64::MAX;
    // The control log stays open until everything is deleted, so that no node starts here
    // meanwhile. The setup comes first: it takes an existing control log as a sign that there was a
    // claim log.
    let (log, _) = ControlLog::open(Arc::clone(&world.disk), &data_dir.join(CONTROL_FOLDER))
        .map_err(|error| failed(&error))?;
    let decided = KeptDecisions::of(log.held())
        .map_err(|error| failed(&error))?
        .state();
    let (appender, reader, _) = Store::open(setup).map_err(|error| failed(&error))?;
    let refuse = |why| NodeFailure::Refused(format!("cannot undo the founding: {why}"));
    if let Some(lost) = what_would_be_lost(
        identity.node_key().node(),
        &kept,
        &decided,
        &reader.counts(),
    ) {
        return Err(refuse(lost));
    }
    // The counts come from the index, but the log is what would be lost: so read that as well.
    let read = reader.verify(&mut |_| {}).map_err(|error| failed(&error))?;
    if read.records > 0 || !read.damages.is_empty() {
        return Err(refuse(
            "the log has records or damaged regions; `stemedb record verify` names them".to_owned(),
        ));
    }
    drop((appender, reader));

    data_folder::delete_node(&settings).map_err(|error| failed(&error))?;
    Ok(identity.name())
}

/// Why deleting the node would lose something; `None` if it would not.
fn what_would_be_lost(
    me: NodeId,
    kept: &FoundingPromise,
    decided: &ControlState,
    held: &RecordCounts,
) -> Option<String> {
    let is_alone = match kept {
        FoundingPromise::Nothing => true,
        FoundingPromise::Promise(list) | FoundingPromise::Founded(list) => list.nodes().eq([me]),
        FoundingPromise::Joined(_) => false,
    };
    let others = decided
        .members()
        .into_iter()
        .flatten()
        .filter(|(node, _)| **node != me)
        .count();
    if !is_alone || others + decided.removed().count() > 0 {
        return Some("the cluster of this node has, or had, other members".to_owned());
    }
    let rulings = decided.rulings(Stamp::MAX);
    let on_lenses = RuledSetting::history(rulings.iter()).filter(|(_, change)| {
        matches!(
            change,
            RuledSetting::LensVersion(_) | RuledSetting::DefaultLens(_)
        )
    });
    let on_lenses: BTreeSet<_> = on_lenses.map(|(at, _)| at).collect();
    let founded = TimedRuling::founded(TYPED_SINCE, LensVersion::NEWEST);
    let rulings = rulings
        .iter()
        .filter(|ruled| !matches!(ruled.ruling, AuthorityRuling::Activated(_)))
        .filter(|ruled| !on_lenses.contains(&ruled.at) && !founded.contains(ruled))
        .count();
    if rulings > 0 {
        return Some(format!(
            "the cluster has {rulings} rulings on curators and tiers"
        ));
    }
    let records = held.records() + held.erased + held.hints;
    (records > 0).then(|| {
        format!(
            "the node holds {records} records; to move them, use `stemedb record export` and \
             `stemedb import`"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serve::init;
    use ::cluster::founding::FoundingList;
    use std::path::Path;

    fn settings(folder: &Path) -> Settings {
        Settings {
            data_dir: folder.join("data"),
            ..Settings::default()
        }
    }

    #[test]
    fn an_empty_founding_can_be_undone_and_repeated() {
        let folder = tempfile::tempdir().unwrap();
        let settings = settings(folder.path());
        let name = init(settings.clone()).unwrap();
        assert_eq!(undo_init(settings.clone()).unwrap(), name);
        assert!(
            matches!(undo_init(settings.clone()), Err(NodeFailure::Refused(_))),
            "nothing is left"
        );
        assert_ne!(init(settings).unwrap(), name);
    }

    #[test]
    fn a_founding_is_not_undone_if_anything_would_be_lost() {
        let me = NodeId(1);
        let none = RecordCounts::default();
        let founded = |nodes: &[u64]| {
            FoundingPromise::Founded(FoundingList::new(
                nodes.iter().copied().map(NodeId).collect(),
            ))
        };
        let lost = |kept: &FoundingPromise, held: &RecordCounts| {
            what_would_be_lost(me, kept, &ControlState::default(), held)
        };
        assert_eq!(lost(&founded(&[1]), &none), None);
        assert!(
            lost(&founded(&[1, 2]), &none)
                .unwrap()
                .contains("other members")
        );
        assert!(
            lost(
                &FoundingPromise::Joined(::cluster::ClusterId([1; 16])),
                &none
            )
            .is_some()
        );
        let mut held = none;
        held.hints = 3;
        assert!(lost(&founded(&[1]), &held).unwrap().contains("3 records"));
    }
}
