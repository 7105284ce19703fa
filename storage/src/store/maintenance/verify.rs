//! Verifying everything: every checksum, every id, every signature, and every entry of the index.
//!
//! Verification repairs nothing, and trusts only the bytes on disk.

use crate::index::IndexError;
use crate::log::{Frame, LogDamage, LogPosition, ScanItem};
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use crate::stored::StoredRecord;
use model::{Envelope, RecordId, acceptance};

/// How many envelopes are verified together.
const BATCH: usize = 512;

/// The findings of [`StoreReader::verify`], which checks the log, its records and the index.
#[derive(Debug, Default)]
pub struct StoreVerification {
    /// Number of records read, including hints, and erased or superseded bodies still in the log.
    pub records: u64,
    /// The damaged ranges found in the log.
    pub damages: Vec<LogDamage>,
    /// Records that have a valid checksum but fail verification.
    pub wrong: Vec<(LogPosition, RecordId, RecordFault)>,
    /// The first disagreement between the index and the log, if any. It triggers a rebuild.
    pub index: Option<IndexError>,
}

/// The reason why a stored record fails verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordFault {
    /// The record's archive is malformed.
    Archive,
    /// The record's content does not hash to its id.
    Id,
    /// The record's signatures fail the acceptance rule.
    Signature,
    /// The record is stored under the wrong partition.
    Home,
}

impl StoreVerification {
    /// Whether verification found no problems.
    pub fn is_sound(&self) -> bool {
        self.damages.is_empty() && self.wrong.is_empty() && self.index.is_none()
    }
}

impl StoreReader {
    /// Reads the whole log and verifies it, then compares the index with it. `progress` is told how
    /// many frames and entries were seen so far. Cost: about 15 us a signature, and the reading.
    ///
    /// # Errors
    ///
    /// Returns a [`ReadError`] if the log or the index cannot be read. Findings are reported in the
    /// result instead.
    pub fn verify(&self, progress: &mut dyn FnMut(u64)) -> Result<StoreVerification, ReadError> {
        let mut verified = StoreVerification::default();
        let mut batch = Vec::with_capacity(BATCH);
        let mut seen = 0;
        self.shared.log.verify(&mut |item| {
            match item {
                ScanItem::Damage(damage) => verified.damages.push(damage),
                ScanItem::Frame(position, Frame::Record(record) | Frame::Hint(record)) => {
                    verified.records += 1;
                    let stored = StoredRecord::new(&record, record.stamp);
                    match stored.map(|stored| (stored.computed_id(), stored.to_envelope())) {
                        Some((Some(id), Some(_))) if id != record.id => {
                            verified.wrong.push((position, record.id, RecordFault::Id));
                        }
                        Some((Some(_), Some(envelope)))
                            if envelope.body().home() != record.home =>
                        {
                            verified
                                .wrong
                                .push((position, record.id, RecordFault::Home));
                        }
                        Some((Some(_), Some(envelope))) => {
                            batch.push((position, record.id, envelope))
                        }
                        _ => verified
                            .wrong
                            .push((position, record.id, RecordFault::Archive)),
                    }
                }
                ScanItem::Frame(..) => {}
            }
            seen += 1;
            if batch.len() == BATCH {
                verified.wrong.extend(forged(std::mem::take(&mut batch)));
                progress(seen);
            }
        })?;
        verified.wrong.extend(forged(batch));
        progress(seen);
        match self
            .shared
            .check_all(&mut |entries| progress(seen + entries))
        {
            Ok(()) => {}
            Err(ReadError::Index(error)) => verified.index = Some(error),
            Err(error) => return Err(error),
        }
        Ok(verified)
    }
}

/// Returns the records in `batch` whose signatures fail the acceptance rule.
fn forged(
    batch: Vec<(LogPosition, RecordId, Envelope)>,
) -> Vec<(LogPosition, RecordId, RecordFault)> {
    let mut names = Vec::with_capacity(batch.len());
    let mut envelopes = Vec::with_capacity(batch.len());
    for (position, id, envelope) in batch {
        names.push((position, id));
        envelopes.push(envelope);
    }
    let verdicts = acceptance::accept_batch(envelopes).into_iter().zip(names);
    verdicts
        .filter(|(verdict, _)| verdict.is_err())
        .map(|(_, (at, id))| (at, id, RecordFault::Signature))
        .collect()
}
