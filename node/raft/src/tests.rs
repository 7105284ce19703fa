//! Runs openraft's own test suite for storage, and tests of a single node. Tests of several nodes
//! are in `sim`.

use super::*;
use cluster::NodeKey;
use cluster::control::{ClusterMember, ClusterSetting, ClusterSettings, VersionRange};
use node_world::{BlockingWorkers, DiskPace};
use openraft::testing::{StoreBuilder, Suite};
use std::net::SocketAddr;
use std::num::NonZeroU8;
use std::path::{Path, PathBuf};
use storage::disk::{Disk, DiskCrash, DiskFault, MemoryDisk, StdDisk};
use types::{StorageError, Types};

const DIR: &str = "/node/control";
const SOON: Duration = Duration::from_secs(30);
const ALONE: NodeId = NodeId(7);

/// A disk without latency.
#[derive(Debug)]
struct ImmediateDisk;

impl DiskPace for ImmediateDisk {
    fn owed(&self) -> Duration {
        Duration::ZERO
    }
}

/// Peers that never respond.
struct NoPeers;

impl RaftPeers for NoPeers {
    fn raft(&self, _: NodeId, _: RaftKind, _: Vec<u8>, _: Duration) -> RaftAnswer<'_> {
        Box::pin(pending())
    }
}

/// Makes empty stores.
struct TestStores<G>(fn() -> TestPlace<G>);

/// The location of a test store, and the guard that keeps the location alive.
struct TestPlace<G>(G, Arc<dyn Disk>, PathBuf, BlockingWorkers);

impl<G: Send + Sync + 'static> StoreBuilder<Types, ControlStore, ControlStateMachine, G>
    for TestStores<G>
{
    async fn build(&self) -> Result<(G, ControlStore, ControlStateMachine), StorageError> {
        let TestPlace(guard, disk, dir, workers) = (self.0)();
        let (log, _) = ControlLog::open(disk, &dir).unwrap();
        let failures = FirstFailure::default();
        let (store, snapshots, _) = ControlStore::new(log, workers, failures.clone());
        snapshots.saved.send_replace(Some(u64::MAX)); // the suite purges without a snapshot
        let machine = ControlStateMachine::open(
            store.clone(),
            snapshots,
            failures,
            watch::channel(Arc::default()).0,
        )
        .await?;
        Ok((guard, store, machine))
    }
}

type RaftConformance<G> = Suite<Types, ControlStore, ControlStateMachine, TestStores<G>, G>;

/// Runs openraft's tests for storage, each on an empty store.
macro_rules! conform {
    ($stores:expr, $guard:ty: $($test:ident)*) => {
        $({
            let (_guard, store, machine) = $stores.build().await.unwrap();
            if let Err(error) = RaftConformance::<$guard>::$test(store, machine).await {
                panic!("{}: {error}", stringify!($test));
            }
        })*
    };
}

/// Runs all of openraft's storage tests except `get_initial_state_membership_from_log_and_sm`. That
/// test appends an entry out of sequence, which openraft never does and this store rejects.
async fn check<G: Send + Sync + 'static>(stores: TestStores<G>) {
    conform!(stores, G: 
        last_membership_in_log_initial
        last_membership_in_log
        last_membership_in_log_multi_step
        get_membership_initial
        get_membership_from_log_and_empty_sm
        get_membership_from_empty_log_and_sm
        get_membership_from_log_le_sm_last_applied
        get_membership_from_log_gt_sm_last_applied_1
        get_membership_from_log_gt_sm_last_applied_2
        get_initial_state_without_init
        get_initial_state_with_state
        get_initial_state_last_log_gt_sm
        get_initial_state_last_log_lt_sm
        get_initial_state_log_ids
        get_initial_state_re_apply_committed
        save_vote
        get_log_entries
        limited_get_log_entries
        try_get_log_entry
        initial_logs
        get_log_state
        get_log_id
        last_id_in_log
        last_applied_state
        purge_logs_upto_0
        purge_logs_upto_5
        purge_logs_upto_20
        delete_logs_since_11
        delete_logs_since_0
        append_to_log
        snapshot_meta
        apply_single
        apply_multiple);
    RaftConformance::<G>::transfer_snapshot(&stores)
        .await
        .unwrap();
}

#[tokio::test]
async fn store_in_memory_passes_the_openraft_suite() {
    check(TestStores(|| {
        TestPlace(
            (),
            Arc::new(MemoryDisk::new()),
            DIR.into(),
            BlockingWorkers::Inline(Arc::new(ImmediateDisk)),
        )
    }))
    .await;
}

#[tokio::test]
async fn store_on_a_real_disk_passes_the_openraft_suite() {
    let threads = || {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().to_owned();
        TestPlace(dir, Arc::new(StdDisk), path, BlockingWorkers::Threads)
    };
    check(TestStores(threads)).await;
}

fn world(disk: &MemoryDisk) -> World {
    World {
        disk: Arc::new(disk.clone()),
        workers: BlockingWorkers::Inline(Arc::new(ImmediateDisk)),
        ..World::machine()
    }
}

async fn start(disk: &MemoryDisk) -> Result<ControlPlane, StartError> {
    let settings = RaftSettings {
        snapshot_every: 10,
        ..RaftSettings::in_dir(DIR.into())
    };
    ControlPlane::start(&world(disk), settings, ALONE, Arc::new(NoPeers)).await
}

/// Starts a single-node cluster, and waits until the node leads.
async fn lead(disk: &MemoryDisk) -> ControlPlane {
    let control = start(disk).await.unwrap();
    control.allow_elections(true);
    control.initialize(&[ALONE].into()).await.unwrap();
    let mut metrics = control.metrics();
    while !metrics.is_leader {
        metrics = control.changed(&metrics).await;
    }
    control
}

fn found() -> ControlCommand {
    founding([ALONE])
}

fn founding<const N: usize>(nodes: [NodeId; N]) -> ControlCommand {
    let at = SocketAddr::from(([10, 0, 0, 7], 1));
    let member = |node: NodeId| {
        let mut key = NodeKey([0; 32]);
        key.0[..8].copy_from_slice(&node.0.to_be_bytes());
        ClusterMember {
            key,
            rpc: at,
            gossip: at,
            api: at,
            zone: String::new(),
            versions: VersionRange::SHIPPED,
        }
    };
    let settings = ClusterSettings {
        replication_factor: NonZeroU8::MIN,
    };
    ControlCommand::found(nodes.map(|node| (node, member(node))).into(), settings).unwrap()
}

fn copies(copies: u8) -> ControlCommand {
    ControlCommand::SetSetting(ClusterSetting::ReplicationFactor(
        NonZeroU8::new(copies).unwrap(),
    ))
}

#[tokio::test]
async fn single_node_carries_out_commands_and_keeps_them_after_a_crash() {
    let disk = MemoryDisk::new();
    let control = lead(&disk).await;
    assert_eq!(
        control.propose(&found(), SOON).await,
        Ok(CommandOutcome::Changed)
    );
    assert_eq!(
        control.propose(&found(), SOON).await,
        Ok(CommandOutcome::Unchanged)
    );
    for round in 0..40 {
        assert_eq!(
            control.propose(&copies(1 + round % 2 * 2), SOON).await,
            Ok(if round == 0 {
                CommandOutcome::Unchanged
            } else {
                CommandOutcome::Changed
            })
        );
    }
    let before = Arc::clone(&control.state().borrow());
    disk.crash(DiskCrash::DropUnsynced);
    control.shutdown().await;
    let control = start(&disk).await.unwrap();
    assert_eq!(
        *control.state().borrow(),
        before,
        "known at once, with no leader"
    );
    let mut metrics = control.metrics();
    while metrics.snapshot_index.is_none_or(|index| index < 10) {
        metrics = control.changed(&metrics).await;
    }
    control.shutdown().await;
    assert_eq!(
        control.propose(&found(), SOON).await,
        Err(ProposeError::Stopped)
    );
}

#[tokio::test]
async fn snapshots_are_further_apart_the_more_rulings_there_are() {
    use cluster::control::{AuthorityRuling, FormatVersion, LIFELONG_SINCE, TimedRuling};
    let control = lead(&MemoryDisk::new()).await;
    let rulings = (1..=1_600).map(|number| TimedRuling {
        at: format!("{number}.0").parse().unwrap(),
        ruling: AuthorityRuling::OpenTiers(number % 2 == 0),
    });
    let activations = (2..=LIFELONG_SINCE.0).map(|it| ControlCommand::Activate(FormatVersion(it)));
    let inherit = ControlCommand::Inherit(rulings.collect());
    for command in [found()].into_iter().chain(activations).chain([inherit]) {
        let outcome = control.propose(&command, SOON).await;
        assert_eq!(outcome, Ok(CommandOutcome::Changed));
    }
    let mut snapshots = BTreeSet::new();
    for _ in 0..250 {
        control.propose(&found(), SOON).await.unwrap();
        snapshots.extend(control.metrics().snapshot_index);
    }
    let mut metrics = control.metrics();
    while metrics.snapshot_index < Some(190) {
        metrics = control.changed(&metrics).await;
    }
    snapshots.extend(metrics.snapshot_index);
    assert_eq!(snapshots.len(), 2, "one in 100 commands: {snapshots:?}");
    control.shutdown().await;
}

#[tokio::test]
async fn command_that_is_too_long_is_refused_before_it_is_proposed() {
    let control = lead(&MemoryDisk::new()).await;
    let ControlCommand::Found {
        mut members,
        settings,
        table,
        rulings,
    } = found()
    else {
        unreachable!("a founding")
    };
    let member = members.remove(&ALONE).unwrap();
    members.insert(
        ALONE,
        ClusterMember {
            zone: "z".repeat(COMMAND_BYTES_MAX),
            ..member
        },
    );
    let refused = control
        .propose(
            &ControlCommand::Found {
                members,
                settings,
                table,
                rulings,
            },
            SOON,
        )
        .await;
    assert!(
        matches!(refused, Err(ProposeError::TooLarge(bytes)) if bytes > COMMAND_BYTES_MAX),
        "{refused:?}"
    );
    control.shutdown().await;
}

#[tokio::test]
async fn failed_sync_stops_the_control_plane_and_is_reported() {
    let disk = MemoryDisk::new();
    let control = lead(&disk).await;
    disk.fail_at(1, DiskFault::ForEver);
    assert_eq!(
        control.propose(&found(), SOON).await,
        Err(ProposeError::Stopped)
    );
    let failure = control.failed().await;
    assert!(
        matches!(
            *failure,
            ControlFailure::Log(ControlLogError::Stopped(Some(_)))
        ),
        "{failure:?}"
    );
    let message = encode(&openraft::raft::VoteRequest::<u64> {
        vote: types::Vote::new(9, 1),
        last_log_id: None,
    });
    assert_eq!(
        control.handle_raft(RaftKind::Vote, &message).await,
        Err(HandleError::Stopped)
    );
}

#[tokio::test]
async fn control_plane_can_be_restarted_once_a_full_disk_has_room() {
    let disk = MemoryDisk::new();
    let control = lead(&disk).await;
    control.propose(&found(), SOON).await.unwrap();
    disk.set_capacity(Some(disk.used()));
    while control.propose(&copies(2), SOON).await.is_ok() {
        control.propose(&copies(3), SOON).await.ok();
    }
    let failure = control.failed().await;
    assert!(
        matches!(*failure, ControlFailure::Log(ControlLogError::DiskFull(_))),
        "{failure:?}"
    );
    control.shutdown().await;
    disk.set_capacity(None);
    let control = lead(&disk).await;
    control.propose(&copies(5), SOON).await.unwrap();
    control.shutdown().await;
}

#[tokio::test]
async fn a_command_of_a_newer_release_stops_the_node_instead_of_being_skipped() {
    let disk = MemoryDisk::new();
    let control = lead(&disk).await;
    let newer = control.raft.client_write(vec![2, 1, 1]).await;
    assert!(newer.is_err());
    let failure = control.failed().await;
    assert!(
        matches!(
            *failure,
            ControlFailure::Ahead(cluster::WireError::Version(Some(2)))
        ),
        "{failure:?}"
    );
}

#[tokio::test]
async fn control_plane_does_not_start_on_a_damaged_log() {
    let disk = MemoryDisk::new();
    lead(&disk).await.shutdown().await;
    disk.crash(DiskCrash::KeepAll);
    assert!(disk.flip(&Path::new(DIR).join("LOG"), 40, 1));
    let refused = start(&disk).await;
    assert!(
        matches!(
            refused,
            Err(StartError::Log(ControlLogError::Damaged { .. }))
        ),
        "{refused:?}"
    );
}

#[tokio::test]
async fn settings_that_contradict_each_other_are_refused() {
    let settings = RaftSettings {
        heartbeat: Duration::from_secs(1),
        ..RaftSettings::in_dir(DIR.into())
    };
    let refused = ControlPlane::start(
        &world(&MemoryDisk::new()),
        settings,
        ALONE,
        Arc::new(NoPeers),
    )
    .await;
    assert!(
        matches!(refused, Err(StartError::Settings(_))),
        "{refused:?}"
    );
}

#[tokio::test]
async fn malformed_raft_messages_are_refused() {
    let control = start(&MemoryDisk::new()).await.unwrap();
    for kind in [RaftKind::Append, RaftKind::Vote, RaftKind::Snapshot] {
        assert_eq!(
            control.handle_raft(kind, &[]).await,
            Err(HandleError::Malformed(WireError::Bytes))
        );
        assert_eq!(
            control.handle_raft(kind, &[9, 1]).await,
            Err(HandleError::Malformed(WireError::Version(9)))
        );
    }
    control.shutdown().await;
}

#[test]
fn unfinished_change_of_voters_is_finished_by_the_next_leader() {
    let mut state = ControlState::default();
    state.apply(&founding([1, 2, 3].map(NodeId)));
    let due = |voters: Vec<BTreeSet<u64>>| {
        let mut metrics = openraft::RaftMetrics::new_initial(1);
        metrics.state = ServerState::Leader;
        let nodes = BTreeMap::from([1, 2, 3].map(|node| (node, openraft::EmptyNode {})));
        let members = openraft::Membership::new(voters, nodes);
        metrics.membership_config = Arc::new(types::StoredMembership::new(None, members));
        voters::due(&metrics, &state)
    };
    let all = BTreeSet::from([1, 2, 3]);
    assert_eq!(due(vec![all.clone()]), None);
    assert_eq!(
        due(vec![[1].into(), all.clone()]),
        Some(voters::VoterChange::Vote(all))
    );
}

/// Encodes the snapshot that a leader sends to a node that lacks the start of the log: the full
/// state as of entry 100.
fn snapshot_of_the_leader() -> Vec<u8> {
    let vote = types::Vote::new_committed(3, 1);
    let last_log_id = Some(types::LogId::new(
        openraft::CommittedLeaderId::new(3, 1),
        100,
    ));
    let voters = openraft::Membership::new(vec![[1, ALONE.0, 9].into()], ());
    let last_membership = types::StoredMembership::new(last_log_id, voters);
    let meta = types::SnapshotMeta {
        last_log_id,
        last_membership,
        snapshot_id: "100".to_owned(),
    };
    let mut state = ControlState::default();
    state.apply(&found());
    encode(&openraft::raft::InstallSnapshotRequest::<Types> {
        vote,
        meta,
        offset: 0,
        data: state.encode(),
        done: true,
    })
}

#[tokio::test]
async fn node_restarts_after_a_power_loss_during_a_snapshot() {
    let mut survived = 0;
    for call in 1.. {
        let disk = MemoryDisk::new();
        let control = start(&disk).await.unwrap();
        disk.fail_at(call, DiskFault::ForEver);
        let answer = control
            .handle_raft(RaftKind::Snapshot, &snapshot_of_the_leader())
            .await;
        disk.crash(DiskCrash::DropUnsynced);
        control.shutdown().await;
        let again = start(&disk)
            .await
            .unwrap_or_else(|error| panic!("after call {call}: {error:?}"));
        let has_state = again.state().borrow().members().is_some();
        assert!(
            has_state || answer.is_err(),
            "an acknowledged snapshot is kept, also after call {call}"
        );
        survived += usize::from(has_state);
        again.shutdown().await;
        if survived > 4 {
            return;
        }
    }
}
