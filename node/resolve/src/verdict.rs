//! The lens's verdict on single claims, for the reads that show claims without resolving their
//! questions: search, the list of missing vectors, and the trace.

use crate::error::ContextError;
use crate::lens_context::ClaimContext;
use crate::plan::request;
use crate::question::LoadedQuestion;
use crate::scan::hints::question_of;
use crate::scan::sweep::ClaimSweep;
use crate::scan::{ReadCaches, SCAN_BYTES_MAX, ScannedQuestion, claims};
use model::lens::{AuthorStanding, ExclusionReason, Rule};
use model::{Question, RecordId, Stamp};
use plans::QueryPlan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::store::{IdLookup, StoreReader};

/// Maximum number of withdrawn claims and their questions that one search remembers.
const REMEMBERED_MAX: usize = 65_536;

/// The lens's verdict on one claim, without following aliases.
#[derive(Debug, Default)]
pub struct ClaimVerdict {
    /// Why the claim does not count; `None` if it does.
    pub exclusion: Option<ExclusionReason>,
    /// The claim's retractions that are in force, and the records that undo the others.
    pub retractions: BTreeSet<RecordId>,
}

impl ClaimContext<'_> {
    /// Judges one of the claims in `found`. It must be valid at the time `now`.
    pub fn verdict(
        &mut self,
        found: &ScannedQuestion,
        claim: RecordId,
        now: Stamp,
    ) -> Result<ClaimVerdict, ContextError> {
        let plan = plan_of(found.question.clone());
        let mut terms = plan.terms(now);
        terms.as_of = self.as_of;
        let Some(loaded) = LoadedQuestion::load(&plan, terms, found, self)? else {
            return Ok(ClaimVerdict::default());
        };
        let judged = loaded.claims.iter().find(|it| it.id == claim);
        let retractions = judged.map(|it| loaded.context.effective_retractions(it));
        Ok(ClaimVerdict {
            exclusion: loaded.exclusions().remove(&claim),
            retractions: retractions.unwrap_or_default(),
        })
    }
}

/// Tells which claims of the local store are [withdrawn](ExclusionReason::is_withdrawal).
#[derive(Debug)]
pub struct WithdrawnClaims<'a> {
    reader: &'a StoreReader,
    caches: &'a ReadCaches,
    standing: Arc<AuthorStanding>,
    context: ClaimContext<'a>,
    /// The questions that were resolved, and the withdrawn claims among theirs.
    questions: BTreeSet<Question>,
    withdrawn: BTreeSet<RecordId>,
}

impl<'a> WithdrawnClaims<'a> {
    /// Judges claims by the records and rulings up to `as_of`.
    pub fn new(
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
        standing: Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Self {
        Self {
            reader,
            caches,
            context: ClaimContext::new(reader, caches, Arc::clone(&standing), as_of),
            standing,
            questions: BTreeSet::new(),
            withdrawn: BTreeSet::new(),
        }
    }

    /// Whether the claim is withdrawn. Resolves its question, unless that was done before.
    pub fn contains(&mut self, claim: RecordId) -> Result<bool, ContextError> {
        let IdLookup::Found(record) = self.reader.get(&claim)? else {
            return Ok(false);
        };
        if let Some(question) = question_of(&record).filter(|it| !self.questions.contains(it)) {
            if self.questions.len() + self.withdrawn.len() > REMEMBERED_MAX {
                self.questions.clear();
                self.withdrawn.clear();
            }
            self.resolve(question)?;
        }
        Ok(self.withdrawn.contains(&claim))
    }

    fn resolve(&mut self, question: Question) -> Result<(), ContextError> {
        let as_of = self.context.as_of;
        let plan = plan_of(question.clone());
        let scan = request(&plan, (as_of, as_of), None, 1);
        let sweep = ClaimSweep {
            reader: self.reader,
            caches: self.caches,
            request: &scan,
            standing: &self.standing,
        };
        let found = claims(sweep, &question, SCAN_BYTES_MAX)?;
        let loaded = LoadedQuestion::load(&plan, plan.terms(as_of), &found, &mut self.context)?;
        let mut exclusions = loaded.map(|it| it.exclusions()).unwrap_or_default();
        exclusions.retain(|_, reason| reason.is_withdrawal());
        self.withdrawn.extend(exclusions.into_keys());
        self.questions.insert(question);
        Ok(())
    }
}

impl LoadedQuestion<'_> {
    /// The reason why the lens excludes each claim that does not count.
    fn exclusions(&self) -> BTreeMap<RecordId, ExclusionReason> {
        let excluded = self.how().resolve(&self.claims, &self.context).excluded;
        let excluded = excluded.into_iter();
        (excluded.filter_map(|it| Some((self.claims.get(it.claim)?.id, it.reason)))).collect()
    }
}

/// The plan that reads all claims on a question, and weighs none.
pub fn plan_of(question: Question) -> QueryPlan {
    QueryPlan::about(question, Rule::None.into())
}
