//! The importer's table reader and batch sender, for commands that sign other kinds of record.

use super::claim::{self, ImportLine, UnsignedClaim};
use super::input::{ImportInput, InputLine, LINE_BYTES_MAX};
use super::places::ImportFiles;
use super::report::{ImportReport, RefusedLine};
use super::send::{BatchSender, SendItem, SendPayload, refused};
use super::table::TableReading;
use super::{BATCH_LINES_MAX, ImportOutput, TableOptions, lock};
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use host::stop::StopRequest;
use model::{InputRefusal, RefusalCode};
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;

/// Passes each claim of the tables at `place` to `take`, with its line number. Returns false if a
/// table was only previewed because its mapping is a guess.
///
/// # Errors
///
/// [`CommandFailure`] if a file cannot be read or is not a table, or if `take` fails.
pub fn read_claims(
    client: &NodeClient,
    place: &Path,
    table: &TableOptions,
    progress: &SharedProgress,
    output: &mut dyn ImportOutput,
    mut take: impl FnMut(Result<(u64, UnsignedClaim), RefusedLine>) -> Result<(), CommandFailure>,
) -> Result<bool, CommandFailure> {
    let mut found = ImportFiles::of(place, &Arc::new(StopRequest::default()), progress)?;
    for file in &found.files {
        let stream = found.stream.take();
        let input = stream.map_or_else(|| ImportInput::open(&file.path), Ok)?;
        let reading = TableReading {
            path: &file.name,
            has_others: false,
            node: Some(client),
            progress,
        };
        let Some(mut input) = table.open(input, reading, output)? else {
            return Ok(false);
        };
        let name = file.name.display();
        let unreadable =
            |error: io::Error| CommandFailure::of(format!("cannot read {name}"), &error);
        while let Some((number, line)) = input.next_line().map_err(unreadable)? {
            input.take_note().inspect(|it| progress.note(it));
            take(unsigned(number, line).map(|claim| (number, claim)))?;
        }
    }
    let warnings = super::cell_summary::warnings(&table.cell_counts());
    warnings.iter().for_each(|it| progress.note(it));
    Ok(true)
}

/// Sends numbered envelopes in batches, retrying while the node is busy. Returns the refusals, each
/// with the number of its envelope.
///
/// # Errors
///
/// [`CommandFailure`] if `envelopes` yields an error, or the node keeps failing or refuses a
/// request.
pub fn send_envelopes(
    client: &NodeClient,
    dry_run: bool,
    envelopes: impl Iterator<Item = Result<(u64, Vec<u8>), CommandFailure>>,
) -> Result<Vec<RefusedLine>, CommandFailure> {
    Ok(deliver(client, dry_run, envelopes)?.take_refused())
}

/// Asks by a dry run how many of the numbered `envelopes` are stored already.
///
/// # Errors
///
/// Fails if [`send_envelopes`] would.
pub fn count_stored(
    client: &NodeClient,
    envelopes: impl Iterator<Item = Result<(u64, Vec<u8>), CommandFailure>>,
) -> Result<u64, CommandFailure> {
    Ok(deliver(client, true, envelopes)?.summary.existing)
}

/// The envelopes that a node would leave out as erased.
#[derive(Debug, Default)]
pub struct ErasedEnvelopes {
    /// The erased subjects that envelopes are about.
    pub subjects: BTreeSet<String>,
    /// The numbers of the other envelopes that repeat something erased.
    pub numbers: BTreeSet<u64>,
}

/// Asks by a dry run which of the numbered `envelopes` are erased.
///
/// # Errors
///
/// Fails if [`send_envelopes`] would.
pub fn erased_among(
    client: &NodeClient,
    envelopes: impl Iterator<Item = Result<(u64, Vec<u8>), CommandFailure>>,
) -> Result<ErasedEnvelopes, CommandFailure> {
    let mut report = deliver(&client.clone().refusing_erased_subjects(), true, envelopes)?;
    let erased = report.take_refused().into_iter();
    let erased = erased.filter(|it| it.code == "erased");
    Ok(ErasedEnvelopes {
        subjects: report.erased_subjects,
        numbers: erased.map(|it| it.line).collect(),
    })
}

fn deliver(
    client: &NodeClient,
    dry_run: bool,
    mut envelopes: impl Iterator<Item = Result<(u64, Vec<u8>), CommandFailure>>,
) -> Result<ImportReport, CommandFailure> {
    let report = Mutex::new(ImportReport::default());
    let sender = BatchSender {
        client,
        dry_run,
        sends_rows: false,
        report: &report,
        journal: None,
        stop: &StopRequest::default(),
    };
    loop {
        let mut batch = Vec::new();
        for envelope in envelopes.by_ref().take(BATCH_LINES_MAX) {
            let (line, bytes) = envelope?;
            let payload = SendPayload::Envelope(bytes);
            batch.push(SendItem { line, payload });
        }
        if batch.is_empty() {
            return Ok(std::mem::take(&mut lock(&report)));
        }
        sender.deliver(batch)?;
    }
}

/// Sends envelopes, and treats any refusal as an error.
///
/// # Errors
///
/// Fails if [`send_envelopes`] does, or with [`CommandFailure::Refused`] quoting the first refusal.
pub fn send_all(
    client: &NodeClient,
    envelopes: impl Iterator<Item = Result<Vec<u8>, CommandFailure>>,
) -> Result<(), CommandFailure> {
    let numbered = (1..).zip(envelopes).map(|(line, bytes)| Ok((line, bytes?)));
    let refusals = send_envelopes(client, false, numbered)?;
    refusals.first().map_or(Ok(()), |first| {
        let count = refusals.len();
        let RefusedLine { expected, code, .. } = first;
        Err(CommandFailure::Refused(format!(
            "the node refused {count} of the records: {expected} ({code})"
        )))
    })
}

fn unsigned(number: u64, line: InputLine) -> Result<UnsignedClaim, RefusedLine> {
    let refuse =
        |code, expected: String| refused(number, &InputRefusal::new(code, "body", expected));
    match line {
        InputLine::Refused(refusal) => Err(RefusedLine::of_row(number, refusal)),
        InputLine::TooLong => Err(refuse(
            RefusalCode::OutOfRange,
            format!("at most {LINE_BYTES_MAX} bytes"),
        )),
        InputLine::Bytes(bytes) | InputLine::Cell(bytes, _) => match claim::parse(&bytes) {
            Ok(ImportLine::Unsigned(claim)) => Ok(*claim),
            Ok(
                ImportLine::Envelope
                | ImportLine::Fed(..)
                | ImportLine::Limited(_)
                | ImportLine::Current
                | ImportLine::Erased
                | ImportLine::Missing
                | ImportLine::Nothing,
            ) => Err(refuse(
                RefusalCode::UnknownValue,
                "a row of a table; `stemedb import` takes signed records".to_owned(),
            )),
            Err(refusal) => Err(refused(number, &refusal).found_in(&bytes)),
        },
    }
}
