//! This node's identity, and the proof that a message's sender holds the cluster key.
//!
//! This module builds outgoing message headers and checks incoming ones. It knows nothing of
//! sockets or message bodies.

use super::certificate::{NodeCertificate, ShownKey};
use super::error::CallError;
use super::service::CallingNode;
use crate::rpc::member_keys::MemberKeys;
use cluster::control::{FormatVersion, VersionRange};
use cluster::membership::{ClusterKey, ClusterKeys};
use cluster::{ClusterId, NodeId, NodeKey, TableEpoch};
use model::set::SetKey;
use proto::{CallRefusal, MessageHeader};
use rustls::ClientConfig;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, RwLockReadGuard};
use tokio::sync::watch;

/// The context for deriving the proof key from the cluster key.
const PROOF_KEY: &str = "stemedb 2026-01 rpc header proof v1";
/// The cluster id sent by a node that has not joined a cluster yet.
const NO_CLUSTER: [u8; 16] = [0; 16];

/// This node's identity and keys, and the membership against which it authenticates other nodes.
pub struct Credentials {
    node: NodeId,
    proofs: RwLock<ProofKeys>,
    /// Fingerprint of this node's set key, with which it computes anti-entropy checksums.
    sets: [u8; 8],
    /// Fingerprint of a second set key that is accepted during a key rotation.
    other_sets: RwLock<Option<[u8; 8]>>,
    cluster: OnceLock<ClusterId>,
    epoch: AtomicU64,
    speaks: VersionRange,
    /// The format and protocol version active in the cluster, as far as this node knows; 0 before
    /// there is one.
    active: AtomicU16,
    member_keys: watch::Sender<Arc<MemberKeys>>,
    /// The nodes that were removed from the cluster. They never become members again.
    removed: RwLock<BTreeSet<NodeId>>,
    certificate: Option<NodeCertificate>,
}

/// The keys that authenticate message headers, derived from the cluster keys.
struct ProofKeys {
    key: [u8; 32],
    /// A second key that is accepted in other nodes' proofs during a key rotation.
    also: Option<[u8; 32]>,
}

/// The requirement that a call places on its sender, besides holding the cluster key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallDemand {
    /// The sender need not have joined a cluster, nor know which node it is calling.
    Greeting,
    /// The sender must be a member of this cluster, and must address this node.
    Member,
    /// The sender must have been removed from this cluster, and must address this node.
    Removed,
}

impl Credentials {
    /// Creates the credentials of `node`, which holds `keys`. `cluster` is `None` if it has not
    /// joined one yet.
    pub fn new(node: NodeId, keys: impl Into<ClusterKeys>, cluster: Option<ClusterId>) -> Self {
        let proofs = RwLock::new(ProofKeys::with(&keys.into()));
        let cluster = cluster.map(OnceLock::from).unwrap_or_default();
        let (member_keys, _) = watch::channel(Arc::default());
        Self {
            node,
            proofs,
            sets: [0; 8],
            other_sets: RwLock::default(),
            cluster,
            epoch: AtomicU64::new(0),
            speaks: VersionRange::SHIPPED,
            active: AtomicU16::new(0),
            member_keys,
            removed: RwLock::default(),
            certificate: None,
        }
    }

    /// Enables mutual TLS, with `certificate` as this node's certificate.
    #[must_use]
    pub fn sealed(self, certificate: NodeCertificate) -> Self {
        Self {
            certificate: Some(certificate),
            ..self
        }
    }

    /// Sets the key with which this node computes anti-entropy checksums. Nodes with different set
    /// keys would find all their copies different, so they refuse each other unless
    /// [`Credentials::set_other_sets`] allows the other key.
    #[must_use]
    pub fn with_sets(self, key: &SetKey) -> Self {
        Self {
            sets: key.fingerprint(),
            ..self
        }
    }

    /// Overrides the range of protocol versions that this node supports.
    #[must_use]
    pub fn speaking(self, speaks: VersionRange) -> Self {
        Self { speaks, ..self }
    }

    /// Replaces the cluster keys with which this node makes and checks proofs of membership.
    pub fn set_keys(&self, keys: &ClusterKeys) {
        *self.proofs.write().unwrap_or_else(PoisonError::into_inner) = ProofKeys::with(keys);
    }

    /// Sets or clears a second set key to accept during a key rotation. Nodes that use it can
    /// exchange calls with this node, but cannot compare checksums with it.
    pub fn set_other_sets(&self, key: Option<&SetKey>) {
        *self
            .other_sets
            .write()
            .unwrap_or_else(PoisonError::into_inner) = key.map(SetKey::fingerprint);
    }

    /// The id of this node.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The cluster of this node, if it is in one.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster.get().copied()
    }

    /// The epoch of the newest placement table that this node knows.
    pub fn epoch(&self) -> TableEpoch {
        TableEpoch(self.epoch.load(Ordering::Acquire))
    }

    /// Permanently assigns this node to `cluster`. Returns `false` if it already belongs to a
    /// different cluster.
    pub fn join(&self, cluster: ClusterId) -> bool {
        *self.cluster.get_or_init(|| cluster) == cluster
    }

    /// Records that this node has the placement table of `epoch`. The epoch never decreases.
    pub fn learn(&self, epoch: TableEpoch) {
        self.epoch.fetch_max(epoch.0, Ordering::AcqRel);
    }

    /// Records the active version, which never decreases. Nodes that support only older versions
    /// are refused from now on.
    pub fn activate(&self, version: FormatVersion) {
        self.active.fetch_max(version.0, Ordering::AcqRel);
    }

    /// Whether every member reads rows, and serves streams of calls.
    pub(super) fn has_format_4(&self) -> bool {
        self.active.load(Ordering::Acquire) >= cluster::control::LIFELONG_SINCE.0
    }

    /// Whether this node accepts one of the protocol versions that the sender offers in `header`.
    fn accepts_protocol(&self, header: &MessageHeader) -> bool {
        let active = FormatVersion(self.active.load(Ordering::Acquire));
        (header.protocol..=header.protocol_max.max(header.protocol))
            .map_while(|theirs| u16::try_from(theirs).ok())
            .any(|theirs| self.speaks.takes(FormatVersion(theirs), active))
    }

    /// Builds the refusal for an unsupported protocol version, which states the accepted range.
    fn demands(&self) -> CallRefusal {
        let oldest = self.speaks.min.0.max(self.active.load(Ordering::Acquire));
        CallRefusal::WrongProtocol(
            u32::from(oldest.min(self.speaks.max.0)),
            u32::from(self.speaks.max.0),
        )
    }

    /// Sets the founding nodes, which count as members until a control state lists the members.
    pub fn introduce(&self, founders: impl IntoIterator<Item = NodeId>) {
        self.member_keys.send_if_modified(|known| {
            let is_new = matches!(**known, MemberKeys::Nobody);
            if is_new {
                *known = Arc::new(MemberKeys::Founders(founders.into_iter().collect()));
            }
            is_new
        });
    }

    /// Replaces the members with those of the newest control state that this node knows.
    pub fn set_members(&self, members: BTreeMap<NodeId, NodeKey>) {
        let now = MemberKeys::Members(members);
        self.member_keys.send_if_modified(|known| {
            let is_new = **known != now;
            if is_new {
                *known = Arc::new(now);
            }
            is_new
        });
    }

    /// Sets the nodes that were removed from the cluster. They never become members again.
    pub fn set_removed(&self, removed: BTreeSet<NodeId>) {
        *self.removed.write().unwrap_or_else(PoisonError::into_inner) = removed;
    }

    /// Whether `node` was removed from the cluster. The id must already be authenticated by the
    /// node's key.
    pub(super) fn was_removed(&self, node: NodeId) -> bool {
        self.removed
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .contains(&node)
    }

    /// Subscribes to the cluster's members and their keys.
    pub(super) fn member_keys(&self) -> watch::Receiver<Arc<MemberKeys>> {
        self.member_keys.subscribe()
    }

    /// Whether `node` is a member, and the key that it presented, if any, is that member's key.
    pub(super) fn belongs(&self, node: NodeId, key: Option<NodeKey>) -> bool {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::RemovedNodeAccepted) && self.was_removed(node) {
            return true;
        }
        self.member_keys.borrow().has(node, key)
    }

    /// Returns this node's certificate, or `None` if TLS is not used.
    pub(super) fn certificate(&self) -> Option<&NodeCertificate> {
        self.certificate.as_ref()
    }

    /// Returns the TLS configuration for connecting to node `to`, or to any node if `to` is `None`.
    /// Returns `None` if TLS is not used.
    pub(super) fn seal(&self, to: Option<NodeId>, shown: ShownKey) -> Option<Arc<ClientConfig>> {
        self.certificate
            .as_ref()
            .map(|certificate| certificate.client(to, self.member_keys(), shown))
    }

    /// Builds the authenticated header of a message. `to` is `None` if the receiver's id is
    /// unknown.
    pub(super) fn header(&self, to: Option<NodeId>) -> MessageHeader {
        let cluster = self.cluster().map_or(NO_CLUSTER, |cluster| cluster.0);
        let header = MessageHeader {
            cluster,
            to: to.map_or(0, |to| to.0),
            epoch: self.epoch().0,
            ..self.blank_header()
        };
        let proof = proof(&header, &self.proofs().key, self.sets);
        MessageHeader { proof, ..header }
    }

    /// Builds a header without cluster id, epoch or proof, for a caller that has not proved that it
    /// holds the cluster key.
    pub(super) fn blank_header(&self) -> MessageHeader {
        let from = self.node.0;
        MessageHeader {
            cluster: NO_CLUSTER,
            from,
            to: 0,
            epoch: 0,
            protocol: self.speaks.announced().0.into(),
            protocol_max: self.speaks.max.0.into(),
            proof: [0; 16],
        }
    }

    fn proofs(&self) -> RwLockReadGuard<'_, ProofKeys> {
        self.proofs.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the header proves that its sender holds an accepted cluster key and an accepted set
    /// key.
    fn is_proven(&self, header: &MessageHeader) -> bool {
        let other = *self
            .other_sets
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        self.has_the_same_sums(header)
            || other.is_some_and(|sets| self.is_proven_under(header, sets))
    }

    /// Whether the sender holds a cluster key and uses the same set key as this node, so that their
    /// checksums are comparable.
    pub(super) fn has_the_same_sums(&self, header: &MessageHeader) -> bool {
        self.is_proven_under(header, self.sets)
    }

    /// Checks the header's proof for the set key fingerprint `sets`, using a constant-time
    /// comparison.
    fn is_proven_under(&self, header: &MessageHeader, sets: [u8; 8]) -> bool {
        let under = |key: &[u8; 32]| {
            let difference = proof(header, key, sets)
                .iter()
                .zip(header.proof)
                .fold(0, |all, (a, b)| all | (a ^ b));
            std::hint::black_box(difference) == 0
        };
        let proofs = self.proofs();
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::OnlyOwnKeyAccepted) {
            return under(&proofs.key);
        }
        under(&proofs.key) || proofs.also.as_ref().is_some_and(under)
    }

    /// Checks the header of an incoming call whose sender presented `key`. Does not check that the
    /// sender is a member.
    pub(super) fn admit(
        &self,
        header: &MessageHeader,
        demand: CallDemand,
        key: Option<NodeKey>,
    ) -> Result<CallingNode, CallRefusal> {
        if !self.accepts_protocol(header) {
            return Err(self.demands());
        }
        if !self.is_proven(header) {
            return Err(CallRefusal::WrongKey);
        }
        if let Some(key) = key
            && key.node().0 != header.from
        {
            return Err(CallRefusal::Refused(format!(
                "the certificate belongs to node {}",
                key.node()
            )));
        }
        if header.to != self.node.0 && (header.to != 0 || demand != CallDemand::Greeting) {
            return Err(CallRefusal::WrongReceiver(self.node.0));
        }
        let theirs = header.cluster;
        let ours = self.cluster().map_or(NO_CLUSTER, |cluster| cluster.0);
        let either_may_be_new =
            demand == CallDemand::Greeting && (theirs == NO_CLUSTER || ours == NO_CLUSTER);
        if !either_may_be_new && (theirs != ours || ours == NO_CLUSTER) {
            return Err(CallRefusal::WrongCluster(ours));
        }
        // A node may greet itself: the generation shows whether the sender is this process.
        if header.from == self.node.0 && demand != CallDemand::Greeting {
            let twice = format!(
                "two nodes have the id {}: give one of them a data folder of its own",
                self.node
            );
            return Err(CallRefusal::Refused(twice));
        }
        Ok(CallingNode {
            node: NodeId(header.from),
            epoch: TableEpoch(header.epoch),
            key,
        })
    }

    /// Checks the header of a response. `from` is the expected sender, or `None` to accept any
    /// node.
    pub(super) fn accept(
        &self,
        header: &MessageHeader,
        from: Option<NodeId>,
        demand: CallDemand,
    ) -> Result<(), CallError> {
        if !self.accepts_protocol(header) {
            return Err(CallError::WrongProtocol {
                min: header.protocol,
                max: header.protocol.max(header.protocol_max),
            });
        }
        if !self.is_proven(header) {
            return Err(CallError::WrongKey);
        }
        if from.is_some_and(|from| from.0 != header.from) || header.to != self.node.0 {
            return Err(CallError::WrongNode {
                theirs: NodeId(header.from),
            });
        }
        let ours = self.cluster().map_or(NO_CLUSTER, |cluster| cluster.0);
        if demand != CallDemand::Greeting && header.cluster != ours {
            return Err(CallError::of_cluster(header.cluster));
        }
        Ok(())
    }

    /// Whether the header of a refusal is addressed to this node and comes from a holder of the
    /// cluster key.
    pub(super) fn vouches_for(&self, header: &MessageHeader) -> bool {
        self.is_proven(header) && header.to == self.node.0
    }
}

/// Computes a header's MAC, which proves that the sender holds the cluster key and identifies its
/// set key.
fn proof(header: &MessageHeader, key: &[u8; 32], sets: [u8; 8]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new_keyed(key);
    hasher.update(&header.cluster);
    hasher.update(&header.from.to_be_bytes());
    hasher.update(&header.to.to_be_bytes());
    hasher.update(&sets);
    let mut proof = [0; 16];
    hasher.finalize_xof().fill(&mut proof);
    proof
}

impl ProofKeys {
    fn with(keys: &ClusterKeys) -> Self {
        let derive = |key: &ClusterKey| blake3::derive_key(PROOF_KEY, &key.0);
        Self {
            key: derive(&keys.key),
            also: keys.also.as_ref().map(derive),
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cluster = self.cluster();
        let epoch = self.epoch();
        f.debug_struct("Credentials")
            .field("node", &self.node)
            .field("cluster", &cluster)
            .field("epoch", &epoch)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const HERE: ClusterId = ClusterId([7; 16]);

    fn member(node: NodeId) -> Credentials {
        Credentials::new(node, &ClusterKey([9; 32]), Some(HERE))
    }

    fn fresh(node: NodeId) -> Credentials {
        Credentials::new(node, &ClusterKey([9; 32]), None)
    }

    #[test]
    fn a_member_is_admitted_with_its_epoch() {
        let from = member(A);
        from.learn(TableEpoch(5));
        from.learn(TableEpoch(4));
        let caller = member(B).admit(&from.header(Some(B)), CallDemand::Member, None);
        assert_eq!(
            caller,
            Ok(CallingNode {
                node: A,
                epoch: TableEpoch(5),
                key: None
            })
        );
    }

    #[test]
    fn caller_that_is_no_member_is_refused_with_the_reason() {
        let elsewhere = ClusterId([8; 16]);
        let stranger = Credentials::new(A, &ClusterKey([1; 32]), Some(HERE));
        let neighbour = Credentials::new(A, &ClusterKey([9; 32]), Some(elsewhere));
        let header = member(A).header(Some(B));
        let twice = CallRefusal::Refused(
            "two nodes have the id 0000000000000002: give one of them a data folder of its own"
                .to_owned(),
        );
        for (header, refusal) in [
            (stranger.header(Some(B)), CallRefusal::WrongKey),
            (MessageHeader { from: 3, ..header }, CallRefusal::WrongKey),
            (
                MessageHeader {
                    protocol: 9,
                    protocol_max: 9,
                    ..header
                },
                CallRefusal::WrongProtocol(1, 5),
            ),
            (neighbour.header(Some(B)), CallRefusal::WrongCluster(HERE.0)),
            (fresh(A).header(Some(B)), CallRefusal::WrongCluster(HERE.0)),
            (
                member(A).header(Some(NodeId(3))),
                CallRefusal::WrongReceiver(2),
            ),
            (member(A).header(None), CallRefusal::WrongReceiver(2)),
            (member(B).header(Some(B)), twice),
        ] {
            assert_eq!(
                member(B).admit(&header, CallDemand::Member, None),
                Err(refusal)
            );
        }
        let early = fresh(B).admit(&member(A).header(Some(B)), CallDemand::Member, None);
        assert_eq!(early, Err(CallRefusal::WrongCluster(NO_CLUSTER)));
        assert!(
            fresh(B)
                .admit(&fresh(A).header(Some(B)), CallDemand::Member, None)
                .is_err()
        );
    }

    #[test]
    fn node_without_the_active_version_is_refused_with_the_versions_to_speak() {
        let speaking = |node, max| member(node).speaking(VersionRange::up_to(FormatVersion(max)));
        let old = speaking(A, 1);
        let new = speaking(B, 2);
        assert!(
            new.admit(&old.header(Some(B)), CallDemand::Member, None)
                .is_ok()
        );
        assert!(
            old.admit(&new.header(Some(A)), CallDemand::Member, None)
                .is_ok()
        );
        new.activate(FormatVersion(2));
        for demand in [CallDemand::Member, CallDemand::Greeting] {
            assert_eq!(
                new.admit(&old.header(Some(B)), demand, None),
                Err(CallRefusal::WrongProtocol(2, 2))
            );
            assert!(matches!(
                new.accept(&old.header(Some(B)), Some(A), demand),
                Err(CallError::WrongProtocol { .. })
            ));
        }
        assert!(
            old.admit(&new.header(Some(A)), CallDemand::Member, None)
                .is_ok(),
            "it learns of the activation from them"
        );
        let away = speaking(A, 2);
        assert!(
            new.admit(&away.header(Some(B)), CallDemand::Member, None)
                .is_ok(),
            "it speaks the version and is accepted"
        );
        assert_eq!(
            old.admit(&speaking(B, 3).header(Some(A)), CallDemand::Member, None),
            Err(CallRefusal::WrongProtocol(1, 1))
        );
    }

    #[test]
    fn this_release_is_heard_by_the_first_one_and_under_the_newest_version() {
        let is_heard =
            |by: &Credentials, header| by.admit(&header, CallDemand::Member, None).is_ok();
        let header = member(A).header(Some(B));
        let as_released = MessageHeader {
            protocol_max: 0,
            ..header
        };
        let first = member(B).speaking(VersionRange::up_to(FormatVersion(1)));
        assert!(is_heard(&first, as_released));
        let activated = member(B);
        activated.activate(VersionRange::SHIPPED.max);
        assert!(is_heard(&activated, header) && !is_heard(&activated, as_released));
    }

    #[test]
    fn greeting_needs_only_the_cluster_key() {
        for (from, to) in [
            (fresh(A), fresh(B)),
            (member(A), fresh(B)),
            (fresh(A), member(B)),
            (member(A), member(B)),
        ] {
            assert!(
                to.admit(&from.header(None), CallDemand::Greeting, None)
                    .is_ok()
            );
        }
        let stranger = Credentials::new(A, &ClusterKey([1; 32]), None);
        assert_eq!(
            fresh(B).admit(&stranger.header(None), CallDemand::Greeting, None),
            Err(CallRefusal::WrongKey)
        );
        let neighbour = Credentials::new(A, &ClusterKey([9; 32]), Some(ClusterId([8; 16])));
        assert!(
            member(B)
                .admit(&neighbour.header(None), CallDemand::Greeting, None)
                .is_err()
        );
    }

    #[test]
    fn a_node_is_in_one_cluster_for_ever() {
        let node = fresh(A);
        assert!(node.join(HERE) && node.join(HERE));
        assert!(!node.join(ClusterId([8; 16])));
        assert_eq!(node.cluster(), Some(HERE));
    }

    #[test]
    fn answer_must_come_from_the_node_that_was_called() {
        let me = member(A);
        let answer = member(B).header(Some(A));
        assert_eq!(me.accept(&answer, Some(B), CallDemand::Member), Ok(()));
        let wrong = me.accept(&answer, Some(NodeId(3)), CallDemand::Member);
        assert_eq!(wrong, Err(CallError::WrongNode { theirs: B }));
        assert_eq!(
            me.accept(&me.blank_header(), None, CallDemand::Greeting),
            Err(CallError::WrongKey)
        );
        let later = me.accept(
            &MessageHeader {
                protocol: 9,
                protocol_max: 9,
                ..answer
            },
            Some(B),
            CallDemand::Member,
        );
        assert_eq!(later, Err(CallError::WrongProtocol { min: 9, max: 9 }));
    }

    #[test]
    fn nodes_one_step_apart_in_a_change_of_keys_accept_each_other() {
        let keys = |key: u8, also: Option<u8>| ClusterKeys {
            key: ClusterKey([key; 32]),
            also: also.map(|key| ClusterKey([key; 32])),
        };
        let holding = |node, keys| Credentials::new(node, keys, Some(HERE));
        let admits = |to: &Credentials, from: &Credentials| {
            to.admit(&from.header(Some(to.node())), CallDemand::Member, None)
                .map(|caller| caller.node)
        };
        let steps = [
            keys(9, None),
            keys(9, Some(8)),
            keys(8, Some(9)),
            keys(8, None),
        ];
        for (before, after) in steps.iter().zip(&steps[1..]) {
            let one = holding(A, before.clone());
            let other = holding(B, after.clone());
            assert_eq!((admits(&one, &other), admits(&other, &one)), (Ok(B), Ok(A)));
            one.set_keys(after);
            assert_eq!((admits(&one, &other), admits(&other, &one)), (Ok(B), Ok(A)));
        }
        let first = holding(A, keys(9, None));
        let last = holding(B, keys(8, None));
        assert_eq!(admits(&last, &first), Err(CallRefusal::WrongKey));
    }

    #[test]
    fn nodes_with_another_set_key_are_refused() {
        let under = |node, sets| member(node).with_sets(&SetKey::new([sets; 32]));
        let header = under(A, 1).header(Some(B));
        assert!(
            under(B, 1)
                .admit(&header, CallDemand::Greeting, None)
                .is_ok()
        );
        assert_eq!(
            under(B, 2).admit(&header, CallDemand::Greeting, None),
            Err(CallRefusal::WrongKey)
        );
        let changing = under(B, 2);
        changing.set_other_sets(Some(&SetKey::new([1; 32])));
        assert!(
            changing.admit(&header, CallDemand::Greeting, None).is_ok()
                && !changing.has_the_same_sums(&header)
        );
        assert_eq!(
            changing.admit(&under(A, 3).header(Some(B)), CallDemand::Greeting, None),
            Err(CallRefusal::WrongKey)
        );
    }

    #[test]
    fn secrets_are_not_printed() {
        let printed = format!("{:?}", member(A));
        assert!(!printed.contains("proofs"), "{printed}");
    }
}
