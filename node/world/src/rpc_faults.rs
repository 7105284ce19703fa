//! Fault injection for calls between nodes. Only simulations inject faults.
//!
//! A simulated stream cannot lose some bytes and continue, so whole messages are dropped,
//! duplicated and delayed here, on the caller's side. Their content is never changed.

use std::fmt::Debug;
use std::future::{Future, pending};
use std::net::SocketAddr;
use std::time::Duration;

/// The fault, if any, to inject into one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallFate {
    /// Both the request and the response arrive.
    Deliver,
    /// The request is lost.
    LoseRequest,
    /// The request arrives, but the response is lost.
    LoseAnswer,
    /// The request arrives twice, and one of the two responses is returned.
    Duplicate,
    /// The request arrives after this delay.
    Delay(Duration),
}

/// Decides which faults to inject into calls.
pub trait RpcFaults: Debug + Send + Sync + 'static {
    /// Chooses the fault, if any, for the next call of `method` to `to`. Called once per call.
    fn fate(&self, to: SocketAddr, method: &'static str) -> CallFate;
}

/// Delivers every call without faults.
#[derive(Clone, Copy, Debug)]
pub struct NoRpcFaults;

impl RpcFaults for NoRpcFaults {
    fn fate(&self, _: SocketAddr, _: &'static str) -> CallFate {
        CallFate::Deliver
    }
}

/// Makes a call, injecting the fault that `rpc_faults` chooses. `call` starts one attempt. A lost
/// call never completes, so the caller must set a timeout.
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

    /// Polls a call once with the given fault. Returns how many times the request arrived, and the
    /// result of the poll.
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
