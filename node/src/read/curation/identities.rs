//! Finds the keys that speak as one identity, in this node's copy of the global partition.
//!
//! All links are read at once, and cached until another one arrives. They are undone by other
//! links, never by retractions, so one index list holds all that matters.

use host::lock;
use model::Stamp;
use model::identities::{Identities, KnownLink};
use model::lens::AuthorStanding;
use model::record::{KeyLink, OpaqueKind as _};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostingsEnd, ReadError, ReadWatch, StoreReader};

const ALL_LINKS: ReferenceAnchor = ReferenceAnchor::list(KeyLink::LIST.unwrap());
/// Number of cached standings: the present one, and those of past times that clients are reading.
const STANDINGS_MAX: usize = 8;

/// A cache of the stored links, and of the identities that follow from them.
#[derive(Debug, Default)]
pub(crate) struct IdentityCache(Mutex<Option<Arc<StoredLinks>>>);

/// All stored links, whether they count or not.
#[derive(Debug)]
pub(crate) struct StoredLinks {
    /// The links in order of acceptance.
    all: Vec<KnownLink>,
    watch: Arc<ReadWatch>,
    /// The most recently used first.
    standings: Mutex<VecDeque<LinkedStanding>>,
}

/// The rulings, and the same with the identities that the first `link_count` links make.
#[derive(Debug)]
struct LinkedStanding {
    link_count: usize,
    ruled: AuthorStanding,
    linked: Arc<AuthorStanding>,
}

impl IdentityCache {
    /// Returns the stored links; `None` if there can be none. A new link invalidates the reader's
    /// watches.
    pub(crate) fn links(
        &self,
        reader: &StoreReader,
    ) -> Result<Option<Arc<StoredLinks>>, ReadError> {
        let relation = ReferenceKind::Opaque;
        if reader.is_watched() {
            reader.is_referred_to(ALL_LINKS, relation)?;
        }
        // A store with only claims is spared the watch, which every write would have to check.
        if reader.has_none(relation)? {
            return Ok(None);
        }
        let cached = lock(&self.0).clone();
        if let Some(links) = cached.filter(|it| it.watch.is_current()) {
            return Ok(Some(links));
        }
        let (reader, watch) = reader.watched();
        let end = PostingsEnd::Newest;
        let found = reader.some_referring(ALL_LINKS, relation, end, Stamp::MAX, usize::MAX)?;
        if let Some(position) = found.damaged.first() {
            return Err(ReadError::Archive(*position));
        }
        let mut all = Vec::from_iter(found.records.iter().filter_map(|record| {
            Some(KnownLink {
                id: record.id(),
                received_at: record.stamp(),
                link: record.view()?,
            })
        }));
        all.sort_unstable_by_key(|it| (it.received_at, it.id));
        let links = Arc::new(StoredLinks {
            all,
            watch,
            standings: Mutex::default(),
        });
        // The former links are dropped after the lock is released.
        let _former = lock(&self.0).replace(Arc::clone(&links));
        Ok(Some(links))
    }

    /// Returns `ruled` with the identities at `as_of`; `None` if there is no link to add. `ruled`
    /// must not be narrowed to a subject.
    pub(crate) fn linked(
        &self,
        reader: &StoreReader,
        ruled: &AuthorStanding,
        as_of: Stamp,
    ) -> Result<Option<Arc<AuthorStanding>>, ReadError> {
        if !ruled.identities.is_empty() {
            return Ok(None);
        }
        let links = self.links(reader)?;
        Ok(links.and_then(|links| links.applied_to(ruled, as_of)))
    }

    /// Like [`IdentityCache::linked`], but borrows `ruled` if there is no link to add.
    pub(crate) fn standing<'s>(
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
    /// The links that were accepted by `as_of`, in order of acceptance.
    pub(crate) fn until(&self, as_of: Stamp) -> &[KnownLink] {
        let accepted = self.all.partition_point(|it| it.received_at <= as_of);
        self.all.split_at(accepted).0
    }

    fn applied_to(&self, ruled: &AuthorStanding, as_of: Stamp) -> Option<Arc<AuthorStanding>> {
        let links = Some(self.until(as_of)).filter(|links| !links.is_empty())?;
        let mut kept = lock(&self.standings);
        let is_it = |it: &LinkedStanding| it.link_count == links.len() && it.ruled == *ruled;
        let place = kept.iter().position(is_it);
        let cached = place.and_then(|place| kept.remove(place));
        let used = cached.unwrap_or_else(|| LinkedStanding {
            link_count: links.len(),
            ruled: ruled.clone(),
            linked: Arc::new(Identities::of(links, ruled).applied_to(ruled)),
        });
        let linked = Arc::clone(&used.linked);
        kept.push_front(used);
        kept.truncate(STANDINGS_MAX);
        Some(linked)
    }
}
