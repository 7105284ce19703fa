//! Quota use, which members exchange in their reports every second.

use ::cluster::{Millis, NodeId};
use api::access::{QuotaMeter, QuotaUse};
use api_types::access::KeyId;
use proto::KeyUse;
use proto::limits::KEYS_MAX;
use std::time::Duration;

/// Returns the last second's quota use by keys and agents, for this node's report. If the list is
/// too long, keys take precedence over agents.
pub(super) fn own_use(meter: &QuotaMeter, now: Millis) -> Vec<KeyUse> {
    let used = meter.last_second(Duration::from_millis(now.0));
    let to_wire = |(KeyId(key), used): (KeyId, QuotaUse)| KeyUse {
        key: u64::from_be_bytes(key),
        requests: used.requests,
        bytes: used.bytes,
        time_us: used.time_us,
    };
    let mut used: Vec<_> = used.into_iter().take(KEYS_MAX).map(to_wire).collect();
    used.sort_by_key(|used| used.key);
    used
}

/// Records the quota use that another node has reported.
pub(super) fn note_use(meter: &QuotaMeter, node: NodeId, used: &[KeyUse], now: Millis) {
    let from_wire = |used: &KeyUse| {
        let of = QuotaUse {
            requests: used.requests,
            bytes: used.bytes,
            time_us: used.time_us,
        };
        (KeyId(used.key.to_be_bytes()), of)
    };
    let used = used.iter().map(from_wire).collect();
    meter.hear(node.0, used, Duration::from_millis(now.0));
}
