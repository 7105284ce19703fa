//! Checksums of a partition's record set: a leaf hash per record, and the sums of leaves that two
//! nodes compare.
//!
//! This module stores no records or sets. Equal sums under one secret key mean equal sets,
//! regardless of the order in which elements were added and removed.
//!
//! The sum is taken modulo 2^128 over keyed hashes. Without the key, a client cannot choose
//! elements whose hashes cancel out; so the key is made from a secret that clients never see.
//! Source: Clarke et al., "Incremental Multiset Hash Functions and Their Application to Memory
//! Integrity Checking", ASIACRYPT 2003 (MSet-Add-Hash).

use crate::hex;
use crate::id::RecordId;
use crate::time::Stamp;
use std::fmt;

/// The hash that represents a record in its partition's set. It covers the id, stamp and
/// signatures.
///
/// The first 16 bytes of BLAKE3 over the id (32), the stamp (8, little-endian) and the BLAKE3 of
/// the signatures (32), as [`crate::canonical::signatures_digest`] gives it. An erased record keeps
/// its leaf.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SetLeaf(pub [u8; 16]);

impl SetLeaf {
    /// The length of a leaf in bytes.
    pub const LENGTH: usize = 16;
    const KEPT: &[u8; 16] = b"stemedb-set-leaf";

    /// Computes the hash that represents a record when replicas compare their sets. It must be the
    /// same on every node and in every release. Cost: one hash of 72 bytes, about 150 ns.
    pub fn of(id: &RecordId, stamp: Stamp, signatures_digest: &[u8; 32]) -> Self {
        if let Some(kept) = Self::kept_in(signatures_digest) {
            return kept;
        }
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&id.0)
            .update(&stamp.to_bits().to_le_bytes())
            .update(signatures_digest);
        Self(first_16(&hasher.finalize()))
    }

    /// The value that a short tombstone has in place of the digest of its record's signatures: the
    /// leaf itself, and then a constant that no digest ends with.
    pub fn as_digest(self) -> [u8; 32] {
        let mut bytes = self.0.into_iter().chain(*Self::KEPT);
        [(); 32].map(|()| bytes.next().unwrap_or(0))
    }

    /// The inverse of [`Self::as_digest`]; `None` for the digest of signatures.
    pub fn kept_in(digest: &[u8; 32]) -> Option<Self> {
        let (leaf, end) = digest.split_first_chunk()?;
        (end == Self::KEPT).then_some(Self(*leaf))
    }
}

impl fmt::Display for SetLeaf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write(&self.0, f)
    }
}

impl fmt::Debug for SetLeaf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Leaf({self})")
    }
}

/// The secret key with which leaves are hashed before they are summed. Each cluster has one,
/// unknown to clients.
///
/// Sums made under different keys cannot be compared. The key is never printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SetKey([u8; 32]);

impl SetKey {
    /// Creates a key from its secret bytes.
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// An 8-byte keyed hash that identifies the key without revealing it.
    pub fn fingerprint(&self) -> [u8; 8] {
        let [first, ..] = *blake3::keyed_hash(&self.0, b"stemedb-v1-set-key")
            .as_bytes()
            .as_chunks::<8>()
            .0
        else {
            unreachable!("a hash has 32 bytes")
        };
        first
    }

    /// Derives secret `number` for the purpose named by `context`, a unique constant. It reveals
    /// nothing about the key or about other derived secrets.
    pub(crate) fn derived(&self, context: &str, number: u32) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new_derive_key(context);
        hasher.update(&self.0).update(&number.to_le_bytes());
        hasher.finalize().into()
    }

    /// The first 8 bytes of the keyed hash of `bytes`. Input lengths separate the key's uses: 16
    /// bytes for a leaf, 18 for the fingerprint and 34 for a tree node.
    pub(crate) fn tagged(&self, bytes: &[u8; 34]) -> u64 {
        let [first, ..] = *blake3::keyed_hash(&self.0, bytes)
            .as_bytes()
            .as_chunks::<8>()
            .0
        else {
            unreachable!("a hash has 32 bytes")
        };
        u64::from_le_bytes(first)
    }

    /// The keyed hash that a leaf adds to a sum. Cost: one hash of 16 bytes, about 80 ns.
    fn weight(&self, leaf: SetLeaf) -> u128 {
        u128::from_le_bytes(first_16(&blake3::keyed_hash(&self.0, &leaf.0)))
    }
}

impl fmt::Debug for SetKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SetKey(..)")
    }
}

/// The checksum and size of a set of leaves. Two owners of a partition compare this first.
///
/// All arithmetic wraps, so the difference of two sums can be added to a third.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct SetSum {
    /// The sum of the keyed hashes, modulo 2^128.
    pub sum: u128,
    /// Number of leaf hashes in the set (one per record), modulo 2^64.
    pub count: u64,
}

impl SetSum {
    /// The sum of the empty set.
    pub const ZERO: Self = Self { sum: 0, count: 0 };
    /// The encoded length in bytes.
    pub const LENGTH: usize = 24;

    /// Adds one record's leaf hash to the checksum and the count.
    pub fn add(&mut self, key: &SetKey, leaf: SetLeaf) {
        *self = self.plus(Self {
            sum: key.weight(leaf),
            count: 1,
        });
    }

    /// Removes a leaf that was added before.
    pub fn remove(&mut self, key: &SetKey, leaf: SetLeaf) {
        *self = self.minus(Self {
            sum: key.weight(leaf),
            count: 1,
        });
    }

    /// Adds the checksums and counts of two sets.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            sum: self.sum.wrapping_add(other.sum),
            count: self.count.wrapping_add(other.count),
        }
    }

    /// The sum of this set without the leaves of `other`.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self {
            sum: self.sum.wrapping_sub(other.sum),
            count: self.count.wrapping_sub(other.count),
        }
    }

    /// Encodes the sum (16 bytes) and the count (8), little-endian, for storage and messages.
    pub fn to_bytes(self) -> [u8; Self::LENGTH] {
        let mut bytes = [0; Self::LENGTH];
        let (sum, count) = bytes.split_at_mut(SetLeaf::LENGTH);
        sum.copy_from_slice(&self.sum.to_le_bytes());
        count.copy_from_slice(&self.count.to_le_bytes());
        bytes
    }

    /// The inverse of [`SetSum::to_bytes`]; `None` for another length.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (sum, count) = bytes.split_first_chunk::<16>()?;
        Some(Self {
            sum: u128::from_le_bytes(*sum),
            count: u64::from_le_bytes(count.try_into().ok()?),
        })
    }
}

fn first_16(hash: &blake3::Hash) -> [u8; 16] {
    let Some(first) = hash.as_bytes().first_chunk::<16>() else {
        unreachable!("a hash has 32 bytes")
    };
    *first
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const KEY: SetKey = SetKey([7; 32]);

    fn leaves() -> impl Strategy<Value = Vec<SetLeaf>> {
        prop::collection::vec(any::<[u8; 16]>().prop_map(SetLeaf), 0..40)
    }

    fn in_two_orders() -> impl Strategy<Value = (Vec<SetLeaf>, Vec<SetLeaf>)> {
        leaves().prop_flat_map(|leaves| (Just(leaves.clone()), Just(leaves).prop_shuffle()))
    }

    fn sum(leaves: &[SetLeaf]) -> SetSum {
        let mut sum = SetSum::ZERO;
        leaves.iter().for_each(|leaf| sum.add(&KEY, *leaf));
        sum
    }

    proptest! {
        #[test]
        fn the_order_of_leaves_does_not_matter((leaves, shuffled) in in_two_orders()) {
            prop_assert_eq!(sum(&leaves), sum(&shuffled));
            prop_assert_eq!(sum(&leaves).count, leaves.len() as u64);
        }

        #[test]
        fn a_leaf_that_came_and_went_leaves_nothing(leaves in leaves(), more in leaves()) {
            let mut sum_of_all = sum(&leaves);
            more.iter().for_each(|leaf| sum_of_all.add(&KEY, *leaf));
            prop_assert_eq!(sum_of_all, sum(&leaves).plus(sum(&more)));
            more.iter()
                .rev()
                .for_each(|leaf| sum_of_all.remove(&KEY, *leaf));
            prop_assert_eq!(sum_of_all, sum(&leaves));
        }

        #[test]
        fn a_difference_of_sums_may_be_added_to_another_sum(
            a in leaves(),
            b in leaves(),
            c in leaves(),
        ) {
            let difference = sum(&a).minus(sum(&b));
            prop_assert_eq!(
                sum(&c).plus(sum(&b)).plus(difference),
                sum(&c).plus(sum(&a))
            );
        }

        #[test]
        fn a_sum_reads_back_from_its_bytes(leaves in leaves()) {
            let written = sum(&leaves).to_bytes();
            prop_assert_eq!(SetSum::from_bytes(&written), Some(sum(&leaves)));
            prop_assert_eq!(SetSum::from_bytes(&written[1..]), None);
        }
    }

    #[test]
    fn every_part_of_an_element_changes_its_leaf_and_the_key_changes_its_sum() {
        let id = RecordId([1; 32]);
        let stamp = Stamp::from_bits(2);
        let leaf = SetLeaf::of(&id, stamp, &[3; 32]);
        assert_ne!(leaf, SetLeaf::of(&RecordId([9; 32]), stamp, &[3; 32]));
        assert_ne!(leaf, SetLeaf::of(&id, Stamp::from_bits(9), &[3; 32]));
        assert_ne!(leaf, SetLeaf::of(&id, stamp, &[9; 32]));
        let mut other = SetSum::ZERO;
        other.add(&SetKey::new([8; 32]), leaf);
        assert_ne!(sum(&[leaf]), other);
        assert_ne!(KEY.fingerprint(), SetKey::new([8; 32]).fingerprint());
        assert_eq!(format!("{KEY:?}"), "SetKey(..)");
    }
}
