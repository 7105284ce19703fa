//! Streams the records of an [`Extract`].
//!
//! A record may be accepted long before a selected claim makes it a part of the extract: a source
//! before its first citation, or a key link before the source's first readable claim. So each
//! record follows the earlier records that it needs, unless this stream has sent them already.
//!
//! Subscribers of one predicate expect only its claims, so they get all other records as
//! [`FeedItem::Context`], which they can pass over.

use super::extract::{Extract, if_stored, latest_imports, unless_unavailable};
use super::extract_names::{ExtractNames, edition_of};
use super::identities::keys_of;
use super::sources::citations_in_index;
use crate::database::{
    ClaimFilter, Database, DatabaseFuture, Feed, FeedError, FeedItem, FeedNotice, FeedPlan,
    FeedRecord, FeedStart, IdentityPlan, ReadError, StoredEnvelope,
};
use model::canonical::{canonical_bytes, id_of};
use model::editions::EditionId;
use model::record::{Edition, Embedding, ImportedRecords, Predicate, TableEdition};
use model::search::{ClaimSearch, SubjectPart};
use model::{AgentId, Home, RecordBody, RecordId, RecordKind, Stamp};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// How long a feed waits before it repeats a failed lookup.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// A feed ends after this many failed lookups in a row. Its client resumes from the last cursor.
const ATTEMPTS_MAX: u32 = 30;
/// A feed that has remembered this many lookups or records forgets them, and may send some again.
const REMEMBERED_MAX: usize = 10_000;

/// An earlier record, or a group of them, without which a copy may give other answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Prerequisite {
    /// The source that a claim of this author cites, with its retractions.
    Source(RecordId, AgentId),
    /// The links between the keys of this author.
    Links(AgentId),
    /// The import that an edition of this author completes, with its retractions.
    Import(RecordId, AgentId),
    /// The import that signed a claim of this author, with its retractions.
    ImportOf(EditionId, AgentId),
}

/// A feed that keeps only the records of an [`Extract`].
pub(super) struct ExtractFeed {
    /// The records that may belong to the extract.
    candidates: Box<dyn Feed>,
    /// The notice that follows the first cursor.
    notice: Option<FeedNotice>,
    subscriber: ExtractSubscriber,
}

/// The extract that one stream delivers, and the parts of it that were dealt with.
struct ExtractSubscriber {
    extract: Extract,
    /// False if the subscriber filters the records, and so makes no copy.
    adds_prerequisites: bool,
    /// The predicate of the claims to send. The extract has all predicates.
    predicate: Option<Predicate>,
    /// Whether an earlier stream may have sent claims.
    is_resumed: bool,
    /// The time of the latest record without a subject that the stream has passed.
    passed: Stamp,
    looked_up: BTreeSet<Prerequisite>,
    /// The records without a subject that were sent.
    sent: BTreeSet<RecordId>,
}

impl ExtractFeed {
    pub(super) async fn open(
        database: Arc<dyn Database>,
        mut plan: FeedPlan,
    ) -> Result<Self, FeedError> {
        let names_subjects = plan.selection.subject.is_some() || plan.selection.prefix.is_some();
        let is_filtered = plan.kind.is_some()
            || plan.filter != ClaimFilter::default()
            || plan.selection.near.is_some();
        let predicate = (plan.selection.predicate).take_if(|_| names_subjects && !is_filtered);
        let selection = plan.selection.clone();
        let is_part = names_subjects || selection.within.prefixes().is_some();
        let subscriber = ExtractSubscriber {
            adds_prerequisites: is_part && !is_filtered && selection.predicate.is_none(),
            predicate,
            is_resumed: ![FeedStart::Now, FeedStart::After(Stamp::ZERO)].contains(&plan.from),
            extract: Extract::new(Arc::clone(&database), selection),
            passed: Stamp::ZERO,
            looked_up: BTreeSet::new(),
            sent: BTreeSet::new(),
        };
        let is_limited = subscriber.adds_prerequisites && subscriber.extract.is_confined();
        Ok(Self {
            candidates: database.feed(plan).await?,
            notice: is_limited.then_some(FeedNotice::Limited),
            subscriber,
        })
    }

    async fn more(&mut self) -> Option<Vec<FeedItem>> {
        let mut kept = Vec::new();
        if !self.subscriber.adds_prerequisites {
            // The filters may hide the claims that bring new names.
            self.subscriber.extract.names = ExtractNames::default();
        }
        for item in self.candidates.next().await? {
            let FeedItem::Record(record) = item else {
                let is_cursor = matches!(item, FeedItem::Cursor(_));
                kept.push(item);
                kept.extend(self.notice.take_if(|_| is_cursor).map(FeedItem::Notice));
                continue;
            };
            let mut attempts = 1..ATTEMPTS_MAX;
            while let Err(error) = self.subscriber.add(&record, &mut kept).await {
                tracing::debug!(%error, "cannot tell which records a feed needs");
                attempts.next()?;
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
        Some(kept)
    }
}

impl ExtractSubscriber {
    /// Adds a record to `items`, after its prerequisites, if it belongs to the extract.
    async fn add(
        &mut self,
        record: &Arc<FeedRecord>,
        items: &mut Vec<FeedItem>,
    ) -> Result<(), ReadError> {
        let body = record.envelope.body();
        if body.home() == Home::GLOBAL {
            self.passed = self.passed.max(record.received_at);
        }
        if !self.extract.has(body).await? && !self.is_late_source(record).await? {
            return Ok(());
        }
        let Some(item) = self.item(Arc::clone(record)) else {
            return Ok(());
        };
        if !self.adds_prerequisites {
            items.push(item);
            return Ok(());
        }
        if self.looked_up.len().max(self.sent.len()) >= REMEMBERED_MAX {
            self.looked_up.clear();
            self.sent.clear();
        }
        for needed in self.prerequisites(body) {
            if !self.looked_up.contains(&needed) {
                // Later records come in their own place: a revocation must follow earlier claims.
                let until = self.passed.max(record.received_at);
                let found = Box::pin(self.look_up(needed, until)).await?;
                for record in found.into_iter().map(feed_record) {
                    if self.sent.insert(record.id) {
                        items.extend(self.item(record));
                    }
                }
                self.looked_up.insert(needed);
            }
        }
        if body.home() != Home::GLOBAL || self.sent.insert(record.id) {
            items.push(item);
        }
        Ok(())
    }

    /// The form in which the subscriber gets a record of the extract; `None` if it is about another
    /// predicate, or is a vector, which decides no answer.
    fn item(&self, record: Arc<FeedRecord>) -> Option<FeedItem> {
        let Some(wanted) = &self.predicate else {
            return Some(FeedItem::Record(record));
        };
        let body = record.envelope.body();
        if let Some(claim) = body.assertion() {
            return (claim.predicate == *wanted).then_some(FeedItem::Record(record));
        }
        if let RecordBody::GoldStandard(gold) = body {
            return (gold.predicate == *wanted).then_some(FeedItem::Record(record));
        }
        (body.view::<Embedding>().is_none()).then_some(FeedItem::Context(record))
    }

    /// The prerequisites of a record that the stream may have left out. A key that may read all
    /// subjects gets every import, key link and retraction in its place.
    fn prerequisites(&self, body: &RecordBody) -> Vec<Prerequisite> {
        let edition = body.view::<TableEdition>();
        let source = (body.assertion().and_then(|claim| claim.source_hash))
            .or_else(|| edition.as_ref()?.source_hash)
            .or_else(|| body.view::<Edition>()?.source_hash);
        let import =
            (edition.map(|it| it.import)).or_else(|| Some(body.view::<ImportedRecords>()?.import));
        let signed_in = body.assertion().and_then(edition_of);
        let mut needed = Vec::new();
        for author in body.authors().as_slice() {
            if self.extract.is_confined() {
                needed.push(Prerequisite::Links(*author));
                needed.extend(import.map(|id| Prerequisite::Import(id, *author)));
                needed.extend(signed_in.map(|id| Prerequisite::ImportOf(id, *author)));
            }
            needed.extend(source.map(|id| Prerequisite::Source(id, *author)));
        }
        needed
    }

    /// Returns the records of a prerequisite, without the links and retractions after `until`.
    async fn look_up(
        &mut self,
        needed: Prerequisite,
        until: Stamp,
    ) -> Result<Vec<StoredEnvelope>, ReadError> {
        let database = self.extract.database.as_ref();
        let (id, author, kind) = match needed {
            Prerequisite::Links(author) => return links_of(database, author, until).await,
            Prerequisite::Source(id, author) => (id, author, RecordKind::Source),
            Prerequisite::Import(id, author) => (id, author, RecordKind::Import),
            Prerequisite::ImportOf(edition, author) => {
                let shares = latest_imports(database, author).await?;
                let mut ids = shares.iter().filter_map(|it| RecordId::from_hex(&it.id));
                let Some(id) = ids.find(|id| EditionId::of(*id, edition.sequence) == edition)
                else {
                    return Ok(Vec::new());
                };
                (id, author, RecordKind::Import)
            }
        };
        let trace = unless_unavailable(if_stored(database.trace(id, None).await))?;
        let is_of_kind = |body: &RecordBody| body.kind_word() == Some(kind.as_str());
        let Some(trace) = trace.filter(|it| is_of_kind(it.record.envelope.body())) else {
            return Ok(Vec::new());
        };
        if !self.extract.is_confined() {
            return Ok(vec![trace.record]);
        }
        // Anybody can name any id, so a key with prefixes gets only the author's own records.
        let named = trace.record.envelope.body();
        if !self.extract.share_a_source(&[author], named).await? {
            return Ok(Vec::new());
        }
        let mut records = vec![trace.record];
        for said in trace.retractions {
            let body = said.record.envelope.body();
            if said.counts && said.record.received_at <= until && self.extract.has(body).await? {
                records.push(said.record);
            }
        }
        Ok(records)
    }

    /// Whether a record is a source that arrives after a selected claim which cites it.
    async fn is_late_source(&mut self, record: &FeedRecord) -> Result<bool, ReadError> {
        let body = record.envelope.body();
        if !self.adds_prerequisites || !matches!(body, RecordBody::Source(_)) {
            return Ok(false);
        }
        let citation = |author| Prerequisite::Source(record.id, author);
        let citations = citation(AgentId([0; 32]))..=citation(AgentId([u8::MAX; 32]));
        let is_cited = self.looked_up.range(citations).next().is_some()
            || (self.is_resumed && self.may_be_cited(record.id).await);
        Ok(is_cited
            && (!self.extract.is_confined() || Box::pin(self.extract.is_own_source(body)).await?))
    }

    /// Whether the text index has a selected claim that cites the source, or cannot tell.
    async fn may_be_cited(&self, source: RecordId) -> bool {
        let selection = &self.extract.selection;
        let subject = selection.subject.clone().map(SubjectPart::One);
        let prefix = selection.prefix.clone().map(SubjectPart::Beginning);
        let search = ClaimSearch {
            source: Some(source),
            subjects: Vec::from_iter(subject.or(prefix)),
            ..ClaimSearch::default()
        };
        let plan = citations_in_index(search, true);
        let counted = self.extract.database.count_claims(plan).await;
        !counted.is_ok_and(|counted| counted.names.is_empty())
    }
}

impl Feed for ExtractFeed {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        Box::pin(self.more())
    }

    fn is_complete(&self) -> bool {
        self.candidates.is_complete()
    }
}

impl fmt::Debug for ExtractFeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.candidates.fmt(f)
    }
}

/// The links about all keys of the identity of `author` that were accepted up to `until`.
async fn links_of(
    database: &dyn Database,
    author: AgentId,
    until: Stamp,
) -> Result<Vec<StoredEnvelope>, ReadError> {
    let mut links = Vec::new();
    for key in keys_of(database, author).await? {
        links.extend(database.identities(IdentityPlan::of_key(key)).await?.links);
    }
    links.retain(|link| link.received_at <= until);
    links.sort_by_key(|link| link.received_at);
    let mut records = Vec::new();
    for link in links {
        records.extend(if_stored(database.record(link.id, None).await)?);
    }
    Ok(records)
}

fn feed_record(stored: StoredEnvelope) -> Arc<FeedRecord> {
    let bytes = canonical_bytes(stored.envelope.body());
    let record = FeedRecord::new(
        id_of(&bytes),
        stored.received_at,
        stored.envelope,
        bytes.len(),
    );
    Arc::new(record)
}
