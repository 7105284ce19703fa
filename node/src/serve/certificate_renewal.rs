//! Reloads a renewed HTTPS certificate automatically, and exports its expiry as a metric.

use crate::serve::https::HttpsCertificate;
use crate::store::state::NodeState;
use ::cluster::findings::Code;
use host::chain;
use node_world::BlockingWorkers;
use std::sync::Arc;
use std::time::Duration;

/// How often the certificate files are read. Modification times are unreliable, since Kubernetes
/// swaps a symlink.
const READ_EVERY: Duration = Duration::from_secs(5);

/// Reloads the certificate files periodically, until the node stops.
pub(super) async fn run(
    certificate: HttpsCertificate,
    workers: BlockingWorkers,
    state: Arc<NodeState>,
) {
    let mut has_failed = false;
    loop {
        state.metrics.set_certificate_expiry(certificate.expiry_s());
        tokio::time::sleep(READ_EVERY).await;
        let files = certificate.clone();
        let failure = match workers.run(move || files.reread()).await {
            Ok(read) => read.err().map(|error| chain(&error)),
            Err(broken) => Some(broken.to_string()),
        };
        // Certificate and key are not replaced at the same moment, so one failure is no finding.
        let had_failed = std::mem::replace(&mut has_failed, failure.is_some());
        state.notice(Code::CertificateUnusable, failure.filter(|_| had_failed));
    }
}
