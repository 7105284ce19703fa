//! Tokio as openraft's runtime, with the node's own source of randomness.
//!
//! openraft 0.9 draws one random number: the election timeout, once, in `Raft::new`. With
//! openraft's own runtime it would come from the operating system, and no two runs of a simulation
//! would be alike.

use cluster::timing::{RAFT_SYNC_ALLOWANCE, ROUND_TRIP_MAX, call_allowance};
use node_world::Entropy;
use openraft::{AsyncRuntime, OptionalSend, TokioInstant, TokioRuntime};
use rand_core_06::{Error, RngCore};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

tokio::task_local! {
    static ENTROPY: Arc<dyn Entropy>;
}

/// Runs `work` with `entropy` as openraft's source of randomness.
pub(super) async fn with_entropy<T>(entropy: Arc<dyn Entropy>, work: impl Future<Output = T>) -> T {
    ENTROPY.scope(entropy, work).await
}

/// The async runtime for openraft: Tokio, but with the node's own source of randomness.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RaftRuntime;

/// Draws from the node's entropy. Outside [`with_entropy`], and if the entropy fails, every number
/// is 0.
#[derive(Debug)]
pub(super) struct EntropyRng(Option<Arc<dyn Entropy>>);

impl RngCore for EntropyRng {
    fn next_u32(&mut self) -> u32 {
        let mut bytes = [0; 4];
        self.fill_bytes(&mut bytes);
        u32::from_le_bytes(bytes)
    }

    fn next_u64(&mut self) -> u64 {
        let mut bytes = [0; 8];
        self.fill_bytes(&mut bytes);
        u64::from_le_bytes(bytes)
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        let filled = self
            .0
            .as_ref()
            .is_some_and(|entropy| entropy.fill(bytes).is_ok());
        if !filled {
            bytes.fill(0);
        }
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}

impl AsyncRuntime for RaftRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = TokioInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> =
        <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = EntropyRng;
    type OneshotSender<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotSender<T>;
    type OneshotReceiver<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotReceiver<T>;
    type OneshotReceiverError = <TokioRuntime as AsyncRuntime>::OneshotReceiverError;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    /// Extends openraft's timeouts by the allowances for syncs and for the longest round trip.
    ///
    /// openraft allows one heartbeat interval for an append and one election timeout for a vote,
    /// however slow or distant the peer is. The transport gets the same timeout and adds the
    /// allowances for that peer, so the transport times out first.
    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(
            duration + RAFT_SYNC_ALLOWANCE + Duration::from(call_allowance(ROUND_TRIP_MAX)),
            future,
        )
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        EntropyRng(ENTROPY.try_with(Arc::clone).ok())
    }

    fn oneshot<T: OptionalSend>() -> (Self::OneshotSender<T>, Self::OneshotReceiver<T>) {
        TokioRuntime::oneshot()
    }
}
