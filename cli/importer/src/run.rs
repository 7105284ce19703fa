//! An import under way: one thread reads lines, and others sign and send them in batches.

use super::counts::RefusalKinds;
use super::edition::{DroppedSummary, EditionComparison, PruneScope};
use super::input::{self, ImportInput, InputLine};
use super::progress::ImportProgress;
use super::report::RefusedLine;
use super::send::{BatchSender, SendItem, refused};
use super::settle::FileSettler;
use super::sign::{LineSigner, UnsentReason};
use super::{BATCH_LINES_MAX, lock};
use model::{InputRefusal, RefusalCode};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless};

/// A batch is sent once it has this many bytes of input.
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// How many batches are signed and sent at a time.
const SENDERS: usize = 2;

/// What all files of an import share.
pub(super) struct ImportRun<'a, 'c> {
    /// The file that is being read, if there are several.
    pub(super) file: Option<String>,
    pub(super) signer: LineSigner,
    pub(super) progress: &'a ImportProgress,
    pub(super) sender: &'a BatchSender<'a>,
    /// How many lines there were.
    pub(super) lines: u64,
    pub(super) kinds: RefusalKinds,
    /// What the file no longer has, if it is a new edition.
    pub(super) dropped: DroppedSummary,
    pub(super) console: &'a mut CommandConsole<'c>,
}

impl ImportRun<'_, '_> {
    /// Reads on this thread, signs and sends on others; the first failure of either ends both.
    pub(super) fn send(
        &mut self,
        mut input: ImportInput,
        file: Option<&Path>,
    ) -> Result<(), CommandFailure> {
        self.file = file.map(|file| harmless(&file.to_string_lossy()));
        super::renamed::tell_of_former_names(self.sender.client, input.renamed());
        self.progress.begin(input.bytes_total());
        let (queue, batches) = sync_channel::<Vec<SendItem>>(SENDERS);
        let batches = Mutex::new(batches);
        let failed = Mutex::new(None);
        let sender = self.sender;
        let read = std::thread::scope(|scope| {
            for _ in 0..SENDERS {
                scope.spawn(|| send_all(sender, &batches, &failed));
            }
            let read = self.read_all(&mut input, &queue);
            drop(queue);
            read
        });
        let failed = failed.into_inner().unwrap_or_else(PoisonError::into_inner);
        failed.map_or(read, Err)?;
        self.print_refused()
    }

    /// Has the file's word count against what its sources said before.
    pub(super) fn settle(
        &mut self,
        add: bool,
        prune: Option<PruneScope>,
    ) -> Result<(), CommandFailure> {
        // The node would take the retractions of earlier claims, and not the claims that replace
        // them. The same import settles them once there is room.
        if lock(self.sender.report).is_out_of_storage {
            return Ok(());
        }
        let questions = std::mem::take(&mut *lock(self.sender.stated));
        let mut settler = FileSettler {
            sender: self.sender,
            keys: self.signer.keys.by_agent(),
            ledger: &mut self.signer.ledger,
            add,
            now: self.signer.now,
        };
        let edition = settler.settle(questions)?;
        // The claims of a refused row would look as if the file no longer had them.
        let is_whole = lock(self.sender.report).summary.refused == 0;
        if !is_whole && prune.is_some() {
            tell("nothing is pruned, since lines were refused");
        }
        if !is_whole || self.sender.stop.is_asked() {
            return Ok(());
        }
        match edition.compare(self.sender.client, prune)? {
            EditionComparison::NoEdition => {}
            EditionComparison::TooLong => tell(
                "the file was not compared with all earlier claims of its sources; `--prune \
                 --dry-run` shows what it no longer has",
            ),
            EditionComparison::Compared(mut dropped) => {
                settler.drop_claims(&mut dropped, prune.is_some() && !self.sender.dry_run)?;
                self.dropped = dropped.summary;
            }
        }
        Ok(())
    }

    fn read_all(
        &mut self,
        input: &mut ImportInput,
        queue: &SyncSender<Vec<SendItem>>,
    ) -> Result<(), CommandFailure> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while !self.sender.stop.is_asked() {
            let next = match input.next_line() {
                Err(_) if self.sender.stop.is_asked() => break,
                next => {
                    next.map_err(|error| CommandFailure::of("cannot read the input", &error))?
                }
            };
            let Some((line, content)) = next else {
                return self.hand_over(queue, batch);
            };
            bytes += self.take(line, content, &mut batch)?;
            if batch.len() >= BATCH_LINES_MAX || bytes >= BATCH_BYTES_MAX {
                self.hand_over(queue, std::mem::take(&mut batch))?;
                self.progress
                    .show(input.consumed(), lock(self.sender.report).summary);
                bytes = 0;
            }
        }
        Ok(())
    }

    /// Puts what is sent for a line into `batch`; returns how many bytes the line has.
    fn take(
        &mut self,
        line: u64,
        content: InputLine,
        batch: &mut Vec<SendItem>,
    ) -> Result<usize, CommandFailure> {
        self.lines += 1;
        let mut bytes = Vec::new();
        let prepared = match content {
            InputLine::Bytes(line) => {
                let length = line.len();
                bytes = line;
                let payloads = self.signer.prepare(&mut bytes);
                payloads.map(|payloads| (payloads, length))
            }
            InputLine::Refused(refusal) => {
                lock(self.sender.report).refuse(RefusedLine::of_row(line, refusal));
                return Ok(0);
            }
            InputLine::TooLong => {
                let expected = format!(
                    "a line of at most {} bytes",
                    grouped(input::LINE_BYTES_MAX as u64)
                );
                Err(UnsentReason::Refused(InputRefusal::new(
                    RefusalCode::TooLarge,
                    "body",
                    expected,
                )))
            }
        };
        match prepared {
            Ok((payloads, length)) => {
                let items = payloads.into_iter();
                batch.extend(items.map(|payload| SendItem { line, payload }));
                Ok(length)
            }
            Err(UnsentReason::Refused(refusal)) => {
                let refused = refused(line, &refusal).found_in(&bytes);
                lock(self.sender.report).refuse(refused);
                Ok(0)
            }
            Err(UnsentReason::Failed(failure)) => Err(failure),
        }
    }

    /// Times are durable before the claims they date are sent.
    fn hand_over(
        &mut self,
        queue: &SyncSender<Vec<SendItem>>,
        batch: Vec<SendItem>,
    ) -> Result<(), CommandFailure> {
        self.signer.ledger.sync()?;
        self.print_refused()?;
        // The other end only goes away after a failure, which is reported in place of this.
        queue.send(batch).or(Err(CommandFailure::Failed(
            "the import ended early".to_owned(),
        )))
    }

    /// Tells what is not in the summary: refusals that were not printed, fields that are not read,
    /// and whose claims they were.
    pub(super) fn print_notes(&self) {
        let unread: Vec<_> = self
            .signer
            .unread
            .iter()
            .map(|name| harmless(name))
            .collect();
        let unread = (!unread.is_empty()).then(|| {
            format!(
                "kept as notes in `meta`, and not read: {}",
                unread.join(", ")
            )
        });
        let sources = self.signer.source_counts.table(self.console);
        let misspelt = self.signer.source_counts.misspelt(&self.signer.sources);
        for note in self
            .kinds
            .rest()
            .chain(unread)
            .chain(self.signer.units.notes())
            .chain(sources)
            .chain(misspelt)
        {
            tell(note);
        }
    }

    pub(super) fn print_refused(&mut self) -> Result<(), CommandFailure> {
        let refused = lock(self.sender.report).take_refused();
        if refused.is_empty() {
            return Ok(());
        }
        let Self {
            console,
            progress,
            kinds,
            file,
            ..
        } = self;
        progress.aside(|| {
            for refused in refused {
                if console.is_json {
                    let mut output = refused.json();
                    if let (Some(file), Some(fields)) = (file.as_deref(), output.as_object_mut()) {
                        fields.insert("file".to_owned(), file.into());
                    }
                    console.line(output)?;
                } else if kinds.is_printed(&refused) {
                    let file = file
                        .as_ref()
                        .map_or_else(String::new, |file| format!("{file}, "));
                    tell(format_args!("{file}{}", refused.text()));
                }
            }
            Ok(())
        })
    }
}

fn send_all(
    sender: &BatchSender<'_>,
    batches: &Mutex<Receiver<Vec<SendItem>>>,
    failed: &Mutex<Option<CommandFailure>>,
) {
    loop {
        let next = batches
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .recv();
        let Ok(batch) = next else { return };
        if lock(failed).is_some() || sender.stop.is_asked() {
            continue;
        }
        if let Err(failure) = sender.deliver(batch) {
            lock(failed).get_or_insert(failure);
            sender.stop.ask();
        }
    }
}
