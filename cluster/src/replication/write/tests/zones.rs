//! Writes at node A of six in three zones: A and B, C and D, E and F.

use super::*;
use Input::{Failed, Synced, Tick};

const E: NodeId = NodeId(5);
const F: NodeId = NodeId(6);

/// A write whose own copy is synced. Its outputs begin after the calls to the three owners.
fn write(durability: Durability) -> WriteStory {
    let targets = WriteTargets {
        epoch: TableEpoch(1),
        route: &route(&[A, C, E], &[B, D, F]),
        down: &BTreeSet::new(),
        topology: &Arc::new(Topology::of_letters("aabbcc")),
    };
    let mut out = Vec::new();
    let write = Write::start(
        Settings {
            durability,
            ..SETTINGS
        },
        targets,
        Millis(0),
        &mut out,
    );
    assert_eq!(Vec::from_iter(out.drain(..3)), [A, C, E].map(Store));
    WriteStory { write, out }.then(1, Synced(A))
}

fn hint(holder: NodeId) -> Output {
    Hint { holder }
}

#[test]
fn a_far_owner_gets_its_round_trips_and_then_a_stand_in_of_its_zone() {
    let story = || write(Durability::Zones).then(71, Synced(C));
    story().then(239, Tick).gives(&[Reply(Durable(2))]);
    story().then(240, Tick).gives(&[Reply(Durable(2)), hint(F)]);
}

#[test]
fn two_disks_in_a_zone_that_is_cut_off_suffice_only_if_nodes_count() {
    let cut_off = |durability| {
        let story = write(durability).then(240, Tick).then(480, Tick);
        story.then(481, Synced(B)).then(1_000, Tick)
    };
    let refused = Reply(Unavailable { durable: 2 });
    cut_off(Durability::Zones).gives(&[hint(D), hint(F), hint(B), refused, Done]);
    cut_off(Durability::Nodes).gives(&[hint(D), hint(F), hint(B), Reply(Durable(2)), Done]);
}

#[test]
fn a_write_fails_at_once_when_no_other_zone_is_left() {
    let fail = |story: WriteStory, node| story.then(2, Failed(node));
    let story = [C, D, E, F]
        .into_iter()
        .fold(write(Durability::Zones), fail);
    story.gives(&[hint(D), hint(B), hint(F), Reply(Unavailable { durable: 1 })]);
}

#[test]
fn a_local_acknowledgement_comes_first_and_all_owners_follow() {
    let story = || write(Durability::Local).then(2, Synced(B));
    assert!(!story().write.is_in_two_zones());
    story().gives(&[hint(B), Reply(Durable(2))]);
    story()
        .then(71, Synced(C))
        .gives(&[hint(B), Reply(Durable(2))]);
    let story = story().then(71, Synced(C)).then(72, Synced(E));
    story.gives(&[hint(B), Reply(Durable(2)), Done]);
}

#[test]
fn a_preferred_zone_is_awaited_only_while_it_may_answer() {
    let story = || {
        let story = write(Durability::PreferZones).then(2, Failed(C));
        story.then(2, Failed(D)).then(3, Synced(B))
    };
    let has_replied = |story: WriteStory| story.out.contains(&Reply(Durable(2)));
    assert!(!has_replied(story()));
    assert!(has_replied(story().then(4, Failed(E)).then(4, Failed(F))));
    assert!(has_replied(story().then(240, Tick).then(480, Tick)));
}
