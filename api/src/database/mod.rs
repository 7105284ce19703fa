//! The [`Database`] trait, through which the HTTP interface uses a node.
//!
//! This crate declares it and never implements it, except as a fake in tests. All futures are
//! boxed, so that handlers know a `dyn Database` and are compiled once.

mod acts;
mod audit;
mod change;
mod disputes;
mod feed;
mod identities;
mod review;
mod roles;
mod search;
mod snapshot;
mod status;
mod table;
mod table_dates;
mod timeline;
mod trace;
mod write;

pub use acts::{ActError, ActPlan, ActRound, EffectPlan};
pub use audit::{AskedQuestion, AuditPage, AuditPlan, AuditPosition, ServedRequest};
pub use change::{ChangeError, LoginError};
pub use disputes::*;
pub use feed::{Feed, FeedError, FeedItem, FeedNotice, FeedPlan, FeedRecord, FeedStart};
pub use identities::{IdentityPage, IdentityPlan, ListedIdentity, TitledSource};
pub use plans::*;
pub use review::{
    DecidedCell, DecisionPage, ProposedDefinition, ProposedRule, ReviewPlan, ReviewState,
};
pub use roles::*;
pub use search::{
    AnsweredMatch, CountPage, CountPlan, HitPage, SearchPage, SearchPlan, UnembeddedPage,
    UnembeddedPlan,
};
pub use snapshot::{ClusterExport, RecordSnapshot, SnapshotPage};
pub use status::{HttpObservation, NodeIdentity};
pub use table::{TableFeedPlan, TableGap, TablePage, TablePlan, TableProduct, TableReading};
pub use timeline::{
    AnswerChange, ChangesPage, ChangesPlan, HistoryPage, PastAnswer, hold_the_same,
};
pub use trace::{GoldPage, HiddenAncestors, JudgingRecord, NamedEvidence, RecordTrace};
pub use write::{
    BackupCopies, DurableRecord, EraseError, ErasureReceipt, SubmitError, SubmitOutcome,
    SubmitTerms, WriteReceipt,
};

use std::future::Future;
use std::pin::Pin;

/// A future that a [`Database`] returns. Dropping it discards the result, but does not cancel work
/// that has begun.
pub type DatabaseFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A node in all its roles, as the HTTP interface sees it.
///
/// Every method may be called from many requests at once. A method that cannot do its work now
/// returns an error that says when to try again; it never waits without bound.
///
/// Optional methods have a default that refuses. A lint ensures that the node implements all
/// methods.
pub trait Database:
    DatabaseWrites
    + DatabaseReads
    + DatabaseErasures
    + DatabaseMaintenance
    + DatabaseControl
    + DatabaseKeys
    + DatabaseHealth
    + DatabaseAudit
    + 'static
{
}
