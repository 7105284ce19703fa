//! Makes sled reclaim the space of replaced values.
//!
//! sled moves the live nodes out of half-empty segments in two places: in its own flush thread,
//! which is switched off here, and one node each time that it consolidates another. The latter
//! falls behind, and mixes the moved nodes with writes that are soon garbage: the file grows to
//! three times its contents. sled has no call that cleans, so this module provokes consolidations
//! of a tiny node, many in a row. The moved nodes then fill segments of their own.

use super::plain;
use ::sled::{Db, Tree};
use std::io;

/// The name of the sled tree whose only key is overwritten.
const TREE: &str = "cleaner";
/// sled consolidates a node after this many writes to it.
const WRITES_PER_CONSOLIDATION: usize = 10;
/// One node is moved for this many blocks that are written.
const BLOCKS_PER_MOVE: usize = 4;
/// Number of nodes that are moved in a row: enough to fill a segment, in about a millisecond.
const MOVES_AT_ONCE: usize = 32;
const MOVES_IN_A_COPY: usize = 8 * MOVES_AT_ONCE;

/// Cleans sled's file in proportion to the writes.
#[derive(Debug)]
pub(super) struct SegmentCleaner {
    tree: Tree,
    /// Number of blocks that were written and not yet cleaned up after.
    blocks: usize,
}

impl SegmentCleaner {
    pub(super) fn open(database: &Db) -> io::Result<Self> {
        let tree = database.open_tree(TREE).map_err(plain)?;
        Ok(Self { tree, blocks: 0 })
    }

    /// Notes that `blocks` were written, and cleans if enough have added up.
    pub(super) fn note_written(&mut self, blocks: usize) -> io::Result<()> {
        self.clean_after(blocks, MOVES_AT_ONCE)
    }

    /// Like [`Self::note_written`], for the pages of a copy. Nothing replaces those soon, so longer
    /// pauses are worth the denser segments.
    pub(super) fn note_copied(&mut self, blocks: usize) -> io::Result<()> {
        self.clean_after(blocks, MOVES_IN_A_COPY)
    }

    fn clean_after(&mut self, blocks: usize, moves: usize) -> io::Result<()> {
        self.blocks += blocks;
        while let Some(left) = self.blocks.checked_sub(moves * BLOCKS_PER_MOVE) {
            self.blocks = left;
            // sled skips a write that does not change the value.
            for number in 0..moves * WRITES_PER_CONSOLIDATION {
                let value = &number.to_le_bytes();
                self.tree.insert([0], value).map_err(plain)?;
            }
        }
        Ok(())
    }
}
