//! `stemedb record export`: writes every record of one node as a signed envelope, one per line. In
//! a cluster, that is only the node's share.
//!
//! The signed bytes are exported unchanged, so `stemedb import` can load them into any node.

mod part;

use flate2::Compression;
use flate2::write::GzEncoder;
use part::ExportPart;
use std::io::{self, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::text::counted;

/// The records to export, and their destination.
#[derive(Clone, Debug, clap::Args)]
pub struct ExportCommand {
    /// The file to write, compressed if its name ends in .gz [default: standard output]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Skips records that are damaged on the node's disk instead of failing
    #[arg(long)]
    pub skip_damaged: bool,
    /// Filters that select the records to export.
    #[command(flatten)]
    part: ExportPart,
}

impl ExportCommand {
    /// Streams all records of the node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node's response is incomplete, or the output cannot be written.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let skip = [("damaged", "skip".to_owned())];
        let envelopes =
            || Ok(client.stream("/v1/records", if self.skip_damaged { &skip } else { &[] })?);
        let write = |out: &mut dyn Write| match self.part.is_all() {
            true => copy(envelopes()?, out),
            false => self.part.copy(client, envelopes, out),
        };
        match self.out.as_deref() {
            Some(path) if !STANDARD_OUTPUT.iter().any(|name| path.as_os_str() == *name) => {
                let records = to_file(path, write)?;
                if console.for_person {
                    let records = counted(records, "record");
                    console.line(format_args!("{records} in {}", path.display()))?;
                }
                Ok(())
            }
            _ => write(console.out).map(drop),
        }
    }
}

/// Values of `--out` that mean standard output.
const STANDARD_OUTPUT: [&str; 2] = ["-", "/dev/stdout"];
/// Permissions of a new export file, before the umask. A replaced file keeps its permissions.
const MODE: u32 = 0o666;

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

/// The error message for an export stream that ends early.
const BROKEN_OFF: &str = "the export was interrupted; the output is incomplete. If records are \
    damaged on the node's disk (its log and `stemedb record verify` say so), --skip-damaged \
    exports the others";

/// Copies the export stream to `out`, reporting read and write errors differently. Returns the
/// number of records.
fn copy(mut envelopes: impl Read, out: &mut dyn Write) -> Result<u64, CommandFailure> {
    let mut buffer = vec![0; 64 * 1024];
    let mut last = b'\n';
    let mut records = 0;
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
        "the export was interrupted in the middle of a record; the output is incomplete".to_owned(),
    ))
}

#[test]
fn a_file_appears_only_when_whole() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("all.ndjson.gz");
    let broken = to_file(&path, |out| copy(&b"{\"v\":1}\n{\"v\""[..], out)).unwrap_err();
    assert!(broken.to_string().contains("is incomplete") && !path.exists());
    let whole = to_file(&path, |out| copy(&b"{\"v\":1}\n"[..], out));
    assert_eq!(whole.unwrap(), 1);
    let mut read = String::new();
    flate2::read::GzDecoder::new(std::fs::File::open(&path).unwrap())
        .read_to_string(&mut read)
        .unwrap();
    assert_eq!(read, "{\"v\":1}\n");
}
