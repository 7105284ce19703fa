//! `stemedb status`: a node and its cluster at a glance, as that node sees them.

mod glance;
#[cfg(test)]
pub(crate) mod tests;

use crate::addresses::AdminPurpose;
use crate::local::target::NodeTarget;
use api_types::admin::NodeReports;
use glance::SeenCluster;
use serde_json::{Value, json};
use stemedb_client::NodeClient;
use stemedb_client::typed::{ReadyAnswer, understood};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::watch::WatchOptions;

/// Shows the state of the node and its cluster.
///
/// The exit code is 0 if the queried node is ready for traffic, even if other nodes have problems.
#[derive(Clone, Debug, clap::Args)]
pub struct StatusCommand {
    /// Only checks whether the node at --url is ready for traffic: for health checks
    #[arg(long, conflicts_with = "watch")]
    pub ready: bool,
    /// Whether to refresh the output periodically.
    #[command(flatten)]
    pub watch: WatchOptions,
}

impl StatusCommand {
    /// Prints the problems, then the cluster, then the node. If the admin listener is unreachable,
    /// only health and readiness are shown, from the client listener. `--ready` only checks
    /// readiness on the client listener.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the node does not respond or is not ready. With `--watch`,
    /// that is displayed instead.
    pub(crate) fn run(
        &self,
        target: &NodeTarget,
        purpose: AdminPurpose,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.ready {
            let node = match target.is_only_admin_typed() {
                true => target.admin(purpose)?,
                false => target.reader()?,
            };
            return ready(&node, console);
        }
        // The node at `--url` cannot stand in for one that the user named by its admin address.
        let client = (!target.is_named_by_admin()).then(|| target.reader());
        let client = client.transpose()?;
        self.watch.run(console, |console| {
            let admin = target.admin_listener(purpose)?.client();
            status(client.as_ref(), admin, console)
        })
    }
}

/// Prints "ready", or fails with the reason why the node is not ready.
fn ready(client: &NodeClient, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let answer = client.get("/v1/ready", &[])?.taken()?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    Ok(console.line("ready")?)
}

fn status(
    client: Option<&NodeClient>,
    admin: Result<NodeClient, CommandFailure>,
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
    if console.is_json {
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
pub(crate) fn overview(
    admin: &NodeClient,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    Ok(NodeAnswers::of(None, Ok(admin.clone()))?
        .seen()?
        .print_cluster(console)?)
}

/// A node's raw responses about itself and its cluster.
struct NodeAnswers {
    url: String,
    health: Value,
    is_ready: bool,
    parts: Value,
    figures: Result<Value, CommandFailure>,
    nodes: Result<Value, CommandFailure>,
}

impl NodeAnswers {
    /// Queries the admin listener. If that is unreachable, gets only health and readiness from the
    /// client listener, if there is one.
    fn of(
        client: Option<&NodeClient>,
        admin: Result<NodeClient, CommandFailure>,
    ) -> Result<Self, CommandFailure> {
        let answered = admin.and_then(|admin| Ok((admin.get("/v1/health", &[])?, admin)));
        let (at, health, unreached) = match (answered, client) {
            (Ok((reply, admin)), _) => (admin, reply.taken()?, None),
            (Err(why), Some(client)) => (
                client.clone(),
                client.get("/v1/health", &[])?.taken()?,
                Some(why),
            ),
            (Err(why), None) => return Err(why),
        };
        let at = at.pinned();
        let ready = at.get("/v1/ready", &[])?;
        let ask = |path: &str| match &unreached {
            None => Ok(at.get(path, &[])?.taken()?),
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
            is_ready: self.is_ready,
            ready: understood::<ReadyAnswer>(self.parts)?,
            own: self.figures.as_ref().ok().cloned().unwrap_or_default(),
            figures: self.figures.and_then(|json| Ok(understood(json)?)),
            nodes: self
                .nodes
                .and_then(|json| Ok(understood::<NodeReports>(json)?))
                .map(|nodes| nodes.nodes)
                .unwrap_or_default(),
        })
    }
}
