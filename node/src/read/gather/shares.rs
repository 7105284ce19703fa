//! Splits long scans into shares, across owners and across the cores of one owner.
//!
//! A search for disputes reads many claims and returns few. Each share stops at a different
//! question, and results beyond the earliest stop are dropped. Each share therefore gets only a
//! proportional part of the limit.

use proto::{HomeSet, ScanRequest};
use resolve::scan::{ScanLimits, ScanResult};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of cores for one scan. Every core iterates over the same index entries.
const CORES_MAX: usize = 8;
/// When a scan is split by partition, each part may return at least this many questions, unless the
/// whole scan's limit is lower.
const LIMIT_MIN: u32 = 100;

/// Limits the number of cores that long scans use at once.
#[derive(Clone, Debug)]
pub(crate) struct ScanCores {
    count: usize,
    turns: Arc<Semaphore>,
}

impl ScanCores {
    /// Allows `count` cores, but at least one.
    pub(super) fn new(count: usize) -> Self {
        let count = count.max(1);
        Self {
            count,
            turns: Arc::new(Semaphore::new(count)),
        }
    }

    /// Returns the number of cores that one scan uses.
    pub(crate) fn for_one_scan(&self) -> usize {
        self.count.min(CORES_MAX)
    }

    /// Splits the partitions into one set per core.
    pub(crate) fn shares(&self, homes: HomeSet) -> Vec<HomeSet> {
        let shares = self.for_one_scan().min(homes.iter().count().max(1));
        let share = |number| homes.iter().skip(number).step_by(shares).collect();
        (0..shares).map(share).collect()
    }

    /// Waits for a permit to run a scan on one CPU core.
    pub(crate) async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.turns).acquire_owned().await.ok()
    }
}

/// Restricts a request to some of its partitions. A search for disputes also gets a lower limit.
pub(super) fn share_of(request: &ScanRequest, homes: HomeSet) -> ScanRequest {
    let [part, whole] = [homes, request.homes].map(|it| it.iter().count());
    let share = (request.limit as usize * part).div_ceil(whole.max(1));
    let share = u32::try_from(share).ok().filter(|_| request.only_differing);
    ScanRequest {
        homes,
        limit: share.map_or(request.limit, |it| it.max(LIMIT_MIN).min(request.limit)),
        ..request.clone()
    }
}

/// Whether a scan is worth several cores.
pub(super) fn is_long(request: &ScanRequest) -> bool {
    request.only_differing && !request.hints && request.limit > LIMIT_MIN
}

/// Merges the results of a split scan, and applies the request's limits.
pub(super) fn joined(request: &ScanRequest, shares: Vec<ScanResult>) -> ScanResult {
    let mut all = ScanResult::default();
    for share in shares {
        all.found.extend(share.found);
        all.looked_to = all.looked_to.into_iter().chain(share.looked_to).min();
    }
    let end = all.looked_to.as_ref();
    (all.found).retain(|it| end.is_none_or(|end| it.question <= *end));
    (all.found).sort_by(|one, other| one.question.cmp(&other.question));
    let mut bytes = 0;
    let fitting = all.found.iter().take(request.limit as usize);
    let fitting = fitting.take_while(|it| {
        bytes += it.bytes();
        bytes <= ScanLimits::of(request).bytes
    });
    let kept = fitting.count().max(1);
    if kept < all.found.len() {
        all.found.truncate(kept);
        all.looked_to = all.found.last().map(|last| last.question.clone());
    }
    all
}
