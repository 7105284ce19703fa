//! A cluster and a node at a glance, problems first.

use crate::node::list;
use crate::node::list::shortfall;
use api_types::admin::{
    ClusterGlance, NodeReport, ReportedFinding, ReportedSeverity, ServedHomes, StatusReport,
};
use serde_json::Value;
use std::io;
use stemedb_client::typed::ReadyAnswer;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless};

/// The parsed status of a node, and of its cluster as that node sees it.
#[derive(Debug)]
pub(crate) struct SeenCluster {
    pub(crate) url: String,
    pub(crate) health: Value,
    pub(crate) is_ready: bool,
    pub(crate) ready: ReadyAnswer,
    pub(crate) figures: Result<StatusReport, CommandFailure>,
    /// The queried node's status as raw JSON, so that fields added by later releases can be shown
    /// too.
    pub(crate) own: Value,
    pub(crate) nodes: Vec<NodeReport>,
}

impl SeenCluster {
    /// Prints the status of the cluster, then that of the queried node.
    pub(crate) fn print(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        self.print_cluster(console)?;
        self.print_node(console)
    }

    /// Prints the findings, the cluster summary, and the table of nodes if there are several.
    pub(crate) fn print_cluster(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        let figures = self.figures.as_ref().ok();
        match figures.map_or(&self.ready.findings, |figures| &figures.findings) {
            Some(findings) => self.print_findings(findings, console)?,
            None => self.print_failing_parts(console)?,
        }
        let cluster = figures.and_then(|figures| Some((figures.cluster.as_ref()?, figures.works)));
        cluster.map_or(Ok(()), |(cluster, works)| {
            print_cluster(cluster, works, console)
        })?;
        if self.nodes.len() > 1 {
            list::print(&self.nodes, console)
        } else {
            Ok(())
        }
    }

    /// Prints each finding, with what still works and the remedy.
    fn print_findings(
        &self,
        findings: &[ReportedFinding],
        console: &mut CommandConsole<'_>,
    ) -> io::Result<()> {
        for finding in findings {
            let (tone, mark) = match finding.severity {
                ReportedSeverity::Note => (TextTone::Dim, "·"),
                ReportedSeverity::NeedsAttention => (TextTone::Warning, "✗"),
                ReportedSeverity::RefusesTraffic => (TextTone::Bad, "✗"),
            };
            let line = console.paint(tone, &format!("{mark} {}", sentence(finding)));
            console.line(line)?;
            let meanwhile = harmless(&finding.meanwhile);
            let remedy = harmless(&finding.remedy);
            let line = console.paint(
                TextTone::Dim,
                &format!("    works meanwhile: {meanwhile}\n    what helps: {remedy}"),
            );
            console.line(line)?;
        }
        let (tone, well) = match self.figures {
            _ if !findings.is_empty() => return Ok(()),
            _ if !self.is_ready => (TextTone::Bad, "✗ this node is not ready"),
            Ok(_) => (TextTone::Good, "✓ all is well"),
            Err(_) => (
                TextTone::Warning,
                "✓ this node is healthy; its cluster was not checked",
            ),
        };
        let line = console.paint(tone, well);
        console.line(line)
    }

    /// Prints the failing readiness checks of a node whose release reports no findings.
    fn print_failing_parts(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        for part in self.ready.parts.iter().filter(|part| !part.ok) {
            let line = format!(
                "✗ this node is not ready: {}: {}",
                harmless(&part.name),
                harmless(&part.detail)
            );
            let line = console.paint(TextTone::Bad, &line);
            console.line(line)?;
        }
        let line = "! this node's release cannot report other problems: docs/runbooks/upgrade.md";
        let line = console.paint(TextTone::Warning, line);
        console.line(line)
    }

    fn print_node(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        let heading = console.paint(TextTone::Strong, "node");
        // `/v1/health` says "healthy" for as long as the process answers.
        let mut health = self.health.clone();
        if let Some(status) = health.get_mut("status").filter(|_| !self.is_ready) {
            *status = "not ready".into();
        }
        console.line(format_args!("{heading}  {}  {}", self.url, words(&health)))?;
        for part in &self.ready.parts {
            let (tone, mark) = if part.ok {
                (TextTone::Good, "✓")
            } else {
                (TextTone::Bad, "✗")
            };
            let mark = console.paint(tone, mark);
            console.line(format_args!(
                "  {mark} {:<8} {}",
                harmless(&part.name),
                harmless(&part.detail)
            ))?;
        }
        match &self.figures {
            Ok(_) => {
                let own = self.own.as_object().into_iter().flatten();
                let is_figure =
                    |value: &Value| !(value.is_array() || value.is_object() || value.is_null());
                for (name, value) in own.filter(|(_, value)| is_figure(value)) {
                    // Say "here", because in a cluster this node holds only some of the records.
                    let name = match name.as_str() {
                        "records" => "records here".to_owned(),
                        name => name.replace('_', " "),
                    };
                    console.line(format_args!("    {name:<17} {}", plain(value)))?;
                }
                Ok(())
            }
            Err(why) => {
                let note = console.paint(
                    TextTone::Dim,
                    &format!("no figures from the admin listener: {why}"),
                );
                console.line(note)
            }
        }
    }
}

fn print_cluster(
    cluster: &ClusterGlance,
    works: Option<ServedHomes>,
    console: &mut CommandConsole<'_>,
) -> io::Result<()> {
    let heading = console.paint(TextTone::Strong, "cluster");
    let name = cluster
        .cluster_id
        .as_deref()
        .map_or_else(|| "without a name".to_owned(), harmless);
    console.line(format_args!("{heading}  {name}"))?;
    let exactly = if cluster.under_replicated.is_exact {
        " (exact)"
    } else {
        ""
    };
    let works = works.map_or_else(|| "not reported".to_owned(), service);
    let rows = [
        ("works now", works),
        (
            "nodes up",
            format!("{} of {}", cluster.nodes_up, cluster.nodes),
        ),
        (
            "leader",
            cluster
                .leader
                .as_deref()
                .map_or_else(|| "none".to_owned(), harmless),
        ),
        ("epoch", cluster.epoch.to_string()),
        (
            "active version",
            cluster
                .active_version
                .map_or_else(|| "none".to_owned(), |version| version.to_string()),
        ),
        ("copies", cluster.copies.to_string()),
        (
            "under-replicated",
            format!("{}{exactly}", shortfall(cluster.under_replicated)),
        ),
        ("hints pending", grouped(cluster.hints_pending)),
        ("access", access(cluster).to_owned()),
    ];
    let survives = (cluster.survives.as_ref()).map(|it| ("survives", harmless(&it.summary)));
    let unchecked = "not checked: no upgraded node makes any, and the others do not report theirs";
    let backups = (cluster.are_backups_unchecked).then(|| ("backups", unchecked.to_owned()));
    rows.iter()
        .chain(&survives)
        .chain(&backups)
        .try_for_each(|(name, value)| console.line(format_args!("    {name:<17} {value}")))
}

/// Formats a finding, prefixed with its node's id unless the text already names it.
fn sentence(ReportedFinding { node_id, what, .. }: &ReportedFinding) -> String {
    match node_id.as_deref().filter(|node| !what.contains(node)) {
        Some(node) => harmless(&format!("node {node}: {what}")),
        None => harmless(what),
    }
}

/// Describes how many partitions can serve reads and writes.
fn service(works: ServedHomes) -> String {
    let share = |homes| match homes {
        0 => "none".to_owned(),
        some if some == works.homes => "all".to_owned(),
        some => format!("{some} of {} partitions", works.homes),
    };
    format!(
        "reads {}, writes {}",
        share(works.reads),
        share(works.writes)
    )
}

/// Describes the access control of the cluster.
fn access(cluster: &ClusterGlance) -> &'static str {
    match cluster.is_open {
        Some(false) => "by key",
        Some(true) => "open: every client has full access",
        None => "open: this release has no access keys",
    }
}

/// Formats the fields of a JSON object on one line, skipping nested objects.
fn words(object: &Value) -> String {
    let members = object.as_object().into_iter().flatten();
    let members = members.filter(|(name, value)| {
        !value.is_object() && !matches!(name.as_str(), "cluster_id" | "started_at")
    });
    members
        .map(|(name, value)| format!("{name} {}", plain(value)))
        .collect::<Vec<_>>()
        .join("  ")
}

fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => harmless(text),
        Value::Number(number) => number.as_u64().map_or_else(|| number.to_string(), grouped),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}
