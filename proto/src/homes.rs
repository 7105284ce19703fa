//! A set of partitions, as messages carry it.

use crate::field;
use crate::malformed::{FieldFault, MalformedMessage};
use model::Home;
use std::fmt;

const BYTES: usize = (Home::COUNT as usize).div_ceil(8);

/// A set of partitions, encoded as a bitmap of 257 bits, lowest first, in 33 bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct HomeSet([u8; BYTES]);

impl HomeSet {
    /// The empty set.
    pub const NONE: Self = Self([0; BYTES]);

    /// The set of all partitions.
    pub fn all() -> Self {
        let mut bytes = [u8::MAX; BYTES];
        let [.., last] = &mut bytes;
        *last >>= BYTES * 8 - usize::from(Home::COUNT);
        Self(bytes)
    }

    /// Adds a partition.
    pub fn insert(&mut self, home: Home) {
        let (byte, bit) = place(home);
        if let Some(byte) = self.0.get_mut(byte) {
            *byte |= bit;
        }
    }

    /// Whether the set contains this partition.
    pub fn contains(&self, home: Home) -> bool {
        let (byte, bit) = place(home);
        self.0.get(byte).is_some_and(|byte| byte & bit != 0)
    }

    /// Iterates over the partitions in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Home> + '_ {
        let bytes = (0..)
            .step_by(8)
            .zip(&self.0)
            .filter(|(_, byte)| **byte != 0);
        bytes
            .flat_map(|(first, _)| first..first + 8)
            .filter_map(Home::from_number)
            .filter(|home| self.contains(*home))
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        *self == Self::NONE
    }

    pub(crate) fn into_wire(self) -> Vec<u8> {
        self.0.to_vec()
    }

    pub(crate) fn from_wire(bytes: &[u8], name: &'static str) -> Result<Self, MalformedMessage> {
        let set = Self(field::fixed(bytes, name)?);
        // Reject bits beyond the last partition.
        let strange = set.iter().collect::<Self>() != set;
        if strange {
            Err(FieldFault::OutOfRange.of(name))
        } else {
            Ok(set)
        }
    }
}

fn place(home: Home) -> (usize, u8) {
    let number = home.number();
    (usize::from(number / 8), 1 << (number % 8))
}

impl FromIterator<Home> for HomeSet {
    fn from_iter<T: IntoIterator<Item = Home>>(homes: T) -> Self {
        let mut set = Self::NONE;
        homes.into_iter().for_each(|home| set.insert(home));
        set
    }
}

impl fmt::Debug for HomeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

#[test]
fn a_set_holds_its_homes_and_takes_no_bit_beyond_the_last_home() {
    let few: Vec<Home> = [0, 7, 8, 255, 256]
        .into_iter()
        .filter_map(Home::from_number)
        .collect();
    let set: HomeSet = few.iter().copied().collect();
    assert_eq!(set.iter().collect::<Vec<_>>(), few);
    assert_eq!(HomeSet::from_wire(&set.into_wire(), "homes"), Ok(set));
    assert_eq!(HomeSet::all().iter().count(), 257);
    let mut strange = set.into_wire();
    strange[32] |= 2;
    assert_eq!(
        HomeSet::from_wire(&strange, "homes"),
        Err(FieldFault::OutOfRange.of("homes"))
    );
    assert_eq!(
        HomeSet::from_wire(&strange[1..], "homes"),
        Err(FieldFault::Length(32).of("homes"))
    );
}
