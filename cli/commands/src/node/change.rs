//! `stemedb node join|drain|keep|remove|replace|pause|resume`: previews and applies membership
//! changes, and follows their progress.
//!
//! The cluster carries out the change itself, even if the command is stopped. Running the same
//! command again resumes watching.

use super::list::versions;
use api_types::admin::{
    ChangeReceipt, ClusterReport, NodeReport, NodeReports, NodeShare, NodeState,
};
use api_types::request::{ChangeKind, ChangeRequest};
use comfy_table::{Cell, CellAlignment};
use host::stop::StopRequest;
use indicatif::{ProgressBar, ProgressStyle};
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, post, understood};
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{harmless, span};
use terminal::waiting::progress_target;

const PATH: &str = "/v1/admin/changes";
/// Interval between polls of the cluster's progress.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Number of polls between progress lines when there is no progress bar.
const LOOKS_A_LINE: u32 = 20;

/// Arguments of a membership change that concerns one node.
#[derive(Clone, Debug, clap::Args)]
pub struct OneNode {
    /// The node's name, as `node list` shows it
    #[arg(value_name = "NODE")]
    pub node: String,
    /// Whether to only preview the change, and whether to wait for it.
    #[command(flatten)]
    pub how: ChangeOptions,
}

/// Arguments of `node replace`: the old node and its replacement.
#[derive(Clone, Debug, clap::Args)]
pub struct TwoNodes {
    /// The dead member
    #[arg(value_name = "OLD")]
    pub old: String,
    /// The waiting node that replaces it
    #[arg(value_name = "NEW")]
    pub new: String,
    /// Whether to only preview the change, and whether to wait for it.
    #[command(flatten)]
    pub how: ChangeOptions,
}

/// Arguments of `node remove`, which removes a member without draining it.
#[derive(Clone, Debug, clap::Args)]
pub struct Removal {
    /// The node's name, as `node list` shows it
    #[arg(value_name = "NODE")]
    pub node: String,
    /// Removes the node even if it is alive
    #[arg(long)]
    pub force: bool,
    /// Whether to only preview the change, and whether to wait for it.
    #[command(flatten)]
    pub how: ChangeOptions,
}

/// Arguments of `node activate`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct ActivateVersion {
    /// The version after the active one; nodes that do not support it can never rejoin
    #[arg(value_name = "VERSION")]
    pub version: u16,
    /// Shows the versions that each node supports, and changes nothing
    #[arg(long)]
    pub plan: bool,
}

/// Flags shared by all membership changes.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct ChangeOptions {
    /// Shows the data that would move, and changes nothing
    #[arg(long)]
    pub plan: bool,
    /// Returns once the change is decided; the cluster completes it
    #[arg(long, conflicts_with = "plan")]
    pub no_wait: bool,
}

/// Applies a membership change, or previews it with `--plan`.
pub(crate) fn make(
    admin: &NodeClient,
    mut request: ChangeRequest,
    how: ChangeOptions,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    request.plan = how.plan;
    let answer = post(admin, PATH, &request)?;
    let changed: ChangeReceipt = understood(answer.clone())?;
    if console.is_json {
        console.json(&answer)?;
    } else {
        show(&changed, console)?;
    }
    if how.plan || how.no_wait {
        return Ok(());
    }
    console.out.flush()?; // show the table while the partitions move
    watch(admin, changed.homes_to_move.into(), console)?;
    if console.is_json {
        Ok(())
    } else {
        Ok(console.line(console.paint(TextTone::Good, "✓ done"))?)
    }
}

/// Fails if the member to be removed is alive and still owns partitions, and so should be drained.
pub(crate) fn must_be_dead(admin: &NodeClient, node: &str) -> Result<(), CommandFailure> {
    let NodeReports { nodes } = get(admin, "/v1/admin/nodes")?;
    let lives = |member: &&NodeReport| {
        member.node_id == node && member.state == NodeState::Alive && member.homes > 0
    };
    let Some(member) = nodes.iter().find(lives) else {
        return Ok(());
    };
    Err(CommandFailure::Refused(format!(
        "node {node} is alive, and {} partitions have a copy there: `stemedb node drain {node}` \
         hands them over and then removes the node. --force removes it at once, permanently",
        member.homes
    )))
}

/// Activates a format version, or previews that with `--plan`. Prints the versions that each node
/// supports.
pub(crate) fn activate(
    admin: &NodeClient,
    version: u16,
    how: ChangeOptions,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let request = ChangeRequest {
        version: Some(version),
        plan: how.plan,
        ..ChangeRequest::new(ChangeKind::Activate, None)
    };
    let answer = post(admin, PATH, &request)?;
    let ChangeReceipt {
        is_made,
        active_version,
        nodes,
        pin,
        ..
    } = understood(answer.clone())?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    let mut table = console.table(&["Node", "Speaks"]);
    for NodeShare {
        node_id, speaks, ..
    } in &nodes
    {
        table.add_row([harmless(node_id), speaks.map(versions).unwrap_or_default()]);
    }
    console.line(table.trim_fmt())?;
    console.line(match (pin.as_deref().map(harmless), is_made) {
        (Some(pin), true) => format!("the way back is `stemedb restore --pin {pin}`"),
        (Some(pin), false) => format!("the backups would first be pinned as {pin}"),
        (None, _) => {
            "no backup is pinned: this node makes none, or the version does not change".to_owned()
        }
    })?;
    let verb = if is_made {
        "is active"
    } else {
        "would be active, permanently"
    };
    Ok(console.line(format_args!("version {active_version} {verb}"))?)
}

fn show(changed: &ChangeReceipt, console: &mut CommandConsole<'_>) -> std::io::Result<()> {
    let mut table = console.table(&["Node", "Partitions now", "Partitions after"]);
    let number = |homes: u16| Cell::new(homes).set_alignment(CellAlignment::Right);
    for NodeShare {
        node_id,
        homes_now,
        homes_then,
        ..
    } in &changed.nodes
    {
        table.add_row([
            Cell::new(harmless(node_id)),
            number(*homes_now),
            number(*homes_then),
        ]);
    }
    console.line(table.trim_fmt())?;
    let verb = if changed.is_made {
        "to move"
    } else {
        "would move"
    };
    console.line(format_args!("{} partitions {verb}", changed.homes_to_move))
}

/// Waits until no partition is moving and no node is draining. Ctrl-C ends only the wait, not the
/// change.
fn watch(
    admin: &NodeClient,
    homes: u64,
    console: &CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let target = progress_target(console.progress);
    let style = ProgressStyle::with_template("{bar:32.cyan/dim} {pos} of {len} partitions  {msg}");
    let style = style
        .unwrap_or_else(|_| ProgressStyle::default_bar())
        .progress_chars("━╸─");
    let bar = ProgressBar::with_draw_target(Some(homes), target).with_style(style);
    let stop = StopRequest::default();
    let mut looks = 0_u32;
    let mut down = None;
    let watched = stop.on_interrupt(|| {
        loop {
            let cluster = ClusterProgress(get(admin, "/v1/admin/cluster")?);
            let left = u64::from(cluster.0.moves.homes_left);
            // The total can grow: moves are planned shortly after the change, and replanned after
            // other changes.
            bar.set_length(bar.length().unwrap_or(0).max(left));
            bar.set_position(bar.length().unwrap_or(0) - left);
            if cluster.is_done() {
                return Ok(());
            }
            let time_left = (bar.position() > 0).then(|| bar.eta());
            if looks.is_multiple_of(LOOKS_A_LINE) {
                let NodeReports { nodes } = get(admin, "/v1/admin/nodes")?;
                down = nodes.into_iter().find(|node| node.state == NodeState::Down);
            }
            let waiting_for = match &down {
                Some(node) if left > 0 => waiting_for_dead(node),
                _ => cluster.waiting_for(time_left),
            };
            if looks.is_multiple_of(LOOKS_A_LINE) {
                console.note(format_args!(
                    "{left} partitions are still to move: {waiting_for}"
                ));
            }
            bar.set_message(waiting_for);
            looks = looks.wrapping_add(1);
            if !stop.wait(LOOK_EVERY) {
                return Err(cluster.left_alone());
            }
        }
    });
    bar.finish_and_clear();
    watched
}

/// The progress message while a member is down. It may hold the only copy of some records, so its
/// partitions move only once it returns or is declared lost.
fn waiting_for_dead(node: &NodeReport) -> String {
    let node = harmless(&node.node_id);
    format!(
        "cannot move the partitions of node {node}, which is down: start it, or run `stemedb node \
         replace {node} NEW` if it is lost"
    )
}

/// The progress of a change, as the report of the cluster shows it.
struct ClusterProgress(ClusterReport);

impl ClusterProgress {
    fn is_done(&self) -> bool {
        self.0.moves.homes_left == 0 && self.draining().is_empty()
    }

    fn draining(&self) -> Vec<String> {
        let draining = self.0.members.iter().filter(|member| member.is_draining);
        draining.map(|member| harmless(&member.node_id)).collect()
    }

    /// Describes the work in progress. `time_left` is `None` until the first partition has moved.
    fn waiting_for(&self, time_left: Option<Duration>) -> String {
        if self.0.moves.is_paused {
            return "paused: `stemedb node resume` continues".to_owned();
        }
        let draining = Some(self.draining()).filter(|draining| !draining.is_empty());
        let draining = draining.map(|draining| format!("draining {}", draining.join(", ")));
        let left = match time_left {
            _ if self.0.moves.homes_left == 0 => {
                "the remaining data is being transferred".to_owned()
            }
            Some(left) => format!("{} left", span(left.as_secs_f64())),
            None => "the first partitions are being copied".to_owned(),
        };
        draining
            .into_iter()
            .chain([left])
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// Builds the error for a user who stops waiting for a membership change. It says how much work
    /// is left, and that the cluster continues.
    fn left_alone(&self) -> CommandFailure {
        let left = match self.0.moves.homes_left {
            0 => format!("{} is still draining", self.draining().join(", ")),
            1 => "1 partition is still to move".to_owned(),
            left => format!("{left} partitions are still to move"),
        };
        CommandFailure::Failed(format!(
            "not done: {left}. The cluster continues in the background; run the same command to \
             watch it again"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::tests::{NAMES, member};

    fn cluster(homes_left: u16, is_paused: bool, is_draining: bool) -> ClusterProgress {
        let mut cluster = ClusterReport::default();
        cluster.members.push(member(NAMES[0], is_draining));
        cluster.moves.homes_left = homes_left;
        cluster.moves.is_paused = is_paused;
        ClusterProgress(cluster)
    }

    #[test]
    fn time_left_is_shown_once_something_has_arrived() {
        let message = |cluster: ClusterProgress, left: Option<u64>| {
            cluster.waiting_for(left.map(Duration::from_secs))
        };
        assert_eq!(
            message(cluster(257, false, false), None),
            "the first partitions are being copied"
        );
        assert_eq!(
            message(cluster(7, false, true), Some(9)),
            "draining 3b6a27bcceb6a42d, 9.0 s left"
        );
        assert_eq!(
            message(cluster(0, false, true), Some(0)),
            "draining 3b6a27bcceb6a42d, the remaining data is being transferred"
        );
        assert_eq!(
            message(cluster(7, true, true), Some(9)),
            "paused: `stemedb node resume` continues"
        );
    }

    #[test]
    fn a_change_is_not_reported_as_done_when_watching_stops() {
        for (cluster, left) in [
            (
                cluster(108, false, true),
                "108 partitions are still to move",
            ),
            (cluster(1, false, false), "1 partition is still to move"),
            (
                cluster(0, false, true),
                "3b6a27bcceb6a42d is still draining",
            ),
        ] {
            assert!(!cluster.is_done());
            assert!(
                cluster
                    .left_alone()
                    .to_string()
                    .starts_with(&format!("not done: {left}."))
            );
        }
        assert!(cluster(0, false, false).is_done());
    }
}
