mod worlds;

use crate::placement::homes;
use crate::replication::hint_delivery::*;
use proptest::prelude::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

const SETTINGS: Settings = Settings {
    window: 4,
    confirm_ids: 4,
    store_records: 2,
    timeout: Millis(100),
    silent_after: Millis(60),
    pause_min: Millis(50),
    pause_max: Millis(400),
    rest: Millis(200),
    revisit: Millis(2_000),
    revisited_per_second: 10,
    left_to_owners: Millis(5_000),
};

fn home(number: u16) -> Home {
    Home::from_number(number).unwrap()
}

fn place(number: u16, id: u8) -> HintPlace {
    (home(number), RecordId([id; 32]))
}

fn places<const N: usize>(ids: [u8; N]) -> BTreeSet<HintPlace> {
    ids.map(|id| place(0, id)).into()
}

fn ids<const N: usize>(ids: [u8; N]) -> BTreeSet<RecordId> {
    ids.map(|id| RecordId([id; 32])).into()
}

/// A table in which all partitions have the same owners.
fn table(epoch: u64, owners: &[NodeId]) -> PlacementTable {
    PlacementTable::new(TableEpoch(epoch), vec![owners.to_vec(); homes().count()]).unwrap()
}

struct DeliveryStory {
    replay: HintDelivery,
    out: Vec<Output>,
}

impl DeliveryStory {
    /// A delivery that has read these hints of partition 0, and its outputs after that.
    fn begin(owners: &[NodeId], held: &[u8]) -> Self {
        let mut out = Vec::new();
        let replay = HintDelivery::start(SETTINGS, table(1, owners), Millis(0), &mut out);
        assert_eq!(out, [read(&[])]);
        let held = Input::Held {
            places: held.iter().map(|id| place(0, *id)).collect(),
            last: true,
        };
        Self {
            replay,
            out: Vec::new(),
        }
        .then(0, held)
    }

    fn then(mut self, at: u64, input: Input) -> Self {
        self.replay.handle(input, Millis(at), &mut self.out);
        self
    }

    fn confirmed(self, at: u64, call: u64, by: NodeId, synced: BTreeSet<RecordId>) -> Self {
        self.then(at, Input::Confirmed { call, by, synced })
    }

    fn stored(
        self,
        at: u64,
        call: u64,
        by: NodeId,
        synced: BTreeSet<RecordId>,
        takes_next: usize,
    ) -> Self {
        self.then(
            at,
            Input::Stored {
                call,
                by,
                synced,
                takes_next,
            },
        )
    }

    /// Checks the outputs since the last time.
    #[track_caller]
    fn gives(mut self, expected: &[Output]) -> Self {
        assert_eq!(self.out, expected);
        self.out.clear();
        self
    }
}

/// The request that starts a scan and skips the partitions in `but`.
fn read(but: &[u16]) -> Output {
    Output::Read {
        after: None,
        limit: 4,
        but: but.iter().map(|number| home(*number)).collect(),
    }
}

fn confirm(call: u64, to: NodeId, places: BTreeSet<HintPlace>) -> Output {
    Output::Confirm { call, to, places }
}

fn store(call: u64, to: NodeId, places: BTreeSet<HintPlace>) -> Output {
    Output::Store { call, to, places }
}

#[test]
fn a_hint_is_discharged_only_once_every_owner_has_confirmed_it() {
    DeliveryStory::begin(&[A, B], &[1, 2])
        .gives(&[confirm(1, A, places([1, 2])), confirm(2, B, places([1, 2]))])
        .confirmed(1, 1, A, ids([1, 2]))
        .gives(&[])
        .confirmed(2, 2, B, ids([2]))
        .gives(&[Output::Discharge(places([2])), store(3, B, places([1]))])
        .stored(3, 3, B, ids([1]), 9)
        .gives(&[])
        .then(4, Input::Discharged)
        .gives(&[Output::Discharge(places([1]))]);
}

#[test]
fn an_owner_that_is_back_first_gets_the_records_that_no_other_owner_has() {
    let story = DeliveryStory::begin(&[A, B], &[1, 2])
        .then(1, Input::Up(B))
        .confirmed(2, 2, B, ids([]));
    let story = story.gives(&[confirm(1, A, places([1, 2])), confirm(2, B, places([1, 2]))]);
    let story = story
        .confirmed(3, 1, A, ids([1]))
        .gives(&[store(3, A, places([2])), store(4, B, places([2]))]);
    let story = story
        .stored(4, 4, B, ids([2]), 9)
        .stored(4, 3, A, ids([2]), 9);
    let story = story
        .gives(&[Output::Discharge(places([2]))])
        .then(4, Input::Discharged);
    assert_eq!(
        story.replay.wake_at(),
        Some(Millis(204)),
        "the owners see to the rest"
    );
    let held = || Input::Held {
        places: vec![place(0, 1)],
        last: true,
    };
    let story = story.then(5_001, Input::Tick).then(5_001, held()).gives(&[
        read(&[]),
        confirm(5, A, places([1])),
        confirm(6, B, places([1])),
    ]);
    story
        .confirmed(5_002, 5, A, ids([1]))
        .confirmed(5_003, 6, B, ids([]))
        .gives(&[store(7, B, places([1]))]);
}

#[test]
fn an_owner_that_is_back_is_not_asked_about_records_of_others_until_in_sync() {
    let held = || Input::Held {
        places: vec![place(0, 1), place(0, 2)],
        last: true,
    };
    let mut out = Vec::new();
    let replay = HintDelivery::start(SETTINGS, table(1, &[A, B]), Millis(0), &mut out);
    let story = DeliveryStory {
        replay,
        out: Vec::new(),
    }
    .then(1, Input::Up(B))
    .then(1, held());
    let story = story
        .gives(&[confirm(1, A, places([1, 2]))])
        .confirmed(2, 1, A, ids([1]));
    let story = story.gives(&[store(2, A, places([2])), confirm(3, B, places([2]))]);
    let story = story
        .stored(3, 2, A, ids([2]), 9)
        .confirmed(3, 3, B, ids([2]))
        .gives(&[Output::Discharge(places([2]))]);
    let story = story
        .then(4, Input::Discharged)
        .then(5, Input::Same(B))
        .then(204, Input::Tick)
        .then(205, held());
    story.gives(&[
        read(&[]),
        confirm(4, A, places([1, 2])),
        confirm(5, B, places([1, 2])),
    ]);
}

#[test]
fn an_owner_that_does_not_answer_is_not_relied_on_to_supply_others() {
    let held = Input::Held {
        places: vec![place(0, 1)],
        last: true,
    };
    let mut out = Vec::new();
    let replay = HintDelivery::start(SETTINGS, table(1, &[A, B]), Millis(0), &mut out);
    let story = DeliveryStory {
        replay,
        out: Vec::new(),
    }
    .then(0, Input::Up(B))
    .then(0, held);
    let story = story
        .gives(&[confirm(1, A, places([1]))])
        .then(59, Input::Tick)
        .gives(&[]);
    assert_eq!(story.replay.wake_at(), Some(Millis(60)));
    let story = story
        .then(60, Input::Tick)
        .gives(&[confirm(2, B, places([1]))]);
    story
        .confirmed(61, 2, B, ids([]))
        .gives(&[store(3, B, places([1]))]);
}

#[test]
fn the_receiver_limits_the_size_of_the_next_store() {
    let story = DeliveryStory::begin(&[A], &[1, 2, 3, 4])
        .confirmed(1, 1, A, ids([]))
        .stored(2, 2, A, ids([1]), 9)
        .then(2, Input::Discharged)
        .stored(3, 3, A, ids([2, 3]), 0)
        .gives(&[
            confirm(1, A, places([1, 2, 3, 4])),
            store(2, A, places([1])),
            Output::Discharge(places([1])),
            store(3, A, places([2, 3])),
            Output::Discharge(places([2, 3])),
        ]);
    assert_eq!(story.replay.wake_at(), Some(Millis(53)));
    story
        .then(52, Input::Tick)
        .gives(&[])
        .then(53, Input::Tick)
        .gives(&[store(4, A, places([4]))]);
}

#[test]
fn a_new_table_restarts_confirmation_and_old_answers_no_longer_count() {
    let mut story = DeliveryStory::begin(&[A, B], &[1]);
    story.out.clear();
    story
        .replay
        .retable(table(2, &[A, C]), Millis(2), &mut story.out);
    story
        .replay
        .retable(table(1, &[B]), Millis(2), &mut story.out);
    story
        .gives(&[confirm(3, A, places([1])), confirm(4, C, places([1]))])
        .confirmed(3, 2, B, ids([1]))
        .confirmed(3, 1, A, ids([1]))
        .confirmed(4, 4, C, ids([1]))
        .gives(&[])
        .confirmed(5, 3, A, ids([1]))
        .gives(&[Output::Discharge(places([1]))]);
}

#[test]
fn an_owner_that_is_away_delays_no_other_and_is_retried_with_backoff() {
    let story = DeliveryStory::begin(&[A, B], &[1])
        .confirmed(1, 1, A, ids([1]))
        .then(99, Input::Tick);
    let mut story = story.gives(&[confirm(1, A, places([1])), confirm(2, B, places([1]))]);
    for (at, next) in [(100, 300), (300, 500)] {
        story = story.then(at, Input::Tick);
        assert_eq!(
            story.replay.wake_at(),
            Some(Millis(next)),
            "the window is left, the pass is over"
        );
        story.out.clear();
        story = story.then(next, Input::Tick).gives(&[read(&[0])]);
        story = story
            .then(
                next,
                Input::Held {
                    places: Vec::new(),
                    last: true,
                },
            )
            .gives(&[]);
        story = story.then(next, Input::Tick);
    }
    story
        .then(600, Input::Up(B))
        .then(700, Input::Tick)
        .then(
            700,
            Input::Held {
                places: vec![place(0, 1)],
                last: true,
            },
        )
        .gives(&[read(&[]), confirm(3, A, places([1]))]);
}

#[test]
fn a_record_that_an_owner_refuses_is_kept_and_tried_again_later() {
    let story = DeliveryStory::begin(&[A], &[1])
        .confirmed(1, 1, A, ids([]))
        .stored(2, 2, A, ids([]), 5);
    assert_eq!(story.replay.wake_at(), Some(Millis(202)));
    let held = |places| Input::Held { places, last: true };
    let mut story = story
        .then(202, Input::Tick)
        .then(203, held(Vec::new()))
        .gives(&[
            confirm(1, A, places([1])),
            store(2, A, places([1])),
            read(&[0]),
        ]);
    for at in (404..2_000).step_by(250) {
        story = story
            .then(at, Input::Tick)
            .then(at, held(Vec::new()))
            .gives(&[read(&[0])]);
    }
    story
        .then(2_154, Input::Tick)
        .then(2_154, held(vec![place(0, 1)]))
        .gives(&[read(&[]), confirm(3, A, places([1]))]);
}

#[test]
fn a_home_longer_than_the_window_is_delivered_while_another_owner_is_away() {
    let mut out = Vec::new();
    let replay = HintDelivery::start(SETTINGS, table(1, &[A, B]), Millis(0), &mut out);
    let held = |ids: &[u8], last| Input::Held {
        places: ids.iter().map(|id| place(0, *id)).collect(),
        last,
    };
    DeliveryStory {
        replay,
        out: Vec::new(),
    }
    .then(0, held(&[1, 2, 3, 4], false))
    .gives(&[
        confirm(1, A, places([1, 2, 3, 4])),
        confirm(2, B, places([1, 2, 3, 4])),
    ])
    .then(1, Input::Failed { call: 1, by: A })
    .confirmed(2, 2, B, ids([1, 2, 3, 4]))
    .gives(&[Output::Read {
        after: Some(place(0, 4)),
        limit: 4,
        but: BTreeSet::new(),
    }])
    .then(3, held(&[5], true))
    .gives(&[confirm(3, B, places([5]))])
    .confirmed(4, 3, B, ids([]))
    .gives(&[store(4, B, places([5]))]);
}
