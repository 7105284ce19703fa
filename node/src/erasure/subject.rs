//! Erases all records about some subjects.
//!
//! Requests are stateless: each lists the records, and orders a rule that covers those it finds.
//! Below format version 5 it erases a batch of them by their ids instead. The subjects are erased
//! once a request finds none, and no node has work left.
//!
//! Only the subjects that the request names are erased. An alias may be wrong, or newer than the
//! operator's preview, so the subjects that aliases join to them are reported and left alone.
//! So are the subjects of aliases that do not count, which may have shared the row earlier.

use crate::audit::SubjectDigest;
use crate::erasure::Erasures;
use crate::erasure::models::{ErasedClaims, ModelText, StoredModels, statement};
use crate::erasure::records::{OPERATOR_TIMEOUT, not_ready};
use crate::read::view::ReadView;
use api::database::{EraseError, FeedRecord, ReadError, RecordSnapshot};
use api_types::access::SubjectScope;
use api_types::admin::{SubjectErasure, SubjectErasureOrder};
use futures_util::future::join_all;
use model::erasure::{ErasureNote, ErasureRule, named_subjects};
use model::lens::DECISION_META_KEY;
use model::record::Subject;
use model::{Assertion, Home, RecordBody, RecordId, Stamp};
use resolve::curation::aliases::composed_name;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of records that one request handles, and of names in a list it reports.
const LISTED_MAX: usize = 1_000;
/// Maximum number of pending erasure orders. They share control-plane space with access keys.
const ORDERS_MAX: usize = 256;
/// How many erasure orders are proposed together, so that they share disk syncs.
const ORDERED_AT_ONCE: usize = 32;

/// A summary of the records found about a subject that is to be erased.
#[derive(Debug, Default)]
struct SubjectListing {
    report: SubjectErasure,
    /// The ids of the first `LISTED_MAX` records other than aliases.
    ids: Vec<RecordId>,
    /// The ids of the first `LISTED_MAX` aliases.
    aliases: Vec<RecordId>,
    /// The subjects at both ends of all aliases, whether these count or not.
    aliased: BTreeSet<Subject>,
    /// The texts from those records that learned models may hold.
    texts: BTreeSet<ModelText>,
    models: Option<StoredModels>,
    /// The first `LISTED_MAX` decisions.
    decisions: Vec<Assertion>,
    /// The stamp of the last record about each of the erased subjects that has any.
    latest: BTreeMap<Subject, Stamp>,
    /// The ids seen so far, since an owner of an earlier release may send a record twice.
    seen: BTreeSet<RecordId>,
}

/// Returns the partitions that hold the records about these subjects.
pub(crate) fn homes_of(subjects: &[Subject]) -> BTreeSet<Home> {
    let names = names_of(subjects);
    names.iter().map(Home::of).chain([Home::GLOBAL]).collect()
}

/// The error of an erasure whose records cannot be read.
pub(crate) fn not_listed(error: ReadError) -> EraseError {
    not_ready(format!("erasure: not all records can be listed: {error}"))
}

/// Returns the spellings that queries for these subjects match, sorted.
pub(super) fn names_of(subjects: &[Subject]) -> Vec<Subject> {
    let composed = subjects.iter().filter_map(composed_name);
    Vec::from_iter(BTreeSet::from_iter(composed.chain(subjects.to_vec())))
}

impl Erasures {
    /// Advances the erasure of some subjects for a few seconds. `records` must cover [`homes_of`]
    /// them.
    ///
    /// # Errors
    ///
    /// [`EraseError`] if the records cannot be listed or erased now. Retrying is harmless.
    pub(crate) async fn erase_subject(
        &self,
        subjects: &[Subject],
        order: &SubjectErasureOrder,
        records: &mut dyn RecordSnapshot,
    ) -> Result<SubjectErasure, EraseError> {
        let names = names_of(subjects);
        let mut listing = SubjectListing {
            models: self.stored_models().await?,
            ..SubjectListing::default()
        };
        listing.read(records, &names).await.map_err(not_listed)?;
        match self.joined_to(&names).await {
            Ok(joined) => listing.report.joined = joined,
            Err(error) => listing.report.joined_unknown = Some(error.to_string()),
        }
        listing.report_also_aliased(&names);
        // Aliases go last, so that an interrupted erasure can still find the whole row.
        listing.ids.append(&mut listing.aliases);
        listing.ids.truncate(LISTED_MAX);
        let learned = self.learned_from(listing.texts, ErasedClaims::About(&names));
        let learned = learned.await?;
        let mut report = SubjectErasure {
            ids: listing.ids.iter().map(ToString::to_string).collect(),
            learned_records: learned.len(),
            named_in_history: self.mentions_in_history(&names).await?,
            ..listing.report
        };
        if order.dry_run {
            return Ok(report);
        }
        // Models go first: once the claims are erased, their texts can no longer be looked up.
        for id in &learned {
            self.order(*id).await?;
        }
        let partners = [report.joined.as_slice(), &report.also_aliased].concat();
        self.note_decisions(&listing.decisions, &partners).await?;
        let ordered = match self.has_rules() {
            true => {
                let rules = self.rules_for(&names, &listing.latest).await?;
                if !rules.is_empty() {
                    self.note_retractions(ErasedClaims::About(&names)).await?;
                }
                self.order_rules(&rules, order.backups).await?;
                // After a restore to an earlier format version, nodes know only the hashes.
                self.take_notes(&hashes_of(&names), false).await?;
                listing.ids
            }
            false => self.order_some(&names, &listing.ids, order.backups).await?,
        };
        report.ordered = learned.into_iter().chain(ordered).collect();
        let mut scrubbing = BTreeSet::new();
        for name in &names {
            let digest = SubjectDigest::of(name.as_str());
            let is_changed = !report.ordered.is_empty();
            let left = self.forget_name(digest, Home::of(name), order.backups, is_changed);
            scrubbing.extend(left.await?);
        }
        (self.report_progress(&mut report, scrubbing, order.backups)).await;
        Ok(report)
    }

    /// The rules for those of `names` that have records, or were never erased. `latest` has the
    /// stamp of the last record about each.
    async fn rules_for(
        &self,
        names: &[Subject],
        latest: &BTreeMap<Subject, Stamp>,
    ) -> Result<Vec<ErasureRule>, EraseError> {
        let is_new = |name: &Subject| !self.notes(|notes| notes.has_subject(name.as_str()));
        let due = Vec::from_iter(
            names
                .iter()
                .filter(|it| latest.contains_key(*it) || is_new(it)),
        );
        if due.is_empty() {
            return Ok(Vec::new());
        }
        let until = latest
            .values()
            .copied()
            .fold(self.present().await?, Stamp::max);
        Ok(Vec::from_iter(
            due.iter().map(|it| ErasureRule::of_subject(it, until)),
        ))
    }

    /// Returns the other subjects that share a row with one of `names`, which must be sorted. Only
    /// the aliases in force join rows, and only curators can state those.
    pub(super) async fn joined_to(&self, names: &[Subject]) -> Result<Vec<String>, ReadError> {
        let view = ReadView::as_is(&self.gatherer)?;
        let aliases = view.aliases_within(&SubjectScope::Every, Stamp::MAX);
        let aliases = aliases.await?;
        let joined = BTreeSet::from_iter(names.iter().flat_map(|name| aliases.subjects(name)));
        let others = joined.iter().filter(|it| names.binary_search(it).is_err());
        Ok(others.map(ToString::to_string).collect())
    }

    /// Notes that `names` are erased, and orders records erased until `ORDERS_MAX` or the timeout
    /// is reached. Returns the newly ordered ids.
    async fn order_some(
        &self,
        names: &[Subject],
        ids: &[RecordId],
        backups: bool,
    ) -> Result<Vec<RecordId>, EraseError> {
        for note in hashes_of(names) {
            self.note(note).await?;
        }
        let until = self.node.now() + OPERATOR_TIMEOUT.into();
        let mut ordered = Vec::new();
        let ids = ids.iter().filter(|id| !self.is_being_erased(id));
        let ids: Vec<_> = ids.copied().collect();
        for some in ids.chunks(ORDERED_AT_ONCE) {
            let standing = self.standing_orders().max(self.standing_backup_orders());
            if standing + some.len() > ORDERS_MAX || self.node.now() >= until {
                break;
            }
            let orders = some.iter().map(|id| self.order_with_backups(*id, backups));
            for outcome in join_all(orders.collect::<Vec<_>>()).await {
                outcome?;
            }
            ordered.extend_from_slice(some);
        }
        Ok(ordered)
    }

    async fn order_with_backups(&self, id: RecordId, backups: bool) -> Result<(), EraseError> {
        // A node that only held a hint may have the record in a backup without knowing it.
        if backups && !self.node.is_alone() {
            self.order_in_backups(id).await?;
        }
        self.order(id).await.map(drop)
    }
}

impl SubjectListing {
    /// Collects the records about `names`, which must be sorted.
    async fn read(
        &mut self,
        records: &mut dyn RecordSnapshot,
        names: &[Subject],
    ) -> Result<(), ReadError> {
        while let Some(page) = records.next().await? {
            for record in &page.records {
                let subjects = named_subjects(record.envelope.body());
                for name in subjects.filter(|it| names.binary_search(it).is_ok()) {
                    let latest = self.latest.entry(name).or_default();
                    *latest = record.received_at.max(*latest);
                    self.take(record);
                }
                // The retraction of a gold standard or an alias names no subject.
                if let RecordBody::Retraction(retraction) = record.envelope.body()
                    && retraction.subject().is_none()
                    && self.seen.contains(&retraction.target)
                {
                    self.take(record);
                }
            }
            self.report.note_unreadable(&page.damaged);
        }
        Ok(())
    }

    /// Reports the aliased subjects that are neither among `names` nor already reported as joined.
    fn report_also_aliased(&mut self, names: &[Subject]) {
        let joined = self.report.joined.iter().map(String::as_str);
        let known = BTreeSet::from_iter(names.iter().map(Subject::as_str).chain(joined));
        let aliased = self.aliased.iter().map(Subject::as_str);
        let mut others = aliased.filter(|name| !known.contains(name));
        let listed = Vec::from_iter(others.by_ref().take(LISTED_MAX).map(str::to_owned));
        let unlisted = others.count() as u64;
        self.report.also_aliased = listed;
        self.report.also_aliased_unlisted = (unlisted > 0).then_some(unlisted);
    }

    fn take(&mut self, record: &FeedRecord) {
        if !self.seen.insert(record.id) {
            return;
        }
        let body = record.envelope.body();
        count_record(&mut self.report, body);
        (self.texts).extend(self.models.iter().flat_map(|it| it.texts_of(body)));
        if let Some(claim) = body.assertion()
            && claim.meta.get(DECISION_META_KEY).is_some()
            && self.decisions.len() < LISTED_MAX
        {
            self.decisions.push(claim.clone());
        }
        let is_alias = matches!(body, RecordBody::Alias(_));
        if is_alias {
            let ends = body.subjects().into_iter().flatten();
            self.aliased.extend(ends.cloned());
        }
        let ids = match is_alias {
            true => &mut self.aliases,
            false => &mut self.ids,
        };
        if ids.len() < LISTED_MAX {
            ids.push(record.id);
        }
    }
}

fn hashes_of(names: &[Subject]) -> Vec<ErasureNote> {
    let hashes = names
        .iter()
        .map(|it| RecordId::of_erased_subject(it.as_str()));
    hashes.map(ErasureNote::Hash).collect()
}

/// Adds a record to the counts of a report.
pub(super) fn count_record(report: &mut SubjectErasure, body: &RecordBody) {
    report.records += 1;
    let kind = body.kind_word().unwrap_or("opaque");
    *report.kinds.entry(kind.to_owned()).or_default() += 1;
    if let Some(name) = statement(body).map(|(predicate, _)| predicate.as_str())
        && (report.predicates.len() < LISTED_MAX || report.predicates.contains_key(name))
    {
        *report.predicates.entry(name.to_owned()).or_default() += 1;
    }
}
