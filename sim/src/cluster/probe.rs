//! A host from which the simulation itself sends requests to nodes, as any client could. Invariants
//! get their answers through it.

use crate::client::{HttpAnswer, HttpClient, HttpRequest, NoAnswer, Subscription};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

/// Maximum concurrent probe requests; further requests are queued.
const QUESTIONS_AT_ONCE_MAX: usize = 32;

/// Shared slot for the response to a probe request.
#[derive(Clone, Debug, Default)]
pub(super) struct ProbeAnswer(Arc<Mutex<Option<Result<HttpAnswer, NoAnswer>>>>);

impl ProbeAnswer {
    /// The response, or `None` while the request is pending.
    pub(super) fn answer(&self) -> Option<Result<HttpAnswer, NoAnswer>> {
        self.slot().clone()
    }

    fn slot(&self) -> MutexGuard<'_, Option<Result<HttpAnswer, NoAnswer>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug)]
struct ProbeQuestion {
    to: SocketAddr,
    request: HttpRequest,
    deadline: Duration,
    asked: ProbeAnswer,
}

/// Shared handle to the probe's request queue.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeProbe(Arc<WaitingQuestions>);

#[derive(Debug, Default)]
struct WaitingQuestions {
    questions: Mutex<VecDeque<ProbeQuestion>>,
    /// Subscribers waiting to start, each with the index of its first node.
    subscribers: Mutex<Vec<(Subscription, usize)>>,
    more: Notify,
}

impl NodeProbe {
    /// Queues a request. The response arrives as the simulation advances.
    pub(super) fn put(
        &self,
        to: SocketAddr,
        request: HttpRequest,
        deadline: Duration,
    ) -> ProbeAnswer {
        let asked = ProbeAnswer::default();
        self.questions().push_back(ProbeQuestion {
            to,
            request,
            deadline,
            asked: asked.clone(),
        });
        self.0.more.notify_one();
        asked
    }

    /// Starts a subscriber that follows the feed, initially from node `first`.
    pub(super) fn subscribe(&self, subscription: Subscription, first: usize) -> Subscription {
        self.subscribers().push((subscription.clone(), first));
        self.0.more.notify_one();
        subscription
    }

    /// Sends queued requests and starts queued subscribers. Never returns.
    pub(super) async fn run(self, http: HttpClient, nodes: Arc<[SocketAddr]>) {
        let free = Arc::new(Semaphore::new(QUESTIONS_AT_ONCE_MAX));
        loop {
            let Ok(permit) = Arc::clone(&free).acquire_owned().await else {
                return;
            };
            for (subscription, first) in self.subscribers().drain(..) {
                tokio::spawn(subscription.run(http.clone(), Arc::clone(&nodes), first));
            }
            let next = self.questions().pop_front();
            let Some(ProbeQuestion {
                to,
                request,
                deadline,
                asked,
            }) = next
            else {
                self.0.more.notified().await;
                continue;
            };
            let http = http.clone();
            tokio::spawn(async move {
                let answer = http.ask(to, request, deadline).await;
                *asked.slot() = Some(answer);
                drop(permit);
            });
        }
    }

    fn subscribers(&self) -> MutexGuard<'_, Vec<(Subscription, usize)>> {
        self.0
            .subscribers
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn questions(&self) -> MutexGuard<'_, VecDeque<ProbeQuestion>> {
        self.0
            .questions
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
