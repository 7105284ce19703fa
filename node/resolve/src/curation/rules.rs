//! Finds the curators' rules for predicates in this node's copy of the global partition.

use crate::curation::aliases::FollowedAliases;
use crate::curation::curated::curation_withdrawals;
use crate::curation::predicates::{Rank, rank};
use crate::curation::signer_cache::{ParsedList, SignerCache};
use crate::error::ContextError;
use crate::scan::ReadCaches;
use model::lens::{AuthorStanding, KnownRule, LensFeature};
use model::record::{OpaqueKind as _, Predicate, PredicateRule, RuleTerms, Subject};
use model::{AgentId, Question, Stamp};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::slice::from_ref;
use std::sync::{Arc, LazyLock};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// The index list of rules for predicates.
pub const ALL_RULES: ReferenceAnchor = ReferenceAnchor::list(PredicateRule::LIST.unwrap());

static ANY_PREDICATE: LazyLock<Predicate> = LazyLock::new(PredicateRule::any_predicate);

pub(crate) type RuleCache = SignerCache<CuratorRules>;

/// All rules that one curator has signed, in force or not.
#[derive(Debug, Default)]
pub(crate) struct CuratorRules {
    by_predicate: BTreeMap<Predicate, Vec<SignedRule>>,
    /// Maps a predicate to the predicates whose rules list it in `together`.
    leads: BTreeMap<Predicate, BTreeSet<Predicate>>,
}

#[derive(Debug)]
struct SignedRule {
    rank: Rank,
    received_at: Stamp,
    known: Arc<KnownRule>,
}

/// The store, cache and point in time used to look up rules.
#[derive(Clone, Copy, Debug)]
pub struct RuleView<'a> {
    /// The store.
    pub reader: &'a StoreReader,
    /// The caches that belong to the store.
    pub caches: &'a ReadCaches,
    /// The cluster-wide standing of authors, not narrowed to any subject.
    pub standing: &'a AuthorStanding,
    /// The aliases to follow, if any.
    pub aliases: Option<&'a FollowedAliases>,
    /// Unsigned rules to treat as in force, for a dry run.
    pub trial: &'a [PredicateRule],
    /// Records that were accepted later are ignored.
    pub as_of: Stamp,
}

/// The rules that apply to one question.
#[derive(Debug, Default)]
pub struct QuestionRules {
    /// The rule for the question's own predicate.
    pub own: Option<Arc<KnownRule>>,
    /// The rule that resolves this predicate together with others. May be the same as `own`.
    pub(crate) joint: Option<Arc<KnownRule>>,
    /// The rule that orders ties in all predicates.
    pub ties: Option<Arc<KnownRule>>,
}

/// Memoises rule look-ups for one `RuleView`.
#[derive(Debug, Default)]
pub struct RuleLookup {
    curators: Option<Vec<Arc<CuratorRules>>>,
    /// The authors' permissions on the last subject looked up. `None` until curators limited to a
    /// prefix first make them differ from the view's.
    on_subject: Option<AuthorStanding>,
    /// The rules in force for each predicate: longest prefix first, then in the order of the
    /// predicate's names.
    in_force: BTreeMap<Predicate, Vec<Arc<KnownRule>>>,
}

impl RuleLookup {
    /// Returns the rules for a question, under any of its names. A new rule invalidates the
    /// reader's watches.
    pub fn on(
        &mut self,
        view: RuleView<'_>,
        question: &Question,
    ) -> Result<QuestionRules, ContextError> {
        let curators = self.curators(view)?;
        if curators.is_empty() && view.trial.is_empty() {
            return Ok(QuestionRules::default());
        }
        let names = view.names(&question.predicate);
        let signed =
            (curators.iter()).flat_map(|it| names.iter().flat_map(|name| it.leads.get(name)));
        let tried = view.trial.iter().filter(|it| !it.terms.together.is_empty());
        let leads = signed.flatten().chain(tried.map(|it| &it.predicate));
        let leads = BTreeSet::from_iter(leads.cloned());
        self.turn_to(view, &question.subject);
        let own = self.of_predicate(view, &question.predicate, &question.subject)?;
        let mut joint = own.clone().filter(|it| !it.rule.terms.together.is_empty());
        for lead in &leads {
            if joint.is_none() {
                joint = self.of_predicate(view, lead, &question.subject)?;
                joint.take_if(|it| !it.rule.terms.together.iter().any(|it| names.contains(it)));
            }
        }
        let ties = match view.standing.has(LensFeature::TieRules) {
            true => self.of_predicate(view, &ANY_PREDICATE, &question.subject)?,
            false => None,
        };
        Ok(QuestionRules { own, joint, ties })
    }

    /// Returns all rules in force, sorted by predicate and prefix.
    pub fn all(&mut self, view: RuleView<'_>) -> Result<Vec<Arc<KnownRule>>, ContextError> {
        let curators = self.curators(view)?;
        let mut all = Vec::new();
        for name in BTreeSet::from_iter(curators.iter().flat_map(|it| it.by_predicate.keys())) {
            all.extend(view.in_force(curators, name, None)?);
        }
        Ok(all)
    }

    /// Clears the memoised rules if `subject` has different curators from the previous subject.
    fn turn_to(&mut self, view: RuleView<'_>, subject: &Subject) {
        let standing = view.standing.on(&[subject.as_str()]);
        if standing.curators != self.on_subject.as_ref().unwrap_or(view.standing).curators {
            self.on_subject = Some(standing.into_owned());
            self.in_force.clear();
        }
    }

    fn of_predicate(
        &mut self,
        view: RuleView<'_>,
        predicate: &Predicate,
        subject: &Subject,
    ) -> Result<Option<Arc<KnownRule>>, ContextError> {
        if !self.in_force.contains_key(predicate) {
            let curators = self.curators.as_deref().unwrap_or_default();
            let on_subject = self.on_subject.as_ref().unwrap_or(view.standing);
            let mut rules = Vec::new();
            for name in view.names(predicate) {
                rules.extend(view.in_force(curators, name, Some(on_subject))?);
            }
            for rule in &mut rules {
                if let Some(linked) = rule.preferring_identities(&view.standing.identities) {
                    *rule = Arc::new(linked);
                }
            }
            rules.sort_by_key(|rule| Reverse(rule.prefix().len()));
            self.in_force.insert(predicate.clone(), rules);
        }
        let Some(rules) = self.in_force.get(predicate).filter(|it| !it.is_empty()) else {
            return Ok(None);
        };
        let names = view.aliases.map(|aliases| aliases.subjects(subject));
        let names = names.as_deref().unwrap_or(from_ref(subject));
        let covers = |rule: &&Arc<KnownRule>| names.iter().any(|it| rule.covers(it.as_str()));
        Ok(rules.iter().find(covers).cloned())
    }

    /// The rules of each curator that has any.
    fn curators(&mut self, view: RuleView<'_>) -> Result<&[Arc<CuratorRules>], ContextError> {
        if self.curators.is_none() {
            let mut all = Vec::new();
            if may_have_rules(view.standing)
                && (view.reader).is_referred_to(ALL_RULES, ReferenceKind::Opaque)?
            {
                for curator in view.standing.all_curators() {
                    all.push(view.caches.rules.get(view.reader, *curator, view.as_of)?);
                }
            }
            all.retain(|rules| !rules.by_predicate.is_empty());
            self.curators = Some(all);
        }
        Ok(self.curators.as_deref().unwrap_or_default())
    }
}

/// Whether any signed rule could be in force under `standing`. Does not read the store.
pub fn may_have_rules(standing: &AuthorStanding) -> bool {
    standing.has(LensFeature::Rules) && standing.all_curators().next().is_some()
}

impl<'a> RuleView<'a> {
    /// The names of a predicate, the preferred one first.
    pub fn names(self, predicate: &'a Predicate) -> &'a [Predicate] {
        (self.aliases).map_or(from_ref(predicate), |it| it.predicates(predicate))
    }

    /// Returns the newest valid rule for each prefix, under one name of a predicate. If
    /// `on_subject` is `None`, each rule is checked against the standing on its own prefix.
    fn in_force(
        self,
        curators: &[Arc<CuratorRules>],
        name: &Predicate,
        on_subject: Option<&AuthorStanding>,
    ) -> Result<Vec<Arc<KnownRule>>, ContextError> {
        let tried = self.trial.iter().filter(|rule| rule.predicate == *name);
        let tried = tried.map(|rule| (&rule.prefix, Arc::new(KnownRule::new(rule.clone()))));
        let mut newest = BTreeMap::from_iter(tried);
        let signed = curators.iter().flat_map(|it| it.by_predicate.get(name));
        let mut signed = Vec::from_iter(signed.flatten().filter(|it| it.received_at <= self.as_of));
        signed.sort_by_key(|it| Reverse(it.rank));
        for rule in signed {
            let prefix = &rule.known.rule.prefix;
            if !newest.contains_key(prefix) && self.counts(rule, on_subject)? {
                newest.insert(prefix, Arc::clone(&rule.known));
            }
        }
        // An empty rule only cancels its predecessor.
        newest.retain(|_, known| known.rule.terms != RuleTerms::default());
        Ok(newest.into_values().collect())
    }

    /// Whether a rule was signed by a curator of its prefix, and is not retracted.
    fn counts(
        self,
        signed: &SignedRule,
        on_subject: Option<&AuthorStanding>,
    ) -> Result<bool, ContextError> {
        let KnownRule { id, rule, .. } = &*signed.known;
        let prefix = rule.prefix.as_ref().map(Subject::as_str);
        let on_prefix = self.standing.on(prefix.as_slice());
        let standing = on_subject.unwrap_or(&on_prefix);
        let authors = rule.authors.as_slice();
        if !on_prefix.has_curator::<AgentId>(authors, signed.received_at)
            || !standing.has_curator::<AgentId>(authors, signed.received_at)
            || (standing.admission.bar(authors, signed.received_at)).is_some()
        {
            return Ok(false);
        }
        let withdrawn = curation_withdrawals(self.reader, (*id, authors), standing, self.as_of)?;
        match withdrawn.damaged.first() {
            Some(position) => Err(ContextError::Damaged(position.to_string())),
            None => Ok(withdrawn.records.is_empty()),
        }
    }
}

impl ParsedList for CuratorRules {
    const LIST: ReferenceAnchor = ALL_RULES;
    /// A rule stays in force however many others follow it.
    const RECORDS_MAX: usize = usize::MAX;

    fn parse(records: &[StoredRecord]) -> Self {
        let mut all = Self::default();
        for record in records {
            let Some(rule) = record.view::<PredicateRule>() else {
                continue;
            };
            for follower in &rule.terms.together {
                let leads = all.leads.entry(follower.clone()).or_default();
                leads.insert(rule.predicate.clone());
            }
            let of_predicate = all.by_predicate.entry(rule.predicate.clone());
            of_predicate.or_default().push(SignedRule {
                rank: rank(record, rule.timestamp),
                received_at: record.stamp(),
                known: Arc::new(KnownRule::new(rule)),
            });
        }
        all
    }
}
