//! Reports the state, the metrics and the time of the node.

use super::{NodeDatabase, SharedDatabase};
use crate::backup::LOG_BYTES_MAX;
use crate::release::ProgramBuild;
use crate::status::findings::finding;
use ::cluster::findings::{self, Code};
use ::cluster::membership::disk_watch::DiskCondition;
use api::database::{
    DatabaseFuture, DatabaseHealth, DatabaseMaintenance as _, HttpObservation, NodeIdentity,
    ReadError,
};
use api_types::admin::{
    NodeGauges, NodeJudgement, NodeStatus, ReadinessPart, ReportedFinding, Speaks, Versions,
};
use std::collections::BTreeMap;
use std::time::Duration;

#[deny(clippy::missing_trait_methods)]
impl DatabaseHealth for SharedDatabase {
    fn status(&self) -> DatabaseFuture<'_, Result<NodeStatus, ReadError>> {
        match self.0.state.disk_condition() {
            DiskCondition::Well => self.read(|database| {
                let used_bytes = |folder| database.disk.used_bytes(folder).unwrap_or(0);
                Ok(NodeStatus {
                    log_bytes: used_bytes(&database.wal_dir),
                    index_bytes: used_bytes(&database.db_dir),
                    ..database.status()
                })
            }),
            DiskCondition::Slow | DiskCondition::Crawling | DiskCondition::Hung => {
                Box::pin(async { Ok(self.0.status()) })
            }
        }
    }

    fn may_be_stale(&self) -> bool {
        self.gatherer().may_be_stale()
    }

    fn has_lost_records(&self) -> bool {
        self.0.services.node.may_lack_records(|_| true)
    }

    fn identity(&self) -> NodeIdentity {
        let cluster = self.0.services.node.control_state().cluster();
        NodeIdentity {
            cluster_id: cluster.map(|cluster| cluster.to_string()),
            // The other members know this run by the same number.
            started_at_ms: self.0.services.node.generation().0,
            ..self.0.identity.clone()
        }
    }

    fn versions(&self) -> Versions {
        let node = &self.0.services.node;
        let speaks = node.speaks;
        // Clients encode records by this version, so report one even before the log is raised.
        let active = node
            .version()
            .or_else(|| node.control_state().active_version());
        Versions {
            speaks: Speaks {
                min: speaks.min.0,
                max: speaks.max.0,
            },
            active: active.map(|version| version.0),
        }
    }

    fn readiness(&self) -> Vec<ReadinessPart> {
        self.0.readiness()
    }

    fn findings(&self) -> Vec<ReportedFinding> {
        self.0
            .services
            .status
            .own_findings()
            .into_iter()
            .map(finding)
            .collect()
    }

    fn judgement(&self) -> NodeJudgement {
        self.0.services.status.judged()
    }

    fn metrics(&self) -> String {
        self.0
            .state
            .metrics
            .ready
            .set(i64::from(self.0.readiness().iter().all(|part| part.ok)));
        self.0
            .state
            .metrics
            .set_findings(&self.0.services.status.judged_for_metrics().findings);
        self.0.state.metrics.set_capacity(&self.0.capacity_ratios());
        self.0.state.metrics.set_repair(&self.repair());
        self.0
            .state
            .metrics
            .keys
            .set(self.0.services.access.meter().totals());
        self.0
            .state
            .metrics
            .age_backup(self.0.state.clock.wall_ms());
        self.0
            .state
            .metrics
            .readers
            .feed
            .set(i64::try_from(self.0.relays.readers()).unwrap_or(i64::MAX));
        self.0.state.metrics.text()
    }

    fn gauges(&self) -> NodeGauges {
        let state = &self.0.state;
        let makes_backups = self.0.services.node.settings.makes_backups;
        state.metrics.gauges(state.clock.wall_ms(), makes_backups)
    }

    fn monotonic(&self) -> Duration {
        self.0.state.clock.monotonic()
    }

    fn wall_ms(&self) -> u64 {
        self.0.state.clock.wall_ms()
    }

    fn observe(&self, observation: HttpObservation<'_>) {
        if let HttpObservation::Stuck(stuck) = observation {
            let what = stuck.map(|stuck| {
                let seconds = stuck.as_secs();
                format!(
                    "all request slots have been in use for {seconds} s, and new requests are \
                     refused"
                )
            });
            self.0.state.notice(Code::RequestsStuck, what);
        }
        self.0.state.metrics.observe(observation);
    }
}

impl NodeDatabase {
    /// The used share of each limit that can fill up, by its label in metrics.
    fn capacity_ratios(&self) -> Vec<(&'static str, f64)> {
        let caches = &self.services.gatherer.caches;
        let log_bytes = self.state.metrics.disk_bytes.with_label_values(&["log"]);
        let mut ratios = self.services.status.capacity_ratios();
        ratios.extend([
            ("question_claims", caches.largest_question.get()),
            ("disputes_summary", self.surveys.fullest.get()),
            ("backup_log", log_bytes.get() as f64 / LOG_BYTES_MAX as f64),
        ]);
        ratios
    }

    /// Returns the readiness checks. A part is ok unless a finding about it makes the node unready.
    pub(in crate::serve) fn readiness(&self) -> Vec<ReadinessPart> {
        const ALWAYS: [findings::NodePart; 4] = [
            findings::NodePart::Log,
            findings::NodePart::Index,
            findings::NodePart::Clock,
            findings::NodePart::Cluster,
        ];
        let mut failing: BTreeMap<findings::NodePart, Vec<String>> = BTreeMap::new();
        for finding in self.services.status.refusals() {
            if let Some(part) = finding.part() {
                failing.entry(part).or_default().push(finding.what);
            }
        }
        let is_checking = self.reader.checking();
        let is_lacking = self.state.damaged.lost().is_some();
        let well = |part| match part {
            findings::NodePart::Log if is_lacking => {
                "ok; a part is missing, and its records are being fetched from other nodes"
            }
            findings::NodePart::Index if is_checking => {
                "ok; being compared with the log since the last stop was not clean"
            }
            findings::NodePart::Log
            | findings::NodePart::Index
            | findings::NodePart::Clock
            | findings::NodePart::Cluster
            | findings::NodePart::Disk
            | findings::NodePart::Process => "ok",
        };
        let others: Vec<_> = failing
            .keys()
            .filter(|part| !ALWAYS.contains(part))
            .copied()
            .collect();
        let describe = |part: findings::NodePart| {
            let why = failing.get(&part).map(|why| why.join("; "));
            ReadinessPart {
                name: part.as_str().to_owned(),
                ok: why.is_none(),
                detail: why.unwrap_or_else(|| well(part).to_owned()),
            }
        };
        ALWAYS.into_iter().chain(others).map(describe).collect()
    }

    /// Returns the status without waiting for the disk. Sizes are those of the last measurement.
    fn status(&self) -> NodeStatus {
        let counts = self.reader.counts();
        let mut parts = self.readiness();
        let full = self.state.disk_full();
        let detail = if full {
            "full: writes are refused, reads continue"
        } else {
            "ok"
        };
        if parts.iter().all(|part| part.name != "disk") {
            parts.push(ReadinessPart {
                name: "disk".to_owned(),
                ok: !full,
                detail: detail.to_owned(),
            });
        }
        let measured_bytes = |part: &str| {
            let gauge = self.state.metrics.disk_bytes.with_label_values(&[part]);
            gauge.get().unsigned_abs()
        };
        NodeStatus {
            version: self.identity.version.clone(),
            commit: ProgramBuild::current().commit.map(str::to_owned),
            format_min: Some(self.services.node.speaks.min.0),
            format_max: Some(self.services.node.speaks.max.0),
            node_id: self.identity.node_id.clone(),
            parts,
            index_engine: self.engine.to_owned(),
            records: counts.records(),
            erased: counts.erased,
            damaged: u64::try_from(self.state.damaged.count()).unwrap_or(0),
            segments: u64::from(self.reader.applied().segment),
            log_bytes: measured_bytes("log"),
            index_bytes: measured_bytes("index"),
            uptime_s: self
                .state
                .clock
                .monotonic()
                .saturating_sub(self.started)
                .as_secs(),
        }
    }
}
