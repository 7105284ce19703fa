//! Sorts more entries than memory holds: an external merge sort in one temporary file.
//!
//! The file has no name, so it is gone however the command ends.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Read, Seek as _, Write as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

/// How many bytes are sorted in memory. Most imports have fewer, and need no file.
const RUN_BYTES_MAX: usize = 4 << 20;
/// Bytes read at a time from each sorted run in the temporary file.
const READ_BYTES: usize = 4096;

/// Sorts byte strings, spilling sorted runs to a temporary file.
#[derive(Debug, Default)]
pub struct EntrySorter {
    recent: Vec<Vec<u8>>,
    recent_bytes: usize,
    /// The temporary file of consecutive sorted runs. Each entry is prefixed with its length.
    file: Option<Arc<File>>,
    runs: Vec<Range<u64>>,
}

/// All entries, in ascending order of their bytes.
#[derive(Debug)]
pub struct SortedEntries {
    runs: Vec<BufReader<SortedRun>>,
    /// The entries in memory, and the first entry of each run with the number of that run.
    heads: BinaryHeap<Reverse<(Vec<u8>, Option<usize>)>>,
}

/// The unread part of one sorted batch of entries in the temporary file.
#[derive(Debug)]
struct SortedRun {
    file: Arc<File>,
    left: Range<u64>,
}

impl EntrySorter {
    /// Adds an entry to be sorted, spilling to the temporary file when the buffer is full.
    pub fn push(&mut self, entry: Vec<u8>) -> io::Result<()> {
        self.recent_bytes += entry.len();
        self.recent.push(entry);
        if self.recent_bytes >= RUN_BYTES_MAX {
            self.write_run()?;
        }
        Ok(())
    }

    /// All entries, in the order of their bytes.
    pub fn sorted(self) -> io::Result<SortedEntries> {
        let runs = self.runs.into_iter().filter_map(|left| {
            let file = self.file.clone()?;
            Some(BufReader::with_capacity(
                READ_BYTES,
                SortedRun { file, left },
            ))
        });
        let recent = self.recent.into_iter().map(|entry| Reverse((entry, None)));
        let mut sorted = SortedEntries {
            runs: runs.collect(),
            heads: recent.collect(),
        };
        for run in 0..sorted.runs.len() {
            sorted.advance(run)?;
        }
        Ok(sorted)
    }

    fn write_run(&mut self) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(Arc::new(tempfile::tempfile()?)),
        };
        let mut out = BufWriter::new(&**file);
        let start = out.stream_position()?;
        self.recent.sort_unstable();
        for entry in self.recent.drain(..) {
            out.write_all(&entry.len().to_be_bytes())?;
            out.write_all(&entry)?;
        }
        out.flush()?;
        self.runs.push(start..out.stream_position()?);
        self.recent_bytes = 0;
        Ok(())
    }
}

impl SortedEntries {
    /// The entry that [`Self::pop`] returns next.
    pub fn peek(&self) -> Option<&[u8]> {
        self.heads.peek().map(|Reverse((entry, _))| &**entry)
    }

    /// Removes and returns the smallest remaining entry.
    pub fn pop(&mut self) -> io::Result<Option<Vec<u8>>> {
        let Some(Reverse((entry, run))) = self.heads.pop() else {
            return Ok(None);
        };
        run.map_or(Ok(()), |run| self.advance(run))?;
        Ok(Some(entry))
    }

    /// Reads the next entry of a run, if it has one.
    fn advance(&mut self, number: usize) -> io::Result<()> {
        let Some(run) = self.runs.get_mut(number) else {
            return Ok(());
        };
        if run.fill_buf()?.is_empty() {
            return Ok(());
        }
        let mut length = [0; size_of::<usize>()];
        run.read_exact(&mut length)?;
        let mut entry = vec![0; usize::from_be_bytes(length)];
        run.read_exact(&mut entry)?;
        self.heads.push(Reverse((entry, Some(number))));
        Ok(())
    }
}

impl Read for SortedRun {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.left.end - self.left.start).unwrap_or(usize::MAX);
        let (buffer, _) = buffer.split_at_mut(left.min(buffer.len()));
        let count = self.file.read_at(buffer, self.left.start)?;
        self.left.start += count as u64;
        Ok(count)
    }
}

#[test]
fn entries_come_back_sorted_from_memory_and_from_disk() {
    for (count, runs) in [(0, 0), (100, 0), (10_000, 2)] {
        let entry = |number: usize| {
            let hash = blake3::hash(&(number / 2).to_be_bytes());
            hash.as_bytes().repeat(number % 64)
        };
        let mut entries: Vec<_> = (0..count).map(entry).collect();
        let mut sorter = EntrySorter::default();
        for entry in &entries {
            sorter.push(entry.clone()).unwrap();
        }
        assert_eq!(sorter.runs.len(), runs);
        let mut sorted = sorter.sorted().unwrap();
        entries.sort();
        assert_eq!(sorted.peek(), entries.first().map(Vec::as_slice));
        assert!(std::iter::from_fn(|| sorted.pop().unwrap()).eq(entries));
    }
}
