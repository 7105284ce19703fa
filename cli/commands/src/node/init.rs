//! `stemedb node init`: sets up the first node of a cluster, or undoes that.

use node::settings::{GivenFlags, Settings};
use serde_json::json;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Sets up the first node of a cluster.
#[derive(Clone, Debug, clap::Args)]
pub struct InitCommand {
    /// Undoes the cluster that an unconfigured node founded by itself; only if the node is empty
    #[arg(long)]
    pub undo: bool,
    /// The settings of the node; `--data-dir` and `--cluster-key-file` are enough
    #[command(flatten)]
    pub flags: GivenFlags,
}

impl InitCommand {
    /// Loads the settings, calls `init` (or `undo`, with `--undo`), and prints the next step.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] without a cluster key; [`CommandFailure`] if there is a node
    /// already, or nothing can be written.
    pub fn run(
        &self,
        init: impl FnOnce(Settings) -> Result<String, CommandFailure>,
        undo: impl FnOnce(Settings) -> Result<String, CommandFailure>,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let settings = super::config::load(&self.flags)?.settings;
        if self.undo {
            let name = undo(settings)?;
            if console.is_json {
                return Ok(console.json(&json!({"undone": name}))?);
            }
            let next = "set its seeds and cluster_key_file, then start it: this new node will not \
                 create a cluster by itself";
            return Ok(console.line(format_args!("{name} is undone: {next}"))?);
        }
        if settings.cluster_key_file.is_none() {
            let why = "cluster_key_file: no node can join without the key of the cluster; create \
                       one with `stemedb cluster keygen --out FILE`. A standalone node needs no \
                       `init`";
            return Err(CommandFailure::Usage(why.to_owned()));
        }
        let name = init(settings)?;
        if console.is_json {
            return Ok(console.json(&json!({"node_id": name}))?);
        }
        Ok(console.line(format_args!(
            "{name} is the first node of its cluster: start it, and let others join"
        ))?)
    }
}
