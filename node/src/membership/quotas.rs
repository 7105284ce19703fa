//! What clients use of their limits, as the nodes of a cluster tell each other every second.

use crate::membership::LocalNode;
use ::cluster::NodeId;
use api::access::{KeyId, QuotaMeter, QuotaUse};
use proto::KeyUse;
use proto::limits::KEYS_MAX;
use std::sync::Arc;
use std::time::Duration;

impl LocalNode {
    /// Counts what clients use here.
    pub(crate) fn meter(&self) -> Arc<QuotaMeter> {
        Arc::clone(&self.meter)
    }

    /// What they and their agents used in the last second, for the other nodes: keys first, if
    /// those are too many.
    pub(super) fn used_keys(&self) -> Vec<KeyUse> {
        let used = self.meter.last_second(Duration::from_millis(self.now().0));
        let told = |(KeyId(key), used): (KeyId, QuotaUse)| KeyUse {
            key: u64::from_be_bytes(key),
            requests: used.requests,
            bytes: used.bytes,
            time_us: used.time_us,
        };
        let mut used: Vec<_> = used.into_iter().take(KEYS_MAX).map(told).collect();
        used.sort_by_key(|used| used.key);
        used
    }

    /// Hears what they used at another node.
    pub(super) fn hear_of_use(&self, node: NodeId, used: &[KeyUse]) {
        let heard = |used: &KeyUse| {
            let of = QuotaUse {
                requests: used.requests,
                bytes: used.bytes,
                time_us: used.time_us,
            };
            (KeyId(used.key.to_be_bytes()), of)
        };
        let used = used.iter().map(heard).collect();
        let now = Duration::from_millis(self.now().0);
        self.meter.hear(node.0, used, now);
    }
}
