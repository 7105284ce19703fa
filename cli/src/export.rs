//! `stemedb export`: every record that one node holds as signed envelopes, one a line. Of a cluster
//! that is the node's share.
//!
//! What is written is what was signed, byte for byte, so `stemedb import` takes it on any node.

use super::client::NodeClient;
use super::console::CommandConsole;
use super::failure::CommandFailure;
use super::output_file::OutputFile;
use crate::text::grouped;
use flate2::Compression;
use flate2::write::GzEncoder;
use node::text_input::composed;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

/// What to export, and where to.
#[derive(Clone, Debug, clap::Args)]
pub struct ExportCommand {
    /// Where to write it; a name that ends in .gz is compressed [default: the standard output]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Passes over records that are damaged on the node's disk, instead of breaking off
    #[arg(long)]
    pub skip_damaged: bool,
    /// Which part of the records.
    #[command(flatten)]
    pub part: ExportPart,
}

/// A part of all records. Sources and epochs on which its claims rest come with it.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ExportPart {
    /// Only what is said of subjects that begin so
    #[arg(long)]
    pub prefix: Option<String>,
    /// Only claims with this predicate
    #[arg(long)]
    pub predicate: Option<String>,
    /// Only claims that rest on this source
    #[arg(long, value_name = "ID")]
    pub source: Option<String>,
    /// Only claims of this agent
    #[arg(long, value_name = "AGENT_ID")]
    pub agent: Option<String>,
}

impl ExportPart {
    fn is_all(&self) -> bool {
        let Self {
            prefix,
            predicate,
            source,
            agent,
        } = self;
        [prefix, predicate, source, agent]
            .iter()
            .all(|one| one.is_none())
    }

    /// Whether a record belongs to it.
    fn has(&self, record: &Value) -> bool {
        let text = |name: &str| record.get(name).and_then(Value::as_str);
        let is = |wanted: &Option<String>, name: &str| {
            wanted
                .as_ref()
                .is_none_or(|wanted| text(name) == Some(wanted))
        };
        let is_of_agent = |agent: &String| {
            let authors = record.get("authors").and_then(Value::as_array);
            authors.is_some_and(|authors| authors.iter().any(|one| one == agent))
        };
        let begins = |prefix: &String| {
            let prefix = composed(prefix);
            text("subject").is_some_and(|subject| subject.starts_with(&prefix))
        };
        self.prefix.as_ref().is_none_or(begins)
            && is(&self.predicate, "predicate")
            && is(&self.source, "source_hash")
            && self.agent.as_ref().is_none_or(is_of_agent)
            && text("subject").is_some()
    }

    /// Copies the records that belong to it, and then what their claims rest on.
    fn copy(
        &self,
        client: &NodeClient,
        envelopes: impl Read,
        out: &mut dyn Write,
    ) -> Result<u64, CommandFailure> {
        let (mut records, mut bases) = (0, BTreeSet::new());
        for line in BufReader::new(envelopes).lines() {
            let line = line.map_err(|error| CommandFailure::of(BROKEN_OFF, &error))?;
            let broken = |error| CommandFailure::of(BROKEN_OFF, &error);
            let record: Value = serde_json::from_str(&line).map_err(broken)?;
            if self.has(&record) {
                let named = ["source_hash", "epoch"].into_iter();
                let named = named.filter_map(|name| record.get(name)?.as_str());
                bases.extend(named.map(str::to_owned));
                writeln!(out, "{line}")?;
                records += 1;
            }
        }
        for id in bases {
            let reply = client.get(&format!("/v1/records/{id}"), &[])?;
            if reply.is_success() {
                out.write_all(&reply.body)?;
                out.write_all(b"\n")?;
                records += 1;
            } else if !matches!(reply.status, 404 | 410) {
                return Err(reply.refusal());
            }
        }
        Ok(records)
    }
}

impl ExportCommand {
    /// Streams all records of the node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node does not answer to the end, or the output cannot be written.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let skip = [("damaged", "skip".to_owned())];
        let envelopes =
            client.stream("/v1/records", if self.skip_damaged { &skip } else { &[] })?;
        let write = |out: &mut dyn Write| match self.part.is_all() {
            true => copy(envelopes, out),
            false => self.part.copy(client, envelopes, out),
        };
        match self.out.as_deref() {
            Some(path) if !STANDARD_OUTPUT.iter().any(|name| path.as_os_str() == *name) => {
                let records = to_file(path, write)?;
                if console.for_person {
                    let records = grouped(records);
                    console.line(format_args!("{records} records in {}", path.display()))?;
                }
                Ok(())
            }
            _ => write(console.out).map(drop),
        }
    }
}

/// Names of what the command writes to anyway.
const STANDARD_OUTPUT: [&str; 2] = ["-", "/dev/stdout"];
/// What an export may be read by, unless there is a file that is replaced: everybody, as far as the
/// process lets them.
const MODE: u32 = 0o666;

/// Writes them to a file that appears when it is whole. Returns how many there are.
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

/// Said when the node did not come to the end.
const BROKEN_OFF: &str = "the export broke off; what was written is not whole. If records are damaged on the node's disk \
    (its log and `stemedb verify` say so), --skip-damaged exports the others";

/// Copies, telling a node that breaks off from an output that cannot be written. Returns how many
/// records there were.
fn copy(mut envelopes: impl Read, out: &mut dyn Write) -> Result<u64, CommandFailure> {
    let mut buffer = vec![0; 64 * 1024];
    let (mut last, mut records) = (b'\n', 0);
    loop {
        let count = envelopes
            .read(&mut buffer)
            .map_err(|error| CommandFailure::of(BROKEN_OFF, &error))?;
        let Some(bytes) = buffer.get(..count).filter(|bytes| !bytes.is_empty()) else {
            break;
        };
        out.write_all(bytes)?;
        last = bytes.last().copied().unwrap_or(last);
        records += bytes.iter().filter(|byte| **byte == b'\n').count() as u64;
    }
    if last == b'\n' {
        return Ok(records);
    }
    Err(CommandFailure::Failed(
        "the export broke off in the middle of a record; what was written is not whole".to_owned(),
    ))
}

#[test]
fn a_file_appears_only_when_whole() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("all.ndjson.gz");
    let broken = to_file(&path, |out| copy(&b"{\"v\":1}\n{\"v\""[..], out)).unwrap_err();
    assert!(broken.to_string().contains("not whole") && !path.exists());
    let whole = to_file(&path, |out| copy(&b"{\"v\":1}\n"[..], out));
    assert_eq!(whole.unwrap(), 1);
    let mut read = String::new();
    flate2::read::GzDecoder::new(std::fs::File::open(&path).unwrap())
        .read_to_string(&mut read)
        .unwrap();
    assert_eq!(read, "{\"v\":1}\n");
}
