//! Kinds of records that are stored and sent as an [`OpaqueBody`], which every release keeps.
//!
//! Each kind declares here what the index, access checks and upgrades need to know, so that none of
//! them has kind-specific code.

use super::{Authors, BODY_VERSION, OPAQUE_KINDS, OpaqueBody, Predicate, Subject};
use crate::canonical::{MemberReader, MemberWriter, kind_of};
use crate::home::Home;

/// A typed view of an opaque body.
pub trait OpaqueKind: Sized {
    /// The value of the body's `kind` field.
    const KIND: &str;
    /// The format version that must be active before a client may send this kind. With 1, the
    /// cluster may have older nodes, which store such records but ignore them.
    const SINCE: u16;
    /// The index list that holds all records of this kind; `None` if they are not indexed. The
    /// number is stored on disk: pick one that `ReferenceAnchor` does not use, and never change it.
    const LIST: Option<u8>;

    /// The agents that sign the record.
    fn authors(&self) -> &Authors;

    /// Writes all members but `authors`, `kind` and `v`.
    fn write(&self, members: &mut MemberWriter);

    /// Reads what [`Self::write`] has written; `None` if a member is missing or invalid.
    fn read(members: &MemberReader) -> Option<Self>;

    /// The subject and predicate used to index the record and to check access to it.
    fn topic(self) -> OpaqueTopic;

    /// Whether the record keeps the rules of its kind that the types of its fields do not ensure.
    fn is_well_formed(&self) -> bool {
        true
    }

    /// The partition that stores the record.
    fn home(&self) -> Home {
        Home::GLOBAL
    }

    /// Returns the canonical bytes.
    fn canonical(&self) -> Vec<u8> {
        let mut members = MemberWriter::default();
        members.put("authors", self.authors());
        members.put_word("kind", Self::KIND);
        members.put("v", &BODY_VERSION);
        self.write(&mut members);
        members.finish()
    }

    /// Converts to the opaque form, which every release can store.
    fn into_opaque(self) -> OpaqueBody {
        OpaqueBody {
            home: self.home(),
            authors: self.authors().clone(),
            canonical: self.canonical(),
        }
    }

    /// Parses canonical bytes; `None` if they are of another kind, invalid or not canonical.
    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        kind_of(canonical).filter(|kind| *kind == Self::KIND.as_bytes())?;
        let record = Self::read(&MemberReader::parse(canonical)?)?;
        // Input that is not canonical is written back as other bytes.
        (record.is_well_formed() && record.canonical() == canonical).then_some(record)
    }
}

/// Implements `authors`, `write` and `read` of an [`OpaqueKind`] whose fields are its members. It
/// takes the fields besides `authors`; `field as "key"` gives a member another name.
macro_rules! members {
    ($($field:ident $(as $key:literal)?),*) => {
        fn authors(&self) -> &Authors {
            &self.authors
        }

        fn write(&self, members: &mut $crate::canonical::MemberWriter) {
            $(members.put(members!(@key $field $($key)?), &self.$field);)*
        }

        fn read(members: &$crate::canonical::MemberReader) -> Option<Self> {
            Some(Self {
                authors: members.get("authors")?,
                $($field: members.get(members!(@key $field $($key)?))?,)*
            })
        }
    };
    (@key $field:ident) => {
        stringify!($field)
    };
    (@key $field:ident $key:literal) => {
        $key
    };
}
pub(super) use members;

/// The subject and predicate of an opaque record. It is indexed by predicate, or else by subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpaqueTopic {
    /// The subject that an access key must cover to read or write the record; `None` if the record
    /// is not tied to a subject.
    pub subject: Option<Subject>,
    /// The predicate that the record is about, if any.
    pub predicate: Option<Predicate>,
}

impl OpaqueTopic {
    /// The topic of a record that is tied to no subject and no predicate.
    pub(super) const NONE: Self = Self {
        subject: None,
        predicate: None,
    };
}

/// A run-time description of an [`OpaqueKind`].
#[derive(Clone, Copy, Debug)]
pub struct KnownKind {
    /// The kind's name: [`OpaqueKind::KIND`].
    pub word: &'static str,
    /// The required format version: [`OpaqueKind::SINCE`].
    pub since: u16,
    /// The number of the kind's index list: [`OpaqueKind::LIST`].
    pub list: Option<u8>,
    topic: fn(&[u8]) -> Option<OpaqueTopic>,
}

impl KnownKind {
    /// Number of indexed opaque kinds. An index that was written with fewer must be rebuilt.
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
        let word = kind_of(canonical)?;
        let kind = OPAQUE_KINDS.iter().find(|it| it.word.as_bytes() == word)?;
        Some((*kind, (kind.topic)(canonical)?))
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
