//! Sends a read request to one node, through the same interface for this node and for a peer.
//!
//! The caller chooses the node and handles failures.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::cover::OwnerReply;
use crate::read::gather::owners::deadline_factor;
use crate::read::gather::shares::{is_long, joined, share_of};
use crate::read::gather::tenure::{HomeLeft, HomeTenure};
use ::cluster::NodeId;
use api::database::ReadError;
use futures_util::future::try_join_all;
use model::{RecordId, Stamp};
use node_transport::rpc::{CallError, ScanItem as Next, encoding};
use proto::{FetchRequest, FoundState, ScanEnd, ScanRequest, ScanSelector};
use resolve::error::to_client_error;
use resolve::scan::linked_authors::LinkedAuthors;
use resolve::scan::{self, ScanError, ScanLimits, ScanResult, ScannedQuestion, ScannedRecord};

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use storage::store::{IdLookup, StoreReader};

/// Why a read request to a node failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AskError {
    /// The RPC failed.
    Call(CallError),
    /// The local store failed, or the target cannot serve this read.
    Own(ReadError),
}

impl AskError {
    /// Converts this into the error that the client gets when no other node can be tried.
    pub(crate) fn into_read_error(self, who: NodeId) -> ReadError {
        match self {
            Self::Own(error) => error,
            Self::Call(why) => ReadError::Unavailable {
                who: format!("node {who} ({why})"),
                retry_after_s: 1,
            },
        }
    }
}

impl From<HomeLeft> for AskError {
    fn from(HomeLeft(theirs): HomeLeft) -> Self {
        Self::Call(CallError::StaleEpoch { theirs })
    }
}

/// A node's response to a scan request.
#[derive(Clone, Debug)]
pub(crate) struct ScanAnswer {
    pub(crate) scanned: ScanResult,
    /// Milliseconds since the node was last in sync with another owner of the scanned partitions.
    /// `None` if it has not been in sync since it started, or its response was cut short.
    pub(crate) cutoff_age_ms: Option<u64>,
    /// The stable time of the scanned partitions, if the node knows it.
    pub(crate) stable_at: Option<Stamp>,
}

impl OwnerReply for ScanAnswer {
    fn is_in_sync(&self) -> bool {
        self.cutoff_age_ms.is_some()
    }
}

impl ClaimGatherer {
    /// Scans at `node` once it has the client's own writes, so that its response suffices alone.
    pub(super) async fn scan_caught_up(
        &self,
        node: NodeId,
        request: ScanRequest,
    ) -> Result<ScanAnswer, AskError> {
        self.catch_up(node, request.homes)
            .await
            .map_err(AskError::Own)?;
        self.scan_at(node, request).await
    }

    /// Runs a scan at `node`, which may be this node.
    pub(crate) async fn scan_at(
        &self,
        node: NodeId,
        request: ScanRequest,
    ) -> Result<ScanAnswer, AskError> {
        if node == self.node.id {
            let tenure = HomeTenure::begin(&self.node, request.homes);
            let cutoff_age_ms = self.replica.cutoff_age_ms(&request.homes);
            let stable_at = self.replica.stable_at(&request.homes);
            let scanned = self.scan_here(request).await.map_err(AskError::Own)?;
            tenure.confirm()?;
            return Ok(ScanAnswer {
                scanned,
                cutoff_age_ms,
                stable_at,
            });
        }
        // The RPC must carry the epoch of the placement table that was used to choose the node.
        self.node.finish_learning();
        // `consistency=all` also requests partitions of which the node is not a reader.
        let is_reader = self.node.table().is_some_and(|table| {
            let mut homes = request.homes.iter();
            homes.all(|home| table.reads(node, home))
        });
        let answer = self
            .scan_there(node, request)
            .await
            .map_err(AskError::Call)?;
        if is_reader {
            self.replica
                .note_peer_in_sync(node, answer.cutoff_age_ms.is_some());
        }
        Ok(answer)
    }

    /// Scans this node's own store.
    pub(crate) async fn scan_here(&self, request: ScanRequest) -> Result<ScanResult, ReadError> {
        if is_long(&request) {
            return Box::pin(self.scan_in_shares(request)).await;
        }
        let again = matches!(request.selector, ScanSelector::Near(..)).then(|| request.clone());
        let mut scanned = self.scan_store(request).await?;
        if let (Err(ScanError::LoadingVectors), Some(request)) = (&scanned, again) {
            let store = &self.node.store;
            store.text.catch_up(store.reader(), u64::MAX).await;
            scanned = self.scan_store(request).await?;
        }
        scanned.map_err(|error| error.to_read_error())
    }

    async fn scan_in_shares(&self, request: ScanRequest) -> Result<ScanResult, ReadError> {
        let cores = self.scan_cores();
        let scans = cores.shares(request.homes).into_iter().map(|homes| {
            let share = share_of(&request, homes);
            async move {
                let _turn = cores.turn().await;
                let scanned = self.scan_store(share).await?;
                scanned.map_err(|error| error.to_read_error())
            }
        });
        let shares = try_join_all(Vec::from_iter(scans)).await?;
        Ok(joined(&request, shares))
    }

    async fn scan_store(
        &self,
        request: ScanRequest,
    ) -> Result<Result<ScanResult, ScanError>, ReadError> {
        // A similarity scan passes over all vectors. It waits for its turn here, not in the pool
        // that all reads share.
        let turn = match request.selector {
            ScanSelector::Near(..) => Some(Arc::clone(&self.similarity_turn).lock_owned().await),
            ScanSelector::Indexed(_) | ScanSelector::Named(_) => None,
        };
        let caches = Arc::clone(&self.caches);
        let standing = self.node.standing(request.as_of);
        let scan = move |reader: &StoreReader, abandoned: &AtomicBool| {
            let _turn = turn; // held until the work is done, even if the caller cancels
            scan::scan(reader, &caches, (&request, &standing), abandoned)
        };
        self.node
            .store
            .read_until(scan)
            .await
            .or(Err(ReadError::Fault))
    }

    async fn scan_there(
        &self,
        node: NodeId,
        request: ScanRequest,
    ) -> Result<ScanAnswer, CallError> {
        let mut scanned = ScanResult::default();
        let mut bytes_left = ScanLimits::of(&request).bytes;
        let mut last = request.after.clone();
        let deadline = self.node.settings.read_deadline * deadline_factor(&request);
        let mut questions = self.node.peers.scan(node, request, deadline).await?;
        loop {
            match questions
                .next(usize::try_from(bytes_left).unwrap_or(usize::MAX))
                .await?
            {
                Next::Question {
                    question,
                    records,
                    damaged,
                    polls,
                    left_out,
                } => {
                    last = Some(question.clone());
                    let claims = from_wire(&records)?;
                    let found = ScannedQuestion {
                        question,
                        claims,
                        damaged,
                        polls: polls.into_iter().collect(),
                        left_out,
                        companions: Vec::new(),
                        linked_authors: LinkedAuthors::default(),
                    };
                    bytes_left = bytes_left.saturating_sub(found.bytes());
                    // A question without records only marks how far the node scanned.
                    if !found.claims.is_empty() || found.damaged.is_some() {
                        scanned.found.push(found);
                    }
                }
                Next::TooLarge(_) => {
                    scanned.looked_to = last;
                    return Ok(ScanAnswer {
                        scanned,
                        cutoff_age_ms: None,
                        stable_at: None,
                    });
                }
                Next::End(end) => {
                    scanned.looked_to = last.filter(|_| end.more);
                    let ScanEnd {
                        cutoff_age_ms,
                        stable_at,
                        loose,
                        ..
                    } = end;
                    scanned.loose = from_wire(&loose)?
                        .into_iter()
                        .map(|held| held.record)
                        .collect();
                    return Ok(ScanAnswer {
                        scanned,
                        cutoff_age_ms,
                        stable_at,
                    });
                }
            }
        }
    }

    /// Fetches one record from a node's store or hints.
    pub(crate) async fn fetch_at(
        &self,
        node: NodeId,
        id: RecordId,
    ) -> Result<FoundState, AskError> {
        if node == self.node.id {
            let found = self
                .node
                .store
                .read(move |reader| fetch(reader, &id))
                .await
                .or(Err(AskError::Own(ReadError::Fault)))?;
            return found.map_err(|error| AskError::Own(to_client_error(&error)));
        }
        let request = FetchRequest {
            ids: vec![id],
            hints: true,
            is_swept: false,
            purge: false,
        };
        let reply = self
            .node
            .peers
            .fetch(node, request, self.node.settings.read_deadline)
            .await
            .map_err(AskError::Call)?;
        let nothing = || {
            AskError::Call(CallError::Malformed(
                "the response does not mention the requested record".to_owned(),
            ))
        };
        reply
            .found
            .into_iter()
            .next()
            .map(|found| found.state)
            .ok_or_else(nothing)
    }
}

fn from_wire(records: &[proto::HeldRecord]) -> Result<Vec<ScannedRecord>, CallError> {
    let held = records.iter().map(|held| {
        let record = encoding::from_wire(&held.record)?;
        Ok(ScannedRecord {
            record,
            hint: held.hint,
        })
    });
    held.collect::<Result<_, encoding::InvalidRecord>>()
        .map_err(|error| CallError::Malformed(error.to_string()))
}

/// Looks up a record in this node's store, then in its hints.
pub(crate) fn fetch(
    reader: &StoreReader,
    id: &RecordId,
) -> Result<FoundState, storage::store::ReadError> {
    Ok(match reader.get(id)? {
        IdLookup::Found(record) => FoundState::Held(proto::HeldRecord {
            record: encoding::to_wire(&record),
            hint: false,
        }),
        IdLookup::Erased(erasure) => FoundState::Erased(erasure),
        IdLookup::Damaged(_) => FoundState::Damaged,
        IdLookup::Absent => match reader.hint(id)? {
            Some(record) => FoundState::Held(proto::HeldRecord {
                record: encoding::to_wire(&record),
                hint: true,
            }),
            None => FoundState::Absent,
        },
    })
}
