//! Lets batches grow: before a batch starts, it yields to the tasks that may add to it.
//!
//! Three places form batches this way, and each sets how often it yields: the verifier, before it
//! treats a write as a single one; the batcher of stores to a peer; and `rpc::corked`, which is
//! polled and counts its turns itself.

/// Lets all other tasks that are ready run so many times. Under load they add to the batch; at rest
/// this takes microseconds.
pub(crate) async fn let_batch_grow(turns: usize) {
    for _ in 0..turns {
        tokio::task::yield_now().await;
    }
}
