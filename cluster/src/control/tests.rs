use super::*;
use crate::control::{AuthorityRuling, VersionRange};
use crate::id::NodeKey;
use crate::placement::{self, plan};
use expect_test::expect_file;
use model::AgentId;
use proptest::prelude::*;
use std::num::NonZeroU8;

fn key(id: u64) -> NodeKey {
    let mut key = [7; 32];
    key[..8].copy_from_slice(&id.to_be_bytes());
    NodeKey(key)
}

fn member(id: u64, port: u16) -> ClusterMember {
    let at = |host: u8| ([10, 0, 0, host], port).into();
    let versions = VersionRange::up_to(FormatVersion(1));
    ClusterMember {
        key: key(id),
        rpc: at(1),
        gossip: at(2),
        api: at(3),
        zone: "a".to_owned(),
        versions,
    }
}

fn factor(copies: u8) -> NonZeroU8 {
    NonZeroU8::new(copies).unwrap()
}

fn found(ids: &[u64]) -> ControlCommand {
    let members = ids
        .iter()
        .map(|id| (NodeId(*id), member(*id, 18_182)))
        .collect();
    ControlCommand::found(
        members,
        ClusterSettings {
            replication_factor: factor(2),
        },
    )
    .unwrap()
}

/// A table of some epoch over some nodes.
fn table(epoch: u64, ids: &[u64]) -> PlacementTable {
    let nodes: Vec<_> = ids
        .iter()
        .map(|id| placement::StorageNode {
            id: NodeId(*id),
            zone: String::new(),
        })
        .collect();
    let planned = plan(None, &nodes, factor(2)).unwrap();
    PlacementTable::new(
        TableEpoch(epoch),
        homes().map(|home| planned.owners(home).to_vec()).collect(),
    )
    .unwrap()
}

fn three() -> ControlState {
    let mut state = ControlState::default();
    assert_eq!(state.apply(&found(&[1, 2, 3])), CommandOutcome::Changed);
    state
}

#[test]
fn repeated_proposals_of_three_founders_make_one_cluster() {
    let mut state = three();
    assert_eq!(state.cluster(), Some(ClusterId::of([1, 2, 3].map(NodeId))));
    assert_eq!(
        state.table().map(PlacementTable::epoch),
        Some(TableEpoch(1))
    );
    let before = state.clone();
    assert_eq!(state.apply(&found(&[3, 2, 1])), CommandOutcome::Unchanged);
    assert_eq!(state.members(), before.members());
    let other = CommandOutcome::Refused(CommandRefusal::OtherCluster(ClusterId::of(
        [1, 2, 3].map(NodeId),
    )));
    assert_eq!(state.apply(&found(&[1, 2])), other);
    assert_eq!(
        state.history(),
        CommandHistory {
            changed: 1,
            unchanged: 1,
            refused: 1
        }
    );
}

#[test]
fn only_a_table_of_the_next_epoch_replaces_the_present_one() {
    let mut state = three();
    let next = table(2, &[1, 2]);
    assert_eq!(
        state.apply(&ControlCommand::SetTable(next.clone())),
        CommandOutcome::Changed
    );
    assert_eq!(
        state.apply(&ControlCommand::SetTable(next)),
        CommandOutcome::Unchanged
    );
    for epoch in [1, 2, 4] {
        let refused =
            CommandOutcome::Refused(CommandRefusal::Epoch(TableEpoch(epoch), TableEpoch(3)));
        assert_eq!(
            state.apply(&ControlCommand::SetTable(table(epoch, &[2, 3]))),
            refused
        );
    }
    assert_eq!(
        state.table().map(PlacementTable::epoch),
        Some(TableEpoch(2))
    );
}

/// Applies commands until there is nothing left to do, as if every owner got its missing records at
/// once. Returns how many tables it took.
fn settle(state: &mut ControlState) -> usize {
    let mut tables = 0;
    for _ in 0..100 {
        let taken = state.table().unwrap().moves().keys().copied().collect();
        let all = state.members().unwrap().keys().copied().collect();
        let Some(command) = state.next(&taken, &all, &all).unwrap() else {
            return tables;
        };
        tables += usize::from(matches!(command, ControlCommand::SetTable(_)));
        assert_eq!(
            state.apply(&command),
            CommandOutcome::Changed,
            "{command:?}"
        );
    }
    panic!("it never comes to rest");
}

fn loads(state: &ControlState) -> Vec<usize> {
    state
        .members()
        .unwrap()
        .keys()
        .map(|node| state.table().unwrap().homes_of(*node).count())
        .collect()
}

fn admit(id: u64) -> ControlCommand {
    ControlCommand::Admit {
        node: NodeId(id),
        member: member(id, 1),
    }
}

#[test]
fn a_change_of_the_replication_factor_moves_only_new_copies() {
    let nobody = BTreeSet::new();
    let mut state = three();
    assert_eq!(
        ControlState::default().next(&BTreeSet::new(), &nobody, &nobody),
        Ok(None)
    );
    assert_eq!(state.next(&BTreeSet::new(), &nobody, &nobody), Ok(None));
    for (copies, loads_then) in [
        (3, [257; 3]),
        (7, [257; 3]),
        (2, [172, 171, 171]),
        (1, [86, 86, 85]),
    ] {
        state.apply(&ControlCommand::SetSetting(
            ClusterSetting::ReplicationFactor(factor(copies)),
        ));
        let before = state.table().unwrap().clone();
        settle(&mut state);
        let mut loads = loads(&state);
        loads.sort_unstable_by_key(|load| std::cmp::Reverse(*load));
        assert_eq!(loads, loads_then, "{copies} copies");
        let added = usize::from(Home::COUNT) * usize::from(copies == 3);
        assert_eq!(
            state.table().unwrap().moves_from(&before),
            added,
            "only the new copies are sent"
        );
    }
}

#[test]
fn a_cluster_of_one_grows_to_three_and_five_and_shrinks_again() {
    let mut state = ControlState::default();
    state.apply(&found(&[1]));
    assert_eq!(loads(&state), [257]);
    for id in [2, 3] {
        assert_eq!(state.apply(&admit(id)), CommandOutcome::Changed);
        assert_eq!(state.apply(&admit(id)), CommandOutcome::Unchanged);
        settle(&mut state);
    }
    assert_eq!(loads(&state), [172, 171, 171]);
    assert_eq!(state.apply(&admit(4)), CommandOutcome::Changed);
    let tables = settle(&mut state);
    assert!((3..=8).contains(&tables), "{tables}");
    state.apply(&admit(5));
    settle(&mut state);
    assert_eq!(loads(&state), [103, 103, 103, 103, 102]);

    assert_eq!(
        state.apply(&ControlCommand::Drain {
            node: NodeId(1),
            leaves: true
        }),
        CommandOutcome::Changed
    );
    settle(&mut state);
    assert_eq!(
        state
            .members()
            .unwrap()
            .keys()
            .map(|node| node.0)
            .collect::<Vec<_>>(),
        [2, 3, 4, 5]
    );
    assert!(state.was_removed(NodeId(1)));
    assert_eq!(
        state.apply(&admit(1)),
        CommandOutcome::Refused(CommandRefusal::Removed(NodeId(1)))
    );
    assert_eq!(loads(&state).iter().sum::<usize>(), 2 * 257);
}

#[test]
fn a_goal_planned_before_a_node_joined_is_planned_again() {
    let mut state = ControlState::default();
    assert_eq!(state.apply(&found(&[1])), CommandOutcome::Changed);
    assert_eq!(
        state.apply(&ControlCommand::SetSetting(
            ClusterSetting::ReplicationFactor(factor(3))
        )),
        CommandOutcome::Changed
    );
    let nobody = BTreeSet::new();
    let stale = state
        .next(&BTreeSet::new(), &nobody, &nobody)
        .unwrap()
        .unwrap();
    assert_eq!(state.apply(&admit(2)), CommandOutcome::Changed);
    assert_eq!(
        state.apply(&stale),
        CommandOutcome::Changed,
        "it has the next epoch"
    );
    assert_eq!(state.homes_to_move(), 257);
    settle(&mut state);
    assert_eq!(loads(&state), [257, 257]);
    assert_eq!(state.next(&BTreeSet::new(), &nobody, &nobody), Ok(None));
}

#[test]
fn a_replacement_takes_the_homes_of_the_dead_node_and_no_others_move() {
    let mut state = three();
    let before = state.table().unwrap().clone();
    let command = ControlCommand::Replace {
        old: NodeId(2),
        node: NodeId(9),
        member: member(9, 9),
    };
    assert_eq!(state.apply(&command), CommandOutcome::Changed);
    assert!(
        homes().all(|home| !state.table().unwrap().holds(NodeId(2), home)),
        "it is no owner from that moment"
    );
    settle(&mut state);
    let after = state.table().unwrap();
    assert!(before.homes_of(NodeId(2)).eq(after.homes_of(NodeId(9))));
    assert!(
        [1, 3]
            .map(NodeId)
            .iter()
            .all(|node| before.homes_of(*node).eq(after.homes_of(*node)))
    );
    assert_eq!(
        state.apply(&command),
        CommandOutcome::Unchanged,
        "repeated after it was done"
    );
}

#[test]
fn a_node_with_the_only_complete_copy_of_a_home_is_not_removed() {
    let mut state = three();
    assert_eq!(
        state.apply(&ControlCommand::Remove { node: NodeId(2) }),
        CommandOutcome::Changed
    );
    let refused = CommandOutcome::Refused(CommandRefusal::OnlyCopy(NodeId(3)));
    assert_eq!(
        state.apply(&ControlCommand::Remove { node: NodeId(3) }),
        refused,
        "before there are two copies again"
    );
    settle(&mut state);
    assert_eq!(
        state.apply(&ControlCommand::Remove { node: NodeId(3) }),
        CommandOutcome::Changed
    );
    assert_eq!(
        state.apply(&ControlCommand::Drain {
            node: NodeId(1),
            leaves: true
        }),
        CommandOutcome::Refused(CommandRefusal::Last(NodeId(1)))
    );
    assert_eq!(
        state.apply(&ControlCommand::Remove { node: NodeId(1) }),
        CommandOutcome::Refused(CommandRefusal::OnlyCopy(NodeId(1)))
    );
}

#[test]
fn a_pause_lets_homes_in_transit_arrive_and_starts_no_other_move() {
    let mut state = three();
    state.apply(&admit(4));
    let nobody = BTreeSet::new();
    let newcomer = [NodeId(4)].into();
    let goal = state
        .next(&BTreeSet::new(), &nobody, &nobody)
        .unwrap()
        .unwrap();
    state.apply(&goal);
    assert_eq!(
        state.next(&BTreeSet::new(), &nobody, &nobody),
        Ok(None),
        "it has not found its cluster yet"
    );
    let table = state
        .next(&BTreeSet::new(), &newcomer, &nobody)
        .unwrap()
        .unwrap();
    state.apply(&table);
    let under_way = state.table().unwrap().moves().len();
    assert_eq!(under_way, steps::HOMES_IN_TRANSIT_MAX);
    let left = |state: &ControlState| steps::left(state.table().unwrap(), state.goal().unwrap());
    let before = left(&state);
    state.apply(&ControlCommand::Pause(true));
    settle(&mut state);
    assert_eq!(
        (left(&state), state.table().unwrap().moves().len()),
        (before - under_way, 0)
    );
    state.apply(&ControlCommand::Pause(false));
    settle(&mut state);
    assert_eq!(left(&state), 0);
}

#[test]
fn a_change_of_zones_changes_the_plan() {
    let mut state = ControlState::default();
    let zoned = |id, zone: &str| ClusterMember {
        zone: zone.to_owned(),
        ..member(id, 1)
    };
    let members =
        [(1, "a"), (2, "a"), (3, "b"), (4, "b")].map(|(id, zone)| (NodeId(id), zoned(id, zone)));
    state.apply(
        &ControlCommand::found(
            members.into(),
            ClusterSettings {
                replication_factor: factor(2),
            },
        )
        .unwrap(),
    );
    let in_one_zone = |state: &ControlState| {
        let zone = |node: &NodeId| state.members().unwrap()[node].zone.clone();
        let table = state.table().unwrap();
        homes()
            .filter(|home| {
                table
                    .owners(*home)
                    .iter()
                    .map(zone)
                    .collect::<BTreeSet<_>>()
                    .len()
                    < 2
            })
            .count()
    };
    assert_eq!(in_one_zone(&state), 0);
    state.apply(&ControlCommand::UpdateMember {
        node: NodeId(2),
        member: zoned(2, "b"),
    });
    state.apply(&ControlCommand::UpdateMember {
        node: NodeId(4),
        member: zoned(4, "a"),
    });
    assert!(in_one_zone(&state) > 0);
    settle(&mut state);
    assert_eq!(in_one_zone(&state), 0);
}

#[test]
fn a_preview_shows_the_effect_of_a_command() {
    let state = three();
    let then = state.what_if(&admit(4)).unwrap();
    assert_eq!(then.goal().unwrap().homes_of(NodeId(4)).count(), 128);
    assert_eq!((state.homes_to_move(), then.homes_to_move()), (0, 128));
    let mut made = state.clone();
    made.apply(&admit(4));
    assert_eq!(
        made.homes_to_move(),
        128,
        "even before the new goal is planned"
    );
    assert!(made.has_done(&admit(4)) && !state.has_done(&admit(4)));
    assert_eq!(
        state.what_if(&ControlCommand::Remove { node: NodeId(9) }),
        Err(CommandRefusal::Stranger(NodeId(9)))
    );
}

fn appoint(agent: u8, asked: u64) -> ControlCommand {
    ControlCommand::Rule {
        ruling: AuthorityRuling::Appoint(AgentId([agent; 32])),
        asked: Stamp::from_bits(asked),
    }
}

#[test]
fn a_curator_counts_only_after_the_last_time_mark() {
    assert_eq!(
        ControlState::default().apply(&appoint(1, 5)),
        CommandOutcome::Refused(CommandRefusal::NotFounded)
    );
    let mut state = three();
    let unruled = AuthorStanding {
        lenses: model::lens::LensSettings::INHERITED,
        ..AuthorStanding::default()
    };
    assert_eq!(
        (state.marked(), state.standing(Stamp::MAX)),
        (None, unruled)
    );
    assert_eq!(state.apply(&appoint(1, 5)), CommandOutcome::Changed);
    assert_eq!(state.apply(&appoint(1, 6)), CommandOutcome::Unchanged);
    assert_eq!(
        state.apply(&ControlCommand::Mark(Stamp::from_bits(20))),
        CommandOutcome::Changed
    );
    assert_eq!(
        state.apply(&ControlCommand::Mark(Stamp::from_bits(19))),
        CommandOutcome::Unchanged
    );
    assert_eq!(state.apply(&appoint(2, 6)), CommandOutcome::Changed);
    assert!(state.has_done(&appoint(2, 30)) && !state.has_done(&appoint(3, 30)));
    let curators = |as_of| {
        state
            .standing(Stamp::from_bits(as_of))
            .curators
            .iter()
            .count()
    };
    assert_eq!([4, 5, 20, 21].map(curators), [0, 1, 1, 2]);
    assert_eq!(state.marked(), Some(Stamp::from_bits(20)));
    assert_eq!(state.history().applied(), 6);
    assert_eq!(ControlState::decode(&state.encode()), Ok(state.clone()));

    let ControlCommand::Found {
        members,
        settings,
        table,
        ..
    } = found(&[9])
    else {
        unreachable!("a founding")
    };
    let mut rulings = TimedRuling::decode_all(&TimedRuling::encode_all(
        &state.rulings(Stamp::MAX).to_vec(),
    ))
    .unwrap();
    let restored = |rulings| {
        let mut restored = ControlState::default();
        let members = members.clone();
        let table = table.clone();
        let outcome = restored.apply(&ControlCommand::Found {
            members,
            settings,
            table,
            rulings,
        });
        (outcome, restored)
    };
    assert_eq!(
        restored(rulings.clone()).1.standing(Stamp::MAX),
        state.standing(Stamp::MAX)
    );
    rulings.reverse();
    assert_eq!(
        restored(rulings).0,
        CommandOutcome::Refused(CommandRefusal::Time)
    );
}

/// The command by which a starting member reports `max` as its newest version.
fn speaks(id: u64, max: u16) -> ControlCommand {
    let member = ClusterMember {
        versions: VersionRange::up_to(FormatVersion(max)),
        ..member(id, 18_182)
    };
    ControlCommand::UpdateMember {
        node: NodeId(id),
        member,
    }
}

#[test]
fn a_version_is_activated_once_every_member_speaks_it_and_never_taken_back() {
    let mut state = three();
    assert_eq!(state.active_version(), Some(FormatVersion(1)));
    let mute = |node| CommandOutcome::Refused(CommandRefusal::Mute(NodeId(node), FormatVersion(2)));
    assert_eq!(
        state.apply(&ControlCommand::Activate(FormatVersion(2))),
        mute(1)
    );
    for id in [1, 3] {
        state.apply(&speaks(id, 2));
    }
    assert_eq!(
        state.apply(&ControlCommand::Activate(FormatVersion(2))),
        mute(2)
    );
    assert_eq!(
        state.apply(&speaks(1, 1)),
        CommandOutcome::Changed,
        "before it is active, a node may go back"
    );
    state.apply(&speaks(1, 2));
    state.apply(&speaks(2, 2));
    assert_eq!(
        state.apply(&ControlCommand::Activate(FormatVersion(2))),
        CommandOutcome::Changed
    );
    assert_eq!(
        state.apply(&ControlCommand::Activate(FormatVersion(2))),
        CommandOutcome::Unchanged
    );
    assert_eq!(state.apply(&speaks(3, 1)), mute(3), "but not after it");
    assert_eq!(state.apply(&admit(4)), mute(4));
    let order = CommandOutcome::Refused(CommandRefusal::Order(FormatVersion(2), FormatVersion(3)));
    assert_eq!(
        state.apply(&ControlCommand::Activate(FormatVersion(1))),
        order
    );
    assert_eq!(
        state.apply(&ControlCommand::Activate(FormatVersion(4))),
        order
    );
    assert_eq!(
        state.apply(&speaks(3, 3)),
        CommandOutcome::Changed,
        "the next release speaks what is active, too"
    );
    assert_eq!(ControlState::decode(&state.encode()), Ok(state));
}

#[test]
fn entries_are_kept_once_their_version_is_active() {
    let mut state = three();
    let set = ControlCommand::SetEntry {
        name: "key/a".to_owned(),
        before: None,
        value: Some(b"x".to_vec()),
    };
    let refused = CommandOutcome::Refused(CommandRefusal::Early(ENTRIES_SINCE));
    assert_eq!(state.apply(&set), refused);
    for id in 1..=3 {
        state.apply(&speaks(id, 2));
    }
    let first = state.encode();
    state.apply(&ControlCommand::Activate(ENTRIES_SINCE));
    assert_eq!(state.apply(&set), CommandOutcome::Changed);
    assert!(state.has_done(&set));
    assert_eq!(state.entry("key/a"), Some(b"x".as_slice()));
    let second = state.encode();
    assert_eq!((first[0], second[0]), (1, 2));
    assert!(second.ends_with(b"\x01\x05key/a\x01x"), "they come last");
    assert_eq!(ControlState::decode(&second), Ok(state));
}

#[test]
fn a_cluster_begins_with_the_oldest_version_that_all_founders_speak() {
    let founded = |ranges: &[u16]| {
        let speaks = |(id, max): (u64, &u16)| {
            (
                NodeId(id),
                ClusterMember {
                    versions: VersionRange::up_to(FormatVersion(*max)),
                    ..member(id, 1)
                },
            )
        };
        let members = (1..).zip(ranges).map(speaks).collect();
        let mut state = ControlState::default();
        let outcome = state.apply(
            &ControlCommand::found(
                members,
                ClusterSettings {
                    replication_factor: factor(2),
                },
            )
            .unwrap(),
        );
        (outcome, state.active_version())
    };
    assert_eq!(
        founded(&[1, 1, 2]),
        (CommandOutcome::Changed, Some(FormatVersion(1)))
    );
    assert_eq!(
        founded(&[2, 2]),
        (CommandOutcome::Changed, Some(FormatVersion(1)))
    );
    assert_eq!(
        founded(&[2, 3]),
        (CommandOutcome::Changed, Some(FormatVersion(2)))
    );
    assert_eq!(
        founded(&[1, 3]),
        (
            CommandOutcome::Refused(CommandRefusal::Mute(NodeId(1), FormatVersion(2))),
            None
        )
    );
}

#[test]
fn a_refusal_names_its_reason() {
    let mut state = ControlState::default();
    let mut refused = vec![state.apply(&ControlCommand::SetTable(table(1, &[1])))];
    let mut later = found(&[1]);
    if let ControlCommand::Found { table: first, .. } = &mut later {
        *first = table(2, &[1]);
    }
    refused.push(state.apply(&later));
    let mut state = three();
    let wide = ClusterMember {
        zone: "z".repeat(ZONE_BYTES_MAX + 1),
        ..member(1, 1)
    };
    let mut rekeyed = key(1);
    rekeyed.0[31] = 8; // of the same id
    refused.extend([
        state.apply(&ControlCommand::SetTable(table(2, &[1, 9]))),
        state.apply(&ControlCommand::UpdateMember {
            node: NodeId(9),
            member: member(9, 1),
        }),
        state.apply(&ControlCommand::UpdateMember {
            node: NodeId(1),
            member: wide,
        }),
        state.apply(&ControlCommand::UpdateMember {
            node: NodeId(1),
            member: member(2, 1),
        }),
        state.apply(&ControlCommand::UpdateMember {
            node: NodeId(1),
            member: ClusterMember {
                key: rekeyed,
                ..member(1, 1)
            },
        }),
        state.apply(&ControlCommand::SetSetting(
            ClusterSetting::ReplicationFactor(factor(16)),
        )),
        state.apply(&found(&[4])),
    ]);
    let text = |outcome| match outcome {
        CommandOutcome::Refused(refusal) => format!("{refusal}\n"),
        CommandOutcome::Changed | CommandOutcome::Unchanged => "taken\n".to_owned(),
    };
    expect_file!["snapshots/refusals.txt"]
        .assert_eq(&refused.into_iter().map(text).collect::<String>());
}

#[test]
fn the_bytes_of_a_command_and_of_a_state_are_frozen() {
    let state = three();
    let hash = |bytes: &[u8]| format!("{} bytes, {}\n", bytes.len(), blake3::hash(bytes).to_hex());
    let update = ControlCommand::UpdateMember {
        node: NodeId(1),
        member: member(1, 7),
    };
    let texts = [
        hash(&found(&[1, 2, 3]).encode()),
        hash(&state.encode()),
        format!("{:02x?}\n", update.encode()),
        format!(
            "{:02x?}\n",
            ControlCommand::SetSetting(ClusterSetting::ReplicationFactor(factor(3))).encode()
        ),
        format!("{:02x?}\n", ControlState::default().encode()),
        format!("{:02x?}\n", appoint(7, 9).encode()),
        format!(
            "{:02x?}\n",
            ControlCommand::Mark(Stamp::from_bits(300)).encode()
        ),
    ];
    expect_file!["snapshots/frozen_bytes.txt"].assert_eq(&texts.concat());
}

#[test]
fn a_snapshot_with_an_owner_that_is_no_member_is_refused() {
    let mut state = three();
    assert_eq!(ControlState::decode(&state.encode()), Ok(state.clone()));
    state.founded.as_mut().unwrap().members.remove(&NodeId(2));
    assert_eq!(ControlState::decode(&state.encode()), Err(WireError::Bytes));
}

/// Generates arbitrary commands, many of which will be refused.
fn command() -> impl Strategy<Value = ControlCommand> {
    let ids = || {
        prop::collection::btree_set(1..5_u64, 1..4)
            .prop_map(|ids| ids.into_iter().collect::<Vec<_>>())
    };
    prop_oneof![
        ids().prop_map(|ids| found(&ids)),
        (1..5_u64, 0..3_u16).prop_map(|(id, port)| ControlCommand::UpdateMember {
            node: NodeId(id),
            member: member(id, port)
        }),
        (1..20_u8).prop_map(|copies| ControlCommand::SetSetting(
            ClusterSetting::ReplicationFactor(factor(copies))
        )),
        (1..6_u64, ids()).prop_map(|(epoch, ids)| ControlCommand::SetTable(table(epoch, &ids))),
        (1..6_u64, ids()).prop_map(|(epoch, ids)| ControlCommand::SetGoal(table(epoch, &ids))),
        (1..5_u64, 1..4_u16).prop_map(|(id, max)| speaks(id, max)),
        (0..4_u16).prop_map(|version| ControlCommand::Activate(FormatVersion(version))),
        ("[ab]", entry(), entry()).prop_map(|(name, before, value)| ControlCommand::SetEntry {
            name,
            before,
            value
        }),
        change(),
    ]
}

fn entry() -> impl Strategy<Value = Option<Vec<u8>>> {
    prop::option::of(prop::collection::vec(0..2_u8, 1))
}

/// A change by an operator, for a cluster of up to five nodes.
fn change() -> impl Strategy<Value = ControlCommand> {
    let id = || (1..6_u64).prop_map(NodeId);
    prop_oneof![
        (1..6_u64).prop_map(admit),
        (id(), any::<bool>()).prop_map(|(node, leaves)| ControlCommand::Drain { node, leaves }),
        id().prop_map(|node| ControlCommand::Remove { node }),
        (id(), id()).prop_map(|(old, node)| ControlCommand::Replace {
            old,
            node,
            member: member(node.0, 5)
        }),
        any::<bool>().prop_map(ControlCommand::Pause),
        (1..5_u8).prop_map(
            |copies| ControlCommand::SetSetting(ClusterSetting::ReplicationFactor(factor(copies)))
        ),
    ]
}

/// Tracks which nodes have a complete copy of each partition, assuming that a node drops a
/// partition as soon as the table allows.
struct HandoverWorld {
    state: ControlState,
    whole: BTreeMap<Home, BTreeSet<NodeId>>,
}

impl HandoverWorld {
    fn apply(&mut self, command: &ControlCommand, taken: &BTreeSet<Home>) {
        let before = self.state.table().unwrap().clone();
        self.state.apply(command);
        let table = self.state.table().unwrap();
        for (home, whole) in &mut self.whole {
            if taken.contains(home) {
                assert!(before.readers(*home).all(|reader| whole.contains(&reader)));
                whole.extend(before.owners(*home));
            }
            whole.retain(|node| table.holds(*node, *home));
            assert!(table.readers(*home).next().is_some(), "no node is read");
            for reader in table.readers(*home) {
                assert!(
                    whole.contains(&reader),
                    "{command:?}: node {reader} is read about home {home} and lacks records"
                );
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn readers_always_have_all_records_and_the_goal_is_reached(
        changes in prop::collection::vec((prop::option::of(change()), any::<u64>()), 1..30),
    ) {
        let state = three();
        let whole = homes()
            .map(|home| {
                (
                    home,
                    state
                        .table()
                        .unwrap()
                        .owners(home)
                        .iter()
                        .copied()
                        .collect(),
                )
            })
            .collect();
        let mut world = HandoverWorld { state, whole };
        for (change, luck) in changes {
            if let Some(change) = change {
                world.apply(&change, &BTreeSet::new());
            }
            let moves = world
                .state
                .table()
                .unwrap()
                .moves()
                .keys()
                .copied()
                .enumerate();
            let taken: BTreeSet<_> = moves
                .filter(|(at, _)| luck >> (at % 64) & 1 == 1)
                .map(|(_, home)| home)
                .collect();
            let there = world.state.members().unwrap().keys().copied().collect();
            if let Some(command) = world.state.next(&taken, &there, &BTreeSet::new()).unwrap() {
                let taken = if matches!(command, ControlCommand::SetTable(_)) {
                    taken
                } else {
                    BTreeSet::new()
                };
                world.apply(&command, &taken);
            }
        }
        world.state.apply(&ControlCommand::Pause(false));
        settle(&mut world.state);
        let table = world.state.table().unwrap();
        let goal = world.state.goal().unwrap();
        prop_assert_eq!(steps::left(table, goal), 0);
        let copies = usize::from(world.state.settings().unwrap().replication_factor.get());
        let owners = copies.min(world.state.members().unwrap().len());
        prop_assert!(homes().all(|home| table.owners(home).len() == owners));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn the_same_log_gives_the_same_bytes_also_from_a_snapshot(
        log in prop::collection::vec(command(), 1..12),
        cut in 0..12_usize,
    ) {
        let mut one = ControlState::default();
        let mut other = ControlState::default();
        for (at, command) in log.iter().enumerate() {
            let before = one.clone();
            let epoch =
                |state: &ControlState| state.table().map_or(TableEpoch(0), PlacementTable::epoch);
            let read = ControlCommand::decode(&command.encode());
            prop_assert_eq!(read.as_ref(), Ok(command));
            if at == cut {
                other = ControlState::decode(&other.encode()).unwrap();
            }
            prop_assert_eq!(one.apply(command), other.apply(command));
            prop_assert_eq!(one.encode(), other.encode());
            prop_assert!(epoch(&one) == epoch(&before) || epoch(&one).0 == epoch(&before).0 + 1);
            let active =
                |state: &ControlState| state.active_version().map_or(0, |version| version.0);
            prop_assert!(
                before.cluster().is_none()
                    || (active(&before)..=active(&before) + 1).contains(&active(&one))
            );
            prop_assert!(before.cluster().is_none() || before.cluster() == one.cluster());
            prop_assert!(
                one.founded
                    .as_ref()
                    .is_none_or(|founded| founded.check().is_ok())
            );
        }
    }
}
