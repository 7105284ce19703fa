//! The [`Database`] trait, through which the HTTP interface uses a node.
//!
//! This crate declares it and never implements it, except as a fake in tests. All futures are
//! boxed, so that handlers know a `dyn Database` and are compiled once.

mod aliases;
mod audit;
mod change;
mod feed;
mod read;
mod search;
mod status;
mod trace;
mod write;

pub use aliases::{AliasPlan, AliasedNames, CountingAlias};
pub use audit::{
    AskedQuestion, AuditPage, AuditPlan, AuditPosition, DigestedResult, ResultDigest, ServedRequest,
};
pub use change::{ChangeError, LoginError};
pub use feed::{Feed, FeedError, FeedItem, FeedNotice, FeedPlan, FeedRecord, FeedStart};
pub use read::{
    AbridgedQuestion, AnswerDetail, AnswerPage, ClaimFilter, ClaimView, ClaimWindow, Consistency,
    DamagedQuestion, DefinedPredicate, ExportPage, ExportPosition, PrintedAnswer, QueryPlan,
    QuestionSelection, ReadError, RecordError, RelayedAnswer, ResolvedQuestion, StoredEnvelope,
    ValidAt, VoteTarget, WholeList,
};
pub use search::{CountPage, CountPlan, SearchPage, SearchPlan};
pub use status::{HttpObservation, NodeIdentity};
pub use trace::{GoldPage, HiddenAncestors, JudgingRecord, NamedEvidence, RecordTrace};
pub use write::{
    BackupCopies, DurableRecord, EraseError, ErasureReceipt, SubmitError, SubmitOutcome,
    SubmitTerms, WriteReceipt,
};

use crate::access::{KeyRing, QuotaMeter};
use api_types::access::{ClientKey, IssuedKey, KeyId, KeyUpdate, LoginTokens, NewKey, TokenIssuer};
use api_types::admin::{
    AcceptedLoss, AckChange, AuditedRequest, BackupSummary, ChangeReceipt, Cluster,
    CompactionReport, CurrentAuthorities, DatedRuling, ErasureOrder, FileCopies, LearningOrder,
    LearningReport, MembershipChange, NodeGauges, NodeJudgement, NodeStatus, NodeView,
    OperatorRuling, ReadinessPart, RepairStatus, RepairSteering, ReportedFinding, SubjectErasure,
    SubjectErasureOrder, Versions,
};
use model::lens::Lens;
use model::record::{Source, Subject};
use model::{AgentId, Envelope, Home, RecordId, Stamp, StorageProof};
use std::future::Future;
use std::num::NonZeroU8;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// A future that a [`Database`] returns; dropping it gives up on the answer, never on what was
/// already begun.
pub type DatabaseFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A node's claims, as the HTTP interface sees them.
///
/// Every method may be called from many requests at once. A method that cannot do its work now
/// returns an error that says when to try again; it never waits without bound.
///
/// A method that a database may lack has a default that refuses. The node implements all methods,
/// and a lint holds it to that.
pub trait Database: Send + Sync + 'static {
    /// Verifies, stamps and stores a batch of envelopes; one result each, in the same order.
    ///
    /// An `Ok` means that the record is durable on as many nodes as `terms.ack` asks for and
    /// visible to queries here (with `terms.dry_run`: that it would be taken). One envelope that
    /// fails never affects another. The same envelope twice, even in one batch, is one record.
    fn submit(
        &self,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> DatabaseFuture<'_, Vec<Result<WriteReceipt, SubmitError>>>;

    /// What nodes sign for a record that they have synced. It is empty while none of them answers.
    fn proofs(&self, id: RecordId, home: Home) -> DatabaseFuture<'_, Vec<StorageProof>>;

    /// Answers a query: one page of questions, in ascending order of (subject, predicate), each
    /// resolved.
    fn query(&self, plan: QueryPlan) -> DatabaseFuture<'_, Result<AnswerPage, ReadError>>;

    /// Finds questions by what is claimed on them.
    fn search(&self, plan: SearchPlan) -> DatabaseFuture<'_, Result<SearchPage, ReadError>>;

    /// Counts claims by name, in the order of the names' bytes.
    fn count_claims(&self, plan: CountPlan) -> DatabaseFuture<'_, Result<CountPage, ReadError>>;

    /// The envelope of one record. `subject`, if the caller knows it, says where to look.
    fn record(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<StoredEnvelope, RecordError>>;

    /// A source, if this node's own copy has it. No other node is asked.
    fn source(&self, id: RecordId) -> DatabaseFuture<'_, Option<Source>>;

    /// A record with all that it rests on and that speaks about it.
    fn trace(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<RecordTrace, RecordError>>;

    /// The gold standards that a curator signed and that were accepted after `after`: some `limit`
    /// of them, the earliest first, and after when there may be more.
    fn gold_standards(
        &self,
        after: Stamp,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<GoldPage, ReadError>>;

    /// The definitions of predicates that count on all subjects of a scope, in the order of the
    /// predicates.
    fn predicates(
        &self,
        on: api_types::access::SubjectScope,
    ) -> DatabaseFuture<'_, Result<Vec<DefinedPredicate>, ReadError>>;

    /// Some of the aliases that count, in the order of their ids.
    fn aliases(
        &self,
        _plan: AliasPlan,
    ) -> DatabaseFuture<'_, Result<Vec<CountingAlias>, ReadError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Follows what is accepted anywhere in the cluster. Returns once every record accepted from
    /// then on will be delivered.
    fn feed(&self, plan: FeedPlan) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>>;

    /// Up to `limit` (at least 1) envelopes in the order of the log, from just after `after`;
    /// erased ones are left out.
    fn export(
        &self,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<ExportPage, ReadError>>;

    /// Removes the body of a record for ever; its id and stamp remain.
    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>>;

    /// Erases the records of learned models that hold the predicate or the value of a record, if no
    /// other claim does. Returns how many. Call it before the record is erased.
    fn erase_in_models(&self, _id: RecordId) -> DatabaseFuture<'_, Result<usize, EraseError>> {
        Box::pin(async { Ok(0) })
    }

    /// Has every node purge its files of what was erased, and tells which have yet to. Waits for a
    /// second or two; to ask again tells how far it is.
    fn erase_in_files(&self) -> DatabaseFuture<'_, FileCopies> {
        Box::pin(async { FileCopies::default() })
    }

    /// Erases some of the records about a subject, within some seconds; to ask again goes on.
    fn erase_subject(
        &self,
        _order: SubjectErasureOrder,
    ) -> DatabaseFuture<'_, Result<SubjectErasure, EraseError>> {
        let what = "erasure: no subject is erased here".to_owned();
        Box::pin(async { Err(SubmitError::NotReady { what }.into()) })
    }

    /// Which backups may still hold the body of an erased record. If they are to be rewritten,
    /// every node does so, and this waits some time; to ask again tells how far it is.
    fn erase_in_backups(
        &self,
        order: ErasureOrder,
    ) -> DatabaseFuture<'_, Result<BackupCopies, EraseError>>;

    /// Rewrites sealed segments without what is no longer needed. Takes as long as it takes.
    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>>;

    /// Copies what is new in this node's log to where its backups are kept, and returns when it is
    /// there. Refused where the node keeps none.
    fn backup(&self) -> DatabaseFuture<'_, Result<BackupSummary, ChangeError>> {
        Box::pin(async { Err(ChangeError::Refused("no backups are kept".to_owned())) })
    }

    /// Learns how reliable authors are. A run that is stored counts for the queries of this node
    /// when this returns. Takes as long as it takes.
    fn learn(
        &self,
        _order: LearningOrder,
    ) -> DatabaseFuture<'_, Result<LearningReport, ChangeError>> {
        Box::pin(async { Err(ChangeError::Refused("nothing is learned here".to_owned())) })
    }

    /// Figures for an operator.
    fn status(&self) -> DatabaseFuture<'_, Result<NodeStatus, ReadError>>;

    /// The cluster, as this node has it; no other node is asked.
    fn cluster(&self) -> DatabaseFuture<'_, Result<Cluster, ReadError>>;

    /// Has the cluster keep each record on so many nodes, one of [`REPLICATION_FACTORS`]. It is
    /// decided when this returns; the placement table and the data follow by themselves.
    fn set_replication_factor(
        &self,
        copies: NonZeroU8,
    ) -> DatabaseFuture<'_, Result<(), ReadError>>;

    /// Makes a lens that picks a winner the default of the cluster. It counts for the queries of
    /// this node when this returns, and for those of others soon after.
    fn set_default_lens(&self, lens: Lens) -> DatabaseFuture<'_, Result<(), ChangeError>>;

    /// Changes how writes are acknowledged: at this node when this returns, and at others soon
    /// after.
    fn set_ack(&self, change: AckChange) -> DatabaseFuture<'_, Result<(), ChangeError>>;

    /// Changes who is in the cluster or what moves in it, or says what that would come to. It is
    /// decided when this returns; the data follows by itself.
    fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> DatabaseFuture<'_, Result<ChangeReceipt, ChangeError>>;

    /// Whose word counts for more, as this node knows it. No other node is asked. Never fails.
    fn authorities(&self) -> CurrentAuthorities;

    /// Has a ruling decided. It counts for the queries of this node when this returns, and for
    /// those of others soon after.
    fn rule(&self, ruling: OperatorRuling) -> DatabaseFuture<'_, Result<DatedRuling, ChangeError>>;

    /// The keys of clients, as this node knows them. Cheap, never fails.
    fn key_ring(&self) -> Arc<KeyRing>;

    /// Counts what clients use.
    fn meter(&self) -> Arc<QuotaMeter>;

    /// Whether this node has heard of the control plane lately, so that it knows of keys that were
    /// revoked. Cheap.
    fn hears_of_keys(&self) -> bool;

    /// Whether this node knows if there are keys at all.
    fn knows_keys(&self) -> bool;

    /// Keeps a write that is to run on a task of its own in the trace of the present request.
    fn in_this_trace(
        &self,
        write: DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>>,
    ) -> DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>> {
        write
    }

    /// Whether this node knows no key, but was away and may have missed the first one. Cheap.
    fn may_miss_keys(&self) -> bool {
        false
    }

    /// All keys, ascending by id.
    fn keys(&self) -> Vec<ClientKey>;

    /// Makes a key. It counts at this node when this returns, and at others soon after.
    fn issue_key(&self, new: NewKey) -> DatabaseFuture<'_, Result<IssuedKey, ChangeError>>;

    /// Gives a key new rights or limits, as soon as [`Database::issue_key`] makes one. Returns the
    /// key, if there is one.
    fn update_key(
        &self,
        id: KeyId,
        update: KeyUpdate,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>>;

    /// Whether there is an issuer, for people or for jobs. Cheap.
    fn takes_logins(&self) -> bool {
        self.issuer().is_some()
    }

    /// Where people get the token to log in with, if they can. Cheap.
    fn issuer(&self) -> Option<TokenIssuer>;

    /// Makes a key for whom the issuer vouches with these tokens.
    fn log_in(&self, tokens: LoginTokens) -> DatabaseFuture<'_, Result<IssuedKey, LoginError>>;

    /// Has a key end at a time, in milliseconds since the Unix epoch; none: now, since it is
    /// revoked. One that ends earlier stays as it is. Returns the key, if there is one.
    fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>>;

    /// Has an agent belong to a key, if fewer than `max` do and it belongs to no other one. Returns
    /// whether it does then.
    fn enrol(
        &self,
        key: KeyId,
        agent: AgentId,
        max: u32,
    ) -> DatabaseFuture<'_, Result<bool, ChangeError>>;

    /// How every node of the cluster is, ascending by name. All are asked at once; a node that does
    /// not answer soon is listed without figures.
    fn nodes(&self) -> DatabaseFuture<'_, Result<Vec<NodeView>, ReadError>>;

    /// How far this node is with having the same as others. No other node is asked. Cheap, never
    /// fails.
    fn repair(&self) -> RepairStatus;

    /// Changes something of that, until the node stops. It counts when this returns.
    fn steer_repair(&self, steering: RepairSteering);

    /// Whether this node's zone reaches no other one, so that its answers may be stale. Cheap.
    fn is_zone_cut_off(&self) -> bool {
        false
    }

    /// Whether a node has lost records that no other has sent back, and no operator has accepted
    /// that. Cheap.
    fn has_lost_records(&self) -> bool {
        false
    }

    /// Accepts these losses, and returns them. Answers are no longer marked for them: at this node
    /// when this returns, and at others soon after.
    fn accept_losses(&self) -> DatabaseFuture<'_, Result<Vec<AcceptedLoss>, ChangeError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Who this node is. Cheap, never fails.
    fn identity(&self) -> NodeIdentity;

    /// Which versions of formats and protocol it speaks, and which one it goes by. Cheap, never
    /// fails.
    fn versions(&self) -> Versions;

    /// Everything that must hold before the node should get traffic, each part by name. Cheap.
    fn readiness(&self) -> Vec<ReadinessPart>;

    /// What is not well with this node, the worst first. Cheap.
    fn findings(&self) -> Vec<ReportedFinding>;

    /// What is not well with the cluster and its nodes, and what works, as far as this node knows.
    /// No other node is asked. Cheap.
    fn judgement(&self) -> NodeJudgement;

    /// All metrics in Prometheus' text format, version 0.0.4.
    fn metrics(&self) -> String;

    /// Those of the metrics that an overview shows. Cheap.
    fn gauges(&self) -> NodeGauges {
        NodeGauges::default()
    }

    /// Monotonic time since some fixed moment: with it requests are timed, since this crate has no
    /// clock.
    fn monotonic(&self) -> Duration;

    /// The wall clock, in milliseconds since the Unix epoch: it dates answers.
    fn wall_ms(&self) -> u64;

    /// Notes who was answered what. Never waits: an entry for which there is no room is counted,
    /// and not kept.
    fn note_asked(&self, asked: AskedQuestion);

    /// Which questions this node was asked, the last first.
    fn audit(&self, plan: AuditPlan) -> DatabaseFuture<'_, Result<AuditPage, ReadError>>;

    /// Has a request noted that is no question; never waits.
    fn note_request(&self, served: ServedRequest);

    /// Who did what else at this node.
    fn audited_requests(
        &self,
        plan: AuditPlan,
    ) -> DatabaseFuture<'_, Result<AuditPage<AuditedRequest>, ReadError>>;

    /// Counts something that the HTTP interface saw.
    fn observe(&self, observation: HttpObservation<'_>);
}
