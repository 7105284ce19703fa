//! Buffers claims in a temporary file until they have been compared with the node's.

use crate::sign::ReadClaim;
use model::editions::{ClaimArchive, ClaimFate};
use std::io::{self, BufReader, BufWriter, Read, Seek as _, Write as _};
use tempfile::SpooledTempFile;

/// Bytes buffered in memory before spilling to a file. Most imports stay below this.
const MEMORY_BYTES_MAX: usize = 4 << 20;
const BUFFER_BYTES: usize = 256 << 10;

/// A claim that was buffered until the comparison with the node.
pub(crate) struct HeldClaim {
    /// The claim's line number in the input.
    pub line: u64,
    pub read: ReadClaim,
    /// Approximate size of the claim.
    pub bytes: usize,
}

/// The buffered claims, in input order.
#[derive(Debug)]
pub(crate) struct HeldClaims {
    file: BufWriter<SpooledTempFile>,
    fates: Vec<ClaimFate>,
}

impl Default for HeldClaims {
    fn default() -> Self {
        Self {
            file: BufWriter::with_capacity(BUFFER_BYTES, SpooledTempFile::new(MEMORY_BYTES_MAX)),
            fates: Vec::new(),
        }
    }
}

impl HeldClaims {
    pub(super) fn len(&self) -> usize {
        self.fates.len()
    }

    /// Buffers a claim, initially marked as changed.
    pub(super) fn push(
        &mut self,
        line: u64,
        read: &ReadClaim,
        archive: &ClaimArchive,
    ) -> io::Result<()> {
        self.fates.push(ClaimFate::Changed);
        let (line, is_dated) = (line.to_le_bytes(), [u8::from(read.is_dated)]);
        let parts: [&[u8]; 4] = [&line, &is_dated, &read.line_key, archive.bytes()];
        let length = parts.iter().map(|part| part.len()).sum::<usize>();
        self.file.write_all(&length.to_le_bytes())?;
        parts.iter().try_for_each(|part| self.file.write_all(part))
    }

    pub(super) fn set_fate(&mut self, number: usize, fate: ClaimFate) {
        if let Some(held) = self.fates.get_mut(number) {
            *held = fate;
        }
    }

    /// Counts the buffered claims with the given `fate`.
    pub(crate) fn count(&self, fate: ClaimFate) -> u64 {
        self.fates.iter().filter(|it| **it == fate).count() as u64
    }

    /// Reads back the buffered claims with the given `fate`.
    pub(crate) fn read(
        &mut self,
        fate: ClaimFate,
    ) -> io::Result<impl Iterator<Item = io::Result<HeldClaim>>> {
        self.file.flush()?;
        self.file.rewind()?;
        let mut file = BufReader::with_capacity(BUFFER_BYTES, self.file.get_mut());
        let mut entry = Vec::new();
        Ok(self.fates.iter().filter_map(move |held| {
            let read = read_entry(&mut file, &mut entry);
            let damaged = || io::Error::from(io::ErrorKind::InvalidData);
            (*held == fate || read.is_err())
                .then(|| read.and_then(|()| parse(&entry).ok_or_else(damaged)))
        }))
    }
}

fn read_entry(file: &mut impl Read, entry: &mut Vec<u8>) -> io::Result<()> {
    let mut length = [0; size_of::<usize>()];
    file.read_exact(&mut length)?;
    entry.resize(usize::from_le_bytes(length), 0);
    file.read_exact(entry)
}

fn parse(entry: &[u8]) -> Option<HeldClaim> {
    let (line, rest) = entry.split_first_chunk()?;
    let (is_dated, rest) = rest.split_first()?;
    let (line_key, archive) = rest.split_first_chunk()?;
    let read = ReadClaim {
        assertion: ClaimArchive::decode(archive)?,
        is_dated: *is_dated != 0,
        line_key: *line_key,
    };
    Some(HeldClaim {
        line: u64::from_le_bytes(*line),
        read,
        bytes: entry.len(),
    })
}
