//! Reads by id alone: from the owners if the subject is known, else from every node.
//!
//! A record is reported as absent only if every node that may own it, or hold a hint of it, has
//! responded. A [current read](super::current) does without silent nodes, if it can.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use ::cluster::NodeId;
use api::database::{ReadError, RecordError, StoredEnvelope, VoteTarget};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::record::{Source, Subject};
use model::{Home, RecordBody, RecordId, Vote};
use node_transport::rpc::encoding;
use node_transport::traces::TraceParents;
use proto::FoundState;
use resolve::curation::judgements::subject_of;
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::store::IdLookup;

/// The result of looking up a record id across the cluster.
pub(crate) enum KnownRecord {
    Record(proto::WireRecord),
    Erased,
    Absent,
    /// No intact copy was found, and the listed nodes did not respond or hold a damaged copy.
    Unsure(Vec<String>),
}

/// Fetches a record's envelope by id. The owners of `subject`, if it is given, are asked before
/// other peers.
pub(crate) async fn find_record(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    subject: Option<Subject>,
) -> Result<StoredEnvelope, RecordError> {
    gatherer.node.must_be_in_a_cluster()?;
    let home = subject.as_ref().map(Home::of);
    let mut known = look_up(gatherer, id, home).await;
    if matches!(known, KnownRecord::Absent) && (gatherer.has_gaps() || gatherer.is_current()) {
        // A hint may have moved from a node that was asked late to one that was asked early.
        known = look_up(gatherer, id, home).await;
    }
    match known {
        KnownRecord::Record(record) => {
            let stored = encoding::from_wire(&record).or(Err(ReadError::Fault))?;
            let envelope = stored.to_envelope().ok_or(ReadError::Fault)?;
            let target = match envelope.body().vote() {
                Some(vote) => Some(vote_target(gatherer, vote).await),
                None => None,
            };
            Ok(StoredEnvelope {
                envelope,
                received_at: record.stamp,
                target,
            })
        }
        KnownRecord::Erased => Err(RecordError::Erased),
        KnownRecord::Absent => Err(RecordError::NotFound),
        KnownRecord::Unsure(who) => Err(ReadError::Unavailable {
            who: who.join(", "),
            retry_after_s: 1,
        }
        .into()),
    }
}

/// Reads a source from this node's copy of the global partition, as lenses do. Peers are not asked:
/// claims may cite a source that was never stored, and confirming that would wait for the slowest
/// node.
pub(crate) async fn find_source(gatherer: &ClaimGatherer, id: RecordId) -> Option<Source> {
    let found = gatherer
        .node
        .store
        .read(move |reader| reader.get(&id))
        .await;
    let Ok(Ok(IdLookup::Found(record))) = found else {
        return None;
    };
    let envelope = record.to_envelope()?;
    let RecordBody::Source(source) = envelope.body() else {
        return None;
    };
    Some(Source::clone(source))
}

/// Looks up a record on this node, then on the owners of `home`, then on all other members.
pub(crate) async fn look_up(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    home: Option<Home>,
) -> KnownRecord {
    let mut members = gatherer.node.member_ids();
    let silent = silent_members(gatherer);
    if gatherer.is_current() && gatherer.can_spare(silent.clone()) {
        members = &members - &silent;
    }
    look_up_among(gatherer, members, id, home).await
}

/// The members that did not respond to their last call.
fn silent_members(gatherer: &ClaimGatherer) -> BTreeSet<NodeId> {
    let mut members = gatherer.node.member_ids();
    members.retain(|node| gatherer.node.reachability().is_silent(*node));
    members
}

async fn look_up_among(
    gatherer: &Arc<ClaimGatherer>,
    members: BTreeSet<NodeId>,
    id: RecordId,
    home: Option<Home>,
) -> KnownRecord {
    let table = gatherer.node.table();
    let owners: BTreeSet<NodeId> = match (home, table.as_ref()) {
        (Some(home), Some(table)) => table.holders(home).collect(),
        (None, _) | (_, None) => BTreeSet::new(),
    };
    let me: BTreeSet<_> = [gatherer.node.id].into();
    let first = &(&owners & &members) - &me;
    let last = &(&members - &owners) - &me;
    let mut unsure = Vec::new();
    for nodes in [me, first, last] {
        match ask_for(gatherer, id, nodes, &mut unsure).await {
            KnownRecord::Absent | KnownRecord::Unsure(_) => {}
            known @ (KnownRecord::Record(_) | KnownRecord::Erased) => return known,
        }
    }
    if unsure.is_empty() {
        KnownRecord::Absent
    } else {
        KnownRecord::Unsure(unsure)
    }
}

/// Asks `nodes` for a record in parallel, and returns the first hit. The other calls run to
/// completion and are ignored: HTTP/2 closes a connection with many cancellations.
async fn ask_for(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    nodes: BTreeSet<NodeId>,
    unsure: &mut Vec<String>,
) -> KnownRecord {
    let ask = |node| {
        let this = Arc::clone(gatherer);
        let fetch = async move { this.fetch_at(node, id).await };
        let asked = tokio::spawn(TraceParents::current().scope(fetch));
        async move { (node, asked.await) }
    };
    let mut calls: FuturesUnordered<_> = nodes.into_iter().map(ask).collect();
    while let Some((node, state)) = calls.next().await {
        match state {
            Ok(Ok(FoundState::Held(held))) => return KnownRecord::Record(held.record),
            Ok(Ok(FoundState::Erased(_))) => return KnownRecord::Erased,
            Ok(Ok(FoundState::Absent)) => {}
            Ok(Ok(FoundState::Damaged)) => {
                unsure.push(format!("node {node}, where the record is damaged on disk"))
            }
            Ok(Err(AskError::Own(error))) => unsure.push(format!("this node ({error})")),
            Ok(Err(AskError::Call(_))) | Err(_) => unsure.push(format!("node {node}")),
        }
    }
    KnownRecord::Absent
}

/// Looks up the target of a record that is being written. The receipt waits for this, so silent
/// members are not asked. If they may have all its copies, the result is unsure.
pub(crate) async fn look_up_target(
    gatherer: &Arc<ClaimGatherer>,
    id: RecordId,
    home: Home,
) -> KnownRecord {
    let silent = silent_members(gatherer);
    let members = &gatherer.node.member_ids() - &silent;
    match look_up_among(gatherer, members, id, Some(home)).await {
        KnownRecord::Absent if !silent.is_empty() && !gatherer.can_spare(silent.clone()) => {
            KnownRecord::Unsure(silent.iter().map(|node| format!("node {node}")).collect())
        }
        known @ (KnownRecord::Record(_)
        | KnownRecord::Erased
        | KnownRecord::Absent
        | KnownRecord::Unsure(_)) => known,
    }
}

/// Looks up the target of a vote.
pub(crate) async fn vote_target(gatherer: &Arc<ClaimGatherer>, vote: &Vote) -> VoteTarget {
    let home = Home::of(&vote.subject);
    match look_up_target(gatherer, vote.target, home).await {
        KnownRecord::Record(record) if record.home != home => VoteTarget::Misrouted,
        KnownRecord::Record(record) => {
            let target = encoding::from_wire(&record).ok();
            match target.as_ref().and_then(subject_of) {
                Some(subject) if subject != vote.subject.as_str() => VoteTarget::Misrouted,
                Some(_) | None => VoteTarget::Known,
            }
        }
        KnownRecord::Erased => VoteTarget::Erased,
        KnownRecord::Absent | KnownRecord::Unsure(_) => VoteTarget::Unknown,
    }
}
