//! Tells whether a curator's rule, definition or gold standard applies to any question yet.

use crate::access::GuardedDatabase;
use crate::database::{ListedRule, QueryPlan, ValidAt};
use api_types::access::SubjectScope;
use model::Question;
use model::lens::Rule;
use model::record::{Predicate, PredicateRule, Subject};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// Maximum number of queries that look for a question which the rule applies to.
const QUERIES_MAX: usize = 8;
/// A character that sorts after those of any usual subject.
const LAST_CHARACTER: char = '\u{10FFFD}';

/// Explains why `rule` changes no answer: nothing is claimed with its predicate, or narrower rules
/// among `all` take every question. `None` if it applies to a question, or if that is unknown.
pub(super) async fn why_idle(
    database: GuardedDatabase<'_>,
    rule: &PredicateRule,
    all: &[ListedRule],
) -> Option<String> {
    let predicate = &rule.predicate;
    let own_prefix = rule.prefix.as_ref().map_or("", Subject::as_str);
    let mut plan = first_question_with(predicate);
    plan.selection.prefix.clone_from(&rule.prefix);
    let mut replaced_under = BTreeSet::new();
    for _ in 0..QUERIES_MAX {
        let page = Box::pin(database.query(plan.clone())).await.ok()?;
        let Some(found) = page.answers.first() else {
            let is_complete = page.next.is_none() && !page.may_be_incomplete;
            return is_complete.then(|| explanation(rule, &replaced_under));
        };
        let subject = found.question.subject.as_str();
        // The query's prefix is a text, but a rule's ends at a segment.
        let mut own = all.iter().map(|it| &it.known).filter(|it| it.rule == *rule);
        if subject.starts_with(own_prefix) && own.any(|it| !it.covers(subject)) {
            plan.selection.prefix = Some(Subject::new(format!("{own_prefix}/")).ok()?);
            plan.after = None;
            continue;
        }
        let narrower = all.iter().map(|it| &it.known).filter(|it| {
            it.rule.predicate == *predicate
                && it.prefix().len() > own_prefix.len()
                && it.covers(subject)
        });
        let prefix = narrower.map(|it| it.prefix()).min()?;
        replaced_under.insert(prefix);
        let last = match subject.strip_prefix(prefix)? {
            "" => subject.to_owned(),
            _ if prefix.ends_with('/') => format!("{prefix}{LAST_CHARACTER}"),
            _ => format!("{prefix}/{LAST_CHARACTER}"),
        };
        plan.after = Some(Question {
            subject: Subject::new(last).ok()?,
            predicate: predicate.clone(),
        });
    }
    None
}

/// Whether it is certain that no claim has `predicate`. An access key with prefixes cannot tell.
pub(super) async fn is_unclaimed(database: GuardedDatabase<'_>, predicate: &Predicate) -> bool {
    if !matches!(database.reads(), Ok(SubjectScope::Every)) {
        return false;
    }
    let page = Box::pin(database.query(first_question_with(predicate))).await;
    page.is_ok_and(|it| it.answers.is_empty() && it.next.is_none() && !it.may_be_incomplete)
}

pub(super) fn first_question_with(predicate: &Predicate) -> QueryPlan {
    let mut plan = QueryPlan {
        limit: NonZeroUsize::MIN,
        valid_at: ValidAt::Any,
        ..QueryPlan::every(Rule::Recency.into())
    };
    plan.selection.predicate = Some(predicate.clone());
    plan.selection.follow_aliases = true;
    plan
}

fn explanation(rule: &PredicateRule, replaced_under: &BTreeSet<&str>) -> String {
    let predicate = &rule.predicate;
    let Some(first) = replaced_under.first() else {
        let under = rule.prefix.as_ref().map(|it| format!(" under {it}"));
        return format!(
            "The rule changes no answer yet: no claim{} has the predicate {predicate}. Check the \
             spelling.",
            under.unwrap_or_default()
        );
    };
    let prefixes = Vec::from_iter(replaced_under.iter().copied()).join(" or ");
    format!(
        "The rule changes no answer yet: every subject with {predicate} is under {prefixes}, where \
         a narrower rule applies in its place. Set the rule again with `--prefix {first}`."
    )
}
