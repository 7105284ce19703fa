//! Collects the nodes' replies to one write, and derives the client's receipts from them.
//!
//! This module sends nothing. The write's state machine decides how many nodes are enough.

use ::cluster::NodeId;
use ::cluster::replication::write::{Input, WriteOutcome as Reached};
use api::database::{DurableRecord, SubmitError, SubmitOutcome, WriteReceipt};
use api_types::admin::AckScope;
use model::{InputRefusal, RecordBody, RecordId, RefusalCode, Stamp};
use node_transport::rpc::CallError;
use node_transport::rpc::encoding::StampedRecord;
use proto::StoreVerdict;
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// Seconds after which a client may retry an unavailable write.
const RETRY_AFTER_S: u32 = 1;

/// The replies to a write, record by record.
#[derive(Debug)]
pub(crate) struct WriteReplies {
    rows: Vec<RecordReplies>,
    /// The nodes that were asked and have not synced the write.
    owing: BTreeSet<NodeId>,
    /// The nodes that were asked, and whose calls have not ended.
    pending: BTreeSet<NodeId>,
    latest: Stamp,
}

/// The nodes' combined replies for one record.
#[derive(Debug)]
struct RecordReplies {
    id: RecordId,
    assertion: bool,
    /// The stamp that this write gave the record.
    own: Stamp,
    /// The earliest stamp that any node reported for the record; initially the stamp that this
    /// write gave it.
    stamp: Stamp,
    /// The strongest evidence of which write first stored the record.
    origin: RecordOrigin,
    end: Option<WriteRefusal>,
}

/// Evidence of which write first stored a record, ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RecordOrigin {
    Unknown,
    /// A node has the record under a later stamp. This write may still be its origin: a node
    /// restamps a record that arrives at or below its closed time.
    StampedLater,
    /// A node created the record, or already has it under this write's stamp because the write was
    /// resent under a newer placement table.
    ThisWrite,
    /// A node has the record under an earlier stamp.
    EarlierWrite,
}

/// Why a record is permanently refused: it was erased, or it is too large.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteRefusal {
    Erased,
    TooLarge,
}

impl WriteReplies {
    pub(crate) fn new(records: &[StampedRecord]) -> Self {
        let row = |StampedRecord { record, stamp }: &StampedRecord| RecordReplies {
            id: record.id(),
            assertion: matches!(record.body(), RecordBody::Assertion(_)),
            own: *stamp,
            stamp: *stamp,
            origin: RecordOrigin::Unknown,
            end: None,
        };
        Self {
            rows: records.iter().map(row).collect(),
            owing: BTreeSet::new(),
            pending: BTreeSet::new(),
            latest: Stamp::ZERO,
        }
    }

    /// Notes that the write was sent to `node`.
    pub(crate) fn ask(&mut self, node: NodeId) {
        self.owing.insert(node);
        self.pending.insert(node);
    }

    /// Stops blaming the nodes that are still at work. A write fails before its deadline once too
    /// many others have failed.
    pub(crate) fn excuse_pending(&mut self) {
        self.owing.retain(|node| !self.pending.contains(node));
    }

    /// Converts a node's reply to an input for the write's state machine. The node counts as synced
    /// if it stored, already had, or permanently refused each record.
    pub(crate) fn take(
        &mut self,
        node: NodeId,
        answer: Result<Vec<StoreVerdict>, CallError>,
    ) -> Input {
        self.pending.remove(&node);
        let verdicts = match answer {
            Ok(verdicts) if verdicts.len() == self.rows.len() => verdicts,
            Ok(_) => return Input::Failed(node),
            Err(CallError::StaleEpoch { theirs }) => return Input::StaleEpoch(theirs),
            Err(_) => return Input::Failed(node),
        };
        self.latest = self.latest.max(latest_stamp(&verdicts));
        let mut settled = true;
        for (row, verdict) in self.rows.iter_mut().zip(verdicts) {
            settled &= row.take(verdict);
        }
        if settled {
            self.owing.remove(&node);
            Input::Synced(node)
        } else {
            Input::Failed(node)
        }
    }

    /// The latest stamp under which a node has one of the records.
    pub(crate) fn latest(&self) -> Stamp {
        self.latest
    }

    /// How many assertions this write was the first to store.
    pub(crate) fn created_assertions(&self) -> u64 {
        self.rows
            .iter()
            .filter(|row| row.assertion && !row.is_known() && row.end.is_none())
            .count() as u64
    }

    /// Builds each record's result for a client that asked for `wanted` copies. `scope` says
    /// whether the copies span zones.
    pub(crate) fn answer(
        &self,
        reached: Reached,
        wanted: usize,
        scope: Option<AckScope>,
    ) -> Vec<Result<WriteReceipt, SubmitError>> {
        let copies = match reached {
            Reached::Durable(copies) => Ok(count(copies)),
            Reached::Unavailable { durable } => {
                let owing: Vec<_> = self
                    .owing
                    .iter()
                    .map(|node| format!("node {node}"))
                    .collect();
                Err(SubmitError::Unavailable {
                    durable: count(durable),
                    // If there are enough copies, the one missing is in a second zone.
                    wanted: count(wanted.max(durable + 1)),
                    who: if owing.is_empty() {
                        "any further node".to_owned()
                    } else {
                        owing.join(", ")
                    },
                    retry_after_s: RETRY_AFTER_S,
                    is_new: durable > 0,
                })
            }
        };
        self.rows
            .iter()
            .map(|row| row.answer(&copies, scope))
            .collect()
    }
}

impl RecordReplies {
    /// Applies one node's verdict. Returns whether it is final, so that no retry is needed.
    fn take(&mut self, verdict: StoreVerdict) -> bool {
        match verdict {
            StoreVerdict::Created(stamp) => self.note(stamp, RecordOrigin::ThisWrite),
            StoreVerdict::Exists(stamp) => {
                let origin = match stamp.cmp(&self.own) {
                    Ordering::Less => RecordOrigin::EarlierWrite,
                    Ordering::Equal => RecordOrigin::ThisWrite,
                    Ordering::Greater => RecordOrigin::StampedLater,
                };
                self.note(stamp, origin);
            }
            StoreVerdict::Erased => self.end = Some(WriteRefusal::Erased),
            StoreVerdict::TooLarge(_) => self.end = self.end.or(Some(WriteRefusal::TooLarge)),
            StoreVerdict::Ahead(_) | StoreVerdict::Refused(_) => return false,
        }
        true
    }

    fn note(&mut self, stamp: Stamp, origin: RecordOrigin) {
        self.stamp = self.stamp.min(stamp);
        self.origin = self.origin.max(origin);
    }

    /// Whether a node had the record before this write.
    fn is_known(&self) -> bool {
        matches!(
            self.origin,
            RecordOrigin::StampedLater | RecordOrigin::EarlierWrite
        )
    }

    fn answer(
        &self,
        copies: &Result<u16, SubmitError>,
        scope: Option<AckScope>,
    ) -> Result<WriteReceipt, SubmitError> {
        match self.end {
            Some(WriteRefusal::Erased) => return Err(SubmitError::Erased),
            Some(WriteRefusal::TooLarge) => {
                let expected =
                    "a record that fits in a segment of a node's log (log.segment_bytes_max)";
                return Err(InputRefusal::new(RefusalCode::TooLarge, "body", expected).into());
            }
            None => {}
        }
        let mut copies = copies.clone();
        if let Err(SubmitError::Unavailable { is_new, .. }) = &mut copies {
            *is_new &= !self.is_known();
        }
        let durable = DurableRecord {
            copies: copies?,
            scope,
            received_at: self.stamp,
        };
        let outcome = if self.is_known() {
            SubmitOutcome::Exists(durable)
        } else {
            SubmitOutcome::Created(durable)
        };
        Ok(WriteReceipt {
            id: self.id,
            outcome,
            target_known: None,
            token: None,
        })
    }
}

/// Returns the latest stamp under which a node stored, or already had, the records of these
/// verdicts.
pub(super) fn latest_stamp(verdicts: &[StoreVerdict]) -> Stamp {
    let stamps = verdicts.iter().filter_map(|verdict| match verdict {
        StoreVerdict::Created(stamp) | StoreVerdict::Exists(stamp) => Some(*stamp),
        StoreVerdict::Erased
        | StoreVerdict::TooLarge(_)
        | StoreVerdict::Ahead(_)
        | StoreVerdict::Refused(_) => None,
    });
    stamps.fold(Stamp::ZERO, Stamp::max)
}

fn count(nodes: usize) -> u16 {
    u16::try_from(nodes).unwrap_or(u16::MAX)
}

#[test]
fn record_that_a_node_has_from_this_write_counts_as_created() {
    let [earlier, own, later] = [4, 5, 6].map(|ms| Stamp::new(ms, 0).unwrap());
    let is_new = |verdicts: [StoreVerdict; 2]| {
        let row = RecordReplies {
            id: RecordId([0; 32]),
            assertion: true,
            own,
            stamp: own,
            origin: RecordOrigin::Unknown,
            end: None,
        };
        let mut replies = WriteReplies {
            rows: vec![row],
            owing: BTreeSet::new(),
            pending: BTreeSet::new(),
            latest: Stamp::ZERO,
        };
        for verdict in verdicts {
            assert_eq!(
                replies.take(NodeId(1), Ok(vec![verdict])),
                Input::Synced(NodeId(1))
            );
        }
        let answer = replies
            .answer(Reached::Durable(2), 2, None)
            .remove(0)
            .unwrap();
        matches!(answer.outcome, SubmitOutcome::Created(_))
    };
    assert!(
        is_new([StoreVerdict::Created(own), StoreVerdict::Exists(own)]),
        "asked again by a newer table"
    );
    assert!(
        is_new([StoreVerdict::Created(own), StoreVerdict::Exists(later)]),
        "asked again after it had stamped the record anew"
    );
    assert!(
        !is_new([StoreVerdict::Exists(later), StoreVerdict::Exists(later)]),
        "sent again, and stamped anew the first time"
    );
    assert!(!is_new([
        StoreVerdict::Created(own),
        StoreVerdict::Exists(earlier)
    ]));
}

#[test]
fn a_write_that_fails_early_names_only_the_nodes_that_failed() {
    let mut replies = WriteReplies::new(&[]);
    replies.rows.push(RecordReplies {
        id: RecordId([0; 32]),
        assertion: true,
        own: Stamp::ZERO,
        stamp: Stamp::ZERO,
        origin: RecordOrigin::Unknown,
        end: None,
    });
    let [working, down] = [1, 2].map(NodeId);
    replies.ask(working);
    replies.ask(down);
    assert_eq!(replies.take(down, Ok(Vec::new())), Input::Failed(down));
    replies.excuse_pending();
    let mut results = replies.answer(Reached::Unavailable { durable: 0 }, 2, None);
    assert_eq!(
        results.remove(0).unwrap_err().to_string(),
        format!("0 of 2 copies in time, not confirmed by node {down}")
    );
}
