//! One element as a sketch holds it, and the key under which it is hashed.

use super::SketchSymbol;
use super::indices::SymbolIndices;
use crate::home::Home;
use crate::set::{SetKey, SetLeaf};
use crate::time::Stamp;
use std::fmt;

/// The secret key that hashes elements into items, and items into symbols. Each cluster has one,
/// unknown to clients.
///
/// Keys are numbered so that a cluster can rotate them; only sketches with the same key number can
/// be compared. The secret is never printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SketchKey {
    secret: [u8; 32],
    number: u32,
}

impl SketchKey {
    /// The domain separator for deriving this key.
    const CONTEXT: &str = "stemedb 2026 v1 key of sketches";

    /// Derives the sketch key with this number from the key of the sets.
    pub fn of(sets: &SetKey, number: u32) -> Self {
        Self {
            secret: sets.derived(Self::CONTEXT, number),
            number,
        }
    }

    /// The number that was used to derive this sketch key from the cluster's set key.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// The first 40 bits of the hash of an element. Cost: one hash of 16 bytes, about 150 ns.
    fn hash(&self, leaf: SetLeaf) -> u64 {
        let [a, b, c, d, e, ..] = *blake3::keyed_hash(&self.secret, &leaf.0).as_bytes();
        u64::from_le_bytes([a, b, c, d, e, 0, 0, 0])
    }

    /// The symbol that holds `item` alone, and the indices at which a sketch has it.
    ///
    /// Both come from the keyed hash of the item's 12 bytes, a length that no leaf has. Its first 4
    /// bytes are the checksum, and the next 8 seed the indices.
    pub(super) fn one(&self, item: SketchItem) -> (SketchSymbol, SymbolIndices) {
        let [a, b, c, d, seed @ ..] =
            *blake3::keyed_hash(&self.secret, &item.to_bytes()).as_bytes();
        let Some(seed) = seed.first_chunk() else {
            unreachable!("a hash has 32 bytes")
        };
        let check = u32::from_le_bytes([a, b, c, d]);
        (
            SketchSymbol::of(item, check),
            SymbolIndices::drawn_from(u64::from_le_bytes(*seed)),
        )
    }
}

impl fmt::Debug for SketchKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SketchKey({}, ..)", self.number)
    }
}

/// A record's entry in a sketch: a partition and time to locate it, and a short hash to identify
/// it.
///
/// Its 96 bits are, from the top: the partition number (9), the stamp's milliseconds (47), and the
/// start of the leaf's BLAKE3 hash under the [`SketchKey`] (40). Items sort by partition, then
/// time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SketchItem {
    home: Home,
    ms: u64,
    hash: u64,
}

impl SketchItem {
    /// The encoded length in bytes.
    pub const LENGTH: usize = 12;
    /// The greatest number of milliseconds that an item holds, in the year 6429. Items with later
    /// stamps hold this number too.
    pub const MS_MAX: u64 = (1 << Self::MS_BITS) - 1;

    const MS_BITS: u32 = 47;
    const HASH_BITS: u32 = 40;

    /// Creates the sketch entry for a record. Cost: one hash of 16 bytes, about 150 ns.
    pub fn of(key: &SketchKey, home: Home, stamp: Stamp, leaf: SetLeaf) -> Self {
        Self {
            home,
            ms: stamp.ms().min(Self::MS_MAX),
            hash: key.hash(leaf),
        }
    }

    /// The partition of the item's record.
    pub fn home(self) -> Home {
        self.home
    }

    /// The milliseconds of the record's stamp, capped at [`SketchItem::MS_MAX`].
    pub fn ms(self) -> u64 {
        self.ms
    }

    /// Packs the item into a 96-bit number.
    pub fn to_bits(self) -> u128 {
        let place = u128::from(self.home.number()) << Self::MS_BITS | u128::from(self.ms);
        place << Self::HASH_BITS | u128::from(self.hash)
    }

    /// The inverse of [`SketchItem::to_bits`]; `None` if the partition number is invalid.
    pub fn from_bits(bits: u128) -> Option<Self> {
        let place = bits >> Self::HASH_BITS;
        Some(Self {
            home: Home::from_number(u16::try_from(place >> Self::MS_BITS).ok()?)?,
            ms: u64::try_from(place & u128::from(Self::MS_MAX)).ok()?,
            hash: u64::try_from(bits & ((1 << Self::HASH_BITS) - 1)).ok()?,
        })
    }

    /// Encodes the item's 96 bits, little-endian, for hashing and sending.
    pub fn to_bytes(self) -> [u8; Self::LENGTH] {
        let Some(bytes) = self.to_bits().to_le_bytes().first_chunk().copied() else {
            unreachable!("16 bytes have 12")
        };
        bytes
    }
}

impl fmt::Display for SketchItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{:010x}", self.home, self.ms, self.hash)
    }
}

impl fmt::Debug for SketchItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Item({self})")
    }
}
