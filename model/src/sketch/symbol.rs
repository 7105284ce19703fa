//! One symbol of a sketch, in memory and on the wire.

use super::SketchItem;
use std::fmt;

/// A sum of some of a set's items: the xor of the items, the xor of their checksums, and their
/// count.
///
/// It takes 20 bytes. The count is negative if absent items were subtracted. It wraps modulo 2^32
/// in memory and modulo 256 on the wire. That suffices, because counts are only added, subtracted
/// and compared with 1 or -1 modulo 256; a symbol with 257 items then fails the checksum.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
#[repr(Rust, packed(4))]
pub struct SketchSymbol {
    /// The xor of the items in the lower 96 bits, and of their checksums in the upper 32.
    sum: u128,
    count: i32,
}

impl SketchSymbol {
    /// The symbol with no items.
    pub const EMPTY: Self = Self { sum: 0, count: 0 };
    /// The encoded length in bytes.
    pub const LENGTH: usize = 17;

    const ITEM_BITS: u32 = 96;

    /// The symbol that holds only `item`, with checksum `check`.
    pub(super) fn of(item: SketchItem, check: u32) -> Self {
        Self {
            sum: u128::from(check) << Self::ITEM_BITS | item.to_bits(),
            count: 1,
        }
    }

    /// Combines the items of both symbols.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            sum: self.sum ^ other.sum,
            count: self.count.wrapping_add(other.count),
        }
    }

    /// Subtracts the items of `other`.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self {
            sum: self.sum ^ other.sum,
            count: self.count.wrapping_sub(other.count),
        }
    }

    /// Items added minus items removed, wrapped to the range -128 to 127.
    pub fn count(self) -> i8 {
        let [low, ..] = self.count.to_le_bytes();
        low.cast_signed()
    }

    /// Whether the symbol appears to hold no items: its xor and its count are both zero.
    pub fn is_empty(self) -> bool {
        self.sum == 0 && self.count() == 0
    }

    /// Reads the symbol as a single item, without checking that it holds only one. `None` if the
    /// partition number is invalid.
    pub(super) fn item(self) -> Option<SketchItem> {
        SketchItem::from_bits(self.sum & ((1 << Self::ITEM_BITS) - 1))
    }

    /// Whether both symbols have the same xor of items and checksums, ignoring their counts.
    pub(super) fn sums_to(self, other: Self) -> bool {
        self.sum == other.sum
    }

    /// The wire encoding: the xor of the items (12 bytes) and of their checksums (4), both
    /// little-endian, then the count modulo 256 (1).
    pub fn to_bytes(self) -> [u8; Self::LENGTH] {
        let mut bytes = [0; Self::LENGTH];
        if let Some((count, sum)) = bytes.split_last_mut() {
            sum.copy_from_slice(&self.sum.to_le_bytes());
            *count = self.count().cast_unsigned();
        }
        bytes
    }

    /// The inverse of [`SketchSymbol::to_bytes`]: any bytes are a symbol.
    pub fn from_bytes(bytes: &[u8; Self::LENGTH]) -> Self {
        let [sum @ .., count] = *bytes;
        Self {
            sum: u128::from_le_bytes(sum),
            count: i32::from(count.cast_signed()),
        }
    }
}

impl fmt::Debug for SketchSymbol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sum = self.sum;
        let count = self.count;
        write!(f, "Symbol({sum:032x}, {count})")
    }
}
