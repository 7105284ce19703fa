//! Stores the records that other nodes send, and reads this node's store for them.

use crate::replica::LocalReplica;
use crate::replica::health::InflightWrites;
use ::cluster::membership::disk_watch::DiskCondition;
use ::cluster::{NodeId, TableEpoch};
use model::Envelope;
use node_transport::rpc::encoding::EncodedRecords;
use node_transport::rpc::{CallError, encoding};
use proto::{CallRefusal, StoreReply, StoreRequest, StoreVerdict, WireRecord};
use std::cmp::Ordering;
use std::time::Duration;
use storage::store::{IncomingRecord, MergeOutcome, ReadError, RecordSource, StoreReader};
use storage::stored::StoredRecord;

/// How many hinted records a peer may send in its next request, while this node has room.
const TAKES_NEXT: u32 = 32;

impl LocalReplica {
    /// Stores records on `node`, which may be this node. They were routed by the table of `epoch`.
    pub(crate) async fn store_at(
        &self,
        (node, role): (NodeId, model::StoreRole),
        epoch: TableEpoch,
        batch: &EncodedRecords,
        deadline: Duration,
    ) -> Result<Vec<StoreVerdict>, CallError> {
        if node != self.node.id {
            return self
                .node
                .peers
                .store(node, role, epoch, batch.wire(), deadline)
                .await
                .map(|stored| stored.verdicts);
        }
        let _under_way = self.must_match_epoch(epoch).map_err(own_refusal)?;
        self.must_take(role).map_err(own_refusal)?;
        if role == model::StoreRole::Owned {
            self.changed(batch.records().iter().map(|stamped| stamped.record.home()));
        }
        let merged = self.node.store.merge(batch.incoming(role)).await;
        let merged = merged.map_err(|error| CallError::Refused(error.to_string()))?;
        let stored = batch.records().iter().map(|stamped| &stamped.record);
        self.note_arrivals(stored.map(|record| (record.home(), record.id())));
        Ok(merged.into_iter().map(verdict).collect())
    }

    /// Sends an owner records that it lacks, under the table of `epoch`. Returns whether it stored
    /// them all. Failures are left to a later repair.
    pub(crate) async fn hand_over(
        &self,
        node: NodeId,
        epoch: TableEpoch,
        records: &[StoredRecord],
    ) -> bool {
        let wire: Vec<_> = records.iter().map(encoding::to_wire).collect();
        let deadline = self.node.settings.owner_deadline;
        let stored = self.store_at_owner(node, epoch, wire, deadline).await;
        let stored = stored.map_or_else(
            |error| {
                tracing::debug!(%node, %error, "records could not be handed over");
                Vec::new()
            },
            |reply| reply.verdicts,
        );
        stored.len() == records.len() && stored.iter().all(StoreVerdict::is_synced)
    }

    /// Asks an owner to verify and store records, under the table of `epoch`. `deadline` is ignored
    /// if the owner is this node.
    pub(crate) async fn store_at_owner(
        &self,
        node: NodeId,
        epoch: TableEpoch,
        records: Vec<WireRecord>,
        deadline: Duration,
    ) -> Result<StoreReply, CallError> {
        let role = model::StoreRole::Owned;
        if node != self.node.id {
            return self
                .node
                .peers
                .store(node, role, epoch, records, deadline)
                .await;
        }
        self.store_here(epoch, StoreRequest { role, records }, None)
            .await
            .map_err(own_refusal)
    }

    /// Checks that this node uses the placement table of `epoch`, by which the records were routed.
    /// Otherwise it may no longer be an owner, or be one without knowing. Hold the returned guard
    /// until the records are stored.
    ///
    /// # Errors
    ///
    /// [`proto::CallRefusal::StaleEpoch`] if `epoch` is older than this node's,
    /// [`proto::CallRefusal::BehindEpoch`] if it is newer. Also fails if the node is out of
    /// service.
    pub(crate) fn must_match_epoch(
        &self,
        epoch: TableEpoch,
    ) -> Result<InflightWrites, CallRefusal> {
        let under_way = self.health.under_way();
        if let Some(why) = self.node.out_of_service() {
            return Err(CallRefusal::Refused(why));
        }
        let own = self.node.epoch();
        match epoch.cmp(&own) {
            Ordering::Equal => Ok(under_way),
            #[cfg(feature = "planted")]
            Ordering::Less if planted::is(planted::PlantedBug::StaleEpochAccepted) => Ok(under_way),
            Ordering::Less => Err(CallRefusal::StaleEpoch(own.0)),
            Ordering::Greater => Err(CallRefusal::BehindEpoch(own.0)),
        }
    }

    /// Checks that this node accepts records in `role`. Call it while holding the guard from
    /// [`LocalReplica::must_match_epoch`].
    ///
    /// # Errors
    ///
    /// [`proto::CallRefusal::Refused`] if the disk hangs, since the records would only fill the
    /// memory. Also for hints, if this node is about to leave the cluster.
    pub(super) fn must_take(&self, role: model::StoreRole) -> Result<(), CallRefusal> {
        if self.node.store.state.disk_condition() == DiskCondition::Hung {
            return Err(CallRefusal::Refused("the disk does not respond".to_owned()));
        }
        if role == model::StoreRole::Owned || self.health.drain_state().takes_hints() {
            return Ok(());
        }
        Err(CallRefusal::Refused(
            "this node is about to leave the cluster and accepts no hints".to_owned(),
        ))
    }

    /// Verifies and stores records from another node. Whoever sent them, this node must still use
    /// the table of `epoch` just before the write. `sources` gives each record's origin, if that is
    /// known to be an owner that holds it.
    pub(crate) async fn store_here(
        &self,
        epoch: TableEpoch,
        request: StoreRequest,
        sources: Option<Vec<RecordSource>>,
    ) -> Result<StoreReply, CallRefusal> {
        let StoreRequest { role, records } = request;
        let _permit = self
            .node
            .store
            .permit(records.len())
            .await
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        let mut verdicts: Vec<Option<StoreVerdict>> = vec![None; records.len()];
        let mut envelopes: Vec<Envelope> = Vec::with_capacity(records.len());
        let mut places = Vec::with_capacity(records.len());
        for ((place, record), slot) in records.iter().enumerate().zip(&mut verdicts) {
            match encoding::envelope(record) {
                Ok(envelope) => {
                    envelopes.push(envelope);
                    places.push(place);
                }
                Err(error) => *slot = Some(StoreVerdict::Refused(error.to_string())),
            }
        }
        let verified = self
            .node
            .store
            .verify(envelopes)
            .await
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        let mut incoming = Vec::with_capacity(verified.len());
        let mut stored = Vec::with_capacity(verified.len());
        for (place, verified) in places.into_iter().zip(verified) {
            let (Some(sent), Some(slot)) = (records.get(place), verdicts.get_mut(place)) else {
                continue;
            };
            match verified {
                Ok(record) if record.id() == sent.id && record.home() == sent.home => {
                    let source = sources
                        .as_ref()
                        .and_then(|sources| sources.get(place).copied());
                    let source = source.unwrap_or(RecordSource::Other);
                    incoming.push(IncomingRecord {
                        record,
                        // The sender's archive may hold bytes that no signature covers.
                        archive: None,
                        stamp: sent.stamp,
                        role,
                        source,
                    });
                    stored.push(place);
                }
                Ok(_) => {
                    *slot = Some(StoreVerdict::Refused(
                        "the record does not match its stated id or partition".to_owned(),
                    ))
                }
                Err(refusal) => *slot = Some(StoreVerdict::Refused(refusal.to_string())),
            }
        }
        let _under_way = self.must_match_epoch(epoch)?;
        self.must_take(role)?;
        if role == model::StoreRole::Owned {
            let home_of = |place: &usize| records.get(*place).map(|record| record.home);
            if let Some(home) = stored
                .iter()
                .filter_map(home_of)
                .find(|home| !self.node.keeps(*home))
            {
                return Err(CallRefusal::Refused(format!(
                    "this node does not own partition {home} in the table of epoch {}",
                    epoch.0
                )));
            }
            self.changed(incoming.iter().map(|incoming| incoming.record.home()));
        }
        let merged = self
            .node
            .store
            .merge(incoming)
            .await
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        let arrived = stored.iter().filter_map(|place| records.get(*place));
        self.note_arrivals(arrived.map(|record| (record.home, record.id)));
        for (place, merged) in stored.into_iter().zip(merged) {
            if let Some(slot) = verdicts.get_mut(place) {
                *slot = Some(verdict(merged));
            }
        }
        let not_stored = || StoreVerdict::Refused("the record was not stored".to_owned());
        let verdicts = verdicts
            .into_iter()
            .map(|verdict| verdict.unwrap_or_else(not_stored))
            .collect();
        Ok(StoreReply {
            verdicts,
            takes_next: TAKES_NEXT,
        })
    }

    /// Runs a read of this node's store, converting any failure to a `CallRefusal`.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&StoreReader) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, CallRefusal> {
        let read = self
            .node
            .store
            .read(read)
            .await
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        read.map_err(|error| refusal(&error))
    }
}

fn refusal(error: &ReadError) -> CallRefusal {
    CallRefusal::Refused(error.to_string())
}

/// Converts the store's outcome for a record to a verdict for another node.
pub(crate) fn verdict(merged: MergeOutcome) -> StoreVerdict {
    match merged {
        MergeOutcome::Created { stamp } => StoreVerdict::Created(stamp),
        MergeOutcome::Exists { stamp } => StoreVerdict::Exists(stamp),
        MergeOutcome::Erased => StoreVerdict::Erased,
        MergeOutcome::TooLarge => StoreVerdict::TooLarge(0),
        MergeOutcome::Ahead => StoreVerdict::Ahead(0),
    }
}

/// Converts this node's own refusal to the error that another node would get.
pub(crate) fn own_refusal(refusal: CallRefusal) -> CallError {
    match refusal {
        CallRefusal::StaleEpoch(epoch) => CallError::StaleEpoch {
            theirs: TableEpoch(epoch),
        },
        CallRefusal::BehindEpoch(epoch) => CallError::BehindEpoch {
            theirs: TableEpoch(epoch),
        },
        refusal @ (CallRefusal::WrongCluster(_)
        | CallRefusal::WrongKey
        | CallRefusal::WrongReceiver(_)
        | CallRefusal::WrongProtocol(..)
        | CallRefusal::Overloaded(_)
        | CallRefusal::Refused(_)
        | CallRefusal::Malformed(_)) => CallError::Refused(format!("{refusal:?}")),
    }
}
