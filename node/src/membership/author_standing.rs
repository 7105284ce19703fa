//! The curators, tiers and lens settings of a query, by the rulings that this node knows.

use crate::membership::LocalNode;
use ::cluster::control::ControlState;
use host::lock;
use model::Stamp;
use model::lens::{AuthorStanding, LensVersion};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Polling interval while waiting for the newest lens version to take effect.
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// Number of cached standings: the present one, and those of past times that clients are reading.
const STANDINGS_MAX: usize = 8;

/// Caches standings by their number of rulings, the most recently used first. Other caches
/// recognise an unchanged standing by its address.
#[derive(Debug, Default)]
pub(crate) struct CachedStandings(Mutex<VecDeque<(usize, Arc<AuthorStanding>)>>);

impl CachedStandings {
    /// Returns the cached standing after `count` rulings. If there is none, caches `computed`.
    fn get(&self, count: usize, computed: Option<AuthorStanding>) -> Option<Arc<AuthorStanding>> {
        let mut cached = lock(&self.0);
        let place = cached.iter().position(|(known, _)| *known == count);
        let standing = match place.and_then(|place| cached.remove(place)) {
            Some((_, standing)) => standing,
            None => Arc::new(computed?),
        };
        cached.push_front((count, Arc::clone(&standing)));
        cached.truncate(STANDINGS_MAX);
        Some(standing)
    }
}

impl LocalNode {
    /// The curators and tiers as of a time. The result is final if `as_of` is at or before
    /// [`crate::replica::LocalReplica::global_stable_at`], read beforehand.
    pub(crate) fn standing(&self, as_of: Stamp) -> Arc<AuthorStanding> {
        self.standing_in(&self.control_state(), as_of)
    }

    /// Like [`Self::standing`], by a control state that this node has or had.
    pub(crate) fn standing_in(&self, state: &ControlState, as_of: Stamp) -> Arc<AuthorStanding> {
        let count = state.rulings(as_of).len();
        // The lock is not held while rulings are replayed, which would delay all other queries.
        (self.standings.get(count, None))
            .or_else(|| self.standings.get(count, Some(state.standing(as_of))))
            .unwrap_or_default()
    }

    /// Waits until this node's queries use the newest lens version that needs no format activation.
    pub(crate) async fn until_newest_lenses(&self) {
        let format = self.control_state().active_version();
        let newest = format.map_or(LensVersion::V5, |format| *format.lens_versions().end());
        let is_newest = || self.standing(Stamp::MAX).lenses.version >= newest;
        if is_newest() {
            return;
        }
        while !is_newest() || !self.reach_rulings().await {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Advances query time to the last known ruling, even if no client writes. Returns whether that
    /// succeeded.
    pub(crate) async fn reach_rulings(&self) -> bool {
        let last = self
            .control_state()
            .rulings(Stamp::MAX)
            .last()
            .map(|last| last.at);
        let is_reached = |at| self.store.reader().now(self.clock.wall_ms()) >= at;
        let Some(at) = last.filter(|at| !is_reached(*at)) else {
            return true;
        };
        self.store.raise_ceiling(at).await;
        is_reached(at)
    }
}
