//! Lists the definitions of predicates, their rules, the aliases and the gold standards.

use super::trace::stored;
use crate::read::view::ReadView;
use api::database::{
    AliasPlan, CountingAlias, DefinedPredicate, GoldPage, ListedRule, ReadError, RulePlan,
};
use api_types::access::SubjectScope;
use model::lens::KnownRule;
use model::record::Subject;
use model::{AgentId, Stamp, SubjectPrefix};
use resolve::curation::aliases::refusals::refused_aliases;
use resolve::curation::curated::{said_by, upheld, whole};
use resolve::curation::predicates::definitions;
use resolve::curation::rules::{RuleLookup, RuleView};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::stored::StoredRecord;

/// Lists the predicate definitions in force on all subjects of a scope, sorted by predicate. Reads
/// this node's copy of the global partition.
pub(crate) async fn list_predicates(
    view: &ReadView,
    on: SubjectScope,
) -> Result<Vec<DefinedPredicate>, ReadError> {
    let standing = view.rulings(Stamp::MAX);
    let read = view.gatherer.node.store.read(move |reader| {
        let prefixes = on.prefixes().unwrap_or_default().iter();
        let standing = standing.on(&prefixes.map(SubjectPrefix::as_str).collect::<Vec<_>>());
        definitions(reader, &standing)
    });
    read.await.or(Err(ReadError::Fault))?
}

/// Lists the rules currently in force, sorted by predicate and prefix.
pub(crate) async fn list_rules(
    view: &ReadView,
    plan: RulePlan,
) -> Result<Vec<ListedRule>, ReadError> {
    let standing = view.rulings(Stamp::MAX);
    let aliases = view.aliases_within(&plan.within, Stamp::MAX).await?;
    let read = view.read_store(move |reader, caches| {
        let view = RuleView {
            reader,
            caches,
            standing: &standing,
            aliases: Some(&aliases),
            trial: &[],
            as_of: Stamp::MAX,
        };
        let mut lookup = RuleLookup::default();
        let mut rules = match &plan.question {
            Some(question) => Vec::from_iter(lookup.on(view, question)?.own),
            None => lookup.all(view)?,
        };
        rules.retain(|rule| {
            let meets =
                |own: &SubjectPrefix| own.covers(rule.prefix()) || rule.covers(own.as_str());
            (plan.within.prefixes()).is_none_or(|prefixes| prefixes.iter().any(meets))
        });
        let ids = (rules.iter()).map(|it| ((&it.rule.predicate, it.prefix()), it.id));
        let ids = BTreeMap::from_iter(ids);
        let listed = |known: &Arc<KnownRule>| {
            let names = view.names(&known.rule.predicate).iter();
            let mut better = names.take_while(|name| **name != known.rule.predicate);
            ListedRule {
                shadowed_by: better.find_map(|name| ids.get(&(name, known.prefix())).copied()),
                known: Arc::clone(known),
            }
        };
        Ok(rules.iter().map(listed).collect())
    });
    read.await
}

/// Lists one page of the aliases (or alias refusals) currently in force, in id order.
pub(crate) async fn list_aliases(
    view: &ReadView,
    plan: AliasPlan,
) -> Result<Vec<CountingAlias>, ReadError> {
    if plan.are_refused {
        let standing = view.rulings(Stamp::MAX);
        let read = (view.gatherer.node.store).read(move |it| refused_aliases(it, &standing, &plan));
        return read.await.or(Err(ReadError::Fault))?;
    }
    let set = view.aliases_within(&plan.within, Stamp::MAX).await?.set;
    Ok(set.page(&plan))
}

/// Lists a page of curators' gold standards accepted after `after`, from this node's copy of the
/// global partition. Reads the first `limit`, plus any that share the last one's stamp, and then
/// drops the retracted ones.
pub(crate) async fn gold_standards(
    view: &ReadView,
    after: Stamp,
    limit: usize,
) -> Result<GoldPage, ReadError> {
    let standing = view.rulings(Stamp::MAX);
    let read = view.read_store(move |reader, _| {
        let all = (ReferenceAnchor::GOLD_STANDARDS, ReferenceKind::GoldStandard);
        let times = (after, Stamp::MAX);
        let mut said = whole(said_by(
            (reader, &standing),
            all,
            standing.all_curators(),
            times,
            limit,
        ))?;
        let last = limit
            .checked_sub(1)
            .and_then(|last| said.get(last))
            .map(StoredRecord::stamp);
        said.retain(|gold| last.is_none_or(|last| gold.stamp() <= last));
        let mut gold_standards = Vec::new();
        for record in said {
            let gold = stored(&record)?;
            let subjects = gold.envelope.body().subjects().into_iter().flatten();
            let standing = standing.on(&Vec::from_iter(subjects.map(Subject::as_str)));
            if standing.has_curator::<AgentId>(&record.agents(), record.stamp())
                && !upheld(reader, vec![record], &standing, Stamp::MAX)?.is_empty()
            {
                gold_standards.push(gold);
            }
        }
        Ok(GoldPage {
            gold_standards,
            next: last,
        })
    });
    read.await
}
