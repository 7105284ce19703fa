//! A snapshot of the cluster's records: a few owners stream their partitions sorted by stamp, and
//! this node merges the streams.
//!
//! Each partition is read from one owner, so each record comes once. The snapshot fails if that
//! owner fails later: another one may know recent records under other stamps, and so cannot
//! continue at the same place.

use super::change_source::FeedListener;
use super::compat::ReorderBuffer;
use super::relay::stream_from;
use super::{from_wire, wire_homes};
use crate::read::gather::ask::AskError;
use crate::read::gather::cover::OwnerReply;
use crate::read::gather::lookup::{KnownRecord, look_up};
use crate::services::NodeServices;
use ::cluster::NodeId;
use api::database::{DatabaseFuture, FeedRecord, ReadError, RecordSnapshot, SnapshotPage};
use model::{Home, RecordId, Stamp};
use node_transport::rpc::{ReaderGone, encoding};
use proto::{FollowPage, FollowRequest, FoundRecord, FoundState, HomeSet};
use std::collections::{BTreeSet, VecDeque};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Capacity of the queue of pages received from one owner.
const PAGES_WAITING_MAX: usize = 2;
/// A page of the snapshot is full at this many records, or this many bytes.
const PAGE_RECORDS_FULL: usize = 256;
const PAGE_BYTES_FULL: usize = 256 << 10;

/// Which records a snapshot has.
#[derive(Debug)]
pub(crate) struct SnapshotPlan {
    pub(crate) homes: BTreeSet<Home>,
    /// Records with later stamps are left out.
    pub(crate) until: Stamp,
    /// The nodes that may lack some of the records.
    pub(crate) avoided: BTreeSet<NodeId>,
    /// Whether to fail rather than return a record out of order or twice. That happens only if an
    /// owner of an earlier release sends more records out of order than [`ReorderBuffer`] holds.
    pub(crate) is_ordered: bool,
}

/// The merged streams of the owners that together hold the partitions of a plan.
#[derive(Debug)]
pub(crate) struct ClusterSnapshot {
    cluster: NodeServices,
    is_ordered: bool,
    streams: Vec<OwnerStream>,
    /// The position of the last record that was returned.
    last: Option<(Stamp, RecordId)>,
}

#[derive(Debug)]
struct OwnerStream {
    node: NodeId,
    homes: BTreeSet<Home>,
    until: Stamp,
    pages: mpsc::Receiver<Result<FollowPage, String>>,
    /// The task that receives the pages. It ends when the stream is dropped.
    _task: JoinSet<()>,
    unsorted: ReorderBuffer<FeedRecord>,
    records: VecDeque<FeedRecord>,
    damaged: Vec<RecordId>,
    /// Whether the owner has sent its last page.
    is_level: bool,
}

struct PageQueue(mpsc::Sender<Result<FollowPage, String>>);

impl ClusterSnapshot {
    /// Chooses owners, and waits for the first page of each. An owner that fails is replaced.
    ///
    /// # Errors
    ///
    /// [`ReadError::Unavailable`] if no owner of some partition responds.
    pub(crate) async fn open(cluster: NodeServices, plan: SnapshotPlan) -> Result<Self, ReadError> {
        let (cluster, plan) = (&cluster, &plan);
        let start = |owner, homes: HomeSet| async move {
            if plan.avoided.contains(&owner) {
                return Err(AskError::Own(unavailable(owner, "it lags behind")));
            }
            let mut stream = OwnerStream::start(cluster, owner, homes.iter().collect(), plan.until);
            stream.receive(cluster).await.map_err(AskError::Own)?;
            Ok(stream)
        };
        let homes = plan.homes.iter().copied().collect();
        let streams = cluster.gatherer.ask_owners(homes, start).await?;
        Ok(Self {
            cluster: cluster.clone(),
            is_ordered: plan.is_ordered,
            streams: streams.into_iter().map(|(_, stream)| stream).collect(),
            last: None,
        })
    }

    async fn page(&mut self) -> Result<Option<SnapshotPage>, ReadError> {
        let mut page = SnapshotPage::default();
        let mut bytes = 0;
        while page.records.len() + page.damaged.len() < PAGE_RECORDS_FULL && bytes < PAGE_BYTES_FULL
        {
            for stream in &mut self.streams {
                page.damaged.append(&mut stream.damaged);
            }
            if let Some(stream) = self.streams.iter_mut().find(|it| it.needs_page()) {
                stream.receive(&self.cluster).await?;
                continue;
            }
            let Some(record) = self.take_first()? else {
                break;
            };
            bytes += record.bytes;
            page.records.push(record);
        }
        Ok(Some(page).filter(|page| page.records.len() + page.damaged.len() > 0))
    }

    /// Removes the earliest of the records at the heads of the streams.
    fn take_first(&mut self) -> Result<Option<FeedRecord>, ReadError> {
        let position = |record: &FeedRecord| (record.received_at, record.id);
        let streams = self.streams.iter_mut().filter(|it| !it.records.is_empty());
        let Some(stream) = streams.min_by_key(|it| it.records.front().map(position)) else {
            return Ok(None);
        };
        let record = stream.records.pop_front();
        let next = record.as_ref().map(position);
        if self.is_ordered && next <= self.last {
            let what = format!(
                "export: {} sent records out of order; try again, and if that node runs an earlier \
                 release, upgrade it or pause the writes",
                stream.node
            );
            return Err(ReadError::NotReady { what });
        }
        self.last = next;
        Ok(record)
    }
}

impl RecordSnapshot for ClusterSnapshot {
    fn next(&mut self) -> DatabaseFuture<'_, Result<Option<SnapshotPage>, ReadError>> {
        Box::pin(self.page())
    }
}

impl OwnerReply for OwnerStream {}

impl OwnerStream {
    fn start(cluster: &NodeServices, node: NodeId, homes: BTreeSet<Home>, until: Stamp) -> Self {
        let request = FollowRequest {
            homes: wire_homes(&homes),
            from: Vec::new(),
            until: Some(until),
        };
        let (queue, pages) = mpsc::channel(PAGES_WAITING_MAX);
        let cluster = cluster.clone();
        let mut task = JoinSet::new();
        task.spawn(async move {
            let failure = stream_from(&cluster, node, request, PageQueue(queue.clone())).await;
            if let Some(why) = failure {
                queue.send(Err(why)).await.ok(); // the snapshot was dropped
            }
        });
        Self {
            node,
            homes,
            until,
            pages,
            _task: task,
            unsorted: ReorderBuffer::new(),
            records: VecDeque::new(),
            damaged: Vec::new(),
            is_level: false,
        }
    }

    /// Whether the stream's next record is not known yet.
    fn needs_page(&self) -> bool {
        self.records.is_empty() && !self.is_level
    }

    /// Waits for the owner's next page.
    async fn receive(&mut self, cluster: &NodeServices) -> Result<(), ReadError> {
        let page = self.pages.recv().await;
        let page = page.unwrap_or_else(|| Err("its stream ended early".to_owned()));
        let page = page.map_err(|why| unavailable(self.node, &why))?;
        self.is_level = page.level;
        if page.level {
            self.unsorted.complete_to = Stamp::MAX;
        } else if !page.reached.is_empty() {
            let marks = from_wire(&page.reached);
            let least = self.homes.iter().map(|home| marks.of(*home)).min();
            self.unsorted.complete_to = least.unwrap_or(Stamp::MAX);
        }
        for FoundRecord { id, state } in page.found {
            let known = match state {
                FoundState::Held(held) => KnownRecord::Record(held.record),
                FoundState::Damaged => Box::pin(look_up(&cluster.gatherer, id, None)).await,
                FoundState::Erased(_) | FoundState::Absent => continue,
            };
            match known {
                KnownRecord::Record(record) if record.stamp > self.until => {}
                KnownRecord::Record(record) => {
                    let stored = encoding::from_wire(&record).ok();
                    match stored.and_then(|stored| stored.to_envelope()) {
                        Some(envelope) => {
                            let bytes = record.archive.len();
                            let record = FeedRecord::new(id, record.stamp, envelope, bytes);
                            self.unsorted.hold((record.received_at, id), record, bytes);
                        }
                        None => self.damaged.push(id),
                    }
                }
                KnownRecord::Unsure(_) | KnownRecord::Absent => self.damaged.push(id),
                KnownRecord::Erased => {}
            }
        }
        let sorted = std::iter::from_fn(|| self.unsorted.release());
        self.records.extend(sorted);
        Ok(())
    }
}

impl FeedListener for PageQueue {
    async fn receive(&mut self, page: FollowPage) -> Result<(), ReaderGone> {
        self.0.send(Ok(page)).await.or(Err(ReaderGone))
    }
}

fn unavailable(owner: NodeId, why: &str) -> ReadError {
    ReadError::Unavailable {
        who: format!("{owner} ({why})"),
        retry_after_s: 1,
    }
}
