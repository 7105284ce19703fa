//! Commands about a cluster: `status`, `doctor`, `node`, `repair`, `settings`, `curator` and
//! `tier`.
//!
//! They ask one node, on its admin listener, and show what it says; they never decide whether a
//! node lives.

mod answers;
mod authorities;
mod change;
mod doctor;
mod glance;
mod list;
mod repair;
mod settings;
mod watch;

#[cfg(test)]
mod tests;

pub(crate) use answers::{get, post, read};
pub use authorities::{
    AgentArgument, AgentCommand, BlockedAgent, CuratorAppointment, CuratorCommand,
    HistoryArguments, TierCommand, TierGrant,
};
pub use change::{ActivateVersion, ChangeOptions, OneNode, Removal, TwoNodes};
pub use doctor::DoctorCommand;
pub use repair::RepairCommand;
pub use settings::{SetSettings, SettingsCommand};
pub use watch::WatchOptions;

use super::client::NodeClient;
use super::console::CommandConsole;
use super::failure::CommandFailure;
use answers::ReadyAnswer;
use api::database::{Candidate, ClusterReport, NodeReports, Shortfall, Speaks};
use api::json::{ChangeKind, ChangeRequest};
use glance::SeenCluster;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// How the node and its cluster are.
///
/// It ends with 0 if the node that was asked is ready for traffic, whatever is wrong with others.
#[derive(Clone, Debug, clap::Args)]
pub struct StatusCommand {
    /// Only checks whether the node at --url is ready for traffic: for health checks
    #[arg(long, conflicts_with = "watch")]
    pub ready: bool,
    /// Whether to look again.
    #[command(flatten)]
    pub watch: WatchOptions,
}

impl StatusCommand {
    /// Shows what is wrong first, then the cluster, then the node. Where the admin listener is not
    /// reached, the listener for clients tells whether the node lives and is ready; with `--ready`
    /// it alone is asked, and for nothing else.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the node does not answer or is not ready; while watching it
    /// only shows that.
    pub fn run(
        &self,
        client: &NodeClient,
        admin: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.ready {
            return ready(client, json, console);
        }
        self.watch
            .run(console, |console| status(client, admin, json, console))
    }
}

/// Says whether a node is ready, and which part of it is not.
fn ready(
    client: &NodeClient,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let answer = client.get("/v1/ready", &[])?.taken()?;
    if json {
        return Ok(console.json(&answer)?);
    }
    Ok(console.line("ready")?)
}

fn status(
    client: &NodeClient,
    admin: &NodeClient,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let NodeAnswers {
        url,
        health,
        is_ready,
        parts,
        figures,
        nodes,
    } = NodeAnswers::of(client, admin)?;
    if json {
        let status = figures.unwrap_or_default();
        let nodes = nodes.ok();
        let nodes = nodes.and_then(|mut answer| Some(answer.get_mut("nodes")?.take()));
        console.json(&json!({
            "health": health,
            "is_ready": is_ready,
            "ready": parts,
            "status": status,
            "nodes": nodes,
        }))?;
    } else {
        NodeAnswers {
            url,
            health,
            is_ready,
            parts,
            figures,
            nodes,
        }
        .seen()?
        .print(console)?;
    }
    if is_ready {
        Ok(())
    } else {
        Err(CommandFailure::Failed("the node is not ready".to_owned()))
    }
}

/// Shows the cluster that a node is in: what is wrong first, then the nodes.
///
/// # Errors
///
/// [`CommandFailure`] if the node does not answer.
pub(super) fn overview(
    admin: &NodeClient,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    Ok(NodeAnswers::of(admin, admin)?
        .seen()?
        .print_cluster(console)?)
}

/// What a node said of itself and of its cluster.
struct NodeAnswers {
    url: String,
    health: Value,
    is_ready: bool,
    parts: Value,
    figures: Result<Value, CommandFailure>,
    nodes: Result<Value, CommandFailure>,
}

impl NodeAnswers {
    /// Asks the admin listener; where it is not reached, the listener for clients says what it can.
    fn of(client: &NodeClient, admin: &NodeClient) -> Result<Self, CommandFailure> {
        let (at, health, unreached) = match admin.get("/v1/health", &[]) {
            Ok(reply) => (admin, reply.taken()?, None),
            Err(why) => (client, client.get("/v1/health", &[])?.taken()?, Some(why)),
        };
        let ready = at.get("/v1/ready", &[])?;
        let ask = |path: &str| match &unreached {
            None => admin.get(path, &[]).and_then(|reply| reply.taken()),
            Some(why) => Err(CommandFailure::Failed(why.to_string())),
        };
        Ok(Self {
            url: at.url().to_owned(),
            health,
            is_ready: ready.is_success(),
            parts: serde_json::from_slice(&ready.body).unwrap_or_default(),
            figures: ask("/v1/admin/status"),
            nodes: ask("/v1/admin/nodes"),
        })
    }

    fn seen(self) -> Result<SeenCluster, CommandFailure> {
        Ok(SeenCluster {
            url: self.url,
            health: self.health,
            ready: read::<ReadyAnswer>(self.parts)?,
            own: self.figures.as_ref().ok().cloned().unwrap_or_default(),
            figures: self.figures.and_then(read),
            nodes: self
                .nodes
                .and_then(read::<NodeReports>)
                .map(|nodes| nodes.nodes)
                .unwrap_or_default(),
        })
    }
}

/// Commands for the nodes of a cluster.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum NodeCommand {
    /// Lists the nodes with their state, data and lag, and those waiting to join
    List(ListNodes),
    /// Makes a waiting node a member; it takes its share of the data
    Join(OneNode),
    /// Moves a member's data to the others, then removes it
    Drain(OneNode),
    /// Cancels a drain; the member takes its share again
    Keep(OneNode),
    /// Permanently removes a dead member; the other nodes restore its copies
    Remove(Removal),
    /// Replaces a dead member with a waiting node
    Replace(TwoNodes),
    /// Pauses data transfers; those in progress finish
    Pause,
    /// Resumes data transfers
    Resume,
    /// Permanently activates a format and protocol version that all members support
    Activate(ActivateVersion),
}

/// Every node of the cluster.
#[derive(Clone, Debug, clap::Args)]
pub struct ListNodes {
    /// Whether to look again.
    #[command(flatten)]
    pub watch: WatchOptions,
}

impl NodeCommand {
    /// Does it, on the admin listener.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node does not answer or cannot tell.
    pub fn run(
        &self,
        admin: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let at_once = ChangeOptions {
            plan: false,
            no_wait: true,
        };
        let named = |beginning: &str| whole_name(beginning, &get(admin, "/v1/admin/cluster")?);
        let of_one = |kind, node| ChangeRequest::new(kind, Some(node));
        let (request, how) = match self {
            Self::List(ListNodes { watch }) => {
                return watch.run(console, |console| list(admin, json, console));
            }
            Self::Join(OneNode { node, how }) => (of_one(ChangeKind::Join, named(node)?), *how),
            Self::Drain(OneNode { node, how }) => (of_one(ChangeKind::Drain, named(node)?), *how),
            Self::Keep(OneNode { node, how }) => (of_one(ChangeKind::Keep, named(node)?), *how),
            Self::Remove(Removal { node, force, how }) => {
                let node = named(node)?;
                if !force && !how.plan {
                    change::must_be_dead(admin, &node)?;
                }
                (of_one(ChangeKind::Remove, node), *how)
            }
            Self::Replace(TwoNodes { old, new, how }) => {
                let mut request = of_one(ChangeKind::Replace, named(old)?);
                request.by = Some(named(new)?);
                (request, *how)
            }
            Self::Pause => (ChangeRequest::new(ChangeKind::Pause, None), at_once),
            Self::Resume => (ChangeRequest::new(ChangeKind::Resume, None), at_once),
            Self::Activate(ActivateVersion { version, plan }) => {
                let how = ChangeOptions {
                    plan: *plan,
                    ..at_once
                };
                return change::activate(admin, *version, how, json, console);
            }
        };
        change::make(admin, request, how, json, console)
    }
}

/// The name of the one node that begins so, of members and of those that wait to be one. A prefix
/// that matches no name is left as it is: the node that is asked says what is wrong with it.
fn whole_name(beginning: &str, cluster: &ClusterReport) -> Result<String, CommandFailure> {
    let wanted = beginning.trim_end_matches('…').to_ascii_lowercase();
    let members = cluster.members.iter().map(|member| &member.node_id);
    let candidates = cluster.candidates.iter().map(|node| &node.node_id);
    let names = members
        .chain(candidates)
        .filter(|name| name.starts_with(&wanted));
    match names
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect::<Vec<_>>()
        .as_slice()
    {
        [] => Ok(beginning.to_owned()),
        [name] => Ok((*name).to_owned()),
        several => {
            let several = several
                .iter()
                .map(|name| super::text::harmless(name))
                .collect::<Vec<_>>()
                .join(", ");
            Err(CommandFailure::Usage(format!(
                "{beginning:?} may be any of {several}: give more of the name"
            )))
        }
    }
}

/// Every node, including those that wait to join.
fn list(
    admin: &NodeClient,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut nodes = admin.get("/v1/admin/nodes", &[])?.taken()?;
    let mut cluster = admin.get("/v1/admin/cluster", &[])?.taken()?;
    let candidates = cluster
        .get_mut("candidates")
        .map(Value::take)
        .unwrap_or_else(|| json!([]));
    if json {
        if let Some(fields) = nodes.as_object_mut() {
            fields.insert("candidates".to_owned(), candidates);
        }
        return Ok(console.json(&nodes)?);
    }
    let nodes = read::<NodeReports>(nodes)?.nodes;
    list::print(&nodes, console)?;
    Ok(list::print_candidates(
        &read::<Vec<Candidate>>(candidates)?,
        &nodes,
        console,
    )?)
}

/// A count, marked if it is only a lower bound.
fn shortfall(shortfall: Shortfall) -> String {
    let count = super::text::grouped(shortfall.records);
    if shortfall.is_exact {
        count
    } else {
        format!("≥ {count}")
    }
}

/// The versions of formats and protocol that a node supports.
fn versions(Speaks { min, max }: Speaks) -> String {
    if min == max {
        min.to_string()
    } else {
        format!("{min} to {max}")
    }
}
