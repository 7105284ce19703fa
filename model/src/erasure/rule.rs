//! Rules, each of which erases any number of records.

use super::{KeyStart, start_of};
use crate::editions::{EditionId, EditionMark};
use crate::record::{
    ArchivedAssertion, DistinctSubjects, Embedding, MergeRun, RecordBody, Subject,
};
use crate::{AgentId, Home, Stamp};

/// The hash of a subject or a prefix whose text must not be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameDigest(pub(super) [u8; 21]);

/// Says which records are erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErasureRule {
    /// The records about one subject.
    Subject {
        /// The subject's partition.
        home: Home,
        /// The hash of the subject.
        name: NameDigest,
        /// Records that were accepted later stay.
        until: Stamp,
    },
    /// The records about all subjects that a prefix covers, as the prefix of an edition does.
    Prefix {
        /// The length of the prefix in bytes.
        length: u16,
        /// The hash of the prefix.
        name: NameDigest,
        /// Records that were accepted later stay.
        until: Stamp,
    },
    /// The claims that one source's share of an import has signed.
    Import {
        /// The key that signed the claims.
        signer: KeyStart,
        /// The edition that the claims name.
        edition: EditionId,
    },
}

/// The parts of a record by which a rule covers it.
#[derive(Clone, Copy, Debug)]
pub enum CoveredRecord<'a> {
    /// A stored claim, which need not be decoded.
    Claim(&'a ArchivedAssertion),
    /// A record of any kind.
    Body(&'a RecordBody),
}

impl NameDigest {
    /// Hashes a subject or a prefix.
    pub fn of(name: &str) -> Self {
        let hash = blake3::derive_key("stemedb erased name", name.as_bytes());
        Self(start_of(&hash))
    }
}

impl ErasureRule {
    /// The rule for the records about `subject` that were accepted by `until`.
    pub fn of_subject(subject: &Subject, until: Stamp) -> Self {
        Self::Subject {
            home: Home::of(subject),
            name: NameDigest::of(subject.as_str()),
            until,
        }
    }

    /// The rule for the records under `prefix` that were accepted by `until`.
    pub fn of_prefix(prefix: &Subject, until: Stamp) -> Self {
        const _: () = assert!(Subject::BYTES_MAX <= u16::MAX as usize);
        Self::Prefix {
            length: u16::try_from(prefix.as_str().len()).unwrap_or(u16::MAX),
            name: NameDigest::of(prefix.as_str()),
            until,
        }
    }

    /// The only partition besides the global one in which the rule covers records; `None` if it
    /// may cover some in each.
    pub fn home(self) -> Option<Home> {
        match self {
            Self::Subject { home, .. } => Some(home),
            Self::Prefix { .. } | Self::Import { .. } => None,
        }
    }

    /// The stamp of the last record that the rule can cover; `None` if it does not go by stamps.
    pub fn until(self) -> Option<Stamp> {
        match self {
            Self::Subject { until, .. } | Self::Prefix { until, .. } => Some(until),
            Self::Import { .. } => None,
        }
    }

    /// The rule for another cluster, whose stamps mean something else. It erases nothing by its
    /// stamp, and still keeps imports from storing the subjects.
    pub(super) fn without_stamp(mut self) -> Self {
        if let Self::Subject { until, .. } | Self::Prefix { until, .. } = &mut self {
            *until = Stamp::ZERO;
        }
        self
    }
}

impl CoveredRecord<'_> {
    /// The signer and the edition of a claim that an import signed.
    pub(super) fn edition(self) -> Option<(KeyStart, EditionId)> {
        let (signer, mark) = match self {
            Self::Claim(claim) => {
                let signer = AgentId::from(claim.authors.as_slice().first()?);
                (signer, EditionMark::of(claim)?)
            }
            Self::Body(body) => {
                let claim = body.assertion()?;
                let signer = *claim.authors.as_slice().first()?;
                (signer, EditionMark::of_claim(claim)?)
            }
        };
        Some((KeyStart::of(signer), mark.edition))
    }

    /// Returns the first result of `find` for one of the record's subjects.
    pub(super) fn find_by_subject<T>(self, find: impl Fn(&str) -> Option<T>) -> Option<T> {
        match self {
            Self::Claim(claim) => find(claim.subject.as_str()),
            Self::Body(body) => named_subjects(body).find_map(|it| find(it.as_str())),
        }
    }
}

/// The subjects whose erasure also erases this record.
pub fn named_subjects(body: &RecordBody) -> impl Iterator<Item = Subject> {
    let embedded = body.view::<Embedding>().map(|it| it.subject);
    let refused = body.view::<DistinctSubjects>().map(|it| [it.from, it.to]);
    let doubted = body.view::<MergeRun>().into_iter().flat_map(|it| it.pairs);
    let named = body.subjects().into_iter().flatten().cloned();
    (named.chain(embedded)).chain(refused.into_iter().chain(doubted).flatten())
}
