//! Decides which records go into a feed or an export of some subjects.
//!
//! Claims alone do not make a copy: records without a subject, such as editions, key links and
//! rules, decide the answers. A feed and an export send those by the same rule.

use super::curators::CuratorReaches;
use super::extract_names::{ClaimName, ExtractNames};
use super::identities::keys_of;
use super::sources::Citations;
use crate::database::{Database, ImportsPlan, QuestionSelection, ReadError, RecordError};
use api_types::access::SubjectScope;
use api_types::answer::ImportShare;
use model::canonical::{canonical_bytes, id_of};
use model::editions::EditionId;
use model::record::{
    DistinctSubjects, Edition, Import, ImportedRecords, KeyLink, KnownKind, LearnedRun,
    PredicateDefinition, PredicateRule, Subject, TableEdition,
};
use model::{AgentId, Home, RecordBody, RecordId, Stamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A retraction of a retraction has an effect, and a retraction of that has none.
const RETRACTIONS_IN_A_CHAIN_MAX: usize = 2;

/// The records of the selected subjects, with those that decide which of their claims count.
pub(crate) struct Extract {
    pub(super) database: Arc<dyn Database>,
    pub(super) selection: QuestionSelection,
    pub(super) names: ExtractNames,
}

impl Extract {
    pub(super) fn new(database: Arc<dyn Database>, selection: QuestionSelection) -> Self {
        Self {
            database,
            selection,
            names: ExtractNames::default(),
        }
    }

    /// Removes the records that are no part of the extract.
    pub(super) async fn retain<Item: Send + Sync>(
        &mut self,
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
    pub(super) async fn has(&mut self, body: &RecordBody) -> Result<bool, ReadError> {
        let belongs = self.selection.is_about(body)
            || (self.selection.may_rest_on(body) && Box::pin(self.rests_on(body)).await?);
        if let Some(claim) = body.assertion().filter(|_| belongs && self.is_confined()) {
            self.names.note(claim);
        }
        Ok(belongs)
    }

    /// Whether the access key may read only some subjects.
    pub(super) fn is_confined(&self) -> bool {
        self.selection.within != SubjectScope::Every
    }

    /// Whether a record without a subject decides answers on the selected subjects.
    async fn rests_on(&mut self, body: &RecordBody) -> Result<bool, ReadError> {
        if let Some(link) = KeyLink::of(body) {
            return Ok(self.may_show(ClaimName::Key(link.key)).await?
                || self.may_show_source(link.identity).await?);
        }
        let signers = body.authors().as_slice();
        let retracted = unless_unavailable(retracted_by(self.database.as_ref(), body).await)?;
        let body = retracted.as_ref().unwrap_or(body);
        if retracted.is_some() && !self.may_judge(signers, body).await? {
            return Ok(false);
        }
        let is_listed = self.selection.within.lists(body);
        let prefixes = if let Some(edition) = body.view::<TableEdition>() {
            edition.prefixes
        } else if let Some(import) = body.view::<Import>() {
            let id = id_of(&canonical_bytes(body));
            let Some(prefixes) = self.prefixes_of(id).await? else {
                let unfinished = EditionId::of(id, import.sequence);
                return self.may_show(ClaimName::Edition(unfinished)).await;
            };
            prefixes
        } else if let Some(edition) = body.view::<Edition>().filter(|_| is_listed) {
            edition.prefix.into_iter().collect()
        } else if let Some(list) = body.view::<ImportedRecords>() {
            return Ok(is_listed && self.selection.meets_table(&list.prefixes));
        } else if let RecordBody::Source(_) = body {
            return Ok(
                retracted.is_some() && (!self.is_confined() || self.is_own_source(body).await?)
            );
        } else {
            return Ok(self.applies(body));
        };
        match body.authors().as_slice() {
            _ if !self.selection.meets_table(&prefixes) => Ok(false),
            _ if self.selection.within.contains_table(&prefixes) => Ok(true),
            [key] => self.may_show_source(*key).await,
            _ => Ok(false),
        }
    }

    /// Whether a curator's record applies to a selected subject, and the key may list it.
    fn applies(&self, body: &RecordBody) -> bool {
        let meets = |prefix: Option<Subject>| self.selection.meets_prefix(prefix.as_ref());
        let mut is_listed = self.selection.within.lists(body);
        let is_met = match body {
            // The target of this retraction is unknown, and may yet arrive.
            RecordBody::Retraction(_) | RecordBody::Epoch(_) | RecordBody::Outcome(_) => true,
            RecordBody::Opaque(opaque) => {
                if let Some(names) = body.view::<DistinctSubjects>() {
                    meets(Some(names.from)) || meets(Some(names.to))
                } else if let Some(run) = body.view::<LearnedRun>() {
                    meets(run.prefix)
                } else if let Some((_, topic)) = KnownKind::read(&opaque.canonical) {
                    let is_for_predicate = body.view::<PredicateDefinition>().is_some()
                        || body.view::<PredicateRule>().is_some();
                    let prefixes = topic.subject.iter().cloned().collect();
                    is_listed |= is_for_predicate
                        && self.selection.within.meets_table(&prefixes)
                        && self.has_curator(body.authors().as_slice());
                    meets(topic.subject)
                } else {
                    false
                }
            }
            RecordBody::Assertion(_)
            | RecordBody::Vote(_)
            | RecordBody::Alias(_)
            | RecordBody::Source(_)
            | RecordBody::GoldStandard(_) => self.selection.is_about(body),
        };
        is_met && is_listed && body.home() == Home::GLOBAL
    }

    /// Whether the key may see what `signers` say of `record`. Anybody can store a retraction, so a
    /// key with prefixes sees only those that may count on its subjects.
    async fn may_judge(&self, signers: &[AgentId], record: &RecordBody) -> Result<bool, ReadError> {
        Ok(!self.is_confined()
            || self.has_curator(signers)
            || self.share_a_source(signers, record).await?)
    }

    /// Whether one of `signers` has ever curated a subject that the key may read.
    fn has_curator(&self, signers: &[AgentId]) -> bool {
        let curators = CuratorReaches(self.database.standing());
        let mut reaches = curators.when(signers, Stamp::ZERO);
        reaches.any(|reach| reach.meets(&self.selection.within))
    }

    /// Whether one of `keys` has signed `record`, or is linked to a key that has.
    pub(super) async fn share_a_source(
        &self,
        keys: &[AgentId],
        record: &RecordBody,
    ) -> Result<bool, ReadError> {
        let authors = record.authors().as_slice();
        for key in keys {
            if authors.contains(key)
                || (keys_of(self.database.as_ref(), *key).await?.iter())
                    .any(|it| authors.contains(it))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The prefixes of an import's edition, where none stands for all subjects. `None` if the
    /// import is unfinished.
    async fn prefixes_of(&self, import: RecordId) -> Result<Option<BTreeSet<Subject>>, ReadError> {
        let plan = ImportsPlan {
            id: Some(import),
            limit: 1,
            ..ImportsPlan::default()
        };
        let listed = self.database.imports(plan).await?.imports;
        let id = import.to_string();
        let mut shares = listed.into_iter().flat_map(|it| it.sources);
        let share = shares.find(|it| it.id == id && it.is_finished);
        Ok(share.map(|it| it.prefixes.into_iter().flat_map(Subject::new).collect()))
    }

    /// Whether the access key may see those records of a key or an edition that reach beyond its
    /// prefixes. It may if a selected claim has that name.
    async fn may_show(&mut self, name: ClaimName) -> Result<bool, ReadError> {
        let database = self.database.as_ref();
        Ok(!self.is_confined() || self.names.has(database, &self.selection, name).await?)
    }

    /// Like [`Self::may_show`], for any key of the identity of `key`.
    async fn may_show_source(&mut self, key: AgentId) -> Result<bool, ReadError> {
        for key in keys_of(self.database.as_ref(), key).await? {
            if self.may_show(ClaimName::Key(key)).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether one of the latest editions of `author` meets the selection, and cites `source`.
    async fn is_in_edition(&self, source: RecordId, author: AgentId) -> Result<bool, ReadError> {
        for share in latest_imports(self.database.as_ref(), author).await? {
            let Some(id) = share.edition_record else {
                continue;
            };
            let stored = if_stored(self.database.record(id, None).await)?;
            let edition = stored.and_then(|it| it.envelope.body().view::<TableEdition>());
            if edition.is_some_and(|it| {
                it.source_hash == Some(source) && self.selection.meets_table(&it.prefixes)
            }) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether an author of a source record cites it in a selected claim or edition. Anybody can
    /// cite any id.
    pub(super) async fn is_own_source(&mut self, source: &RecordBody) -> Result<bool, ReadError> {
        let id = id_of(&canonical_bytes(source));
        for author in source.authors().as_slice() {
            if !self.may_show_source(*author).await? {
                continue;
            }
            if self.is_in_edition(id, *author).await? {
                return Ok(true);
            }
            let citations = Citations {
                database: self.database.as_ref(),
                source: id,
                agent: Some(*author),
                pages_max: usize::MAX,
            };
            if citations.any(&self.selection, |_| true).await? == Some(true) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The shares that the source of `key` has in its latest imports.
pub(super) async fn latest_imports(
    database: &dyn Database,
    key: AgentId,
) -> Result<Vec<ImportShare>, ReadError> {
    const IMPORTS_MAX: usize = 100;
    let plan = ImportsPlan {
        agent: Some(key),
        limit: IMPORTS_MAX,
        ..ImportsPlan::default()
    };
    let listed = database.imports(plan).await?.imports;
    Ok(listed.into_iter().flat_map(|it| it.sources).collect())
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
