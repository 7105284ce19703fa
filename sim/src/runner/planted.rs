//! Planted bugs: each has a scenario that must find it, and a table shows how soon it does.
//!
//! The ordinary runs show that the same scenario passes without the bug.

use super::arguments::SimArguments;
use super::{alone, traced};
use crate::run::{RunFailure, RunOutcome, run};
use crate::scenario::Scenario;
use crate::trace::SimTime;
use comfy_table::Table;
use planted::PlantedBug;
use serde_json::json;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// Maximum characters of a failure's detail in a progress line.
const SHOWN_MAX: usize = 160;

/// The scenario that must find a bug.
fn scenario_for(bug: PlantedBug) -> &'static str {
    match bug {
        PlantedBug::AckBeforeSync => "power_loss_any_node",
        PlantedBug::SyncTriedAgain | PlantedBug::UnsealedTailTrusted => "failing_fsync",
        PlantedBug::CeilingForgotten => "clock_skew",
        PlantedBug::FirstEnvelopeStays => "bad_network",
        PlantedBug::ReadRepairSkipsOneSide
        | PlantedBug::ServedBeforeItMet
        | PlantedBug::TreeLagsItsLog => "returning_owner",
        PlantedBug::StampOfTheFutureAdopted => "clock_a_year_ahead",
        PlantedBug::NodesCountedAsZones => "a_region_is_destroyed",
        PlantedBug::PromiseNotSynced => "founding",
        PlantedBug::SweepMissesARecord => "a_prefix_is_erased",
        PlantedBug::HintDroppedAtRestart | PlantedBug::StandInCountsWhenAsked => "kill_any_node",
        PlantedBug::HintDischargedByOneOwner => "disk_lost_while_another_is_away",
        PlantedBug::StaleEpochAccepted => "replication_factor_of_five",
        PlantedBug::FormerOwnerDropsTooEarly | PlantedBug::NewOwnerServesBeforeFrontier => {
            "a_node_joins"
        }
        PlantedBug::DrainForgetsHints => "a_node_is_drained",
        PlantedBug::CopiesNotAwaited => "an_orchestrator_hurries",
        PlantedBug::RejoinWithOldId | PlantedBug::RemovedNodeAccepted => "a_removed_node_returns",
        PlantedBug::WipedFounderFoundsAgain => "a_node_is_replaced",
        PlantedBug::MinMergeBelowClosedFrontier => "late_hints",
        PlantedBug::NextWrittenBeforeActive | PlantedBug::NextSentBeforeActive => "rolling_upgrade",
        PlantedBug::DamageOnlyCounted => "disks_rot",
        PlantedBug::SketchBoundIgnored => "a_peer_lies",
        PlantedBug::RulingOnThePast => "rulings_while_leaders_die",
        PlantedBug::MarkOfAFormerSpeaker => "homes_move_under_a_feed",
        PlantedBug::HintsLeftOutOfAll => "two_of_five_return",
        PlantedBug::TokenGapsIgnored => "clients_read_their_writes",
        PlantedBug::StallUnnoticed => "slow_node",
        PlantedBug::OutOfReachWithoutReport => "reports_are_lost",
        PlantedBug::HintsNotCounted => "one_kill",
        PlantedBug::OlderDiskCopyUnnoticed => "a_node_is_rolled_back",
        PlantedBug::VotersLeftHalfChanged => "voters_change_as_the_leader_dies",
        PlantedBug::OnlyOwnKeyAccepted => "cluster_key_rotates_with_a_node_away",
        PlantedBug::StampsLostInCompaction => "homes_move_under_a_feed",
        PlantedBug::CurrentReadSkipsCatchUp => "disks_hang_briefly",
        PlantedBug::AdditionsLeftUnmarked => "partition",
        PlantedBug::BackupMirrorsTheLog => "backups_outlast_their_logs",
    }
}

/// The result of the search for one planted bug.
struct FoundBug {
    bug: PlantedBug,
    scenario: &'static Scenario,
    /// The first failing seed and its failure; `None` if no seed detected the bug.
    caught: Option<(u64, RunFailure)>,
}

/// Plants each selected bug in turn, and prints the check that caught it. Returns whether all were
/// caught.
pub(super) fn hunt(arguments: &SimArguments) -> io::Result<bool> {
    let mut all = Vec::new();
    for bug in arguments.planted() {
        let name = scenario_for(bug);
        let scenario = Scenario::named(name)
            .ok_or_else(|| io::Error::other(format!("there is no scenario {name}")))?;
        if let Some(file) = &arguments.trace {
            return trace(bug, scenario, arguments.seeds.first(), file);
        }
        let found = FoundBug {
            bug,
            scenario,
            caught: first(bug, scenario, arguments),
        };
        eprintln!("{}", found.line());
        all.push(found);
    }
    let printed = if arguments.json {
        as_json(&all, arguments)
    } else {
        as_table(&all, arguments)
    };
    #[expect(
        clippy::print_stdout,
        reason = "the report is what this program prints"
    )]
    {
        println!("{printed}");
    }
    Ok(all.iter().all(|found| found.caught.is_some()))
}

fn trace(bug: PlantedBug, scenario: &'static Scenario, seed: u64, file: &Path) -> io::Result<bool> {
    let outcome = traced(file, move |now| with(bug, || run(scenario, seed, now)))?;
    eprintln!(
        "{}: {:?}",
        file.display(),
        outcome.failure.as_ref().map(ToString::to_string)
    );
    Ok(outcome.failure.is_some())
}

/// Finds the lowest seed that detects `bug`, if any. Seeds run in parallel, but none below the
/// result is skipped.
fn first(
    bug: PlantedBug,
    scenario: &'static Scenario,
    arguments: &SimArguments,
) -> Option<(u64, RunFailure)> {
    let seeds: Vec<_> = arguments.seeds.iter().collect();
    let next = AtomicUsize::new(0);
    let end = AtomicUsize::new(seeds.len());
    let try_on = || {
        let mut caught = None;
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(seed) = seeds
                .get(at)
                .copied()
                .filter(|_| at < end.load(Ordering::Relaxed))
            else {
                return caught;
            };
            let outcome = alone(move || with(bug, || run(scenario, seed, SimTime::default())));
            if let Some(failure) = outcome.failure {
                end.fetch_min(at, Ordering::Relaxed);
                caught = caught.or(Some((seed, failure)));
            }
        }
    };
    thread::scope(|scope| {
        let tried: Vec<_> = (0..arguments.jobs()).map(|_| scope.spawn(try_on)).collect();
        let caught = tried
            .into_iter()
            .filter_map(|tried| tried.join().ok().flatten());
        caught.min_by_key(|(seed, _)| *seed)
    })
}

/// Runs a seed with `bug` planted. The bug stays planted, so the thread must not be reused.
fn with(bug: PlantedBug, seed: impl FnOnce() -> RunOutcome) -> RunOutcome {
    planted::plant(Some(bug));
    seed()
}

impl FoundBug {
    /// The invariant or kind of failure that caught the bug, and the failure's detail.
    fn catcher(&self) -> (&str, String) {
        match &self.caught {
            None => ("nothing", String::new()),
            Some((_, RunFailure::Violated { invariant, detail })) => (invariant, detail.clone()),
            Some((_, stuck @ RunFailure::Stuck { .. })) => ("stuck", stuck.to_string()),
            Some((_, RunFailure::Broken(what))) => ("broken", what.clone()),
        }
    }

    fn line(&self) -> String {
        let (catcher, detail) = self.catcher();
        let seed = self.caught.as_ref().map_or_else(
            || "in no seed".to_owned(),
            |(seed, _)| format!("in seed {seed}"),
        );
        let detail: String = detail.chars().take(SHOWN_MAX).collect();
        format!(
            "{}: {catcher} {seed} of {}: {detail}",
            self.bug.name(),
            self.scenario.name
        )
    }

    /// How many seeds it took to catch the planted bug, or the total if none caught it.
    fn tried(&self, arguments: &SimArguments) -> usize {
        let seeds = arguments.seeds.iter();
        match &self.caught {
            None => seeds.count(),
            Some((seed, _)) => seeds.take_while(|tried| tried <= seed).count(),
        }
    }
}

/// Formats the results as a table.
fn as_table(all: &[FoundBug], arguments: &SimArguments) -> String {
    let mut table = Table::new();
    table.load_style(comfy_table::presets::NOTHING).set_header([
        "bug",
        "scenario",
        "caught by",
        "seed",
        "seeds tried",
    ]);
    for found in all {
        let seed = found
            .caught
            .as_ref()
            .map_or_else(String::new, |(seed, _)| seed.to_string());
        let tried = found.tried(arguments).to_string();
        table.add_row([
            found.bug.name(),
            found.scenario.name,
            found.catcher().0,
            &seed,
            &tried,
        ]);
    }
    table.to_string()
}

/// Formats the results as JSON lines, one per bug.
fn as_json(all: &[FoundBug], arguments: &SimArguments) -> String {
    let lines = all.iter().map(|found| {
        let (catcher, detail) = found.catcher();
        json!({
            "bug": found.bug.name(),
            "scenario": found.scenario.name,
            "caught_by": found.caught.as_ref().map(|_| catcher),
            "detail": detail,
            "seed": found.caught.as_ref().map(|(seed, _)| seed),
            "seeds_tried": found.tried(arguments),
        })
        .to_string()
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn every_bug_names_an_existing_scenario() {
    PlantedBug::ALL.iter().for_each(|bug| {
        assert!(
            Scenario::named(scenario_for(*bug)).is_some(),
            "{}",
            bug.name()
        )
    });
}
