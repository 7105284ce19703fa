//! Disturbs a repair during each kind of anti-entropy request.
//!
//! The seed selects one of the [`crossings`]. Consecutive seeds cycle through all of them. The
//! request is in flight when the disturbance happens.

use super::change::{ask_for_copies, until_settled};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::cluster::ClusterSite;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// The requests of a repair, by the names under which the network layer sees them.
const QUESTIONS: [&str; 7] = [
    "compare sums",
    "compare symbols",
    "compare children",
    "compare items",
    "fetch records",
    "fetch a run",
    "give records",
];
/// Two downtimes, after which a node lacks few and many records. Repair handles these cases
/// differently.
const AWAY: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(9)];
/// How long to wait for the request once the node is back.
const ASKED_WITHIN: Duration = Duration::from_secs(6);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "every_repair_crossed",
    about: "each kind of repair request meets a crash, a network cut or a new owner: 28 seeds \
            cover all",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// The disturbance while a request is in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RepairEvent {
    CrashOfWhoAsks,
    CrashOfWhoAnswers,
    CutBetween,
    ThreeCopies,
}

impl RepairEvent {
    const ALL: [Self; 4] = [
        Self::CrashOfWhoAsks,
        Self::CrashOfWhoAnswers,
        Self::CutBetween,
        Self::ThreeCopies,
    ];
}

/// All combinations of repair request and disturbance.
fn crossings() -> Vec<(&'static str, RepairEvent)> {
    QUESTIONS
        .into_iter()
        .flat_map(|question| RepairEvent::ALL.map(|event| (question, event)))
        .collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let all = crossings();
    let at = usize::try_from(run.seed).unwrap_or_default() % all.len();
    let Some((question, event)) = all.get(at).copied() else {
        return Ok(());
    };
    tracing::info!(target: "sim", question, ?event, "combination for this seed");
    run.pass_up_to_seconds(1)?;
    let (asks, answers) = until_asked(run, question)?;
    run.trouble();
    match event {
        RepairEvent::CrashOfWhoAsks => crash(run, asks)?,
        RepairEvent::CrashOfWhoAnswers => crash(run, answers)?,
        RepairEvent::CutBetween => {
            run.cluster
                .partition(&[ClusterSite::Node(asks)], &[ClusterSite::Node(answers)]);
            pass_a_while(run)?;
            run.cluster.heal();
        }
        RepairEvent::ThreeCopies => {
            let nodes = run.staying();
            ask_for_copies(run, &nodes, 3)?;
            until_settled(run, &nodes)?;
        }
    }
    Ok(())
}

/// Kills and restarts nodes in turn until a repair sends the request `question`. Returns that
/// request's sender and receiver.
fn until_asked(run: &mut SimRun, question: &'static str) -> Result<(usize, usize), RunFailure> {
    for away in AWAY {
        for node in run.staying() {
            run.cluster.kill(node);
            run.fault();
            run.pass(away)?;
            run.cluster.start(node);
            run.until_ready(LIVENESS_MAX)?;
            run.cluster.hold_up(Some(question));
            run.pass_while(ASKED_WITHIN, |run| run.cluster.held_up().is_none())?;
            let asked = run.cluster.held_up();
            run.cluster.hold_up(None);
            if let Some(asked) = asked {
                return Ok(asked);
            }
        }
    }
    Err(RunFailure::Stuck {
        what: format!("a node asks another one to {question}"),
        limit: ASKED_WITHIN,
    })
}

fn crash(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    match run.chance.below(2) {
        0 => run.cluster.kill(node),
        _ => run.cluster.power_loss(node),
    }
    pass_a_while(run)?;
    run.cluster.start(node);
    Ok(())
}

fn pass_a_while(run: &mut SimRun) -> Result<(), RunFailure> {
    let away = run
        .chance
        .between(Duration::from_millis(50), Duration::from_secs(4));
    run.pass(away)
}

#[test]
fn the_promised_number_of_seeds_covers_all_crossings() {
    assert_eq!(crossings().len(), 28);
    assert!(SCENARIO.about.contains("28 seeds"));
}
