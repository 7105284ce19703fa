//! Relays queries to a peer. Queries that arrive together share one call, and a busy node sends one
//! call at a time.

use super::{RpcPeer, RpcPeers, data};
use crate::batching::{BatchPace, OpenBatch, RequestBatcher};
use crate::rpc::call_streams::CallStreams;
use crate::rpc::credentials::CallDemand;
use crate::rpc::error::CallError;
use crate::traces::TraceParents;
use cluster::{Millis, NodeId};
use futures_util::future::join_all;
use proto::limits::ANSWER_QUESTIONS_MAX;
use proto::{AnswerReply, AnswerRequest, RelayOutcome, RelayedQuestion, WireAnswer, wire};
use std::sync::Arc;
use std::time::Duration;
use tonic::Request;

/// Maximum time that queries relayed to a peer wait for the previous call to that peer to finish.
/// It is well below the delay before a read is hedged.
const TURN_WAIT_MAX: Duration = Duration::from_millis(5);

type TracedQuestion = (RelayedQuestion, TraceParents);

/// The questions that wait for the next call to a peer.
#[derive(Debug)]
pub(super) struct RelayedQuestions {
    batcher: RequestBatcher<TracedQuestion, WireAnswer, ANSWER_QUESTIONS_MAX>,
    pace: BatchPace,
    streams: CallStreams<wire::AnswerRequest, wire::AnswerReply>,
}

impl Default for RelayedQuestions {
    fn default() -> Self {
        Self {
            batcher: RequestBatcher::default(),
            pace: BatchPace::new(TURN_WAIT_MAX),
            streams: CallStreams::default(),
        }
    }
}

impl RpcPeers {
    /// Asks a node to resolve one question, and returns the answer in the form sent to clients.
    /// Returns `None` if the node declines or the call fails.
    pub async fn answer(
        &self,
        to: NodeId,
        question: RelayedQuestion,
        deadline: Duration,
    ) -> Option<WireAnswer> {
        let peer = self.peer(to).ok()?;
        let serve = |batch| self.clone().relay(Arc::clone(&peer), batch, deadline);
        let question = (question, TraceParents::current());
        let answered = peer.questions.batcher.call(question, serve);
        let _in_progress = peer.questions.pace.note_arrival();
        answered.await.ok()
    }

    async fn relay(
        self,
        peer: Arc<RpcPeer>,
        batch: OpenBatch<TracedQuestion, WireAnswer>,
        deadline: Duration,
    ) {
        let (batch, turn) = peer.questions.pace.close(batch).await;
        // A call to a distant peer mostly waits for the network, so it should not hold back the
        // next batch.
        let turn = turn.filter(|_| peer.client.link.distance() == Millis(0));
        let ask = |questions| Box::pin(self.ask_for_answers(&peer, questions, deadline));
        let questions = batch.iter().map(|((question, _), _)| question.clone());
        let traces = TraceParents::merged(batch.iter().map(|((_, traces), _)| traces));
        let Ok(outcomes) = traces.scope(ask(questions.collect())).await else {
            return;
        };
        drop(turn);
        let mut outcomes = outcomes.into_iter();
        let mut asked_alone = Vec::new();
        for ((question, traces), reply) in batch {
            match outcomes.next() {
                Some(RelayOutcome::Answered(answer)) => drop(reply.send(answer)),
                Some(RelayOutcome::Declined) => {}
                // An earlier release answers only the first question of a call.
                Some(RelayOutcome::Deferred) | None => asked_alone.push(async move {
                    let outcomes = traces.scope(ask(vec![question])).await;
                    let outcome = outcomes.unwrap_or_default().pop();
                    if let Some(RelayOutcome::Answered(answer)) = outcome {
                        reply.send(answer).ok(); // the caller may have left
                    }
                }),
            }
        }
        join_all(asked_alone).await;
    }

    async fn ask_for_answers(
        &self,
        peer: &RpcPeer,
        questions: Vec<RelayedQuestion>,
        deadline: Duration,
    ) -> Result<Vec<RelayOutcome>, CallError> {
        if questions.is_empty() {
            return Ok(Vec::new());
        }
        let send = |request: Request<wire::AnswerRequest>| async move {
            let channel = &peer.channels.bulk;
            if !peer.client.may_stream(&request, peer.is_in_other_zone) {
                return Box::pin(data(channel).answer(request)).await;
            }
            let open = |requests| async { data(channel).answer_each(requests).await };
            (peer.questions.streams.call(request.into_inner(), open)).await
        };
        let request = AnswerRequest(questions);
        let ask = (peer.client).ask("answer", CallDemand::Member, deadline, request, send);
        let AnswerReply(outcomes) = self.measured(peer, ask).await?;
        Ok(outcomes)
    }
}
