//! Sends a node its missing records while a query waits. Hints and anti-entropy would deliver them
//! too, but take seconds and do not signal completion.

use crate::replica::LocalReplica;
use crate::replica::records::own_refusal;
use ::cluster::placement::homes;
use ::cluster::timing::HINT_CALL_DEADLINE;
use ::cluster::{NodeId, TableEpoch};
use model::{Home, RecordId, Stamp};
use node_transport::rpc::{CallError, encoding};
use proto::{ConfirmRequest, StoreVerdict, SupplyReply, SupplyRequest, WireRecord};
use std::collections::{BTreeMap, BTreeSet};
use storage::store::{IdLookup, ReadError, StoreReader};
use tokio::time::timeout;

/// Maximum number of records checked when another node's missing records are sent to it for a
/// waiting query.
const COMPARED_MAX: usize = 100_000;
/// Maximum number of record ids in one call that asks the receiving node which records it already
/// holds.
const CONFIRMED_AT_ONCE: usize = 1_024;
/// How many records are sent in one call.
const SENT_AT_ONCE: usize = 64;

impl LocalReplica {
    /// Asks `node`, which may be this node, to send the request's target the records that the
    /// target lacks.
    pub(crate) async fn supply_from(
        &self,
        node: NodeId,
        request: SupplyRequest,
    ) -> Result<SupplyReply, CallError> {
        let deadline = self.node.settings.read_deadline;
        if node == self.node.id {
            let supplied = timeout(deadline, self.supply(self.node.epoch(), request)).await;
            return supplied.unwrap_or(Err(CallError::Deadline));
        }
        self.node.finish_learning();
        self.node.peers.supply(node, request, deadline).await
    }

    /// Sends the request's target all records in the requested range that it lacks, under the table
    /// of `epoch`. Returns once it has stored them.
    pub(crate) async fn supply(
        &self,
        epoch: TableEpoch,
        request: SupplyRequest,
    ) -> Result<SupplyReply, CallError> {
        let target = NodeId(request.target);
        let stable_at = self.stable_at(&request.homes);
        // All readers are identical up to a stable time, even if the target does not know it yet.
        let mut agreed = self.stable_by_home(&request.homes.iter().collect());
        let state = self.node.control_state();
        agreed.retain(|home, _| state.table().is_some_and(|it| it.reads(target, *home)));
        let ids = self.read(move |reader| ids_in_question(reader, &request, &agreed));
        for ids in ids.await.map_err(own_refusal)?.chunks(CONFIRMED_AT_ONCE) {
            let confirmed = self.confirm_at(target, ids).await?;
            let lacking = Vec::from_iter(ids.iter().copied().filter(|id| !confirmed.contains(id)));
            for some in lacking.chunks(SENT_AT_ONCE) {
                self.send_by_id(target, epoch, some.to_vec()).await?;
            }
        }
        Ok(SupplyReply { stable_at })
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

/// Lists the records that the target may lack, skipping those up to their partition's `agreed`
/// time.
fn ids_in_question(
    reader: &StoreReader,
    request: &SupplyRequest,
    agreed: &BTreeMap<Home, Stamp>,
) -> Result<Vec<RecordId>, ReadError> {
    // Hints first: one that is delivered meanwhile becomes an ordinary record.
    let others = homes()
        .filter(|home| !request.homes.contains(*home))
        .collect();
    let (hints, _) = reader.hint_places(None, COMPARED_MAX, &others)?;
    let mut ids = Vec::from_iter(hints.into_iter().map(|(_, id)| id));
    for home in request.homes.iter() {
        let after = agreed
            .get(&home)
            .map_or(request.after, |it| request.after.max(*it));
        let room = COMPARED_MAX - ids.len();
        if after < request.until && room > 0 {
            let after = (after, RecordId([u8::MAX; RecordId::LENGTH]));
            let elements = reader.elements(home, Some(after), request.until, room)?;
            ids.extend(elements.iter().map(|element| element.id));
        }
    }
    match ids.len() < COMPARED_MAX {
        true => Ok(ids),
        false => Err(ReadError::TooMany(COMPARED_MAX)),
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
