//! Link states, and their effect on traffic from one host to another.

use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The state of a one-way link between two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FabricLink {
    /// All traffic arrives immediately.
    Pass,
    /// Existing and new connections are reset, and datagrams are dropped.
    Cut,
    /// A black hole: neither side gets data or an error. Stream data is held until the link
    /// recovers or the connection is closed. New connections open but stay silent, and datagrams
    /// are dropped.
    Hole,
    /// All traffic arrives, but delayed and throttled.
    Slow {
        /// The added latency.
        delay: Duration,
        /// The bandwidth of each stream, and of all datagrams together.
        bytes_per_second: u32,
    },
}

/// Waits while the link is a black hole.
pub async fn pass(way: &mut watch::Receiver<FabricLink>) {
    // The channel may be closed: some links never have a sender, and none has one at shutdown.
    way.wait_for(|way| *way != FabricLink::Hole).await.ok();
}

/// Waits until the link is cut. Never returns if the channel closes first.
pub async fn cut(way: &mut watch::Receiver<FabricLink>) {
    if way.wait_for(|way| *way == FabricLink::Cut).await.is_err() {
        std::future::pending().await
    }
}

/// Computes arrival times on a link that transmits data sequentially.
#[derive(Debug)]
pub struct DelayPipe {
    free_at: Instant,
}

impl DelayPipe {
    pub fn new() -> Self {
        Self {
            free_at: Instant::now(),
        }
    }

    /// Returns the arrival time of `bytes` bytes that are sent now.
    pub fn arrival(&mut self, way: FabricLink, bytes: usize) -> Instant {
        let now = Instant::now();
        match way {
            FabricLink::Slow {
                delay,
                bytes_per_second,
            } => {
                let takes =
                    Duration::from_secs(1) * u32::try_from(bytes).unwrap() / bytes_per_second;
                self.free_at = self.free_at.max(now) + takes;
                self.free_at + delay
            }
            FabricLink::Pass | FabricLink::Cut | FabricLink::Hole => now,
        }
    }
}
