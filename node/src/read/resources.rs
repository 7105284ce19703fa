//! The cache and the limits that all queries of a node share.

use api::database::ReadError;
use node_transport::batching::RequestBatcher;
use resolve::answer_cache::{AnswerCache, CacheableAnswer, UncachedQuestion};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Maximum number of questions in one batch: about a millisecond of work.
const BATCH_QUESTIONS_MAX: usize = 16;

/// The result of reading one question in the read pool.
pub(super) type ReadResult = Result<CacheableAnswer, ReadError>;

#[derive(Debug)]
pub(super) struct QueryResources {
    pub(super) answers: AnswerCache,
    /// Batches the small questions that are waiting for the read pool.
    pub(super) small_questions:
        Arc<RequestBatcher<Arc<UncachedQuestion>, ReadResult, BATCH_QUESTIONS_MAX>>,
    /// Allows only one very large question to be read at a time, to bound memory use.
    pub(super) large_questions: Semaphore,
}

impl QueryResources {
    pub(super) fn new(answer_cache_bytes: usize) -> Self {
        Self {
            answers: AnswerCache::new(answer_cache_bytes),
            small_questions: Arc::default(),
            large_questions: Semaphore::new(1),
        }
    }
}
