//! The fixed partitions of the record set. The code calls a partition a `Home`.

use crate::record::Subject;
use std::fmt;

/// One of the 257 partitions: 256 by subject, and one for records that every node keeps.
///
/// Encoded as a little-endian `u16` in frames and messages. The partitioning rule never changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Home(u16);

impl Home {
    /// The global partition, which every node stores.
    pub const GLOBAL: Self = Self(256);
    /// Number of partitions, including [`Home::GLOBAL`].
    pub const COUNT: u16 = 257;

    /// The partition of a subject: the first byte of `BLAKE3(subject)`.
    ///
    /// Every node of every release must agree. Cost: one hash, about 1 ns a byte.
    pub fn of(subject: &Subject) -> Self {
        Self::of_bytes(subject.as_str().as_bytes())
    }

    /// [`Home::of`] for the UTF-8 bytes of a subject.
    pub fn of_bytes(subject: &[u8]) -> Self {
        let [first, ..] = *blake3::hash(subject).as_bytes();
        Self(u16::from(first))
    }

    /// The partition with this number; `None` above 256.
    pub fn from_number(number: u16) -> Option<Self> {
        (number < Self::COUNT).then_some(Self(number))
    }

    /// The partition's number, 0 to 256.
    pub fn number(self) -> u16 {
        self.0
    }
}

/// An inclusive range of partition numbers. Two nodes use it to select some of the partitions that
/// they share.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct HomeRange {
    first: Home,
    last: Home,
}

impl HomeRange {
    /// All partitions.
    pub const ALL: Self = Self {
        first: Home(0),
        last: Home::GLOBAL,
    };

    /// The range from `first` to `last` inclusive; `None` if `first > last`.
    pub fn new(first: Home, last: Home) -> Option<Self> {
        (first <= last).then_some(Self { first, last })
    }

    /// The range that contains a single partition.
    pub fn only(home: Home) -> Self {
        Self {
            first: home,
            last: home,
        }
    }

    /// The lowest partition in the range.
    pub fn first(self) -> Home {
        self.first
    }

    /// The highest partition in the range.
    pub fn last(self) -> Home {
        self.last
    }

    /// Whether the range contains this partition.
    pub fn contains(self, home: Home) -> bool {
        self.first <= home && home <= self.last
    }
}

impl fmt::Debug for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Home({self})")
    }
}

impl fmt::Display for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::GLOBAL {
            f.write_str("global")
        } else {
            write!(f, "{}", self.0)
        }
    }
}

#[test]
fn the_home_rule_is_frozen() {
    let home = |subject: &str| Home::of_bytes(subject.as_bytes()).number();
    assert_eq!(
        [home("geo://country/BO"), home("Tesla_Inc"), home("x")],
        [
            u16::from(blake3::hash(b"geo://country/BO").as_bytes()[0]),
            u16::from(blake3::hash(b"Tesla_Inc").as_bytes()[0]),
            u16::from(blake3::hash(b"x").as_bytes()[0]),
        ]
    );
    assert_eq!(Home::from_number(257), None);
    assert_eq!(Home::from_number(256), Some(Home::GLOBAL));
}
