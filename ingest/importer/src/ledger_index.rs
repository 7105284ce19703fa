//! Finds the lines of a ledger without holding them in memory: a hash table in a file.
//!
//! ```text
//! header: slots 8 | lines 8 | bytes of the ledger that are covered 8 | BLAKE3 of their end 32
//! slot:   3 bytes of the key | 1 + the offset of its last line 5; all zero if the slot is free
//! ```
//!
//! Numbers are big-endian. Keys are hashes already, and collisions go to the next slot. The ledger
//! alone is authoritative: each hit is verified there, and an index that does not match it is
//! rebuilt. Slots are synced before the header that covers them, so a crash only repeats work.

use model::{Timestamp, hex};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;

const HEADER_BYTES: u64 = 56;
const SLOT_BYTES: u64 = 8;
const SLOTS_MIN: u64 = 1024;
/// The bits of a slot that hold the offset.
const OFFSET_BITS: u64 = (1 << 40) - 1;
/// Length of the shortest ledger line: 64 hex digits, a space, one digit and a newline.
const LINE_BYTES_MIN: u64 = 67;
const LINE_BYTES_MAX: usize = 86;

/// The hash that identifies a ledger line.
type LedgerKey = [u8; 32];

/// The ledger of when undated claims were first imported, with an on-disk hash index.
#[derive(Debug)]
pub(super) struct LedgerIndex {
    ledger: File,
    table: File,
    header: IndexHeader,
}

#[derive(Clone, Copy, Debug, Default)]
struct IndexHeader {
    slots: u64,
    lines: u64,
    covered: u64,
}

impl LedgerIndex {
    /// Opens `table` as the index of `ledger`. An index of a different ledger is treated as empty.
    pub(super) fn open(ledger: File, table: File) -> Self {
        let header = IndexHeader::read(&ledger, &table).unwrap_or_default();
        Self {
            ledger,
            table,
            header,
        }
    }

    /// Whether the index covers all lines of the ledger.
    pub(super) fn is_current(&self) -> io::Result<bool> {
        Ok(self.header.covered == self.ledger.metadata()?.len())
    }

    /// Indexes new ledger lines. Rebuilds a larger table if they could fill two thirds of the
    /// slots.
    pub(super) fn catch_up(&mut self) -> io::Result<()> {
        if self.is_current()? {
            return Ok(());
        }
        self.ledger.sync_data()?; // slots must not point to lines that a crash could lose
        let length = self.ledger.metadata()?.len();
        let lines_max = self.header.lines + (length - self.header.covered) / LINE_BYTES_MIN;
        if lines_max * 3 >= self.header.slots * 2 {
            self.clear((lines_max * 3).max(SLOTS_MIN))?;
        }
        let mut lines = BufReader::new(self.ledger.try_clone()?);
        lines.seek(SeekFrom::Start(self.header.covered))?;
        let mut lines = lines.take(length - self.header.covered);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            if let Some((key, _)) = parse_line(&line) {
                let (position, _) = self.probe(&key)?;
                let slot = tag(&key) | (self.header.covered + 1);
                self.table.write_all_at(&slot.to_be_bytes(), position)?;
                self.header.lines += 1;
            }
            self.header.covered += line.len() as u64;
            line.clear();
        }
        self.table.sync_data()?;
        self.header.write(&self.ledger, &self.table)
    }

    /// The time in the last line with this key.
    pub(super) fn get(&self, key: &LedgerKey) -> io::Result<Option<Timestamp>> {
        if self.header.slots == 0 {
            return Ok(None);
        }
        Ok(self.probe(key)?.1)
    }

    fn clear(&mut self, slots: u64) -> io::Result<()> {
        self.header = IndexHeader {
            slots,
            ..IndexHeader::default()
        };
        self.table.set_len(0)?;
        self.table.sync_data()?; // a crash must not leave the old header with new slots
        self.table.set_len(HEADER_BYTES + slots * SLOT_BYTES)
    }

    /// Returns the file offset of the key's slot and its timestamp, or the offset of a free slot
    /// and `None`.
    fn probe(&self, key: &LedgerKey) -> io::Result<(u64, Option<Timestamp>)> {
        let slots = self.header.slots;
        let first = u64::from_be_bytes(key.first_chunk().copied().unwrap_or_default()) % slots;
        for number in (first..slots).chain(0..first) {
            let position = HEADER_BYTES + number * SLOT_BYTES;
            let slot = read_number(&self.table, position)?;
            let Some(offset) = (slot & OFFSET_BITS).checked_sub(1) else {
                return Ok((position, None));
            };
            if slot & !OFFSET_BITS == tag(key) {
                let mut line = [0; LINE_BYTES_MAX];
                self.ledger.read_at(&mut line, offset)?;
                if let Some((_, time)) = parse_line(&line).filter(|(found, _)| found == key) {
                    return Ok((position, Some(time)));
                }
            }
        }
        Err(io::Error::other("the index is damaged"))
    }
}

impl IndexHeader {
    /// Reads the header; `None` unless the table is intact and still matches the ledger.
    fn read(ledger: &File, table: &File) -> Option<Self> {
        let [slots, lines, covered] = [0, 8, 16].map(|at| read_number(table, at).ok());
        let header = Self {
            slots: slots?,
            lines: lines?,
            covered: covered?,
        };
        let length = header.slots.checked_mul(SLOT_BYTES)?;
        let is_whole = table.metadata().ok()?.len().checked_sub(HEADER_BYTES)? == length;
        let mut stored = vec![0; usize::try_from(HEADER_BYTES).ok()?];
        table.read_exact_at(&mut stored, 0).ok()?;
        (is_whole && stored == header.bytes(ledger).ok()?).then_some(header)
    }

    fn write(self, ledger: &File, table: &File) -> io::Result<()> {
        table.write_all_at(&self.bytes(ledger)?, 0)
    }

    fn bytes(self, ledger: &File) -> io::Result<Vec<u8>> {
        let start = self.covered.saturating_sub(LINE_BYTES_MAX as u64);
        let mut end = vec![0; usize::try_from(self.covered - start).map_err(io::Error::other)?];
        ledger.read_exact_at(&mut end, start)?;
        let numbers = [self.slots, self.lines, self.covered].map(u64::to_be_bytes);
        let mut bytes = numbers.concat();
        let hash = blake3::Hasher::new().update(&bytes).update(&end).finalize();
        bytes.extend(hash.as_bytes());
        Ok(bytes)
    }
}

/// The part of a key that is stored in its slot. Comparing it avoids most reads of the ledger.
fn tag(key: &LedgerKey) -> u64 {
    u64::from_be_bytes(key.last_chunk().copied().unwrap_or_default()) & !OFFSET_BITS
}

fn read_number(file: &File, position: u64) -> io::Result<u64> {
    let mut bytes = [0; 8];
    file.read_exact_at(&mut bytes, position)?;
    Ok(u64::from_be_bytes(bytes))
}

/// Parses the first line of `bytes`; `None` if it is malformed or lacks a newline.
pub(super) fn parse_line(bytes: &[u8]) -> Option<(LedgerKey, Timestamp)> {
    let end = bytes.iter().position(|byte| *byte == b'\n')?;
    let (key, ms) = str::from_utf8(bytes.get(..end)?).ok()?.split_once(' ')?;
    Some((hex::parse(key)?, Timestamp::from_ms(ms.parse().ok()?)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;
    use std::ops::Range;

    fn key(number: u64) -> blake3::Hash {
        blake3::hash(&number.to_be_bytes())
    }

    fn append(mut ledger: &File, numbers: Range<u64>, ms: u64) {
        let lines = numbers.map(|number| format!("{} {}\n", key(number), ms + number));
        ledger.seek(SeekFrom::End(0)).unwrap();
        let lines: String = lines.collect();
        ledger.write_all(lines.as_bytes()).unwrap();
    }

    fn caught_up(ledger: &File, table: &File) -> LedgerIndex {
        let mut index = LedgerIndex::open(ledger.try_clone().unwrap(), table.try_clone().unwrap());
        index.catch_up().unwrap();
        index
    }

    fn ms(index: &LedgerIndex, number: u64) -> Option<u64> {
        let time = index.get(key(number).as_bytes()).unwrap();
        time.map(Timestamp::ms)
    }

    #[test]
    fn an_index_follows_its_ledger_and_grows() {
        let [ledger, table] = [(); 2].map(|()| tempfile::tempfile().unwrap());
        assert_eq!(ms(&caught_up(&ledger, &table), 0), None);
        append(&ledger, 0..300, 1_000);
        caught_up(&ledger, &table);
        append(&ledger, 200..400, 2_000);
        assert_eq!(caught_up(&ledger, &table).header.slots, SLOTS_MIN);
        append(&ledger, 400..5_000, 2_000);
        caught_up(&ledger, &table);
        let index = LedgerIndex::open(ledger, table);
        assert!(index.is_current().unwrap() && index.header.slots > 5_000);
        assert!((0..200).all(|number| ms(&index, number) == Some(1_000 + number)));
        assert!((200..5_000).all(|number| ms(&index, number) == Some(2_000 + number)));
        assert!((5_000..6_000).all(|number| ms(&index, number).is_none()));
    }

    #[test]
    fn an_index_that_does_not_fit_is_made_anew() {
        let damages: [fn(&File, &File); 4] = [
            |_, table| table.set_len(HEADER_BYTES + 8).unwrap(),
            |_, table| table.write_all_at(&[0; 56], 0).unwrap(),
            |_, table| {
                table.write_all_at(&[0; 8 * 1024], HEADER_BYTES).unwrap();
                table.write_all_at(&[0; 32], 24).unwrap();
            },
            |ledger, _| {
                ledger.set_len(0).unwrap();
                append(ledger, 50..100, 1_000);
                append(ledger, 0..50, 1_000);
            },
        ];
        for damage in damages {
            let [ledger, table] = [(); 2].map(|()| tempfile::tempfile().unwrap());
            append(&ledger, 0..100, 1_000);
            caught_up(&ledger, &table);
            damage(&ledger, &table);
            let index = caught_up(&ledger, &table);
            assert!((0..100).all(|number| ms(&index, number) == Some(1_000 + number)));
        }
    }
}
