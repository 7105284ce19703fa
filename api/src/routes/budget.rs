//! The memory that large responses share: table files, and the drafts of acts.
//!
//! A page of rows exists only during a turn, and no turn lasts while a client is waited for. The
//! bytes that do wait for a client are reserved in advance, so no download fails halfway for lack
//! of memory.

use crate::database::ReadError;
use api_types::access::KeyId;
use axum::body::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The number of pages being read or encoded at once.
const TURNS_MAX: u32 = 6;
/// The unit of reservations. A smaller response needs none, and so never waits behind large ones.
const UNIT_BYTES: usize = 256 << 10;
/// The units that all responses may reserve: 192 MiB.
const UNITS_MAX: u32 = 768;
/// A request that has waited this long for a turn or for memory is refused as overloaded.
const WAIT_MAX: Duration = Duration::from_secs(120);

/// Makes large responses wait for their turn and their memory.
pub(crate) struct ResponseBudget {
    pages: FairPool,
    memory: FairPool,
}

/// Memory for one response, which is released when dropped.
pub(super) struct ReservedMemory(PoolPermits);

/// A body that releases its memory when it is dropped.
struct ReservedBody {
    body: Vec<u8>,
    _reserved: ReservedMemory,
}

/// Equally many permits of a pool and, if the request has a key, of that key's share.
type PoolPermits = Vec<OwnedSemaphorePermit>;

/// Grants permits in order of arrival, but at most two thirds of them to one key.
struct FairPool {
    all: Arc<Semaphore>,
    share: u32,
    by_key: Mutex<BTreeMap<KeyId, Arc<Semaphore>>>,
}

impl Default for ResponseBudget {
    fn default() -> Self {
        Self {
            pages: FairPool::new(TURNS_MAX),
            memory: FairPool::new(UNITS_MAX),
        }
    }
}

impl ResponseBudget {
    /// Waits for a turn to read and encode one page.
    pub(super) async fn page_turn(&self, key: Option<KeyId>) -> Result<PoolPermits, ReadError> {
        self.pages.acquire(key, 1).await
    }

    pub(super) async fn reserve(
        &self,
        key: Option<KeyId>,
        bytes: usize,
    ) -> Result<ReservedMemory, ReadError> {
        let units = u32::try_from(bytes / UNIT_BYTES).unwrap_or(u32::MAX);
        self.memory.acquire(key, units).await.map(ReservedMemory)
    }
}

impl ReservedMemory {
    /// Keeps only the memory of a finished body, until that body has been sent.
    pub(super) fn until_sent(mut self, body: Vec<u8>) -> Bytes {
        self.shrink_to(body.capacity());
        Bytes::from_owner(ReservedBody {
            body,
            _reserved: self,
        })
    }

    pub(super) fn shrink_to(&mut self, bytes: usize) {
        for permits in &mut self.0 {
            let spare = permits.num_permits().saturating_sub(bytes / UNIT_BYTES);
            drop(permits.split(spare));
        }
    }
}

impl AsRef<[u8]> for ReservedBody {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

impl FairPool {
    fn new(permits: u32) -> Self {
        Self {
            all: Semaphore::new(permits as usize).into(),
            share: permits * 2 / 3,
            by_key: Mutex::default(),
        }
    }

    async fn acquire(&self, key: Option<KeyId>, count: u32) -> Result<PoolPermits, ReadError> {
        let own = key.map(|key| self.share_of(key));
        let acquired = tokio::time::timeout(WAIT_MAX, async {
            let mut permits = Vec::new();
            for pool in own.into_iter().chain([Arc::clone(&self.all)]) {
                permits.push(pool.acquire_many_owned(count.min(self.share)).await.ok()?);
            }
            Some(permits)
        });
        acquired.await.ok().flatten().ok_or(ReadError::Overloaded)
    }

    fn share_of(&self, key: KeyId) -> Arc<Semaphore> {
        let mut by_key = self.by_key.lock().unwrap_or_else(PoisonError::into_inner);
        by_key.retain(|_, share| Arc::strong_count(share) > 1); // forget idle keys
        let unused = || Semaphore::new(self.share as usize).into();
        Arc::clone(by_key.entry(key).or_insert_with(unused))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether `bytes` can be reserved at once, while a download of 100 MiB by `greedy` waits.
    async fn overtakes(budget: &ResponseBudget, greedy: Option<KeyId>, bytes: usize) -> bool {
        let other = tokio::time::timeout(Duration::from_secs(1), budget.reserve(None, bytes));
        let (waiting, other) = tokio::join!(budget.reserve(greedy, 100 << 20), other);
        assert!(matches!(waiting, Err(ReadError::Overloaded)));
        matches!(other, Ok(Ok(_)))
    }

    #[tokio::test(start_paused = true)]
    async fn large_downloads_wait_for_memory_and_small_ones_do_not() {
        let budget = ResponseBudget::default();
        let mut first = budget.reserve(None, 100 << 20).await.unwrap();
        assert!(overtakes(&budget, None, 100 << 10).await);
        first.shrink_to(50 << 20);
        assert!(budget.reserve(None, 100 << 20).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_keeps_its_memory_until_it_is_sent() {
        let budget = ResponseBudget::default();
        let reserved = budget.reserve(None, 120 << 20).await.unwrap();
        let body = reserved.until_sent(Vec::with_capacity(100 << 20));
        assert!(overtakes(&budget, None, 100 << 10).await);
        drop(body);
        assert!(budget.reserve(None, 100 << 20).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn one_key_leaves_memory_for_others() {
        let budget = ResponseBudget::default();
        let greedy = Some(KeyId([1; 8]));
        let _first = budget.reserve(greedy, 90 << 20).await.unwrap();
        assert!(overtakes(&budget, greedy, 60 << 20).await);
    }
}
