//! Lists the definitions of predicates, their rules, and the aliases.

use crate::read::curation::predicates::definitions;
use crate::read::curation::rules::RuleView;
use crate::read::gather::ClaimGatherer;
use api::database::{AliasPlan, AliasedNames, CountingAlias, DefinedPredicate, ReadError};
use api_types::access::SubjectScope;
use model::lens::KnownRule;
use model::{Stamp, SubjectPrefix};
use std::ops::Bound;
use std::sync::Arc;

/// The definitions that count on all subjects of a scope, in the order of the predicates, from
/// this node's copy of the global home.
pub(crate) async fn list_predicates(
    gatherer: &Arc<ClaimGatherer>,
    on: SubjectScope,
) -> Result<Vec<DefinedPredicate>, ReadError> {
    gatherer.replica.must_answer()?;
    let standing = gatherer.node.standing(Stamp::MAX);
    let read = gatherer.node.store.read(move |reader| {
        let prefixes = on.prefixes().unwrap_or_default().iter();
        let standing = standing.on(&prefixes.map(SubjectPrefix::as_str).collect::<Vec<_>>());
        definitions(reader, &standing)
    });
    read.await.or(Err(ReadError::Fault))?
}

/// The rules that count now, by predicate and prefix.
pub(crate) async fn list_rules(gatherer: &ClaimGatherer) -> Result<Vec<KnownRule>, ReadError> {
    gatherer.replica.must_answer()?;
    let standing = gatherer.node.standing(Stamp::MAX);
    let read = gatherer.read_store(move |reader, _| {
        let view = RuleView {
            reader,
            standing: &standing,
            on_subject: None,
            as_of: Stamp::MAX,
        };
        view.all()
    });
    read.await
}

/// Some of the aliases that count now, in the order of their ids.
pub(crate) async fn list_aliases(
    gatherer: &ClaimGatherer,
    plan: AliasPlan,
) -> Result<Vec<CountingAlias>, ReadError> {
    gatherer.replica.must_answer()?;
    let set = gatherer.aliases_within(&plan.within, Stamp::MAX).await?.set;
    let is_seen = |names: &AliasedNames| match names {
        AliasedNames::Subjects(from, to) => plan.within.contains(from) && plan.within.contains(to),
        AliasedNames::Predicates(..) => true,
    };
    let after = plan.after.map_or(Bound::Unbounded, Bound::Excluded);
    let aliases = set.by_id.range((after, Bound::Unbounded));
    let aliases = aliases.filter(|(_, names)| is_seen(names)).take(plan.limit);
    let aliases = aliases.map(|(id, names)| CountingAlias {
        id: *id,
        names: names.clone(),
    });
    Ok(aliases.collect())
}
