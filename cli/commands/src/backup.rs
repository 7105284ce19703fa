//! `stemedb backup`: copies a node's new data to its backups, and lists and pins backups.

use crate::node_failure;
use crate::restore::{moment, time};
use api_types::admin::BackupSummary;
use clap::builder::NonEmptyStringValueParser;
use model::Stamp;
use node::serve::{BackupLocation, BackupPin, RestorePoint};
use serde_json::json;
use std::path::PathBuf;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};
use terminal::waiting::WaitNotice;

/// Backs up the new part of a node's log now, or works on the backups that exist.
#[derive(Clone, Debug, clap::Args)]
pub struct BackupCommand {
    /// Without a subcommand, the node makes a backup.
    #[command(subcommand)]
    pub stored: Option<StoredBackups>,
}

/// The subcommands that work on a backup location, and need no node.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum StoredBackups {
    /// Lists the pins and the daily backups that can be restored
    List(LocationFlags),
    /// Keeps a cluster's backups of one point in time under a name, until they are unpinned
    Pin {
        /// The pin and its location
        #[command(flatten)]
        pin: PinFlags,
        /// The time to pin, such as one from `backup list`; by default the present
        #[arg(long, value_name = "TIME", value_parser = moment)]
        at: Option<Stamp>,
    },
    /// Removes a pin, so that its backups expire
    Unpin(PinFlags),
}

/// Names a backup location.
#[derive(Clone, Debug, clap::Args)]
pub struct LocationFlags {
    /// The location of the backups: a folder, or s3://bucket/folder
    #[arg(long, value_name = "ADDRESS")]
    from: String,
    /// The file with the keys of encrypted backups
    #[arg(long, value_name = "FILE", env = "STEMEDB_BACKUP_KEY_FILE")]
    backup_key_file: Option<String>,
}

/// Names a pin.
#[derive(Clone, Debug, clap::Args)]
pub struct PinFlags {
    /// The name of the pin
    name: String,
    #[command(flatten)]
    location: LocationFlags,
    /// The id of the cluster, or a prefix of it, if the location holds backups of several
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    cluster: Option<String>,
}

/// Requests a backup through the admin listener, and waits for it to finish.
pub(crate) fn make(
    admin: &NodeClient,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let done = admin
        .post("/v1/admin/backup", &[], "application/json", b"")?
        .taken()?;
    if console.is_json {
        return Ok(console.json(&done)?);
    }
    let backup: BackupSummary = understood(done)?;
    let line = format!(
        "{} in {}, {} copied",
        counted(backup.records, "record"),
        backup.address,
        counted(backup.bytes_copied, "byte")
    );
    console.line(console.paint(TextTone::Good, &line))?;
    if let Some(why) = backup.incomplete {
        console.line(console.paint(TextTone::Warning, &harmless(&why)))?;
    }
    Ok(())
}

impl StoredBackups {
    /// Lists, pins or unpins, and prints the result.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the location cannot be used, or the pin or cluster is not clear.
    pub fn run(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        let _notice = WaitNotice::start("the backup location");
        match self {
            Self::List(location) => {
                let points = location.open()?.points().map_err(node_failure)?;
                Ok(list(&points, console)?)
            }
            Self::Pin { pin, at } => {
                let location = pin.location.open()?;
                let pinned = location.pin(&pin.name, pin.cluster.as_deref(), at.map(Stamp::ms));
                let (pinned, point) = pinned.map_err(node_failure)?;
                Ok(show_pin("pinned", &pinned, Some(&point), console)?)
            }
            Self::Unpin(pin) => {
                let location = pin.location.open()?;
                let unpinned = location.unpin(&pin.name, pin.cluster.as_deref());
                let unpinned = unpinned.map_err(node_failure)?;
                Ok(show_pin("unpinned", &unpinned, None, console)?)
            }
        }
    }
}

impl LocationFlags {
    fn open(&self) -> Result<BackupLocation, CommandFailure> {
        // A variable that is set to nothing names no file.
        let key_file = self.backup_key_file.as_ref().filter(|it| !it.is_empty());
        BackupLocation::open(&self.from, key_file.map(PathBuf::from).as_deref())
            .map_err(node_failure)
    }
}

/// Prints a pin, and warns of what its `point` is known to lack.
fn show_pin(
    verb: &str,
    pin: &BackupPin,
    point: Option<&RestorePoint>,
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    let missing = point.and_then(|point| point.partitions_not_backed_up);
    let until_ms = point.and_then(|point| point.has_writes_until_ms);
    if until_ms.is_some() {
        console.note(
            "the pin lacks a node's latest writes until that node's next backup; a running node \
             makes one soon, and `stemedb backup` makes one now",
        );
    }
    if console.is_json {
        return console.json(&json!({
            "pin": pin.name,
            "cluster_id": pin.cluster,
            "at_ms": pin.at_ms,
            "partitions_not_backed_up": missing,
            "has_writes_until_ms": until_ms,
        }));
    }
    console.line(format_args!(
        "{verb} {}: cluster {} as of {}",
        harmless(&pin.name),
        harmless(&pin.cluster),
        time(pin.at_ms)
    ))?;
    if let Some(count @ 1..) = missing {
        let gap = format!(
            "the pinned backups are incomplete: they lack {}",
            counted(count as u64, "partition")
        );
        console.line(console.paint(TextTone::Warning, &gap))?;
    }
    Ok(())
}

fn list(points: &[RestorePoint], console: &mut CommandConsole<'_>) -> std::io::Result<()> {
    if console.is_json {
        let describe = |point: &RestorePoint| {
            json!({
                "cluster_id": point.cluster,
                "at_ms": point.at_ms,
                "pin": point.pin,
                "snapshots": point.snapshots,
                "partitions_not_backed_up": point.partitions_not_backed_up,
                "has_writes_until_ms": point.has_writes_until_ms,
            })
        };
        return console.json(&json!({"points": Vec::from_iter(points.iter().map(describe))}));
    }
    let clusters = Vec::from_iter(points.chunk_by(|one, next| one.cluster == next.cluster));
    for points in &clusters {
        let cluster = points.first().and_then(|point| point.cluster.as_deref());
        let heading = format!("cluster {}", harmless(cluster.unwrap_or("without an id")));
        console.line(console.paint(TextTone::Strong, &heading))?;
        let mut table = console.table(&["Restore with", "Time", "Nodes", "Partitions"]);
        for point in *points {
            table.add_row(row(point, cluster.filter(|_| clusters.len() > 1)));
        }
        console.line(table.trim_fmt())?;
    }
    let hint = "`restore --until` also takes any time in between. This list does not read the \
                records: `record verify --backup` does.";
    console.line(console.paint(TextTone::Dim, hint))
}

/// The table's row for a point. `cluster` is given if the location has several.
fn row(point: &RestorePoint, cluster: Option<&str>) -> [String; 4] {
    let cluster = cluster.map_or_else(String::new, |id| format!("--cluster {} ", harmless(id)));
    let option = match &point.pin {
        Some(name) => format!("{cluster}--pin {}", harmless(name)),
        None => format!("{cluster}--until {}", point.at_ms),
    };
    let partitions = match point.partitions_not_backed_up {
        None => "unknown".to_owned(),
        Some(0) => "all".to_owned(),
        Some(count) => format!("incomplete: {count} missing"),
    };
    let when = match point.has_writes_until_ms {
        Some(ms) => format!("{}, but writes only until {}", time(point.at_ms), time(ms)),
        None => time(point.at_ms),
    };
    [option, when, point.snapshots.len().to_string(), partitions]
}
