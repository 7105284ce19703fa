//! Finds the keys that speak as one identity, in this node's copy of the global partition.
//!
//! Links are undone by other links, never by retractions, so one index list holds all that matters.
//! Anybody may ask to join any identity. Such a request changes no identity until somebody answers
//! it, so it is kept apart and costs a query nothing.

use host::lock;
use model::identities::{Identities, KnownLink};
use model::lens::AuthorStanding;
use model::record::{KeyLink, OpaqueKind as _};
use model::{AgentId, RecordId, Stamp};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{ReadError, ReadWatch, StoreReader};
use storage::stored::StoredRecord;

const ALL_LINKS: ReferenceAnchor = ReferenceAnchor::list(KeyLink::LIST.unwrap());
/// Number of cached standings: the present one, and those of past times that clients are reading.
const STANDINGS_MAX: usize = 8;

/// A cache of the stored links, and of the identities that follow from them.
#[derive(Debug, Default)]
pub struct IdentityCache(Mutex<StoredLinks>);

/// All stored links, whether they count or not.
#[derive(Debug, Default)]
pub struct StoredLinks {
    /// Each key and identity that have a link which the key did not sign alone, or which is about
    /// the identity's first key.
    answered_pairs: BTreeSet<(AgentId, AgentId)>,
    /// The links of those pairs, in order of acceptance.
    answered: Vec<KnownLink>,
    /// The other links, by their key.
    unanswered: BTreeMap<AgentId, BTreeMap<RecordId, KnownLink>>,
    /// The log position at which to resume reading.
    from: LogPosition,
    watch: Option<Arc<ReadWatch>>,
    /// The most recently used first.
    standings: VecDeque<LinkedStanding>,
}

/// The rulings, and the same with the identities that some of the links make.
#[derive(Debug)]
struct LinkedStanding {
    /// The number of answered links that were applied.
    answered: usize,
    /// The unanswered links that were applied, since curators signed them.
    by_curators: Vec<KnownLink>,
    ruled: AuthorStanding,
    linked: Arc<AuthorStanding>,
}

impl IdentityCache {
    /// Returns the result of calling `read` on the stored links.
    pub fn links<Read>(
        &self,
        reader: &StoreReader,
        read: impl FnOnce(&mut StoredLinks) -> Read,
    ) -> Result<Read, ReadError> {
        // A store with only claims is spared the watch, which every write would have to check.
        if reader.has_none(ReferenceKind::Opaque)? {
            return Ok(read(&mut StoredLinks::default()));
        }
        let mut links = lock(&self.0);
        if !links.watch.as_ref().is_some_and(|it| it.is_current()) {
            *links = std::mem::take(&mut *links).caught_up(reader)?;
        }
        links.watch.iter().for_each(|it| reader.depend_on(it));
        Ok(read(&mut links))
    }

    /// Returns `ruled` with the identities at `as_of`; `None` if there is no link to add. `ruled`
    /// must not be narrowed to a subject.
    pub fn linked(
        &self,
        reader: &StoreReader,
        ruled: &AuthorStanding,
        as_of: Stamp,
    ) -> Result<Option<Arc<AuthorStanding>>, ReadError> {
        if !ruled.identities.is_empty() {
            return Ok(None);
        }
        self.links(reader, |links| links.applied_to(ruled, as_of))
    }

    /// Like [`IdentityCache::linked`], but borrows `ruled` if there is no link to add.
    pub fn standing<'s>(
        &self,
        reader: &StoreReader,
        ruled: &'s AuthorStanding,
        as_of: Stamp,
    ) -> Result<Cow<'s, AuthorStanding>, ReadError> {
        let linked = self.linked(reader, ruled, as_of)?;
        Ok(linked.map_or(Cow::Borrowed(ruled), |it| {
            Cow::Owned(AuthorStanding::clone(&it))
        }))
    }
}

impl StoredLinks {
    /// The links that were accepted by `as_of` and may change an identity, in order of acceptance.
    pub fn until(&self, ruled: &AuthorStanding, as_of: Stamp) -> Vec<KnownLink> {
        let mut links = self.by_curators(ruled, as_of);
        links.extend_from_slice(self.answered_until(as_of));
        links.sort_by_key(|it| (it.received_at, it.id));
        links
    }

    /// All links about `key`, in order of acceptance.
    pub fn about(&self, key: AgentId) -> Vec<KnownLink> {
        let answered = self.answered.iter().filter(|it| it.link.key == key);
        let mut links = Vec::from_iter(answered.chain(self.unanswered_of(&key)).cloned());
        links.sort_by_key(|it| (it.received_at, it.id));
        links
    }

    /// The identities that `key` has asked to join, and to which nobody has admitted it yet.
    /// `linked` must have the identities.
    pub fn requests(&self, key: AgentId, linked: &AuthorStanding) -> BTreeSet<AgentId> {
        let unanswered = Vec::from_iter(self.unanswered_of(&key).cloned());
        let unanswered = Identities::of(&unanswered, linked);
        let requests = linked.identities.requests(key);
        requests.chain(unanswered.requests(key)).collect()
    }

    /// Whether `key` would have another identity, other former keys or another state without the
    /// link `id`.
    pub fn rests_on(&self, key: AgentId, id: RecordId, ruled: &AuthorStanding) -> bool {
        let all = self.until(ruled, Stamp::MAX);
        let others = Vec::from_iter(all.iter().filter(|it| it.id != id).cloned());
        let [with, without] = [all, others].map(|links| {
            let it = Identities::of(&links, ruled);
            (it.identity(key), it.former_keys(key), it.state(key))
        });
        with != without
    }

    fn answered_until(&self, as_of: Stamp) -> &[KnownLink] {
        let accepted = self.answered.partition_point(|it| it.received_at <= as_of);
        self.answered.split_at(accepted).0
    }

    fn unanswered_of(&self, key: &AgentId) -> impl Iterator<Item = &KnownLink> {
        let links = self.unanswered.get(key);
        links.into_iter().flat_map(BTreeMap::values)
    }

    /// The unanswered links of curators, who need nobody to admit their keys.
    fn by_curators(&self, ruled: &AuthorStanding, as_of: Stamp) -> Vec<KnownLink> {
        let links = ruled.curators.iter().flat_map(|it| self.unanswered_of(it));
        Vec::from_iter(links.filter(|it| it.received_at <= as_of).cloned())
    }

    fn applied_to(&mut self, ruled: &AuthorStanding, as_of: Stamp) -> Option<Arc<AuthorStanding>> {
        let answered = self.answered_until(as_of).len();
        let by_curators = self.by_curators(ruled, as_of);
        if answered == 0 && by_curators.is_empty() {
            return None;
        }
        let place = self.standings.iter().position(|it| {
            it.answered == answered && it.by_curators == by_curators && it.ruled == *ruled
        });
        let cached = place.and_then(|place| self.standings.remove(place));
        let used = cached.unwrap_or_else(|| LinkedStanding {
            answered,
            by_curators,
            ruled: ruled.clone(),
            linked: Arc::new(Identities::of(&self.until(ruled, as_of), ruled).applied_to(ruled)),
        });
        let linked = Arc::clone(&used.linked);
        self.standings.push_front(used);
        self.standings.truncate(STANDINGS_MAX);
        Some(linked)
    }

    /// Reads the new links, or all of them if one was changed or erased.
    fn caught_up(mut self, reader: &StoreReader) -> Result<Self, ReadError> {
        let (watched, watch) = reader.watched();
        let known = self.answered.len();
        let from = self.from;
        let mut take = |record: StoredRecord| {
            if let Some(link) = record.view() {
                self.add(KnownLink {
                    id: record.id(),
                    received_at: record.stamp(),
                    link,
                });
            }
        };
        let relation = ReferenceKind::Opaque;
        let visited = watched.visit_referring(ALL_LINKS, relation, from, Stamp::MAX, &mut take)?;
        // Check this last: the old watch covers earlier changes, and the new watch later ones.
        if (self.watch.replace(watch)).is_some_and(|before| !before.has_only_grown()) {
            return Self::default().caught_up(reader);
        }
        if let Some(position) = visited.damaged.first() {
            return Err(ReadError::Archive(*position));
        }
        self.from = visited.next;
        if self.answered.len() > known {
            self.answered.sort_by_key(|it| (it.received_at, it.id));
            self.answered.dedup_by_key(|it| it.id);
            self.standings.clear();
        }
        Ok(self)
    }

    fn add(&mut self, known: KnownLink) {
        let KeyLink { key, identity, .. } = known.link;
        let is_request = key != identity && known.link.authors.as_slice() == [key];
        if is_request && !self.answered_pairs.contains(&(key, identity)) {
            let requests = self.unanswered.entry(key).or_default();
            requests.insert(known.id, known);
            return;
        }
        if self.answered_pairs.insert((key, identity))
            && let Some(requests) = self.unanswered.get_mut(&key)
        {
            let answered = requests.extract_if(.., |_, it| it.link.identity == identity);
            self.answered.extend(answered.map(|(_, it)| it));
        }
        self.answered.push(known);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;
    use model::record::{Authors, KeyChange};
    use proptest::array::uniform3;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn agent(number: u8) -> AgentId {
        AgentId([number; 32])
    }

    fn link(at: u8, [signer, key, identity]: [u8; 3], change: KeyChange) -> KnownLink {
        KnownLink {
            id: RecordId([at; 32]),
            received_at: Stamp::from_bits(at.into()),
            link: KeyLink {
                authors: Authors::new(vec![agent(signer)]).unwrap(),
                timestamp: Timestamp::EPOCH,
                identity: agent(identity),
                key: agent(key),
                change,
            },
        }
    }

    #[test]
    fn requests_that_nobody_answers_are_not_applied_to_any_read() {
        let mut stored = StoredLinks::default();
        for identity in 1..200 {
            stored.add(link(identity, [0, 0, identity], KeyChange::Join));
        }
        let ruled = AuthorStanding::default();
        assert_eq!(stored.applied_to(&ruled, Stamp::MAX), None);
        stored.add(link(200, [7, 0, 7], KeyChange::Join));
        assert_eq!(stored.until(&ruled, Stamp::MAX).len(), 2);
        let linked = stored.applied_to(&ruled, Stamp::MAX).unwrap();
        assert_eq!(linked.identities.identity(agent(0)), agent(7));
        assert_eq!(stored.requests(agent(0), &linked).len(), 198);
    }

    proptest! {
        #[test]
        fn the_unanswered_links_change_no_identity(
            story in vec((uniform3(0..4_u8), 0..7_u8, 0..24_u8), 0..24),
        ) {
            let all = Vec::from_iter((0..).zip(story).map(|(at, (agents, change, undone))| {
                link(at, agents, match change {
                    0 => KeyChange::Retire,
                    1 => KeyChange::Revoke,
                    2 => KeyChange::Undo(RecordId([undone; 32])),
                    _ => KeyChange::Join,
                })
            }));
            let mut stored = StoredLinks::default();
            all.iter().cloned().for_each(|known| stored.add(known));
            let ruled = AuthorStanding {
                curators: [agent(3)].into_iter().collect(),
                ..AuthorStanding::default()
            };
            let expected = Identities::of(&all, &ruled);
            let linked = stored.applied_to(&ruled, Stamp::MAX).unwrap_or_else(|| ruled.into());
            prop_assert_eq!(linked.identities.digest(), expected.digest());
            for key in (0..4).map(agent) {
                prop_assert_eq!(linked.identities.state(key), expected.state(key));
                prop_assert_eq!(stored.requests(key, &linked), expected.requests(key).collect());
            }
        }
    }
}
