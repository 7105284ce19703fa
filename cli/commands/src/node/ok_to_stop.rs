//! `stemedb node ok-to-stop`: asks a node whether its cluster can spare it. It stops nothing.

use api_types::admin::StopAdvice;
use host::stop::StopRequest;
use serde_json::json;
use std::time::Duration;
use stemedb_client::typed::get;
use stemedb_client::{ClientError, NodeClient};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Polling interval of `--wait`.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Arguments of `node ok-to-stop`.
#[derive(Clone, Debug, clap::Args)]
pub struct OkToStop {
    /// Waits until the other nodes are ready and have this node's records
    #[arg(long)]
    pub wait: bool,
    /// Accepts downtime that waiting cannot avoid, as with one or two nodes
    #[arg(long)]
    pub allow_downtime: bool,
}

impl OkToStop {
    pub(super) fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let stop = StopRequest::default();
        let advice = stop.on_interrupt(|| self.last_advice(admin, &stop))?;
        if console.is_json {
            console.json(&json!(advice))?;
        }
        let downtime = sentence(&advice.downtime);
        if self.refuses(&advice) {
            return Err(CommandFailure::Refused(format!(
                "the cluster cannot spare this node: {downtime}. Add nodes, or --allow-downtime"
            )));
        }
        if !advice.obstacles.is_empty() {
            let why = sentence(&advice.obstacles);
            return Err(CommandFailure::Failed(format!(
                "this node should not stop yet: {why}"
            )));
        }
        match (console.is_json, advice.ok) {
            (true, _) => {}
            (false, true) => console.line("This node may stop.")?,
            (false, false) => console.line(format!("This node may stop, but {downtime}."))?,
        }
        Ok(())
    }

    /// Fetches the node's advice on stopping. With `--wait`, polls until waiting no longer helps or
    /// a signal arrives.
    fn last_advice(
        &self,
        admin: &NodeClient,
        stop: &StopRequest,
    ) -> Result<StopAdvice, CommandFailure> {
        let mut told = Vec::new();
        loop {
            let advice = match get(admin, "/v1/admin/ok-to-stop") {
                // A node that has just started may not know its cluster's access keys yet.
                Err(ClientError::Problem {
                    status: 503,
                    description,
                    ..
                }) => StopAdvice {
                    ok: false,
                    obstacles: vec![description],
                    downtime: Vec::new(),
                },
                advice => advice?,
            };
            if !self.wait || advice.obstacles.is_empty() || self.refuses(&advice) {
                return Ok(advice);
            }
            if advice.obstacles != told {
                tell(format!("Waiting: {}.", sentence(&advice.obstacles)));
                told.clone_from(&advice.obstacles);
            }
            if !stop.wait(ASK_EVERY) {
                return Ok(advice);
            }
        }
    }

    fn refuses(&self, advice: &StopAdvice) -> bool {
        !self.allow_downtime && !advice.downtime.is_empty()
    }
}

fn sentence(reasons: &[String]) -> String {
    harmless(&reasons.join("; "))
}
