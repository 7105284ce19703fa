//! Simulates owners that lose calls and partitions. Once these faults stop, every hint is
//! delivered.

use crate::replication::hint_delivery::tests::*;
use std::collections::VecDeque;

/// Owners are asked about only a part of the window at a time.
const SETTINGS: Settings = Settings {
    confirm_ids: 3,
    ..super::SETTINGS
};

struct DeliveryWorld {
    replay: HintDelivery,
    now: Millis,
    table: PlacementTable,
    held: BTreeSet<HintPlace>,
    synced: BTreeMap<NodeId, BTreeSet<HintPlace>>,
    /// Calls that were not answered yet.
    calls: Vec<Output>,
    /// By node, how many records it last said that it accepts.
    takes: BTreeMap<NodeId, usize>,
    reads: usize,
}

impl DeliveryWorld {
    fn new(held: BTreeSet<HintPlace>, synced: BTreeMap<NodeId, BTreeSet<HintPlace>>) -> Self {
        let mut out = Vec::new();
        let table = owners(1, 0);
        let replay = HintDelivery::start(SETTINGS, table.clone(), Millis(0), &mut out);
        let calls = Vec::new();
        let takes = BTreeMap::new();
        let mut world = Self {
            replay,
            now: Millis(0),
            table,
            held,
            synced,
            calls,
            takes,
            reads: 0,
        };
        world.take(out);
        world
    }

    fn input(&mut self, input: Input) {
        let mut out = Vec::new();
        self.replay.handle(input, self.now, &mut out);
        self.take(out);
    }

    fn retable(&mut self, turn: usize) {
        let mut out = Vec::new();
        self.table = owners(self.table.epoch().0 + 1, turn);
        let owned = |node: NodeId, place: &HintPlace| self.table.owns(node, place.0);
        self.synced
            .iter_mut()
            .for_each(|(node, places)| places.retain(|place| owned(*node, place)));
        self.replay.retable(self.table.clone(), self.now, &mut out);
        self.take(out);
    }

    fn take(&mut self, out: Vec<Output>) {
        for output in out {
            match output {
                Output::Read { after, limit, but } => {
                    assert!(self.replay.window.is_empty());
                    self.reads += 1;
                    let rest = self
                        .held
                        .iter()
                        .copied()
                        .filter(|place| after.is_none_or(|after| *place > after));
                    let places: Vec<_> = rest
                        .filter(|(home, _)| !but.contains(home))
                        .take(limit)
                        .collect();
                    let last = places.len() < limit;
                    self.input(Input::Held { places, last });
                }
                Output::Discharge(ref places) => {
                    for place in places {
                        let owners = self.table.owners(place.0).iter();
                        let lacking: Vec<_> =
                            owners.filter(|owner| !self.has(**owner, place)).collect();
                        assert_eq!(lacking, Vec::<&NodeId>::new(), "discharged {place:?}");
                        assert!(self.held.contains(place), "discharged twice");
                    }
                    let is_one = |call: &Output| matches!(call, Output::Discharge(_));
                    assert!(!self.calls.iter().any(is_one), "two at a time");
                    self.calls.push(output);
                }
                Output::Store { to, ref places, .. } => {
                    let takes = self.takes.get(&to).copied().unwrap_or(1).max(1);
                    assert!(
                        !places.is_empty() && places.len() <= takes.min(SETTINGS.store_records)
                    );
                    self.calls.push(output);
                }
                Output::Confirm { ref places, .. } => {
                    assert!(!places.is_empty() && places.len() <= SETTINGS.confirm_ids);
                    self.calls.push(output);
                }
            }
        }
    }

    fn has(&self, node: NodeId, place: &HintPlace) -> bool {
        self.synced
            .get(&node)
            .is_some_and(|places| places.contains(place))
    }

    /// Carries out a call on its target node, and returns the response.
    fn serve(&mut self, output: Output, takes_next: usize) -> Option<Input> {
        let ids = |places: BTreeSet<HintPlace>| {
            places
                .into_iter()
                .map(|(_, id)| id)
                .collect::<BTreeSet<_>>()
        };
        match output {
            Output::Confirm { call, to, places } => {
                let synced = ids(places
                    .into_iter()
                    .filter(|place| self.has(to, place))
                    .collect());
                Some(Input::Confirmed {
                    call,
                    by: to,
                    synced,
                })
            }
            Output::Store { call, to, places } => {
                let taken: BTreeSet<_> = places
                    .into_iter()
                    .filter(|(home, _)| self.table.owns(to, *home))
                    .collect();
                self.synced
                    .entry(to)
                    .or_default()
                    .extend(taken.iter().copied());
                Some(Input::Stored {
                    call,
                    by: to,
                    synced: ids(taken),
                    takes_next,
                })
            }
            Output::Discharge(places) => {
                self.held.retain(|place| !places.contains(place));
                Some(Input::Discharged)
            }
            Output::Read { .. } => None,
        }
    }

    /// Delivers a response, on time or late.
    fn receive(&mut self, answer: Option<Input>) {
        if let Some(Input::Stored { by, takes_next, .. }) = &answer {
            self.takes.insert(*by, *takes_next);
        }
        answer.into_iter().for_each(|input| self.input(input));
    }

    fn pass_time(&mut self) {
        let due = self.replay.wake_at();
        assert!(
            due.is_none_or(|due| due > self.now),
            "a deadline that has passed"
        );
        self.now = due.unwrap_or(self.now + Millis(10));
        self.input(Input::Tick);
    }
}

/// A table in which two of three nodes own each partition.
fn owners(epoch: u64, turn: usize) -> PlacementTable {
    let all = [A, B, C];
    let two = |home: Home| {
        let mut nodes = all;
        nodes.rotate_left((usize::from(home.number()) + turn) % 3);
        nodes[..2].to_vec()
    };
    PlacementTable::new(TableEpoch(epoch), homes().map(two).collect()).unwrap()
}

fn some_places() -> impl Strategy<Value = BTreeSet<HintPlace>> {
    prop::collection::btree_set(
        (0..4_u8, 0..20_u8).prop_map(|(number, id)| place(u16::from(number), number * 20 + id)),
        0..30,
    )
}

#[test]
fn the_cost_of_a_node_that_stays_away_does_not_grow_with_its_hints() {
    let held: BTreeSet<_> = (0..240_u8)
        .map(|id| place(u16::from(id / 60), id))
        .collect();
    let table = owners(1, 0);
    let owned = |node| {
        (
            node,
            held.iter()
                .copied()
                .filter(|place| table.owns(node, place.0))
                .collect(),
        )
    };
    let mut world = DeliveryWorld::new(held.clone(), [owned(A), owned(B)].into());
    let mut asked = 0;
    while world.now < Millis(240_000) {
        for call in std::mem::take(&mut world.calls) {
            match &call {
                Output::Confirm { call, to: C, .. } => {
                    world.input(Input::Failed { call: *call, by: C });
                    continue;
                }
                Output::Confirm { places, .. } => asked += places.len() as u64,
                Output::Discharge(_) => {}
                other @ (Output::Read { .. } | Output::Store { .. }) => panic!("{other:?}"),
            }
            let answer = world.serve(call, 2);
            world.receive(answer);
        }
        if world.calls.is_empty() {
            world.pass_time();
        }
    }
    let most = 240 * SETTINGS.revisited_per_second + 2 * held.len() as u64;
    assert!((most / 4..=most).contains(&asked), "{asked} of {most}");
}

proptest! {
    #[test]
    fn discharged_records_are_on_every_owner_and_in_the_end_all_are_discharged(
        held in some_places(), a in some_places(), b in some_places(),
        events in prop::collection::vec((0..13_u8, 0..4_usize), 0..120),
    ) {
        let owned = |node: NodeId, places: BTreeSet<HintPlace>| {
            let table = owners(1, 0);
            (node, places.into_iter().filter(|place| table.owns(node, place.0)).collect())
        };
        let mut world = DeliveryWorld::new(held, [owned(A, a), owned(B, b)].into());
        let mut late = VecDeque::new();
        for (event, number) in events {
            let pending = (!world.calls.is_empty()).then(|| number % world.calls.len());
            match (event, pending) {
                (0..=3, Some(at)) => {
                    let call = world.calls.swap_remove(at);
                    let answer = world.serve(call, number);
                    world.receive(answer);
                }
                // A discharge is neither late nor lost: it stays pending.
                (4 | 6, Some(at)) if matches!(world.calls.get(at), Some(Output::Discharge(_))) => {}
                (4, Some(at)) => {
                    let call = world.calls.swap_remove(at);
                    late.extend(world.serve(call, number));
                }
                (5, _) => world.receive(late.pop_front()),
                (6, Some(at)) => drop(world.calls.swap_remove(at)), // lost
                (7, Some(at)) => match world.calls.swap_remove(at) {
                    Output::Confirm { call, to, .. } | Output::Store { call, to, .. } => {
                        world.input(Input::Failed { call, by: to });
                    }
                    Output::Discharge(_) => world.input(Input::Discharged),
                    Output::Read { .. } => {}
                },
                (8, _) => world.retable(number),
                (9, _) => world.input(Input::Up([A, B, C][number % 3])),
                (10, _) => world.input(Input::Same([A, B, C][number % 3])),
                _ => world.pass_time(),
            }
        }
        let end = world.now + Millis(60_000);
        while !world.held.is_empty() && world.now < end {
            for call in std::mem::take(&mut world.calls) {
                let answer = world.serve(call, 2);
                world.receive(answer);
            }
            if world.calls.is_empty() {
                world.pass_time();
            }
        }
        prop_assert!(world.held.is_empty(), "{:?} left", world.held);
    }
}
