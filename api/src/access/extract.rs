//! Decides which records go into a feed or an export of some subjects.
//!
//! Claims alone do not make a copy: imports, editions and key links decide which of them count, and
//! have no subject. A feed and an export send those by the same rule.

use super::curators::CuratorReaches;
use crate::database::{
    ClaimFilter, Database, DatabaseFuture, Feed, FeedItem, FeedRecord, ImportsPlan, QueryPlan,
    QuestionSelection, ReadError, RecordError, ValidAt,
};
use api_types::access::SubjectScope;
use model::canonical::{canonical_bytes, id_of};
use model::lens::Rule;
use model::record::{Edition, Import, ImportedRecords, KeyLink, Subject, TableEdition};
use model::{AgentId, Home, RecordBody, RecordId, Stamp};
use std::collections::BTreeSet;
use std::fmt;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// A retraction of a retraction has an effect, and a retraction of that has none.
const RETRACTIONS_IN_A_CHAIN_MAX: usize = 2;
/// How long a feed waits before it repeats a failed lookup.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// A feed ends after this many failed lookups in a row. Its client resumes from the last cursor.
const ATTEMPTS_MAX: u32 = 30;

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

    async fn has(&self, body: &RecordBody) -> Result<bool, ReadError> {
        Ok(self.selection.is_about(body)
            || (self.selection.may_rest_on(body) && Box::pin(self.rests_on(body)).await?))
    }

    /// Like [`Self::has`], but repeats a lookup that fails. `None` if it keeps failing.
    async fn has_patiently(&self, record: &FeedRecord) -> Option<bool> {
        for _ in 0..ATTEMPTS_MAX {
            match self.has(record.envelope.body()).await {
                Ok(is_in) => return Some(is_in),
                Err(error) => tracing::debug!(%error, "cannot tell whether a feed needs a record"),
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        None
    }

    /// Whether a record without a subject decides which of the selected claims count.
    async fn rests_on(&self, body: &RecordBody) -> Result<bool, ReadError> {
        if let Some(link) = KeyLink::of(body) {
            return Ok(self.may_show(link.identity).await? || self.may_show(link.key).await?);
        }
        let signers = body.authors().as_slice();
        let retracted = retracted_by(self.database.as_ref(), body).await?;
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
        } else {
            let is_selected = body.home() == Home::GLOBAL && self.selection.is_about(body);
            return Ok(is_selected && self.may_judge(signers, body));
        };
        match body.authors().as_slice() {
            _ if !self.selection.meets_table(&prefixes) => Ok(false),
            _ if within.contains_table(&prefixes) => Ok(true),
            [source] => self.may_show(*source).await,
            _ => Ok(false),
        }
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
        if self.selection.within == SubjectScope::Every {
            return Ok(true);
        }
        let mut plan = QueryPlan {
            filter: ClaimFilter {
                agent: Some(source),
                ..ClaimFilter::default()
            },
            valid_at: ValidAt::Any,
            limit: NonZeroUsize::MIN,
            ..QueryPlan::every(Rule::None.into())
        };
        plan.selection.within = self.selection.within.clone();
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
        retracted = match database.record(retraction.target, None).await {
            Ok(stored) => Some(stored.envelope.into_parts().0),
            Err(RecordError::NotFound | RecordError::Erased) => return Ok(None),
            Err(RecordError::Read(error)) => return Err(error),
        };
    }
    Ok(retracted)
}

/// A feed that keeps only the records of an [`Extract`].
pub(super) struct ExtractFeed {
    pub(super) extract: Extract,
    /// The records that may belong to the extract.
    pub(super) candidates: Box<dyn Feed>,
}

impl ExtractFeed {
    async fn more(&mut self) -> Option<Vec<FeedItem>> {
        let mut kept = Vec::new();
        for item in self.candidates.next().await? {
            let is_kept = match &item {
                FeedItem::Record(record) => self.extract.has_patiently(record).await?,
                FeedItem::Cursor(_)
                | FeedItem::Erased(_)
                | FeedItem::Missing(_)
                | FeedItem::Notice(_)
                | FeedItem::Changes(_) => true,
            };
            kept.extend(is_kept.then_some(item));
        }
        Some(kept)
    }
}

impl Feed for ExtractFeed {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        Box::pin(self.more())
    }
}

impl fmt::Debug for ExtractFeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.candidates.fmt(f)
    }
}
