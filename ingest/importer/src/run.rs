//! An import under way: one thread reads lines, and others sign and send them in batches.

use super::ImportOutput;
use super::edition::{
    ClosingTerms, ComparedFile, DroppedSummary, HeldClaim, HeldClaims, HeldFate, ListingEnd,
    PruneScope,
};
use super::input::{self, ImportInput, InputLine};
use super::left_out::{ErasureCheck, OtherNames};
use super::progress::ImportProgress;
use super::report::RefusedLine;
use super::rulings::ExportedRulings;
use super::send::{BatchSender, OwnRecords, SendItem, SendPayload, refused};
use super::sign::{LineSigner, UnsentReason};
use super::temporary::no_temporary_file;
use super::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use api_types::export::{ExportCheck, ExportFault, ExportNotice};
use common::failure::CommandFailure;
use common::text::{grouped, harmless};
use intake::WrittenCell;
use model::editions::ClaimRole;
use model::{InputRefusal, RefusalCode};
use std::io;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// How many batches are signed and sent at a time.
const SENDERS: usize = 2;
/// A stream may have no end, so after this time its claims are sent as they come.
const STREAM_HOLD_MAX: Duration = Duration::from_secs(30);
/// Maximum signed editions deferred until the end of the input.
const EDITIONS_MAX: usize = 10_000;

/// The state shared by all files of an import.
pub(super) struct ImportRun<'a> {
    /// The file that is being read, if there are several.
    pub(super) file: Option<String>,
    /// Whether the import is part of a merge.
    pub(super) is_merged: bool,
    /// The other subjects under which the rows of a merge may have been erased.
    pub(super) other_names: Option<&'a OtherNames>,
    pub(super) signer: LineSigner,
    pub(super) progress: &'a ImportProgress,
    pub(super) sender: &'a BatchSender<'a>,
    /// Number of lines read so far.
    pub(super) lines: u64,
    /// Earlier claims that the file no longer has, if it is a new edition.
    pub(super) dropped: DroppedSummary,
    /// Signed editions from an input that does not give the order of acceptance. They are sent
    /// last, since they confirm only claims stored before them.
    pub(super) signed_editions: Vec<SendItem>,
    /// The rulings and settings of the exports that were read.
    pub(super) rulings: ExportedRulings,
    pub(super) output: &'a mut dyn ImportOutput,
}

impl ImportRun<'_> {
    /// Reads a file, and sends the claims that are not held back.
    pub(super) fn send(
        &mut self,
        mut input: ImportInput,
        file: Option<&Path>,
    ) -> Result<(), CommandFailure> {
        self.file = file.map(|file| harmless(&file.to_string_lossy()));
        super::renamed::tell_of_former_names(
            self.sender.client,
            input.renamed(),
            &*self.progress.sink,
        );
        self.progress.sink.begin_count(input.bytes_total());
        let is_export = input.begins_with(ExportNotice::FIRST_BYTES);
        if is_export.map_err(unreadable)? {
            return self.send_export(&mut input);
        }
        self.send_batches(|run, queue| run.read_all(&mut input, queue))
    }

    /// Sends a cluster's export one batch after another, so that its records are accepted in their
    /// original order. Fails if the export is not complete.
    fn send_export(&mut self, input: &mut ImportInput) -> Result<(), CommandFailure> {
        let incomplete = |fault: ExportFault| {
            CommandFailure::Refused(format!(
                "{}; only the records before that point were imported, and no ruling was applied",
                harmless(&host::chain(&fault))
            ))
        };
        let client = self.sender.client.clone().writing_in_order();
        let sender = BatchSender {
            client: &client,
            ..*self.sender
        };
        let mut check = ExportCheck::default();
        let mut batch = Vec::new();
        let mut bytes = 0;
        while !sender.stop.is_asked() {
            let Some((line, content)) = self.next_line(input)? else {
                self.deliver(&sender, batch)?;
                let is_interrupted = sender.stop.is_asked();
                return if is_interrupted {
                    Ok(())
                } else {
                    check.finish().map_err(incomplete)
                };
            };
            let notice = match &content {
                InputLine::Bytes(text) | InputLine::Cell(text, _) => check.read(text).transpose(),
                InputLine::TooLong | InputLine::Refused(_) => check.read(b"").transpose(),
            };
            if notice.is_none() {
                bytes += self.take(line, content, &mut batch)?;
            }
            if notice.is_some() || batch.len() >= BATCH_LINES_MAX || bytes >= BATCH_BYTES_MAX {
                self.deliver(&sender, std::mem::take(&mut batch))?;
                self.progress
                    .show(input.consumed(), lock(sender.report).summary);
                bytes = 0;
            }
            if let Some(notice) = notice {
                self.lines += 1;
                let latest = lock(sender.report).order.latest;
                self.rulings.take(notice.map_err(incomplete)?, latest)?;
            }
        }
        Ok(())
    }

    /// Sends a batch from this thread, and waits for its outcome.
    fn deliver(
        &mut self,
        sender: &BatchSender<'_>,
        batch: Vec<SendItem>,
    ) -> Result<(), CommandFailure> {
        sender.deliver(batch)?;
        self.pass_on_refused()
    }

    /// Sends the held records of a feed one batch after another, in their order of acceptance.
    fn send_fed(&mut self) -> Result<(), CommandFailure> {
        let client = self.sender.client.clone().writing_in_order();
        let sender = BatchSender {
            client: &client,
            ..*self.sender
        };
        // The order of an export in the same import is counted apart.
        let of_export =
            std::mem::replace(&mut lock(sender.report).order, self.signer.feed_copy.order);
        let records = self.signer.feed_copy.release().map_err(no_temporary_file)?;
        let mut batch = Vec::new();
        let mut bytes = 0;
        for item in records.take_while(|_| !sender.stop.is_asked()) {
            let item = item.map_err(no_temporary_file)?;
            bytes += item.payload.signed_bytes();
            batch.push(item);
            if batch.len() >= BATCH_LINES_MAX || bytes >= BATCH_BYTES_MAX {
                self.deliver(&sender, std::mem::take(&mut batch))?;
                bytes = 0;
            }
        }
        self.deliver(&sender, batch)?;
        self.signer.feed_copy.order = std::mem::replace(&mut lock(sender.report).order, of_export);
        Ok(())
    }

    /// Reads the next line; `None` at the end of the input, or if an interruption ends the read.
    fn next_line(
        &self,
        input: &mut ImportInput,
    ) -> Result<Option<(u64, InputLine)>, CommandFailure> {
        let next = input.next_line();
        input.take_note().inspect(|it| self.progress.sink.note(it));
        match next {
            Err(_) if self.sender.stop.is_asked() => Ok(None),
            next => next.map_err(unreadable),
        }
    }

    /// Makes batches on this thread, signs and sends on others; the first failure ends both.
    fn send_batches(
        &mut self,
        fill: impl FnOnce(&mut Self, &SyncSender<Vec<SendItem>>) -> Result<(), CommandFailure>,
    ) -> Result<(), CommandFailure> {
        let (queue, batches) = sync_channel::<Vec<SendItem>>(SENDERS);
        let batches = Mutex::new(batches);
        let failed = Mutex::new(None);
        let sender = self.sender;
        let read = std::thread::scope(|scope| {
            for _ in 0..SENDERS {
                scope.spawn(|| send_all(sender, &batches, &failed));
            }
            let read = fill(self, &queue);
            drop(queue);
            read
        });
        let failed = failed.into_inner().unwrap_or_else(PoisonError::into_inner);
        failed.map_or(read, Err)?;
        self.pass_on_refused()
    }

    /// Compares the held claims with the node's, sends those that changed, and completes the
    /// edition.
    pub(super) fn finish(&mut self, prune: Option<PruneScope>) -> Result<(), CommandFailure> {
        let BatchSender {
            client,
            stop,
            report,
            ..
        } = *self.sender;
        self.send_fed()?;
        for edition in self
            .signed_editions
            .drain(..)
            .take_while(|_| !stop.is_asked())
        {
            self.sender.deliver(vec![edition])?;
        }
        if stop.is_asked() {
            return Ok(());
        }
        let edition = std::mem::take(&mut self.signer.edition);
        let is_whole = edition.is_whole();
        let mut compared = edition.compare(client, &self.signer.shares, stop)?;
        self.look_at_changed(&mut compared)?;
        if stop.is_asked() {
            return Ok(());
        }
        if let Some(cost) = (self.signer.corrections.cost_warning(client)).filter(|_| !is_whole) {
            self.progress.sink.warn(&cost);
        }
        compared.place(&mut self.signer.shares)?;
        let refused_before = {
            let summary = &mut lock(report).summary;
            summary.existing += compared.held.count(HeldFate::Existing);
            summary.overruled += compared.overruled;
            summary.replaced += compared.replaced;
            summary.refused
        };
        let is_repeated = compared.repeats_editions(&self.signer.shares);
        let held = &mut compared.held;
        let check = ErasureCheck {
            signer: &self.signer,
            sender: self.sender,
        };
        check.leave_out_other_forms(self.other_names.unwrap_or(&OtherNames::default()), held)?;
        let count = held.count_changed();
        if count > 0 && !(is_repeated && check.leaves_out_all(held)?) {
            self.progress.sink.begin_count(Some(count));
            self.file = None; // held claims may come from any file
            self.send_batches(|run, queue| run.queue_held(held, queue))?;
        }
        // At the storage limit, the import stays unfinished. The same command completes it later.
        if stop.is_asked() || lock(report).is_out_of_storage {
            return Ok(());
        }
        // The claims of a refused row would look as if the file no longer had them.
        let refused = lock(report).summary.refused;
        if refused > 0 && prune.is_some() {
            self.progress
                .sink
                .note("nothing is pruned, since lines were refused");
        }
        match compared.end {
            _ if refused > 0 || !compared.is_new_edition() => {}
            ListingEnd::Whole => self.dropped = std::mem::take(&mut compared.summary),
            ListingEnd::TooLong => self.progress.sink.note(
                "the file was not compared with all earlier claims of its sources; `--prune \
                 --dry-run` shows the claims that the file no longer has",
            ),
            ListingEnd::Left | ListingEnd::Refused => {}
        }
        let terms = ClosingTerms {
            prune: prune.filter(|_| refused == 0),
            were_all_taken: refused == refused_before,
            has_left_out: lock(report).summary.erased > 0,
        };
        compared.note_left_out(&lock(report).left_out_cells);
        self.close(compared, terms)
    }

    /// Fetches the stored claims that a dry run shows, or that must be retracted in a cluster
    /// without editions.
    fn look_at_changed(&mut self, compared: &mut ComparedFile) -> Result<(), CommandFailure> {
        let sender = self.sender;
        let signer = &mut self.signer;
        let changed = std::mem::take(&mut compared.changed);
        changed.fetch(sender.client, sender.stop, |cell| {
            let takes_editions = signer.shares.takes_editions;
            for replaced in cell.replaced().filter(|_| !signer.add) {
                compared.replaced += u64::from(!takes_editions);
                lock(sender.report).show_replaced(replaced);
            }
            match takes_editions {
                true => Ok(()),
                false => signer.corrections.plan(cell, signer.add),
            }
        })
    }

    /// Sends the editions that complete the import, or the retractions that take their place.
    fn close(&mut self, compared: ComparedFile, terms: ClosingTerms) -> Result<(), CommandFailure> {
        let BatchSender { client, report, .. } = *self.sender;
        let confirmed = compared.held.count(HeldFate::Confirmable);
        let signer = &mut self.signer;
        if !self.sender.dry_run {
            let mut records = OwnRecords::new(*self.sender);
            if signer.shares.takes_editions {
                let reaches_further = compared.reaches_other_answers(client, terms);
                signer.subjects.cover(&compared.prefix);
                let send = |line| records.push(SendPayload::Envelope(line));
                compared.close(client, &mut signer.shares, terms, send)?;
                signer.subjects.reach_further |= reaches_further && signer.shares.name().is_some();
            } else {
                let corrections = std::mem::take(&mut signer.corrections);
                let prunes = terms.prune.is_some();
                signer.subjects.reach_further |=
                    corrections.retract(&signer.shares, prunes, &mut records)?;
            }
            records.flush()?;
        }
        let summary = &mut lock(report).summary;
        summary.existing += confirmed;
        summary.confirmed += confirmed;
        Ok(())
    }

    /// Queues the buffered claims that must be sent.
    fn queue_held(
        &mut self,
        held: &mut HeldClaims,
        queue: &SyncSender<Vec<SendItem>>,
    ) -> Result<(), CommandFailure> {
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        let stop = self.sender.stop;
        let claims = held.read_changed().map_err(no_temporary_file)?;
        for (claim, done) in claims.zip(1..).take_while(|_| !stop.is_asked()) {
            let HeldClaim {
                line,
                read,
                fate,
                bytes,
                ..
            } = claim.map_err(no_temporary_file)?;
            let role = match fate == HeldFate::Extending {
                true => ClaimRole::Extends,
                false => ClaimRole::Replaces,
            };
            let payloads = self.signer.marked(read, role)?;
            batch.extend(payloads.map(|payload| SendItem { line, payload }));
            batch_bytes += bytes;
            if batch.len() >= BATCH_LINES_MAX || batch_bytes >= BATCH_BYTES_MAX {
                self.hand_over(queue, std::mem::take(&mut batch))?;
                self.progress.show(done, lock(self.sender.report).summary);
                batch_bytes = 0;
            }
        }
        self.hand_over(queue, batch)
    }

    fn read_all(
        &mut self,
        input: &mut ImportInput,
        queue: &SyncSender<Vec<SendItem>>,
    ) -> Result<(), CommandFailure> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        let began_ms = self.signer.now.ms();
        while !self.sender.stop.is_asked() {
            // A stream may have no end, so its records do not wait for a batch to fill.
            if input.bytes_total().is_none() {
                if (self.signer.feed_copy).is_due(began_ms, self.progress.elapsed()) {
                    self.hand_over(queue, std::mem::take(&mut batch))?;
                    self.send_fed()?;
                }
                if input.pauses().map_err(unreadable)? {
                    self.hand_over(queue, std::mem::take(&mut batch))?;
                    continue;
                }
            }
            let Some((line, content)) = self.next_line(input)? else {
                return self.hand_over(queue, batch);
            };
            if input.bytes_total().is_none()
                && !self.signer.edition.needs_end()
                && self.progress.elapsed() > STREAM_HOLD_MAX
                && let Some(mut held) = self.signer.edition.release()
            {
                self.progress.sink.note(
                    "the input has not ended, so its claims are sent as they come, also the \
                     unchanged ones; the values that they replace are not counted",
                );
                self.hand_over(queue, std::mem::take(&mut batch))?;
                self.queue_held(&mut held, queue)?;
            }
            let before = batch.len();
            bytes += self.take(line, content, &mut batch)?;
            let added = batch.iter().skip(before);
            added.for_each(|item| self.signer.feed_copy.note_unordered(&item.payload));
            if batch.len() > before && self.signed_editions.len() < EDITIONS_MAX {
                let edition = batch.pop_if(|item| is_signed_edition(&item.payload));
                self.signed_editions.extend(edition);
            }
            if batch.len() >= BATCH_LINES_MAX || bytes >= BATCH_BYTES_MAX {
                self.hand_over(queue, std::mem::take(&mut batch))?;
                self.progress
                    .show(input.consumed(), lock(self.sender.report).summary);
                bytes = 0;
            }
        }
        Ok(())
    }

    /// Adds a line's records to `batch`, and returns the line's size in bytes (0 if refused).
    fn take(
        &mut self,
        line: u64,
        content: InputLine,
        batch: &mut Vec<SendItem>,
    ) -> Result<usize, CommandFailure> {
        self.lines += 1;
        let mut bytes = Vec::new();
        let mut prepare = |text: Vec<u8>, written| {
            let length = text.len();
            bytes = text;
            let payloads = self.signer.prepare(line, &mut bytes, written);
            payloads.map(|payloads| (payloads, length))
        };
        let prepared = match content {
            InputLine::Bytes(text) => prepare(text, WrittenCell::default()),
            InputLine::Cell(text, written) => prepare(text, written),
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
                let payloads = payloads.into_iter();
                batch.extend(payloads.map(|payload| SendItem { line, payload }));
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

    /// Queues a batch for the sending threads. No later batch overtakes one with a source record,
    /// since a node recognises erased values by the name of their source.
    fn hand_over(
        &mut self,
        queue: &SyncSender<Vec<SendItem>>,
        batch: Vec<SendItem>,
    ) -> Result<(), CommandFailure> {
        self.pass_on_refused()?;
        if (batch.iter()).any(|it| matches!(it.payload, SendPayload::Source(_))) {
            return self.deliver(self.sender, batch);
        }
        // The receiver only goes away after a failure, which is reported instead of this error.
        queue.send(batch).or(Err(CommandFailure::Failed(
            "the import ended early".to_owned(),
        )))
    }

    pub(super) fn pass_on_refused(&mut self) -> Result<(), CommandFailure> {
        let mut refused = lock(self.sender.report).take_refused();
        for line in refused.iter_mut().filter(|_| self.is_merged) {
            line.expected = super::in_plan_terms(&line.expected);
        }
        if refused.is_empty() {
            return Ok(());
        }
        self.output.refused(self.file.as_deref(), refused)
    }
}

fn unreadable(error: io::Error) -> CommandFailure {
    CommandFailure::of("cannot read the input", &error)
}

fn is_signed_edition(payload: &SendPayload) -> bool {
    matches!(payload, SendPayload::Envelope(line) if super::feed_copy::is_edition(line))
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
