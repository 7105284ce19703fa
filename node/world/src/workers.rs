//! Runs blocking work: on separate threads in production, or inline on the runtime's thread in a
//! simulation.
//!
//! The work does not know which mode is used. Worker loops are futures that await only their
//! queues, timers and [`BlockingWorkers::settle`]. In production each loop has its own thread,
//! which it may block.
//!
//! Inline, a disk call takes no time. The simulated disk instead accumulates the latency of its
//! calls, and the worker sleeps for that long before responding.

use futures_util::future::BoxFuture;
use std::any::Any;
use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// The type-erased result of blocking work.
type AnyValue = Box<dyn Any + Send>;

/// Reports the latency that a simulated disk has accumulated.
pub trait DiskPace: Debug + Send + Sync + 'static {
    /// Returns the simulated duration of the disk operations since the previous call, and resets
    /// it.
    fn owed(&self) -> Duration;
}

/// Runs blocking work. Clones share their threads.
#[derive(Clone, Debug)]
pub enum BlockingWorkers {
    /// Runs each loop on a dedicated thread, and one-off work on the runtime's blocking pool.
    Threads,
    /// Runs work on the runtime's own thread, then sleeps for the simulated disk latency.
    Inline(Arc<dyn DiskPace>),
}

/// The work did not finish: it panicked, or the node is stopping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a worker task did not finish")]
pub struct BrokenWork;

impl BlockingWorkers {
    /// How many loops may usefully run at once.
    pub fn parallelism(&self) -> usize {
        match self {
            Self::Threads => std::thread::available_parallelism().map_or(1, NonZeroUsize::get),
            Self::Inline(_) => 1,
        }
    }

    /// Starts a loop that runs as long as the node does. It may block on the disk between two
    /// awaits.
    ///
    /// `panicked` is called if the loop panics on its thread. Inline, the runtime catches the
    /// panic, and [`BlockingLoop::ended`] passes it on.
    ///
    /// # Errors
    ///
    /// Fails if the thread cannot be spawned.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn start(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
        panicked: impl FnOnce() + Send + 'static,
    ) -> io::Result<BlockingLoop> {
        self.start_boxed(name, Box::pin(work), Box::new(panicked))
    }

    fn start_boxed(
        &self,
        name: &'static str,
        work: BoxFuture<'static, ()>,
        panicked: Box<dyn FnOnce() + Send>,
    ) -> io::Result<BlockingLoop> {
        match self {
            Self::Threads => {
                let runtime = Handle::current();
                let (end, ended) = oneshot::channel();
                let guarded = move || {
                    if catch_unwind(AssertUnwindSafe(|| runtime.block_on(work))).is_err() {
                        panicked();
                    }
                    drop::<oneshot::Sender<()>>(end);
                };
                let thread = std::thread::Builder::new()
                    .name(name.to_owned())
                    .spawn(guarded)?;
                Ok(BlockingLoop(WorkerKind::Thread(thread, ended)))
            }
            Self::Inline(_) => Ok(BlockingLoop(WorkerKind::Task(tokio::spawn(work)))),
        }
    }

    /// Runs one piece of blocking work: on a thread of the blocking pool, or inline. The caller
    /// limits how many run at once.
    ///
    /// # Errors
    ///
    /// [`BrokenWork`] if the work panics or the runtime is shutting down. Inline work never returns
    /// this error.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, BrokenWork> {
        let value = self.run_boxed(Box::new(|| Box::new(work()))).await?;
        value.downcast().map(|value| *value).or(Err(BrokenWork))
    }

    /// Runs type-erased work, so that tokio's generic task code is not compiled for each closure
    /// type.
    async fn run_boxed(
        &self,
        work: Box<dyn FnOnce() -> AnyValue + Send>,
    ) -> Result<AnyValue, BrokenWork> {
        match self {
            Self::Threads => {
                #[expect(
                    clippy::disallowed_methods,
                    reason = "the one place from which single calls may block"
                )]
                let run = tokio::task::spawn_blocking(work);
                run.await.map_err(|error| {
                    tracing::error!(%error, "blocking work did not finish");
                    BrokenWork
                })
            }
            Self::Inline(_) => {
                let value = work();
                self.settle().await;
                Ok(value)
            }
        }
    }

    /// Sleeps during blocking work, to leave CPU and disk time for other work. Does nothing in
    /// inline mode, where no other work could run meanwhile.
    pub fn rest(&self, time: Duration) {
        if matches!(self, Self::Threads) {
            #[expect(
                clippy::disallowed_methods,
                reason = "the thread has nothing else to do"
            )]
            std::thread::sleep(time);
        }
    }

    /// Sleeps for the simulated disk latency accumulated since the previous call. Returns
    /// immediately in production.
    pub async fn settle(&self) {
        if let Self::Inline(pace) = self {
            let owed = pace.owed();
            if !owed.is_zero() {
                tokio::time::sleep(owed).await;
            }
        }
    }
}

/// A handle to a running worker loop.
#[derive(Debug)]
pub struct BlockingLoop(WorkerKind);

#[derive(Debug)]
enum WorkerKind {
    /// A dedicated thread, and a receiver that completes when the thread is about to exit.
    Thread(std::thread::JoinHandle<()>, oneshot::Receiver<()>),
    Task(JoinHandle<()>),
}

impl BlockingLoop {
    /// Waits until the loop has ended.
    ///
    /// # Panics
    ///
    /// Resumes the loop's panic if it panicked in inline mode.
    pub async fn ended(self) {
        match self.0 {
            WorkerKind::Thread(thread, ended) => {
                ended.await.ok(); // the sender is only ever dropped
                thread.join().ok(); // a panic was reported already
            }
            WorkerKind::Task(task) => {
                if let Err(error) = task.await
                    && error.is_panic()
                {
                    resume_unwind(error.into_panic());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::task::{Context, Waker};
    use tokio::sync::mpsc;

    /// A fake disk latency, in seconds, that is reported only to the first caller.
    #[derive(Debug)]
    struct HourOwed(AtomicU64);

    impl DiskPace for HourOwed {
        fn owed(&self) -> Duration {
            Duration::from_secs(self.0.swap(0, Ordering::SeqCst))
        }
    }

    fn inline(owed_s: u64) -> BlockingWorkers {
        BlockingWorkers::Inline(Arc::new(HourOwed(AtomicU64::new(owed_s))))
    }

    #[tokio::test]
    async fn inline_work_takes_the_time_that_its_disk_owes() {
        let workers = inline(3600);
        let mut context = Context::from_waker(Waker::noop());
        {
            let settling = pin!(workers.settle());
            assert!(settling.poll(&mut context).is_pending());
        }
        workers.settle().await;
        assert_eq!(workers.run(|| 7).await, Ok(7));
        let in_debt = inline(3600);
        let running = pin!(in_debt.run(|| 7));
        assert!(running.poll(&mut context).is_pending());
    }

    #[tokio::test]
    async fn a_loop_ends_with_its_queue_wherever_it_runs() {
        for workers in [inline(0), BlockingWorkers::Threads] {
            let (queue, mut jobs) = mpsc::channel(1);
            let (reply, mut replies) = mpsc::channel(1);
            let work = async move {
                while let Some(job) = jobs.recv().await {
                    reply.send(job + 1).await.unwrap();
                }
            };
            let worker = workers
                .start("adder", work, || unreachable!("it does not panic"))
                .unwrap();
            queue.send(1).await.unwrap();
            assert_eq!(replies.recv().await, Some(2));
            drop(queue);
            worker.ended().await;
        }
    }

    #[tokio::test]
    async fn a_panic_on_a_thread_is_reported() {
        let (report, reported) = oneshot::channel();
        let worker =
            BlockingWorkers::Threads.start("fails", async { panic!("as asked") }, move || {
                report.send(()).unwrap()
            });
        worker.unwrap().ended().await;
        reported.await.unwrap();
        assert_eq!(
            BlockingWorkers::Threads
                .run(|| std::panic::panic_any("as asked"))
                .await,
            Err(BrokenWork)
        );
    }
}
