//! Waits until the node of a folder is ready, unless waiting cannot help.

use super::folder::{LocalFolder, SETTINGS};
use super::waiting::wait_for;
use api_types::admin::{ReportedFinding, ReportedSeverity};
use cluster::findings::Code;
use node::address_file::PublishedNode;
use serde::Deserialize;
use std::time::Duration;
use stemedb_client::{ClientError, NodeClient};
use terminal::failure::CommandFailure;

const READY_WAIT_MAX: Duration = Duration::from_secs(30);
/// Timeout of one probe.
const PROBE_DEADLINE: Duration = Duration::from_secs(2);
/// The findings that take a person to mend.
const LASTING: [Code; 5] = [
    Code::ClockWrong,
    Code::LogFailed,
    Code::Removed,
    Code::SettingWrong,
    Code::TaskEnded,
];

/// The state of a node that responds.
pub(super) enum FolderReadiness {
    Ready,
    /// The node is not ready, for this reason. Commands still run, so that `status` can say more.
    Unready(String),
}

/// The response of `/v1/ready` from a node that is not ready.
#[derive(Default, Deserialize)]
struct UnreadyResponse {
    findings: Vec<ReportedFinding>,
}

/// Probes the node through `admin`. Fails if the node has ended, or does not respond.
pub(super) fn wait_until_ready(
    folder: &LocalFolder,
    node: &PublishedNode,
    admin: NodeClient,
) -> Result<FolderReadiness, CommandFailure> {
    let admin = admin.within(PROBE_DEADLINE);
    let pid = node.urls.pid;
    let what = format!("the node on {folder} (process {pid}) to be ready");
    let mut is_silent = false;
    let waited = wait_for(&what, READY_WAIT_MAX, || {
        let probed = admin.get("/v1/ready", &[]);
        is_silent = matches!(probed, Err(ClientError::NoAnswer { .. })) && node.is_running();
        if is_silent {
            return Ok(None);
        }
        let response = probed?;
        if response.is_success() {
            return Ok(Some(FolderReadiness::Ready));
        }
        let unready: UnreadyResponse = serde_json::from_slice(&response.body).unwrap_or_default();
        Ok(lasting_cause(folder, unready.findings).map(FolderReadiness::Unready))
    });
    match waited {
        Err(failure) if is_silent => Err(CommandFailure::Failed(format!(
            "{failure}, but it does not respond: resume it with `kill -CONT {pid}`, or end it with \
             `kill -KILL {pid}`"
        ))),
        Err(failure) if node.is_running() => Ok(FolderReadiness::Unready(failure.to_string())),
        waited => waited,
    }
}

/// Describes why the node is not ready, if none of the causes passes by itself.
fn lasting_cause(folder: &LocalFolder, mut findings: Vec<ReportedFinding>) -> Option<String> {
    let has = |code: Code| findings.iter().find(|it| it.code == code.as_str());
    if let Some(shortage) = has(Code::IndexRebuilding).and(has(Code::SpaceLacking)) {
        return Some(format!(
            "the node on {folder} is not ready: {}",
            shortage.what
        ));
    }
    findings.retain(|finding| finding.severity == ReportedSeverity::RefusesTraffic);
    let lasts = |it: &ReportedFinding| LASTING.iter().any(|code| it.code == code.as_str());
    let cause = findings.first().filter(|_| findings.iter().all(lasts))?;
    Some(match cause.code == Code::ClockWrong.as_str() {
        true => format!(
            "the clock has jumped or was set back, so {folder} takes no writes. If the clock is \
             right now, put `accept_clock_jump = true` into {}, and leave the folder unused for a \
             few seconds",
            folder.state_file(SETTINGS).display()
        ),
        false => format!("the node on {folder} is not ready: {}", cause.what),
    })
}
