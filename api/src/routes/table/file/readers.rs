//! Programs that fetch a file in ranges without a condition such as `If-Match`. A node cannot tell
//! which version of the table such a request continues, so each of them needs a precaution.

use super::delivery::FileStream;
use crate::problem::RequestFault;
use axum::body::Bytes;
use axum::http::header::USER_AGENT;
use axum::http::request::Parts;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use std::io::Write as _;

/// The compressor gets blocks of this size, so that its output does not depend on where pages end.
const BLOCK_BYTES: usize = 64 << 10;

/// The program that requests a table file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TableReader {
    /// DuckDB fails if the `ETag` changes between ranges. If `HEAD` tells it no length, it fetches
    /// the file in one request instead.
    DuckDb,
    /// polars needs ranges, and ignores the `ETag`. It gets CSV in gzip, whose checksum it
    /// verifies. Parquet files have padding for the same purpose.
    Polars,
    Other,
}

impl TableReader {
    pub(super) fn of(head: &Parts) -> Self {
        match head.headers.get(USER_AGENT).map(|it| it.as_bytes()) {
            Some(agent) if agent.starts_with(b"duckdb") => Self::DuckDb,
            Some(agent) if agent.starts_with(b"polars") => Self::Polars,
            Some(_) | None => Self::Other,
        }
    }
}

/// Compresses a file. Equal files give equal bytes.
pub(super) fn gzipped(chunks: FileStream) -> FileStream {
    let pass = GzipPass {
        chunks,
        unread: Bytes::new(),
        encoder: Some(GzEncoder::new(Vec::new(), Compression::fast())),
    };
    stream::try_unfold(pass, GzipPass::next).boxed()
}

struct GzipPass {
    chunks: FileStream,
    unread: Bytes,
    /// The compressor; `None` after the last block.
    encoder: Option<GzEncoder<Vec<u8>>>,
}

impl GzipPass {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, RequestFault> {
        let Some(mut encoder) = self.encoder.take() else {
            return Ok(None);
        };
        let block = self.next_block().await?;
        let compressed = encoder.write_all(&block).and_then(|()| match block.len() {
            BLOCK_BYTES => Ok(std::mem::take(self.encoder.insert(encoder).get_mut())),
            _ => encoder.finish(),
        });
        tokio::task::yield_now().await;
        Ok(Some((
            compressed.or(Err(RequestFault::Internal))?.into(),
            self,
        )))
    }

    /// Reads a full block, or the rest of the file.
    async fn next_block(&mut self) -> Result<Vec<u8>, RequestFault> {
        let mut block = Vec::with_capacity(BLOCK_BYTES);
        while let room @ 1.. = BLOCK_BYTES - block.len() {
            if self.unread.is_empty() {
                let Some(chunk) = self.chunks.try_next().await? else {
                    break;
                };
                self.unread = chunk;
            }
            block.extend_from_slice(&self.unread.split_to(room.min(self.unread.len())));
        }
        Ok(block)
    }
}

#[cfg(test)]
#[tokio::test]
async fn gzip_does_not_depend_on_where_pages_end() {
    let file = String::from_iter((0..30_000).map(|number| format!("{number}\n")));
    let compressed = async |page_bytes| {
        let pages = file
            .as_bytes()
            .chunks(page_bytes)
            .map(Bytes::copy_from_slice);
        let chunks = gzipped(stream::iter(Vec::from_iter(pages)).map(Ok).boxed());
        chunks.try_collect::<Vec<_>>().await.unwrap().concat()
    };
    let bytes = compressed(1_000).await;
    assert!(bytes == compressed(100_000).await);
    assert!(std::io::read_to_string(flate2::read::GzDecoder::new(&*bytes)).unwrap() == file);
}
