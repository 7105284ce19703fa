//! Sends records between two nodes that compare their copies: they are fetched from the node that
//! has them, or given to the node that lacks them.
//!
//! The receiver sets the pace, and the sender waits for it. No more than one page is in flight.

use crate::anti_entropy::steering::PAUSED;
use crate::anti_entropy::{AntiEntropy, broken};
use crate::replica::records::own_refusal;
use ::cluster::anti_entropy::peer_sync::TransferLoad;
use ::cluster::anti_entropy::question::WantedRecords;
use ::cluster::anti_entropy::session::{SessionPurpose, TransferResult};
use ::cluster::anti_entropy::{HomeDifference, SharedHomes};
use ::cluster::frontier::RecordAdmission;
use ::cluster::throttle::{StoredStep, rest_percent};
use ::cluster::timing::{BODIES_DEADLINE, COMPARISON_DEADLINE, REPAIR_TURN_LASTS};
use ::cluster::{NodeId, TableEpoch};
use host::lock;
use model::sketch::SketchItem;
use model::tree::TimeSpan;
use model::{ErasedRecord, Home, RecordId, Stamp};
use node_transport::rpc::{CallError, SyncStream};
use proto::{
    BodiesRequest, CallRefusal, FoundState, StoreRequest, StoreVerdict, SyncQuestion, SyncReply,
    SyncRequest, UnnamedRecord, WireRecord,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use storage::store::{HomeElement, IdLookup, ReadError, RecordSource, StoreReader};

/// About how many bytes of records are sent at once.
pub(crate) const RUN_BYTES: usize = 64 << 10;
/// How many records one request asks for. That many typical records fit in the response, so none
/// has to be requested twice.
const NAMED_AT_ONCE: usize = 48;
/// How many records are stored in one step on a node that has clients. Their writes may have to
/// wait for a step on each owner.
const STORED_AT_ONCE: usize = 16;
/// How many records are stored in one step when a single node is taking over partitions, so that a
/// write waits for at most one step. Also the step size for reading records to send.
const STORED_AT_ONCE_ALONE: usize = 32;
const _: () = assert!(NAMED_AT_ONCE <= proto::limits::NAMED_ITEMS_MAX);

/// The outcome for one record that another node sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReceivedRecord {
    pub(crate) id: RecordId,
    home: Home,
    stamp: Stamp,
    /// The record is durable on this node, or known to be erased.
    pub(crate) synced: bool,
    /// This node already had the record.
    pub(crate) known: bool,
    /// The record is invalid, so no node would accept it.
    pub(crate) refused: bool,
}

/// The partitions and time range that a transfer covers.
pub(crate) struct TransferTopic<'a> {
    pub(crate) shared: &'a SharedHomes,
    pub(crate) cutoff: Stamp,
    /// For each partition, the stamp up to which a joining owner must match the peer exactly.
    pub(crate) settled: &'a BTreeMap<Home, Stamp>,
    pub(crate) purpose: SessionPurpose,
}

impl TransferTopic<'_> {
    /// Whether the peer is given a partition's records, and not only its tombstones.
    fn gives_records_of(&self, home: Home) -> bool {
        self.purpose == SessionPurpose::HandOver || !self.shared.apart.contains(&home)
    }
}

impl AntiEntropy {
    /// Periodically samples write latency, both while partitions are moving and while none are.
    pub(crate) fn look_at_delay(&self) {
        let now = self.node.now();
        let mut delay = lock(&self.sessions.delay);
        if delay.is_due(now) {
            let is_moving = self.node.table().is_some_and(|table| table.takers() > 0);
            delay.look(self.node.store.metrics().writes(), is_moving, now);
        }
    }

    /// Stores records received from a peer in small batches, pausing after each.
    pub(crate) async fn take_over(
        &self,
        (peer, settled): (NodeId, Option<&BTreeMap<Home, Stamp>>),
        epoch: TableEpoch,
        records: Vec<WireRecord>,
    ) -> Result<Vec<ReceivedRecord>, CallRefusal> {
        if self.prefers_own_zone_to(peer) {
            return Err(CallRefusal::Overloaded(REPAIR_TURN_LASTS.0));
        }
        let source = |record: &WireRecord| {
            let settled = settled.and_then(|settled| settled.get(&record.home).copied());
            match self
                .replica
                .health
                .frontier(|frontier| frontier.take(peer, record.home, settled))
            {
                RecordAdmission::Merge { settled } => RecordSource::Owner { settled },
                RecordAdmission::Follow { until } => RecordSource::Followed { until },
                RecordAdmission::AsFromAnyone => {
                    #[cfg(feature = "planted")]
                    planted::reached(planted::Decision::TakenAsFromAnyone);
                    RecordSource::Other
                }
            }
        };
        let (takers, missing) = self
            .node
            .table()
            .map_or((0, false), |table| (table.takers(), table.lacks_copies()));
        // A drain can go slowly, whereas a node that joins or returns is urgent.
        let is_drain = takers > 1 && !missing;
        let mut taken = Vec::with_capacity(records.len());
        let mut bytes_taken = 0;
        // A node that takes over partitions may have no clients yet, but the senders do.
        let is_unhindered = takers == 0 && self.node.store.state.is_idle();
        let at_once = match takers {
            _ if is_unhindered => records.len(),
            1 => STORED_AT_ONCE_ALONE,
            _ => STORED_AT_ONCE,
        };
        let mut records = records.into_iter().peekable();
        while records.peek().is_some() {
            let records: Vec<_> = records.by_ref().take(at_once).collect();
            let sources = records.iter().map(source).collect();
            let places: Vec<_> = records
                .iter()
                .map(|record| (record.id, record.home, record.stamp))
                .collect();
            let bytes = records
                .iter()
                .map(|record| record.archive.len() as u64)
                .sum();
            bytes_taken += bytes;
            let began = self.node.clock.monotonic();
            let request = StoreRequest {
                role: model::StoreRole::Owned,
                records,
            };
            let stored = self
                .replica
                .store_here(epoch, request, Some(sources))
                .await?;
            if (stored.verdicts.iter()).any(|it| matches!(it, StoreVerdict::Created(_))) {
                self.note_supplied_by(peer);
            }
            let of = |((id, home, stamp), verdict): ((RecordId, Home, Stamp), StoreVerdict)| {
                ReceivedRecord {
                    id,
                    home,
                    stamp,
                    synced: verdict.is_synced(),
                    known: matches!(verdict, StoreVerdict::Exists(_)),
                    refused: matches!(verdict, StoreVerdict::Refused(_)),
                }
            };
            taken.extend(places.into_iter().zip(stored.verdicts).map(of));
            let took = self.node.clock.monotonic().saturating_sub(began);
            let now = self.node.now();
            let longer_percent = if is_drain {
                lock(&self.sessions.delay).rests_percent()
            } else {
                100
            };
            let rest_percent = match is_unhindered {
                true => 0,
                false => rest_percent(takers, missing) * longer_percent / 100,
            };
            let free_at = self.sessions.take(
                StoredStep {
                    bytes,
                    took,
                    rest_percent,
                },
                now,
            );
            if free_at > now {
                self.node.sleep_until(Some(free_at)).await;
            }
        }
        let refused = taken.iter().filter(|taken| taken.refused).count();
        if refused > 0 {
            tracing::warn!(%peer, refused, "peer sent malformed or unsigned records");
        }
        self.replica.sync_progress.moved(
            peer,
            TransferLoad {
                records: taken.len() as u64,
                bytes: bytes_taken,
            },
            self.node.now(),
        );
        let metrics = self.node.store.metrics();
        metrics.repairs.bodies.inc_by(taken.len() as u64);
        metrics.repairs.refused_bodies.inc_by(refused as u64);
        metrics
            .repairs
            .needless_bodies
            .inc_by(taken.iter().filter(|taken| taken.known).count() as u64);
        Ok(taken)
    }

    /// Stores tombstones of records that were erased before this node received them. This blocks
    /// their ids for ever and makes the owners' sets equal. Copies that this node already holds
    /// stay. Returns how many of the tombstones are for partitions that it keeps.
    pub(crate) async fn take_erased(
        &self,
        epoch: TableEpoch,
        erased: Vec<ErasedRecord>,
    ) -> Result<u64, CallRefusal> {
        if erased.is_empty() {
            return Ok(0);
        }
        let _under_way = self.replica.must_match_epoch(epoch)?;
        let latest = self.node.ahead_of(self.node.stamp_now());
        let is_ours =
            |erasure: &&ErasedRecord| self.node.keeps(erasure.home) && erasure.stamp <= latest;
        let ours: Vec<_> = erased.iter().filter(is_ours).copied().collect();
        self.replica
            .changed(ours.iter().map(|erasure| erasure.home));
        let count = ours.len() as u64;
        let taken = self.node.store.take_erasures(ours).await;
        taken.map_err(|error| CallRefusal::Refused(error.to_string()))?;
        Ok(count)
    }

    /// Fetches records that are damaged here from a peer, by their ids. Records that the peer does
    /// not hold intact are left for another peer.
    pub(crate) async fn take_by_id(
        &self,
        peer: NodeId,
        epoch: TableEpoch,
        ids: BTreeSet<RecordId>,
    ) -> Result<BTreeSet<RecordId>, CallError> {
        let request = BodiesRequest {
            ids: ids.into_iter().collect(),
        };
        let mut pages = self
            .node
            .peers
            .bodies(peer, request, BODIES_DEADLINE)
            .await?;
        let mut here = BTreeSet::new();
        while let Some(page) = pages.next().await? {
            let records = page
                .found
                .into_iter()
                .filter_map(|found| match found.state {
                    FoundState::Held(held) if !held.hint => Some(held.record),
                    FoundState::Held(_)
                    | FoundState::Erased(_)
                    | FoundState::Absent
                    | FoundState::Damaged => None,
                });
            let taken = self
                .take_over((peer, None), epoch, records.collect())
                .await
                .map_err(own_refusal)?;
            here.extend(
                taken
                    .into_iter()
                    .filter(|taken| taken.synced)
                    .map(|taken| taken.id),
            );
        }
        Ok(here)
    }

    /// Fetches the wanted records from a peer, and stores them.
    pub(crate) async fn fetch_wanted(
        &self,
        with: (NodeId, &mut SyncStream),
        topic: &TransferTopic<'_>,
        wants: Vec<WantedRecords>,
    ) -> Result<TransferResult, CallError> {
        let (peer, conversation) = with;
        let mut moved = TransferResult::default();
        let mut items = Vec::new();
        let epoch = conversation.epoch();
        for want in wants {
            let (range, span) = match want {
                WantedRecords::One(item) => {
                    items.push(item);
                    continue;
                }
                WantedRecords::All(range, span, _) => (range, span),
            };
            let mut after = None;
            loop {
                let reply = self
                    .ask(
                        peer,
                        conversation,
                        topic.cutoff,
                        SyncQuestion::Run(range, span, after),
                    )
                    .await?;
                let SyncReply::Run {
                    records,
                    next,
                    damaged,
                    erased,
                } = reply
                else {
                    return Err(no_answer());
                };
                let taken = self.take_erased(epoch, erased).await.map_err(own_refusal)?;
                let brings_erased = taken > 0;
                moved.synced += taken;
                let taken = self
                    .take_over((peer, Some(topic.settled)), epoch, with_names(records))
                    .await;
                let brings = brings_erased
                    || taken
                        .as_ref()
                        .is_ok_and(|taken| taken.iter().any(|taken| !taken.refused));
                self.stored(&mut moved, taken)?;
                let home = topic
                    .shared
                    .within(range)
                    .first()
                    .copied()
                    .unwrap_or(range.first());
                moved
                    .left
                    .entry(home)
                    .or_default()
                    .add_others(damaged, span.first());
                match next {
                    // A peer that does not advance, or sends no valid record, would go on for ever.
                    Some(next) if Some(next) <= after || !brings => return Err(no_answer()),
                    Some(next) => after = Some(next),
                    None => break,
                }
            }
        }
        while !items.is_empty() {
            let named: Vec<SketchItem> = items.iter().copied().take(NAMED_AT_ONCE).collect();
            let reply = self
                .ask(
                    peer,
                    conversation,
                    topic.cutoff,
                    SyncQuestion::Records(named),
                )
                .await?;
            let SyncReply::Records(found, records, erased) = reply else {
                return Err(no_answer());
            };
            if found.is_empty() || found.len() > items.len() {
                return Err(no_answer());
            }
            let mut gone: Vec<_> = erased
                .iter()
                .map(|erasure| (erasure.home, erasure.stamp.ms()))
                .collect();
            moved.synced += self.take_erased(epoch, erased).await.map_err(own_refusal)?;
            for (item, found) in items.drain(..found.len()).zip(found) {
                let place = gone
                    .iter()
                    .position(|place| !found && *place == (item.home(), item.ms()));
                if let Some(place) = place {
                    gone.swap_remove(place);
                    continue;
                }
                let since = Stamp::new(item.ms(), 0).unwrap_or(Stamp::MAX);
                moved
                    .left
                    .entry(item.home())
                    .or_default()
                    .add_others(u64::from(!found), since);
            }
            self.stored(
                &mut moved,
                self.take_over((peer, Some(topic.settled)), epoch, with_names(records))
                    .await,
            )?;
        }
        moved.left.retain(|_, missing| missing.count() > 0);
        Ok(moved)
    }

    fn stored(
        &self,
        moved: &mut TransferResult,
        taken: Result<Vec<ReceivedRecord>, CallRefusal>,
    ) -> Result<(), CallError> {
        for taken in taken.map_err(own_refusal)? {
            moved.synced += u64::from(taken.synced);
            moved.needless += u64::from(taken.known);
            if !taken.synced {
                moved
                    .left
                    .entry(taken.home)
                    .or_default()
                    .add(taken.id, taken.stamp);
            }
        }
        Ok(())
    }

    /// Sends a peer the records that it lacks, and tombstones for those that were erased here.
    pub(crate) async fn give_wanted(
        &self,
        with: (NodeId, &mut SyncStream),
        topic: &TransferTopic<'_>,
        wants: Vec<WantedRecords>,
    ) -> Result<TransferResult, CallError> {
        let (peer, conversation) = with;
        let mut moved = TransferResult::default();
        self.note_lacking(peer, topic, &wants);
        let mut places = places(topic.shared, wants);
        let mut erased = Vec::new();
        while let Some(place) = places.pop_front() {
            let cutoff = topic.cutoff;
            let read = self
                .node
                .store
                .read(move |reader| page(reader, cutoff, place))
                .await;
            let (found, next) = read.map_err(broken)?.map_err(broken)?;
            next.into_iter().for_each(|next| places.push_front(next));
            let mut records = Vec::with_capacity(found.len());
            for (home, element, found) in found {
                match found {
                    IdLookup::Found(record) if topic.gives_records_of(home) => {
                        records.push(node_transport::rpc::encoding::to_wire(&record))
                    }
                    IdLookup::Found(_) | IdLookup::Damaged(_) => moved
                        .left
                        .entry(home)
                        .or_default()
                        .add(element.id, element.stamp),
                    IdLookup::Erased(erasure) => {
                        erased.push(erasure);
                    }
                    IdLookup::Absent => {}
                }
            }
            while !records.is_empty() {
                let rest = records.split_off(fitting(&records));
                self.give_some(
                    (peer, &mut *conversation),
                    cutoff,
                    std::mem::replace(&mut records, rest),
                    &mut moved,
                )
                .await?;
            }
        }
        if !self.node.reports.takes_erasures(peer, self.node.now()) {
            erased.clear();
        }
        for some in erased.chunks(proto::limits::STORE_RECORDS_MAX) {
            let question = SyncQuestion::Give(Vec::new(), some.to_vec());
            self.ask(peer, conversation, topic.cutoff, question).await?;
            moved.synced += some.len() as u64;
        }
        Ok(moved)
    }

    async fn give_some(
        &self,
        (peer, conversation): (NodeId, &mut SyncStream),
        cutoff: Stamp,
        records: Vec<WireRecord>,
        moved: &mut TransferResult,
    ) -> Result<(), CallError> {
        let load = load_of(records.iter().map(|record| record.archive.len()));
        let sent: Vec<_> = records
            .iter()
            .map(|record| (record.id, record.home, record.stamp))
            .collect();
        let reply = self
            .ask(
                peer,
                conversation,
                cutoff,
                SyncQuestion::Give(
                    records
                        .iter()
                        .map(node_transport::rpc::encoding::without_name)
                        .collect(),
                    Vec::new(),
                ),
            )
            .await?;
        let SyncReply::Taken(verdicts) = reply else {
            return Err(no_answer());
        };
        if verdicts.len() != sent.len() {
            return Err(no_answer());
        }
        for ((id, home, stamp), (synced, known)) in sent.into_iter().zip(verdicts) {
            moved.synced += u64::from(synced);
            moved.needless += u64::from(known);
            if !synced {
                moved.left.entry(home).or_default().add(id, stamp);
            }
        }
        self.replica
            .sync_progress
            .moved(peer, load, self.node.now());
        Ok(())
    }

    /// Notes how many records a peer lacks, before they are sent. A count that spans several
    /// partitions is attributed to the first.
    fn note_lacking(&self, peer: NodeId, topic: &TransferTopic<'_>, wants: &[WantedRecords]) {
        let mut homes: BTreeMap<Home, HomeDifference> = BTreeMap::new();
        for want in wants {
            let (home, since) = match want {
                WantedRecords::One(item) => {
                    (item.home(), Stamp::new(item.ms(), 0).unwrap_or(Stamp::MAX))
                }
                WantedRecords::All(range, span, _) => (
                    topic
                        .shared
                        .within(*range)
                        .first()
                        .copied()
                        .unwrap_or(range.first()),
                    span.first(),
                ),
            };
            homes
                .entry(home)
                .or_default()
                .missing_there
                .add_others(want.count(), since);
        }
        self.replica.found_lacking(peer, topic.cutoff, homes);
    }

    /// Sends one request of a session, and counts its metadata bytes.
    pub(crate) async fn ask(
        &self,
        peer: NodeId,
        conversation: &mut SyncStream,
        cutoff: Stamp,
        question: SyncQuestion,
    ) -> Result<SyncReply, CallError> {
        if self.sessions.orders.forbid(&question) {
            return Err(CallError::Refused(PAUSED.to_owned()));
        }
        let is_quick = matches!(question, SyncQuestion::Sums { .. });
        let began = self.node.clock.monotonic();
        let answer = conversation
            .ask(SyncRequest { cutoff, question }, COMPARISON_DEADLINE)
            .await?;
        if is_quick {
            self.node
                .peers
                .took(peer, self.node.clock.monotonic().saturating_sub(began));
        }
        self.node
            .store
            .metrics()
            .repairs
            .metadata_bytes
            .inc_by(answer.bytes);
        Ok(answer.reply)
    }
}

fn with_names(bodies: Vec<UnnamedRecord>) -> Vec<WireRecord> {
    bodies
        .into_iter()
        .map(node_transport::rpc::encoding::named)
        .collect()
}

/// Totals the record count and bytes, given the length of each record's archive.
pub(crate) fn load_of(archives: impl Iterator<Item = usize>) -> TransferLoad {
    archives.fold(
        TransferLoad::default(),
        |TransferLoad { records, bytes }, length| TransferLoad {
            records: records + 1,
            bytes: bytes + length as u64,
        },
    )
}

/// Returns how many of the leading records fit in one message; at least one.
fn fitting(records: &[WireRecord]) -> usize {
    let mut bytes = 0;
    let fits = records.iter().take_while(|record| {
        bytes += record.weight();
        bytes <= RUN_BYTES
    });
    fits.count().clamp(1, records.len().max(1))
}

/// The position from which to read the next records that a peer lacks.
enum PeerCursor {
    /// The records that these sketch items identify.
    Items(Vec<SketchItem>),
    /// A partition's time span, continuing after the given element, if any.
    In(Home, TimeSpan, Option<(Stamp, RecordId)>),
}

/// Splits the wanted records into cursors that are read one by one.
fn places(shared: &SharedHomes, wants: Vec<WantedRecords>) -> VecDeque<PeerCursor> {
    let mut places = VecDeque::new();
    let mut items = Vec::new();
    for want in wants {
        match want {
            WantedRecords::One(item) => items.push(item),
            WantedRecords::All(range, span, _) => {
                places.extend(
                    shared
                        .within(range)
                        .into_iter()
                        .map(|home| PeerCursor::In(home, span, None)),
                );
            }
        }
    }
    places.extend(
        items
            .chunks(STORED_AT_ONCE_ALONE)
            .map(|items| PeerCursor::Items(items.to_vec())),
    );
    places
}

/// Set elements, each with its partition and the result of looking up its id.
type WantedElement = Vec<(Home, HomeElement, IdLookup)>;

/// Reads one batch of the wanted records, and returns the cursor of the next batch.
fn page(
    reader: &StoreReader,
    cutoff: Stamp,
    place: PeerCursor,
) -> Result<(WantedElement, Option<PeerCursor>), ReadError> {
    let (elements, next) = match place {
        PeerCursor::Items(items) => {
            let found = reader.find(&items)?;
            (
                items
                    .iter()
                    .zip(found)
                    .filter_map(|(item, found)| Some((item.home(), found?)))
                    .collect::<Vec<_>>(),
                None,
            )
        }
        PeerCursor::In(home, span, after) => {
            let found = reader.elements_in(home, span, after, cutoff, STORED_AT_ONCE_ALONE)?;
            let next = found
                .last()
                .map(|last| PeerCursor::In(home, span, Some((last.stamp, last.id))));
            (
                found.into_iter().map(|element| (home, element)).collect(),
                next,
            )
        }
    };
    let found = elements
        .into_iter()
        .map(|(home, element)| Ok((home, element, reader.get(&element.id)?)));
    Ok((found.collect::<Result<_, ReadError>>()?, next))
}

/// The error for a response that does not match its request.
pub(crate) fn no_answer() -> CallError {
    CallError::Malformed("the response does not match the request".to_owned())
}
