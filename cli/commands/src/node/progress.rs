//! Follows a membership change until it is complete, and says what it waits for.

use api_types::admin::{
    ClusterReport, NodeReport, NodeReports, NodeState, ReportedFinding, ReportedSeverity,
    StatusReport,
};
use api_types::request::{ChangeKind, ChangeRequest};
use host::stop::StopRequest;
use indicatif::{ProgressBar, ProgressStyle};
use std::collections::BTreeSet;
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::get;
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::text::{harmless, span};
use terminal::waiting::progress_target;

/// Interval between polls of the cluster's progress.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Number of polls between two requests for the findings, which the node collects from all members.
const LOOKS_A_STATUS: u32 = 2;
/// Number of polls between progress lines when there is no progress bar.
const LOOKS_A_LINE: u32 = 20;
/// Number of polls without progress after which a change counts as held up. Until then findings are
/// not shown, since a node that has just joined looks unreachable for some seconds.
const LOOKS_A_STALL: u32 = 20;

/// Waits until no partition is moving and no node is draining. Ctrl-C ends only the wait, not the
/// change.
pub(super) fn watch(
    admin: &NodeClient,
    request: &ChangeRequest,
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
    let mut silent = None;
    let mut findings = Vec::new();
    let mut troubles = ShownTroubles::default();
    let watched = stop.on_interrupt(|| {
        loop {
            let cluster = ClusterProgress(get(admin, "/v1/admin/cluster")?);
            let left = u64::from(cluster.0.moves.homes_left);
            // The total can grow: moves are planned shortly after the change, and replanned after
            // other changes.
            bar.set_length(bar.length().unwrap_or(0).max(left));
            bar.set_position(bar.length().unwrap_or(0) - left);
            if cluster.is_done() {
                return cluster.must_have_made(request);
            }
            troubles.note_progress(left);
            if looks.is_multiple_of(LOOKS_A_STATUS) {
                let status: StatusReport = get(admin, "/v1/admin/status")?;
                findings = status.findings.unwrap_or_default();
                if let Some(end) = end_at_a_removed_node(&status.node.node_id, &findings, request) {
                    return end;
                }
                for line in troubles.news(&findings) {
                    bar.suspend(|| tell(line));
                }
            }
            if looks.is_multiple_of(LOOKS_A_LINE) {
                let NodeReports { nodes } = get(admin, "/v1/admin/nodes")?;
                let is_silent = |node: &NodeReport| {
                    node.state == NodeState::Down
                        || (node.state == NodeState::Suspect && troubles.is_held_up())
                };
                silent = nodes.into_iter().find(is_silent);
            }
            let time_left = (bar.position() > 0).then(|| bar.eta());
            let waiting_for = match &silent {
                Some(node) if left > 0 || node.is_draining => waiting_for_silent(node),
                _ => cluster.waiting_for(time_left, &findings),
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

/// Ends the wait if the queried node, `asked`, has been removed: it learns of no further progress.
/// Its removal completes its own drain.
fn end_at_a_removed_node(
    asked: &str,
    findings: &[ReportedFinding],
    request: &ChangeRequest,
) -> Option<Result<(), CommandFailure>> {
    let is_removal =
        |it: &&ReportedFinding| it.code == "removed" && it.node_id.as_deref() == Some(asked);
    findings.iter().find(is_removal)?;
    if request.change == ChangeKind::Drain && request.node.as_deref() == Some(asked) {
        return Some(Ok(()));
    }
    Some(Err(CommandFailure::Failed(format!(
        "the change is made, but node {} was removed and cannot follow its progress: run `stemedb \
         status` on another node",
        harmless(asked)
    ))))
}

/// The progress message while a member does not answer. It may hold the only copy of some records,
/// so its partitions move only once it returns or is declared lost.
fn waiting_for_silent(report: &NodeReport) -> String {
    let node = harmless(&report.node_id);
    if report.state == NodeState::Suspect {
        format!("node {node} is running but does not answer calls: open its RPC port")
    } else if report.is_draining {
        format!(
            "cannot drain node {node}, which is down: start it, or run `stemedb node remove \
             {node}` if it is lost"
        )
    } else {
        format!(
            "cannot move the partitions of node {node}, which is down: start it, or run `stemedb \
             node replace {node} NEW` if it is lost"
        )
    }
}

/// Shows the findings of the nodes while a change is held up, each once.
#[derive(Default)]
struct ShownTroubles {
    /// The findings that were shown, each as its node and its code.
    shown: BTreeSet<(String, String)>,
    homes_left: u64,
    looks_without_progress: u32,
}

impl ShownTroubles {
    /// Notes how many partitions a poll has found still to move.
    fn note_progress(&mut self, homes_left: u64) {
        self.looks_without_progress = match homes_left == self.homes_left {
            true => self.looks_without_progress.saturating_add(1),
            false => 0,
        };
        self.homes_left = homes_left;
    }

    fn is_held_up(&self) -> bool {
        self.looks_without_progress >= LOOKS_A_STALL
    }

    /// A line for each finding of a node that was not shown yet. Even a note, such as paused
    /// repair, may explain the wait.
    fn news(&mut self, findings: &[ReportedFinding]) -> Vec<String> {
        let line = |finding: &ReportedFinding| {
            let node = finding.node_id.as_ref()?;
            let is_new =
                self.is_held_up() && self.shown.insert((node.clone(), finding.code.clone()));
            let ReportedFinding {
                what,
                meanwhile,
                remedy,
                ..
            } = finding;
            let mark = match finding.severity {
                ReportedSeverity::Note => '·',
                ReportedSeverity::NeedsAttention | ReportedSeverity::RefusesTraffic => '!',
            };
            let line = format!(
                "{mark} node {node}: {what}. Works meanwhile: {meanwhile}. What helps: {remedy}"
            );
            is_new.then(|| harmless(&line))
        };
        findings.iter().filter_map(line).collect()
    }
}

/// The progress of a change, as the report of the cluster shows it.
struct ClusterProgress(ClusterReport);

impl ClusterProgress {
    fn is_done(&self) -> bool {
        self.0.moves.homes_left == 0 && self.draining().is_empty()
    }

    /// Fails if the cluster has come to rest because a drain was cancelled: the node still has
    /// data.
    fn must_have_made(&self, request: &ChangeRequest) -> Result<(), CommandFailure> {
        let is_member = |node: &&String| self.0.members.iter().any(|it| it.node_id == **node);
        match request.node.as_ref().filter(is_member) {
            Some(node) if request.change == ChangeKind::Drain => {
                Err(CommandFailure::Failed(format!(
                    "not done: the drain was cancelled, and node {} is still a member",
                    harmless(node)
                )))
            }
            _ => Ok(()),
        }
    }

    fn draining(&self) -> Vec<String> {
        let draining = self.0.members.iter().filter(|member| member.is_draining);
        draining.map(|member| harmless(&member.node_id)).collect()
    }

    /// Describes the work in progress. `time_left` is `None` until the first partition has moved.
    fn waiting_for(&self, time_left: Option<Duration>, findings: &[ReportedFinding]) -> String {
        if self.0.moves.is_paused {
            return "paused: `stemedb node resume` continues".to_owned();
        }
        let draining = Some(self.draining()).filter(|draining| !draining.is_empty());
        let draining = draining.map(|draining| format!("draining {}", draining.join(", ")));
        let is_wait = |finding: &&ReportedFinding| finding.code == "drain_waits";
        let left = match time_left {
            _ if self.0.moves.homes_left == 0 => match findings.iter().find(is_wait) {
                Some(wait) => harmless(&wait.what),
                None => "the node does not report what its drain waits for".to_owned(),
            },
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

    fn finding(code: &str, what: &str) -> ReportedFinding {
        ReportedFinding {
            code: code.to_owned(),
            severity: ReportedSeverity::Note,
            node_id: Some(NAMES[0].to_owned()),
            what: what.to_owned(),
            meanwhile: String::new(),
            remedy: String::new(),
        }
    }

    #[test]
    fn the_removal_of_the_queried_node_ends_the_wait_and_completes_only_its_own_drain() {
        let is_done = |asked, change, node: &str| {
            let request = ChangeRequest::new(change, Some(node.to_owned()));
            end_at_a_removed_node(asked, &[finding("removed", "")], &request).map(|it| it.is_ok())
        };
        assert_eq!(is_done(NAMES[0], ChangeKind::Drain, NAMES[0]), Some(true));
        assert_eq!(is_done(NAMES[0], ChangeKind::Drain, NAMES[1]), Some(false));
        assert_eq!(is_done(NAMES[0], ChangeKind::Remove, NAMES[0]), Some(false));
        assert_eq!(is_done(NAMES[1], ChangeKind::Drain, NAMES[1]), None);
    }

    #[test]
    fn a_drain_is_not_done_while_its_node_is_a_member() {
        let is_made = |change, node: &str| {
            let request = ChangeRequest::new(change, Some(node.to_owned()));
            cluster(0, false, false).must_have_made(&request).is_ok()
        };
        assert!(!is_made(ChangeKind::Drain, NAMES[0]));
        assert!(is_made(ChangeKind::Drain, NAMES[1]));
        assert!(is_made(ChangeKind::Keep, NAMES[0]));
    }

    #[test]
    fn findings_are_shown_once_and_only_while_nothing_moves() {
        let full = ReportedFinding {
            severity: ReportedSeverity::NeedsAttention,
            ..finding("disk_full", "the disk is full")
        };
        let findings = [finding("repair_paused", "repair is paused"), full];
        let mut troubles = ShownTroubles::default();
        for homes_left in [85, 13] {
            for _ in 0..LOOKS_A_STALL {
                troubles.note_progress(homes_left);
                assert!(troubles.news(&findings).is_empty());
            }
        }
        troubles.note_progress(13);
        let [paused, full] = troubles.news(&findings).try_into().unwrap();
        assert!(paused.starts_with(&format!("· node {}: repair is paused.", NAMES[0])));
        assert!(full.starts_with(&format!("! node {}: the disk is full.", NAMES[0])));
        assert!(troubles.news(&findings).is_empty());
    }

    #[test]
    fn time_left_is_shown_once_something_has_arrived() {
        let waits = [finding("drain_waits", "its drain waits for a leader")];
        let message = |cluster: ClusterProgress, left: Option<u64>| {
            cluster.waiting_for(left.map(Duration::from_secs), &waits)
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
            "draining 3b6a27bcceb6a42d, its drain waits for a leader"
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
