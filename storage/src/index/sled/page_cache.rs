//! Keeps the pages that scans have read last, in decompressed form.
//!
//! sled copies a tree node to find the page of a key, and caches only compressed pages. A read of a
//! question returns to the same page several times, as it seeks past each author's history.

use super::page::{IndexPage, sled_key};
use ::sled::{IVec, Tree};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Bound;
use std::sync::{Arc, PoisonError, RwLock};

/// Maximum number of cached pages. They take about 6 KiB each at the default segment size.
const PAGES_MAX: usize = 1_024;

/// A first-in, first-out cache of pages.
///
/// A cached page may be older than the stored one for as long as the memtable has the changes
/// between them. So callers of [`Self::page_of`] hold the memtable's read lock, and a sweep calls
/// [`Self::forget`] under the write lock with which it drops those changes.
#[derive(Debug, Default)]
pub(super) struct PageCache(RwLock<CachedPages>);

#[derive(Debug, Default)]
struct CachedPages {
    by_sled_key: BTreeMap<IVec, CachedPage>,
    /// The sled keys of all cached pages and some forgotten ones, the oldest first.
    arrivals: VecDeque<IVec>,
}

#[derive(Debug)]
struct CachedPage {
    page: Arc<IndexPage>,
    /// The least sled key that is known to lead to the page, which stores no lower bound.
    known_from: Vec<u8>,
}

impl PageCache {
    /// Returns the page whose range contains `key`, and reads it from `tree` if it is not cached.
    pub(super) fn page_of(&self, tree: &Tree, key: &[u8]) -> io::Result<Arc<IndexPage>> {
        let from = sled_key(key);
        let pages = self.0.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(page) = pages.find(&from) {
            return Ok(page);
        }
        drop(pages);
        let page = Arc::new(IndexPage::of(tree, key)?);
        // A scan rather leaves a page uncached than waits for other scans.
        if let Ok(mut pages) = self.0.try_write() {
            pages.add(CachedPage {
                page: Arc::clone(&page),
                known_from: from,
            });
        }
        Ok(page)
    }

    /// Drops the pages that were rewritten or removed.
    pub(super) fn forget(&self, sled_keys: &[IVec]) {
        let mut pages = self.0.write().unwrap_or_else(PoisonError::into_inner);
        for key in sled_keys {
            pages.by_sled_key.remove(key);
        }
    }
}

impl CachedPages {
    fn find(&self, from: &[u8]) -> Option<Arc<IndexPage>> {
        let later = (Bound::Included(from), Bound::Unbounded);
        let (_, cached) = self.by_sled_key.range::<[u8], _>(later).next()?;
        (cached.known_from.as_slice() <= from).then(|| Arc::clone(&cached.page))
    }

    fn add(&mut self, cached: CachedPage) {
        let key = cached.page.sled_key().clone();
        if self.by_sled_key.insert(key.clone(), cached).is_none() {
            self.arrivals.push_back(key);
        }
        if self.arrivals.len() > PAGES_MAX
            && let Some(oldest) = self.arrivals.pop_front()
        {
            self.by_sled_key.remove(&oldest);
        }
    }
}

#[test]
fn a_page_is_read_once_until_newer_ones_displace_it() {
    let database = ::sled::Config::new().temporary(true).open().unwrap();
    let bound = |number: usize| (2 * number + 1).to_be_bytes();
    for number in 0..=PAGES_MAX {
        database.insert(sled_key(&bound(number)), &[]).unwrap();
    }
    let cache = PageCache::default();
    let page_of = |key: usize| cache.page_of(&database, &key.to_be_bytes()).unwrap();
    let second = page_of(2);
    assert!(Arc::ptr_eq(&page_of(3), &second));
    assert_eq!(page_of(1).bound(), Some(&bound(0)[..]));
    (2..PAGES_MAX).for_each(|number| drop(page_of(2 * number)));
    assert!(Arc::ptr_eq(&page_of(2), &second));
    page_of(2 * PAGES_MAX);
    assert!(!Arc::ptr_eq(&page_of(2), &second));
    assert_eq!(cache.0.read().unwrap().by_sled_key.len(), PAGES_MAX);
}
