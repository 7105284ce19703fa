//! Decides which records go into a feed or an export of some subjects.
//!
//! Claims alone do not make a copy: records without a subject, such as editions, key links and
//! rules, decide the answers. A feed and an export send those by the same rule.

use super::curators::CuratorReaches;
use crate::database::{
    ClaimFilter, Database, ImportsPlan, QueryPlan, QuestionSelection, ReadError, RecordError,
    ValidAt,
};
use api_types::access::SubjectScope;
use model::canonical::{canonical_bytes, id_of};
use model::lens::Rule;
use model::record::{
    DistinctSubjects, Edition, Import, ImportedRecords, KeyLink, KnownKind, LearnedRun, Subject,
    TableEdition,
};
use model::{AgentId, Home, RecordBody, RecordId, Stamp};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// A retraction of a retraction has an effect, and a retraction of that has none.
const RETRACTIONS_IN_A_CHAIN_MAX: usize = 2;

/// The records of the selected subjects, with those that decide which of their claims count.
pub(super) struct Extract {
    pub(super) database: Arc<dyn Database>,
    pub(super) selection: QuestionSelection,
}

impl Extract {
    /// Removes the records that are no part of the extract.
    pub(super) async fn retain<Item: Send + Sync>(
        &self,
        records: &mut Vec<Item>,
        body_of: fn(&Item) -> &RecordBody,
    ) -> Result<(), ReadError> {
        for record in std::mem::take(records) {
            if self.has(body_of(&record)).await? {
                records.push(record);
            }
        }
        Ok(())
    }

    /// Whether a record belongs to the extract. Source records are left to the caller.
    pub(super) async fn has(&self, body: &RecordBody) -> Result<bool, ReadError> {
        Ok(self.selection.is_about(body)
            || (self.selection.may_rest_on(body) && Box::pin(self.rests_on(body)).await?))
    }

    /// Whether a record without a subject decides answers on the selected subjects.
    async fn rests_on(&self, body: &RecordBody) -> Result<bool, ReadError> {
        if let Some(link) = KeyLink::of(body) {
            return Ok(self.may_show(link.identity).await? || self.may_show(link.key).await?);
        }
        let signers = body.authors().as_slice();
        let retracted = unless_unavailable(retracted_by(self.database.as_ref(), body).await)?;
        let body = retracted.as_ref().unwrap_or(body);
        let within = &self.selection.within;
        let prefixes = if let Some(edition) = body.view::<TableEdition>() {
            edition.prefixes
        } else if body.view::<Import>().is_some() {
            self.prefixes_of(id_of(&canonical_bytes(body))).await?
        } else if let Some(edition) = body.view::<Edition>().filter(|_| within.lists(body)) {
            edition.prefix.into_iter().collect()
        } else if let Some(list) = body.view::<ImportedRecords>() {
            return Ok(within.lists(body) && self.selection.meets_table(&list.prefixes));
        } else if let RecordBody::Source(source) = body {
            let is_withdrawal = retracted.is_some() && self.may_judge(signers, body);
            let id = id_of(&canonical_bytes(body));
            return Ok(is_withdrawal && self.is_cited(id, source.authors.as_slice()).await?);
        } else {
            return Ok(self.applies(body) && self.may_judge(signers, body));
        };
        match body.authors().as_slice() {
            _ if !self.selection.meets_table(&prefixes) => Ok(false),
            _ if within.contains_table(&prefixes) => Ok(true),
            [source] => self.may_show(*source).await,
            _ => Ok(false),
        }
    }

    /// Whether a curator's record applies to a selected subject, and the key may list it.
    fn applies(&self, body: &RecordBody) -> bool {
        let meets = |prefix: Option<Subject>| self.selection.meets_prefix(prefix.as_ref());
        let is_met = match body {
            // The target of this retraction is unknown, and may yet arrive.
            RecordBody::Retraction(_) | RecordBody::Epoch(_) | RecordBody::Outcome(_) => true,
            RecordBody::Opaque(opaque) => {
                if let Some(names) = body.view::<DistinctSubjects>() {
                    meets(Some(names.from)) || meets(Some(names.to))
                } else if let Some(run) = body.view::<LearnedRun>() {
                    meets(run.prefix)
                } else {
                    KnownKind::read(&opaque.canonical).is_some_and(|(_, it)| meets(it.subject))
                }
            }
            RecordBody::Assertion(_)
            | RecordBody::Vote(_)
            | RecordBody::Alias(_)
            | RecordBody::Source(_)
            | RecordBody::GoldStandard(_) => self.selection.is_about(body),
        };
        is_met && body.home() == Home::GLOBAL && self.selection.within.lists(body)
    }

    /// Whether a retraction of a curator's `record` by `signers` may count on the key's subjects.
    /// Anybody can store one that does not.
    fn may_judge(&self, signers: &[AgentId], record: &RecordBody) -> bool {
        let curators = CuratorReaches(self.database.standing());
        let mut reaches = curators.when(signers, Stamp::ZERO);
        (signers.iter()).any(|it| record.authors().as_slice().contains(it))
            || reaches.any(|it| it.takes(record) || self.selection.within.includes(&it))
    }

    /// The prefixes of an import's edition; none, which stands for all subjects, if it has no
    /// edition.
    async fn prefixes_of(&self, import: RecordId) -> Result<BTreeSet<Subject>, ReadError> {
        let plan = ImportsPlan {
            id: Some(import),
            limit: 1,
            ..ImportsPlan::default()
        };
        let listed = self.database.imports(plan).await?.imports;
        let id = import.to_string();
        let shares = listed.into_iter().flat_map(|it| it.sources);
        let prefixes = shares.filter(|it| it.id == id).flat_map(|it| it.prefixes);
        Ok(prefixes.filter_map(|it| Subject::new(it).ok()).collect())
    }

    /// Whether the access key may see those records of a source that reach beyond its prefixes. It
    /// may if it can read a claim of that source.
    async fn may_show(&self, source: AgentId) -> Result<bool, ReadError> {
        let by_source = ClaimFilter {
            agent: Some(source),
            ..ClaimFilter::default()
        };
        let readable = QuestionSelection {
            within: self.selection.within.clone(),
            ..QuestionSelection::default()
        };
        Ok(!self.is_confined() || self.has_claim(readable, by_source).await?)
    }

    /// Whether a selected claim cites a source record. For a key with prefixes, one of the source's
    /// `authors` must have signed the claim, since anybody can cite any id.
    async fn is_cited(&self, source: RecordId, authors: &[AgentId]) -> Result<bool, ReadError> {
        let agents = match self.is_confined() {
            true => Vec::from_iter(authors.iter().copied().map(Some)),
            false => vec![None],
        };
        for agent in agents {
            let citing = ClaimFilter {
                agent,
                source: Some(source),
                ..ClaimFilter::default()
            };
            if self.has_claim(self.selection.clone(), citing).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the access key may read only some subjects.
    pub(super) fn is_confined(&self) -> bool {
        self.selection.within != SubjectScope::Every
    }

    async fn has_claim(
        &self,
        selection: QuestionSelection,
        filter: ClaimFilter,
    ) -> Result<bool, ReadError> {
        let mut plan = QueryPlan {
            selection,
            filter,
            valid_at: ValidAt::Any,
            limit: NonZeroUsize::MIN,
            ..QueryPlan::every(Rule::None.into())
        };
        loop {
            let page = self.database.query(plan.clone()).await?;
            if !page.answers.is_empty() || page.next.is_none() {
                return Ok(!page.answers.is_empty());
            }
            plan.after = page.next;
        }
    }
}

/// The record that a retraction without a subject withdraws or restores. `None` if `body` is no
/// such retraction, or if its target is not stored.
pub(super) async fn retracted_by(
    database: &dyn Database,
    body: &RecordBody,
) -> Result<Option<RecordBody>, ReadError> {
    let mut retracted = None;
    for _ in 0..RETRACTIONS_IN_A_CHAIN_MAX {
        let RecordBody::Retraction(retraction) = retracted.as_ref().unwrap_or(body) else {
            break;
        };
        if retraction.subject().is_some() {
            break;
        }
        let Some(stored) = if_stored(database.record(retraction.target, None).await)? else {
            return Ok(None);
        };
        retracted = Some(stored.envelope.into_parts().0);
    }
    Ok(retracted)
}

/// Turns the errors for a record that is not stored into `None`.
pub(super) fn if_stored<T>(found: Result<T, RecordError>) -> Result<Option<T>, ReadError> {
    match found {
        Ok(found) => Ok(Some(found)),
        Err(RecordError::NotFound | RecordError::Erased) => Ok(None),
        Err(RecordError::Read(error)) => Err(error),
    }
}

/// Takes a record without a subject to be absent if no running node has it, since every node stores
/// such records. Otherwise one unknown id would stop a feed for as long as a node is down.
pub(super) fn unless_unavailable<T>(
    found: Result<Option<T>, ReadError>,
) -> Result<Option<T>, ReadError> {
    match found {
        Err(ReadError::Unavailable { .. }) => Ok(None),
        found => found,
    }
}
