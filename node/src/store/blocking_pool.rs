//! Limits how many reads may block on the disk at once.
//!
//! Further reads wait for a slot until their request is cancelled.

use node_world::{BlockingWorkers, BrokenWork};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Semaphore;

/// Runs reads that may block, up to a fixed number at once.
#[derive(Debug, Clone)]
pub(crate) struct BlockingPool {
    free: Arc<Semaphore>,
    workers: BlockingWorkers,
}

impl BlockingPool {
    pub(crate) fn new(reads_in_flight_max: usize, workers: BlockingWorkers) -> Self {
        Self {
            free: Arc::new(Semaphore::new(reads_in_flight_max)),
            workers,
        }
    }

    /// Returns the number of reads that can use a CPU core at the same time.
    pub(crate) fn parallelism(&self) -> usize {
        self.workers.parallelism()
    }

    /// Runs `read` once a slot is free. Its flag is set if the caller cancels, so that it can stop
    /// early.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        read: impl FnOnce(&AtomicBool) -> T + Send + 'static,
    ) -> Result<T, BrokenWork> {
        let permit = Arc::clone(&self.free)
            .acquire_owned()
            .await
            .or(Err(BrokenWork))?;
        let waiting = WaitingRead(Arc::new(AtomicBool::new(false)));
        let abandoned = Arc::clone(&waiting.0);
        let value = self.workers.run(move || {
            let value = read(&abandoned);
            drop(permit);
            value
        });
        let value = value.await;
        drop(waiting);
        value
    }
}

/// The caller's side of a read; dropping it abandons the read.
struct WaitingRead(Arc<AtomicBool>);

impl Drop for WaitingRead {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
