//! The hash tree over a partition's set. Its nodes are time spans, each with sixteen children, down
//! to four milliseconds.
//!
//! This module stores no set. It maps stamps to spans, and defines the digests that nodes exchange.
//! Elements are keyed by stamp and then id, as in the index, and a span's value is the [`SetSum`]
//! of the elements stamped in it. So trees are additive: the tree of several partitions is the sum
//! of their trees, and equal sets have equal trees regardless of the order of changes. Source:
//! Merkle, "A Digital Signature Based on a Conventional Encryption Function", CRYPTO 1987, for
//! comparing sets from the root down.
//!
//! Clients cannot influence the tree's shape, because nodes issue the stamps and ids do not affect
//! placement. Its depth is at most [`TimeSpan::DEPTH_MAX`].

use crate::set::{SetKey, SetSum};
use crate::time::Stamp;
use std::fmt;

/// A span of time that is one node of the hash tree.
///
/// Spans at depth `d` last 2^(50 - 4d) ms and are numbered from the Unix epoch. The root covers all
/// stamps; spans last 70 minutes at [`TimeSpan::HOUR_DEPTH`] and 4 ms at [`TimeSpan::DEPTH_MAX`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimeSpan {
    depth: u8,
    number: u64,
}

impl TimeSpan {
    /// The span that covers all stamps.
    pub const ROOT: Self = Self {
        depth: 0,
        number: 0,
    };
    /// Number of children of an inner span.
    pub const CHILDREN: usize = 16;
    /// The depth at which spans last about an hour (2^22 ms). Their sums are stored.
    pub const HOUR_DEPTH: u8 = 7;
    /// The depth of the leaves, which are the shortest spans.
    pub const DEPTH_MAX: u8 = 12;

    const ROOT_BITS: u32 = 50;
    const BITS_A_LEVEL: u32 = 4;

    /// The span at `depth` that contains `stamp`. The depth is capped at [`TimeSpan::DEPTH_MAX`].
    pub fn of(stamp: Stamp, depth: u8) -> Self {
        let depth = depth.min(Self::DEPTH_MAX);
        Self {
            depth,
            number: stamp.ms() >> Self::bits(depth),
        }
    }

    /// Number of levels between [`TimeSpan::ROOT`] and this span.
    pub fn depth(self) -> u8 {
        self.depth
    }

    /// Whether this span has no children.
    pub fn is_leaf(self) -> bool {
        self.depth == Self::DEPTH_MAX
    }

    /// The sixteen child spans, in order; empty for a leaf.
    pub fn children(self) -> impl Iterator<Item = Self> + use<> {
        let first = self.number << Self::BITS_A_LEVEL;
        let numbers = if self.is_leaf() {
            0..0
        } else {
            first..first + Self::CHILDREN as u64
        };
        numbers.map(move |number| Self {
            depth: self.depth + 1,
            number,
        })
    }

    /// The index of the child that contains `stamp`; `None` for a leaf or a stamp outside this
    /// span.
    pub fn child_of(self, stamp: Stamp) -> Option<usize> {
        if self.is_leaf() || Self::of(stamp, self.depth) != self {
            return None;
        }
        let child = Self::of(stamp, self.depth + 1).number;
        usize::try_from(child & (Self::CHILDREN as u64 - 1)).ok()
    }

    /// The first stamp in this span.
    pub fn first(self) -> Stamp {
        Stamp::new(self.number << Self::bits(self.depth), 0).unwrap_or(Stamp::MAX)
    }

    /// The last stamp in this span.
    pub fn last(self) -> Stamp {
        Stamp::end_of_ms(((self.number + 1) << Self::bits(self.depth)) - 1)
    }

    /// Packs the span into a `u64` for sending, with the depth in the lowest four bits.
    pub fn to_bits(self) -> u64 {
        self.number << 4 | u64::from(self.depth)
    }

    /// The inverse of [`TimeSpan::to_bits`]; `None` if the depth or the time is out of range.
    pub fn from_bits(bits: u64) -> Option<Self> {
        let depth = u8::try_from(bits & 0xf)
            .ok()
            .filter(|depth| *depth <= Self::DEPTH_MAX)?;
        let number = bits >> 4;
        let last = (Stamp::MS_LIMIT - 1) >> Self::bits(depth);
        (number <= last).then_some(Self { depth, number })
    }

    /// Hashes this span's `sum` into the digest that is sent to peers.
    ///
    /// The hash includes the span and whether it is a leaf, so equal sums in different spans hash
    /// differently. Cost: one hash of 34 bytes, about 100 ns; none for an empty span.
    pub fn digest(self, key: &SetKey, sum: SetSum) -> SpanDigest {
        if sum == SetSum::ZERO {
            return SpanDigest::NOTHING;
        }
        let mut bytes = [0; 2 + 8 + SetSum::LENGTH];
        let (tags, rest) = bytes.split_at_mut(2);
        let (number, value) = rest.split_at_mut(8);
        tags.copy_from_slice(&[
            if self.is_leaf() {
                Self::LEAF
            } else {
                Self::INNER
            },
            self.depth,
        ]);
        number.copy_from_slice(&self.number.to_le_bytes());
        value.copy_from_slice(&sum.to_bytes());
        SpanDigest {
            hash: key.tagged(&bytes),
            count: sum.count,
        }
    }

    const LEAF: u8 = 0;
    const INNER: u8 = 1;

    /// The base-two logarithm of a span's length in milliseconds at `depth`.
    fn bits(depth: u8) -> u32 {
        Self::ROOT_BITS - Self::BITS_A_LEVEL * u32::from(depth)
    }
}

/// A digest of the records that a node holds in a time span. Equal digests mean equal sets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct SpanDigest {
    /// The first 8 bytes of a hash under the cluster's set key; 0 for an empty span.
    pub hash: u64,
    /// Number of records in the span.
    pub count: u64,
}

impl SpanDigest {
    /// The digest of an empty span.
    pub const NOTHING: Self = Self { hash: 0, count: 0 };
}

impl fmt::Display for TimeSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.first().ms(), self.last().ms())
    }
}

impl fmt::Debug for TimeSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Span({}, {self})", self.depth)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn spans() -> impl Strategy<Value = (TimeSpan, Stamp)> {
        (any::<u64>(), 0..=TimeSpan::DEPTH_MAX).prop_map(|(bits, depth)| {
            let stamp = Stamp::from_bits(bits);
            (TimeSpan::of(stamp, depth), stamp)
        })
    }

    proptest! {
        #[test]
        fn a_span_holds_its_stamps_and_its_children_share_them((span, stamp) in spans()) {
            prop_assert!(span.first() <= stamp && stamp <= span.last());
            let children: Vec<_> = span.children().collect();
            prop_assert_eq!(
                children.len(),
                if span.is_leaf() {
                    0
                } else {
                    TimeSpan::CHILDREN
                }
            );
            let within = children
                .iter()
                .position(|child| child.first() <= stamp && stamp <= child.last());
            prop_assert_eq!(span.child_of(stamp), within);
            if let Some([first, .., last]) = children.get(..) {
                prop_assert_eq!(first.first(), span.first());
                prop_assert!(last.last() == span.last());
            }
            prop_assert!(
                children
                    .windows(2)
                    .all(|two| two[0].last().next() == Some(two[1].first())
                        || two[0].last() == Stamp::MAX)
            );
            prop_assert_eq!(TimeSpan::from_bits(span.to_bits()), Some(span));
        }

        #[test]
        fn an_invalid_span_is_refused(bits: u64) {
            prop_assert!(
                TimeSpan::from_bits(bits)
                    .is_none_or(|span| span.to_bits() == bits && span.first() <= span.last())
            );
        }
    }

    #[test]
    fn an_hour_is_seventy_minutes_and_the_root_is_everything() {
        let now = Stamp::new(1_785_000_000_000, 0).unwrap();
        let minutes = |span: TimeSpan| (span.last().ms() + 1 - span.first().ms()) as f64 / 60_000.0;
        assert!((minutes(TimeSpan::of(now, TimeSpan::HOUR_DEPTH)) - 69.9).abs() < 0.1);
        assert_eq!(
            (TimeSpan::ROOT.first(), TimeSpan::ROOT.last()),
            (Stamp::ZERO, Stamp::MAX)
        );
        assert_eq!(TimeSpan::of(now, 0), TimeSpan::ROOT);
        assert_eq!(TimeSpan::from_bits(13), None);
        assert_eq!(TimeSpan::from_bits(1 << 4), None);
    }

    #[test]
    fn leaf_inner_node_place_and_key_each_change_the_digest() {
        let key = SetKey::new([7; 32]);
        let sum = SetSum { sum: 5, count: 1 };
        let leaf = TimeSpan::of(Stamp::ZERO, TimeSpan::DEPTH_MAX);
        let inner = TimeSpan::of(Stamp::ZERO, TimeSpan::DEPTH_MAX - 1);
        let next = inner.children().nth(1).unwrap();
        let digests = [
            leaf.digest(&key, sum),
            inner.digest(&key, sum),
            next.digest(&key, sum),
            leaf.digest(&key, SetSum { count: 2, ..sum }),
            leaf.digest(&SetKey::new([8; 32]), sum),
        ];
        let all: std::collections::BTreeSet<_> = digests.into_iter().collect();
        assert_eq!(all.len(), digests.len());
    }
}
