//! The server side of anti-entropy sessions: handles requests about the partitions that this node
//! keeps. The node that leads a session puts the same requests to its own store.
//!
//! A response covers the records up to a cutoff, and no state is kept between requests. If the
//! checksums match, both sides are in sync; this module records that for the responding node.

use crate::anti_entropy::steering::PAUSED;
use crate::anti_entropy::transfer::{RUN_BYTES, load_of};
use crate::anti_entropy::{AntiEntropy, broken};
use ::cluster::anti_entropy::session::{CombinedRoot, HomeRoots, SessionSummary};
use ::cluster::anti_entropy::{HomeDifference, SharedHomes};
use ::cluster::throttle::BackgroundWork;
use ::cluster::{Millis, NodeId};
use host::lock;
use model::set::SetSum;
use model::sketch::{SketchItem, SketchKey};
use model::tree::{SpanDigest, TimeSpan};
use model::{Home, HomeRange, Stamp};
use node_transport::rpc::{CallError, CallingNode};
use proto::limits::{COMPARED_ITEMS_MAX, STORE_RECORDS_MAX};
use proto::{
    CallRefusal, HomeSum, RestingSums, SyncQuestion, SyncReply, SyncRequest, UnnamedRecord,
    WirePlace,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::store::{HomeElement, IdLookup, ReadError, StoreReader};

/// Maximum time for which a peer's anti-entropy request is throttled. After that it neither pauses
/// nor queues, since the peer is waiting.
const RESTS_FOR: Millis = Millis(1_000);
/// How many partitions get their checksums computed in one step. A step takes a few milliseconds if
/// each partition received hundreds of records within the hour.
const HOMES_AT_ONCE: usize = 4;
/// How many entries of a partition's record set are read from the index at once for anti-entropy.
const ELEMENTS_AT_ONCE: usize = 4_096;

impl AntiEntropy {
    /// Handles an anti-entropy request from another node.
    pub(crate) async fn answer(
        self: &Arc<Self>,
        caller: CallingNode,
        ask: SyncRequest,
    ) -> Result<SyncReply, CallRefusal> {
        let SyncRequest { cutoff, question } = ask;
        if self.sessions.orders.forbid(&question) {
            return Err(CallRefusal::Refused(PAUSED.to_owned()));
        }
        self.note_turn(caller.node, &question);
        let shared = self
            .node
            .table()
            .map(|table| SharedHomes::of(&table, caller.node, self.node.id))
            .unwrap_or_default();
        // A request for a single partition may come from a former owner that is handing it over.
        let homes = |range: HomeRange| {
            let alone =
                Some(range.first()).filter(|home| *home == range.last() && self.node.keeps(*home));
            shared
                .within(range)
                .into_iter()
                .chain(alone)
                .collect::<BTreeSet<_>>()
        };
        match question {
            SyncQuestion::Sums { whole, apart } => {
                self.answer_sums(caller, cutoff, (whole, apart), shared.rest)
                    .await
            }
            SyncQuestion::Children(range, spans) => {
                let reply = self.children(homes(range), spans, cutoff).await;
                reply
                    .map(SyncReply::Children)
                    .map_err(|error| CallRefusal::Refused(error.to_string()))
            }
            SyncQuestion::Items(range, spans) => {
                let homes = homes(range);
                let items = self
                    .replica
                    .read(move |reader| items(reader, &homes, &spans, cutoff))
                    .await?;
                let items = items.ok_or_else(|| {
                    CallRefusal::Refused(
                        "too many records to list in one anti-entropy response".to_owned(),
                    )
                })?;
                Ok(SyncReply::Items(items))
            }
            SyncQuestion::Symbols(range, from, count) => {
                let homes = homes(range);
                let from = usize::from(from);
                let to = from + usize::from(count);
                self.replica
                    .read(move |reader| {
                        let sketch = reader.sketch(&homes, cutoff)?;
                        let symbols = sketch
                            .as_ref()
                            .and_then(|sketch| sketch.symbols().get(from..to));
                        Ok(SyncReply::Symbols(
                            symbols.map_or(Vec::new(), <[_]>::to_vec),
                        ))
                    })
                    .await
            }
            SyncQuestion::Records(items) => {
                let reply = self
                    .replica
                    .read(move |reader| records(reader, &items))
                    .await;
                reply.inspect(|reply| self.gave(caller.node, reply))
            }
            SyncQuestion::Run(range, span, after) => {
                let homes = homes(range);
                let reply = self
                    .replica
                    .read(move |reader| run(reader, &homes, (span, cutoff), after))
                    .await;
                reply.inspect(|reply| self.gave(caller.node, reply))
            }
            SyncQuestion::Give(bodies, erased) => {
                let records = bodies
                    .into_iter()
                    .map(node_transport::rpc::encoding::named)
                    .collect();
                let this = Arc::clone(self);
                // Finish what was begun, whether or not the caller still waits.
                let taken = tokio::spawn(async move {
                    this.take_erased(caller.epoch, erased).await?;
                    this.take_over((caller.node, None), caller.epoch, records)
                        .await
                });
                let taken = taken
                    .await
                    .or(Err(CallRefusal::Refused("the node is stopping".to_owned())))??;
                // A caller whose records are refused repairs nothing.
                if taken.iter().all(|taken| taken.synced) {
                    lock(&self.sessions.turns).moves(caller.node, self.node.now());
                    self.progress_with(caller.node);
                }
                Ok(SyncReply::Taken(
                    taken
                        .iter()
                        .map(|taken| (taken.synced, taken.known))
                        .collect(),
                ))
            }
        }
    }

    /// Returns one combined checksum for the partitions at rest, and one for each partition in
    /// `apart`. If the combined checksum matches the caller's, records that the two are in sync.
    async fn answer_sums(
        &self,
        caller: CallingNode,
        cutoff: Stamp,
        (theirs, apart): (RestingSums, Vec<Home>),
        rest: BTreeSet<Home>,
    ) -> Result<SyncReply, CallRefusal> {
        let began = self.node.now();
        let since: BTreeMap<Home, Stamp> = apart
            .iter()
            .map(|home| (*home, self.replica.since(*home)))
            .collect();
        let homes = rest.iter().copied().chain(apart).collect();
        // If peers always start the sessions, this is the only place where a node learns that
        // clients are writing elsewhere.
        self.replica.keep_up(theirs.closed).await;
        let roots = self.replica.close_and_sum(cutoff, homes).await;
        let roots = roots.ok_or_else(|| {
            CallRefusal::Refused("partition checksums are temporarily unavailable".to_owned())
        })?;
        // Under another placement table the owners differ, so equal checksums would prove nothing.
        self.replica.must_match_epoch(caller.epoch)?;
        if !rest.iter().all(|home| roots.sums.contains_key(home)) {
            return Err(CallRefusal::Refused(
                "some partition checksums are temporarily unavailable".to_owned(),
            ));
        }
        let mine = roots.whole(&rest);
        let is_same = theirs.sum == Some(mine.sum);
        if let Some(sum) = theirs.sum.filter(|_| self.leaves_all_to(caller.node)) {
            let gap = (!is_same).then(|| mine.sum.count.abs_diff(sum.count).max(1));
            self.replica
                .sync_progress
                .compared(caller.node, gap, cutoff, self.node.now());
        }
        if is_same && !rest.is_empty() {
            let reply = CombinedRoot {
                sum: mine.sum,
                closed: theirs.closed,
                stable: theirs.stable,
                global_stable: theirs.global_stable,
            };
            self.replica.had_the_same(
                caller.node,
                cutoff,
                mine.closed.min(theirs.closed),
                &roots.same(&rest, &reply),
            );
            self.replica.note_in_sync(caller.node, &rest, cutoff);
            let homes = rest
                .iter()
                .map(|home| (*home, HomeDifference::default()))
                .collect();
            let summary = SessionSummary {
                peer: caller.node,
                cutoff,
                complete: true,
                is_contradicted: false,
                homes,
            };
            self.replica.compared(&summary, began);
            // If both nodes start sessions, the one with the smaller id continues for both.
            if caller.node < self.node.id {
                self.progress_with(caller.node);
            }
        }
        let sums = self.replica.health.frontier(|frontier| {
            let sum = |(home, since): (&Home, &Stamp)| {
                Some(HomeSum {
                    home: *home,
                    sum: *roots.sums.get(home)?,
                    stable: roots.stable.get(home).copied(),
                    settled: frontier.settled(*home),
                    since: *since,
                })
            };
            since.iter().filter_map(sum).collect()
        });
        Ok(SyncReply::Sums {
            whole: compared(&mine, !is_same),
            sums,
        })
    }

    /// Computes the digests of the sixteen children of each time span. Sums a few partitions at a
    /// time, pausing after each step. Concurrent callers take turns.
    pub(crate) async fn children(
        &self,
        homes: BTreeSet<Home>,
        spans: Vec<TimeSpan>,
        cutoff: Stamp,
    ) -> Result<Vec<[SpanDigest; TimeSpan::CHILDREN]>, CallError> {
        let mut sums = vec![[SetSum::ZERO; TimeSpan::CHILDREN]; spans.len()];
        let homes = Vec::from_iter(homes);
        let in_time = self.node.now() + RESTS_FOR;
        for some in homes.chunks(HOMES_AT_ONCE) {
            let some = some.iter().copied().collect();
            let asked = spans.clone();
            let _turn = if self.node.now() < in_time {
                Some(self.sessions.summing.lock().await)
            } else {
                None
            };
            let began = self.node.clock.monotonic();
            let read = self
                .node
                .store
                .read(move |reader| reader.children(&some, &asked, cutoff))
                .await;
            let added = read.map_err(broken)?.map_err(broken)?;
            sums.iter_mut()
                .flatten()
                .zip(added.into_iter().flatten())
                .for_each(|(sum, more)| *sum = sum.plus(more));
            if self.node.now() < in_time {
                self.rest(BackgroundWork::Comparison, began).await;
            }
        }
        let key = self.node.store.reader().set_key();
        let digests = |(span, sums): (&TimeSpan, [SetSum; TimeSpan::CHILDREN])| {
            let mut digests = [SpanDigest::NOTHING; TimeSpan::CHILDREN];
            for ((child, sum), digest) in span.children().zip(sums).zip(&mut digests) {
                *digest = child.digest(&key, sum);
            }
            digests
        };
        Ok(spans.iter().zip(sums).map(digests).collect())
    }

    /// Infers from a request which phase the peer's session has reached, and records it.
    fn note_turn(&self, peer: NodeId, question: &SyncQuestion) {
        let mut turns = lock(&self.sessions.turns);
        match question {
            SyncQuestion::Sums { .. } => turns.compares(peer),
            SyncQuestion::Children(..) | SyncQuestion::Items(..) | SyncQuestion::Symbols(..) => {
                // If both began at once, the node with the smaller id goes first.
                if peer < self.node.id {
                    turns.searches(peer, self.node.now());
                }
            }
            // Transfers are recorded only after they succeed.
            SyncQuestion::Records(_) | SyncQuestion::Run(..) | SyncQuestion::Give(..) => {}
        }
    }

    /// Records that the peer's sessions are repairing both nodes.
    fn progress_with(&self, peer: NodeId) {
        if self.leaves_all_to(peer) {
            self.sessions.note_compared_by(peer);
        }
    }

    /// Whether the anti-entropy sessions that `peer` starts repair this node too. They do not if
    /// any shared partition is compared separately: each node repairs its own copy of such a
    /// partition in its own sessions.
    pub(crate) fn leaves_all_to(&self, peer: NodeId) -> bool {
        self.node
            .table()
            .is_some_and(|table| SharedHomes::of(&table, self.node.id, peer).apart.is_empty())
    }

    /// Notes that a peer has fetched records.
    fn gave(&self, peer: NodeId, reply: &SyncReply) {
        if let SyncReply::Records(_, bodies, _)
        | SyncReply::Run {
            records: bodies, ..
        } = reply
        {
            self.replica.sync_progress.moved(
                peer,
                load_of(bodies.iter().map(|body| body.archive.len())),
                self.node.now(),
            );
            lock(&self.sessions.turns).moves(peer, self.node.now());
            self.progress_with(peer);
        }
    }
}

/// Converts the combined checksum of the partitions at rest to its wire form.
pub(crate) fn compared(whole: &CombinedRoot, with_sum: bool) -> RestingSums {
    let CombinedRoot {
        sum,
        closed,
        stable,
        global_stable,
    } = *whole;
    RestingSums {
        sum: with_sum.then_some(sum),
        closed,
        stable,
        global_stable,
    }
}

/// Decodes a peer's checksums: the combined one for partitions at rest, and the individual ones. A
/// peer omits the combined checksum if it equals `mine`, which was in the request.
pub(crate) fn received(
    whole: RestingSums,
    sums: Vec<HomeSum>,
    mine: &CombinedRoot,
) -> (CombinedRoot, HomeRoots) {
    let RestingSums {
        sum,
        closed,
        stable,
        global_stable,
    } = whole;
    let mut apart = HomeRoots {
        closed,
        ..HomeRoots::default()
    };
    for HomeSum {
        home,
        sum,
        since: _,
        stable,
        settled,
    } in sums
    {
        apart.sums.insert(home, sum);
        apart.stable.extend(stable.map(|stable| (home, stable)));
        apart.settled.extend(settled.map(|settled| (home, settled)));
    }
    (
        CombinedRoot {
            sum: sum.unwrap_or(mine.sum),
            closed,
            stable,
            global_stable,
        },
        apart,
    )
}

/// Lists the elements in each time span, or returns `None` if they do not fit in one response.
pub(crate) fn items(
    reader: &StoreReader,
    homes: &BTreeSet<Home>,
    spans: &[TimeSpan],
    cutoff: Stamp,
) -> Result<Option<Vec<Vec<SketchItem>>>, ReadError> {
    let key = reader.sketch_key();
    let mut left = COMPARED_ITEMS_MAX;
    let mut all = Vec::with_capacity(spans.len());
    for span in spans {
        let mut items = Vec::new();
        for home in homes {
            let found = reader.elements_in(*home, *span, None, cutoff, left + 1)?;
            if found.len() > left {
                return Ok(None);
            }
            left -= found.len();
            items.extend(found.iter().map(|element| item(&key, *home, element)));
        }
        items.sort_unstable();
        all.push(items);
    }
    Ok(Some(all))
}

fn item(key: &SketchKey, home: Home, element: &HomeElement) -> SketchItem {
    SketchItem::of(key, home, element.stamp, element.leaf)
}

/// Reads the records that the sketch items identify, as many as fit in one response.
fn records(reader: &StoreReader, items: &[SketchItem]) -> Result<SyncReply, ReadError> {
    let mut found = Vec::new();
    let mut records = Vec::new();
    let mut erased = Vec::new();
    let mut bytes = 0;
    for element in reader.find(items)? {
        let record = element.map(|element| reader.get(&element.id)).transpose()?;
        if let Some(IdLookup::Erased(erasure)) = &record {
            erased.push(*erasure);
        }
        let record = record.and_then(|found| match found {
            IdLookup::Found(record) => Some(node_transport::rpc::encoding::to_body(&record)),
            IdLookup::Erased(_) | IdLookup::Absent | IdLookup::Damaged(_) => None,
        });
        bytes += record.as_ref().map_or(0, UnnamedRecord::weight);
        if bytes > RUN_BYTES && !records.is_empty() {
            break;
        }
        found.push(record.is_some());
        records.extend(record);
    }
    Ok(SyncReply::Records(found, records, erased))
}

/// Reads a time span's records, starting after `after`, as many as fit in one response.
fn run(
    reader: &StoreReader,
    homes: &BTreeSet<Home>,
    (span, cutoff): (TimeSpan, Stamp),
    after: Option<WirePlace>,
) -> Result<SyncReply, ReadError> {
    let mut records = Vec::new();
    let mut erased = Vec::new();
    let mut bytes = 0;
    let mut damaged = 0;
    let mut last = after;
    for home in homes
        .iter()
        .filter(|home| after.is_none_or(|(first, _, _)| **home >= first))
    {
        let mut place = after
            .filter(|(first, _, _)| first == home)
            .map(|(_, stamp, id)| (stamp, id));
        loop {
            let elements = reader.elements_in(
                *home,
                span,
                place,
                cutoff,
                ELEMENTS_AT_ONCE.min(STORE_RECORDS_MAX),
            )?;
            for element in &elements {
                match reader.get(&element.id)? {
                    IdLookup::Found(record) => {
                        let record = node_transport::rpc::encoding::to_body(&record);
                        bytes += record.weight();
                        if !records.is_empty()
                            && (bytes > RUN_BYTES || records.len() == STORE_RECORDS_MAX)
                        {
                            return Ok(SyncReply::Run {
                                records,
                                next: last,
                                damaged,
                                erased,
                            });
                        }
                        records.push(record);
                    }
                    IdLookup::Damaged(_) => damaged += 1,
                    IdLookup::Erased(_) if erased.len() == STORE_RECORDS_MAX => {
                        return Ok(SyncReply::Run {
                            records,
                            next: last,
                            damaged,
                            erased,
                        });
                    }
                    IdLookup::Erased(erasure) => {
                        erased.push(erasure);
                    }
                    IdLookup::Absent => {}
                }
                last = Some((*home, element.stamp, element.id));
            }
            let Some(end) = elements.last() else { break };
            place = Some((end.stamp, end.id));
        }
    }
    Ok(SyncReply::Run {
        records,
        next: None,
        damaged,
        erased,
    })
}
