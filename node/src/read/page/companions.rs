//! Gathers the [companions](resolve::scan::companions) of the questions of a page.

use crate::read::gather::owners::older;
use crate::read::page::{GatheredPage, gather_questions};
use crate::read::view::ReadView;
use api::database::{QueryPlan, ReadError};
use futures_util::future::try_join_all;
use model::Stamp;
use model::record::PredicateRule;
use resolve::plan::WantedClaims;
use resolve::scan::ScannedQuestion;
use resolve::scan::companions::{CompanionFinder, may_need_companions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::stored::StoredRecord;

/// Maximum number of companion questions gathered concurrently.
const COMPANIONS_IN_FLIGHT_MAX: usize = 16;
/// Maximum total size of the companion questions of one page.
const COMPANION_BYTES_MAX: u64 = 256 << 20;

/// Adds to each question of a page the questions that rules resolve together with it. The `trial`
/// rules apply as if they had just been signed.
pub(crate) async fn with_companions(
    view: &ReadView,
    gathered: GatheredPage,
    plan: &QueryPlan,
    trial: Arc<[PredicateRule]>,
) -> Result<GatheredPage, ReadError> {
    if !gathered
        .found
        .iter()
        .any(|it| may_need_companions(plan, it))
    {
        return Ok(gathered);
    }
    let mut terms = plan.clone();
    (terms.selection.conflicts, terms.selection.quarantined) = (None, false);
    let lookup = terms.clone();
    let (mut gathered, missing) = view
        .read_store(move |reader, caches| {
            let finder =
                CompanionFinder::new(reader, caches, &gathered.standing, gathered.page.as_of);
            let mut finder = finder.under(&gathered.aliases, &trial);
            let missing = gathered.found.iter().map(|it| finder.missing(&lookup, it));
            let missing = missing.collect::<Result<Vec<_>, _>>()?;
            Ok((gathered, missing))
        })
        .await?;
    let mut unread = BTreeSet::from_iter(missing.iter().flatten().cloned());
    let on_page = gathered
        .found
        .iter()
        .filter(|it| unread.remove(&it.question));
    let mut known = BTreeMap::from_iter(on_page.map(|it| (it.question.clone(), it.clone())));
    let page = &mut gathered.page;
    // A write that was acknowledged may bear a stamp ahead of the page's time.
    let latest = plan.as_of.map_or_else(|| view.latest(), |_| page.as_of);
    let (aliases, times) = (&gathered.aliases, (page.as_of, latest.max(page.as_of)));
    let plans = Vec::from_iter(unread.iter().map(|question| terms.on(question)));
    let mut bytes = 0;
    for plans in plans.chunks(COMPANIONS_IN_FLIGHT_MAX) {
        let gather = |plan| gather_questions(view, plan, aliases, times, WantedClaims::ThatCount);
        for (_, answers) in try_join_all(Vec::from_iter(plans.iter().map(gather))).await? {
            page.freshness_ms = older(page.freshness_ms, answers.freshness_ms);
            page.stable_at = page.stable_at.min(answers.stable_at);
            for found in answers.united.found {
                bytes += found.bytes();
                known.insert(found.question.clone(), found);
            }
        }
        if bytes > COMPANION_BYTES_MAX {
            let bytes_max = COMPANION_BYTES_MAX;
            return Err(ReadError::TooLarge { bytes_max });
        }
    }
    if plan.as_of.is_none() {
        let seen = known.values().flat_map(ScannedQuestion::all_records);
        page.as_of = seen.map(StoredRecord::stamp).fold(page.as_of, Stamp::max);
    }
    for (found, missing) in gathered.found.iter_mut().zip(missing) {
        let companions = missing.iter().filter_map(|it| known.get(it));
        found.companions.extend(companions.cloned());
    }
    Ok(gathered)
}
