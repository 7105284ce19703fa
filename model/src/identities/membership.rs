//! Decides which key links are in force.
//!
//! | change | counts if signed by | can be undone by |
//! |---|---|---|
//! | join | the key; and a key of the identity or a curator | its signer, either key, a curator |
//! | retire | a key of the identity, or a curator | its signer, either key, a curator |
//! | revoke | a key of the identity, or a curator | a curator |
//!
//! "Either key" is the link's key or the identity's first key. A link that a blocked, unadmitted or
//! revoked key signed counts for nothing.

use super::{KnownLink, LinkedKeys};
use crate::id::{AgentId, RecordId};
use crate::lens::AuthorStanding;
use crate::record::KeyChange;
use crate::time::{Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The rank of a key's consent. A key that two identities have admitted stays with the lower.
type ConsentRank = (Timestamp, RecordId);

/// Applies `links`, in any order, under the operators' rulings.
pub(super) fn linked_keys(links: &[KnownLink], standing: &AuthorStanding) -> LinkedKeys {
    let mut by_identity = BTreeMap::<_, Vec<_>>::new();
    for known in links {
        let own = by_identity.entry(known.link.identity).or_default();
        own.push(known);
    }
    let mut judge = LinkJudge {
        standing,
        revoked: BTreeMap::new(),
    };
    judge.revoke(&by_identity);
    let mut linked = LinkedKeys::default();
    let mut admitted = BTreeMap::<AgentId, (ConsentRank, AgentId)>::new();
    let mut retirements = Vec::new();
    for (identity, own) in &by_identity {
        let in_force = judge.in_force(own, Stamp::MAX);
        let members = judge.members(*identity, &in_force);
        if in_force.len() < own.len() {
            let ever = judge.members(*identity, own);
            if ever != members {
                (linked.left).extend(ever.difference(&members).map(|key| (*key, *identity)));
                linked.ever_admitted.insert(*identity, ever);
            }
        }
        for (key, rank) in consents(&in_force) {
            if members.contains(&key) {
                let first = admitted.entry(key).or_insert((rank, *identity));
                *first = (rank, *identity).min(*first);
            } else {
                linked.requests.entry(key).or_default().insert(*identity);
            }
        }
        retirements.extend(in_force.into_iter().filter(|known| {
            known.link.change == KeyChange::Retire && judge.is_authorised(known, &members)
        }));
    }
    // A key that has joined an identity is no identity itself, so links form no chain or cycle.
    for (key, (_, identity)) in &admitted {
        if !admitted.contains_key(identity) {
            linked.identity_of.insert(*key, *identity);
            linked.other_keys.entry(*identity).or_default().push(*key);
        }
    }
    linked.revoked = judge.revoked;
    retire(&mut linked, &retirements);
    linked.digest = digest(&linked);
    linked
}

/// Judges links by the rulings, and by the revocations that have been applied so far.
struct LinkJudge<'a> {
    standing: &'a AuthorStanding,
    revoked: BTreeMap<AgentId, Stamp>,
}

impl LinkJudge<'_> {
    /// Applies the revocations in their order of acceptance, so that a revoked key cannot strike
    /// back. Only operators end a curator's key, and a key without links.
    fn revoke(&mut self, by_identity: &BTreeMap<AgentId, Vec<&KnownLink>>) {
        let mut revocations = Vec::new();
        for (identity, own) in by_identity {
            // Each revocation costs a pass over the identity's links, so skip those of strangers.
            let ever = self.members(*identity, own);
            let in_force = self.in_force(own, Stamp::MAX).into_iter();
            let in_force =
                in_force.filter(|known| ever.len() > 1 && self.is_authorised(known, &ever));
            let revoking = in_force.filter(|known| known.link.change == KeyChange::Revoke);
            revocations.extend(revoking.map(|known| (known, own)));
        }
        revocations.sort_unstable_by_key(|(known, _)| (known.received_at, known.id));
        for (known, own) in revocations {
            let key = known.link.key;
            if self.revoked.contains_key(&key) || !self.counts(known) {
                continue;
            }
            let in_force = self.in_force(own, known.received_at);
            let members = self.members(known.link.identity, &in_force);
            let is_curator = self.standing.curators.contains(&key)
                || self.standing.prefix_curators.contains_key(&key);
            if members.len() > 1 && !is_curator && self.is_authorised(known, &members) {
                self.revoked.entry(key).or_insert(known.received_at);
            }
        }
    }

    /// The links of one identity that were accepted by `until`, that count and are not undone.
    fn in_force<'l>(&self, links: &[&'l KnownLink], until: Stamp) -> Vec<&'l KnownLink> {
        let counting = links.iter().copied();
        let counting = counting.filter(|known| known.received_at <= until && self.counts(known));
        let counting = BTreeMap::from_iter(counting.map(|known| (known.id, known)));
        let mut in_force = counting.clone();
        for undo in counting.values() {
            if let KeyChange::Undo(id) = undo.link.change
                && (counting.get(&id)).is_some_and(|target| self.may_undo(undo, target))
            {
                in_force.remove(&id);
            }
        }
        in_force.into_values().collect()
    }

    fn may_undo(&self, undo: &KnownLink, target: &KnownLink) -> bool {
        let is_concerned = |signer: &AgentId| {
            [target.link.identity, target.link.key].contains(signer)
                || (signers(target).contains(signer) && !self.has_left(undo))
        };
        let is_own =
            target.link.change != KeyChange::Revoke && signers(undo).iter().any(is_concerned);
        undo.link.key == target.link.key && (is_own || self.is_curated(undo))
    }

    /// The first key, and the consenting keys that a curator or one of these keys has authorised.
    fn members(&self, identity: AgentId, in_force: &[&KnownLink]) -> BTreeSet<AgentId> {
        let consents = consents(in_force);
        let mut authorised_by = BTreeMap::<_, Vec<_>>::new();
        let mut reached = vec![identity];
        for known in joins(in_force).filter(|it| consents.contains_key(&it.link.key)) {
            reached.extend(self.is_curated(known).then_some(known.link.key));
            for signer in signers(known) {
                let authorised = authorised_by.entry(*signer).or_default();
                authorised.push(known.link.key);
            }
        }
        let mut members = BTreeSet::new();
        while let Some(key) = reached.pop() {
            members.insert(key);
            reached.extend(authorised_by.remove(&key).into_iter().flatten());
        }
        members
    }

    /// Whether a link is about one of `members`, and one of them or a curator signed it.
    fn is_authorised(&self, known: &KnownLink, members: &BTreeSet<AgentId>) -> bool {
        members.contains(&known.link.key)
            && (self.is_curated(known) || signers(known).iter().any(|it| members.contains(it)))
    }

    fn is_curated(&self, known: &KnownLink) -> bool {
        (self.standing).has_curator::<AgentId>(signers(known), known.received_at)
    }

    /// Whether a curator signed the link after retiring, when she can no longer undo her work.
    fn has_left(&self, known: &KnownLink) -> bool {
        (self.standing).has_left::<AgentId>(signers(known), known.received_at)
    }

    fn counts(&self, known: &KnownLink) -> bool {
        let at = known.received_at;
        let is_revoked = |key: &AgentId| self.revoked.get(key).is_some_and(|until| at > *until);
        let bar = self.standing.admission.bar::<AgentId>(signers(known), at);
        bar.is_none() && !signers(known).iter().any(is_revoked)
    }
}

fn signers(known: &KnownLink) -> &[AgentId] {
    known.link.authors.as_slice()
}

fn joins<'l>(links: &[&'l KnownLink]) -> impl Iterator<Item = &'l KnownLink> {
    (links.iter().copied()).filter(|known| known.link.change == KeyChange::Join)
}

/// The keys that have signed their own joining.
fn consents(in_force: &[&KnownLink]) -> BTreeMap<AgentId, ConsentRank> {
    let mut consents = BTreeMap::new();
    for known in joins(in_force).filter(|known| signers(known).contains(&known.link.key)) {
        let rank = (known.link.timestamp, known.id);
        let first = consents.entry(known.link.key).or_insert(rank);
        *first = rank.min(*first);
    }
    consents
}

/// Marks keys as retired, except in an identity that would have no active key left.
fn retire(linked: &mut LinkedKeys, retirements: &[&KnownLink]) {
    let named = retirements.iter().map(|it| (it.link.identity, it.link.key));
    let named = BTreeSet::from_iter(named);
    for (identity, others) in &linked.other_keys {
        let keys = std::iter::once(identity).chain(others);
        let (retired, others): (Vec<&AgentId>, Vec<&AgentId>) =
            keys.partition(|key| named.contains(&(*identity, **key)));
        if others.iter().any(|key| !linked.revoked.contains_key(*key)) {
            linked.retired.extend(retired);
        }
    }
}

fn digest(linked: &LinkedKeys) -> u64 {
    if linked.identity_of.is_empty() && linked.revoked.is_empty() {
        return 0;
    }
    let mut hasher = blake3::Hasher::new();
    for (key, identity) in &linked.identity_of {
        hasher.update(&key.0).update(&identity.0);
    }
    for (key, at) in &linked.revoked {
        hasher.update(&key.0).update(&at.to_bits().to_le_bytes());
    }
    let hash = hasher.finalize();
    u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}
