//! A question's **companions** are the other questions on its subject that a rule answers from the
//! same source. Callers must attach them to a scanned question before resolving it.
//!
//! A question whose claims all agree needs none, since any source gives the same answer.

use super::sweep::{ClaimSweep, state_one_value};
use super::{ReadCaches, SCAN_BYTES_MAX, ScannedQuestion, claims};
use crate::curation::aliases::FollowedAliases;
use crate::curation::rules::{RuleLookup, RuleView};
use crate::error::ContextError;
use model::lens::{AuthorStanding, Rule};
use model::record::{Predicate, PredicateRule};
use model::{Question, Stamp};
use plans::QueryPlan;
use storage::store::StoreReader;

/// Finds the questions that must be resolved together, under the rules in force at one time.
#[derive(Debug)]
pub struct CompanionFinder<'a> {
    view: RuleView<'a>,
    rules: RuleLookup,
}

/// Whether a rule could require this question to be answered from the same source as others. Does
/// not read the store.
pub fn may_need_companions(plan: &QueryPlan, found: &ScannedQuestion) -> bool {
    plan.rule().is_none_or(|rule| rule == Rule::Evidence)
        && !state_one_value(found.claims.iter().map(|held| &held.record))
}

impl<'a> CompanionFinder<'a> {
    /// Creates a finder that follows no aliases.
    pub fn new(
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
        standing: &'a AuthorStanding,
        as_of: Stamp,
    ) -> Self {
        let view = RuleView {
            reader,
            caches,
            standing,
            aliases: None,
            trial: &[],
            as_of,
        };
        let rules = RuleLookup::default();
        Self { view, rules }
    }

    /// Makes the finder follow `aliases`, and apply the unsigned `trial` rules.
    pub fn under(mut self, aliases: &'a FollowedAliases, trial: &'a [PredicateRule]) -> Self {
        (self.view.aliases, self.view.trial) = (Some(aliases), trial);
        self
    }

    /// Returns the questions that a rule resolves together with this one, under their preferred
    /// predicates.
    pub fn of(&mut self, question: &Question) -> Result<Vec<Question>, ContextError> {
        let Some(joint) = self.rules.on(self.view, question)?.joint else {
            return Ok(Vec::new());
        };
        let others = (joint.rule.predicates()).filter_map(|name| self.view.names(name).first());
        let own = self.view.names(&question.predicate);
        let on_subject = |predicate: &Predicate| Question {
            subject: question.subject.clone(),
            predicate: predicate.clone(),
        };
        let others = others.filter(|name| !own.contains(name));
        Ok(others.map(on_subject).collect())
    }

    /// Returns the questions that a rule resolves together with this one, and whose claims have not
    /// been read yet.
    pub fn missing(
        &mut self,
        plan: &QueryPlan,
        found: &ScannedQuestion,
    ) -> Result<Vec<Question>, ContextError> {
        let mut missing = self.of(&found.question)?;
        missing.retain(|it| found.companions.iter().all(|known| known.question != *it));
        if !missing.is_empty() && !may_need_companions(plan, found) {
            missing.clear();
        }
        Ok(missing)
    }

    /// Attaches each question's companions, taken from `questions`, which are all on one subject.
    pub fn pick(
        &mut self,
        plan: &QueryPlan,
        questions: &mut [ScannedQuestion],
    ) -> Result<(), ContextError> {
        let mut picked = Vec::with_capacity(questions.len());
        for found in &*questions {
            let missing = self.missing(plan, found)?;
            let find = |wanted: &Question| questions.iter().find(|it| it.question == *wanted);
            picked.push(Vec::from_iter(missing.iter().filter_map(find).cloned()));
        }
        for (found, companions) in questions.iter_mut().zip(picked) {
            found.companions.extend(companions);
        }
        Ok(())
    }

    /// Reads a question's missing companions from the local store. The subject must have no
    /// aliases.
    pub fn read(
        &mut self,
        plan: &QueryPlan,
        found: &mut ScannedQuestion,
        sweep: ClaimSweep<'_>,
    ) -> Result<(), ContextError> {
        for question in self.missing(plan, found)? {
            let mut companion = ScannedQuestion::of(question.clone(), Vec::new());
            for name in self.view.names(&question.predicate) {
                let named = Question {
                    subject: question.subject.clone(),
                    predicate: name.clone(),
                };
                companion.join(claims(sweep, &named, SCAN_BYTES_MAX)?);
            }
            found.companions.push(companion);
        }
        Ok(())
    }
}
