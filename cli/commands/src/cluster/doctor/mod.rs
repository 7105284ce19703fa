//! `stemedb cluster doctor`: whether a cluster is fit for production, as a score, with a remedy for
//! each problem.
//!
//! It fetches the cluster status from one node, metrics from every node, and firing alerts from
//! Prometheus. It changes nothing.

mod checks;
mod scrape;

use api_types::admin::{
    ClusterGlance, NodeReport, NodeReports, ReportedFinding, StatusReport, SurvivedFailures,
};
use checks::{CheckVerdict, DoctorCheck, FiringAlert, score};
use scrape::ScrapedMetrics;
use serde_json::{Value, json};
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::get;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Timeout of a request to another node or to Prometheus.
const NODE_DEADLINE: Duration = Duration::from_secs(5);
/// The Prometheus query for the seconds until the first certificate expires. It relies on the
/// probes in deploy/prometheus.
const EXPIRY: &str = "min(probe_ssl_earliest_cert_expiry - time())";

/// Checks the health of the cluster and of each node.
#[derive(Clone, Debug, clap::Args)]
pub struct DoctorCommand {
    /// Fails if the score, 0 to 100, is below this
    #[arg(long, value_name = "SCORE", value_parser = clap::value_parser!(u32).range(0..=100))]
    pub min: Option<u32>,
    /// A Prometheus server that monitors the cluster, for firing alerts and certificate expiry
    #[arg(long, value_name = "URL")]
    pub prometheus: Option<String>,
    /// Also shows the checks that passed
    #[arg(long)]
    pub all: bool,
}

/// The results of the checks on the cluster or on one node.
#[derive(Debug)]
struct CheckedSubject {
    name: String,
    checks: Vec<DoctorCheck>,
    /// True if the node refused to serve its metrics without a suitable access key.
    needs_key: bool,
}

impl DoctorCommand {
    /// Runs the checks, and prints the problems and the overall score, which is the lowest score of
    /// the cluster or any node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the score is below `--min`, or the node does not respond.
    pub fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let (subjects, survives) = self.examine(admin)?;
        let lowest = subjects
            .iter()
            .map(|subject| score(&subject.checks))
            .min()
            .unwrap_or(0);
        if console.is_json {
            let subjects: Vec<_> = subjects.iter().map(CheckedSubject::to_json).collect();
            console.json(&json!({"score": lowest, "subjects": subjects, "survives": survives}))?;
        } else {
            if let Some(SurvivedFailures { summary, .. }) = &survives {
                console.line(format_args!("the cluster survives {}", harmless(summary)))?;
            }
            print(&subjects, lowest, self.all, console)?;
        }
        match self.min.filter(|min| lowest < *min) {
            Some(min) => Err(CommandFailure::Failed(format!(
                "the score is {lowest}, below the required {min}"
            ))),
            None => Ok(()),
        }
    }

    fn examine(
        &self,
        admin: &NodeClient,
    ) -> Result<(Vec<CheckedSubject>, Option<SurvivedFailures>), CommandFailure> {
        let figures: StatusReport = get(admin, "/v1/admin/status")?;
        let admin = &admin.pinned();
        let NodeReports { nodes } = get(admin, "/v1/admin/nodes")?;
        let findings = figures.findings.ok_or_else(|| {
            CommandFailure::Failed(
                "this node's release does not report findings: ask a node that was upgraded"
                    .to_owned(),
            )
        })?;
        let cluster = figures.cluster.ok_or_else(|| {
            CommandFailure::Failed("the node has not joined a cluster yet".to_owned())
        })?;
        let scrapes: Vec<_> = nodes.iter().map(|node| scrape(node, admin)).collect();
        let (alerts, expires_in) = match &self.prometheus {
            None => (None, None),
            Some(url) => {
                let prometheus = NodeClient::with_deadline(url, NODE_DEADLINE)?;
                (Some(firing(&prometheus)?), expiry(&prometheus)?)
            }
        };
        let subjects = judged(
            (&cluster, &findings),
            &nodes,
            &scrapes,
            (alerts.as_deref(), expires_in),
        );
        Ok((subjects, cluster.survives))
    }
}

/// Fetches a node's metrics. `None` if the node is unreachable or responds with an error.
fn scrape(node: &NodeReport, admin: &NodeClient) -> Option<ScrapedMetrics> {
    let client = match &node.addresses.client {
        _ if node.is_self => admin.clone(),
        address => admin.of_neighbour(address.as_deref()?, Some(NODE_DEADLINE)),
    };
    let reply = client.get("/metrics", &[]).ok()?;
    match reply.status {
        200 => Some(ScrapedMetrics::parse(&String::from_utf8_lossy(&reply.body))),
        // The access key in a node's data folder is valid only on that node, so others may refuse
        // it.
        401 | 403 => {
            let ready = client.get("/v1/ready", &[]).ok()?;
            Some(ScrapedMetrics::without_key(ready.status == 200))
        }
        _ => None,
    }
}

/// Fetches the firing StemeDB alerts from Prometheus.
fn firing(prometheus: &NodeClient) -> Result<Vec<FiringAlert>, CommandFailure> {
    let answer = prometheus.get("/api/v1/alerts", &[])?.taken()?;
    let alerts = answer
        .pointer("/data/alerts")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    let text = |alert: &Value, path: &str| {
        alert
            .pointer(path)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    let fire = alerts
        .iter()
        .filter(|alert| text(alert, "/state") == "firing");
    let alerts = fire.map(|alert| FiringAlert {
        name: text(alert, "/labels/alertname"),
        is_page: text(alert, "/labels/severity") == "page",
    });
    Ok(alerts
        .filter(|alert| alert.name.starts_with("StemeDB"))
        .collect())
}

/// Seconds until the first certificate expires. `None` if Prometheus monitors no certificate.
fn expiry(prometheus: &NodeClient) -> Result<Option<f64>, CommandFailure> {
    let answer = prometheus
        .get("/api/v1/query", &[("query", EXPIRY.to_owned())])?
        .taken()?;
    Ok(answer
        .pointer("/data/result/0/value/1")
        .and_then(|value| value.as_str()?.parse().ok()))
}

fn judged(
    (cluster, findings): (&ClusterGlance, &[ReportedFinding]),
    nodes: &[NodeReport],
    scrapes: &[Option<ScrapedMetrics>],
    (alerts, expires_in): (Option<&[FiringAlert]>, Option<f64>),
) -> Vec<CheckedSubject> {
    let answering: Vec<_> = scrapes.iter().flatten().collect();
    let mut whole = checks::of_cluster(cluster, nodes, &answering);
    whole.extend(cluster.survives.as_ref().and_then(checks::of_zones));
    whole.extend(checks::of_watchers(alerts, expires_in));
    let about = |node: Option<&String>| {
        let about = findings
            .iter()
            .filter(|finding| finding.node_id.as_ref() == node);
        about.cloned().collect::<Vec<_>>()
    };
    checks::add_findings(&mut whole, about(None));
    let each = nodes.iter().zip(scrapes).map(|(node, scrape)| {
        let unreached = || checks::unreached(node.addresses.client.as_deref());
        let mut checks = scrape.as_ref().map_or_else(unreached, checks::of_node);
        checks::add_findings(&mut checks, about(Some(&node.node_id)));
        CheckedSubject {
            name: harmless(&node.node_id),
            checks,
            needs_key: scrape.as_ref().is_some_and(|scrape| scrape.needs_key),
        }
    });
    std::iter::once(CheckedSubject {
        name: "cluster".to_owned(),
        checks: whole,
        needs_key: false,
    })
    .chain(each)
    .collect()
}

impl CheckedSubject {
    fn to_json(&self) -> Value {
        let check = |check: &DoctorCheck| {
            let (verdict, remedy) = match check.verdict {
                CheckVerdict::Good => ("good", None),
                CheckVerdict::Fair => ("fair", Some(&check.remedy)),
                CheckVerdict::Poor => ("poor", Some(&check.remedy)),
                CheckVerdict::Unknown => ("unknown", None),
            };
            json!({
                "name": check.name,
                "verdict": verdict,
                "points": check.points(),
                "points_max": check.points_max,
                "finding": check.finding,
                "remedy": remedy,
            })
        };
        let checks: Vec<_> = self.checks.iter().map(check).collect();
        json!({
            "name": self.name,
            "score": score(&self.checks),
            "checks": checks,
            "needs_key": self.needs_key,
        })
    }
}

fn print(
    subjects: &[CheckedSubject],
    lowest: u32,
    all: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut table = console.table(&["Who", "Check", "Points", "Finding", "What to do"]);
    let mut rows = 0;
    for CheckedSubject { name, checks, .. } in subjects {
        for check in checks {
            let (points, remedy) = match check.verdict {
                CheckVerdict::Good | CheckVerdict::Unknown if !all => continue,
                CheckVerdict::Unknown => ("–".to_owned(), ""),
                CheckVerdict::Good => (format!("{} of {}", check.points(), check.points_max), ""),
                CheckVerdict::Fair | CheckVerdict::Poor => (
                    format!("{} of {}", check.points(), check.points_max),
                    check.remedy.as_ref(),
                ),
            };
            table.add_row([
                name,
                check.name.as_ref(),
                &points,
                &harmless(&check.finding),
                remedy,
            ]);
            rows += 1;
        }
    }
    if rows > 0 {
        console.line(table.trim_fmt())?;
    }
    let unread = subjects.iter().filter(|subject| subject.needs_key);
    let unread: Vec<_> = unread.map(|subject| subject.name.as_str()).collect();
    if !unread.is_empty() {
        console.line(format_args!(
            "scored by readiness and findings alone: {}. Their metrics need a key with --operate: \
             pass it with --access-key",
            unread.join(", ")
        ))?;
    }
    let scores = subjects
        .iter()
        .map(|subject| format!("{} {}", subject.name, score(&subject.checks)));
    let scores = scores.collect::<Vec<_>>().join(", ");
    let tone = if lowest == 100 {
        TextTone::Good
    } else {
        TextTone::Strong
    };
    let score = console.paint(tone, &format!("score {lowest} of 100"));
    Ok(console.line(format_args!("{score}: {scores}"))?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::tests::{NAMES, cluster, findings, gone, node, shown};
    use stemedb_client::typed::understood;

    const WELL: &str = "stemedb_ready 1\nstemedb_disk_size_bytes{part=\"log\"} \
                        100\nstemedb_disk_free_bytes{part=\"log\"} \
                        50\nstemedb_clock_offset_seconds -0.002\nprocess_max_fds \
                        65536\nstemedb_damaged_records 0\nstemedb_backup_age_seconds \
                        4\nstemedb_cluster_key{use=\"used\",key=\"a\"} 1\nstemedb_repair_paused \
                        0\nstemedb_wal_fsync_latency_seconds_bucket{le=\"0.01\"} \
                        500\nstemedb_wal_fsync_latency_seconds_count 500\n";

    /// Placeholder for the metrics of a node that requires an access key.
    const REFUSED: &str = "401";

    fn report_text(
        cluster: Value,
        nodes: &[Value],
        metrics: &[Option<&str>],
        alerts: Option<&[FiringAlert]>,
    ) -> String {
        let findings = findings(nodes);
        let nodes: Vec<NodeReport> = nodes
            .iter()
            .map(|node| understood(node.clone()).unwrap())
            .collect();
        let scrapes: Vec<_> = metrics
            .iter()
            .map(|text| match *text {
                Some(REFUSED) => Some(ScrapedMetrics::without_key(true)),
                text => text.map(ScrapedMetrics::parse),
            })
            .collect();
        let subjects = judged(
            (&understood(cluster).unwrap(), &findings),
            &nodes,
            &scrapes,
            (alerts, alerts.map(|_| 9e6)),
        );
        let lowest = subjects
            .iter()
            .map(|subject| score(&subject.checks))
            .min()
            .unwrap();
        shown(|console| {
            print(&subjects, lowest, false, console).unwrap();
            Ok(())
        })
    }

    #[test]
    fn a_cluster_that_is_well_gets_all_points() {
        let printed = report_text(
            cluster(),
            &[node(0), node(1), node(2)],
            &[Some(WELL); 3],
            Some(&[]),
        );
        let all = NAMES.map(|name| format!("{name} 100")).join(", ");
        assert_eq!(printed, format!("score 100 of 100: cluster 100, {all}\n"));
    }

    #[test]
    fn a_node_that_asks_for_a_key_is_not_called_silent() {
        let metrics = [Some(WELL), Some(REFUSED), Some(REFUSED)];
        let printed = report_text(cluster(), &[node(0), node(1), node(2)], &metrics, None);
        let unread = format!(
            "alone: {}, {}. Their metrics need a key",
            NAMES[1], NAMES[2]
        );
        assert!(printed.contains(&unread), "{printed}");
        assert!(printed.contains("\nscore 100 of 100"), "{printed}");
    }

    #[test]
    fn each_problem_is_shown_with_its_remedy() {
        let full = WELL
            .replace("{part=\"log\"} 50", "{part=\"log\"} 5")
            .replace("_age_seconds 4", "_age_seconds 400");
        let mut cluster = cluster();
        cluster["nodes_up"] = 2.into();
        let fires = [FiringAlert {
            name: "StemeDBNodeDown".to_owned(),
            is_page: true,
        }];
        let printed = report_text(
            cluster,
            &[node(0), node(1), gone(2, "down")],
            &[Some(WELL), Some(&full), None],
            Some(&fires),
        );
        expect_test::expect_file!["snapshots/report.txt"].assert_eq(&printed);
    }
}
