//! `stemedb restore`: restores a node from the backups of a cluster.

use api_types::time::TimeEdge;
use jiff::Timestamp;
use model::Stamp;
use node::serve::{RestoreOrder, RestoreReport};
use node::settings::{GivenFlags, Settings};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless};
use terminal::time_flags;

/// The options of a restore.
#[derive(Clone, Debug, clap::Args)]
pub struct RestoreCommand {
    /// The location of the backups: a folder, or s3://bucket/folder with AWS_ACCESS_KEY_ID and
    /// related variables
    #[arg(long, value_name = "ADDRESS")]
    pub from: String,
    /// Leaves out records received later: a time like 2026-12-17T09:30:00Z, the end of a day in the
    /// local time zone, or a `received_at`
    #[arg(long, value_name = "TIME", value_parser = moment)]
    pub until: Option<Stamp>,
    /// Restores the point in time that was pinned under this name; see `backup list`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["until", "nodes"])]
    pub pin: Option<String>,
    /// The id of the cluster, or a prefix of it, if the location holds backups of several
    #[arg(long, value_name = "ID")]
    pub cluster: Option<String>,
    /// Restores only the backups of these nodes, comma-separated. NODE/SNAPSHOT names an earlier
    /// backup
    #[arg(
        long,
        value_name = "NODE",
        value_delimiter = ',',
        conflicts_with = "cluster"
    )]
    pub nodes: Vec<String>,
    /// The settings of the new node; `--data-dir` is usually enough
    #[command(flatten)]
    pub flags: GivenFlags,
}

/// A function that restores a node from backups, and reports progress to a callback.
pub type NodeRestorer =
    fn(Settings, &RestoreOrder, &mut dyn FnMut(&str)) -> Result<RestoreReport, CommandFailure>;

impl RestoreCommand {
    /// Loads the settings, restores the node with `restore`, and prints the report.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the folder is not empty, a backup is damaged, or something cannot be
    /// read or written. [`CommandFailure::Incomplete`] if the node was made, but lacks records.
    pub fn run(
        &self,
        restore: NodeRestorer,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let settings = crate::node::config::load(&self.flags)?.settings;
        let folder = settings.data_dir.display().to_string();
        let key = settings.cluster_key_file.clone();
        if let Some(until) = self.until {
            let until = time(until.ms());
            console.note(format_args!("restoring what was received until {until}"));
        }
        let bar = console.progress.then(indicatif::ProgressBar::new_spinner);
        let mut progress = |what: &str| match &bar {
            Some(bar) => {
                bar.set_message(what.to_owned());
                bar.tick();
            }
            None => console.note(what),
        };
        let restored = restore(
            settings,
            &RestoreOrder {
                from: self.from.clone(),
                until: self.until,
                pin: self.pin.clone(),
                cluster: self.cluster.clone(),
                nodes: self.nodes.clone(),
            },
            &mut progress,
        );
        bar.iter()
            .for_each(indicatif::ProgressBar::finish_and_clear);
        let mut report = restored?;
        report.backups.sort_by_key(|(_, taken_at_ms)| *taken_at_ms);
        if console.is_json {
            console.json(&as_json(&report))?;
        } else {
            show(&report, console)?;
            let key = key.map_or_else(String::new, |file| {
                format!(" --cluster-key-file {}", file.display())
            });
            console.line(format_args!(
                "start it with: stemedb serve --data-dir {folder}{key}"
            ))?;
        }
        if report.gaps.is_empty() {
            return Ok(());
        }
        Err(CommandFailure::Incomplete(format!(
            "the restore is incomplete: {}. The node in {folder} has all that the backups hold; \
             docs/runbooks/disaster-recovery.md says how to add the rest",
            harmless(&report.gaps.join("; "))
        )))
    }
}

fn as_json(report: &RestoreReport) -> Value {
    let backups = (report.backups.iter())
        .map(|(node, taken_at_ms)| json!({"node_id": node, "taken_at_ms": taken_at_ms}));
    json!({
        "is_complete": report.gaps.is_empty(),
        "gaps": report.gaps,
        "node_id": report.node,
        "nodes": report.backups.len(),
        "taken_at_ms": complete_until(&report.backups, &report.removed),
        "records": report.records,
        "erased": report.erased,
        "damaged": report.damaged,
        "cluster_id": report.cluster,
        "format_version": report.format_version,
        "access_keys": report.access_keys.map(|(count, _)| count),
        "left_out": report.left_out,
        "until": report.until.map(|until| until.to_string()),
        "backups": backups.collect::<Vec<_>>(),
    })
}

/// Prints the report for people, beginning with what the restore lacks.
fn show(report: &RestoreReport, console: &mut CommandConsole<'_>) -> std::io::Result<()> {
    for gap in &report.gaps {
        let line = format!("✗ the restore is incomplete: {}", harmless(gap));
        console.line(console.paint(TextTone::Bad, &line))?;
    }
    let nodes = report.backups.len();
    console.line(format_args!(
        "{:>14} {}, from the backups of {}",
        grouped(report.records),
        if report.records == 1 {
            "record"
        } else {
            "records"
        },
        counted(nodes as u64, "node")
    ))?;
    console.line(format_args!("{:>14} erased", grouped(report.erased)))?;
    if let Some(cluster) = &report.cluster {
        console.line(format_args!(
            "the backups are of cluster {}; the new node has format version {}",
            harmless(cluster),
            report.format_version
        ))?;
    }
    if report.gaps.is_empty() {
        let taken_at_ms = complete_until(&report.backups, &report.removed);
        console.line(extent(taken_at_ms, report.until))?;
    }
    if nodes > 1 {
        console.line(console.paint(TextTone::Dim, "the newest backup of each node:"))?;
        for (node, taken_at_ms) in &report.backups {
            let is_removed = report.removed.contains(node);
            let remark = if is_removed { "  (removed)" } else { "" };
            console.line(format_args!("  {node}  {}{remark}", time(*taken_at_ms)))?;
        }
    }
    if report.damaged > 0 {
        let line = format!(
            "the backed-up logs had {}; intact copies were used where there are any",
            counted(report.damaged, "damaged part")
        );
        console.line(console.paint(TextTone::Warning, &line))?;
    }
    for line in &report.left_out {
        console.line(console.paint(TextTone::Warning, &harmless(line)))?;
    }
    let (tone, line) = access(report.access_keys);
    console.line(console.paint(tone, &line))
}

/// Describes who may access the restored node. `keys` is the number of access keys and the time of
/// their backup, or `None` if the backups do not say.
fn access(keys: Option<(u64, u64)>) -> (TextTone, String) {
    match keys {
        None => (
            TextTone::Warning,
            "the new node is open: these backups do not say whether there were access keys. Make \
             the first one before clients reach it: `stemedb key add operators --root`"
                .to_owned(),
        ),
        Some((0, at_ms)) => (
            TextTone::Dim,
            format!(
                "the new node is open, as its cluster was at {}, when it had no access keys",
                time(at_ms)
            ),
        ),
        Some((count, at_ms)) => (
            TextTone::Good,
            format!(
                "access keys are still required: {count} restored, with their limits and \
                 revocations until {}",
                time(at_ms)
            ),
        ),
    }
}

/// The time up to which the restore is complete: the oldest of the members' latest backups. A lost
/// node counts as a member until it is removed or replaced.
fn complete_until(backups: &[(String, u64)], removed: &BTreeSet<String>) -> u64 {
    let by_age = backups
        .iter()
        .map(|(node, at)| (removed.contains(node), *at));
    by_age.min().map_or(0, |(_, at)| at)
}

/// Describes up to when the restored data is complete: `taken_at_ms`, or `until` if that is
/// earlier.
fn extent(taken_at_ms: u64, until: Option<Stamp>) -> String {
    match until {
        Some(until) if until.ms() <= taken_at_ms => {
            format!(
                "restored all writes received until {}, and nothing later",
                time(until.ms())
            )
        }
        Some(until) => format!(
            "restored all writes acknowledged until {}; writes may be missing from then to {}",
            time(taken_at_ms),
            time(until.ms())
        ),
        None => format!(
            "restored all writes acknowledged until {}; later writes may be missing",
            time(taken_at_ms)
        ),
    }
}

pub(super) fn time(ms: u64) -> String {
    let time = i64::try_from(ms)
        .ok()
        .and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.unwrap_or_default()
        .strftime("%F %T%.f UTC")
        .to_string()
}

/// Parses `--until`: a stamp, a time (the end of its millisecond) or a day (its end).
pub(super) fn moment(text: &str) -> Result<Stamp, String> {
    const EXPECTED: &str = "a time like 2026-12-17T09:30:00Z, a day like 2026-12-17, or a \
                            `received_at` like 1785000000000.0";
    let Ok(text) = time_flags::for_stamp_parameter(text);
    let text = text.as_str();
    let stamp = text.parse().ok().or_else(|| {
        let ms = text.parse::<Timestamp>().ok()?.as_millisecond();
        Some(Stamp::end_of_ms(u64::try_from(ms).ok()?))
    });
    let stamp = stamp.or_else(|| {
        // A day means the end of that day, as for `as_of`.
        let end = time_flags::local_moment(text, TimeEdge::Last)?;
        Some(Stamp::end_of_ms(end.ms()))
    });
    let stamp: Stamp = stamp.ok_or_else(|| EXPECTED.to_owned())?;
    model::Timestamp::meant_by(stamp.ms()).map_err(|other| format!("{EXPECTED}; {other}"))?;
    Ok(stamp)
}

#[test]
fn a_point_in_time_is_a_time_or_a_stamp() {
    assert_eq!(moment("1970-01-01T00:00:01Z"), Ok(Stamp::end_of_ms(1_000)));
    assert_eq!(moment("1000.3"), Ok(Stamp::new(1_000, 3).unwrap()));
    let next_day = time_flags::since("2026-12-23").unwrap();
    assert_eq!(
        moment("22.12.2026"),
        Ok(Stamp::end_of_ms(next_day.ms() - 1))
    );
    assert!(moment("soon").is_err());
    assert!(
        moment("1785000000.25")
            .unwrap_err()
            .contains("looks like seconds")
    );
}

#[test]
fn a_restore_says_up_to_when_it_has_everything() {
    let backups = [("gone", 1), ("a", 5), ("b", 7)].map(|(node, at)| (node.to_owned(), at));
    assert_eq!(complete_until(&backups, &BTreeSet::new()), 1);
    assert_eq!(complete_until(&backups, &["gone".to_owned()].into()), 5);

    let extent_text = |until: Option<u64>| extent(1_785_000_050_000, until.map(Stamp::end_of_ms));
    assert!(extent_text(None).starts_with(
        "restored all writes acknowledged until 2026-07-25 17:20:50 UTC; later writes"
    ));
    assert_eq!(
        extent_text(Some(1_785_000_000_500)),
        "restored all writes received until 2026-07-25 17:20:00.5 UTC, and nothing later"
    );
    assert!(
        extent_text(Some(1_785_000_060_000))
            .ends_with("may be missing from then to 2026-07-25 17:21:00 UTC")
    );
}
