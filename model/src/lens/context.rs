//! The context of the claims on a question, as of the query's time.
//!
//! Claims are judged by other records (retractions, votes, sources, epochs, outcomes) and by the
//! decisions of the cluster's operators (curators, granted tiers). The caller gathers these and
//! passes them as plain values; nothing here looks anything up.

use super::{
    AgentAdmission, ClaimValue, JointRule, KnownGold, KnownRule, LensFeature, LensSettings,
    LensTerms, Millionths, PredicatePolicy,
};
use super::{RetractionRule, StoredClaim};
use crate::basis::SourceChanges;
use crate::comparison::{Quantity, ValueComparison};
use crate::curators::CuratorSet;
use crate::editions::{Confirmation, EditionEffects};
use crate::id::ArchivedAgentId;
use crate::id::{AgentId, RecordId};
use crate::identities::Identities;
use crate::learning::ReliabilityModel;
use crate::prefix::SubjectPrefix;
use crate::record::{RuleTerms, SourceClass};
use crate::shared_map::SharedMap;
use crate::time::Stamp;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Everything that a lens needs besides the claims: definitions, retractions, votes, trust and so
/// on. The default is empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LensContext {
    /// The predicate of the question.
    pub predicate: String,
    /// The lens settings from the predicate's definition.
    pub policy: PredicatePolicy,
    /// The unit from the predicate's definition; may be empty.
    pub unit: String,
    /// The curators' rule for the predicate on this subject. There is none before version 6.
    pub rule: Option<Arc<KnownRule>>,
    /// The rule that makes this predicate share its source with other predicates, if any.
    pub joint: Option<JointRule>,
    /// The curators' rule for ties in all predicates of this subject. There is none before version
    /// 7.
    pub tie_rule: Option<Arc<KnownRule>>,
    /// The claims marked as decisions. The mark only counts if a curator signed the claim.
    pub decisions: BTreeSet<RecordId>,
    /// The decisions that [lack a curator's right](crate::basis::is_uncurated_decision), and are
    /// therefore excluded. Empty before version 7.
    pub uncurated_decisions: BTreeSet<RecordId>,
    /// The decisions that are marked as part of a random review sample.
    pub sampled: BTreeSet<RecordId>,
    /// For each decision, whether its sources have changed since. Empty before version 7.
    pub source_changes: SourceChanges,
    /// The curators' gold standards on the question. A resolution numbers them after the claims.
    pub gold: Vec<KnownGold>,
    /// The reliability of authors, as it was last learned for the subject.
    pub reliability: Option<Arc<ReliabilityModel>>,
    /// Whether an author's newer statement replaces its older ones.
    pub cardinality: Cardinality,
    /// The curators, tier grants and admission in force.
    pub standing: AuthorStanding,
    /// Retractions of the question's claims, and of those retractions. The lens checks whether
    /// their signers are authorised.
    pub retractions: Vec<ClaimRetraction>,
    /// The sources that the claims rest on, as far as they are known.
    pub sources: BTreeMap<RecordId, KnownSource>,
    /// The claims that an edition confirms. Their [`StoredClaim::source`] is then the
    /// edition's, if it names one.
    pub confirmations: BTreeMap<RecordId, Confirmation>,
    /// The claims that editions exclude. There are none before version 7.
    pub editions: EditionEffects,
    /// The claims that name a source which none of their authors signed.
    pub citations: BTreeSet<RecordId>,
    /// The canonical name of each referenced subject that has aliases.
    pub referents: BTreeMap<String, String>,
    /// Epochs that were superseded, each with one that supersedes it.
    pub superseded_epochs: BTreeMap<RecordId, RecordId>,
    /// The trust of each agent that has outcomes, as computed by [`trust`](fn@super::trust).
    pub trust: BTreeMap<AgentId, Millionths>,
    /// The vote totals by claim, as computed by [`VoteCount`](super::VoteCount).
    pub polls: BTreeMap<RecordId, VotePoll>,
}

impl LensContext {
    /// How values are compared under these terms, from version 5 on.
    pub fn comparison(&self, terms: &LensTerms) -> ValueComparison {
        terms.comparison.over(self.policy.comparison)
    }

    /// The retractions of `claim` that are in force, and the records that undo its others.
    pub fn effective_retractions(&self, claim: &StoredClaim<'_>) -> BTreeSet<RecordId> {
        let rule = self.retraction_rule(claim);
        let of = |id: RecordId| self.retractions.iter().filter(move |it| it.target == id);
        let mut effective = BTreeSet::new();
        for retraction in of(claim.id) {
            let is_in_force = rule.is_in_force(retraction, of(retraction.by));
            effective.extend(is_in_force.then_some(retraction.by));
            let undoings = of(retraction.by).filter(|it| rule.undoes(it, &retraction.signers));
            effective.extend(undoings.map(|it| it.by));
        }
        effective
    }

    pub(super) fn retraction_rule<'r>(
        &'r self,
        claim: &StoredClaim<'r>,
    ) -> RetractionRule<'r, ArchivedAgentId> {
        RetractionRule {
            standing: &self.standing,
            authors: claim.authors,
            is_curation: self.is_decision(claim),
        }
    }

    /// Whether a claim is marked as a decision, and a curator in office signed it.
    pub(super) fn is_decision(&self, claim: &StoredClaim<'_>) -> bool {
        self.decisions.contains(&claim.id)
            && (self.standing).has_curator(claim.signers(), claim.received_at)
    }

    /// Replaces a reference with its subject's canonical name. Other values are unchanged.
    pub(crate) fn referent<'s>(&'s self, value: ClaimValue<'s>) -> ClaimValue<'s> {
        if let ClaimValue::Reference(subject) = value
            && let Some(name) = self.referents.get(subject)
        {
            return ClaimValue::Reference(name);
        }
        value
    }

    /// The terms of the curators' rule, if there is one.
    pub(crate) fn rule_terms(&self) -> Option<&RuleTerms> {
        self.rule.as_ref().map(|known| &known.rule.terms)
    }

    /// The first of a value's synonyms, if the rule gives it any.
    pub(super) fn synonym(&self, quantity: Quantity<'_>) -> Option<&str> {
        self.rule.as_ref()?.synonym(quantity)
    }

    /// Whether the lens version in force has a feature. A request cannot opt in to it early.
    pub fn has(&self, feature: LensFeature) -> bool {
        self.standing.has(feature)
    }
}

crate::named_enum! {
    /// How many values an author may hold on a question, over time.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Cardinality {
        /// Only the values of the author's newest statement count.
        #[default]
        One = "one",
        /// Every value counts until it is retracted or superseded.
        Many = "many",
    }
}

/// The operators' rulings that lenses apply: curators, tier grants, admission and lens settings.
/// Cloning it takes constant time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorStanding {
    /// The agents that may retract and judge the claims of others, or that could until they
    /// retired.
    pub curators: CuratorSet,
    /// The curators that are limited to subject prefixes, with the end of the term for each prefix.
    /// They have no effect until [`AuthorStanding::on`] adds them to `curators`.
    pub prefix_curators: SharedMap<AgentId, BTreeMap<SubjectPrefix, Stamp>>,
    /// The strongest tier that an agent's claims can have.
    pub tiers: SharedMap<AgentId, SourceClass>,
    /// Whether agents without a grant have the tier that they claim; else they are anecdotal.
    pub tiers_open: bool,
    /// Which agents' records count at all.
    pub admission: AgentAdmission,
    /// The lens version in force, and the default lens.
    pub lenses: LensSettings,
    /// The keys that speak as one. They come from records, not from rulings, so they are empty
    /// until [`Identities::applied_to`] adds them.
    pub identities: Identities,
}

impl Default for AuthorStanding {
    fn default() -> Self {
        Self {
            curators: CuratorSet::default(),
            prefix_curators: SharedMap::default(),
            tiers: SharedMap::default(),
            tiers_open: true,
            admission: AgentAdmission::default(),
            lenses: LensSettings::FOUNDED,
            identities: Identities::default(),
        }
    }
}

impl AuthorStanding {
    /// Returns the standing for these subjects: a prefix curator becomes a full curator, for as
    /// long as its prefixes cover all of them.
    pub fn on(&self, subjects: &[&str]) -> Cow<'_, Self> {
        let mut standing = Cow::Borrowed(self);
        for (agent, terms) in self.prefix_curators.iter() {
            let end_on = |subject: &&str| {
                let covering = terms.iter().filter(|(prefix, _)| prefix.covers(subject));
                covering.map(|(_, end)| *end).max()
            };
            let end = subjects.iter().map(end_on).min().flatten();
            if end.is_some() && end > self.curators.term_end(agent) {
                standing.to_mut().curators.set_term(*agent, end);
            }
        }
        standing
    }

    /// All curators, including those who have retired or are limited to prefixes.
    pub fn all_curators(&self) -> impl Iterator<Item = &AgentId> + Clone {
        let confined = self.prefix_curators.iter().map(|(agent, _)| agent);
        self.curators.iter().chain(confined)
    }

    /// Whether a record that was accepted at `received_at` may retract or supersede another: one of
    /// its `signers` must have the identity of one of the other's authors, or be a curator.
    pub fn may_judge<Signer, Author>(
        &self,
        signers: &[Signer],
        received_at: Stamp,
        authors: &[Author],
    ) -> bool
    where
        for<'a> AgentId: From<&'a Signer> + From<&'a Author>,
    {
        self.has_curator::<Signer>(signers, received_at)
            || self.identities.share::<Signer, Author>(signers, authors)
    }

    /// Whether a record that was accepted at `received_at` is a curator's: one of its `signers` is
    /// in office, or retired no earlier than that.
    pub fn has_curator<Signer>(&self, signers: &[Signer], received_at: Stamp) -> bool
    where
        for<'a> AgentId: From<&'a Signer>,
    {
        self.last_term_end(signers) >= Some(received_at)
    }

    /// Whether a record was accepted after the last curator among its `signers` had retired. It
    /// then counts like any agent's record, but cannot undo the work that the curator left behind.
    /// The same holds for a key that is no curator, but is linked to one.
    pub fn has_left<Signer>(&self, signers: &[Signer], received_at: Stamp) -> bool
    where
        for<'a> AgentId: From<&'a Signer>,
    {
        if let Some(end) = self.last_term_end(signers) {
            return end < received_at;
        }
        let signers = signers.iter().map(AgentId::from);
        let linked = signers.filter(|signer| self.identities.is_linked(*signer));
        (linked.flat_map(|signer| self.identities.keys(signer)))
            .any(|key| self.curators.contains(&key))
    }

    fn last_term_end<Signer>(&self, signers: &[Signer]) -> Option<Stamp>
    where
        for<'a> AgentId: From<&'a Signer>,
    {
        if self.curators.is_empty() {
            return None;
        }
        let signers = signers.iter().map(AgentId::from);
        (signers.filter_map(|signer| self.curators.term_end(&signer))).max()
    }

    /// The strongest tier that a claim of `agent` can have; `None` if there is no limit.
    pub fn granted(&self, agent: &AgentId) -> Option<SourceClass> {
        let ungranted = (!self.tiers_open).then_some(SourceClass::Anecdotal);
        self.tiers.get(agent).copied().or(ungranted)
    }
}

/// A retraction of a claim, or of such a retraction. It counts if [`AuthorStanding::may_judge`]
/// authorises its signers, and no authorised agent has retracted it in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimRetraction {
    /// The id of the retracted claim or retraction.
    pub target: RecordId,
    /// The id of this retraction.
    pub by: RecordId,
    /// The agents that signed the retraction.
    pub signers: Vec<AgentId>,
    /// When the retraction was accepted.
    pub received_at: Stamp,
    /// True for a quarantine. If an author of the claim signs one, it acts as a plain retraction.
    pub is_quarantine: bool,
}

/// Identifies a source across records: the BLAKE3 hash of its URL or, without one, of its title
/// with case and spacing normalised. Agents that import the same public file thus form one voice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceIdentity(pub [u8; 32]);

impl SourceIdentity {
    /// Computes a source's identity. Falls back to its record id if it has neither URL nor title.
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
    /// The source's tier, which caps the tier of the claims that rest on it.
    pub class: SourceClass,
    /// The source's identity, the same for every agent that describes it: [`SourceIdentity::of`].
    pub identity: SourceIdentity,
    /// The effective retraction of the source, if there is one.
    pub withdrawn_by: Option<RecordId>,
}

/// The vote total of a claim. Only each voter's newest vote on the whole question counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VotePoll {
    /// The sum of the votes, in millionths of a voter.
    pub weight: i64,
    /// Number of agents whose vote on this claim counts.
    pub voters: u32,
}
