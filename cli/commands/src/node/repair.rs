//! `stemedb node repair`: shows how far a node is in sync with the others, and pauses, limits or
//! forces its repair.

use api_types::admin::{
    AcceptedLoss, AcceptedLosses, ClusterReport, RepairPeer, RepairState, RepairStatus,
    RepairSteering, RepairTotals, StatusReport,
};
use comfy_table::{Cell, CellAlignment, Color};
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use node::settings::REPAIR_RATE;
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, post, understood};
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless, span};
use terminal::waiting::progress_target;
use terminal::watch::WatchOptions;

/// Interval between polls of the repair status.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Number of polls between progress lines when there is no progress bar.
const LOOKS_A_LINE: u32 = 20;
/// How long `--now` waits without any transfer, while nodes differ, before it reports that repair
/// is stuck.
const SILENT_MAX: Duration = Duration::from_secs(30);
const PATH: &str = "/v1/admin/repair";
/// Placeholder for a missing value in the table.
const NONE: &str = "–";

/// The options of `repair`.
#[derive(Clone, Debug, clap::Args)]
pub struct RepairCommand {
    /// Compares with every other node at once, and waits until nothing differs
    #[arg(long, conflicts_with_all = ["pause", "watch"])]
    pub now: bool,
    /// Pauses repair until --resume; records that other nodes held for this one still arrive
    #[arg(long, conflicts_with = "resume")]
    pub pause: bool,
    /// Resumes repair
    #[arg(long)]
    pub resume: bool,
    /// The maximum bytes per second that this node fetches, until it stops [default: the setting
    /// `repair.bytes_per_second`]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| REPAIR_RATE.number(text))]
    pub limit: Option<u64>,
    /// Accepts, for the whole cluster, the loss of the records that `status` reports as lost;
    /// answers are no longer marked as incomplete
    #[arg(long, conflicts_with_all = ["now", "pause", "resume", "limit", "watch"])]
    pub accept_loss: bool,
    /// Whether to refresh the output periodically.
    #[command(flatten)]
    pub watch: WatchOptions,
}

impl RepairCommand {
    /// Applies the requested changes, waits if `--now` is given, and prints the node's repair
    /// status.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node does not answer; with `--now` also if another node is down,
    /// or repair is paused.
    pub fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.accept_loss {
            return accept_loss(admin, console);
        }
        let steering = RepairSteering {
            paused: (self.pause || self.resume).then_some(self.pause),
            bytes_per_second: self.limit,
            now: self.now.then_some(true),
        };
        if steering != RepairSteering::default() {
            post(admin, PATH, &steering)?;
        }
        let waited = if self.now {
            wait(admin, console)
        } else {
            Ok(())
        };
        self.watch.run(console, |console| show(admin, console))?;
        waited
    }
}

fn accept_loss(admin: &NodeClient, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let path = "/v1/admin/repair/accept-loss";
    let answer = admin.post(path, &[], "application/json", b"")?.taken()?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    let AcceptedLosses { accepted } = understood(answer)?;
    for AcceptedLoss { node_id, records } in &accepted {
        console.line(format_args!(
            "Accepted: node {} lost at least {}.",
            harmless(node_id),
            counted(*records, "record")
        ))?;
    }
    if !accepted.is_empty() {
        return Ok(());
    }
    console.line("No node reports lost records.")?;
    let StatusReport { findings, .. } = get(admin, "/v1/admin/status")?;
    if findings
        .iter()
        .flatten()
        .any(|finding| finding.code == "records_damaged")
    {
        console.line(
            "--accept-loss does not cover damaged records that an index still lists; see \
             docs/runbooks/restore-from-backup.md.",
        )?;
    }
    Ok(())
}

fn show(admin: &NodeClient, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let answer = admin.get(PATH, &[])?.taken()?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    Ok(print(&understood(answer)?, console)?)
}

/// Waits until this node is in sync with every other, at least up to the time of the call.
fn wait(admin: &NodeClient, console: &CommandConsole<'_>) -> Result<(), CommandFailure> {
    let target = progress_target(console.progress);
    let style = ProgressStyle::with_template("{bar:32.cyan/dim} {pos} of {len} records  {msg}");
    let style = style
        .unwrap_or_else(|_| ProgressStyle::default_bar())
        .progress_chars("━╸─");
    let bar = ProgressBar::with_draw_target(Some(0), target).with_style(style);
    let clock = SystemClock::start();
    let stop = StopRequest::default();
    let mut moved_before = 0;
    let mut silent_since = clock.monotonic();
    let mut looks = 0_u32;
    let waited = stop.on_interrupt(|| {
        loop {
            let answer: RepairStatus = get(admin, PATH)?;
            let now = clock.monotonic();
            let moved = answer
                .peers
                .iter()
                .fold(0, |sum, peer| peer.records_moved.saturating_add(sum));
            if moved != moved_before {
                (moved_before, silent_since) = (moved, now);
            }
            let due = match still_differs(&answer, now, now.saturating_sub(silent_since)) {
                RepairWait::Over(Ok(())) => homes_to_move(admin)?,
                due @ (RepairWait::For(_) | RepairWait::Over(Err(_))) => due,
            };
            match due {
                RepairWait::Over(outcome) => return outcome.map_err(CommandFailure::Failed),
                RepairWait::For(what) => {
                    if looks.is_multiple_of(LOOKS_A_LINE) {
                        console.note(&what);
                    }
                    bar.set_message(what);
                }
            }
            bar.set_length(
                answer
                    .peers
                    .iter()
                    .fold(0, |sum, peer| peer.records_wanted.saturating_add(sum)),
            );
            bar.set_position(moved);
            looks = looks.wrapping_add(1);
            if !stop.wait(LOOK_EVERY) {
                return Err(CommandFailure::Failed(
                    "stopped waiting; repair continues in the background".to_owned(),
                ));
            }
        }
    });
    bar.finish_and_clear();
    waited
}

/// Checks for partitions that are still moving. No node may be stopped until their new copies
/// exist.
fn homes_to_move(admin: &NodeClient) -> Result<RepairWait, CommandFailure> {
    let ClusterReport { moves, .. } = get(admin, "/v1/admin/cluster")?;
    Ok(match moves.homes_left {
        0 => RepairWait::Over(Ok(())),
        left if moves.is_paused => RepairWait::Over(Err(format!(
            "{left} partitions are still to move, and moves are paused: `stemedb node resume`"
        ))),
        1 => RepairWait::For("1 partition is still to move".to_owned()),
        left => RepairWait::For(format!("{left} partitions are still to move")),
    })
}

/// The state of `node repair --now`: still waiting, with the reason, or finished, with the outcome.
#[derive(Debug, PartialEq, Eq)]
enum RepairWait {
    For(String),
    Over(Result<(), String>),
}

/// Decides whether to keep waiting: a peer differs, or has not been confirmed in sync during the
/// time `waited`. `silent` is the time since the last record was transferred.
fn still_differs(repair: &RepairStatus, waited: Duration, silent: Duration) -> RepairWait {
    let is_same = |peer: &RepairPeer| {
        peer.state == RepairState::Same
            && peer
                .same_age_seconds
                .is_some_and(|age| age <= waited.as_secs_f64())
    };
    let names = |peers: Vec<&RepairPeer>| {
        peers
            .iter()
            .map(|peer| harmless(&peer.node_id))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let (up, down): (Vec<_>, Vec<_>) = repair
        .peers
        .iter()
        .filter(|peer| !is_same(peer))
        .partition(|peer| peer.is_up);
    if repair.is_paused && up.iter().any(|peer| peer.state == RepairState::Differing) {
        let differ = format!(
            "this node differs from {}, and repair is paused: `stemedb node repair --resume --now`",
            names(up)
        );
        return RepairWait::Over(Err(differ));
    }
    let differing: Vec<_> = up
        .iter()
        .copied()
        .filter(|peer| peer.state == RepairState::Differing)
        .collect();
    if silent >= SILENT_MAX && !differing.is_empty() {
        let stuck = format!(
            "this node differs from {}, and no records were transferred for {}: repair may be \
             paused there (see `stemedb node repair` with its --admin-url), or records are \
             refused (see the log of the node that lacks them)",
            names(differing),
            span(silent.as_secs_f64())
        );
        return RepairWait::Over(Err(stuck));
    }
    if !up.is_empty() {
        let left = up
            .iter()
            .filter_map(|peer| peer.seconds_left)
            .reduce(f64::max);
        let left = left
            .map(|left| format!(", {} left", span(left)))
            .unwrap_or_default();
        return RepairWait::For(format!("waiting for {}{left}", names(up)));
    }
    let is_down = || {
        format!(
            "all live nodes are in sync; down, and not compared: {}",
            names(down.clone())
        )
    };
    RepairWait::Over(if down.is_empty() {
        Ok(())
    } else {
        Err(is_down())
    })
}

fn print(repair: &RepairStatus, console: &mut CommandConsole<'_>) -> std::io::Result<()> {
    if repair.is_paused {
        let line = "! repair is paused on this node: `stemedb node repair --resume` resumes it";
        console.line(console.paint(TextTone::Warning, line))?;
    }
    if repair.peers.is_empty() {
        console.line("no other node replicates this node's records")?;
    } else {
        let mut table = console.table(&["Node", "State", "Same until", "Records", "Rate", "Left"]);
        for peer in &repair.peers {
            table.add_row(row(peer));
        }
        console.line(table.trim_fmt())?;
    }
    let RepairTotals {
        comparisons,
        metadata_bytes,
        bodies,
        needless_bodies,
        damaged_records,
    } = repair.totals;
    if damaged_records > 0 {
        let line = format!(
            "! {} damaged records are being fetched from others",
            grouped(damaged_records)
        );
        console.line(console.paint(TextTone::Warning, &line))?;
    }
    let line = format!(
        "since startup: {} comparisons using {}; {} records received, {} of them duplicates; limit \
         {}/s",
        grouped(comparisons),
        HumanBytes(metadata_bytes),
        grouped(bodies),
        grouped(needless_bodies),
        HumanBytes(repair.bytes_per_second),
    );
    console.line(console.paint(TextTone::Dim, &line))
}

fn row(peer: &RepairPeer) -> [Cell; 6] {
    let figure = |text: Option<String>| {
        Cell::new(text.unwrap_or_else(|| NONE.to_owned())).set_alignment(CellAlignment::Right)
    };
    let (state, color) = match peer.state {
        _ if !peer.is_up => ("down", Color::Red),
        RepairState::Same => ("same", Color::Green),
        RepairState::Repairing => ("being repaired", Color::Yellow),
        RepairState::Differing => ("differs", Color::Yellow),
        RepairState::Unknown => ("unknown", Color::Yellow),
    };
    let records = || {
        format!(
            "{} of {}",
            grouped(peer.records_moved),
            grouped(peer.records_wanted)
        )
    };
    let rate = || {
        format!(
            "{}/s, {}/s",
            grouped(peer.records_per_second),
            HumanBytes(peer.bytes_per_second)
        )
    };
    [
        Cell::new(harmless(&peer.node_id)),
        Cell::new(state).fg(color),
        figure(
            peer.same_age_seconds
                .map(|age| format!("{} ago", span(age))),
        ),
        figure((peer.records_wanted > 0).then(records)),
        figure((peer.records_per_second > 0).then(rate)),
        figure(peer.seconds_left.map(span)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::tests::{NAMES, shown};
    use serde_json::{Value, json};

    fn peer(number: usize, state: &str, age: f64) -> Value {
        json!({
            "node_id": NAMES[number],
            "is_up": true,
            "state": state,
            "same_age_seconds": age,
            "records_wanted": 0,
            "records_moved": 0,
            "records_per_second": 0,
            "bytes_per_second": 0,
            "seconds_left": null,
        })
    }

    fn travelling(number: usize) -> Value {
        json!({
            "node_id": NAMES[number],
            "is_up": true,
            "state": "repairing",
            "same_age_seconds": 184.0,
            "records_wanted": 10_000,
            "records_moved": 2_500,
            "records_per_second": 210,
            "bytes_per_second": 215_040,
            "seconds_left": 35.7,
        })
    }

    fn repair_answer(is_paused: bool, peers: &[Value]) -> RepairStatus {
        let totals = json!({
            "comparisons": 1_204,
            "metadata_bytes": 154_112,
            "bodies": 2_500,
            "needless_bodies": 0,
            "damaged_records": 0,
        });
        understood(json!({
            "is_paused": is_paused,
            "bytes_per_second": 16 << 20,
            "peers": peers,
            "totals": totals,
        }))
        .unwrap()
    }

    #[test]
    fn a_transfer_is_shown_with_its_rate_and_remainder() {
        let mut gone = peer(2, "unknown", 4_000.0);
        gone["is_up"] = false.into();
        let all = repair_answer(false, &[peer(0, "same", 2.5), travelling(1), gone]);
        expect_test::expect_file!["snapshots/repair_transfer.txt"]
            .assert_eq(&shown(|console| print(&all, console)));
        let mut paused = repair_answer(true, &[peer(0, "differing", 61.0)]);
        paused.totals.damaged_records = 3;
        expect_test::expect_file!["snapshots/repair_paused.txt"]
            .assert_eq(&shown(|console| print(&paused, console)));
        expect_test::expect_file!["snapshots/repair_alone.txt"]
            .assert_eq(&shown(|console| print(&repair_answer(false, &[]), console)));
    }

    #[test]
    fn repair_waits_for_live_peers_that_are_not_in_sync_yet() {
        let waited = Duration::from_secs(3);
        let wait = |is_paused, peers: &[Value]| {
            still_differs(&repair_answer(is_paused, peers), waited, Duration::ZERO)
        };
        let same = || peer(0, "same", 2.5);
        assert_eq!(wait(false, &[]), RepairWait::Over(Ok(())));
        assert_eq!(wait(true, &[same()]), RepairWait::Over(Ok(())));
        let earlier = format!("waiting for {}", NAMES[1]);
        assert_eq!(
            wait(false, &[same(), peer(1, "same", 3.5)]),
            RepairWait::For(earlier)
        );
        let with_estimate = format!("waiting for {}, 35.7 s left", NAMES[1]);
        assert_eq!(
            wait(false, &[travelling(1), same()]),
            RepairWait::For(with_estimate)
        );
        let RepairWait::Over(Err(why)) = wait(true, &[same(), peer(1, "differing", 9.0)]) else {
            panic!("it waits")
        };
        assert!(why.contains("--resume") && why.contains(NAMES[1]), "{why}");
        let silent =
            |peers: &[Value]| still_differs(&repair_answer(false, peers), waited, SILENT_MAX);
        let RepairWait::Over(Err(why)) = silent(&[peer(1, "differing", 9.0)]) else {
            panic!("it waits for ever")
        };
        assert!(
            why.contains("may be paused there") && why.contains(NAMES[1]),
            "{why}"
        );
        assert!(
            matches!(silent(&[travelling(1)]), RepairWait::For(_)),
            "an estimate is worth waiting for"
        );
        let mut gone = peer(1, "unknown", 9.0);
        gone["is_up"] = false.into();
        let RepairWait::Over(Err(why)) = wait(false, &[same(), gone]) else {
            panic!("it waits")
        };
        assert!(why.contains("down") && why.contains(NAMES[1]), "{why}");
    }
}
