//! Explores small clusters: owners accept, close, exchange and compare in every order, while a
//! partition moves between them.

use super::*;
use crate::anti_entropy::catch_up::CatchUp;
use crate::placement::{HomeMove, homes};
use model::set::{SetKey, SetLeaf};
use proptest::prelude::*;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

const KEY: SetKey = SetKey::new([3; 32]);
/// The partition under test. It is not the global one, of which every node keeps a copy.
const HOME: u16 = 7;
const NODES: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];
/// The cutoff of all comparisons.
const CUTOFF: u8 = 2;
/// The end of time: every stamp lies before it.
const END: u8 = 5;
/// The only record.
const RECORD: u8 = 7;

fn home() -> Home {
    Home::from_number(HOME).unwrap()
}

fn at(time: u8) -> Stamp {
    Stamp::new(u64::from(time), 0).unwrap()
}

fn ids(nodes: &[usize]) -> Vec<NodeId> {
    nodes.iter().map(|node| NODES[*node]).collect()
}

fn table(epoch: u64, owners: &[usize]) -> PlacementTable {
    let of = |each| {
        if each == home() {
            ids(owners)
        } else {
            vec![NodeId(9)]
        }
    };
    PlacementTable::new(TableEpoch(epoch), homes().map(of).collect()).unwrap()
}

/// A table in which the partition moves from one list of owners to another.
fn in_transit(epoch: u64, before: &[usize], after: &[usize]) -> PlacementTable {
    let without = |these: &[usize], those: &[usize]| {
        ids(these)
            .into_iter()
            .filter(|node| !ids(those).contains(node))
            .collect::<BTreeSet<_>>()
    };
    let change = HomeMove {
        joining: without(after, before),
        leaving: without(before, after),
    };
    table(epoch, after)
        .in_transit([(home(), change)].into())
        .unwrap()
}

/// Maps each record to its stamp and signatures.
type RecordSet = BTreeMap<u8, (u8, u8)>;

fn below(set: &RecordSet, time: u8) -> RecordSet {
    set.iter()
        .filter(|(_, (at, _))| *at <= time)
        .map(|(id, held)| (*id, *held))
        .collect()
}

fn sum(set: &RecordSet, time: u8) -> SetSum {
    let mut sum = SetSum::ZERO;
    below(set, time).iter().for_each(|(id, (at, signed))| {
        sum.add(
            &KEY,
            SetLeaf([[*id, *at, *signed, 0]; 4].concat().try_into().unwrap()),
        )
    });
    sum
}

#[derive(Clone, Debug)]
struct FrontierNode {
    set: RecordSet,
    closed: u8,
    frontier: FrontierTracker,
    catch_up: CatchUp,
    /// The peers whose records this node had in full. Under `JoinRule::IsAnOwner`, that ends a
    /// move.
    in_sync: BTreeSet<NodeId>,
    /// The node rebuilt its index from a damaged log and has not been in sync since, so it serves
    /// no reads.
    is_ineligible: bool,
}

impl FrontierNode {
    fn retable(&mut self, table: &PlacementTable) {
        self.frontier.retable(table);
        self.catch_up.retable(table);
        self.catch_up.quiet(Stamp::ZERO);
    }
}

/// A message in flight, in which an owner reports its set.
#[derive(Clone, Debug, Hash)]
struct SetSummary {
    from: usize,
    to: usize,
    set: RecordSet,
    closed: u8,
    stable: Option<Stamp>,
    settled: Option<Stamp>,
}

/// The rule for joining nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JoinRule {
    /// The implemented rule: a joining node copies the readers' records exactly.
    Follows,
    /// A naive rule: a joining node is an owner like any other, and a move ends once the new owners
    /// have all records.
    IsAnOwner,
}

#[derive(Clone, Debug)]
struct FrontierWorld {
    rule: JoinRule,
    nodes: Vec<FrontierNode>,
    table: Arc<PlacementTable>,
    word: Option<SetSummary>,
    /// The times that some node reported as stable, and that node's records at or below each.
    promised: BTreeMap<u8, RecordSet>,
    /// The owners before and after, if there is to be a move.
    moves: Option<(Vec<usize>, Vec<usize>)>,
    /// Whether the index of one node is yet to be rebuilt from a damaged log.
    may_lose: bool,
    /// Whether the record has the same signature each time a client sends it, as with deterministic
    /// signatures.
    signs_alike: bool,
}

impl FrontierWorld {
    fn new(rule: JoinRule, owners: &[usize], next: Option<&[usize]>) -> Self {
        let table = table(1, owners);
        let node = |n: usize| {
            let mut node = FrontierNode {
                set: RecordSet::new(),
                closed: 0,
                frontier: FrontierTracker::new(NODES[n]),
                catch_up: CatchUp::default(),
                in_sync: BTreeSet::new(),
                is_ineligible: false,
            };
            node.retable(&table);
            node
        };
        let count = owners
            .iter()
            .chain(next.into_iter().flatten())
            .max()
            .unwrap()
            + 1;
        Self {
            rule,
            nodes: (0..count).map(node).collect(),
            word: None,
            promised: BTreeMap::new(),
            moves: next.map(|next| (owners.to_vec(), next.to_vec())),
            table: Arc::new(table),
            may_lose: false,
            signs_alike: false,
        }
    }

    /// A hash of everything that changes.
    fn key(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for FrontierNode {
            set,
            closed,
            frontier,
            catch_up,
            in_sync,
            is_ineligible,
        } in &self.nodes
        {
            (
                set,
                closed,
                format!("{:?}{catch_up:?}", frontier.homes.get(&home())),
                in_sync,
                is_ineligible,
            )
                .hash(&mut hasher);
        }
        (
            &self.table.epoch(),
            &self.word,
            &self.promised,
            self.may_lose,
        )
            .hash(&mut hasher);
        hasher.finish()
    }

    fn are(&self, is: impl Fn(&PlacementTable, NodeId) -> bool) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|node| is(&self.table, NODES[*node]))
            .collect()
    }

    fn holders(&self) -> Vec<usize> {
        self.are(|table, node| table.holds(node, home()))
    }

    fn readers(&self) -> Vec<usize> {
        self.are(|table, node| table.reads(node, home()))
    }

    /// Every state that may follow.
    fn next(&self) -> Vec<Self> {
        let mut worlds = Vec::new();
        let mut then = |step: &dyn Fn(&mut Self) -> Option<()>| {
            let mut world = self.clone();
            if step(&mut world).is_some() {
                worlds.push(world);
            }
        };
        let holders = self.holders();
        for node in holders.iter().copied() {
            for (stamp, signed) in [(1, 1), (2, 0)] {
                then(&|world| world.bring(node, stamp, signed));
            }
            for time in [1, 2] {
                then(&|world| world.close(node, time));
            }
            for from in holders.iter().copied().filter(|from| *from != node) {
                then(&|world| world.say(from, node));
            }
            for former in (0..self.nodes.len()).filter(|former| !holders.contains(former)) {
                then(&|world| {
                    let (stamp, signed) = world.nodes[former].set.get(&RECORD).copied()?;
                    world.bring(node, stamp, signed)
                });
            }
            then(&|world| world.restart(node));
            then(&|world| world.lose(node));
        }
        then(&|world| world.receive(true));
        then(&|world| world.receive(false));
        then(&|world| world.go_on());
        worlds
    }

    /// Begins or ends the partition's move.
    fn go_on(&mut self) -> Option<()> {
        let (before, after) = self.moves.clone()?;
        let next = match self.table.epoch() {
            TableEpoch(1) => in_transit(2, &before, &after),
            TableEpoch(2) => {
                let has_all = |owner: &usize| {
                    let node = &self.nodes[*owner];
                    let me = NODES[*owner];
                    match self.rule {
                        JoinRule::Follows => node.catch_up.taken(&self.table, me).contains(&home()),
                        JoinRule::IsAnOwner => ids(&self.readers())
                            .iter()
                            .all(|from| *from == me || node.in_sync.contains(from)),
                    }
                };
                after.iter().all(has_all).then(|| table(3, &after))?
            }
            _ => return None,
        };
        self.word = None; // a report is valid under one table only
        self.nodes.iter_mut().for_each(|node| node.retable(&next));
        self.table = Arc::new(next);
        Some(())
    }

    /// Restarts a node: it forgets its frontier and its syncs, and keeps its records and its closed
    /// time.
    fn restart(&mut self, node: usize) -> Option<()> {
        let fresh = FrontierNode {
            frontier: FrontierTracker::new(NODES[node]),
            catch_up: CatchUp::default(),
            in_sync: BTreeSet::new(),
            ..self.nodes[node].clone()
        };
        self.nodes[node] = fresh;
        self.nodes[node].retable(&self.table);
        let closed = at(self.nodes[node].closed);
        self.nodes[node].frontier.closed(closed);
        self.word = self.word.take().filter(|word| word.to != node);
        Some(())
    }

    /// Rebuilds the index from a log that is damaged where the record lies. Another reader has the
    /// record in the same form.
    fn lose(&mut self, node: usize) -> Option<()> {
        let has_it_so =
            |other: &usize| *other != node && self.nodes[*other].set == self.nodes[node].set;
        if !std::mem::take(&mut self.may_lose) || !self.readers().iter().any(has_it_so) {
            return None;
        }
        let FrontierNode {
            set,
            frontier,
            catch_up,
            is_ineligible,
            ..
        } = &mut self.nodes[node];
        set.remove(&RECORD)?;
        frontier.forget();
        catch_up.forget();
        *is_ineligible = true;
        self.word = self.word.take().filter(|word| word.to != node); // a session finds no index
        Some(())
    }

    /// A client sends the record. At or below the closed time it gets a new stamp, or changes
    /// nothing.
    fn bring(&mut self, node: usize, stamp: u8, signed: u8) -> Option<()> {
        let signed = if self.signs_alike { 1 } else { signed };
        let FrontierNode { set, closed, .. } = &mut self.nodes[node];
        let held = match set.get(&RECORD) {
            None if stamp > *closed => (stamp, signed),
            None => (
                (*closed)
                    .max(CUTOFF)
                    .checked_add(1)
                    .filter(|stamp| *stamp < END)?,
                signed,
            ),
            Some((known, _)) if known <= closed => return None,
            Some((known, as_is)) => (
                if stamp > *closed {
                    stamp.min(*known)
                } else {
                    *known
                },
                signed.min(*as_is),
            ),
        };
        (set.insert(RECORD, held) != Some(held)).then_some(())
    }

    fn close(&mut self, node: usize, time: u8) -> Option<()> {
        let FrontierNode {
            closed, frontier, ..
        } = &mut self.nodes[node];
        (time > *closed).then(|| {
            *closed = time;
            frontier.closed(at(time));
        })
    }

    fn say(&mut self, from: usize, to: usize) -> Option<()> {
        let FrontierNode {
            set,
            closed,
            frontier,
            ..
        } = &self.nodes[from];
        let set = set.clone();
        let closed = *closed;
        let stable = frontier.stable(home());
        let settled = frontier.settled(home());
        let word = SetSummary {
            from,
            to,
            set,
            closed,
            stable,
            settled,
        };
        self.nodes[to]
            .catch_up
            .reported(NODES[from], at(closed), [(home(), Stamp::ZERO)].into());
        self.word.is_none().then(|| self.word = Some(word))
    }

    /// Delivers the message in flight. If the sets differ, the receiver fetches the record if
    /// `takes` is set.
    fn receive(&mut self, takes: bool) -> Option<()> {
        let SetSummary {
            from,
            to,
            set,
            closed,
            stable,
            settled,
        } = self.word.take()?;
        let rule = self.rule;
        let node = &mut self.nodes[to];
        if sum(&node.set, CUTOFF) == sum(&set, CUTOFF) {
            let same = EqualHome {
                sum: sum(&set, CUTOFF),
                stable,
            };
            let closed = at(closed.min(node.closed));
            node.frontier
                .compared(NODES[from], at(CUTOFF), closed, &[(home(), same)].into());
            node.catch_up
                .same(NODES[from], [home()], at(CUTOFF), closed);
            node.in_sync.insert(NODES[from]);
            node.is_ineligible = false;
            return Some(());
        }
        if !takes {
            return None;
        }
        let (stamp, signed) = set.get(&RECORD).copied()?;
        let take = match rule {
            JoinRule::Follows => node.frontier.take(NODES[from], home(), settled),
            JoinRule::IsAnOwner => RecordAdmission::Merge {
                settled: stable.min(node.frontier.stable(home())),
            },
        };
        node.in_sync.insert(NODES[from]);
        let known = node.set.get(&RECORD).copied();
        let is_below =
            |time: Option<Stamp>| known.is_some_and(|(known, _)| Some(at(known)) <= time);
        let taken = match take {
            RecordAdmission::AsFromAnyone => return self.bring(to, stamp, signed),
            RecordAdmission::Follow { until } if at(stamp) <= until || is_below(Some(until)) => {
                (stamp, signed)
            }
            RecordAdmission::Merge { settled } if is_below(settled) => return None,
            RecordAdmission::Merge { .. } | RecordAdmission::Follow { .. } => known
                .map_or((stamp, signed), |known| {
                    (known.0.min(stamp), known.1.min(signed))
                }),
        };
        node.set.insert(RECORD, taken);
        node.is_ineligible = false;
        Some(())
    }

    /// Notes the times that are reported as stable, and checks that their records stay the same: on
    /// every node that may be read, and on every node that reports the time as stable, too.
    fn check(&mut self) -> Result<(), String> {
        let holders = self.holders();
        let readers = self.readers();
        for node in holders.iter().map(|node| &self.nodes[*node]) {
            for time in [1, 2]
                .into_iter()
                .filter(|time| node.frontier.stable(home()) >= Some(at(*time)))
            {
                self.promised
                    .entry(time)
                    .or_insert_with(|| below(&node.set, time));
            }
        }
        for (time, set) in &self.promised {
            for node in &holders {
                let FrontierNode {
                    set: held,
                    frontier,
                    is_ineligible,
                    ..
                } = &self.nodes[*node];
                let promises = (readers.contains(node) && !is_ineligible)
                    || frontier.stable(home()) >= Some(at(*time));
                if promises && below(held, *time) != *set {
                    return Err(format!(
                        "node {node} up to {time}: {set:?} was promised, and there is {self:?}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Has all nodes close the time and exchange records repeatedly. In the end all must have the
    /// same, stable records, and any move must have finished.
    fn comes_to_rest(&mut self) -> Result<(), String> {
        for _ in 0..12 {
            let holders = self.holders();
            for node in &holders {
                self.close(*node, CUTOFF);
            }
            for (from, to) in holders
                .iter()
                .flat_map(|from| holders.iter().map(move |to| (*from, *to)))
            {
                self.word = None;
                if from != to && self.say(from, to).is_some() {
                    self.receive(true);
                }
                self.check()?;
            }
            if self.table.epoch() == TableEpoch(2) {
                self.go_on();
            }
        }
        let holders = self.holders();
        let is_done = |node: &usize| self.nodes[*node].frontier.stable(home()) == Some(at(CUTOFF));
        if self.table.epoch() == TableEpoch(2) || !holders.iter().all(is_done) {
            return Err(format!("it stands still: {self:?}"));
        }
        Ok(())
    }
}

/// Explores every state within this many steps. `known` has the most steps that were left at each
/// state.
fn explore(
    mut world: FrontierWorld,
    steps_left: u8,
    known: &mut BTreeMap<u64, u8>,
    promising: &mut usize,
) -> Result<(), String> {
    world.check()?;
    let key = world.key();
    match known.get(&key).copied() {
        None => {
            *promising += usize::from(!world.promised.is_empty());
            world.clone().comes_to_rest()?;
        }
        Some(before) if before >= steps_left => return Ok(()),
        Some(_) => {}
    }
    known.insert(key, steps_left);
    match steps_left.checked_sub(1) {
        Some(left) => world
            .next()
            .into_iter()
            .try_for_each(|next| explore(next, left, known, promising)),
        None => Ok(()),
    }
}

#[test]
fn the_stable_set_never_changes_whatever_two_owners_do() {
    let mut known = BTreeMap::new();
    let mut promising = 0;
    explore(
        FrontierWorld::new(JoinRule::Follows, &[0, 1], None),
        6,
        &mut known,
        &mut promising,
    )
    .unwrap();
    assert!(
        known.len() > 500 && promising > 50,
        "{}, {promising}",
        known.len()
    );
}

#[test]
fn records_lost_to_a_damaged_log_come_back_as_they_were() {
    let mut world = FrontierWorld::new(JoinRule::Follows, &[0, 1], None);
    world.bring(0, 1, 1).unwrap();
    for (from, to) in [(0, 1), (1, 0), (0, 1)] {
        world.say(from, to).unwrap();
        world.receive(true).unwrap();
        world.close(0, CUTOFF);
        world.close(1, CUTOFF);
    }
    world.check().unwrap();
    assert_eq!(world.promised[&CUTOFF].len(), 1, "the record is stable");
    (world.may_lose, world.signs_alike) = (true, true);
    let mut known = BTreeMap::new();
    let mut promising = 0;
    explore(world, 6, &mut known, &mut promising).unwrap();
    assert!(promising > 50, "{}, {promising}", known.len());
}

/// Moves of a partition, each with the owners before and after: one more owner, one replaced, and
/// all replaced.
const MOVES: [(&[usize], &[usize]); 4] = [
    (&[0], &[0, 1]),
    (&[0, 1], &[0, 1, 2]),
    (&[0, 1], &[0, 2]),
    (&[0, 1], &[2, 3]),
];

/// The state when the partition begins its move: the time `stable` is stable, and each new owner
/// has a record from an earlier time as an owner.
fn setting_out(rule: JoinRule, before: &[usize], after: &[usize], stable: u8) -> FrontierWorld {
    let mut world = FrontierWorld::new(rule, before, Some(after));
    for node in before {
        world.close(*node, stable);
    }
    for (from, to) in before
        .iter()
        .flat_map(|from| before.iter().map(move |to| (*from, *to)))
    {
        if from != to {
            world.say(from, to);
            world.receive(true);
        }
    }
    world.check().unwrap();
    assert_eq!(world.promised.len(), usize::from(stable));
    for newcomer in after.iter().filter(|node| !before.contains(node)) {
        world.nodes[*newcomer].set.insert(RECORD, (1, 0));
    }
    world
}

#[test]
#[ignore = "a slow variant"]
fn a_new_owner_never_changes_what_was_stable_before_it_joined() {
    for ((before, after), steps) in MOVES.into_iter().zip([6, 4, 4, 3]) {
        for stable in [1, 2] {
            let mut known = BTreeMap::new();
            let mut promising = 0;
            explore(
                setting_out(JoinRule::Follows, before, after, stable),
                steps,
                &mut known,
                &mut promising,
            )
            .unwrap();
            assert!(
                promising > 100,
                "{before:?} {after:?}: {}, {promising}",
                known.len()
            );
        }
    }
}

#[test]
fn a_joining_node_that_counted_as_an_owner_would_change_what_was_stable() {
    for ((before, after), steps) in MOVES.into_iter().zip([4, 4, 4, 4]) {
        let world = setting_out(JoinRule::IsAnOwner, before, after, 2);
        assert!(
            explore(world, steps, &mut BTreeMap::new(), &mut 0).is_err(),
            "{before:?} {after:?}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn in_long_histories_the_stable_set_never_changes_and_every_move_ends(
        way in 0..MOVES.len(), steps in prop::collection::vec(any::<prop::sample::Index>(), 0..80)
    ) {
        let (before, after) = MOVES[way];
        let mut world = FrontierWorld::new(JoinRule::Follows, before, Some(after));
        if let Some(newcomer) = after.iter().find(|node| !before.contains(node)) {
            world.nodes[*newcomer].set.insert(RECORD, (1, 0));
        }
        for step in steps {
            let mut worlds = world.next();
            world = worlds.swap_remove(step.index(worlds.len()));
            prop_assert_eq!(world.check(), Ok(()));
        }
        prop_assert_eq!(world.comes_to_rest(), Ok(()));
    }
}
