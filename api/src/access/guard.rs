//! The guard between handlers and the database: it restricts every call to the request's rights.
//!
//! One lookup in `routes/context.rs` reads records without the guard: the names of the agents whose
//! claims the request was already shown.
//!
//! A subject or record outside a key's prefixes is answered as if it did not exist.

use super::audit;
use super::extract::Extract;
use super::extract_feed::ExtractFeed;
use super::ring::{Access, AccessDenied, KeyGrant, KeySigners};
use super::write_limits::{in_order, unrefused};
use crate::database::{
    AnswerPage, AuditPage, AuditPlan, ChangeError, ClusterExport, CountPage, CountPlan, Database,
    DatabaseKeys, ExportPage, ExportPosition, Feed, FeedPlan, HiddenAncestors, HitPage, QueryPlan,
    QuestionSelection, ReadError, RecordTrace, SearchPlan, SnapshotPage, StoredEnvelope,
    SubmitError, SubmitTerms, WriteReceipt,
};
use crate::problem::RequestFault;
use api_types::access::{ClientKey, KeyScope, SubjectScope};
use model::acceptance::accept;
use model::record::Subject;
use model::search::ClaimSearch;
use model::{AgentId, Envelope, Home, RecordBody, RecordId, StorageProof};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// "No such record" responses are delayed to a multiple of this duration, so that timing does not
/// reveal whether a hidden record exists.
const ABSENCE_EVERY: Duration = Duration::from_millis(50);
/// The error message of a node that may have missed the creation of the cluster's first key.
const MAY_BE_CLOSED: &str = "this node refuses requests without a key until it knows that the \
    cluster is still open: ask another node, or send the request from the node's machine";
/// A placeholder subject without claims: a Unicode noncharacter, which real text never contains.
pub(super) const NOBODY: &str = "\u{10ffff}";

/// The database, restricted to the rights of one request.
#[derive(Clone, Copy)]
pub(crate) struct GuardedDatabase<'a> {
    pub(super) database: &'a Arc<dyn Database>,
    pub(super) access: &'a Access,
}

impl<'a> GuardedDatabase<'a> {
    /// Refuses a request without a key, unless the cluster is known to be open still.
    pub(crate) fn new(
        database: &'a Arc<dyn Database>,
        access: &'a Access,
    ) -> Result<Self, RequestFault> {
        if access.is_anybody() {
            if database.may_miss_keys() {
                // It is safe to say why the node cannot reach the others: `/v1/ready` shows that
                // too.
                let failing = database.readiness().into_iter().filter(|part| !part.ok);
                let mut what: Vec<_> = failing.map(|part| part.detail).collect();
                what.push(MAY_BE_CLOSED.to_owned());
                let what = what.join("; ");
                return Err(RequestFault::Read(ReadError::NotReady { what }));
            }
            // The node may have learned of the first key since the request arrived.
            if !database.key_ring().is_open() {
                return Err(AccessDenied::Missing.into());
            }
        }
        Ok(Self { database, access })
    }

    /// Returns the unrestricted database for an operator's read. Requires the scope `operate`.
    pub(crate) fn observe(self) -> Result<&'a dyn Database, RequestFault> {
        self.must_have(&KeyScope::Operate)?;
        Ok(self.database.as_ref())
    }

    /// Returns the unrestricted database for an operator's change. Requires the scope `operate`,
    /// and that this node's keys are up to date.
    pub(crate) fn operate(self) -> Result<&'a dyn Database, RequestFault> {
        self.must_have(&KeyScope::Operate)?;
        self.must_be_current()?;
        Ok(self.database.as_ref())
    }

    /// Returns the interface that manages access keys. Requires the scope `root`.
    pub(crate) fn keys(self) -> Result<&'a dyn DatabaseKeys, RequestFault> {
        self.must_have(&KeyScope::Root)?;
        Ok(self.database.as_ref())
    }

    /// Returns the unrestricted database if the key has `right` and may read every subject, so that
    /// no response needs filtering.
    pub(crate) fn uncut(self, right: &KeyScope) -> Result<&'a dyn Database, RequestFault> {
        self.must_have(right)?;
        self.must_be_current()?;
        if *self.reads()? != SubjectScope::Every {
            return Err(self.lacks("read *"));
        }
        Ok(self.database.as_ref())
    }

    /// Revokes the request's key, which must come from a login.
    pub(crate) async fn log_out(self) -> Result<(), RequestFault> {
        let own = self.access.grant().map(|grant| grant.id);
        let name = own.map(|id| id.to_string());
        let keys = self.database.keys();
        let is_own = |key: &ClientKey| key.person.is_some() && Some(&key.id) == name.as_ref();
        let Some(id) = own.filter(|_| keys.iter().any(is_own)) else {
            let why = "this key is not from a login: an operator can revoke it";
            return Err(RequestFault::Forbidden(why.to_owned()));
        };
        self.database.end_key(id, None).await?;
        Ok(())
    }

    /// Returns all metrics. Requires the scope `metrics`.
    pub(crate) fn metrics(self) -> Result<String, RequestFault> {
        self.must_have(&KeyScope::Metrics)?;
        Ok(self.database.metrics())
    }

    /// The name of the key, if there is one.
    pub(crate) fn key_name(self) -> Option<String> {
        self.access.key_name()
    }

    /// Calls [`crate::database::DatabaseWrites::proofs`] for a record that was just accepted.
    pub(crate) async fn proofs(self, id: RecordId, home: Home) -> Vec<StorageProof> {
        self.database.proofs(id, home).await
    }

    /// Calls [`crate::database::DatabaseWrites::submit`], refusing records on subjects that the key
    /// may not write on.
    pub(crate) async fn submit(
        self,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Vec<Result<WriteReceipt, SubmitError>> {
        // The key may expire or be revoked during a long upload.
        let now = self.database.wall_ms();
        if self.database.key_ring().readmit(self.access, now).is_err() {
            let ended = SubmitError::Forbidden(
                "the key has expired, was revoked, or lost rights".to_owned(),
            );
            return vec![Err(ended); batch.len()];
        }
        let Some(grant) = self.access.grant() else {
            return self.database.submit(batch, terms).await;
        };
        let mut outcomes = self.submit_within_scope(grant, batch, terms).await;
        if grant.read != SubjectScope::Every {
            // The target of a vote may be a record that the key may not see.
            for receipt in outcomes.iter_mut().flatten() {
                receipt.target_known = None;
            }
        }
        outcomes
    }

    async fn submit_within_scope(
        self,
        grant: &KeyGrant,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Vec<Result<WriteReceipt, SubmitError>> {
        if grant.write == SubjectScope::Every && grant.signers.is_none() {
            return self.submit_within_limits(grant, batch, terms).await;
        }
        let strangers = self.strangers(grant, &batch, terms).await;
        let why =
            "the key may not write on this subject, or not for this source (`--sign`, `--enrol`)";
        let forbidden = || SubmitError::Forbidden(why.to_owned());
        let refusal = |envelope: &Envelope| {
            if !grant.write.takes(envelope.body()) {
                return Some(forbidden());
            }
            let authors = envelope.body().authors().as_slice();
            let failure = authors.iter().find_map(|author| strangers.get(author))?;
            Some(match failure {
                Some(ChangeError::Refused(why)) => {
                    SubmitError::Forbidden(format!("the agent cannot be enrolled: {why}"))
                }
                Some(failure @ (ChangeError::Read(_) | ChangeError::UnknownNode(_))) => {
                    let what = format!("the agent cannot be enrolled now: {failure}");
                    SubmitError::NotReady { what }
                }
                None => forbidden(),
            })
        };
        let mut refusals: Vec<_> = batch.iter().map(refusal).collect();
        self.refuse_overreach(&batch, &mut refusals).await;
        let batch = unrefused(batch, &refusals);
        in_order(
            refusals,
            self.submit_within_limits(grant, batch, terms).await,
        )
    }

    /// Returns the authors in a batch whose records the key may not send. A new author is enrolled
    /// on its first valid, permitted record, while the key may enrol more. If that fails, the
    /// author comes with the error.
    async fn strangers(
        self,
        grant: &KeyGrant,
        batch: &[Envelope],
        terms: SubmitTerms,
    ) -> BTreeMap<AgentId, Option<ChangeError>> {
        let Some(KeySigners { named, enrols }) = &grant.signers else {
            return BTreeMap::new();
        };
        let ring = self.database.key_ring();
        let now = self.database.wall_ms();
        let mut seen = named.clone();
        let mut strangers = BTreeMap::new();
        let mut new = Vec::new();
        for envelope in batch {
            for agent in envelope.body().authors().as_slice() {
                if seen.contains(agent) {
                    continue;
                }
                let may_send = match ring.key_of(agent, now) {
                    Some(key) => key == grant.family,
                    None if *enrols == 0 => false,
                    None if terms.dry_run => true,
                    // An invalid or forbidden record enrols no agent, and gets its own error.
                    None if !grant.write.takes(envelope.body()) => continue,
                    None if accept(envelope.clone()).is_err() => continue,
                    None => {
                        new.push(*agent);
                        true
                    }
                };
                seen.insert(*agent);
                if !may_send {
                    strangers.insert(*agent, None);
                }
            }
        }
        if !new.is_empty() {
            let outcomes = self.database.enrol(grant.family, new.clone(), *enrols);
            let outcomes = new.into_iter().zip(outcomes.await);
            let refused = outcomes.filter(|(_, outcome)| *outcome != Ok(true));
            strangers.extend(refused.map(|(agent, outcome)| (agent, outcome.err())));
        }
        strangers
    }

    /// Calls [`crate::database::DatabaseReads::query`] for the subjects that the key may read.
    pub(crate) async fn query(self, mut plan: QueryPlan) -> Result<AnswerPage, RequestFault> {
        let scope = self.reads()?;
        if *scope == SubjectScope::Every {
            return Ok(self.database.query(plan).await?);
        }
        let selection = &mut plan.selection;
        let Some(subject) = &selection.subject else {
            selection.within = scope.clone();
            if selection.readable().is_none() {
                return Box::pin(self.query_nobody(plan)).await;
            }
            return Ok(self.database.query(plan).await?);
        };
        if !scope.contains(subject) {
            return Box::pin(self.query_nobody(plan)).await;
        }
        // If the subject has no other names, all keys get the same answer and can share it in the
        // cache.
        if selection.follow_aliases || !subject.as_str().is_ascii() {
            selection.within = scope.clone();
        }
        Ok(self.database.query(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::search`] for the subjects that the key may read.
    pub(crate) async fn search(
        self,
        mut plan: SearchPlan,
        mut terms: QueryPlan,
    ) -> Result<HitPage, RequestFault> {
        if self.narrows_to_nothing(&mut plan.search)? {
            return Ok(HitPage::default());
        }
        terms.selection.within = self.reads()?.clone();
        plan.aliases = plan.aliases.map(|_| terms.selection.within.clone());
        Ok(self.database.search(plan, terms).await?)
    }

    /// Calls [`crate::database::DatabaseReads::count_claims`] for the subjects that the key may
    /// read.
    pub(crate) async fn count_claims(self, mut plan: CountPlan) -> Result<CountPage, RequestFault> {
        if self.narrows_to_nothing(&mut plan.search)? {
            return Ok(CountPage::default());
        }
        Ok(self.database.count_claims(plan).await?)
    }

    /// Restricts a search to the subjects that the key may read. Returns `true` if none is left.
    pub(super) fn narrows_to_nothing(self, search: &mut ClaimSearch) -> Result<bool, RequestFault> {
        let scope = self.reads()?;
        search.is_confined = *scope != SubjectScope::Every;
        let Some(readable) = scope.narrowed(search.subjects.clone()) else {
            return Ok(true);
        };
        search.subjects = readable;
        Ok(false)
    }

    /// Answers a query as if its subject had no claims.
    async fn query_nobody(self, mut plan: QueryPlan) -> Result<AnswerPage, RequestFault> {
        let nobody = Subject::new(NOBODY).or(Err(RequestFault::Internal))?;
        let asked = plan.selection.subject.replace(nobody);
        plan.selection.prefix = None;
        plan.selection.within = SubjectScope::default();
        let page = self.database.query(plan).await?;
        let names = match page.names.is_empty() {
            true => Vec::new(),
            false => asked.into_iter().collect(),
        };
        Ok(AnswerPage { names, ..page })
    }

    /// Calls [`crate::database::DatabaseReads::record`], hiding a record that the key may not read.
    pub(crate) async fn record(
        self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> Result<StoredEnvelope, RequestFault> {
        let found = self.database.record(id, subject);
        let found = async { Ok(found.await?) };
        let mut stored = self
            .seen(id, found, |stored: &StoredEnvelope| &stored.envelope)
            .await?;
        if *self.reads()? != SubjectScope::Every {
            stored.target = None; // the key may not be allowed to see the vote's target
        }
        Ok(stored)
    }

    /// Calls [`crate::database::DatabaseReads::trace`] with the key's rights. The chain of
    /// ancestors ends before the first claim that the key may not see.
    pub(crate) async fn trace(
        self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> Result<RecordTrace, RequestFault> {
        let found = self.database.trace(id, subject);
        let found = async { Ok(found.await?) };
        let mut trace = self
            .seen(id, found, |trace: &RecordTrace| &trace.record.envelope)
            .await?;
        let scope = self.reads()?;
        // An author may name any record as a parent, a source or an epoch.
        let is_seen = |stored: &StoredEnvelope| {
            let body = stored.envelope.body();
            scope.lists(body) || (scope.takes(body) && !matches!(body, RecordBody::Source(_)))
        };
        let hidden = trace.ancestry.iter().position(|claim| !is_seen(claim));
        if let Some(hidden) = hidden {
            let child = match hidden.checked_sub(1) {
                Some(before) => trace.ancestry.get(before),
                None => Some(&trace.record),
            };
            let parent = child
                .and_then(|child| child.envelope.body().assertion())
                .and_then(|claim| claim.parent_hash);
            trace.beyond = parent.map_or(HiddenAncestors::Nothing, HiddenAncestors::Unknown);
            trace.ancestry.truncate(hidden);
        }
        let citing = trace.record.envelope.body().authors().as_slice();
        for (evidence, citing) in [(&mut trace.source, citing), (&mut trace.epoch, &[])] {
            let Some(evidence) = evidence else { continue };
            match evidence
                .record
                .as_ref()
                .map(|record| record.envelope.body())
            {
                Some(RecordBody::Source(source)) => {
                    let source = (evidence.id, source.authors.as_slice());
                    if !self.may_read_source(source, citing).await? {
                        evidence.record = None;
                        evidence.judgements.clear();
                    }
                }
                Some(_) | None => drop(evidence.record.take_if(|record| !is_seen(record))),
            }
            evidence.judgements.retain(|said| is_seen(&said.record));
        }
        trace.retractions.retain(|said| is_seen(&said.record));
        trace.votes.retain(is_seen);
        Ok(trace)
    }

    /// Returns the result of a lookup if the key may see it. Otherwise reports "not found", with
    /// the same timing as for a record that does not exist.
    async fn seen<T>(
        self,
        id: RecordId,
        found: impl Future<Output = Result<T, RequestFault>>,
        envelope: impl Fn(&T) -> &Envelope,
    ) -> Result<T, RequestFault> {
        let scope = self.reads()?;
        if *scope == SubjectScope::Every {
            return found.await;
        }
        let begun = self.database.monotonic();
        match found.await {
            Ok(found) if scope.takes(envelope(&found).body()) => {
                let body = envelope(&found).body();
                let is_source = matches!(body, RecordBody::Source(_));
                let authors = body.authors().as_slice().to_vec();
                if !is_source || self.may_read_source((id, &authors), &[]).await? {
                    return Ok(found);
                }
            }
            Ok(_) | Err(RequestFault::NotFound(_) | RequestFault::Submit(SubmitError::Erased)) => {}
            Err(fault) => return Err(fault),
        }
        let passed = self.database.monotonic().saturating_sub(begun);
        let step = ABSENCE_EVERY.as_micros();
        let left = step - passed.as_micros() % step;
        tokio::time::sleep(Duration::from_micros(u64::try_from(left).unwrap_or(0))).await;
        Err(RequestFault::NotFound("no record with that id is known"))
    }

    /// Whether the key may read the subjects of a record.
    pub(crate) fn may_read(self, body: &RecordBody) -> bool {
        self.reads().is_ok_and(|scope| scope.takes(body))
    }

    /// Calls [`crate::database::DatabaseReads::feed`] with the key's rights. Ids of erased records
    /// are sent whatever their subject, since an id reveals nothing else.
    pub(crate) async fn feed(self, mut plan: FeedPlan) -> Result<Box<dyn Feed>, RequestFault> {
        self.must_have(&KeyScope::Feed)?;
        plan.selection.within = self.reads()?.clone();
        let feed = ExtractFeed::open(Arc::clone(self.database), plan);
        Ok(Box::new(feed.await?))
    }

    /// Calls [`crate::database::DatabaseReads::export`], omitting the records that are no part of
    /// `extract`.
    pub(crate) async fn export(
        self,
        extract: &mut Extract,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> Result<ExportPage, RequestFault> {
        self.exports()?;
        let mut page = self.database.export(after, limit).await?;
        extract.retain(&mut page.envelopes, Envelope::body).await?;
        Ok(page)
    }

    /// Calls [`crate::database::DatabaseReads::export_cluster`]. Read the records with
    /// [`Self::export_page`].
    pub(crate) async fn export_cluster(self) -> Result<ClusterExport, RequestFault> {
        self.exports()?;
        Ok(self.database.export_cluster().await?)
    }

    /// Reads the next page of a cluster's export, omitting the records that are no part of
    /// `extract`.
    pub(crate) async fn export_page(
        self,
        extract: &mut Extract,
        export: &mut ClusterExport,
    ) -> Result<Option<SnapshotPage>, RequestFault> {
        self.exports()?;
        let mut page = export.records.next().await?;
        if let Some(page) = &mut page {
            extract
                .retain(&mut page.records, |it| it.envelope.body())
                .await?;
        }
        Ok(page)
    }

    /// Returns the database for reading the rulings and settings that go into an export. They
    /// concern all subjects, so a key with prefixes gets `None`.
    pub(crate) fn exported_control(self) -> Result<Option<&'a dyn Database>, RequestFault> {
        let is_whole = self.exports()?.selection.within == SubjectScope::Every;
        Ok(is_whole.then_some(self.database.as_ref()))
    }

    /// Returns the records that the key may export.
    pub(crate) fn exports(self) -> Result<Extract, RequestFault> {
        self.must_have(&KeyScope::Export)?;
        self.must_be_current()?;
        let selection = QuestionSelection {
            within: self.reads()?.clone(),
            ..QuestionSelection::default()
        };
        Ok(Extract::new(Arc::clone(self.database), selection))
    }

    /// Calls [`crate::database::DatabaseAudit::audit`], and redacts the entries to the key's
    /// subjects.
    pub(crate) async fn audit(self, mut plan: AuditPlan) -> Result<AuditPage, RequestFault> {
        self.must_have(&KeyScope::Audit)?;
        self.must_be_current()?;
        let scope = self.reads()?;
        plan.within = scope.clone();
        let mut page = self.database.audit(plan).await?;
        page.entries.retain_mut(|entry| audit::cut(entry, scope));
        Ok(page)
    }

    /// Returns the subjects that the key may read. Fails if there are none.
    pub(crate) fn reads(self) -> Result<&'a SubjectScope, RequestFault> {
        match self.access.grant() {
            None => Ok(&SubjectScope::Every),
            Some(grant) if grant.read.is_empty() => Err(self.lacks("read PREFIX")),
            Some(grant) => Ok(&grant.read),
        }
    }

    /// Refuses a key without any write access, before the client sends its records.
    pub(crate) fn must_write(self) -> Result<(), RequestFault> {
        match self.access.grant() {
            Some(grant) if grant.write.is_empty() => Err(self.lacks("write PREFIX")),
            Some(_) | None => Ok(()),
        }
    }

    fn must_have(self, right: &KeyScope) -> Result<(), RequestFault> {
        if self.access.has(right) {
            Ok(())
        } else {
            Err(self.lacks(&right.to_string()))
        }
    }

    pub(super) fn lacks(self, scope: &str) -> RequestFault {
        RequestFault::Forbidden(match self.key_name() {
            Some(name) => format!("the key `{name}` lacks the scope `{scope}`"),
            None => "the first key must be created on a node's machine: run `stemedb key add NAME \
                --root` there"
                .to_owned(),
        })
    }

    /// A node that is cut off may not know that a key was revoked, and one that has just started
    /// may not know that there are keys, or that the one from its file was revoked. The most
    /// harmful operations are refused until the node is current.
    fn must_be_current(self) -> Result<(), RequestFault> {
        let is_remote = self.access.is_anybody() || self.access.grant().is_some();
        if is_remote && !self.database.knows_keys() {
            let what = "keys: this node does not know yet whether there are any access keys; \
                        try again a little later"
                .to_owned();
            return Err(RequestFault::Read(ReadError::NotReady { what }));
        }
        if self.access.grant().is_none() || self.database.hears_of_keys() {
            return Ok(());
        }
        Err(RequestFault::Read(ReadError::NotReady {
            what: "keys: this node cannot reach the control plane, and the key may have been \
                revoked; ask another node, or send the request from the node's machine"
                .to_owned(),
        }))
    }
}
