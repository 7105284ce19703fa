//! Queries: the coordinator, the scan on each owner, the merge of answers, the context of lenses,
//! and caches.

pub(crate) mod aliased_list;
pub(crate) mod aliases;
pub(crate) mod all_owners;
pub(crate) mod answer;
pub(crate) mod answer_cache;
pub(crate) mod ask;
pub(crate) mod by_name;
mod catch_up;
pub(crate) mod coordinator;
pub(crate) mod curated;
pub(crate) mod error;
mod find;
pub(crate) mod gold;
pub(crate) mod hint_scan;
pub(crate) mod incremental_cache;
pub(crate) mod judgements;
pub(crate) mod learned;
pub(crate) mod lens_context;
pub(crate) mod lookup;
pub(crate) mod merge;
pub(crate) mod nearest;
pub(crate) mod observation;
mod own_store;
mod own_writes;
pub(crate) mod owners;
pub(crate) mod predicates;
pub(crate) mod relayed;
pub(crate) mod scan;
pub(crate) mod search;
pub(crate) mod similar;
mod staleness;
pub(crate) mod standing_claims;
pub(crate) mod trace;
pub(crate) mod vote_counts;

use crate::membership::LocalNode;
use crate::read::answer_cache::AnswerCache;
use crate::read::catch_up::ClosedGaps;
use crate::read::own_store::ReadBatcher;
use crate::read::own_writes::OwnWrites;
use crate::read::scan::ReadCaches;
use crate::replica::LocalReplica;
use ::cluster::Millis;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Answers queries, from this node's store and those of others. Clones share their caches and
/// limits.
#[derive(Clone, Debug)]
pub(crate) struct QueryCoordinator {
    node: Arc<LocalNode>,
    replica: Arc<LocalReplica>,
    answers: Arc<AnswerCache>,
    small_questions: Arc<ReadBatcher>,
    /// What scans of this node's store keep for the next ones.
    caches: Arc<ReadCaches>,
    /// One similarity scan runs at a time.
    similarity_turn: Arc<tokio::sync::Mutex<()>>,
    /// Held while a large question is read by itself, so that one at a time takes so much memory.
    large_questions: Arc<Semaphore>,
    /// The gaps of write tokens that are closed for good.
    closed_gaps: Arc<ClosedGaps>,
    /// The writes that its answers must show, if it serves one request with a write token.
    own_writes: Option<Arc<OwnWrites>>,
    started: Millis,
}

impl QueryCoordinator {
    /// With nothing cached yet.
    pub(crate) fn new(node: Arc<LocalNode>, replica: Arc<LocalReplica>) -> Self {
        let caches = ReadCaches {
            text: Some(Arc::clone(&node.store.text)),
            ..ReadCaches::default()
        };
        Self {
            started: node.now(),
            node,
            replica,
            answers: Arc::default(),
            small_questions: Arc::default(),
            caches: Arc::new(caches),
            similarity_turn: Arc::default(),
            large_questions: Arc::new(Semaphore::new(1)),
            closed_gaps: Arc::default(),
            own_writes: None,
        }
    }
}
