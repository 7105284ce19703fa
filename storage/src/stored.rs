//! A stored record: the rkyv archive behind a `record` frame, read in place.
//!
//! The archive's structure and format limits are validated when it is read. An id is never computed
//! from the archive's bytes, since many archives decode to the same record.

use crate::log::{self, ArchiveKind};
use bytes::Bytes;
use model::canonical::{self, CanonicalBody};
use model::record::{
    Alias, ArchivedStoredBody, ArchivedStoredOpaque, Assertion, Authors, Epoch, GoldStandard,
    OpaqueBody, OpaqueKind, Outcome, Retraction, Source, StoredBody, StoredOpaque, Vote,
    WellFormed,
};
use model::{AgentId, Envelope, Home, RecordBody, RecordId, Signature, Stamp};
use rkyv::api::high::{HighSerializer, HighValidator};
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{Error, Failure};
use rkyv::ser::allocator::ArenaHandle;
use rkyv::{Archive, Serialize};
use std::any::Any;
use std::fmt;

/// Initial buffer size in bytes, enough for the archive of a typical claim.
const ARCHIVE_BYTES: usize = 1 << 10;

/// Evaluates `$known` with `$body` bound to the body type of `$kind`, or `$opaque` for an opaque
/// record.
macro_rules! by_kind {
    ($kind:expr, $body:ident => $known:expr, opaque => $opaque:expr) => {
        match $kind {
            ArchiveKind::Assertion => by_kind!(@ Assertion as $body => $known),
            ArchiveKind::Vote => by_kind!(@ Vote as $body => $known),
            ArchiveKind::Alias => by_kind!(@ Alias as $body => $known),
            ArchiveKind::Retraction => by_kind!(@ Retraction as $body => $known),
            ArchiveKind::Source => by_kind!(@ Source as $body => $known),
            ArchiveKind::Epoch => by_kind!(@ Epoch as $body => $known),
            ArchiveKind::GoldStandard => by_kind!(@ GoldStandard as $body => $known),
            ArchiveKind::Outcome => by_kind!(@ Outcome as $body => $known),
            ArchiveKind::Opaque => $opaque,
        }
    };
    (@ $kind:ident as $body:ident => $known:expr) => {{
        type $body = $kind;
        $known
    }};
}

/// The rkyv archive of an envelope. A node encodes it once, for both its log and the network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordArchive {
    /// The kind of record, which determines the archive's layout.
    pub kind: ArchiveKind,
    /// The encoded bytes, shared without copying by senders and the store.
    pub bytes: Bytes,
}

impl RecordArchive {
    /// Encodes a record's body and signatures as the rkyv archive that the log stores.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`encode`].
    pub fn of(envelope: &Envelope) -> Result<Self, Error> {
        let (kind, bytes) = encode(envelope)?;
        let bytes = bytes.into();
        Ok(Self { kind, bytes })
    }
}

/// Encodes an envelope, and returns its kind and its archive.
///
/// # Errors
///
/// Fails only if memory cannot be allocated.
pub fn encode(envelope: &Envelope) -> Result<(ArchiveKind, Vec<u8>), Error> {
    let signatures = envelope.signatures();
    Ok(match envelope.body() {
        RecordBody::Assertion(body) => {
            (ArchiveKind::Assertion, archive(body.as_ref(), signatures)?)
        }
        RecordBody::Vote(body) => (ArchiveKind::Vote, archive(body.as_ref(), signatures)?),
        RecordBody::Alias(body) => (ArchiveKind::Alias, archive(body.as_ref(), signatures)?),
        RecordBody::Retraction(body) => {
            (ArchiveKind::Retraction, archive(body.as_ref(), signatures)?)
        }
        RecordBody::Source(body) => (ArchiveKind::Source, archive(body.as_ref(), signatures)?),
        RecordBody::Epoch(body) => (ArchiveKind::Epoch, archive(body.as_ref(), signatures)?),
        RecordBody::GoldStandard(body) => (
            ArchiveKind::GoldStandard,
            archive(body.as_ref(), signatures)?,
        ),
        RecordBody::Outcome(body) => (ArchiveKind::Outcome, archive(body.as_ref(), signatures)?),
        RecordBody::Opaque(opaque) => {
            let OpaqueBody {
                authors, canonical, ..
            } = opaque.as_ref().clone();
            let signed = StoredOpaque {
                authors,
                canonical,
                signatures: signatures.to_vec(),
            };
            (
                ArchiveKind::Opaque,
                rkyv::api::high::to_bytes_in(&signed, Vec::new())?,
            )
        }
    })
}

fn archive<B>(body: &B, signatures: &[Signature]) -> Result<Vec<u8>, Error>
where
    B: Clone + for<'a> Serialize<HighSerializer<Vec<u8>, ArenaHandle<'a>, Error>>,
{
    rkyv::api::high::to_bytes_in(
        &StoredBody {
            body: body.clone(),
            signatures: signatures.to_vec(),
        },
        Vec::with_capacity(ARCHIVE_BYTES),
    )
}

/// Validates an archive with body type `B`, and returns a zero-copy view; `None` if it is
/// malformed.
fn access<B>(archive: &[u8]) -> Option<&ArchivedStoredBody<B>>
where
    B: Archive<Archived: for<'a> CheckBytes<HighValidator<'a, Failure>>>,
{
    rkyv::access::<ArchivedStoredBody<B>, Failure>(archive).ok()
}

/// A record as it came from the log, with its stamp. Its archive is well-formed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    id: RecordId,
    home: Home,
    stamp: Stamp,
    kind: ArchiveKind,
    archive: CheckedArchive,
}

type ClaimInPlace<'a> = Option<&'a ArchivedStoredBody<Assertion>>;

self_cell::self_cell! {
    /// An archive with a cached, validated view of its claim, if any, because a query accesses each
    /// claim many times.
    struct CheckedArchive {
        owner: Box<[u8]>,
        #[covariant]
        dependent: ClaimInPlace,
    }
    impl {PartialEq, Eq}
}

impl CheckedArchive {
    fn of(archive: &[u8], is_claim: bool) -> Self {
        Self::new(archive.into(), |bytes| is_claim.then(|| access(bytes))?)
    }
}

impl Clone for CheckedArchive {
    fn clone(&self) -> Self {
        Self::of(self.borrow_owner(), self.borrow_dependent().is_some())
    }
}

impl fmt::Debug for CheckedArchive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.borrow_owner().fmt(f)
    }
}

impl StoredRecord {
    /// Copies and validates the record in a frame, which takes about 100 ns plus the copy. `stamp`
    /// is the record's current stamp, which may differ from the frame's. Returns `None` if the
    /// archive is malformed.
    pub fn new(record: &log::RecordFrame<'_>, stamp: Stamp) -> Option<Self> {
        let log::RecordFrame {
            home,
            kind,
            id,
            archive,
            ..
        } = *record;
        let checked = CheckedArchive::of(archive, kind == ArchiveKind::Assertion);
        let is_well_formed = match checked.borrow_dependent() {
            Some(claim) => claim.is_well_formed(),
            None => Self::checked(kind, archive),
        };
        is_well_formed.then_some(Self {
            id,
            home,
            stamp,
            kind,
            archive: checked,
        })
    }

    /// Whether `archive` is a well-formed archive of a record of this kind: its structure, and
    /// every limit of the format.
    pub fn checked(kind: ArchiveKind, archive: &[u8]) -> bool {
        by_kind!(
            kind,
            Known => access::<Known>(archive).is_some_and(ArchivedStoredBody::is_well_formed),
            opaque => {
                rkyv::access::<ArchivedStoredOpaque, Error>(archive)
                    .is_ok_and(ArchivedStoredOpaque::is_well_formed)
            }
        )
    }

    /// The record's id.
    pub fn id(&self) -> RecordId {
        self.id
    }

    /// The record's partition.
    pub fn home(&self) -> Home {
        self.home
    }

    /// The time at which a node accepted the record.
    pub fn stamp(&self) -> Stamp {
        self.stamp
    }

    /// Returns this record with a different stamp.
    #[must_use]
    pub fn with_stamp(self, stamp: Stamp) -> Self {
        Self { stamp, ..self }
    }

    /// The kind of record in the archive.
    pub fn kind(&self) -> ArchiveKind {
        self.kind
    }

    /// The bytes of the record's rkyv archive.
    pub fn archive(&self) -> &[u8] {
        self.archive.borrow_owner()
    }

    /// A zero-copy view of the claim; `None` for other kinds of record.
    pub fn assertion(&self) -> Option<&ArchivedStoredBody<Assertion>> {
        *self.archive.borrow_dependent()
    }

    /// A zero-copy view of the archive with body type `B`. A claim is not validated again.
    fn in_place<B>(&self) -> Option<&ArchivedStoredBody<B>>
    where
        B: Archive<Archived: for<'a> CheckBytes<HighValidator<'a, Failure>>> + 'static,
    {
        match self.assertion() {
            Some(claim) => <dyn Any>::downcast_ref(claim),
            None => access(self.archive()),
        }
    }

    /// The envelope, decoded; `None` only if the archive breaks a rule that every release has kept.
    pub fn to_envelope(&self) -> Option<Envelope> {
        by_kind!(self.kind, Known => {
            let signed = self.in_place::<Known>()?;
            let signed = rkyv::deserialize::<StoredBody<Known>, Error>(signed).ok()?;
            Envelope::new(signed.body.into(), signed.signatures).ok()
        }, opaque => {
            let signed = rkyv::from_bytes::<StoredOpaque, Error>(self.archive()).ok()?;
            let StoredOpaque { authors, canonical, signatures } = signed;
            Envelope::new(
                RecordBody::Opaque(Box::new(OpaqueBody { home: self.home, authors, canonical })),
                signatures,
            )
            .ok()
        })
    }

    /// Decodes the claim without its signatures; `None` for other kinds of record.
    pub fn to_assertion(&self) -> Option<Assertion> {
        rkyv::deserialize::<Assertion, Error>(&self.assertion()?.body).ok()
    }

    /// The signatures, in the order of the authors; read in place.
    pub fn signatures(&self) -> Vec<Signature> {
        let signatures = by_kind!(self.kind,
            Known => self.in_place::<Known>().map(|signed| signed.signatures.as_slice()),
            opaque => self.opaque().map(|signed| signed.signatures.as_slice())
        );
        signatures
            .unwrap_or_default()
            .iter()
            .map(Signature::from)
            .collect()
    }

    /// Returns the agents that signed the record, in ascending order, without deserialising it.
    pub fn agents(&self) -> Vec<AgentId> {
        let agents = by_kind!(self.kind,
            Known => self.in_place::<Known>().map(|signed| signed.body.agents()),
            opaque => self.opaque().map(|signed| signed.authors.as_slice())
        );
        agents
            .unwrap_or_default()
            .iter()
            .map(AgentId::from)
            .collect()
    }

    /// Parses the body as the opaque kind `Kind`; `None` for other kinds of record.
    pub fn view<Kind: OpaqueKind>(&self) -> Option<Kind> {
        Kind::from_canonical(self.opaque_bytes()?)
    }

    /// The canonical bytes of an opaque record; `None` for other kinds.
    pub fn opaque_bytes(&self) -> Option<&[u8]> {
        if self.kind != ArchiveKind::Opaque {
            return None;
        }
        Some(self.opaque()?.canonical.as_slice())
    }

    fn opaque(&self) -> Option<&ArchivedStoredOpaque> {
        rkyv::access::<ArchivedStoredOpaque, Error>(self.archive()).ok()
    }

    /// BLAKE3 of the signatures, as used in the record's set element and in an `erased` frame.
    pub fn signatures_digest(&self) -> [u8; 32] {
        canonical::signatures_digest(&self.signatures())
    }

    /// The authors and their signatures; `None` if the envelope cannot be decoded.
    pub fn parts(&self) -> Option<(Authors, Vec<Signature>)> {
        let envelope = self.to_envelope()?;
        Some((
            envelope.body().authors().clone(),
            envelope.signatures().to_vec(),
        ))
    }

    /// Recomputes the id from the stored body's canonical bytes; `None` if the archive is
    /// malformed.
    pub fn computed_id(&self) -> Option<RecordId> {
        let mut bytes = Vec::with_capacity(self.archive().len() * 2);
        by_kind!(
            self.kind,
            Known => self.in_place::<Known>()?.body.write_canonical(&mut bytes),
            opaque => {
                bytes.extend_from_slice(self.opaque()?.canonical.as_slice());
            }
        );
        Some(canonical::id_of(&bytes))
    }
}

macro_rules! in_place {
    ($($(#[$doc:meta])* $name:ident: $kind:ident;)*) => {
        impl StoredRecord {
            $(
                $(#[$doc])*
                pub fn $name(&self) -> Option<&ArchivedStoredBody<$kind>> {
                    if self.kind == ArchiveKind::$kind {
                        access::<$kind>(self.archive())
                    } else {
                        None
                    }
                }
            )*
        }
    };
}

in_place! {
    /// A zero-copy view of the vote; `None` for other kinds. Validates the archive, in about 100
    /// ns.
    vote: Vote;
    /// A zero-copy view of the alias; `None` for other kinds. Costs as much as
    /// [`StoredRecord::vote`].
    alias: Alias;
    /// A zero-copy view of the retraction; `None` for other kinds. Costs as much as
    /// [`StoredRecord::vote`].
    retraction: Retraction;
    /// A zero-copy view of the source; `None` for other kinds. Validates the archive, in about 1 ns
    /// per byte of text.
    source: Source;
    /// A zero-copy view of the epoch; `None` for other kinds. Costs as much as
    /// [`StoredRecord::vote`].
    epoch: Epoch;
    /// A zero-copy view of the gold standard; `None` for other kinds. Costs as much as
    /// [`StoredRecord::vote`].
    gold_standard: GoldStandard;
    /// A zero-copy view of the outcome; `None` for other kinds. Costs as much as
    /// [`StoredRecord::vote`].
    outcome: Outcome;
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;
    use model::record::{
        Confidence, FiniteNumber, Lifecycle, Meta, Object, Predicate, SourceClass, Subject,
        SubjectPair, Validity, Vector,
    };

    const CONFIDENCE: f64 = 0.8125;
    const NUMBER: f64 = 6.5e30;
    const TIME: u64 = 0x0001_0203_0405_0607;

    fn claim() -> Vec<u8> {
        let assertion = Assertion {
            authors: Authors::new(vec![AgentId([0xaa; 32]), AgentId([0xbb; 32])]).unwrap(),
            timestamp: Timestamp::from_ms(TIME).unwrap(),
            subject: Subject::new("the subject of the claim").unwrap(),
            predicate: Predicate::new("its predicate").unwrap(),
            object: Object::Number(FiniteNumber::new(NUMBER).unwrap()),
            confidence: Confidence::new(CONFIDENCE).unwrap(),
            source_class: SourceClass::Expert,
            lifecycle: Lifecycle::Approved,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::new(&[0.375]).unwrap(),
            validity: Validity::new(None, Timestamp::from_ms(TIME + 1).map(Into::into)).unwrap(),
            meta: Meta::new(vec![
                ("key one".into(), "x".into()),
                ("key two".into(), "x".into()),
            ])
            .unwrap(),
        };
        let signatures = vec![Signature([1; 64]), Signature([2; 64])];
        encode(&Envelope::new(RecordBody::Assertion(Box::new(assertion)), signatures).unwrap())
            .unwrap()
            .1
    }

    /// Replaces `old`, which must occur exactly once in the archive, with `new`.
    fn replaced(archive: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
        let places = (0..archive.len())
            .filter(|at| archive[*at..].starts_with(old))
            .collect::<Vec<_>>();
        assert_eq!((places.len(), old.len()), (1, new.len()));
        [
            &archive[..places[0]],
            new,
            &archive[places[0] + new.len()..],
        ]
        .concat()
    }

    #[test]
    fn an_alias_is_stored_in_place_and_one_of_a_subject_to_itself_is_not_taken() {
        let subject = |text| Subject::new(text).unwrap();
        let alias = Alias {
            authors: Authors::new(vec![AgentId([0xaa; 32])]).unwrap(),
            timestamp: Timestamp::from_ms(TIME).unwrap(),
            pair: SubjectPair::new(subject("the name it has"), subject("the name it had")).unwrap(),
        };
        let body = RecordBody::Alias(Box::new(alias));
        let envelope = Envelope::new(body.clone(), vec![Signature([1; 64])]).unwrap();
        let (kind, archive) = encode(&envelope).unwrap();
        let frame = log::RecordFrame {
            home: body.home(),
            stamp: Stamp::ZERO,
            kind,
            id: canonical::id_of(&canonical::canonical_bytes(&body)),
            archive: &archive,
        };
        let stored = StoredRecord::new(&frame, Stamp::ZERO).unwrap();
        assert_eq!(
            (stored.home(), stored.kind()),
            (Home::GLOBAL, ArchiveKind::Alias)
        );
        assert_eq!(
            (stored.to_envelope(), stored.computed_id()),
            (Some(envelope), Some(frame.id))
        );
        assert!(
            stored.alias().is_some() && stored.assertion().is_none() && stored.vote().is_none()
        );
        for broken in [&b"the name it has"[..], b"the name\0it had"] {
            assert!(!StoredRecord::checked(
                kind,
                &replaced(&archive, b"the name it had", broken)
            ));
        }
    }

    #[test]
    fn an_archive_that_breaks_a_limit_of_the_format_is_not_taken() {
        let archive = claim();
        let is_taken = |archive: &[u8]| StoredRecord::checked(ArchiveKind::Assertion, archive);
        assert!(is_taken(&archive));
        let confidence = CONFIDENCE.to_le_bytes();
        let number = NUMBER.to_le_bytes();
        let broken: [(&[u8], &[u8]); 13] = [
            (&confidence, &f64::NAN.to_le_bytes()),
            (&confidence, &1.5_f64.to_le_bytes()),
            (&confidence, &(-0.0_f64).to_le_bytes()),
            (&number, &f64::INFINITY.to_le_bytes()),
            (&number, &(-0.0_f64).to_le_bytes()),
            (&0.375_f32.to_le_bytes(), &f32::NAN.to_le_bytes()),
            (&TIME.to_le_bytes(), &Timestamp::LIMIT.to_le_bytes()),
            (&(TIME + 1).to_le_bytes(), &u64::MAX.to_le_bytes()),
            (b"the subject of the claim", b"the subject\0of the claim"),
            (b"its predicate", "its\u{80}predicat".as_bytes()),
            (b"key one", b"key two"),
            (&[0xaa; 32], &[0xbb; 32]),
            (&[0xaa; 32], &[0xcc; 32]),
        ];
        for (old, new) in broken {
            assert!(
                !is_taken(&replaced(&archive, old, new)),
                "{old:x?} became {new:x?}"
            );
        }
    }
}
