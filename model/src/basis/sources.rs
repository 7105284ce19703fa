//! The statements of each source on a question in a period.
//!
//! Only values, their units and the order of a list count. Dates, confidences, tiers and citations
//! do not, so an edition or a claim that is signed again changes nothing.

use super::{DecisionBasis, LISTED_SOURCES_MAX, ShortDigest, SourceKey};
use crate::lens::{ClaimValue, LensContext, LensTerms, Rule, StoredClaim};
use crate::record::{ArchivedAssertion, Validity};
use crate::timeline::{QuestionTimeline, TimelineTerms};
use crate::{AgentId, RecordId, Stamp, Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};

/// A claim, with the archive that holds its subject, predicate and `meta`.
#[derive(Clone, Copy, Debug)]
pub struct ArchivedClaim<'a> {
    /// The claim as a lens sees it.
    pub claim: StoredClaim<'a>,
    /// The claim's signed body.
    pub archive: &'a ArchivedAssertion,
}

/// The claims on a question that are not decisions.
#[derive(Clone, Debug)]
pub struct QuestionSources<'a> {
    /// The claims under each subject and predicate.
    by_name: BTreeMap<[&'a str; 2], Vec<StoredClaim<'a>>>,
    /// The part of the question's context that can exclude a source's claim.
    context: LensContext,
}

/// The statements of one source in a period.
#[derive(Debug, Default)]
pub(super) struct SourceStatements {
    /// The digests of its statements at the moments of the period. Empty if none of its claims
    /// counts then.
    pub digests: BTreeSet<ShortDigest>,
    /// The claims of those statements.
    pub claims: BTreeSet<RecordId>,
    /// If the source is silent, the digests of its author's statements under the question's other
    /// names: its row may only have got another key.
    moved: BTreeSet<ShortDigest>,
}

/// The statements of each source that has a claim on the question, whether or not that counts.
pub(super) type PeriodStatements = BTreeMap<SourceKey, SourceStatements>;

impl<'a> QuestionSources<'a> {
    /// Selects the sources' claims from all claims on a question, which may be in any order.
    pub fn new(claims: impl IntoIterator<Item = ArchivedClaim<'a>>, context: &LensContext) -> Self {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for ArchivedClaim { claim, archive } in claims {
            if !context.decisions.contains(&claim.id)
                && !context.uncurated_decisions.contains(&claim.id)
            {
                let name = [archive.subject.as_str(), archive.predicate.as_str()];
                by_name.entry(name).or_default().push(claim);
            }
        }
        let context = LensContext {
            cardinality: context.cardinality,
            standing: context.standing.clone(),
            retractions: context.retractions.clone(),
            sources: context.sources.clone(),
            editions: context.editions.clone(),
            ..LensContext::default()
        };
        Self { by_name, context }
    }

    /// The basis of a decision that is made now, for `period`.
    pub fn basis(&self, period: Validity) -> DecisionBasis {
        let statements = self.statements(period);
        let mut stating = stating(&statements);
        let listed = stating.by_ref().take(LISTED_SOURCES_MAX);
        let listed = listed.map(|(key, it)| (*key, it.digest(*key))).collect();
        DecisionBasis {
            listed,
            others: digest_of_all(stating),
        }
    }

    /// Leaves out the claims and retractions that are dated after `decision`, and the effects of
    /// later editions. `retracted_at` has the timestamp of each retraction.
    ///
    /// An import may carry an earlier date, so this also leaves out the claims that were accepted
    /// after the decision, if their authors have others from before it.
    pub(super) fn before(
        &self,
        decision: &StoredClaim<'_>,
        retracted_at: &BTreeMap<RecordId, Timestamp>,
    ) -> Self {
        let time = decision.timestamp;
        let was_there = |claim: &StoredClaim<'_>| claim.received_at <= decision.received_at;
        let mut earlier = self.clone();
        for claims in earlier.by_name.values_mut() {
            claims.retain(|claim| claim.timestamp <= time);
            let known = claims.iter().filter(|claim| was_there(claim));
            let known = BTreeSet::from_iter(known.map(|claim| claim.authors));
            claims.retain(|claim| was_there(claim) || !known.contains(claim.authors));
        }
        let editions = &mut earlier.context.editions;
        editions.excluded =
            (editions.excluded_at_decision.remove(&decision.id)).unwrap_or_default();
        let retractions = &mut earlier.context.retractions;
        retractions.retain(|it| retracted_at.get(&it.by).is_some_and(|at| *at <= time));
        earlier
    }

    /// Cost: one timeline of the claims that are valid at some moment of `period`.
    pub(super) fn statements(&self, period: Validity) -> PeriodStatements {
        let how = TimelineTerms {
            lens: Some(Rule::None.into()),
            terms: LensTerms::at(Stamp::MAX),
            chosen: &|_| true,
        };
        let mut statements = PeriodStatements::new();
        let mut authors = BTreeMap::new();
        let mut under_any_name = BTreeMap::<AgentId, BTreeSet<_>>::new();
        for ([subject, predicate], claims) in &self.by_name {
            let key = |author: AgentId| {
                let fields = [&author.0[..], subject.as_bytes(), predicate.as_bytes()];
                SourceKey(ShortDigest::of(fields))
            };
            for author in by_author(claims.iter()).into_keys() {
                authors.insert(key(author), author);
            }
            // A claim supersedes its parent even if it is valid at another time.
            let relevant = (claims.iter().copied())
                .filter(|it| it.parent.is_some() || overlaps(it.validity, period));
            let relevant = Vec::from_iter(relevant);
            let timeline = QuestionTimeline::new(&relevant, &self.context, how);
            for part in timeline.periods_within(period) {
                let counting = part.claims.iter().filter_map(|at| relevant.get(*at));
                for (author, own) in by_author(counting) {
                    let stated = statements.entry(key(author)).or_default();
                    stated.claims.extend(own.iter().map(|claim| claim.id));
                    let ends = own.iter().filter_map(|claim| Some(claim.end?.at));
                    let ends = ends.filter(|at| period.contains(*at));
                    let digest_of = |at: ValidTime| ShortDigest::of([&at.ms().to_be_bytes()[..]]);
                    stated.digests.extend(ends.map(digest_of));
                    let digest = statement_digest(own);
                    stated.digests.insert(digest);
                    under_any_name.entry(author).or_default().insert(digest);
                }
            }
        }
        for (key, author) in authors {
            statements.entry(key).or_insert_with(|| SourceStatements {
                moved: under_any_name.get(&author).cloned().unwrap_or_default(),
                ..SourceStatements::default()
            });
        }
        statements
    }
}

impl SourceStatements {
    /// The digests of the source's statements, under its own name or else under another.
    pub(super) fn present(&self) -> &BTreeSet<ShortDigest> {
        match self.digests.is_empty() {
            true => &self.moved,
            false => &self.digests,
        }
    }

    /// The digest that a basis lists. It includes the key, so that a reviewer cannot see how many
    /// sources agree.
    pub(super) fn digest(&self, SourceKey(key): SourceKey) -> ShortDigest {
        ShortDigest::of([&key].into_iter().chain(self.present()).map(|it| it.0))
    }
}

/// The sources that have a claim which counts, in the order of their keys.
pub(super) fn stating(
    statements: &PeriodStatements,
) -> impl Iterator<Item = (&SourceKey, &SourceStatements)> + Clone {
    statements.iter().filter(|(_, it)| !it.digests.is_empty())
}

/// One digest for the statements of several sources; `None` if there are none.
pub(super) fn digest_of_all<'s>(
    sources: impl Iterator<Item = (&'s SourceKey, &'s SourceStatements)>,
) -> Option<ShortDigest> {
    let digests = Vec::from_iter(sources.map(|(key, it)| it.digest(*key).0));
    (!digests.is_empty()).then(|| ShortDigest::of(digests))
}

/// The digest of the values that one author states side by side.
pub(super) fn statement_digest(mut claims: Vec<&StoredClaim<'_>>) -> ShortDigest {
    let is_ordered = (claims.iter()).all(|it| it.position.is_some() && !it.is_of_a_set);
    claims.sort_by_key(|claim| (claim.list_order(), claim.id));
    let mut values = Vec::from_iter(claims.into_iter().map(value_digest));
    if !is_ordered {
        values.sort_unstable();
        values.dedup();
    }
    ShortDigest::of(values.into_iter().map(|it| it.0))
}

fn value_digest(claim: &StoredClaim<'_>) -> ShortDigest {
    let kind = match claim.value {
        ClaimValue::Text(_) => "Text",
        ClaimValue::Number(_) => "Number",
        ClaimValue::Boolean(_) => "Boolean",
        ClaimValue::Reference(_) => "Reference",
    };
    ShortDigest::of([kind, claim.value.typed().as_str(), claim.unit.trim()])
}

fn by_author<'c, 'a>(
    claims: impl Iterator<Item = &'c StoredClaim<'a>>,
) -> BTreeMap<AgentId, Vec<&'c StoredClaim<'a>>> {
    let mut by_author = BTreeMap::<AgentId, Vec<_>>::new();
    for claim in claims {
        for author in claim.authors {
            by_author.entry(author.into()).or_default().push(claim);
        }
    }
    by_author
}

fn overlaps(one: Validity, other: Validity) -> bool {
    let precedes = |one: Validity, other: Validity| one.to().is_some() && one.to() <= other.from();
    !precedes(one, other) && !precedes(other, one)
}
