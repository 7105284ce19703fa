//! A gzip file whose decoding fails if its ranges come from different versions of the text.
//!
//! The checksum at the end protects a reader of the whole file. But polars first guesses the types
//! of columns from the start alone, which it fetches in ranges that begin at multiples of 64 KiB.
//! So the file also has a check at each of these offsets.
//!
//! The text is not compressed. A stored block of RFC 1951 begins with its length and the complement
//! of that length, and a decoder compares the two. Each *section* of 64 KiB has two such blocks.
//! The length of the first block follows from the checksum of all earlier text, and a multiple of
//! 64 KiB falls between that length and its complement.

use super::delivery::FileStream;
use crate::problem::RequestFault;
use axum::body::Bytes;
use flate2::Crc;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

/// The header of RFC 1952: deflate, without a name, a time or an operating system.
const FILE_HEADER: &[u8] = &[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
const SECTION_BYTES: usize = 64 << 10;
/// A block's flags and length, which end just before a multiple of [`SECTION_BYTES`].
const LEAD_BYTES: usize = 3;
const BLOCK_HEADER_BYTES: usize = LEAD_BYTES + size_of::<u16>();
/// The text in a full section. The first section has less, which aligns all others.
const TEXT_BYTES: usize = SECTION_BYTES - 2 * BLOCK_HEADER_BYTES;
const FIRST_TEXT_BYTES: usize = TEXT_BYTES - FILE_HEADER.len() - LEAD_BYTES;

/// Wraps a file in gzip. Equal files give equal bytes.
pub(super) fn gzipped(chunks: FileStream) -> FileStream {
    let pass = GzipPass {
        chunks,
        unread: Bytes::new(),
        checksum: Crc::new(),
        room: Some(FIRST_TEXT_BYTES),
    };
    let header = Ok::<_, RequestFault>(Bytes::from_static(FILE_HEADER));
    let sections = stream::try_unfold(pass, GzipPass::next_section);
    stream::iter([header]).chain(sections).boxed()
}

struct GzipPass {
    chunks: FileStream,
    unread: Bytes,
    /// The checksum and length of the text in all sections so far.
    checksum: Crc,
    /// How many bytes of text fit in the next section; `None` after the last one.
    room: Option<usize>,
}

impl GzipPass {
    async fn next_section(mut self) -> Result<Option<(Bytes, Self)>, RequestFault> {
        let Some(room) = self.room else {
            return Ok(None);
        };
        let text = self.read(room).await?;
        let is_last = text.len() < room;
        let (front, back) = text.split_at(self.checksum.sum() as usize % (text.len() + 1));
        let mut section = Vec::with_capacity(SECTION_BYTES);
        push_block(&mut section, front, false);
        push_block(&mut section, back, is_last);
        self.checksum.update(&text);
        if is_last {
            section.extend(self.checksum.sum().to_le_bytes());
            section.extend(self.checksum.amount().to_le_bytes());
        }
        self.room = (!is_last).then_some(TEXT_BYTES);
        Ok(Some((Bytes::from(section), self)))
    }

    /// Reads `count` bytes, or the rest of the file.
    async fn read(&mut self, count: usize) -> Result<Vec<u8>, RequestFault> {
        let mut text = Vec::with_capacity(count);
        while let room @ 1.. = count - text.len() {
            if self.unread.is_empty() {
                let Some(chunk) = self.chunks.try_next().await? else {
                    break;
                };
                self.unread = chunk;
            }
            text.extend_from_slice(&self.unread.split_to(room.min(self.unread.len())));
        }
        Ok(text)
    }
}

fn push_block(section: &mut Vec<u8>, text: &[u8], is_last: bool) {
    let Ok(length) = u16::try_from(text.len()) else {
        unreachable!("a section has less than 64 KiB of text")
    };
    section.push(u8::from(is_last));
    section.extend(length.to_le_bytes());
    section.extend((!length).to_le_bytes());
    section.extend_from_slice(text);
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;
    use std::io::{self, ErrorKind};

    async fn file_of(text: &str, page_bytes: usize) -> Vec<u8> {
        let pages = text.as_bytes().chunks(page_bytes);
        let pages = Vec::from_iter(pages.map(Bytes::copy_from_slice));
        let chunks = gzipped(stream::iter(pages).map(Ok).boxed());
        chunks.try_collect::<Vec<_>>().await.unwrap().concat()
    }

    fn decoded(file: &[u8]) -> io::Result<String> {
        io::read_to_string(GzDecoder::new(file))
    }

    fn numbers() -> String {
        String::from_iter((0..50_000).map(|number| format!("{number}\n")))
    }

    #[tokio::test]
    async fn gzip_does_not_depend_on_where_pages_end() {
        let numbers = numbers();
        let full = FIRST_TEXT_BYTES + TEXT_BYTES;
        for length in [0, 1, FIRST_TEXT_BYTES, full - 1, full, numbers.len()] {
            let text = &numbers[..length];
            let file = file_of(text, 1_000).await;
            assert!(file == file_of(text, 100_000).await, "{length}");
            assert!(decoded(&file).unwrap() == text, "{length}");
        }
    }

    #[tokio::test]
    async fn a_range_of_another_version_fails_with_its_first_bytes() {
        let old = file_of(&format!("1\n{}", numbers()), 1_000).await;
        let new = file_of(&format!("2\n{}", numbers()), 1_000).await;
        for start in (1..=4).map(|count| count * SECTION_BYTES) {
            let failure = |next: &[u8]| {
                let fetched = [&old[..start], &next[start..start + 2]].concat();
                decoded(&fetched).unwrap_err().kind()
            };
            assert_eq!(failure(&old), ErrorKind::UnexpectedEof);
            assert_eq!(failure(&new), ErrorKind::InvalidInput);
        }
    }
}
