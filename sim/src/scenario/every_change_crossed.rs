//! Each kind of cluster change, combined with each disturbance, at each step of the change.
//!
//! The seed selects one of the [`crossings`]. Consecutive seeds cycle through all of them. Only the
//! timing within a step is random.

use super::change::{ChangeStep, ask_for, join, name_of, set, until_settled, until_step};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// Number of nodes that found the cluster.
const FOUNDERS: usize = 4;
/// The fresh node that waits to join.
const FRESH: usize = 4;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "every_change_crossed",
    about: "each step of each cluster change meets a crash, a network cut or a second change: 176 \
            seeds cover all",
    shape: || ClusterShape {
        nodes: 5,
        founders: FOUNDERS,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

/// The first change that operators request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CrossedChange {
    Join,
    Drain,
    Remove,
    Replace,
}

/// The disturbance during a change. Each number is an index into the nodes currently present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CrossingEvent {
    Crash(usize),
    CutOff(usize),
    AnotherDrains,
    ThreeCopies,
    Pause,
}

type Crossing = (CrossedChange, ChangeStep, CrossingEvent);

impl CrossedChange {
    const ALL: [Self; 4] = [Self::Join, Self::Drain, Self::Remove, Self::Replace];

    /// How many nodes there are during the change.
    fn nodes(self) -> usize {
        match self {
            Self::Join => FOUNDERS + 1,
            Self::Drain | Self::Replace => FOUNDERS,
            Self::Remove => FOUNDERS - 1,
        }
    }
}

/// All combinations of change, step and disturbance.
fn crossings() -> Vec<Crossing> {
    let events = |change: CrossedChange| {
        let to_each = (0..change.nodes())
            .flat_map(|node| [CrossingEvent::Crash(node), CrossingEvent::CutOff(node)]);
        to_each.chain([
            CrossingEvent::AnotherDrains,
            CrossingEvent::ThreeCopies,
            CrossingEvent::Pause,
        ])
    };
    let of = |change: CrossedChange| {
        ChangeStep::ALL
            .into_iter()
            .flat_map(move |step| events(change).map(move |event| (change, step, event)))
    };
    CrossedChange::ALL.into_iter().flat_map(of).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let all = crossings();
    let at = usize::try_from(run.seed).unwrap_or_default() % all.len();
    let Some((change, step, event)) = all.get(at).copied() else {
        return Ok(());
    };
    tracing::info!(target: "sim", ?change, ?step, ?event, "combination for this seed");
    run.pass_up_to_seconds(2)?;
    let (mut staying, mut leaving) = begin(run, change)?;
    until_step(run, &staying, step)?;
    let here: Vec<_> = staying.iter().chain(&leaving).copied().collect();
    match event {
        CrossingEvent::Crash(place) | CrossingEvent::CutOff(place) => {
            let node = here.get(place).copied().unwrap_or_default();
            go_away(run, node, matches!(event, CrossingEvent::Crash(_)))?;
        }
        CrossingEvent::AnotherDrains => {
            let another = staying.remove(run.chance.index(staying.len()));
            leaving.push(another);
            let name = name_of(run, another)?;
            ask_for(run, &here, &json!({"change": "drain", "node": name}))?;
        }
        CrossingEvent::ThreeCopies => set(run, &here, &json!({"replication_factor": 3}))?,
        CrossingEvent::Pause => {
            ask_for(run, &here, &json!({"change": "pause"}))?;
            run.pass_up_to_seconds(8)?;
            ask_for(run, &here, &json!({"change": "resume"}))?;
        }
    }
    until_settled(run, &staying)?;
    leaving.into_iter().for_each(|node| run.let_go(node));
    Ok(())
}

/// Requests the first change. Returns the present nodes that stay, and those that are to leave.
fn begin(run: &mut SimRun, change: CrossedChange) -> Result<(Vec<usize>, Vec<usize>), RunFailure> {
    let mut staying: Vec<_> = (0..FOUNDERS).collect();
    if change == CrossedChange::Join {
        join(run, &staying, FRESH)?;
        staying.push(FRESH);
        return Ok((staying, Vec::new()));
    }
    let gone = staying.remove(run.chance.index(FOUNDERS));
    let name = name_of(run, gone)?;
    if change == CrossedChange::Drain {
        ask_for(run, &staying, &json!({"change": "drain", "node": name}))?;
        return Ok((staying, vec![gone]));
    }
    run.trouble();
    run.cluster.lose_disk(gone);
    run.forget(gone);
    if change == CrossedChange::Remove {
        ask_for(run, &staying, &json!({"change": "remove", "node": name}))?;
        return Ok((staying, Vec::new()));
    }
    run.cluster.start(FRESH);
    let new = name_of(run, FRESH)?;
    ask_for(
        run,
        &staying,
        &json!({"change": "replace", "node": name, "by": new}),
    )?;
    run.welcome(FRESH);
    staying.push(FRESH);
    Ok((staying, Vec::new()))
}

/// A node is killed, loses power, or is cut off from all others, and comes back.
fn go_away(run: &mut SimRun, node: usize, crashes: bool) -> Result<(), RunFailure> {
    run.trouble();
    match (crashes, run.chance.below(2)) {
        (true, 0) => run.cluster.kill(node),
        (true, _) => run.cluster.power_loss(node),
        (false, _) => run.cluster.isolate(node),
    }
    let away = run
        .chance
        .between(Duration::from_millis(50), Duration::from_secs(6));
    run.pass(away)?;
    run.cluster.heal();
    run.cluster.start(node);
    Ok(())
}

#[test]
fn the_promised_number_of_seeds_covers_all_crossings() {
    assert_eq!(crossings().len(), 176);
    assert!(SCENARIO.about.contains("176 seeds"));
}
