//! Handlers for RPCs from other nodes.
//!
//! They read and write this node's own store and nothing else, so a call leads to no other call,
//! with five exceptions:
//!
//! - A newer placement table is fetched.
//! - `greet` calls back if it is asked to. That second greeting asks for no call back.
//! - Records for all owners in this zone are passed on to them.
//! - `supply` sends records to the node that it names.
//! - The call of a removed node may lead to others, since removed nodes are never called.

use crate::feed;
use crate::read::gather::ask::fetch;
use crate::read::gather::find::find_here;
use crate::read::gather::tenure::{HomeLeft, HomeTenure};
use crate::read::view::ReadView;
use crate::read::views::table::rows_for_another;
use crate::replica::supply::synced;
use crate::services::NodeServices;
use ::cluster::NodeKey;
use model::RecordId;
use node_transport::rpc::{CallError, CallingNode, PageSink, RpcService, encoding};
use proto::limits::{FETCH_IDS_MAX, MESSAGE_BYTES_FULL};
use proto::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallBack, CallRefusal, ConfirmReply, ConfirmRequest, FetchReply, FetchRequest, FindReply,
    FindRequest, FollowPage, FollowRequest, FoundRecord, FoundState, GreetReply, GreetRequest,
    HeldRecord, NodeReport, ProposeReply, ProposeRequest, RaftReply, RaftRequest, ReportRequest,
    RowsReply, RowsRequest, ScanEnd, ScanPage, ScanPiece, ScanRequest, StoreReply, StoreRequest,
    SupplyReply, SupplyRequest, SyncReply, SyncRequest, TableReply, TableRequest,
};
use resolve::scan;
use std::sync::Arc;
use storage::store::ReadError;

/// Handles RPCs from other nodes.
#[derive(Clone, Debug)]
pub(crate) struct PeerService(pub(crate) NodeServices);

impl PeerService {
    /// Refuses a read of this node's records if they may be those of an older copy of its disk. The
    /// caller would take a record that is missing here for one that does not exist.
    async fn must_be_in_service(&self) -> Result<(), CallRefusal> {
        self.0.node.until_erasures_known().await;
        let trouble = self.0.node.out_of_service();
        trouble.map_or(Ok(()), |why| Err(CallRefusal::Refused(why)))
    }

    /// Opens a view in which this node answers for another.
    async fn view(&self) -> Result<ReadView, CallRefusal> {
        self.0.node.until_erasures_known().await;
        ReadView::as_is(&self.0.gatherer).map_err(|error| CallRefusal::Refused(error.to_string()))
    }
}

#[tonic::async_trait]
impl RpcService for PeerService {
    async fn catch_up(&self, caller: CallingNode) {
        let members = self.0.node.member_ids();
        // A node that knows no members has just joined, and can ask only the caller.
        let may_ask = members.is_empty() || members.contains(&caller.node);
        let first = may_ask.then_some(caller.node);
        self.0.node.catch_up(caller.epoch, first).await;
    }

    async fn raft(
        &self,
        caller: CallingNode,
        request: RaftRequest,
    ) -> Result<RaftReply, CallRefusal> {
        self.0.consensus.raft_here(caller.node, request).await
    }

    async fn greet(
        &self,
        caller: CallingNode,
        request: GreetRequest,
    ) -> Result<GreetReply, CallRefusal> {
        let shown = NodeKey(request.greeting.key);
        let own = shown.node() == caller.node && request.greeting.node == caller.node.0;
        if !own || caller.key.is_some_and(|key| key != shown) {
            return Err(CallRefusal::Refused(
                "the greeting does not match the caller's id and key".to_owned(),
            ));
        }
        self.0.node.note_greeting(caller.node, &request.greeting);
        let reachable = if request.call_back {
            self.0.node.call_back(&request.greeting).await
        } else {
            CallBack::NotAsked
        };
        let membership = self.0.node.membership(caller.node);
        Ok(GreetReply {
            greeting: self.0.node.greeting(),
            reachable,
            membership,
        })
    }

    async fn table(
        &self,
        _: CallingNode,
        request: TableRequest,
    ) -> Result<TableReply, CallRefusal> {
        if self.0.access.may_hide_a_key() {
            let why = "this node does not know yet whether its last control log entries were \
                committed";
            return Err(CallRefusal::Refused(why.to_owned()));
        }
        let state = self.0.node.control_state();
        let epoch = state.table().map_or(0, |table| table.epoch().0);
        let newer = epoch > request.newer_than;
        Ok(TableReply {
            epoch,
            state: newer.then(|| state.encode_for(request.known_rulings).into()),
        })
    }

    async fn propose(
        &self,
        _: CallingNode,
        request: ProposeRequest,
    ) -> Result<ProposeReply, CallRefusal> {
        self.0.consensus.propose_here(request).await
    }

    async fn report(
        &self,
        caller: CallingNode,
        _: ReportRequest,
    ) -> Result<NodeReport, CallRefusal> {
        self.0.node.note_called_by(caller.node);
        Ok(self.0.status.report())
    }

    async fn bequeath(
        &self,
        caller: CallingNode,
        request: BequeathRequest,
    ) -> Result<BequeathReply, CallRefusal> {
        let this = Arc::clone(&self.0.repair);
        let taken = tokio::spawn(async move { this.take_salvaged(caller.node, request).await });
        taken
            .await
            .unwrap_or_else(|_| Err(CallRefusal::Refused("the node is stopping".to_owned())))
    }

    async fn store(
        &self,
        caller: CallingNode,
        request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal> {
        self.0.node.note_called_by(caller.node);
        self.0.node.store.state.note_request();
        let this = Arc::clone(&self.0.replica);
        // A store that has begun is finished, even if the caller no longer waits.
        let stored =
            tokio::spawn(async move { this.store_here(caller.epoch, request, None).await });
        stored
            .await
            .unwrap_or_else(|_| Err(CallRefusal::Refused("the node is stopping".to_owned())))
    }

    async fn store_in_zone(
        &self,
        caller: CallingNode,
        request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal> {
        let passed_on = self.0.writes.pass_on(caller.epoch, request.records.clone());
        let (stored, ()) = tokio::try_join!(biased; self.store(caller, request), passed_on)?;
        Ok(stored)
    }

    async fn confirm(
        &self,
        _: CallingNode,
        request: ConfirmRequest,
    ) -> Result<ConfirmReply, CallRefusal> {
        let ConfirmRequest { ids, is_signed } = request;
        let proofs = if is_signed {
            self.0.writes.vouch(ids.clone()).await?
        } else {
            Vec::new()
        };
        let synced = self
            .0
            .replica
            .read(move |reader| synced(reader, &ids))
            .await?;
        Ok(ConfirmReply { synced, proofs })
    }

    async fn supply(
        &self,
        caller: CallingNode,
        request: SupplyRequest,
    ) -> Result<SupplyReply, CallRefusal> {
        match self.0.replica.supply(caller.epoch, request).await {
            Ok(reply) => Ok(reply),
            Err(CallError::Refused(why)) => Err(CallRefusal::Refused(why)),
            Err(CallError::StaleEpoch { theirs }) => Err(CallRefusal::StaleEpoch(theirs.0)),
            Err(error) => Err(CallRefusal::Refused(error.to_string())),
        }
    }

    async fn fetch(
        &self,
        _: CallingNode,
        request: FetchRequest,
    ) -> Result<FetchReply, CallRefusal> {
        self.must_be_in_service().await?;
        let store = &self.0.node.store;
        let is_swept = request.is_swept;
        let is_purged = match request.purge {
            true => Some(self.0.erasures.purge_here().await),
            false => None,
        };
        let found = self.0.replica.read(move |reader| {
            let mut found = Vec::new();
            let mut bytes = 0;
            for id in request.ids.into_iter().take(FETCH_IDS_MAX) {
                let next = FoundRecord {
                    id,
                    state: fetch(reader, &id)?,
                };
                bytes += next.weight();
                if bytes > MESSAGE_BYTES_FULL && !found.is_empty() {
                    break;
                }
                found.push(next);
            }
            Ok(found)
        });
        let mut found = found.await?;
        let is_erased = |found: &FoundRecord| matches!(found.state, FoundState::Erased(_));
        if is_swept && found.iter().any(is_erased) && !store.text.has_swept(store.reader()).await {
            let erased = found.iter_mut().filter(|found| is_erased(found));
            erased.for_each(|found| found.state = FoundState::Damaged);
        }
        Ok(FetchReply { found, is_purged })
    }

    async fn answer(
        &self,
        _: CallingNode,
        request: AnswerRequest,
    ) -> Result<AnswerReply, CallRefusal> {
        self.0.node.store.state.note_request();
        let answered = self.view().await?.answers_for_another(request).await;
        answered.map_err(|error| CallRefusal::Refused(error.to_string()))
    }

    async fn find(&self, _: CallingNode, request: FindRequest) -> Result<FindReply, CallRefusal> {
        self.0.node.store.state.note_request();
        self.must_be_in_service().await?;
        let found = find_here(&self.0.gatherer, request).await;
        found.map_err(|error| CallRefusal::Refused(error.to_string()))
    }

    async fn rows(&self, _: CallingNode, request: RowsRequest) -> Result<RowsReply, CallRefusal> {
        self.0.node.store.state.note_request();
        let rows = rows_for_another(&self.view().await?, request).await;
        rows.map_err(|error| CallRefusal::Refused(error.to_string()))
    }

    async fn scan(
        &self,
        _: CallingNode,
        request: ScanRequest,
        mut pages: PageSink<ScanPage>,
    ) -> Result<(), CallRefusal> {
        self.0.node.store.state.note_request();
        self.must_be_in_service().await?;
        let tenure = HomeTenure::begin(&self.0.node, request.homes);
        let cutoff_age_ms = self.0.replica.cutoff_age_ms(&request.homes);
        let stable_at = self.0.replica.stable_at(&request.homes);
        let scanned = self
            .0
            .gatherer
            .scan_here(request)
            .await
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        let stale = |HomeLeft(epoch)| CallRefusal::StaleEpoch(epoch.0);
        tenure.confirm().map_err(stale)?;
        let mut last = None;
        for found in scanned.found {
            let held = |held: scan::ScannedRecord| HeldRecord {
                record: encoding::to_wire(&held.record),
                hint: held.hint,
            };
            last = Some(found.question.clone());
            let polls = found.polls.into_iter().collect();
            let left_out = found.left_out;
            let first = ScanPiece {
                damaged: found.damaged,
                polls,
                left_out,
                ..ScanPiece::about(found.question)
            };
            pages
                .question(first, found.claims.into_iter().map(held))
                .await?;
        }
        let more = scanned.looked_to.is_some();
        // The last question says how far this node has scanned, even if there are no records about
        // it.
        if let Some(end) = scanned.looked_to.filter(|end| last.as_ref() != Some(end)) {
            pages.question(ScanPiece::about(end), []).await?;
        }
        let loose = scanned
            .loose
            .iter()
            .map(|record| HeldRecord {
                record: encoding::to_wire(record),
                hint: true,
            })
            .collect();
        Ok(pages
            .end(ScanEnd {
                more,
                cutoff_age_ms,
                stable_at,
                loose,
            })
            .await?)
    }

    async fn compare(
        &self,
        caller: CallingNode,
        ask: SyncRequest,
    ) -> Result<SyncReply, CallRefusal> {
        self.0.repair.answer(caller, ask).await
    }

    async fn follow(
        &self,
        _: CallingNode,
        request: FollowRequest,
        pages: PageSink<FollowPage>,
    ) -> Result<(), CallRefusal> {
        self.must_be_in_service().await?;
        feed::send_changes(&self.0, request, pages)
            .await
            .map_err(|over| CallRefusal::Refused(over.to_string()))
    }

    async fn bodies(
        &self,
        _: CallingNode,
        request: BodiesRequest,
        mut pages: PageSink<BodiesPage>,
    ) -> Result<(), CallRefusal> {
        for ids in request.ids.chunks(FETCH_IDS_MAX) {
            let ids = ids.to_vec();
            let found = self.0.replica.read(move |reader| {
                let found = |id: RecordId| {
                    Ok(FoundRecord {
                        id,
                        state: fetch(reader, &id)?,
                    })
                };
                ids.into_iter()
                    .map(found)
                    .collect::<Result<Vec<_>, ReadError>>()
            });
            for found in found.await? {
                pages.push(found).await?;
            }
        }
        Ok(pages.finish().await?)
    }
}
