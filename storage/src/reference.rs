//! The references from a record to anything other than its question. The index uses them to find
//! retractions, votes, outcomes and similar records.
//!
//! Every target of a reference has a 32-byte **anchor**: a record's id, an agent's key, or the
//! BLAKE3 of a subject or a question. The index lists a record under each anchor that it refers to.
//! Caches use the anchors to detect stale values.
//!
//! Records about a source, an epoch, an agent or a subject usually count only from certain authors,
//! as do records that retract or follow a claim. They are therefore also indexed per signer
//! ([`ReferenceAnchor::by_agent`]), so that records by other agents cannot crowd them out.

use crate::log::ArchiveKind;
use crate::stored::StoredRecord;
use model::identities::comparable_name;
use model::record::{Embedding, KnownKind, OpaqueTopic, Predicate, Subject};
use model::{AgentId, Home, RecordId};
use std::collections::BTreeSet;

/// A 32-byte index key for something that records can refer to. Two targets share an anchor only if
/// BLAKE3 collides, or if an agent's key equals a record's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReferenceAnchor(pub [u8; 32]);

impl ReferenceAnchor {
    /// The length of an anchor in bytes.
    pub const LENGTH: usize = 32;
    /// The anchor that lists all gold standards.
    pub const GOLD_STANDARDS: Self = Self([0; Self::LENGTH]);

    /// The anchor that lists all claims that can be searched by similarity.
    pub const LIKENESS: Self = Self([2; Self::LENGTH]);

    /// The anchor that lists all retractions that quarantine a claim.
    pub const QUARANTINE: Self = Self([3; Self::LENGTH]);

    /// The anchor that lists all sources that have a title.
    pub const TITLED_SOURCES: Self = Self([26; Self::LENGTH]);

    /// The anchor that lists all records of the opaque kind with this
    /// [`LIST`](model::record::OpaqueKind::LIST) number.
    pub const fn list(number: u8) -> Self {
        Self([number; Self::LENGTH])
    }

    /// The index key for an opaque record's topic. It is derived from the topic's predicate if it
    /// has one, and otherwise from its subject with an empty predicate.
    pub fn topic(topic: &OpaqueTopic) -> Self {
        match &topic.predicate {
            Some(predicate) => Self::predicate(predicate),
            None => Self::of_question(topic.subject.as_ref().map_or("", Subject::as_str), ""),
        }
    }

    /// The index key for references to a predicate, computed as for a question with an empty
    /// subject.
    pub fn predicate(predicate: &Predicate) -> Self {
        Self::of_question("", predicate.as_str())
    }

    /// The index key under which references to a subject are listed.
    pub fn subject(subject: &Subject) -> Self {
        Self::text(subject.as_str())
    }

    /// The index key under which the sources of a title are listed, whatever its case and spacing.
    pub fn title(title: &str) -> Self {
        Self::text(&comparable_name(title))
    }

    /// The index key under which references to a question are listed.
    pub fn question(subject: &Subject, predicate: &Predicate) -> Self {
        Self::of_question(subject.as_str(), predicate.as_str())
    }

    /// The index key that lists only those embeddings of a claim which name `subject`, so that
    /// records under other subjects cannot crowd them out.
    pub fn embedded(subject: &str, claim: &RecordId) -> Self {
        Self::of_question(subject, &claim.to_string())
    }

    /// Derives the index key that lists only the records signed by `agent` among those that refer
    /// to this target.
    pub fn by_agent(&self, agent: &AgentId) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.0).update(&agent.0);
        Self(*hasher.finalize().as_bytes())
    }

    fn text(subject: &str) -> Self {
        Self(*blake3::hash(subject.as_bytes()).as_bytes())
    }

    /// Hashes a subject and a predicate, separated by a zero byte, which neither can contain.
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
    /// A vote refers to the claim that it rates.
    Vote,
    /// A retraction refers to the claim or the source that it retracts.
    Retraction,
    /// An epoch refers to each epoch that it supersedes.
    Supersedes,
    /// An outcome refers to the agent that it judges.
    Outcome,
    /// An alias refers to both of its subjects.
    Alias,
    /// A gold standard refers to its question and to [`ReferenceAnchor::GOLD_STANDARDS`].
    GoldStandard,
    /// A claim refers to its parent claim (`parent_hash`).
    Successor,
    /// An opaque record refers to its [topic](ReferenceAnchor::topic) and to the
    /// [list](ReferenceAnchor::list) of its kind.
    Opaque,
    /// Lists a claim with a vector or an image hash under [`ReferenceAnchor::LIKENESS`], for
    /// similarity search.
    Likeness,
    /// A retraction that quarantines a claim refers to [`ReferenceAnchor::QUARANTINE`].
    Quarantine,
    /// A source refers to its [title](ReferenceAnchor::title) and to
    /// [`ReferenceAnchor::TITLED_SOURCES`].
    Title,
    /// An embedding refers to its claim, by id and [with its subject](ReferenceAnchor::embedded),
    /// and to [`ReferenceAnchor::LIKENESS`].
    Embedding,
}

impl ReferenceKind {
    /// All reference kinds.
    pub const ALL: [Self; 12] = [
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
        Self::Title,
        Self::Embedding,
    ];

    /// The kind of record that makes this kind of reference.
    pub fn kind(self) -> ArchiveKind {
        match self {
            Self::Vote => ArchiveKind::Vote,
            Self::Retraction | Self::Quarantine => ArchiveKind::Retraction,
            Self::Supersedes => ArchiveKind::Epoch,
            Self::Outcome => ArchiveKind::Outcome,
            Self::Alias => ArchiveKind::Alias,
            Self::GoldStandard => ArchiveKind::GoldStandard,
            Self::Successor | Self::Likeness => ArchiveKind::Assertion,
            Self::Opaque | Self::Embedding => ArchiveKind::Opaque,
            Self::Title => ArchiveKind::Source,
        }
    }

    /// The byte that identifies this kind of reference in index keys.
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
            Self::Title => 11,
            Self::Embedding => 12,
        }
    }
}

/// A reference from a record to an anchor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordReference {
    /// The index key of the thing that the record refers to.
    pub to: ReferenceAnchor,
    /// How the record relates to the thing that it refers to.
    pub relation: ReferenceKind,
}

impl StoredRecord {
    /// The record's references, without duplicates. A claim's own question is not included.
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
        let embedding = || {
            let embedding = self.view::<Embedding>()?;
            let anchors = BTreeSet::from([
                ReferenceAnchor::from(&embedding.target),
                ReferenceAnchor::embedded(embedding.subject.as_str(), &embedding.target),
                ReferenceAnchor::LIKENESS,
            ]);
            let relation = ReferenceKind::Embedding;
            Some(Vec::from_iter(
                anchors
                    .into_iter()
                    .map(|to| RecordReference { to, relation }),
            ))
        };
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
        let source = || {
            let title = Some(self.source()?.body.title.as_str()).filter(|it| !it.is_empty())?;
            let relation = ReferenceKind::Title;
            let anchors = [
                ReferenceAnchor::title(title),
                ReferenceAnchor::TITLED_SOURCES,
            ];
            Some(anchors.map(|to| RecordReference { to, relation }).into())
        };
        found
            .or_else(embedding)
            .or_else(opaque)
            .or_else(source)
            .or_else(epoch)
            .or_else(alias)
            .or_else(gold)
            .unwrap_or_default()
    }

    /// The references under which the record is indexed: those of `references`, plus a copy of each
    /// per signer. Outside the global partition, only retractions and successor claims get
    /// per-signer copies. Those two are also indexed under the subject that they name.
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
            | ReferenceKind::Title
            | ReferenceKind::Embedding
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
        let retracting = self.retraction().and_then(|it| it.body.subject());
        let retracting = retracting.map(|it| (it.as_str(), ReferenceKind::Retraction));
        let following = self.assertion().filter(|it| it.body.parent_hash.is_some());
        let following = following.map(|it| (it.body.subject.as_str(), ReferenceKind::Successor));
        if let Some((subject, relation)) = retracting.or(following) {
            let to = ReferenceAnchor::text(subject);
            let by_subject = RecordReference { to, relation };
            if !all.contains(&by_subject) {
                all.push(by_subject);
            }
        }
        all
    }
}
