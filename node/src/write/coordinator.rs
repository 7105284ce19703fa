//! The life of a write: its records are verified, stamped and sent to their owners, and the write
//! is acknowledged once enough nodes have synced them.
//!
//! [`cluster::replication::write`] makes the decisions, and this module carries them out. A write
//! continues after its acknowledgement until each owner has the records, or a stand-in holds a hint
//! for that owner. Dropping the response future does not stop the write.

use crate::read::gather::lookup::{look_up, vote_target};
use crate::store::local::WritePermit;
use crate::store::verifier::SubmitResults;
use crate::write::WriteCoordinator;
use crate::write::durability::WriteGoal;
use crate::write::fan_out::ZoneCall;
use crate::write::group_commit::BATCH_WRITES_MAX;
use crate::write::replies::WriteReplies;
use crate::write::routing::RoutingTable;
use crate::write::token::AnsweredWrite;
use ::cluster::placement::HomeRoute;
use ::cluster::replication::write::{Input, Output, Settings, Write, WriteTargets};
use ::cluster::zones::Durability;
use ::cluster::{NodeId, TableEpoch};
use api::database::{DurableRecord, SubmitError, SubmitOutcome, SubmitTerms, WriteReceipt};
use api_types::admin::AckLevel;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt};
use host::lock;
use model::{Envelope, Home, Record, RecordBody};
use node_transport::rpc::CallError;
use node_transport::rpc::encoding::{EncodedRecords, StampedRecord};
use node_transport::traces::TraceParents;
use std::collections::BTreeMap;
use std::iter::Zip;
use std::sync::Arc;
use std::time::Duration;
use std::vec::IntoIter;
use tokio::sync::oneshot;

/// Writes of up to this many records use the adaptive owner timeout. Larger ones get the maximum
/// timeout once per this many records: hints for a bulk upload would add to the load that delays
/// it.
const PROMPT_RECORDS_MAX: usize = BATCH_WRITES_MAX;
/// How many targets of votes are looked up at once. The lookup of a target that no node has waits
/// for the slowest node.
const TARGETS_AT_ONCE: usize = 16;

/// Records that go to the same nodes, each with its index in the submission.
#[derive(Default)]
struct RouteGroup {
    places: Vec<usize>,
    records: Vec<StampedRecord>,
}

/// The results of a group's records, each with its index in the submission.
type PlacedResults = Zip<IntoIter<usize>, IntoIter<Result<WriteReceipt, SubmitError>>>;

/// The outcome of a store call: the placement epoch that routed it, the node, and its response.
type StoreAnswer = (
    TableEpoch,
    NodeId,
    Result<Vec<proto::StoreVerdict>, CallError>,
);

/// Times a store call to an owner. Records the duration on drop: when the owner has responded, or
/// the write stops waiting.
struct TimedStore<'a> {
    writes: &'a WriteCoordinator,
    owner: NodeId,
    /// The call's start time, moved later by the network delay to the owner so that the measurement
    /// excludes it. The write's timeout adds that delay separately.
    began: Duration,
}

impl Drop for TimedStore<'_> {
    fn drop(&mut self) {
        let took = self
            .writes
            .node
            .clock
            .monotonic()
            .saturating_sub(self.began);
        lock(&self.writes.owner_timeout).took(self.owner, took);
    }
}

impl WriteCoordinator {
    /// Verifies envelopes, stamps them and stores them on as many nodes as `terms.ack` asks for.
    /// Returns one result per envelope, in their order.
    pub(crate) async fn submit(
        self: &Arc<Self>,
        envelopes: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> SubmitResults {
        let count = envelopes.len();
        self.try_submit(envelopes, terms)
            .await
            .unwrap_or_else(|error| vec![Err(error); count])
    }

    async fn try_submit(
        self: &Arc<Self>,
        mut envelopes: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> Result<SubmitResults, SubmitError> {
        self.node.store.state.note_request();
        self.node
            .must_coordinate()
            .map_err(|what| SubmitError::NotReady { what })?;
        self.must_offer(terms.ack)?;
        {
            let _under_way = self.replica.health.under_way();
            if self.node.is_alone() {
                let results = self.node.store.write(envelopes, terms).await?;
                return Ok(self.with_lone_token(results));
            }
        }
        let permit = self.node.store.permit(envelopes.len()).await?;
        let is_single = envelopes.len() == 1 && !terms.dry_run;
        if let Some(claim) = envelopes.pop_if(|it| is_single && it.body().assertion().is_some()) {
            return Ok(vec![self.write_in_group((claim, permit), terms.ack).await]);
        }
        // Boxed, so that a single claim's future is small.
        Box::pin(self.write_apart(envelopes, terms, permit)).await
    }

    /// Writes the records of one submission as a batch of their own.
    async fn write_apart(
        self: &Arc<Self>,
        envelopes: Vec<Envelope>,
        terms: SubmitTerms,
        permit: WritePermit,
    ) -> Result<SubmitResults, SubmitError> {
        let verified = self.node.store.verify(envelopes).await?;
        // Each result defaults to a fault until its group reports.
        let mut verdicts = vec![Err(SubmitError::Fault); verified.len()];
        let mut records = Vec::new();
        let mut votes = Vec::new();
        for ((place, verdict), slot) in verified.into_iter().enumerate().zip(&mut verdicts) {
            match verdict {
                Ok(record) if terms.dry_run => *slot = self.would_be(&record).await,
                Ok(record) => {
                    if let RecordBody::Vote(vote) = record.body() {
                        votes.push((place, vote.clone()));
                    }
                    records.push((place, record));
                }
                Err(refusal) => *slot = Err(refusal.into()),
            }
        }
        let traces_of = |_: &[usize]| TraceParents::current();
        let mut groups = (self.write_all(records, terms.ack, [permit].into(), &traces_of)).await?;
        while let Some(results) = groups.next().await {
            for (place, verdict) in results {
                if let Some(slot) = verdicts.get_mut(place) {
                    *slot = verdict;
                }
            }
        }
        self.note_known_targets(votes, &mut verdicts).await;
        Ok(verdicts)
    }

    /// Notes in the receipts of accepted votes whether their targets are known.
    async fn note_known_targets(
        self: &Arc<Self>,
        mut votes: Vec<(usize, Box<model::Vote>)>,
        verdicts: &mut SubmitResults,
    ) {
        votes.retain(|(place, _)| verdicts.get(*place).is_some_and(Result::is_ok));
        for votes in votes.chunks(TARGETS_AT_ONCE) {
            let known = join_all(votes.iter().map(|(_, vote)| self.knows(vote))).await;
            for ((place, _), is_known) in votes.iter().zip(known) {
                if let Some(Ok(receipt)) = verdicts.get_mut(*place) {
                    receipt.target_known = Some(is_known);
                }
            }
        }
    }

    /// Stamps records and writes them, grouped by route. Yields the results of each group.
    /// `traces_of` returns the trace parents of the records at the given indexes.
    pub(super) async fn write_all(
        self: &Arc<Self>,
        records: Vec<(usize, Record)>,
        ack: AckLevel,
        permits: Arc<[WritePermit]>,
        traces_of: &(dyn Fn(&[usize]) -> TraceParents + Sync),
    ) -> Result<impl Stream<Item = PlacedResults> + Unpin + use<>, SubmitError> {
        let goal = self.goal(ack)?;
        let stamps = self.node.store.stamps(records.len()).await?;
        let routing = self.newest_routing();
        let mut groups: BTreeMap<_, RouteGroup> = BTreeMap::new();
        for ((place, record), stamp) in records.into_iter().zip(stamps) {
            // Global records are grouped separately, since they also go to all other nodes.
            let is_global = record.home() == Home::GLOBAL;
            let group = groups
                .entry((routing.route(record.home()), is_global))
                .or_default();
            group.places.push(place);
            group.records.push(StampedRecord { record, stamp });
        }
        let answers = FuturesUnordered::new();
        for (_, RouteGroup { places, records }) in groups {
            let answer = self.begin(records, goal, Arc::clone(&permits), traces_of(&places))?;
            answers.push(async move {
                let lost = |_| vec![Err(SubmitError::Fault); places.len()];
                let results = answer.await.unwrap_or_else(lost);
                places.into_iter().zip(results)
            });
        }
        Ok(answers)
    }

    /// Starts the write of one group. The group keeps its share of the write queue until it is
    /// done.
    fn begin(
        self: &Arc<Self>,
        records: Vec<StampedRecord>,
        goal: WriteGoal,
        permits: Arc<[WritePermit]>,
        traces: TraceParents,
    ) -> Result<oneshot::Receiver<SubmitResults>, SubmitError> {
        let batch = Arc::new(EncodedRecords::pack(records).ok_or(SubmitError::Fault)?);
        let (reply, answer) = oneshot::channel();
        let this = Arc::clone(self);
        tokio::spawn(traces.scope(async move {
            let backlog = &this.node.zone_state.backlog;
            let entry = (goal.durability == Durability::Local)
                .then(|| lock(backlog).add(batch.bytes(), this.node.now()));
            let is_in_two_zones = this.drive(&batch, goal, reply).await;
            drop(permits);
            if let Some(entry) = entry {
                if !is_in_two_zones {
                    Box::pin(this.resend_to_second_zone(&batch)).await;
                }
                lock(backlog).remove(entry);
            }
        }));
        Ok(answer)
    }

    /// Runs one write to completion, rerouting it if a newer placement table appears. Returns
    /// whether two zones have the records.
    pub(super) async fn drive(
        self: &Arc<Self>,
        batch: &Arc<EncodedRecords>,
        goal: WriteGoal,
        reply: oneshot::Sender<SubmitResults>,
    ) -> bool {
        let mut routing = self.newest_routing();
        let mut epoch = routing.epoch();
        let routes = routes(&routing, batch);
        let [route] = routes.as_slice() else {
            return self.split(Arc::clone(batch), goal, reply).await;
        };
        let mut reply = Some(reply);
        let mut out = Vec::new();
        let mut replies = WriteReplies::new(batch.records());
        let settings = self.write_settings(goal, routing.copies(), batch);
        let down = self.replica.asked_last();
        let mut zone_calls = self.zone_calls((epoch, route), &down, batch);
        let reply_by = self.node.now() + settings.write_deadline;
        let mut machine = Write::start(
            settings,
            WriteTargets {
                epoch,
                route,
                down: &down,
                topology: &self.node.zones().topology,
            },
            self.node.now(),
            &mut out,
        );
        if let Some(slow) = self.node.straggler() {
            machine.handle(Input::Slow(slow), self.node.now(), &mut out);
        }
        let mut calls = FuturesUnordered::new();
        // The newer epoch with which a node refused the write. If this node cannot fetch that table
        // at once, the control plane or a later fetch delivers it.
        let mut awaited = None;
        loop {
            for output in out.drain(..) {
                match output {
                    Output::Store(node) => {
                        replies.ask(node);
                        calls.push(self.send(
                            (node, model::StoreRole::Owned),
                            epoch,
                            Arc::clone(batch),
                            zone_calls.remove(&node),
                        ));
                    }
                    Output::Hint { holder } => {
                        replies.ask(holder);
                        calls.push(self.send(
                            (holder, model::StoreRole::Hint),
                            epoch,
                            Arc::clone(batch),
                            None,
                        ));
                    }
                    Output::Reply(outcome) => {
                        if self.node.now() < reply_by {
                            replies.excuse_pending();
                        }
                        if !goal.is_resent {
                            self.node.store.count_created(replies.created_assertions());
                        }
                        let scope = self.scope(goal, machine.is_in_two_zones());
                        if let Some(reply) = reply.take().filter(|_| !goal.is_resent) {
                            self.acknowledge(AnsweredWrite {
                                batch: Arc::clone(batch),
                                routing: Arc::clone(&routing),
                                holders: machine.holders().collect(),
                                latest: replies.latest(),
                                results: replies.answer(outcome, settings.ack, scope),
                                reply,
                            });
                        }
                    }
                    Output::Refetch(newer) => {
                        awaited = Some(newer);
                        Box::pin(self.node.refetch(newer, None)).await;
                    }
                    Output::Done => return machine.is_in_two_zones(),
                }
            }
            let arrived = awaited.take_if(|newer| self.node.epoch() >= *newer);
            if arrived.is_some() {
                routing = self.newest_routing();
                let routes = crate::write::coordinator::routes(&routing, batch);
                let [route] = routes.as_slice() else {
                    // If the write is already acknowledged, leave the rest to anti-entropy.
                    let Some(reply) = reply.take() else {
                        return machine.is_in_two_zones();
                    };
                    return self.split(Arc::clone(batch), goal, reply).await;
                };
                epoch = routing.epoch();
                zone_calls.clear();
                #[cfg(feature = "planted")]
                planted::reached(planted::Decision::WriteRerouted);
                machine.reroute(
                    WriteTargets {
                        epoch,
                        route,
                        down: &self.replica.asked_last(),
                        topology: &self.node.zones().topology,
                    },
                    self.node.now(),
                    &mut out,
                );
                continue;
            }
            let input = tokio::select! {
                biased;
                Some((asked_by, node, answer)) = calls.next() => {
                    let input = replies.take(node, answer);
                    // Ignore a failure under an older table: the write was resent under the newer
                    // one.
                    if asked_by < epoch && input == Input::Failed(node) {
                        Input::Tick
                    } else {
                        input
                    }
                }
                () = self.node.until_epoch(awaited) => Input::Tick,
                () = self.node.sleep_until(machine.wake_at()) => Input::Tick,
            };
            machine.handle(input, self.node.now(), &mut out);
        }
    }

    /// Writes each record by itself: under a newer table the records of one write may have
    /// different routes.
    fn split(
        self: &Arc<Self>,
        batch: Arc<EncodedRecords>,
        goal: WriteGoal,
        reply: oneshot::Sender<SubmitResults>,
    ) -> BoxFuture<'static, bool> {
        let this = Arc::clone(self);
        Box::pin(async move {
            let mut verdicts = Vec::with_capacity(batch.records().len());
            let mut in_two_zones = 0;
            for stamped in batch.records() {
                let (part, answer) = oneshot::channel();
                let Some(one) = EncodedRecords::pack(vec![stamped.clone()]).map(Arc::new) else {
                    verdicts.push(Err(SubmitError::Fault));
                    continue;
                };
                let (is_spread, answer) =
                    tokio::join!(biased; this.drive(&one, goal, part), answer);
                in_two_zones += usize::from(is_spread);
                verdicts.extend(answer.unwrap_or_else(|_| vec![Err(SubmitError::Overloaded)]));
            }
            reply.send(verdicts).ok(); // the write stands anyway
            in_two_zones == batch.records().len()
        })
    }

    async fn send(
        self: &Arc<Self>,
        (node, role): (NodeId, model::StoreRole),
        epoch: TableEpoch,
        batch: Arc<EncodedRecords>,
        zone_call: Option<ZoneCall>,
    ) -> StoreAnswer {
        let topology = &self.node.zones().topology;
        let is_timed = role == model::StoreRole::Owned && is_prompt(&batch);
        let _timed = is_timed.then(|| TimedStore {
            writes: self,
            owner: node,
            began: self.node.clock.monotonic() + Duration::from(topology.distance(node)),
        });
        let store = async {
            if let Some(call) = zone_call
                && let Some(verdicts) = call.await
            {
                return Ok(verdicts);
            }
            let deadline = self.node.settings.write_deadline;
            (self.replica.store_at((node, role), epoch, &batch, deadline)).await
        };
        // Fail fast if this zone is cut off, so that the client's load balancer can try another.
        let answer = tokio::select! {
            biased;
            () = self.node.until_zone_is_cut_off(), if topology.is_in_other_zone(node) => {
                Err(CallError::Deadline)
            }
            answer = store => answer,
        };
        (epoch, node, answer)
    }

    fn write_settings(&self, goal: WriteGoal, copies: usize, batch: &EncodedRecords) -> Settings {
        let longest = self.node.settings.owner_deadline;
        let owner_deadline = if is_prompt(batch) {
            lock(&self.owner_timeout).deadline(longest)
        } else {
            let parts = batch.records().len().div_ceil(PROMPT_RECORDS_MAX);
            let scaled = longest.saturating_mul(u32::try_from(parts).unwrap_or(u32::MAX));
            // Leave time to fall back to stand-ins.
            scaled
                .min(self.node.settings.write_deadline / 4)
                .max(longest)
        };
        Settings {
            ack: goal.copies.min(copies),
            durability: goal.durability,
            owner_deadline: owner_deadline.into(),
            write_deadline: self.node.settings.write_deadline.into(),
        }
    }

    /// Returns the receipt for a dry run: the outcome that writing the record would have.
    async fn would_be(self: &Arc<Self>, record: &Record) -> Result<WriteReceipt, SubmitError> {
        use crate::read::gather::lookup::KnownRecord;
        let gatherer = Arc::new(self.gatherer.current());
        let outcome = match look_up(&gatherer, record.id(), Some(record.home())).await {
            KnownRecord::Absent => SubmitOutcome::WouldCreate,
            KnownRecord::Record(known) => SubmitOutcome::Exists(DurableRecord {
                copies: 1,
                scope: None,
                received_at: known.stamp,
            }),
            KnownRecord::Erased => return Err(SubmitError::Erased),
            KnownRecord::Unsure(_) => {
                return Err(SubmitError::NotReady {
                    what: "the cluster: some nodes did not answer whether they have the record"
                        .to_owned(),
                });
            }
        };
        let target_known = match record.body().vote() {
            Some(vote) => Some(self.knows(vote).await),
            None => None,
        };
        Ok(WriteReceipt {
            id: record.id(),
            outcome,
            target_known,
            token: None,
        })
    }

    /// Whether the target of a vote is known.
    async fn knows(self: &Arc<Self>, vote: &model::Vote) -> bool {
        !matches!(
            vote_target(&self.gatherer, vote).await,
            api::database::VoteTarget::Unknown
        )
    }
}

/// Whether owners should sync these records about as fast as a single one.
fn is_prompt(batch: &EncodedRecords) -> bool {
    batch.records().len() <= PROMPT_RECORDS_MAX
}

/// Returns the distinct routes of the records' partitions.
fn routes(routing: &RoutingTable, batch: &EncodedRecords) -> Vec<Arc<HomeRoute>> {
    let mut routes: Vec<_> = batch
        .records()
        .iter()
        .map(|stamped| routing.route(stamped.record.home()))
        .collect();
    routes.sort_unstable();
    routes.dedup();
    routes
}
