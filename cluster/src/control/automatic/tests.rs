use super::MembershipStep::{Admit, Drain, Forget, Keep, MarkDrain, Name, Remove, Replace};
use super::*;
use crate::control::fixture::{advance, founded, member};
use crate::control::{CommandOutcome, ControlCommand, ENTRIES_SINCE};

/// A cluster whose node `n` is called `db-n`, and what its leader sees.
#[derive(Default)]
struct LeaderScene {
    state: ControlState,
    greeted: BTreeMap<NodeId, String>,
    candidates: BTreeSet<NodeId>,
    absent: BTreeMap<NodeId, Millis>,
    intact: BTreeSet<NodeId>,
    roster: Option<Roster>,
    is_roster_new: bool,
    stopping: BTreeSet<NodeId>,
}

impl LeaderScene {
    /// Creates a cluster with one node per letter of `zones`; the letter is the node's zone.
    fn new(zones: &str, copies: u8) -> Self {
        let nodes = || (1..).map(NodeId).take(zones.len());
        let mut scene = Self {
            state: founded(zones, copies),
            greeted: nodes().map(|id| (id, format!("db-{}", id.0))).collect(),
            intact: nodes().collect(),
            ..Self::default()
        };
        scene.apply(&ControlCommand::Activate(ENTRIES_SINCE));
        scene.settle();
        scene
    }

    fn apply(&mut self, command: &ControlCommand) {
        assert_eq!(self.state.apply(command), CommandOutcome::Changed);
    }

    fn start(&mut self, node: u64, name: &str) {
        self.candidates.insert(NodeId(node));
        self.greeted.insert(NodeId(node), name.to_owned());
    }

    fn stop(&mut self, node: u64, absence: Millis) {
        self.greeted.remove(&NodeId(node));
        self.intact.remove(&NodeId(node));
        self.absent.insert(NodeId(node), absence);
    }

    fn list(&mut self, nodes: u64) {
        self.roster = Roster::of((1..=nodes).map(|node| format!("db-{node}"))).ok();
    }

    fn decide(&self) -> (Option<MembershipStep>, Vec<MembershipWait>) {
        let facts = MembershipFacts {
            state: &self.state,
            greeted: &self.greeted,
            candidates: &self.candidates,
            absent: &self.absent,
            intact: &self.intact,
            roster: self.roster.as_ref(),
            is_roster_new: self.is_roster_new,
            stopping: &self.stopping,
        };
        facts.decide()
    }

    /// Takes all steps that are due. Returns the changes of members, and the waits that remain.
    fn settle(&mut self) -> (Vec<MembershipStep>, Vec<String>) {
        let mut changes = Vec::new();
        loop {
            let step = match self.decide() {
                (Some(step), _) => step,
                (None, waits) => return (changes, waits.iter().map(ToString::to_string).collect()),
            };
            if let Admit(new) | Replace { new, .. } = step {
                self.candidates.remove(&new);
                self.intact.insert(new);
            }
            self.apply(&self.command(step.clone()));
            if !matches!(step, Name(..) | Forget(_) | MarkDrain(_)) {
                changes.push(step);
            }
        }
    }

    fn command(&self, step: MembershipStep) -> ControlCommand {
        let set = |name: String, value| ControlCommand::SetEntry {
            before: self.state.entry(&name).map(<[u8]>::to_vec),
            name,
            value,
        };
        match step {
            Name(node, name) => set(name_entry(node), Some(name.into_bytes())),
            Forget(entry) => set(entry, None),
            Admit(node) => ControlCommand::Admit {
                node,
                member: member(node, 'a'),
            },
            Replace { old, new } => ControlCommand::Replace {
                old,
                node: new,
                member: member(new, 'a'),
            },
            Drain(node) => ControlCommand::Drain { node, leaves: true },
            MarkDrain(node) => set(drain_entry(node), Some(Vec::new())),
            Keep(node) => ControlCommand::Drain {
                node,
                leaves: false,
            },
            Remove(node) => ControlCommand::Remove { node },
        }
    }

    /// Asserts that no change is due for exactly one reason, and returns that reason.
    #[track_caller]
    fn wait(&mut self) -> String {
        let (changes, mut waits) = self.settle();
        assert_eq!((changes, waits.len()), (vec![], 1), "{waits:?}");
        waits.remove(0)
    }
}

fn replace(old: u64, new: u64) -> MembershipStep {
    Replace {
        old: NodeId(old),
        new: NodeId(new),
    }
}

#[test]
fn a_new_node_is_admitted_once_its_name_is_recorded() {
    let mut scene = LeaderScene::new("aaa", 2);
    scene.start(4, "db-4");
    scene.candidates.insert(NodeId(5)); // its membership is manual
    assert_eq!(scene.decide().0, Some(Name(NodeId(4), "db-4".to_owned())));
    assert_eq!(scene.settle(), (vec![Admit(NodeId(4))], vec![]));
}

#[test]
fn a_node_with_an_empty_disk_replaces_its_former_self_once_that_is_absent() {
    let mut scene = LeaderScene::new("aaa", 2);
    scene.start(12, "db-2");
    assert!(scene.wait().contains("is running and has the same name"));
    scene.stop(2, Millis(10));
    assert_eq!(scene.settle(), (vec![], vec![]));
    scene.stop(2, REPLACE_AFTER);
    assert_eq!(scene.settle().0, [replace(2, 12)]);
    let names = [2, 12].map(|node| scene.state.name_of(NodeId(node)));
    assert_eq!(names, [None, Some("db-2")]);
}

#[test]
fn two_new_nodes_with_one_name_both_wait() {
    let mut scene = LeaderScene::new("aaa", 2);
    scene.start(4, "db-4");
    scene.start(5, "db-4");
    let (changes, waits) = scene.settle();
    assert_eq!((changes, waits.len()), (vec![], 2));
}

#[test]
fn no_member_is_given_up_while_it_may_have_the_last_copy() {
    let lose_first = |zones, copies, also_missing: &[u64]| {
        let mut scene = LeaderScene::new(zones, copies);
        scene.stop(1, REMOVE_AFTER);
        scene.start(11, "db-1");
        (also_missing.iter()).for_each(|node| assert!(scene.intact.remove(&NodeId(*node))));
        scene
    };
    let by_table = "of its partitions have no copy on a running, intact node";
    assert!(lose_first("aaa", 1, &[]).wait().contains(by_table));
    assert!(lose_first("aaaaa", 2, &[2]).wait().contains(by_table));
    // Each partition has a third owner, which a write need not have reached.
    assert!(
        lose_first("aaaaa", 3, &[2])
            .wait()
            .contains("a write may have reached only")
    );
    // Every write is in two zones.
    assert_eq!(lose_first("aabbcc", 2, &[2]).settle().0, [replace(1, 11)]);
    assert!(lose_first("aabbcc", 2, &[3]).wait().contains("last copy"));
}

#[test]
fn members_that_the_roster_leaves_out_are_drained_after_the_new_ones_are_admitted() {
    let mut scene = LeaderScene::new("aaa", 2);
    scene.roster = Roster::parse("db-1\ndb-4").ok();
    let (changes, waits) = scene.settle();
    assert_eq!(changes, []);
    let reason = "db-2 is not drained: the cluster keeps 2 copies, and would have only 1 of";
    assert!(waits[0].starts_with(reason), "{waits:?}");
    scene.start(4, "db-4");
    let changes = [Admit(NodeId(4)), Drain(NodeId(2))];
    assert_eq!(scene.settle(), (changes.to_vec(), vec![]));
    while advance(&mut scene.state) {}
    assert_eq!(scene.settle().0, [Drain(NodeId(3))], "one at a time");
    scene.start(5, "db-5");
    assert!(scene.wait().contains("the roster does not name it"));
}

#[test]
fn an_absent_member_is_removed_only_if_the_roster_leaves_it_out_and_it_stays_absent() {
    let mut scene = LeaderScene::new("aaaa", 2);
    scene.stop(4, REMOVE_AFTER);
    for nodes in [4, 0] {
        scene.list(nodes);
        assert_eq!(scene.settle(), (vec![], vec![]));
    }
    scene.list(3);
    scene.stop(4, REPLACE_AFTER);
    assert_eq!(scene.settle(), (vec![], vec![]));
    scene.stop(4, REMOVE_AFTER);
    scene.intact.remove(&NodeId(3));
    assert!(scene.wait().contains("last copy"));
    scene.intact.insert(NodeId(3));
    assert_eq!(scene.settle().0, [Remove(NodeId(4))]);
}

#[test]
fn a_roster_that_is_new_or_looks_cut_short_drains_nobody() {
    let mut scene = LeaderScene::new("aaaaa", 2);
    scene.list(4);
    scene.is_roster_new = true;
    assert!(scene.wait().contains("the new roster leaves out db-5"));
    scene.is_roster_new = false;
    scene.roster = Roster::parse("db-1\ndb-2\ndb-3\ndb-").ok();
    assert!(scene.wait().contains("names db-, which is not a member"));
    scene.list(2);
    assert!(scene.wait().contains("leaves out 3 of 5 members"));
    scene.stopping.insert(NodeId(5));
    assert_eq!(scene.settle().0, [Drain(NodeId(5))]);
}

#[test]
fn the_roster_takes_back_its_own_drain_and_not_that_of_an_operator() {
    let mut scene = LeaderScene::new("aaaa", 2);
    scene.list(3);
    assert_eq!(scene.settle().0, [Drain(NodeId(4))]);
    scene.list(4);
    scene.is_roster_new = true;
    assert_eq!(scene.settle().0, [Keep(NodeId(4))]);
    scene.apply(&scene.command(Drain(NodeId(4))));
    assert_eq!(scene.settle(), (vec![], vec![]));
}
