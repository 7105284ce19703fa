//! A host from which the simulation itself sends requests to nodes, as any client could. Invariants
//! get their answers through it.

use crate::client::{HttpAnswer, HttpClient, HttpRequest, NoAnswer, Subscription};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

/// The most questions that are asked at once; the others wait.
const QUESTIONS_AT_ONCE_MAX: usize = 32;

/// A question that was put, and its answer once there is one. Clones are the same.
#[derive(Clone, Debug, Default)]
pub(super) struct ProbeAnswer(Arc<Mutex<Option<Result<HttpAnswer, NoAnswer>>>>);

impl ProbeAnswer {
    /// The answer, if it is there.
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

/// The questions that wait. Clones are the same.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeProbe(Arc<WaitingQuestions>);

#[derive(Debug, Default)]
struct WaitingQuestions {
    questions: Mutex<VecDeque<ProbeQuestion>>,
    /// The subscribers that are to follow the feed, each beginning at the node with that number.
    subscribers: Mutex<Vec<(Subscription, usize)>>,
    more: Notify,
}

impl NodeProbe {
    /// Puts a question; its answer comes while the simulation runs on.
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

    /// Has a subscriber follow the feed, beginning at the node with that number.
    pub(super) fn subscribe(&self, subscription: Subscription, first: usize) -> Subscription {
        self.subscribers().push((subscription.clone(), first));
        self.0.more.notify_one();
        subscription
    }

    /// Asks what is put, for ever.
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
