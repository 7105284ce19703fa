//! The curators, tiers and lens settings of a query, by the rulings that this node knows.

use crate::membership::LocalNode;
use host::lock;
use model::Stamp;
use model::lens::{AuthorStanding, LensVersion};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Polling interval while waiting for the newest lens version to take effect.
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// Caches the last computed `AuthorStanding`, keyed by its number of rulings. Most queries need the
/// same one.
#[derive(Debug, Default)]
pub(crate) struct CachedStandings(Mutex<Option<(usize, Arc<AuthorStanding>)>>);

impl LocalNode {
    /// The curators and tiers as of a time. The result is final if `as_of` is at or before
    /// [`crate::replica::LocalReplica::global_stable_at`], read beforehand.
    ///
    /// Takes only a lock if the previous call covered the same rulings; otherwise replays them.
    pub(crate) fn standing(&self, as_of: Stamp) -> Arc<AuthorStanding> {
        let state = self.control_state();
        let count = state.rulings(as_of).len();
        let mut last = lock(&self.standings.0);
        match last.as_ref() {
            Some((known, standing)) if *known == count => Arc::clone(standing),
            Some(_) | None => {
                let standing = Arc::new(state.standing(as_of));
                *last = Some((count, Arc::clone(&standing)));
                standing
            }
        }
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
