//! The doctor's checks, each with its verdict and remedy. They are pure functions of the nodes'
//! responses.
//!
//! A check is worth points: all of them if it is good, half if it is fair. A check without a
//! verdict is left out of the score.

use super::scrape::ScrapedMetrics;
use crate::key::lookup::is_here;
use api_types::admin::{
    ClusterGlance, NodeReport, ReportedFinding, ReportedSeverity, SurvivedFailures,
};
use std::borrow::Cow;
use std::collections::BTreeSet;
use terminal::text::{counted, grouped, span};

/// The verdict of a check, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CheckVerdict {
    Good,
    Fair,
    Poor,
    /// There is not enough data for a verdict.
    Unknown,
}

/// The result of one of the doctor's checks.
#[derive(Clone, Debug)]
pub(super) struct DoctorCheck {
    pub(super) name: Cow<'static, str>,
    /// Points awarded if the verdict is good.
    pub(super) points_max: u32,
    pub(super) verdict: CheckVerdict,
    pub(super) finding: String,
    /// Advice to show if the verdict is not good.
    pub(super) remedy: Cow<'static, str>,
}

/// Maps finding codes to the checks that they affect. Any other finding becomes its own check.
const BELONGS: [(&str, &str); 15] = [
    ("clock_unconfirmed", "clock"),
    ("clock_wrong", "clock"),
    ("copies_late", "replication"),
    ("copies_missing", "replication"),
    ("disk_full", "disk"),
    ("files_exhausted", "open files"),
    ("no_leader", "leader"),
    ("node_down", "ready"),
    ("node_unheard", "ready"),
    ("node_unreached", "ready"),
    ("records_damaged", "records"),
    ("records_lost", "records"),
    ("repair_paused", "repair"),
    ("too_few_nodes", "copies"),
    ("stopping", "ready"),
];
/// Points that `cluster doctor` assigns to a problem which a node reports and `BELONGS` maps to no
/// existing check.
const FINDING_POINTS: u32 = 20;

/// Merges the findings that the queried node reports into the checks. The worse verdict wins.
pub(super) fn add_findings(checks: &mut Vec<DoctorCheck>, findings: Vec<ReportedFinding>) {
    for finding in findings {
        let verdict = if finding.severity == ReportedSeverity::Note {
            CheckVerdict::Fair
        } else {
            CheckVerdict::Poor
        };
        let name = BELONGS
            .iter()
            .find(|(code, _)| finding.code == *code)
            .map(|(_, name)| *name);
        let what = finding.what;
        let remedy = Cow::Owned(finding.remedy);
        match checks
            .iter_mut()
            .find(|check| name.is_some_and(|name| check.name == name))
        {
            Some(check)
                if matches!(check.verdict, CheckVerdict::Unknown) || check.verdict <= verdict =>
            {
                (check.verdict, check.finding, check.remedy) = (verdict, what, remedy);
            }
            Some(_) => {}
            None => {
                let name = Cow::Owned(finding.code.replace('_', " "));
                checks.push(DoctorCheck {
                    name,
                    points_max: FINDING_POINTS,
                    verdict,
                    finding: what,
                    remedy,
                });
            }
        }
    }
}

impl DoctorCheck {
    /// The points that this check earns: all if good, half if fair, otherwise none.
    pub(super) fn points(&self) -> u32 {
        match self.verdict {
            CheckVerdict::Good => self.points_max,
            CheckVerdict::Fair => self.points_max / 2,
            CheckVerdict::Poor | CheckVerdict::Unknown => 0,
        }
    }
}

/// The percentage of possible points that the checks earn, rounded down. Checks with an unknown
/// verdict are left out.
pub(super) fn score(checks: &[DoctorCheck]) -> u32 {
    let known = checks
        .iter()
        .filter(|check| check.verdict != CheckVerdict::Unknown);
    let (points, points_max) = known.fold((0, 0), |(points, most), check| {
        (points + check.points(), most + check.points_max)
    });
    (points * 100).checked_div(points_max).unwrap_or(100)
}

/// Reports the risk from losing a zone; `None` if there is no risk. The check is worth no points,
/// so that an upgrade cannot lower a score that a script depends on.
pub(super) fn of_zones(survives: &SurvivedFailures) -> Option<DoctorCheck> {
    Some(DoctorCheck {
        name: "zones".into(),
        points_max: 0,
        verdict: CheckVerdict::Fair,
        finding: survives.zone_risk.clone()?,
        remedy: survives.remedy.clone()?.into(),
    })
}

/// Grades `value`: good up to `good_max`, fair up to `fair_max`, and poor above that.
fn at_most(value: f64, good_max: f64, fair_max: f64) -> CheckVerdict {
    match value {
        value if value <= good_max => CheckVerdict::Good,
        value if value <= fair_max => CheckVerdict::Fair,
        _ => CheckVerdict::Poor,
    }
}

fn holds(holds: bool) -> CheckVerdict {
    if holds {
        CheckVerdict::Good
    } else {
        CheckVerdict::Poor
    }
}

/// Returns the single failed check for a node that does not respond.
pub(super) fn unreached(address: Option<&str>) -> Vec<DoctorCheck> {
    let at = address.unwrap_or("any known address");
    vec![DoctorCheck {
        name: "ready".into(),
        points_max: 20,
        verdict: CheckVerdict::Poor,
        finding: format!("does not answer at {at}"),
        remedy: "start the node, or open its client port to this machine: \
                 docs/runbooks/server-wont-start.md"
            .into(),
    }]
}

/// Checks one node, using its metrics.
pub(super) fn of_node(node: &ScrapedMetrics) -> Vec<DoctorCheck> {
    let is_ready = node.greatest("stemedb_ready") == Some(1.0);
    let (disk, free) = disk(node);
    let fsync = node.quantile("stemedb_wal_fsync_latency_seconds", 0.99, 100.0);
    let clock = node.greatest("stemedb_clock_offset_seconds").map(f64::abs);
    let files_max = node.greatest("process_max_fds");
    let damaged = node.greatest("stemedb_damaged_records").unwrap_or(0.0);
    let backup = node.greatest("stemedb_backup_age_seconds");
    let verdict_of = |value: Option<f64>, good_max, fair_max| {
        value.map_or(CheckVerdict::Unknown, |value| {
            at_most(value, good_max, fair_max)
        })
    };
    let mut checks = vec![
        DoctorCheck {
            name: "ready".into(),
            points_max: 20,
            verdict: holds(is_ready),
            finding: if is_ready {
                "takes traffic"
            } else {
                "is not accepting requests"
            }
            .to_owned(),
            remedy: "`stemedb status` names the part that is not ready: \
                     docs/runbooks/server-wont-start.md"
                .into(),
        },
        DoctorCheck {
            name: "disk".into(),
            points_max: 15,
            verdict: disk,
            finding: free,
            remedy:
                "use a larger disk, or add a node to take partitions: docs/runbooks/disk-full.md"
                    .into(),
        },
        DoctorCheck {
            name: "fsync".into(),
            points_max: 10,
            verdict: verdict_of(fsync, 0.025, 0.1),
            finding: fsync.map_or_else(
                || "too few writes to measure yet".to_owned(),
                |p99| format!("p99 is at most {}", span(p99)),
            ),
            remedy:
                "use a faster disk, or one that no other program uses: every write waits for it"
                    .into(),
        },
        DoctorCheck {
            name: "clock".into(),
            points_max: 10,
            verdict: verdict_of(clock, 0.1, 1.0),
            finding: clock.map_or_else(
                || "no other node has reported its clock".to_owned(),
                |off| format!("{} off", span(off)),
            ),
            remedy: "run chrony or another NTP client; at 10 s the node refuses writes".into(),
        },
        DoctorCheck {
            name: "open files".into(),
            points_max: 5,
            verdict: files_max.map_or(CheckVerdict::Unknown, |most| {
                at_most(-most, -16_384.0, -4_096.0)
            }),
            finding: files_max.map_or_else(
                || "not reported".to_owned(),
                |most| format!("{} allowed", whole(most)),
            ),
            remedy: "raise LimitNOFILE (deploy/systemd/stemedb.service) or `ulimit -n` to 16384 \
                     or more"
                .into(),
        },
        DoctorCheck {
            name: "records".into(),
            points_max: 10,
            verdict: holds(damaged == 0.0),
            finding: match damaged {
                0.0 => "none damaged".to_owned(),
                damaged => format!("{} damaged and not repaired yet", whole(damaged)),
            },
            remedy: "if this persists, no node has an intact copy: \
                docs/runbooks/restore-from-backup.md"
                .into(),
        },
        DoctorCheck {
            name: "backup".into(),
            points_max: 15,
            verdict: backup.map_or(CheckVerdict::Poor, |age| at_most(age, 60.0, 900.0)),
            finding: backup.map_or_else(
                || "none is kept".to_owned(),
                |age| format!("{} old", span(age)),
            ),
            remedy: "set `backup.address` to a folder on another machine or a bucket; if it is \
                     set, the log says what fails"
                .into(),
        },
    ];
    for unread in checks.iter_mut().skip(1).filter(|_| node.needs_key) {
        unread.verdict = CheckVerdict::Unknown;
        unread.finding = "not reported without a key".to_owned();
    }
    checks
}

/// Grades the free space on the node's fullest disk.
fn disk(node: &ScrapedMetrics) -> (CheckVerdict, String) {
    let sizes = node.all("stemedb_disk_size_bytes");
    let shares = sizes.filter_map(|(part, size)| {
        let free = node
            .all("stemedb_disk_free_bytes")
            .find(|(other, _)| *other == part)?
            .1;
        (size > 0.0).then_some(free / size)
    });
    match shares.reduce(f64::min) {
        _ if node.greatest("stemedb_disk_full") == Some(1.0) => {
            (CheckVerdict::Poor, "full: writes are refused".to_owned())
        }
        None => (CheckVerdict::Unknown, "not reported".to_owned()),
        Some(free) => (
            at_most(-free, -0.2, -0.1),
            format!("{} % free", whole(free * 100.0)),
        ),
    }
}

/// Checks the cluster as a whole, using one node's report and the metrics of all reachable nodes.
pub(super) fn of_cluster(
    cluster: &ClusterGlance,
    nodes: &[NodeReport],
    scrapes: &[&ScrapedMetrics],
) -> Vec<DoctorCheck> {
    let lag = nodes
        .iter()
        .filter_map(|node| node.replication_lag_seconds)
        .fold(0.0, f64::max);
    let missing = cluster.under_replicated.records;
    let releases: BTreeSet<_> = nodes
        .iter()
        .filter_map(|node| node.version.as_deref())
        .collect();
    let is_here_alone = nodes.iter().all(|node| {
        let address = node.addresses.client.as_deref();
        address.is_some_and(|address| is_here(&format!("http://{address}")))
    });
    let paused = scrapes
        .iter()
        .filter(|node| node.greatest("stemedb_repair_paused") == Some(1.0))
        .count();
    vec![
        DoctorCheck {
            name: "nodes".into(),
            points_max: 20,
            verdict: holds(cluster.nodes_up == cluster.nodes),
            finding: format!("{} of {} are up", cluster.nodes_up, cluster.nodes),
            remedy: "`stemedb status` says whether a node is down or cut off, and what helps"
                .into(),
        },
        DoctorCheck {
            name: "ports".into(),
            points_max: 10,
            verdict: holds(scrapes.len() == nodes.len()),
            finding: format!(
                "{} of {} nodes reachable from this host",
                scrapes.len(),
                nodes.len()
            ),
            remedy: "open their client ports, or correct `advertise` addresses that others cannot \
                     reach"
                .into(),
        },
        DoctorCheck {
            name: "leader".into(),
            points_max: 10,
            verdict: holds(cluster.leader.is_some()),
            finding: if cluster.leader.is_some() {
                "there is one"
            } else {
                "there is none"
            }
            .to_owned(),
            remedy: "nothing can be changed without a majority of the nodes: \
                     docs/runbooks/lost-quorum.md"
                .into(),
        },
        DoctorCheck {
            name: "copies".into(),
            points_max: 20,
            verdict: match (cluster.copies, cluster.replication_factor) {
                (0 | 1, _) => CheckVerdict::Poor,
                (copies, wanted) if copies < wanted => CheckVerdict::Fair,
                _ => CheckVerdict::Good,
            },
            finding: format!(
                "{} of each record, {} wanted",
                cluster.copies,
                cluster.replication_factor.max(2)
            ),
            remedy: "add nodes, or a single disk failure will lose records: \
                 docs/runbooks/one-to-three.md"
                .into(),
        },
        DoctorCheck {
            name: "replication".into(),
            points_max: 15,
            verdict: if missing > 0 {
                CheckVerdict::Poor
            } else {
                at_most(lag, 5.0, 10.0)
            },
            finding: match missing {
                0 => format!("no record lacks a copy, longest lag {}", span(lag)),
                1 => "1 record lacks a copy".to_owned(),
                missing => format!("{} records lack a copy", grouped(missing)),
            },
            remedy:
                "`stemedb node repair` shows the progress: docs/runbooks/high-replication-lag.md"
                    .into(),
        },
        DoctorCheck {
            name: "repair".into(),
            points_max: 5,
            verdict: holds(paused == 0),
            finding: if paused == 0 {
                "runs".to_owned()
            } else {
                format!("paused on {}", counted(paused as u64, "node"))
            },
            remedy: "run `stemedb node repair --resume` on those nodes".into(),
        },
        DoctorCheck {
            name: "release".into(),
            points_max: 5,
            verdict: holds(releases.len() <= 1),
            finding: releases.into_iter().collect::<Vec<_>>().join(" and "),
            remedy: "finish the upgrade: docs/runbooks/upgrade.md".into(),
        },
        cluster_key(scrapes),
        DoctorCheck {
            name: "access".into(),
            points_max: 10,
            verdict: match cluster.is_open {
                Some(is_open) if !is_open || is_here_alone => CheckVerdict::Good,
                Some(_) => CheckVerdict::Fair,
                None => CheckVerdict::Unknown,
            },
            finding: match cluster.is_open {
                Some(false) => "by key",
                Some(true) if is_here_alone => "open to this machine only",
                Some(true) | None => "every client has full access",
            }
            .to_owned(),
            remedy: "make keys with `stemedb key add`: docs/guide/access.md".into(),
        },
    ]
}

/// Checks that all nodes use the same cluster key, and that no rotation is in progress.
fn cluster_key(scrapes: &[&ScrapedMetrics]) -> DoctorCheck {
    let keys = || {
        scrapes
            .iter()
            .flat_map(|node| node.all("stemedb_cluster_key"))
            .map(|(labels, _)| labels)
    };
    let of = |way| {
        keys()
            .filter(|labels| labels.contains(way))
            .collect::<BTreeSet<_>>()
            .len()
    };
    let (verdict, finding) = match ["\"used\"", "\"sets\"", "\"taken\""].map(of) {
        [0, ..] => (CheckVerdict::Unknown, "a standalone node needs no key"),
        [1, 0 | 1, 0] => (CheckVerdict::Good, "the same on all nodes"),
        _ => (CheckVerdict::Fair, "rotation in progress"),
    };
    let remedy = "finish the rotation: docs/runbooks/rotate-keys.md";
    DoctorCheck {
        name: "cluster key".into(),
        points_max: 5,
        verdict,
        finding: finding.to_owned(),
        remedy: remedy.into(),
    }
}

/// A Prometheus alert that is firing.
#[derive(Clone, Debug)]
pub(super) struct FiringAlert {
    pub(super) name: String,
    pub(super) is_page: bool,
}

/// Checks the data from Prometheus: the firing alerts, and the seconds until the first monitored
/// certificate expires. `alerts` is `None` if Prometheus was not queried.
pub(super) fn of_watchers(
    alerts: Option<&[FiringAlert]>,
    expires_in: Option<f64>,
) -> Vec<DoctorCheck> {
    let unasked = "not checked: pass --prometheus URL".to_owned();
    let names = |alerts: &[FiringAlert]| {
        alerts
            .iter()
            .map(|alert| alert.name.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    };
    vec![
        DoctorCheck {
            name: "alerts".into(),
            points_max: 10,
            verdict: match alerts {
                None => CheckVerdict::Unknown,
                Some([]) => CheckVerdict::Good,
                Some(alerts) if alerts.iter().any(|alert| alert.is_page) => CheckVerdict::Poor,
                Some(_) => CheckVerdict::Fair,
            },
            finding: match alerts {
                None => unasked.clone(),
                Some([]) => "none fires".to_owned(),
                Some(alerts) => names(alerts),
            },
            remedy: "each alert links its runbook".into(),
        },
        DoctorCheck {
            name: "certificates".into(),
            points_max: 5,
            verdict: expires_in.map_or(CheckVerdict::Unknown, |left| {
                at_most(-left, -14.0 * 86_400.0, -3.0 * 86_400.0)
            }),
            finding: match (alerts, expires_in) {
                (None, _) => unasked,
                (_, None) => "no probe watches the load balancer's certificate".to_owned(),
                (_, Some(left)) => format!("the earliest expiry is in {}", span(left.max(0.0))),
            },
            remedy: "renew the certificate, and reload the load balancer: \
                     docs/runbooks/rotate-keys.md"
                .into(),
        },
    ]
}

/// Formats a number without decimals.
fn whole(figure: f64) -> String {
    format!("{figure:.0}")
}
