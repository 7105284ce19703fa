//! `stemedb record export`: writes every record of the cluster as a signed envelope, one per line,
//! with the rulings that decide which of them count.
//!
//! The signed bytes are exported unchanged, so `stemedb import` can load them into any cluster.

mod differences;
mod lines;
mod part;
mod replaced;
mod selection;

use api_types::export::ExportNotice;
use flate2::Compression;
use flate2::write::GzEncoder;
use lines::{ExportLine, ExportLines, ExportWriter};
use part::ExportPart;
use std::io::{self, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use stemedb_client::retry::{Attempt, RetryPolicy, sleep};
use stemedb_client::{ClientError, NodeClient};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::text::counted;

/// Values of `--out` that mean standard output.
const STANDARD_OUTPUT: [&str; 2] = ["-", "/dev/stdout"];
/// Permissions of a new export file, before the umask. A replaced file keeps its permissions.
const MODE: u32 = 0o666;
/// The warning for an export from a node that cannot say what was erased.
const NO_ERASURES: &str = "this node runs an earlier release, so the export does not say what was \
                           erased, and an import into its copy may store that again";
/// How long the command waits for a cluster that has just lost a node, or has just started.
const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 6,
    wait_min: Duration::from_secs(1),
    wait_max: Duration::from_secs(2),
};

/// The records to export, and their destination.
#[derive(Clone, Debug, clap::Args)]
pub struct ExportCommand {
    /// The file to write, compressed if its name ends in .gz [default: standard output]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Skips damaged records instead of failing
    #[arg(long)]
    pub skip_damaged: bool,
    /// Writes no rulings, and no first and last line: every line is a record [default without
    /// --out]
    #[arg(long)]
    pub records_only: bool,
    /// Writes the rulings, and the first and last line, to standard output too
    #[arg(long, conflicts_with_all = ["records_only", "node_only"])]
    pub with_rulings: bool,
    /// Only the records that the node at --url stores, even if the others are down
    #[arg(long)]
    pub node_only: bool,
    /// Filters that select the records to export.
    #[command(flatten)]
    part: ExportPart,
}

impl ExportCommand {
    /// The command under its former name, whose users expect a record in every line.
    pub(crate) fn without_notices(self) -> Self {
        Self {
            records_only: !self.with_rulings,
            ..self
        }
    }

    /// Streams the records.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the export would be incomplete, or the output cannot be written.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let is_a_file = |path: &&Path| !STANDARD_OUTPUT.iter().any(|it| path.as_os_str() == *it);
        let file = self.out.as_deref().filter(is_a_file);
        // Programs that read the output of earlier releases expect a record in every line.
        let is_records_only = self.records_only || (file.is_none() && !self.with_rulings);
        let write = |out: &mut dyn Write| {
            let part = self.part.as_signed(client)?;
            let lines = self.open(client)?.inspect(warn_of_gaps);
            let mut writer = ExportWriter::new(out, is_records_only);
            match part.is_all() {
                true => writer.copy(lines)?,
                false => part.copy(client, lines, &mut writer)?,
            }
            Ok(writer.records())
        };
        let Some(path) = file else {
            write(console.out)?;
            if is_records_only && !self.records_only && !self.node_only {
                tell(
                    "this export has only records, so its import may give another table: add \
                     --with-rulings or --out, or --records-only to silence this",
                );
            }
            return Ok(());
        };
        let records = to_file(path, write)?;
        if console.for_person {
            let records = counted(records, "record");
            console.line(format_args!("{records} in {}", path.display()))?;
        }
        Ok(())
    }

    /// Requests the export. A node of an earlier release can export only its own records.
    fn open(&self, client: &NodeClient) -> Result<ExportLines<impl Read + use<>>, CommandFailure> {
        let of_node = Vec::from_iter(self.skip_damaged.then(|| ("damaged", "skip".to_owned())));
        if !self.node_only {
            let of_cluster = [of_node.as_slice(), &[("scope", "cluster".to_owned())]].concat();
            let with_erasures =
                [of_cluster.as_slice(), &[("erasures", "true".to_owned())]].concat();
            let open = || match client.stream("/v1/records", &with_erasures) {
                // Release 0.3.0 does not know that parameter.
                Err(ClientError::Problem { status: 400, .. }) => {
                    let opened = client.stream("/v1/records", &of_cluster);
                    opened.inspect(|_| tell(NO_ERASURES))
                }
                opened => opened,
            };
            let attempt = || match open() {
                busy @ Err(ClientError::Problem { status: 503, .. }) => Attempt::failed(busy, None),
                opened => Attempt::Final(opened),
            };
            match RETRIES.run(sleep, attempt) {
                Ok(body) => return Ok(ExportLines::of_cluster(body)),
                Err(ClientError::Problem { status: 400, .. }) => {
                    must_be_alone(client)?;
                    tell("this node runs an earlier release, and exports no rulings");
                }
                Err(error @ ClientError::Problem { status: 503, .. }) => {
                    return Err(CommandFailure::Failed(format!(
                        "the export would be incomplete: {error}. Try again when more nodes are \
                         up; --node-only exports what this node stores"
                    )));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(ExportLines::of_node(
            client.stream("/v1/records", &of_node)?,
        ))
    }
}

/// Fails unless the node is the only member of its cluster, and so stores all records. A query with
/// `consistency=all` counts the members in every release, and needs no operator's rights.
fn must_be_alone(client: &NodeClient) -> Result<(), CommandFailure> {
    let of_all = [("consistency", "all".to_owned()), ("limit", "1".to_owned())];
    let answer = client.get_in_turn("/v1/query", &of_all)?.taken();
    let members = answer.map(|answer| answer.pointer("/meta/copies_consulted")?.as_u64());
    let cluster = match members {
        Ok(Some(1)) => return Ok(()),
        Ok(Some(2..)) => "its cluster has other nodes".to_owned(),
        Ok(Some(0) | None) => "its cluster may have other nodes".to_owned(),
        Err(error) => format!("its cluster may have other nodes ({error})"),
    };
    Err(CommandFailure::Failed(format!(
        "the export would be incomplete: {} runs an earlier release, which exports only the \
         records that it stores, and {cluster}. Name an upgraded node with --url, or export from \
         every node with --node-only",
        client.url()
    )))
}

/// Says what the export lacks according to its first and its last line.
fn warn_of_gaps(line: &Result<ExportLine, CommandFailure>) {
    match line {
        Ok(ExportLine::Notice(ExportNotice::Begin(head))) if head.settings.is_none() => tell(
            "the access key reads only some prefixes, so the export lacks the rulings, what was \
             erased, and the records that all teams share",
        ),
        Ok(ExportLine::Notice(ExportNotice::End(counts))) if counts.damaged > 0 => {
            let damaged = counted(counts.damaged, "damaged record");
            tell(format_args!("the export lacks {damaged}"));
        }
        Ok(_) | Err(_) => {}
    }
}

/// Writes the export to a file that appears only when complete. Returns the number of records.
fn to_file(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> Result<u64, CommandFailure>,
) -> Result<u64, CommandFailure> {
    let unwritable =
        |error: io::Error| CommandFailure::of(format!("cannot write {}", path.display()), &error);
    let file = OutputFile::create(path, MODE).map_err(unwritable)?;
    let (file, records) = if path.extension().is_some_and(|extension| extension == "gz") {
        let mut gzip = GzEncoder::new(BufWriter::new(file), Compression::default());
        let records = write(&mut gzip)?;
        let plain = gzip.finish().map_err(unwritable)?.into_inner();
        (plain, records)
    } else {
        let mut plain = BufWriter::new(file);
        let records = write(&mut plain)?;
        (plain.into_inner(), records)
    };
    let file = file.map_err(|error| unwritable(error.into_error()))?;
    file.finish().map_err(unwritable)?;
    Ok(records)
}

#[test]
fn a_file_appears_only_when_whole() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("all.ndjson.gz");
    let export = |lines: ExportLines<&[u8]>| {
        to_file(&path, |out| {
            let mut writer = ExportWriter::new(out, false);
            writer.copy(lines).map(|()| writer.records())
        })
    };
    let head =
        "{\"notice\":\"export_begin\",\"detail\":{\"version\":1,\"may_be_incomplete\":false}}\n";
    for (broken, why) in [
        (ExportLines::of_node(&b"{}\n{\"v\""[..]), "middle of a line"),
        (
            ExportLines::of_node(&b"{}\nthe export is incomplete: damage"[..]),
            "incomplete: damage",
        ),
        (ExportLines::of_cluster(&b""[..]), "first line is missing"),
        (ExportLines::of_cluster(head.as_bytes()), "is cut off"),
    ] {
        let failure = export(broken).unwrap_err().to_string();
        assert!(failure.contains(why) && !path.exists(), "{failure}");
    }
    assert_eq!(export(ExportLines::of_node(b"{\"v\":1}\n")).unwrap(), 1);
    let mut read = String::new();
    flate2::read::GzDecoder::new(std::fs::File::open(&path).unwrap())
        .read_to_string(&mut read)
        .unwrap();
    assert_eq!(read, "{\"v\":1}\n");
}
