//! Reads curators' rules for predicates.

use crate::read::curation::curated::{said_by, whole, withdrawals};
use crate::read::curation::predicates::{Rank, rank};
use api::database::ReadError;
use model::lens::{AuthorStanding, KnownRule};
use model::record::{OpaqueKind as _, Predicate, PredicateRule, RuleTerms, Subject};
use model::{AgentId, Stamp};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// The most records by one curator that are looked at.
const RULES_MAX: usize = 10_000;
pub(crate) const ALL_RULES: ReferenceAnchor = ReferenceAnchor::list(PredicateRule::LIST.unwrap());

/// Where rules are looked up, and as of when.
#[derive(Clone, Copy)]
pub(crate) struct RuleView<'a> {
    pub(crate) reader: &'a StoreReader,
    /// The standing on all subjects.
    pub(crate) standing: &'a AuthorStanding,
    /// That on the subject which is asked about. Without one, each rule is judged on its prefix.
    pub(crate) on_subject: Option<&'a AuthorStanding>,
    pub(crate) as_of: Stamp,
}

/// The rules that count for one predicate, the longest prefix first, and then by the names of the
/// predicate.
#[derive(Clone, Debug, Default)]
pub(crate) struct RulesByPrefix(Vec<Arc<KnownRule>>);

impl RulesByPrefix {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The first rule that covers a subject under any of its names.
    pub(crate) fn on(&self, names: &[Subject]) -> Option<Arc<KnownRule>> {
        let covers = |rule: &&Arc<KnownRule>| names.iter().any(|it| rule.covers(it.as_str()));
        self.0.iter().find(covers).cloned()
    }
}

impl RuleView<'_> {
    /// The rules under all names of a predicate, the preferred one first, as if those on `trial`
    /// had just been signed.
    pub(crate) fn of(
        self,
        names: &[Predicate],
        trial: &[PredicateRule],
    ) -> Result<RulesByPrefix, ReadError> {
        let mut rules = Vec::new();
        for name in names {
            let records = self.said(ReferenceAnchor::predicate(name))?;
            let mut newest = self.newest(&records, |rule| rule.prefix.clone())?;
            let tried = trial.iter().filter(|rule| rule.predicate == *name);
            newest.extend(tried.map(|rule| (rule.prefix.clone(), rule.clone())));
            rules.extend(in_force(newest).map(Arc::new));
        }
        rules.sort_by_key(|rule| Reverse(rule.prefix().len()));
        Ok(RulesByPrefix(rules))
    }

    /// All rules that count, by predicate and prefix.
    pub(crate) fn all(self) -> Result<Vec<KnownRule>, ReadError> {
        let place = |rule: &PredicateRule| (rule.predicate.clone(), rule.prefix.clone());
        Ok(in_force(self.newest(&self.said(ALL_RULES)?, place)?).collect())
    }

    fn said(self, about: ReferenceAnchor) -> Result<Vec<StoredRecord>, ReadError> {
        whole(said_by(
            (self.reader, self.standing),
            (about, ReferenceKind::Opaque),
            self.standing.all_curators(),
            (Stamp::ZERO, self.as_of),
            RULES_MAX,
        ))
    }

    /// For each place, the newest rule that a curator of its prefix has signed and none retracted.
    fn newest<Place: Ord>(
        self,
        records: &[StoredRecord],
        place_of: impl Fn(&PredicateRule) -> Place,
    ) -> Result<BTreeMap<Place, PredicateRule>, ReadError> {
        let ranked = records.iter().filter_map(|record| {
            let rule = record.view::<PredicateRule>()?;
            Some((rank(record, rule.timestamp), record.id(), rule))
        });
        let mut ranked: Vec<(Rank, _, _)> = ranked.collect();
        ranked.sort_by_key(|(rank, ..)| Reverse(*rank));
        let mut newest = BTreeMap::new();
        for (_, id, rule) in ranked {
            let place = place_of(&rule);
            let prefix = rule.prefix.as_ref().map(Subject::as_str);
            let on_prefix = self.standing.on(prefix.as_slice());
            let standing = self.on_subject.unwrap_or(&on_prefix);
            let authors = rule.authors.as_slice();
            if !newest.contains_key(&place)
                && on_prefix.has_curator::<AgentId>(authors)
                && standing.has_curator::<AgentId>(authors)
                && whole(withdrawals(
                    self.reader,
                    (id, authors),
                    standing,
                    self.as_of,
                ))?
                .is_empty()
            {
                newest.insert(place, rule);
            }
        }
        Ok(newest)
    }
}

/// A rule that says nothing has only ended the one before it.
fn in_force<Place>(newest: BTreeMap<Place, PredicateRule>) -> impl Iterator<Item = KnownRule> {
    let rules = newest.into_values();
    let rules = rules.filter(|rule| rule.terms != RuleTerms::default());
    rules.map(KnownRule::new)
}
