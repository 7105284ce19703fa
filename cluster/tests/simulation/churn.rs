//! Simulates many machines that join and leave. Gossip tracks the live ones; the control state, its
//! planner and its steps assign the partitions. There are no records: a joining node has received a
//! partition once a step's time has passed and all nodes of the move are up.

use super::{GossipSimulation, SECOND, SimulationShape, index, node};
use cluster::control::{
    ClusterMember, ClusterSettings, CommandOutcome, ControlCommand, ControlState, VersionRange,
};
use cluster::placement::{PlacementTable, homes};
use cluster::{NodeId, NodeKey, TableEpoch};
use std::collections::BTreeSet;
use std::num::NonZeroU8;

/// The duration of a rebalancing step on idle nodes: a cutoff lies two seconds back, and sessions
/// and reports run once a second.
const STEP: u64 = 5 * SECOND;
/// The timeout of any wait.
const TIMEOUT: u64 = 600 * SECOND;
/// The polling interval of a wait, in simulated time.
const LOOK: u64 = 20 * super::MS;
const COPIES: u8 = 2;

/// The measured cost of one membership change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChurnOutcome {
    /// Number of copies that moved to a new node; `least` is the minimum that the change required.
    pub(crate) moved: usize,
    pub(crate) least: usize,
    /// Number of placement tables that the change took; `in_transit_max` is the peak number of
    /// partitions in transit.
    pub(crate) tables: u64,
    pub(crate) in_transit_max: usize,
    /// The time from the command to the last table, in microseconds.
    pub(crate) took: u64,
}

/// A simulated cluster whose machines join and leave.
pub(crate) struct ChurningCluster {
    pub(crate) simulation: GossipSimulation,
    pub(crate) state: ControlState,
    /// The time that each survivor took to detect each crash, in microseconds.
    pub(crate) found: Vec<u64>,
    /// The time from each crash until all survivors had detected it.
    pub(crate) found_by_all: Vec<u64>,
    /// Number of times that a running machine was declared down.
    pub(crate) false_verdicts: usize,
    next_step: u64,
}

impl ChurningCluster {
    /// Starts the machines, waits until they see each other, and founds a cluster.
    pub(crate) fn start(shape: SimulationShape) -> Self {
        let machines = shape.machines;
        let mut simulation = GossipSimulation::start(shape);
        simulation
            .run_until(60 * SECOND, GossipSimulation::is_whole)
            .expect("all machines meet");
        let members = (0..machines)
            .map(|machine| (node(machine), member(machine)))
            .collect();
        let settings = ClusterSettings {
            replication_factor: NonZeroU8::new(COPIES).expect("two"),
        };
        let mut state = ControlState::default();
        state.apply(&ControlCommand::found(members, settings).expect("a plan"));
        simulation.measures.verdicts.clear();
        let found = Vec::new();
        let found_by_all = Vec::new();
        Self {
            simulation,
            state,
            found,
            found_by_all,
            false_verdicts: 0,
            next_step: 0,
        }
    }

    /// Picks a random running member.
    pub(crate) fn anyone(&mut self) -> usize {
        let up: Vec<usize> = self
            .simulation
            .running()
            .filter(|machine| self.is_member(*machine))
            .collect();
        up[usize::try_from(self.simulation.chance().between(0, up.len() as u64 - 1)).expect("few")]
    }

    /// Kills a machine and waits until all survivors know it.
    pub(crate) fn kill(&mut self, victim: usize) {
        self.judge();
        let at = self.simulation.now();
        self.simulation.crash(victim);
        let is_known = |simulation: &GossipSimulation| {
            simulation
                .running()
                .all(|survivor| !simulation.view(survivor).is_alive(node(victim)))
        };
        self.pass_until("the crash is known to all", |churn| {
            is_known(&churn.simulation)
        });
        let verdicts = self
            .simulation
            .measures
            .verdicts
            .iter()
            .filter(|verdict| verdict.about == victim);
        let mut found: Vec<u64> = verdicts.map(|verdict| verdict.at - at).collect();
        self.found_by_all.extend(found.iter().max());
        self.found.append(&mut found);
        self.judge();
    }

    /// Starts a machine again that was killed.
    pub(crate) fn boot(&mut self, machine: usize) {
        self.simulation.boot(machine);
        self.introduce(machine);
        self.pass_until("it is back", |churn| churn.simulation.is_whole());
    }

    /// Adds a new machine to the cluster.
    pub(crate) fn add(&mut self) -> ChurnOutcome {
        let machine = self.new_machine();
        let copies = usize::from(COPIES) * homes().count();
        let members = self.state.members().map_or(0, |members| members.len());
        self.change(
            &ControlCommand::Admit {
                node: node(machine),
                member: member(machine),
            },
            copies / (members + 1),
        )
    }

    /// Replaces a dead machine with a new one.
    pub(crate) fn replace(&mut self, dead: usize) -> ChurnOutcome {
        let machine = self.new_machine();
        let least = self.homes_of(dead);
        let old = node(dead);
        let new = node(machine);
        self.change(
            &ControlCommand::Replace {
                old,
                node: new,
                member: member(machine),
            },
            least,
        )
    }

    /// Drains a machine and removes it.
    pub(crate) fn drain(&mut self, machine: usize) -> ChurnOutcome {
        let least = self.homes_of(machine);
        let change = self.change(
            &ControlCommand::Drain {
                node: node(machine),
                leaves: true,
            },
            least,
        );
        assert!(
            self.state.was_removed(node(machine)),
            "a node with nothing left is removed"
        );
        self.kill(machine);
        change
    }

    fn new_machine(&mut self) -> usize {
        let machine = self.simulation.add();
        self.introduce(machine);
        machine
    }

    /// Gives a machine running seeds, since the original ones may be gone.
    fn introduce(&mut self, machine: usize) {
        let seeds: Vec<usize> = self
            .simulation
            .running()
            .filter(|seed| *seed != machine)
            .take(2)
            .collect();
        seeds
            .into_iter()
            .for_each(|seed| self.simulation.introduce(machine, seed));
    }

    /// Makes a change and waits until it is over; `least` is the number of copies that have to
    /// move.
    fn change(&mut self, command: &ControlCommand, least: usize) -> ChurnOutcome {
        let began = self.simulation.now();
        let before = self.table();
        assert_eq!(self.state.apply(command), CommandOutcome::Changed);
        let mut in_transit_max = 0;
        self.pass_until("the cluster comes to rest", |churn| {
            in_transit_max = in_transit_max.max(churn.table().moves().len());
            churn.is_at_rest()
        });
        let after = self.table();
        assert!(
            after.moves().is_empty() && self.is_balanced(),
            "at rest, and no node has more than others"
        );
        ChurnOutcome {
            moved: after.moves_from(&before),
            least,
            tables: after.epoch().0 - before.epoch().0,
            in_transit_max,
            took: self.simulation.now() - began,
        }
    }

    fn pass_until(&mut self, what: &str, mut done: impl FnMut(&Self) -> bool) {
        let begun = self.simulation.now();
        while !done(self) {
            assert!(
                self.simulation.now() - begun < TIMEOUT,
                "{what}: {:?}",
                self.simulation.strangers()
            );
            self.simulation.run_for(LOOK);
            if self.simulation.now() >= self.next_step {
                self.next_step = self.simulation.now() + STEP;
                self.step();
            }
        }
    }

    /// Applies the leader's proposals for one step: any new goals, and one table.
    fn step(&mut self) {
        loop {
            let table = self.table();
            let is_up = |id: &NodeId| self.simulation.runs(index(*id));
            let taken = table.moves().iter().filter(|(home, change)| {
                table
                    .owners(**home)
                    .iter()
                    .chain(&change.leaving)
                    .all(is_up)
            });
            let taken = taken.map(|(home, _)| *home).collect();
            let there: BTreeSet<_> = self
                .state
                .members()
                .into_iter()
                .flatten()
                .map(|(id, _)| *id)
                .filter(is_up)
                .collect();
            let Some(command) = self.state.next(&taken, &there, &there).expect("a plan") else {
                return;
            };
            assert_eq!(self.state.apply(&command), CommandOutcome::Changed);
            let next = self.table();
            assert!(next.moves().len() <= cluster::control::steps::HOMES_IN_TRANSIT_MAX);
            assert!(
                homes().all(|home| next.readers(home).next().is_some()),
                "somebody holds all of each home"
            );
            if next.epoch() != table.epoch() {
                assert_eq!(next.epoch(), TableEpoch(table.epoch().0 + 1));
                return;
            }
        }
    }

    fn is_at_rest(&self) -> bool {
        let there = self
            .state
            .members()
            .into_iter()
            .flatten()
            .map(|(id, _)| *id)
            .collect();
        self.table().moves().is_empty()
            && self.state.next(&BTreeSet::new(), &there, &there) == Ok(None)
    }

    fn is_balanced(&self) -> bool {
        let loads = self
            .state
            .members()
            .into_iter()
            .flatten()
            .map(|(id, _)| self.table().homes_of(*id).count());
        let (least, most) = loads.fold((usize::MAX, 0), |(least, most), load| {
            (least.min(load), most.max(load))
        });
        most - least <= 1
    }

    /// Consumes the verdicts so far, and counts the false ones.
    pub(crate) fn judge(&mut self) {
        self.false_verdicts += self
            .simulation
            .measures
            .verdicts
            .drain(..)
            .filter(|verdict| verdict.running)
            .count();
    }

    fn table(&self) -> PlacementTable {
        self.state.table().expect("it is founded").clone()
    }

    fn homes_of(&self, machine: usize) -> usize {
        self.table().homes_of(node(machine)).count()
    }

    fn is_member(&self, machine: usize) -> bool {
        self.state
            .members()
            .is_some_and(|members| members.contains_key(&node(machine)))
    }
}

/// A machine as the others know it. Its key begins with its id.
pub(crate) fn member(machine: usize) -> ClusterMember {
    let mut key = [7; 32];
    key[..8].copy_from_slice(&node(machine).0.to_be_bytes());
    let at = |port| ([10, 0, 0, 1], port).into();
    let versions = VersionRange::SHIPPED;
    ClusterMember {
        key: NodeKey(key),
        rpc: at(1),
        gossip: at(2),
        api: at(3),
        zone: String::new(),
        versions,
    }
}
