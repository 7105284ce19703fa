//! The metrics of one node: every name, help text and bucket in one place. There is never a
//! process-wide registry, so several nodes can run in one process.

use crate::key_metrics::KeyMetrics;
use crate::limit_metrics::LimitMetrics;
use crate::zone_metrics::ZoneMetrics;
use ::cluster::anti_entropy::write_delay::ClientWrites;
use api::database::HttpObservation;
use api_types::admin::{
    AckLevel, NodeGauges, RepairPeer, RepairStatus, ReportedFinding, TimedRequests,
};
use axum::http::StatusCode;
use model::lens::Lens;
use prometheus::core::Collector;
use prometheus::proto::Metric;
use prometheus::{
    GaugeVec, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge,
    IntGaugeVec, Opts, Registry, TextEncoder,
};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Upper bounds for latencies, in seconds: from 50 us, doubling, to 6.5 s.
const LATENCY_BUCKETS: [f64; 18] = [
    0.000_05, 0.000_1, 0.000_2, 0.000_4, 0.000_8, 0.001_6, 0.003_2, 0.006_4, 0.012_8, 0.025_6,
    0.051_2, 0.102_4, 0.204_8, 0.409_6, 0.819_2, 1.638_4, 3.276_8, 6.553_6,
];
/// Upper bounds for the number of records in one commit.
const COMMIT_BUCKETS: [f64; 12] = [
    1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1024.0, 4096.0,
];

/// All metrics of a node.
#[derive(Debug)]
pub struct NodeMetrics {
    registry: Registry,
    /// Assertions stored since the node started.
    pub assertions: IntCounter,
    /// Seconds a query took inside the database, by lens.
    query_latency: HistogramVec,
    /// Seconds from the arrival of a write to its acknowledgement, by `ack`.
    write_latency: HistogramVec,
    /// Seconds one `fdatasync` of the log took.
    pub fsync_latency: Histogram,
    /// Records made durable by one commit.
    pub commit_records: Histogram,
    http_requests: IntCounterVec,
    http_latency: HistogramVec,
    /// Bytes on disk, by part: `log` and `index`.
    pub disk_bytes: IntGaugeVec,
    /// Free bytes on the file systems of the log and the index.
    pub disk_free: IntGaugeVec,
    /// Total bytes of the file systems of the log and the index.
    pub disk_size: IntGaugeVec,
    /// Bytes of the log that compaction would free.
    pub disk_reclaimable: IntGauge,
    /// When the HTTPS certificate expires; no series if there is no certificate.
    certificate_expiry: GaugeVec,
    /// Seconds by which this node's clock is ahead of the median of the other nodes' clocks.
    clock_offset: GaugeVec,
    /// Seconds since the newest complete backup started.
    backup_age: GaugeVec,
    /// When the newest complete backup started, in Unix milliseconds; 0 before the first.
    backed_up_at_ms: AtomicU64,
    /// Comparisons of the whole index with the log that found no difference.
    pub index_checks: IntCounter,
    /// Complete passes of the scrubber over the log.
    pub scrub_passes: IntCounter,
    /// Bytes that the scrubber has read.
    pub scrub_bytes: IntCounter,
    /// Damaged regions of the log, which are never served.
    pub scrub_damaged: IntGauge,
    /// Records that cannot be read.
    damaged_records: IntGauge,
    /// Damaged records that were fetched from another owner and written again.
    pub healed_records: IntCounter,
    /// Damaged regions found so far in the current scrubber pass; not exported.
    scrub_damaged_this_pass: IntGauge,
    /// 1 while writes are refused because the disk is full.
    pub disk_full: IntGauge,
    /// Metrics of the answer cache, the feed and the audit log.
    pub readers: ReaderMetrics,
    /// 1 if the node is ready for traffic.
    pub ready: IntGauge,
    /// Findings, by code, severity and the node that they are about.
    findings: IntGaugeVec,
    /// The used share of each limit that can fill up.
    capacity_used: GaugeVec,
    /// Other nodes as gossip sees them, by state: `alive` and `down`.
    pub members: IntGaugeVec,
    /// Gossip packets that were dropped, by reason.
    pub gossip_refused: IntCounterVec,
    /// RPC connections that were refused before a call was read, by reason.
    pub connections_refused: IntCounterVec,
    /// The keys of the cluster that this node holds, by use (`used`, `taken`) and name.
    pub cluster_keys: IntGaugeVec,
    /// Seconds that each other owner lags behind this node, by peer.
    replication_lag: GaugeVec,
    pub(crate) zones: ZoneMetrics,
    limits: LimitMetrics,
    /// Records on too few live nodes, in the partitions that this node counts.
    under_replicated: IntGauge,
    /// Age of the stable time of this node's partitions; no series while it is unknown.
    stable_age: GaugeVec,
    /// Hints that this node holds for others.
    hints_pending: IntGauge,
    former_homes: IntGauge,
    /// 1 if this node leads the control plane.
    raft_is_leader: IntGauge,
    /// Usage per access key.
    pub keys: KeyMetrics,
    /// Traffic and results of anti-entropy.
    pub repairs: RepairMetrics,
}

/// Traffic and results of anti-entropy.
#[derive(Debug)]
pub struct RepairMetrics {
    /// Sessions that this node opened, by how they ended: `complete`, `partial`, `contradicted`.
    pub rounds: IntCounterVec,
    /// Records that anti-entropy brought to this node, whichever node opened the session.
    pub bodies: IntCounter,
    /// Records received through anti-entropy that this node already had.
    pub needless_bodies: IntCounter,
    /// Records received through anti-entropy that were malformed or had no valid signature.
    pub refused_bodies: IntCounter,
    /// Bytes of this node's anti-entropy requests and their responses, excluding the records.
    pub metadata_bytes: IntCounter,
    /// 1 while no records are sent because an operator paused repair.
    paused: IntGauge,
    /// Records still to be sent between this node and another one, by peer.
    left_records: IntGaugeVec,
    /// Seconds until the remaining records are sent at the current rate, by peer.
    left_seconds: GaugeVec,
    /// Seconds since this node and another one were last in sync, by peer.
    same_age: GaugeVec,
}

impl RepairMetrics {
    fn new() -> Result<Self, prometheus::Error> {
        Ok(Self {
            rounds: IntCounterVec::new(
                Opts::new(
                    "stemedb_repair_rounds_total",
                    "Anti-entropy sessions with other owners, by how they ended.",
                ),
                &["end"],
            )?,
            bodies: IntCounter::new(
                "stemedb_repair_bodies_total",
                "Records received through anti-entropy.",
            )?,
            needless_bodies: IntCounter::new(
                "stemedb_repair_needless_bodies_total",
                "Records received through anti-entropy that the node already had.",
            )?,
            refused_bodies: IntCounter::new(
                "stemedb_repair_refused_bodies_total",
                "Refused records from anti-entropy: malformed, or without a valid signature.",
            )?,
            metadata_bytes: IntCounter::new(
                "stemedb_repair_metadata_bytes_total",
                "Bytes of anti-entropy sessions in both directions, excluding the records.",
            )?,
            paused: IntGauge::new(
                "stemedb_repair_paused",
                "1 while repair is paused on this node, else 0.",
            )?,
            left_records: IntGaugeVec::new(
                Opts::new(
                    "stemedb_repair_left_records",
                    "Records still to be sent between this node and the peer.",
                ),
                &["peer"],
            )?,
            left_seconds: GaugeVec::new(
                Opts::new(
                    "stemedb_repair_left_seconds",
                    "Seconds until the remaining records are sent, at the current rate.",
                ),
                &["peer"],
            )?,
            same_age: GaugeVec::new(
                Opts::new(
                    "stemedb_repair_same_age_seconds",
                    "Seconds since this node and the peer were last in sync.",
                ),
                &["peer"],
            )?,
        })
    }

    fn own(&self) -> [Box<dyn Collector>; 9] {
        [
            Box::new(self.rounds.clone()),
            Box::new(self.bodies.clone()),
            Box::new(self.needless_bodies.clone()),
            Box::new(self.refused_bodies.clone()),
            Box::new(self.metadata_bytes.clone()),
            Box::new(self.paused.clone()),
            Box::new(self.left_records.clone()),
            Box::new(self.left_seconds.clone()),
            Box::new(self.same_age.clone()),
        ]
    }

    /// How many sessions this node opened, however they ended.
    pub fn rounds_held(&self) -> u64 {
        ["complete", "partial", "contradicted"]
            .map(|end| self.rounds.with_label_values(&[end]).get())
            .iter()
            .sum()
    }

    /// Updates the repair gauges, and drops the series of peers that are no longer listed.
    fn set(&self, repair: &RepairStatus) {
        self.paused.set(i64::from(repair.is_paused));
        self.left_records.reset();
        self.left_seconds.reset();
        self.same_age.reset();
        for RepairPeer {
            node_id,
            records_wanted,
            records_moved,
            seconds_left,
            same_age_seconds,
            ..
        } in &repair.peers
        {
            let left =
                i64::try_from(records_wanted.saturating_sub(*records_moved)).unwrap_or(i64::MAX);
            self.left_records.with_label_values(&[node_id]).set(left);
            if let Some(seconds) = seconds_left {
                self.left_seconds
                    .with_label_values(&[node_id])
                    .set(*seconds);
            }
            if let Some(seconds) = same_age_seconds {
                self.same_age.with_label_values(&[node_id]).set(*seconds);
            }
        }
    }
}

/// Metrics of the answer cache, the feed and the audit log.
#[derive(Debug)]
pub struct ReaderMetrics {
    /// Queries that were answered from the answer cache.
    pub(crate) cache_hits: IntCounter,
    /// Cacheable queries that were answered from the store.
    pub(crate) cache_misses: IntCounter,
    /// Number of subscribers to this node's feed.
    pub feed: IntGauge,
    /// Times that a subscriber read too slowly and resumed from its cursor.
    pub feed_behind: IntCounter,
    /// Answered queries for the audit, by outcome: `written`, `dropped`; and `unprinted` lines.
    pub audit: IntCounterVec,
}

impl ReaderMetrics {
    fn new() -> Result<Self, prometheus::Error> {
        Ok(Self {
            cache_hits: IntCounter::new("stemedb_cache_hits_total", "Answer cache hits.")?,
            cache_misses: IntCounter::new("stemedb_cache_misses_total", "Answer cache misses.")?,
            feed: IntGauge::new("stemedb_feed_readers", "Subscribers of the feed.")?,
            feed_behind: IntCounter::new(
                "stemedb_feed_behind_total",
                "Times that a subscriber read too slowly and resumed from its cursor.",
            )?,
            audit: IntCounterVec::new(
                Opts::new(
                    "stemedb_audit_questions_total",
                    "Answered queries, by whether the audit log recorded them.",
                ),
                &["outcome"],
            )?,
        })
    }

    fn own(&self) -> [Box<dyn Collector>; 5] {
        [
            Box::new(self.cache_hits.clone()),
            Box::new(self.cache_misses.clone()),
            Box::new(self.feed.clone()),
            Box::new(self.feed_behind.clone()),
            Box::new(self.audit.clone()),
        ]
    }
}

/// A snapshot of a node's replication figures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyFigures {
    /// By how many milliseconds each other owner lags behind this node.
    pub lag_ms: Vec<(String, u64)>,
    /// Records on too few live nodes; a lower bound if not everything could be counted.
    pub under_replicated: u64,
    /// The age of the stable time of this node's partitions, in milliseconds, if it is known.
    pub stable_age_ms: Option<u64>,
    /// How far this node's clock is ahead of the median peer clock, in milliseconds, if known.
    pub clock_offset_ms: Option<i64>,
    /// Number of records that this node keeps for owners that were unreachable.
    pub hints: u64,
    /// Whether this node leads the control plane.
    pub is_leader: bool,
}

impl NodeMetrics {
    /// A fresh registry with every metric at zero.
    ///
    /// # Errors
    ///
    /// Fails only if two metrics share a name, which a test rules out.
    pub fn new() -> Result<Self, prometheus::Error> {
        let latency = |name, help| HistogramOpts::new(name, help).buckets(LATENCY_BUCKETS.to_vec());
        let by_part = |name: &str, help: &str| gauges(name, help, &["part"]);
        // A gauge that has no value at times.
        let at_times = |name: &str, help: &str| float_gauges(name, help, &[]);
        let metrics = Self {
            assertions: IntCounter::new(
                "stemedb_assertions_total",
                "Assertions stored since the node started.",
            )?,
            query_latency: HistogramVec::new(
                latency(
                    "stemedb_query_latency_seconds",
                    "Seconds a query took inside the database, by lens.",
                ),
                &["lens"],
            )?,
            write_latency: HistogramVec::new(
                latency(
                    "stemedb_write_latency_seconds",
                    "Seconds from a write's arrival to its acknowledgement.",
                ),
                &["ack"],
            )?,
            fsync_latency: Histogram::with_opts(latency(
                "stemedb_wal_fsync_latency_seconds",
                "Seconds one fdatasync of the claim log took.",
            ))?,
            commit_records: commit_histogram()?,
            http_requests: counters(
                "stemedb_http_requests_total",
                "HTTP requests answered, by route and status.",
                &["route", "status"],
            )?,
            http_latency: HistogramVec::new(
                latency(
                    "stemedb_http_latency_seconds",
                    "Seconds until an HTTP response began, by route.",
                ),
                &["route"],
            )?,
            disk_bytes: by_part(
                "stemedb_disk_bytes",
                "Bytes on disk, by part: log and index.",
            )?,
            disk_free: by_part(
                "stemedb_disk_free_bytes",
                "Free bytes on the file system, by part.",
            )?,
            disk_reclaimable: IntGauge::new(
                "stemedb_disk_reclaimable_bytes",
                "Estimated bytes of the log that compaction would free.",
            )?,
            disk_size: by_part(
                "stemedb_disk_size_bytes",
                "Size of the file system in bytes, by part.",
            )?,
            certificate_expiry: at_times(
                "stemedb_certificate_expiry_timestamp_seconds",
                "When the HTTPS certificate expires, in seconds since the Unix epoch.",
            )?,
            clock_offset: at_times(
                "stemedb_clock_offset_seconds",
                "Seconds by which this node's clock is ahead of the median of the others.",
            )?,
            backed_up_at_ms: AtomicU64::new(0),
            backup_age: at_times(
                "stemedb_backup_age_seconds",
                "Seconds since the newest complete backup started.",
            )?,
            index_checks: IntCounter::new(
                "stemedb_index_checks_total",
                "Comparisons of the whole index with the log that found no difference.",
            )?,
            scrub_passes: IntCounter::new(
                "stemedb_scrub_passes_total",
                "Complete passes of the scrubber over the log.",
            )?,
            scrub_bytes: IntCounter::new(
                "stemedb_scrub_bytes_total",
                "Bytes that the scrubber has read.",
            )?,
            scrub_damaged: IntGauge::new(
                "stemedb_scrub_damaged",
                "Damaged regions of the log, which are never served.",
            )?,
            scrub_damaged_this_pass: IntGauge::new("scrub_damaged_this_pass", "Not exported.")?,
            damaged_records: IntGauge::new(
                "stemedb_damaged_records",
                "Records that this node cannot read and has not fetched from another owner yet.",
            )?,
            healed_records: IntCounter::new(
                "stemedb_healed_records_total",
                "Damaged records that were fetched from another owner and written again.",
            )?,
            readers: ReaderMetrics::new()?,
            disk_full: IntGauge::new(
                "stemedb_disk_full",
                "1 while writes are refused because the disk is full, else 0.",
            )?,
            ready: IntGauge::new(
                "stemedb_ready",
                "1 if the node is ready for traffic, else 0.",
            )?,
            findings: gauges(
                "stemedb_findings",
                "1 for each finding, by code, severity and the node that it is about.",
                &["code", "severity", "node"],
            )?,
            capacity_used: float_gauges(
                "stemedb_capacity_used_ratio",
                "Used share of each limit that can fill up, from 0 to 1.",
                &["limit"],
            )?,
            members: gauges(
                "stemedb_members",
                "Other nodes as this one sees them, by state.",
                &["state"],
            )?,
            gossip_refused: counters(
                "stemedb_gossip_refused_total",
                "Gossip packets that were dropped, by reason.",
                &["reason"],
            )?,
            connections_refused: counters(
                "stemedb_rpc_connections_refused_total",
                "Connections refused: failed or slow handshakes, or too many, by reason.",
                &["reason"],
            )?,
            cluster_keys: gauges(
                "stemedb_cluster_key",
                "1 for each cluster key that the node holds, by use and fingerprint.",
                &["use", "key"],
            )?,
            replication_lag: float_gauges(
                "replication_lag_seconds",
                "Seconds that another owner lags behind this node, by peer.",
                &["peer"],
            )?,
            zones: ZoneMetrics::new()?,
            limits: LimitMetrics::new()?,
            under_replicated: IntGauge::new(
                "stemedb_under_replicated_records",
                "Under-replicated records in the partitions that this node counts; a lower bound.",
            )?,
            stable_age: at_times(
                "stemedb_stable_age_seconds",
                "Seconds since the stable time: nothing at or before it changes any more.",
            )?,
            hints_pending: IntGauge::new(
                "stemedb_hints_pending",
                "Hints: records that this node holds for owners that were away.",
            )?,
            former_homes: IntGauge::new(
                "stemedb_strays_homes",
                "Partitions that moved away but still have records on this node.",
            )?,
            raft_is_leader: IntGauge::new(
                "stemedb_raft_is_leader",
                "1 if this node leads the control plane, else 0.",
            )?,
            keys: KeyMetrics::new()?,
            repairs: RepairMetrics::new()?,
            registry: Registry::new(),
        };
        for collector in metrics.own() {
            metrics.registry.register(collector)?;
        }
        Ok(metrics)
    }

    fn own(&self) -> Vec<Box<dyn Collector>> {
        let mut own: Vec<Box<dyn Collector>> = vec![
            Box::new(self.assertions.clone()),
            Box::new(self.query_latency.clone()),
            Box::new(self.write_latency.clone()),
            Box::new(self.fsync_latency.clone()),
            Box::new(self.commit_records.clone()),
            Box::new(self.http_requests.clone()),
            Box::new(self.http_latency.clone()),
            Box::new(self.disk_bytes.clone()),
            Box::new(self.disk_free.clone()),
            Box::new(self.disk_size.clone()),
            Box::new(self.disk_reclaimable.clone()),
            Box::new(self.certificate_expiry.clone()),
            Box::new(self.clock_offset.clone()),
            Box::new(self.backup_age.clone()),
            Box::new(self.index_checks.clone()),
            Box::new(self.scrub_passes.clone()),
            Box::new(self.scrub_bytes.clone()),
            Box::new(self.scrub_damaged.clone()),
            Box::new(self.damaged_records.clone()),
            Box::new(self.healed_records.clone()),
            Box::new(self.disk_full.clone()),
            Box::new(self.ready.clone()),
            Box::new(self.findings.clone()),
            Box::new(self.capacity_used.clone()),
            Box::new(self.members.clone()),
            Box::new(self.gossip_refused.clone()),
            Box::new(self.connections_refused.clone()),
            Box::new(self.cluster_keys.clone()),
            Box::new(self.replication_lag.clone()),
            Box::new(self.under_replicated.clone()),
            Box::new(self.stable_age.clone()),
            Box::new(self.hints_pending.clone()),
            Box::new(self.former_homes.clone()),
            Box::new(self.raft_is_leader.clone()),
        ];
        own.push(Box::new(self.keys.clone()));
        own.push(Box::new(self.limits.clone()));
        own.extend(self.repairs.own());
        own.extend(self.readers.own());
        own.extend(self.zones.own());
        own
    }

    /// The names of the node's own metrics, as documents and alerts spell them, in order.
    pub fn names(&self) -> Vec<String> {
        let described = self.own().into_iter().flat_map(|collector| {
            collector
                .desc()
                .into_iter()
                .map(|description| description.fq_name.clone())
                .collect::<Vec<_>>()
        });
        let mut names: Vec<_> = described.collect();
        names.sort();
        names
    }

    /// Adds the operating system's figures about the whole process, for a node that has a process
    /// of its own. Only Linux has them.
    ///
    /// # Errors
    ///
    /// Fails if the process metrics are already registered.
    pub fn add_process(&self) -> Result<(), prometheus::Error> {
        #[cfg(target_os = "linux")]
        {
            let collector = prometheus::process_collector::ProcessCollector::for_self();
            self.registry.register(Box::new(collector))?;
        }
        self.limits.enable();
        Ok(())
    }

    /// Counts an observation of the HTTP interface.
    pub fn observe(&self, observation: HttpObservation<'_>) {
        match observation {
            HttpObservation::Request {
                route,
                status,
                seconds,
            } => {
                let status = StatusCode::from_u16(status).unwrap_or_default();
                self.http_requests
                    .with_label_values(&[route, status.as_str()])
                    .inc();
                self.http_latency
                    .with_label_values(&[route])
                    .observe(seconds);
            }
            HttpObservation::Stuck(_) => {} // exported as a finding
            HttpObservation::Query { lens, seconds } => self.query(lens, seconds),
        }
    }

    fn query(&self, lens: Lens, seconds: f64) {
        self.query_latency
            .with_label_values(&[lens.as_str()])
            .observe(seconds);
    }

    /// Counts an acknowledged write that took `elapsed`.
    pub fn write(&self, ack: AckLevel, elapsed: Duration) {
        self.write_latency
            .with_label_values(&[ack.as_str()])
            .observe(elapsed.as_secs_f64());
    }

    /// The number of acknowledged writes so far, and the time that they took.
    pub fn writes(&self) -> ClientWrites {
        let all = AckLevel::ALL.map(|ack| self.write_latency.with_label_values(&[ack.as_str()]));
        ClientWrites {
            count: all.iter().map(Histogram::get_sample_count).sum(),
            took: Duration::from_secs_f64(all.iter().map(Histogram::get_sample_sum).sum()),
        }
    }

    /// Adds the damaged regions that one scrubber step found. The gauge shows the count of the last
    /// complete pass, or of the current pass if that is already higher.
    pub fn scrub_damaged_found(&self, places: usize, pass_finished: bool) {
        let places = i64::try_from(places).unwrap_or(i64::MAX);
        let this_pass = self.scrub_damaged_this_pass.get().saturating_add(places);
        self.scrub_damaged_this_pass
            .set(if pass_finished { 0 } else { this_pass });
        if pass_finished || this_pass > self.scrub_damaged.get() {
            self.scrub_damaged.set(this_pass);
        }
    }

    /// Sets when the certificate for clients expires, in seconds since the Unix epoch.
    pub fn set_certificate_expiry(&self, expiry_s: Option<i64>) {
        match expiry_s {
            Some(seconds) => {
                let expiry = self.certificate_expiry.with_label_values::<&str>(&[]);
                expiry.set(seconds as f64);
            }
            None => self.certificate_expiry.reset(),
        }
    }

    /// Sets how many records cannot be read.
    pub fn set_damaged(&self, records: usize) {
        self.damaged_records
            .set(i64::try_from(records).unwrap_or(i64::MAX));
    }

    /// Notes a complete backup that was begun at `begun_ms`, in milliseconds since the Unix epoch.
    pub fn backed_up(&self, begun_ms: u64) {
        self.backed_up_at_ms.store(begun_ms, Ordering::Relaxed);
    }

    /// Updates the age of the newest complete backup, if there is one.
    pub fn age_backup(&self, now_ms: u64) {
        if let Some(age) = self.age_of_backup(now_ms) {
            self.backup_age
                .with_label_values::<&str>(&[])
                .set(age.as_secs_f64());
        }
    }

    fn age_of_backup(&self, now_ms: u64) -> Option<Duration> {
        let begun_ms = self.backed_up_at_ms.load(Ordering::Relaxed);
        (begun_ms > 0).then(|| Duration::from_millis(now_ms.saturating_sub(begun_ms)))
    }

    /// The figures for an overview. It reads only series that exist: asking for one by its labels
    /// would create it, and a disk with 0 bytes free raises an alert.
    #[expect(clippy::cast_possible_truncation, reason = "they are whole numbers")]
    pub fn gauges(&self, now_ms: u64, makes_backups: bool) -> NodeGauges {
        let series = |metric: &dyn Collector| {
            let families = metric.collect().into_iter();
            families.flat_map(|mut family| family.take_metric())
        };
        let bytes = |part: &Metric| part.get_gauge().get_value() as u64;
        let fullest = series(&self.disk_free).min_by_key(bytes);
        let labels = fullest.as_ref().map(Metric::get_label);
        let size = series(&self.disk_size).find(|part| Some(part.get_label()) == labels);
        let requests = series(&self.http_requests).map(|it| it.get_counter().get_value() as u64);
        let timed = |latency: &HistogramVec| {
            let mut all = TimedRequests::default();
            for one in series(latency) {
                all.count += one.get_histogram().get_sample_count();
                all.took_us += (one.get_histogram().get_sample_sum() * 1e6) as u64;
            }
            all
        };
        NodeGauges {
            queries: timed(&self.query_latency),
            writes: timed(&self.write_latency),
            makes_backups,
            claims_stored: self.assertions.get(),
            requests_answered: requests.sum(),
            disk_free_bytes: fullest.as_ref().map(bytes),
            disk_size_bytes: size.as_ref().map(bytes),
            backup_age_s: self.age_of_backup(now_ms).map(|age| age.as_secs()),
        }
    }

    /// Updates the replication gauges, and drops the series of peers that are no longer listed.
    pub fn set_copies(&self, copies: &CopyFigures) {
        self.replication_lag.reset();
        for (peer, lag_ms) in &copies.lag_ms {
            let seconds = Duration::from_millis(*lag_ms).as_secs_f64();
            self.replication_lag.with_label_values(&[peer]).set(seconds);
        }
        self.under_replicated
            .set(i64::try_from(copies.under_replicated).unwrap_or(i64::MAX));
        self.clock_offset.reset();
        if let Some(offset_ms) = copies.clock_offset_ms {
            self.clock_offset
                .with_label_values::<&str>(&[])
                .set(offset_ms as f64 / 1e3);
        }
        self.stable_age.reset();
        if let Some(age_ms) = copies.stable_age_ms {
            self.stable_age
                .with_label_values::<&str>(&[])
                .set(Duration::from_millis(age_ms).as_secs_f64());
        }
        self.hints_pending
            .set(i64::try_from(copies.hints).unwrap_or(i64::MAX));
        self.raft_is_leader.set(i64::from(copies.is_leader));
    }

    /// Replaces the problems (findings) that the metrics export, with one series for each.
    pub fn set_findings(&self, findings: &[ReportedFinding]) {
        self.findings.reset();
        for ReportedFinding {
            code,
            severity,
            node_id,
            ..
        } in findings
        {
            let node = node_id.as_deref().unwrap_or_default();
            self.findings
                .with_label_values(&[code, severity.as_str(), node])
                .set(1);
        }
    }

    /// Sets the used share of each limit, given by its name.
    pub fn set_capacity(&self, ratios: &[(&str, f64)]) {
        for (limit, ratio) in ratios {
            self.capacity_used.with_label_values(&[limit]).set(*ratio);
        }
    }

    /// Updates the anti-entropy metrics from `repair`.
    pub fn set_repair(&self, repair: &RepairStatus) {
        self.repairs.set(repair);
    }

    /// Sets how many partitions this node holds records of without owning them.
    pub fn set_former_homes(&self, homes: usize) {
        self.former_homes
            .set(i64::try_from(homes).unwrap_or(i64::MAX));
    }

    /// All metrics in Prometheus' text format, version 0.0.4.
    pub fn text(&self) -> String {
        let mut text = String::new();
        match TextEncoder::new().encode_utf8(&self.registry.gather(), &mut text) {
            Ok(()) => text,
            Err(error) => {
                tracing::error!(%error, "metrics could not be printed");
                String::new()
            }
        }
    }
}

fn commit_histogram() -> Result<Histogram, prometheus::Error> {
    let options = HistogramOpts::new(
        "stemedb_commit_records",
        "Records made durable by one commit of the log.",
    );
    Histogram::with_opts(options.buckets(COMMIT_BUCKETS.to_vec()))
}

fn gauges(name: &str, help: &str, labels: &[&str]) -> Result<IntGaugeVec, prometheus::Error> {
    IntGaugeVec::new(Opts::new(name, help), labels)
}

fn float_gauges(name: &str, help: &str, labels: &[&str]) -> Result<GaugeVec, prometheus::Error> {
    GaugeVec::new(Opts::new(name, help), labels)
}

fn counters(name: &str, help: &str, labels: &[&str]) -> Result<IntCounterVec, prometheus::Error> {
    IntCounterVec::new(Opts::new(name, help), labels)
}

#[test]
fn the_document_has_a_row_for_every_metric_and_no_other() {
    let page = std::fs::read_to_string("../docs/reference/metrics.md").unwrap();
    let rows = page
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let documented: Vec<_> = rows.filter(|name| *name != "process_*").collect();
    assert_eq!(documented, NodeMetrics::new().unwrap().names());
}
