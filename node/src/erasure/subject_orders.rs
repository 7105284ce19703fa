//! Removes an erased subject from every node's audit log and, on request, from its backups.
//!
//! An **order** is a control-plane entry. It is named by a digest of the subject, since the control
//! log would retain the name. It lists the nodes that have yet to execute it, and each removes
//! itself. The leader deletes it some time after the last member has finished.

use crate::audit::SubjectDigest;
use crate::backup::BackupOrder;
use crate::consensus::entries::EntryChange;
use crate::erasure::Erasures;
use crate::erasure::records::{PROGRESS_EVERY, not_decided, not_ready};
use ::cluster::control::ControlState;
use ::cluster::{Millis, NodeId};
use api::database::EraseError;
use model::{Home, RecordId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Name prefix of the control-plane entries that hold subject erasure orders.
const ENTRIES: &str = "subject-erasure/";
const ORDER_VERSION: u8 = 1;
/// How often a node works on pending subject erasure orders.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Delay before retrying to remove an erased subject from the audit log or the backups.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// How long a completed order is kept, so that a caller that polls can see the result.
const DONE_FOR: Millis = Millis(30_000);
/// Maximum attempts to change an order that other nodes are updating concurrently.
const ATTEMPTS: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq)]
struct SubjectOrder {
    /// The subject's partition. Earlier releases rewrite only its records in their backups.
    home: Home,
    /// Whether the erased records must also be removed from backups.
    backups: bool,
    /// Incremented when the subject's erasure is ordered again, so that nodes must repeat their
    /// cleanup.
    round: u32,
    left: BTreeSet<NodeId>,
}

impl Erasures {
    /// Orders all nodes to scrub the name of a subject or a prefix. An existing order is reused
    /// unless `is_changed` is set or `backups` is newly requested. Returns the members that have
    /// not finished.
    pub(super) async fn forget_name(
        &self,
        digest: SubjectDigest,
        home: Home,
        backups: bool,
        is_changed: bool,
    ) -> Result<BTreeSet<NodeId>, EraseError> {
        // A named entry would stop a single node from downgrading to a release without entries.
        if self.node.is_alone() && !backups {
            let is_done = self.audit.scrub([digest].into()).await;
            return Ok((!is_done).then_some(self.node.id).into_iter().collect());
        }
        let members = self.node.member_ids();
        let changed = self.change_order(digest, |standing| match standing {
            Some(order) if !is_changed && (order.backups || !backups) => Some(order),
            standing => Some(SubjectOrder {
                home,
                backups: backups || standing.as_ref().is_some_and(|order| order.backups),
                round: standing.map_or(0, |order| order.round.wrapping_add(1)),
                left: members.clone(),
            }),
        });
        let left = changed.await?.map(|order| order.left).unwrap_or_default();
        Ok(&left & &members)
    }

    /// The members that have yet to scrub any name.
    pub(super) fn scrubs_left(&self) -> BTreeSet<NodeId> {
        let state = self.node.control_state();
        let left = BTreeSet::from_iter(orders(&state).flat_map(|(_, order)| order.left));
        &left & &self.node.member_ids()
    }

    /// Updates a subject's order, retrying on conflict, and returns the result. `None` means no
    /// order.
    async fn change_order(
        &self,
        digest: SubjectDigest,
        change: impl Fn(Option<SubjectOrder>) -> Option<SubjectOrder>,
    ) -> Result<Option<SubjectOrder>, EraseError> {
        let name = format!("{ENTRIES}{}", RecordId(digest.0));
        for _ in 0..ATTEMPTS {
            let before = self.node.control_state().entry(&name).map(<[u8]>::to_vec);
            let order = change(before.as_deref().and_then(SubjectOrder::decode));
            let after = order.as_ref().map(SubjectOrder::encode);
            if after == before {
                return Ok(order);
            }
            let changed = self.consensus.set_entry(name.clone(), before, after);
            match changed.await.map_err(not_decided)? {
                EntryChange::Made => return Ok(order),
                EntryChange::Overtaken => tokio::time::sleep(PROGRESS_EVERY).await,
            }
        }
        Err(not_ready(
            "erasure: too many concurrent updates by other nodes".to_owned(),
        ))
    }

    /// Removes an erased subject from this node's audit log and, if ordered, its backups. Work that
    /// cannot be done yet is left for a later call.
    async fn follow_order(
        &self,
        (digest, order): (SubjectDigest, &SubjectOrder),
        backups: Option<&mpsc::Sender<BackupOrder>>,
    ) -> Result<(), String> {
        if let Some(backups) = backups.filter(|_| order.backups)
            && !self
                .rewrite_backups(self.node.id, Vec::new(), backups)
                .await?
        {
            return Ok(());
        }
        if !self.audit.scrub([digest].into()).await {
            return Err("the audit log cannot be scrubbed".to_owned());
        }
        let struck = self.change_order(digest, |mut standing| {
            if let Some(standing) = standing.as_mut().filter(|it| it.round == order.round) {
                standing.left.remove(&self.node.id);
            }
            standing
        });
        struck.await.map(drop).map_err(|error| error.to_string())
    }

    /// Deletes the orders that all members completed at least `DONE_FOR` ago.
    async fn withdraw_followed(
        &self,
        state: &ControlState,
        done: &mut BTreeMap<(SubjectDigest, u32), Millis>,
    ) {
        let now = self.node.now();
        let members = self.node.member_ids();
        let before = std::mem::take(done);
        let followed = orders(state).filter(|(_, order)| order.left.is_disjoint(&members));
        for (digest, order) in followed.collect::<Vec<_>>() {
            let since = before.get(&(digest, order.round)).copied().unwrap_or(now);
            done.insert((digest, order.round), since);
            if now < since + DONE_FOR {
                continue;
            }
            let withdrawn =
                self.change_order(digest, |standing| standing.filter(|it| *it != order));
            if let Err(error) = withdrawn.await {
                tracing::debug!(%error, "cannot delete a finished subject erasure order yet");
            }
        }
    }
}

/// Executes subject erasure orders until the node stops. `backups` is `None` if this node makes no
/// backups.
pub(crate) async fn carry_out(this: Arc<Erasures>, backups: Option<mpsc::Sender<BackupOrder>>) {
    let mut newest = this.node.control_states();
    let mut done = BTreeMap::new();
    loop {
        let any = newest.wait_for(|state| orders(state).next().is_some());
        if any.await.is_err() {
            return;
        }
        let state = this.node.control_state();
        let mut pause = LOOK_EVERY;
        let due = orders(&state).filter(|(_, order)| order.left.contains(&this.node.id));
        for (digest, order) in due.collect::<Vec<_>>() {
            if let Err(why) = this.follow_order((digest, &order), backups.as_ref()).await {
                tracing::warn!(why, "files still contain an erased subject; trying again");
                pause = RETRY_AFTER;
            }
        }
        if this.consensus.leader() == Some(this.node.id) {
            this.withdraw_followed(&state, &mut done).await;
        }
        tokio::time::sleep(pause).await;
    }
}

impl SubjectOrder {
    /// ```text
    /// version 1 | backups 1 | partition 2 | round 4 | nodes, 8 each; little-endian
    /// ```
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![ORDER_VERSION, u8::from(self.backups)];
        bytes.extend(self.home.number().to_le_bytes());
        bytes.extend(self.round.to_le_bytes());
        bytes.extend(self.left.iter().flat_map(|node| node.0.to_le_bytes()));
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (&[version, backups], bytes) = bytes.split_first_chunk::<2>()?;
        let (home, bytes) = bytes.split_first_chunk::<2>()?;
        let (round, bytes) = bytes.split_first_chunk::<4>()?;
        let (nodes, rest) = bytes.as_chunks::<8>();
        (version == ORDER_VERSION && rest.is_empty()).then_some(())?;
        let left = nodes.iter().map(|node| NodeId(u64::from_le_bytes(*node)));
        Some(Self {
            home: Home::from_number(u16::from_le_bytes(*home))?,
            backups: backups != 0,
            round: u32::from_le_bytes(*round),
            left: left.collect(),
        })
    }
}

/// Lists the subject erasure orders in `state`. Undecodable ones are left to the later release that
/// wrote them.
fn orders(state: &ControlState) -> impl Iterator<Item = (SubjectDigest, SubjectOrder)> {
    state.entries(ENTRIES).filter_map(|(name, value)| {
        let digest = RecordId::from_hex(name.strip_prefix(ENTRIES)?)?;
        Some((SubjectDigest(digest.0), SubjectOrder::decode(value)?))
    })
}

#[test]
fn an_order_reads_back() {
    let order = SubjectOrder {
        home: Home::GLOBAL,
        backups: true,
        round: 3,
        left: [NodeId(4)].into(),
    };
    let bytes = order.encode();
    assert_eq!(bytes, [1, 1, 0, 1, 3, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0]);
    assert_eq!(SubjectOrder::decode(&bytes), Some(order));
    assert_eq!(SubjectOrder::decode(&bytes[..15]), None);
}
