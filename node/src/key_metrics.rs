//! Metrics of the usage of each access key at this node.

use api::access::KeyTotals;
use host::lock;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{CounterVec, IntCounterVec, Opts};
use std::sync::{Arc, Mutex};

/// Exports the usage totals of each access key to Prometheus. Clones share the totals.
#[derive(Clone, Debug)]
pub struct KeyMetrics {
    totals: Arc<Mutex<Vec<KeyTotals>>>,
    /// Counters without any series, used only for their descriptions.
    empty: Arc<KeyCounters>,
}

/// The per-key counters, rebuilt for each scrape.
#[derive(Debug)]
struct KeyCounters {
    requests: IntCounterVec,
    bytes: IntCounterVec,
    seconds: CounterVec,
}

impl KeyMetrics {
    pub(crate) fn new() -> Result<Self, prometheus::Error> {
        Ok(Self {
            totals: Arc::default(),
            empty: Arc::new(KeyCounters::new()?),
        })
    }

    /// Replaces the usage totals per access key that the metrics export.
    pub fn set(&self, totals: Vec<KeyTotals>) {
        *lock(&self.totals) = totals;
    }
}

impl KeyCounters {
    fn new() -> Result<Self, prometheus::Error> {
        let requests = Opts::new(
            "stemedb_key_requests_total",
            "Requests with an access key, by key name and whether they were within its limits.",
        );
        let bytes = Opts::new(
            "stemedb_key_bytes_total",
            "Bytes of request and response bodies of clients with an access key, by key name.",
        );
        let seconds = Opts::new(
            "stemedb_key_seconds_total",
            "Seconds until requests with an access key were answered, by key name.",
        );
        Ok(Self {
            requests: IntCounterVec::new(requests, &["key", "outcome"])?,
            bytes: IntCounterVec::new(bytes, &["key"])?,
            seconds: CounterVec::new(seconds, &["key"])?,
        })
    }

    fn add(
        &self,
        KeyTotals {
            name,
            used,
            refused,
        }: &KeyTotals,
    ) {
        let requests = |outcome: &str| self.requests.with_label_values(&[name, outcome]);
        requests("answered").inc_by(used.requests);
        requests("over_limit").inc_by(*refused);
        self.bytes.with_label_values(&[name]).inc_by(used.bytes);
        let seconds = self.seconds.with_label_values(&[name]);
        seconds.inc_by(used.time_us as f64 / 1e6);
    }

    fn all(&self) -> [&dyn Collector; 3] {
        [&self.requests, &self.bytes, &self.seconds]
    }
}

impl Collector for KeyMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.empty
            .all()
            .into_iter()
            .flat_map(Collector::desc)
            .collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let Ok(counters) = KeyCounters::new() else {
            return Vec::new();
        };
        lock(&self.totals).iter().for_each(|key| counters.add(key));
        let families = counters.all().map(Collector::collect);
        families.into_iter().flatten().collect()
    }
}
