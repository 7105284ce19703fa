//! Finds the latest time as of which a long read can be repeated with the same result.
//!
//! That is the stable time, which needs every owner. While it stalls, a **provisional** time stands
//! in: one that the live owners have closed, so that only an absent owner can still add records at
//! or below it. A provisional time is never reported as stable.

use crate::read::gather::ClaimGatherer;
use crate::read::page::gather_page;
use crate::read::view::ReadView;
use crate::replica::stable_time::CUTOFF_BACK_MS;
use api::database::{QueryPlan, ReadError};
use model::Stamp;
use model::lens::Rule;
use resolve::plan::WantedClaims;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// The stable time has stalled if it lags by this much. A healthy cluster needs 2 to 6 s.
const STALLED_AFTER_MS: u64 = 8_000;
/// The age of a provisional time: owners have closed it, and have had time to compare their sets.
const PROVISIONAL_AGE_MS: u64 = CUTOFF_BACK_MS + 2_000;

/// A time as of which a read can be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReadHorizon {
    pub(crate) time: Stamp,
    /// True if the time is stable, and false if it is provisional.
    pub(crate) is_final: bool,
}

/// Watches the stable time for one reader, to tell a stall from the usual lag.
#[derive(Debug, Default)]
pub(crate) struct HorizonWatch {
    /// The earliest time at which the reader asked and that is not stable yet.
    awaited: Option<Stamp>,
}

impl HorizonWatch {
    /// Returns the present horizon; `None` if no stable time is known, but one may be soon.
    pub(crate) async fn poll(
        &mut self,
        gatherer: &Arc<ClaimGatherer>,
    ) -> Result<Option<ReadHorizon>, ReadError> {
        let node = &gatherer.node;
        // An idle node's time would hold the stable time back.
        let view = &ReadView::at_present(gatherer).await?;
        // A single node never receives records with earlier stamps.
        if node.is_alone() {
            return Ok(Some(ReadHorizon::stable(view.now())));
        }
        let stable = stable_time(view).await?;
        let down = node.down();
        let is_away = |member| down.contains(&member) || node.is_laggard(member);
        let is_node_away = node.member_ids().into_iter().any(is_away);
        let slowest_clock = gatherer.ago(Duration::from_millis(node.behind_ms_max()));
        let horizon = self.choose(stable, slowest_clock, is_node_away);
        if horizon.is_some_and(|it| !it.is_final) && node.may_be_left_behind() {
            let what = "this node lags behind or cannot reach most members, so it may lack recent \
                        writes; ask another node";
            return Err(ReadError::NotReady { what: what.into() });
        }
        Ok(horizon)
    }

    fn choose(
        &mut self,
        stable: Option<Stamp>,
        now: Stamp,
        is_node_away: bool,
    ) -> Option<ReadHorizon> {
        let ago = |ms| Stamp::end_of_ms(now.ms().saturating_sub(ms));
        self.awaited.take_if(|awaited| Some(*awaited) <= stable);
        let awaited = *self.awaited.get_or_insert(now);
        // An old stable time alone proves nothing: it also stops while the cluster is idle.
        let overdue = ago(STALLED_AFTER_MS);
        if stable < Some(overdue) && (is_node_away || awaited <= overdue) {
            return Some(ReadHorizon {
                time: ago(PROVISIONAL_AGE_MS),
                is_final: false,
            });
        }
        stable.map(ReadHorizon::stable)
    }
}

impl ReadHorizon {
    pub(crate) fn stable(time: Stamp) -> Self {
        Self {
            time,
            is_final: true,
        }
    }
}

/// Returns a time that is stable in all partitions, if one is known.
async fn stable_time(view: &ReadView) -> Result<Option<Stamp>, ReadError> {
    let plan = QueryPlan {
        limit: NonZeroUsize::MIN,
        ..QueryPlan::every(Rule::Skeptic.into())
    };
    let gathered = Box::pin(gather_page(view, &plan, WantedClaims::ThatCount)).await?;
    Ok(gathered.page.stable_at)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case has the present second, the stable second, and the expected horizon.
    #[track_caller]
    fn check(is_node_away: bool, cases: &[(u64, Option<u64>, &str)]) {
        let at = |second| Stamp::end_of_ms(second * 1_000);
        let mut watch = HorizonWatch::default();
        for &(now, stable, expected) in cases {
            let horizon = watch.choose(stable.map(at), at(now), is_node_away);
            let found = horizon.map_or("none".to_owned(), |it| {
                let kind = if it.is_final { "final" } else { "provisional" };
                format!("{kind} {}", it.time.ms() / 1_000)
            });
            assert_eq!(found, expected, "at second {now}");
        }
    }

    #[test]
    fn an_idle_cluster_has_not_stalled() {
        let cases = [
            (100, Some(50), "final 50"),
            (104, Some(101), "final 101"),
            (160, Some(105), "final 105"),
        ];
        check(false, &cases);
    }

    #[test]
    fn a_stable_time_that_hangs_or_crawls_is_replaced_until_it_recovers() {
        let cases = [
            (100, None, "none"),
            (107, Some(50), "final 50"),
            (108, Some(51), "provisional 104"),
            (3_700, Some(52), "provisional 3696"),
            (3_701, Some(3_695), "final 3695"),
        ];
        check(false, &cases);
    }

    #[test]
    fn a_reader_does_not_wait_for_a_node_that_has_long_been_down() {
        check(true, &[(100, None, "provisional 96")]);
        check(true, &[(100, Some(50), "provisional 96")]);
        check(true, &[(100, Some(95), "final 95")]);
    }
}
