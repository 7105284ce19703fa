mod histories;
mod zones;

use super::Output::{Done, Hint, Refetch, Reply, Store};
use super::*;
use WriteOutcome::{Durable, Unavailable};

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);
const D: NodeId = NodeId(4);

const SETTINGS: Settings = Settings {
    ack: 2,
    durability: Durability::Nodes,
    owner_deadline: Millis(100),
    write_deadline: Millis(1_000),
};

fn route(owners: &[NodeId], stand_ins: &[NodeId]) -> HomeRoute {
    HomeRoute {
        owners: owners.to_vec(),
        leaving: Vec::new(),
        stand_ins: stand_ins.to_vec(),
    }
}

/// A write and all its outputs.
struct WriteStory {
    write: Write,
    out: Vec<Output>,
}

impl WriteStory {
    fn begin(settings: Settings, route: &HomeRoute, down: &[NodeId]) -> Self {
        let mut out = Vec::new();
        let down = down.iter().copied().collect();
        let targets = WriteTargets {
            topology: &Arc::default(),
            epoch: TableEpoch(1),
            route,
            down: &down,
        };
        Self {
            write: Write::start(settings, targets, Millis(0), &mut out),
            out,
        }
    }

    fn then(mut self, at: u64, input: Input) -> Self {
        self.write.handle(input, Millis(at), &mut self.out);
        self
    }

    fn reroute(mut self, at: u64, epoch: u64, route: &HomeRoute) -> Self {
        let targets = WriteTargets {
            topology: &Arc::default(),
            epoch: TableEpoch(epoch),
            route,
            down: &BTreeSet::new(),
        };
        self.write.reroute(targets, Millis(at), &mut self.out);
        self
    }

    #[track_caller]
    fn gives(self, expected: &[Output]) {
        assert_eq!(self.out, expected);
    }
}

fn two_of_three() -> WriteStory {
    WriteStory::begin(SETTINGS, &route(&[A, B], &[C]), &[])
}

#[test]
fn a_slow_owner_is_sent_the_record_and_nobody_waits_for_it() {
    let asked = [Store(A), Store(B), Hint { holder: C }];
    two_of_three().then(0, Input::Slow(B)).gives(&asked);
    two_of_three().then(0, Input::Slow(C)).gives(&asked[..2]);
}

#[test]
fn no_stand_in_is_asked_if_both_owners_sync() {
    let story = two_of_three()
        .then(3, Input::Synced(A))
        .then(4, Input::Synced(B))
        .then(2_000, Input::Tick);
    story.gives(&[Store(A), Store(B), Reply(Durable(2)), Done]);
}

#[test]
fn an_owner_down_still_gives_two_copies() {
    let story = two_of_three()
        .then(3, Input::Synced(A))
        .then(150, Input::Tick)
        .then(155, Input::Synced(C));
    story.gives(&[
        Store(A),
        Store(B),
        Hint { holder: C },
        Reply(Durable(2)),
        Done,
    ]);
}

#[test]
fn an_owner_believed_down_is_replaced_at_once() {
    let story = WriteStory::begin(SETTINGS, &route(&[A, B], &[C]), &[B]);
    story
        .then(3, Input::Synced(A))
        .then(4, Input::Synced(C))
        .gives(&[Store(A), Hint { holder: C }, Reply(Durable(2)), Done]);
}

#[test]
fn an_owner_wrongly_believed_down_is_asked_once_stand_ins_run_out() {
    let story = WriteStory::begin(SETTINGS, &route(&[A, B], &[C]), &[B]);
    story
        .then(3, Input::Failed(C))
        .then(4, Input::Synced(A))
        .then(5, Input::Synced(B))
        .gives(&[
            Store(A),
            Hint { holder: C },
            Store(B),
            Reply(Durable(2)),
            Done,
        ]);
}

#[test]
fn an_owner_that_answers_after_its_stand_in_was_asked_counts() {
    let story = two_of_three()
        .then(3, Input::Synced(A))
        .then(150, Input::Tick)
        .then(151, Input::Synced(B));
    story.gives(&[
        Store(A),
        Store(B),
        Hint { holder: C },
        Reply(Durable(2)),
        Done,
    ]);
}

#[test]
fn a_write_continues_after_its_reply_until_it_has_a_copy_per_owner() {
    let settings = Settings { ack: 1, ..SETTINGS };
    let story = WriteStory::begin(settings, &route(&[A, B], &[C]), &[]);
    story
        .then(3, Input::Synced(A))
        .then(4, Input::Failed(B))
        .then(5, Input::Synced(C))
        .gives(&[
            Store(A),
            Store(B),
            Reply(Durable(1)),
            Hint { holder: C },
            Done,
        ]);
}

#[test]
fn a_hopeless_write_is_answered_at_once() {
    let story = two_of_three()
        .then(1, Input::Failed(A))
        .then(2, Input::Synced(B))
        .then(3, Input::Failed(C));
    story.gives(&[
        Store(A),
        Store(B),
        Hint { holder: C },
        Reply(Unavailable { durable: 1 }),
        Done,
    ]);
}

#[test]
fn a_write_without_answers_fails_at_the_write_deadline() {
    let story = two_of_three()
        .then(100, Input::Tick)
        .then(200, Input::Tick)
        .then(999, Input::Tick);
    assert_eq!(story.write.wake_at(), Some(Millis(1_000)));
    story.then(1_000, Input::Tick).gives(&[
        Store(A),
        Store(B),
        Hint { holder: C },
        Reply(Unavailable { durable: 0 }),
        Done,
    ]);
}

#[test]
fn a_stale_epoch_restarts_the_write_and_keeps_durable_copies() {
    let story = two_of_three()
        .then(1, Input::StaleEpoch(TableEpoch(2)))
        .then(2, Input::StaleEpoch(TableEpoch(2)))
        .then(3, Input::Synced(B))
        .reroute(4, 2, &route(&[C, D], &[A, B]));
    let waiting: Vec<_> = story.write.waiting.keys().copied().collect();
    assert_eq!(
        waiting,
        [C, D],
        "B owns the home no more, and its record is no hint"
    );
    let story = story.then(5, Input::Synced(C)).then(6, Input::Synced(D));
    story.gives(&[
        Store(A),
        Store(B),
        Refetch(TableEpoch(2)),
        Store(C),
        Store(D),
        Reply(Durable(2)),
        Done,
    ]);
}

#[test]
fn an_older_table_changes_nothing() {
    let story = two_of_three().then(1, Input::StaleEpoch(TableEpoch(3)));
    let story = story
        .reroute(2, 1, &route(&[A, B], &[C]))
        .reroute(3, 2, &route(&[A, C], &[B]));
    story.gives(&[Store(A), Store(B), Refetch(TableEpoch(3))]);
}

#[test]
fn a_table_that_never_arrives_delays_but_does_not_stop_a_write() {
    let story = two_of_three()
        .then(1, Input::StaleEpoch(TableEpoch(2)))
        .then(2, Input::Synced(A))
        .then(100, Input::Tick);
    story.then(101, Input::Synced(C)).gives(&[
        Store(A),
        Store(B),
        Refetch(TableEpoch(2)),
        Hint { holder: C },
        Reply(Durable(2)),
        Done,
    ]);
}

#[test]
fn copies_beyond_the_owners_are_hints() {
    let story = WriteStory::begin(SETTINGS, &route(&[A], &[B, C]), &[]);
    story
        .then(1, Input::Synced(A))
        .then(2, Input::Synced(B))
        .gives(&[Store(A), Hint { holder: B }, Reply(Durable(2)), Done]);
}

#[test]
fn a_leaving_node_gets_the_record_and_counts_only_if_no_other_is_left() {
    let route = HomeRoute {
        leaving: vec![D],
        ..route(&[A, B], &[C])
    };
    let story = || WriteStory::begin(SETTINGS, &route, &[]);
    let sent = [Store(D), Store(A), Store(B)];
    let all_well = story()
        .then(1, Input::Synced(D))
        .then(3, Input::Synced(A))
        .then(4, Input::Synced(B));
    all_well.gives(&[&sent[..], &[Reply(Durable(2)), Done]].concat());
    let stood_in = story()
        .then(1, Input::Synced(D))
        .then(2, Input::Failed(A))
        .then(3, Input::Synced(B))
        .then(4, Input::Failed(C));
    stood_in.gives(&[&sent[..], &[Hint { holder: C }, Reply(Durable(2)), Done]].concat());
    let late = story()
        .then(2, Input::Failed(A))
        .then(3, Input::Synced(B))
        .then(4, Input::Failed(C))
        .then(5, Input::Synced(D));
    late.gives(&[&sent[..], &[Hint { holder: C }, Reply(Durable(2)), Done]].concat());
}

#[test]
fn a_leaving_node_that_is_believed_down_is_asked_last() {
    let route = HomeRoute {
        leaving: vec![D],
        ..route(&[A, B], &[C])
    };
    let story = WriteStory::begin(SETTINGS, &route, &[D])
        .then(1, Input::Failed(A))
        .then(2, Input::Failed(B));
    story.gives(&[Store(A), Store(B), Hint { holder: C }, Hint { holder: D }]);
}
