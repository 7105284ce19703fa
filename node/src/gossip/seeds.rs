//! Resolves the seeds periodically, since addresses change and nodes may start late.

use crate::settings::SeedAddresses;
use node_world::Network;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// How often a seed is looked up.
const LOOK_UP_PERIOD: Duration = Duration::from_secs(5);
/// Timeout for the DNS look-up of one seed node.
const LOOK_UP_MAX: Duration = Duration::from_secs(5);

/// Periodically sends every seed address to `found`, until its receiver is dropped.
pub(super) async fn find(
    seeds: SeedAddresses,
    network: Arc<dyn Network>,
    found: mpsc::Sender<SocketAddr>,
) {
    loop {
        for seed in &seeds.0 {
            match timeout(LOOK_UP_MAX, network.resolve(seed.host.as_str(), seed.port)).await {
                Ok(Ok(addresses)) => {
                    for address in addresses {
                        if found.send(address).await.is_err() {
                            return;
                        }
                    }
                }
                Ok(Err(error)) => tracing::warn!(%seed, %error, "seed could not be resolved"),
                Err(_) => tracing::warn!(%seed, "resolving a seed timed out"),
            }
        }
        sleep(LOOK_UP_PERIOD).await;
    }
}
