//! The context of the claims on a question, as of the query's time.
//!
//! Claims are judged by other records (retractions, votes, sources, epochs, outcomes) and by the
//! decisions of the cluster's operators (curators, granted tiers). The caller gathers these and
//! passes them as plain values; nothing here looks anything up.

use super::{
    AgentAdmission, ClaimValue, JointRule, KnownGold, KnownRule, LensSettings, LensTerms,
    LensVersion, Millionths, PredicatePolicy,
};
use crate::comparison::{Quantity, ValueComparison};
use crate::editions::Confirmation;
use crate::id::{AgentId, RecordId};
use crate::learning::ReliabilityModel;
use crate::prefix::SubjectPrefix;
use crate::record::{RuleTerms, SourceClass};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What is known beside the claims on a question. Empty: nothing is.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LensContext {
    /// The predicate of the question.
    pub predicate: String,
    /// What its definition says about lenses.
    pub policy: PredicatePolicy,
    /// The unit that its definition names; may be empty.
    pub unit: String,
    /// The curators' rule for the predicate on this subject. There is none before version 6.
    pub rule: Option<Arc<KnownRule>>,
    /// The rule that takes it from the same source as other predicates, if there is one.
    pub joint: Option<JointRule>,
    /// The claims that call themselves decisions. One counts as such if a curator signed it.
    pub decisions: BTreeSet<RecordId>,
    /// Those of them that say that their question was drawn at random.
    pub sampled: BTreeSet<RecordId>,
    /// The curators' gold standards on the question. A resolution numbers them after the claims.
    pub gold: Vec<KnownGold>,
    /// The reliability of authors, as it was last learned for the subject.
    pub reliability: Option<Arc<ReliabilityModel>>,
    /// Whether an author's newer statement replaces its older ones.
    pub cardinality: Cardinality,
    /// Whose word counts for more.
    pub standing: AuthorStanding,
    /// Retractions of claims on the question, and of these retractions. Whether one counts is
    /// decided with its target.
    pub retractions: Vec<ClaimRetraction>,
    /// The sources that the claims rest on, as far as they are known.
    pub sources: BTreeMap<RecordId, KnownSource>,
    /// The claims that an edition confirms. Their [`super::StoredClaim::source`] is then the
    /// edition's, if it names one.
    pub confirmations: BTreeMap<RecordId, Confirmation>,
    /// The claims that name a source which none of their authors signed.
    pub citations: BTreeSet<RecordId>,
    /// For subjects that claims refer to and that have aliases, a name that is equal for those of
    /// one thing.
    pub referents: BTreeMap<String, String>,
    /// Epochs that were superseded, each with one that supersedes it.
    pub superseded_epochs: BTreeMap<RecordId, RecordId>,
    /// How far agents are trusted, where outcomes changed it: what [`trust`](fn@super::trust) makes
    /// of them.
    pub trust: BTreeMap<AgentId, Millionths>,
    /// How claims on the question were voted on: what [`VoteCount`](super::VoteCount) make of the
    /// votes.
    pub polls: BTreeMap<RecordId, VotePoll>,
}

impl LensContext {
    /// How values are compared under these terms, from version 5 on.
    pub fn comparison(&self, terms: &LensTerms) -> ValueComparison {
        terms.comparison.over(self.policy.comparison)
    }

    /// A reference by the name that stands for all its aliases; any other value as it is.
    pub(crate) fn referent<'s>(&'s self, value: ClaimValue<'s>) -> ClaimValue<'s> {
        if let ClaimValue::Reference(subject) = value
            && let Some(name) = self.referents.get(subject)
        {
            return ClaimValue::Reference(name);
        }
        value
    }

    /// What the curators' rule says, if there is one.
    pub(super) fn rule_terms(&self) -> Option<&RuleTerms> {
        self.rule.as_ref().map(|known| &known.rule.terms)
    }

    /// The first of a value's synonyms, if the rule gives it any.
    pub(super) fn synonym(&self, quantity: Quantity<'_>) -> Option<&str> {
        self.rule.as_ref()?.synonym(quantity)
    }

    /// Whether the rules of version 6 are in force. No request brings them forward.
    pub(super) fn has_version_6(&self) -> bool {
        self.standing.lenses.version >= LensVersion::V6
    }
}

/// How many values an author may hold on a question, over time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cardinality {
    /// Those of one statement: a newer statement replaces the older ones.
    #[default]
    One,
    /// As many as it ever stated: each value stands until it is retracted or superseded.
    Many,
}

impl Cardinality {
    /// The word that stands for it in records and answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::One => "one",
            Self::Many => "many",
        }
    }

    /// The inverse of [`Cardinality::as_str`].
    pub fn from_word(word: &str) -> Option<Self> {
        [Self::One, Self::Many]
            .into_iter()
            .find(|cardinality| cardinality.as_str() == word)
    }
}

/// Whose word counts for more, by decision of the cluster's operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorStanding {
    /// Who may retract what others claim, and judge their claims.
    pub curators: BTreeSet<AgentId>,
    /// Who may do so on some subjects only. They count for nothing until [`AuthorStanding::on`] has
    /// made them curators.
    pub prefix_curators: BTreeMap<AgentId, BTreeSet<SubjectPrefix>>,
    /// The strongest tier that an agent's claims can have.
    pub tiers: BTreeMap<AgentId, SourceClass>,
    /// Whether agents without a grant have the tier that they claim; else they are anecdotal.
    pub tiers_open: bool,
    /// Whose word counts at all.
    pub admission: AgentAdmission,
    /// The rules in force, and the default lens.
    pub lenses: LensSettings,
}

impl Default for AuthorStanding {
    fn default() -> Self {
        Self {
            curators: BTreeSet::new(),
            prefix_curators: BTreeMap::new(),
            tiers: BTreeMap::new(),
            tiers_open: true,
            admission: AgentAdmission::default(),
            lenses: LensSettings::FOUNDED,
        }
    }
}

impl AuthorStanding {
    /// The standing for what concerns all of these subjects: the curators whose prefixes cover each
    /// of them count like those of every subject.
    pub fn on(&self, subjects: &[&str]) -> Cow<'_, Self> {
        let covers = |prefixes: &BTreeSet<SubjectPrefix>| {
            let is_covered = |subject: &&str| prefixes.iter().any(|one| one.covers(subject));
            !subjects.is_empty() && subjects.iter().all(is_covered)
        };
        let mut standing = Cow::Borrowed(self);
        for (agent, prefixes) in &self.prefix_curators {
            if covers(prefixes) {
                standing.to_mut().curators.insert(*agent);
            }
        }
        standing
    }

    /// The curators of any subject.
    pub fn all_curators(&self) -> impl Iterator<Item = &AgentId> + Clone {
        self.curators.iter().chain(self.prefix_curators.keys())
    }

    /// Whether a statement by `signers` on a record counts: one of them is an author of it, or a
    /// curator.
    pub fn may_judge<Signer, Author>(&self, signers: &[Signer], authors: &[Author]) -> bool
    where
        for<'a> AgentId: From<&'a Signer> + From<&'a Author>,
    {
        let is_author =
            |signer: AgentId| authors.iter().any(|author| AgentId::from(author) == signer);
        self.has_curator(signers) || signers.iter().map(AgentId::from).any(is_author)
    }

    /// Whether `signers` may take a retraction back: any of its signers may, and so may a curator
    /// unless an author of the claim signed it. Only authors can say that they still stand by their
    /// claim.
    pub fn may_undo<Author>(
        &self,
        signers: &[AgentId],
        retraction: &[AgentId],
        authors: &[Author],
    ) -> bool
    where
        for<'a> AgentId: From<&'a Author>,
    {
        signers.iter().any(|signer| retraction.contains(signer))
            || (self.has_curator::<AgentId>(signers) && !signed_by_any(retraction, authors))
    }

    /// Whether one of `signers` is a curator.
    pub fn has_curator<Signer>(&self, signers: &[Signer]) -> bool
    where
        for<'a> AgentId: From<&'a Signer>,
    {
        !self.curators.is_empty()
            && signers
                .iter()
                .any(|signer| self.curators.contains(&AgentId::from(signer)))
    }

    /// The strongest tier that a claim of `agent` can have; none if it is as strong as it says.
    pub fn granted(&self, agent: &AgentId) -> Option<SourceClass> {
        let ungranted = (!self.tiers_open).then_some(SourceClass::Anecdotal);
        self.tiers.get(agent).copied().or(ungranted)
    }
}

/// Whether one of `authors` is among `signers`.
pub(super) fn signed_by_any<Author>(signers: &[AgentId], authors: &[Author]) -> bool
where
    for<'a> AgentId: From<&'a Author>,
{
    authors
        .iter()
        .any(|author| signers.contains(&AgentId::from(author)))
}

/// A retraction of a claim, or of such a retraction. It counts if [`AuthorStanding::may_judge`]
/// says so of its signers and the authors of the claim, and if no authorised agent has taken it
/// back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimRetraction {
    /// The claim.
    pub target: RecordId,
    /// The retraction.
    pub by: RecordId,
    /// Who signed it.
    pub signers: Vec<AgentId>,
    /// Whether a curator only sets the claim aside with it. An author takes it back all the same.
    pub is_quarantine: bool,
}

/// Tells one source from another: the BLAKE3 hash of its address, without one of its title, whose
/// case and blanks do not matter. Two records of one public file have the same, so those who import
/// it speak with one voice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceIdentity(pub [u8; 32]);

impl SourceIdentity {
    /// Of a source with this name and these texts.
    pub fn of(id: &RecordId, url: &str, title: &str) -> Self {
        let title: Vec<_> = title.split_whitespace().collect();
        let title = title.join(" ").to_lowercase();
        let text = [url.trim(), &title]
            .into_iter()
            .find(|text| !text.is_empty());
        text.map_or(Self(id.0), |text| {
            Self(*blake3::hash(text.as_bytes()).as_bytes())
        })
    }
}

/// A source that claims rest on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownSource {
    /// No claim that rests on it has a stronger tier.
    pub class: SourceClass,
    /// The source's identity, the same for every agent that describes it: [`SourceIdentity::of`].
    pub identity: SourceIdentity,
    /// The retraction that withdrew it, if one counts.
    pub withdrawn_by: Option<RecordId>,
}

/// How a claim was voted on. Each voter counts once on a question, by its newest vote on any claim
/// there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VotePoll {
    /// The sum of the votes, in millionths of a voter.
    pub weight: i64,
    /// How many voted on it.
    pub voters: u32,
}
