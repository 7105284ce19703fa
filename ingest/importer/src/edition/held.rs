//! Buffers claims in a temporary file until they have been compared with the node's.

use crate::sign::ReadClaim;
use intake::WrittenCell;
use model::Assertion;
use model::editions::{ClaimArchive, ClaimFate};
use std::io::{self, BufReader, BufWriter, Read, Seek as _, Write as _};
use tempfile::SpooledTempFile;

/// Bytes buffered in memory before spilling to a file. Most imports stay below this.
const MEMORY_BYTES_MAX: usize = 4 << 20;
const BUFFER_BYTES: usize = 256 << 10;

/// The outcome of the comparison for one buffered claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HeldFate {
    /// The node has the claim, with the same date and source.
    Existing,
    /// The node has the claim, and the edition gives it its date and source.
    Confirmable,
    /// The claim is new or changed, and must be sent.
    Changed,
    /// The node has the value, which must be sent again with the changed values of its cell.
    Accompanying,
    /// The claim is new in a series of dated claims whose others the node has, and must be sent.
    Extending,
    /// An operator has erased the claim in another form, so it must not be sent.
    Erased,
}

/// A claim that was buffered until the comparison with the node.
pub(crate) struct HeldClaim {
    /// The claim's index among the buffered ones.
    pub number: usize,
    /// The claim's line number in the input.
    pub line: u64,
    pub read: ReadClaim,
    pub fate: HeldFate,
    /// Whether the source already has the claim's value in its cell.
    pub has_stored_value: bool,
    /// Approximate size of the claim.
    pub bytes: usize,
}

/// The buffered claims, in input order.
#[derive(Debug)]
pub(crate) struct HeldClaims {
    file: BufWriter<SpooledTempFile>,
    verdicts: Vec<HeldVerdict>,
}

/// The results of comparing a buffered claim with the node's claims.
#[derive(Clone, Copy, Debug)]
struct HeldVerdict {
    fate: HeldFate,
    has_stored_value: bool,
}

impl HeldClaim {
    /// Another form of the claim, with the same number.
    pub(crate) fn with(&self, assertion: Assertion) -> Self {
        let read = ReadClaim {
            assertion,
            is_dated: self.read.is_dated,
            written: WrittenCell::default(),
        };
        Self { read, ..*self }
    }
}

impl HeldFate {
    pub(super) fn is_sent(self) -> bool {
        matches!(self, Self::Changed | Self::Accompanying | Self::Extending)
    }
}

impl From<ClaimFate> for HeldFate {
    fn from(fate: ClaimFate) -> Self {
        match fate {
            ClaimFate::Existing => Self::Existing,
            ClaimFate::Confirmable => Self::Confirmable,
            ClaimFate::Changed => Self::Changed,
        }
    }
}

impl Default for HeldClaims {
    fn default() -> Self {
        Self {
            file: BufWriter::with_capacity(BUFFER_BYTES, SpooledTempFile::new(MEMORY_BYTES_MAX)),
            verdicts: Vec::new(),
        }
    }
}

impl HeldClaims {
    pub(super) fn len(&self) -> usize {
        self.verdicts.len()
    }

    /// Buffers a claim, initially marked as changed.
    pub(super) fn push(
        &mut self,
        line: u64,
        read: &ReadClaim,
        archive: &ClaimArchive,
    ) -> io::Result<()> {
        self.verdicts.push(HeldVerdict {
            fate: HeldFate::Changed,
            has_stored_value: false,
        });
        let (line, is_dated) = (line.to_le_bytes(), [u8::from(read.is_dated)]);
        let [value, list] = [&read.written.value, &read.written.list]
            .map(|it| it.as_deref().unwrap_or_default().as_bytes());
        let [value_length, list_length] = [value, list].map(|it| it.len().to_le_bytes());
        let parts: [&[u8]; 7] = [
            &line,
            &is_dated,
            &value_length,
            value,
            &list_length,
            list,
            archive.bytes(),
        ];
        let length = parts.iter().map(|part| part.len()).sum::<usize>();
        self.file.write_all(&length.to_le_bytes())?;
        parts.iter().try_for_each(|part| self.file.write_all(part))
    }

    pub(crate) fn set_fate(&mut self, number: usize, fate: HeldFate) {
        if let Some(held) = self.verdicts.get_mut(number) {
            held.fate = fate;
        }
    }

    pub(super) fn note_stored_value(&mut self, number: usize) {
        if let Some(held) = self.verdicts.get_mut(number) {
            held.has_stored_value = true;
        }
    }

    /// Counts the buffered claims with the given `fate`.
    pub(crate) fn count(&self, fate: HeldFate) -> u64 {
        self.verdicts.iter().filter(|it| it.fate == fate).count() as u64
    }

    /// Counts the buffered claims that must be sent.
    pub(crate) fn count_changed(&self) -> u64 {
        self.verdicts.iter().filter(|it| it.fate.is_sent()).count() as u64
    }

    /// Reads back the buffered claims that must be sent.
    pub(crate) fn read_changed(
        &mut self,
    ) -> io::Result<impl Iterator<Item = io::Result<HeldClaim>>> {
        self.file.flush()?;
        self.file.rewind()?;
        let mut file = BufReader::with_capacity(BUFFER_BYTES, self.file.get_mut());
        let mut entry = Vec::new();
        Ok(self
            .verdicts
            .iter()
            .enumerate()
            .filter_map(move |(number, held)| {
                let read = read_entry(&mut file, &mut entry);
                let damaged = || io::Error::from(io::ErrorKind::InvalidData);
                (held.fate.is_sent() || read.is_err())
                    .then(|| read.and_then(|()| parse(&entry, number, *held).ok_or_else(damaged)))
            }))
    }
}

fn read_entry(file: &mut impl Read, entry: &mut Vec<u8>) -> io::Result<()> {
    let mut length = [0; size_of::<usize>()];
    file.read_exact(&mut length)?;
    entry.resize(usize::from_le_bytes(length), 0);
    file.read_exact(entry)
}

/// Splits a text with its length from the start of `bytes`. An empty one stands for none.
fn split_text(bytes: &[u8]) -> Option<(Option<String>, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (text, rest) = rest.split_at_checked(usize::from_le_bytes(*length))?;
    let text = std::str::from_utf8(text).ok()?;
    Some(((!text.is_empty()).then(|| text.to_owned()), rest))
}

fn parse(entry: &[u8], number: usize, verdict: HeldVerdict) -> Option<HeldClaim> {
    let (line, rest) = entry.split_first_chunk()?;
    let (is_dated, rest) = rest.split_first()?;
    let (value, rest) = split_text(rest)?;
    let (list, archive) = split_text(rest)?;
    let read = ReadClaim {
        assertion: ClaimArchive::decode(archive)?,
        is_dated: *is_dated != 0,
        written: WrittenCell { value, list },
    };
    Some(HeldClaim {
        number,
        line: u64::from_le_bytes(*line),
        read,
        fate: verdict.fate,
        has_stored_value: verdict.has_stored_value,
        bytes: entry.len(),
    })
}
