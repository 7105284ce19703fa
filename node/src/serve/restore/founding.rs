//! Founds the cluster of a restored node, with the decisions of the cluster that was backed up.
//!
//! The decisions are written to the control log before the node has an identity. So no release can
//! start it as a cluster that lacks its access keys.

use super::RestoreFault;
use crate::backup::ControlCopy;
use crate::consensus::log_folder::{FOLDER, last_decided};
use crate::erasure;
use ::cluster::control::{
    ClusterMember, ClusterSettings, CommandOutcome, ControlCommand, ENTRIES_SINCE, FormatVersion,
    LIFELONG_SINCE, TimedRuling, VersionRange,
};
use ::cluster::{NodeId, NodeKey};
use model::ErasedRecord;
use node_raft::{ControlPlane, RaftAnswer, RaftPeers, RaftSettings};
use node_transport::rpc::CallError;
use node_world::World;
use proto::RaftKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU8;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How long the election or a command may take; each costs a few syncs.
const STEP_DEADLINE: Duration = Duration::from_secs(60);

/// Returns the backed-up cluster's pending erasures. Their records may still be in the backup of an
/// owner that was down, or in one made just before the erasure.
pub(super) fn ordered_erasures(inherited: &ControlCopy) -> impl Iterator<Item = ErasedRecord> {
    let entries = inherited.entries.iter();
    entries.filter_map(|(name, value)| erasure::records::order_in(name, value))
}

/// Writes the control log of a cluster whose only member has this key. Returns its active format
/// version.
pub(super) async fn found(
    world: &World,
    data_dir: &Path,
    key: NodeKey,
    inherited: &ControlCopy,
) -> Result<FormatVersion, RestoreFault> {
    let commands = commands(key, world.speaks, inherited)?;
    let settings = RaftSettings::in_dir(data_dir.join(FOLDER));
    let control = ControlPlane::start(world, settings, key.node(), Arc::new(NoPeers)).await?;
    let decided = decide(&control, key.node(), &commands).await;
    control.shutdown().await;
    decided?;
    let kept = last_decided(world.disk.as_ref(), data_dir).unwrap_or_default();
    let entries = inherited.entries.iter();
    let entries = entries.map(|(name, value)| (name.as_str(), value.as_slice()));
    let version = (kept.active_version()).filter(|_| kept.entries("").eq(entries));
    version.ok_or_else(|| "the control log is missing data that was just written".into())
}

async fn decide(
    control: &ControlPlane,
    node: NodeId,
    commands: &[ControlCommand],
) -> Result<(), RestoreFault> {
    control.allow_elections(true);
    control.initialize(&[node].into()).await?;
    tokio::time::timeout(STEP_DEADLINE, control.leads()).await?;
    for command in commands {
        if let CommandOutcome::Refused(refusal) = control.propose(command, STEP_DEADLINE).await? {
            return Err(refusal.into());
        }
    }
    Ok(())
}

/// Builds the control-plane commands that recreate the backed-up cluster's state on the restored
/// node.
fn commands(
    key: NodeKey,
    versions: VersionRange,
    inherited: &ControlCopy,
) -> Result<Vec<ControlCommand>, RestoreFault> {
    // The node reports its addresses and its zone when it starts.
    let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    let member = ClusterMember {
        key,
        rpc: nowhere,
        gossip: nowhere,
        api: nowhere,
        zone: String::new(),
        versions,
    };
    let cluster = inherited.cluster.as_ref();
    let settings = ClusterSettings {
        replication_factor: cluster.map_or(NonZeroU8::MIN, |cluster| cluster.replication_factor),
    };
    let mut found = ControlCommand::found([(key.node(), member)].into(), settings)?;
    // The founding takes the rulings up to the one that activates version 4. They fit in a command,
    // since earlier formats limit their number.
    let all = &inherited.rulings;
    let activation = (all.iter()).position(|it| it.ruling.since() >= LIFELONG_SINCE);
    let mut rest = all.iter();
    if let ControlCommand::Found { rulings, .. } = &mut found {
        let first = activation.map_or(all.len(), |place| place + 1);
        rulings.extend(rest.by_ref().take(first).cloned());
    }
    let mut commands = vec![found];
    while rest.len() > 0 {
        commands.push(ControlCommand::Inherit(TimedRuling::next_batch(&mut rest)));
    }
    // Rulings of a later version than 2 activate it by the founding itself.
    let needed = inherited.rulings.iter().map(|it| it.ruling.since());
    let needed = needed.chain((!inherited.entries.is_empty()).then_some(ENTRIES_SINCE));
    if needed.max() == Some(ENTRIES_SINCE) && versions.min < ENTRIES_SINCE {
        commands.push(ControlCommand::Activate(ENTRIES_SINCE));
    }
    // Create empty entries first: only an existing entry may use the last of the space.
    let set = |name: &String, before, value| ControlCommand::SetEntry {
        name: name.clone(),
        before,
        value: Some(value),
    };
    let entries = &inherited.entries;
    commands.extend(entries.keys().map(|name| set(name, None, Vec::new())));
    commands.extend(
        entries
            .iter()
            .map(|(name, value)| set(name, Some(Vec::new()), value.clone())),
    );
    Ok(commands)
}

/// A stub transport for a Raft group of one. Every call fails.
struct NoPeers;

impl RaftPeers for NoPeers {
    fn raft(&self, to: NodeId, _: RaftKind, _: Vec<u8>, _: Duration) -> RaftAnswer<'_> {
        Box::pin(async move { Err(CallError::Unreachable(format!("{to} is not a member"))) })
    }
}

#[test]
fn entries_and_rulings_are_inherited_also_when_they_fill_the_control_plane() {
    use ::cluster::control::{AuthorityRuling, ControlState, ENTRIES_BYTES_MAX, TYPED_SINCE};
    let founded = |inherited: &ControlCopy| {
        let mut state = ControlState::default();
        for command in commands(NodeKey([1; 32]), VersionRange::SHIPPED, inherited).unwrap() {
            assert!(command.encode().len() <= node_raft::COMMAND_BYTES_MAX);
            assert!(!matches!(state.apply(&command), CommandOutcome::Refused(_)));
        }
        state
    };
    let mut inherited = ControlCopy::default();
    assert!(founded(&inherited).active_version() < Some(ENTRIES_SINCE));
    let value = vec![7; ENTRIES_BYTES_MAX / 2 - 20];
    let names = ["key/1", "of a later release"];
    inherited.entries = names.map(|name| (name.to_owned(), value.clone())).into();
    let state = founded(&inherited);
    assert_eq!(names.map(|name| state.entry(name)), [Some(&value[..]); 2]);
    inherited.rulings = TimedRuling::founded(TYPED_SINCE, model::lens::LensVersion::V6);
    assert_eq!(founded(&inherited).active_version(), Some(TYPED_SINCE));

    inherited.rulings = TimedRuling::founded(LIFELONG_SINCE, model::lens::LensVersion::V7);
    inherited
        .rulings
        .extend((10..30_000).map(|time| TimedRuling {
            at: model::Stamp::from_bits(time),
            ruling: AuthorityRuling::Admit(model::AgentId([7; 32])),
        }));
    let state = founded(&inherited);
    assert_eq!(state.active_version(), Some(LIFELONG_SINCE));
    assert!(
        state
            .rulings(model::Stamp::MAX)
            .iter()
            .eq(&inherited.rulings)
    );
}
