//! `stemedb demo`: starts a cluster on this machine, and shows how it behaves when a node is
//! killed.
//!
//! Nothing is simulated. The nodes are processes of this program with their own files, reached over
//! HTTP. The kill is a SIGKILL, and the report's figures are measured from outside.

mod check;
mod curator;
mod ground;
mod hints;
mod history;
mod nodes;
mod persistence;
mod process;
mod releases;
mod report;
mod running;
mod stage;
mod waiting;
mod writers;

pub use check::{CheckedClaims, read_back};
pub use ground::{DemoGround, DemoNodePlace};
pub use history::{AcknowledgedClaim, DemoHistory, FailedAttempt};
pub use nodes::{DemoNodes, EndedNode, NodeSlot};
pub use persistence::{ATTEMPT_MAX, FailoverClient};
pub use process::{NodeLaunch, NodeProcess};
pub use report::{DemoReport, KilledNode};
pub use writers::write_while;

use ground::default_addresses;
use host::stop::StopRequest;
use stage::DemoStage;
use std::path::PathBuf;
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;
use terminal::time_flags;

/// Number of nodes in the demo cluster.
const NODES: usize = 3;

/// Shows a cluster at work, and what it does when one of its nodes is killed.
#[derive(Clone, Debug, clap::Args)]
pub struct DemoCommand {
    /// The folder for the nodes' data, kept afterwards [default: a temporary folder]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// The first node's first port; each further node adds ten [default: 18180 for the first node
    /// if that is free, and free ports for the others]
    #[arg(long, value_name = "PORT")]
    pub base_port: Option<u16>,
    /// How long claims are written after the kill; a bare number is seconds
    #[arg(
        long,
        value_name = "DURATION",
        default_value_t = 3,
        value_parser = time_flags::seconds(1..=600)
    )]
    pub seconds: u32,
    /// Exits after the report instead of leaving the cluster running
    #[arg(long)]
    pub exit: bool,
}

impl DemoCommand {
    /// Runs the demo. On failure, the data folder is kept, with a log file for each node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if a node does not start, the cluster does not form or recover in
    /// time, an acknowledged claim is lost, or no claim was acknowledged after the kill.
    /// [`CommandFailure::Usage`] if the folder or the ports cannot be used.
    pub fn run(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        let program = std::env::current_exe()
            .map_err(|error| CommandFailure::of("cannot find the path of this program", &error))?;
        let mut ground = DemoGround::prepare(self.data_dir.as_deref(), self.base_port, NODES)?;
        if self.base_port.is_none() && !ground.take_default_ports() {
            let [client, admin] = default_addresses().map(|address| address.port());
            warn(&format!(
                "port {client} or {admin} is in use, so the demo takes other ports: give commands \
                 the addresses that it prints"
            ));
        }
        let folder = ground.folder().to_owned();
        let stop = StopRequest::default();
        let result = stop.on_interrupt(|| {
            let nodes = DemoNodes::start(&program, ground)?;
            let mut stage = DemoStage::new(nodes, &stop, console);
            let played = stage.play(self.seconds, self.exit, &program);
            let stopped = stage.end();
            if played.is_ok() || stop.is_asked() {
                stopped?.remove()?;
            }
            played
        });
        result.map_err(|failure| {
            let hint = format!("the logs of the nodes are in {}", folder.display());
            if folder.exists() {
                CommandFailure::Failed(format!("{failure}\n{hint}"))
            } else {
                failure
            }
        })
    }
}
