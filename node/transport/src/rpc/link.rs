//! Measurements of the network path to a peer: round-trip time and bytes transferred.

use cluster::Millis;
use cluster::timing::RoundTripFilter;
use host::lock;
use node_world::ByteStream;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio_util::io::{InspectReader, InspectWriter};

/// The round-trip time and traffic counter for one peer address.
#[derive(Debug, Default)]
pub(crate) struct PeerLink {
    round_trip: Mutex<RoundTripFilter>,
    bytes: AtomicU64,
}

impl PeerLink {
    pub(super) fn round_trip(&self) -> RoundTripFilter {
        *lock(&self.round_trip)
    }

    pub(super) fn distance(&self) -> Millis {
        self.round_trip().distance()
    }

    /// Records a round trip that lasted `took` and ended at the monotonic time `now`.
    pub(super) fn sample(&self, took: Duration, now: Duration) {
        lock(&self.round_trip).sample(took.into(), now.into());
    }

    /// Wraps `stream` so that the bytes read and written are counted.
    pub(super) fn counted(self: &Arc<Self>, stream: ByteStream) -> ByteStream {
        let link = Arc::clone(self);
        let count = move |bytes: &[u8]| {
            link.bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        };
        ByteStream::new(InspectReader::new(
            InspectWriter::new(stream, count.clone()),
            count,
        ))
    }

    /// Returns the number of bytes transferred since the previous call, and resets the counter.
    pub(super) fn take_bytes(&self) -> u64 {
        self.bytes.swap(0, Ordering::Relaxed)
    }
}
