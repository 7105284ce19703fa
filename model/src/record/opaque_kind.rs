//! Kinds of records that are stored and sent as an [`OpaqueBody`], which every release keeps.
//!
//! Each kind declares here the facts that the index, access keys and upgrades need. None of those
//! three names a kind.

use super::{OPAQUE_KINDS, OpaqueBody, Predicate, Subject};

/// A typed view of an opaque body.
pub trait OpaqueKind: Sized {
    /// The word that stands in `kind`.
    const KIND: &str;
    /// The version of the formats that has to be active before a client may send one. With 1, nodes
    /// of earlier releases may be in the cluster: they keep it, and do not go by it.
    const SINCE: u16;
    /// The number of the list in which the index files all of them, if it files them at all. It is
    /// on disk: take one that `ReferenceAnchor` does not use, and never change it.
    const LIST: Option<u8>;

    /// The form in which every release keeps it.
    fn into_opaque(self) -> OpaqueBody;

    /// The body with these canonical bytes; `None` if they are of another kind, break a rule, or
    /// are spelt in another way.
    fn from_canonical(canonical: &[u8]) -> Option<Self>;

    /// What it is about.
    fn topic(self) -> OpaqueTopic;
}

/// What an opaque record is about. The index files it under its predicate, or else its subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpaqueTopic {
    /// The subject, by which keys may read and write it. Without one it is everybody's.
    pub subject: Option<Subject>,
    /// The predicate.
    pub predicate: Option<Predicate>,
}

/// An [`OpaqueKind`] as a value.
#[derive(Clone, Copy, Debug)]
pub struct KnownKind {
    /// [`OpaqueKind::KIND`].
    pub word: &'static str,
    /// [`OpaqueKind::SINCE`].
    pub since: u16,
    /// [`OpaqueKind::LIST`].
    pub list: Option<u8>,
    topic: fn(&[u8]) -> Option<OpaqueTopic>,
}

impl KnownKind {
    /// How many kinds the index files. An index that was written with fewer has to be rebuilt.
    pub const LISTED: u16 = {
        let mut count = 0;
        let mut kinds = OPAQUE_KINDS;
        while let [kind, rest @ ..] = kinds {
            count += kind.list.is_some() as u16;
            kinds = rest;
        }
        count
    };

    pub(super) const fn of<Kind: OpaqueKind>() -> Self {
        Self {
            word: Kind::KIND,
            since: Kind::SINCE,
            list: Kind::LIST,
            topic: |canonical| Kind::from_canonical(canonical).map(Kind::topic),
        }
    }

    /// The kind and the topic of an opaque body, if this release knows the kind.
    pub fn read(canonical: &[u8]) -> Option<(Self, OpaqueTopic)> {
        let mut kinds = OPAQUE_KINDS.iter();
        kinds.find_map(|kind| Some((*kind, (kind.topic)(canonical)?)))
    }
}

#[test]
fn no_two_kinds_share_a_word_or_a_list() {
    for (place, kind) in OPAQUE_KINDS.iter().enumerate() {
        for other in OPAQUE_KINDS.iter().skip(place + 1) {
            assert_ne!(kind.word, other.word);
            assert!(kind.list.is_none() || kind.list != other.list);
        }
    }
    assert!(KnownKind::read(br#"{"kind":"of a later release"}"#).is_none());
}
