//! Sends a node its missing records while a query waits. Hints and anti-entropy would deliver them
//! too, but take seconds and do not signal completion.

use crate::replica::LocalReplica;
use crate::replica::records::own_refusal;
use ::cluster::placement::homes;
use ::cluster::replication::arrivals::ArrivalCount;
use ::cluster::timing::HINT_CALL_DEADLINE;
use ::cluster::{NodeId, TableEpoch};
use host::lock;
use model::{Home, RecordId, Stamp};
use node_transport::rpc::{CallError, encoding};
use proto::{ConfirmRequest, StoreVerdict, SupplyReply, SupplyRequest, WireRecord};
use std::collections::BTreeSet;
use std::time::Duration;
use storage::store::{IdLookup, ReadError, StoreReader};
use tokio::time::timeout;

/// Maximum number of a partition's records that are checked for a waiting query.
const COMPARED_MAX: usize = 250_000;
/// Maximum number of record ids in one call that asks the receiving node which records it already
/// holds.
const CONFIRMED_AT_ONCE: usize = 1_024;
/// How many records are sent in one call.
const SENT_AT_ONCE: usize = 64;

/// The bounds on the records that a target may lack in one partition.
struct HomeDoubt {
    home: Home,
    /// The target has all records up to this stamp, except for hints.
    after: Stamp,
    until: Stamp,
    arrived: ArrivalCount,
    /// The records that arrived since the target was last supplied, if they are known.
    recent: Option<Vec<RecordId>>,
}

/// The records that a target may lack in some partitions.
struct DoubtedRecords {
    ids: Vec<RecordId>,
    listed: Vec<HomeDoubt>,
    /// The partitions that are left for the next round.
    rest: Vec<HomeDoubt>,
}

impl LocalReplica {
    /// Notes records that were just stored here, before their sender learns of it.
    pub(super) fn note_arrivals(&self, records: impl Iterator<Item = (Home, RecordId)>) {
        let mut arrivals = lock(&self.arrivals);
        for (home, id) in records {
            arrivals.note(home, id);
        }
    }

    /// Asks `node`, which may be this node, to send the request's target the records that the
    /// target lacks.
    pub(crate) async fn supply_from(
        &self,
        node: NodeId,
        request: SupplyRequest,
        deadline: Duration,
    ) -> Result<SupplyReply, CallError> {
        if node == self.node.id {
            let supplied = timeout(deadline, self.supply(self.node.epoch(), request)).await;
            return supplied.unwrap_or(Err(CallError::Deadline));
        }
        self.node.finish_learning();
        self.node.peers.supply(node, request, deadline).await
    }

    /// Sends the request's target all records in the requested range that it lacks, under the table
    /// of `epoch`. Returns once it has stored them. After a timeout, the next call skips the
    /// partitions that were finished.
    pub(crate) async fn supply(
        &self,
        epoch: TableEpoch,
        request: SupplyRequest,
    ) -> Result<SupplyReply, CallError> {
        let target = NodeId(request.target);
        let stable_at = self.stable_at(&request.homes);
        let mut doubts = self.doubts(&request);
        while !doubts.is_empty() {
            let doubted = self.read(move |reader| doubted_records(reader, doubts));
            let DoubtedRecords { ids, listed, rest } = doubted.await.map_err(own_refusal)?;
            for ids in ids.chunks(CONFIRMED_AT_ONCE) {
                let confirmed = self.confirm_at(target, ids).await?;
                let lacking = ids.iter().copied().filter(|id| !confirmed.contains(id));
                let lacking = Vec::from_iter(lacking);
                for some in lacking.chunks(SENT_AT_ONCE) {
                    self.send_by_id(target, epoch, some.to_vec()).await?;
                }
            }
            for doubt in listed.iter().filter(|doubt| doubt.until == Stamp::MAX) {
                lock(&self.arrivals).note_supplied(target, doubt.home, doubt.arrived);
            }
            doubts = rest;
        }
        let latest = self.node.store.last_stamp();
        Ok(SupplyReply { stable_at, latest })
    }

    /// Returns the requested partitions in which the target may lack records of this node.
    fn doubts(&self, request: &SupplyRequest) -> Vec<HomeDoubt> {
        let target = NodeId(request.target);
        // All readers are identical up to a stable time, even if the target does not know it yet.
        let mut agreed = self.stable_by_home(&request.homes.iter().collect());
        let state = self.node.control_state();
        agreed.retain(|home, _| state.table().is_some_and(|it| it.reads(target, *home)));
        let arrivals = lock(&self.arrivals);
        let doubt = |home| HomeDoubt {
            home,
            after: (agreed.get(&home)).map_or(request.after, |it| request.after.max(*it)),
            until: request.until,
            arrived: arrivals.count(home),
            recent: arrivals.since_supplied(target, home),
        };
        let is_open = |doubt: &HomeDoubt| doubt.recent.as_ref().is_none_or(|ids| !ids.is_empty());
        request.homes.iter().map(doubt).filter(is_open).collect()
    }

    /// Returns the ids among `ids` that `node` holds durably as an owner.
    pub(crate) async fn confirm_at(
        &self,
        node: NodeId,
        ids: &[RecordId],
    ) -> Result<BTreeSet<RecordId>, CallError> {
        let asked = ids.to_vec();
        let synced = if node == self.node.id {
            let read = self.read(move |reader| synced(reader, &asked));
            read.await.map_err(own_refusal)?
        } else {
            let request = ConfirmRequest::unsigned(asked);
            let reply = self.node.peers.confirm(node, request, HINT_CALL_DEADLINE);
            reply.await?.synced
        };
        let answers = ids.iter().zip(synced);
        Ok(answers
            .filter_map(|(id, is_synced)| is_synced.then_some(*id))
            .collect())
    }

    async fn send_by_id(
        &self,
        target: NodeId,
        epoch: TableEpoch,
        ids: Vec<RecordId>,
    ) -> Result<(), CallError> {
        let records = self.read(move |reader| records(reader, &ids)).await;
        let damaged = || CallError::Refused("a record is damaged on the sender's disk".to_owned());
        let records = records.map_err(own_refusal)?.ok_or_else(damaged)?;
        if records.is_empty() {
            return Ok(());
        }
        let stored = self.store_at_owner(target, epoch, records, HINT_CALL_DEADLINE);
        let why = match stored.await {
            Ok(reply) if reply.verdicts.iter().all(StoreVerdict::is_synced) => return Ok(()),
            Ok(_) => "a record was rejected".to_owned(),
            Err(CallError::Refused(why)) => why,
            Err(error) => return Err(error),
        };
        Err(CallError::Refused(format!(
            "node {target} cannot store the records: {why}"
        )))
    }
}

/// Returns, for each id, whether this node holds the record durably as an owner or has its
/// tombstone.
pub(crate) fn synced(reader: &StoreReader, ids: &[RecordId]) -> Result<Vec<bool>, ReadError> {
    let has = |id| {
        Ok(!matches!(
            reader.get(id)?,
            IdLookup::Absent | IdLookup::Damaged(_)
        ))
    };
    ids.iter().map(has).collect()
}

/// Lists the records that the target may lack, in as many partitions as fill a call.
fn doubted_records(
    reader: &StoreReader,
    mut rest: Vec<HomeDoubt>,
) -> Result<DoubtedRecords, ReadError> {
    let hinted = reader.hints_by_home();
    let mut ids = Vec::new();
    let mut listed = Vec::new();
    while ids.len() < CONFIRMED_AT_ONCE
        && let Some(doubt) = rest.pop()
    {
        ids.extend(doubt.ids(reader, hinted.contains_key(&doubt.home))?);
        listed.push(doubt);
    }
    Ok(DoubtedRecords { ids, listed, rest })
}

impl HomeDoubt {
    /// Lists the hints and the records in the time span, or the recent arrivals if they are fewer.
    fn ids(&self, reader: &StoreReader, has_hints: bool) -> Result<Vec<RecordId>, ReadError> {
        let limit = self.recent.as_ref().map_or(COMPARED_MAX, Vec::len);
        let mut ids = Vec::new();
        // Hints first: one that is delivered meanwhile becomes an ordinary record.
        if has_hints {
            let others = homes().filter(|home| *home != self.home).collect();
            let (hints, _) = reader.hint_places(None, limit, &others)?;
            ids.extend(hints.into_iter().map(|(_, id)| id));
        }
        let room = limit - ids.len();
        if self.after < self.until && room > 0 {
            let after = (self.after, RecordId([u8::MAX; RecordId::LENGTH]));
            let elements = reader.elements(self.home, Some(after), self.until, room)?;
            ids.extend(elements.iter().map(|element| element.id));
        }
        match ids.len() < limit {
            true => Ok(ids),
            false => self.recent.clone().ok_or(ReadError::TooMany(COMPARED_MAX)),
        }
    }
}

/// Reads records for sending, skipping any that were erased or delivered meanwhile. Returns `None`
/// if one is damaged.
fn records(reader: &StoreReader, ids: &[RecordId]) -> Result<Option<Vec<WireRecord>>, ReadError> {
    let mut records = Vec::with_capacity(ids.len());
    for id in ids {
        let record = match reader.get(id)? {
            IdLookup::Found(record) => Some(record),
            IdLookup::Absent => reader.hint(id)?,
            IdLookup::Erased(_) => None,
            IdLookup::Damaged(_) => return Ok(None),
        };
        records.extend(record.as_ref().map(encoding::to_wire));
    }
    Ok(Some(records))
}
