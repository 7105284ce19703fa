//! Reads a question under all its names from this node's own store, so that its answer can be
//! cached like any other.
//!
//! The subject's names are part of the cache key. So a new alias between other subjects leaves the
//! answer in the cache, unless one of its claims refers to a subject.

use crate::curation::aliases::FollowedAliases;
use crate::curation::aliases::set::AliasSet;
use crate::error::ContextError;
use crate::plan::joinable_votes;
use crate::scan::companions::CompanionFinder;
use crate::scan::sweep::ClaimSweep;
use crate::scan::{SCAN_BYTES_MAX, ScannedQuestion, claims};
use api_types::access::SubjectScope;
use model::lens::{ClaimValue, StoredClaim};
use model::record::{Predicate, Subject};
use model::{Question, SharedMap};
use plans::{QueryPlan, QuestionSelection};
use std::sync::{Arc, Weak};
use storage::store;

/// Maximum number of combinations of a subject's and a predicate's names. A question with more
/// would delay the others in its batch, and takes the general read path.
const COMBINATIONS_MAX: usize = 64;

/// The names of a question's subject, and the aliases from which they follow.
#[derive(Clone, Debug)]
pub struct JoinedNames {
    /// The aliases that join the names.
    pub aliases: FollowedAliases,
    /// The name that was asked for comes first.
    pub subjects: Vec<Subject>,
}

/// The aliases that a cached answer depends on, besides the names in its key.
#[derive(Debug)]
pub(super) struct AliasBasis {
    predicates: SharedMap<Predicate, Arc<[Predicate]>>,
    /// The whole set, if a claim's value is a reference, which any alias may concern.
    whole: Option<Weak<AliasSet>>,
}

impl JoinedNames {
    /// Finds the names for a query on one question. `None` if the question has too many names, or
    /// the query may not read its subject.
    pub fn of(selection: &QuestionSelection, aliases: FollowedAliases) -> Option<Self> {
        let subject = selection.subject.as_ref().filter(|it| aliases.sees(it))?;
        let predicate = selection.predicate.as_ref()?;
        let subjects = aliases.subjects(subject);
        let has_too_many = subjects.len() * aliases.predicates(predicate).len() > COMBINATIONS_MAX
            || aliases.is_unfollowed(predicate)
            || (subjects.len() == 1 && aliases.has_too_many_names(subject));
        (!has_too_many).then_some(Self { aliases, subjects })
    }

    /// Adds the subject's names and the query's scope to a cache key. Neither has control
    /// characters.
    pub fn extend_key(&self, key: &mut String) {
        for name in &self.subjects {
            key.push('\n');
            key.push_str(name.as_str());
        }
        if let SubjectScope::Below(prefixes) = &self.aliases.within {
            key.extend(prefixes.iter().flat_map(|prefix| ["\t", prefix.as_str()]));
        }
    }

    /// Reads the claims under all names of a question on this subject, up to `bytes_max` in all.
    pub(super) fn claims(
        &self,
        sweep: ClaimSweep<'_>,
        question: &Question,
        bytes_max: u64,
    ) -> Result<ScannedQuestion, store::ReadError> {
        let predicates = self.aliases.predicates(&question.predicate);
        let mut request = sweep.request.clone();
        if self.subjects.len() * predicates.len() > 1 {
            request.votes = joinable_votes(request.votes);
        }
        let sweep = ClaimSweep {
            request: &request,
            ..sweep
        };
        let mut found = ScannedQuestion::of(question.clone(), Vec::new());
        for predicate in predicates {
            for subject in &self.subjects {
                let named = Question {
                    subject: subject.clone(),
                    predicate: predicate.clone(),
                };
                found.join(claims(sweep, &named, bytes_max)?);
                if found.bytes() > bytes_max {
                    return Err(store::ReadError::TooLarge(bytes_max));
                }
            }
        }
        Ok(found)
    }

    /// Reads the companions of a question under all their names.
    pub(super) fn read_companions<'a>(
        &'a self,
        finder: CompanionFinder<'a>,
        plan: &QueryPlan,
        found: &mut ScannedQuestion,
        sweep: ClaimSweep<'_>,
    ) -> Result<(), ContextError> {
        for question in finder.under(&self.aliases, &[]).missing(plan, found)? {
            let companion = self.claims(sweep, &question, SCAN_BYTES_MAX)?;
            found.companions.push(companion);
        }
        Ok(())
    }
}

impl AliasBasis {
    /// Notes the aliases that the answer from these records depends on.
    pub(super) fn of(joined: &JoinedNames, found: &ScannedQuestion) -> Self {
        let set = &joined.aliases.set;
        let has_references = (found.all_records())
            .filter_map(|it| Some(StoredClaim::of(it.id(), it.stamp(), it.assertion()?)))
            .any(|claim| matches!(claim.value, ClaimValue::Reference(_)));
        Self {
            predicates: set.predicates.clone(),
            whole: has_references.then(|| Arc::downgrade(set)),
        }
    }

    /// Whether the answer would be the same with the aliases of `joined`.
    pub(super) fn holds(&self, joined: &JoinedNames) -> bool {
        let set = &joined.aliases.set;
        self.predicates == set.predicates
            && (self.whole.as_ref()).is_none_or(|whole| whole.as_ptr() == Arc::as_ptr(set))
    }
}
