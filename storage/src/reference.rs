//! The references of a record, apart from its question. Retractions, votes, outcomes and the like
//! are found by them.
//!
//! Everything that can be referred to has an **anchor** of 32 bytes: a record its id, an agent its
//! key, a subject or a question the BLAKE3 of its text. The index files a record under the anchors
//! that it refers to. A cache of values computed from records uses the anchors to detect that a
//! value is out of date.
//!
//! A statement on a source, an epoch, an agent or a subject mostly counts only from certain
//! authors. So does a record that retracts or follows a claim. These records are therefore also
//! filed under their signers ([`ReferenceAnchor::by_agent`]), so no number of records by strangers
//! can crowd them out.

use crate::log::ArchiveKind;
use crate::stored::StoredRecord;
use model::record::{KnownKind, OpaqueTopic, Predicate, Subject};
use model::{AgentId, Home, RecordId};

/// What can be referred to, in 32 bytes. Two things of one anchor would be a collision of BLAKE3,
/// or a key that is somebody's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReferenceAnchor(pub [u8; 32]);

impl ReferenceAnchor {
    /// Its length in bytes.
    pub const LENGTH: usize = 32;
    /// What every gold standard refers to, so that all of them can be found.
    pub const GOLD_STANDARDS: Self = Self([0; Self::LENGTH]);

    /// What every claim refers to that can be searched by likeness.
    pub const LIKENESS: Self = Self([2; Self::LENGTH]);

    /// What every retraction refers to that only sets a claim aside.
    pub const QUARANTINE: Self = Self([3; Self::LENGTH]);

    /// What every record of an opaque kind refers to that has this
    /// [`LIST`](model::record::OpaqueKind::LIST).
    pub const fn list(number: u8) -> Self {
        Self([number; Self::LENGTH])
    }

    /// That of the topic of an opaque record: of its predicate, or else of a question without one.
    pub fn topic(topic: &OpaqueTopic) -> Self {
        match &topic.predicate {
            Some(predicate) => Self::predicate(predicate),
            None => Self::of_question(topic.subject.as_ref().map_or("", Subject::as_str), ""),
        }
    }

    /// That of a predicate: of a question about nothing.
    pub fn predicate(predicate: &Predicate) -> Self {
        Self::of_question("", predicate.as_str())
    }

    /// That of a subject.
    pub fn subject(subject: &Subject) -> Self {
        Self::text(subject.as_str())
    }

    /// That of a question.
    pub fn question(subject: &Subject, predicate: &Predicate) -> Self {
        Self::of_question(subject.as_str(), predicate.as_str())
    }

    /// What one agent says of it.
    pub fn by_agent(&self, agent: &AgentId) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.0).update(&agent.0);
        Self(*hasher.finalize().as_bytes())
    }

    fn text(subject: &str) -> Self {
        Self(*blake3::hash(subject.as_bytes()).as_bytes())
    }

    /// A zero byte parts the two: neither can hold one.
    fn of_question(subject: &str, predicate: &str) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(subject.as_bytes())
            .update(&[0])
            .update(predicate.as_bytes());
        Self(*hasher.finalize().as_bytes())
    }
}

impl From<&RecordId> for ReferenceAnchor {
    fn from(id: &RecordId) -> Self {
        Self(id.0)
    }
}

impl From<&AgentId> for ReferenceAnchor {
    fn from(agent: &AgentId) -> Self {
        Self(agent.0)
    }
}

/// How a record refers to something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReferenceKind {
    /// A vote, to the claim voted on.
    Vote,
    /// A retraction, to the claim or the source retracted.
    Retraction,
    /// An epoch, to each that it supersedes.
    Supersedes,
    /// An outcome, to the agent it is about.
    Outcome,
    /// An alias, to each of its two subjects.
    Alias,
    /// A gold standard, to its question and to [`ReferenceAnchor::GOLD_STANDARDS`].
    GoldStandard,
    /// A claim, to the one that it follows.
    Successor,
    /// An opaque record, to its [topic](ReferenceAnchor::topic) and to the
    /// [list](ReferenceAnchor::list) of its kind.
    Opaque,
    /// A claim with a vector or the hash of an image, to [`ReferenceAnchor::LIKENESS`].
    Likeness,
    /// A retraction that only sets a claim aside, to [`ReferenceAnchor::QUARANTINE`].
    Quarantine,
}

impl ReferenceKind {
    /// All of them.
    pub const ALL: [Self; 10] = [
        Self::Vote,
        Self::Retraction,
        Self::Supersedes,
        Self::Outcome,
        Self::Alias,
        Self::GoldStandard,
        Self::Successor,
        Self::Opaque,
        Self::Likeness,
        Self::Quarantine,
    ];

    /// The kind of the records that refer so.
    pub fn kind(self) -> ArchiveKind {
        match self {
            Self::Vote => ArchiveKind::Vote,
            Self::Retraction | Self::Quarantine => ArchiveKind::Retraction,
            Self::Supersedes => ArchiveKind::Epoch,
            Self::Outcome => ArchiveKind::Outcome,
            Self::Alias => ArchiveKind::Alias,
            Self::GoldStandard => ArchiveKind::GoldStandard,
            Self::Successor | Self::Likeness => ArchiveKind::Assertion,
            Self::Opaque => ArchiveKind::Opaque,
        }
    }

    /// The byte that stands for it in the index.
    pub fn byte(self) -> u8 {
        match self {
            Self::Vote => 1,
            Self::Retraction => 2,
            Self::Supersedes => 3,
            Self::Outcome => 4,
            Self::Alias => 5,
            Self::GoldStandard => 6,
            Self::Successor => 7,
            Self::Opaque => 8,
            Self::Likeness => 9,
            Self::Quarantine => 10,
        }
    }
}

/// What a record refers to, and how.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordReference {
    /// To what.
    pub to: ReferenceAnchor,
    /// How.
    pub relation: ReferenceKind,
}

impl StoredRecord {
    /// What it refers to beside its question, each once.
    pub fn references(&self) -> Vec<RecordReference> {
        let one = |anchor: [u8; 32], relation| {
            vec![RecordReference {
                to: ReferenceAnchor(anchor),
                relation,
            }]
        };
        let vote = || Some(one(self.vote()?.body.target.0, ReferenceKind::Vote));
        let retraction = || {
            let retraction = &self.retraction()?.body;
            let mut references = one(retraction.target.0, ReferenceKind::Retraction);
            if retraction.is_quarantine() {
                let all = ReferenceAnchor::QUARANTINE.0;
                references.extend(one(all, ReferenceKind::Quarantine));
            }
            Some(references)
        };
        let outcome = || Some(one(self.outcome()?.body.agent.0, ReferenceKind::Outcome));
        let epoch = || {
            let succession = self.epoch()?.body.succession.as_ref()?;
            let to = |epoch: &rkyv::Archived<RecordId>| RecordReference {
                to: ReferenceAnchor(epoch.0),
                relation: ReferenceKind::Supersedes,
            };
            Some(succession.epochs().iter().map(to).collect())
        };
        let alias = || {
            let pair = &self.alias()?.body.pair;
            let to = |subject: &str| RecordReference {
                to: ReferenceAnchor::text(subject),
                relation: ReferenceKind::Alias,
            };
            Some(vec![to(pair.from().as_str()), to(pair.to().as_str())])
        };
        let gold = || {
            let gold = &self.gold_standard()?.body;
            let question =
                ReferenceAnchor::of_question(gold.subject.as_str(), gold.predicate.as_str());
            Some(
                [question, ReferenceAnchor::GOLD_STANDARDS]
                    .map(|to| RecordReference {
                        to,
                        relation: ReferenceKind::GoldStandard,
                    })
                    .into(),
            )
        };
        let claim = || {
            let claim = &self.assertion()?.body;
            let parent = claim.parent_hash.as_ref();
            let successor =
                parent.map(|parent| (ReferenceAnchor(parent.0), ReferenceKind::Successor));
            let has_likeness = claim.visual_hash.is_some() || claim.vector.elements().len() > 0;
            let likeness = (ReferenceAnchor::LIKENESS, ReferenceKind::Likeness);
            let references = successor
                .into_iter()
                .chain(has_likeness.then_some(likeness));
            Some(
                references
                    .map(|(to, relation)| RecordReference { to, relation })
                    .collect(),
            )
        };
        let found = claim().or_else(vote).or_else(retraction).or_else(outcome);
        let opaque = || {
            let (kind, topic) = KnownKind::read(self.opaque_bytes()?)?;
            let list = ReferenceAnchor::list(kind.list?);
            Some(
                [ReferenceAnchor::topic(&topic), list]
                    .map(|to| RecordReference {
                        to,
                        relation: ReferenceKind::Opaque,
                    })
                    .into(),
            )
        };
        found
            .or_else(opaque)
            .or_else(epoch)
            .or_else(alias)
            .or_else(gold)
            .unwrap_or_default()
    }

    /// What the index files it under beside its question: its references, and each of them by who
    /// signed it. Of the records on claims only retractions and successors count by that.
    pub fn filed_under(&self) -> Vec<RecordReference> {
        let mut all = self.references();
        let counts_by_signer = |reference: &RecordReference| match reference.relation {
            ReferenceKind::Retraction | ReferenceKind::Successor | ReferenceKind::Quarantine => {
                true
            }
            ReferenceKind::Vote
            | ReferenceKind::Supersedes
            | ReferenceKind::Outcome
            | ReferenceKind::Alias
            | ReferenceKind::GoldStandard
            | ReferenceKind::Opaque
            | ReferenceKind::Likeness => false,
        };
        let is_global = self.home() == Home::GLOBAL;
        let by_signer: Vec<_> = all
            .iter()
            .filter(|reference| is_global || counts_by_signer(reference))
            .copied()
            .collect();
        if !by_signer.is_empty() {
            let agents = self.agents();
            let per_signer = |RecordReference { to, relation }: &RecordReference| {
                let to = *to;
                let relation = *relation;
                agents
                    .iter()
                    .map(move |agent| RecordReference {
                        to: to.by_agent(agent),
                        relation,
                    })
                    .collect::<Vec<_>>()
            };
            all.extend(by_signer.iter().flat_map(per_signer));
        }
        all
    }
}
