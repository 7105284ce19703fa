//! Metrics of the traffic, the lag and the round trip from this node to each other zone.

use ::cluster::Millis;
use prometheus::core::Collector;
use prometheus::{Gauge, GaugeVec, IntCounterVec, Opts};
use std::time::Duration;

/// Metrics of the traffic, lag and round-trip time from this node to each other zone.
#[derive(Debug)]
pub(crate) struct ZoneMetrics {
    backlog: Gauge,
    bytes: IntCounterVec,
    lag: GaugeVec,
    round_trip: GaugeVec,
}

impl ZoneMetrics {
    pub(crate) fn new() -> Result<Self, prometheus::Error> {
        let bytes = Opts::new(
            "stemedb_zone_bytes_total",
            "Bytes of this node's requests to another zone and of their responses, by zone.",
        );
        let lag = Opts::new(
            "stemedb_zone_lag_seconds",
            "Seconds that the slowest owner in another zone lags behind this node, by zone.",
        );
        let round_trip = Opts::new(
            "stemedb_zone_round_trip_seconds",
            "Round trip to the farthest member in another zone, by zone.",
        );
        Ok(Self {
            backlog: Gauge::new(
                "stemedb_zone_backlog_seconds",
                "Age of the oldest write that this node acknowledged and no second zone has yet.",
            )?,
            bytes: IntCounterVec::new(bytes, &["zone"])?,
            lag: GaugeVec::new(lag, &["zone"])?,
            round_trip: GaugeVec::new(round_trip, &["zone"])?,
        })
    }

    pub(crate) fn own(&self) -> [Box<dyn Collector>; 4] {
        [
            Box::new(self.backlog.clone()),
            Box::new(self.bytes.clone()),
            Box::new(self.lag.clone()),
            Box::new(self.round_trip.clone()),
        ]
    }

    /// Sets the backlog age and clears the per-zone gauges, so that departed zones lose their
    /// series.
    pub(crate) fn reset(&self, backlog_age: Millis) {
        self.backlog.set(Duration::from(backlog_age).as_secs_f64());
        self.lag.reset();
        self.round_trip.reset();
    }

    /// Adds the figures of a member in another zone to that zone's metrics.
    pub(crate) fn add_peer(&self, zone: &str, bytes: u64, lag: Millis, round_trip: Option<Millis>) {
        let raise = |gauges: &GaugeVec, time: Millis| {
            let gauge = gauges.with_label_values(&[zone]);
            gauge.set(gauge.get().max(Duration::from(time).as_secs_f64()));
        };
        self.bytes.with_label_values(&[zone]).inc_by(bytes);
        raise(&self.lag, lag);
        if let Some(round_trip) = round_trip {
            raise(&self.round_trip, round_trip);
        }
    }
}
