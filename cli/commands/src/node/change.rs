//! `stemedb node join|drain|keep|remove|replace|pause|resume`: previews and applies membership
//! changes.
//!
//! The cluster carries out the change itself, even if the command is stopped. Running the same
//! command again resumes watching.

use super::list::versions;
use super::progress::watch;
use api_types::admin::{ChangeReceipt, NodeReport, NodeReports, NodeShare, NodeState};
use api_types::request::{ChangeKind, ChangeRequest};
use comfy_table::{Cell, CellAlignment};
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, post, understood};
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

const PATH: &str = "/v1/admin/changes";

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
    watch(admin, &request, changed.homes_to_move.into(), console)?;
    if console.is_json {
        Ok(())
    } else {
        Ok(console.line(console.paint(TextTone::Good, "✓ done"))?)
    }
}

/// Fails if the member to be removed is alive and still owns partitions, and so should be drained.
pub(crate) fn must_be_dead(admin: &NodeClient, node: &str) -> Result<(), CommandFailure> {
    let NodeReports { nodes } = get(admin, "/v1/admin/nodes")?;
    let owns = |member: &&NodeReport| member.node_id == node && member.homes > 0;
    let Some(NodeReport { state, homes, .. }) = nodes.iter().find(owns) else {
        return Ok(());
    };
    let (condition, first) = match state {
        NodeState::Down | NodeState::Unknown => return Ok(()),
        NodeState::Alive => ("is alive", ""),
        NodeState::Suspect => (
            "is running but does not answer calls",
            "once its RPC port is open, ",
        ),
    };
    Err(CommandFailure::Refused(format!(
        "node {node} {condition}, and {homes} partitions have a copy there: {first}`stemedb node \
         drain {node}` hands them over and then removes the node. --force removes it at once, \
         permanently"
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
        pin_incomplete,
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
    if let Some(why) = &pin_incomplete {
        console.line(console.paint(TextTone::Warning, &harmless(why)))?;
    }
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
    let partitions = counted(changed.homes_to_move.into(), "partition");
    console.line(format_args!("{partitions} {verb}"))
}
