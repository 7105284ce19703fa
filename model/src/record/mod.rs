//! Records: signed bodies of some kind.
//!
//! A value of a type in this module is well-formed: its constructors check every limit of the
//! format. [`Record`] is verified besides, and only [`crate::acceptance`] makes one. Nothing here
//! parses JSON.

#![expect(
    missing_debug_implementations,
    reason = "the resolver types that rkyv derives have no Debug"
)]

mod alias;
mod assertion;
mod distinct_names;
mod edition;
mod embedding;
mod epoch;
mod field;
mod gold_standard;
mod import;
mod imported_records;
mod key_link;
mod kind;
mod learned;
mod marks;
mod merge;
mod opaque_kind;
mod outcome;
mod predicate_alias;
mod predicate_definition;
mod predicate_rule;
mod retraction;
mod source;
mod table_edition;
mod validity;
mod vote;
mod well_formed;
mod word;

pub use alias::{Alias, ArchivedAlias};
pub use assertion::{ArchivedAssertion, ArchivedObject, Assertion, Lifecycle, Object, SourceClass};
pub use distinct_names::{DistinctNames, DistinctPredicates, DistinctSubjects};
pub use edition::{CellKey, ClaimCell, Edition};
pub use embedding::{Embedding, MODEL_META_KEY, NO_MODEL};
pub use epoch::{ArchivedEpoch, Epoch, EpochSuccession, Supersession};
pub use field::{
    ArchivedVector, Authors, Brief, Confidence, Content, FiniteNumber, Meta, ModelName, Predicate,
    Subject, SubjectPair, Text, Vector, Weight,
};
pub use gold_standard::{ArchivedGoldStandard, GoldStandard};
pub use import::Import;
pub use imported_records::ImportedRecords;
pub use key_link::{KeyChange, KeyLink};
pub use kind::RecordKind;
pub use learned::{LearnedPart, LearnedRun};
pub use marks::{ClaimMarks, SPARES_META_KEY, STATEMENT_META_KEY, SparedPeriods, StatementRole};
pub use merge::{MERGES_SINCE, MergeAliases, MergeRun, MergeStart, merge_table};
pub use opaque_kind::{KnownKind, OpaqueKind, OpaqueTopic};
pub use outcome::{ArchivedOutcome, Outcome};
pub use predicate_alias::PredicateAlias;
pub use predicate_definition::{ObjectType, PredicateDefinition};
pub use predicate_rule::{PredicateRule, RuleFallback, RuleTerms};
pub use retraction::{ArchivedRetraction, Retraction, RetractionScope};
pub use source::{ArchivedSource, Source};
pub use table_edition::{EditionDating, EditionLists, KeptCells, PrunedCells, TableEdition};
pub use validity::Validity;
pub use vote::{ArchivedVote, Vote};
pub use well_formed::WellFormed;

use crate::home::Home;
use crate::id::{AgentId, RecordId, Signature};
use crate::refusal::{InputRefusal, RefusalCode};
use rkyv::{Archive, Deserialize, Serialize};

/// The version of the body format, the value of `v`.
pub const BODY_VERSION: u64 = 1;
/// The longest canonical body in bytes, of every kind but `source`.
pub const BODY_BYTES_MAX: usize = 128 * 1024;
/// The longest canonical body of a `source` in bytes: 1.2 MiB.
pub const SOURCE_BYTES_MAX: usize = 1_258_291;

/// The kinds of opaque bodies that this release can read.
const OPAQUE_KINDS: &[KnownKind] = &[
    KnownKind::of::<PredicateDefinition>(),
    KnownKind::of::<LearnedPart>(),
    KnownKind::of::<LearnedRun>(),
    KnownKind::of::<PredicateAlias>(),
    KnownKind::of::<Edition>(),
    KnownKind::of::<PredicateRule>(),
    KnownKind::of::<DistinctSubjects>(),
    KnownKind::of::<DistinctPredicates>(),
    KnownKind::of::<KeyLink>(),
    KnownKind::of::<Import>(),
    KnownKind::of::<TableEdition>(),
    KnownKind::of::<ImportedRecords>(),
    KnownKind::of::<MergeAliases>(),
    KnownKind::of::<MergeRun>(),
    KnownKind::of::<MergeStart>(),
    KnownKind::of::<Embedding>(),
];

/// A body that this release knows, or one that it only keeps and forwards.
#[derive(Clone, Debug, PartialEq)]
pub enum RecordBody {
    /// A claim, which gives a value to a subject and predicate.
    Assertion(Box<Assertion>),
    /// An agent's rating of a claim.
    Vote(Box<Vote>),
    /// Two subjects that name one thing.
    Alias(Box<Alias>),
    /// The withdrawal of a claim or a source.
    Retraction(Box<Retraction>),
    /// A document or data set that claims cite.
    Source(Box<Source>),
    /// A named revision that claims can belong to, such as a version of a standard.
    Epoch(Box<Epoch>),
    /// A known true value, against which claims are judged.
    GoldStandard(Box<GoldStandard>),
    /// A record of whether a claim agrees with a gold standard.
    Outcome(Box<Outcome>),
    /// A body kept as canonical bytes: an `OpaqueKind`, or a kind or version unknown to this
    /// release.
    Opaque(Box<OpaqueBody>),
}

impl RecordBody {
    /// The authors, sorted and distinct.
    pub fn authors(&self) -> &Authors {
        match self {
            Self::Assertion(assertion) => &assertion.authors,
            Self::Vote(vote) => &vote.authors,
            Self::Alias(alias) => &alias.authors,
            Self::Retraction(retraction) => &retraction.authors,
            Self::Source(source) => &source.authors,
            Self::Epoch(epoch) => &epoch.authors,
            Self::GoldStandard(gold) => &gold.authors,
            Self::Outcome(outcome) => &outcome.authors,
            Self::Opaque(opaque) => &opaque.authors,
        }
    }

    /// The record's partition. It is computed for typed bodies, and taken from the sender for
    /// opaque ones.
    pub fn home(&self) -> Home {
        match self {
            Self::Assertion(assertion) => Home::of(&assertion.subject),
            Self::Vote(vote) => Home::of(&vote.subject),
            Self::Retraction(retraction) => retraction.subject().map_or(Home::GLOBAL, Home::of),
            Self::Alias(_)
            | Self::Source(_)
            | Self::Epoch(_)
            | Self::GoldStandard(_)
            | Self::Outcome(_) => Home::GLOBAL,
            Self::Opaque(opaque) => opaque.home,
        }
    }

    /// The claim, if this body is one.
    pub fn assertion(&self) -> Option<&Assertion> {
        if let Self::Assertion(assertion) = self {
            Some(assertion)
        } else {
            None
        }
    }

    /// The vote, if this body is one.
    pub fn vote(&self) -> Option<&Vote> {
        if let Self::Vote(vote) = self {
            Some(vote)
        } else {
            None
        }
    }

    /// The subjects that the body is about, up to two. An opaque body has none.
    pub fn subjects(&self) -> [Option<&Subject>; 2] {
        match self {
            Self::Assertion(claim) => [Some(&claim.subject), None],
            Self::GoldStandard(gold) => [Some(&gold.subject), None],
            Self::Vote(vote) => [Some(&vote.subject), None],
            Self::Alias(alias) => [Some(alias.pair.from()), Some(alias.pair.to())],
            Self::Retraction(retraction) => [retraction.subject(), None],
            Self::Source(_) | Self::Epoch(_) | Self::Outcome(_) | Self::Opaque(_) => [None, None],
        }
    }

    /// The kind, unless the body is opaque.
    pub fn kind(&self) -> Option<RecordKind> {
        match self {
            Self::Assertion(_) => Some(RecordKind::Assertion),
            Self::Vote(_) => Some(RecordKind::Vote),
            Self::Alias(_) => Some(RecordKind::Alias),
            Self::Retraction(_) => Some(RecordKind::Retraction),
            Self::Source(_) => Some(RecordKind::Source),
            Self::Epoch(_) => Some(RecordKind::Epoch),
            Self::GoldStandard(_) => Some(RecordKind::GoldStandard),
            Self::Outcome(_) => Some(RecordKind::Outcome),
            Self::Opaque(_) => None,
        }
    }

    /// The format version that must be active before a client may send this body.
    pub fn since(&self) -> u16 {
        if (self.view::<TableEdition>()).is_some_and(|it| it.lists.replaced.is_some()) {
            return crate::erasure::RULES_SINCE;
        }
        if let Self::Opaque(opaque) = self {
            return KnownKind::read(&opaque.canonical).map_or(1, |(kind, _)| kind.since);
        }
        if matches!(self, Self::Retraction(retraction) if retraction.has_quarantine_scope()) {
            return crate::compat::TYPED_SINCE;
        }
        let Some(claim) = self.assertion() else {
            return 1;
        };
        // Earlier releases count the mark of an edition towards the limit of `meta`.
        if claim.meta.as_slice().len() > Meta::COUNT_MAX {
            return Import::SINCE;
        }
        if ClaimMarks::of(claim.meta.pairs()) != ClaimMarks::default() {
            return ClaimMarks::SINCE;
        }
        // Earlier releases would compare the vector with those of other models.
        if claim.meta.get(MODEL_META_KEY).is_some() {
            return Embedding::SINCE;
        }
        claim.validity.since()
    }

    /// Converts the body to the encoding of format `version`. Call this just before signing.
    ///
    /// # Errors
    ///
    /// [`InputRefusal`] if that version cannot represent the body.
    pub fn for_format(mut self, version: u16) -> Result<Self, InputRefusal> {
        if let Self::Assertion(claim) = &mut self {
            claim.validity = claim.validity.for_format(version)?;
        } else if let Self::Retraction(retraction) = &mut self {
            retraction.spell_for(version)?;
        }
        Ok(self)
    }

    /// Whether this is a record in which a source describes its own import. Such a record counts
    /// without a curator.
    pub fn is_of_an_import(&self) -> bool {
        let kinds = [
            Import::KIND,
            TableEdition::KIND,
            ImportedRecords::KIND,
            Edition::KIND,
        ];
        self.kind_word().is_some_and(|word| kinds.contains(&word))
    }

    /// Parses the body as the opaque kind `Kind`; `None` if it is of another kind.
    pub fn view<Kind: OpaqueKind>(&self) -> Option<Kind> {
        let Self::Opaque(opaque) = self else {
            return None;
        };
        Kind::from_canonical(&opaque.canonical)
    }

    /// The value of the `kind` field, even for an opaque body; `None` if this release does not know
    /// it.
    pub fn kind_word(&self) -> Option<&'static str> {
        if let Self::Opaque(opaque) = self {
            return KnownKind::read(&opaque.canonical).map(|(kind, _)| kind.word);
        }
        self.kind().map(RecordKind::as_str)
    }
}

/// A body that is stored and forwarded as its canonical bytes, even if this release does not know
/// its kind or version.
///
/// Only another node can send an unknown kind; clients get [`RefusalCode::UnknownKind`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpaqueBody {
    /// The partition, as given by the sender.
    pub home: Home,
    /// The authors that the sender named, in the order of the signatures.
    pub authors: Authors,
    /// The canonical bytes, as they were signed.
    pub canonical: Vec<u8>,
}

/// A well-formed body and one signature per author, in the order of the authors. Not verified.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    body: RecordBody,
    signatures: Vec<Signature>,
}

impl Envelope {
    /// Pairs `body` with its `signatures`, which must be in author order.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::MissingSignature`] or [`RefusalCode::ExtraSignature`] if their number differs
    /// from that of the authors.
    pub fn new(body: RecordBody, signatures: Vec<Signature>) -> Result<Self, InputRefusal> {
        let expected = || {
            format!(
                "one signature for each of the {} authors",
                body.authors().as_slice().len()
            )
        };
        match signatures.len().cmp(&body.authors().as_slice().len()) {
            std::cmp::Ordering::Less => Err(InputRefusal::new(
                RefusalCode::MissingSignature,
                "signatures",
                expected(),
            )),
            std::cmp::Ordering::Greater => Err(InputRefusal::new(
                RefusalCode::ExtraSignature,
                "signatures",
                expected(),
            )),
            std::cmp::Ordering::Equal => Ok(Self { body, signatures }),
        }
    }

    /// The record's signed content, without the signatures.
    pub fn body(&self) -> &RecordBody {
        &self.body
    }

    /// One signature per author, in the order of the authors.
    pub fn signatures(&self) -> &[Signature] {
        &self.signatures
    }

    /// Splits the envelope into its body and signatures.
    pub fn into_parts(self) -> (RecordBody, Vec<Signature>) {
        (self.body, self.signatures)
    }

    /// Each author with its signature.
    pub fn signed_by(&self) -> impl Iterator<Item = (&AgentId, &Signature)> {
        self.body.authors().as_slice().iter().zip(&self.signatures)
    }
}

/// A verified envelope with its id and partition. Only [`crate::acceptance`] makes one.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    id: RecordId,
    home: Home,
    envelope: Envelope,
}

impl Record {
    pub(crate) fn verified(id: RecordId, envelope: Envelope) -> Self {
        Self {
            id,
            home: envelope.body.home(),
            envelope,
        }
    }

    /// The BLAKE3 hash of the canonical bytes.
    pub fn id(&self) -> RecordId {
        self.id
    }

    /// The partition that stores this record.
    pub fn home(&self) -> Home {
        self.home
    }

    /// The record's body with one signature per author.
    pub fn envelope(&self) -> &Envelope {
        &self.envelope
    }

    /// The record's signed content, without the signatures.
    pub fn body(&self) -> &RecordBody {
        &self.envelope.body
    }

    /// Consumes the record and returns its envelope.
    pub fn into_envelope(self) -> Envelope {
        self.envelope
    }
}

/// A record as it is stored: the rkyv archive behind a `record` frame, of a kind that this release
/// knows.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct StoredBody<B> {
    /// The record's signed content, without the signatures.
    pub body: B,
    /// One signature per author, in the order of the authors.
    pub signatures: Vec<Signature>,
}

macro_rules! bodies {
    ($($kind:ident)*) => {$(
        impl From<$kind> for RecordBody {
            fn from(body: $kind) -> Self {
                Self::$kind(Box::new(body))
            }
        }
    )*};
}

bodies! { Assertion Vote Alias Retraction Source Epoch GoldStandard Outcome }

/// A record of unknown kind as it is stored: the rkyv archive behind a `record` frame of kind 255.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub struct StoredOpaque {
    /// The authors, in the order of the signatures.
    pub authors: Authors,
    /// The canonical bytes, as they were signed.
    pub canonical: Vec<u8>,
    /// One signature per author, in the order of the authors.
    pub signatures: Vec<Signature>,
}

impl From<OpaqueBody> for RecordBody {
    fn from(body: OpaqueBody) -> Self {
        Self::Opaque(Box::new(body))
    }
}
