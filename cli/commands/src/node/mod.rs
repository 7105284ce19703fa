//! `stemedb node`: sets up a node, and lists or changes the members of its cluster.

mod change;
pub(crate) mod compact;
pub(crate) mod config;
pub(crate) mod init;
pub(crate) mod list;
mod ok_to_stop;
mod progress;
pub(crate) mod repair;

use api_types::admin::{Candidate, ClusterReport, NodeReports};
use api_types::request::{ChangeKind, ChangeRequest};
use change::{ActivateVersion, ChangeOptions, OneNode, Removal, TwoNodes};
use ok_to_stop::OkToStop;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, understood};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::watch::WatchOptions;

/// Commands for the nodes of a cluster.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum NodeCommand {
    /// Lists the nodes with their state, data and lag, and those waiting to join
    List(ListNodes),
    /// Succeeds if the cluster can spare this node now
    OkToStop(OkToStop),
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

/// Arguments of `node list`.
#[derive(Clone, Debug, clap::Args)]
pub struct ListNodes {
    /// Whether to refresh the output periodically.
    #[command(flatten)]
    pub watch: WatchOptions,
}

impl NodeCommand {
    /// Runs the subcommand through the admin listener.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node does not respond, or refuses the request.
    pub fn run(
        &self,
        admin: &NodeClient,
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
                return watch.run(console, |console| list(admin, console));
            }
            Self::OkToStop(question) => return question.run(admin, console),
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
                return change::activate(admin, *version, how, console);
            }
        };
        change::make(admin, request, how, console)
    }
}

/// Expands a prefix to the id of a member or waiting node, and fails if it is ambiguous. An unknown
/// prefix is returned unchanged, so that the server reports the error.
pub(crate) fn whole_name(
    beginning: &str,
    cluster: &ClusterReport,
) -> Result<String, CommandFailure> {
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
                .map(|name| terminal::text::harmless(name))
                .collect::<Vec<_>>()
                .join(", ");
            Err(CommandFailure::Usage(format!(
                "{beginning:?} may be any of {several}: give more of the name"
            )))
        }
    }
}

/// Prints all nodes, including those waiting to join.
fn list(admin: &NodeClient, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let mut nodes = admin.get("/v1/admin/nodes", &[])?.taken()?;
    let mut cluster = admin.get("/v1/admin/cluster", &[])?.taken()?;
    let candidates = cluster
        .get_mut("candidates")
        .map(Value::take)
        .unwrap_or_else(|| json!([]));
    if console.is_json {
        if let Some(fields) = nodes.as_object_mut() {
            fields.insert("candidates".to_owned(), candidates);
        }
        return Ok(console.json(&nodes)?);
    }
    let nodes = understood::<NodeReports>(nodes)?.nodes;
    list::print(&nodes, console)?;
    Ok(list::print_candidates(
        &understood::<Vec<Candidate>>(candidates)?,
        &nodes,
        console,
    )?)
}
