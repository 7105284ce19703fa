//! Caches the lookups that accompany answers, for a few seconds only, since a record may change or
//! be erased.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The maximum number of cached entries.
const KEPT_MAX: usize = 4_096;
const KEPT_FOR: Duration = Duration::from_secs(10);

/// A short-lived cache of lookup results.
#[derive(Debug)]
pub(super) struct LookedUp<K, V>(Mutex<BTreeMap<K, KeptValue<V>>>);

#[derive(Debug)]
struct KeptValue<V> {
    until: Duration,
    /// The cached result; `None` if the lookup found nothing.
    value: Option<Arc<V>>,
}

impl<K, V> Default for LookedUp<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord, V> LookedUp<K, V> {
    /// Returns the cached value, or awaits `find` and caches its result. `now` is monotonic.
    pub(super) async fn get(
        &self,
        key: K,
        now: Duration,
        find: impl Future<Output = Option<V>>,
    ) -> Option<Arc<V>> {
        let locked = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(kept) = locked().get(&key).filter(|kept| kept.until > now) {
            return kept.value.clone();
        }
        let found = find.await.map(Arc::new);
        let kept = KeptValue {
            until: now + KEPT_FOR,
            value: found.clone(),
        };
        let mut all = locked();
        if all.len() >= KEPT_MAX {
            all.clear();
        }
        all.insert(key, kept);
        found
    }
}
