//! Salvage: a removed node hands its records to the members, which keep them as hints for the
//! owners. This module implements both sides.
//!
//! [`cluster::anti_entropy::salvage`] decides, and this module does the I/O. No member sends
//! requests to a removed node. That node lists the ids of its records, and sends the records that
//! some owner lacks. It deletes nothing.

use crate::anti_entropy::{AntiEntropy, broken};
use crate::membership::removal::SalvageState;
use ::cluster::anti_entropy::salvage::{Input, Output, Salvage, Settings};
use ::cluster::placement::homes as all_homes;
use ::cluster::timing::SALVAGE_CALL_DEADLINE;
use ::cluster::{Millis, NodeId};
use futures_util::future::join_all;
use model::{Home, RecordId, Stamp, StoreRole};
use node_transport::rpc::{CallError, encoding};
use proto::limits::{CONFIRM_IDS_MAX, MESSAGE_BYTES_FULL, STORE_RECORDS_MAX};
use proto::{
    BequeathReply, BequeathRequest, CallRefusal, SalvagedRecords as Named, StoreRequest,
    StoreVerdict,
};
use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use storage::store::{IdLookup, ReadError, StoreReader};

/// How often to check which members are alive.
const LOOK_EVERY: Millis = Millis(500);
/// Maximum number of record ids in one request.
const NAMED_MAX: usize = 1_024;

const SETTINGS: Settings = Settings {
    pause_min: Millis(500),
    pause_max: Millis(30_000),
};

const _: () = assert!(NAMED_MAX <= CONFIRM_IDS_MAX);

/// Waits until this node is removed, and then hands over its records until it stops.
pub(crate) async fn run(this: Arc<AntiEntropy>) {
    this.node.until_removed().await;
    let mut out = Vec::new();
    let mut machine = Salvage::start(SETTINGS, this.node.now());
    machine.handle(
        Input::Salvagers(this.salvagers()),
        this.node.now(),
        &mut out,
    );
    loop {
        let mut inputs = Vec::new();
        for output in std::mem::take(&mut out) {
            match output {
                Output::Find => inputs.push(this.homes_held().await),
                Output::Give { home, to } => inputs.push(match this.salvage(home, to).await {
                    Ok(left) => Input::Given { left },
                    Err(error) => {
                        tracing::debug!(
                            home = home.number(),
                            %to,
                            %error,
                            "a partition could not be handed over"
                        );
                        Input::Failed
                    }
                }),
                Output::Over => {
                    this.node.note_salvaged(SalvageState::All);
                    tracing::warn!("all records of this node are safe; it can be stopped for good");
                    return pending().await;
                }
            }
        }
        if let Some(left) = machine.left() {
            this.node.note_salvaged(SalvageState::Left(left));
        }
        inputs.push(Input::Salvagers(this.salvagers()));
        for input in inputs {
            machine.handle(input, this.node.now(), &mut out);
        }
        if out.is_empty() {
            let look_at = this.node.now() + LOOK_EVERY;
            this.node
                .sleep_until(Some(
                    machine.wake_at().map_or(look_at, |at| at.min(look_at)),
                ))
                .await;
            machine.handle(Input::Tick, this.node.now(), &mut out);
        }
    }
}

impl AntiEntropy {
    /// Returns the members that can take this node's records: the live ones, or all if none seems
    /// live. Members refuse a removed node's other calls, so they soon appear to be down.
    fn salvagers(&self) -> BTreeSet<NodeId> {
        let view = self.node.view.borrow();
        let members = self.node.member_ids().into_iter();
        let others = members.filter(|node| *node != self.node.id);
        let (alive, away): (BTreeSet<_>, _) =
            others.partition(|node| view.alive.contains_key(node));
        if alive.is_empty() { away } else { alive }
    }

    async fn homes_held(&self) -> Input {
        match self.node.store.read(homes_held).await {
            Ok(Ok(homes)) => Input::Found(homes),
            Ok(Err(_)) | Err(_) => Input::Failed,
        }
    }

    /// Sends a member all record ids of a partition, then the records that some owner lacks.
    /// Returns the number of such records.
    async fn salvage(&self, home: Home, to: NodeId) -> Result<u64, CallError> {
        let mut left = 0;
        let mut at = Some(HeldFrom::First);
        while let Some(place) = at {
            let read = self
                .node
                .store
                .read(move |reader| page(reader, home, place))
                .await;
            let (ids, next) = read.map_err(broken)?.map_err(broken)?;
            at = next;
            if ids.is_empty() {
                continue;
            }
            let request = BequeathRequest {
                home,
                what: Named::Ids(ids.clone()),
            };
            let safe = self
                .node
                .peers
                .bequeath(to, request, SALVAGE_CALL_DEADLINE)
                .await?
                .safe;
            let lacking: Vec<_> = ids
                .into_iter()
                .zip(safe)
                .filter(|(_, safe)| !safe)
                .map(|(id, _)| id)
                .collect();
            left += u64::try_from(lacking.len()).unwrap_or(u64::MAX);
            self.bring(home, to, lacking).await?;
        }
        Ok(left)
    }

    /// Sends records to a member. Records that cannot be read here are skipped, and still count as
    /// not safe.
    async fn bring(&self, home: Home, to: NodeId, mut ids: Vec<RecordId>) -> Result<(), CallError> {
        while !ids.is_empty() {
            let read = self.node.store.read(move |reader| pack(reader, ids)).await;
            let (records, rest) = read.map_err(broken)?.map_err(broken)?;
            ids = rest;
            if !records.is_empty() {
                self.node
                    .peers
                    .bequeath(
                        to,
                        BequeathRequest {
                            home,
                            what: Named::Records(records),
                        },
                        SALVAGE_CALL_DEADLINE,
                    )
                    .await?;
            }
        }
        Ok(())
    }

    /// Handles a removed node's request: stores its records as hints, or reports which of its ids
    /// all owners have.
    pub(crate) async fn take_salvaged(
        &self,
        from: NodeId,
        request: BequeathRequest,
    ) -> Result<BequeathReply, CallRefusal> {
        match request.what {
            Named::Ids(ids) => Ok(BequeathReply {
                safe: self.with_every_owner(request.home, &ids).await,
            }),
            Named::Records(records) => {
                tracing::info!(
                    %from,
                    home = request.home.number(),
                    records = records.len(),
                    "a removed node handed over records that some owners lacked"
                );
                let stored = self
                    .replica
                    .store_here(
                        self.node.epoch(),
                        StoreRequest {
                            role: StoreRole::Hint,
                            records,
                        },
                        None,
                    )
                    .await?;
                Ok(BequeathReply {
                    safe: stored
                        .verdicts
                        .iter()
                        .map(StoreVerdict::is_synced)
                        .collect(),
                })
            }
        }
    }

    /// Returns, for each id, whether every owner of the partition holds the record durably.
    async fn with_every_owner(&self, home: Home, ids: &[RecordId]) -> Vec<bool> {
        let owners = self
            .node
            .table()
            .map(|table| table.owners(home).to_vec())
            .unwrap_or_default();
        let ask = owners
            .iter()
            .map(|owner| self.replica.confirm_at(*owner, ids));
        let confirmed: Vec<_> = join_all(ask)
            .await
            .into_iter()
            .map(Result::unwrap_or_default)
            .collect();
        let is_safe = |id: &RecordId| {
            !owners.is_empty() && confirmed.iter().all(|confirmed| confirmed.contains(id))
        };
        ids.iter().map(is_safe).collect()
    }
}

/// A cursor over a partition's local records: owned records first, then hints.
#[derive(Clone, Copy, Debug)]
enum HeldFrom {
    First,
    /// Resume listing after this record, which the node holds as an owner.
    Held(Stamp, RecordId),
    /// Resume listing after this hint, or at the first hint if `None`.
    Hints(Option<RecordId>),
}

/// Returns one page of a partition's local record ids, and the cursor of the next page.
fn page(
    reader: &StoreReader,
    home: Home,
    at: HeldFrom,
) -> Result<(Vec<RecordId>, Option<HeldFrom>), ReadError> {
    let after = match at {
        HeldFrom::First => None,
        HeldFrom::Held(stamp, id) => Some((stamp, id)),
        HeldFrom::Hints(after) => {
            let page = reader.hinted(home, after, NAMED_MAX)?;
            let whole = page.hints.iter().map(|hint| hint.record.id());
            let ids = whole
                .chain(page.damaged.iter().map(|(_, id)| *id))
                .collect();
            return Ok((ids, page.next.map(|(_, id)| HeldFrom::Hints(Some(id)))));
        }
    };
    let elements = reader.elements(home, after, Stamp::MAX, NAMED_MAX)?;
    let next = match elements.last() {
        Some(last) if elements.len() == NAMED_MAX => HeldFrom::Held(last.stamp, last.id),
        _ => HeldFrom::Hints(None),
    };
    let ids = elements
        .iter()
        .filter(|element| !element.erased)
        .map(|element| element.id)
        .collect();
    Ok((ids, Some(next)))
}

/// Reads as many of the records as fit in one message. Returns them and the remaining ids.
fn pack(
    reader: &StoreReader,
    ids: Vec<RecordId>,
) -> Result<(Vec<proto::WireRecord>, Vec<RecordId>), ReadError> {
    let mut records = Vec::new();
    let mut bytes = 0;
    let mut ids = ids.into_iter();
    while bytes < MESSAGE_BYTES_FULL && records.len() < STORE_RECORDS_MAX {
        let Some(id) = ids.next() else { break };
        let held = match reader.get(&id)? {
            IdLookup::Found(record) => Some(record),
            IdLookup::Absent => reader.hint(&id)?,
            IdLookup::Erased(_) | IdLookup::Damaged(_) => None,
        };
        if let Some(record) = held.map(|record| encoding::to_wire(&record)) {
            bytes += record.weight();
            records.push(record);
        }
    }
    Ok((records, ids.collect()))
}

/// Returns the partitions in which this node holds any record, as an owner or as a hint.
fn homes_held(reader: &StoreReader) -> Result<BTreeSet<Home>, ReadError> {
    let mut homes: BTreeSet<_> = reader
        .homes()?
        .into_iter()
        .map(|(home, _)| home)
        .chain(reader.going())
        .collect();
    for home in all_homes()
        .filter(|home| !homes.contains(home))
        .collect::<Vec<_>>()
    {
        let page = reader.hinted(home, None, 1)?;
        if !(page.hints.is_empty() && page.damaged.is_empty()) {
            homes.insert(home);
        }
    }
    Ok(homes)
}
