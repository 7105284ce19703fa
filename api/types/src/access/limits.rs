//! The limits of a key by name, and how the limits of two keys compare.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The lowest allowed limit on bytes per second. A slower stream would appear to have stalled.
const BYTES_MIN: u64 = 64 * 1024;

/// A client's usage limits. An omitted limit does not apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KeyLimits {
    /// The maximum number of requests per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub requests: Option<u64>,
    /// The maximum number of bytes per second, sent and received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 65536, nullable = false)]
    pub bytes: Option<u64>,
    /// Total time spent answering the client's requests, in milliseconds per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub time_ms: Option<u64>,
    /// Concurrent requests at one node, including feeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub parallel: Option<u64>,
    /// Total bytes of new records that the client may store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub storage_bytes: Option<u64>,
    /// Records per second for each agent that signs under this key. A record counts against its
    /// first author.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub agent_records: Option<u64>,
    /// Bytes of records per second for each agent that signs under this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 65536, nullable = false)]
    pub agent_bytes: Option<u64>,
}

/// Describes one kind of usage limit, such as requests per second.
#[derive(Clone, Copy, Debug)]
pub struct LimitKind {
    /// The limit's field name in JSON.
    pub field: &'static str,
    /// The limit's name in grants and command-line flags.
    pub word: &'static str,
    /// The lowest value to which this limit can be set.
    pub min: u64,
    /// Whether the limit is measured in bytes.
    pub is_size: bool,
    /// Accessor for this limit's field in `KeyLimits`.
    pub slot: fn(&mut KeyLimits) -> &mut Option<u64>,
}

macro_rules! kinds {
    ($($field:ident: $word:literal, $min:expr, $is_size:literal;)*) => {
        [$(LimitKind {
            field: stringify!($field),
            word: $word,
            min: $min,
            is_size: $is_size,
            slot: |limits| &mut limits.$field,
        },)*]
    };
}

impl LimitKind {
    /// Every kind of limit.
    pub const ALL: [Self; 7] = kinds! {
        requests: "rate", 1, false;
        bytes: "bytes", BYTES_MIN, true;
        time_ms: "time", 1, false;
        parallel: "parallel", 1, false;
        storage_bytes: "storage", 1, true;
        agent_records: "agent-rate", 1, false;
        agent_bytes: "agent-bytes", BYTES_MIN, true;
    };

    /// The limit with that name in grants and flags.
    pub fn of_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.word == word)
    }

    /// Returns this limit's value in `limits`; `None` if it is not set.
    pub fn of(self, mut limits: KeyLimits) -> Option<u64> {
        *(self.slot)(&mut limits)
    }
}

impl KeyLimits {
    /// Whether no limit is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Merges two sets of limits, taking the higher value of each. A limit set in only one is kept.
    #[must_use]
    pub fn highest(mut self, other: Self) -> Self {
        for kind in LimitKind::ALL {
            let own = (kind.slot)(&mut self);
            *own = (*own).max(kind.of(other));
        }
        self
    }

    /// Whether these limits are at least as generous as `other`.
    pub fn covers(self, other: Self) -> bool {
        let most = |kind: LimitKind, limits| kind.of(limits).unwrap_or(u64::MAX);
        let mut kinds = LimitKind::ALL.into_iter();
        kinds.all(|kind| most(kind, self) >= most(kind, other))
    }
}
