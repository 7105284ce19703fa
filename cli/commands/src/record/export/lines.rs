//! Reads the lines of an export and checks that it is complete, and writes them.

use api_types::export::{ExportCheck, ExportCounts, ExportFault, ExportNotice};
use std::io::{self, BufRead as _, BufReader, Read, Write};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Size of the buffer for reading an export.
const BUFFER_BYTES: usize = 64 << 10;

/// A line of an export.
#[derive(Debug)]
pub(super) enum ExportLine {
    /// A signed envelope, without its line feed.
    Record(Vec<u8>),
    Notice(ExportNotice),
}

/// Yields the lines of an export, and an error at the point where it turns out to be incomplete.
pub(super) struct ExportLines<R> {
    input: BufReader<R>,
    check: ExportCheck,
    /// Whether the next line must be the first line of a cluster's export.
    needs_head: bool,
}

/// Writes an export, and counts its lines for the last one.
pub(super) struct ExportWriter<'a> {
    out: &'a mut dyn Write,
    is_records_only: bool,
    counts: ExportCounts,
}

impl<R: Read> ExportLines<R> {
    /// Reads an export that must have a first and a last line.
    pub(super) fn of_cluster(input: R) -> Self {
        Self {
            needs_head: true,
            ..Self::of_node(input)
        }
    }

    /// Reads an export that may consist of records alone.
    pub(super) fn of_node(input: R) -> Self {
        Self {
            input: BufReader::with_capacity(BUFFER_BYTES, input),
            check: ExportCheck::default(),
            needs_head: false,
        }
    }

    fn read_line(&mut self) -> Result<Option<ExportLine>, CommandFailure> {
        let incomplete =
            |fault: ExportFault| CommandFailure::Failed(harmless(&host::chain(&fault)));
        let mut line = Vec::new();
        let read = self.input.read_until(b'\n', &mut line);
        let is_whole = line.pop_if(|last| *last == b'\n').is_some();
        if !is_whole {
            // A node gives its reason in an unfinished line, before it breaks the connection.
            if let Err(reason @ ExportFault::Aborted(_)) = ExportCheck::default().read(&line) {
                return Err(incomplete(reason));
            }
            let interrupted = "the export was interrupted, and the output is incomplete";
            read.map_err(|error| CommandFailure::of(interrupted, &error))?;
            if !line.is_empty() {
                let why = format!("{interrupted}: it ends in the middle of a line");
                return Err(CommandFailure::Failed(why));
            }
        }
        if std::mem::take(&mut self.needs_head) && !line.starts_with(ExportNotice::FIRST_BYTES) {
            return Err(incomplete(ExportFault::Headless));
        }
        if !is_whole {
            return self.check.finish().map(|()| None).map_err(incomplete);
        }
        Ok(Some(match self.check.read(&line).map_err(incomplete)? {
            Some(notice) => ExportLine::Notice(notice),
            None => ExportLine::Record(line),
        }))
    }
}

impl<R: Read> Iterator for ExportLines<R> {
    type Item = Result<ExportLine, CommandFailure>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read_line().transpose()
    }
}

impl<'a> ExportWriter<'a> {
    pub(super) fn new(out: &'a mut dyn Write, is_records_only: bool) -> Self {
        Self {
            out,
            is_records_only,
            counts: ExportCounts::default(),
        }
    }

    /// The number of records written so far.
    pub(super) fn records(&self) -> u64 {
        self.counts.records
    }

    /// Writes all lines, up to the first error.
    pub(super) fn copy(
        &mut self,
        mut lines: impl Iterator<Item = Result<ExportLine, CommandFailure>>,
    ) -> Result<(), CommandFailure> {
        lines.try_for_each(|line| Ok(self.write(line?)?))
    }

    /// Writes a line. The last line gets the counts of what was written.
    pub(super) fn write(&mut self, line: ExportLine) -> io::Result<()> {
        let mut notice = match line {
            ExportLine::Record(envelope) => {
                self.counts.records += 1;
                self.out.write_all(&envelope)?;
                return self.out.write_all(b"\n");
            }
            ExportLine::Notice(_) if self.is_records_only => return Ok(()),
            ExportLine::Notice(notice) => notice,
        };
        match &mut notice {
            ExportNotice::Begin(_) | ExportNotice::Erasures(_) => {}
            ExportNotice::Ruling(_) => self.counts.rulings += 1,
            ExportNotice::End(counts) => {
                (counts.records, counts.rulings) = (self.counts.records, self.counts.rulings);
            }
        }
        let mut bytes = Vec::new();
        notice.write(&mut bytes);
        self.out.write_all(&bytes)
    }
}
