//! Compresses blocks with LZ4, since the entries of a row repeat its author, time and position.
//!
//! A plain block is empty or begins with a zero, because its first key shares no prefix. A
//! compressed block begins with its plain length in LEB128.

use super::block::malformed;
use model::varint::{push_length, take_length};
use std::borrow::Cow;
use std::io;

/// No byte of an LZ4 block stands for more bytes than this.
const EXPANSION_MAX: usize = 255;

/// Compresses a block if that saves a quarter. Blocks of hashes stay plain, and quick to read.
pub(super) fn compress(block: &[u8]) -> Cow<'_, [u8]> {
    let mut stored = Vec::new();
    push_length(&mut stored, block.len());
    stored.extend(lz4_flex::block::compress(block));
    if stored.len() * 4 <= block.len() * 3 {
        stored.into()
    } else {
        block.into()
    }
}

/// The inverse of [`compress`].
pub(super) fn decompress(mut stored: &[u8]) -> io::Result<Cow<'_, [u8]>> {
    if matches!(stored, [] | [0, ..]) {
        return Ok(stored.into());
    }
    let length = take_length(&mut stored).filter(|it| *it <= stored.len() * EXPANSION_MAX);
    let mut block = vec![0; length.ok_or_else(malformed)?];
    let written = lz4_flex::block::decompress_into(stored, &mut block)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    (written == block.len())
        .then(|| block.into())
        .ok_or_else(malformed)
}

#[test]
fn only_a_repetitive_block_is_compressed_and_a_cut_one_is_refused() {
    let hashes = [&[0], blake3::hash(b"").as_bytes().as_slice()].concat();
    let repetitive = hashes.repeat(20);
    for block in [&[], hashes.as_slice(), &repetitive] {
        let stored = compress(block);
        assert_eq!(stored.len() < block.len(), block == repetitive);
        assert_eq!(decompress(&stored).unwrap(), block);
    }
    let stored = compress(&repetitive);
    assert!((1..stored.len()).all(|cut| decompress(&stored[..cut]).is_err()));
}
