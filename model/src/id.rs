//! Fixed-size byte strings: record ids, agent ids and signatures.
//!
//! They are plain bytes and never promise that anything was verified.

#![expect(
    missing_debug_implementations,
    reason = "the resolver types that rkyv derives have no Debug"
)]

use crate::hex;
use rkyv::{Archive, Deserialize, Serialize};
use std::cmp::Ordering;
use std::fmt;

macro_rules! fixed_bytes {
    ($(#[$doc:meta])* $name:ident, $archived:ident, $length:literal) => {
        $(#[$doc])*
        #[derive(Archive, Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Hash)]
        #[rkyv(derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord))]
        pub struct $name(pub [u8; $length]);

        impl $name {
            /// The length in bytes. The hex form is twice as long.
            pub const LENGTH: usize = $length;

            /// Parses lower-case hex of exactly the right length.
            pub fn from_hex(text: &str) -> Option<Self> {
                hex::parse(text).map(Self)
            }
        }

        /// The order of the bytes. Comparing them as words spares every step in a map a call of
        /// `memcmp`.
        impl Ord for $name {
            #[inline]
            fn cmp(&self, other: &Self) -> Ordering {
                words(&self.0).cmp(words(&other.0))
            }
        }

        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                hex::write(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }

        impl AsRef<[u8]> for $name {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }

        impl AsRef<[u8]> for $archived {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }

        impl From<&Self> for $name {
            fn from(name: &Self) -> Self {
                *name
            }
        }

        impl From<&$archived> for $name {
            fn from(archived: &$archived) -> Self {
                Self(archived.0)
            }
        }

        impl fmt::Debug for $archived {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                $name(self.0).fmt(f)
            }
        }
    };
}

fixed_bytes! {
    /// The id of a record: the BLAKE3-256 hash of its canonical bytes, 64 hex digits.
    RecordId, ArchivedRecordId, 32
}
fixed_bytes! {
    /// The id of an agent: its compressed Ed25519 public key, 64 hex digits. The key is not
    /// validated.
    AgentId, ArchivedAgentId, 32
}
fixed_bytes! {
    /// An Ed25519 signature, R then S, 128 hex digits. Not checked against anything.
    Signature, ArchivedSignature, 64
}
fixed_bytes! {
    /// A perceptual hash of an image, 16 hex digits.
    VisualHash, ArchivedVisualHash, 8
}

/// Reads bytes, whose number is a multiple of eight, as words that have the same order.
#[inline]
fn words(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|it| u64::from_be_bytes(*it))
}

impl RecordId {
    /// The id of the tombstone that notes the erasure of a subject. No record has this id, since
    /// the hash has a domain of its own.
    pub fn of_erased_subject(subject: &str) -> Self {
        Self(blake3::derive_key(
            "stemedb erased subject",
            subject.as_bytes(),
        ))
    }
}

#[test]
fn ids_have_the_order_of_their_bytes() {
    let with_one_at = |at: usize| RecordId(std::array::from_fn(|it| u8::from(it == at)));
    let ids = Vec::from_iter((0..=RecordId::LENGTH).map(with_one_at));
    for one in &ids {
        assert!(ids.iter().all(|it| one.cmp(it) == one.0.cmp(&it.0)));
    }
}
