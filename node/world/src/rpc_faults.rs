//! Faults of calls between nodes: there are none on a machine, and all that a network can cause in
//! a simulation.
//!
//! A simulated stream cannot lose a part of its bytes and go on. So the caller loses, duplicates
//! and delays whole messages here. It never changes their content.

use std::fmt::Debug;
use std::future::{Future, pending};
use std::net::SocketAddr;
use std::time::Duration;

/// What happens to one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallFate {
    /// It arrives, and so does the answer.
    Deliver,
    /// It never arrives.
    LoseRequest,
    /// It arrives; the answer never does.
    LoseAnswer,
    /// It arrives twice; one of the two answers comes back.
    Duplicate,
    /// It arrives after this delay.
    Delay(Duration),
}

/// Decides what happens to calls.
pub trait RpcFaults: Debug + Send + Sync + 'static {
    /// The fate of the next call of `method` at `to`. Called once for each call.
    fn fate(&self, to: SocketAddr, method: &'static str) -> CallFate;
}

/// Delivers everything.
#[derive(Clone, Copy, Debug)]
pub struct NoRpcFaults;

impl RpcFaults for NoRpcFaults {
    fn fate(&self, _: SocketAddr, _: &'static str) -> CallFate {
        CallFate::Deliver
    }
}

/// Makes a call, with the fate that `rpc_faults` decides. `call` begins one attempt; a call that is
/// lost waits for ever, so the caller sets a deadline.
pub async fn carry<T, F>(
    rpc_faults: &dyn RpcFaults,
    to: SocketAddr,
    method: &'static str,
    call: impl Fn() -> F,
) -> T
where
    F: Future<Output = T>,
{
    match rpc_faults.fate(to, method) {
        CallFate::Deliver => call().await,
        CallFate::LoseRequest => pending().await,
        CallFate::LoseAnswer => {
            call().await;
            pending().await
        }
        CallFate::Duplicate => tokio::join!(biased; call(), call()).0,
        CallFate::Delay(time) => {
            tokio::time::sleep(time).await;
            call().await
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::task::{Context, Poll, Waker};

    impl RpcFaults for CallFate {
        fn fate(&self, _: SocketAddr, _: &'static str) -> CallFate {
            *self
        }
    }

    /// How often a call has arrived without any time passing, and its answer.
    fn outcome(fate: CallFate) -> (u32, Poll<u32>) {
        let arrived = AtomicU32::new(0);
        let call = || async { arrived.fetch_add(1, Ordering::SeqCst) };
        let carried = pin!(carry(&fate, ([10, 0, 0, 1], 1).into(), "store", call));
        let answer = carried.poll(&mut Context::from_waker(Waker::noop()));
        (arrived.load(Ordering::SeqCst), answer)
    }

    #[tokio::test]
    async fn each_fate_is_carried_out() {
        assert_eq!(outcome(CallFate::Deliver), (1, Poll::Ready(0)));
        assert_eq!(outcome(CallFate::LoseRequest), (0, Poll::Pending));
        assert_eq!(outcome(CallFate::LoseAnswer), (1, Poll::Pending));
        assert_eq!(outcome(CallFate::Duplicate), (2, Poll::Ready(0)));
        assert_eq!(
            outcome(CallFate::Delay(Duration::from_secs(3600))),
            (0, Poll::Pending)
        );
        let soon = CallFate::Delay(Duration::from_millis(1));
        assert_eq!(
            carry(&soon, ([10, 0, 0, 1], 1).into(), "store", || async { 7 }).await,
            7
        );
    }
}
