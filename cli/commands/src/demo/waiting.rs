//! Waits for a cluster to reach a state, and shows progress meanwhile.

use api_types::admin::{ClusterGlance, Shortfall, StatusReport};
use host::clock::NodeClock;
use host::stop::StopRequest;
use indicatif::ProgressBar;
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::get;
use terminal::failure::CommandFailure;

/// Interval between polls. Each poll makes every node request the status of all others.
const LOOK: Duration = Duration::from_millis(250);

/// The clock, stop signal and timeout of a wait.
pub(super) struct DemoWait<'a> {
    pub(super) clock: &'a dyn NodeClock,
    pub(super) stop: &'a StopRequest,
    pub(super) limit: Duration,
}

impl DemoWait<'_> {
    /// Polls `look`, which describes what is still missing, until it returns `None`. Returns the
    /// time waited.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] on a timeout or a stop request. Errors of `look` are passed on.
    pub(super) fn until(
        &self,
        spinner: &ProgressBar,
        mut look: impl FnMut() -> Result<Option<String>, CommandFailure>,
    ) -> Result<Duration, CommandFailure> {
        let begun = self.clock.monotonic();
        let result = loop {
            spinner.tick();
            let missing = match look() {
                Ok(None) => break Ok(self.clock.monotonic().saturating_sub(begun)),
                Ok(Some(missing)) => missing,
                Err(failure) => break Err(failure),
            };
            let waited = self.clock.monotonic().saturating_sub(begun);
            if waited > self.limit {
                break Err(CommandFailure::Failed(format!(
                    "{missing}, after {} s",
                    self.limit.as_secs()
                )));
            }
            if !self.stop.wait(LOOK) {
                break Err(CommandFailure::Failed("interrupted".to_owned()));
            }
        };
        spinner.finish_and_clear();
        result
    }
}

/// Explains why a node is not yet part of a complete cluster. `None` once it is ready, sees all
/// `nodes` and knows a leader.
pub(super) fn missing_to_be_whole(
    client: &NodeClient,
    admin: &NodeClient,
    nodes: usize,
) -> Option<String> {
    let at = client.url();
    match client.get("/v1/ready", &[]) {
        Ok(reply) if reply.is_success() => {}
        Ok(reply) => return Some(format!("{at} is not ready: {}", reply.refusal())),
        Err(_) => return Some(format!("{at} does not answer")),
    }
    let cluster = match glance(admin) {
        Ok(cluster) => cluster,
        Err(failure) => return Some(format!("{at} cannot report on its cluster: {failure}")),
    };
    let up = cluster.nodes_up;
    if up < nodes {
        return Some(format!("{at} sees {up} of {nodes} nodes"));
    }
    cluster
        .leader
        .is_none()
        .then(|| format!("{at} knows no leader"))
}

/// Explains why the cluster is not yet fully replicated. `None` once it is.
pub(super) fn missing_copies(admin: &NodeClient, nodes: usize) -> Option<String> {
    let Ok(cluster) = glance(admin) else {
        return Some("the cluster cannot report its state".to_owned());
    };
    let Shortfall { records, is_exact } = cluster.under_replicated;
    let (up, hints) = (cluster.nodes_up, cluster.hints_pending);
    let is_whole = up == nodes && records == 0 && is_exact && hints == 0;
    let about = if is_exact { "" } else { "at least " };
    (!is_whole).then(|| {
        format!(
            "{up} of {nodes} nodes are up, {about}{records} records lack a copy, {hints} hints \
             are pending"
        )
    })
}

/// Fetches the cluster summary from the admin listener.
pub(super) fn glance(admin: &NodeClient) -> Result<ClusterGlance, CommandFailure> {
    let StatusReport { cluster, .. } = get(admin, "/v1/admin/status")?;
    cluster.ok_or_else(|| CommandFailure::Failed("the node reports no cluster status".to_owned()))
}
